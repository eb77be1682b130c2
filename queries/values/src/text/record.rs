//! The text format of records, such as `(1,two,"three, four",)`.

use super::{is_space, write_metered};
use crate::context::{Meter, Settings};
use crate::error::Result;
use crate::{Datum, PgType};

/// Writes a record; a null field is empty.
pub(super) fn write(
    fields: &[(PgType, Datum)],
    settings: &Settings,
    out: &mut Vec<u8>,
    meter: &mut Meter<'_>,
) -> Result<()> {
    out.push(b'(');
    for (place, (ty, value)) in fields.iter().enumerate() {
        if place > 0 {
            out.push(b',');
        }
        if value.is_null() {
            continue;
        }
        let start = out.len();
        write_metered(value, *ty, settings, out, meter)?;
        meter.step_past(value)?;
        quote_field(out, start);
    }
    out.push(b')');
    Ok(())
}

/// Quotes and escapes `out[start..]` in place, if a record field requires it.
pub fn quote_field(out: &mut Vec<u8>, start: usize) {
    let text = &out[start..];
    let special = |byte: &u8| matches!(byte, b'"' | b'\\' | b'(' | b')' | b',') || is_space(*byte);
    if !text.is_empty() && !text.iter().any(special) {
        return;
    }

    // Nested records double in length with each level, so the text moves backwards instead of being copied.
    let end = out.len();
    let mut to = end + 1 + memchr::memchr2_iter(b'"', b'\\', text).count();
    out.resize(to + 1, b'"');
    for from in (start..end).rev() {
        let byte = out[from];
        to -= 1;
        out[to] = byte;
        if matches!(byte, b'"' | b'\\') {
            to -= 1;
            out[to] = byte;
        }
    }
    out[start] = b'"';
}
