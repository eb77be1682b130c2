//! The binary format of values, used by the wire protocol and by binary COPY.
//!
//! All numbers are big-endian. Client input is validated: malformed bytes give 22P03 or 08P01, never a panic.

mod expansion;
mod nested;
mod number;
mod reader;
pub mod recode;

use super::text::{bytes, tid_lsn};
use super::{Datum, Interval, PgType, json, jsonpath, network};
use crate::context::Meter;
use crate::datetime::arithmetic::{is_finite, is_finite_date};
use crate::datetime::{DATE_RANGE, TIMESTAMP_RANGE};
use crate::error::{Result, SqlError, SqlState, bail, error};
use reader::Reader;

pub use expansion::expansion;
pub(crate) use number::{read_numeric, write_numeric};

/// Decodes a value of type `ty`. Fails if any bytes remain after it.
pub fn read(ty: PgType, bytes: &[u8]) -> Result<Datum> {
    read_metered(ty, bytes, &mut Meter::for_input(bytes.len()))
}

/// Like [`read`], for a statement. `meter` counts the memory of parsed JSON and JSON paths, and interrupts the decoding.
fn read_metered(ty: PgType, bytes: &[u8], meter: &mut Meter<'_>) -> Result<Datum> {
    let mut reader = Reader::new(bytes);
    let value = read_value(ty, &mut reader, meter)?;
    if !reader.is_empty() {
        return Err(invalid("incorrect binary data format"));
    }
    Ok(value)
}

/// Returns an "invalid binary representation" error (22P03).
fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_BINARY_REPRESENTATION, message)
}

fn read_value(ty: PgType, reader: &mut Reader<'_>, meter: &mut Meter<'_>) -> Result<Datum> {
    Ok(match ty {
        PgType::Bool => Datum::Bool(reader.u8()? != 0),
        PgType::Int2 => Datum::Int2(reader.i16()?),
        PgType::Int4 => Datum::Int4(reader.i32()?),
        PgType::Int8 | PgType::Xid8 | PgType::PgLsn => Datum::Int8(reader.i64()?),
        PgType::Float4 => Datum::Float4(f32::from_bits(reader.u32()?)),
        PgType::Float8 => Datum::Float8(f64::from_bits(reader.u64()?)),
        PgType::Numeric => Datum::from(read_numeric(reader)?),
        PgType::Char => Datum::Char(reader.u8()?),
        PgType::Bytea => Datum::Bytea(reader.rest().into()),
        PgType::Inet | PgType::Cidr => network::read_binary(ty, reader.rest())?,
        PgType::Uuid => Datum::Uuid(uuid::Uuid::from_bytes(reader.array()?)),
        PgType::Date => Datum::Date(reader.i32()?).in_range(ty)?,
        PgType::Time => Datum::Time(reader.i64()?).in_range(ty)?,
        PgType::TimeTz => Datum::TimeTz(reader.i64()?, reader.i32()?).in_range(ty)?,
        PgType::Timestamp => Datum::Timestamp(reader.i64()?).in_range(ty)?,
        PgType::TimestampTz => Datum::TimestampTz(reader.i64()?).in_range(ty)?,
        PgType::Interval => {
            let microseconds = reader.i64()?;
            let days = reader.i32()?;
            Datum::Interval(Interval { months: reader.i32()?, days, microseconds })
        }
        PgType::Oid | PgType::Xid | PgType::Cid => Datum::Oid(reader.u32()?),
        PgType::Json => {
            let text = reader.text()?;
            json::check(text, meter)?;
            Datum::Json(text.into())
        }
        PgType::Jsonb => match reader.u8()? {
            1 => Datum::jsonb(json::read_metered(reader.text()?, meter)?),
            version => bail!(INTERNAL_ERROR, "unsupported jsonb version number {version}"),
        },
        PgType::Jsonpath => match reader.u8()? {
            1 => Datum::from(jsonpath::read(reader.text()?, meter)?),
            version => bail!(INTERNAL_ERROR, "unsupported jsonpath version number: {version}"),
        },
        PgType::Int2Vector | PgType::OidVector => nested::read_array(ty, reader, meter)?,
        PgType::Record => nested::read_record(reader, meter)?,
        PgType::Name => {
            let text = reader.text()?;
            if text.len() > crate::text::NAME_BYTES_MAX {
                let error = error!(INVALID_NAME, "identifier too long");
                return Err(error.with_detail("Identifier must be less than 64 characters."));
            }
            Datum::text(text)
        }
        PgType::Void => Datum::Null,
        _ if ty.is_array() => nested::read_array(ty, reader, meter)?,
        _ if ty.is_reg() => Datum::Oid(reader.u32()?),
        PgType::Text | PgType::Varchar | PgType::Bpchar | PgType::Unknown | PgType::Cstring => {
            Datum::text(reader.text()?)
        }
        PgType::Tid => {
            let block = reader.u32()?;
            let offset = reader.i16()?.cast_unsigned();
            Datum::Int8(tid_lsn::tid(block, offset))
        }
        _ => bail!(UNDEFINED_FUNCTION, "no binary input function available for type {ty}"),
    })
}

impl Datum {
    /// Returns the value, or an error if it is outside the range of its date or time type.
    fn in_range(self, ty: PgType) -> Result<Self> {
        const TIME: std::ops::RangeInclusive<i64> = 0..=86_400_000_000;
        const ZONE: std::ops::RangeInclusive<i32> = -57_599..=57_599;
        let fits = match &self {
            Self::Date(it) => DATE_RANGE.contains(&i64::from(*it)) || !is_finite_date(*it),
            Self::Time(it) => TIME.contains(it),
            Self::TimeTz(time, zone) if TIME.contains(time) && !ZONE.contains(zone) => {
                bail!(INVALID_TIME_ZONE_DISPLACEMENT_VALUE, "time zone displacement out of range");
            }
            Self::TimeTz(time, _) => TIME.contains(time),
            Self::Timestamp(it) | Self::TimestampTz(it) => {
                TIMESTAMP_RANGE.contains(it) || !is_finite(*it)
            }
            _ => true,
        };
        if fits {
            return Ok(self);
        }
        Err(match ty {
            PgType::Time | PgType::TimeTz => error!(DATETIME_FIELD_OVERFLOW, "time out of range"),
            PgType::Date => error!(DATETIME_FIELD_OVERFLOW, "date out of range"),
            _ => error!(DATETIME_FIELD_OVERFLOW, "timestamp out of range"),
        })
    }
}

/// Appends the binary format of a value, without a length prefix. Appends nothing for null.
pub fn write(value: &Datum, ty: PgType, out: &mut Vec<u8>) {
    match value {
        Datum::Null => {}
        Datum::Bool(it) => out.push(u8::from(*it)),
        Datum::Int2(it) => out.extend_from_slice(&it.to_be_bytes()),
        Datum::Int4(it) | Datum::Date(it) => out.extend_from_slice(&it.to_be_bytes()),
        Datum::Int8(it) if ty == PgType::Tid => {
            let (block, offset) = tid_lsn::tid_parts(*it);
            out.extend_from_slice(&block.to_be_bytes());
            out.extend_from_slice(&offset.to_be_bytes());
        }
        Datum::Int8(it) | Datum::Time(it) | Datum::Timestamp(it) | Datum::TimestampTz(it) => {
            out.extend_from_slice(&it.to_be_bytes());
        }
        Datum::Float4(it) => out.extend_from_slice(&it.to_bits().to_be_bytes()),
        Datum::Float8(it) => out.extend_from_slice(&it.to_bits().to_be_bytes()),
        Datum::Numeric(it) => write_numeric(it, out),
        Datum::Text(it) if ty == PgType::Jsonpath => {
            out.push(1);
            out.extend_from_slice(it.as_bytes());
        }
        Datum::Text(it) => out.extend_from_slice(it.as_bytes()),
        Datum::Char(it) => out.push(*it),
        Datum::Bytea(it) if ty.is_network() => network::write_binary(it, ty, out),
        Datum::Bytea(it) => out.extend_from_slice(it),
        Datum::Uuid(it) => out.extend_from_slice(it.as_bytes()),
        Datum::TimeTz(time, zone) => {
            out.extend_from_slice(&time.to_be_bytes());
            out.extend_from_slice(&zone.to_be_bytes());
        }
        Datum::Interval(it) => {
            out.extend_from_slice(&it.microseconds.to_be_bytes());
            out.extend_from_slice(&it.days.to_be_bytes());
            out.extend_from_slice(&it.months.to_be_bytes());
        }
        Datum::Oid(it) => out.extend_from_slice(&it.to_be_bytes()),
        Datum::Json(it) => out.extend_from_slice(it.as_bytes()),
        Datum::Jsonb(it) => {
            out.push(1);
            it.write(out);
        }
        Datum::Array(_) | Datum::Record(_) => {
            // A meter without a statement never fails.
            let _ = write_metered(value, ty, out, &mut Meter::unlimited());
        }
    }
}

/// Like [`write()`], for a statement. `meter` interrupts the writing of arrays and records.
#[inline]
pub fn write_metered(
    value: &Datum,
    ty: PgType,
    out: &mut Vec<u8>,
    meter: &mut Meter<'_>,
) -> Result<()> {
    match value {
        Datum::Array(it) => nested::write_array(it, ty, out, meter),
        Datum::Record(it) => nested::write_record(it, out, meter),
        _ => {
            write(value, ty, out);
            Ok(())
        }
    }
}

/// Returns a value's binary format in hexadecimal, for use in messages.
pub fn to_hex(value: &Datum, ty: PgType) -> String {
    let (mut form, mut digits) = (Vec::new(), Vec::new());
    write(value, ty, &mut form);
    bytes::write_hex(&form, &mut digits);
    String::from_utf8_lossy(&digits).into_owned()
}
