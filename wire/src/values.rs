//! Reads parameters and writes rows, using the text and binary value encodings of the queries crate.

use rotabase_database::internal::session::Formats;
use rotabase_queries::error::{Result, bail, error};
use rotabase_queries::exec::Settings;
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::binary::recode;
use rotabase_queries::types::context::Meter;
use rotabase_queries::types::functions::estimate::INLINE_VALUE_BYTES_MAX;
use rotabase_queries::types::size::heap_bytes;
use rotabase_queries::types::text::{Expansion, ReadContext};
use rotabase_queries::types::{Datum, PgType, binary, text};
use rotabase_raft::offload;

use crate::output::{Output, put_count};

/// Reads a parameter of a Bind message. It passes the size of the value to `reserve`, and calls `meter` only for a value
/// that can take long.
pub(crate) fn read_parameter<'a>(
    ty: PgType,
    is_binary: bool,
    bytes: &[u8],
    context: &ReadContext<'_>,
    mut reserve: impl FnMut(usize) -> Result<()>,
    meter: impl FnOnce() -> Option<Meter<'a>>,
) -> Result<Datum> {
    let expansion = expansion(ty, is_binary, bytes);
    reserve(expansion.bytes)?;

    let is_brief = expansion.is_cheap() && bytes.len() <= INLINE_VALUE_BYTES_MAX;
    let meter = if is_brief { None } else { meter() };
    let mut meter = meter.unwrap_or_else(|| Meter::for_input(bytes.len()));

    let mut read = move || decode(ty, is_binary, bytes, context, &mut meter);
    let value = if expansion.is_cheap() { read() } else { offload::run(&mut read) }?;
    // The meter has covered a `jsonb` tree until now.
    drop(read);
    if ty == PgType::Jsonb {
        reserve(heap_bytes(&value))?;
    }
    Ok(value)
}

/// Predicts the cost of reading a parameter.
fn expansion(ty: PgType, is_binary: bool, bytes: &[u8]) -> Expansion {
    if is_binary && ty != PgType::Jsonb {
        binary::expansion(ty, bytes)
    } else if ty.is_array() || matches!(ty, PgType::Numeric | PgType::Jsonb | PgType::Jsonpath) {
        Expansion::before_parsing(ty, &String::from_utf8_lossy(bytes))
    } else {
        Expansion::default()
    }
}

fn decode(
    ty: PgType,
    is_binary: bool,
    bytes: &[u8],
    context: &ReadContext<'_>,
    meter: &mut Meter<'_>,
) -> Result<Datum> {
    meter.check()?;
    let encoding = context.settings.encoding;
    if is_binary {
        recode::read_metered(ty, bytes, encoding, meter)
    } else if encoding.is_utf8() {
        text::read_metered(ty, text::utf8(bytes)?, context, meter)
    } else {
        text::read_metered(ty, &encoding.decode(bytes)?, context, meter)
    }
}

/// Writes a row as DataRow.
pub(crate) fn put_row(
    output: &mut Output,
    row: &[Datum],
    columns: &[OutputColumn],
    formats: &Formats,
    settings: &Settings,
    meter: &mut Meter<'_>,
) -> Result<()> {
    debug_assert_eq!(row.len(), columns.len());
    output.try_message(b'D', |body| {
        let start = body.len();
        put_count(body, row.len());
        for (index, (value, column)) in row.iter().zip(columns).enumerate() {
            meter.check()?;
            put_value(body, value, column.ty, formats.is_binary(index), settings, meter)?;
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
    meter: &mut Meter<'_>,
) -> Result<()> {
    if value.is_null() {
        out.extend_from_slice(&(-1_i32).to_be_bytes());
        return Ok(());
    }
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    if is_binary {
        binary::write_metered(value, ty, out, meter)?;
    } else {
        text::write_metered(value, ty, settings, out, meter)?;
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
