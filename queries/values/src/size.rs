//! Estimates of the memory that values use, for statement budgets and the size limit on a single value.

use super::{Datum, Jsonb, Numeric};

/// Estimates the size of `values` in bytes, including their heap allocations.
#[inline]
pub fn bytes_of(values: &[Datum]) -> usize {
    size_of_val(values) + values.iter().map(heap_bytes).sum::<usize>()
}

/// Estimates the heap bytes of a value. The common case of no allocation is fast.
#[inline]
pub fn heap_bytes(value: &Datum) -> usize {
    /// The maximum length of a string that `SmolStr` stores inline.
    const INLINE_TEXT: usize = 23;
    match value {
        Datum::Text(text) if text.len() > INLINE_TEXT => text.len() + 16,
        Datum::Bytea(_)
        | Datum::Json(_)
        | Datum::Jsonb(_)
        | Datum::Numeric(_)
        | Datum::Array(_)
        | Datum::Record(_) => bytes_behind(value),
        _ => 0,
    }
}

fn bytes_behind(value: &Datum) -> usize {
    match value {
        Datum::Bytea(bytes) => bytes.len() + 16,
        Datum::Json(text) => text.len() + 16,
        Datum::Jsonb(json) => json.bytes(),
        Datum::Numeric(number) => match &**number {
            Numeric::Finite { coefficient, .. } => {
                64 + usize::try_from(coefficient.bits() / 8).unwrap_or(0)
            }
            _ => 64,
        },
        Datum::Array(array) => 64 + bytes_of(&array.elements),
        Datum::Record(fields) => {
            16 + fields.iter().map(|(_, value)| 40 + heap_bytes(value)).sum::<usize>()
        }
        _ => 0,
    }
}

/// The estimated size of a field of a `jsonb` object in bytes, without the text of its key and without its value.
pub(crate) const FIELD_BYTES: usize = 64;

/// Estimates the size of a `jsonb` value in bytes.
pub fn json_bytes(json: &Jsonb) -> usize {
    let members = match json {
        Jsonb::Array(items) => items.iter().map(json_bytes).sum(),
        Jsonb::Object(fields) => {
            fields.iter().map(|(key, value)| FIELD_BYTES + key.len() + json_bytes(value)).sum()
        }
        _ => 0,
    };
    json_node_bytes(json) + members
}

/// Like [`json_bytes`], without the elements or fields.
#[inline]
pub(crate) fn json_node_bytes(json: &Jsonb) -> usize {
    match json {
        Jsonb::Null | Jsonb::Bool(_) => 32,
        Jsonb::Number(number) => 48 + number.as_str().len(),
        Jsonb::String(text) => 56 + text.len(),
        Jsonb::Array(_) => 56,
        Jsonb::Object(_) => 96,
    }
}
