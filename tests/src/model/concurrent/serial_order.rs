//! Checks the results of a round: its errors must be justified, and a serial order must explain the rest.

use super::Workload;
use super::interleaving::Attempt;
use crate::model::Failure;
use crate::model::client::LEADER_TIMEOUT;
use crate::model::database::Database;
use crate::model::schedule::Schedule;
use crate::model::statement::{Isolation, Label, Outcome, Reply, Statement, Write, agree};

/// The SQLSTATEs that the model predicts. All others result from concurrency or are faults.
pub(in crate::model) const PREDICTABLE: [&str; 8] =
    ["21000", "23502", "23503", "23505", "23514", "23P01", "55000", "P0002"];

/// The SQLSTATE of a statement whose leader was lost, and which may or may not be stored.
pub(in crate::model) const OUTCOME_UNKNOWN: &str = "08007";

/// Whether a script is a READ COMMITTED transaction, whose writes lock their rows.
pub(in crate::model) fn is_read_committed(script: &[Statement]) -> bool {
    matches!(script.first(), Some(Statement::Begin(Isolation::ReadCommitted)))
}

/// Whether an UPDATE or DELETE of a READ COMMITTED transaction found no row. COMMIT does not validate such a statement.
pub(in crate::model) fn wrote_nothing(
    script: &[Statement],
    statement: &Statement,
    outcome: &Outcome,
) -> bool {
    use Write::{Delete, SetAirplaneRotation, Update};
    is_read_committed(script)
        && matches!(
            statement,
            Statement::Write(Update { .. } | Delete { .. } | SetAirplaneRotation { .. })
        )
        && matches!(outcome, Ok(Reply::Count(0)))
}

impl Attempt {
    /// The SQLSTATE that ended the attempt.
    fn sqlstate(&self) -> Option<&str> {
        self.outcomes.last()?.as_ref().err().map(|error| error.sqlstate.as_str())
    }

    /// Whether the server may reject the attempt with 40001. It recomputes most single statements instead.
    fn may_conflict(&self, has_transfers: bool) -> bool {
        match self.script.statements.as_slice() {
            [single] => matches!(single, Statement::Write(Write::CopyLegRotations(_))),
            _ => has_transfers || !self.script.is_protected,
        }
    }

    /// Replays a stored attempt. Returns `None` if one of its results differs from the prediction.
    fn replay(&self, model: &Database) -> Option<Database> {
        let mut model = model.clone();
        for (statement, outcome) in self.script.statements.iter().zip(&self.outcomes) {
            if wrote_nothing(&self.script.statements, statement, outcome) {
                continue;
            }
            let prediction = model.execute(statement, self.script.label);
            // The only error of a stored attempt is an unknown outcome, which was a success.
            if !outcome.as_ref().map_or(prediction.is_ok(), |_| agree(&prediction, outcome)) {
                return None;
            }
        }
        Some(model)
    }

    /// Whether each statement that [`wrote_nothing`] fits one of `states`, with or without the earlier statements.
    fn explains_empty_writes(&self, states: &[Database]) -> bool {
        let script = &self.script.statements;
        let results: Vec<_> = script.iter().zip(&self.outcomes).collect();
        let fits = |state: &Database, results: &[(&Statement, &Outcome)]| {
            let mut model = state.clone();
            results.iter().all(|it| agree(&model.execute(it.0, self.script.label), it.1))
        };

        let mut empty =
            (0..results.len()).filter(|it| wrote_nothing(script, results[*it].0, results[*it].1));
        empty.all(|last| {
            states.iter().any(|it| fits(it, &results[..=last]) || fits(it, &results[last..=last]))
        })
    }

    /// Whether each statement of an attempt that stored nothing fits one of `states` without changing it.
    ///
    /// COMMIT does not check a transaction that writes nothing, so its statements may have seen different states.
    fn is_explained_by(&self, states: &[Database]) -> bool {
        let is_single = self.script.statements.len() == 1;
        if self.sqlstate().is_some_and(|it| !is_single || !PREDICTABLE.contains(&it)) {
            return true;
        }
        self.script.statements.iter().zip(&self.outcomes).all(|(statement, outcome)| {
            states.iter().any(|state| {
                let mut model = state.clone();
                let prediction = model.execute(statement, self.script.label);
                agree(&prediction, outcome) && model.committed == state.committed
            })
        })
    }
}

/// Checks that the manual permits each error, and that no failed attempt was stored.
pub(super) fn check_errors(
    attempts: &[Attempt],
    is_stored: &dyn Fn(Label) -> bool,
    has_transfers: bool,
) -> Result<(), Failure> {
    let mut statements = attempts.iter().flat_map(|attempt| &attempt.script.statements);
    let has_locks = statements.any(|it| matches!(it, Statement::Select { lock: Some(_), .. }));
    let has_locks = has_locks || attempts.iter().any(|it| is_read_committed(&it.script.statements));
    for (client, attempt) in attempts.iter().enumerate() {
        let Some(sqlstate) = attempt.sqlstate() else { continue };
        let is_permitted = match sqlstate {
            "40001" => attempt.may_conflict(has_transfers),
            "40P01" => has_locks,
            "57P03" => has_transfers && attempt.last_duration >= LEADER_TIMEOUT,
            OUTCOME_UNKNOWN => has_transfers,
            other => PREDICTABLE.contains(&other),
        };
        if !is_permitted {
            return Err(format!("client {client} must not get SQLSTATE {sqlstate:?}"));
        }
        if sqlstate != OUTCOME_UNKNOWN && is_stored(attempt.script.label) {
            return Err(format!("client {client} got {sqlstate}, but its transaction was stored"));
        }
    }
    Ok(())
}

/// Searches for an order of the stored attempts that leads from `start` to `rows`. Returns the model after it.
pub(super) fn find(
    workload: Workload,
    start: &Database,
    attempts: &[Attempt],
    is_stored: &dyn Fn(Label) -> bool,
    rows: &Schedule,
) -> Result<Database, Failure> {
    let stored: Vec<&Attempt> = attempts.iter().filter(|it| is_stored(it.script.label)).collect();
    let mut states = Vec::new();
    let Some(end) = search(workload, start, &stored, rows, &mut states) else {
        let changed = start.committed.differences(rows);
        let change = |key| (start.committed.rows.get(key), rows.rows.get(key));
        let changes: Vec<_> = changed.iter().map(change).collect();
        return Err(format!("no serial order explains the last round, which changed {changes:?}"));
    };
    for (client, attempt) in attempts.iter().enumerate() {
        if !attempt.explains_empty_writes(&states) {
            return Err(format!("client {client} found no row, and no state explains that"));
        }
        if !is_stored(attempt.script.label) && !attempt.is_explained_by(&states) {
            return Err(format!(
                "client {client} stored nothing, and no state explains its results"
            ));
        }
    }
    Ok(end)
}

/// Tries every order of `remaining`, and adds the intermediate states of all successful orders to `states`.
fn search(
    workload: Workload,
    model: &Database,
    remaining: &[&Attempt],
    rows: &Schedule,
    states: &mut Vec<Database>,
) -> Option<Database> {
    let mut end = (remaining.is_empty() && model.committed == *rows).then(|| model.clone());
    // If the attempts commute, one order is as good as all.
    let choices = if workload.commutes() { remaining.len().min(1) } else { remaining.len() };
    for index in 0..choices {
        let mut rest = remaining.to_vec();
        if let Some(next) = rest.remove(index).replay(model) {
            end = end.or(search(workload, &next, &rest, rows, states));
        }
    }
    if end.is_some() {
        states.push(model.clone());
    }
    end
}
