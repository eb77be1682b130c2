//! Summarises the flights of some carriers as a timetable, to preview how an import would change them.

use std::collections::BTreeMap;

use maud::{Markup, html};
use rotabase_database::session::Session;
use rotabase_queries::error::SqlError;

use super::{array, counted, time, values};
use crate::sessions::texts;

/// The timeout for reading the flights. If it expires, the schedule is too large and the comparison is skipped.
const TIMEOUT: &str = "3s";

/// The number of legs above which the comparison is not attempted.
const LEGS_MAX: u64 = 300_000;

/// The maximum number of flights shown.
const FLIGHTS_MAX: usize = 100;

/// A flight on one route: its designator, departure airport and arrival airport.
type Flight = [String; 3];

/// The legs of a flight that have the same times of day and aircraft type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Series {
    /// The departure and arrival times in UTC, and the aircraft type.
    times: [String; 3],
    legs: u64,
    /// The first and the last day.
    days: [String; 2],
}

/// All flights of some carriers.
pub(super) type Flights = BTreeMap<Flight, Vec<Series>>;

/// Returns whether `carriers` is not empty and they have few enough legs for a comparison.
pub(super) async fn are_few(session: &mut Session, carriers: &str) -> Result<bool, SqlError> {
    const LEGS: &str = "SELECT 1 FROM legs WHERE carrier = ANY ($1) HAVING count(*) > $2";
    let parameters = [array(carriers.split(',')), Some(LEGS_MAX.to_string())];
    Ok(!carriers.is_empty() && texts(session, LEGS, &parameters).await?.is_empty())
}

/// Reads the flights of `carriers`. Returns `None` on a timeout or another error, which also aborts any open
/// transaction.
pub(super) async fn read(session: &mut Session, carriers: &str) -> Option<Flights> {
    const FLIGHTS: &str = "SELECT carrier, flight_number, suffix, departure_airport, arrival_airport, departure_time::time,
            arrival_time::time, aircraft_type, count(*), min(day_of_origin), max(day_of_origin)
        FROM legs WHERE carrier = ANY ($1) GROUP BY 1, 2, 3, 4, 5, 6, 7, 8";
    session.run_text(&format!("SET statement_timeout = '{TIMEOUT}'"), &[], 0).await.ok()?;
    let rows = texts(session, FLIGHTS, &[array(carriers.split(','))]).await;
    let _ = session.run_text("SET statement_timeout = 0", &[], 0).await;
    let mut flights = Flights::new();
    for row in rows.ok()? {
        let [carrier, number, suffix, from, to, departs, arrives, kind, legs, first, last] =
            values(row);
        let clock = |time: String| time.get(..5).unwrap_or_default().to_owned();
        let times = [clock(departs), clock(arrives), kind];
        let series = Series { times, legs: legs.parse().unwrap_or(0), days: [first, last] };
        flights.entry([format!("{carrier}{number}{suffix}"), from, to]).or_default().push(series);
    }
    for series in flights.values_mut() {
        series.sort();
    }
    Some(flights)
}

/// A flight with its series that exist only before, and only after, a change.
type FlightDiff<'f> = (&'f Flight, Vec<&'f Series>, Vec<&'f Series>);

/// Returns the flights that differ: changed ones first, then removed ones, then new ones.
fn changes<'f>(before: &'f Flights, after: &'f Flights) -> Vec<FlightDiff<'f>> {
    fn only<'f>(these: Option<&'f Vec<Series>>, others: Option<&Vec<Series>>) -> Vec<&'f Series> {
        let is_other = |it: &&Series| others.is_none_or(|others| !others.contains(it));
        these.into_iter().flatten().filter(is_other).collect()
    }
    let flights = before.keys().chain(after.keys().filter(|it| !before.contains_key(*it)));
    let mut changes: Vec<FlightDiff> = flights
        .map(|it| {
            let (before, after) = (before.get(it), after.get(it));
            (it, only(before, after), only(after, before))
        })
        .filter(|(_, before, after)| !(before.is_empty() && after.is_empty()))
        .collect();
    changes.sort_by_key(|(flight, before, after)| {
        let rank = if before.is_empty() { 2 } else { i32::from(after.is_empty()) };
        (rank, *flight)
    });
    changes
}

/// Renders the flights that differ as a table.
pub(super) fn render(before: &Flights, after: &Flights) -> Markup {
    let changes = changes(before, after);
    html! {
        @if !changes.is_empty() {
            table.rows.flights {
                thead { tr { th { "Flight" } th { "From–to" } th { "Current (UTC)" } th { "New" } } }
                tbody {
                    @for ([flight, from, to], before, after) in changes.iter().take(FLIGHTS_MAX) {
                        tr {
                            td { b { (flight) } }
                            td { (from) "–" (to) }
                            td.quiet { (series(before)) }
                            td { (series(after)) }
                        }
                    }
                }
            }
            @if changes.len() > FLIGHTS_MAX {
                p.quiet { "and " (counted(u64::try_from(changes.len() - FLIGHTS_MAX).unwrap_or(0), "more flight")) }
            }
        }
    }
}

fn series(all: &[&Series]) -> Markup {
    html! {
        @if all.is_empty() { "–" }
        @for Series { times: [departs, arrives, kind], legs, days: [first, last] } in all {
            div {
                (departs) "–" (arrives) " " (kind) " · " (counted(*legs, "leg")) ", "
                @if first == last { (time::weekday(first)) } @else { (date(first)) " – " (date(last)) }
            }
        }
    }
}

/// Formats a date as `8 Dec`.
fn date(day: &str) -> String {
    let weekday = time::weekday(day);
    weekday.split_once(' ').map_or(weekday.clone(), |(_, date)| date.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flights(all: &[(&str, &[&str])]) -> Flights {
        let series = |departs: &&str| Series {
            times: [(*departs).to_owned(), "12:00".to_owned(), "320".to_owned()],
            legs: 7,
            days: ["2026-11-02".to_owned(), "2026-11-08".to_owned()],
        };
        let flight = |name: &str| [name.to_owned(), "FRA".to_owned(), "MUC".to_owned()];
        all.iter().map(|(name, all)| (flight(name), all.iter().map(series).collect())).collect()
    }

    #[test]
    fn diff_lists_changed_then_removed_then_new_flights() {
        let before =
            flights(&[("RB1", &["07:00"]), ("RB2", &["08:00"]), ("RB3", &["09:00", "09:30"])]);
        let after =
            flights(&[("RB0", &["06:00"]), ("RB1", &["07:00"]), ("RB3", &["09:00", "09:40"])]);
        let departures = |all: &[&Series]| {
            all.iter().map(|it| it.times[0].clone()).collect::<Vec<_>>().join(" ")
        };
        let told: Vec<String> = changes(&before, &after)
            .iter()
            .map(|(flight, before, after)| {
                format!("{}: {} > {}", flight[0], departures(before), departures(after))
            })
            .collect();
        assert_eq!(told, ["RB3: 09:30 > 09:40", "RB2: 08:00 > ", "RB0:  > 06:00"]);
    }
}
