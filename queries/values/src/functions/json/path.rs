//! The SQL/JSON path functions, such as `jsonb_path_query`, and the operators `@?` and `@@`.

use crate::PgType::{Bool, Jsonb as JsonbType, Jsonpath};
use crate::context::{EvalContext, Meter};
use crate::error::{Result, error};
use crate::functions::define::{Implementation, RowIterator, f, rows};
use crate::functions::{Arguments, FunctionTable, ScalarFunction, SetFunction};
use crate::jsonpath::eval::{Failure, query};
use crate::jsonpath::path;
use crate::{Datum, Jsonb, PgType, json};

pub(in crate::functions) static TABLE: FunctionTable =
    FunctionTable { sets: SETS, ..FunctionTable::scalars(FUNCTIONS.as_flattened()) };

/// The items that a path produced, and whether silent mode suppressed an error.
struct PathResult {
    items: Vec<Jsonb>,
    failed: bool,
    silent: bool,
}

/// Evaluates a path with the arguments `target, path [, vars [, silent]]`.
fn walk(c: &EvalContext, a: &[Datum], first_only: bool) -> Result<PathResult> {
    let silent = if a.len() > 3 { a.bool(3)? } else { false };
    walk_with(c, a, silent, first_only)
}

fn walk_with(c: &EvalContext, a: &[Datum], silent: bool, first_only: bool) -> Result<PathResult> {
    let none = json::object(Vec::new());
    let variables: &Jsonb = if a.len() > 2 { a.jsonb(2)? } else { &none };
    if !variables.is_object() {
        let error = error!(INVALID_PARAMETER_VALUE, "\"vars\" argument is not an object");
        return Err(error.with_detail(
            "Jsonpath parameters should be encoded as key-value pairs of \"vars\" object.",
        ));
    }
    let mut meter = Meter::new(c);
    let path = path(a.text(1)?, &mut meter)?;
    let (items, failure) = query(c, &path, a.jsonb(0)?, variables, first_only);
    match failure {
        Some(Failure::Soft(_)) if silent => Ok(PathResult { items, failed: true, silent }),
        Some(failure) => Err(failure.into_error()),
        None => Ok(PathResult { items, failed: false, silent }),
    }
}

fn exists(walked: &PathResult) -> Datum {
    if walked.failed { Datum::Null } else { Datum::Bool(!walked.items.is_empty()) }
}

fn matched(walked: &PathResult) -> Result<Datum> {
    match walked.items.as_slice() {
        [Jsonb::Bool(it)] => Ok(Datum::Bool(*it)),
        [Jsonb::Null] => Ok(Datum::Null),
        _ if walked.silent => Ok(Datum::Null),
        _ => Err(error!(SINGLETON_SQL_JSON_ITEM_REQUIRED, "single boolean result is expected")),
    }
}

fn array(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    Ok(Datum::jsonb(Jsonb::Array(walk(c, a, false)?.items)))
}

fn first(c: &EvalContext, a: &[Datum]) -> Result<Datum> {
    Ok(walk(c, a, false)?.items.into_iter().next().map_or(Datum::Null, Datum::jsonb))
}

fn items(c: &EvalContext, a: &[Datum]) -> Result<RowIterator> {
    let walked = walk(c, a, false)?;
    Ok(Box::new(walked.items.into_iter().map(|it| Ok(vec![Datum::jsonb(it)]))))
}

/// Defines a path function for each number of its optional arguments.
const fn with_defaults(
    oid: u32,
    name: &'static str,
    result: PgType,
    call: Implementation,
) -> [ScalarFunction; 3] {
    [
        f(oid, name, &[JsonbType, Jsonpath, JsonbType, Bool], result, call).stable(),
        f(0, name, &[JsonbType, Jsonpath, JsonbType], result, call).stable(),
        f(0, name, &[JsonbType, Jsonpath], result, call).stable(),
    ]
}

static FUNCTIONS: [[ScalarFunction; 3]; 8] = [
    with_defaults(4005, "jsonb_path_exists", Bool, |c, a| Ok(exists(&walk(c, a, true)?))),
    with_defaults(1177, "jsonb_path_exists_tz", Bool, |c, a| Ok(exists(&walk(c, a, true)?))),
    with_defaults(4009, "jsonb_path_match", Bool, |c, a| matched(&walk(c, a, false)?)),
    with_defaults(2030, "jsonb_path_match_tz", Bool, |c, a| matched(&walk(c, a, false)?)),
    with_defaults(4007, "jsonb_path_query_array", JsonbType, array),
    with_defaults(1180, "jsonb_path_query_array_tz", JsonbType, array),
    with_defaults(4008, "jsonb_path_query_first", JsonbType, first),
    with_defaults(2023, "jsonb_path_query_first_tz", JsonbType, first),
];

#[rustfmt::skip]
static SETS: &[SetFunction] = &[
    rows(4006, "jsonb_path_query", &[JsonbType, Jsonpath, JsonbType, Bool], &[("", JsonbType)], items),
    rows(0, "jsonb_path_query", &[JsonbType, Jsonpath, JsonbType], &[("", JsonbType)], items),
    rows(0, "jsonb_path_query", &[JsonbType, Jsonpath], &[("", JsonbType)], items),
    rows(1179, "jsonb_path_query_tz", &[JsonbType, Jsonpath, JsonbType, Bool], &[("", JsonbType)], items),
    rows(0, "jsonb_path_query_tz", &[JsonbType, Jsonpath, JsonbType], &[("", JsonbType)], items),
    rows(0, "jsonb_path_query_tz", &[JsonbType, Jsonpath], &[("", JsonbType)], items),
];

pub(in crate::functions) static OPERATORS: FunctionTable = FunctionTable::scalars(&[
    f(4010, "jsonb_path_exists_opr", &[JsonbType, Jsonpath], Bool, |c, a| {
        Ok(exists(&walk_with(c, a, true, true)?))
    }),
    f(4011, "jsonb_path_match_opr", &[JsonbType, Jsonpath], Bool, |c, a| {
        matched(&walk_with(c, a, true, false)?)
    }),
]);
