//! Generates the demo's schedule: four weeks around a given day, deterministic for that day. It includes edits by two
//! planners, some of which cause violations.

mod changes;
mod network;
mod plan;

use std::fmt::Write as _;

use rotabase_queries::types::datetime::calendar;

use network::AIRPORTS;
use plan::Schedule;

/// The carrier of all flights.
const CARRIER: &str = "RB";

/// One SQL script that loads part of the demo, and the role that runs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DemoStep {
    pub(crate) role: &'static str,
    pub(crate) sql: String,
    /// The input data, if the statement is a COPY.
    pub(crate) rows: Option<String>,
}

/// Returns the steps that load a schedule centred on `today`, in days since 2000-01-01.
pub(crate) fn steps(today: i64) -> Vec<DemoStep> {
    let schedule = Schedule::new(today);
    let mut steps = vec![
        run("rotabase", "SET rotabase.note = 'demo schedule'".to_owned()),
        run("rotabase", "BEGIN".to_owned()),
        copy("airports (code, time_zone, minimum_ground_time)", airports()),
        copy("airplanes (registration, aircraft_type, minimum_ground_time)", airplanes(&schedule)),
        copy("rotations (id, name)", rotations(&schedule)),
        copy(
            "legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
             departure_time, arrival_time, service_type, aircraft_type)",
            legs(&schedule),
        ),
        copy("airplane_rotations (registration, rotation)", airplane_rotations(&schedule)),
        run("rotabase", "COMMIT".to_owned()),
        run("rotabase", changes::ROLES.to_owned()),
    ];
    steps.extend(changes::steps(&schedule));
    steps
}

fn run(role: &'static str, sql: String) -> DemoStep {
    DemoStep { role, sql, rows: None }
}

fn copy(into: &str, rows: String) -> DemoStep {
    DemoStep { role: "rotabase", sql: format!("COPY {into} FROM STDIN"), rows: Some(rows) }
}

fn airports() -> String {
    let row =
        |(code, zone, ground, _): &network::Airport| format!("{code}\t{zone}\t{ground} minutes\n");
    AIRPORTS.iter().map(row).collect()
}

fn airplanes(schedule: &Schedule) -> String {
    let row = |it: &plan::Airplane| {
        format!("{}\t{}\t{} minutes\n", it.registration, it.aircraft_type, it.ground)
    };
    schedule.airplanes.iter().map(row).collect()
}

fn rotations(schedule: &Schedule) -> String {
    let row =
        |(place, it): (usize, &plan::Rotation)| format!("{}\t{}\n", rotation_id(place), it.name);
    schedule.rotations.iter().enumerate().map(row).collect()
}

fn airplane_rotations(schedule: &Schedule) -> String {
    let row = |(place, it): (usize, &plan::Rotation)| {
        let airplane = &schedule.airplanes[it.airplane?];
        Some(format!("{}\t{}\n", airplane.registration, rotation_id(place)))
    };
    schedule.rotations.iter().enumerate().filter_map(row).collect()
}

fn legs(schedule: &Schedule) -> String {
    let mut rows = String::new();
    for (place, leg) in schedule.legs.iter().enumerate() {
        let rotation = leg.rotation.map_or_else(|| "\\N".to_owned(), rotation_id);
        let (id, day) = (leg_id(place), date(schedule.today + leg.day));
        let [departure, arrival] =
            [leg.departure, leg.arrival].map(|at| instant(schedule.today, at));
        let (number, from, to) = (leg.number, leg.from, leg.to);
        let (service, aircraft_type) = (leg.service, leg.aircraft_type);
        let _ = writeln!(
            rows,
            "{id}\t{rotation}\t{CARRIER}\t{number}\t{day}\t{from}\t{to}\t{departure}\t{arrival}\t{service}\t{aircraft_type}"
        );
    }
    rows
}

fn rotation_id(place: usize) -> String {
    format!("00000000-0000-4000-8000-{:012}", place + 1)
}

fn leg_id(place: usize) -> String {
    format!("00000000-0000-4000-9000-{:012}", place + 1)
}

/// Formats days since 2000-01-01 as `YYYY-MM-DD`.
fn date(day: i64) -> String {
    let calendar::Civil { year, month, day } = calendar::civil(day);
    format!("{year:04}-{month:02}-{day:02}")
}

/// Formats the UTC timestamp that is `minutes` after the start of `day`.
fn instant(day: i64, minutes: i64) -> String {
    let (day, minute) = (day + minutes.div_euclid(1440), minutes.rem_euclid(1440));
    format!("{} {:02}:{:02}Z", date(day), minute / 60, minute % 60)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::network::airport_ground;
    use super::*;

    /// Returns test dates near the start and end of daylight saving time, in midsummer, and at the end of a year.
    fn days() -> [i64; 4] {
        [(2027, 3, 25), (2026, 10, 26), (2026, 7, 8), (2026, 12, 31)]
            .map(|(year, month, day)| calendar::days(year, month, day))
    }

    #[test]
    fn base_schedule_keeps_continuity_and_ground_times() {
        for today in days() {
            let schedule = Schedule::new(today);
            let mut last: BTreeMap<usize, &plan::PlannedLeg> = BTreeMap::new();
            for leg in &schedule.legs {
                let Some(airplane) = leg.rotation.and_then(|it| schedule.rotations[it].airplane)
                else {
                    continue;
                };
                if let Some(before) = last.insert(airplane, leg) {
                    let least = airport_ground(leg.from).max(schedule.airplanes[airplane].ground);
                    assert_eq!(before.to, leg.from, "{before:?} {leg:?}");
                    assert!(leg.departure - before.arrival >= least, "{before:?} {leg:?}");
                }
            }
        }
    }

    #[test]
    fn schedule_has_the_expected_airplane_and_leg_counts() {
        for today in days() {
            let schedule = Schedule::new(today);
            assert_eq!(schedule.airplanes.len(), 60);
            assert!((5500..7500).contains(&schedule.legs.len()), "{}", schedule.legs.len());
            assert_eq!(schedule.legs.iter().filter(|leg| leg.rotation.is_none()).count(), 14);
        }
    }

    #[test]
    fn schedule_is_deterministic_for_a_day() {
        let [today, other, ..] = days();
        assert_eq!(steps(today), steps(today));
        assert_ne!(steps(today), steps(other));
        assert_eq!(instant(today, -1), "2027-03-24 23:59Z");
    }
}
