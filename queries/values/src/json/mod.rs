//! Parsing, formatting, ordering and hashing of `json` and `jsonb`.
//!
//! `json` is validated and stored as text. `jsonb` is a normalised tree: keys are in PostgreSQL's order (by length,
//! then bytewise), the last duplicate key wins, and numbers are formatted like `numeric`. [`parse`] reads both with one
//! lexer and reports PostgreSQL's error details. A [`Document`] that Rotabase has serialised keeps its text, and gets
//! its tree on demand.

pub(crate) mod build;
mod convert;
mod depth;
mod document;
pub(crate) mod lex;
mod numbers;
mod parse;
mod value;

use std::cmp::Ordering;
use std::hash::Hasher;

use rustc_hash::FxHasher;
use smol_str::ToSmolStr as _;

use super::{Numeric, numeric};
use crate::error::Result;

pub(crate) use depth::check_member_depth;
pub use depth::{DEPTH_MAX, check_depth};
pub use document::Document;
pub(crate) use parse::{Event, check, events, read_metered};
pub use parse::{read, read_stored};
pub use value::{Fields, Jsonb, JsonbIndex, Number, Object};

/// Compares object keys as PostgreSQL does: by length, then bytewise.
pub(crate) fn compare_keys(left: &str, right: &str) -> Ordering {
    left.len().cmp(&right.len()).then_with(|| left.as_bytes().cmp(right.as_bytes()))
}

/// Builds an object with sorted keys. The last duplicate key wins.
pub fn object(fields: Vec<(String, Jsonb)>) -> Jsonb {
    Jsonb::Object(fields.into())
}

/// Converts a `numeric` to a JSON number. NaN and the infinities become strings.
pub(crate) fn number(value: &Numeric) -> Jsonb {
    match value {
        Numeric::Finite { .. } => Jsonb::Number(Number(value.to_smolstr())),
        other => Jsonb::String(other.to_string()),
    }
}

/// Converts a JSON number to `numeric`.
pub(crate) fn to_numeric(value: &Number) -> Result<Numeric> {
    numeric::read(value.as_str())
}

/// Writes a `jsonb` as PostgreSQL does.
pub fn write(value: &Jsonb, out: &mut Vec<u8>) {
    write_spaced::<true>(value, out);
}

/// Writes a `jsonb`. `SPACED` adds a space after each comma and colon.
fn write_spaced<const SPACED: bool>(value: &Jsonb, out: &mut Vec<u8>) {
    match value {
        Jsonb::Null => out.extend_from_slice(b"null"),
        Jsonb::Bool(it) => out.extend_from_slice(if *it { b"true" } else { b"false" }),
        Jsonb::Number(it) => out.extend_from_slice(it.as_str().as_bytes()),
        Jsonb::String(it) => write_string(it, out),
        Jsonb::Array(items) => {
            out.push(b'[');
            for (place, item) in items.iter().enumerate() {
                if place > 0 {
                    out.extend_from_slice(if SPACED { b", " } else { b"," });
                }
                write_spaced::<SPACED>(item, out);
            }
            out.push(b']');
        }
        Jsonb::Object(fields) => {
            out.push(b'{');
            for (place, (key, item)) in fields.iter().enumerate() {
                if place > 0 {
                    out.extend_from_slice(if SPACED { b", " } else { b"," });
                }
                write_string(key, out);
                out.extend_from_slice(if SPACED { b": " } else { b":" });
                write_spaced::<SPACED>(item, out);
            }
            out.push(b'}');
        }
    }
}

/// Formats a `jsonb` value as text.
pub fn to_text(value: &Jsonb) -> String {
    let mut out = Vec::new();
    write(value, &mut out);
    String::from_utf8(out).expect("the buffer was written from strings")
}

/// Writes a quoted and escaped JSON string.
pub(crate) fn write_string(text: &str, out: &mut Vec<u8>) {
    serde_json::to_writer(out, text).expect("writing to a vector cannot fail");
}

/// Ranks the JSON types in sort order: null, string, number, boolean, array, object.
fn rank(value: &Jsonb) -> u8 {
    match value {
        Jsonb::Null => 0,
        Jsonb::String(_) => 1,
        Jsonb::Number(_) => 2,
        Jsonb::Bool(_) => 3,
        Jsonb::Array(_) => 4,
        Jsonb::Object(_) => 5,
    }
}

/// Compares `jsonb` values. A top-level scalar counts as a one-element array, so the empty array sorts before it.
pub fn compare(left: &Jsonb, right: &Jsonb) -> Ordering {
    let scalar = |it: &Jsonb| !matches!(it, Jsonb::Array(_) | Jsonb::Object(_));
    match (left, right) {
        (Jsonb::Array(items), other) if items.is_empty() && scalar(other) => Ordering::Less,
        (other, Jsonb::Array(items)) if items.is_empty() && scalar(other) => Ordering::Greater,
        _ => compare_inner(left, right),
    }
}

fn compare_inner(left: &Jsonb, right: &Jsonb) -> Ordering {
    match (left, right) {
        (Jsonb::Bool(a), Jsonb::Bool(b)) => a.cmp(b),
        (Jsonb::String(a), Jsonb::String(b)) => a.as_bytes().cmp(b.as_bytes()),
        (Jsonb::Number(a), Jsonb::Number(b)) => match (to_numeric(a), to_numeric(b)) {
            (Ok(a), Ok(b)) => numeric::compare(&a, &b),
            _ => a.as_str().cmp(b.as_str()),
        },
        (Jsonb::Array(a), Jsonb::Array(b)) => a.len().cmp(&b.len()).then_with(|| {
            let pairs = a.iter().zip(b).map(|(a, b)| compare_inner(a, b));
            pairs.into_iter().find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        }),
        (Jsonb::Object(a), Jsonb::Object(b)) => a.len().cmp(&b.len()).then_with(|| {
            let pairs = a.iter().zip(b).map(|((key_a, a), (key_b, b))| {
                key_a.as_bytes().cmp(key_b.as_bytes()).then_with(|| compare_inner(a, b))
            });
            pairs.into_iter().find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        }),
        _ => rank(left).cmp(&rank(right)),
    }
}

/// Hashes so that equal values have equal hashes.
pub fn hash(value: &Jsonb, state: &mut FxHasher) {
    state.write_u8(rank(value));
    match value {
        Jsonb::Null => {}
        Jsonb::Bool(it) => state.write_u8(u8::from(*it)),
        Jsonb::Number(it) => match to_numeric(it) {
            Ok(it) => numeric::hash(&it, state),
            Err(_) => state.write(it.as_str().as_bytes()),
        },
        Jsonb::String(it) => state.write(it.as_bytes()),
        Jsonb::Array(items) => items.iter().for_each(|it| hash(it, state)),
        Jsonb::Object(fields) => fields.iter().for_each(|(key, it)| {
            state.write(key.as_bytes());
            hash(it, state);
        }),
    }
}
