//! Replication on demand: leaders batch their appends to a node that is under write load and has no readers.
//!
//! An append costs its receiver a message, a write and a sync, regardless of its size. A node whose data has no readers
//! gains nothing from receiving each entry and each commit separately. Such a node grants the leaders a short lease
//! ([`demand`]) and revokes it when a reader appears. The leaders pace each replication stream accordingly ([`stream`]):
//!
//! | Receiver | Without a lease | With a lease |
//! | --- | --- | --- |
//! | Voter, or learner that is about to vote | Everything at once | Entries at once, commits with the next entry |
//! | Learner | One append with entries in flight | One append every [`ROUND`] |
//!
//! Pacing only delays requests, as a slow network would, and never delays an entry that counts toward a quorum. A lost
//! message or a restart leaves the stream without a lease, at the latest when the lease expires.

pub(crate) mod demand;
pub(crate) mod stream;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use rotabase_engine::position::ShardId;
use rotabase_engine::threshold::Threshold;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::metrics::NodeMetrics;
use crate::replica::type_config::NodeId;

/// The interval between the appends to a learner without readers.
const ROUND: Duration = Duration::from_millis(100);

/// The time for which a lease is valid unless it is renewed.
const LEASE: Duration = Duration::from_secs(1);

/// The maximum number of leases, which exceeds the number of members.
const LEASES_MAX: Threshold = Threshold::new(64, 1);

/// The load at which a cluster starts to batch its replication. The simulation lowers it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PacingConfig {
    /// The number of entries with events per 200 ms from which a node without readers requests batched appends.
    pub busy_entries: u64,
    /// The number of concurrent statements from which a node's leaders propose in waves.
    pub wave_statements: usize,
}

impl Default for PacingConfig {
    fn default() -> Self {
        Self { busy_entries: 4, wave_statements: 8 }
    }
}

/// The leases that other nodes have granted to this node's leaders.
#[derive(Debug)]
pub(crate) struct Pacing {
    /// The expiry of each node's lease. Receivers are notified only when a held request may have to leave earlier.
    leases: watch::Sender<BTreeMap<NodeId, Instant>>,
    /// The nodes that are meant to vote in each locally led shard.
    target_voters: RwLock<BTreeMap<ShardId, BTreeSet<NodeId>>>,
    /// The origin of the rounds. All shards share it, so that their appends share frames and syncs.
    epoch: Instant,
    metrics: Arc<NodeMetrics>,
}

impl Pacing {
    pub(crate) fn new(metrics: Arc<NodeMetrics>) -> Self {
        let (leases, target_voters) = (watch::Sender::default(), RwLock::default());
        Self { leases, target_voters, epoch: tokio::time::Instant::now(), metrics }
    }

    /// Starts or renews a node's lease if it is `granted`. Otherwise ends it, which sends the node's held requests.
    pub(crate) fn set_lease(&self, node: NodeId, granted: bool) {
        let now = tokio::time::Instant::now();
        self.leases.send_if_modified(|leases| {
            if !granted {
                return leases.remove(&node).is_some();
            }
            leases.retain(|_, expiry| *expiry > now);
            if leases.len() < LEASES_MAX.get() {
                leases.insert(node, now + LEASE);
            }
            false
        });
    }

    /// Ends all leases, so that a shutdown leaves no request behind.
    pub(crate) fn revoke_all(&self) {
        self.leases.send_replace(BTreeMap::new());
    }

    /// Records the nodes that are meant to vote in a shard. Their learners must catch up completely to be promoted, so
    /// they are paced like voters.
    pub(crate) fn set_target_voters(&self, shard: ShardId, nodes: BTreeSet<NodeId>) {
        self.target_voters.write().insert(shard, nodes);
    }

    fn is_target_voter(&self, shard: ShardId, node: NodeId) -> bool {
        self.target_voters.read().get(&shard).is_some_and(|nodes| nodes.contains(&node))
    }

    /// Returns the start of the first round after `time`.
    fn round_after(&self, time: Instant) -> Instant {
        let into_round = time.duration_since(self.epoch).as_nanos() % ROUND.as_nanos();
        time + ROUND.saturating_sub(Duration::from_nanos(u64::try_from(into_round).unwrap_or(0)))
    }
}
