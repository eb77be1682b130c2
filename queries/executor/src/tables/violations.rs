//! The relations `continuity_violations`, `ground_time_violations` and `designator_violations`, each of which exposes
//! the stored rows of one kind of violation.

use rotabase_projection::count::Count;
use rotabase_projection::encoded::{DesignatorKey, TurnKey, TurnValue};
use rotabase_projection::key::table;
use rotabase_projection::rows::Result;
use rotabase_values::Datum;
use rotabase_values::PgType::{Date, Int4, Interval, Text, Uuid};

use super::column::interval;
use super::stored::range::KeyPart;
use super::stored::{Layout, Table, Versions, difference, no_column};
use crate::relation::{Column, Index, RelationSchema};

#[derive(Debug)]
pub(super) struct ContinuityViolations;
#[derive(Debug)]
pub(super) struct GroundTimeViolations;
#[derive(Debug)]
pub(super) struct DesignatorViolations;

impl Table for ContinuityViolations {
    const COUNT: Count = Count::ContinuityViolations;

    fn schema() -> RelationSchema {
        let columns = vec![
            Column::required("rotation_id", Uuid),
            Column::required("leg_id", Uuid),
            Column::required("next_leg_id", Uuid),
            Column::required("arrival_airport", Text),
            Column::required("next_departure_airport", Text),
            Column::nullable("registration", Text),
        ];
        RelationSchema {
            indexes: vec![Index::plain(16431, "continuity_violations_rotation_id_idx", &[0])],
            comment: "Legs whose arrival airport differs from the departure airport of the next leg of their rotation or \
             airplane.",
            read_as: Some("legs"),
            ..RelationSchema::view(16430, "continuity_violations", columns)
        }
    }

    const INDEXES: &'static [Layout] =
        &[Layout { table: table::CONTINUITY, parts: &[KeyPart::Uuid], rows: None }];

    fn value(column: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> Result<Datum> {
        let key = TurnKey(key);
        let value = TurnValue(value);
        Ok(match column {
            0 => Datum::Uuid(key.rotation()?.0),
            1 => Datum::Uuid(key.leg()?.0),
            2 => Datum::Uuid(value.next_leg()?.0),
            3 => Datum::text(value.airport()?.as_str()),
            4 => Datum::text(value.next_departure_airport()?.as_str()),
            5 => match key.registration()? {
                Some(of_step) => Datum::text(of_step.as_str()),
                None => versions.airplane_of(key.rotation()?)?,
            },
            _ => return Err(no_column(column)),
        })
    }
}

impl Table for GroundTimeViolations {
    const COUNT: Count = Count::GroundTimeViolations;

    fn schema() -> RelationSchema {
        let columns = vec![
            Column::required("rotation_id", Uuid),
            Column::nullable("registration", Text),
            Column::required("leg_id", Uuid),
            Column::required("next_leg_id", Uuid),
            Column::required("airport", Text),
            Column::required("ground_time", Interval),
            Column::required("required", Interval),
            Column::required("required_by", Text),
        ];
        RelationSchema {
            indexes: vec![Index::plain(16441, "ground_time_violations_rotation_id_idx", &[0])],
            comment: "Legs followed by a ground time below the minimum of the airplane or the airport.",
            read_as: Some("legs"),
            ..RelationSchema::view(16440, "ground_time_violations", columns)
        }
    }

    const INDEXES: &'static [Layout] =
        &[Layout { table: table::GROUND_TIME, parts: &[KeyPart::Uuid], rows: None }];

    fn value(column: usize, key: &[u8], value: &[u8], _: &mut Versions) -> Result<Datum> {
        let key = TurnKey(key);
        let value = TurnValue(value);
        Ok(match column {
            0 => Datum::Uuid(key.rotation()?.0),
            1 => key.registration()?.map_or(Datum::Null, |it| Datum::text(it.as_str())),
            2 => Datum::Uuid(key.leg()?.0),
            3 => Datum::Uuid(value.next_leg()?.0),
            4 => Datum::text(value.airport()?.as_str()),
            5 => Datum::Interval(difference(value.short_turn()?.ground_time_microseconds)),
            6 => interval(value.short_turn()?.required),
            7 => Datum::text(value.short_turn()?.required_by.name()),
            _ => return Err(no_column(column)),
        })
    }
}

impl Table for DesignatorViolations {
    const COUNT: Count = Count::DesignatorViolations;

    fn schema() -> RelationSchema {
        let columns = vec![
            Column::required("carrier", Text),
            Column::required("flight_number", Int4),
            Column::required("suffix", Text),
            Column::required("departure_airport", Text),
            Column::required("day_of_origin", Date),
            Column::required("leg_id", Uuid),
        ];
        RelationSchema {
            indexes: vec![Index::plain(
                16451,
                "designator_violations_carrier_flight_number_suffix_departur_idx",
                &[0, 1, 2, 3, 4, 5],
            )],
            comment: "Legs that share their flight designator with another leg.",
            read_as: Some("legs"),
            ..RelationSchema::view(16450, "designator_violations", columns)
        }
    }

    const INDEXES: &'static [Layout] = &[Layout {
        table: table::DESIGNATOR,
        parts: &[
            KeyPart::Code(3),
            KeyPart::Int4,
            KeyPart::Code(1),
            KeyPart::Code(3),
            KeyPart::Int4,
            KeyPart::Uuid,
        ],
        rows: None,
    }];

    fn value(column: usize, key: &[u8], _: &[u8], _: &mut Versions) -> Result<Datum> {
        let key = DesignatorKey(key);
        Ok(match column {
            0 => Datum::text(key.flight()?.carrier.as_str()),
            1 => Datum::Int4(key.flight()?.number.get().into()),
            2 => Datum::text(key.suffix()?),
            3 => Datum::text(key.departure_airport()?.as_str()),
            4 => Datum::Date(key.day_of_origin()?.0),
            5 => Datum::Uuid(key.violating_leg()?.0),
            _ => return Err(no_column(column)),
        })
    }
}
