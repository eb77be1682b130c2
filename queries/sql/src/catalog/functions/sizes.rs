//! The functions that report and format the sizes of relations and of the database.

use std::sync::LazyLock;

use regex::Regex;
use rotabase_values::PgType::*;
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, error};
use rotabase_values::functions::define::f;
use rotabase_values::functions::{Arguments, FunctionTable, ScalarFunction};
use rotabase_values::text::trim;
use rotabase_values::{Datum, Numeric as Number, numeric};

use super::context::{objects, system};
use crate::catalog::SystemState;
use crate::catalog::objects::{Class, ClassOrIndex};

pub(crate) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    f(2325, "pg_relation_size", &[Regclass], Int8, relation).volatile(),
    f(2332, "pg_relation_size", &[Regclass, Text], Int8, |c, a| {
        if a.text(1)? == "main" { relation(c, a) } else { Ok(Datum::Int8(0)) }
    }).volatile(),
    f(2997, "pg_table_size", &[Regclass], Int8, relation).volatile(),
    f(2286, "pg_total_relation_size", &[Regclass], Int8, |c, a| known(c, a.oid(0)?, |(rows, indexes)| rows + indexes)).volatile(),
    f(2998, "pg_indexes_size", &[Regclass], Int8, |c, a| known(c, a.oid(0)?, |(_, indexes)| indexes)).volatile(),
    f(2168, "pg_database_size", &[Name], Int8, |c, a| {
        let name = a.text(0)?;
        if name == c.settings.database {
            return Ok(Datum::Int8(system(c).state().database_bytes().unwrap_or(0)));
        }
        Err(error!(INVALID_CATALOG_NAME, "database \"{name}\" does not exist"))
    }).volatile(),
    f(2324, "pg_database_size", &[Oid], Int8, |c, _| Ok(Datum::Int8(system(c).state().database_bytes().unwrap_or(0)))).volatile(),
    f(2322, "pg_tablespace_size", &[Oid], Int8, |c, _| Ok(Datum::Int8(system(c).state().database_bytes().unwrap_or(0)))).volatile(),
    f(2323, "pg_tablespace_size", &[Name], Int8, |c, _| Ok(Datum::Int8(system(c).state().database_bytes().unwrap_or(0)))).volatile(),
    f(3778, "pg_tablespace_location", &[Oid], Text, |_, _| Ok(Datum::text(""))).stable(),
    f(2288, "pg_size_pretty", &[Int8], Text, |_, a| pretty(&a.int8(0)?.into()).map(Datum::from)),
    f(3166, "pg_size_pretty", &[Numeric], Text, |_, a| pretty(a.numeric(0)?).map(Datum::from)),
    f(3334, "pg_size_bytes", &[Text], Int8, |_, a| size_bytes(a.text(0)?).map(Datum::Int8)),
    f(1928, "pg_stat_get_numscans", &[Oid], Int8, |_, _| Ok(Datum::Int8(0))).stable(),
    f(2878, "pg_stat_get_live_tuples", &[Oid], Int8, |c, a| {
        let objects = objects(c);
        Ok(Datum::Int8(objects.class(a.oid(0)?).and_then(Class::row_estimate).unwrap_or(0)))
    }).stable(),
    f(2879, "pg_stat_get_dead_tuples", &[Oid], Int8, |_, _| Ok(Datum::Int8(0))).stable(),
];

fn relation(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    known(context, a.oid(0)?, |(rows, _)| rows)
}

/// Applies `bytes` to a relation's data and index sizes. Returns null for an unknown OID.
fn known(context: &EvalContext, oid: u32, bytes: fn((i64, i64)) -> i64) -> Result<Datum> {
    let objects = objects(context);
    let Some(found) = objects.found(oid) else { return Ok(Datum::Null) };
    Ok(Datum::Int8(bytes(sizes(system(context).state(), &found))))
}

/// Returns the sizes in bytes of a relation and of its indexes. For an index, the second size is 0. A primary key has
/// its table's size, and the secondary indexes share the table's total index size equally.
pub(crate) fn sizes(state: &dyn SystemState, found: &ClassOrIndex<'_>) -> (i64, i64) {
    let of_class = |class: &Class| {
        if let Some(table) = class.relation().and_then(|it| it.as_temporary()) {
            return (i64::try_from(table.bytes()).unwrap_or(i64::MAX), 0);
        }
        let relation = Some(class).filter(|class| !class.is_system() && class.view().is_none());
        relation.and_then(|class| state.relation_bytes(&class.name)).unwrap_or((0, 0))
    };
    match found {
        ClassOrIndex::Class(class) => of_class(class),
        ClassOrIndex::Index(class, index) if index.primary => (of_class(class).0, 0),
        ClassOrIndex::Index(class, _) => {
            let others = i64::try_from(class.indexes().len().saturating_sub(1)).unwrap_or(1);
            (of_class(class).1 / others.max(1), 0)
        }
    }
}

/// The units of a size. Each is 1024 times the one before it.
const UNITS: [&str; 6] = ["bytes", "kB", "MB", "GB", "TB", "PB"];

/// Implements `pg_size_pretty`, which uses the first unit in which the rounded size is below 10240.
fn pretty(bytes: &Number) -> Result<String> {
    let (limit, one_1024th) = (Number::from(10_240_i64), Number::new(9_765_625, 10));
    let (mut exact, mut shown, mut unit) = (bytes.trunc(0), bytes.clone(), UNITS[0]);
    for larger in &UNITS[1..] {
        if numeric::compare(&shown.abs(), &limit).is_ge() {
            exact = exact.mul(&one_1024th)?;
            (shown, unit) = (exact.round(0), larger);
        }
    }
    Ok(format!("{shown} {unit}"))
}

/// Returns the result of `pg_size_bytes`, such as 1536 for `1.5 kB`. Fails with 22023 for an invalid size or unit.
fn size_bytes(text: &str) -> Result<i64> {
    static NUMBER: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?")
            .expect("the pattern is valid")
    });
    let invalid = || error!(INVALID_PARAMETER_VALUE, "invalid size: \"{text}\"");

    let size = trim(text);
    let (number, unit) = size.split_at(NUMBER.find(size).ok_or_else(invalid)?.end());
    let (number, unit) = (numeric::read(number)?, trim(unit));

    let name = if matches!(unit, "" | "B" | "b") { UNITS[0] } else { unit };
    let Some(power) = UNITS.iter().position(|it| it.eq_ignore_ascii_case(name)) else {
        return Err(invalid()
            .with_detail(format!("Invalid size unit: \"{unit}\"."))
            .with_hint(r#"Valid units are "bytes", "B", "kB", "MB", "GB", "TB", and "PB"."#));
    };
    number.mul(&Number::from(1_i64 << (10 * power)))?.to_integer(Int8)
}
