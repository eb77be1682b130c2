//! Functions that modify or reformat `jsonb`: `||`, `-`, `#-`, `jsonb_set`, `jsonb_insert`, `jsonb_strip_nulls` and
//! `jsonb_pretty`.

use std::collections::BTreeSet;

use super::{place, spread, text_of};
use crate::PgType::{Bool, Int4, Json, Jsonb as JsonbType, Text, TextArray};
use crate::context::{EvalContext, Meter};
use crate::error::{Result, SqlError, SqlState, bail, error, invalid};
use crate::functions::define::{cheap, f};
use crate::functions::estimate::json_string_bytes;
use crate::functions::output::TextOutput;
use crate::functions::{Arguments, FunctionTable, ScalarFunction};
use crate::json::Event;
use crate::text::into_string;
use crate::{ArrayValue, Datum, Jsonb, json};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

fn concat(left: &Jsonb, right: &Jsonb) -> Jsonb {
    if let (Jsonb::Object(left), Jsonb::Object(right)) = (left, right) {
        let fields = left.iter().chain(right).map(|(key, value)| (key.clone(), value.clone()));
        return json::object(fields.collect());
    }
    Jsonb::Array(as_items(left).iter().chain(as_items(right)).cloned().collect())
}

/// Returns the items of an array, or any other value as a single item.
fn as_items(value: &Jsonb) -> &[Jsonb] {
    match value {
        Jsonb::Array(items) => items,
        other => std::slice::from_ref(other),
    }
}

fn delete_keys(value: &Jsonb, keys: &[&str]) -> Result<Datum> {
    let keys: BTreeSet<&str> = keys.iter().copied().collect();
    let wanted = |key: &str| keys.contains(key);
    Ok(Datum::jsonb(match value {
        Jsonb::Object(fields) => {
            let kept = fields.iter().filter(|(key, _)| !wanted(key));
            json::object(kept.map(|(key, value)| (key.clone(), value.clone())).collect())
        }
        Jsonb::Array(items) => Jsonb::Array(
            items.iter().filter(|it| !it.as_str().is_some_and(wanted)).cloned().collect(),
        ),
        _ => return Err(invalid("cannot delete from scalar")),
    }))
}

/// Deletes several keys, given as one array or as separate arguments.
fn delete_all(a: &[Datum]) -> Result<Datum> {
    if let Some(Datum::Array(keys)) = a.get(1) {
        check_flat(keys)?;
    }
    delete_keys(a.jsonb(0)?, &texts(&a[1..]))
}

fn delete_index(value: &Jsonb, index: i32) -> Result<Datum> {
    match value {
        Jsonb::Array(items) => {
            let mut items = items.clone();
            if let Some(place) = place(i64::from(index), items.len()) {
                items.remove(place);
            }
            Ok(Datum::jsonb(Jsonb::Array(items)))
        }
        Jsonb::Object(_) => Err(invalid("cannot delete from object using integer index")),
        _ => Err(invalid("cannot delete from scalar")),
    }
}

/// The modification to apply at the end of a path.
#[derive(Clone, Copy, PartialEq)]
enum PathEdit<'a> {
    Delete,
    Set { value: &'a Jsonb, create: bool },
    Insert { value: &'a Jsonb, after: bool },
}

fn check_flat(array: &ArrayValue) -> Result<()> {
    if array.dimensions.len() <= 1 {
        return Ok(());
    }
    Err(error!(ARRAY_SUBSCRIPT_ERROR, "wrong number of array subscripts"))
}

fn steps(array: &ArrayValue) -> Result<Vec<&str>> {
    if let Some(place) = array.elements.iter().position(Datum::is_null) {
        bail!(NULL_VALUE_NOT_ALLOWED, "path element at position {} is null", place + 1);
    }
    Ok(texts(&array.elements))
}

/// Returns a copy of `value` with an edit at the end of `path`. A path that leads nowhere changes nothing.
fn change(value: &Jsonb, path: &[&str], what: PathEdit<'_>) -> Result<Jsonb> {
    let mut changed = value.clone();
    let [parents @ .., last] = path else { return Ok(changed) };

    let mut container = &mut changed;
    for (depth, step) in parents.iter().enumerate() {
        let child = match container {
            Jsonb::Object(fields) => fields.get_mut(step),
            Jsonb::Array(items) => place(index(step, depth)?, items.len()).map(|at| &mut items[at]),
            _ => None,
        };
        let Some(child) = child else { return Ok(changed) };
        container = child;
    }

    match container {
        Jsonb::Object(fields) => change_field(fields, last, what)?,
        Jsonb::Array(items) => change_item(items, index(last, parents.len())?, what),
        _ => {}
    }
    Ok(changed)
}

/// Reads the step at the 0-based position `depth` of a path as an array index.
fn index(step: &str, depth: usize) -> Result<i64> {
    step.trim_start().parse::<i32>().map(i64::from).map_err(|_| {
        let message =
            format!("path element at position {} is not an integer: \"{step}\"", depth + 1);
        SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message)
    })
}

fn change_field(fields: &mut json::Object, key: &str, what: PathEdit<'_>) -> Result<()> {
    match (fields.contains_key(key), what) {
        (_, PathEdit::Delete) => fields.remove(key),
        (true, PathEdit::Insert { .. }) => {
            return Err(invalid("cannot replace existing key")
                .with_hint("Try using the function jsonb_set to replace key value."));
        }
        (false, PathEdit::Set { create: false, .. }) => {}
        (_, PathEdit::Set { value, .. } | PathEdit::Insert { value, .. }) => {
            fields.insert(key, value.clone());
        }
    }
    Ok(())
}

fn change_item(items: &mut Vec<Jsonb>, index: i64, what: PathEdit<'_>) {
    match (place(index, items.len()), what) {
        (Some(at), PathEdit::Delete) => {
            items.remove(at);
        }
        (Some(at), PathEdit::Set { value, .. }) => items[at] = value.clone(),
        (Some(at), PathEdit::Insert { value, after }) => {
            items.insert(at + usize::from(after), value.clone());
        }
        // An out-of-range index prepends if it is negative and appends otherwise.
        (None, PathEdit::Set { value, create: true } | PathEdit::Insert { value, .. }) => {
            let at = if index < 0 { 0 } else { items.len() };
            items.insert(at, value.clone());
        }
        (None, _) => {}
    }
}

fn is_scalar(value: &Jsonb) -> bool {
    !matches!(value, Jsonb::Array(_) | Jsonb::Object(_))
}

/// Whether the value is an empty array or object. Operations that cannot add to it return before validating the path.
fn is_empty(value: &Jsonb) -> bool {
    match value {
        Jsonb::Array(items) => items.is_empty(),
        Jsonb::Object(fields) => fields.is_empty(),
        _ => false,
    }
}

fn delete_path(value: &Jsonb, path: &ArrayValue) -> Result<Datum> {
    check_flat(path)?;
    if is_scalar(value) {
        return Err(invalid("cannot delete path in scalar"));
    }
    if is_empty(value) {
        return Ok(Datum::jsonb(value.clone()));
    }
    Ok(Datum::jsonb(change(value, &steps(path)?, PathEdit::Delete)?))
}

fn set(a: &[Datum], create: bool) -> Result<Datum> {
    let target = a.jsonb(0)?;
    check_flat(a.array(1)?)?;
    if is_scalar(target) {
        return Err(invalid("cannot set path in scalar"));
    }
    if is_empty(target) && !create {
        return Ok(a[0].clone());
    }
    Ok(Datum::jsonb(change(
        target,
        &steps(a.array(1)?)?,
        PathEdit::Set { value: a.jsonb(2)?, create },
    )?))
}

/// Implements `jsonb_set_lax`. The fifth argument selects how a null replacement value is treated.
///
/// A null document, path or `create_if_missing` gives null. A null treatment is always an error, but an unknown one is
/// an error only if the replacement is null.
fn set_lax(a: &[Datum]) -> Result<Datum> {
    let create = a.get(3).unwrap_or(&Datum::Bool(true));
    if [&a[0], &a[1], create].into_iter().any(Datum::is_null) {
        return Ok(Datum::Null);
    }
    let create = matches!(create, Datum::Bool(true));
    let treatment = match a.get(4) {
        None => Some("use_json_null"),
        Some(Datum::Null) => None,
        Some(_) => Some(a.text(4)?),
    };

    match (&a[2], treatment) {
        (Datum::Jsonb(_), Some(_)) => set(a, create),
        (_, Some("use_json_null")) => {
            set(&[a[0].clone(), a[1].clone(), Datum::jsonb(Jsonb::Null)], create)
        }
        (_, Some("return_target")) => Ok(a[0].clone()),
        (_, Some("delete_key")) => delete_path(a.jsonb(0)?, a.array(1)?),
        (_, Some("raise_exception")) => Err(null_replacement()),
        _ => Err(invalid(
            "null_value_treatment must be \"delete_key\", \"return_target\", \"use_json_null\", \
             or \"raise_exception\"",
        )),
    }
}

fn null_replacement() -> SqlError {
    error!(NULL_VALUE_NOT_ALLOWED, "JSON value must not be null")
        .with_detail("Exception was raised because null_value_treatment is \"raise_exception\".")
        .with_hint(
            "To avoid, either change the null_value_treatment argument or ensure that an SQL NULL \
             is not passed.",
        )
}

fn insert(a: &[Datum], after: bool) -> Result<Datum> {
    let target = a.jsonb(0)?;
    check_flat(a.array(1)?)?;
    if is_scalar(target) {
        return Err(invalid("cannot set path in scalar"));
    }
    Ok(Datum::jsonb(change(
        target,
        &steps(a.array(1)?)?,
        PathEdit::Insert { value: a.jsonb(2)?, after },
    )?))
}

fn strip(value: &Jsonb) -> Jsonb {
    match value {
        Jsonb::Object(fields) => {
            let kept = fields.iter().filter(|(_, value)| !value.is_null());
            json::object(kept.map(|(key, value)| (key.clone(), strip(value))).collect())
        }
        Jsonb::Array(items) => Jsonb::Array(items.iter().map(strip).collect()),
        scalar => scalar.clone(),
    }
}

/// Implements `json_strip_nulls`, which removes whitespace and object fields whose value is null.
fn strip_text(context: &EvalContext, text: &str) -> Result<String> {
    let mut out = Vec::new();
    let mut key: Option<String> = None;

    json::events(text, &mut Meter::new(context), |event, _| {
        let token = match event {
            Event::Key(name) => {
                key = Some(name);
                return Ok(());
            }
            Event::End(end) => {
                out.push(text.as_bytes()[end - 1]);
                return Ok(());
            }
            Event::Start { at, .. } => &text[at..=at],
            Event::Scalar { start, end } => &text[start..end],
        };

        let key = key.take();
        if key.is_some() && token == "null" {
            return Ok(());
        }
        if !matches!(out.last(), None | Some(b'[' | b'{')) {
            out.push(b',');
        }
        if let Some(key) = key {
            json::write_string(&key, &mut out);
            out.push(b':');
        }
        out.extend_from_slice(token.as_bytes());
        Ok(())
    })?;
    Ok(into_string(out))
}

/// Writes one field or element per line, indented by four spaces per level.
fn pretty(value: &Jsonb, level: usize, out: &mut TextOutput<'_>) -> Result<()> {
    let line = |level: usize, before: &str, out: &mut TextOutput<'_>| {
        out.push(before)?;
        out.push_spaces(level * 4)
    };
    let separator = |place: usize| if place > 0 { ",\n" } else { "\n" };

    match value {
        Jsonb::Object(fields) => {
            out.push("{")?;
            for (place, (key, value)) in fields.iter().enumerate() {
                line(level + 1, separator(place), out)?;
                json::write_string(key, out.reserve(json_string_bytes(key, 1))?);
                out.push(": ")?;
                pretty(value, level + 1, out)?;
            }
            line(level, "\n", out)?;
            out.push("}")
        }
        Jsonb::Array(items) => {
            out.push("[")?;
            for (place, item) in items.iter().enumerate() {
                line(level + 1, separator(place), out)?;
                pretty(item, level + 1, out)?;
            }
            line(level, "\n", out)?;
            out.push("]")
        }
        Jsonb::Number(number) => out.push(number.as_str()),
        scalar => {
            let bytes = scalar.as_str().map_or(0, |text| json_string_bytes(text, 1));
            json::write(scalar, out.reserve(bytes)?);
            Ok(())
        }
    }
}

fn pretty_text(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    let mut out = TextOutput::new(context);
    pretty(arguments.jsonb(0)?, 0, &mut out)?;
    Ok(out.finish())
}

/// Returns the non-null strings, given as one array or as separate arguments.
fn texts(values: &[Datum]) -> Vec<&str> {
    spread(values).iter().filter_map(text_of).collect()
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(3301, "jsonb_concat", &[JsonbType, JsonbType], JsonbType, |_, a| Ok(Datum::jsonb(concat(a.jsonb(0)?, a.jsonb(1)?)))),
    f(3302, "jsonb_delete", &[JsonbType, Text], JsonbType, |_, a| delete_keys(a.jsonb(0)?, &[a.text(1)?])),
    f(3343, "jsonb_delete", &[JsonbType, TextArray], JsonbType, |_, a| delete_all(a)).variadic(),
    f(3303, "jsonb_delete", &[JsonbType, Int4], JsonbType, |_, a| delete_index(a.jsonb(0)?, a.int4(1)?)),
    f(3304, "jsonb_delete_path", &[JsonbType, TextArray], JsonbType, |_, a| delete_path(a.jsonb(0)?, a.array(1)?)),
    f(3305, "jsonb_set", &[JsonbType, TextArray, JsonbType, Bool], JsonbType, |_, a| set(a, a.bool(3)?)),
    f(0, "jsonb_set", &[JsonbType, TextArray, JsonbType], JsonbType, |_, a| set(a, true)),
    f(5054, "jsonb_set_lax", &[JsonbType, TextArray, JsonbType, Bool, Text], JsonbType, |_, a| set_lax(a)).lax(),
    f(0, "jsonb_set_lax", &[JsonbType, TextArray, JsonbType, Bool], JsonbType, |_, a| set_lax(a)).lax(),
    f(0, "jsonb_set_lax", &[JsonbType, TextArray, JsonbType], JsonbType, |_, a| set_lax(a)).lax(),
    f(3579, "jsonb_insert", &[JsonbType, TextArray, JsonbType, Bool], JsonbType, |_, a| insert(a, a.bool(3)?)),
    f(0, "jsonb_insert", &[JsonbType, TextArray, JsonbType], JsonbType, |_, a| insert(a, false)),
    f(3262, "jsonb_strip_nulls", &[JsonbType], JsonbType, |_, a| Ok(Datum::jsonb(strip(a.jsonb(0)?)))),
    f(3261, "json_strip_nulls", &[Json], Json, |c, a| Ok(Datum::Json(strip_text(c, a.json(0)?)?.into()))),
    f(3306, "jsonb_pretty", &[JsonbType], Text, pretty_text),
]);
