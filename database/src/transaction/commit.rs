//! COMMIT: converts a transaction's events back into commands, and decides all of them before storing any.
//!
//! ```text
//! fast path      commands at the versions that were read, and a version check of each aggregate that was only read
//! checked path   reserve the aggregates ──▶ read the latest state ──▶ check ──▶ commands at the latest versions
//! ```
//!
//! The fast path costs no more than the commands themselves. The checked path runs if an aggregate's version has
//! changed, or if the transaction has reads that no version covers, such as predicates or the absence of a leg. It
//! reserves the aggregates, waits until the projections contain every earlier decision, and looks for a [`Conflict`].
//!
//! A commit that meets a row lock queues for its rows like `SELECT … FOR UPDATE`, before it reserves any aggregate.
//! Deadlock detection and `lock_timeout` only see waits in that queue.
//!
//! Aggregates are reserved in shard order, so two commits that need the same ones wait instead of deadlocking. Reads
//! that no version covers are protected by one sentinel aggregate per shard, which never has events. On the checked
//! path, a commit that has such reads or is SERIALIZABLE reserves the sentinels of all shards. On the fast path, a
//! SERIALIZABLE commit adds a request without a command for one sentinel, in the shard of its first event.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::{ShardId, Version};
use rotabase_engine::schedule::{AggregateId, Command, Refusal, RotationId, Schedule};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{Cancel, Conflict, Footprint};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{Outcome, Request, RowLock, Subject, Write, WriteError, offload};
use uuid::Uuid;

use super::new_leg_ids;
use super::open_write::{CHUNK_DEADLINE, COMMIT_DEADLINE};
use super::pending_catalog::commit_check;
use super::row_locks::lock_rows;
use super::submit::note_stored;
use crate::state::blocking::blocking;
use crate::state::session::api::Severity;
use crate::state::session::running;
use crate::state::session::submit_error::SubmitError;
use crate::state::sqlstate;
use crate::transaction::StatementContext;
use crate::transaction::open::{CommitRequest, OpenTransaction, PendingEvent, command_of};
use crate::transaction::unique_keys;

/// The maximum number of requests that a single-shard transaction submits in one step.
const STEP_REQUESTS_MAX: usize = 1024;

/// The number of requests decided at a time. A longer transaction takes the checked path directly, so that nothing is
/// decided twice.
const CHUNK_REQUESTS: usize = 4096;

/// The maximum number of attempts on the checked path. An attempt can fail because of a leader change or a row lock.
const CHECKS_MAX: usize = 4;

/// The start of the search for sentinel ids. A shard's sentinel is the first rotation id from here on that hashes to
/// the shard.
const SERIAL_ROTATIONS: u128 = 0x7fb1_c9a5_0d3e_4a62_9b57_0000_0000_0000;

/// The reason why a commit attempt failed.
enum CommitFailure {
    /// A leader changed. Nothing was stored, so the attempt can be retried with the new leader.
    Moved(SqlError),
    /// An aggregate does not have the expected version.
    Changed(SqlError),
    /// Another transaction has reserved an aggregate or locked a row.
    Busy(SqlError),
    /// An aggregate refused a command in its current state.
    Refused(SqlError),
    Failed(SqlError),
}

impl From<SqlError> for CommitFailure {
    fn from(error: SqlError) -> Self {
        Self::Failed(error)
    }
}

impl CommitFailure {
    fn into_error(self) -> SqlError {
        match self {
            Self::Moved(error)
            | Self::Changed(error)
            | Self::Busy(error)
            | Self::Refused(error)
            | Self::Failed(error) => error,
        }
    }
}

/// Stores a transaction's writes, unless they conflict with concurrent transactions.
pub(crate) async fn commit_transaction(
    context: &mut StatementContext,
    txn: OpenTransaction,
    statement: &running::StatementGuard,
) -> Result<()> {
    if !txn.deferred().is_empty() {
        return Box::pin(super::deferred::commit(context, txn, statement)).await;
    }
    if let Some(found) = txn.lost_update {
        return Err(describe(found, &context.database.projections().snapshot()));
    }
    let in_scenario = txn.in_scenario();
    let finished = if in_scenario && txn.has_written() {
        let (now, limits) = (context.now(), context.limits(statement));
        let finishing = blocking(move || txn.finish_scenario(now, &limits)).await;
        let (finished, warnings) = finishing.map_err(|error| statement.explain(error))?;
        for warning in warnings {
            context.notices.add(Severity::Warning, warning);
        }
        finished
    } else {
        txn.finish(context.settings.validates_reads())
    };
    let Some(mut finished) = finished else { return Ok(()) };
    finished.adds_rotations &= context.cluster_supports_planning();
    super::text_limits::check_metadata(&finished.metadata(context))?;
    let finished = Arc::new(finished);
    match store_finished(context, &finished, statement).await {
        Ok(outcome) => {
            note_stored(context, &outcome);
            if in_scenario && context.take_stored().is_some() {
                let message =
                    "rotabase.verdict does not report the effects of a change in a scenario";
                context.notices.warn(SqlState::WARNING, message);
            }
            Ok(())
        }
        Err(error) => {
            if error.state == SqlState::SERIALIZATION_FAILURE {
                see_conflicting_writes(context, statement).await;
                new_leg_ids::report_taken(context, &finished, statement).await?;
            }
            Err(error)
        }
    }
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

async fn store_finished(
    context: &mut StatementContext,
    finished: &Arc<CommitRequest>,
    statement: &running::StatementGuard,
) -> Result<Outcome> {
    let length = finished.length();
    offload::rest_if_large(length).await;
    let is_short = length <= CHUNK_REQUESTS;
    finished.assert_consistent();
    let mut checked = usize::from(!is_short || finished.needs_check());
    let mut has_locked = false;
    let mut moves = RetryBudget::default();
    loop {
        assert!(checked <= CHECKS_MAX, "the attempts on the checked path are bounded");
        let stored = if checked == 0 {
            store_at_known_versions(context, finished, has_locked, &mut moves, statement).await
        } else {
            store_checked(context, finished, &mut moves, statement).await
        };
        match stored {
            Ok(outcome) => return Ok(outcome),
            Err(CommitFailure::Changed(_)) if checked < CHECKS_MAX => checked += 1,
            Err(CommitFailure::Busy(_)) if checked < CHECKS_MAX => {
                checked += usize::from(std::mem::replace(&mut has_locked, true));
                lock_rows(context, finished.changed_rows(), true, statement).await?;
            }
            Err(CommitFailure::Refused(_)) if checked == 0 => checked = 1,
            Err(CommitFailure::Moved(_))
                if statement.wait(moves.wait(context.database.node())).await? => {}
            Err(unstored) => return Err(unstored.into_error()),
        }
    }
}

/// The fast path: stores a transaction if every aggregate that it read or wrote still has the expected version. It
/// waits in a shard's queue only if the transaction already holds the locks of its rows (`has_locked`), so that it
/// never waits there for a row lock.
async fn store_at_known_versions(
    context: &StatementContext,
    finished: &Arc<CommitRequest>,
    has_locked: bool,
    moves: &mut RetryBudget,
    statement: &running::StatementGuard,
) -> Result<Outcome, CommitFailure> {
    let node = context.database.node();
    let shard_of = |id: &AggregateId| node.shard_of(id);
    let requests = finished.requests_at_known_versions(&shard_of)?;
    debug_assert!(!finished.needs_check(), "versions cover all reads of the fast path");
    debug_assert!(
        requests.is_sorted_by_key(|request| shard_of(&request.id)),
        "the requests are in shard order"
    );
    let locks_keys_locally = node.is_sole_voter() && context.settings.idempotency_key().is_none();
    let is_one_step = requests.len() <= STEP_REQUESTS_MAX
        && context.transaction.stored_as().is_none()
        && same_shard(&requests, &shard_of)
        && (locks_keys_locally || !finished.has_unique_keys(context));
    if is_one_step {
        // The transaction fits in one log entry of one shard, which decides and stores it in one step.
        statement.check()?;
        let timeouts = running::write_timeouts(statement.timeout());
        let (requests, metadata) = ((requests, finished.leg_ids), finished.metadata(context));
        let stored =
            unique_keys::execute(&context.database, requests, metadata, timeouts, !has_locked)
                .await;
        return stored.map_err(|error| unstored(error, moves, statement));
    }
    let mut write = node.begin(finished.metadata(context));
    decide(&mut write, requests, moves, statement).await?;
    store(context, finished, write, moves, statement).await
}

/// The checked path: stores a transaction unless it conflicts with the current state, even if versions differ.
async fn store_checked(
    context: &StatementContext,
    finished: &Arc<CommitRequest>,
    moves: &mut RetryBudget,
    statement: &running::StatementGuard,
) -> Result<Outcome, CommitFailure> {
    let node = context.database.node();
    let mut write = node.begin(finished.metadata(context));
    let held = finished.held(node.shards(), &|id| node.shard_of(id));
    debug_assert!(
        finished.indexes().all(|index| held.contains(&(finished.id_at(index), None))),
        "the aggregate of every command is reserved before the check"
    );
    let after = statement.wait(write.hold(&held)).await?;
    let after = after.map_err(|error| unstored(error, moves, statement))?;
    context.visibility.wait_for(&after, statement).await?;
    let newest = context.database.shared().projections.snapshot();
    let (checked, seen, cancel) = (Arc::clone(finished), newest.clone(), statement.cancel());
    let validated = blocking(move || checked.validate(&seen, &cancel)).await;
    validated.map_err(|error| statement.explain(error))?;
    // Shards without writes also take part, so that their reservations last until the transaction is stored.
    let looked_at: BTreeSet<AggregateId> = held.into_iter().map(|(id, _)| id).collect();
    let looked_at: Vec<_> = looked_at.into_iter().filter(|it| !finished.writes(it)).collect();
    for ids in looked_at.chunks(CHUNK_REQUESTS) {
        let check = |id: &AggregateId| Ok(Request::check(*id, newest.version(id)?));
        let checks = ids.iter().map(check).collect::<Result<_>>()?;
        decide(&mut write, checks, moves, statement).await?;
    }
    debug_assert!(!write.has_events(), "version checks emit no events");
    let all: Vec<usize> = finished.indexes().collect();
    for indexes in all.chunks(CHUNK_REQUESTS) {
        let requests = finished.commands(indexes, |id| Ok(newest.version(id)?))?;
        decide(&mut write, requests, moves, statement).await?;
    }
    store(context, finished, write, moves, statement).await
}

async fn decide(
    write: &mut Write<Schedule>,
    requests: Vec<Request<Schedule>>,
    moves: &mut RetryBudget,
    statement: &running::StatementGuard,
) -> Result<(), CommitFailure> {
    let count = requests.len();
    let decided = statement.wait(write.decide(requests, CHUNK_DEADLINE)).await?;
    let decided = decided.map_err(|error| unstored(error, moves, statement))?;
    assert_eq!(decided.versions.len(), count, "every request is decided before any is stored");
    Ok(())
}

async fn store(
    context: &StatementContext,
    finished: &CommitRequest,
    mut write: Write<Schedule>,
    moves: &mut RetryBudget,
    statement: &running::StatementGuard,
) -> Result<Outcome, CommitFailure> {
    moves.record_progress();
    if let Some(check) = pending_check(context) {
        match decide(&mut write, vec![check], moves, statement).await {
            Err(CommitFailure::Changed(error)) => {
                let detail =
                    "The commit took so long that its change of roles and views was discarded.";
                return Err(error.with_detail(detail).into());
            }
            decided => decided?,
        }
    }
    if finished.has_unique_keys(context) {
        let checked =
            Box::pin(new_leg_ids::check(context, finished, &mut write, statement)).await?;
        checked.map_err(|error| unstored(error, moves, statement))?;
    }
    statement.check()?;
    // The commit can no longer be cancelled, so that the client learns its outcome.
    let stored = write.commit(COMMIT_DEADLINE).await;
    stored.map_err(|error| unstored(error, moves, statement))
}

/// Returns the request that fails the commit if its change of roles and views has been discarded.
pub(super) fn pending_check(context: &StatementContext) -> Option<Request<Schedule>> {
    commit_check(&context.database, context.transaction.stored_as()?)
}

fn unstored(
    error: WriteError<Schedule>,
    moves: &RetryBudget,
    statement: &running::StatementGuard,
) -> CommitFailure {
    if moves.explain(&error) && !matches!(error, WriteError::Conflict) {
        assert!(
            !matches!(error, WriteError::OutcomeUnknown),
            "a commit that may be stored is never retried"
        );
        return CommitFailure::Moved(SubmitError::from(error).into_sql_error(statement));
    }
    match error {
        WriteError::Refused { refusal, .. } => CommitFailure::Refused(refused(&refusal)),
        WriteError::VersionMismatch { .. } => CommitFailure::Changed(conflict()),
        WriteError::Conflict => CommitFailure::Busy(conflict()),
        error => CommitFailure::Failed(SubmitError::from(error).into_sql_error(statement)),
    }
}

impl CommitRequest {
    /// Fails with 40001 if the transaction conflicts with a change in `newest`.
    fn validate(&self, newest: &Snapshot, cancel: &Cancel) -> Result<()> {
        let Some(found) = self.footprint().conflict(newest, cancel)? else { return Ok(()) };
        let error = describe(found, newest);
        if self.serializable {
            return Err(error);
        }
        let reads = &self.recorded.essential(&self.events);
        let remaining = Footprint { reads, ..self.footprint() }.conflict(newest, cancel)?;
        Err(match remaining {
            Some(_) => error,
            None => error.with_hint(
                "The transaction might succeed if retried. \
                 With rotabase.validate_reads = off, rows that it only queried cause no conflict.",
            ),
        })
    }

    /// Checks the properties on which the conversion of events into commands relies.
    fn assert_consistent(&self) {
        assert!(!self.events.is_empty(), "a transaction without events stores nothing");
        assert!(self.bases.len() <= self.events.len(), "each written aggregate has an event");
        debug_assert!(
            self.required.iter().all(|id| !self.writes(&AggregateId::Rotation(*id))),
            "a written rotation needs no check of its existence"
        );
        debug_assert!(
            self.has_version_checks(),
            "the first command for each aggregate expects a version"
        );
    }

    /// Returns whether the first event of each written aggregate directly follows its base version.
    fn has_version_checks(&self) -> bool {
        let mut unseen = self.bases.clone();
        self.events
            .iter()
            .all(|(id, version, _)| unseen.remove(id).is_none_or(|base| *version == base.next()))
    }

    /// Returns the metadata for the transaction's events, including the changes that it undoes.
    fn metadata(&self, context: &StatementContext) -> Metadata {
        let metadata = context.metadata();
        let note = metadata.note.or_else(|| self.merge_note());
        Metadata { undoes: self.undone.clone().into(), note, ..metadata }
    }

    /// Returns whether the commit must lock an idempotency key or leg ids.
    fn has_unique_keys(&self, context: &StatementContext) -> bool {
        self.leg_ids.needs_check() || context.settings.idempotency_key().is_some()
    }

    /// Returns the number of requests, including the version checks of its reads.
    fn length(&self) -> usize {
        self.events.len() + self.required.len() + self.reads.aggregates().count()
    }

    /// Returns the indexes of all commands: one per event, followed by one per rotation that must exist.
    fn indexes(&self) -> std::ops::Range<usize> {
        0..self.events.len() + self.required.len()
    }

    /// Returns whether the transaction writes to the aggregate `id`.
    fn writes(&self, id: &AggregateId) -> bool {
        self.bases.contains_key(id)
    }

    /// Returns the commands and version checks for the fast path, in shard order.
    fn requests_at_known_versions(
        &self,
        shard_of: &impl Fn(&AggregateId) -> ShardId,
    ) -> Result<Vec<Request<Schedule>>> {
        let all: Vec<usize> = self.indexes().collect();
        let mut requests = self.commands(&all, |id| Ok(self.bases[id]))?;
        let looked_at = self.reads.aggregates().filter(|(id, _)| !self.writes(id));
        requests.extend(looked_at.map(|(id, read)| Request::check(*id, read.version)));
        if let (true, Some((id, ..))) = (self.serializable, self.events.first()) {
            let id = serial_aggregate(shard_of(id), shard_of);
            requests.push(Request { id, expected_version: None, command: None });
        }
        // The sort is stable, so the commands for one aggregate keep their order.
        requests.sort_by_cached_key(|request| shard_of(&request.id));
        Ok(requests)
    }

    /// Returns the aggregate of the command at `index`.
    fn id_at(&self, index: usize) -> AggregateId {
        match self.events.get(index) {
            Some((id, ..)) => *id,
            None => AggregateId::Rotation(self.required[index - self.events.len()]),
        }
    }

    /// Returns the commands at `indexes`. The first command for each aggregate expects the version from `version_of`.
    fn commands(
        &self,
        indexes: &[usize],
        version_of: impl Fn(&AggregateId) -> Result<Version>,
    ) -> Result<Vec<Request<Schedule>>> {
        let request = |index: &usize| {
            let id = self.id_at(*index);
            let Some((_, version, event)) = self.events.get(*index) else {
                return Ok(Request::new(id, Command::RequireRotation));
            };
            let is_first = *version == self.bases[&id].next();
            let expected = is_first.then(|| version_of(&id)).transpose()?;
            let command = match command_of(event.clone()) {
                // Add the rotation instead of replacing one, because a concurrent transaction may have assigned another
                // rotation to the airplane.
                Command::AssignRotation(rotation) if self.adds_rotations => {
                    Command::AddRotation(rotation)
                }
                command => command,
            };
            Ok(Request::new(id, command).expecting(expected))
        };
        indexes.iter().map(request).collect()
    }

    /// Returns an exclusive lock for each existing row that the transaction changes.
    fn changed_rows(&self) -> Vec<RowLock<Schedule>> {
        let row = |(id, _, event): &PendingEvent| {
            Some((*id, Schedule::changed_part(&command_of(event.clone()))?))
        };
        let rows: BTreeSet<_> = self.events.iter().filter_map(row).collect();
        rows.into_iter().map(|row| RowLock { row, shared: false }).collect()
    }

    /// Returns the aggregates to reserve on the checked path.
    fn held(
        &self,
        shards: u16,
        shard_of: &impl Fn(&AggregateId) -> ShardId,
    ) -> BTreeSet<Subject<Schedule>> {
        let required = self.required.iter().copied().map(AggregateId::Rotation);
        let ids = self.reads.aggregates().map(|(id, _)| *id).chain(required);
        let mut held: BTreeSet<_> =
            ids.chain(self.bases.keys().copied()).map(|id| (id, None)).collect();
        if self.serializable || self.reads.has_ranges() {
            held.extend(
                (0..shards).map(|shard| (serial_aggregate(ShardId(shard), shard_of), None)),
            );
        }
        held
    }
}

/// Returns the sentinel aggregate of a shard, which protects reads that no version covers.
pub(super) fn serial_aggregate(
    shard: ShardId,
    shard_of: &impl Fn(&AggregateId) -> ShardId,
) -> AggregateId {
    let mut ids = (SERIAL_ROTATIONS..)
        .map(|number| AggregateId::Rotation(RotationId(Uuid::from_u128(number))));
    ids.find(|id| shard_of(id) == shard).expect("some id hashes to every shard")
}

fn same_shard(requests: &[Request<Schedule>], shard_of: &impl Fn(&AggregateId) -> ShardId) -> bool {
    match (requests.first(), requests.last()) {
        (Some(first), Some(last)) => shard_of(&first.id) == shard_of(&last.id),
        _ => true,
    }
}

/// Returns a serialization failure (40001) with a hint to retry.
fn conflict() -> SqlError {
    let mut error = sqlstate::conflict();
    error.hint = Some("The transaction might succeed if retried.".to_owned());
    error
}

/// Returns a serialization failure for a command that was valid in the transaction but is refused now.
fn refused(refusal: &Refusal) -> SqlError {
    let refused = sqlstate::refused(refusal);
    let detail = refused.detail.unwrap_or(refused.message);
    conflict().with_detail(detail)
}

/// Returns a serialization failure that names the conflicting leg or aggregate.
fn describe(found: Conflict, newest: &Snapshot) -> SqlError {
    let what = match found {
        Conflict::Anything => {
            let detail = "Too much has changed since the transaction began to check for conflicts individually.";
            return conflict().with_detail(detail);
        }
        Conflict::Leg(leg) => match newest.leg(leg) {
            Ok(Some(row)) => format!("Leg {} ({leg}) has", row.leg.label()),
            Ok(None) | Err(_) => format!("Leg {leg} has"),
        },
        Conflict::Aggregate(AggregateId::Airport(code)) => format!("Airport {code} has"),
        Conflict::Aggregate(AggregateId::Airplane(registration)) => {
            format!("Airplane {registration} has")
        }
        Conflict::Aggregate(id @ (AggregateId::Flight(_) | AggregateId::IdempotencyKey(_))) => {
            format!("{} {id} has", id.type_name())
        }
        Conflict::Aggregate(AggregateId::Scenario(id)) => match newest.scenario(id) {
            Ok(Some(row)) => format!("Scenario \"{}\" has", row.attributes.name),
            Ok(None) | Err(_) => "The scenario has".to_owned(),
        },
        Conflict::Aggregate(AggregateId::Rotation(id)) => {
            match newest.rotation(id).ok().flatten().and_then(|row| row.name) {
                Some(name) => format!("Rotation \"{name}\" ({id}) has"),
                None => format!("Rotation {id} has"),
            }
        }
    };
    conflict().with_detail(format!("{what} changed since the transaction read or wrote it."))
}
