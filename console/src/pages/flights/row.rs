//! A row of `flight_series`, and its cells in a table.

use std::collections::BTreeSet;

use maud::{Html, html};
use rotabase_queries::error::SqlError;

use crate::error::{Result, SqlResult};
use crate::format::{Address, grouped, or_blank, time};
use crate::pages::common::{SortColumn, Times};
use crate::sessions::{AuthenticatedRequest, FromRow, Row, array};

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

/// Returns the columns of a [`Series`], and then the remaining ones that [`COLUMNS`] sorts by.
pub(super) fn select(times: Times) -> String {
    let shift = date_shift(times);
    let [std, sta] = [first_time(times, "departure", "std"), first_time(times, "arrival", "sta")];
    format!(
        "carrier, flight_number, suffix, period_from + {shift} AS first_date, period_to + {shift} AS last_date,
        substr(repeat(translate(days_of_operation, '1234567', 'xxxxxxx'), 3), 8 - {shift} % 7, 7) AS weekdays, frequency_rate,
        aircraft_type, service_type, operating_carrier, leg_sequence, legs, array_to_string(leg_ids, ',') AS all_legs,
        departure_airport, std, departure_day_offset, departure_utc_offset,
        arrival_airport, sta, arrival_day_offset, arrival_utc_offset,
        leg_ids[1] AS first_leg, {std}::time AS shown_std, {sta}::time AS shown_sta")
}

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
    /// The same time in minutes since midnight.
    minutes: i64,
    /// The number of days from the day of origin to the local date.
    day_offset: i64,
    /// The UTC offset in minutes.
    utc_offset: i64,
}

impl End {
    /// Reads the columns of `end`. `clock` is `std` or `sta`.
    fn read(row: &Row<'_>, end: &str, clock: &str) -> SqlResult<Self> {
        let time: String = row.get::<String>(clock)?.chars().take(5).collect();
        let minutes = time::clock_minutes(&time);
        Ok(Self {
            airport: row.get(&format!("{end}_airport"))?,
            minutes: minutes.ok_or_else(|| SqlError::internal(format!("invalid time {time}")))?,
            time,
            day_offset: row.get(&format!("{end}_day_offset"))?,
            utc_offset: row.get(&format!("{end}_utc_offset"))?,
        })
    }

    /// Returns the number of minutes from midnight UTC on the day of origin.
    fn utc_minutes(&self) -> i64 {
        self.day_offset * 1440 + self.minutes - self.utc_offset
    }

    /// Renders the time in the chosen mode, with its distance from the series' date, and then in the other mode.
    fn render(&self, times: Times, departure: &Self) -> Html {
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
    rate: u64,
    aircraft_type: Option<String>,
    service_type: String,
    operating_carrier: Option<String>,
    leg_sequence: u64,
    legs: u64,
    /// The ids of the legs, with commas between them.
    leg_ids: String,
    pub(super) first_leg: String,
    departure: End,
    arrival: End,
}

/// Returns the ids of the unassigned legs of some series.
pub(super) async fn unassigned_legs(
    request: &AuthenticatedRequest,
    series: &[Series],
) -> Result<BTreeSet<String>> {
    const SQL: &str = "SELECT id FROM rotabase.unassigned_legs WHERE id = ANY ($1::uuid[])";

    let ids = array(series.iter().map(|it| it.leg_ids.as_str()));

    let found = request.query::<String>(SQL.to_owned(), vec![ids]).await?;
    Ok(found.into_iter().collect())
}

impl FromRow for Series {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
        let weekdays: String = row.get("weekdays")?;
        let days = weekdays.chars().zip('1'..='7');
        Ok(Self {
            flight: [row.get("carrier")?, row.get("flight_number")?, row.get("suffix")?],
            period: [row.get("first_date")?, row.get("last_date")?],
            days: days.map(|(mark, day)| if mark == '.' { mark } else { day }).collect(),
            rate: row.get("frequency_rate")?,
            aircraft_type: row.get("aircraft_type")?,
            service_type: row.get("service_type")?,
            operating_carrier: row.get("operating_carrier")?,
            leg_sequence: row.get("leg_sequence")?,
            legs: row.get("legs")?,
            leg_ids: row.get("all_legs")?,
            first_leg: row.get("first_leg")?,
            departure: End::read(row, "departure", "std")?,
            arrival: End::read(row, "arrival", "sta")?,
        })
    }
}

impl Series {
    /// Renders the cells of [`COLUMNS`]. A click on the row follows `link`.
    pub(super) fn cells(
        &self,
        link: &Address,
        times: Times,
        unassigned: &BTreeSet<String>,
    ) -> Html {
        let Self { period: [first, last], departure, arrival, .. } = self;
        let unassigned = self.leg_ids.split(',').filter(|id| unassigned.contains(*id)).count();
        let block_minutes = arrival.utc_minutes() - departure.utc_minutes();
        let flight = html! { b { (self.flight.concat()) } };
        html! {
            td.tight {
                a.whole href=(link) { (flight) }
                @if self.leg_sequence != 1 { div.quiet { "leg " (self.leg_sequence) } }
                @if let Some(operator) = &self.operating_carrier { div.quiet { "operated by " (operator) } }
            }
            td.tight { (time::period(first, last)) }
            td.tight { span.mono { (self.days) } @if self.rate != 1 { div.quiet { "every " (self.rate) " weeks" } } }
            td.tight { (departure.airport) "–" (arrival.airport) }
            td.tight { (departure.render(times, departure)) }
            td.tight { (arrival.render(times, departure)) }
            td { (time::duration(block_minutes)) }
            td { (or_blank(&self.aircraft_type)) }
            td { (self.service_type) }
            td.number {
                (grouped(self.legs))
                @if unassigned > 0 { div.warned { (grouped(unassigned)) " unassigned" } }
            }
        }
    }
}
