//! A node's status and statistics: shard health, log positions, leader reachability and storage usage.

use std::sync::atomic::Ordering;
use std::time::Duration;

use rotabase_engine::aggregates::AggregateStats;
use rotabase_engine::domain::Domain;
use rotabase_engine::feed::Feed as _;
use rotabase_engine::log::LogSizes;
use rotabase_engine::position::{Position, Positions, ShardId};

use super::Node;
use crate::metrics::NodeMetrics;
use crate::node_type::NodeType;
use crate::replica::type_config::ReplicaId;
use crate::shard::ShardStatus;

/// The polling interval for leader reachability.
const CUT_OFF_LOOK: Duration = Duration::from_millis(250);

impl<D: Domain> Node<D> {
    /// Returns the status of each shard.
    pub fn status(&self) -> Vec<ShardStatus> {
        match &self.inner.follower {
            Some(follower) => follower.status(),
            None => {
                (0..self.shards()).map(|shard| self.inner.shard_status(ShardId(shard))).collect()
            }
        }
    }

    /// Returns the node's type. Single nodes and read replicas count as full nodes.
    pub fn node_type(&self) -> NodeType {
        self.inner.node_type
    }

    /// Returns whether this node stores a shard. Only a write node lacks some.
    pub fn stores(&self, shard: ShardId) -> bool {
        self.inner.node_type == NodeType::Full || self.inner.shard(shard).is_some()
    }

    /// Returns the Raft id of this node's replica of a shard, if it has one.
    pub fn replica_id(&self, shard: ShardId) -> Option<ReplicaId> {
        self.inner.shard(shard).map(|here| here.replica_id)
    }

    /// Returns the shards that this node stores, in ascending order.
    pub fn stored_shards(&self) -> Vec<ShardId> {
        (0..self.shards()).map(ShardId).filter(|shard| self.stores(*shard)).collect()
    }

    /// Returns the highest peer protocol version that all members support. Messages and events of later versions must
    /// not be used yet.
    pub fn protocol_level(&self) -> u16 {
        self.inner.transport.level()
    }

    /// Returns whether this node can reach the leader of every shard. If not, its data may be stale indefinitely.
    /// Always `true` on a read replica, and `false` on a removed node.
    pub fn reaches_leaders(&self) -> bool {
        let mut shards = (0..self.shards()).map(ShardId);
        !self.inner.removed.load(Ordering::Acquire)
            && (self.inner.follower.is_some()
                || shards.all(|shard| self.inner.known_leader(shard).is_some()))
    }

    /// Returns the shards in which this node cannot write now, because it cannot reach the leader, or is the leader and
    /// has lost its quorum or has stalled.
    pub fn leaderless(&self) -> impl Iterator<Item = ShardId> + '_ {
        let shards = if self.inner.follower.is_some() { 0 } else { self.shards() };
        (0..shards).map(ShardId).filter(|shard| !self.is_led(*shard))
    }

    fn is_led(&self, shard: ShardId) -> bool {
        if let Some(here) = self.inner.shard(shard).filter(|here| here.leads()) {
            return !here.has_lost_quorum() && !here.is_stalled();
        }
        self.inner.config.networked && self.inner.known_leader(shard).is_some()
    }

    /// Returns whether this node reaches fewer than a quorum of a shard's voters. Otherwise, a missing leader will be
    /// elected.
    pub fn is_cut_off_from(&self, shard: ShardId) -> bool {
        let here = self.inner.config.node_address.id;
        let transport = &self.inner.transport;
        let voters = self.inner.shard_status(shard).voters;
        let reached = voters.iter().filter(|it| **it == here || transport.reaches(**it)).count();
        reached * 2 <= voters.len()
    }

    /// Returns how often this node has started elections without a leadership transfer. Those within three seconds count
    /// once.
    pub fn election_rounds(&self) -> u64 {
        self.inner.elections.total()
    }

    /// Returns whether another member had free disk space when this node last reached any.
    pub fn others_have_space(&self) -> bool {
        self.inner.config.fitness.as_ref().is_some_and(|fitness| fitness.others_have_space())
    }

    /// Completes once this node has continuously been unable to reach some leader for the given time.
    pub async fn cut_off_for(&self, timeout: Duration) {
        let mut cut_off = Duration::ZERO;
        while cut_off < timeout {
            tokio::time::sleep(CUT_OFF_LOOK).await;
            cut_off = if self.reaches_leaders() { Duration::ZERO } else { cut_off + CUT_OFF_LOOK };
        }
    }

    /// Returns the position of each shard's last local entry, committed or not.
    pub fn newest(&self) -> Positions {
        let newest = |shard| Some((shard, Position::end_of(self.inner.log.last(shard)?.0)));
        (0..self.shards()).map(ShardId).filter_map(newest).collect()
    }

    /// Returns the position of the last applied entry in each shard.
    pub fn applied(&self) -> Positions {
        self.inner.feed.committed_positions()
    }

    /// Returns the node's counters.
    pub fn metrics(&self) -> &NodeMetrics {
        &self.inner.metrics
    }

    /// Returns the number of prepared transactions without an outcome, summed over the shards.
    pub fn open_prepares(&self) -> usize {
        self.inner.shards.iter().map(|shard| shard.applied.lock().prepared.len()).sum()
    }

    /// Describes the log corruption that reads have encountered, if any.
    pub fn corruption(&self) -> Option<String> {
        self.inner.log.store.corruption().map(str::to_owned)
    }

    /// Returns the number of aggregates for which the logs are known to repeat or skip a version.
    pub fn damaged_aggregates(&self) -> usize {
        self.inner.log.damaged_aggregates()
    }

    /// Returns the approximate total size of the logs, in bytes.
    pub fn log_bytes(&self) -> u64 {
        self.inner.log.store.bytes()
    }

    /// Returns the number of times that the log was synced to disk since it was opened.
    pub fn log_syncs(&self) -> u64 {
        self.inner.log.syncs()
    }

    /// Returns the sizes of the log and of the data derived from it.
    pub fn log_sizes(&self) -> LogSizes {
        self.inner.log.store.sizes()
    }

    /// Returns the approximate size of a shard's log on disk, excluding data that is only in memory.
    pub fn shard_log_bytes(&self, shard: ShardId) -> u64 {
        self.inner.log.store.shard_bytes(shard)
    }

    /// Returns the statistics of the aggregate caches.
    pub fn aggregate_stats(&self) -> AggregateStats {
        self.inner.log.aggregate_stats()
    }

    /// Returns the usage and the capacity of the log's block cache, in bytes.
    pub fn block_cache_bytes(&self) -> (u64, u64) {
        self.inner.log.store.block_cache_bytes()
    }
}
