//! Size limits for values.
//!
//! Small arguments can produce a result that exceeds all memory, and a failed allocation aborts the process. Functions
//! that concatenate many parts therefore check the limit as they go, and every function result is checked.

use crate::Datum;
use crate::error::{Result, SqlError, error};
use crate::size::heap_bytes;

/// The maximum size of a value in bytes (`MaxAllocSize`).
pub const VALUE_BYTES_MAX: usize = 0x3fff_ffff;

/// The maximum size in bytes of a template for `to_char` and related functions. The parsed template takes dozens of
/// bytes of memory per byte of text.
pub(crate) const TEMPLATE_BYTES_MAX: usize = 1 << 20;

/// Returns the error for a value that would exceed the size limit.
pub fn too_long() -> SqlError {
    error!(PROGRAM_LIMIT_EXCEEDED, "requested length too large")
}

/// Rejects a template that is longer than `TEMPLATE_BYTES_MAX`.
pub(crate) fn check_template(template: &str) -> Result<()> {
    if template.len() > TEMPLATE_BYTES_MAX { Err(too_long()) } else { Ok(()) }
}

/// Appends `part` to `out`, or fails if the result would exceed the size limit.
pub(crate) fn push(out: &mut String, part: &str) -> Result<()> {
    if out.len() + part.len() > VALUE_BYTES_MAX {
        return Err(too_long());
    }
    out.push_str(part);
    Ok(())
}

/// Joins strings with a separator, or fails if the result would exceed the size limit.
pub(crate) fn join(texts: impl Iterator<Item = String>, separator: &str) -> Result<Datum> {
    let mut out = String::new();
    for (place, text) in texts.enumerate() {
        if place > 0 {
            push(&mut out, separator)?;
        }
        push(&mut out, &text)?;
    }
    Ok(out.into())
}

/// Whether a value is within the size limit. This runs for every row, so the common case is fast.
#[inline]
pub fn is_within_size_limit(value: &Datum) -> bool {
    heap_bytes(value) <= VALUE_BYTES_MAX
}
