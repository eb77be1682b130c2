//! Estimates of the size of a result, for [`ScalarFunction::result_bytes`](super::ScalarFunction::result_bytes).
//!
//! A converted value can be far larger than the original. `1e-16000` takes 64 bytes and has 16,002 characters, a control
//! character takes six bytes in JSON, and each level of a record doubles the quotes within it.

use super::limit::{LARGE_BYTES_MIN, VALUE_BYTES_MAX, too_long};
use crate::error::Result;
use crate::json::Document;
use crate::size::heap_bytes;
use crate::text::Expansion;
use crate::{Datum, Jsonb, Numeric, PgType};

/// The bytes of brackets, separators and a short key around a value in text.
const PUNCTUATION_BYTES: usize = 4;

/// The bytes of one value in a `jsonb` tree, without its text.
const JSONB_VALUE_BYTES: usize = 48;

/// Up to this length, one loop over a text is faster than starting several vectorized searches.
const SHORT_TEXT_BYTES_MAX: usize = 64;

/// The [size](sent_bytes) of the largest row or value that is formatted on a worker, and of a parameter that is read
/// without polling. The longest `numeric` values exceed it.
pub const INLINE_VALUE_BYTES_MAX: usize = 32 << 10;

/// The text of a `jsonb` is at most this many times as long as its size in memory.
const JSONB_TEXT_GROWTH_MAX: usize = 6;

/// The format that a value is converted to.
#[derive(Clone, Copy)]
enum Format {
    /// The text format, in which each quote and backslash is written `escaped` times.
    Text {
        escaped: usize,
    },
    Json,
    Jsonb,
}

/// Estimates the length of a value's text format.
#[inline]
pub fn text_bytes(value: &Datum) -> usize {
    match value {
        Datum::Text(text) => text.len(),
        _ => converted_bytes(value, Format::Text { escaped: 1 }),
    }
}

/// Estimates the larger of a value's size and the length in which it is sent to a client. It is fast for scalars.
#[inline]
pub fn sent_bytes(value: &Datum, is_binary: bool) -> usize {
    let bytes = heap_bytes(value);
    let may_grow = match value {
        Datum::Numeric(_) | Datum::Array(_) | Datum::Record(_) => !is_binary,
        // Their text is at most six times as long, which matters only for a large value.
        Datum::Jsonb(_) => bytes > LARGE_BYTES_MIN,
        Datum::Bytea(_) => !is_binary && bytes > LARGE_BYTES_MIN,
        _ => false,
    };
    if may_grow { text_bytes(value).max(bytes) } else { bytes }
}

/// Estimates the bytes by which a value grows when it is sent to a client.
pub fn sent_growth(value: &Datum, is_binary: bool) -> usize {
    sent_bytes(value, is_binary) - heap_bytes(value)
}

/// Estimates a result that consists of the arguments as text.
pub(crate) fn as_text(arguments: &[Datum]) -> Result<usize> {
    // The strings of a document need no scan if no escapes can make its text large.
    if let [json @ Datum::Jsonb(_)] = arguments
        && let bytes = heap_bytes(json)
        && bytes < LARGE_BYTES_MIN / JSONB_TEXT_GROWTH_MAX
    {
        return Ok(bytes);
    }
    limited(sum(arguments.iter().map(text_bytes)))
}

/// Estimates a result that consists of the arguments as quoted text.
pub(crate) fn as_quoted(arguments: &[Datum]) -> Result<usize> {
    all_converted(arguments, Format::Text { escaped: 2 })
}

/// Estimates a result that consists of the arguments as `json`.
pub(crate) fn as_json(arguments: &[Datum]) -> Result<usize> {
    all_converted(arguments, Format::Json)
}

/// Estimates a result that consists of the arguments as `jsonb`.
pub(crate) fn as_jsonb(arguments: &[Datum]) -> Result<usize> {
    all_converted(arguments, Format::Jsonb)
}

/// Returns an estimate, or fails if it exceeds the size limit of a value.
pub(crate) fn limited(bytes: usize) -> Result<usize> {
    if bytes > VALUE_BYTES_MAX { Err(too_long()) } else { Ok(bytes) }
}

/// Estimates the number of digits that a `numeric` is written with.
pub(crate) fn digits(number: &Numeric) -> usize {
    let Numeric::Finite { coefficient, scale } = number else { return 0 };
    // Ten bits hold three digits.
    let digits = (coefficient.bits() * 31 / 100).max(u64::from(*scale));
    usize::try_from(digits).unwrap_or(usize::MAX)
}

fn all_converted(arguments: &[Datum], format: Format) -> Result<usize> {
    limited(sum(arguments.iter().map(|it| converted_bytes(it, format))))
}

fn sum(sizes: impl Iterator<Item = usize>) -> usize {
    sizes.fold(0, usize::saturating_add)
}

fn converted_bytes(value: &Datum, format: Format) -> usize {
    let (inner, overhead) = match format {
        Format::Text { escaped } => {
            let inner = Format::Text { escaped: escaped.saturating_mul(2) };
            (inner, escaped.max(PUNCTUATION_BYTES))
        }
        Format::Json => (format, PUNCTUATION_BYTES),
        Format::Jsonb => (format, JSONB_VALUE_BYTES),
    };

    overhead.saturating_add(match (value, format) {
        (Datum::Array(array), _) => sum(array.elements.iter().map(|it| converted_bytes(it, inner))),
        (Datum::Record(fields), _) => sum(fields.iter().map(|(_, it)| converted_bytes(it, inner))),
        (Datum::Text(text), Format::Text { escaped }) => quoted_bytes(text, escaped),
        (Datum::Text(text), Format::Json) => json_string_bytes(text, 1),
        (Datum::Text(text), Format::Jsonb) => text.len(),
        (Datum::Json(text), Format::Text { escaped }) => quoted_bytes(text, escaped),
        (Datum::Json(text), Format::Json) => text.len(),
        (Datum::Json(text), Format::Jsonb) => Expansion::of(PgType::Jsonb, text).bytes,
        (Datum::Jsonb(json), Format::Text { escaped }) => document_text_bytes(json, escaped),
        (Datum::Jsonb(json), Format::Json) => document_text_bytes(json, 1),
        (Datum::Jsonb(json), Format::Jsonb) => json.bytes(),
        (Datum::Bytea(bytes), Format::Text { escaped }) => bytea_bytes(bytes, escaped),
        (Datum::Bytea(bytes), _) => bytea_bytes(bytes, 2),
        (Datum::Numeric(number), _) => digits(number),
        (Datum::Null | Datum::Bool(_) | Datum::Char(_) | Datum::Int2(_) | Datum::Int4(_), _) => 8,
        _ => 32,
    })
}

/// Whether a text is short, and has no byte that any format escapes. Most keys and values are.
#[inline]
fn is_short_and_plain(text: &str) -> bool {
    let mut rest = text.as_bytes();
    if rest.len() > SHORT_TEXT_BYTES_MAX {
        return false;
    }
    while let [first, tail @ ..] = rest {
        if matches!(first, ..b' ' | b'"' | b'\'' | b'\\') {
            return false;
        }
        rest = tail;
    }
    true
}

/// Returns the length of a text in which each quote and backslash is written `escaped` times.
fn quoted_bytes(text: &str, escaped: usize) -> usize {
    if escaped == 1 || is_short_and_plain(text) {
        return text.len();
    }
    let quotes = memchr::memchr2_iter(b'"', b'\\', text.as_bytes()).count();
    let apostrophes = memchr::memchr_iter(b'\'', text.as_bytes()).count();
    quotes.saturating_mul(escaped - 1).saturating_add(text.len() + apostrophes)
}

/// Estimates the length of a JSON string in which each quote and backslash is written `escaped` times.
pub(crate) fn json_string_bytes(text: &str, escaped: usize) -> usize {
    if is_short_and_plain(text) {
        return escaped.saturating_mul(2).saturating_add(text.len());
    }
    let controls = text.bytes().filter(|byte| *byte < b' ').count();
    let escapes = controls.saturating_mul(escaped.saturating_add(4));
    sum([quoted_bytes(text, escaped.saturating_mul(2)), escapes, escaped, escaped].into_iter())
}

/// Like [`jsonb_text_bytes`], without parsing a value that keeps its text.
fn document_text_bytes(json: &Document, escaped: usize) -> usize {
    match json.text() {
        Some(text) => quoted_bytes(text, escaped),
        None => jsonb_text_bytes(json.tree(), escaped),
    }
}

fn jsonb_text_bytes(json: &Jsonb, escaped: usize) -> usize {
    PUNCTUATION_BYTES.saturating_add(match json {
        Jsonb::Null | Jsonb::Bool(_) => PUNCTUATION_BYTES,
        Jsonb::Number(number) => number.as_str().len(),
        Jsonb::String(text) => json_string_bytes(text, escaped),
        Jsonb::Array(items) => sum(items.iter().map(|it| jsonb_text_bytes(it, escaped))),
        Jsonb::Object(fields) => sum(fields.iter().map(|(key, value)| {
            json_string_bytes(key, escaped).saturating_add(jsonb_text_bytes(value, escaped))
        })),
    })
}

/// Estimates the longer of the formats `hex` and `escape`, in which each backslash is written `escaped` times.
pub(crate) fn bytea_bytes(bytes: &[u8], escaped: usize) -> usize {
    let special = bytes.iter().filter(|byte| matches!(byte, ..b' ' | b'"' | b'\\' | 0x7f..));
    let escapes = special.count().saturating_mul(escaped.saturating_add(2));
    escapes.saturating_add(bytes.len()).max(2 * bytes.len())
}
