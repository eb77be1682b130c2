//! JSON field and element access (`->`, `->>`, `#>`, `#>>`), type inspection, and casts of `jsonb` scalars.

use super::expand::{Form, json_value, jsonb_value};
use super::{children, place, spread, text_of, unquoted_jsonb};
use crate::PgType::{self, *};
use crate::context::EvalContext;
use crate::error::{Result, invalid};
use crate::functions::define::{cheap, f};
use crate::functions::strings::count;
use crate::functions::{Arguments, FunctionTable, ScalarFunction};
use crate::{Datum, Jsonb, json};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// One step of a lookup in a JSON value.
enum JsonAccessor<'a> {
    Key(&'a str),
    Index(i64),
    /// A path element, which is a key in an object or an index in an array.
    Either(&'a str),
}

/// Resolves a path element as an index into an array.
fn written_place(index: &str, length: usize) -> Option<usize> {
    place(i64::from(index.trim_start().parse::<i32>().ok()?), length)
}

fn in_jsonb<'a>(value: &'a Jsonb, step: &JsonAccessor<'_>) -> Option<&'a Jsonb> {
    match (value, step) {
        (Jsonb::Object(fields), JsonAccessor::Key(key) | JsonAccessor::Either(key)) => {
            fields.get(key)
        }
        (Jsonb::Array(items), JsonAccessor::Index(index)) => {
            place(*index, items.len()).map(|it| &items[it])
        }
        // PostgreSQL stores a scalar as a one-element array, so a scalar can be indexed but an object cannot.
        (Jsonb::Object(_), JsonAccessor::Index(_)) => None,
        (scalar, JsonAccessor::Index(index)) => place(*index, 1).map(|_| scalar),
        (Jsonb::Array(items), JsonAccessor::Either(text)) => {
            written_place(text, items.len()).map(|it| &items[it])
        }
        _ => None,
    }
}

fn in_json<'a>(c: &EvalContext, text: &'a str, step: &JsonAccessor<'_>) -> Result<Option<&'a str>> {
    let Some(found) = children(c, text)? else { return Ok(None) };
    let at = match step {
        // With duplicate keys, the last one wins.
        JsonAccessor::Key(key) | JsonAccessor::Either(key) if found.object => {
            found.items.iter().rposition(|(name, _)| name == key)
        }
        JsonAccessor::Index(index) if !found.object => place(*index, found.items.len()),
        JsonAccessor::Either(text) => written_place(text, found.items.len()),
        _ => None,
    };
    Ok(at.map(|at| {
        let (start, end) = found.items[at].1;
        &text[start..end]
    }))
}

fn jsonb_element(a: &[Datum], form: Form) -> Result<Datum> {
    let found = in_jsonb(a.jsonb(0)?, &JsonAccessor::Index(i64::from(a.int4(1)?)));
    Ok(found.map_or(Datum::Null, |it| jsonb_value(it, form)))
}

fn json_step(c: &EvalContext, text: &str, step: &JsonAccessor<'_>, form: Form) -> Result<Datum> {
    in_json(c, text, step)?.map_or(Ok(Datum::Null), |it| json_value(it, form))
}

/// Returns the path in the arguments after the document, or `None` if any element is null.
fn path(a: &[Datum]) -> Option<Vec<JsonAccessor<'_>>> {
    spread(&a[1..]).iter().map(|it| text_of(it).map(JsonAccessor::Either)).collect()
}

fn jsonb_extract(a: &[Datum], form: Form) -> Result<Datum> {
    let document = a.jsonb(0)?;
    let found = path(a).and_then(|steps| steps.iter().try_fold(document, in_jsonb));
    Ok(found.map_or(Datum::Null, |it| jsonb_value(it, form)))
}

fn json_extract(c: &EvalContext, a: &[Datum], form: Form) -> Result<Datum> {
    let Some(steps) = path(a) else { return Ok(Datum::Null) };
    let mut found = a.json(0)?.trim_matches([' ', '\t', '\n', '\r']);
    for step in steps {
        c.cancel.check()?;
        let Some(inner) = in_json(c, found, &step)? else { return Ok(Datum::Null) };
        found = inner;
    }
    json_value(found, form)
}

fn json_typeof(text: &str) -> &'static str {
    match text.trim_matches([' ', '\t', '\n', '\r']).bytes().next() {
        Some(b'{') => "object",
        Some(b'[') => "array",
        Some(b'"') => "string",
        Some(b't' | b'f') => "boolean",
        Some(b'n') => "null",
        _ => "number",
    }
}

fn jsonb_array_length(value: &Jsonb) -> Result<Datum> {
    match value {
        Jsonb::Array(items) => Ok(count(items.len())),
        Jsonb::Object(_) => Err(invalid("cannot get array length of a non-array")),
        _ => Err(invalid("cannot get array length of a scalar")),
    }
}

fn json_array_length(c: &EvalContext, text: &str) -> Result<Datum> {
    match children(c, text)? {
        Some(found) if !found.object => Ok(count(found.items.len())),
        Some(_) => Err(invalid("cannot get array length of a non-array")),
        None => Err(invalid("cannot get array length of a scalar")),
    }
}

/// Casts a `jsonb` boolean or number to a SQL type.
fn cast(value: &Jsonb, ty: PgType) -> Result<Datum> {
    let kind = match value {
        Jsonb::Null => "null",
        Jsonb::Bool(_) => "boolean",
        Jsonb::Number(_) => "numeric",
        Jsonb::String(_) => "string",
        Jsonb::Array(_) => "array",
        Jsonb::Object(_) => "object",
    };
    let refuse = || invalid(format!("cannot cast jsonb {kind} to type {ty}"));
    match (value, ty) {
        (Jsonb::Bool(it), Bool) => Ok(Datum::Bool(*it)),
        (_, Bool) => Err(refuse()),
        (Jsonb::Number(it), _) => {
            let number = json::to_numeric(it)?;
            Ok(match ty {
                Int2 => Datum::Int2(i16::try_from(number.to_integer(ty)?).unwrap_or_default()),
                Int4 => Datum::Int4(i32::try_from(number.to_integer(ty)?).unwrap_or_default()),
                Int8 => Datum::Int8(number.to_integer(ty)?),
                Float4 => Datum::Float4(number.to_float4()?),
                Float8 => Datum::Float8(number.to_float8()?),
                _ => Datum::from(number),
            })
        }
        _ => Err(refuse()),
    }
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(3478, "jsonb_object_field", &[Jsonb, Text], Jsonb, |_, a| Ok(a.document(0)?.field(a.text(1)?).map_or(Datum::Null, |it| Datum::jsonb(it.into_owned())))),
    f(3214, "jsonb_object_field_text", &[Jsonb, Text], Text, |_, a| Ok(a.document(0)?.field(a.text(1)?).and_then(|it| unquoted_jsonb(&it)).map_or(Datum::Null, Datum::from))),
    f(3215, "jsonb_array_element", &[Jsonb, Int4], Jsonb, |_, a| jsonb_element(a, Form::Json)),
    f(3216, "jsonb_array_element_text", &[Jsonb, Int4], Text, |_, a| jsonb_element(a, Form::Text)),
    f(3217, "jsonb_extract_path", &[Jsonb, TextArray], Jsonb, |_, a| jsonb_extract(a, Form::Json)).variadic(),
    f(3940, "jsonb_extract_path_text", &[Jsonb, TextArray], Text, |_, a| jsonb_extract(a, Form::Text)).variadic(),
    f(3947, "json_object_field", &[Json, Text], Json, |c, a| json_step(c, a.json(0)?, &JsonAccessor::Key(a.text(1)?), Form::Json)),
    f(3948, "json_object_field_text", &[Json, Text], Text, |c, a| json_step(c, a.json(0)?, &JsonAccessor::Key(a.text(1)?), Form::Text)),
    f(3949, "json_array_element", &[Json, Int4], Json, |c, a| json_step(c, a.json(0)?, &JsonAccessor::Index(i64::from(a.int4(1)?)), Form::Json)),
    f(3950, "json_array_element_text", &[Json, Int4], Text, |c, a| json_step(c, a.json(0)?, &JsonAccessor::Index(i64::from(a.int4(1)?)), Form::Text)),
    f(3951, "json_extract_path", &[Json, TextArray], Json, |c, a| json_extract(c, a, Form::Json)).variadic(),
    f(3953, "json_extract_path_text", &[Json, TextArray], Text, |c, a| json_extract(c, a, Form::Text)).variadic(),
    f(3210, "jsonb_typeof", &[Jsonb], Text, |_, a| Ok(Datum::text(Jsonb::type_name(a.jsonb(0)?)))),
    f(3968, "json_typeof", &[Json], Text, |_, a| Ok(Datum::text(json_typeof(a.json(0)?)))),
    f(3207, "jsonb_array_length", &[Jsonb], Int4, |_, a| jsonb_array_length(a.jsonb(0)?)),
    f(3956, "json_array_length", &[Json], Int4, |c, a| json_array_length(c, a.json(0)?)),
    f(3556, "bool", &[Jsonb], Bool, |_, a| cast(a.jsonb(0)?, Bool)),
    f(3450, "int2", &[Jsonb], Int2, |_, a| cast(a.jsonb(0)?, Int2)),
    f(3451, "int4", &[Jsonb], Int4, |_, a| cast(a.jsonb(0)?, Int4)),
    f(3452, "int8", &[Jsonb], Int8, |_, a| cast(a.jsonb(0)?, Int8)),
    f(3453, "float4", &[Jsonb], Float4, |_, a| cast(a.jsonb(0)?, Float4)),
    f(2580, "float8", &[Jsonb], Float8, |_, a| cast(a.jsonb(0)?, Float8)),
    f(3449, "numeric", &[Jsonb], Numeric, |_, a| cast(a.jsonb(0)?, Numeric)),
]);
