//! The tables `maintenance_periods` and `ground_time_rules`, whose rows belong to an airplane or an airport: their
//! columns, their storage layout, and the commands that modify them.

use std::sync::Arc;

use rotabase_engine::schedule::{
    AggregateId, BlockTime, ChildKey, ChildRow, Command, GroundTimeRule, MaintenancePeriod,
    PeriodId, UtcTime,
};
use rotabase_projection::children::{decode_period, decode_rule};
use rotabase_projection::count::Count;
use rotabase_projection::encoded::{PeriodKey, PeriodValue, RuleKey};
use rotabase_projection::key::{REGISTRATION_BYTES, table};
use rotabase_projection::rows;
use rotabase_values::Datum;
use rotabase_values::PgType::{Int8, Interval, Text, TimestampTz, Uuid};
use rotabase_values::error::{Result, SqlError};

use super::column::{Column, defaulted, interval, nullable, place, required, shown, value_of};
use super::command::{RowChange, Target, one, request};
use super::given::{GivenRow, InsertRow, NewId, RowValues};
use super::stored::range::KeyPart;
use super::stored::{Layout, Table, Versions};
use crate::relation::{ForeignKey, Index, RelationSchema};

/// The maximum length of a period's description, in bytes. An airplane's aggregate holds all of them in memory.
const DESCRIPTION_BYTES_MAX: usize = 10_000;

pub(super) static PERIOD_COLUMNS: [Column<()>; 7] = [
    Column {
        definition: required("registration", Text, "Registration of the airplane."),
        stored: |key, _, _| Ok(Datum::text(PeriodKey(key).registration()?.as_str())),
        value: (),
    },
    Column {
        definition: defaulted("id", Uuid, super::NEW_ID, "Id of the period.").once(PART_OF_KEY),
        stored: |key, _, _| Ok(Datum::Uuid(PeriodKey(key).id()?.0)),
        value: (),
    },
    Column {
        definition: nullable(
            "airport",
            Text,
            "Airport at which the airplane must be. Null means any.",
        ),
        stored: |key, value, _| Ok(airport_of(&decode_period(key, value)?)),
        value: (),
    },
    Column {
        definition: required("starts_at", TimestampTz, "Start of the period."),
        stored: |_, value, _| Ok(Datum::TimestampTz(PeriodValue(value).start()?.0)),
        value: (),
    },
    Column {
        definition: required("ends_at", TimestampTz, "End of the period."),
        stored: |_, value, _| Ok(Datum::TimestampTz(PeriodValue(value).end()?.0)),
        value: (),
    },
    Column {
        definition: nullable("description", Text, "Free text, such as the name of a check."),
        stored: |key, value, _| {
            Ok(decode_period(key, value)?.description.map_or(Datum::Null, Datum::text))
        },
        value: (),
    },
    Column {
        definition: defaulted("revision", Int8, "1", super::REVISION),
        stored: |key, value, _| Ok(Datum::Int8(decode_period(key, value)?.revision)),
        value: (),
    },
];

pub(super) static RULE_COLUMNS: [Column<()>; 4] = [
    Column {
        definition: required("airport", Text, "Code of the airport.").once(PART_OF_KEY),
        stored: |key, _, _| Ok(Datum::text(RuleKey(key).airport()?.as_str())),
        value: (),
    },
    Column {
        definition: required("aircraft_type", Text, "Aircraft type of the arriving leg.")
            .once(PART_OF_KEY),
        stored: |key, _, _| Ok(Datum::text(RuleKey(key).aircraft_type()?.as_str())),
        value: (),
    },
    Column {
        definition: required(
            "minimum_ground_time",
            Interval,
            "Minimum ground time after such a leg. It replaces the airport's minimum.",
        ),
        stored: |key, value, _| Ok(interval(decode_rule(key, value)?.minimum_ground_time)),
        value: (),
    },
    Column {
        definition: defaulted("revision", Int8, "1", super::REVISION),
        stored: |key, value, _| Ok(Datum::Int8(decode_rule(key, value)?.revision)),
        value: (),
    },
];

const PART_OF_KEY: &str = "part of the row's primary key";

fn airport_of(period: &MaintenancePeriod) -> Datum {
    period.airport.map_or(Datum::Null, |airport| Datum::text(airport.as_str()))
}

/// Returns the foreign key from the first column to the table of the owners.
fn to_owner(oid: u32, name: &'static str, table: &'static str) -> Vec<ForeignKey> {
    vec![ForeignKey { name, oid, columns: vec![0], table, referenced: vec![0], cascades: true }]
}

#[derive(Debug)]
pub(super) struct MaintenancePeriods;

impl Table for MaintenancePeriods {
    const COUNT: Count = Count::MaintenancePeriods;
    const CAN_BE_SHADOWED: bool = true;

    fn schema() -> Arc<RelationSchema> {
        Arc::new(RelationSchema {
            indexes: vec![Index::primary(16541, "maintenance_periods_pkey", &[0, 1])],
            foreign_keys: to_owner(16542, "maintenance_periods_registration_fkey", "airplanes"),
            comment: "Times in which an airplane cannot fly, and the airport at which it must be then.",
            ..Target::MaintenancePeriods.schema(shown(&PERIOD_COLUMNS))
        })
    }

    fn indexes() -> &'static [Layout] {
        const PARTS: &[KeyPart] = &[KeyPart::Code(REGISTRATION_BYTES), KeyPart::Uuid];
        &[Layout { table: table::PERIODS, parts: PARTS, rows: None }]
    }

    fn value(
        column: usize,
        key: &[u8],
        value: &[u8],
        versions: &mut Versions,
    ) -> rows::Result<Datum> {
        value_of(&PERIOD_COLUMNS, column, key, value, versions)
    }
}

#[derive(Debug)]
pub(super) struct GroundTimeRules;

impl Table for GroundTimeRules {
    const COUNT: Count = Count::GroundTimeRules;
    const CAN_BE_SHADOWED: bool = true;

    fn schema() -> Arc<RelationSchema> {
        Arc::new(RelationSchema {
            indexes: vec![Index::primary(16551, "ground_time_rules_pkey", &[0, 1])],
            foreign_keys: to_owner(16552, "ground_time_rules_airport_fkey", "airports"),
            comment: "Minimum ground times by airport and aircraft type.",
            ..Target::GroundTimeRules.schema(shown(&RULE_COLUMNS))
        })
    }

    fn indexes() -> &'static [Layout] {
        &[Layout { table: table::RULES, parts: &[KeyPart::Code(3), KeyPart::Code(4)], rows: None }]
    }

    fn value(
        column: usize,
        key: &[u8],
        value: &[u8],
        versions: &mut Versions,
    ) -> rows::Result<Datum> {
        value_of(&RULE_COLUMNS, column, key, value, versions)
    }
}

/// Returns the owner and the key of a stored row of one of the two tables, given its leading values.
pub fn child_key(target: Target, row: &[Datum]) -> Option<(AggregateId, ChildKey)> {
    match (target, row) {
        (Target::MaintenancePeriods, [Datum::Text(owner), Datum::Uuid(id), ..]) => {
            Some((AggregateId::Airplane(owner.parse().ok()?), ChildKey::Period(PeriodId(*id))))
        }
        (Target::GroundTimeRules, [Datum::Text(owner), Datum::Text(ty), ..]) => {
            Some((AggregateId::Airport(owner.parse().ok()?), ChildKey::Rule(ty.parse().ok()?)))
        }
        _ => None,
    }
}

fn read(target: Target, row: RowValues<'_>, new_id: NewId<'_>) -> Result<(AggregateId, ChildRow)> {
    const MINIMUM: usize = place(&RULE_COLUMNS, "minimum_ground_time");
    if target == Target::MaintenancePeriods {
        let row = GivenRow { target, row };
        let owner = AggregateId::Airplane(row.parse(0)?);
        return Ok((owner, ChildRow::Period(read_period(&row, new_id)?)));
    }
    let row = GivenRow { target, row };
    let (owner, aircraft_type) = (AggregateId::Airport(row.parse(0)?), row.parse(1)?);
    row.datum(MINIMUM).ok_or_else(|| row.missing(MINIMUM))?;
    let (minimum_ground_time, revision) = (row.ground_time(MINIMUM)?, row.int8(MINIMUM + 1, 1)?);
    Ok((owner, ChildRow::Rule(GroundTimeRule { aircraft_type, minimum_ground_time, revision })))
}

fn read_period(row: &GivenRow<'_>, new_id: NewId<'_>) -> Result<MaintenancePeriod> {
    let column = |name| place(&PERIOD_COLUMNS, name);
    let time = |name| {
        row.required(column(name), |datum| match datum {
            Datum::TimestampTz(time) => Some(UtcTime(*time)),
            _ => None,
        })
    };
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
    Ok(MaintenancePeriod {
        id: PeriodId(row.key(column("id"), new_id)?),
        airport: row.parse_optional(column("airport"))?,
        time,
        description,
        revision: row.int8(column("revision"), 1)?,
    })
}

/// Combines a command with the row that it produces.
fn change(owner: AggregateId, row: &ChildRow, command: Command) -> RowChange {
    let mut values = vec![Datum::text(owner.to_string())];
    match row {
        ChildRow::Period(period) => values.extend([
            Datum::Uuid(period.id.0),
            airport_of(period),
            Datum::TimestampTz(period.time.departure().0),
            Datum::TimestampTz(period.time.arrival().0),
            period.description.as_ref().map_or(Datum::Null, Datum::text),
        ]),
        ChildRow::Rule(rule) => {
            values.extend([
                Datum::text(rule.aircraft_type.as_str()),
                interval(rule.minimum_ground_time),
            ]);
        }
    }
    values.push(Datum::Int8(row.revision()));
    RowChange { requests: one(owner, command), versioned_by: 0, row: values }
}

pub(super) fn insert(target: Target, row: &InsertRow, new_id: NewId<'_>) -> Result<RowChange> {
    let (owner, row) = read(target, RowValues::Inserted(row), new_id)?;
    Ok(change(owner, &row, Command::AddChild(Box::new(row.clone()))))
}

pub(super) fn update(target: Target, old: &[Datum], new: &[Datum]) -> Result<RowChange> {
    let (former_owner, before) = read(target, RowValues::Complete(old), &mut uuid::Uuid::nil)?;
    let (owner, row) = read(target, RowValues::Complete(new), &mut uuid::Uuid::nil)?;
    let moves = owner != former_owner;
    let revision = before.revision().wrapping_add((moves || row != before).into());
    let row = row.with_revision(revision);
    if !moves {
        return Ok(change(owner, &row, Command::ChangeChild(Box::new(row.clone()))));
    }

    let mut moved = change(owner, &row, Command::AddChild(Box::new(row.clone())));
    moved.requests.insert(0, request(former_owner, Command::RemoveChild(before.key())));
    Ok(moved)
}

pub(super) fn delete(target: Target, old: &[Datum]) -> Result<RowChange> {
    let (owner, key) =
        child_key(target, old).ok_or_else(|| SqlError::internal("a stored key is invalid"))?;
    Ok(RowChange {
        requests: one(owner, Command::RemoveChild(key)),
        versioned_by: 0,
        row: old.to_vec(),
    })
}
