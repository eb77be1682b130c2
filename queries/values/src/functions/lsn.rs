//! Functions and operators of `pg_lsn`, PostgreSQL's type for log positions.

use std::cmp::Ordering;

use super::define::{cheap, comparison, f};
use super::{Arguments, FunctionTable, ScalarFunction};
use crate::PgType::*;
use crate::compare::Comparison;
use crate::context::EvalContext;
use crate::error::{Result, bail, error};
use crate::{Datum, Numeric as Number};

pub(super) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

fn at(arguments: &[Datum], place: usize) -> Result<u64> {
    arguments.int8(place).map(i64::cast_unsigned)
}

fn pair(arguments: &[Datum]) -> Result<(u64, u64)> {
    Ok((at(arguments, 0)?, at(arguments, 1)?))
}

fn order(_: &EvalContext, arguments: &[Datum], _: Comparison) -> Result<Ordering> {
    pair(arguments).map(|(left, right)| left.cmp(&right))
}

fn distance(arguments: &[Datum]) -> Result<Datum> {
    let (left, right) = pair(arguments)?;
    Ok(Number::new(i128::from(left) - i128::from(right), 0).into())
}

/// Adds `bytes` to an LSN, or subtracts them if `back` is set.
fn moved(place: u64, bytes: &Number, back: bool) -> Result<Datum> {
    if bytes.is_nan() {
        bail!(
            FEATURE_NOT_SUPPORTED,
            "cannot {} NaN {} pg_lsn",
            if back { "subtract" } else { "add" },
            if back { "from" } else { "to" }
        );
    }
    let bytes = if back { bytes.neg() } else { bytes.clone() };
    of(&Number::new(i128::from(place), 0).add(&bytes)?)
}

fn of(number: &Number) -> Result<Datum> {
    let out_of_range = || error!(INVALID_PARAMETER_VALUE, "pg_lsn out of range");
    let text = number.round(0).to_string();
    text.parse::<u64>().map(|it| Datum::Int8(it.cast_signed())).map_err(|_| out_of_range())
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    comparison!(3231, "pg_lsn_lt", PgLsn Less PgLsn, Custom, order),
    comparison!(3232, "pg_lsn_le", PgLsn LessOrEqual PgLsn, Custom, order),
    comparison!(3233, "pg_lsn_eq", PgLsn Equal PgLsn, Custom, order),
    comparison!(3234, "pg_lsn_ge", PgLsn GreaterOrEqual PgLsn, Custom, order),
    comparison!(3235, "pg_lsn_gt", PgLsn Greater PgLsn, Custom, order),
    comparison!(3236, "pg_lsn_ne", PgLsn NotEqual PgLsn, Custom, order),
    f(3237, "pg_lsn_mi", &[PgLsn, PgLsn], Numeric, |_, a| distance(a)),
    f(3165, "pg_wal_lsn_diff", &[PgLsn, PgLsn], Numeric, |_, a| distance(a)),
    f(4187, "pg_lsn_larger", &[PgLsn, PgLsn], PgLsn, |_, a| pair(a).map(|(l, r)| Datum::Int8(l.max(r).cast_signed()))),
    f(4188, "pg_lsn_smaller", &[PgLsn, PgLsn], PgLsn, |_, a| pair(a).map(|(l, r)| Datum::Int8(l.min(r).cast_signed()))),
    f(5022, "pg_lsn_pli", &[PgLsn, Numeric], PgLsn, |_, a| moved(at(a, 0)?, a.numeric(1)?, false)),
    f(5023, "numeric_pl_pg_lsn", &[Numeric, PgLsn], PgLsn, |_, a| moved(at(a, 1)?, a.numeric(0)?, false)),
    f(5024, "pg_lsn_mii", &[PgLsn, Numeric], PgLsn, |_, a| moved(at(a, 0)?, a.numeric(1)?, true)),
    f(6103, "pg_lsn", &[Numeric], PgLsn, |_, a| of(a.numeric(0)?)),
]);
