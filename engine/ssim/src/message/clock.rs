//! Converts between UTC and the local times of airports. Times are minutes since 2000-01-01 00:00.

use rotabase_engine::schedule::{AirportCode, DAY_MINUTES, Leg, UtcTime};

const MINUTE: i64 = 60_000_000;

/// Returns an airport's UTC offset in minutes at a point in time, or `None` if the airport has no time zone.
pub type UtcOffsets<'a> = &'a dyn Fn(AirportCode, UtcTime) -> Option<i32>;

pub(super) fn minutes(time: UtcTime) -> i64 {
    time.0.div_euclid(MINUTE)
}

pub(super) fn timestamp(minutes: i64) -> UtcTime {
    UtcTime(minutes.saturating_mul(MINUTE))
}

/// Returns the date of a time, in days since 2000-01-01.
pub(super) fn date(minutes: i64) -> i32 {
    i32::try_from(minutes.div_euclid(DAY_MINUTES)).unwrap_or(i32::MAX)
}

pub(super) fn midnight(date: i32) -> i64 {
    i64::from(date) * DAY_MINUTES
}

pub(super) fn utc_date(leg: &Leg) -> i32 {
    date(minutes(leg.block.departure()))
}

pub(super) fn local_date(leg: &Leg) -> i32 {
    date(minutes(leg.block.departure()) + i64::from(leg.departure_utc_offset_minutes))
}

/// Converts a local time to UTC. As in PostgreSQL, a repeated time has the offset after the clock change, and a skipped
/// time has the offset before it.
pub(super) fn to_utc(offsets: UtcOffsets<'_>, airport: AirportCode, local: i64) -> Option<i64> {
    let offset = |at: i64| offsets(airport, timestamp(at)).map(i64::from);
    let after = offset(local + DAY_MINUTES)?;
    if offset(local - after)? == after {
        return Some(local - after);
    }
    Some(local - offset(local - DAY_MINUTES)?)
}
