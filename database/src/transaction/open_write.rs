//! Statements whose commands are decided into a write that stays open until the statement has finished: a
//! data-modifying `WITH`, COPY, procedures, and any statement that has lost a race with a concurrent write.
//!
//! An error in any part stores nothing. After a lost race, the statement runs again with the contended rows and
//! aggregates reserved ([`rotabase_raft::Node::store_computed`]).

use std::time::Duration;

use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{AggregateId, Command, Refusal, Schedule};
use rotabase_queries::error::SqlError;
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::projection::Snapshot;
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{AttemptError, Computed, Decided, Request, Subject, Write, WriteError};
use uuid::Uuid;

use super::cascade::missing_cascade;
use super::row_locks::{lock_wait_ended, read_newest};
use super::submit::{Commands, note_stored};
use crate::context::parts::OpenWrite;
use crate::context::submit_error::SubmitError;
use crate::node::leg_ids::LegIdSource;
use crate::node::{COMMAND_DEADLINE, leg_ids, running, sqlstate};
use crate::transaction::StatementContext;
use crate::transaction::open::References;
use crate::transaction::unique_keys;

/// The maximum time that deciding one chunk of a large write may wait for other statements.
pub(super) const CHUNK_DEADLINE: Duration = Duration::from_secs(60);

/// The maximum time for committing a large write.
pub(super) const COMMIT_DEADLINE: Duration = Duration::from_secs(3600);

/// The size up to which a write needs no memory from the pool, so that small writes still run when it is exhausted.
const UNPOOLED_WRITE_BYTES: usize = 1 << 20;

/// The ratio of a write's real memory, with its leg ids, reservations and spare capacity, to the leaders' estimate.
const MEMORY_PER_WRITTEN_BYTE: usize = 2;

/// The reason why an attempt stored nothing.
pub(crate) type Failure = AttemptError<Schedule, SubmitError>;

pub(crate) type AttemptResult<T> = Result<T, Failure>;

/// A statement that can be run again.
pub(crate) trait Attempt: Send + Sync {
    /// The statement's result.
    type Done: Send;

    /// Whether the statement may have millions of commands. The write then keeps no copy of them.
    const IS_BULK: bool = false;

    /// Returns whether its commands wait for reserved aggregates, because running it again is expensive.
    fn waits(&self) -> bool {
        false
    }

    /// Returns the ids of the changes that the statement undoes.
    fn undoes(&self) -> &[Uuid] {
        &[]
    }

    /// Returns the note to store if the client has set none.
    fn note(&self) -> Option<String> {
        None
    }

    /// Computes the statement's commands and [submits](super::submit) them.
    fn run(
        &mut self,
        context: &mut StatementContext,
        statement: &running::StatementGuard,
    ) -> impl Future<Output = AttemptResult<Self::Done>> + Send;
}

/// Runs a statement until all its commands are committed as one write. The session must not be in a transaction.
pub(crate) async fn in_one_write<A: Attempt>(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
    attempt: A,
) -> Result<A::Done, SubmitError> {
    let node = context.database.node().clone();
    let moves = RetryBudget::default();
    let mut runner = Runner { context, statement, attempt, moves };
    loop {
        match runner.run(node.begin(runner.metadata()), false).await {
            Ok(done) => return Ok(done),
            Err(AttemptError::Late(contended)) => {
                return recompute(runner.context, statement, runner.attempt, contended).await;
            }
            Err(AttemptError::Moved(_)) if statement.wait(runner.moves.wait(&node)).await? => {}
            Err(AttemptError::Moved(error) | AttemptError::Failed(error)) => return Err(error),
        }
    }
}

/// Like [`in_one_write`], for a statement that has lost a race for the `contended` rows and aggregates.
pub(crate) async fn recompute<A: Attempt>(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
    attempt: A,
    contended: Vec<Subject<Schedule>>,
) -> Result<A::Done, SubmitError> {
    let node = context.database.node().clone();
    let moves = RetryBudget::default();
    node.store_computed(&mut Runner { context, statement, attempt, moves }, contended).await
}

/// Classifies the failure of an attempt. `subjects` returns the aggregates to reserve after a conflict.
pub(crate) fn classify(
    error: SubmitError,
    subjects: impl FnOnce() -> Vec<Subject<Schedule>>,
) -> Failure {
    match &error {
        SubmitError::Write(WriteError::Conflict | WriteError::VersionMismatch { .. }) => {
            AttemptError::Late(subjects())
        }
        SubmitError::Write(cause) if cause.is_retryable(false) => AttemptError::Moved(error),
        _ => AttemptError::Failed(error),
    }
}

/// Converts an error that running the statement again would not avoid.
pub(crate) fn failed(error: impl Into<SubmitError>) -> Failure {
    AttemptError::Failed(error.into())
}

/// Decides commands on top of those in the statement's open write.
pub(super) async fn decide(
    context: &mut StatementContext,
    Commands { requests, leg_ids, .. }: Commands<'_>,
    statement: &running::StatementGuard,
) -> Result<Decided, SubmitError> {
    let mut open = context.parts.close().ok_or(WriteError::Conflict)?;
    super::text_limits::check_metadata(open.write.metadata())?;
    open.leg_ids = open.leg_ids.max(leg_ids);

    let result = if open.is_bulk {
        if leg_ids.needs_check() {
            leg_ids::note_requests(&mut open.bulk_leg_ids, &requests);
        }
        statement.wait(open.write.decide(requests, CHUNK_DEADLINE)).await?
    } else {
        let deadline = running::write_timeouts(statement.timeout()).started;
        let result = statement.wait(open.write.decide(requests.clone(), deadline)).await?;
        match &result {
            Ok(decided) => {
                if context.database.is_write_node() {
                    check_assignments(&requests, decided)?;
                }
                open.decided.extend(requests);
            }
            Err(WriteError::Refused {
                refusal:
                    Refusal::AlreadyExists(_) | Refusal::LegExists(_) | Refusal::ChildExists(..),
                ..
            }) if !open.has_commands => {
                // A refusal aborts a write, but ON CONFLICT DO NOTHING continues after a duplicate key.
                open.write = context.database.node().begin(context.metadata()).nowait(true);
                open.holds = false;
            }
            Err(_) => {}
        }
        result
    };

    if result.is_ok() {
        reserve_memory(&mut open)?;
        open.has_commands = true;
    }
    context.parts.open(open);
    Ok(result?)
}

/// Fails with 23505 if decided requests repeat an assignment. An airplane accepts such a command, but emits no event.
fn check_assignments(requests: &[Request<Schedule>], decided: &Decided) -> Result<(), SqlError> {
    for (request, emitted) in requests.iter().zip(&decided.emitted) {
        if let (AggregateId::Airplane(registration), Some(Command::AddRotation(rotation)), 0) =
            (request.id, &request.command, emitted)
        {
            return Err(sqlstate::rotation_already_assigned(registration, *rotation));
        }
    }
    Ok(())
}

/// Draws the memory of a write from the node's pool, or fails with 53200.
fn reserve_memory(open: &mut OpenWrite) -> Result<(), SqlError> {
    let bytes = open.write.bytes().saturating_sub(UNPOOLED_WRITE_BYTES);
    open.memory.resize(bytes.saturating_mul(MEMORY_PER_WRITTEN_BYTE)).map_err(|error| {
        error.with_hint(
            "Nothing was stored. Split the write into several statements, \
             or raise memory_limit_bytes.",
        )
    })
}

/// The attempts of one statement.
struct Runner<'s, A> {
    context: &'s mut StatementContext,
    statement: &'s running::StatementGuard,
    attempt: A,
    moves: RetryBudget,
}

impl<A: Attempt> Runner<'_, A> {
    /// Runs the statement once, and commits its commands through `write`, which `holds` its aggregates or nothing.
    async fn run(&mut self, write: Write<Schedule>, holds: bool) -> AttemptResult<A::Done> {
        let Self { context, statement, attempt, moves } = self;
        let memory = PoolShare::new(&context.database.shared().memory);
        context.parts.open(OpenWrite::new(
            write.nowait(!attempt.waits()),
            holds,
            A::IS_BULK,
            memory,
        ));
        let mut result = attempt.run(context, statement).await;
        if let Some(mut open) = context.parts.close().filter(|open| open.has_commands) {
            moves.record_progress();
            let mut decided = std::mem::take(&mut open.decided);
            if result.is_ok()
                && let Err(failure) = commit(context, open, &mut decided, statement).await
            {
                result = Err(failure);
            }
            if let Err(AttemptError::Late(contended)) = &mut result {
                contended.extend(decided.iter().map(Request::subject));
            }
        }
        if matches!(result, Err(AttemptError::Late(_))) {
            // The next result may reveal the concurrent write, for example by reporting that no row matched.
            context.visibility.note_concurrent_write();
        }
        result
    }
}

impl<A: Attempt> Computed<Schedule> for Runner<'_, A> {
    type Done = A::Done;
    type Error = SubmitError;

    fn metadata(&self) -> Metadata {
        let metadata = self.context.metadata();
        let note = metadata.note.or_else(|| self.attempt.note());
        Metadata { undoes: self.attempt.undoes().into(), note, ..metadata }
    }

    async fn store(&mut self, write: Write<Schedule>, after: &Positions) -> AttemptResult<A::Done> {
        self.context.visibility.wait_for(after, self.statement).await.map_err(failed)?;
        self.run(write, true).await
    }

    fn locks_as(&self, transaction: Uuid) {
        self.context.lock_owner.set(transaction);
    }

    async fn stopped(&self) -> SubmitError {
        lock_wait_ended(self.context, self.statement).await.into()
    }

    fn failed(&self, error: WriteError<Schedule>) -> SubmitError {
        error.into()
    }
}

/// Completes the cascade of a fully decided write, checks its keys and commits it. `decided` is its copy of the commands.
async fn commit(
    context: &mut StatementContext,
    mut open: OpenWrite,
    decided: &mut Vec<Request<Schedule>>,
    statement: &running::StatementGuard,
) -> AttemptResult<()> {
    let late = || AttemptError::Late(Vec::new());
    let unstored = |error: WriteError<Schedule>| classify(error.into(), Vec::new);

    let commands = decided.iter().filter_map(|it| Some((it.id, it.command.as_ref()?)));
    let references = References::of_commands(commands);
    let cascade = missing_cascade(context, &references, statement).await.map_err(failed)?;
    if !cascade.is_empty() {
        decided.extend_from_slice(&cascade);
        match statement.wait(open.write.decide(cascade, COMMAND_DEADLINE)).await.map_err(failed)? {
            Err(WriteError::Refused { .. }) => return Err(late()),
            result => drop(result.map_err(unstored)?),
        }
    }

    if context.settings.idempotency_key() != open.write.metadata().idempotency_key {
        // The statement has set its key with `set_config` after its write began. The next attempt starts with that key.
        return Err(late());
    }

    let (ids, deadline) = if open.is_bulk {
        (open.bulk_leg_ids, COMMIT_DEADLINE)
    } else {
        (leg_ids::to_check(decided, open.leg_ids), COMMAND_DEADLINE)
    };
    // If a leg id was taken meanwhile, the next attempt finds that leg, and fails or follows its `ON CONFLICT` clause. A
    // load with the client's ids could only fail, and is not repeated for that. Neither is the commit of a write node.
    let may_find_leg = (!open.is_bulk || open.leg_ids == LegIdSource::FoundFree)
        && !context.database.is_write_node();
    let checking = unique_keys::check(&mut open.write, &context.database, ids, Vec::new());
    match statement.wait(checking).await.map_err(failed)? {
        Err(error) if may_find_leg && leg_ids::is_taken(&error) => return Err(late()),
        checked => checked.map_err(unstored)?,
    }

    // After this check, the commit can no longer be cancelled, so that the client learns its outcome.
    statement.check().map_err(failed)?;
    let outcome = open.write.commit(deadline).await.map_err(unstored)?;
    note_stored(context, &outcome);
    Ok(())
}

/// Returns whether the aggregate that refused a command has changed since the snapshot from which the command was
/// computed.
pub(crate) async fn has_changed(
    context: &mut StatementContext,
    (id, _): &Subject<Schedule>,
    basis: &Snapshot,
    statement: &running::StatementGuard,
) -> Result<bool, SqlError> {
    read_newest(context, statement).await?;
    let newest = context.database.shared().projections.snapshot();
    Ok(newest.version(id)? != basis.version(id)?)
}
