//! The `maintenance_periods` table: its columns, its storage layout, and the checks of its rows.

use rotabase_engine::schedule::{
    AggregateId, BlockTime, ChildRow, MaintenancePeriod, PeriodId, UtcTime, table_name,
};
use rotabase_projection::children::decode_period;
use rotabase_projection::count::Count;
use rotabase_projection::encoded::{PeriodKey, PeriodValue};
use rotabase_projection::key::{REGISTRATION_BYTES, table};
use rotabase_projection::rows;
use rotabase_values::Datum;
use rotabase_values::PgType::{Int8, Text, TimestampTz, Uuid};
use rotabase_values::error::Result;
use rotabase_values::functions::Arguments;

use super::children::{self, PART_OF_KEY, airport_of, to_owner};
use super::column::{Column, defaulted, names, nullable, place, required, shown, value_of};
use super::given::{GivenRow, NewId, RowValues};
use super::stored::range::KeyPart;
use super::stored::{Layout, Table, Versions};
use super::target::{TableDefinition, Target, WriteRules};
use crate::exec::AggregateKind::Airplane;
use crate::relation::{Index, RelationSchema};

/// The maximum length of a period's description, in bytes. An airplane's aggregate holds all of them in memory.
const DESCRIPTION_BYTES_MAX: usize = 10_000;

static COLUMNS: [Column<()>; 7] = [
    required("registration", Text, "Registration of the airplane.")
        .stored(|key, _, _| Ok(Datum::text(PeriodKey(key).registration()?.as_str()))),
    defaulted("id", Uuid, super::NEW_ID, "Id of the period.")
        .once(PART_OF_KEY)
        .stored(|key, _, _| Ok(Datum::Uuid(PeriodKey(key).id()?.0))),
    nullable("airport", Text, "Airport at which the airplane must be. Null means any.")
        .stored(|key, value, _| Ok(airport_of(&decode_period(key, value)?))),
    required("starts_at", TimestampTz, "Start of the period.")
        .stored(|_, value, _| Ok(Datum::TimestampTz(PeriodValue(value).start()?.0))),
    required("ends_at", TimestampTz, "End of the period.")
        .stored(|_, value, _| Ok(Datum::TimestampTz(PeriodValue(value).end()?.0))),
    nullable("description", Text, "Free text, such as the name of a check.").stored(
        |key, value, _| Ok(decode_period(key, value)?.description.map_or(Datum::Null, Datum::text)),
    ),
    defaulted("revision", Int8, "1", super::REVISION)
        .stored(|key, value, _| Ok(Datum::Int8(decode_period(key, value)?.revision))),
];

pub(super) static TABLE: TableDefinition = TableDefinition {
    oid: 16540,
    name: table_name::MAINTENANCE_PERIODS,
    columns: &const { names(&COLUMNS) },
    column: |place| &COLUMNS[place].definition,
    key_columns: 2,
    version_column: None,
    revision_column: Some(COLUMNS.len() - 1),
    aggregates: &[Airplane],
    lock_columns: &["registration", "id"],
    references: &[(Airplane, "registration")],
    synonyms: &["maintenance", "maintenance_period", "downtime"],
    hint_rank: Some(6),
    insert: |row, _, new_id| children::insert(read, row, new_id),
    update: |old, new| children::update(read, old, new),
    delete: |old, _| children::delete(Target::MaintenancePeriods, old),
    rules: WriteRules { checks_airports: true, ..WriteRules::PLAIN },
};

#[derive(Debug)]
pub(super) struct MaintenancePeriods;

impl Table for MaintenancePeriods {
    const COUNT: Count = Count::MaintenancePeriods;
    const CAN_BE_SHADOWED: bool = true;

    fn schema() -> RelationSchema {
        RelationSchema {
            indexes: vec![Index::primary(16541, "maintenance_periods_pkey", &[0, 1])],
            foreign_keys: to_owner(16542, "maintenance_periods_registration_fkey", "airplanes"),
            comment: "Times in which an airplane cannot fly, and the airport at which it must be then.",
            ..Target::MaintenancePeriods.schema(shown(&COLUMNS))
        }
    }

    const INDEXES: &'static [Layout] = &[Layout {
        table: table::PERIODS,
        parts: &[KeyPart::Code(REGISTRATION_BYTES), KeyPart::Uuid],
        rows: None,
    }];

    fn value(at: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> rows::Result<Datum> {
        value_of(&COLUMNS, at, key, value, versions)
    }
}

fn read(row: RowValues<'_>, new_id: NewId<'_>) -> Result<(AggregateId, ChildRow)> {
    let row = GivenRow { target: Target::MaintenancePeriods, row };
    let owner = AggregateId::Airplane(row.parse(0)?);

    let column = |name| place(&COLUMNS, name);
    let time = |name| row.required(column(name), Arguments::timestamp_tz).map(UtcTime);
    let (starts, ends) = (time("starts_at")?, time("ends_at")?);
    let time = BlockTime::new(starts, ends).ok_or_else(|| {
        row.check("time", "a maintenance period must end after it starts".to_owned())
            .with_detail(format!("The period starts at {starts} and ends at {ends}."))
    })?;
    let description = row.text(column("description"))?;
    if description.as_ref().is_some_and(|text| text.len() > DESCRIPTION_BYTES_MAX) {
        let message = format!("a description must not exceed {DESCRIPTION_BYTES_MAX} bytes");
        return Err(row.check("description", message));
    }

    let period = MaintenancePeriod {
        id: PeriodId(row.key(column("id"), new_id)?),
        airport: row.parse_optional(column("airport"))?,
        time,
        description,
        revision: row.int8(column("revision"), 1)?,
    };
    Ok((owner, ChildRow::Period(period)))
}
