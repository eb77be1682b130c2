//! Converts SQL values to JSON, for functions such as `to_json` and `json_agg`.

use super::{number, object, read_metered, write_string};
use crate::context::{EvalContext, Meter};
use crate::datetime::write_iso;
use crate::error::{Result, bail};
use crate::functions::row_fields::keyed_fields;
use crate::text::{self, number::read_float8};
use crate::{ArrayValue, Datum, Jsonb, PgType, numeric};

/// Writes a value as JSON text.
pub(crate) fn write_json(
    value: &Datum,
    ty: PgType,
    context: &EvalContext,
    out: &mut Vec<u8>,
) -> Result<()> {
    context.cancel.check()?;
    let settings = &context.settings;
    match value {
        Datum::Null => out.extend_from_slice(b"null"),
        Datum::Int8(_) if !is_number(ty) => {
            write_string(&text::to_string(value, ty, settings), out);
        }
        Datum::Bool(it) => out.extend_from_slice(if *it { b"true" } else { b"false" }),
        Datum::Int2(_)
        | Datum::Int4(_)
        | Datum::Int8(_)
        | Datum::Float4(_)
        | Datum::Float8(_)
        | Datum::Numeric(_) => {
            let start = out.len();
            text::write(value, ty, settings, out);
            let special = out[start..].iter().any(|byte| matches!(byte, b'N' | b'I'));
            if special {
                let word = out.split_off(start);
                write_string(&String::from_utf8_lossy(&word), out);
            }
        }
        Datum::Text(it) => write_string(it, out),
        Datum::Json(it) => out.extend_from_slice(it.as_bytes()),
        Datum::Jsonb(it) => it.write(out),
        Datum::Date(_) | Datum::Timestamp(_) | Datum::TimestampTz(_) => {
            out.push(b'"');
            write_iso(value, &settings.time_zone, out);
            out.push(b'"');
        }
        Datum::Array(array) if !ty.is_vector() => {
            let mut elements = array.elements.iter();
            write_level(array, &array.dimensions, &mut elements, context, out)?;
        }
        Datum::Record(fields) => {
            out.push(b'{');
            for (place, (key, (ty, field))) in keyed_fields(fields).enumerate() {
                if place > 0 {
                    out.push(b',');
                }
                write_string(&key, out);
                out.push(b':');
                write_json(field, *ty, context, out)?;
            }
            out.push(b'}');
        }
        other => write_string(&text::to_string(other, ty, settings), out),
    }
    Ok(())
}

/// Whether a `Datum::Int8` of this type is a number. `xid8`, `tid` and `pg_lsn` share the variant but become strings.
fn is_number(ty: PgType) -> bool {
    !matches!(ty, PgType::Xid8 | PgType::Tid | PgType::PgLsn)
}

fn write_level<'a>(
    array: &ArrayValue,
    dimensions: &[(usize, i32)],
    elements: &mut impl Iterator<Item = &'a Datum>,
    context: &EvalContext,
    out: &mut Vec<u8>,
) -> Result<()> {
    out.push(b'[');
    if let [(length, _), inner @ ..] = dimensions {
        for place in 0..*length {
            if place > 0 {
                out.push(b',');
            }
            if inner.is_empty() {
                let element = elements.next().unwrap_or(&Datum::Null);
                write_json(element, array.element, context, out)?;
            } else {
                write_level(array, inner, elements, context, out)?;
            }
        }
    }
    out.push(b']');
    Ok(())
}

/// Converts a value to JSON text.
pub(crate) fn to_json(value: &Datum, ty: PgType, context: &EvalContext) -> Result<String> {
    let mut out = Vec::new();
    write_json(value, ty, context, &mut out)?;
    Ok(text::into_string(out))
}

/// Converts a value to a `jsonb` tree.
pub(crate) fn to_jsonb(value: &Datum, ty: PgType, context: &EvalContext) -> Result<Jsonb> {
    context.cancel.check()?;
    let settings = &context.settings;
    Ok(match value {
        Datum::Null => Jsonb::Null,
        Datum::Bool(it) => Jsonb::Bool(*it),
        Datum::Int2(it) => Jsonb::from(*it),
        Datum::Int4(it) => Jsonb::from(*it),
        Datum::Int8(it) if is_number(ty) => Jsonb::from(*it),
        Datum::Numeric(it) => number(it),
        Datum::Float4(_) | Datum::Float8(_) => {
            let shown = text::to_string(value, ty, settings);
            match read_float8(&shown) {
                Ok(it) if it.is_finite() => number(&numeric::read(&shown)?),
                _ => Jsonb::String(shown),
            }
        }
        Datum::Json(it) => read_metered(it, &mut Meter::new(context))?,
        Datum::Jsonb(it) => it.tree().clone(),
        Datum::Array(array) if !ty.is_vector() => {
            level_to_jsonb(array, &array.dimensions, &mut array.elements.iter(), context)?
        }
        Datum::Record(fields) => {
            let convert = |(key, (ty, field)): (String, &(PgType, Datum))| {
                Ok((key, to_jsonb(field, *ty, context)?))
            };
            object(keyed_fields(fields).map(convert).collect::<Result<_>>()?)
        }
        Datum::Date(_) | Datum::Timestamp(_) | Datum::TimestampTz(_) => {
            let mut out = Vec::new();
            write_iso(value, &settings.time_zone, &mut out);
            Jsonb::String(String::from_utf8_lossy(&out).into_owned())
        }
        other => Jsonb::String(text::to_string(other, ty, settings)),
    })
}

fn level_to_jsonb<'a>(
    array: &ArrayValue,
    dimensions: &[(usize, i32)],
    elements: &mut impl Iterator<Item = &'a Datum>,
    context: &EvalContext,
) -> Result<Jsonb> {
    let [(length, _), inner @ ..] = dimensions else { return Ok(Jsonb::Array(vec![])) };
    let mut items = Vec::with_capacity(*length);
    for _ in 0..*length {
        items.push(if inner.is_empty() {
            to_jsonb(elements.next().unwrap_or(&Datum::Null), array.element, context)?
        } else {
            level_to_jsonb(array, inner, elements, context)?
        });
    }
    Ok(Jsonb::Array(items))
}

/// Converts a scalar value to an object key.
pub(crate) fn key(value: &Datum, ty: PgType, context: &EvalContext) -> Result<String> {
    if matches!(value, Datum::Array(_) | Datum::Record(_) | Datum::Json(_) | Datum::Jsonb(_)) {
        bail!(INVALID_PARAMETER_VALUE, "key value must be scalar, not array, composite, or json");
    }
    if matches!(
        value,
        Datum::Bool(_) | Datum::Date(_) | Datum::Timestamp(_) | Datum::TimestampTz(_)
    ) {
        let shown = to_json(value, ty, context)?;
        return Ok(shown.trim_matches('"').to_owned());
    }
    Ok(text::to_string(value, ty, &context.settings))
}
