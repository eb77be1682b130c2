//! A row of `flight_series`, and its cells in a table.

use std::collections::BTreeSet;

use maud::{Markup, html};

use crate::error::Result;
use crate::format::{Address, grouped, time};
use crate::pages::common::{SortColumn, Times};
use crate::sessions::{AuthenticatedRequest, TextRow, array, values};

/// Returns the SQL for the local time or UTC of the `end` of a series' first leg. `clock` is `std` or `sta`.
fn first_time(times: Times, end: &str, clock: &str) -> String {
    let local = format!("period_from + {end}_day_offset + {clock}");
    match times {
        Times::Local => format!("({local})"),
        Times::Utc => format!("({local} - {end}_utc_offset * interval '1 minute')"),
    }
}

/// Returns the SQL for the number of days from a series' days of origin to its dates in a time mode.
pub(super) fn date_shift(times: Times) -> String {
    match times {
        Times::Local => "0".to_owned(),
        Times::Utc => format!("({}::date - period_from)", first_time(times, "departure", "std")),
    }
}

/// Returns the columns that [`Series::new`] reads, and then the remaining ones that [`COLUMNS`] sorts by.
pub(super) fn select(times: Times) -> String {
    let shift = date_shift(times);
    let [std, sta] = [first_time(times, "departure", "std"), first_time(times, "arrival", "sta")];
    format!(
        "carrier, flight_number, suffix, period_from + {shift} AS first_date, period_to + {shift} AS last_date,
        substr(repeat(translate(days_of_operation, '1234567', 'xxxxxxx'), 3), 8 - {shift} % 7, 7) AS weekdays, frequency_rate,
        aircraft_type, service_type, operating_carrier, leg_sequence, legs, array_to_string(leg_ids, ','),
        departure_airport, std, departure_day_offset, departure_utc_offset,
        arrival_airport, sta, arrival_day_offset, arrival_utc_offset,
        leg_ids[1], {std}::time AS shown_std, {sta}::time AS shown_sta")
}

/// The number of columns that [`Series::new`] reads. The id of the first leg follows them.
pub(super) const SELECTED: usize = 21;

/// The columns that [`Series::cells`] renders.
pub(super) const COLUMNS: [SortColumn; 10] = [
    ("flight", "Flight", "carrier, flight_number, suffix"),
    ("period", "Period", "first_date, last_date"),
    ("days", "Days", "weekdays"),
    ("route", "Route", "departure_airport, arrival_airport"),
    ("std", "STD", "shown_std"),
    ("sta", "STA", "shown_sta"),
    ("block", "Block", "block_time"),
    ("type", "Type", "aircraft_type"),
    ("service", "Service", "service_type"),
    ("legs", "Legs", "legs"),
];

/// The departure or the arrival of a series.
#[derive(Debug)]
struct End {
    airport: String,
    /// The local time, as in `07:05`.
    time: String,
    /// The number of days from the day of origin to the local date.
    day_offset: i64,
    /// The UTC offset in minutes.
    utc_offset: i64,
}

impl End {
    fn new([airport, time, day_offset, utc_offset]: [String; 4]) -> Self {
        let time = time.get(..5).unwrap_or_default().to_owned();
        Self {
            airport,
            time,
            day_offset: day_offset.parse().unwrap_or(0),
            utc_offset: utc_offset.parse().unwrap_or(0),
        }
    }

    /// Returns the number of minutes from the local midnight of the day of origin.
    fn local_minutes(&self) -> i64 {
        self.day_offset * 1440 + time::clock_minutes(&self.time).unwrap_or(0)
    }

    fn utc_minutes(&self) -> i64 {
        self.local_minutes() - self.utc_offset
    }

    /// Renders the time in the chosen mode, with its distance from the series' date, and then in the other mode.
    fn render(&self, times: Times, departure: &Self) -> Markup {
        let minutes = self.utc_minutes().rem_euclid(1440);
        let utc = format!("{:02}:{:02}Z", minutes / 60, minutes % 60);
        let utc_day = |end: &Self| end.utc_minutes().div_euclid(1440);
        let (time, days, other) = match times {
            Times::Local => (self.time.clone(), self.day_offset, utc),
            Times::Utc => (utc, utc_day(self) - utc_day(departure), format!("{} local", self.time)),
        };
        html! { (time) @if days != 0 { sup { (format!("{days:+}")) } } " " span.quiet { (other) } }
    }
}

/// One leg of a flight over a period.
#[derive(Debug)]
pub(super) struct Series {
    /// The carrier, flight number and suffix.
    flight: [String; 3],
    /// The first and the last date in the time mode.
    period: [String; 2],
    /// The days of operation, as in `1.3.5..`.
    days: String,
    /// The number of weeks from one week of operation to the next.
    rate: String,
    aircraft_type: String,
    service_type: String,
    operating_carrier: String,
    leg_sequence: String,
    legs: u64,
    /// The ids of the legs, with commas between them.
    leg_ids: String,
    departure: End,
    arrival: End,
}

/// Returns the ids of the unassigned legs of some series.
pub(super) async fn unassigned_legs(
    request: &AuthenticatedRequest,
    rows: &[TextRow],
) -> Result<BTreeSet<String>> {
    const SQL: &str = "SELECT id FROM rotabase.unassigned_legs WHERE id = ANY ($1::uuid[])";
    let series: Vec<Series> = rows.iter().cloned().map(Series::new).collect();
    let ids = array(series.iter().map(|it| it.leg_ids.as_str()));

    let found = request.query(SQL.to_owned(), vec![ids]).await?;
    Ok(found.into_iter().flatten().flatten().collect())
}

impl Series {
    pub(super) fn new(row: TextRow) -> Self {
        let [carrier, number, suffix, first, last, days, rate, rest @ ..]: [String; SELECTED] =
            values(row);
        let [
            aircraft_type,
            service_type,
            operating_carrier,
            leg_sequence,
            legs,
            leg_ids,
            ends @ ..,
        ] = rest;
        let [from, std, day_offset, utc_offset, arrival @ ..] = ends;
        Self {
            flight: [carrier, number, suffix],
            period: [first, last],
            days: days
                .chars()
                .zip('1'..='7')
                .map(|(mark, day)| if mark == '.' { mark } else { day })
                .collect(),
            rate,
            aircraft_type,
            service_type,
            operating_carrier,
            leg_sequence,
            legs: legs.parse().unwrap_or(0),
            leg_ids,
            departure: End::new([from, std, day_offset, utc_offset]),
            arrival: End::new(arrival),
        }
    }

    /// Returns the block time in minutes.
    fn block_time(&self) -> i64 {
        self.arrival.utc_minutes() - self.departure.utc_minutes()
    }

    /// Renders the cells of [`COLUMNS`]. A click on the row follows `link`.
    pub(super) fn cells(
        &self,
        link: &Address,
        times: Times,
        unassigned: &BTreeSet<String>,
    ) -> Markup {
        let Self { period: [first, last], departure, arrival, .. } = self;
        let unassigned = self.leg_ids.split(',').filter(|id| unassigned.contains(*id)).count();
        let flight = html! { b { (self.flight.concat()) } };
        html! {
            td.tight {
                a.whole href=(link) { (flight) }
                @if self.leg_sequence != "1" { div.quiet { "leg " (self.leg_sequence) } }
                @if !self.operating_carrier.is_empty() { div.quiet { "operated by " (self.operating_carrier) } }
            }
            td.tight { (time::period(first, last)) }
            td.tight { span.mono { (self.days) } @if self.rate != "1" { div.quiet { "every " (self.rate) " weeks" } } }
            td.tight { (departure.airport) "–" (arrival.airport) }
            td.tight { (departure.render(times, departure)) }
            td.tight { (arrival.render(times, departure)) }
            td { (time::duration(self.block_time())) }
            td { (self.aircraft_type) }
            td { (self.service_type) }
            td.number {
                (grouped(self.legs))
                @if unassigned > 0 { div.warned { (grouped(unassigned)) " unassigned" } }
            }
        }
    }
}
