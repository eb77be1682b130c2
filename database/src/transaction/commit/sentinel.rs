//! Chooses the [sentinels](Sentinel) that a commit holds. Each shard has one.
//!
//! A commit that compares predicates or coarse reads with concurrent changes holds them all, so it overlaps no other commit
//! that holds any. `docs/internals/decisions/0020-row-level-conflicts.md` has the safety argument.

use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::ShardId;
use rotabase_engine::schedule::{AggregateId, Schedule};
use rotabase_raft::Node;
use rotabase_raft::schedule_locks::Sentinel;

/// The sentinels of one commit. A single one is in a shard that stores events of the commit, where it cannot be lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sentinels {
    None,
    /// Excludes only the commits that hold the sentinel exclusively.
    Shared(ShardId),
    Exclusive(ShardId),
    All,
}

impl Sentinels {
    /// Returns the sentinels of a SERIALIZABLE commit that changes `written` and validates only versions.
    pub(crate) fn of_serializable(node: &Node<Schedule>, written: &AggregateId) -> Self {
        // A single node loses no reservation of a read, and has one clock.
        if node.is_sole_voter() || planted::has(Bug::SerializableWritersUnordered) {
            Self::Exclusive(node.shard_of(written))
        } else {
            Self::All
        }
    }

    /// Returns the sentinels in shard order.
    pub(crate) fn each(self, node: &Node<Schedule>) -> impl Iterator<Item = Sentinel> {
        let shards = match self {
            Self::None => 0..0,
            Self::Shared(shard) | Self::Exclusive(shard) => shard.0..shard.0 + 1,
            Self::All => 0..node.shards(),
        };
        shards.map(|shard| Sentinel::of(node, ShardId(shard)))
    }
}
