//! The functions that report properties of indexes and access methods, such as `pg_index_column_has_property`.

use rotabase_values::Datum;
use rotabase_values::PgType::*;
use rotabase_values::context::EvalContext;
use rotabase_values::error::Result;
use rotabase_values::functions::define::f;
use rotabase_values::functions::{Arguments, FunctionTable, ScalarFunction};

use super::context::objects;
use crate::catalog::objects::ClassOrIndex;

pub(crate) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    f(638, "pg_index_column_has_property", &[Regclass, Int4, Text], Bool, of_column).stable(),
    f(637, "pg_index_has_property", &[Regclass, Text], Bool, of_index).stable(),
    f(636, "pg_indexam_has_property", &[Oid, Text], Bool, |_, a| Ok(of_method(a.oid(0)?, a.text(1)?))).stable(),
    f(676, "pg_indexam_progress_phasename", &[Oid, Int8], Text, |_, _| Ok(Datum::Null)),
];

/// Returns true if the property is in `holds`, false if it is only in `others`, and null if it is in neither.
fn among(property: &str, holds: &[&str], others: &[&str]) -> Datum {
    let property = property.to_lowercase();
    match (holds.contains(&property.as_str()), others.contains(&property.as_str())) {
        (true, _) => Datum::Bool(true),
        (_, true) => Datum::Bool(false),
        _ => Datum::Null,
    }
}

/// Reports an index column's property. All indexes are presented as ascending `btree` indexes with nulls last.
fn of_column(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    const HOLDS: &[&str] =
        &["asc", "nulls_last", "orderable", "returnable", "search_array", "search_nulls"];
    let objects = objects(context);
    let Some(ClassOrIndex::Index(_, index)) = objects.found(a.oid(0)?) else {
        return Ok(Datum::Null);
    };
    let is_column =
        usize::try_from(a.int4(1)?).is_ok_and(|it| (1..=index.columns.len()).contains(&it));
    if !is_column {
        return Ok(Datum::Null);
    }
    Ok(among(a.text(2)?, HOLDS, &["desc", "nulls_first", "distance_orderable"]))
}

fn of_index(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    const HOLDS: &[&str] = &["clusterable", "index_scan", "bitmap_scan", "backward_scan"];
    let objects = objects(context);
    let is_index = matches!(objects.found(a.oid(0)?), Some(ClassOrIndex::Index(..)));
    Ok(if is_index { among(a.text(1)?, HOLDS, &[]) } else { Datum::Null })
}

/// Reports a property of one of PostgreSQL's access methods, given its OID in `pg_am`.
fn of_method(method: u32, property: &str) -> Datum {
    const ALL: &[&str] =
        &["can_order", "can_unique", "can_multi_col", "can_exclude", "can_include"];
    let holds: &[&str] = match method {
        403 => ALL,
        405 => &["can_exclude"],
        783 => &["can_multi_col", "can_exclude", "can_include"],
        2742 | 3580 => &["can_multi_col"],
        4000 => &["can_exclude", "can_include"],
        _ => return Datum::Null,
    };
    among(property, holds, ALL)
}
