//! The `legs` table: its columns, its storage layout, and the commands that modify it.

pub(super) mod commands;
pub(super) mod local_time;

use std::ops::ControlFlow;

pub use commands::{
    add_leg, change_leg, check_new_carrier, leg_row, move_leg, read_leg, remove_leg,
};
use rotabase_engine::schedule::{Leg, LegId, RotationId, table_name};
use rotabase_projection::column::ColumnKind;
use rotabase_projection::count::Count;
use rotabase_projection::encoded::{DepartureKey, DesignatorKey, LegKey, RotationLegKey};
use rotabase_projection::key::{Key, table};
use rotabase_projection::row::{Fields, Sharing, leg};
use rotabase_projection::rows::{self, Direction, Range, ReadRows};
use rotabase_values::Datum;
use rotabase_values::PgType::{Bool, Date, Int4, Int8, Text, TimestampTz, Uuid};

use super::column::{
    Column, defaulted, kinds, names, nullable, optional_text, place, required, shown, value_of,
};
use super::stored::range::KeyPart;
use super::stored::{Layout, Table, Versions};
use super::target::{KeyCheck, TableDefinition, Target, WriteRules};
use crate::exec::AggregateKind::{Flight, Rotation};
use crate::exec::Part;
use crate::relation::{ForeignKey, Index, RelationSchema};

/// Extracts a column's value from a leg and its rotation, which is `None` for an open leg.
pub(super) type LegValue = fn(&Leg, Option<RotationId>) -> Datum;

/// The default of the two UTC offset columns. It evaluates to 0, which applies at an airport without a time zone. It is
/// an expression, because ORMs such as Prisma send a constant default themselves, which would override the time zone.
/// It must also be valid in a dump for PostgreSQL.
const UTC_OFFSET_DEFAULT: &str = "COALESCE(NULL::integer, 0)";

pub(super) static COLUMNS: [Column<LegValue>; 20] = [
    Column {
        definition: defaulted("id", Uuid, super::NEW_ID, "").once(super::IDENTITY),
        stored: |key, _, _| Ok(Datum::Uuid(LegKey(key).id()?.0)),
        value: |leg, _| Datum::Uuid(leg.id.0),
    },
    Column {
        definition: nullable(
            "rotation_id",
            Uuid,
            "Rotation that the leg belongs to. Null for an open leg.",
        ),
        stored: |_, value, _| {
            let rotation = Fields::at(value, leg::OWNER).owner()?.rotation();
            Ok(rotation.map_or(Datum::Null, |rotation| Datum::Uuid(rotation.0)))
        },
        value: |_, rotation| rotation.map_or(Datum::Null, |rotation| Datum::Uuid(rotation.0)),
    },
    Column {
        definition: required("carrier", Text, "IATA code of the airline."),
        stored: |_, value, _| code(value, leg::CARRIER, 3),
        value: |leg, _| Datum::text(leg.carrier().as_str()),
    },
    Column {
        definition: required("flight_number", Int4, "Flight number, from 1 to 9999."),
        stored: |_, value, _| int4(value, leg::FLIGHT_NUMBER),
        value: |leg, _| Datum::Int4(i32::from(leg.flight_number().get())),
    },
    Column {
        definition: defaulted(
            "suffix",
            Text,
            "''::text",
            "Operational suffix; empty if there is none.",
        ),
        stored: |_, value, _| code(value, leg::SUFFIX, 1),
        value: |leg, _| Datum::text(leg.suffix().to_string()),
    },
    Column {
        definition: required(
            "day_of_origin",
            Date,
            "Local date on which the first leg of the flight departs.",
        ),
        stored: |_, value, _| Ok(Datum::Date(Fields::at(value, leg::DAY_OF_ORIGIN).int4()?)),
        value: |leg, _| Datum::Date(leg.designator.day_of_origin.0),
    },
    Column {
        definition: required(
            "departure_airport",
            Text,
            "IATA code of the departure airport. Part of the flight designator.",
        ),
        stored: |_, value, _| code(value, leg::DEPARTURE_AIRPORT, 3),
        value: |leg, _| Datum::text(leg.designator.departure_airport.as_str()),
    },
    Column {
        definition: required("arrival_airport", Text, "IATA code of the arrival airport."),
        stored: |_, value, _| code(value, leg::ARRIVAL_AIRPORT, 3),
        value: |leg, _| Datum::text(leg.arrival_airport.as_str()),
    },
    Column {
        definition: required("departure_time", TimestampTz, ""),
        stored: |_, value, _| Ok(Datum::TimestampTz(Fields::at(value, leg::DEPARTURE).int8()?)),
        value: |leg, _| Datum::TimestampTz(leg.block.departure().0),
    },
    Column {
        definition: required("arrival_time", TimestampTz, ""),
        stored: |_, value, _| Ok(Datum::TimestampTz(Fields::at(value, leg::ARRIVAL).int8()?)),
        value: |leg, _| Datum::TimestampTz(leg.block.arrival().0),
    },
    Column {
        definition: defaulted(
            "departure_utc_offset",
            Int4,
            UTC_OFFSET_DEFAULT,
            "Minutes that local time is ahead of UTC at departure.",
        ),
        stored: |_, value, _| int4(value, leg::DEPARTURE_OFFSET),
        value: |leg, _| Datum::Int4(leg.departure_utc_offset_minutes),
    },
    Column {
        definition: defaulted(
            "arrival_utc_offset",
            Int4,
            UTC_OFFSET_DEFAULT,
            "Minutes that local time is ahead of UTC at arrival.",
        ),
        stored: |_, value, _| int4(value, leg::ARRIVAL_OFFSET),
        value: |leg, _| Datum::Int4(leg.arrival_utc_offset_minutes),
    },
    Column {
        definition: defaulted(
            "leg_sequence",
            Int4,
            "1",
            "Position of the leg in its flight, starting at 1.",
        ),
        stored: |_, value, _| int4(value, leg::SEQUENCE),
        value: |leg, _| Datum::Int4(leg.leg_sequence),
    },
    Column {
        definition: defaulted(
            "itinerary_variation",
            Int4,
            "1",
            "SSIM itinerary variation, starting at 1.",
        ),
        stored: |_, value, _| int4(value, leg::VARIATION),
        value: |leg, _| Datum::Int4(leg.itinerary_variation),
    },
    Column {
        definition: defaulted("service_type", Text, "'J'::text", "IATA service type."),
        stored: |_, value, _| code(value, leg::SERVICE_TYPE, 1),
        value: |leg, _| Datum::text(leg.service_type.as_str()),
    },
    Column {
        definition: nullable("aircraft_type", Text, super::AIRCRAFT_TYPE),
        stored: |_, value, _| {
            Ok(optional_text(Fields::at(value, leg::AIRCRAFT_TYPE).code_text(4)?))
        },
        value: |leg, _| leg.aircraft_type.map_or(Datum::Null, |code| Datum::text(code.as_str())),
    },
    Column {
        definition: required(
            "version",
            Int8,
            "Version of the leg's rotation or, for an open leg, of its flight.",
        )
        .maintained(),
        stored: |_, value, versions| {
            versions.of(Fields::at(value, leg::OWNER).owner()?.aggregate())
        },
        value: |_, _| Datum::Null,
    },
    Column {
        definition: nullable(
            "operating_carrier",
            Text,
            "Airline that operates the leg, if it differs from the carrier. \
             Such a leg needs no rotation.",
        ),
        stored: |_, value, _| {
            Ok(optional_text(Fields::at(value, leg::OPERATING_CARRIER).code_text(3)?))
        },
        value: |leg, _| {
            leg.operating_carrier.map_or(Datum::Null, |code| Datum::text(code.as_str()))
        },
    },
    Column {
        definition: defaulted("revision", Int8, "1", super::REVISION),
        stored: |_, value, _| Ok(Datum::Int8(Fields::at(value, leg::REVISION).int8()?)),
        value: |leg, _| Datum::Int8(leg.revision),
    },
    Column {
        definition: defaulted(
            "is_pinned",
            Bool,
            "false",
            "Whether planning procedures must leave the leg on its airplane.",
        ),
        stored: |_, value, _| Ok(Datum::Bool(Fields::at(value, leg::IS_PINNED).byte()? != 0)),
        value: |leg, _| Datum::Bool(leg.is_pinned),
    },
];

/// The position of the `id` column.
pub const ID: usize = place(&COLUMNS, "id");
pub(super) const ROTATION_ID: usize = place(&COLUMNS, "rotation_id");
/// The position of the `carrier` column.
pub const CARRIER: usize = place(&COLUMNS, "carrier");
/// The position of `flight_number`.
pub const FLIGHT_NUMBER: usize = place(&COLUMNS, "flight_number");
/// The position of `suffix`.
pub const SUFFIX: usize = place(&COLUMNS, "suffix");
const DAY_OF_ORIGIN: usize = place(&COLUMNS, "day_of_origin");
pub(super) const DEPARTURE_AIRPORT: usize = place(&COLUMNS, "departure_airport");
pub(super) const ARRIVAL_AIRPORT: usize = place(&COLUMNS, "arrival_airport");
pub(super) const DEPARTURE_TIME: usize = place(&COLUMNS, "departure_time");
pub(super) const ARRIVAL_TIME: usize = place(&COLUMNS, "arrival_time");
pub(super) const DEPARTURE_UTC_OFFSET: usize = place(&COLUMNS, "departure_utc_offset");
pub(super) const ARRIVAL_UTC_OFFSET: usize = place(&COLUMNS, "arrival_utc_offset");
const LEG_SEQUENCE: usize = place(&COLUMNS, "leg_sequence");
const ITINERARY_VARIATION: usize = place(&COLUMNS, "itinerary_variation");
const SERVICE_TYPE: usize = place(&COLUMNS, "service_type");
const AIRCRAFT_TYPE: usize = place(&COLUMNS, "aircraft_type");
/// The position of the `version` column.
pub const VERSION: usize = place(&COLUMNS, "version");
/// The position of the `operating_carrier` column.
pub const OPERATING_CARRIER: usize = place(&COLUMNS, "operating_carrier");

pub(super) const REVISION: usize = place(&COLUMNS, "revision");
/// The position of the `is_pinned` column.
pub const IS_PINNED: usize = place(&COLUMNS, "is_pinned");

fn code(value: &[u8], place: usize, width: usize) -> rows::Result<Datum> {
    Ok(Datum::text(Fields::at(value, place).code_text(width)?))
}

fn int4(value: &[u8], place: usize) -> rows::Result<Datum> {
    Ok(Datum::Int4(Fields::at(value, place).int4()?))
}

pub(super) static TABLE: TableDefinition = TableDefinition {
    oid: 16410,
    name: table_name::LEGS,
    columns: &const { names(&COLUMNS) },
    column: |place| &COLUMNS[place].definition,
    key_columns: 1,
    version_column: Some(VERSION),
    revision_column: Some(REVISION),
    aggregates: &[Rotation, Flight],
    lock_columns: &["id", "rotation_id", "carrier", "flight_number", "suffix"],
    references: &[(Rotation, "rotation_id")],
    synonyms: &[
        "leg",
        "flight",
        "flight_leg",
        "sector",
        "segment",
        "departure",
        "arrival",
        "route",
        "schedule",
        "timetable",
    ],
    hint_rank: Some(1),
    insert: commands::insert,
    update: commands::update,
    delete: |old, _| commands::delete(old),
    rules: WriteRules {
        key_check: KeyCheck::KeyLocks,
        commands_carry_row: true,
        rotation_column: Some(ROTATION_ID),
        zoned_columns: &[DEPARTURE_UTC_OFFSET, ARRIVAL_UTC_OFFSET],
        fill_zoned: local_time::fill_in_offsets,
        update_zoned: local_time::follow_clocks,
        arrange: Some(super::order::arrange),
        clear_on_truncate: Some(commands::clear_filings),
        reason_for_full_node: |columns, _| {
            columns.contains(&ID).then_some(
                "Leg ids from a client must be checked against all legs. \
                 Omit \"id\", and read it with RETURNING.",
            )
        },
        locate: |id, snapshot| {
            Ok(snapshot.leg(LegId(id))?.map(|it| (it.owner.aggregate(), Part::Leg(it.leg.id))))
        },
        ..WriteRules::PLAIN
    },
};

#[derive(Debug)]
pub(super) struct Legs;

impl Table for Legs {
    const COUNT: Count = Count::Legs;

    const COLUMNS: &'static [ColumnKind] = &kinds(&COLUMNS);

    /// The version is not cached, because it changes with the other legs of the aggregate.
    const VERSION: Option<usize> = Some(VERSION);

    /// The legs of a rotation cannot overlap, and each has a positive block time.
    const UNIQUE: Option<&'static [usize]> = Some(&[ROTATION_ID, DEPARTURE_TIME]);

    fn schema() -> RelationSchema {
        const FLIGHT_DESIGNATOR: [usize; 5] =
            [CARRIER, FLIGHT_NUMBER, SUFFIX, DEPARTURE_AIRPORT, DAY_OF_ORIGIN];
        RelationSchema {
            indexes: vec![
                Index::primary(16411, "legs_pkey", &[ID]),
                Index::plain(
                    16412,
                    "legs_rotation_id_departure_time_idx",
                    &[ROTATION_ID, DEPARTURE_TIME],
                ),
                Index::plain(
                    16413,
                    "legs_carrier_flight_number_suffix_departure_airport_day_of__idx",
                    &FLIGHT_DESIGNATOR,
                )
                .sharing_first(),
                Index::plain(
                    16414,
                    "legs_departure_airport_departure_time_idx",
                    &[DEPARTURE_AIRPORT, DEPARTURE_TIME],
                )
                .sharing_first(),
            ],
            foreign_keys: vec![ForeignKey::to_rotation(
                16415,
                "legs_rotation_id_fkey",
                ROTATION_ID,
            )],
            comment: "Legs: dated movements from one airport to another. A leg without a rotation is open. \
                The legs of one rotation must not overlap in time.",
            ..Target::Legs.schema(shown(&COLUMNS))
        }
    }

    const INDEXES: &'static [Layout] = {
        use KeyPart::{Code, Int4, Time, Uuid};
        &[
            Layout { table: table::LEGS, parts: &[Uuid], rows: None },
            Layout {
                table: table::ROTATION_LEGS,
                parts: &[Uuid, Time, Uuid],
                rows: Some(|_, key, _, keys| {
                    keys.push(Key::leg(RotationLegKey(key).leg()?));
                    Ok(())
                }),
            },
            Layout {
                table: table::DESIGNATORS,
                parts: &[Code(3), Int4, Code(1), Code(3), Int4],
                rows: Some(legs_of_designator),
            },
            Layout {
                table: table::DEPARTURES,
                parts: &[Code(3), Time, Uuid],
                rows: Some(|_, key, _, keys| {
                    keys.push(Key::leg(DepartureKey(key).leg()?));
                    Ok(())
                }),
            },
        ]
    };

    fn value(at: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> rows::Result<Datum> {
        value_of(&COLUMNS, at, key, value, versions)
    }
}

/// Resolves an entry of the designator index to all legs that share the designator.
fn legs_of_designator(
    versions: &mut Versions,
    key: &[u8],
    value: &[u8],
    keys: &mut Vec<Key>,
) -> rows::Result<()> {
    match Sharing::decode(value)? {
        Sharing::One(leg) => keys.push(Key::leg(leg)),
        Sharing::Many(_) => {
            let members = Range::prefix(DesignatorKey(key).violations()?);
            versions.snapshot.visit(&members, Direction::Forward, &mut |member, _| {
                keys.push(Key::leg(DesignatorKey(member).violating_leg()?));
                Ok(ControlFlow::Continue(()))
            })?;
        }
    }
    Ok(())
}
