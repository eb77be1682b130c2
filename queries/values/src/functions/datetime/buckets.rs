//! Finds the timestamps for which a function returns the same result, such as all timestamps of one local day for a cast
//! to `date`. The executor then calls the function once per bucket instead of once per row.

use jiff::tz::TimeZone;

use super::part::unit_named;
use super::zone::zone_of;
use crate::context::Settings;
use crate::datetime::token::Unit;
use crate::datetime::{DAY, HOUR, MINUTE, Resolution, SECOND, zone};
use crate::functions::{ScalarFunction, to_char};
use crate::{Datum, PgType};

/// The timestamps that can be assigned to buckets: from 1971 to about 5000. No conversion overflows in this range.
const SUPPORTED: std::ops::Range<i64> = -10_592 * DAY..1_100_000 * DAY;

/// A multiplier that leaves space in a bucket number for a UTC offset in seconds, of either sign.
const OFFSETS: i64 = 1 << 18;

/// A partition of `timestamptz` values. Values in one bucket have the same UTC offset, and their local times are equal
/// at some resolution.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimeBuckets {
    zone: TimeZone,
    resolution: Resolution,
    /// A local time at which a bucket starts.
    origin: i64,
    /// Whether the call returns the start of the bucket, at the UTC offset of its argument.
    is_truncation: bool,
}

impl TimeBuckets {
    /// Returns buckets within which a call has one result, or `None` if no such buckets are known.
    ///
    /// The call's only variable argument is a `timestamptz`, or that value's local time if the function takes a
    /// `timestamp`. The local time is in the zone `zone_name`, by default in the session's. `constants` are the other
    /// arguments, in order.
    pub fn of_call(
        function: &ScalarFunction,
        constants: &[Datum],
        zone_name: Option<&str>,
        settings: &Settings,
    ) -> Option<Self> {
        let zone = |name: Option<&str>| match name {
            None => Some(settings.time_zone.clone()),
            Some(name) => zone_of(name).ok()?.time_zone(),
        };
        let (resolution, zone) = match (function.name, constants) {
            ("date", []) => (Resolution { unit: DAY, has_date: true }, zone(zone_name)?),
            ("time", []) => (Resolution { unit: 1, has_date: false }, zone(zone_name)?),
            ("extract" | "date_part", [Datum::Text(unit)]) => (of_field(unit)?, zone(zone_name)?),
            ("date_trunc", [Datum::Text(unit)]) => (of_truncation(unit)?, zone(zone_name)?),
            ("date_trunc", [Datum::Text(unit), Datum::Text(name)]) => {
                (of_truncation(unit)?, zone(Some(name))?)
            }
            ("to_char", [Datum::Text(template)]) => {
                (to_char::resolution(template)?, zone(zone_name)?)
            }
            ("date_bin", [Datum::Interval(stride), Datum::TimestampTz(origin)]) => {
                let unit =
                    i64::from(stride.days).checked_mul(DAY)?.checked_add(stride.microseconds)?;
                let resolution = Resolution { unit, has_date: true };
                let is_usable = stride.months == 0
                    && (SECOND..SUPPORTED.end).contains(&unit)
                    && SUPPORTED.contains(origin);
                let buckets =
                    Self { zone: TimeZone::UTC, resolution, origin: *origin, is_truncation: true };
                return is_usable.then_some(buckets);
            }
            _ => return None,
        };
        // Truncation to a day or more uses the UTC offset at the result.
        let is_truncation = function.name == "date_trunc"
            && function.result == PgType::TimestampTz
            && resolution.unit < DAY;
        Some(Self { zone, resolution, origin: 0, is_truncation })
    }

    /// Replaces each timestamp by the number of its bucket. Returns `false` and changes nothing if a timestamp is
    /// infinite or far from the present, or if the timestamps span many clock changes.
    pub fn assign(&self, timestamps: &mut [i64]) -> bool {
        self.replace(timestamps, |bucket, offset| bucket * OFFSETS + offset)
    }

    /// Replaces each timestamp by the call's result, if the call truncates a `timestamptz` to a fixed length. Otherwise,
    /// and in the cases of [`TimeBuckets::assign`], returns `false` and changes nothing.
    pub fn truncate(&self, timestamps: &mut [i64]) -> bool {
        let start = |bucket: i64, offset: i64| {
            bucket * self.resolution.unit + self.origin - offset * SECOND
        };
        self.is_truncation && self.replace(timestamps, start)
    }

    /// Replaces each timestamp by a function of its local time in whole units, and its UTC offset in seconds.
    fn replace(&self, timestamps: &mut [i64], result: impl Fn(i64, i64) -> i64) -> bool {
        let (Some(first), Some(last)) = (timestamps.iter().min(), timestamps.iter().max()) else {
            return true;
        };
        if !SUPPORTED.contains(first) || !SUPPORTED.contains(last) {
            return false;
        }
        let Some(offsets) = zone::offsets_between(&self.zone, *first, *last) else { return false };
        let Resolution { unit, has_date } = self.resolution;
        for timestamp in timestamps {
            let (_, offset) = offsets[offsets.partition_point(|it| it.0 <= *timestamp) - 1];
            let local = *timestamp + offset * SECOND - self.origin;
            let local = if has_date { local } else { local.rem_euclid(DAY) };
            // A division by a constant is several times faster.
            let bucket = match unit {
                DAY => local.div_euclid(DAY),
                HOUR => local.div_euclid(HOUR),
                _ => local.div_euclid(unit),
            };
            *timestamp = result(bucket, offset);
        }
        true
    }
}

/// Returns the resolution of `date_trunc` with a unit.
fn of_truncation(name: &str) -> Option<Resolution> {
    let unit = match unit_named(name, PgType::Timestamp).ok()? {
        Unit::Minute => MINUTE,
        Unit::Hour => HOUR,
        Unit::Day
        | Unit::Week
        | Unit::Month
        | Unit::Quarter
        | Unit::Year
        | Unit::Decade
        | Unit::Century
        | Unit::Millennium
        | Unit::DayOfWeek
        | Unit::IsoDayOfWeek
        | Unit::DayOfYear
        | Unit::IsoYear => DAY,
        _ => return None,
    };
    Some(Resolution { unit, has_date: true })
}

/// Returns the resolution of `extract` with a field.
fn of_field(name: &str) -> Option<Resolution> {
    of_truncation(name).map(|it| Resolution { has_date: it.unit == DAY, ..it })
}
