//! Functions that build JSON, such as `to_json`, `json_build_object` and `row_to_json`.

use super::text_of;
use crate::PgType::{self, *};
use crate::context::EvalContext;
use crate::error::{Result, SqlError, SqlState, error, invalid};
use crate::functions::arguments::{Typed, typed};
use crate::functions::define::{cheap, f};
use crate::functions::estimate::{as_json, as_jsonb};
use crate::functions::{Arguments, FunctionTable, ScalarFunction};
use crate::json::{self, build};
use crate::text::into_string;
use crate::{Datum, Jsonb};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

fn to_json(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let Typed { values, types, .. } = typed(a)?;
    let ty = types.first().copied().unwrap_or(Text);
    let value = values.first().unwrap_or(&Datum::Null);
    Ok(Datum::Json(build::to_json(value, ty, context)?.into()))
}

fn to_jsonb(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let Typed { values, types, .. } = typed(a)?;
    let ty = types.first().copied().unwrap_or(Text);
    let value = values.first().unwrap_or(&Datum::Null);
    Ok(Datum::jsonb(build::to_jsonb(value, ty, context)?))
}

/// Implements `array_to_json` and `row_to_json`. Pretty output has line feeds between top-level elements.
fn top_to_json(context: &EvalContext, a: &[Datum], is_pretty: bool) -> Result<Datum> {
    let ty = match &a[0] {
        Datum::Record(_) => Record,
        Datum::Array(array) => array.element.array().unwrap_or(TextArray),
        _ => Text,
    };
    let plain = build::to_json(&a[0], ty, context)?;
    if is_pretty { pretty(context, plain) } else { Ok(Datum::Json(plain.into())) }
}

/// Inserts line feeds between the top-level elements.
fn pretty(context: &EvalContext, plain: String) -> Result<Datum> {
    let Some(children) = super::children(context, &plain)? else {
        return Ok(Datum::Json(plain.into()));
    };
    let mut parts = Vec::new();
    for (key, (start, end)) in &children.items {
        let mut out = Vec::new();
        if children.object {
            json::write_string(key, &mut out);
            out.push(b':');
        }
        out.extend_from_slice(&plain.as_bytes()[*start..*end]);
        parts.push(String::from_utf8_lossy(&out).into_owned());
    }
    let (open, close) = if children.object { ('{', '}') } else { ('[', ']') };
    Ok(Datum::Json(format!("{open}{}{close}", parts.join(",\n ")).into()))
}

/// A key and a value with their types.
type Pair = [(PgType, Datum); 2];

/// Pairs up alternating key and value arguments.
fn pairs(a: &[Datum], function: &str) -> Result<Option<Vec<Pair>>> {
    let Some(all) = typed(a)?.spread(0) else { return Ok(None) };
    if all.len() % 2 != 0 {
        return Err(invalid("argument list must have even number of elements".to_owned())
            .with_hint(format!(
                "The arguments of {function}() must consist of alternating keys and values."
            )));
    }
    let mut pairs = Vec::with_capacity(all.len() / 2);
    let mut all = all.into_iter();
    while let (Some(key), Some(value)) = (all.next(), all.next()) {
        pairs.push([key, value]);
    }
    Ok(Some(pairs))
}

fn null_key(place: usize) -> SqlError {
    invalid(format!("argument {} cannot be null", place * 2 + 1))
        .with_hint("Object keys should be text.")
}

fn json_build_object(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let Typed { values, types, variadic } = typed(a)?;
    // Only a `VARIADIC` array requires a copy of the arguments.
    if !variadic && values.len().is_multiple_of(2) {
        return write_object(types.iter().copied().zip(values), context);
    }
    let Some(pairs) = pairs(a, "json_build_object")? else { return Ok(Datum::Null) };
    write_object(pairs.iter().flatten().map(|(ty, value)| (*ty, value)), context)
}

/// Builds a `json` object from alternating keys and values.
fn write_object<'a>(
    mut arguments: impl Iterator<Item = (PgType, &'a Datum)>,
    context: &EvalContext,
) -> Result<Datum> {
    let mut out = Vec::with_capacity(128);
    out.push(b'{');
    let pairs = std::iter::from_fn(|| arguments.next().zip(arguments.next()));
    for (place, ((key_type, key), (ty, value))) in pairs.enumerate() {
        if place > 0 {
            out.extend_from_slice(b", ");
        }
        match key {
            Datum::Null => return Err(null_key(place)),
            Datum::Text(key) => json::write_string(key, &mut out),
            _ => json::write_string(&build::key(key, key_type, context)?, &mut out),
        }
        out.extend_from_slice(b" : ");
        build::write_json(value, ty, context, &mut out)?;
    }
    out.push(b'}');
    Ok(Datum::Json(into_string(out).into()))
}

fn jsonb_build_object(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let Some(pairs) = pairs(a, "jsonb_build_object")? else { return Ok(Datum::Null) };
    let mut fields = Vec::with_capacity(pairs.len());
    for (place, [(key_type, key), (ty, value)]) in pairs.iter().enumerate() {
        if key.is_null() {
            return Err(invalid(format!("argument {}: key must not be null", place * 2 + 1)));
        }
        fields.push((build::key(key, *key_type, context)?, build::to_jsonb(value, *ty, context)?));
    }
    Ok(Datum::jsonb(json::object(fields)))
}

fn json_build_array(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let Some(all) = typed(a)?.spread(0) else { return Ok(Datum::Null) };
    let mut out = vec![b'['];
    for (place, (ty, value)) in all.iter().enumerate() {
        if place > 0 {
            out.extend_from_slice(b", ");
        }
        build::write_json(value, *ty, context, &mut out)?;
    }
    out.push(b']');
    Ok(Datum::Json(String::from_utf8_lossy(&out).into()))
}

fn jsonb_build_array(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let Some(all) = typed(a)?.spread(0) else { return Ok(Datum::Null) };
    let convert = |(ty, value): &(PgType, Datum)| build::to_jsonb(value, *ty, context);
    Ok(Datum::jsonb(Jsonb::Array(all.iter().map(convert).collect::<Result<_>>()?)))
}

/// Returns the keys and values for `json_object`. The input is two arrays, one array of alternating keys and values, or
/// one two-column array.
fn text_pairs<'a>(
    context: &'a EvalContext,
    a: &'a [Datum],
) -> Result<impl Iterator<Item = Result<(&'a str, Option<&'a str>)>>> {
    let error = |message: &str| Err(SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message));
    let keys = a.array(0)?;

    let (values, step) = if a.len() > 1 {
        let values = a.array(1)?;
        if keys.dimensions.len() > 1 || values.dimensions.len() > 1 {
            return error("wrong number of array subscripts");
        }
        if keys.elements.len() != values.elements.len() {
            return error("mismatched array dimensions");
        }
        (values.elements.as_slice(), 1)
    } else {
        match keys.dimensions.as_slice() {
            [(length, _)] if length % 2 == 1 => {
                return error("array must have even number of elements");
            }
            [] | [_] | [_, (2, _)] => (keys.elements.get(1..).unwrap_or_default(), 2),
            [_, _] => return error("array must have two columns"),
            _ => return error("wrong number of array subscripts"),
        }
    };

    Ok(keys.elements.iter().zip(values).step_by(step).map(move |(key, value)| {
        context.cancel.check()?;
        let null = || error!(NULL_VALUE_NOT_ALLOWED, "null value not allowed for object key");
        Ok((text_of(key).ok_or_else(null)?, text_of(value)))
    }))
}

fn json_object(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let mut out = vec![b'{'];
    for (place, pair) in text_pairs(context, a)?.enumerate() {
        let (key, value) = pair?;
        if place > 0 {
            out.extend_from_slice(b", ");
        }
        json::write_string(key, &mut out);
        out.extend_from_slice(b" : ");
        match value {
            Some(value) => json::write_string(value, &mut out),
            None => out.extend_from_slice(b"null"),
        }
    }
    out.push(b'}');
    Ok(Datum::Json(into_string(out).into()))
}

fn jsonb_object(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let field = |(key, value): (&str, Option<&str>)| {
        (key.to_owned(), value.map_or(Jsonb::Null, |it| Jsonb::String(it.to_owned())))
    };
    let fields = text_pairs(context, a)?.map(|pair| pair.map(field));
    Ok(Datum::jsonb(json::object(fields.collect::<Result<_>>()?)))
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(3176, "to_json", &[AnyElement], Json, to_json).typed().stable().enlarging(as_json),
    f(3787, "to_jsonb", &[AnyElement], Jsonb, to_jsonb).typed().stable().enlarging(as_jsonb),
    f(3155, "row_to_json", &[Record], Json, |c, a| top_to_json(c, a, false)).stable().enlarging(as_json),
    f(3156, "row_to_json", &[Record, Bool], Json, |c, a| top_to_json(c, a, a.bool(1)?)).stable().enlarging(as_json),
    f(3153, "array_to_json", &[AnyArray], Json, |c, a| top_to_json(c, a, false)).stable().enlarging(as_json),
    f(3154, "array_to_json", &[AnyArray, Bool], Json, |c, a| top_to_json(c, a, a.bool(1)?)).stable().enlarging(as_json),
    f(3200, "json_build_object", &[Any], Json, json_build_object).typed().lax().stable().variadic().enlarging(as_json),
    f(3201, "json_build_object", &[], Json, |_, _| Ok(Datum::Json("{}".into()))).lax().stable(),
    f(3273, "jsonb_build_object", &[Any], Jsonb, jsonb_build_object).typed().lax().stable().variadic().enlarging(as_jsonb),
    f(3274, "jsonb_build_object", &[], Jsonb, |_, _| Ok(Datum::jsonb(json::object(vec![])))).lax().stable(),
    f(3198, "json_build_array", &[Any], Json, json_build_array).typed().lax().stable().variadic().enlarging(as_json),
    f(3199, "json_build_array", &[], Json, |_, _| Ok(Datum::Json("[]".into()))).lax().stable(),
    f(3271, "jsonb_build_array", &[Any], Jsonb, jsonb_build_array).typed().lax().stable().variadic().enlarging(as_jsonb),
    f(3272, "jsonb_build_array", &[], Jsonb, |_, _| Ok(Datum::jsonb(Jsonb::Array(vec![])))).lax().stable(),
    f(3202, "json_object", &[TextArray], Json, json_object).enlarging(as_json),
    f(3203, "json_object", &[TextArray, TextArray], Json, json_object).enlarging(as_json),
    f(3263, "jsonb_object", &[TextArray], Jsonb, jsonb_object).enlarging(as_jsonb),
    f(3264, "jsonb_object", &[TextArray, TextArray], Jsonb, jsonb_object).enlarging(as_jsonb),
]);
