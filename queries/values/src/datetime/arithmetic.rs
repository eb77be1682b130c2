//! Arithmetic on dates, timestamps and intervals.
//!
//! Adding an interval applies its months, then its days, then its time. For `timestamptz`, months and days are added in
//! the session's local time.

use jiff::tz::TimeZone;
use num_traits::ToPrimitive;

use super::calendar::{self, Civil};
use super::{
    DATE_INFINITY, DATE_MINUS_INFINITY, DAY, SECOND, TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY,
    TIMESTAMP_RANGE, interval, zone,
};
use crate::Interval;
use crate::error::{Result, SqlError, bail, error};
use crate::float_casts::to_f64;

/// Returns the "timestamp out of range" error.
pub(crate) fn timestamp_out_of_range() -> SqlError {
    error!(DATETIME_FIELD_OVERFLOW, "timestamp out of range")
}

/// Returns the "date out of range" error.
pub(crate) fn date_out_of_range() -> SqlError {
    error!(DATETIME_FIELD_OVERFLOW, "date out of range")
}

/// Whether a timestamp is not infinite.
pub(crate) fn is_finite(timestamp: i64) -> bool {
    timestamp != TIMESTAMP_INFINITY && timestamp != TIMESTAMP_MINUS_INFINITY
}

/// Whether a date is not infinite.
pub(crate) fn is_finite_date(date: i32) -> bool {
    date != DATE_INFINITY && date != DATE_MINUS_INFINITY
}

/// Returns the timestamp, or an error if it overflowed (`None`) or is out of range.
pub(crate) fn checked(timestamp: Option<i64>) -> Result<i64> {
    timestamp.filter(|it| TIMESTAMP_RANGE.contains(it)).ok_or_else(timestamp_out_of_range)
}

/// Converts a date to the timestamp of its midnight.
pub(crate) fn date_to_timestamp(date: i32) -> Result<i64> {
    match date {
        DATE_INFINITY => Ok(TIMESTAMP_INFINITY),
        DATE_MINUS_INFINITY => Ok(TIMESTAMP_MINUS_INFINITY),
        _ => i64::from(date)
            .checked_mul(DAY)
            .filter(|it| TIMESTAMP_RANGE.contains(it))
            .ok_or_else(|| error!(DATETIME_FIELD_OVERFLOW, "date out of range for timestamp")),
    }
}

/// Converts a local timestamp in `zone` to UTC. Infinities are unchanged.
pub(crate) fn local_to_utc(local: i64, zone: &TimeZone) -> Result<i64> {
    if !is_finite(local) {
        return Ok(local);
    }
    checked(local.checked_sub(zone::offset_of_local(zone, local) * SECOND))
}

/// Converts a UTC timestamp to local time in `zone`. Infinities are unchanged.
pub(crate) fn utc_to_local(utc: i64, zone: &TimeZone) -> i64 {
    if is_finite(utc) { zone::to_local(zone, utc) } else { utc }
}

/// Returns the date of a local timestamp.
pub(crate) fn day_of(local: i64) -> i32 {
    match local {
        TIMESTAMP_INFINITY => DATE_INFINITY,
        TIMESTAMP_MINUS_INFINITY => DATE_MINUS_INFINITY,
        _ => i32::try_from(local.div_euclid(DAY)).unwrap_or(DATE_INFINITY),
    }
}

/// Adds months to a local timestamp, clamping the day to the end of the resulting month.
fn add_months(local: i64, months: i32) -> Option<i64> {
    if months == 0 {
        return Some(local);
    }
    let Civil { year, month, day } = calendar::civil(local.div_euclid(DAY));
    let total = year * 12 + (month - 1) + i64::from(months);
    let (year, month) = (total.div_euclid(12), total.rem_euclid(12) + 1);
    let day = day.min(calendar::month_days(year, month));
    calendar::days(year, month, day).checked_mul(DAY)?.checked_add(local.rem_euclid(DAY))
}

fn add_days(local: i64, days: i32) -> Option<i64> {
    // The distance between two valid timestamps can exceed `i64` microseconds.
    i64::try_from(i128::from(local) + i128::from(days) * i128::from(DAY)).ok()
}

/// `timestamp + interval`.
pub fn add(timestamp: i64, interval: Interval) -> Result<i64> {
    if !is_finite(timestamp) {
        return Ok(timestamp);
    }
    let moved = checked(add_months(timestamp, interval.months))?;
    let moved = checked(add_days(moved, interval.days))?;
    checked(moved.checked_add(interval.microseconds))
}

/// `timestamptz + interval`.
pub fn add_with_zone(timestamp: i64, interval: Interval, zone: &TimeZone) -> Result<i64> {
    if !is_finite(timestamp) {
        return Ok(timestamp);
    }
    let mut moved = timestamp;
    if interval.months != 0 {
        let local = checked(add_months(zone::to_local(zone, moved), interval.months))?;
        moved = local_to_utc(local, zone)?;
    }
    if interval.days != 0 {
        let local = checked(add_days(zone::to_local(zone, moved), interval.days))?;
        moved = local_to_utc(local, zone)?;
    }
    checked(moved.checked_add(interval.microseconds))
}

/// Returns `left - right` as an interval of days and time.
pub(crate) fn difference(left: i64, right: i64) -> Result<Interval> {
    if !is_finite(left) || !is_finite(right) {
        bail!(DATETIME_FIELD_OVERFLOW, "cannot subtract infinite timestamps");
    }
    let microseconds = left.checked_sub(right).ok_or_else(interval::out_of_range)?;
    justify_hours(Interval { months: 0, days: 0, microseconds })
}

/// `-interval`.
pub fn negate(it: Interval) -> Result<Interval> {
    let parts = (it.months.checked_neg(), it.days.checked_neg(), it.microseconds.checked_neg());
    let (Some(months), Some(days), Some(microseconds)) = parts else {
        return Err(interval::out_of_range());
    };
    Ok(Interval { months, days, microseconds })
}

/// `interval + interval`.
pub(crate) fn sum(a: Interval, b: Interval) -> Result<Interval> {
    interval::plus(a, b).ok_or_else(interval::out_of_range)
}

/// Returns an interval multiplied or divided by a number, where `by` is that operation on a float.
///
/// Months, days and time are scaled separately, and fractions spill into the smaller parts, with 30 days in a month and
/// 24 hours in a day. `1 mon 1 day` times 0.55 is 16.5 days plus 0.55 days, and thus `17 days 01:12:00`. The scaled
/// time never carries into days.
///
/// The spilled days and seconds are each rounded to six decimal places. `1 mon` divided by 7 is therefore 4.285714
/// days, or `4 days 06:51:25.6896`.
pub(crate) fn scale(it: Interval, by: impl Fn(f64) -> f64) -> Result<Interval> {
    const DAY_SECONDS: f64 = 86_400.0;
    let six_places = |value: f64| (value * 1e6).round_ties_even() / 1e6;

    let (months, days) = (by(f64::from(it.months)), by(f64::from(it.days)));
    let spilled_days = six_places(months.fract() * 30.0);
    let spilled_seconds = six_places((days.fract() + spilled_days.fract()) * DAY_SECONDS);
    let time = by(to_f64(it.microseconds)) + spilled_seconds % DAY_SECONDS * 1e6;

    let extra_days =
        whole_part::<i32>(spilled_days.trunc() + (spilled_seconds / DAY_SECONDS).trunc())?;
    Ok(Interval {
        months: whole_part(months)?,
        days: whole_part::<i32>(days)?
            .checked_add(extra_days)
            .ok_or_else(interval::out_of_range)?,
        microseconds: whole_part(time.round_ties_even())?,
    })
}

/// Truncates a float to a part of an interval. Fails for NaN, and if its floor is outside the range of `T`.
fn whole_part<T: TryFrom<i64>>(value: f64) -> Result<T> {
    let fit = |value: f64| value.to_i64().and_then(|it| T::try_from(it).ok());
    fit(value.floor()).and(fit(value)).ok_or_else(interval::out_of_range)
}

/// Converts each 24 hours of an interval's time into a day.
///
/// The days and the time are summed and divided again, so they get the same sign. The months are unchanged.
pub(crate) fn justify_hours(it: Interval) -> Result<Interval> {
    let day = i128::from(DAY);
    let total = i128::from(it.days) * day + i128::from(it.microseconds);
    Ok(Interval { days: narrow_part(total / day)?, microseconds: narrow_part(total % day)?, ..it })
}

/// Converts an exact result to the type of an interval's part. Fails if it is out of range.
fn narrow_part<T: TryFrom<i128>>(value: i128) -> Result<T> {
    T::try_from(value).map_err(|_| interval::out_of_range())
}

/// Converts each 30 days of an interval into a month.
///
/// The months and the days are summed and divided again, so they get the same sign. The time is unchanged.
pub(crate) fn justify_days(it: Interval) -> Result<Interval> {
    let total = i128::from(it.months) * 30 + i128::from(it.days);
    Ok(Interval { months: narrow_part(total / 30)?, days: narrow_part(total % 30)?, ..it })
}

/// Converts 24 hours into a day and 30 days into a month, and gives all parts the same sign.
///
/// The months must be in range both with and without the time's fraction of a day. `2147483647 mons 30 days -1 hour`
/// is therefore an error, as in PostgreSQL.
pub(crate) fn justify_interval(it: Interval) -> Result<Interval> {
    let day = i128::from(DAY);
    let total =
        (i128::from(it.months) * 30 + i128::from(it.days)) * day + i128::from(it.microseconds);
    let months_of = |microseconds: i128| narrow_part::<i32>(microseconds / day / 30);

    months_of(total - i128::from(it.microseconds % DAY))?;
    Ok(Interval {
        months: months_of(total)?,
        days: narrow_part(total / day % 30)?,
        microseconds: narrow_part(total % day)?,
    })
}

/// Returns `left - right` for local timestamps in years, months, days and time.
pub(crate) fn age(left: i64, right: i64) -> Result<Interval> {
    if !is_finite(left) || !is_finite(right) {
        return Err(timestamp_out_of_range());
    }
    let (later, earlier) = if left < right { (right, left) } else { (left, right) };
    let (a, b) = (calendar::civil(later.div_euclid(DAY)), calendar::civil(earlier.div_euclid(DAY)));
    let mut months = (a.year - b.year) * 12 + a.month - b.month;
    let mut days = a.day - b.day;
    let mut time = later.rem_euclid(DAY) - earlier.rem_euclid(DAY);
    if time < 0 {
        time += DAY;
        days -= 1;
    }
    if days < 0 {
        // Borrow the length of the earlier timestamp's month.
        days += calendar::month_days(b.year, b.month);
        months -= 1;
    }
    let fit = |value: i64| i32::try_from(value).map_err(|_| interval::out_of_range());
    let found = Interval { months: fit(months)?, days: fit(days)?, microseconds: time };
    if left < right { negate(found) } else { Ok(found) }
}

/// Truncates a timestamp to the start of its bin, for `date_bin`.
pub(crate) fn bin(stride: Interval, timestamp: i64, origin: i64) -> Result<i64> {
    if !is_finite(timestamp) {
        return Ok(timestamp);
    }
    if !is_finite(origin) {
        bail!(DATETIME_FIELD_OVERFLOW, "origin out of range");
    }
    if stride.months != 0 {
        return Err(SqlError::unsupported(
            "timestamps cannot be binned into intervals containing months or years",
        ));
    }
    let width = i64::from(stride.days)
        .checked_mul(DAY)
        .and_then(|days| days.checked_add(stride.microseconds))
        .ok_or_else(interval::out_of_range)?;
    if width <= 0 {
        bail!(DATETIME_FIELD_OVERFLOW, "stride must be greater than zero");
    }
    let difference = timestamp.checked_sub(origin).ok_or_else(interval::out_of_range)?;
    checked(timestamp.checked_sub(difference.rem_euclid(width)))
}

/// Rounds microseconds to `places` fractional digits of a second, with ties away from zero.
///
/// The value is unchanged unless `places` is between 0 and 5. It is truncated if rounding would overflow.
pub(crate) fn round_to(microseconds: i64, places: i32) -> i64 {
    let Ok(places @ 0..6) = u32::try_from(places) else { return microseconds };
    let step = SECOND / 10_i64.pow(places);
    let excess = microseconds % step;
    let truncated = microseconds - excess;
    truncated.checked_add(2 * excess / step * step).unwrap_or(truncated)
}
