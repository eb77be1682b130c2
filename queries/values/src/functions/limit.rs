//! How large a value may be. What a function makes of small arguments may be larger than all memory, and a process
//! that gets none ends; so whoever puts many parts together asks here, and every result is looked at.

use crate::Datum;
use crate::error::{Result, SqlError, SqlState};
use crate::size::heap_bytes;

/// The bytes of a value at most (`MaxAllocSize`).
pub const VALUE_BYTES_MAX: usize = 0x3fff_ffff;

/// The bytes of a template of `to_char` and its kin at most; each is read into dozens.
pub(crate) const TEMPLATE_BYTES_MAX: usize = 1 << 20;

/// The error for a value that would be too long.
pub fn too_long() -> SqlError {
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "requested length too large")
}

/// Refuses a template that is longer than anybody writes.
pub(crate) fn check_template(template: &str) -> Result<()> {
    if template.len() > TEMPLATE_BYTES_MAX { Err(too_long()) } else { Ok(()) }
}

/// Appends to a text that is to be a value.
pub(crate) fn push(out: &mut String, part: &str) -> Result<()> {
    if out.len() + part.len() > VALUE_BYTES_MAX {
        return Err(too_long());
    }
    out.push_str(part);
    Ok(())
}

/// Texts with a separator between them.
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

/// Whether a result is no larger than a value may be. Mostly told at once, since this is asked for each row.
#[inline]
pub fn is_within(value: &Datum) -> bool {
    heap_bytes(value) <= VALUE_BYTES_MAX
}
