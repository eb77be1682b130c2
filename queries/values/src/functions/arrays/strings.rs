//! Conversion between arrays and delimited strings.

use super::flat;
use crate::Datum;
use crate::PgType::*;
use crate::context::EvalContext;
use crate::error::Result;
use crate::functions::define::{cheap, f};
use crate::functions::output::{ListOutput, TextOutput};
use crate::functions::{Arguments, FunctionTable, ScalarFunction};
use crate::text::{ELEMENTS_MAX, too_large};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

fn to_text(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    if a.null(0) || a.null(1) {
        return Ok(Datum::Null);
    }
    let array = a.array(0)?;
    let null = if a.len() > 2 && !a.null(2) { Some(a.text(2)?) } else { None };
    let shown = array.elements.iter().filter(|element| null.is_some() || !element.is_null());

    let mut out = TextOutput::new(context);
    for (place, element) in shown.enumerate() {
        if place > 0 {
            out.push(a.text(1)?)?;
        }
        match null {
            Some(null) if element.is_null() => out.push(null)?,
            _ => out.push_value(element, array.element)?,
        }
    }
    Ok(out.finish())
}

/// Splits a string at a delimiter. Parts that equal the optional third argument become null. Null has no parts.
pub(in crate::functions) fn parts<'a>(c: &'a EvalContext, a: &[Datum]) -> Result<ListOutput<'a>> {
    if a.null(0) || a.text(0)?.is_empty() {
        return Ok(ListOutput::new(c));
    }
    let text = a.text(0)?;
    let null = if a.len() > 2 && !a.null(2) { Some(a.text(2)?) } else { None };
    let part = |part: &str| if Some(part) == null { Datum::Null } else { Datum::text(part) };

    let delimiter = if a.null(1) { None } else { Some(a.text(1)?) };
    let may_be_many = text.len() / delimiter.map_or(1, str::len).max(1) >= ELEMENTS_MAX;
    if may_be_many && delimiter.is_none_or(|it| text.matches(it).count() >= ELEMENTS_MAX) {
        return Err(too_large());
    }

    match delimiter {
        None => ListOutput::collect(c, text.chars().map(|it| part(it.encode_utf8(&mut [0; 4])))),
        Some("") => ListOutput::collect(c, [part(text)]),
        Some(delimiter) => ListOutput::collect(c, text.split(delimiter).map(part)),
    }
}

fn from_text(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    Ok(if a.null(0) { Datum::Null } else { flat(Text, parts(c, a)?.finish()) })
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(395, "array_to_string", &[AnyArray, Text], Text, to_text).stable(),
    f(384, "array_to_string", &[AnyArray, Text, Text], Text, to_text).lax().stable(),
    f(394, "string_to_array", &[Text, Text], TextArray, from_text).lax(),
    f(376, "string_to_array", &[Text, Text, Text], TextArray, from_text).lax(),
]);
