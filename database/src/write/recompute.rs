//! Recomputes a statement whose input rows a concurrent write has changed or reserved. The retry reserves its
//! aggregates before it reads them ([`rotabase_raft::Node::store_computed`]).
//!
//! This module also runs statements whose result rows must be computed before they commit ([`super::with`]). Their
//! commands are decided into a write that stays open until then.

use std::sync::Arc;

use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::Schedule;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::types::Datum;
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{AttemptError, Computed, Request, Subject, Write, WriteError};

use super::cascade::missing_cascade;
use super::parts::{OpenWrite, Recomputation};
use super::with::run_all_parts;
use crate::database::COMMAND_DEADLINE;
use crate::leg_ids;
use crate::read::lock_wait_ended;
use crate::session::access::Access;
use crate::session::api::Execution;
use crate::session::bound::BoundStatement;
use crate::session::running;
use crate::session::submit_error::SubmitError;
use crate::transaction::open::References;
use crate::{sqlstate, unique_keys};

type AttemptResult = std::result::Result<Execution, AttemptError<Schedule, SqlError>>;

/// Executes a write statement in an open write, and commits it after all result rows are computed.
pub(crate) async fn in_one_write(
    access: &mut Access,
    bound: &Arc<BoundStatement>,
    parameters: Vec<Datum>,
    statement: &running::Statement,
) -> Result<Execution> {
    let mut moves = RetryBudget::default();
    loop {
        access.parts.open(OpenWrite::new(access.database.node().begin(access.metadata())));
        match decide_parts(access, bound, &parameters, statement, &mut moves).await {
            Ok(execution) => return Ok(execution),
            Err(AttemptError::Late(ids)) => {
                return recompute(access, bound, statement, ids, &parameters).await;
            }
            Err(AttemptError::Moved(_))
                if statement.wait(moves.wait(access.database.node())).await? => {}
            Err(AttemptError::Moved(error) | AttemptError::Failed(error)) => return Err(error),
        }
    }
}

/// Recomputes a statement if it lost a race with a concurrent write. Otherwise returns its result `written`.
pub(crate) async fn recompute_if_stale(
    access: &mut Access,
    bound: &Arc<BoundStatement>,
    statement: &running::Statement,
    written: Result<Execution>,
) -> Result<Execution> {
    let Some(Recomputation { subjects, parameters }) = access.parts.take_recomputation() else {
        return written;
    };
    Box::pin(recompute(access, bound, statement, subjects, &parameters)).await
}

/// Recomputes a statement, with the contended aggregates in `late` reserved, until it is stored.
async fn recompute(
    access: &mut Access,
    bound: &Arc<BoundStatement>,
    statement: &running::Statement,
    late: Vec<Subject<Schedule>>,
    parameters: &[Datum],
) -> Result<Execution> {
    // The result may reveal the concurrent write, for example by reporting that no row matched.
    access.visibility.note_concurrent_write();
    let node = access.database.node().clone();
    let mut recomputed = Recomputed { access, bound, statement, parameters };
    node.store_computed(&mut recomputed, late).await
}

/// Decides all parts of a statement into the open write and commits it.
async fn decide_parts(
    access: &mut Access,
    bound: &Arc<BoundStatement>,
    parameters: &[Datum],
    statement: &running::Statement,
    moves: &mut RetryBudget,
) -> AttemptResult {
    let execution = run_all_parts(access, bound, parameters, statement).await;
    let open = access.parts.close();
    if let Some(late) = access.parts.take_recomputation() {
        let before = open.iter().flat_map(|open| &open.decided).map(Request::subject);
        return Err(AttemptError::Late(late.subjects.into_iter().chain(before).collect()));
    }
    let execution = execution.map_err(unstored)?;
    if let Some(mut open) = open {
        moves.record_progress();
        let commands = open.decided.iter().filter_map(|it| Some((it.id, it.command.as_ref()?)));
        let references = References::of_commands(commands);
        if references.removes_rotations() {
            Box::pin(decide_cascade(access, &mut open, &references, statement)).await?;
        }
        let key = access.settings.idempotency_key();
        if key != open.write.metadata().idempotency_key {
            // The statement has set its key with `set_config` after its write began. The next attempt starts with that key.
            return Err(AttemptError::Late(open.decided.iter().map(Request::subject).collect()));
        }
        if open.leg_ids.needs_check() || key.is_some() {
            Box::pin(check_keys(access, &mut open, statement)).await?;
        }
        let OpenWrite { write, .. } = open;
        let outcome = write.commit(COMMAND_DEADLINE).await;
        let outcome = outcome.map_err(|error| unstored(sqlstate::write_error(error)))?;
        access.note_stored(&outcome);
    }
    Ok(execution)
}

/// Checks a statement's idempotency key and the ids of the legs that it inserts. If an id was taken meanwhile, the statement
/// is computed again: it then finds that leg, and fails or follows its `ON CONFLICT` clause.
async fn check_keys(
    access: &Access,
    open: &mut OpenWrite,
    statement: &running::Statement,
) -> std::result::Result<(), AttemptError<Schedule, SqlError>> {
    let changes = leg_ids::to_check(&open.decided, open.leg_ids);
    let checked = unique_keys::check(&mut open.write, &access.database, changes);
    statement.wait(checked).await.map_err(AttemptError::Failed)?.map_err(|error| {
        if leg_ids::is_taken(&error) {
            return AttemptError::Late(open.decided.iter().map(Request::subject).collect());
        }
        unstored(sqlstate::write_error(error))
    })
}

/// Decides the commands that unassign the deleted rotations from airplanes whose assignments the statement's snapshot
/// did not contain.
async fn decide_cascade(
    access: &mut Access,
    open: &mut OpenWrite,
    references: &References,
    statement: &running::Statement,
) -> std::result::Result<(), AttemptError<Schedule, SqlError>> {
    let requests = missing_cascade(access, references, statement).await.map_err(unstored)?;
    if requests.is_empty() {
        return Ok(());
    }
    open.decided.extend_from_slice(&requests);
    let decided = statement.wait(open.write.decide(requests, COMMAND_DEADLINE)).await;
    match decided.map_err(AttemptError::Failed)? {
        Ok(_) => Ok(()),
        Err(WriteError::Conflict | WriteError::Refused { .. }) => {
            Err(AttemptError::Late(open.decided.iter().map(Request::subject).collect()))
        }
        Err(error) => Err(unstored(sqlstate::write_error(error))),
    }
}

/// Classifies a SQL error as a leader change, which can be retried, or as a final failure.
fn unstored(error: SqlError) -> AttemptError<Schedule, SqlError> {
    // There was no leader, so nothing was stored.
    if error.state == SqlState::CANNOT_CONNECT_NOW {
        return AttemptError::Moved(error);
    }
    AttemptError::Failed(error)
}

/// Adapts a statement to the write path's recomputation loop.
struct Recomputed<'s> {
    access: &'s mut Access,
    bound: &'s Arc<BoundStatement>,
    statement: &'s running::Statement,
    parameters: &'s [Datum],
}

impl Computed<Schedule> for Recomputed<'_> {
    type Done = Execution;
    type Error = SqlError;

    fn metadata(&self) -> Metadata {
        self.access.metadata()
    }

    async fn store(&mut self, write: Write<Schedule>, after: &Positions) -> AttemptResult {
        let Self { access, bound, statement, parameters } = self;
        access.visibility.wait_for(after, statement).await.map_err(AttemptError::Failed)?;
        access.parts.open(OpenWrite::holding(write));
        decide_parts(access, bound, parameters, statement, &mut RetryBudget::default()).await
    }

    async fn stopped(&self) -> SqlError {
        lock_wait_ended(self.access, self.statement).await
    }

    fn failed(&self, error: WriteError<Schedule>) -> SqlError {
        SubmitError::from(error).into_sql_error(self.statement)
    }
}
