//! Aggregates that keep all values: `string_agg`, `array_agg` and those that build JSON.

use std::sync::Arc;

use crate::PgType::{self, *};
use crate::context::{EvalContext, Meter};
use crate::error::{Result, SqlError, SqlState, bail};
use crate::functions::define::aggregate;
use crate::functions::estimate::{as_json, as_jsonb};
use crate::functions::output::cover_growth;
use crate::functions::{Accumulator, AggregateFunction, Arguments};
use crate::json::{self, build};
use crate::size::{heap_bytes, json_bytes};
use crate::text::into_string;
use crate::{ArrayValue, Datum};

/// The buffer of a JSON text keeps one part in this many free, for a row that exceeds its estimate.
const SPARE_DIVISOR: usize = 32;

/// The state of `string_agg` on `text`.
#[derive(Debug, Default)]
struct Strings {
    text: Option<String>,
}

impl Accumulator for Strings {
    fn add(&mut self, context: &EvalContext, arguments: &[Datum]) -> Result<()> {
        if arguments.null(0) {
            return Ok(());
        }
        let is_separated = self.text.is_some() && !arguments.null(1);
        let separator = if is_separated { arguments.text(1)? } else { "" };
        let (text, value) = (self.text.get_or_insert_default(), arguments.text(0)?);

        let added = separator.len() + value.len();
        let _copy = cover_growth(context, text.as_bytes(), text.capacity(), added)?;
        text.reserve(added);
        text.push_str(separator);
        text.push_str(value);
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        Ok(self.text.as_ref().map_or(Datum::Null, Datum::text))
    }

    fn bytes(&self) -> usize {
        self.text.as_ref().map_or(0, String::len)
    }
}

/// The state of `string_agg` on `bytea`.
#[derive(Debug, Default)]
struct Bytes {
    joined: Option<Vec<u8>>,
}

impl Accumulator for Bytes {
    fn add(&mut self, context: &EvalContext, arguments: &[Datum]) -> Result<()> {
        if arguments.null(0) {
            return Ok(());
        }
        let is_separated = self.joined.is_some() && !arguments.null(1);
        let separator: &[u8] = if is_separated { arguments.bytea(1)? } else { &[] };
        let (bytes, value) = (self.joined.get_or_insert_default(), arguments.bytea(0)?);

        let added = separator.len() + value.len();
        let _copy = cover_growth(context, bytes, bytes.capacity(), added)?;
        bytes.reserve(added);
        bytes.extend_from_slice(separator);
        bytes.extend_from_slice(value);
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        Ok(self.joined.as_ref().map_or(Datum::Null, |bytes| Datum::Bytea(bytes.as_slice().into())))
    }

    fn bytes(&self) -> usize {
        self.joined.as_ref().map_or(0, Vec::len)
    }
}

/// The state of `array_agg` on non-array values. It keeps nulls.
#[derive(Debug)]
struct Elements {
    element: PgType,
    values: Vec<Datum>,
    bytes: usize,
}

impl Accumulator for Elements {
    fn add(&mut self, context: &EvalContext, arguments: &[Datum]) -> Result<()> {
        let _copy = cover_growth(context, &self.values, self.values.capacity(), 1)?;
        let value = arguments.first().cloned().unwrap_or_default();
        self.bytes += size_of::<Datum>() + heap_bytes(&value);
        self.values.push(value);
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        if self.values.is_empty() {
            return Ok(Datum::Null);
        }
        Ok(Datum::Array(Arc::new(ArrayValue::list(self.element, self.values.clone()))))
    }

    fn bytes(&self) -> usize {
        self.bytes
    }
}

/// The state of `array_agg` on arrays. The inputs must have equal dimensions, and the result has one more.
#[derive(Debug)]
struct Arrays {
    element: PgType,
    inner: Option<Vec<(usize, i32)>>,
    count: usize,
    elements: Vec<Datum>,
    bytes: usize,
}

impl Accumulator for Arrays {
    fn add(&mut self, context: &EvalContext, arguments: &[Datum]) -> Result<()> {
        if arguments.null(0) {
            bail!(NULL_VALUE_NOT_ALLOWED, "cannot accumulate null arrays");
        }
        let array = arguments.array(0)?;
        let invalid = |message: &str| SqlError::new(SqlState::ARRAY_SUBSCRIPT_ERROR, message);
        if array.dimensions.is_empty() {
            return Err(invalid("cannot accumulate empty arrays"));
        }
        match &self.inner {
            None if array.dimensions.len() == crate::text::DIMENSIONS_MAX => {
                return Err(crate::text::too_many_dimensions(array.dimensions.len() + 1));
            }
            None => self.inner = Some(array.dimensions.clone()),
            Some(inner) if *inner != array.dimensions => {
                return Err(invalid("cannot accumulate arrays of different dimensionality"));
            }
            Some(_) => {}
        }

        let added = array.elements.len();
        let _copy = cover_growth(context, &self.elements, self.elements.capacity(), added)?;
        self.bytes +=
            array.elements.iter().map(|it| size_of::<Datum>() + heap_bytes(it)).sum::<usize>();
        self.elements.extend(array.elements.iter().cloned());
        self.count += 1;
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        let Some(inner) = &self.inner else { return Ok(Datum::Null) };
        let mut dimensions = vec![(self.count, 1)];
        dimensions.extend_from_slice(inner);
        let elements = self.elements.clone();
        Ok(Datum::Array(Arc::new(ArrayValue { element: self.element, dimensions, elements })))
    }

    fn bytes(&self) -> usize {
        self.bytes
    }
}

/// The state of `json_agg`, which builds the text incrementally.
#[derive(Debug)]
struct JsonArray {
    ty: PgType,
    text: Vec<u8>,
}

impl Accumulator for JsonArray {
    fn add(&mut self, context: &EvalContext, arguments: &[Datum]) -> Result<()> {
        let _memory = make_space(context, &mut self.text, arguments)?;
        if self.text.is_empty() {
            self.text.push(b'[');
        } else {
            self.text.extend_from_slice(b", ");
            if self.ty.is_array() || self.ty == Record {
                self.text.extend_from_slice(b"\n ");
            }
        }
        let value = arguments.first().unwrap_or(&Datum::Null);
        build::write_json(value, self.ty, context, &mut self.text)
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        if self.text.is_empty() {
            return Ok(Datum::Null);
        }
        Ok(Datum::Json(into_string([self.text.as_slice(), b"]".as_slice()].concat()).into()))
    }

    fn bytes(&self) -> usize {
        self.text.len()
    }
}

/// The state of `jsonb_agg`.
#[derive(Debug)]
struct JsonbArray {
    ty: PgType,
    items: Option<Vec<crate::Jsonb>>,
    bytes: usize,
}

impl Accumulator for JsonbArray {
    fn add(&mut self, context: &EvalContext, arguments: &[Datum]) -> Result<()> {
        let value = arguments.first().unwrap_or(&Datum::Null);
        let _memory = cover(context, as_jsonb(arguments))?;
        let item = build::to_jsonb(value, self.ty, context)?;
        json::check_member_depth(&item)?;
        self.bytes += json_bytes(&item);

        let items = self.items.get_or_insert_default();
        let _copy = cover_growth(context, items, items.capacity(), 1)?;
        items.push(item);
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        Ok(self
            .items
            .as_ref()
            .map_or(Datum::Null, |items| Datum::jsonb(crate::Jsonb::Array(items.clone()))))
    }

    fn bytes(&self) -> usize {
        self.bytes
    }
}

/// The state of `json_object_agg`, which builds the text incrementally and keeps duplicate keys.
#[derive(Debug)]
struct JsonObject {
    types: [PgType; 2],
    text: Vec<u8>,
}

impl Accumulator for JsonObject {
    fn add(&mut self, context: &EvalContext, arguments: &[Datum]) -> Result<()> {
        if arguments.null(0) {
            bail!(INVALID_PARAMETER_VALUE, "field name must not be null");
        }
        let _memory = make_space(context, &mut self.text, arguments)?;
        self.text.extend_from_slice(if self.text.is_empty() { b"{ " } else { b", " });
        let key = build::key(&arguments[0], self.types[0], context)?;
        json::write_string(&key, &mut self.text);
        self.text.extend_from_slice(b" : ");
        build::write_json(
            arguments.get(1).unwrap_or(&Datum::Null),
            self.types[1],
            context,
            &mut self.text,
        )
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        if self.text.is_empty() {
            return Ok(Datum::Null);
        }
        Ok(Datum::Json(format!("{} }}", String::from_utf8_lossy(&self.text)).into()))
    }

    fn bytes(&self) -> usize {
        self.text.len()
    }
}

/// The state of `jsonb_object_agg`.
#[derive(Debug)]
struct JsonbObject {
    types: [PgType; 2],
    fields: Option<Vec<(String, crate::Jsonb)>>,
    bytes: usize,
}

impl Accumulator for JsonbObject {
    fn add(&mut self, context: &EvalContext, arguments: &[Datum]) -> Result<()> {
        if arguments.null(0) {
            bail!(INVALID_PARAMETER_VALUE, "field name must not be null");
        }
        let _memory = cover(context, as_jsonb(arguments))?;
        let key = build::key(&arguments[0], self.types[0], context)?;
        let value =
            build::to_jsonb(arguments.get(1).unwrap_or(&Datum::Null), self.types[1], context)?;
        json::check_member_depth(&value)?;
        self.bytes += size_of::<String>() + key.len() + json_bytes(&value);

        let fields = self.fields.get_or_insert_default();
        let _copy = cover_growth(context, fields, fields.capacity(), 1)?;
        fields.push((key, value));
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        Ok(self
            .fields
            .as_ref()
            .map_or(Datum::Null, |fields| Datum::jsonb(json::object(fields.clone()))))
    }

    fn bytes(&self) -> usize {
        self.bytes
    }
}

/// Draws on the node's memory while a row is converted. The executor counts the state afterwards.
fn cover(context: &EvalContext, bytes: Result<usize>) -> Result<Meter<'_>> {
    Meter::reserving(context, bytes?)
}

/// Like [`cover`], for a row that is appended to a JSON text. Also grows the text's buffer to hold it.
fn make_space<'c>(
    context: &'c EvalContext,
    text: &mut Vec<u8>,
    arguments: &[Datum],
) -> Result<Meter<'c>> {
    let added = as_json(arguments)?;
    // The estimate omits the names of a record's fields.
    let space = added + text.len() / SPARE_DIVISOR;
    let copy = cover_growth(context, text, text.capacity(), space)?;
    text.reserve(space);
    drop(copy);
    cover(context, Ok(added))
}

fn ty(types: &[PgType], place: usize) -> PgType {
    types.get(place).copied().unwrap_or(Text)
}

fn pair(types: &[PgType]) -> [PgType; 2] {
    [ty(types, 0), ty(types, 1)]
}

fn arrays(types: &[PgType]) -> Box<dyn Accumulator> {
    let element = ty(types, 0).element().unwrap_or(Text);
    Box::new(Arrays { element, inner: None, count: 0, elements: vec![], bytes: 0 })
}

#[rustfmt::skip]
pub(super) static FUNCTIONS: &[AggregateFunction] = &[
    aggregate(3538, "string_agg", &[Text, Text], Text, |_| Box::new(Strings::default())).lax(),
    aggregate(3545, "string_agg", &[Bytea, Bytea], Bytea, |_| Box::new(Bytes::default())).lax(),
    aggregate(2335, "array_agg", &[AnyNonArray], AnyArray, |types| Box::new(Elements { element: ty(types, 0), values: vec![], bytes: 0 })).lax(),
    aggregate(4053, "array_agg", &[AnyArray], AnyArray, arrays).lax(),
    aggregate(3175, "json_agg", &[AnyElement], Json, |types| Box::new(JsonArray { ty: ty(types, 0), text: vec![] })).lax(),
    aggregate(3267, "jsonb_agg", &[AnyElement], Jsonb, |types| Box::new(JsonbArray { ty: ty(types, 0), items: None, bytes: 0 })).lax(),
    aggregate(3197, "json_object_agg", &[Any, Any], Json, |types| Box::new(JsonObject { types: pair(types), text: vec![] })).lax(),
    aggregate(3270, "jsonb_object_agg", &[Any, Any], Jsonb, |types| Box::new(JsonbObject { types: pair(types), fields: None, bytes: 0 })).lax(),
];
