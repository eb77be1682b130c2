//! The `airports` table: its columns, its storage layout, and the commands that modify it.

use rotabase_engine::schedule::{AggregateId, Command, TimeZoneName, table_name};
use rotabase_projection::count::Count;
use rotabase_projection::encoded::AirportKey;
use rotabase_projection::key::table;
use rotabase_projection::row::{Fields, airport};
use rotabase_projection::{AirportRow, rows};
use rotabase_values::Datum;
use rotabase_values::PgType::{Int8, Interval, Text};
use rotabase_values::datetime::zone;
use rotabase_values::error::{Result, error};

use super::column::{
    Column, defaulted, interval, names, nullable, optional_text, place, required, shown, value_of,
};
use super::command::{CommandRequests, RowChange, one, request};
use super::given::{GivenRow, InsertRow, RowValues};
use super::stored::range::KeyPart;
use super::stored::{Layout, Table, Versions};
use super::target::{TableDefinition, Target, WriteRules};
use crate::exec::AggregateKind::Airport;
use crate::relation::{Index, RelationSchema};

/// Extracts a column's value from an airport.
type Read = fn(&AirportRow) -> Datum;

static COLUMNS: [Column<Read>; 5] = [
    Column {
        definition: required("code", Text, "Three-letter IATA airport code.").once(super::IDENTITY),
        stored: |key, _, _| Ok(Datum::text(AirportKey(key).code()?.as_str())),
        value: |airport| Datum::text(airport.code.as_str()),
    },
    Column {
        definition: defaulted(
            "minimum_ground_time",
            Interval,
            super::NO_TIME,
            "Minimum ground time between two legs at this airport.",
        ),
        stored: |_, value, _| Ok(interval(Fields::at(value, airport::MINIMUM).minimum()?)),
        value: |airport| interval(airport.minimum_ground_time),
    },
    Column {
        definition: required("version", Int8, super::VERSION).maintained(),
        stored: |key, _, versions| versions.of(AggregateId::Airport(AirportKey(key).code()?)),
        value: |_| Datum::Null,
    },
    Column {
        definition: defaulted("revision", Int8, "1", super::REVISION),
        stored: |_, value, _| Ok(Datum::Int8(Fields::at(value, airport::REVISION).int8()?)),
        value: |airport| Datum::Int8(airport.revision),
    },
    Column {
        definition: nullable(
            "time_zone",
            Text,
            "IANA time zone name, used to derive the UTC offsets of legs.",
        ),
        stored: |_, value, _| {
            let name = Fields::at(value, airport::TIME_ZONE);
            Ok(optional_text(name.code_text_to_end()?))
        },
        value: |airport| airport.time_zone.map_or(Datum::Null, |name| Datum::text(name.as_str())),
    },
];

const CODE: usize = place(&COLUMNS, "code");
pub(super) const MINIMUM_GROUND_TIME: usize = place(&COLUMNS, "minimum_ground_time");
pub(super) const REVISION: usize = place(&COLUMNS, "revision");
pub(super) const TIME_ZONE: usize = place(&COLUMNS, "time_zone");
pub(super) const VERSION: usize = place(&COLUMNS, "version");

pub(super) static TABLE: TableDefinition = TableDefinition {
    oid: 16384,
    name: table_name::AIRPORTS,
    columns: &const { names(&COLUMNS) },
    column: |place| &COLUMNS[place].definition,
    key_columns: 1,
    version_column: Some(VERSION),
    revision_column: Some(REVISION),
    aggregates: &[Airport],
    lock_columns: &["code"],
    references: &[],
    synonyms: &["airport", "aerodrome", "station", "destination"],
    hint_rank: Some(3),
    insert: |row, _, _| insert(row),
    update,
    delete: |old, _| {
        let airport = read(RowValues::Complete(old))?;
        Ok(one(AggregateId::Airport(airport.code), Command::RemoveAirport))
    },
    rules: WriteRules { time_zone_column: Some(TIME_ZONE), ..WriteRules::PLAIN },
};

#[derive(Debug)]
pub(super) struct Airports;

impl Table for Airports {
    const COUNT: Count = Count::Airports;

    fn schema() -> RelationSchema {
        RelationSchema {
            indexes: vec![Index::primary(16385, "airports_pkey", &[CODE])],
            comment: "Airports, with their minimum ground time and time zone.",
            ..Target::Airports.schema(shown(&COLUMNS))
        }
    }

    const INDEXES: &'static [Layout] =
        &[Layout { table: table::AIRPORTS, parts: &[KeyPart::Code(3)], rows: None }];

    fn value(at: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> rows::Result<Datum> {
        value_of(&COLUMNS, at, key, value, versions)
    }
}

fn read(row: RowValues<'_>) -> Result<AirportRow> {
    let row = GivenRow { target: Target::Airports, row };
    Ok(AirportRow {
        code: row.parse(CODE)?,
        minimum_ground_time: row.ground_time(MINIMUM_GROUND_TIME)?,
        time_zone: time_zone(&row)?,
        revision: row.int8(REVISION, 1)?,
    })
}

/// Reads the `time_zone` column and normalises it to its spelling in the IANA database.
fn time_zone(row: &GivenRow<'_>) -> Result<Option<TimeZoneName>> {
    let Some(given) = row.text(TIME_ZONE)? else { return Ok(None) };
    let name = zone::database_name(given.trim()).and_then(|name| name.parse().ok());
    name.map(Some).ok_or_else(|| {
        error!(INVALID_PARAMETER_VALUE, "time zone \"{given}\" not recognized")
            .with_hint("The view pg_timezone_names lists the valid names.")
    })
}

fn shown_row(airport: &AirportRow) -> Vec<Datum> {
    COLUMNS.iter().map(|column| (column.value)(airport)).collect()
}

/// Combines an airport's new row with the command that produces it.
fn changed(airport: &AirportRow, command: Command) -> RowChange {
    RowChange {
        requests: one(AggregateId::Airport(airport.code), command),
        versioned_by: 0,
        row: shown_row(airport),
    }
}

fn insert(row: &InsertRow) -> Result<RowChange> {
    let airport = read(RowValues::Inserted(row))?;
    let mut change = changed(&airport, Command::RegisterAirport(airport.minimum_ground_time));
    let Some(time_zone) = airport.time_zone else {
        change.begin_with(airport.revision);
        return Ok(change);
    };
    let id = AggregateId::Airport(airport.code);
    // Setting the time zone increments the airport's revision, so set the initial revision explicitly afterwards.
    let rest = [Command::SetAirportTimeZone(Some(time_zone)), Command::Revise(airport.revision)];
    change.requests.extend(rest.map(|command| request(id, command)));
    change.versioned_by = change.requests.len() - 1;
    Ok(change)
}

fn update(old: &[Datum], new: &[Datum]) -> Result<RowChange> {
    let (before, airport) = (read(RowValues::Complete(old))?, read(RowValues::Complete(new))?);
    if airport == before {
        let command = Command::ChangeAirportMinimumGroundTime(before.minimum_ground_time);
        return Ok(changed(&before, command));
    }
    let revision = before.revision.wrapping_add(1);
    let minimum = (airport.minimum_ground_time != before.minimum_ground_time)
        .then_some(Command::ChangeAirportMinimumGroundTime(airport.minimum_ground_time));
    let time_zone = (airport.time_zone != before.time_zone)
        .then_some(Command::SetAirportTimeZone(airport.time_zone));
    // An UPDATE that changes the row must increment the revision exactly once, but each field's command increments it.
    // Set the revision explicitly if both the minimum ground time and the time zone change, or if only `revision` does.
    let revise = (minimum.is_some() == time_zone.is_some()).then_some(Command::Revise(revision));
    let id = AggregateId::Airport(airport.code);
    let commands = minimum.into_iter().chain(time_zone).chain(revise);
    let requests: CommandRequests = commands.map(|command| request(id, command)).collect();
    let row = shown_row(&AirportRow { revision, ..airport });
    Ok(RowChange { versioned_by: requests.len() - 1, requests, row })
}
