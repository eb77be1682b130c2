//! INSERTs that a client has sent without waiting for their answers, each a transaction of its own: those that are for
//! one aggregate each are under way together ([`rotabase_raft`]'s series).
//!
//! Only where nothing that one of them does can change what the others are: rows that stand in the statement, whose
//! values call nothing that is volatile.

use std::collections::VecDeque;
use std::sync::Arc;

use rotabase_engine::schedule::AggregateId;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::{Bound, Insert};
use rotabase_queries::tables::command::Target;
use rotabase_queries::tables::legs;
use rotabase_queries::types::Datum;

use super::insert::{insert_changes, submit_inserts};
use super::rows::{Changes, insert_rows, needs_time_zones};
use super::submit::row_error;
use super::target::target_of;
use crate::database::COMMAND_DEADLINE;
use crate::read::{collect, exec_context};
use crate::roles::Privilege;
use crate::session::access::Access;
use crate::session::api::Execution;
use crate::session::bound::BoundStatement;
use crate::session::running;
use crate::session::undecided::Undecided;

/// Whether runs of a statement that each are a transaction may be under way together. The session has no transaction.
pub(crate) fn takes_series(access: &Access, bound: &BoundStatement) -> bool {
    let Bound::Insert(insert) = &bound.bound else { return false };
    let Ok(planned) = bound.rows() else { return false };
    let plain = planned.literal
        && planned.direct.is_some()
        && planned.instants.is_empty()
        && insert.on_conflict.is_none()
        && insert.returning.is_none()
        && !insert.columns.contains(&legs::ID);
    // Whatever is wrong is said where statements are carried out one by one.
    plain && target_of(access, &insert.table, Privilege::Insert).is_ok()
}

/// Inserts the first few of `runs`, as long as each is for one aggregate; at least one. `begin` is told of each run at its
/// time.
pub(crate) async fn insert_series(
    access: &mut Access,
    bound: &BoundStatement,
    runs: &mut VecDeque<Vec<Datum>>,
    statement: &running::Statement,
    begin: impl Fn(i64),
) -> Vec<Result<Execution>> {
    let Bound::Insert(insert) = &bound.bound else { return Vec::new() };
    let target = match target_of(access, &insert.table, Privilege::Insert) {
        Ok(target) => target,
        Err(error) => return first_failed(runs, error),
    };
    if let Err(error) = wait_to_insert(access, target, insert, statement).await {
        return first_failed(runs, error);
    }
    let (mut series, mut rows) = (Vec::new(), Vec::new());
    while let Some(parameters) = runs.front() {
        let now = access.now();
        access.settings.begin(now);
        begin(now);
        let parameters = parameters.clone();
        let changes = changes_of_run(access, insert, target, bound, statement, parameters).await;
        let changes = match changes {
            Ok(changes) => changes,
            Err(error) if series.is_empty() => return first_failed(runs, error),
            // It fails again once those before it have ended.
            Err(_) => break,
        };
        if only_aggregate(&changes).is_none() {
            if series.is_empty() {
                runs.pop_front();
                return vec![insert_alone(access, target, changes, statement).await];
            }
            break;
        }
        let requests = changes.requests();
        if let Err(error) = access.look_for_time_zones(&requests) {
            return first_failed(runs, error);
        }
        runs.pop_front();
        rows.push(changes.rows.len());
        series.push((requests, access.metadata()));
    }
    let outcomes = access.database.node().execute_series(series, COMMAND_DEADLINE).await;
    let mut results = Vec::with_capacity(outcomes.len());
    for (outcome, rows) in outcomes.into_iter().zip(rows) {
        results.push(match outcome {
            Ok(outcome) => {
                access.note_stored(&outcome);
                access.visibility.note_commands(rows);
                Ok(Execution::Done(format!("INSERT 0 {rows}")))
            }
            Err(error) => Err(row_error(Undecided::Write(error), target, statement)),
        });
    }
    results
}

/// Waits for the little that such an INSERT has to see.
async fn wait_to_insert(
    access: &mut Access,
    target: Target,
    insert: &Insert,
    statement: &running::Statement,
) -> Result<()> {
    access.visibility.wait_if_ahead(statement).await?;
    if needs_time_zones(target, insert) {
        access.visibility.wait_for_time_zones(statement).await?;
    }
    Ok(())
}

/// The commands of one run.
async fn changes_of_run(
    access: &mut Access,
    insert: &Insert,
    target: Target,
    bound: &BoundStatement,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<Changes> {
    let context = exec_context(access, statement, parameters)?;
    let (values, context) = collect(access, bound.rows()?, context, statement).await?;
    let rows = insert_rows(target, insert, values, &context.snapshot)?;
    insert_changes(access, target, &rows, false)
}

/// Carries out a run that is not for one aggregate.
async fn insert_alone(
    access: &mut Access,
    target: Target,
    mut changes: Changes,
    statement: &running::Statement,
) -> Result<Execution> {
    let none = Arc::from([]);
    submit_inserts(access, target, &mut changes, false, statement, &none).await?;
    Ok(Execution::Done(format!("INSERT 0 {}", changes.rows.len())))
}

fn first_failed(runs: &mut VecDeque<Vec<Datum>>, error: SqlError) -> Vec<Result<Execution>> {
    runs.pop_front();
    vec![Err(error)]
}

/// The aggregate that all commands are for, if it is one.
fn only_aggregate(changes: &Changes) -> Option<AggregateId> {
    let mut requests = changes.rows.iter().flat_map(|row| &row.change.requests);
    let first = requests.next()?.id;
    requests.all(|request| request.id == first).then_some(first)
}
