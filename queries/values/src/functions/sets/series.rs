//! `generate_series`.

use std::cmp::Ordering;

use jiff::tz::TimeZone;

use crate::Datum;
use crate::PgType::*;
use crate::compare::span;
use crate::context::EvalContext;
use crate::datetime::arithmetic::{add, add_with_zone, is_finite};
use crate::error::{Result, SqlError, invalid};
use crate::functions::define::{RowIterator, rows};
use crate::functions::{Arguments, FunctionTable, SetFunction};
use crate::numeric::compare;

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::sets(FUNCTIONS);

fn zero_step() -> SqlError {
    invalid("step size cannot equal zero")
}

fn integers(start: i64, end: i64, step: i64, make: fn(i64) -> Datum) -> Result<RowIterator> {
    if step == 0 {
        return Err(zero_step());
    }
    let within = move |value: &i64| if step > 0 { *value <= end } else { *value >= end };
    let values = std::iter::successors(Some(start), move |value| value.checked_add(step));
    Ok(Box::new(values.take_while(within).map(move |value| Ok(vec![make(value)]))))
}

fn int4(value: i64) -> Datum {
    Datum::Int4(i32::try_from(value).unwrap_or_default())
}

fn series4(a: &[Datum]) -> Result<RowIterator> {
    let step = if a.len() > 2 { a.int4(2)? } else { 1 };
    integers(i64::from(a.int4(0)?), i64::from(a.int4(1)?), i64::from(step), int4)
}

fn series8(a: &[Datum]) -> Result<RowIterator> {
    let step = if a.len() > 2 { a.int8(2)? } else { 1 };
    integers(a.int8(0)?, a.int8(1)?, step, Datum::Int8)
}

fn numerics(a: &[Datum]) -> Result<RowIterator> {
    let check = |value: &crate::Numeric, what: &str| match value {
        crate::Numeric::Finite { .. } => Ok(value.clone()),
        crate::Numeric::NaN => Err(invalid(format!("{what} cannot be NaN"))),
        _ => Err(invalid(format!("{what} cannot be infinity"))),
    };
    let start = check(a.numeric(0)?, "start value")?;
    let end = check(a.numeric(1)?, "stop value")?;
    let step =
        if a.len() > 2 { check(a.numeric(2)?, "step size")? } else { crate::Numeric::from(1_i64) };
    if step.is_zero() {
        return Err(zero_step());
    }
    let beyond = if step.signum() > 0 { Ordering::Greater } else { Ordering::Less };
    let mut next = Some(start);
    Ok(Box::new(std::iter::from_fn(move || {
        let value = next.take()?;
        if compare(&value, &end) == beyond {
            return None;
        }
        match value.add(&step) {
            Ok(following) => next = Some(following),
            Err(error) => return Some(Err(error)),
        }
        Some(Ok(vec![Datum::from(value)]))
    })))
}

/// Generates a series of timestamps. With a zone, each step is added in that zone's local time.
fn moments(
    start: i64,
    end: i64,
    step: crate::Interval,
    zone: Option<TimeZone>,
) -> Result<RowIterator> {
    let direction = span(step).cmp(&0);
    if direction.is_eq() {
        return Err(zero_step());
    }
    let mut next = Some(start);
    let make = if zone.is_some() { Datum::TimestampTz } else { Datum::Timestamp };
    Ok(Box::new(std::iter::from_fn(move || {
        let value = next.take()?;
        if value.cmp(&end) == direction {
            return None;
        }
        // An infinite start never advances, so return it only once.
        if !is_finite(value) {
            return Some(Ok(vec![make(value)]));
        }
        let following = match &zone {
            Some(zone) => add_with_zone(value, step, zone),
            None => add(value, step),
        };
        match following {
            Ok(following) => next = Some(following),
            Err(error) => return Some(Err(error)),
        }
        Some(Ok(vec![make(value)]))
    })))
}

fn moments_tz(context: &EvalContext, a: &[Datum]) -> Result<RowIterator> {
    let zone = context.settings.time_zone.clone();
    moments(a.timestamp_tz(0)?, a.timestamp_tz(1)?, a.interval(2)?, Some(zone))
}

#[rustfmt::skip]
static FUNCTIONS: &[SetFunction] = &[
    rows(1066, "generate_series", &[Int4, Int4, Int4], &[("", Int4)], |_, a| series4(a)).cheap(),
    rows(1067, "generate_series", &[Int4, Int4], &[("", Int4)], |_, a| series4(a)).cheap(),
    rows(1068, "generate_series", &[Int8, Int8, Int8], &[("", Int8)], |_, a| series8(a)).cheap(),
    rows(1069, "generate_series", &[Int8, Int8], &[("", Int8)], |_, a| series8(a)).cheap(),
    rows(3259, "generate_series", &[Numeric, Numeric, Numeric], &[("", Numeric)], |_, a| numerics(a)).cheap(),
    rows(3260, "generate_series", &[Numeric, Numeric], &[("", Numeric)], |_, a| numerics(a)).cheap(),
    rows(938, "generate_series", &[Timestamp, Timestamp, Interval], &[("", Timestamp)], |_, a| moments(a.timestamp(0)?, a.timestamp(1)?, a.interval(2)?, None)).cheap(),
    rows(939, "generate_series", &[TimestampTz, TimestampTz, Interval], &[("", TimestampTz)], moments_tz).cheap(),
];
