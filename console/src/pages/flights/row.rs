//! A row of `flight_series`, and its cells in a table.

use maud::{Markup, html};

use crate::format::{Address, grouped, time};
use crate::pages::common::SortColumn;
use crate::sessions::{TextRow, values};

/// The columns of `flight_series` that [`Series::new`] reads.
pub(super) const SELECT: &str =
    "carrier, flight_number, suffix, period_from, period_to, days_of_operation, frequency_rate,
    aircraft_type, service_type, operating_carrier, leg_sequence, legs, open_legs,
    departure_airport, std, departure_day_offset, departure_utc_offset,
    arrival_airport, sta, arrival_day_offset, arrival_utc_offset";

/// The number of columns in [`SELECT`].
pub(super) const SELECTED: usize = 21;

/// The columns that [`Series::cells`] renders.
pub(super) const COLUMNS: [SortColumn; 10] = [
    ("flight", "Flight", "carrier, flight_number, suffix"),
    ("period", "Period", "period_from, period_to"),
    ("days", "Days", "days_of_operation"),
    ("route", "Route", "departure_airport, arrival_airport"),
    ("std", "STD", "std"),
    ("sta", "STA", "sta"),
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

    fn render(&self) -> Markup {
        let utc = self.utc_minutes().rem_euclid(1440);
        html! {
            (self.time) @if self.day_offset != 0 { sup { (format!("{:+}", self.day_offset)) } }
            " " span.quiet { (format!("{:02}:{:02}Z", utc / 60, utc % 60)) }
        }
    }
}

/// One leg of a flight over a period.
#[derive(Debug)]
pub(super) struct Series {
    /// The carrier, flight number and suffix.
    flight: [String; 3],
    /// The first and the last day of origin.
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
    unassigned: u64,
    departure: End,
    arrival: End,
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
            unassigned,
            ends @ ..,
        ] = rest;
        let [from, std, day_offset, utc_offset, arrival @ ..] = ends;
        Self {
            flight: [carrier, number, suffix],
            period: [first, last],
            days,
            rate,
            aircraft_type,
            service_type,
            operating_carrier,
            leg_sequence,
            legs: legs.parse().unwrap_or(0),
            unassigned: unassigned.parse().unwrap_or(0),
            departure: End::new([from, std, day_offset, utc_offset]),
            arrival: End::new(arrival),
        }
    }

    /// Returns the block time in minutes.
    fn block_time(&self) -> i64 {
        self.arrival.utc_minutes() - self.departure.utc_minutes()
    }

    /// Renders the cells of [`COLUMNS`]. A click on the row follows `link`.
    pub(super) fn cells(&self, link: &Address) -> Markup {
        let Self { period: [first, last], departure, arrival, .. } = self;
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
            td.tight { (departure.render()) }
            td.tight { (arrival.render()) }
            td { (time::duration(self.block_time())) }
            td { (self.aircraft_type) }
            td { (self.service_type) }
            td.number {
                (grouped(self.legs))
                @if self.unassigned > 0 { div.warned { (grouped(self.unassigned)) " unassigned" } }
            }
        }
    }
}
