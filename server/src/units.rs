//! Parses and formats timestamps, durations and sizes for the command line and the configuration, in
//! PostgreSQL's notation.

use std::time::Duration;

use rotabase_database::internal::env::SystemClock;
use rotabase_engine::env::Clock as _;
use rotabase_queries::error::{Result, invalid};
use rotabase_queries::exec::Settings;
use rotabase_queries::types::context::ReadContext;
use rotabase_queries::types::datetime::{self, DAY, zone};
use rotabase_queries::types::{Datum, PgType};

/// Parses a timestamp with a time zone into microseconds since 2000-01-01 UTC.
pub(crate) fn instant(text: &str) -> Result<i64> {
    let now = SystemClock.now_microseconds();
    let read_in = |zone: &str| {
        let time_zone = zone::find(zone).expect("the time zone is bundled");
        let settings = Settings { time_zone, ..Settings::default() };
        match datetime::read(PgType::TimestampTz, text, &ReadContext { settings: &settings, now })?
        {
            Datum::TimestampTz(microseconds) => Ok(microseconds),
            other => Err(invalid(format!("{other:?} is not a valid timestamp"))),
        }
    };

    // Only a text without a zone depends on that of the session.
    let in_utc = read_in("UTC")?;
    if in_utc != read_in("Asia/Tokyo")? {
        let hint = format!(
            "For UTC, write '{}'. For local time, add its offset instead of Z.",
            exactly(in_utc)
        );
        return Err(invalid(format!("timestamp \"{text}\" has no time zone")).with_hint(hint));
    }
    Ok(in_utc)
}

/// Parses a non-negative interval. A month counts as 30 days.
pub(crate) fn duration(text: &str) -> Result<Duration> {
    let context =
        ReadContext { settings: &Settings::default(), now: SystemClock.now_microseconds() };
    let Datum::Interval(interval) = datetime::read(PgType::Interval, text, &context)? else {
        return Err(invalid(format!("\"{text}\" is not a valid duration")));
    };
    let days = i64::from(interval.months) * 30 + i64::from(interval.days);
    let microseconds =
        days.checked_mul(DAY).and_then(|days| days.checked_add(interval.microseconds));
    let microseconds = microseconds.and_then(|it| u64::try_from(it).ok());
    let refused =
        || invalid(format!("\"{text}\" is not a valid duration: it must not be negative"));
    microseconds.map(Duration::from_micros).ok_or_else(refused)
}

/// Formats a timestamp in UTC, truncated to seconds.
pub(crate) fn show(microseconds: i64) -> String {
    exactly(microseconds.div_euclid(datetime::SECOND) * datetime::SECOND)
}

fn exactly(microseconds: i64) -> String {
    let mut text = Vec::new();
    let utc = zone::find("UTC").expect("the UTC time zone is always available");
    datetime::write(&Datum::Timestamp(microseconds), &utc, &mut text);
    format!("{}Z", String::from_utf8_lossy(&text))
}

const UNITS: [(u64, &str); 4] =
    [(1 << 40, "TB"), (1 << 30, "GB"), (1 << 20, "MB"), (1 << 10, "kB")];

/// Parses a size in bytes, with an optional PostgreSQL unit such as `MB`.
pub(crate) fn bytes(text: &str) -> Option<u64> {
    let text = text.trim();
    let digits = text.trim_end_matches(|it: char| !it.is_ascii_digit());
    let unit = match text[digits.len()..].trim() {
        "" | "B" => 1,
        name => UNITS.iter().find(|(_, known)| *known == name)?.0,
    };
    digits.parse::<u64>().ok()?.checked_mul(unit)
}

/// Formats a size in the largest unit that it reaches, rounded down.
pub(crate) fn size(bytes: u64) -> String {
    let (unit, name) = UNITS.into_iter().find(|(unit, _)| bytes >= *unit).unwrap_or((1, "bytes"));
    format!("{} {name}", bytes / unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_sizes_are_read_and_shown() {
        assert_eq!(show(instant("2026-12-20 14:03:11.9+00").unwrap()), "2026-12-20 14:03:11Z");
        assert_eq!(instant("2026-12-20 14:00Z").unwrap(), instant("2026-12-20 15:00+01").unwrap());
        assert_eq!(duration("90 days").unwrap(), Duration::from_secs(90 * 86400));
        assert!(duration("-1 day").is_err());
        assert_eq!((bytes("2GB"), bytes("77"), bytes("2 apples")), (Some(2 << 30), Some(77), None));
        assert_eq!((size(212 << 20), size(5)), ("212 MB".to_owned(), "5 bytes".to_owned()));
    }
}
