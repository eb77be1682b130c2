//! The description of each writable table. Hints, locks, foreign key errors and COPY derive from it.

use rotabase_engine::schedule::{AggregateId, ChildKey, table_name};
use rotabase_values::Datum;

use super::column::{Definition, Written, names};
use super::{airplane_rotations, airplanes, airports, children, legs, rotations};
use crate::exec::AggregateKind::{self, Airplane, Airport, Flight, Rotation};
use crate::relation::{Column, PUBLIC, RelationSchema};

/// A writable table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Target {
    /// `airports`.
    Airports,
    /// `airplanes`.
    Airplanes,
    /// `airplane_rotations`.
    AirplaneRotations,
    /// `rotations`.
    Rotations,
    /// `legs`.
    Legs,
    /// `maintenance_periods`.
    MaintenancePeriods,
    /// `ground_time_rules`.
    GroundTimeRules,
}

/// The properties of a writable table.
#[derive(Debug)]
pub struct TableDefinition {
    oid: u32,
    name: &'static str,
    columns: &'static [&'static str],
    column: fn(usize) -> &'static Definition,
    key_columns: usize,
    version_column: Option<usize>,
    revision_column: Option<usize>,
    /// The kinds of aggregates that the rows derive from.
    pub aggregates: &'static [AggregateKind],
    /// The columns that identify a row and its lock.
    pub lock_columns: &'static [&'static str],
    /// The foreign keys, each as the kind of the referenced aggregate and the referencing column.
    pub references: &'static [(AggregateKind, &'static str)],
    /// The words that planners use for a row. The hint for an unknown relation maps them to this table.
    pub synonyms: &'static [&'static str],
    /// The table's position in the hint that lists the main relations, if it is one of them.
    pub hint_rank: Option<u8>,
}

static AIRPORTS: TableDefinition = TableDefinition {
    oid: 16384,
    name: table_name::AIRPORTS,
    columns: &const { names(&airports::COLUMNS) },
    column: |place| &airports::COLUMNS[place].definition,
    key_columns: 1,
    version_column: Some(airports::VERSION),
    revision_column: Some(airports::REVISION),
    aggregates: &[Airport],
    lock_columns: &["code"],
    references: &[],
    synonyms: &["airport", "aerodrome", "station", "destination"],
    hint_rank: Some(3),
};

static AIRPLANES: TableDefinition = TableDefinition {
    oid: 16390,
    name: table_name::AIRPLANES,
    columns: &const { names(&airplanes::COLUMNS) },
    column: |place| &airplanes::COLUMNS[place].definition,
    key_columns: 1,
    version_column: Some(airplanes::VERSION),
    revision_column: Some(airplanes::COLUMNS.len() - 1),
    aggregates: &[Airplane],
    lock_columns: &["registration"],
    references: &[(Rotation, "rotation_id")],
    synonyms: &["airplane", "aeroplane", "plane", "aircraft", "airframe", "tail", "fleet"],
    hint_rank: Some(2),
};

static AIRPLANE_ROTATIONS: TableDefinition = TableDefinition {
    oid: 16394,
    name: table_name::AIRPLANE_ROTATIONS,
    columns: &const { names(&airplane_rotations::COLUMNS) },
    column: |place| &airplane_rotations::COLUMNS[place].definition,
    key_columns: 2,
    version_column: None,
    revision_column: None,
    aggregates: &[Airplane, Rotation],
    lock_columns: &["registration", "rotation_id"],
    references: &[(Airplane, "registration"), (Rotation, "rotation_id")],
    synonyms: &["assignment", "airplane_rotation", "line_of_flying"],
    hint_rank: Some(5),
};

static ROTATIONS: TableDefinition = TableDefinition {
    oid: 16400,
    name: table_name::ROTATIONS,
    columns: &const { names(&rotations::COLUMNS) },
    column: |place| &rotations::COLUMNS[place].definition,
    key_columns: 1,
    version_column: Some(rotations::VERSION),
    revision_column: Some(rotations::COLUMNS.len() - 1),
    aggregates: &[Rotation],
    lock_columns: &["id"],
    references: &[],
    synonyms: &["rotation", "routing", "pairing", "line", "chain"],
    hint_rank: Some(4),
};

static LEGS: TableDefinition = TableDefinition {
    oid: 16410,
    name: table_name::LEGS,
    columns: &const { names(&legs::COLUMNS) },
    column: |place| &legs::COLUMNS[place].definition,
    key_columns: 1,
    version_column: Some(legs::VERSION),
    revision_column: Some(legs::REVISION),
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
};

static MAINTENANCE_PERIODS: TableDefinition = TableDefinition {
    oid: 16540,
    name: table_name::MAINTENANCE_PERIODS,
    columns: &const { names(&children::PERIOD_COLUMNS) },
    column: |place| &children::PERIOD_COLUMNS[place].definition,
    key_columns: 2,
    version_column: None,
    revision_column: Some(children::PERIOD_COLUMNS.len() - 1),
    aggregates: &[Airplane],
    lock_columns: &["registration", "id"],
    references: &[(Airplane, "registration")],
    synonyms: &["maintenance", "maintenance_period", "downtime"],
    hint_rank: Some(6),
};

static GROUND_TIME_RULES: TableDefinition = TableDefinition {
    oid: 16550,
    name: table_name::GROUND_TIME_RULES,
    columns: &const { names(&children::RULE_COLUMNS) },
    column: |place| &children::RULE_COLUMNS[place].definition,
    key_columns: 2,
    version_column: None,
    revision_column: Some(children::RULE_COLUMNS.len() - 1),
    aggregates: &[Airport],
    lock_columns: &["airport", "aircraft_type"],
    references: &[(Airport, "airport")],
    synonyms: &[],
    hint_rank: None,
};

impl Target {
    /// All writable tables.
    pub const ALL: [Self; 7] = [
        Self::Airports,
        Self::Airplanes,
        Self::AirplaneRotations,
        Self::Rotations,
        Self::Legs,
        Self::MaintenancePeriods,
        Self::GroundTimeRules,
    ];

    /// Returns the table of the schedule that a relation is, if any. A temporary table can have the same name.
    pub fn of_relation(schema: &RelationSchema) -> Option<Self> {
        Self::of_table(&schema.name).filter(|_| schema.schema == PUBLIC)
    }

    /// Returns the writable table with this name, if any.
    pub fn of_table(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|target| target.table() == name)
    }

    /// Returns the table of a child row.
    pub fn of_child(key: ChildKey) -> Self {
        match key {
            ChildKey::Period(_) => Self::MaintenancePeriods,
            ChildKey::Rule(_) => Self::GroundTimeRules,
        }
    }

    /// Returns the description of the table.
    pub fn definition(self) -> &'static TableDefinition {
        match self {
            Self::Airports => &AIRPORTS,
            Self::Airplanes => &AIRPLANES,
            Self::AirplaneRotations => &AIRPLANE_ROTATIONS,
            Self::Rotations => &ROTATIONS,
            Self::Legs => &LEGS,
            Self::MaintenancePeriods => &MAINTENANCE_PERIODS,
            Self::GroundTimeRules => &GROUND_TIME_RULES,
        }
    }

    /// Lists the names of tables in a sentence, as in `airports, rotations and legs`.
    pub fn list(tables: impl IntoIterator<Item = Self>) -> String {
        let mut names: Vec<&str> = tables.into_iter().map(Self::table).collect();
        let last = names.pop().unwrap_or_default();
        if names.is_empty() { last.to_owned() } else { format!("{} and {last}", names.join(", ")) }
    }

    /// Returns the aggregate of a stored row, if its first column names an airplane or an airport.
    pub fn owner(self, row: &[Datum]) -> Option<AggregateId> {
        let Some(Datum::Text(code)) = row.first() else { return None };
        match self.definition().aggregates[0] {
            Airport => code.parse().ok().map(AggregateId::Airport),
            Airplane => code.parse().ok().map(AggregateId::Airplane),
            _ => None,
        }
    }

    /// Returns the table's schema without its indexes and constraints.
    pub(super) fn schema(self, columns: Vec<Column>) -> RelationSchema {
        RelationSchema::table(self.definition().oid, self.table(), columns)
    }

    /// The table's name.
    pub fn table(self) -> &'static str {
        self.definition().name
    }

    /// The names of the table's columns, in order.
    pub fn columns(self) -> &'static [&'static str] {
        self.definition().columns
    }

    pub(crate) fn column(self, place: usize) -> &'static Definition {
        (self.definition().column)(place)
    }

    /// Returns the position of the `version` column, if the table has one.
    pub fn version_column(self) -> Option<usize> {
        self.definition().version_column
    }

    /// Returns the position of the `revision` column, if the table has one.
    pub fn revision_column(self) -> Option<usize> {
        self.definition().revision_column
    }

    /// Returns the number of leading columns that form the primary key.
    pub fn key_columns(self) -> usize {
        self.definition().key_columns
    }

    /// Returns whether an INSERT may specify `value` for a maintained column: null, or the column's initial value (1
    /// for `version`, otherwise 0). ORMs write every column, and send one of these for the columns that the database
    /// maintains.
    pub fn begins_with(self, column: usize, value: &Datum) -> bool {
        let first = i64::from(Some(column) == self.version_column());
        match value {
            Datum::Null => true,
            Datum::Int8(value) => *value == first,
            _ => false,
        }
    }

    /// Whether a column can be given a value by INSERT.
    pub fn insertable(self, column: usize) -> bool {
        self.column(column).written != Written::Never
    }
}
