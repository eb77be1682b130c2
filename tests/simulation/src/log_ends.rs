//! Distinguishes a member that catches up slowly from one that is stuck.

use std::collections::BTreeMap;

use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_raft::type_config::NodeId;

use crate::clients::World;

/// The last index of each data shard's log on each running member, at one time.
pub(crate) struct LogEnds(BTreeMap<(NodeId, ShardId), Option<LogIndex>>);

impl LogEnds {
    pub(crate) fn of(world: &World) -> Self {
        let mut ends = BTreeMap::new();
        for process in world.member_processes() {
            let Some(cluster) = &process.cluster else { continue };
            let node_id = process.life.node_id;
            let state = cluster.state();
            let log = process.store.shard_log();

            // A write node stores only the shards in which it votes.
            let is_stored = |shard: &ShardId| {
                !state.write_nodes.contains(&node_id)
                    || state.placement.of(*shard).is_some_and(|voters| voters.contains(&node_id))
            };
            for shard in (0..log.shards()).map(ShardId).filter(is_stored) {
                ends.insert((node_id, shard), log.last(shard).map(|(index, _)| index));
            }
        }
        Self(ends)
    }

    /// Returns a log that lagged at both times, and has not grown in between.
    pub(crate) fn stuck_since(&self, before: &Self) -> Option<(NodeId, ShardId)> {
        self.0.iter().find_map(|(&(node_id, shard), &end)| {
            let earlier_end = *before.0.get(&(node_id, shard))?;
            let lags = earlier_end < before.longest(shard) && end < self.longest(shard);
            (lags && end <= earlier_end).then_some((node_id, shard))
        })
    }

    /// Returns the highest last index of a shard on any member.
    fn longest(&self, shard: ShardId) -> Option<LogIndex> {
        self.0.iter().filter(|((_, other), _)| *other == shard).filter_map(|(_, end)| *end).max()
    }
}
