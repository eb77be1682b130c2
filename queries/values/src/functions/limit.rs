//! Size limits for values.
//!
//! Small arguments can produce a result that exceeds all memory, and a failed allocation aborts the process. Such a
//! function therefore has an [estimate](super::estimate) or writes to an `output` buffer, and every result is checked.

use super::Arguments;
use crate::Datum;
use crate::error::{Result, SqlError, error};
use crate::size::heap_bytes;

/// The maximum size of a value in bytes.
pub const VALUE_BYTES_MAX: usize = 0x3fff_ffff;

/// The size in bytes from which a value draws on the node's memory.
pub const LARGE_BYTES_MIN: usize = 256 << 10;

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

/// Estimates the memory of a call whose second argument is a template. A template beyond the limit is not parsed.
pub(crate) fn template_bytes(arguments: &[Datum]) -> Result<usize> {
    /// The memory for one byte of a template, in its parsed form and in the output.
    const EXPANSION: usize = 24;
    Ok(EXPANSION * arguments.text(1)?.len().min(TEMPLATE_BYTES_MAX))
}

/// Whether a value is within the size limit. This runs for every row, so the common case is fast.
#[inline]
pub fn is_within_size_limit(value: &Datum) -> bool {
    heap_bytes(value) <= VALUE_BYTES_MAX
}
