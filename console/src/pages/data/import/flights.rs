//! Compares the series of flights before and after an import, for its preview.

use std::collections::BTreeMap;

use maud::{Markup, html};
use rotabase_database::session::Session;
use rotabase_database::session::inspection::Side;
use rotabase_engine::sort::SharedSort as _;
use rotabase_queries::error::SqlError;

use crate::format::{counted, grouped, time};
use crate::sessions::{TextRow, array, inspected, values};

/// The number of legs above which the comparison is not attempted.
const LEGS_MAX: u64 = 300_000;

/// The maximum number of series shown.
const SERIES_MAX: usize = 500;

const SERIES: &str = "SELECT carrier, flight_number, suffix, departure_airport, arrival_airport, period_from, period_to,
        days_of_operation, frequency_rate, std, departure_day_offset, sta, arrival_day_offset, aircraft_type, service_type,
        operating_carrier, departure_utc_offset, arrival_utc_offset, legs
    FROM flight_series";

/// A flight on one route: its carrier, number, suffix and route.
type Flight = (String, u16, String, String);

/// A row of `flight_series`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Series {
    /// The first and the last day of origin.
    period: [String; 2],
    days: String,
    /// The local departure and arrival times.
    times: [String; 2],
    utc_offsets: [String; 2],
    aircraft_type: String,
    /// The service type and, for a codeshare, the operating carrier.
    service: String,
    legs: u64,
}

/// The series of some flights.
pub(super) type Flights = BTreeMap<Flight, Vec<Series>>;

/// Reads the series of `carriers`, or of all carriers if that list is empty. Returns `None` if they have too many legs.
pub(super) async fn read(
    session: &mut Session,
    side: Side,
    carriers: &str,
) -> Result<Option<Flights>, SqlError> {
    let (condition, parameters) = match carriers {
        "" => ("", Vec::new()),
        _ => (" WHERE carrier = ANY ($1)", vec![array(carriers.split(','))]),
    };
    let too_many = format!("SELECT 1 FROM legs{condition} HAVING count(*) > {LEGS_MAX}");
    if !inspected(session, side, &too_many, &parameters).await?.is_empty() {
        return Ok(None);
    }
    let mut rows = Vec::new();
    if carriers.is_empty() {
        rows = inspected(session, side, SERIES, &[]).await?;
    }
    // The view skips the other carriers' flights only for an equality.
    let of_carrier = format!("{SERIES} WHERE carrier = $1");
    for carrier in carriers.split_terminator(',') {
        rows.extend(inspected(session, side, &of_carrier, &[Some(carrier.to_owned())]).await?);
    }
    let mut flights = Flights::new();
    for (flight, series) in rows.into_iter().map(series) {
        flights.entry(flight).or_default().push(series);
    }
    for series in flights.values_mut() {
        series.sort_shared();
    }
    Ok(Some(flights))
}

fn series(mut row: TextRow) -> (Flight, Series) {
    let [aircraft_type, service, operator, departure_offset, arrival_offset, legs] =
        values(row.split_off(13));
    let [first, last, days, rate, std, std_days, sta, sta_days] = values(row.split_off(5));
    let [carrier, number, suffix, from, to] = values(row);
    let clock =
        |time: &str, days: &str| match (time.get(..5).unwrap_or(time), days.parse().unwrap_or(0)) {
            (time, 0) => time.to_owned(),
            (time, days) => format!("{time} {days:+}"),
        };
    let series = Series {
        period: [first, last],
        days: if rate == "1" { days } else { format!("{days} /W{rate}") },
        times: [clock(&std, &std_days), clock(&sta, &sta_days)],
        utc_offsets: [departure_offset, arrival_offset],
        aircraft_type,
        service: if operator.is_empty() { service } else { format!("{service}, by {operator}") },
        legs: legs.parse().unwrap_or(0),
    };
    ((carrier, number.parse().unwrap_or(0), suffix, format!("{from}–{to}")), series)
}

/// The effect of an import on a series. The table lists flights in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    Cancelled,
    /// The series gives way to the flight's `New` series.
    Current,
    New,
    Added,
}

/// Returns the series that exist only before or only after the import: the cancelled ones first, then those of
/// changed flights, then the added ones.
pub(super) fn changes<'f>(
    before: &'f Flights,
    after: &'f Flights,
) -> Vec<(&'f Flight, Effect, &'f Series)> {
    fn only<'f>(these: Option<&'f Vec<Series>>, others: Option<&Vec<Series>>) -> Vec<&'f Series> {
        let is_other = |it: &&Series| others.is_none_or(|others| others.binary_search(it).is_err());
        these.into_iter().flatten().filter(is_other).collect()
    }
    let mut changes = Vec::new();
    for flight in before.keys().chain(after.keys().filter(|it| !before.contains_key(*it))) {
        let (old, new) = (before.get(flight), after.get(flight));
        let (old, new) = (only(old, new), only(new, old));
        let removal = if new.is_empty() { Effect::Cancelled } else { Effect::Current };
        let addition = if old.is_empty() { Effect::Added } else { Effect::New };
        changes.extend(old.into_iter().map(|series| (flight, removal, series)));
        changes.extend(new.into_iter().map(|series| (flight, addition, series)));
    }
    changes.sort_shared_by_key(|(flight, effect, _)| {
        (if *effect == Effect::New { Effect::Current } else { *effect }, *flight)
    });
    changes
}

/// Renders the series that differ as a table.
pub(super) fn render(before: &Flights, after: &Flights) -> Markup {
    let changes = changes(before, after);
    let omitted = changes.len().saturating_sub(SERIES_MAX);
    html! {
        @if !changes.is_empty() {
            h3 { "Changed series " span.quiet { "in local time" } }
            div.frame.series-changes tabindex="0" role="region" aria-label="Changed series" {
                table.rows.sortable {
                    thead { tr {
                        @for heading in ["Flight", "Route", "Change", "Period", "Days", "STD", "STA", "Type", "Service"] { th { (heading) } }
                        th.number { "Legs" }
                    } }
                    tbody { @for (flight, effect, series) in changes.iter().take(SERIES_MAX) { (row(flight, *effect, series)) } }
                }
            }
            @if omitted > 0 { p.quiet { "and " (counted(omitted, "more row")) } }
        }
    }
}

fn row((carrier, number, suffix, route): &Flight, effect: Effect, series: &Series) -> Markup {
    let Series { period: [first, last], days, times, utc_offsets, aircraft_type, service, legs } =
        series;
    html! {
        tr.ended[matches!(effect, Effect::Current | Effect::Cancelled)] {
            td data-sort=(format!("{carrier} {number:04}{suffix}")) { b { (carrier) (number) (suffix) } }
            td { (route) }
            td {
                @match effect {
                    Effect::Current => span.badge { "Current" },
                    Effect::New => span.badge.warned { "New" },
                    Effect::Cancelled => span.badge.bad { "Cancelled" },
                    Effect::Added => span.badge.good { "Added" },
                }
            }
            td data-sort=(first) { (time::period(first, last)) }
            td.mono { (days) }
            @for (time, offset) in times.iter().zip(utc_offsets) { td title={ "UTC offset: " (time::shift(offset.parse().unwrap_or(0))) } { (time) } }
            td { (aircraft_type) }
            td { (service) }
            td.number data-sort=(legs) { (grouped(*legs)) }
        }
    }
}
