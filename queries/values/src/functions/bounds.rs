//! Internal functions that compute the bounds of the ranges which the optimiser derives from predicates. They are not
//! in the catalog.
//!
//! A bound may be wider than necessary, but never narrower. No function fails: a result that overflows is clamped to
//! the nearest finite value, and an infinite input is returned unchanged.

use jiff::tz::TimeZone;

use super::datetime::zone::{NamedZone, zone_of};
use super::define::{cheap, f};
use super::{Arguments, ScalarFunction};
use crate::PgType::{self, Date, Int4, Int4Array, Int8, Text, Timestamp, TimestampTz};
use crate::context::EvalContext;
use crate::datetime::arithmetic::{day_of, is_finite, is_finite_date};
use crate::datetime::calendar::UNIX_DAYS;
use crate::datetime::{
    DATE_INFINITY, DATE_MINUS_INFINITY, DAY, HOUR, SECOND, TIMESTAMP_INFINITY,
    TIMESTAMP_MINUS_INFINITY, zone,
};
use crate::error::{Result, SqlError};
use crate::{ArrayValue, Datum, Interval};

/// One end of a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum End {
    /// The lower bound.
    Lower,
    /// The upper bound.
    Upper,
}

impl End {
    /// Returns `lower` or `upper`, whichever belongs to this end.
    pub fn pick<T>(self, lower: T, upper: T) -> T {
        match self {
            Self::Lower => lower,
            Self::Upper => upper,
        }
    }
}

/// The two functions that compute the ends of a range.
#[derive(Debug)]
pub struct BoundFunctions([ScalarFunction; 2]);

impl BoundFunctions {
    /// Returns the function for one end.
    pub fn at(&self, end: End) -> &ScalarFunction {
        end.pick(&self.0[0], &self.0[1])
    }
}

/// The first and the last `timestamp` of a date.
pub static TIMES_OF_DATE: BoundFunctions = BoundFunctions(cheap([
    f(0, "day_start", &[Date], Timestamp, |_, a| Ok(Datum::Timestamp(midnight(a.date(0)?)))),
    f(0, "day_end", &[Date], Timestamp, |_, a| {
        Ok(Datum::Timestamp(shift(midnight(a.date(0)?), i128::from(DAY - 1))))
    }),
]));

/// The first date that starts at or after a `timestamp`, and the last date that starts at or before it.
pub static DATES_OF_TIME: BoundFunctions = BoundFunctions(cheap([
    f(0, "date_ceiling", &[Timestamp], Date, |_, a| {
        Ok(Datum::Date(day_of(shift(a.timestamp(0)?, i128::from(DAY - 1)))))
    }),
    f(0, "date_floor", &[Timestamp], Date, |_, a| Ok(Datum::Date(day_of(a.timestamp(0)?)))),
]));

/// The range of the `timestamptz` values near a local time, over all UTC offsets that apply around it. The optional
/// second argument names the time zone, which is otherwise the session's.
pub static INSTANTS_OF_LOCAL: BoundFunctions = BoundFunctions(cheap([
    f(0, "earliest_instant", &[Timestamp, Text], TimestampTz, |c, a| instant(c, a, End::Lower))
        .stable(),
    f(0, "latest_instant", &[Timestamp, Text], TimestampTz, |c, a| instant(c, a, End::Upper))
        .stable(),
]));

/// The inverse of [`INSTANTS_OF_LOCAL`].
pub static LOCALS_OF_INSTANT: BoundFunctions = BoundFunctions(cheap([
    f(0, "earliest_local", &[TimestampTz, Text], Timestamp, |c, a| local(c, a, End::Lower))
        .stable(),
    f(0, "latest_local", &[TimestampTz, Text], Timestamp, |c, a| local(c, a, End::Upper)).stable(),
]));

const MOVED: &[PgType] = &[TimestampTz, PgType::Interval];

/// The range of a `timestamp` or `timestamptz` plus an interval, over all month lengths and nearby clock changes. The
/// result has the type of the first argument.
pub static SUMS: BoundFunctions = BoundFunctions(cheap([
    f(0, "earliest_sum", MOVED, TimestampTz, |c, a| moved(c, a, End::Lower, 1)).stable(),
    f(0, "latest_sum", MOVED, TimestampTz, |c, a| moved(c, a, End::Upper, 1)).stable(),
]));

/// Like [`SUMS`], for subtracting the interval.
pub static DIFFERENCES: BoundFunctions = BoundFunctions(cheap([
    f(0, "earliest_difference", MOVED, TimestampTz, |c, a| moved(c, a, End::Upper, -1)).stable(),
    f(0, "latest_difference", MOVED, TimestampTz, |c, a| moved(c, a, End::Lower, -1)).stable(),
]));

/// `date + integer`.
pub static ADD_DAYS: ScalarFunction =
    f(0, "add_days", &[Date, Int4], Date, |_, a| Ok(add_days(a.date(0)?, i64::from(a.int4(1)?))))
        .cheap();

/// `date - integer`.
pub static SUBTRACT_DAYS: ScalarFunction = f(0, "subtract_days", &[Date, Int4], Date, |_, a| {
    Ok(add_days(a.date(0)?, -i64::from(a.int4(1)?)))
})
.cheap();

/// The `timestamptz` that a `date` or `timestamp` equals in a comparison. Unlike the cast, it accepts every value.
pub static COMPARED_INSTANT: ScalarFunction =
    f(0, "timestamptz", &[Timestamp], TimestampTz, |c, a| {
        let local = match a {
            [Datum::Date(date)] => midnight(*date),
            _ => a.timestamp(0)?,
        };
        let zone = &c.settings.time_zone;
        Ok(Datum::TimestampTz(if is_finite(local) { zone::to_utc(zone, local) } else { local }))
    })
    .stable()
    .cheap();

/// The `integer` that is nearest to a number of any type.
pub static NEAREST_INTEGER: ScalarFunction =
    f(0, "nearest_integer", &[Int8], Int4, |_, a| Ok(a.first().map_or(Datum::Null, nearest)))
        .cheap();

/// Applies [`NEAREST_INTEGER`] to each element of an array.
pub static NEAREST_INTEGERS: ScalarFunction =
    f(0, "nearest_integers", &[PgType::Int8Array], Int4Array, |_, a| {
        let array = a.array(0)?;
        let (dimensions, elements) =
            (array.dimensions.clone(), array.elements.iter().map(nearest).collect());
        Ok(Datum::Array(ArrayValue { element: Int4, dimensions, elements }.into()))
    })
    .cheap();

/// The number of input rows that a `LIMIT` and an `OFFSET` consume, or null for all rows.
pub static ROWS_CONSUMED: ScalarFunction = f(0, "rows_consumed", &[Int8, Int8], Int8, |_, a| {
    Ok(match a {
        [Datum::Int8(limit), Datum::Int8(offset)] => Datum::Int8(limit.saturating_add(*offset)),
        [limit @ Datum::Int8(_), Datum::Null] => limit.clone(),
        _ => Datum::Null,
    })
})
.lax()
.cheap();

/// A bound on the magnitude of every UTC offset.
const OFFSET_MAX: i64 = 26 * HOUR;

/// How far from a timestamp a clock change can affect its conversions, with two round trips through local time.
const CLOCK_CHANGE_REACH: i64 = 5 * OFFSET_MAX;

/// The most clock changes to examine for one bound. Beyond it, the bound allows for any UTC offset.
const CLOCK_CHANGES_MAX: usize = 64;

/// The range of all UTC offsets.
const ANY_OFFSET: (i64, i64) = (-OFFSET_MAX, OFFSET_MAX);

fn midnight(date: i32) -> i64 {
    match date {
        DATE_INFINITY => TIMESTAMP_INFINITY,
        DATE_MINUS_INFINITY => TIMESTAMP_MINUS_INFINITY,
        _ => shift(0, i128::from(date) * i128::from(DAY)),
    }
}

fn shift(timestamp: i64, microseconds: i128) -> i64 {
    if !is_finite(timestamp) {
        return timestamp;
    }
    let (first, last) = (TIMESTAMP_MINUS_INFINITY + 1, TIMESTAMP_INFINITY - 1);
    let sum = (i128::from(timestamp) + microseconds).clamp(first.into(), last.into());
    i64::try_from(sum).unwrap_or(last)
}

fn add_days(date: i32, days: i64) -> Datum {
    if !is_finite_date(date) {
        return Datum::Date(date);
    }
    let (first, last) = (DATE_MINUS_INFINITY + 1, DATE_INFINITY - 1);
    let sum = (i64::from(date) + days).clamp(first.into(), last.into());
    Datum::Date(i32::try_from(sum).unwrap_or(last))
}

/// Returns the smallest and the largest UTC offset within `reach` of a timestamp, in microseconds.
fn offsets_near(zone: &TimeZone, timestamp: i64, reach: i128) -> (i64, i64) {
    let unix = |distance: i128| {
        let unix = shift(timestamp, distance + i128::from(UNIX_DAYS * DAY));
        jiff::Timestamp::from_microsecond(unix).ok()
    };
    let (Some(from), Some(to)) = (unix(-reach), unix(reach)) else { return ANY_OFFSET };
    let first = i64::from(zone.to_offset(from).seconds()) * SECOND;
    let mut range = (first, first);
    for (count, change) in zone.following(from).take_while(|it| it.timestamp() <= to).enumerate() {
        if count == CLOCK_CHANGES_MAX {
            return ANY_OFFSET;
        }
        let offset = i64::from(change.offset().seconds()) * SECOND;
        range = (range.0.min(offset), range.1.max(offset));
    }
    range
}

/// Like [`offsets_near`], in the zone that the second argument names, or else in the session's zone.
fn offsets(context: &EvalContext, arguments: &[Datum], timestamp: i64) -> (i64, i64) {
    let near = |zone: &TimeZone| offsets_near(zone, timestamp, CLOCK_CHANGE_REACH.into());
    let Some(Datum::Text(name)) = arguments.get(1) else {
        return near(&context.settings.time_zone);
    };
    match zone_of(name).as_deref() {
        Ok(NamedZone::Zone(zone)) => near(zone),
        Ok(NamedZone::Fixed(seconds)) => (seconds * SECOND, seconds * SECOND),
        // The original predicate reports an unknown zone.
        Ok(NamedZone::Abbreviation(..)) | Err(_) => ANY_OFFSET,
    }
}

fn instant(context: &EvalContext, arguments: &[Datum], end: End) -> Result<Datum> {
    let local = arguments.timestamp(0)?;
    let (least, most) = offsets(context, arguments, local);
    Ok(Datum::TimestampTz(shift(local, (-end.pick(most, least)).into())))
}

fn local(context: &EvalContext, arguments: &[Datum], end: End) -> Result<Datum> {
    let instant = arguments.timestamp_tz(0)?;
    let (least, most) = offsets(context, arguments, instant);
    Ok(Datum::Timestamp(shift(instant, end.pick(least, most).into())))
}

/// Moves a timestamp by `sign` times the shortest or the longest duration that the interval can have.
fn moved(context: &EvalContext, arguments: &[Datum], duration: End, sign: i128) -> Result<Datum> {
    let Interval { months, days, microseconds } = arguments.interval(1)?;
    let (months, days, day) = (i128::from(months), i128::from(days), i128::from(DAY));
    let month_days = if months < 0 { duration.pick(31, 28) } else { duration.pick(28, 31) };
    let length = (months * month_days + days) * day + i128::from(microseconds);
    match arguments.first() {
        Some(Datum::Timestamp(local)) => Ok(Datum::Timestamp(shift(*local, sign * length))),
        Some(Datum::TimestampTz(instant)) => {
            // Months and days are each added in local time, so each can cross a clock change.
            let round_trips = i128::from(months != 0) + i128::from(days != 0);
            let mut slack = 0;
            if round_trips > 0 {
                let span = (months.abs() * 31 + days.abs()) * day + i128::from(microseconds).abs();
                let reach = 2 * (span + i128::from(CLOCK_CHANGE_REACH));
                let (least, most) = offsets_near(&context.settings.time_zone, *instant, reach);
                slack = round_trips * i128::from(most - least);
            }
            Ok(Datum::TimestampTz(shift(*instant, sign * (length + duration.pick(-slack, slack)))))
        }
        _ => Err(SqlError::internal("the first argument of a bound is not a timestamp")),
    }
}

#[expect(
    clippy::as_conversions,
    clippy::cast_possible_truncation,
    reason = "the cast saturates, which is the intended result"
)]
fn nearest(number: &Datum) -> Datum {
    // NaN is greater than all other numbers.
    let round = |it: f64| if it.is_nan() { i32::MAX } else { it.round() as i32 };
    Datum::Int4(match number {
        Datum::Int2(it) => i32::from(*it),
        Datum::Int4(it) => *it,
        Datum::Int8(it) => i32::try_from(*it).unwrap_or(if *it < 0 { i32::MIN } else { i32::MAX }),
        Datum::Float4(it) => round(f64::from(*it)),
        Datum::Float8(it) => round(*it),
        Datum::Numeric(it) => {
            let limit = if !it.is_nan() && it.signum() < 0 { i32::MIN } else { i32::MAX };
            it.to_integer(Int4).ok().and_then(|it| i32::try_from(it).ok()).unwrap_or(limit)
        }
        _ => return Datum::Null,
    })
}
