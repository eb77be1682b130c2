//! Records when a node last saw each [key lock](super::key_locks).
//!
//! A write's probes, or its [unused keys](super::unused_keys), reach its own node and all nodes that lead a shard. These
//! can therefore rule out, without a message, that another write has locked a key since some time. The record is only a hint: it misses the locks that are taken
//! while the node leads no shard, and it relies on the wall clock.
//!
//! Generated leg ids take no locks, but a client can insert one in another session before COMMIT. If the coordinator
//! saw its probe during the transaction, COMMIT looks the ids up after a barrier. It does not lock them, because
//! those locks would trigger this check in other transactions. A full node that leads no shard receives no probes, so
//! it looks up the ids of every explicit transaction that may have shown them to its client.

use std::hash::BuildHasher as _;
use std::sync::atomic::{AtomicI64, Ordering};

use rotabase_engine::domain::Domain;
use rotabase_engine::threshold::Threshold;
use rustc_hash::FxBuildHasher;

use super::key_locks::KeyLocks;
use crate::node::Node;

/// The number of recorded times. Locks with the same hash share one.
const SLOTS: Threshold = Threshold::new(4096, 2);

/// The wall clock's reading at the last use of each lock, in microseconds since 2000.
#[derive(Debug)]
pub(crate) struct RecentKeyLocks(Vec<AtomicI64>);

impl RecentKeyLocks {
    pub(crate) fn new() -> Self {
        Self((0..SLOTS.get()).map(|_| AtomicI64::new(i64::MIN)).collect())
    }

    fn slot(&self, fence: &impl std::hash::Hash) -> &AtomicI64 {
        let hash = usize::try_from(FxBuildHasher.hash_one(fence) >> 32);
        &self.0[hash.expect("32 bits fit a usize") % self.0.len()]
    }
}

impl<D: Domain> Node<D> {
    /// Returns whether this node has seen a write take one of the locks since its wall clock read `since`.
    pub fn has_seen_key_locks(&self, locks: &KeyLocks<D>, since: i64) -> bool {
        let recent = &self.inner.recent_key_locks;
        locks.fences.iter().any(|fence| recent.slot(fence).load(Ordering::Acquire) >= since)
    }

    /// Records that a write takes the locks with these fences.
    pub(crate) fn note_key_locks(&self, fences: &[D::Id]) {
        for fence in fences {
            let now = self.inner.clock.steady().wall();
            self.inner.recent_key_locks.slot(fence).store(now, Ordering::Release);
        }
    }
}
