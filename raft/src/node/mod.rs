//! [`Node`], the crate's entry point, which owns the local replicas of the shards.
//!
//! Statements enter through `execute.rs`. [`crate::transactions`] handles multi-shard statements, [`crate::remote`]
//! forwards them to other nodes, and [`crate::cluster`] manages membership.

pub(crate) mod barrier;
pub mod computed;
pub(crate) mod execute;
mod leader_watch;
mod local_shards;
pub mod memory_report;
mod open;
mod pipelined;
pub(crate) mod read_replica;
pub(crate) mod rebootstrap;
mod shard_moves;
mod status;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{Positions, ShardId};
use rotabase_engine::supervision::Supervisor;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use self::local_shards::LocalShards;
use self::read_replica::ReadReplica;
use crate::announcements::Announcements;
use crate::cluster::fitness::LeaderFitness;
use crate::cluster::leader_affinity::LeaderAffinity;
use crate::cluster::transfer_backoff::TransferBackoff;
use crate::feed::NodeFeed;
use crate::feed::row_subscription::RowSubscription;
use crate::feed::subscription::Subscription;
use crate::hybrid_clock::HybridClock;
use crate::metrics::NodeMetrics;
use crate::node_type::NodeType;
use crate::pacing::{Pacing, PacingConfig};
use crate::placement;
use crate::remote::peer::PeerHandlerSlot;
use crate::replica::config::Timing;
use crate::replica::election_rounds::ElectionRounds;
use crate::replica::type_config::{NodeAddress, NodeId};
use crate::request::Outcome;
use crate::row_locks::deadlocks::DeadlockDetector;
use crate::shard::Shard;
use crate::storage::directory::DirectoryStore;
use crate::storage::shard_log::ShardLog;
use crate::transactions::reservation::{RECOVERED_IDS, WriteId};
use crate::transport::Transport;

/// The default limit on the memory that one uncommitted statement may use, in bytes.
pub const STATEMENT_BYTES_MAX: usize = 1 << 30;

/// The default for the maximum tolerated clock offset.
pub const CLOCK_OFFSET_DEFAULT: Duration = Duration::from_secs(60);

/// How long a shutdown waits for the shards to finish in-flight work.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The configuration of a [`Node`].
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// This node's id and address.
    pub node_address: NodeAddress,
    /// The initial voters, including this node. Empty means only this node. Used only when the database is created.
    pub voters: Vec<NodeAddress>,
    /// Whether there may be other nodes. If so, commands are forwarded to remote leaders.
    pub networked: bool,
    /// Whether this node joins existing Raft groups instead of bootstrapping them.
    pub joins: bool,
    /// Raft's heartbeat and election timeouts.
    pub timing: Timing,
    /// The load at which replication is batched.
    pub pacing: PacingConfig,
    /// The size of the feed's cache of recent entries, in bytes across all shards.
    pub feed_bytes: usize,
    /// The maximum memory that one uncommitted statement may use, in bytes.
    pub statement_bytes_max: usize,
    /// How far a timestamp may be ahead of the local clock and still be adopted.
    pub clock_offset_max: Duration,
    /// The node's clock and disk health relative to its peers, if it is a cluster member.
    pub fitness: Option<Arc<LeaderFitness>>,
}

impl Default for NodeConfig {
    fn default() -> Self {
        let node_address = NodeAddress { id: NodeId(1), address: String::new() };
        Self {
            node_address,
            voters: Vec::new(),
            networked: false,
            joins: false,
            timing: Timing::default(),
            pacing: PacingConfig::default(),
            feed_bytes: 16 << 20,
            statement_bytes_max: STATEMENT_BYTES_MAX,
            clock_offset_max: CLOCK_OFFSET_DEFAULT,
            fitness: None,
        }
    }
}

/// The external dependencies of a node: storage, network, time and randomness.
#[derive(Debug)]
pub struct Environment {
    /// The storage, whose number of shards was fixed at creation.
    pub store: Arc<DirectoryStore>,
    /// The transport to other nodes. A single node uses [`crate::transport::router::Router`].
    pub transport: Arc<dyn Transport>,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// The source of random numbers.
    pub random: Arc<dyn Random>,
}

/// The local replicas of all shards. Clones are cheap and refer to the same node.
#[derive(Debug)]
pub struct Node<D: Domain> {
    pub(crate) inner: Arc<NodeInner<D>>,
}

#[derive(Debug)]
pub(crate) struct NodeInner<D: Domain> {
    /// Supervises two-phase commits, which hold reservations beyond the end of their statements.
    pub(crate) supervisor: Supervisor,
    pub(crate) config: NodeConfig,
    pub(crate) node_type: NodeType,
    /// The stored shards: all on a full node, some on a write node, and none on a read replica.
    pub(crate) shards: LocalShards<D>,
    pub(crate) deadlocks: DeadlockDetector,
    pub(crate) announcements: Announcements,
    pub(crate) peer_handler: PeerHandlerSlot,
    /// The copied logs, if this node is a read replica.
    pub(crate) follower: Option<ReadReplica>,
    pub(crate) feed: Arc<NodeFeed>,
    pub(crate) log: Arc<ShardLog>,
    pub(crate) clock: Arc<HybridClock>,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) metrics: Arc<NodeMetrics>,
    pub(crate) pacing: Arc<Pacing>,
    pub(crate) elections: Arc<ElectionRounds>,
    pub(crate) affinity: LeaderAffinity,
    leader_watch: Arc<leader_watch::LeaderWatch>,
    pub(crate) transfers: TransferBackoff,
    /// For each shard, the highest log index in the outcomes of the writes that this node coordinated.
    pub(crate) acknowledged: Vec<AtomicU64>,
    pub(crate) orphaned: Arc<Notify>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) tasks: Mutex<Vec<JoinHandle<()>>>,
    pub(crate) open_writes: AtomicUsize,
    /// A random number that identifies this run of the node.
    pub(crate) run: u64,
    pub(crate) next_write: AtomicU64,
    /// Whether the transactions that a sole voter recovered from its log are known to be resolved.
    pub(crate) has_settled: AtomicBool,
    pub(crate) closed: AtomicBool,
    /// Whether this node was removed from its cluster.
    pub(crate) removed: AtomicBool,
}

impl<D: Domain> NodeInner<D> {
    /// Returns a shard, or `None` if this node does not store it.
    pub(crate) fn shard(&self, shard: ShardId) -> Option<Arc<Shard<D>>> {
        self.shards.get(shard)
    }

    /// Records the positions and the timestamp of a statement that this node coordinated. It applies those events later,
    /// or never.
    pub(crate) fn observe_outcome(&self, outcome: &Outcome) {
        for (shard, position) in outcome.positions.iter() {
            if let Some(acknowledged) = self.acknowledged.get(usize::from(shard.0)) {
                acknowledged.fetch_max(position.index().0, Ordering::AcqRel);
            }
        }
        if self.announcements.is_active() {
            self.clock.adopt(outcome.timestamp);
        }
    }

    /// Returns a tag that makes this run's attempt ids unique, regardless of the clock.
    pub(crate) fn attempt_tag(&self) -> u64 {
        (self.run << 32) | u64::from(self.config.node_address.id.0)
    }
}

impl<D: Domain> Clone for Node<D> {
    fn clone(&self) -> Self {
        Self { inner: Arc::clone(&self.inner) }
    }
}

impl<D: Domain> Node<D> {
    /// The number of shards.
    pub fn shards(&self) -> u16 {
        self.inner.log.shards()
    }

    /// Returns an aggregate's shard, which never changes.
    pub fn shard_of(&self, id: &D::Id) -> ShardId {
        placement::shard_of::<D>(id, self.shards())
    }

    /// Returns a new, unique write id.
    pub(crate) fn next_write(&self) -> WriteId {
        let number = self.inner.next_write.fetch_add(1, Ordering::Relaxed);
        WriteId((u128::from(self.inner.run) << 64 | u128::from(number)) % RECOVERED_IDS)
    }

    /// Returns the feed of all shards' committed entries.
    pub fn feed(&self) -> Arc<dyn Feed> {
        Arc::<NodeFeed>::clone(&self.inner.feed)
    }

    /// Subscribes asynchronously to the committed events after `positions`.
    pub fn subscribe(&self, positions: &Positions) -> Subscription {
        Arc::clone(&self.inner.feed).subscribe(positions)
    }

    /// Subscribes to the committed raw log entries after `positions`, for a read replica.
    pub fn subscribe_rows(&self, positions: &Positions) -> RowSubscription {
        Arc::clone(&self.inner.feed).subscribe_rows(positions)
    }

    /// Stops accepting commands and closes the shards. In-flight commands first get up to `SHUTDOWN_TIMEOUT` to finish.
    pub async fn shutdown(&self) {
        if self.inner.closed.swap(true, Ordering::AcqRel) {
            return;
        }
        self.inner.announcements.wake_all();
        // Wait for a shard that is being opened or deleted. None is afterwards.
        drop(self.inner.shards.changing.lock().await);
        let shards: Vec<_> = self.inner.shards.iter().collect();
        for shard in &shards {
            shard.stopping.store(true, Ordering::Release);
            shard.wake.notify_one();
        }
        self.inner.orphaned.notify_one();
        self.inner.leader_watch.stop();
        self.inner.pacing.revoke_all();
        self.inner.feed.demand().wake();
        let tasks = std::mem::take(&mut *self.inner.tasks.lock());
        let mut tasks = join_all(self.inner.shards.take_tasks().into_iter().chain(tasks));
        // A shard without a quorum would wait forever. Closing its replica ends the wait.
        let finished = tokio::time::timeout(SHUTDOWN_TIMEOUT, &mut tasks).await.is_ok();
        join_all(shards.iter().map(|shard| self.close_replica(shard))).await;
        if !finished {
            tasks.await;
        }
        let log = Arc::clone(&self.inner.log);
        if let Err(error) = crate::runtime::spawn_blocking(move || log.shutdown()).await {
            tracing::error!(%error, "could not close the log");
        }
    }

    async fn close_replica(&self, shard: &Shard<D>) {
        self.inner.transport.leave(shard.id, shard.replica_id);
        if let Err(error) = shard.replica_log.save_committed_mark().await {
            tracing::debug!(shard = shard.id.0, %error, "could not record the commit index");
        }
        shard.group.close(shard.id).await;
    }
}
