//! How a node is doing: its shards, how far they have come, and whether their leaders are reached.

use std::sync::atomic::Ordering;
use std::time::Duration;

use rotabase_engine::aggregates::AggregateStats;
use rotabase_engine::domain::Domain;
use rotabase_engine::feed::Feed as _;
use rotabase_engine::log::LogSizes;
use rotabase_engine::position::{Position, Positions, ShardId};

use super::Node;
use crate::metrics::NodeMetrics;
use crate::shard::{Shard, ShardStatus};

/// How often it is looked whether leaders are reached.
const CUT_OFF_LOOK: Duration = Duration::from_millis(250);

impl<D: Domain> Node<D> {
    /// How the shards are doing.
    pub fn status(&self) -> Vec<ShardStatus> {
        match &self.inner.follower {
            Some(follower) => follower.status(),
            None => self.inner.shards.iter().map(|shard| shard.status()).collect(),
        }
    }

    /// The version of the protocol between machines that all members speak. What came with a later one is not written to
    /// a log before this has it.
    pub fn protocol_level(&self) -> u16 {
        self.inner.transport.level()
    }

    /// Whether every shard works and has a leader, and the storage takes writes.
    pub fn is_healthy(&self) -> bool {
        self.inner.log.failure().is_none()
            && self
                .status()
                .iter()
                .all(|status| status.error.is_none() && (status.leading || status.leader.is_some()))
    }

    /// Whether this machine can ask the leader of every shard, as far as it knows. Where it cannot, nothing newer
    /// than what is here may come for a while, or ever.
    pub fn reaches_leaders(&self) -> bool {
        let mut shards = (0..self.shards()).map(ShardId);
        !self.inner.removed.load(Ordering::Acquire)
            && (self.inner.follower.is_some()
                || shards.all(|shard| self.inner.known_leader(shard).is_some()))
    }

    /// The shards that take nothing from this machine now: it does not reach their leaders, or leads them and no longer
    /// reaches a majority.
    pub fn leaderless(&self) -> impl Iterator<Item = ShardId> + '_ {
        self.inner.shards.iter().filter(|shard| !self.is_led(shard)).map(|shard| shard.id)
    }

    fn is_led(&self, shard: &Shard<D>) -> bool {
        if shard.leads() {
            return !shard.is_left_alone();
        }
        self.inner.config.networked && self.inner.known_leader(shard.id).is_some()
    }

    /// Whether this machine reaches too few others for a shard to be led. Where a shard has no leader otherwise, it will
    /// get one.
    pub fn is_cut_off_from(&self, shard: ShardId) -> bool {
        let (here, transport) = (self.inner.config.machine.id, &self.inner.transport);
        let voters = self.inner.shard(shard).status().voters;
        let reached = voters.iter().filter(|it| **it == here || transport.reaches(**it)).count();
        reached * 2 <= voters.len()
    }

    /// Returns when this machine has not reached some leader for so long without a break.
    pub async fn cut_off_for(&self, patience: Duration) {
        let mut cut_off = Duration::ZERO;
        while cut_off < patience {
            tokio::time::sleep(CUT_OFF_LOOK).await;
            cut_off = if self.reaches_leaders() { Duration::ZERO } else { cut_off + CUT_OFF_LOOK };
        }
    }

    /// The watermarks of the newest rows here, committed or not.
    pub fn newest(&self) -> Positions {
        let mut positions = Positions::default();
        for shard in (0..self.shards()).map(ShardId) {
            if let Some((last, _)) = self.inner.log.last(shard) {
                positions.advance(shard, Position::end_of(last));
            }
        }
        positions
    }

    /// The positions that cover what this node has applied.
    pub fn applied(&self) -> Positions {
        let mut positions = Positions::start(self.shards());
        for shard in (0..self.shards()).map(ShardId) {
            positions.advance(shard, Position::end_of(self.inner.feed.committed(shard)));
        }
        positions
    }

    /// What the node has done so far.
    pub fn metrics(&self) -> &NodeMetrics {
        &self.inner.metrics
    }

    /// Transactions of which a shard here holds a part without knowing what came of them, over all shards.
    pub fn open_prepares(&self) -> usize {
        self.inner.shards.iter().map(|shard| shard.applied.lock().prepared.len()).sum()
    }

    /// What of the logs is damaged, as far as a read has met it.
    pub fn damage(&self) -> Option<String> {
        self.inner.log.damage()
    }

    /// Roughly the bytes of all logs.
    pub fn log_bytes(&self) -> u64 {
        self.inner.log.bytes()
    }

    /// What the log takes, and what is derived from it.
    pub fn log_sizes(&self) -> LogSizes {
        self.inner.log.sizes()
    }

    /// Roughly the bytes of one shard's log on disk; what is in memory only does not count.
    pub fn shard_log_bytes(&self, shard: ShardId) -> u64 {
        self.inner.log.shard_bytes(shard)
    }

    /// What the caches of aggregates have done.
    pub fn aggregate_stats(&self) -> AggregateStats {
        self.inner.log.aggregate_stats()
    }

    /// The bytes that the log's cache of blocks holds, and how many it may.
    pub fn block_cache_bytes(&self) -> (u64, u64) {
        self.inner.log.block_cache_bytes()
    }
}
