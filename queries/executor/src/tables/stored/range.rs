//! Converts the equality prefix and bounds of an index access into a range of storage keys.

use std::cmp::Ordering;

use rotabase_projection::key::Key;
use rotabase_projection::rows::Range;
use rotabase_values::Datum;
use rotabase_values::error::SqlError;

use crate::relation::Bound;

/// The encoding of an index column in a storage key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::tables) enum KeyPart {
    /// A code, padded to the given number of bytes.
    Code(usize),
    /// A string of any length.
    Text,
    /// An `int4` or a `date`.
    Int4,
    /// A `timestamptz`.
    Time,
    /// A UUID.
    Uuid,
}

/// Appends the values of `prefix` to the key `start`. Returns `None` if a string is too long to equal any stored code.
/// Fails if a value is null or has the wrong type for its key part.
pub(in crate::tables) fn key(
    start: Key,
    parts: &[KeyPart],
    prefix: &[Datum],
) -> Result<Option<Key>, SqlError> {
    let mut key = start;
    for (part, value) in parts.iter().zip(prefix) {
        match part.place(key, value)? {
            (key_of_value, Ordering::Equal) => key = key_of_value,
            // The value is too long to equal any stored code.
            (_, Ordering::Less | Ordering::Greater) => return Ok(None),
        }
    }
    Ok(Some(key))
}

/// Returns the range of keys under `start` whose leading parts equal `prefix` and whose next part lies within the
/// bounds. Returns `None` if no key can match.
pub(in crate::tables) fn range(
    start: Key,
    parts: &[KeyPart],
    prefix: &[Datum],
    lower: &Bound,
    upper: &Bound,
) -> Result<Option<Range>, SqlError> {
    let Some(key) = key(start, parts, prefix)? else { return Ok(None) };
    let Range { mut from, mut to } = Range::prefix(key.clone());
    let Some(part) = parts.get(prefix.len()) else { return Ok(Some(Range { from, to })) };
    match lower {
        Bound::Unbounded => {}
        Bound::Included(value) => match part.place(key.clone(), value)? {
            (at, Ordering::Equal) => from = at,
            (at, Ordering::Less | Ordering::Greater) => match at.successor() {
                Some(after) => from = after,
                None => return Ok(None),
            },
        },
        Bound::Excluded(value) => match part.place(key.clone(), value)?.0.successor() {
            Some(after) => from = after,
            None => return Ok(None),
        },
    }
    match upper {
        Bound::Unbounded => {}
        Bound::Included(value) => to = part.place(key, value)?.0.successor(),
        Bound::Excluded(value) => match part.place(key, value)? {
            (at, Ordering::Equal) => to = Some(at),
            (at, Ordering::Less | Ordering::Greater) => to = at.successor(),
        },
    }
    let range = Range { from, to };
    Ok((!range.is_empty()).then_some(range))
}

impl KeyPart {
    /// Appends `value` to `key`, and returns how the encoded value compares with the original. A string that is too
    /// long for a code is truncated and yields `Less`.
    fn place(self, key: Key, value: &Datum) -> Result<(Key, Ordering), SqlError> {
        Ok(match (self, value) {
            (Self::Code(width), Datum::Text(text)) if text.len() <= width => {
                (key.code(text, width), Ordering::Equal)
            }
            (Self::Code(width), Datum::Text(text)) => {
                (key.bytes(&text.as_bytes()[..width]), Ordering::Less)
            }
            (Self::Text, Datum::Text(text)) => (key.text(text), Ordering::Equal),
            (Self::Int4, Datum::Int4(number) | Datum::Date(number)) => {
                (key.int4(*number), Ordering::Equal)
            }
            (Self::Time, Datum::TimestampTz(time)) => (key.int8(*time), Ordering::Equal),
            (Self::Uuid, Datum::Uuid(id)) => (key.uuid(*id), Ordering::Equal),
            (part, value) => {
                return Err(SqlError::internal(format!(
                    "{value:?} is not a valid bound for key part {part:?}"
                )));
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn within(value: &str, lower: &Bound, upper: &Bound) -> bool {
        let text = |bound: &Datum| match bound {
            Datum::Text(text) => text.to_string(),
            other => panic!("{other:?} is not text"),
        };
        let above = match lower {
            Bound::Unbounded => true,
            Bound::Included(bound) => *value >= *text(bound),
            Bound::Excluded(bound) => *value > *text(bound),
        };
        let below = match upper {
            Bound::Unbounded => true,
            Bound::Included(bound) => *value <= *text(bound),
            Bound::Excluded(bound) => *value < *text(bound),
        };
        above && below
    }

    fn bound(kind: u8, text: &str) -> Bound {
        match kind {
            0 => Bound::Unbounded,
            1 => Bound::Included(Datum::text(text)),
            _ => Bound::Excluded(Datum::text(text)),
        }
    }

    proptest! {
        #[test]
        fn key_range_matches_text_bounds(
            codes in prop::collection::vec("[A-C]{1,3}", 1..20),
            lower in (0u8..3, "[A-D]{0,5}"),
            upper in (0u8..3, "[A-D]{0,5}"),
            prefix in prop::option::of("[A-D]{0,5}"),
        ) {
            let (lower, upper) = (bound(lower.0, &lower.1), bound(upper.0, &upper.1));
            for part in [KeyPart::Code(3), KeyPart::Text] {
                let key = |code: &str| match part {
                    KeyPart::Text => Key::table(7).text(code).int8(-1),
                    _ => Key::table(7).code(code, 3).int8(-1),
                };
                let (prefix, lower, upper) = match &prefix {
                    Some(text) => (vec![Datum::text(text)], Bound::Unbounded, Bound::Unbounded),
                    None => (Vec::new(), lower.clone(), upper.clone()),
                };
                let range = range(Key::table(7), &[part, KeyPart::Time], &prefix, &lower, &upper).unwrap();
                for code in &codes {
                    let key = key(code);
                    let inside = range.as_ref().is_some_and(|range| {
                        key >= range.from && range.to.as_ref().is_none_or(|to| key < *to)
                    });
                    let expected = match prefix.first() {
                        Some(Datum::Text(text)) => code == text.as_str(),
                        _ => within(code, &lower, &upper),
                    };
                    prop_assert_eq!(inside, expected, "{} {:?} {:?}", code, lower, upper);
                }
            }
        }
    }
}
