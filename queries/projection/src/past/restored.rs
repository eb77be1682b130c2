//! A cache of the past snapshots that were built in memory.

use std::collections::VecDeque;

use parking_lot::Mutex;
use rotabase_engine::env::Timestamp;
use rotabase_engine::threshold::Threshold;

use crate::store::snapshot::Snapshot;

/// The maximum number of cached snapshots.
const RESTORED_MAX: Threshold = Threshold::new(4, 1);

/// The number of batches after which a cached snapshot expires, because it pins the row versions that they overwrite.
const BATCHES_MAX: Threshold<u64> = Threshold::new(1000, 2);

/// The number of recent batches tracked, to detect late events that arrived while a snapshot was being built.
const BATCHES_REMEMBERED: Threshold = Threshold::new(64, 1);

/// A cache of past snapshots by timestamp. It drops evicted ones outside its lock, because that can wait for the disk.
#[derive(Debug)]
pub(super) struct Restored<S = Snapshot>(Mutex<RestoredSnapshots<S>>);

#[derive(Debug)]
struct RestoredSnapshots<S> {
    snapshots: Vec<Entry<S>>,
    // The number of batches applied so far, and the oldest timestamp in each recent batch.
    batches: u64,
    oldest: VecDeque<Timestamp>,
}

#[derive(Debug)]
struct Entry<S> {
    at: Timestamp,
    snapshot: S,
    made_at: u64,
}

impl<S> RestoredSnapshots<S> {
    fn evict(&mut self, matches: impl FnMut(&mut Entry<S>) -> bool) -> Vec<Entry<S>> {
        self.snapshots.extract_if(.., matches).collect()
    }
}

impl<S> Default for Restored<S> {
    fn default() -> Self {
        let (snapshots, oldest) = (Vec::new(), VecDeque::new());
        Self(Mutex::new(RestoredSnapshots { snapshots, batches: 0, oldest }))
    }
}

impl<S: Clone> Restored<S> {
    /// Records an applied batch. Evicts expired snapshots, and those at or after `oldest`, which may lack its events.
    pub(super) fn folded(&self, oldest: Timestamp) {
        let mut state = self.0.lock();
        state.batches += 1;
        if state.oldest.len() == BATCHES_REMEMBERED.get() {
            state.oldest.pop_front();
        }
        state.oldest.push_back(oldest);
        let batches = state.batches;
        let evicted =
            state.evict(|entry| oldest <= entry.at || batches - entry.made_at >= BATCHES_MAX.get());
        drop(state);
        drop(evicted);
    }

    /// Returns the number of batches applied so far. Call this before taking the snapshot that changes are reverted
    /// from.
    pub(super) fn batches(&self) -> u64 {
        self.0.lock().batches
    }

    /// Returns the cached snapshot for `at`, if any.
    pub(super) fn find(&self, at: Timestamp) -> Option<S> {
        let state = self.0.lock();
        state.snapshots.iter().find(|entry| entry.at == at).map(|entry| entry.snapshot.clone())
    }

    /// Caches a snapshot that was started at batch count `made_at`, unless a later batch may contain events that it
    /// lacks.
    pub(super) fn keep(&self, at: Timestamp, snapshot: S, made_at: u64) {
        let mut state = self.0.lock();
        let since = usize::try_from(state.batches - made_at).unwrap_or(usize::MAX);
        let all_newer = state.oldest.iter().rev().take(since).all(|oldest| *oldest > at);
        if since > state.oldest.len() || !all_newer {
            return;
        }

        let mut evicted = state.evict(|entry| entry.at == at);
        if state.snapshots.len() == RESTORED_MAX.get() {
            evicted.push(state.snapshots.remove(0));
        }
        state.snapshots.push(Entry { at, snapshot, made_at });
        drop(state);
        drop(evicted);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT: Timestamp = Timestamp(10);

    fn kept(restored: &Restored) -> bool {
        restored.find(AT).is_some()
    }

    #[test]
    fn late_event_evicts_the_snapshots_that_lack_it() {
        let restored = Restored::default();
        restored.keep(AT, Snapshot::empty(), restored.batches());
        restored.folded(Timestamp(11));
        assert!(kept(&restored));
        restored.folded(AT);
        assert!(!kept(&restored));
    }

    #[test]
    fn snapshot_is_not_cached_if_a_late_event_arrived_while_it_was_built() {
        let restored = Restored::default();
        let before = restored.batches();
        restored.folded(Timestamp(11));
        restored.keep(AT, Snapshot::empty(), before);
        assert!(kept(&restored));
        restored.folded(Timestamp(9));
        restored.keep(AT, Snapshot::empty(), before);
        assert!(!kept(&restored));
        for _ in 0..BATCHES_REMEMBERED.get() {
            restored.folded(Timestamp(11));
        }
        restored.keep(AT, Snapshot::empty(), before);
        assert!(!kept(&restored), "the batches since then are no longer tracked");
    }

    #[test]
    fn cached_snapshot_expires() {
        let restored = Restored::default();
        restored.keep(AT, Snapshot::empty(), 0);
        for _ in 0..BATCHES_MAX.get() {
            restored.folded(Timestamp(11));
        }
        assert!(!kept(&restored));
    }
}
