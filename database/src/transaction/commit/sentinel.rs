//! Chooses the [sentinels](Sentinel) that a commit holds. Each shard has one.
//!
//! A commit that compares predicates or coarse reads with concurrent changes holds them all, so it overlaps no other commit
//! that holds any. "Sentinels" in `docs/internals/concurrency.md` has the safety argument.
//!
//! # Read guards
//!
//! A commit C whose read set has overflowed cannot reserve the aggregates that it read. It looks for their changes after a
//! barrier instead, and so misses a commit T that is validated but not yet proposed. That is harmless if T can follow C in the
//! serial order, which T's reservations of its own reads ensure. However, a shard in which T logs nothing forgets those with
//! a leader or a connection. C could then change a row that T has read, and both would commit.
//!
//! Such a T therefore shares the *read guard* of a shard that stores its events, unless it holds a sentinel anyway. C holds
//! all read guards exclusively. Each of them holds all its reservations at one moment:
//!
//! - If T is first, it keeps the guard until its entry or outcome is proposed, or else it cannot commit. A new leader delays
//!   barriers until its recovered prepares have their outcomes. C's barrier follows the grant, so C sees T.
//! - If C is first, it has reserved the aggregates that it writes, in shards where it cannot lose them and still commit.
//!   T checks their versions after C's outcome.
//!
//! Sharing a sentinel would be as safe, but T would then wait for every SERIALIZABLE writer.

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
    /// Only a shared read guard.
    ReadGuard(ShardId),
    /// All sentinels and all read guards.
    AllWithReadGuards,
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

    /// Returns whether the commit holds the sentinel of every shard.
    pub(super) fn are_all(self) -> bool {
        matches!(self, Self::All | Self::AllWithReadGuards)
    }

    /// Returns the sentinels in shard order, followed by the read guards.
    pub(crate) fn each(self, node: &Node<Schedule>) -> impl Iterator<Item = Sentinel> {
        let (sentinels, guards) = match self {
            Self::None => (0..0, 0..0),
            Self::Shared(shard) | Self::Exclusive(shard) => (shard.0..shard.0 + 1, 0..0),
            Self::All => (0..node.shards(), 0..0),
            Self::ReadGuard(shard) => (0..0, shard.0..shard.0 + 1),
            Self::AllWithReadGuards => (0..node.shards(), 0..node.shards()),
        };

        let guards = guards.map(|shard| Sentinel::read_guard(node, ShardId(shard)));
        sentinels.map(|shard| Sentinel::of(node, ShardId(shard))).chain(guards)
    }
}
