//! Enforces the primary key of `legs` for writes whose ids the server did not generate.
//!
//! Statements reject an id that their snapshot already shows. That misses concurrent writes, so [`check`] repeats the lookup
//! under the ids' key locks ([`rotabase_raft::KeyLocks`]) just before the commit. Generated ids are random and skip both steps.

pub(crate) mod repair;

use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::{Positions, ShardId};
use rotabase_engine::schedule::{Command, LegId, Refusal, Schedule};
use rotabase_queries::projection::{LegIdChanges, Projections, key_lock_aggregate};
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{KeyLocks, Node, Outcome, Request, Timeouts, Write, WriteError};

/// Writes that add more legs than this sort and look up their ids on a blocking thread.
const INLINE_IDS_MAX: usize = 256;

/// How long a node that cannot reach the leaders waits for its projections.
const CUT_OFF_TIMEOUT: Duration = Duration::from_secs(5);

type Result<T> = std::result::Result<T, WriteError<Schedule>>;

/// Where the ids of the legs that a statement adds come from. A transaction takes the greatest value of its statements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LegIdSource {
    /// The server generates the ids, or the statement adds no leg.
    #[default]
    Generated,
    /// The client chooses the ids. An id that is taken is a unique violation.
    Client,
    /// The statement adds legs only under ids that it found free, as `ON CONFLICT`, undo and SSIM loads do. An id that is taken
    /// afterwards is a serialization failure, because a retry would succeed.
    FoundFree,
}

impl LegIdSource {
    /// Whether another write could introduce the same ids.
    pub(crate) fn needs_check(self) -> bool {
        self != Self::Generated
    }
}

/// Collects the leg ids that requests add and remove.
pub(crate) fn note_requests(changes: &mut LegIdChanges, requests: &[Request<Schedule>]) {
    for command in requests.iter().filter_map(|request| request.command.as_ref()) {
        changes.note_command(command);
    }
}

/// Locks the ids that a fully decided write introduces, and fails with [`Refusal::LegExists`] if one is taken. The refusal
/// names no request. On success no other write can introduce these ids before this one ends.
///
/// Dropping the future is safe, provided that the write is dropped too.
pub(crate) async fn check(
    write: &mut Write<Schedule>,
    projections: &Projections,
    changes: LegIdChanges,
) -> Result<()> {
    let is_large = changes.additions() > INLINE_IDS_MAX;
    let ids = run(is_large, move || changes.into_new_ids()).await?.map_err(taken)?;
    if ids.is_empty() {
        return Ok(());
    }
    let positions = write.lock_keys(KeyLocks::new(ids.keys(), key_lock_aggregate)).await?;
    wait_for_projections(write.node(), projections, &positions).await?;
    let snapshot = projections.snapshot();
    match run(is_large, move || ids.first_taken(&snapshot)).await?.map_err(WriteError::Store)? {
        Some(id) => Err(taken(id)),
        None => Ok(()),
    }
}

/// Whether a write failed because a leg id is taken.
pub(crate) fn is_taken(error: &WriteError<Schedule>) -> bool {
    matches!(error, WriteError::Refused { refusal: Refusal::LegExists(_), .. })
}

/// Stores one statement as [`Node::execute`] does, with the ids of its new legs checked. With `nowait` it fails with
/// [`WriteError::Conflict`] instead of waiting for aggregates, as [`Node::execute_computed`] does.
pub(crate) async fn execute(
    (node, projections): (&Node<Schedule>, &Projections),
    requests: Vec<Request<Schedule>>,
    metadata: Metadata,
    patience: Timeouts,
    nowait: bool,
) -> Result<Outcome> {
    let mut changes = LegIdChanges::default();
    note_requests(&mut changes, &requests);
    if changes.additions() == 0 {
        return if nowait {
            node.execute_computed(requests, metadata, patience).await
        } else {
            node.execute(requests, metadata, patience).await
        };
    }
    let until = tokio::time::Instant::now() + patience.started;
    let mut moves = RetryBudget::default();
    loop {
        let mut write = node.begin(metadata.clone()).nowait(nowait);
        let checked = tokio::time::timeout_at(until, async {
            let decided = write.decide(requests.clone(), patience.started).await?;
            let checked = check(&mut write, projections, changes.clone()).await;
            checked.map_err(|error| with_request(error, &requests))?;
            moves.record_progress();
            Ok(decided)
        });
        let error = match checked.await.unwrap_or(Err(WriteError::Deadline)) {
            Ok(decided) => match write.commit(patience.ended).await {
                Ok(outcome) => {
                    let (versions, emitted) = (decided.versions, decided.emitted);
                    return Ok(Outcome { versions, emitted, ..outcome });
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
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|error| WriteError::Store(StoreError::Io(error.to_string())))
}

/// Waits until the projections cover `positions`.
pub(crate) async fn wait_for_projections(
    node: &Node<Schedule>,
    projections: &Projections,
    positions: &Positions,
) -> Result<()> {
    if projections.reached(positions) {
        return Ok(());
    }
    let (reached, waiting) = tokio::sync::oneshot::channel();
    let registered = projections.wait_for(positions, Box::new(move |it| drop(reached.send(it))));
    let _registered = registered.map_err(|_| WriteError::Overloaded)?;
    let unavailable = || WriteError::Unavailable { shard: ShardId(0) };
    tokio::select! { biased;
        reached = waiting => reached.map_err(|_| unavailable())?.map_err(WriteError::Store),
        () = node.cut_off_for(CUT_OFF_TIMEOUT) => Err(unavailable()),
    }
}
