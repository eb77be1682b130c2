//! Generates the operations of a round from the rows at its start.

use super::definition::{Object, Verb};
use super::operation::{Action, Level, Plan};
use crate::model::concurrent::Workload;
use crate::model::concurrent::workload::{LEGS, leg};
use crate::model::generator::{AIRPORTS, Generator};
use crate::model::schema::Column::*;
use crate::model::schema::{Row, Table, Value};
use crate::model::statement::{
    Condition, Expression, Isolation, OnConflict, Statement, Write, by_key,
};
use crate::random::SplitMix;

const WORKLOADS: [Workload; 4] =
    [Workload::Keys, Workload::References, Workload::RowLocks, Workload::Serializable];

/// Selects the rows of a table that belong to the model.
pub(super) fn select_all(table: Table) -> Statement {
    let filter = match table {
        Table::Airports => vec![Condition::In(Code, AIRPORTS.map(Value::from).to_vec())],
        Table::Legs => vec![Condition::In(Carrier, vec!["RB".into(), "XR".into()])],
        _ => Vec::new(),
    };
    Statement::Select { table, filter, lock: None }
}

/// Whether a statement avoids the rows outside the model, and generates no ids.
fn stays_in_model(statement: &Statement) -> bool {
    match statement {
        Statement::Write(Write::Truncate(_) | Write::CopyLegRotations(_)) => false,
        Statement::Select { table, filter, .. }
        | Statement::Write(Write::Update { table, filter, .. } | Write::Delete { table, filter }) => {
            *table != Table::Airports || matches!(filter[..], [Condition::In(Code, _)])
        }
        _ => true,
    }
}

fn write(random: &SplitMix, action: Action) -> Plan {
    if let Action::Script(statements) = &action
        && matches!(statements[0], Statement::Begin(Isolation::ReadCommitted))
    {
        return Plan { action, level: *random.pick(&[Level::Default, Level::Session]) };
    }

    // Under `session`, a transaction that stores nothing may have read old rows.
    let is_transaction = matches!(&action, Action::Script(statements) if statements.len() > 1);
    let level = if is_transaction || random.chance(300) { Level::Strong } else { Level::Session };
    Plan { action, level }
}

fn single(random: &SplitMix, statement: Write) -> Plan {
    write(random, Action::Script(vec![Statement::Write(statement)]))
}

fn insert(table: Table, row: Row, on_conflict: OnConflict) -> Write {
    Write::Insert { table, rows: vec![row], on_conflict, copy: false }
}

/// Returns inserts of the missing rows that the workloads refer to.
pub(super) fn setup(generator: &Generator<'_>) -> Vec<Plan> {
    let mut plans = Vec::new();
    for statement in Workload::Serializable.setup(generator) {
        if let Statement::Write(Write::Insert { table, mut rows, .. }) = statement {
            rows.retain(|row| !generator.model.committed.rows.contains_key(&table.key(row)));
            let inserts = rows.into_iter().map(|row| insert(table, row, OnConflict::Skip));
            plans.extend(inserts.map(|it| single(generator.random, it)));
        }
    }
    plans
}

/// Returns a transaction of the concurrent workloads.
pub(super) fn script(generator: &Generator<'_>) -> Plan {
    let random = generator.random;
    loop {
        // The workloads derive values from the label, so two labels make them repeat.
        let script = random.pick(&WORKLOADS).script(generator, random.chance(500).into());
        if script.statements.iter().all(stays_in_model) {
            return write(random, Action::Script(script.statements));
        }
    }
}

/// Returns a transaction that adds a minute to the ground time of one airport.
pub(super) fn increment(random: &SplitMix) -> Plan {
    let filter = vec![Condition::In(Code, vec![AIRPORTS[0].into()])];
    let set = vec![(MinimumGroundTime, Expression::Plus(1))];
    let update = Statement::Write(Write::Update { table: Table::Airports, filter, set });
    let statements = vec![Statement::Begin(Isolation::ReadCommitted), update, Statement::Commit];
    write(random, Action::Script(statements))
}

/// Returns a change of an airport or a leg, and a write that reverts it. To a server that has missed the first, the
/// second appears to change nothing or to break a constraint.
pub(super) fn change_and_revert(generator: &Generator<'_>, table: Table) -> (Plan, Plan) {
    let random = generator.random;
    let (mut row, column) = if table == Table::Legs {
        (leg(generator, *random.pick(&LEGS)), ArrivalTime)
    } else {
        (table.row([generator.value(Code), 30.into()]), MinimumGroundTime)
    };
    let key = table.key(&row);
    let delete = single(random, Write::Delete { table, filter: by_key(&key) });
    match generator.model.committed.rows.get(&key) {
        Some(stored) => row = stored.clone(),
        None if table == Table::Legs => {
            return (single(random, insert(table, row, OnConflict::Fail)), delete);
        }
        // The setup inserts this airport.
        None => {}
    }
    if random.chance(500) {
        let set = |value| {
            single(
                random,
                Write::Update { table, filter: by_key(&key), set: vec![(column, value)] },
            )
        };
        return (set(Expression::Plus(1)), set(Expression::Constant(row[&column].clone())));
    }
    let insert = insert(table, row, *random.pick(&[OnConflict::Fail, OnConflict::Skip]));
    if table == Table::Airports && random.chance(750) {
        return (delete, write(random, Action::InsertPair(Statement::Write(insert))));
    }
    (delete, single(random, insert))
}

/// Returns a read, usually of a table that [`change_and_revert`] writes.
pub(super) fn read(random: &SplitMix, level: Level) -> Plan {
    let tables = [Table::Airports, Table::Airports, Table::Legs, *random.pick(&Table::ALL)];
    Plan { action: Action::Read(*random.pick(&tables)), level }
}

pub(super) fn levels(random: &SplitMix) -> [Level; 6] {
    let as_of = Level::AsOf(random.milliseconds(0, 300));
    [Level::Eventual, Level::Session, Level::Strong, Level::Default, Level::Ready, as_of]
}

pub(super) fn define(random: &SplitMix, object: Object, verb: Verb) -> Plan {
    let mut plan = write(random, Action::Define(object, verb));
    if !plan.is_write() {
        plan.level = *random.pick(&[Level::Session, Level::Strong, Level::Strong, Level::Ready]);
    }
    plan
}

/// Returns an operation of any kind.
pub(super) fn any(generator: &Generator<'_>) -> Plan {
    let random = generator.random;
    let value = random.chance(500);
    let verbs = [Verb::Create(value), Verb::Set(value), Verb::Drop, Verb::Select, Verb::Use];
    match random.below(10) {
        0..6 => script(generator),
        6..8 => read(random, *random.pick(&levels(random))),
        _ => define(random, *random.pick(&Object::ALL), *random.pick(&verbs)),
    }
}

/// Returns a `session` read of the object or the table that a change has written.
pub(super) fn read_back(change: &Plan) -> Plan {
    let action = match (&change.action, change.statements()) {
        (Action::Define(object, _), _) => Action::Define(*object, Verb::Select),
        (_, [Statement::Write(Write::Update { table, .. } | Write::Delete { table, .. })]) => {
            Action::Read(*table)
        }
        _ => Action::Read(Table::Legs),
    };
    Plan { action, level: Level::Session }
}
