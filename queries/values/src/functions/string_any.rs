//! Functions that format values of any type into strings: `concat`, `format`, `quote_literal` and `||`.

use super::arguments::{Typed, typed};
use super::define::{cheap, f};
use super::estimate::{as_quoted, as_text};
use super::format::{format, has_small_widths};
use super::output::TextOutput;
use super::resolve::types_literal;
use super::{Arguments, FunctionTable, ScalarFunction, registry};
use crate::Datum;
use crate::PgType::{self, *};
use crate::context::EvalContext;
use crate::error::Result;
use crate::names;
use crate::text::to_string_in;

pub(super) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// Casts a value to text. The cast can differ from the output format: `true` becomes "true", not "t".
fn cast_to_text(context: &EvalContext, ty: PgType, value: &Datum) -> Result<Datum> {
    match registry::cast(ty, Text).and_then(|cast| cast.function) {
        Some(function) => (function.call)(context, std::slice::from_ref(value)),
        None if ty == Text => Ok(value.clone()),
        None => Ok(to_string_in(context, value, ty)?.into()),
    }
}

/// Joins the non-null values with a separator. Returns null if the `VARIADIC` array was null.
fn join(
    context: &EvalContext,
    values: Option<Vec<(PgType, Datum)>>,
    separator: &str,
) -> Result<Datum> {
    let Some(values) = values else { return Ok(Datum::Null) };
    let mut out = TextOutput::new(context);
    for (place, (ty, value)) in values.iter().filter(|(_, value)| !value.is_null()).enumerate() {
        if place > 0 {
            out.push(separator)?;
        }
        out.push_value(value, *ty)?;
    }
    Ok(out.finish())
}

fn concat(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    join(context, typed(arguments)?.spread(0), "")
}

fn concat_ws(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    if arguments.null(0) {
        return Ok(Datum::Null);
    }
    join(context, typed(arguments)?.spread(1), arguments.text(0)?)
}

/// Implements `anynonarray || text` and `text || anynonarray`.
fn append(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    let Typed { values, types, .. } = typed(arguments)?;
    let mut out = String::with_capacity(32);
    for (ty, value) in types.iter().zip(values) {
        out.push_str([cast_to_text(context, *ty, value)?].text(0)?);
    }
    Ok(out.into())
}

/// Quotes text as a SQL string literal.
pub fn quote_literal(text: &str) -> String {
    let escaped = text.replace('\'', "''");
    if escaped.contains('\\') {
        format!("E'{}'", escaped.replace('\\', "\\\\"))
    } else {
        format!("'{escaped}'")
    }
}

fn quote_any(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    let Typed { values, types, .. } = typed(arguments)?;
    match (types.first(), values.first()) {
        (Some(ty), Some(value)) if !value.is_null() => {
            Ok(quote_literal([cast_to_text(context, *ty, value)?].text(0)?).into())
        }
        _ => Ok(Datum::text("NULL")),
    }
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(3058, "concat", &[Any], Text, concat).typed().lax().stable().variadic(),
    f(3059, "concat_ws", &[Text, Any], Text, concat_ws).typed().lax().stable().variadic(),
    f(2004, "anytextcat", &[AnyNonArray, Text], Text, append).typed().stable().enlarging(as_text),
    f(2003, "textanycat", &[Text, AnyNonArray], Text, append).typed().stable().enlarging(as_text),
    f(1282, "quote_ident", &[Text], Text, |_, a| Ok(names::quote(a.text(0)?).into())).enlarging(as_quoted),
    f(1283, "quote_literal", &[Text], Text, |_, a| Ok(quote_literal(a.text(0)?).into())).enlarging(as_quoted),
    f(1289, "quote_nullable", &[Text], Text, |_, a| Ok(if a.null(0) { Datum::text("NULL") } else { quote_literal(a.text(0)?).into() })).lax().enlarging(as_quoted),
    f(1285, "quote_literal", &[AnyElement], Text, quote_any).typed().stable().enlarging(as_quoted),
    f(1290, "quote_nullable", &[AnyElement], Text, quote_any).typed().lax().stable().enlarging(as_quoted),
    f(3539, "format", &[Text, Any], Text, format).typed().lax().stable().variadic().cheap_if(has_small_widths),
    f(3540, "format", &[Text], Text, |c, a| { format(c, &[a[0].clone(), types_literal(&[Text], false).0]) }).lax().stable().cheap_if(has_small_widths),
]);
