//! Key locks on a single node with several shards, which leads all of them for as long as it is open.
//!
//! The [queue](super::key_locks) cannot be lost there, so it is a complete lock, and fences and probes are unnecessary.
//! Each holder keeps its turn until its outcome is final. The commit positions at the start of a turn therefore cover
//! all earlier holders.
//!
//! With one shard, some writes [take no turn](super::unused_keys). Only fences and probes would be ordered with those.

use std::sync::atomic::Ordering;

use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{CommittedEntry, Metadata};
use rotabase_engine::position::{LogIndex, Positions, ShardId};

use super::key_locks::{KeyLocks, QUEUE_SHARD};
use super::write::Write;
use crate::error::WriteError;
use crate::node::Node;
use crate::remote::LEADER_WAIT_TIMEOUT;

/// A turn in the queue for a set of keys. Dropping it ends the turn.
#[derive(Debug)]
#[must_use = "dropping the turn releases the keys"]
pub struct KeyTurn<D: Domain>(Write<D>);

impl<D: Domain> Node<D> {
    /// Returns whether this node is the only voter of every shard, and remains so while it is open.
    pub fn is_sole_voter(&self) -> bool {
        let mut shards = self.inner.shards.iter().peekable();
        shards.peek().is_some() && shards.all(|shard| shard.group.raft().is_none())
    }

    /// Returns whether a turn in the queue is a complete lock of its keys.
    pub fn locks_keys_locally(&self) -> bool {
        self.shards() > 1 && self.is_sole_voter()
    }

    /// Locks keys on a node that [does so locally](Self::locks_keys_locally). The holder must not wait for aggregates or
    /// rows, and must keep the turn until the outcome of its write is final.
    pub async fn key_turn(&self, locks: KeyLocks<D>) -> Result<KeyTurn<D>, WriteError<D>> {
        assert!(self.locks_keys_locally(), "every rival waits in the queue");
        let mut queue = self.begin(Metadata::default());
        queue.reserve_only(QUEUE_SHARD, &locks.queue).await?;
        Ok(KeyTurn(queue))
    }

    /// Returns positions that cover every write that a [sole voter](Self::is_sole_voter) has committed. Waits briefly
    /// for the feed to reach them.
    pub async fn published_barrier(&self) -> Result<Positions, WriteError<D>> {
        // A transaction from before the restart may be committed although its outcome entries are not yet logged.
        if !self.inner.has_settled.load(Ordering::Acquire) {
            self.settled_barrier(LEADER_WAIT_TIMEOUT).await?;
            self.inner.has_settled.store(true, Ordering::Release);
        }
        let positions = self.read_barrier(LEADER_WAIT_TIMEOUT).await?;
        // The positions are valid even if the feed is late.
        let _late =
            tokio::time::timeout(LEADER_WAIT_TIMEOUT, self.inner.feed.reach(&positions)).await;
        Ok(positions)
    }

    /// Reads a shard's entries after `after` from the feed's cache, and returns the last index examined. Returns `None`
    /// if the cache no longer has them.
    pub fn read_cached_entries(
        &self,
        shard: ShardId,
        after: LogIndex,
        out: &mut Vec<CommittedEntry>,
    ) -> Option<LogIndex> {
        self.inner.feed.read_cached(shard, after, out)
    }
}

impl<D: Domain> Write<D> {
    /// Like [`Write::lock_keys`], for a node that [locks keys locally](Node::locks_keys_locally). It does not wait for the
    /// log entries that are in flight.
    pub async fn lock_keys_locally(
        &mut self,
        locks: KeyLocks<D>,
    ) -> Result<Positions, WriteError<D>> {
        let KeyTurn(queue) = self.node().key_turn(locks).await?;
        self.keep_until_ended(queue);
        self.node().published_barrier().await
    }
}
