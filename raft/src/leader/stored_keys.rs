//! The unique keys of a leader's recent entries, with which it completes a coordinator's
//! [lookup](crate::transactions::unused_keys).
//!
//! A leader knows an entry by its sequence number, and a snapshot names a log index. Raft's own entries have only an index,
//! so the two differ. The leader relates them once entries are applied. Until then, an entry is later than every snapshot.

use std::collections::VecDeque;

use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::LogIndex;
use rotabase_engine::threshold::Threshold;
use rustc_hash::FxHashMap;

/// The number of remembered keys. It must cover the writes during which a node's projections normally lag.
const KEYS_MAX: Threshold = Threshold::new(1 << 16, 2);

/// The number of remembered log indexes. A batch adds at most one.
const INDEXES_MAX: Threshold = Threshold::new(1 << 14, 1);

/// The keys of one leadership's latest entries.
#[derive(Debug, Default)]
pub(super) struct StoredKeys {
    /// The sequence number of the last entry that has each key.
    last_entries: FxHashMap<u128, u64>,
    /// The keys with their entries' sequence numbers, oldest first.
    order: VecDeque<(u128, u64)>,
    /// The first sequence number from which all keys are remembered.
    known_from: u64,
    /// Applied log indexes, each with the number of sequence numbers up to it. Both ascend.
    applied: VecDeque<(LogIndex, u64)>,
}

impl StoredKeys {
    /// Starts a leadership whose first entry gets the number `sequence`.
    pub(super) fn starting_at(sequence: u64) -> Self {
        let mut keys = Self { known_from: sequence, ..Self::default() };
        if planted::has(Bug::EarlierLeadersKeysIgnored) {
            keys.note_applied(LogIndex(0), sequence);
        }
        keys
    }

    /// Records that the log up to `index` is applied, and has all entries with a sequence number below `entries`.
    pub(super) fn note_applied(&mut self, index: LogIndex, entries: u64) {
        if self.applied.back().is_some_and(|(_, known)| *known >= entries) {
            return;
        }
        if self.applied.len() >= INDEXES_MAX.get() {
            self.applied.pop_front();
        }
        self.applied.push_back((index, entries));
    }

    /// Records keys of the entry numbered `sequence`, which may still be under construction.
    pub(super) fn remember(&mut self, keys: &[u128], sequence: u64) {
        for &key in keys {
            if self.order.len() >= KEYS_MAX.get() {
                self.evict_oldest();
            }
            self.last_entries.insert(key, sequence);
            self.order.push_back((key, sequence));
        }
    }

    fn evict_oldest(&mut self) {
        let Some((key, sequence)) = self.order.pop_front() else { return };
        if self.last_entries.get(&key) == Some(&sequence) {
            self.last_entries.remove(&key);
        }
        if !planted::has(Bug::EvictedKeysIgnored) {
            self.note_unknown_keys(sequence);
        }
    }

    /// Records that the entry numbered `sequence` may have keys that are not remembered.
    pub(super) fn note_unknown_keys(&mut self, sequence: u64) {
        self.known_from = self.known_from.max(sequence + 1);
    }

    /// Returns whether it is certain that no entry after `index` has one of the keys.
    pub(super) fn are_unused_after(&self, keys: &[u128], index: LogIndex) -> bool {
        let covered = self.applied.partition_point(|(applied, _)| *applied <= index);
        let Some(last) = covered.checked_sub(1) else { return false };

        let (_, first_unseen) = self.applied[last];
        let is_unseen = |key| self.last_entries.get(key).is_some_and(|it| *it >= first_unseen);
        self.known_from <= first_unseen && !keys.iter().any(is_unseen)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a leadership that begins after 5 entries with events, at the log index 20.
    fn leadership() -> StoredKeys {
        let mut keys = StoredKeys::starting_at(5);
        keys.note_applied(LogIndex(20), 5);
        keys
    }

    #[test]
    fn a_snapshot_must_cover_the_earlier_leaders() {
        let keys = leadership();
        assert!(!keys.are_unused_after(&[1], LogIndex(19)));
        assert!(keys.are_unused_after(&[1], LogIndex(20)));
    }

    #[test]
    fn an_entry_is_later_than_every_snapshot_until_its_index_is_known() {
        let mut keys = leadership();
        keys.remember(&[1], 5);
        assert!(!keys.are_unused_after(&[2, 1], LogIndex(1000)));
        assert!(keys.are_unused_after(&[2], LogIndex(20)));

        keys.note_applied(LogIndex(23), 6);
        assert!(!keys.are_unused_after(&[1], LogIndex(22)));
        assert!(keys.are_unused_after(&[1], LogIndex(23)), "the snapshot would show the key");
    }

    #[test]
    fn a_snapshot_must_cover_an_entry_with_unknown_keys() {
        let mut keys = leadership();
        keys.note_unknown_keys(5);
        assert!(!keys.are_unused_after(&[1], LogIndex(1000)));

        keys.note_applied(LogIndex(21), 6);
        assert!(!keys.are_unused_after(&[1], LogIndex(20)));
        assert!(keys.are_unused_after(&[1], LogIndex(21)));
    }

    #[test]
    fn an_eviction_keeps_a_later_use_of_the_key() {
        let mut keys = leadership();
        keys.remember(&[0, 1], 5);
        keys.note_applied(LogIndex(21), 6);
        keys.remember(&(1..).take(KEYS_MAX.get()).collect::<Vec<_>>(), 6);

        assert_eq!([keys.order.len(), keys.last_entries.len()], [KEYS_MAX.get(); 2]);
        assert!(!keys.are_unused_after(&[0], LogIndex(20)));
        assert!(keys.are_unused_after(&[0], LogIndex(21)));
        assert!(!keys.are_unused_after(&[1], LogIndex(21)));
    }
}
