//! The relations `continuity_violations`, `ground_time_violations` and `designator_violations`, each of which exposes
//! the stored rows of one kind of violation.

use std::sync::Arc;

use rotabase_engine::schedule::RotationId;
use rotabase_projection::count::Count;
use rotabase_projection::key::{REGISTRATION_BYTES, table};
use rotabase_projection::row::Fields;
use rotabase_projection::rows::Result;
use rotabase_values::Datum;
use rotabase_values::PgType::{Date, Int4, Interval, Text, Uuid};

use super::column::{interval, optional_text};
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

    fn schema() -> Arc<RelationSchema> {
        Arc::new(RelationSchema {
            indexes: vec![Index::plain(16431, "continuity_violations_rotation_id_idx", &[0])],
            comment: "Legs whose arrival airport differs from the departure airport of the next leg of their rotation or \
             airplane.",
            read_as: Some("legs"),
            ..RelationSchema::view(
                16430,
                "continuity_violations",
                vec![
                    Column::required("rotation_id", Uuid),
                    Column::required("leg_id", Uuid),
                    Column::required("next_leg_id", Uuid),
                    Column::required("arrival_airport", Text),
                    Column::required("next_departure_airport", Text),
                    Column::nullable("registration", Text),
                ],
            )
        })
    }

    fn indexes() -> &'static [Layout] {
        &[Layout { table: table::CONTINUITY, parts: &[KeyPart::Uuid], rows: None }]
    }

    fn value(column: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> Result<Datum> {
        Ok(match column {
            0 => Datum::Uuid(Fields(&key[1..]).uuid()?),
            1 => Datum::Uuid(Fields::at(key, 25).uuid()?),
            2 => Datum::Uuid(Fields(value).uuid()?),
            3 => Datum::text(Fields::at(value, 16).code_text(3)?),
            4 => Datum::text(Fields::at(value, 19).code_text(3)?),
            5 => match optional_text(Fields::at(key, 41).code_text(REGISTRATION_BYTES)?) {
                Datum::Null => versions.airplane_of(RotationId(Fields(&key[1..]).uuid()?))?,
                of_step => of_step,
            },
            _ => return Err(no_column(column)),
        })
    }
}

impl Table for GroundTimeViolations {
    const COUNT: Count = Count::GroundTimeViolations;

    fn schema() -> Arc<RelationSchema> {
        Arc::new(RelationSchema {
            indexes: vec![Index::plain(16441, "ground_time_violations_rotation_id_idx", &[0])],
            comment: "Legs followed by a ground time below the minimum of the airplane or the airport.",
            read_as: Some("legs"),
            ..RelationSchema::view(
                16440,
                "ground_time_violations",
                vec![
                    Column::required("rotation_id", Uuid),
                    Column::nullable("registration", Text),
                    Column::required("leg_id", Uuid),
                    Column::required("next_leg_id", Uuid),
                    Column::required("airport", Text),
                    Column::required("ground_time", Interval),
                    Column::required("required", Interval),
                    Column::required("required_by", Text),
                ],
            )
        })
    }

    fn indexes() -> &'static [Layout] {
        &[Layout { table: table::GROUND_TIME, parts: &[KeyPart::Uuid], rows: None }]
    }

    fn value(column: usize, key: &[u8], value: &[u8], _: &mut Versions) -> Result<Datum> {
        Ok(match column {
            0 => Datum::Uuid(Fields(&key[1..]).uuid()?),
            1 => optional_text(Fields::at(key, 41).code_text(REGISTRATION_BYTES)?),
            2 => Datum::Uuid(Fields::at(key, 25).uuid()?),
            3 => Datum::Uuid(Fields(value).uuid()?),
            4 => Datum::text(Fields::at(value, 16).code_text(3)?),
            5 => Datum::Interval(difference(Fields::at(value, 19).int8()?)),
            6 => interval(Fields::at(value, 27).minimum()?),
            7 => match Fields::at(value, 43).byte()? {
                1 => Datum::text("airport"),
                2 => Datum::text("airplane"),
                _ => Datum::text("aircraft_type"),
            },
            _ => return Err(no_column(column)),
        })
    }
}

impl Table for DesignatorViolations {
    const COUNT: Count = Count::DesignatorViolations;

    fn schema() -> Arc<RelationSchema> {
        Arc::new(RelationSchema {
            indexes: vec![Index::plain(
                16451,
                "designator_violations_carrier_flight_number_suffix_departur_idx",
                &[0, 1, 2, 3, 4, 5],
            )],
            comment: "Legs that share their flight designator with another leg.",
            read_as: Some("legs"),
            ..RelationSchema::view(
                16450,
                "designator_violations",
                vec![
                    Column::required("carrier", Text),
                    Column::required("flight_number", Int4),
                    Column::required("suffix", Text),
                    Column::required("departure_airport", Text),
                    Column::required("day_of_origin", Date),
                    Column::required("leg_id", Uuid),
                ],
            )
        })
    }

    fn indexes() -> &'static [Layout] {
        const PARTS: &[KeyPart] = &[
            KeyPart::Code(3),
            KeyPart::Int4,
            KeyPart::Code(1),
            KeyPart::Code(3),
            KeyPart::Int4,
            KeyPart::Uuid,
        ];
        &[Layout { table: table::DESIGNATOR, parts: PARTS, rows: None }]
    }

    fn value(column: usize, key: &[u8], _: &[u8], _: &mut Versions) -> Result<Datum> {
        Ok(match column {
            0 => Datum::text(Fields::at(key, 1).code_text(3)?),
            1 => Datum::Int4(Fields::at(key, 4).int4()?),
            2 => Datum::text(Fields::at(key, 8).code_text(1)?),
            3 => Datum::text(Fields::at(key, 9).code_text(3)?),
            4 => Datum::Date(Fields::at(key, 12).int4()?),
            5 => Datum::Uuid(Fields::at(key, 16).uuid()?),
            _ => return Err(no_column(column)),
        })
    }
}
