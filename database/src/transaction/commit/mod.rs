//! COMMIT: converts a transaction's events back into commands, and decides all of them before storing any.
//!
//! ```text
//! fast path                  read this node's state ──▶ look for conflicts ──▶ rehearse ──▶ commands at those versions
//! checked path   reserve ──▶ read the latest state ──▶ look for conflicts ──▶ rehearse ──▶ commands at those versions
//! ```
//!
//! Both paths add a version check for each aggregate that was only read. On the fast path, commands and checks can
//! [expect legs](expected_legs) instead of a version.
//!
//! The checked path runs if the fast path fails, or if the transaction has reads that no version or key lock covers, such
//! as predicates. [Sentinels](sentinel) protect those reads.
//!
//! Both paths first *rehearse* the commands: they decide them locally, on the state whose versions or legs the shards will
//! require. The commit fails unless that produces the events that the transaction saw.
//!
//! A commit that meets a row lock queues for its rows like `SELECT … FOR UPDATE`, before it reserves any aggregate.
//! Deadlock detection and `lock_timeout` only see waits in that queue.

mod attempt;
mod checks;
mod expected_legs;
mod invariants;
mod locking;
mod requests;
mod sentinel;

use std::sync::Arc;

pub(super) use attempt::pending_check;
pub(super) use checks::{conflict_error, refusal_error};
use rotabase_engine::planted::{self, Bug};
use rotabase_queries::error::{Result, SqlState};
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{Outcome, offload};
pub(super) use sentinel::Sentinels;

use self::attempt::{CHUNK_REQUESTS, CommitAttempt};
use self::checks::CommitFailure;
use self::invariants::Coverage;
use super::row_locks::{lock_rows, read_newest};
use super::submit::note_stored;
use super::{new_leg_ids, rehearsals};
use crate::context::submit_error::SubmitError;
use crate::node::blocking::blocking;
use crate::node::running;
use crate::transaction::StatementContext;
use crate::transaction::open::{CommitRequest, OpenTransaction};

/// The number of times that a commit repeats the checked path, after a row lock or a lost reservation.
const CHECKED_RETRIES_MAX: usize = 4;

/// The way in which the next attempt stores a transaction. A commit only moves forward through these stages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The fast path, which gives up at another transaction's lock or reservation.
    Fast,
    /// The fast path with the changed rows locked. It cannot meet a row lock, so it may wait in a shard's queue.
    FastWithLocks,
    Checked {
        retries_left: usize,
    },
}

impl Stage {
    const CHECKED: Self = Self::Checked { retries_left: CHECKED_RETRIES_MAX };

    fn first(request: &CommitRequest) -> Self {
        // A long transaction skips the fast path, so that the shards never decide it twice.
        if request.length() > CHUNK_REQUESTS || request.needs_check() {
            Self::CHECKED
        } else {
            Self::Fast
        }
    }

    /// Returns the stage that follows a failed attempt, or `None` if the failure is final.
    fn after(self, failure: &CommitFailure) -> Option<Self> {
        use CommitFailure::{Busy, Changed, Failed, Moved, Refused};

        match (self, failure) {
            (_, Failed(_)) | (Self::Checked { .. }, Refused(_)) => None,
            (_, Moved(_)) => Some(self),
            (Self::Fast, Busy(_)) => Some(Self::FastWithLocks),
            (Self::Fast | Self::FastWithLocks, _) => Some(Self::CHECKED),
            (Self::Checked { retries_left }, Busy(_) | Changed(_)) => {
                Some(Self::Checked { retries_left: retries_left.checked_sub(1)? })
            }
        }
    }
}

/// Stores a transaction's writes, unless they conflict with concurrent transactions.
pub(crate) async fn commit_transaction(
    context: &mut StatementContext,
    mut txn: OpenTransaction,
    statement: &running::StatementGuard,
) -> Result<()> {
    if !txn.deferred().is_empty() {
        return Box::pin(super::deferred::commit(context, txn, statement)).await;
    }

    let in_scenario = txn.in_scenario();
    let are_ids_shown = txn.are_ids_shown();
    txn.check_lost_updates(&statement.cancel()).map_err(|error| statement.explain(error))?;
    let Some(mut request) = finish(context, txn, statement).await? else { return Ok(()) };
    if request.events.is_empty() {
        return Box::pin(validate_without_events(context, &request, statement)).await;
    }
    super::text_limits::check_metadata(&request.metadata(context))?;

    if are_ids_shown {
        new_leg_ids::include_generated(&mut request);
    }

    let request = Arc::new(request);
    let stored = store(context, &request, statement).await;
    if stored.as_ref().is_err_and(|error| error.state == SqlState::SERIALIZATION_FAILURE) {
        Box::pin(see_conflicting_writes(context, statement)).await;
        Box::pin(new_leg_ids::report_taken(context, &request, statement)).await?;
    }

    let outcome = stored?;
    rehearsals::note(outcome.transaction, &request.events);
    note_stored(context, &outcome);
    if in_scenario && context.stored.take().is_some() {
        let message = "rotabase.verdict does not report the effects of a change in a scenario";
        context.notices.warn(SqlState::WARNING, message);
    }
    Ok(())
}

/// Ends a transaction. Returns `None` if it has nothing to store or validate.
async fn finish(
    context: &mut StatementContext,
    txn: OpenTransaction,
    statement: &running::StatementGuard,
) -> Result<Option<CommitRequest>> {
    if !txn.in_scenario() {
        return Ok(txn.finish());
    }
    if !txn.edits_scenario() {
        return txn.finish_unchanged_scenario();
    }

    // The plan can have given a designator to another leg while the client kept the transaction open.
    if !txn.implicit && txn.may_choose_designators() {
        Box::pin(read_newest(context, statement)).await?;
    }

    let now = context.now();
    let limits = context.limits(statement);
    let latest = context.database.projections().snapshot();
    let finished = blocking(move || txn.finish_scenario(&latest, now, &limits)).await;
    let (request, notices) = finished.map_err(|error| statement.explain(error))?;
    for notice in notices {
        context.notices.push(notice);
    }
    Ok(request)
}

/// Validates a transaction that has written or locked rows, but changed none. It keeps no reservation: if the rows are
/// unchanged after the barrier, they were unchanged at its start, and the transaction takes effect at that moment.
async fn validate_without_events(
    context: &mut StatementContext,
    request: &CommitRequest,
    statement: &running::StatementGuard,
) -> Result<()> {
    if planted::has(Bug::EmptyCommitUnproven) {
        return Ok(());
    }

    // A commit that has reserved the rows may already precede a change that this transaction saw.
    let aggregates = request.seen_versions().into_keys().collect();
    let waited = statement.wait(context.database.node().wait_for_writers(aggregates)).await?;
    waited.map_err(|error| SubmitError::Write(error).into_sql_error(statement))?;
    read_newest(context, statement).await?;

    let newest = context.database.projections().snapshot();
    let checked =
        request.offload_if_large(|| request.check_conflicts(&newest, &statement.cancel()));
    checked.map_err(|error| statement.explain(error))
}

/// Makes the session's later statements see the conflicting write. A retry on the old snapshot would only fail again.
async fn see_conflicting_writes(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) {
    if let Ok(Ok(newest)) = statement.wait(context.database.read_barrier()).await {
        context.visibility.note_seen(&newest);
    }
}

/// Attempts to store a transaction until it succeeds or a failure is final.
async fn store(
    context: &mut StatementContext,
    request: &Arc<CommitRequest>,
    statement: &running::StatementGuard,
) -> Result<Outcome> {
    offload::rest_if_large(request.length()).await;
    request.assert_consistent();

    let mut stage = Stage::first(request);
    let mut moves = RetryBudget::default();
    loop {
        let coverage = Coverage::default();
        let attempt = CommitAttempt { context, request, moves: &mut moves, statement, coverage };
        let stored = match stage {
            Stage::Fast | Stage::FastWithLocks => attempt.fast(stage == Stage::FastWithLocks).await,
            Stage::Checked { .. } => Box::pin(attempt.checked()).await,
        };
        let failure = match stored {
            Ok(outcome) => return Ok(outcome),
            Err(failure) => failure,
        };

        let Some(next) = stage.after(&failure) else { return Err(failure.into_error()) };
        stage = next;

        if let CommitFailure::Busy(_) = failure {
            Box::pin(lock_rows(context, request.changed_rows(), statement)).await?;
        } else if let CommitFailure::Moved(error) = failure
            && !statement.wait(Box::pin(moves.wait(context.database.node()))).await?
        {
            return Err(error);
        }
    }
}
