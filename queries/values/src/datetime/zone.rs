//! Time zone lookup and UTC offsets, following PostgreSQL's rules.

use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};

use super::calendar::{self, UNIX_DAYS};
use super::error::ParseError;
use super::number::decode_zone;
use super::{DAY, SECOND};
use crate::error::{Result, SqlError, SqlState};

/// The last year passed to the time zone library. Later years are shifted back by 400-year cycles.
const YEAR_MAX: i64 = 9_900;

/// The maximum number of transitions searched for an abbreviation in each direction, as recurring rules never end.
const TRANSITIONS_MAX: usize = 400;

/// The maximum number of transitions that [`offsets_between`] lists.
const LISTED_TRANSITIONS_MAX: usize = 64;

/// 400 years in microseconds.
const CYCLE: i64 = 146_097 * DAY;

/// Shifts a far-future timestamp back by whole 400-year cycles, after which the rules repeat, into the supported range.
fn within(mut microseconds: i64) -> i64 {
    let limit = calendar::days(YEAR_MAX, 1, 1) * DAY;
    if microseconds > limit {
        microseconds -= ((microseconds - limit) / CYCLE + 1) * CYCLE;
    }
    microseconds
}

fn unix(microseconds: i64) -> jiff::Timestamp {
    let shifted = within(microseconds).saturating_add(UNIX_DAYS * DAY);
    jiff::Timestamp::from_microsecond(shifted).unwrap_or(jiff::Timestamp::UNIX_EPOCH)
}

/// Returns the offset in seconds east of UTC at a timestamp in microseconds since 2000-01-01 UTC.
pub fn offset_at(zone: &TimeZone, microseconds: i64) -> i64 {
    let offset =
        if *zone == TimeZone::UTC { Offset::UTC } else { zone.to_offset(unix(microseconds)) };
    i64::from(offset.seconds())
}

/// Lists the offsets in effect from `first` to `last`, each after the UTC timestamp from which it applies. The first
/// entry applies from `first`. Returns `None` if there are too many. The timestamps must lie between 1970 and 9900.
pub(crate) fn offsets_between(zone: &TimeZone, first: i64, last: i64) -> Option<Vec<(i64, i64)>> {
    let mut offsets = vec![(first, offset_at(zone, first))];
    for transition in zone.following(unix(first)) {
        let start = transition.timestamp().as_microsecond() - UNIX_DAYS * DAY;
        if start > last {
            break;
        }
        if offsets.len() > LISTED_TRANSITIONS_MAX {
            return None;
        }
        offsets.push((start, i64::from(transition.offset().seconds())));
    }
    Some(offsets)
}

/// Returns the zone's abbreviation at a UTC timestamp, and whether daylight saving time is in effect.
pub fn abbreviation_at(zone: &TimeZone, microseconds: i64) -> (String, bool) {
    let info = zone.to_offset_info(unix(microseconds));
    (info.abbreviation().to_owned(), info.dst().is_dst())
}

/// Returns the offset in seconds east of UTC for a local time in microseconds since 2000-01-01 00:00. A skipped time
/// uses the offset before the transition, and an ambiguous time uses the offset after it.
pub fn offset_of_local(zone: &TimeZone, microseconds: i64) -> i64 {
    if *zone == TimeZone::UTC {
        return 0;
    }
    let local = within(microseconds);
    let civil = calendar::civil(local.div_euclid(DAY));
    let seconds = local.rem_euclid(DAY) / SECOND;
    let part = |value: i64| i8::try_from(value).unwrap_or(0);
    let datetime = i16::try_from(civil.year).ok().and_then(|year| {
        let (hour, minute, second) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
        jiff::civil::DateTime::new(
            year,
            part(civil.month),
            part(civil.day),
            part(hour),
            part(minute),
            part(second),
            0,
        )
        .ok()
    });
    let Some(datetime) = datetime else { return 0 };
    let offset = match zone.to_ambiguous_timestamp(datetime).offset() {
        AmbiguousOffset::Unambiguous { offset } => offset,
        AmbiguousOffset::Gap { before, .. } => before,
        AmbiguousOffset::Fold { after, .. } => after,
    };
    i64::from(offset.seconds())
}

/// Converts a local timestamp to UTC.
pub fn to_utc(zone: &TimeZone, local: i64) -> i64 {
    local.saturating_sub(offset_of_local(zone, local) * SECOND)
}

/// Converts a UTC timestamp to local time.
pub fn to_local(zone: &TimeZone, utc: i64) -> i64 {
    utc.saturating_add(offset_at(zone, utc) * SECOND)
}

/// Looks up a zone by its tz database name or parses it in POSIX form (`<+02>-02`, `UTC-3`).
pub fn find(name: &str) -> Option<TimeZone> {
    if name.is_empty() {
        return None;
    }
    if matches!(
        name.to_ascii_uppercase().as_str(),
        "UTC" | "GMT" | "Z" | "ZULU" | "UCT" | "UNIVERSAL"
    ) {
        return Some(TimeZone::UTC);
    }
    database()
        .get(name)
        .ok()
        .or_else(|| TimeZone::posix(name).ok())
        .or_else(|| posix_without_rule(name))
}

/// Returns the bundled tz database. jiff's global one prefers the system's files if an embedding program enables jiff's
/// default features, and nodes could then disagree about UTC offsets.
pub fn database() -> TimeZoneDatabase {
    TimeZoneDatabase::bundled()
}

/// Returns the tz database's spelling of a zone name, or `None` if the database has no such zone.
pub fn database_name(name: &str) -> Option<String> {
    let zone = database().get(name).ok().filter(|zone| !zone.is_unknown())?;
    zone.iana_name().map(str::to_owned)
}

/// Parses a fixed POSIX zone such as `ABC+3` or `<+03:30>-03:30`. POSIX offsets are positive west of UTC.
fn posix_without_rule(name: &str) -> Option<TimeZone> {
    let offset = match name.strip_prefix('<') {
        Some(quoted) => quoted.split_once('>')?.1,
        None => name.trim_start_matches(|it: char| it.is_ascii_alphabetic()),
    };
    let (sign, magnitude) = match offset.strip_prefix('-') {
        Some(magnitude) => (1, magnitude),
        None => (-1, offset.strip_prefix('+').unwrap_or(offset)),
    };
    let mut seconds = 0;
    for (part, scale) in magnitude.split(':').zip([3600, 60, 1]) {
        let value: i32 = part.parse().ok().filter(|it| (0..=59).contains(it))?;
        seconds += value * scale;
    }
    if magnitude.split(':').count() > 3 || seconds > 25 * 3600 {
        return None;
    }
    Offset::from_seconds(sign * seconds).ok().map(TimeZone::fixed)
}

/// Parses an ISO 8601 offset such as `+02:00` into seconds east of UTC, or returns `None` if the text is not numeric. A
/// POSIX zone with the same spelling has the opposite sign.
pub(crate) fn iso_offset(text: &str) -> Result<Option<i64>> {
    let invalid = |message| SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message);
    if text.starts_with(|it: char| it.is_ascii_digit()) {
        let message = format!("invalid input syntax for type numeric time zone: \"{text}\"");
        return Err(invalid(message)
            .with_hint("Numeric time zones must have \"-\" or \"+\" as first character."));
    }
    match decode_zone(text) {
        Ok(seconds) => Ok(Some(seconds)),
        Err(ParseError::Displacement) => {
            Err(invalid(format!("numeric time zone \"{text}\" out of range")))
        }
        Err(_) => Ok(None),
    }
}

/// Whether a zone has no transitions.
pub(crate) fn is_fixed(zone: &TimeZone) -> bool {
    zone.following(jiff::Timestamp::MIN).next().is_none()
}

/// Returns the offset in seconds east of UTC that an abbreviation has at a local time in `zone`.
pub(crate) fn offset_of_abbreviation(zone: &TimeZone, name: &str, local: i64) -> i64 {
    abbreviation_offset_at(zone, name, to_utc(zone, local))
        .unwrap_or_else(|| offset_of_local(zone, local))
}

/// Returns the offset of the abbreviation's last use up to `utc`, or else of its first use. Returns `None` if the zone
/// never uses it.
pub(crate) fn abbreviation_offset_at(zone: &TimeZone, name: &str, utc: i64) -> Option<i64> {
    let moment = unix(utc);
    let current = zone.to_offset_info(moment);
    if current.abbreviation().eq_ignore_ascii_case(name) {
        return Some(i64::from(current.offset().seconds()));
    }
    let before = zone.preceding(moment).take(TRANSITIONS_MAX);
    let mut transitions = before.chain(zone.following(moment).take(TRANSITIONS_MAX));
    let found = transitions.find(|it| it.abbreviation().eq_ignore_ascii_case(name))?;
    Some(i64::from(found.offset().seconds()))
}
