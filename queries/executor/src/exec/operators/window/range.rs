//! Arithmetic for `RANGE` frame offsets: adds an offset to a sort key, or subtracts it, without overflow.

use std::borrow::Cow;
use std::cmp::Ordering;

use jiff::tz::TimeZone;
use rotabase_values::datetime::{DAY, add, add_with_zone, negate};
use rotabase_values::error::{Result, SqlError, bail, error};
use rotabase_values::{Datum, Interval, Numeric};

use crate::exec::environment::Env;
use crate::exec::key::compare;

/// A non-negative `RANGE` offset.
pub(super) struct RangeOffset<'a> {
    value: Cow<'a, Datum>,
}

/// A frame boundary: a sort key plus or minus an offset.
pub(super) enum Limit {
    Integer(i128),
    Float(f64),
    Other(Datum),
    /// An infinite key moved by an infinite offset in the opposite direction. Every value except NaN lies within this
    /// boundary.
    Unbounded,
}

impl<'a> RangeOffset<'a> {
    /// Validates an evaluated offset, rejecting negative values and NaN.
    pub(super) fn new(value: Cow<'a, Datum>) -> Result<Self> {
        let negative = match &*value {
            Datum::Numeric(value) => match &**value {
                Numeric::Finite { coefficient, .. } => {
                    coefficient.sign() == num_bigint::Sign::Minus
                }
                other => !matches!(other, Numeric::Infinity),
            },
            Datum::Interval(value) => {
                compare(&Datum::Interval(*value), &Datum::Interval(Interval::default())).is_lt()
            }
            _ if let Some(float) = float(&value) => float < 0.0 || float.is_nan(),
            other => other.integer().is_some_and(i64::is_negative),
        };
        if negative {
            bail!(
                INVALID_PRECEDING_OR_FOLLOWING_SIZE,
                "invalid preceding or following size in window function"
            );
        }
        Ok(Self { value })
    }

    /// Adds the offset to `key` if `up` is set, and otherwise subtracts it.
    pub(super) fn apply(&self, key: &Datum, up: bool, env: &Env<'_>) -> Result<Limit> {
        if let (Some(key), Some(offset)) = (integer(key), integer(&self.value)) {
            return Ok(Limit::Integer(if up { key + offset } else { key - offset }));
        }
        if infinity(&self.value).is_some() && infinity(key) == Some(!up) {
            return Ok(Limit::Unbounded);
        }
        if let (Some(key), Some(offset)) = (float(key), float(&self.value)) {
            return Ok(Limit::Float(if up { key + offset } else { key - offset }));
        }
        match (key, &*self.value) {
            (Datum::Date(_), Datum::Interval(offset)) => {
                let midnight = i64::try_from(position(key)).map_err(|_| {
                    error!(DATETIME_FIELD_OVERFLOW, "date out of range for timestamp")
                })?;
                Ok(Limit::Integer(i128::from(move_timestamp(midnight, *offset, up, None))))
            }
            (Datum::Timestamp(time), Datum::Interval(offset)) => {
                Ok(Limit::Integer(i128::from(move_timestamp(*time, *offset, up, None))))
            }
            (Datum::TimestampTz(time), Datum::Interval(offset)) => {
                let zone = &env.statement.context.eval.settings.time_zone;
                Ok(Limit::Integer(i128::from(move_timestamp(*time, *offset, up, Some(zone)))))
            }
            (Datum::Time(time), Datum::Interval(offset)) => {
                let distance = i128::from(offset.microseconds);
                Ok(Limit::Integer(i128::from(*time) + if up { distance } else { -distance }))
            }
            (Datum::TimeTz(time, zone), Datum::Interval(offset)) => {
                // Any two `timetz` values are less than three days apart, so clamping the offset does not change the
                // frame.
                let distance = offset.microseconds.clamp(-3 * DAY, 3 * DAY);
                Ok(Limit::Other(Datum::TimeTz(time + if up { distance } else { -distance }, *zone)))
            }
            (Datum::Interval(key), Datum::Interval(offset)) => {
                Ok(Limit::Other(Datum::Interval(move_interval(*key, *offset, up))))
            }
            (Datum::Numeric(key), Datum::Numeric(offset)) => {
                Ok(Limit::Other(move_numeric(key, offset, up)))
            }
            _ => Err(SqlError::unsupported(
                "RANGE with offset PRECEDING/FOLLOWING is not supported for this type of column",
            )),
        }
    }
}

impl Limit {
    /// Compares the limit with another row's key.
    pub(super) fn compare(&self, other: &Datum) -> Ordering {
        match self {
            Self::Integer(limit) => limit.cmp(&position(other)),
            Self::Float(limit) => {
                compare(&Datum::Float8(*limit), &Datum::Float8(float(other).unwrap_or(f64::NAN)))
            }
            Self::Other(limit) => compare(limit, other),
            Self::Unbounded if is_nan(other) => Ordering::Less,
            Self::Unbounded => Ordering::Equal,
        }
    }
}

fn integer(value: &Datum) -> Option<i128> {
    value.integer().map(i128::from)
}

/// Converts a key to the scale of [`Limit::Integer`], which is microseconds for dates and times.
fn position(value: &Datum) -> i128 {
    match value {
        Datum::Date(i32::MIN) => i128::from(i64::MIN),
        Datum::Date(i32::MAX) => i128::from(i64::MAX),
        Datum::Date(days) => i128::from(*days) * i128::from(DAY),
        Datum::Time(time) | Datum::Timestamp(time) | Datum::TimestampTz(time) => i128::from(*time),
        other => integer(other).unwrap_or(0),
    }
}

fn float(value: &Datum) -> Option<f64> {
    match value {
        Datum::Float4(value) => Some(f64::from(*value)),
        Datum::Float8(value) => Some(*value),
        _ => None,
    }
}

/// Returns whether an infinite number is positive, or `None` if the value is not infinite.
fn infinity(value: &Datum) -> Option<bool> {
    match value {
        Datum::Numeric(it) if matches!(**it, Numeric::Infinity) => Some(true),
        Datum::Numeric(it) if matches!(**it, Numeric::NegativeInfinity) => Some(false),
        other => float(other).filter(|it| it.is_infinite()).map(f64::is_sign_positive),
    }
}

fn is_nan(value: &Datum) -> bool {
    matches!(value, Datum::Numeric(it) if matches!(**it, Numeric::NaN))
        || float(value).is_some_and(f64::is_nan)
}

/// Adds `offset` to a timestamp if `up` is set, and otherwise subtracts it, as SQL's `+` and `-` do. On overflow,
/// returns a value between all finite timestamps and the infinity in that direction.
fn move_timestamp(time: i64, offset: Interval, up: bool, zone: Option<&TimeZone>) -> i64 {
    let offset = if up { Ok(offset) } else { negate(offset) };
    let moved = offset.and_then(|offset| match zone {
        Some(zone) => add_with_zone(time, offset, zone),
        None => add(time, offset),
    });
    moved.unwrap_or(if up { i64::MAX - 1 } else { i64::MIN + 1 })
}

fn move_interval(key: Interval, offset: Interval, up: bool) -> Interval {
    let narrow = if up { i32::saturating_add } else { i32::saturating_sub };
    let wide = if up { i64::saturating_add } else { i64::saturating_sub };
    Interval {
        months: narrow(key.months, offset.months),
        days: narrow(key.days, offset.days),
        microseconds: wide(key.microseconds, offset.microseconds),
    }
}

fn move_numeric(key: &Numeric, offset: &Numeric, up: bool) -> Datum {
    let (
        Numeric::Finite { coefficient: key, scale: key_scale },
        Numeric::Finite { coefficient: offset, scale: offset_scale },
    ) = (key, offset)
    else {
        return Datum::Numeric(std::sync::Arc::new(match (key, up) {
            (Numeric::Finite { .. }, true) => Numeric::Infinity,
            (Numeric::Finite { .. }, false) => Numeric::NegativeInfinity,
            (other, _) => other.clone(),
        }));
    };
    let scale = (*key_scale).max(*offset_scale);
    let ten = num_bigint::BigInt::from(10);
    let key = key * ten.pow(scale - key_scale);
    let offset = offset * ten.pow(scale - offset_scale);
    let coefficient = if up { key + offset } else { key - offset };
    Datum::Numeric(std::sync::Arc::new(Numeric::Finite { coefficient, scale }))
}
