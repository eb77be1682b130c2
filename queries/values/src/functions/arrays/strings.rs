//! Conversion between arrays and delimited strings.

use super::flat;
use crate::Datum;
use crate::PgType::*;
use crate::context::EvalContext;
use crate::error::Result;
use crate::functions::define::f;
use crate::functions::{Arguments, FunctionTable, ScalarFunction, limit};
use crate::text::{ELEMENTS_MAX, to_string, too_large};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

fn to_text(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    if a.null(0) || a.null(1) {
        return Ok(Datum::Null);
    }
    let array = a.array(0)?;
    let null = if a.len() > 2 && !a.null(2) { Some(a.text(2)?) } else { None };
    let shown = array.elements.iter().filter_map(|element| match element {
        Datum::Null => null.map(str::to_owned),
        element => Some(to_string(element, array.element, &context.settings)),
    });
    limit::join(shown, a.text(1)?)
}

/// Splits a string at a delimiter. Parts that equal the optional third argument become null.
pub(in crate::functions) fn parts(a: &[Datum]) -> Result<Option<Vec<Datum>>> {
    if a.null(0) {
        return Ok(None);
    }
    let text = a.text(0)?;
    let null = if a.len() > 2 && !a.null(2) { Some(a.text(2)?) } else { None };
    let part = |part: &str| if Some(part) == null { Datum::Null } else { Datum::text(part) };
    if text.is_empty() {
        return Ok(Some(vec![]));
    }
    let delimiter = if a.null(1) { None } else { Some(a.text(1)?) };
    let may_be_many = text.len() / delimiter.map_or(1, str::len).max(1) >= ELEMENTS_MAX;
    if may_be_many && delimiter.is_none_or(|it| text.matches(it).count() >= ELEMENTS_MAX) {
        return Err(too_large());
    }
    let Some(delimiter) = delimiter else {
        let mut buffer = [0; 4];
        return Ok(Some(text.chars().map(|it| part(it.encode_utf8(&mut buffer))).collect()));
    };
    if delimiter.is_empty() {
        return Ok(Some(vec![part(text)]));
    }
    Ok(Some(text.split(delimiter).map(part).collect()))
}

fn from_text(a: &[Datum]) -> Result<Datum> {
    Ok(parts(a)?.map_or(Datum::Null, |parts| flat(Text, parts)))
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    f(395, "array_to_string", &[AnyArray, Text], Text, to_text).stable(),
    f(384, "array_to_string", &[AnyArray, Text, Text], Text, to_text).lax().stable(),
    f(394, "string_to_array", &[Text, Text], TextArray, |_, a| from_text(a)).lax(),
    f(376, "string_to_array", &[Text, Text, Text], TextArray, |_, a| from_text(a)).lax(),
];
