//! Predicts the memory and the time for decoding a binary value, where its length does not reveal them.

use crate::text::Expansion;
use crate::{Datum, PgType};

/// Predicts the cost of decoding `bytes` as a value of type `ty`. As in text, a short number can expand to many digits.
pub fn expansion(ty: PgType, bytes: &[u8]) -> Expansion {
    match ty {
        PgType::Numeric => {
            let steps = implied_digits(bytes);
            Expansion { bytes: steps / 2, steps }
        }
        PgType::Jsonb | PgType::Jsonpath => Expansion::of(ty, &String::from_utf8_lossy(bytes)),
        _ if ty.is_array() => {
            let Some(element) = ty.element() else { return Expansion::default() };
            let all = elements(bytes).map(|it| expansion(element, it));
            all.fold(Expansion::default(), |sum, it| Expansion {
                bytes: sum.bytes + size_of::<Datum>() + it.bytes,
                steps: sum.steps + it.steps,
            })
        }
        _ => Expansion::default(),
    }
}

/// Returns the digits that the weight and the scale of a binary `numeric` add.
fn implied_digits(number: &[u8]) -> usize {
    let Some(&[_, _, weight_0, weight_1, _, _, scale_0, scale_1]) = number.first_chunk::<8>()
    else {
        return 0;
    };
    let groups = i16::from_be_bytes([weight_0, weight_1]).unsigned_abs();
    4 * usize::from(groups) + usize::from(u16::from_be_bytes([scale_0, scale_1]))
}

/// Returns the elements of a binary array, up to the first malformed one. Nulls are empty.
fn elements(array: &[u8]) -> impl Iterator<Item = &[u8]> {
    // The header has three words, and two more for each dimension.
    let dimensions = array.get(3).map_or(0, |count| usize::from(*count));
    let mut rest = array.get(12 + 8 * dimensions..).unwrap_or_default();
    std::iter::from_fn(move || {
        let (length, after) = rest.split_first_chunk::<4>()?;
        let length = usize::try_from(i32::from_be_bytes(*length)).unwrap_or(0);
        let (element, after) = after.split_at_checked(length)?;
        rest = after;
        Some(element)
    })
}
