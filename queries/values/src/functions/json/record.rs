//! Functions that convert JSON to rows with a column definition list, as in `json_to_record(..) AS x(a int, b text)`.
//!
//! The binder appends the column definitions to the arguments as three arrays: names, types and type modifiers.

use std::sync::Arc;

use super::{children, unquoted, unquoted_jsonb};
use crate::PgType::{self, Bool, Json, Jsonb as JsonbType, Record};
use crate::context::{EvalContext, Meter};
use crate::error::{Result, SqlError, bail, error};
use crate::functions::define::{RowIterator, rows};
use crate::functions::output::ListOutput;
use crate::functions::{CoercionContext, FunctionTable, SetFunction, apply, length_coercion};
use crate::text::{DIMENSIONS_MAX, Expansion, ReadContext, read_metered, too_many_dimensions};
use crate::{ArrayValue, Datum, Jsonb, json};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::sets(FUNCTIONS);

/// A column that the query defines.
struct Column {
    name: String,
    ty: PgType,
    typmod: i32,
}

/// Splits the arguments into the ordinary ones and the trailing column definitions.
fn definition(a: &[Datum]) -> Result<(&[Datum], Vec<Column>)> {
    let [before @ .., Datum::Array(names), Datum::Array(types), Datum::Array(typmods)] = a else {
        return Err(SqlError::internal("a record was asked for without its columns"));
    };
    if matches!(before.first(), Some(Datum::Record(_))) {
        return Err(SqlError::unsupported("populating a record that is not null is not supported")
            .with_hint("Pass a null record, and apply defaults with COALESCE."));
    }
    let both = types.elements.iter().zip(&typmods.elements);
    let columns = names.elements.iter().zip(both).map(|(name, (ty, typmod))| {
        let (Datum::Text(name), Datum::Oid(ty), Datum::Int4(typmod)) = (name, ty, typmod) else {
            return Err(SqlError::internal("a column definition has a name and a type"));
        };
        let ty = PgType::from_oid(*ty)
            .ok_or_else(|| SqlError::internal("a column definition has an unknown type"))?;
        Ok(Column { name: name.to_string(), ty, typmod: *typmod })
    });
    Ok((before, columns.collect::<Result<_>>()?))
}

/// A value within a document: `json` text or a `jsonb` tree.
#[derive(Clone, Copy)]
enum JsonPart<'a> {
    Json(&'a str),
    Jsonb(&'a Jsonb),
}

impl<'a> JsonPart<'a> {
    /// Returns the elements, or `None` if the value is not an array.
    fn elements(self, c: &EvalContext) -> Result<Option<Vec<JsonPart<'a>>>> {
        Ok(match self {
            Self::Jsonb(Jsonb::Array(items)) => Some(items.iter().map(JsonPart::Jsonb).collect()),
            Self::Jsonb(_) => None,
            Self::Json(text) => children(c, text)?.filter(|it| !it.object).map(|found| {
                let part = |(_, (start, end)): &(String, (usize, usize))| {
                    JsonPart::Json(&text[*start..*end])
                };
                found.items.iter().map(part).collect()
            }),
        })
    }

    /// Returns the fields, or `None` if the value is not an object. Among duplicate keys, the last one is listed first.
    fn fields(self, c: &EvalContext) -> Result<Option<Vec<(String, JsonPart<'a>)>>> {
        Ok(match self {
            Self::Jsonb(Jsonb::Object(fields)) => Some(
                fields.iter().map(|(key, value)| (key.clone(), JsonPart::Jsonb(value))).collect(),
            ),
            Self::Jsonb(_) => None,
            Self::Json(text) => children(c, text)?.filter(|it| it.object).map(|found| {
                let field = |(key, (start, end)): (String, (usize, usize))| {
                    (key, JsonPart::Json(&text[start..end]))
                };
                found.items.into_iter().rev().map(field).collect()
            }),
        })
    }

    /// Returns the value as text, with strings unquoted, or `None` for JSON null.
    fn text(self) -> Result<Option<String>> {
        match self {
            Self::Json(text) => unquoted(text),
            Self::Jsonb(value) => Ok(unquoted_jsonb(value)),
        }
    }

    fn is_string(self) -> bool {
        match self {
            Self::Json(text) => text.trim_start().starts_with('"'),
            Self::Jsonb(value) => value.is_string(),
        }
    }
}

/// Converts a JSON value to a SQL value of type `ty`. `key` is for error messages.
fn value(c: &EvalContext, part: JsonPart<'_>, ty: PgType, typmod: i32, key: &str) -> Result<Datum> {
    let Some(text) = part.text()? else { return Ok(Datum::Null) };
    match (ty, part) {
        (PgType::Json, JsonPart::Json(text)) => return Ok(Datum::Json(text.into())),
        (PgType::Json, JsonPart::Jsonb(value)) => {
            return Ok(Datum::Json(json::to_text(value).into()));
        }
        (PgType::Jsonb, JsonPart::Json(text)) => {
            return Ok(Datum::jsonb(json::read_metered(text, &mut Meter::new(c))?));
        }
        (PgType::Jsonb, JsonPart::Jsonb(value)) => return Ok(Datum::jsonb(value.clone())),
        _ => {}
    }
    if let Some(element) = ty.element().filter(|_| ty.is_array() && !part.is_string()) {
        return array(c, part, element, typmod, key);
    }
    let _memory = Meter::reserving(c, Expansion::unmetered_bytes(ty, &text))?;
    let found = read_metered(ty, &text, &ReadContext::of(c), &mut Meter::new(c))?;
    match length_coercion(ty, typmod, CoercionContext::Assignment) {
        Some(step) => apply(c, &step, found),
        None => Ok(found),
    }
}

/// Converts a JSON array to a SQL array. The nesting depth of its first element determines the number of dimensions.
fn array(
    c: &EvalContext,
    part: JsonPart<'_>,
    element: PgType,
    typmod: i32,
    key: &str,
) -> Result<Datum> {
    let mut depth = 0;
    let mut first = Some(part);
    while let Some(elements) = first.map(|it| it.elements(c)).transpose()?.flatten() {
        depth += 1;
        if depth > DIMENSIONS_MAX {
            return Err(too_many_dimensions(depth));
        }
        first = elements.first().copied();
    }
    let expected = |place: &[usize]| {
        let error = error!(INVALID_TEXT_REPRESENTATION, "expected JSON array");
        let shown: Vec<String> = place.iter().map(|it| format!("[{it}]")).collect();
        error.with_hint(if place.is_empty() {
            format!("See the value of key \"{key}\".")
        } else {
            format!("See the array element {} of key \"{key}\".", shown.concat())
        })
    };
    if depth == 0 {
        return Err(expected(&[]));
    }
    let mut lengths: Vec<Option<usize>> = vec![None; depth];
    // A stack of the values still to visit, each with its subscripts.
    let mut pending = vec![(part, Vec::<usize>::new())];
    let mut values = ListOutput::new(c);
    while let Some((part, place)) = pending.pop() {
        if place.len() == depth {
            c.cancel.check()?;
            values.push(value(c, part, element, typmod, key)?)?;
            continue;
        }
        let elements = part.elements(c)?.ok_or_else(|| expected(&place))?;
        let length = lengths[place.len()].get_or_insert(elements.len());
        if *length != elements.len() {
            return Err(error!(INVALID_TEXT_REPRESENTATION, "malformed JSON array").with_detail(
                "Multidimensional arrays must have sub-arrays with matching dimensions.",
            ));
        }
        for (number, inner) in elements.into_iter().enumerate().rev() {
            let mut place = place.clone();
            place.push(number);
            pending.push((inner, place));
        }
    }
    let values = values.finish();
    let dimensions = if values.is_empty() {
        Vec::new()
    } else {
        lengths.into_iter().map(|length| (length.unwrap_or(0), 1)).collect()
    };
    Ok(Datum::Array(Arc::new(ArrayValue { element, dimensions, elements: values })))
}

/// Converts an object to a row, and appends it to `out`. Returns `false` if the value is not an object.
fn row(
    c: &EvalContext,
    part: JsonPart<'_>,
    columns: &[Column],
    out: &mut ListOutput<'_>,
) -> Result<bool> {
    let Some(fields) = part.fields(c)? else { return Ok(false) };
    for column in columns {
        c.cancel.check()?;
        out.push(match fields.iter().find(|(key, _)| *key == column.name) {
            Some((key, part)) => value(c, *part, column.ty, column.typmod, key)?,
            None => Datum::Null,
        })?;
    }
    Ok(true)
}

fn document(argument: &Datum) -> Option<JsonPart<'_>> {
    match argument {
        Datum::Json(text) => Some(JsonPart::Json(text)),
        Datum::Jsonb(value) => Some(JsonPart::Jsonb(value.tree())),
        _ => None,
    }
}

/// Returns one row from the JSON object in argument `place`.
fn one(c: &EvalContext, a: &[Datum], place: usize) -> Result<RowIterator> {
    let (arguments, columns) = definition(a)?;
    let Some(part) = arguments.get(place).and_then(document) else {
        let nulls = vec![Datum::Null; columns.len()];
        return Ok(Box::new(std::iter::once(Ok(nulls))));
    };
    let mut found = ListOutput::new(c);
    if !row(c, part, &columns, &mut found)? {
        let what = if part.elements(c)?.is_some() { "an array" } else { "a scalar" };
        bail!(INVALID_PARAMETER_VALUE, "cannot call populate_composite on {what}");
    }
    Ok(found.into_rows(columns.len()))
}

/// Returns one row per element of the JSON array in argument `place`.
fn several(c: &EvalContext, a: &[Datum], place: usize, function: &str) -> Result<RowIterator> {
    let (arguments, columns) = definition(a)?;
    let Some(part) = arguments.get(place).and_then(document) else {
        return Ok(Box::new(std::iter::empty()));
    };
    let Some(elements) = part.elements(c)? else {
        let what = match part {
            JsonPart::Jsonb(_) => "a non-array",
            JsonPart::Json(_) if part.fields(c)?.is_some() => "an object",
            JsonPart::Json(_) => "a scalar",
        };
        bail!(INVALID_PARAMETER_VALUE, "cannot call {function} on {what}");
    };
    let mut found = ListOutput::new(c);
    for element in elements {
        if !row(c, element, &columns, &mut found)? {
            bail!(INVALID_PARAMETER_VALUE, "argument of {function} must be an array of objects");
        }
    }
    Ok(found.into_rows(columns.len()))
}

#[rustfmt::skip]
static FUNCTIONS: &[SetFunction] = &[
    rows(3204, "json_to_record", &[Json], &[], |c, a| one(c, a, 0)).lax(),
    rows(3490, "jsonb_to_record", &[JsonbType], &[], |c, a| one(c, a, 0)).lax(),
    rows(3205, "json_to_recordset", &[Json], &[], |c, a| several(c, a, 0, "json_to_recordset")).lax(),
    rows(3491, "jsonb_to_recordset", &[JsonbType], &[], |c, a| several(c, a, 0, "jsonb_to_recordset")).lax(),
    rows(3960, "json_populate_record", &[Record, Json, Bool], &[], |c, a| one(c, a, 1)).lax(),
    rows(0, "json_populate_record", &[Record, Json], &[], |c, a| one(c, a, 1)).lax(),
    rows(3209, "jsonb_populate_record", &[Record, JsonbType], &[], |c, a| one(c, a, 1)).lax(),
    rows(3961, "json_populate_recordset", &[Record, Json, Bool], &[], |c, a| several(c, a, 1, "json_populate_recordset")).lax(),
    rows(0, "json_populate_recordset", &[Record, Json], &[], |c, a| several(c, a, 1, "json_populate_recordset")).lax(),
    rows(3475, "jsonb_populate_recordset", &[Record, JsonbType], &[], |c, a| several(c, a, 1, "jsonb_populate_recordset")).lax(),
];
