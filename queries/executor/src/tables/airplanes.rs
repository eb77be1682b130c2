//! The `airplanes` table: its columns, its storage layout, and the commands that modify it.

use rotabase_engine::schedule::{AggregateId, Command, RotationId, table_name};
use rotabase_projection::count::Count;
use rotabase_projection::encoded::{AirplaneKey, RotationAirplaneKey};
use rotabase_projection::key::{REGISTRATION_BYTES, table};
use rotabase_projection::row::{Fields, airplane};
use rotabase_projection::{AirplaneRow, Snapshot, rows};
use rotabase_values::Datum;
use rotabase_values::PgType::{Int8, Interval, Text, Uuid};
use rotabase_values::error::Result;

use super::column::{
    Column, defaulted, interval, names, nullable, optional_text, place, required, shown, value_of,
};
use super::command::{CommandRequests, RowChange, one, request};
use super::given::{GivenRow, InsertRow, RowValues};
use super::stored::range::KeyPart;
use super::stored::{Layout, Table, Versions};
use super::target::{TableDefinition, Target, WriteRules};
use crate::exec::AggregateKind::{Airplane, Rotation};
use crate::relation::{ForeignKey, Index, RelationSchema};

/// An airplane as a SQL row specifies it, with at most one rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct GivenAirplane {
    row: AirplaneRow,
    rotation: Option<RotationId>,
}

/// Extracts a column's value from an airplane.
type Read = fn(&GivenAirplane) -> Datum;

static COLUMNS: [Column<Read>; 6] = [
    Column {
        definition: required("registration", Text, "Registration (tail number) of the airplane.")
            .once(super::IDENTITY),
        stored: |key, _, _| Ok(Datum::text(AirplaneKey(key).registration()?.as_str())),
        value: |airplane| Datum::text(airplane.row.registration.as_str()),
    },
    Column {
        definition: nullable("aircraft_type", Text, super::AIRCRAFT_TYPE),
        stored: |_, value, _| Ok(optional_text(Fields::at(value, airplane::TYPE).code_text(4)?)),
        value: |airplane| {
            airplane.row.aircraft_type.map_or(Datum::Null, |code| Datum::text(code.as_str()))
        },
    },
    Column {
        definition: defaulted(
            "minimum_ground_time",
            Interval,
            super::NO_TIME,
            "Minimum ground time of this airplane between two legs.",
        ),
        stored: |_, value, _| Ok(interval(Fields::at(value, airplane::MINIMUM).minimum()?)),
        value: |airplane| interval(airplane.row.minimum_ground_time),
    },
    Column {
        definition: nullable(
            "rotation_id",
            Uuid,
            "The airplane's current rotation, or else its next or last one. Null if it has none.",
        ),
        stored: |key, _, versions| {
            let rotation = versions.rotation_of(AirplaneKey(key).registration()?)?;
            Ok(rotation.map_or(Datum::Null, |rotation| Datum::Uuid(rotation.0)))
        },
        value: |airplane| airplane.rotation.map_or(Datum::Null, |rotation| Datum::Uuid(rotation.0)),
    },
    Column {
        definition: required("version", Int8, super::VERSION).maintained(),
        stored: |key, _, versions| {
            versions.of(AggregateId::Airplane(AirplaneKey(key).registration()?))
        },
        value: |_| Datum::Null,
    },
    Column {
        definition: defaulted("revision", Int8, "1", super::REVISION),
        stored: |_, value, _| Ok(Datum::Int8(Fields::at(value, airplane::REVISION).int8()?)),
        value: |airplane| Datum::Int8(airplane.row.revision),
    },
];

const REGISTRATION: usize = place(&COLUMNS, "registration");
pub(super) const AIRCRAFT_TYPE: usize = place(&COLUMNS, "aircraft_type");
pub(super) const MINIMUM_GROUND_TIME: usize = place(&COLUMNS, "minimum_ground_time");
pub(super) const ROTATION_ID: usize = place(&COLUMNS, "rotation_id");
pub(super) const REVISION: usize = place(&COLUMNS, "revision");
pub(super) const VERSION: usize = place(&COLUMNS, "version");

pub(super) static TABLE: TableDefinition = TableDefinition {
    oid: 16390,
    name: table_name::AIRPLANES,
    columns: &const { names(&COLUMNS) },
    column: |place| &COLUMNS[place].definition,
    key_columns: 1,
    version_column: Some(VERSION),
    revision_column: Some(REVISION),
    aggregates: &[Airplane],
    lock_columns: &["registration"],
    references: &[(Rotation, "rotation_id")],
    synonyms: &["airplane", "aeroplane", "plane", "aircraft", "airframe", "tail", "fleet"],
    hint_rank: Some(2),
    insert: |row, _, _| insert(row),
    update,
    delete: |old, _| {
        let airplane = read(RowValues::Complete(old))?.row;
        Ok(one(AggregateId::Airplane(airplane.registration), Command::RemoveAirplane))
    },
    rules: WriteRules {
        rotation_column: Some(ROTATION_ID),
        mirror: Some(Target::AirplaneRotations),
        keep_stored: keep_existing_assignment,
        ..WriteRules::PLAIN
    },
};

#[derive(Debug)]
pub(super) struct Airplanes;

impl Table for Airplanes {
    const COUNT: Count = Count::Airplanes;

    fn schema() -> RelationSchema {
        RelationSchema {
            indexes: vec![
                Index::primary(16391, "airplanes_pkey", &[REGISTRATION]),
                Index::plain(16392, "airplanes_rotation_id_idx", &[ROTATION_ID]),
            ],
            foreign_keys: vec![ForeignKey::to_rotation(
                16393,
                "airplanes_rotation_id_fkey",
                ROTATION_ID,
            )],
            comment: "Airplanes, with their minimum ground time and current rotation.",
            ..Target::Airplanes.schema(shown(&COLUMNS))
        }
    }

    const INDEXES: &'static [Layout] = &[
        Layout { table: table::AIRPLANES, parts: &[KeyPart::Code(REGISTRATION_BYTES)], rows: None },
        Layout {
            table: table::ROTATION_AIRPLANES,
            parts: &[KeyPart::Uuid, KeyPart::Code(REGISTRATION_BYTES)],
            // The index has an entry for each rotation assigned to an airplane. Return the airplane only for the
            // rotation that its `rotation_id` column currently shows.
            rows: Some(|versions, key, _, keys| {
                let entry = RotationAirplaneKey(key);
                if versions.rotation_of(entry.registration()?)? == Some(entry.rotation()?) {
                    keys.push(entry.airplane()?);
                }
                Ok(())
            }),
        },
    ];

    fn value(at: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> rows::Result<Datum> {
        value_of(&COLUMNS, at, key, value, versions)
    }
}

fn read(row: RowValues<'_>) -> Result<GivenAirplane> {
    let row = GivenRow { target: Target::Airplanes, row };
    let airplane = AirplaneRow {
        registration: row.parse(REGISTRATION)?,
        aircraft_type: row.parse_optional(AIRCRAFT_TYPE)?,
        minimum_ground_time: row.ground_time(MINIMUM_GROUND_TIME)?,
        revision: row.int8(REVISION, 1)?,
    };
    Ok(GivenAirplane { row: airplane, rotation: row.uuid(ROTATION_ID)?.map(RotationId) })
}

/// Combines an airplane's new row with the commands that produce it. The first command must target the airplane.
fn changed(airplane: &GivenAirplane, requests: CommandRequests) -> RowChange {
    let row = COLUMNS.iter().map(|column| (column.value)(airplane)).collect();
    RowChange { versioned_by: 0, requests, row }
}

fn insert(row: &InsertRow) -> Result<RowChange> {
    let airplane = read(RowValues::Inserted(row))?;
    let GivenAirplane { row, rotation } = airplane;
    let AirplaneRow { registration, aircraft_type, minimum_ground_time, revision } = row;
    let id = AggregateId::Airplane(registration);
    let mut requests = one(id, Command::RegisterAirplane { aircraft_type, minimum_ground_time });
    if let Some(rotation) = rotation {
        requests.push(request(AggregateId::Rotation(rotation), Command::RequireRotation));
        requests.push(request(id, Command::AssignRotation(rotation)));
    }
    let mut change = changed(&airplane, requests);
    // Assigning a rotation increments the airplane's revision, so set the initial revision explicitly afterwards.
    if revision != 1 || rotation.is_some() {
        change.requests.push(request(id, Command::Revise(revision)));
    }
    change.versioned_by = change.requests.len() - 1;
    Ok(change)
}

/// Reverts `rotation_id` if the airplane is already assigned that rotation, so that the update changes no assignment.
fn keep_existing_assignment(old: &[Datum], new: &mut [Datum], snapshot: &Snapshot) -> Result<()> {
    if let (Datum::Text(registration), Datum::Uuid(id)) = (&old[REGISTRATION], &new[ROTATION_ID])
        && let Ok(registration) = registration.parse()
        && snapshot.assigned_rotation(registration, RotationId(*id))?.is_some()
    {
        new[ROTATION_ID] = old[ROTATION_ID].clone();
    }
    Ok(())
}

fn update(old: &[Datum], new: &[Datum]) -> Result<RowChange> {
    let (before, airplane) = (read(RowValues::Complete(old))?, read(RowValues::Complete(new))?);
    let (was, rotation) = (before.row, airplane.rotation);
    let revision = was.revision.wrapping_add(i64::from(airplane != before));
    let AirplaneRow { registration, aircraft_type, minimum_ground_time, .. } = airplane.row;
    // Send only the fields that changed, because another session may be changing the others.
    let command = Command::ChangeAirplane {
        aircraft_type: (was.aircraft_type != aircraft_type).then_some(aircraft_type),
        minimum_ground_time: (was.minimum_ground_time != minimum_ground_time)
            .then_some(minimum_ground_time),
        rotation: (before.rotation != rotation).then_some(rotation),
    };
    let others = AirplaneRow { revision: was.revision, ..airplane.row };
    let is_only_revised = airplane != before && (others, rotation) == (was, before.rotation);
    let command = if is_only_revised { Command::Revise(revision) } else { command };
    let mut requests = one(AggregateId::Airplane(registration), command);
    if let Some(rotation) = rotation.filter(|_| before.rotation != rotation) {
        requests.push(request(AggregateId::Rotation(rotation), Command::RequireRotation));
    }
    let row = AirplaneRow { revision, ..airplane.row };
    Ok(changed(&GivenAirplane { row, rotation }, requests))
}
