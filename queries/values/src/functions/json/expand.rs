//! Functions that expand JSON into rows, such as `jsonb_each`, `jsonb_array_elements` and `jsonb_object_keys`.

use super::{children, unquoted, unquoted_jsonb};
use crate::PgType::{Json, Jsonb as JsonbType, Text};
use crate::context::EvalContext;
use crate::error::{Result, invalid};
use crate::functions::define::{RowIterator, rows};
use crate::functions::output::ListOutput;
use crate::functions::{Arguments, FunctionTable, SetFunction};
use crate::{Datum, Jsonb};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::sets(FUNCTIONS);

/// Whether values are returned as JSON or as unquoted text.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Form {
    Json,
    Text,
}

/// Collects values into rows of `width` columns.
fn collect(
    c: &EvalContext,
    width: usize,
    values: impl Iterator<Item = Result<Datum>>,
) -> Result<RowIterator> {
    let mut rows = ListOutput::new(c);
    for value in values {
        rows.push(value?)?;
    }
    Ok(rows.into_rows(width))
}

pub(super) fn jsonb_value(value: &Jsonb, form: Form) -> Datum {
    match form {
        Form::Json => Datum::jsonb(value.clone()),
        Form::Text => unquoted_jsonb(value).map_or(Datum::Null, Datum::from),
    }
}

pub(super) fn json_value(text: &str, form: Form) -> Result<Datum> {
    Ok(match form {
        Form::Json => Datum::Json(text.into()),
        Form::Text => unquoted(text)?.map_or(Datum::Null, Datum::from),
    })
}

fn jsonb_each(c: &EvalContext, value: &Jsonb, form: Form, function: &str) -> Result<RowIterator> {
    let Jsonb::Object(fields) = value else {
        return Err(invalid(format!("cannot call {function} on a non-object")));
    };
    let row = |(key, value): (&String, &Jsonb)| [Datum::text(key), jsonb_value(value, form)];
    collect(c, 2, fields.iter().flat_map(row).map(Ok))
}

fn json_each(c: &EvalContext, text: &str, form: Form) -> Result<RowIterator> {
    let found = match children(c, text)? {
        Some(found) if found.object => found,
        Some(_) => return Err(invalid("cannot deconstruct an array as an object".to_owned())),
        None => return Err(invalid("cannot deconstruct a scalar".to_owned())),
    };
    let row = |(key, (start, end)): &(String, (usize, usize))| {
        [Ok(Datum::text(key)), json_value(&text[*start..*end], form)]
    };
    collect(c, 2, found.items.iter().flat_map(row))
}

fn jsonb_elements(c: &EvalContext, value: &Jsonb, form: Form) -> Result<RowIterator> {
    match value {
        Jsonb::Array(items) => collect(c, 1, items.iter().map(|it| Ok(jsonb_value(it, form)))),
        Jsonb::Object(_) => Err(invalid("cannot extract elements from an object".to_owned())),
        _ => Err(invalid("cannot extract elements from a scalar".to_owned())),
    }
}

fn json_elements(c: &EvalContext, text: &str, form: Form, function: &str) -> Result<RowIterator> {
    let found = match children(c, text)? {
        Some(found) if !found.object => found,
        Some(_) => return Err(invalid(format!("cannot call {function} on a non-array"))),
        None => return Err(invalid(format!("cannot call {function} on a scalar"))),
    };
    let row = |(_, (start, end)): &(String, (usize, usize))| json_value(&text[*start..*end], form);
    collect(c, 1, found.items.iter().map(row))
}

fn jsonb_keys(c: &EvalContext, value: &Jsonb) -> Result<RowIterator> {
    match value {
        Jsonb::Object(fields) => collect(c, 1, fields.keys().map(|key| Ok(Datum::text(key)))),
        Jsonb::Array(_) => Err(invalid("cannot call jsonb_object_keys on an array".to_owned())),
        _ => Err(invalid("cannot call jsonb_object_keys on a scalar".to_owned())),
    }
}

fn json_keys(c: &EvalContext, text: &str) -> Result<RowIterator> {
    match children(c, text)? {
        Some(found) if found.object => {
            collect(c, 1, found.items.into_iter().map(|(key, _)| Ok(Datum::from(key))))
        }
        Some(_) => Err(invalid("cannot call json_object_keys on an array".to_owned())),
        None => Err(invalid("cannot call json_object_keys on a scalar".to_owned())),
    }
}

#[rustfmt::skip]
static FUNCTIONS: &[SetFunction] = &[
    rows(3208, "jsonb_each", &[JsonbType], &[("key", Text), ("value", JsonbType)], |c, a| jsonb_each(c, a.jsonb(0)?, Form::Json, "jsonb_each")).cheap(),
    rows(3932, "jsonb_each_text", &[JsonbType], &[("key", Text), ("value", Text)], |c, a| jsonb_each(c, a.jsonb(0)?, Form::Text, "jsonb_each_text")).cheap(),
    rows(3958, "json_each", &[Json], &[("key", Text), ("value", Json)], |c, a| json_each(c, a.json(0)?, Form::Json)).cheap(),
    rows(3959, "json_each_text", &[Json], &[("key", Text), ("value", Text)], |c, a| json_each(c, a.json(0)?, Form::Text)).cheap(),
    rows(3219, "jsonb_array_elements", &[JsonbType], &[("value", JsonbType)], |c, a| jsonb_elements(c, a.jsonb(0)?, Form::Json)).cheap(),
    rows(3465, "jsonb_array_elements_text", &[JsonbType], &[("value", Text)], |c, a| jsonb_elements(c, a.jsonb(0)?, Form::Text)).cheap(),
    rows(3955, "json_array_elements", &[Json], &[("value", Json)], |c, a| json_elements(c, a.json(0)?, Form::Json, "json_array_elements")).cheap(),
    rows(3969, "json_array_elements_text", &[Json], &[("value", Text)], |c, a| json_elements(c, a.json(0)?, Form::Text, "json_array_elements_text")).cheap(),
    rows(3931, "jsonb_object_keys", &[JsonbType], &[("", Text)], |c, a| jsonb_keys(c, a.jsonb(0)?)).cheap(),
    rows(3957, "json_object_keys", &[Json], &[("", Text)], |c, a| json_keys(c, a.json(0)?)).cheap(),
];
