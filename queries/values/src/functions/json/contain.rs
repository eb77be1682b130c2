//! The `jsonb` containment and existence operators: `@>`, `<@`, `?`, `?|` and `?&`.

use super::text_of;
use crate::PgType::{Bool, Jsonb as JsonbType, Text, TextArray};
use crate::context::Cancel;
use crate::error::Result;
use crate::functions::define::{cheap, f};
use crate::functions::{Arguments, FunctionTable, ScalarFunction};
use crate::json::Document;
use crate::{Datum, Jsonb, json};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

fn same(left: &Jsonb, right: &Jsonb) -> bool {
    json::compare(left, right).is_eq()
}

/// Whether `left` contains `right`. Only at the top level can an array contain a bare scalar.
///
/// Arrays take quadratic time. After a cancellation the result is meaningless, and the caller must check for that.
fn contains(cancel: &Cancel, left: &Jsonb, right: &Jsonb, top: bool) -> bool {
    match (left, right) {
        (Jsonb::Object(left), Jsonb::Object(right)) => right.iter().all(|(key, wanted)| {
            left.get(key).is_some_and(|found| contains(cancel, found, wanted, false))
        }),
        (Jsonb::Array(left), Jsonb::Array(right)) => right.iter().all(|wanted| match wanted {
            _ if cancel.check().is_err() => false,
            Jsonb::Array(_) | Jsonb::Object(_) => {
                left.iter().any(|found| contains(cancel, found, wanted, false))
            }
            scalar => left.iter().any(|found| same(found, scalar)),
        }),
        (Jsonb::Array(left), scalar) if top && !scalar.is_object() => {
            left.iter().any(|found| same(found, scalar))
        }
        (Jsonb::Array(_) | Jsonb::Object(_), _) | (_, Jsonb::Array(_) | Jsonb::Object(_)) => false,
        _ => same(left, right),
    }
}

fn contains_at_top(cancel: &Cancel, left: &Document, right: &Jsonb) -> Result<Datum> {
    let is_contained = match right {
        Jsonb::Object(fields) if !fields.is_empty() => fields.iter().all(|(key, wanted)| {
            left.field(key).is_some_and(|found| contains(cancel, &found, wanted, false))
        }),
        _ => contains(cancel, left.tree(), right, true),
    };
    cancel.check().map(|()| Datum::Bool(is_contained))
}

/// Whether one of the keys exists in the value, or with `is_present` false, whether one is missing.
fn has_key_where(cancel: &Cancel, a: &[Datum], is_present: bool) -> Result<bool> {
    let value = a.jsonb(0)?;
    for key in a.array(1)?.elements.iter().filter_map(text_of) {
        cancel.check()?;
        if exists(value, key) == is_present {
            return Ok(true);
        }
    }
    Ok(false)
}

fn exists(value: &Jsonb, key: &str) -> bool {
    match value {
        Jsonb::Object(fields) => fields.contains_key(key),
        Jsonb::Array(items) => items.iter().any(|it| it.as_str() == Some(key)),
        Jsonb::String(text) => text == key,
        _ => false,
    }
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(4046, "jsonb_contains", &[JsonbType, JsonbType], Bool, |c, a| contains_at_top(&c.cancel, a.document(0)?, a.jsonb(1)?)),
    f(4050, "jsonb_contained", &[JsonbType, JsonbType], Bool, |c, a| contains_at_top(&c.cancel, a.document(1)?, a.jsonb(0)?)),
    f(4047, "jsonb_exists", &[JsonbType, Text], Bool, |_, a| Ok(Datum::Bool(exists(a.jsonb(0)?, a.text(1)?)))),
    f(4048, "jsonb_exists_any", &[JsonbType, TextArray], Bool, |c, a| has_key_where(&c.cancel, a, true).map(Datum::Bool)),
    f(4049, "jsonb_exists_all", &[JsonbType, TextArray], Bool, |c, a| has_key_where(&c.cancel, a, false).map(|is_missing| Datum::Bool(!is_missing))),
]);
