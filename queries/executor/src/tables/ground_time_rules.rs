//! The `ground_time_rules` table: its columns, its storage layout, and the checks of its rows.

use rotabase_engine::schedule::{AggregateId, ChildRow, GroundTimeRule, table_name};
use rotabase_projection::children::decode_rule;
use rotabase_projection::count::Count;
use rotabase_projection::encoded::RuleKey;
use rotabase_projection::key::table;
use rotabase_projection::rows;
use rotabase_values::Datum;
use rotabase_values::PgType::{Int8, Interval, Text};
use rotabase_values::error::Result;

use super::children::{self, PART_OF_KEY, to_owner};
use super::column::{Column, defaulted, interval, names, place, required, shown, value_of};
use super::given::{GivenRow, NewId, RowValues};
use super::stored::range::KeyPart;
use super::stored::{Layout, Table, Versions};
use super::target::{TableDefinition, Target, WriteRules};
use crate::exec::AggregateKind::Airport;
use crate::relation::{Index, RelationSchema};

static COLUMNS: [Column<()>; 4] = [
    required("airport", Text, "Code of the airport.")
        .once(PART_OF_KEY)
        .stored(|key, _, _| Ok(Datum::text(RuleKey(key).airport()?.as_str()))),
    required("aircraft_type", Text, "Aircraft type of the arriving leg.")
        .once(PART_OF_KEY)
        .stored(|key, _, _| Ok(Datum::text(RuleKey(key).aircraft_type()?.as_str()))),
    required(
        "minimum_ground_time",
        Interval,
        "Minimum ground time after such a leg. It replaces the airport's minimum.",
    )
    .stored(|key, value, _| Ok(interval(decode_rule(key, value)?.minimum_ground_time))),
    defaulted("revision", Int8, "1", super::REVISION)
        .stored(|key, value, _| Ok(Datum::Int8(decode_rule(key, value)?.revision))),
];

pub(super) static TABLE: TableDefinition = TableDefinition {
    oid: 16550,
    name: table_name::GROUND_TIME_RULES,
    columns: &const { names(&COLUMNS) },
    column: |place| &COLUMNS[place].definition,
    key_columns: 2,
    version_column: None,
    revision_column: Some(COLUMNS.len() - 1),
    aggregates: &[Airport],
    lock_columns: &["airport", "aircraft_type"],
    references: &[(Airport, "airport")],
    synonyms: &[],
    hint_rank: None,
    insert: |row, _, new_id| children::insert(read, row, new_id),
    update: |old, new| children::update(read, old, new),
    delete: |old, _| children::delete(Target::GroundTimeRules, old),
    rules: WriteRules::PLAIN,
};

#[derive(Debug)]
pub(super) struct GroundTimeRules;

impl Table for GroundTimeRules {
    const COUNT: Count = Count::GroundTimeRules;
    const CAN_BE_SHADOWED: bool = true;

    fn schema() -> RelationSchema {
        RelationSchema {
            indexes: vec![Index::primary(16551, "ground_time_rules_pkey", &[0, 1])],
            foreign_keys: to_owner(16552, "ground_time_rules_airport_fkey", "airports"),
            comment: "Minimum ground times by airport and aircraft type.",
            ..Target::GroundTimeRules.schema(shown(&COLUMNS))
        }
    }

    const INDEXES: &'static [Layout] =
        &[Layout { table: table::RULES, parts: &[KeyPart::Code(3), KeyPart::Code(4)], rows: None }];

    fn value(at: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> rows::Result<Datum> {
        value_of(&COLUMNS, at, key, value, versions)
    }
}

fn read(row: RowValues<'_>, _: NewId<'_>) -> Result<(AggregateId, ChildRow)> {
    const MINIMUM: usize = place(&COLUMNS, "minimum_ground_time");
    let row = GivenRow { target: Target::GroundTimeRules, row };
    let (owner, aircraft_type) = (AggregateId::Airport(row.parse(0)?), row.parse(1)?);
    row.datum(MINIMUM).ok_or_else(|| row.missing(MINIMUM))?;
    let (minimum_ground_time, revision) = (row.ground_time(MINIMUM)?, row.int8(MINIMUM + 1, 1)?);
    Ok((owner, ChildRow::Rule(GroundTimeRule { aircraft_type, minimum_ground_time, revision })))
}
