//! The columns of `flight_series`.

use rotabase_engine::schedule::{Leg, UtcTime};
use rotabase_queries::relation::Column;
use rotabase_queries::types::PgType::{self, Date, Int4, Int8, Text, Time, UuidArray};
use rotabase_queries::types::datetime::{DAY, MINUTE};
use rotabase_queries::types::{ArrayValue, Datum, Interval};
use rotabase_ssim::FlightSeries;

/// One row of `flight_series`.
pub(super) struct SeriesRow {
    /// The position of the series within its flight, starting at 1.
    pub(super) number: i32,
    /// The earliest leg, which supplies the values that all legs share.
    pub(super) first: Leg,
    pub(super) last: Leg,
    pub(super) open_legs: usize,
    pub(super) series: FlightSeries,
}

/// The definition of a column, with the function that computes its value.
pub(super) struct SeriesColumn {
    name: &'static str,
    ty: PgType,
    not_null: bool,
    comment: &'static str,
    pub(super) compute: fn(&SeriesRow) -> Datum,
}

impl SeriesColumn {
    pub(super) fn definition(&self) -> Column {
        let Self { name, ty, not_null, comment, .. } = *self;
        Column { not_null, comment, ..Column::required(name, ty) }
    }

    const fn nullable(self) -> Self {
        Self { not_null: false, ..self }
    }
}

const fn column(
    name: &'static str,
    ty: PgType,
    comment: &'static str,
    compute: fn(&SeriesRow) -> Datum,
) -> SeriesColumn {
    SeriesColumn { name, ty, not_null: true, comment, compute }
}

pub(super) static COLUMNS: [SeriesColumn; 25] = [
    column("carrier", Text, "IATA code of the airline.", |row| {
        Datum::text(row.first.carrier().as_str())
    }),
    column("flight_number", Int4, "Flight number, from 1 to 9999.", |row| {
        Datum::Int4(i32::from(row.first.flight_number().get()))
    }),
    column("suffix", Text, "Operational suffix; empty if there is none.", |row| {
        Datum::text(row.first.suffix().to_string())
    }),
    column("series_number", Int4, "Position of the series in its flight, starting at 1.", |row| {
        Datum::Int4(row.number)
    }),
    column("itinerary_variation", Int4, "SSIM itinerary variation, as exported.", |row| {
        Datum::Int4(row.series.itinerary_variation)
    }),
    column("leg_sequence", Int4, "Position of the leg in its flight, as exported.", |row| {
        Datum::Int4(row.series.leg_sequence)
    }),
    column("period_from", Date, "First day of origin.", |row| {
        Datum::Date(row.first.designator.day_of_origin.0)
    }),
    column("period_to", Date, "Last day of origin.", |row| {
        Datum::Date(row.last.designator.day_of_origin.0)
    }),
    column("days_of_operation", Text, "Weekdays of origin, as in 1.3.5.. (1 is Monday).", |row| {
        Datum::text(days_of_operation(row.series.days))
    }),
    column("frequency_rate", Int4, "1 for every week, 2 for every second week.", |row| {
        Datum::Int4(1 + i32::from(row.series.fortnightly))
    }),
    column("departure_airport", Text, "IATA code of the departure airport.", |row| {
        Datum::text(row.first.designator.departure_airport.as_str())
    }),
    column("arrival_airport", Text, "IATA code of the arrival airport.", |row| {
        Datum::text(row.first.arrival_airport.as_str())
    }),
    column("std", Time, "Scheduled local time of departure.", |row| {
        Datum::Time(local_departure(&row.first).1)
    }),
    column("sta", Time, "Scheduled local time of arrival.", |row| {
        Datum::Time(local_arrival(&row.first).1)
    }),
    column("departure_day_offset", Int4, "Local departure date minus the day of origin.", |row| {
        Datum::Int4(local_departure(&row.first).0)
    }),
    column("arrival_day_offset", Int4, "Local arrival date minus the day of origin.", |row| {
        Datum::Int4(local_arrival(&row.first).0)
    }),
    column("departure_utc_offset", Int4, "Minutes that std is ahead of UTC.", |row| {
        Datum::Int4(row.first.departure_utc_offset_minutes)
    }),
    column("arrival_utc_offset", Int4, "Minutes that sta is ahead of UTC.", |row| {
        Datum::Int4(row.first.arrival_utc_offset_minutes)
    }),
    column("block_time", PgType::Interval, "Time from departure to arrival.", |row| {
        block_time(&row.first)
    }),
    column("aircraft_type", Text, "IATA code of the aircraft type.", |row| {
        row.first.aircraft_type.map_or(Datum::Null, |code| Datum::text(code.as_str()))
    })
    .nullable(),
    column("service_type", Text, "IATA service type.", |row| {
        Datum::text(row.first.service_type.as_str())
    }),
    column("operating_carrier", Text, "Operating airline, if it is not the carrier.", |row| {
        row.first.operating_carrier.map_or(Datum::Null, |code| Datum::text(code.as_str()))
    })
    .nullable(),
    column("legs", Int8, "Number of dated legs.", |row| count(row.series.legs.len())),
    column("open_legs", Int8, "Number of those legs that are in open_legs.", |row| {
        count(row.open_legs)
    }),
    column("leg_ids", UuidArray, "Ids of the legs, ordered by day of origin.", |row| {
        leg_ids(&row.series.legs)
    }),
];

/// Formats a bit set of weekdays, as in `1.3.5..`.
fn days_of_operation(days: u8) -> String {
    let digits = ('1'..='7').enumerate();
    digits.map(|(bit, digit)| if days & (1 << bit) == 0 { '.' } else { digit }).collect()
}

fn local_departure(leg: &Leg) -> (i32, i64) {
    local(leg, leg.block.departure(), leg.departure_utc_offset_minutes)
}

fn local_arrival(leg: &Leg) -> (i32, i64) {
    local(leg, leg.block.arrival(), leg.arrival_utc_offset_minutes)
}

/// Converts a time of a leg to the days since its day of origin and the local time of day in microseconds.
fn local(leg: &Leg, time: UtcTime, offset_minutes: i32) -> (i32, i64) {
    let local = time.0.saturating_add(i64::from(offset_minutes) * MINUTE);
    let date = i32::try_from(local.div_euclid(DAY)).unwrap_or(i32::MAX);
    (date.saturating_sub(leg.designator.day_of_origin.0), local.rem_euclid(DAY))
}

/// Returns the value of `arrival_time - departure_time`.
fn block_time(leg: &Leg) -> Datum {
    let length = leg.block.arrival().0.saturating_sub(leg.block.departure().0);
    let days = i32::try_from(length / DAY).unwrap_or(i32::MAX);
    Datum::Interval(Interval { months: 0, days, microseconds: length % DAY })
}

fn count(count: usize) -> Datum {
    Datum::Int8(i64::try_from(count).unwrap_or(i64::MAX))
}

fn leg_ids(legs: &[Leg]) -> Datum {
    let elements = legs.iter().map(|leg| Datum::Uuid(leg.id.0)).collect();
    let dimensions = vec![(legs.len(), 1)];
    Datum::Array(ArrayValue { element: PgType::Uuid, dimensions, elements }.into())
}
