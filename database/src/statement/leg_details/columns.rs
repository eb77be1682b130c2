//! The columns of `leg_details`.

use rotabase_engine::schedule::{Leg, UtcTime};
use rotabase_merge::FiledRun;
use rotabase_queries::error::Result;
use rotabase_queries::relation::Column;
use rotabase_queries::types::PgType::{self, Int4, Text, TextArray, TimestampTz, Uuid};
use rotabase_queries::types::datetime::{self, MINUTE};
use rotabase_queries::types::{ArrayValue, Datum, Interval};

/// A column whose value comes from a filing, and is null for a leg without one.
struct FiledColumn {
    name: &'static str,
    ty: PgType,
    comment: &'static str,
    compute: fn(&Leg, &FiledRun) -> Result<Datum>,
}

/// The columns after `leg_id`.
static FILED_COLUMNS: [FiledColumn; 9] = [
    FiledColumn {
        name: "seats",
        ty: Int4,
        comment: "Seats in all classes. Null if the leg's aircraft type differs from the filed one.",
        compute: |leg, run| {
            let seats =
                run.details().seats.filter(|_| leg.aircraft_type == run.first_leg().aircraft_type);
            Ok(seats.map_or(Datum::Null, Datum::Int4))
        },
    },
    FiledColumn {
        name: "aircraft_configuration",
        ty: Text,
        comment: "Filed aircraft configuration and version, such as C030Y236.",
        compute: |_, run| Ok(text(run.details().configuration.as_deref())),
    },
    FiledColumn {
        name: "booking_classes",
        ty: Text,
        comment: "Filed booking classes, such as CDYBM.",
        compute: |_, run| Ok(text(run.details().booking_classes.as_deref())),
    },
    FiledColumn {
        name: "departure_terminal",
        ty: Text,
        comment: "Filed passenger terminal of the departure.",
        compute: |_, run| Ok(text(run.details().departure_terminal.as_deref())),
    },
    FiledColumn {
        name: "arrival_terminal",
        ty: Text,
        comment: "Filed passenger terminal of the arrival.",
        compute: |_, run| Ok(text(run.details().arrival_terminal.as_deref())),
    },
    FiledColumn {
        name: "passenger_departure_time",
        ty: TimestampTz,
        comment: "Departure time for passengers. It moves with the leg's departure time.",
        compute: |leg, run| {
            shifted(leg.block.departure(), run.details().passenger_departure_minutes)
        },
    },
    FiledColumn {
        name: "passenger_arrival_time",
        ty: TimestampTz,
        comment: "Arrival time for passengers. It moves with the leg's arrival time.",
        compute: |leg, run| shifted(leg.block.arrival(), run.details().passenger_arrival_minutes),
    },
    FiledColumn {
        name: "onward_flight",
        ty: Text,
        comment: "Filed next flight of the same airplane, such as RB146.",
        compute: |_, run| Ok(text(run.details().onward_flight.as_deref())),
    },
    FiledColumn {
        name: "code_shares",
        ty: TextArray,
        comment: "Other flights under which the leg is sold (SSIM data element 010).",
        compute: |_, run| Ok(text_array(&run.details().code_shares)),
    },
];

pub(super) fn definitions() -> Vec<Column> {
    let filed =
        |it: &FiledColumn| Column { comment: it.comment, ..Column::nullable(it.name, it.ty) };
    std::iter::once(Column::required("leg_id", Uuid))
        .chain(FILED_COLUMNS.iter().map(filed))
        .collect()
}

/// Returns a leg's value in the column at a position of [`definitions`].
pub(super) fn value(column: usize, leg: &Leg, run: Option<&FiledRun>) -> Result<Datum> {
    match (column, run) {
        (0, _) => Ok(Datum::Uuid(leg.id.0)),
        (_, Some(run)) => (FILED_COLUMNS[column - 1].compute)(leg, run),
        (_, None) => Ok(Datum::Null),
    }
}

fn text(value: Option<&str>) -> Datum {
    value.map_or(Datum::Null, Datum::text)
}

fn text_array(values: &[String]) -> Datum {
    if values.is_empty() {
        return Datum::Null;
    }
    let elements = values.iter().map(Datum::text).collect();
    Datum::Array(ArrayValue::list(Text, elements).into())
}

fn shifted(time: UtcTime, minutes: Option<i16>) -> Result<Datum> {
    let Some(minutes) = minutes else { return Ok(Datum::Null) };
    let interval = Interval { months: 0, days: 0, microseconds: i64::from(minutes) * MINUTE };
    datetime::add(time.0, interval).map(Datum::TimestampTz)
}
