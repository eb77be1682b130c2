//! Compares the series of flights before and after an import, for its preview.

use std::collections::BTreeMap;

use maud::{Html, html};
use rotabase_database::internal::session::Session;
use rotabase_database::internal::session::inspection::Side;

use crate::error::SqlResult;
use crate::format::{counted, grouped, or_blank, time};
use crate::sessions::{FromRow, Row, array, finds, inspected};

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
    utc_offsets: [i64; 2],
    aircraft_type: Option<String>,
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
) -> SqlResult<Option<Flights>> {
    let (condition, parameters) = match carriers {
        "" => ("", Vec::new()),
        _ => (" WHERE carrier = ANY ($1)", vec![array(carriers.split(','))]),
    };
    let too_many = format!("SELECT 1 FROM legs{condition} HAVING count(*) > {LEGS_MAX}");
    if finds(session, side, &too_many, &parameters).await? {
        return Ok(None);
    }
    let mut rows: Vec<SeriesRow> = Vec::new();
    if carriers.is_empty() {
        rows = inspected(session, side, SERIES, &[]).await?;
    }
    // The view skips the other carriers' flights only for an equality.
    let of_carrier = format!("{SERIES} WHERE carrier = $1");
    for carrier in carriers.split_terminator(',') {
        rows.extend(inspected(session, side, &of_carrier, &[Some(carrier.to_owned())]).await?);
    }
    let mut flights = Flights::new();
    for SeriesRow(flight, series) in rows {
        flights.entry(flight).or_default().push(series);
    }
    for series in flights.values_mut() {
        series.sort();
    }
    Ok(Some(flights))
}

/// A row of [`SERIES`].
struct SeriesRow(Flight, Series);

impl FromRow for SeriesRow {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
        let text = |name| row.get::<String>(name);
        let clock = |time, day_offset| -> SqlResult<String> {
            let time = text(time)?;
            let time = time.get(..5).unwrap_or(&time);
            Ok(match row.get::<i64>(day_offset)? {
                0 => time.to_owned(),
                days => format!("{time} {days:+}"),
            })
        };

        let (days, service) = (text("days_of_operation")?, text("service_type")?);
        let series = Series {
            period: [text("period_from")?, text("period_to")?],
            days: match row.get::<u64>("frequency_rate")? {
                1 => days,
                rate => format!("{days} /W{rate}"),
            },
            times: [clock("std", "departure_day_offset")?, clock("sta", "arrival_day_offset")?],
            utc_offsets: [row.get("departure_utc_offset")?, row.get("arrival_utc_offset")?],
            aircraft_type: row.get("aircraft_type")?,
            service: match row.get::<Option<String>>("operating_carrier")? {
                Some(operator) => format!("{service}, by {operator}"),
                None => service,
            },
            legs: row.get("legs")?,
        };
        let route = format!("{}–{}", text("departure_airport")?, text("arrival_airport")?);
        Ok(Self((text("carrier")?, row.get("flight_number")?, text("suffix")?, route), series))
    }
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
    changes.sort_by_key(|(flight, effect, _)| {
        (if *effect == Effect::New { Effect::Current } else { *effect }, *flight)
    });
    changes
}

/// Renders the series that differ as a table.
pub(super) fn render(before: &Flights, after: &Flights) -> Html {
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

fn row((carrier, number, suffix, route): &Flight, effect: Effect, series: &Series) -> Html {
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
            @for (time, offset) in times.iter().zip(utc_offsets) { td title={ "UTC offset: " (time::shift(*offset)) } { (time) } }
            td { (or_blank(aircraft_type)) }
            td { (service) }
            td.number data-sort=(legs) { (grouped(*legs)) }
        }
    }
}
