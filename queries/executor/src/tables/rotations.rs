//! The `rotations` table: its columns, its storage layout, and the commands that modify it.

use rotabase_engine::schedule::{AggregateId, Command, RotationId, UtcTime, table_name};
use rotabase_projection::count::Count;
use rotabase_projection::encoded::{RotationKey, RotationNameKey};
use rotabase_projection::key::{Key, table};
use rotabase_projection::row::{Fields, corrupted, rotation, rotation_name};
use rotabase_projection::{RotationRow, Snapshot, rows};
use rotabase_values::Datum;
use rotabase_values::PgType::{Int8, Text, TimestampTz, Uuid};
use rotabase_values::error::Result;

use super::column::{Column, defaulted, names, nullable, place, required, shown, value_of};
use super::command::{CommandRequests, RowChange, one, request};
use super::given::{GivenRow, InsertRow, NewId, RowValues};
use super::legs::move_leg;
use super::stored::range::KeyPart;
use super::stored::{Layout, Table, Versions};
use super::target::{TableDefinition, Target, WriteRules};
use crate::exec::AggregateKind::Rotation;
use crate::exec::Part;
use crate::relation::{Index, RelationSchema};

/// Extracts a column's value from a rotation.
type Read = fn(&RotationRow) -> Datum;

static COLUMNS: [Column<Read>; 7] = [
    Column {
        definition: defaulted("id", Uuid, super::NEW_ID, "").once(super::IDENTITY),
        stored: |key, _, _| Ok(Datum::Uuid(RotationKey(key).id()?.0)),
        value: |rotation| Datum::Uuid(rotation.id.0),
    },
    Column {
        definition: nullable("name", Text, "Name of the rotation. It need not be unique."),
        stored: |_, value, _| {
            let name = rotation_name(Fields::at(value, rotation::NAME))?;
            Ok(name.map_or(Datum::Null, Datum::text))
        },
        value: |rotation| rotation.name.as_deref().map_or(Datum::Null, Datum::text),
    },
    Column {
        definition: defaulted(
            "legs",
            Int8,
            "0",
            "Number of legs in the rotation. Maintained automatically.",
        )
        .maintained(),
        stored: |_, value, _| legs(Fields::at(value, rotation::LEGS).uint8()?),
        value: |rotation| legs(rotation.legs).unwrap_or(Datum::Null),
    },
    Column {
        definition: nullable(
            "first_departure",
            TimestampTz,
            "Departure time of the first leg. Maintained automatically.",
        )
        .maintained(),
        stored: |_, value, _| stored_time(value, rotation::FIRST_DEPARTURE),
        value: |rotation| time(rotation.first_departure),
    },
    Column {
        definition: nullable(
            "last_arrival",
            TimestampTz,
            "Arrival time of the last leg. Maintained automatically.",
        )
        .maintained(),
        stored: |_, value, _| stored_time(value, rotation::LAST_ARRIVAL),
        value: |rotation| time(rotation.last_arrival),
    },
    Column {
        definition: required("version", Int8, super::VERSION).maintained(),
        stored: |key, _, versions| versions.of(AggregateId::Rotation(RotationKey(key).id()?)),
        value: |_| Datum::Null,
    },
    Column {
        definition: defaulted("revision", Int8, "1", super::REVISION),
        stored: |_, value, _| Ok(Datum::Int8(Fields::at(value, rotation::REVISION).int8()?)),
        value: |rotation| Datum::Int8(rotation.revision),
    },
];

const ID: usize = place(&COLUMNS, "id");
pub(crate) const NAME: usize = place(&COLUMNS, "name");
pub(super) const REVISION: usize = place(&COLUMNS, "revision");
pub(super) const VERSION: usize = place(&COLUMNS, "version");

fn legs(count: u64) -> rows::Result<Datum> {
    Ok(Datum::Int8(i64::try_from(count).map_err(|_| corrupted("too many legs"))?))
}

pub(super) fn time(time: Option<UtcTime>) -> Datum {
    time.map_or(Datum::Null, |time| Datum::TimestampTz(time.0))
}

fn stored_time(value: &[u8], place: usize) -> rows::Result<Datum> {
    Ok(time(Fields::at(value, place).optional(8, Fields::int8)?.map(UtcTime)))
}

pub(super) static TABLE: TableDefinition = TableDefinition {
    oid: 16400,
    name: table_name::ROTATIONS,
    columns: &const { names(&COLUMNS) },
    column: |place| &COLUMNS[place].definition,
    key_columns: 1,
    version_column: Some(VERSION),
    revision_column: Some(REVISION),
    aggregates: &[Rotation],
    lock_columns: &["id"],
    references: &[],
    synonyms: &["rotation", "routing", "pairing", "line", "chain"],
    hint_rank: Some(4),
    insert: |row, _, new_id| insert(row, new_id),
    update,
    delete,
    rules: WriteRules {
        delete_detaches_rows: true,
        locate: |id, _| Ok(Some((AggregateId::Rotation(RotationId(id)), Part::Itself))),
        ..WriteRules::PLAIN
    },
};

#[derive(Debug)]
pub(super) struct Rotations;

impl Table for Rotations {
    const COUNT: Count = Count::Rotations;

    fn schema() -> RelationSchema {
        RelationSchema {
            indexes: vec![
                Index::primary(16401, "rotations_pkey", &[ID]),
                Index::plain(16402, "rotations_name_idx", &[NAME]),
            ],
            comment: "Rotations: sequences of legs for one airplane to fly.",
            ..Target::Rotations.schema(shown(&COLUMNS))
        }
    }

    const INDEXES: &'static [Layout] = &[
        Layout { table: table::ROTATIONS, parts: &[KeyPart::Uuid], rows: None },
        Layout {
            table: table::ROTATION_NAMES,
            parts: &[KeyPart::Text, KeyPart::Uuid],
            rows: Some(|_, key, _, keys| {
                keys.push(Key::table(table::ROTATIONS).uuid(RotationNameKey(key).rotation()?.0));
                Ok(())
            }),
        },
    ];

    fn value(at: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> rows::Result<Datum> {
        value_of(&COLUMNS, at, key, value, versions)
    }
}

fn given_row(row: RowValues<'_>) -> GivenRow<'_> {
    GivenRow { target: Target::Rotations, row }
}

fn insert(row: &InsertRow, new_id: NewId<'_>) -> Result<RowChange> {
    let row = given_row(RowValues::Inserted(row));
    let rotation = RotationRow {
        id: RotationId(row.key(ID, new_id)?),
        name: row.text(NAME)?,
        revision: row.int8(REVISION, 1)?,
        legs: 0,
        first_departure: None,
        last_arrival: None,
    };
    let shown = COLUMNS.iter().map(|column| (column.value)(&rotation)).collect();
    let command = Command::CreateRotation(rotation.name);
    let requests = one(AggregateId::Rotation(rotation.id), command);
    let mut change = RowChange { requests, versioned_by: 0, row: shown };
    change.begin_with(rotation.revision);
    Ok(change)
}

fn update(old: &[Datum], new: &[Datum]) -> Result<RowChange> {
    let (before, row) = (given_row(RowValues::Complete(old)), given_row(RowValues::Complete(new)));
    let (name, revision) = (row.text(NAME)?, before.int8(REVISION, 1)?);
    let is_renamed = name != before.text(NAME)?;
    let is_changed = is_renamed || row.int8(REVISION, 1)? != revision;
    let revision = revision.wrapping_add(i64::from(is_changed));
    let is_only_revised = is_changed && !is_renamed;
    let command =
        if is_only_revised { Command::Revise(revision) } else { Command::RenameRotation(name) };
    let requests = one(AggregateId::Rotation(RotationId(row.required_uuid(ID)?)), command);
    let mut shown = new.to_vec();
    shown[REVISION] = Datum::Int8(revision);
    Ok(RowChange { requests, versioned_by: 0, row: shown })
}

/// Returns the commands that delete a rotation, after making its legs open and unassigning it from its airplanes.
fn delete(old: &[Datum], snapshot: &Snapshot) -> Result<CommandRequests> {
    let rotation = RotationId(given_row(RowValues::Complete(old)).required_uuid(ID)?);
    let legs = snapshot.legs_of_rotation(rotation)?;
    let moved = legs.iter().flat_map(|it| move_leg(&it.leg, Some(rotation), &it.leg, None));
    let unassigned = snapshot.airplanes_of_rotation(rotation)?.into_iter().map(|airplane| {
        let command = Command::UnassignRotation(Some(rotation));
        request(AggregateId::Airplane(airplane.registration), command)
    });
    let removed = request(AggregateId::Rotation(rotation), Command::RemoveRotation);
    Ok(moved.chain(unassigned).chain([removed]).collect())
}
