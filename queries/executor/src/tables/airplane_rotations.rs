//! The `airplane_rotations` table, which assigns rotations to airplanes: its columns, its storage layout, and the
//! commands that modify it.

use rotabase_engine::schedule::{AggregateId, Command, Registration, RotationId, table_name};
use rotabase_projection::assignment::AssignedRotation;
use rotabase_projection::count::Count;
use rotabase_projection::encoded::{AssignmentKey, RotationAirplaneKey};
use rotabase_projection::key::{REGISTRATION_BYTES, table};
use rotabase_projection::{Snapshot, rows};
use rotabase_values::Datum;
use rotabase_values::PgType::{Text, TimestampTz, Uuid};
use rotabase_values::error::Result;

use super::column::{Column, names, nullable, place, required, shown, value_of};
use super::command::{CommandRequests, RowChange, one, request};
use super::given::{GivenRow, InsertRow, RowValues};
use super::rotations::time;
use super::stored::range::KeyPart;
use super::stored::{Layout, Table, Versions};
use super::target::{KeyCheck, TableDefinition, Target, WriteRules};
use crate::exec::AggregateKind::{Airplane, Rotation};
use crate::relation::{ForeignKey, Index, RelationSchema};

static COLUMNS: [Column<()>; 5] = [
    required("registration", Text, "Registration of the airplane.")
        .stored(|key, _, _| Ok(Datum::text(AssignmentKey(key).registration()?.as_str()))),
    required("rotation_id", Uuid, "Id of the rotation.")
        .once(super::IDENTITY)
        .stored(|key, _, _| Ok(Datum::Uuid(AssignmentKey(key).rotation()?.0))),
    nullable("rotation", Text, "Name of the rotation. An INSERT can specify it instead of the id.")
        .once("the name of the rotation")
        .stored(|key, _, versions| versions.name_of(AssignmentKey(key).rotation()?)),
    nullable(
        "first_departure",
        TimestampTz,
        "Departure time of the rotation's first leg. Maintained automatically.",
    )
    .maintained()
    .stored(|key, value, _| {
        let ends = AssignedRotation::decode(key, value)?.ends;
        Ok(time(ends.map(|ends| ends.first.departure)))
    }),
    nullable(
        "last_arrival",
        TimestampTz,
        "Arrival time of the rotation's last leg. Maintained automatically.",
    )
    .maintained()
    .stored(|key, value, _| {
        let ends = AssignedRotation::decode(key, value)?.ends;
        Ok(time(ends.map(|ends| ends.last.arrival)))
    }),
];

/// The position of the `registration` column.
pub const REGISTRATION: usize = place(&COLUMNS, "registration");
/// The position of the `rotation_id` column.
pub const ROTATION_ID: usize = place(&COLUMNS, "rotation_id");
/// The position of the `rotation` column, which holds the rotation's name.
pub const ROTATION: usize = place(&COLUMNS, "rotation");
const FIRST_DEPARTURE: usize = place(&COLUMNS, "first_departure");
const LAST_ARRIVAL: usize = place(&COLUMNS, "last_arrival");

pub(super) static TABLE: TableDefinition = TableDefinition {
    oid: 16394,
    name: table_name::AIRPLANE_ROTATIONS,
    columns: &const { names(&COLUMNS) },
    column: |place| &COLUMNS[place].definition,
    key_columns: 2,
    version_column: None,
    revision_column: None,
    aggregates: &[Airplane, Rotation],
    lock_columns: &["registration", "rotation_id"],
    references: &[(Airplane, "registration"), (Rotation, "rotation_id")],
    synonyms: &["assignment", "airplane_rotation", "line_of_flying"],
    hint_rank: Some(5),
    insert: |row, _, _| insert(row),
    update,
    delete: |old, _| {
        let (registration, rotation) = read_key(RowValues::Complete(old))?;
        Ok(one(AggregateId::Airplane(registration), Command::UnassignRotation(Some(rotation))))
    },
    rules: WriteRules {
        key_check: KeyCheck::Snapshot,
        mirror: Some(Target::Airplanes),
        reason_for_full_node: |_, is_returned| {
            let reason =
                "The name and the times of an assigned rotation are stored in \"rotations\".";
            (ROTATION..COLUMNS.len()).any(is_returned).then_some(reason)
        },
        ..WriteRules::PLAIN
    },
};

#[derive(Debug)]
pub(super) struct AirplaneRotations;

impl Table for AirplaneRotations {
    const COUNT: Count = Count::AirplaneRotations;

    fn schema() -> RelationSchema {
        RelationSchema {
            indexes: vec![
                Index::primary(16395, "airplane_rotations_pkey", &[REGISTRATION, ROTATION_ID]),
                Index::plain(16396, "airplane_rotations_rotation_id_idx", &[ROTATION_ID]),
            ],
            foreign_keys: vec![
                ForeignKey {
                    name: "airplane_rotations_registration_fkey",
                    oid: 16397,
                    columns: vec![REGISTRATION],
                    table: "airplanes",
                    referenced: vec![0],
                    cascades: true,
                },
                ForeignKey {
                    cascades: true,
                    ..ForeignKey::to_rotation(
                        16398,
                        "airplane_rotations_rotation_id_fkey",
                        ROTATION_ID,
                    )
                },
            ],
            comment: "Assignments of rotations to airplanes. An airplane flies its rotations in sequence.",
            read_as: Some("legs"),
            ..Target::AirplaneRotations.schema(shown(&COLUMNS))
        }
    }

    const INDEXES: &'static [Layout] = &[
        Layout {
            table: table::ASSIGNMENTS,
            parts: &[KeyPart::Code(REGISTRATION_BYTES), KeyPart::Uuid],
            rows: None,
        },
        Layout {
            table: table::ROTATION_AIRPLANES,
            parts: &[KeyPart::Uuid, KeyPart::Code(REGISTRATION_BYTES)],
            rows: Some(|_, key, _, keys| {
                keys.push(RotationAirplaneKey(key).assignment()?);
                Ok(())
            }),
        },
    ];

    fn value(at: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> rows::Result<Datum> {
        value_of(&COLUMNS, at, key, value, versions)
    }
}

fn given_row(row: RowValues<'_>) -> GivenRow<'_> {
    GivenRow { target: Target::AirplaneRotations, row }
}

/// Returns a row's primary key: the airplane's registration and the rotation's id.
pub fn key_of(row: &InsertRow) -> Result<(Registration, RotationId)> {
    read_key(RowValues::Inserted(row))
}

fn read_key(row: RowValues<'_>) -> Result<(Registration, RotationId)> {
    let row = given_row(row);
    Ok((row.parse(REGISTRATION)?, RotationId(row.required_uuid(ROTATION_ID)?)))
}

/// Fills in the name and times of a new row from its rotation, and normalises its registration. Does nothing if the key
/// is invalid or the rotation does not exist.
pub fn complete(row: &mut InsertRow, snapshot: &Snapshot) -> Result<()> {
    let Ok((registration, rotation)) = key_of(row) else { return Ok(()) };
    let Some(rotation) = snapshot.rotation(rotation)? else { return Ok(()) };
    row[REGISTRATION] = Some(Datum::text(registration.as_str()));
    row[ROTATION] = Some(rotation.name.map_or(Datum::Null, Datum::text));
    row[FIRST_DEPARTURE] = Some(time(rotation.first_departure));
    row[LAST_ARRIVAL] = Some(time(rotation.last_arrival));
    Ok(())
}

fn insert(row: &InsertRow) -> Result<RowChange> {
    let (registration, rotation) = key_of(row)?;
    let mut requests: CommandRequests =
        one(AggregateId::Airplane(registration), Command::AddRotation(rotation));
    requests.push(request(AggregateId::Rotation(rotation), Command::RequireRotation));
    let row = row.iter().map(|value| value.clone().unwrap_or(Datum::Null)).collect();
    Ok(RowChange { requests, versioned_by: 0, row })
}

/// Moves a rotation to another airplane. An unchanged row has one command without an event, so that its leader checks the
/// row's lock and the airplane's version.
fn update(old: &[Datum], new: &[Datum]) -> Result<RowChange> {
    let (from, rotation) = read_key(RowValues::Complete(old))?;
    let (to, _) = read_key(RowValues::Complete(new))?;

    let requests = if to == from {
        one(AggregateId::Airplane(to), Command::AddRotation(rotation))
    } else {
        CommandRequests::from_iter([
            request(AggregateId::Airplane(from), Command::UnassignRotation(Some(rotation))),
            request(AggregateId::Airplane(to), Command::AddRotation(rotation)),
            request(AggregateId::Rotation(rotation), Command::RequireRotation),
        ])
    };

    let mut row = old.to_vec();
    row[REGISTRATION] = Datum::text(to.as_str());
    Ok(RowChange { requests, versioned_by: 0, row })
}
