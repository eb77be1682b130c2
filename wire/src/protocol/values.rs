//! Reads parameters and writes rows, using the text and binary value encodings of the queries crate.

use rotabase_queries::error::{Result, bail, error};
use rotabase_queries::exec::Settings;
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::binary::recode;
use rotabase_queries::types::text::{Expansion, ReadContext};
use rotabase_queries::types::{Datum, PgType, binary, text};
use rotabase_raft::offload;

use super::input::utf8;
use super::output::{Output, put_count};
use crate::session::Formats;

/// Returns the type's `pg_type.typlen`.
pub(crate) fn type_length(ty: PgType) -> i16 {
    ty.row().length
}

/// Reads a parameter of a Bind message. Before that, it passes the estimated size of the value to `reserve`.
pub(crate) fn read_parameter(
    ty: PgType,
    is_binary: bool,
    bytes: &[u8],
    context: &ReadContext<'_>,
    reserve: impl FnOnce(usize) -> Result<()>,
) -> Result<Datum> {
    let expansion = expansion(ty, is_binary, bytes);
    reserve(expansion.bytes)?;

    let read = || decode(ty, is_binary, bytes, context);
    if expansion.is_cheap() { read() } else { offload::run(read) }
}

/// Predicts the cost of reading a parameter. In both formats, a short number can expand to many digits.
fn expansion(ty: PgType, is_binary: bool, bytes: &[u8]) -> Expansion {
    let of_zeros = |steps: usize| Expansion { bytes: steps / 2, steps };
    let of_text = || Expansion::of(ty, &String::from_utf8_lossy(bytes));
    match ty {
        PgType::Numeric if is_binary => of_zeros(implied_digits(bytes)),
        PgType::NumericArray if is_binary => of_zeros(elements(bytes).map(implied_digits).sum()),
        PgType::JsonbArray if is_binary => {
            let all = elements(bytes).map(|it| expansion(PgType::Jsonb, true, it));
            all.fold(Expansion::default(), |sum, it| Expansion {
                bytes: sum.bytes + it.bytes,
                steps: sum.steps + it.steps,
            })
        }
        PgType::Numeric | PgType::Jsonb | PgType::Jsonpath | PgType::JsonpathArray => of_text(),
        _ if ty.is_array() && !is_binary => of_text(),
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

fn decode(ty: PgType, is_binary: bool, bytes: &[u8], context: &ReadContext<'_>) -> Result<Datum> {
    let encoding = context.settings.encoding;
    if is_binary {
        recode::read(ty, bytes, encoding)
    } else if encoding.is_utf8() {
        text::read(ty, utf8(bytes)?, context)
    } else {
        text::read(ty, &encoding.decode(bytes)?, context)
    }
}

/// Writes a row as DataRow.
pub(crate) fn put_row(
    output: &mut Output,
    row: &[Datum],
    columns: &[OutputColumn],
    formats: &Formats,
    settings: &Settings,
) -> Result<()> {
    debug_assert_eq!(row.len(), columns.len());
    output.try_message(b'D', |body| {
        let start = body.len();
        put_count(body, row.len());
        for (index, (value, column)) in row.iter().zip(columns).enumerate() {
            put_value(body, value, column.ty, formats.is_binary(index), settings)?;
        }
        if i32::try_from(body.len() - start).is_ok_and(|length| length < i32::MAX - 8) {
            return Ok(());
        }
        Err(error!(PROGRAM_LIMIT_EXCEEDED, "row is too long to be sent"))
    })
}

fn put_value(
    out: &mut Vec<u8>,
    value: &Datum,
    ty: PgType,
    is_binary: bool,
    settings: &Settings,
) -> Result<()> {
    if value.is_null() {
        out.extend_from_slice(&(-1_i32).to_be_bytes());
        return Ok(());
    }
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    if is_binary {
        binary::write(value, ty, out);
    } else {
        text::write(value, ty, settings, out);
    }
    if !settings.encoding.is_utf8() {
        let value = out.split_off(start + 4);
        let ty = if is_binary { ty } else { PgType::Text };
        out.append(&mut recode::encode(ty, &value, settings.encoding)?);
    }
    let Ok(length) = i32::try_from(out.len() - start - 4) else {
        bail!(PROGRAM_LIMIT_EXCEEDED, "value is too long to be sent");
    };
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    Ok(())
}
