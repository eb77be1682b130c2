//! The replication task of a read replica. It streams log entries from an upstream, and fails over to the next one when
//! the connection breaks.
//!
//! An upstream that was restored or promoted can have other entries at the replica's positions. Each stream therefore
//! repeats every shard's entries from the last one with events, and the replica compares them. Later entries have no
//! timestamp, and can be equal in two histories. Positions from a new connection count only once such a stream has
//! delivered a message after that connection was opened. Greetings and heartbeats list the replicas through which the
//! log has passed, so a replica detects a ring by its own random id.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::{Position, Positions, ShardId};
use rotabase_engine::supervision::supervised;
use rotabase_queries::error::SqlError;
use rotabase_raft::net::Resolver;
use rotabase_raft::offload;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::options::ReplicaOptions;
use super::progress::lsn;
use super::status::{Replica, Stream};
use super::upstream::{
    Entries, HEARTBEAT_INTERVAL, Hello, Message, OLDER_RELEASE_HINT, Upstream, UpstreamError,
};
use super::{catch_up, choice, requests, seeding};
use crate::node::Database;
use crate::node::completeness::CompletenessRecord;
use crate::node::freshness::{CURRENT_FOR, CUT_OFF_MAX, Proof};
use crate::node::roles::{self, Objects};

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
    #[error("upstream has sent nothing for {} seconds, but {other} responds", choice::SILENCE_MAX.as_secs())]
    Silent { other: String },
    #[error("upstream receives its log from this replica")]
    Ring,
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

/// Replicates from the configured upstreams, one at a time, until `stop` is signalled.
pub(crate) async fn follow(
    database: Database,
    replica: Arc<Replica>,
    mut stop: watch::Receiver<bool>,
) {
    // Storing a large entry blocks this task, which must delay no barrier.
    let mut tasks = JoinSet::new();
    tasks.spawn(supervised(requests::serve(database.clone(), Arc::clone(&replica))));
    tasks.spawn(supervised(catch_up::run(database.clone(), Arc::clone(&replica))));

    tokio::select! {
        () = follow_for_ever(&database, &replica) => {}
        _ = stop.wait_for(|stop| *stop) => {}
    }
    tasks.shutdown().await;
}

async fn follow_for_ever(database: &Database, replica: &Replica) {
    let nodes = choice::order(database, replica).await;
    let (mut next, mut pause, mut behind_max) = (0, PAUSE_MIN, CUT_OFF_MAX);
    let mut attempts = 0_usize;
    while let Some(node) = nodes.get(next) {
        let mut attempt = Attempt {
            database,
            replica,
            node,
            had: database.node().newest(),
            delivered: Positions::default(),
            was_useful: false,
            behind_since: None,
            behind_max,
        };
        let Err(error) = attempt.run().await;
        attempt.end(&error);
        behind_max = attempt.behind_max;

        attempts += 1;
        if attempts >= nodes.len() || replica.upstreams.borrow().have_all_failed(&replica.options) {
            serve_stored_data(database, replica);
        }

        next = match &error {
            FollowError::Silent { other } => nodes.iter().position(|it| it == other).unwrap_or(0),
            _ => (next + 1) % nodes.len(),
        };
        if attempt.was_useful {
            pause = PAUSE_MIN;
        }
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(PAUSE_MAX);
    }

    // A replica that is inspected offline has no upstream. Its barriers must still fail.
    std::future::pending::<()>().await;
}

/// Logs a failed connection, as an error if it needs an operator.
fn log_failure(node: &str, error: &UpstreamError) {
    if let Some(refusal) = error.refusal("follow") {
        tracing::error!(node, hint = refusal.hint, "{refusal}");
    } else if let Some(hint) = error.credentials_hint() {
        tracing::error!(node, %error, hint, "could not replicate from upstream");
    } else {
        tracing::warn!(node, %error, "could not replicate from upstream");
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

/// One attempt to follow an upstream.
struct Attempt<'a> {
    database: &'a Database,
    replica: &'a Replica,
    node: &'a str,
    /// The end of the log before the attempt.
    had: Positions,
    /// The end of the entries that the stream has delivered, including those that were only compared.
    delivered: Positions,
    /// Whether the upstream has supplied new entries or a current proof.
    was_useful: bool,
    behind_since: Option<Instant>,
    /// How long the upstream may stay behind.
    behind_max: Duration,
}

impl Attempt<'_> {
    async fn run(&mut self) -> Result<Infallible, FollowError> {
        let (database, replica, node) = (self.database, self.replica, self.node);
        let upstream = Upstream::connect(node, &replica.options, &replica.resolver).await?;
        let mut entries = self.subscribe(&upstream).await?;

        let begun = Instant::now();
        let mut before = self.had.clone();
        loop {
            // A stream can be equally slow to start on every upstream, so only one that has worked is left early.
            let messages = tokio::select! { biased;
                messages = entries.next(READ_TIMEOUT) => messages?,
                other = choice::replacement(database, replica, node, &upstream), if self.was_useful => {
                    return Err(FollowError::Silent { other });
                }
            };
            if entries.chain.contains(&replica.id) {
                return Err(FollowError::Ring);
            }

            let arrived = Instant::now();
            self.handle(messages, begun).await?;
            self.record_arrival(arrived, &entries.chain);

            let after = database.node().newest();
            if after != before {
                database.shared().freshness.record_progress();
                self.record_useful();
                before = after;
            }

            // A new stream also corrects the transit time after the sender's clock has been suspended.
            let may_improve =
                replica.options.nodes.len() > 1 || entries.transit() > CURRENT_FOR / 2;
            if may_improve
                && self.behind_since.is_some_and(|since| since.elapsed() > self.behind_max)
            {
                // If entries arrived, this replica may itself be the slow side.
                self.behind_max = if before == self.had {
                    CUT_OFF_MAX
                } else {
                    (self.behind_max * 2).min(BEHIND_MAX)
                };
                return Err(FollowError::Behind);
            }
        }
    }

    /// Subscribes to the entries that continue the local log.
    async fn subscribe(&self, upstream: &Upstream) -> Result<Entries, FollowError> {
        let error = match upstream.entries(&self.database.node().resume()).await {
            Err(error) if error.may_reject_positions() => error,
            result => return Ok(result?),
        };

        // An upstream with fewer shards rejects the positions before its greeting, so request one without them.
        let hello = upstream.entries(&Positions::default()).await?.hello().await?;
        if !self.replica.is_own_cluster(&hello) {
            return Err(FollowError::OtherCluster);
        }
        Err(error.into())
    }

    /// Handles messages of the stream that has `begun` at that time.
    async fn handle(&mut self, messages: Vec<Message>, begun: Instant) -> Result<(), FollowError> {
        let (database, replica) = (self.database, self.replica);
        let mut rows = EntryBatch::default();
        for message in messages {
            match message {
                Message::Row(shard, row) => {
                    if rows.shard != shard {
                        rows.store(database).await?;
                    }
                    self.delivered.advance(shard, Position::end_of(row.index));
                    rows.shard = shard;
                    rows.rows.push(row);

                    if self.behind_since.is_none() && replica.has_caught_up() {
                        self.behind_since = Some(Instant::now());
                    }
                }
                Message::Hello(hello) => self.handle_hello(hello)?,
                Message::Catalog(catalog, _) => take_catalog(database, replica, &catalog).await?,
                Message::Heartbeat(proof) => {
                    let is_current = proof.began.elapsed() < CURRENT_FOR;
                    rows.store(database).await?;
                    self.handle_proof(proof, is_current, begun)?;
                }
            }
        }
        rows.store(database).await
    }

    /// Checks the cluster ID and shard count, and records the upstream as connected.
    fn handle_hello(&self, hello: Hello) -> Result<(), FollowError> {
        if !self.replica.is_own_cluster(&hello) {
            return Err(FollowError::OtherCluster);
        }
        tracing::info!(
            node = self.node,
            release = hello.release,
            writable = hello.writable,
            "replicating from the upstream node"
        );

        let writer = if hello.writable { Some(self.node.to_owned()) } else { hello.writer.clone() };
        let stream = Stream {
            node: self.node.to_owned(),
            hello,
            began: Instant::now(),
            start_entries: lsn(&self.had),
            received_at: self.database.shared().config.clock.now_microseconds(),
        };
        self.replica.upstreams.send_modify(|it| (it.stream, it.writer) = (Some(stream), writer));
        Ok(())
    }

    fn handle_proof(
        &mut self,
        proof: Proof,
        is_current: bool,
        begun: Instant,
    ) -> Result<(), FollowError> {
        if is_current {
            (self.behind_since, self.behind_max) = (None, CUT_OFF_MAX);
        } else {
            self.behind_since.get_or_insert_with(Instant::now);
        }

        if !proof.positions.covers(&self.had) {
            // This upstream may lag slightly behind the previous one, so give it time to catch up.
            if is_current && begun.elapsed() > READ_TIMEOUT {
                return Err(FollowError::OtherHistory("the upstream's log is shorter".to_owned()));
            }
            return Ok(());
        }

        if is_current {
            self.record_useful();
        }
        self.replica.upstreams.send_if_modified(|it| it.refused.take().is_some());
        self.database.shared().freshness.record(proof);
        Ok(())
    }

    fn record_useful(&mut self) {
        self.was_useful = true;
        self.replica.clear_failures();
    }

    fn record_arrival(&self, arrived: Instant, chain: &[u64]) {
        let now = self.database.shared().config.clock.now_microseconds();
        self.replica.upstreams.send_modify(|upstreams| {
            if self.delivered.covers(&self.had) {
                upstreams.compared_at = Some(arrived);
            }
            if let Some(stream) = &mut upstreams.stream {
                stream.received_at = now;
                chain.clone_into(&mut stream.hello.chain);
            }
        });
    }

    /// Records and logs the reason why the attempt has ended.
    fn end(&self, error: &FollowError) {
        let (replica, node) = (self.replica, self.node);
        let was_connected = replica.upstreams.send_if_modified(|it| it.stream.take().is_some());

        // A working stream that breaks may resume at once.
        if !self.was_useful || matches!(error, FollowError::Upstream(UpstreamError::Late)) {
            replica.record_failure(node);
        }

        match error {
            FollowError::OtherHistory(_) | FollowError::OtherCluster => {
                tracing::error!(node, %error, "could not replicate from upstream");
                replica.upstreams.send_modify(|it| it.refused = Some(format!("{node}: {error}")));
            }
            FollowError::Upstream(error @ UpstreamError::OlderRelease) => {
                log_failure(node, error);
                let reason =
                    format!("{node}: {error}. {}", OLDER_RELEASE_HINT.trim_end_matches('.'));
                replica.upstreams.send_modify(|it| it.refused = Some(reason));
            }
            _ if was_connected => {
                tracing::warn!(node, %error, "lost the connection to the upstream");
            }
            FollowError::Upstream(error) => log_failure(node, error),
            _ => tracing::info!(node, %error, "could not replicate from upstream"),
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

/// Installs the upstream's roles and views, unless it lags behind an earlier upstream.
async fn take_catalog(
    database: &Database,
    replica: &Replica,
    catalog: &[u8],
) -> Result<(), FollowError> {
    let refused = |error: SqlError| FollowError::Catalog(error.message);
    let objects: Objects = offload::run(|| roles::parse(catalog)).map_err(refused)?;
    // A lower revision is current only if the upstream has lost changes, as after a return to a disk snapshot.
    if objects.revision.max(1) < database.catalog_revision()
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

/// Fetches the cluster ID and shard count that a new replica needs to create its log. Tries the upstreams in turn until
/// one responds. Fails if all of them are write nodes or run an older release.
pub(crate) async fn fetch_hello(options: &ReplicaOptions) -> Result<Hello, SqlError> {
    let (resolver, mut pause) = (Resolver::default(), PAUSE_MIN);
    loop {
        let mut refusals = Vec::new();
        for node in &options.nodes {
            match Upstream::hello_of(node, options, &resolver, &Positions::default()).await {
                Ok(hello) => return Ok(hello),
                Err(error) => {
                    log_failure(node, &error);
                    refusals.extend(error.refusal("follow"));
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
