//! Decides and stores the commands of a COPY or a procedure, chunk by chunk.
//!
//! The commands are computed from a snapshot. Outside a transaction, a load that conflicts with a concurrent write is
//! recomputed, as an UPDATE is. The next attempt first reserves the contended rows and aggregates.

use std::collections::BTreeSet;
use std::time::Duration;

use rotabase_engine::schedule::Schedule;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::projection::{LegIdChanges, Snapshot};
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{Request, Subject, Write, WriteError};

use super::copy_in::{CommandSource, CommandStream, raced, with_line};
use super::input::ReadRows;
use crate::leg_ids::{self, LegIdSource};
use crate::read::{lock_wait_ended, read_newest};
use crate::session::access::Access;
use crate::session::running;
use crate::session::submit_error::SubmitError;
use crate::write::send;
use crate::{sqlstate, unique_keys};

/// The maximum time that deciding one chunk may wait for other statements.
const CHUNK_DEADLINE: Duration = Duration::from_secs(60);

/// The maximum time for committing a COPY.
const COMMIT_DEADLINE: Duration = Duration::from_secs(3600);

/// The maximum number of recomputations of a load. Each attempt reserves everything that earlier ones conflicted on, so
/// few are needed.
const RECOMPUTATIONS_MAX: u32 = 16;

/// The rows and aggregates that a load reserves.
type Subjects = BTreeSet<Subject<Schedule>>;

/// Why an attempt was not stored, with the error for the client if there is no further attempt.
enum LoadFailure {
    /// A leader has changed. Nothing was stored, and the next leader may accept it.
    Moved(SqlError),
    /// Concurrent writers have changed or reserved these rows and aggregates.
    Late(SqlError, Subjects),
    Failed(SqlError),
}

impl From<SqlError> for LoadFailure {
    fn from(error: SqlError) -> Self {
        Self::Failed(error)
    }
}

impl LoadFailure {
    /// Classifies an error that concerns no particular command.
    fn of(error: WriteError<Schedule>, moves: &RetryBudget) -> Self {
        let (is_late, is_moved) = (matches!(error, WriteError::Conflict), moves.explain(&error));
        let error = sqlstate::write_error(error);
        match (is_late, is_moved) {
            (true, _) => Self::Late(error, Subjects::new()),
            (false, true) => Self::Moved(error),
            (false, false) => Self::Failed(error),
        }
    }
}

/// Stores the commands of a source. In a transaction they are kept for COMMIT, like those of any statement.
pub(super) async fn store(
    access: &mut Access,
    source: &CommandSource<'_>,
    statement: &running::Statement,
) -> Result<ReadRows> {
    if access.transaction.open().is_some() {
        // A second pass would see the chunks that the first has added to the transaction.
        let finds_refusals = source.lists_refusals(access);
        let input = CommandStream::read(access, source, finds_refusals, statement).await?;
        let decided = decide_in_transaction(access, input, statement).await;
        return decided.map_err(|error| statement.explain(error));
    }
    let (mut moves, mut lost, mut recomputations) = (RetryBudget::default(), Subjects::new(), 0);
    loop {
        match attempt(access, source, &lost, &mut moves, statement).await {
            Ok(rows) => return Ok(rows),
            Err(LoadFailure::Moved(_))
                if statement.wait(moves.wait(access.database.node())).await? => {}
            Err(LoadFailure::Late(_, mut subjects)) if recomputations < RECOMPUTATIONS_MAX => {
                recomputations += 1;
                lost.append(&mut subjects);
                access.visibility.note_concurrent_write();
            }
            Err(LoadFailure::Failed(error))
                if names_record(&error) && source.lists_refusals(access) =>
            {
                let listed = Box::pin(find_bad_records(access, source, statement)).await;
                return Err(statement.explain(listed.err().filter(names_record).unwrap_or(error)));
            }
            Err(
                LoadFailure::Moved(error)
                | LoadFailure::Late(error, _)
                | LoadFailure::Failed(error),
            ) => {
                return Err(statement.explain(error));
            }
        }
    }
}

/// Returns whether an error concerns a record of the input.
fn names_record(error: &SqlError) -> bool {
    error.context.as_ref().is_some_and(|context| context.starts_with("COPY"))
}

/// Reads the source of a failed load again, and fails with all its bad records, including the refused ones. A load that
/// succeeds does not pay for this check.
async fn find_bad_records(
    access: &mut Access,
    source: &CommandSource<'_>,
    statement: &running::Statement,
) -> Result<()> {
    let mut input = CommandStream::read(access, source, true, statement).await?;
    while statement.wait(input.waiting.recv()).await?.is_some() {}
    input.ended().await.map(drop)
}

/// Reserves the contended subjects in `lost`, reads the source once and stores its commands.
async fn attempt(
    access: &mut Access,
    source: &CommandSource<'_>,
    lost: &Subjects,
    moves: &mut RetryBudget,
    statement: &running::Statement,
) -> Result<ReadRows, LoadFailure> {
    let mut write = access.database.node().begin(access.metadata());
    if !lost.is_empty() {
        let held = tokio::select! { biased;
            held = write.hold(lost) => held,
            error = lock_wait_ended(access, statement) => return Err(error.into()),
        };
        let positions = held.map_err(|error| LoadFailure::of(error, moves))?;
        access.visibility.wait_for(&positions, statement).await?;
    }
    let mut input = CommandStream::read(access, source, false, statement).await?;
    let mut new_legs = NewLegs::default();
    let decided = decide(access, &mut write, &mut input, &mut new_legs, moves, statement).await;
    match decided {
        Ok(has_commands) => {
            let rows = input.ended().await?;
            if has_commands {
                commit(access, write, new_legs, moves, statement).await?;
            }
            Ok(rows)
        }
        Err(moved @ LoadFailure::Moved(_)) => {
            // Wait for the reading thread to end, because the next attempt reads the same source again.
            let _ = input.ended().await;
            Err(moved)
        }
        Err(mut unstored) => {
            drop(write);
            drain(&mut input, &mut unstored, statement).await?;
            // Errors in the input take precedence over write errors.
            input.ended().await?;
            Err(unstored)
        }
    }
}

/// The legs that a load adds under ids that the server did not generate.
#[derive(Default)]
struct NewLegs {
    ids: LegIdChanges,
    source: LegIdSource,
}

/// Decides the chunks as they arrive, up to the first failure. Returns whether there were any commands.
async fn decide(
    access: &mut Access,
    write: &mut Write<Schedule>,
    input: &mut CommandStream,
    new_legs: &mut NewLegs,
    moves: &mut RetryBudget,
    statement: &running::Statement,
) -> Result<bool, LoadFailure> {
    let mut has_commands = false;
    while let Some(chunk) = statement.wait(input.waiting.recv()).await? {
        if chunk.requests.is_empty() {
            continue;
        }
        has_commands = true;
        access.check_time_zone_changes(&chunk.requests)?;
        if chunk.leg_ids.needs_check() {
            new_legs.source = chunk.leg_ids;
            leg_ids::note_requests(&mut new_legs.ids, &chunk.requests);
        }
        let subjects: Vec<_> = chunk.requests.iter().map(Request::subject).collect();
        let Err(error) = statement.wait(write.decide(chunk.requests, CHUNK_DEADLINE)).await? else {
            moves.record_progress();
            continue;
        };
        let is_late = match &error {
            WriteError::Conflict | WriteError::VersionMismatch { .. } => true,
            WriteError::Refused { request, .. } => {
                has_changed(access, &subjects[*request], &input.basis, statement).await?
            }
            _ => return Err(LoadFailure::of(error, moves)),
        };
        let error = with_line(error, input.table, &chunk.lines);
        return Err(if is_late {
            LoadFailure::Late(error, subjects.into_iter().collect())
        } else {
            LoadFailure::Failed(error)
        });
    }
    Ok(has_commands)
}

/// Returns whether the aggregate that refused a command has changed since the snapshot from which the command was
/// computed.
async fn has_changed(
    access: &mut Access,
    (id, _): &Subject<Schedule>,
    basis: &Snapshot,
    statement: &running::Statement,
) -> Result<bool> {
    read_newest(access, statement).await?;
    let newest = access.database.shared().projections.snapshot();
    Ok(newest.version(id)? != basis.version(id)?)
}

/// Reads the remainder of the input after a failure. After a conflict, also collects its aggregates for the next
/// attempt to reserve.
async fn drain(
    input: &mut CommandStream,
    unstored: &mut LoadFailure,
    statement: &running::Statement,
) -> Result<()> {
    while let Some(chunk) = statement.wait(input.waiting.recv()).await? {
        if let LoadFailure::Late(_, subjects) = unstored {
            subjects.extend(chunk.requests.iter().map(|request| (request.id, None)));
        }
    }
    Ok(())
}

/// Checks the idempotency key and the ids of the new legs, and commits.
async fn commit(
    access: &mut Access,
    mut write: Write<Schedule>,
    new_legs: NewLegs,
    moves: &RetryBudget,
    statement: &running::Statement,
) -> Result<(), LoadFailure> {
    let checked = unique_keys::check(&mut write, &access.database, new_legs.ids);
    let stored = match statement.wait(checked).await? {
        Ok(()) => write.commit(COMMIT_DEADLINE).await,
        // Another write has taken a leg id that was free in this attempt's snapshot. Retry, so that the load finds the
        // existing leg.
        Err(error) if leg_ids::is_taken(&error) && new_legs.source == LegIdSource::FoundFree => {
            return Err(LoadFailure::Late(raced(sqlstate::write_error(error)), Subjects::new()));
        }
        Err(error) => Err(error),
    };
    access.note_stored(&stored.map_err(|error| LoadFailure::of(error, moves))?);
    Ok(())
}

async fn decide_in_transaction(
    access: &mut Access,
    mut input: CommandStream,
    statement: &running::Statement,
) -> Result<ReadRows> {
    let mut refused = None;
    while let Some(chunk) = statement.wait(input.waiting.recv()).await? {
        if refused.is_some() || chunk.requests.is_empty() {
            continue;
        }
        let sent = send(access, chunk.requests, statement.timeout(), false, chunk.leg_ids);
        refused = match sent.await {
            Ok(_) => None,
            Err(SubmitError::Write(error)) => Some(with_line(error, input.table, &chunk.lines)),
            Err(error @ SubmitError::Transaction(_)) => Some(error.into_sql_error(statement)),
        };
    }
    let loaded = input.ended().await?;
    refused.map_or(Ok(loaded), Err)
}
