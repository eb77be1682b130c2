//! The limit on the nesting of JSON.
//!
//! Code that copies, compares, writes or drops a [`Jsonb`] recurses, and has no limit of its own. The parser, the
//! aggregates and the executor's check of each function result therefore reject a deeper value. Until that check, one
//! function such as `jsonb_set` can hold twice the depth, which also fits in the stack of a statement's thread.

use super::Jsonb;
use crate::error::{Result, SqlError, error};

/// The maximum number of nested arrays and objects. PostgreSQL is limited by its stack size instead.
pub const DEPTH_MAX: usize = 10_000;

/// Fails with 54001 if a value is nested more than [`DEPTH_MAX`] levels deep.
pub fn check_depth(value: &Jsonb) -> Result<()> {
    if fits(value, DEPTH_MAX) { Ok(()) } else { Err(too_deep()) }
}

/// Like [`check_depth`], for a value that becomes an element of an array or a field of an object.
pub(crate) fn check_member_depth(value: &Jsonb) -> Result<()> {
    if fits(value, DEPTH_MAX - 1) { Ok(()) } else { Err(too_deep()) }
}

fn fits(value: &Jsonb, levels: usize) -> bool {
    match value {
        Jsonb::Array(items) => levels > 0 && items.iter().all(|it| fits(it, levels - 1)),
        Jsonb::Object(fields) => levels > 0 && fields.values().all(|it| fits(it, levels - 1)),
        _ => true,
    }
}

pub(super) fn too_deep() -> SqlError {
    error!(STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
        .with_detail(format!("JSON may be nested {DEPTH_MAX} levels deep."))
        .with_hint("Use an array for a long sequence, instead of nesting its items.")
}
