//! The model of a database with one session: transactions, savepoints and the list of changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::schedule::Schedule;
use super::schema::{Column, Key, Table, project};
use super::statement::{Errors, Label, Prediction, Reply, Statement, Write};
use super::undo::{Change, Step};
use super::violations::count;

#[derive(Clone, Debug, Default)]
pub(super) struct Database {
    pub(super) committed: Schedule,
    /// The committed changes, oldest first.
    pub(super) changes: Vec<Arc<Change>>,
    /// The columns that the latest committed transaction has set, even if it has changed nothing.
    pub(super) assigned: BTreeSet<(Key, Column)>,
    /// Whether the latest committed transaction has truncated `legs`, which also empties the filings.
    pub(super) has_truncated_legs: bool,
    transaction: Option<Transaction>,
}

#[derive(Clone, Debug)]
struct Transaction {
    change: Change,
    savepoints: Vec<(u64, Change)>,
    failed: bool,
}

const DONE: Prediction = Ok(Reply::Count(0));

fn error(sqlstate: &'static str) -> Errors {
    Errors::from([sqlstate])
}

impl Database {
    pub(super) fn new(committed: Schedule) -> Self {
        Self { committed, ..Self::default() }
    }

    /// The rows that the session sees.
    pub(super) fn visible(&self) -> &Schedule {
        self.transaction.as_ref().map_or(&self.committed, |it| &it.change.after)
    }

    pub(super) fn in_transaction(&self) -> bool {
        self.transaction.is_some()
    }

    pub(super) fn in_failed_transaction(&self) -> bool {
        self.transaction.as_ref().is_some_and(|it| it.failed)
    }

    /// Runs a statement. `label` identifies the change if the statement starts a transaction.
    pub(super) fn execute(&mut self, statement: &Statement, label: Label) -> Prediction {
        let Some(mut transaction) = self.transaction.take() else {
            let (before, after) = (self.committed.clone(), self.committed.clone());
            let mut change = Change { label, before, after, ..Change::default() };
            if let Statement::Begin(_) = statement {
                let savepoints = Vec::new();
                self.transaction = Some(Transaction { change, savepoints, failed: false });
                return DONE;
            }
            let reply = self.apply(statement, &mut change)?;
            self.commit(change);
            return Ok(reply);
        };
        let prediction = match statement {
            Statement::Commit if !transaction.failed => {
                self.commit(transaction.change);
                return DONE;
            }
            Statement::Commit | Statement::Rollback => return DONE,
            Statement::RollbackTo(name) => transaction.savepoint(*name).and_then(|index| {
                transaction.savepoints.truncate(index + 1);
                transaction.change = transaction.savepoints[index].1.clone();
                DONE
            }),
            _ if transaction.failed => Err(error("25P02")),
            Statement::Savepoint(name) => {
                transaction.savepoints.push((*name, transaction.change.clone()));
                DONE
            }
            Statement::Release(name) => transaction.savepoint(*name).and_then(|index| {
                transaction.savepoints.truncate(index);
                DONE
            }),
            _ => self.apply(statement, &mut transaction.change),
        };
        transaction.failed = prediction.is_err();
        self.transaction = Some(transaction);
        prediction
    }

    fn commit(&mut self, change: Change) {
        self.assigned.clone_from(&change.assigned);
        self.has_truncated_legs = change.steps.iter().any(|step| {
            matches!(
                step.statement,
                Statement::Write(Write::Truncate(Table::Legs | Table::Rotations))
            )
        });
        if !change.touched.is_empty() {
            self.committed = change.after.clone();
            self.changes.push(Arc::new(change));
        }
    }

    /// Adds a statement's effect to a change. The caller handles transaction control inside a transaction.
    fn apply(&self, statement: &Statement, change: &mut Change) -> Prediction {
        let (after, rows) = match statement {
            Statement::Write(write) => change.after.after(write)?,
            Statement::Undo(labels) => {
                let after = self.undo(labels, &change.after).ok_or_else(|| error("55000"))?;
                change.undoes.extend(labels);
                (after, 0)
            }
            Statement::Select { table, filter, .. } => {
                let rows = change.after.select(*table, filter);
                return Ok(Reply::Rows(
                    rows.iter().map(|it| project(it, table.columns())).collect(),
                ));
            }
            Statement::CountChanges(id) => {
                let matching = self.changes.iter().filter(|it| it.correlation == Some(*id));
                return Ok(Reply::Rows(vec![vec![count(matching.count())]]));
            }
            Statement::Correlate(id) => {
                change.correlation = Some(*id);
                return DONE;
            }
            Statement::Begin(_) | Statement::Commit | Statement::Rollback => return DONE,
            Statement::Savepoint(_) | Statement::RollbackTo(_) | Statement::Release(_) => {
                return Err(error("25P01"));
            }
        };
        if let Statement::Write(Write::Update { table, filter, set }) = statement {
            for row in change.after.select(*table, filter) {
                change.assigned.extend(set.iter().map(|it| (table.key(&row), it.0)));
            }
        }
        change.touched.extend(change.after.differences(&after));
        change.steps.push(Arc::new(Step { statement: statement.clone(), after: after.clone() }));
        change.after = after;
        Ok(Reply::Count(rows))
    }

    /// Reverts changes, newest first. Returns `None` if one is already undone, or if later changes conflict with it.
    fn undo(&self, labels: &[Label], now: &Schedule) -> Option<Schedule> {
        let mut schedule = now.clone();
        for change in self.changes.iter().rev().filter(|it| labels.contains(&it.label)) {
            if self.undone_by(change.label).is_some_and(|undo| !labels.contains(&undo)) {
                return None;
            }
            schedule = change.revert(&schedule)?;
        }
        let oldest = self.changes.iter().find(|it| labels.contains(&it.label));
        let doubles = oldest.is_some_and(|it| schedule.doubles_a_later_row(now, &it.after));
        (schedule.broken_constraints().is_empty() && !doubles).then_some(schedule)
    }

    /// The undo of a change, unless that undo is itself undone.
    fn undone_by(&self, label: Label) -> Option<Label> {
        let undos = self.changes.iter().rev().filter(|change| change.undoes.contains(&label));
        undos.map(|undo| undo.label).find(|undo| self.undone_by(*undo).is_none())
    }
}

impl Transaction {
    /// The index of the newest savepoint with a name.
    fn savepoint(&self, name: u64) -> Result<usize, Errors> {
        self.savepoints.iter().rposition(|it| it.0 == name).ok_or_else(|| error("3B001"))
    }
}
