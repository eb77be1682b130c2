//! The replication task of a read replica. It streams log entries from an upstream, and fails over to the next one when
//! the connection breaks.

use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{Positions, ShardId};
use rotabase_engine::supervision::supervised;
use rotabase_queries::error::SqlError;
use rotabase_raft::offload;
use tokio::time::Instant;

use super::options::ReplicaOptions;
use super::seeding;
use super::status::Replica;
use super::upstream::{HEARTBEAT_INTERVAL, Hello, Message, Upstream, UpstreamError};
use crate::state::node::Database;
use crate::state::node::completeness::CompletenessRecord;
use crate::state::node::freshness::{CURRENT_FOR, CUT_OFF_MAX};
use crate::state::roles::{self, Objects};

/// The initial reconnect delay. It doubles after each failure.
const PAUSE_MIN: Duration = Duration::from_millis(50);

/// The maximum reconnect delay.
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// The longest time for which a replica stays on an upstream that sends entries but no current proof.
const BEHIND_MAX: Duration = Duration::from_mins(1);

/// The read timeout of the stream. A healthy upstream sends heartbeats far more often.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

const _: () = assert!(
    HEARTBEAT_INTERVAL.as_millis() * 10 < READ_TIMEOUT.as_millis(),
    "the read timeout must tolerate late heartbeats"
);

/// The reason why replication from an upstream ended.
#[derive(Debug, thiserror::Error)]
enum FollowError {
    #[error(transparent)]
    Upstream(#[from] UpstreamError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(
        "upstream belongs to another cluster, possibly after a restore from a backup; the replica may hold the only \
         copy of the writes that the upstream lacks. If the upstream is correct, move the replica's data directory \
         aside and restart it"
    )]
    OtherCluster,
    #[error("upstream is behind the nodes that accept writes, or its stream is delayed")]
    Behind,
    #[error("upstream runs an older release, and its roles and views may be outdated")]
    NoRevision,
    #[error("could not apply the upstream's roles and views: {0}")]
    Catalog(String),
    #[error(
        "upstream's log has diverged from this replica's ({0}), possibly after a restore from a backup; the \
         replica may hold the only copy of the writes that the upstream lacks. If the upstream is correct, move the \
         replica's data directory aside and restart it"
    )]
    OtherHistory(String),
}

impl FollowError {
    /// Converts an append error. Entries that are incompatible with the local log mean that the upstream's history has
    /// diverged.
    fn of_rows(error: StoreError) -> Self {
        match error {
            StoreError::Incompatible(reason) => Self::OtherHistory(reason),
            error => Self::Store(error),
        }
    }
}

/// Replicates from the configured upstreams, one at a time, until the replica is stopped.
pub(crate) async fn follow(database: Database, replica: Arc<Replica>) {
    let mut stopped = replica.stop.subscribe();
    tokio::select! {
        () = follow_for_ever(&database, &replica) => {}
        _ = stopped.wait_for(|stopped| *stopped) => {}
    }
}

async fn follow_for_ever(database: &Database, replica: &Replica) {
    let (mut pause, mut behind_max) = (PAUSE_MIN, CUT_OFF_MAX);
    for (failed_before, node) in replica.options.nodes.iter().cycle().enumerate() {
        let mut has_received = false;
        let Err(error) =
            follow_node(database, replica, node, &mut has_received, &mut behind_max).await;
        let was_connected = replica.upstreams.lock().connected.take().is_some();
        if matches!(error, FollowError::OtherHistory(_) | FollowError::OtherCluster) {
            tracing::error!(node, %error, "could not replicate from upstream");
            replica.upstreams.lock().refused = Some(format!("{node}: {error}"));
        } else if let FollowError::Upstream(error) = &error
            && let Some(refusal) = error.write_node_refusal("follow")
        {
            tracing::error!(node, hint = refusal.hint, "{refusal}");
        } else if was_connected {
            tracing::warn!(node, %error, "lost the connection to the upstream");
        } else {
            tracing::info!(node, %error, "could not replicate from upstream");
        }
        if failed_before + 1 >= replica.options.nodes.len() {
            serve_stored_data(database, replica);
        }
        if has_received {
            pause = PAUSE_MIN;
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
}

/// Lets a replica that has not caught up serve the data of its previous run, once the projections have applied it.
fn serve_stored_data(database: &Database, replica: &Replica) {
    let data = &database.shared().config.path;
    if replica.is_readable() || seeding::is_incomplete(data) {
        return;
    }
    let projections = database.projections().status();
    // Wait for the projections to catch up with the log, unless an incomplete transaction blocks them. The log may end
    // in the middle of one, and only an upstream can supply the rest.
    if !projections.complete
        || (projections.lag_entries() > 0 && projections.open_transactions == 0)
    {
        return;
    }
    let newest = database.node().newest_time().microseconds();
    if let Some(record) = CompletenessRecord::read(data) {
        database.shared().freshness.restore(record.at);
    } else if newest > 0 {
        database.shared().freshness.estimate(newest);
    }
    tracing::warn!("no upstream is available; serving the stored data");
    replica.serves_stored.send_replace(true);
}

async fn follow_node(
    database: &Database,
    replica: &Replica,
    node: &str,
    has_received: &mut bool,
    behind_max: &mut Duration,
) -> Result<std::convert::Infallible, FollowError> {
    let upstream = Upstream::connect(node, &replica.options).await?;
    let had = database.node().newest();
    let resumed_at = database.node().resume();
    let mut entries = upstream.entries(&resumed_at).await?;
    replica.upstreams.lock().resumed_at = resumed_at;

    let begun = Instant::now();
    let freshness = &database.shared().freshness;
    let mut before = had.clone();
    let mut behind_since = None;
    loop {
        let mut rows = EntryBatch::default();
        for message in entries.next(READ_TIMEOUT).await? {
            match message {
                Message::Row(shard, row) => {
                    if rows.shard != shard {
                        rows.store(database).await?;
                    }
                    rows.shard = shard;
                    rows.rows.push(row);

                    if behind_since.is_none() && replica.has_caught_up() {
                        behind_since = Some(Instant::now());
                    }
                }
                Message::Hello(hello) => handle_hello(replica, node, hello)?,
                Message::Catalog(catalog, _) => take_catalog(database, replica, &catalog).await?,
                Message::Heartbeat(proof) => {
                    let is_current = proof.began.elapsed() < CURRENT_FOR;
                    rows.store(database).await?;
                    if is_current {
                        (behind_since, *behind_max) = (None, CUT_OFF_MAX);
                    } else {
                        behind_since.get_or_insert_with(Instant::now);
                    }

                    if !proof.positions.covers(&had) {
                        // This upstream may lag slightly behind the previous one, so give it time to catch up.
                        if is_current && begun.elapsed() > READ_TIMEOUT {
                            return Err(FollowError::OtherHistory(
                                "the upstream's log is shorter".to_owned(),
                            ));
                        }
                        continue;
                    }

                    replica.upstreams.lock().refused = None;
                    if !std::mem::replace(has_received, true) {
                        await_catching_up(database, replica, &proof.positions);
                    }
                    freshness.record(proof);
                }
            }
        }
        rows.store(database).await?;

        let after = database.node().newest();
        if after != before {
            freshness.record_progress();
            before = after;
        }

        // A new stream also corrects the transit time after the sender's clock has been suspended.
        let may_improve = replica.options.nodes.len() > 1 || entries.transit() > CURRENT_FOR / 2;
        if may_improve && behind_since.is_some_and(|since| since.elapsed() > *behind_max) {
            // If entries arrived, this replica may itself be the slow side.
            *behind_max =
                if before == had { CUT_OFF_MAX } else { (*behind_max * 2).min(BEHIND_MAX) };
            return Err(FollowError::Behind);
        }
    }
}

/// The interval at which a full disk is checked for free space.
const DISK_FULL_RETRY: Duration = Duration::from_millis(200);

/// A batch of one shard's log entries that are appended together.
#[derive(Default)]
struct EntryBatch {
    shard: ShardId,
    rows: Vec<LogRow>,
}

impl EntryBatch {
    async fn store(&mut self, database: &Database) -> Result<(), FollowError> {
        while !self.rows.is_empty() && database.shared().reserve.is_half_used() {
            // Waiting loses nothing: the upstream keeps the entries and pauses the stream.
            tokio::time::sleep(DISK_FULL_RETRY).await;
        }
        let appended = database.node().append(self.shard, std::mem::take(&mut self.rows)).await;
        appended.map_err(FollowError::of_rows)
    }
}

/// Handles the stream's first message: checks the cluster ID and shard count, and records the upstream as connected.
fn handle_hello(replica: &Replica, node: &str, hello: Hello) -> Result<(), FollowError> {
    if !replica.is_own_cluster(&hello) {
        return Err(FollowError::OtherCluster);
    }
    tracing::info!(node, writable = hello.writable, "replicating from the upstream node");
    let mut upstreams = replica.upstreams.lock();
    upstreams.connected = Some(node.to_owned());
    upstreams.writer = if hello.writable { Some(node.to_owned()) } else { hello.writer };
    Ok(())
}

/// Installs the upstream's roles and views, unless it lags behind an earlier upstream.
async fn take_catalog(
    database: &Database,
    replica: &Replica,
    catalog: &[u8],
) -> Result<(), FollowError> {
    let refused = |error: SqlError| FollowError::Catalog(error.message);
    let objects: Objects = offload::run(|| roles::parse(catalog)).map_err(refused)?;
    if should_try_others(database, replica, &objects) {
        return Err(FollowError::NoRevision);
    }
    // A lower revision is current only if the count has restarted, as after a downgrade.
    if (1..database.catalog_revision()).contains(&objects.revision)
        && replica.catalog_barrier(READ_TIMEOUT).await.map_err(refused)? > objects.revision
    {
        return Ok(());
    }
    let shared = database.shared();
    if offload::run(|| objects != *shared.objects.current()) {
        shared.objects.install(Arc::new(objects));
        database.refresh_catalog();
    }
    // A background task retries a failed write. A new replica must not complete without a file, or it could restart with
    // the roles of an empty database.
    match shared.objects.save() {
        Err(error) if seeding::is_incomplete(&shared.config.path) => Err(refused(error)),
        _ => Ok(()),
    }
}

/// Returns whether to try the other upstreams before a catalog without a revision replaces a different one that has one.
fn should_try_others(database: &Database, replica: &Replica, received: &Objects) -> bool {
    let own = database.shared().objects.current();
    let may_be_older = received.revision == 0
        && own.revision > 0
        && offload::run(|| received.roles != own.roles || received.views != own.views);
    let mut upstreams = replica.upstreams.lock();
    let skips = may_be_older && upstreams.skipped + 1 < replica.options.nodes.len();
    upstreams.skipped = if skips { upstreams.skipped + 1 } else { 0 };
    skips
}

/// Spawns a task that marks the replica as caught up once its projections reach `target`, the upstream's positions at
/// connection time.
fn await_catching_up(database: &Database, replica: &Replica, target: &Positions) {
    if replica.has_caught_up() {
        return;
    }
    let caught_up = replica.caught_up.clone();
    let directory = Arc::clone(&database.shared().directory);
    let projections = Arc::clone(database.projections());
    let (reached, waiting) = tokio::sync::oneshot::channel();
    let ready = Box::new(move |result: Result<(), StoreError>| drop(reached.send(result)));
    let Ok(registered) = projections.wait_for(target, ready) else { return };
    tokio::spawn(supervised(async move {
        let _registered = registered;
        if matches!(waiting.await, Ok(Ok(()))) {
            seeding::end(directory.stable_path());
            caught_up.send_replace(true);
        }
    }));
}

/// Fetches the cluster ID and shard count that a new replica needs to create its log. Tries the upstreams in turn until
/// one responds. Fails if all of them are write nodes.
pub(crate) async fn fetch_hello(options: &ReplicaOptions) -> Result<Hello, SqlError> {
    let mut pause = PAUSE_MIN;
    loop {
        let mut refusals = Vec::new();
        for node in &options.nodes {
            match Upstream::hello_of(node, options, &Positions::default()).await {
                Ok(hello) => return Ok(hello),
                Err(error) => {
                    tracing::info!(node, %error, "could not replicate from upstream");
                    refusals.extend(error.write_node_refusal("follow"));
                }
            }
        }
        if refusals.len() == options.nodes.len()
            && let Some(refusal) = refusals.pop()
        {
            return Err(refusal);
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }
}
