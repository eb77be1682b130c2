//! Checks the keys that must be unique across all shards: a write's idempotency key, and the ids of its new legs.
//!
//! A fully decided write locks all its keys at once ([`rotabase_raft::KeyLocks`]), looks them up, and commits while it
//! holds the locks. A write without such keys skips these steps.
//!
//! A small write instead commits in one step, in the same log entry as concurrent statements. It falls back to the general
//! order if a key may be used.
//!
//! - With one shard, it looks its keys up without waiting, and the leader checks the rest of the log
//!   ([`rotabase_raft::UnusedKeys`]).
//! - On a single node with several shards, it takes the locks of its leg ids first. It also falls back if an aggregate is
//!   reserved, or if it has an idempotency key.

use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{Command, LegId, Refusal, Schedule};
use rotabase_queries::projection::{IdempotencyKey, LegIdChanges, NewLegIds};
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{
    KeyLocks, Node, Outcome, ReadValues, Request, Timeouts, UnusedKeys, WaitLimits, Write,
    WriteError,
};
use tokio::time::{Instant, timeout_at};

use crate::node::leg_ids::{LegIdSource, wait_for_projections};
use crate::node::{COMMAND_DEADLINE, Database, leg_ids};
use crate::transaction::idempotency::lookup::check_unused;
use crate::transaction::remote_lookup;

/// Writes that add more legs than this sort and look up their ids on a blocking thread.
pub(super) const INLINE_IDS_MAX: usize = 256;

/// How long a write keeps its key locks while its outcome is unknown. In effect, it keeps them until the node closes.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(365 * 24 * 3600);

type Result<T> = std::result::Result<T, WriteError<Schedule>>;

/// Locks and looks up the keys that a fully decided write introduces. On success no other write can introduce them before
/// this one ends.
///
/// A used idempotency key takes precedence over a taken leg id. That fails with [`Refusal::LegExists`], and the refusal
/// names no request. Dropping the future is safe, provided that the write is dropped too.
///
/// The write relies on the absence of the legs in `absent`. Their ids are treated like those of its new legs.
pub(super) async fn check(
    write: &mut Write<Schedule>,
    database: &Database,
    changes: LegIdChanges,
    absent: Vec<LegId>,
) -> Result<()> {
    let is_large = changes.additions() + absent.len() > INLINE_IDS_MAX;
    let ids = run(is_large, move || changes.into_new_ids().map(|ids| ids.with(absent)));
    let ids = ids.await?.map_err(taken)?;
    let key = if write.has_events() { IdempotencyKey::of(write.metadata()) } else { None };
    if ids.is_empty() && key.is_none() {
        return Ok(());
    }

    let hash = key.as_ref().map(IdempotencyKey::lock_hash);
    let locks = KeyLocks::for_keys(hash.into_iter().chain(ids.keys()));
    let is_local = !is_large && key.is_none() && write.node().locks_keys_locally();
    let positions = if is_local {
        write.lock_keys_locally(locks).await?
    } else {
        write.lock_keys(locks).await?
    };
    if is_local && are_free_at(database, &ids, &positions)? {
        return Ok(());
    }

    if let Some(key) = &key {
        check_unused(database, key, &positions).await?;
    }
    if ids.is_empty() {
        return Ok(());
    }

    let found = if database.is_write_node() {
        Box::pin(remote_lookup::first_taken(database, &ids, &positions)).await?
    } else {
        wait_for_projections(database.shared(), &positions).await?;
        let snapshot = database.projections().snapshot();
        run(is_large, move || ids.first_taken(&snapshot)).await?.map_err(WriteError::Store)?
    };
    found.map_or(Ok(()), |id| Err(taken(id)))
}

/// Returns whether the leader checks the keys of this node's small writes. A write node cannot look them up first.
pub(crate) fn leader_checks_keys(database: &Database) -> bool {
    database.node().leader_checks_keys() && !database.is_write_node()
}

/// Returns `true` if a single node has no committed leg with one of the ids, without waiting for the projections.
/// `false` proves nothing.
async fn are_free(database: &Database, ids: &NewLegIds) -> Result<bool> {
    are_free_at(database, ids, &database.node().published_barrier().await?)
}

fn are_free_at(database: &Database, ids: &NewLegIds, positions: &Positions) -> Result<bool> {
    let unapplied = &database.shared().unapplied_leg_ids;
    unapplied
        .are_free((database.node(), database.projections()), ids, positions)
        .map_err(WriteError::Store)
}

/// Returns positions that cover every write that has locked an idempotency key so far. Waits for the outcome of such
/// a write if it is still in doubt.
pub(crate) async fn settle(node: &Node<Schedule>, key: &IdempotencyKey) -> Result<Positions> {
    let mut write = node.begin(Metadata::default());
    write.lock_keys(KeyLocks::for_keys([key.lock_hash()])).await
}

/// Stores one statement as [`Node::execute`] does, with its keys checked. With `nowait` it fails with
/// [`WriteError::Conflict`] instead of waiting for aggregates, as [`Node::execute_with_limits`] does.
pub(crate) fn execute(
    database: &Database,
    requests: (Vec<Request<Schedule>>, LegIdSource),
    metadata: Metadata,
    limits: impl Into<WaitLimits>,
    nowait: bool,
) -> impl Future<Output = Result<Outcome>> {
    let (values, limits) = (ReadValues::default(), limits.into());
    execute_with_read_values(database, requests, values, metadata, limits, nowait)
}

/// Like [`execute`]. A version check also passes at a later version that has its `values`.
pub(super) async fn execute_with_read_values(
    database: &Database,
    (requests, ids): (Vec<Request<Schedule>>, LegIdSource),
    values: ReadValues<Schedule>,
    metadata: Metadata,
    limits: WaitLimits,
    nowait: bool,
) -> Result<Outcome> {
    let changes = leg_ids::to_check(&requests, ids);
    if changes.additions() > 0 || metadata.idempotency_key.is_some() {
        let statement = (requests, values, changes);
        return Box::pin(execute_checked(database, statement, metadata, &limits, nowait)).await;
    }
    database.node().execute_with_read_values(requests, values, metadata, limits, nowait).await
}

/// Like [`execute`], for commands that belong to no session. Later reads on this node see their events.
pub(crate) async fn execute_for_node(
    database: &Database,
    requests: (Vec<Request<Schedule>>, LegIdSource),
    metadata: Metadata,
) -> Result<Outcome> {
    let outcome = execute(database, requests, metadata, COMMAND_DEADLINE, false).await?;
    database.shared().acknowledged.note(&outcome.positions);
    Ok(outcome)
}

/// Like [`execute`], for a statement that has an idempotency key or adds legs with the ids in `changes`.
async fn execute_checked(
    database: &Database,
    (requests, values, changes): (Vec<Request<Schedule>>, ReadValues<Schedule>, LegIdChanges),
    metadata: Metadata,
    limits: &WaitLimits,
    nowait: bool,
) -> Result<Outcome> {
    let node = database.node();
    let timeouts = limits.timeouts;
    let until = Instant::now() + timeouts.started;

    let is_small = changes.additions() <= INLINE_IDS_MAX;
    let statement = (requests.as_slice(), &values, &metadata);
    match is_small.then(|| changes.clone().into_new_ids()) {
        Some(Ok(ids)) if leader_checks_keys(database) => {
            let outcome = execute_if_unused(database, statement, &ids, limits, nowait).await?;
            if let Some(outcome) = outcome {
                return Ok(outcome);
            }
        }
        Some(Ok(ids)) if node.locks_keys_locally() && metadata.idempotency_key.is_none() => {
            match execute_in_one_step(database, statement, &ids, (until, limits)).await {
                Ok(Some(outcome)) => return Ok(outcome),
                Ok(None) | Err(WriteError::Conflict) => {}
                Err(error) => return Err(error),
            }
        }
        _ => {}
    }

    let mut moves = RetryBudget::default();
    loop {
        let mut write =
            node.begin(metadata.clone()).nowait(nowait).with_read_values(values.clone());
        let checked = wait_to_start(until, limits, async {
            let decided = write.decide(requests.clone(), timeouts.started).await?;
            let checked = check(&mut write, database, changes.clone(), Vec::new()).await;
            checked.map_err(|error| with_request(error, &requests))?;
            moves.record_progress();
            Ok(decided)
        });

        let error = match checked.await {
            Ok(decided) => match write.commit(timeouts.ended).await {
                Ok(outcome) => {
                    return Ok(Outcome {
                        versions: decided.versions,
                        emitted: decided.emitted,
                        ..outcome
                    });
                }
                Err(error) => error,
            },
            Err(error) => {
                drop(write);
                error
            }
        };

        let is_late = nowait && matches!(error, WriteError::Conflict);
        if is_late || !moves.explain(&error) || !moves.wait(node).await {
            return Err(error);
        }
    }
}

/// Looks the keys up in the current snapshot, and has the leader store the statement unless a later entry may have one.
/// Returns `None` if nothing was stored. A key in the snapshot proves nothing, because its leg may have been deleted since.
async fn execute_if_unused(
    database: &Database,
    (requests, values, metadata): (&[Request<Schedule>], &ReadValues<Schedule>, &Metadata),
    ids: &NewLegIds,
    limits: &WaitLimits,
    nowait: bool,
) -> Result<Option<Outcome>> {
    let key = IdempotencyKey::of(metadata);
    let Some(keys) = look_up(database, ids, key.as_ref()).map_err(WriteError::Store)? else {
        return Ok(None);
    };

    let statement = (requests.to_vec(), values.clone());
    database
        .node()
        .execute_if_unused(statement, metadata.clone(), keys, limits.clone(), nowait)
        .await
}

/// Returns the keys with the position of the current snapshot, unless that has one of them.
fn look_up(
    database: &Database,
    ids: &NewLegIds,
    key: Option<&IdempotencyKey>,
) -> std::result::Result<Option<UnusedKeys<Schedule>>, StoreError> {
    let snapshot = database.projections().snapshot();
    let uses = key.map(|key| snapshot.key_uses(key, 1)).transpose()?;
    if uses.is_some_and(|it| !it.is_empty()) || ids.first_taken(&snapshot)?.is_some() {
        return Ok(None);
    }

    let keys = ids.keys().chain(key.map(IdempotencyKey::lock_hash)).collect();
    Ok(Some(UnusedKeys::at(keys, snapshot.positions())))
}

/// Locks the ids on a single node and stores the statement, which must start before `until`. Returns `None` if an id may
/// be taken. A holder of key locks must not wait, so a reserved aggregate fails with [`WriteError::Conflict`].
async fn execute_in_one_step(
    database: &Database,
    (requests, values, metadata): (&[Request<Schedule>], &ReadValues<Schedule>, &Metadata),
    ids: &NewLegIds,
    (until, limits): (Instant, &WaitLimits),
) -> Result<Option<Outcome>> {
    let node = database.node();
    let locked = wait_to_start(until, limits, async {
        let turn = node.key_turn(KeyLocks::for_keys(ids.keys())).await?;
        are_free(database, ids).await.map(|are_free| are_free.then_some(turn))
    });
    let Some(turn) = locked.await? else { return Ok(None) };

    let node = node.clone();
    let requests = requests.to_vec();
    let values = values.clone();
    let metadata = metadata.clone();
    let started = until.saturating_duration_since(Instant::now());
    let cancellation = limits.cancellation.clone();
    // A separate task keeps the locks until the outcome is final, even if the caller stops waiting.
    let stored = tokio::spawn(rotabase_raft::runtime::controlled(async move {
        let timeouts = Timeouts { started, ended: OUTCOME_TIMEOUT };
        let limits = WaitLimits { timeouts, cancellation };
        let outcome = node.execute_with_read_values(requests, values, metadata, limits, true).await;
        drop(turn);
        outcome
    }));
    match timeout_at(until + limits.timeouts.ended, stored).await {
        Ok(Ok(outcome)) => outcome.map(Some),
        Ok(Err(_)) | Err(_) => Err(WriteError::OutcomeUnknown),
    }
}

/// Awaits a step that stores nothing. Fails with [`WriteError::Deadline`] at `until`, or if the write is cancelled.
fn wait_to_start<T>(
    until: Instant,
    limits: &WaitLimits,
    step: impl Future<Output = Result<T>>,
) -> impl Future<Output = Result<T>> {
    // Each future that takes the large step by value would store it again.
    let step = timeout_at(until, limits.unless_cancelled(Box::pin(step)));
    async { step.await.ok().flatten().unwrap_or(Err(WriteError::Deadline)) }
}

fn taken(id: LegId) -> WriteError<Schedule> {
    WriteError::Refused { request: 0, refusal: Refusal::LegExists(id) }
}

/// Sets the request index of a refusal from [`check`] to the last request that adds the refused leg.
fn with_request(
    error: WriteError<Schedule>,
    requests: &[Request<Schedule>],
) -> WriteError<Schedule> {
    let WriteError::Refused { refusal: Refusal::LegExists(id), .. } = error else { return error };
    let adds = |request: &Request<Schedule>| matches!(&request.command, Some(Command::AddLeg(leg) | Command::ScheduleOpenLeg(leg)) if leg.id == id);
    let request = requests.iter().rposition(adds).unwrap_or(0);
    WriteError::Refused { request, refusal: Refusal::LegExists(id) }
}

/// Runs large work on a blocking thread, and small work in place.
async fn run<T: Send + 'static>(
    is_large: bool,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T> {
    if !is_large {
        return Ok(work());
    }
    let done = rotabase_raft::runtime::try_blocking(work).await;
    done.map_err(|error| WriteError::Store(StoreError::Io(error.to_string())))
}
