//! The model's state at one point of a serial order, and the effect of each step on it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::script::{Script, Step};
use crate::model::database::Database;
use crate::model::generator::AIRPORTS;
use crate::model::schedule::Schedule;
use crate::model::schema::{Column, Table, Value, project, rotation_name};
use crate::model::statement::{Label, OnConflict, Prediction, Reply, Statement, Write};

/// The revision of each leg, by its id.
pub(super) type Revisions = BTreeMap<Value, i64>;

/// The version of each airport, by its code.
pub(super) type Versions = BTreeMap<Value, i64>;

#[derive(Clone, Debug, Default)]
pub(super) struct State {
    pub(super) database: Database,
    pub(super) revisions: Revisions,
    /// Each round starts with the stored versions, so the model only has to count the changes of ground times.
    pub(super) versions: Versions,
    /// The timestamp of the transaction that led to this state, if it stored a change.
    pub(super) changed_at: Option<String>,
    /// The simulated time at which that transaction's client got its acknowledgement.
    pub(super) acknowledged_at: Option<Duration>,
}

impl State {
    /// Applies a step of `script`, and predicts its result.
    pub(super) fn run(&mut self, script: &Script, step: &Step) -> Prediction {
        let Some((write, table)) = script.returning(step) else {
            return self.execute(step, script.label);
        };
        let before = self.database.visible().clone();
        self.execute(step, script.label)?;
        Ok(returned_rows(write, table, &before, self.database.visible()))
    }

    fn execute(&mut self, step: &Step, label: Label) -> Prediction {
        match step {
            Step::Plain(statement) if step.is_write() => self.write(statement, label),
            Step::Plain(query) | Step::ReadWithRevision(query) | Step::ReadBesideLock(query) => {
                self.database.execute(query, label)
            }
            Step::LockWithoutColumns(key) => {
                Ok(Reply::Count(self.database.visible().rows.contains_key(key).into()))
            }
            Step::ReadDerived(derived, leg) => {
                let leg = self.database.visible().get(Table::Legs, &(*leg).into());
                let row = leg.map(|row| project(row, &[Column::LegKey, derived.column()]));
                Ok(Reply::Rows(row.into_iter().collect()))
            }
            Step::AtRevision(update, revision)
                if self.revisions.get(&step.keys()[0].1[0]) == Some(revision) =>
            {
                self.write(update, label)
            }
            Step::AtVersion(write)
                if self.versions.get(&write.stream.1[0]) == Some(&write.version) =>
            {
                self.put(Table::Airports, [write.target.1[0].clone(), write.minutes.clone()], label)
            }
            Step::AtRevision(..) | Step::AtVersion(_) | Step::OverflowReads => Ok(Reply::Count(0)),
            Step::BumpRevision(leg) => {
                let revision = self.revisions.get_mut(&Value::from(*leg)).map(|revision| {
                    *revision += 1;
                    vec![Value::from(*revision)]
                });
                Ok(Reply::Rows(revision.into_iter().collect()))
            }
            Step::UpsertRotation(registration, rotation) => {
                let (registration, rotation) = ((*registration).into(), (*rotation).into());
                self.execute(&Write::SetAirplaneRotation { registration, rotation }.into(), label)
            }
            Step::CopyGroundTime { from, to } => {
                let source = self.database.visible().get(Table::Airports, &AIRPORTS[*from].into());
                let minutes =
                    source.map_or(Value::Null, |it| it[&Column::MinimumGroundTime].clone());
                self.put(Table::Airports, [AIRPORTS[*to].into(), minutes], label)
            }
            // A later step replaces the name, so the model need not hold all of it.
            Step::LongName(id, _) => {
                self.put(Table::Rotations, [(*id).into(), "long".into()], label)
            }
            Step::PipelinedRotation(id) => {
                self.put(Table::Rotations, [(*id).into(), Value::Text(rotation_name(*id))], label)
            }
        }
    }

    fn put(&mut self, table: Table, values: [Value; 2], label: Label) -> Prediction {
        let (rows, on_conflict) = (vec![table.row(values)], OnConflict::Update);
        self.execute(&Write::Insert { table, rows, on_conflict, copy: false }.into(), label)
    }

    fn write(&mut self, statement: &Statement, label: Label) -> Prediction {
        let before = self.database.visible().select(Table::Legs, &Vec::new());
        let airports = self.database.visible().select(Table::Airports, &Vec::new());
        let reply = self.database.execute(statement, label)?;

        for airport in self.database.visible().table(Table::Airports) {
            let version = self.versions.entry(airport[&Column::Code].clone()).or_default();
            *version += i64::from(!airports.contains(airport));
        }
        let revisions = self.database.visible().table(Table::Legs).map(|leg| {
            let id = &leg[&Column::LegKey];
            (id.clone(), self.revisions.get(id).unwrap_or(&0) + i64::from(!before.contains(leg)))
        });
        self.revisions = revisions.collect();
        Ok(reply)
    }
}

/// Returns the rows of a write's `RETURNING` clause.
fn returned_rows(write: &Write, table: Table, before: &Schedule, after: &Schedule) -> Reply {
    let (mut rows, source) = match write {
        Write::Insert { rows, .. } => (rows.clone(), after),
        Write::Update { filter, .. } => (before.select(table, filter), after),
        Write::Delete { filter, .. } => (before.select(table, filter), before),
        _ => unreachable!("no other write has a RETURNING clause"),
    };
    if matches!(write, Write::Insert { on_conflict: OnConflict::Skip, .. }) {
        rows.retain(|row| !before.rows.contains_key(&table.key(row)));
    }

    let written = source.rows.iter().filter(|it| rows.iter().any(|row| table.key(row) == *it.0));
    Reply::Rows(written.map(|(_, row)| project(row, table.columns())).collect())
}
