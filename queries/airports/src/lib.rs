//! The bundled list of airports with an IATA code. `data/README.md` names its sources.
//!
//! The list is parsed on first use.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release.

mod distance;

use std::sync::{LazyLock, OnceLock};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use rotabase_engine::schedule::{AirportCode, UtcTime};
use rotabase_values::datetime::calendar::UNIX_DAYS;
use rotabase_values::datetime::{DAY, SECOND, zone};
use rustc_hash::FxHashMap;

use self::distance::Coordinates;

/// A comment, and then one line `IATA,ICAO,zone,latitude,longitude` for each airport, sorted by IATA code. The line of
/// a closed airport can end after its zone.
const LIST: &str = include_str!("../data/airports.txt");

/// An airport in the bundled list.
#[derive(Clone, Copy, Debug)]
pub struct KnownAirport {
    /// The IATA code.
    pub code: AirportCode,
    /// The ICAO code, if the airport has one.
    pub icao: Option<&'static str>,
    /// The name of the zone in the tz database.
    pub time_zone: &'static str,
    coordinates: Option<Coordinates>,
}

/// Returns all airports, sorted by IATA code.
pub fn all() -> &'static [KnownAirport] {
    static ALL: LazyLock<Vec<KnownAirport>> =
        LazyLock::new(|| LIST.lines().skip(1).filter_map(parse).collect());
    &ALL
}

/// Returns the airport with an IATA code.
pub fn find(code: AirportCode) -> Option<&'static KnownAirport> {
    position(code).map(|index| &all()[index])
}

/// Returns the UTC offset in minutes that an airport's known time zone has at a point in time.
pub fn offset(code: AirportCode, at: UtcTime) -> Option<i32> {
    // Resolving a name takes a lock, which writes of legs must not contend for.
    static ZONES: LazyLock<Vec<OnceLock<Option<TimeZone>>>> =
        LazyLock::new(|| vec![OnceLock::new(); all().len()]);

    let index = position(code)?;
    let zone = ZONES[index].get_or_init(|| zone::find(all()[index].time_zone)).as_ref()?;
    i32::try_from(zone::offset_at(zone, at.0) / 60).ok()
}

/// Returns the UTC offsets of a zone from a point in time on, each after the time from which it applies. The first one
/// applies from `i64::MIN`. All values are in microseconds.
pub fn offsets_from(zone: &TimeZone, first: UtcTime) -> impl Iterator<Item = (i64, i64)> {
    let start = Timestamp::from_microsecond(first.0.saturating_add(UNIX_DAYS * DAY));
    let start = start.unwrap_or(if first.0 < 0 { Timestamp::MIN } else { Timestamp::MAX });
    let changes = zone.following(start).map(|change| {
        let time = change.timestamp().as_microsecond() - UNIX_DAYS * DAY;
        (time, i64::from(change.offset().seconds()) * SECOND)
    });
    [(i64::MIN, i64::from(zone.to_offset(start).seconds()) * SECOND)].into_iter().chain(changes)
}

/// Returns the great-circle distance in whole kilometres, if both airports have coordinates. It is equal on all platforms.
pub fn distance(from: AirportCode, to: AirportCode) -> Option<i32> {
    Some(find(from)?.coordinates?.distance(find(to)?.coordinates?))
}

fn position(code: AirportCode) -> Option<usize> {
    all().binary_search_by_key(&code, |airport| airport.code).ok()
}

/// Returns the airport with an ICAO code, which must be in upper case.
pub fn find_icao(icao: &str) -> Option<&'static KnownAirport> {
    static BY_ICAO: LazyLock<FxHashMap<&str, &KnownAirport>> =
        LazyLock::new(|| all().iter().filter_map(|it| Some((it.icao?, it))).collect());
    BY_ICAO.get(icao).copied()
}

fn parse(line: &'static str) -> Option<KnownAirport> {
    let mut fields = line.split(',');
    let code = fields.next()?.parse().ok()?;
    let icao = Some(fields.next()?).filter(|it| !it.is_empty());
    let time_zone = fields.next()?;
    let coordinates = match fields.next() {
        Some(latitude) => Some(Coordinates::parse(latitude, fields.next()?)?),
        None => None,
    };
    Some(KnownAirport { code, icao, time_zone, coordinates })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_is_found_by_both_codes() {
        assert_eq!(all().len(), LIST.lines().count() - 1);
        assert!(all().is_sorted_by(|one, next| one.code < next.code));
        for airport in all() {
            assert_eq!(find(airport.code).unwrap().code, airport.code);
            if let Some(icao) = airport.icao {
                assert!(icao.len() == 4 && icao.bytes().all(|it| it.is_ascii_uppercase()));
                assert_eq!(find_icao(icao).unwrap().code, airport.code);
            }
        }
    }

    #[test]
    fn every_zone_is_in_the_bundled_tz_database() {
        let zones = jiff::tz::TimeZoneDatabase::bundled();
        for airport in all() {
            let zone = zones.get(airport.time_zone).ok();
            assert_eq!(zone.as_ref().and_then(|it| it.iana_name()), Some(airport.time_zone));
        }
    }

    #[test]
    fn distances_span_the_globe() {
        let between = |from: &str, to: &str| distance(from.parse().unwrap(), to.parse().unwrap());
        let routes =
            [("FRA", "FRA", 0), ("FRA", "CGN", 137), ("SIN", "JFK", 15_340), ("AKL", "HNL", 7_090)];
        for (from, to, kilometres) in routes {
            assert!(between(from, to).unwrap().abs_diff(kilometres) <= 3, "{from}-{to}");
            assert_eq!(between(from, to), between(to, from));
        }
        assert_eq!(between("FRA", "SXF"), None);
    }

    #[test]
    fn pseudo_codes_and_unassigned_codes_are_absent() {
        let find = |code: &str| find(code.parse().unwrap()).map(|it| (it.icao, it.time_zone));
        assert_eq!(find("FRA"), Some((Some("EDDF"), "Europe/Berlin")));
        assert_eq!(find("OCA"), Some((None, "America/New_York")));
        assert_eq!(find("XXA"), None);
        assert!(["07FA", "_MLH", "eddf", ""].into_iter().all(|it| find_icao(it).is_none()));
    }
}
