//! Computes index rows from committed log entries, and buffers them until they are written.

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::IndexProgress;
use super::row::{
    applied_key, checked_key, damaged_key, decision_key, encode_applied, events_key, prepared_key,
    void_key, write_ordinals,
};
use super::versions::VersionCheck;
use crate::db::RowBuffer;
use crate::entry::{Attempt, CommitStep, Entry, ResolvedEntry};
use crate::env::Timestamp;
use crate::log::{Leader, LogRow, RowKind};
use crate::position::{LogIndex, ShardId};
use crate::{record, varint};

/// The effect of applying a committed log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// No events take effect with this entry.
    None,
    /// Events take effect: the entry's own, or those of the prepare that it commits.
    Events,
    /// The entry is void: the leader computed it on top of an earlier entry that was lost, so its events never take
    /// effect.
    Void,
}

/// Computes the index of one shard from its committed log entries, in order.
#[derive(Debug)]
pub struct Indexer {
    shard: ShardId,
    applied: Option<IndexProgress>,
    rows: RowBuffer,
    /// The keys of the index rows to delete.
    deleted: Vec<Vec<u8>>,
    /// `None` if the indexer only recomputes rows for a comparison.
    versions: Option<VersionCheck>,
}

/// A batch of index changes, to be written after the log entries that it covers.
#[derive(Debug)]
pub struct IndexUpdate {
    shard: ShardId,
    applied: IndexProgress,
    rows: RowBuffer,
    /// The indices into `rows`, sorted by key.
    order: Vec<usize>,
    /// The keys of the rows to delete: prepares whose outcome has been logged.
    deleted: Vec<Vec<u8>>,
}

impl IndexUpdate {
    /// Returns the shard that the update belongs to.
    pub fn shard(&self) -> ShardId {
        self.shard
    }

    /// Returns the progress of the index after this update.
    pub fn applied(&self) -> IndexProgress {
        self.applied
    }

    /// Returns the rows to write in key order, including the progress row.
    pub(crate) fn rows(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.order.iter().map(|at| self.row(*at))
    }

    /// Returns the keys to delete after the rows have been written.
    pub(crate) fn deleted(&self) -> impl Iterator<Item = &[u8]> {
        self.deleted.iter().map(Vec::as_slice)
    }

    /// Returns the rows in key order, starting at the key `from`.
    pub(super) fn rows_from(&self, from: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
        let start = self.order.partition_point(|at| self.row(*at).0 < from);
        self.order[start..].iter().map(|at| self.row(*at))
    }

    fn row(&self, at: usize) -> (&[u8], &[u8]) {
        self.rows.get(at).expect("the row belongs to this update")
    }

    /// Returns the approximate memory size of the update in bytes.
    pub fn bytes(&self) -> usize {
        self.rows.bytes() + self.order.len() * ROW_OVERHEAD_BYTES
    }
}

/// The memory overhead of each row of an update, in addition to its key and value.
const ROW_OVERHEAD_BYTES: usize = 24;

impl Indexer {
    /// Creates an indexer that resumes after `applied`.
    pub fn new(shard: ShardId, applied: Option<IndexProgress>) -> Self {
        Self { shard, applied, rows: RowBuffer::default(), deleted: Vec::new(), versions: None }
    }

    /// Makes the indexer check the versions of the events that it applies.
    pub(super) fn checking(self, versions: VersionCheck) -> Self {
        Self { versions: Some(versions), ..self }
    }

    /// Returns the progress after the last applied entry.
    pub fn applied(&self) -> Option<IndexProgress> {
        self.applied
    }

    /// Returns the size in bytes of the rows buffered for [`Indexer::take`].
    pub fn bytes(&self) -> usize {
        self.rows.bytes()
    }

    /// Applies the next committed log entry. `resolved` is its decoded content, and must be given exactly for
    /// [`RowKind::Events`].
    pub fn apply(&mut self, row: &LogRow, resolved: Option<&ResolvedEntry>) -> Effect {
        assert!(
            self.applied.is_none_or(|applied| applied.index.0 + 1 == row.index.0),
            "log entries are applied consecutively"
        );
        assert_eq!(
            resolved.is_some(),
            row.kind == RowKind::Events,
            "a log row with events comes with its decoded entry"
        );

        let before = self.applied.unwrap_or(NOTHING_APPLIED);
        let mut applied = IndexProgress { index: row.index, leader: row.leader, ..before };
        let effect = match resolved {
            None => Effect::None,
            Some(resolved) if resolved.entry.sequence == before.entries => {
                applied.entries += 1;

                // Keep the maximum, because a transaction's events may be older than earlier entries. An attempt id may
                // be ahead of all entry timestamps and must never be reused.
                let attempted_at =
                    resolved.entry.step.attempt().map_or(Timestamp(0), Attempt::timestamp);
                applied.timestamp =
                    before.timestamp.max(resolved.entry.timestamp).max(attempted_at);

                self.note_step(row.index, &resolved.entry.step);
                if resolved.is_in_feed() {
                    self.add_events(resolved.held_at, &resolved.entry);
                    Effect::Events
                } else {
                    Effect::None
                }
            }
            // An entry out of sequence was decided against a state that the log does not have.
            Some(_) => {
                let key = void_key(self.shard, row.index);
                self.push(&key, Vec::new());
                Effect::Void
            }
        };

        if row.kind == RowKind::Membership {
            applied.membership = Some(row.index);
        }
        self.applied = Some(applied);
        effect
    }

    /// Takes the changes buffered since the last call. Returns `None` if no entry has ever been applied.
    pub fn take(&mut self) -> Option<IndexUpdate> {
        let applied = self.applied?;
        if let Some(versions) = &mut self.versions {
            versions.end_batch();
            if versions.covers_all_entries() {
                self.push(&checked_key(self.shard), applied.index.0.to_be_bytes().to_vec());
            }
        }

        let key = applied_key(self.shard);
        self.push(&key, encode_applied(&applied));
        let rows = std::mem::take(&mut self.rows);
        let mut order: Vec<usize> = (0..rows.len()).collect();
        order.sort_by_key(|at| rows.get(*at).map(|(key, _)| key));
        let deleted = std::mem::take(&mut self.deleted);
        Some(IndexUpdate { shard: self.shard, applied, rows, order, deleted })
    }

    fn note_step(&mut self, index: LogIndex, step: &CommitStep) {
        match step {
            CommitStep::Events => {}
            CommitStep::Prepare { attempt, deciding } => {
                let key = prepared_key(self.shard, *attempt, index);
                self.push(&key, deciding.0.to_be_bytes().to_vec());
            }
            CommitStep::Decision { attempt, .. } => {
                let key = decision_key(self.shard, *attempt);
                self.push(&key, index.0.to_be_bytes().to_vec());
            }
            CommitStep::Outcome { attempt, prepared, .. } => {
                self.deleted.push(prepared_key(self.shard, *attempt, *prepared));
            }
        }
    }

    fn add_events(&mut self, index: LogIndex, entry: &Entry) {
        for ordinals in &ordinals_by_aggregate(entry) {
            // An aggregate has one run per entry, unless it is damaged.
            for run in ordinals.chunk_by(|one, next| are_consecutive(entry, &[*one, *next])) {
                self.add_run(index, entry, run);
            }
        }
    }

    /// Adds the row for events of one aggregate that have consecutive versions.
    fn add_run(&mut self, index: LogIndex, entry: &Entry, ordinals: &[usize]) {
        let first = entry.events.at(ordinals[0]);
        let last = entry.events.at(ordinals[ordinals.len() - 1]);
        if let Some(versions) = &mut self.versions
            && !versions.advance(index, first.aggregate, first.version, last.version)
        {
            self.push(&damaged_key(self.shard, first.aggregate), Vec::new());
        }

        let mut value = Vec::new();
        varint::write_unsigned(index.0, &mut value);
        write_ordinals(ordinals, &mut value);
        self.push(&events_key(self.shard, first.aggregate, first.version), value);
    }

    fn push(&mut self, key: &[u8], mut value: Vec<u8>) {
        record::seal(key, &mut value);
        self.rows.push(key, &value);
    }
}

/// Returns the ordinals of an entry's events, grouped by aggregate and ascending within each group.
fn ordinals_by_aggregate(entry: &Entry) -> Vec<SmallVec<usize, 2>> {
    let mut numbers: FxHashMap<&[u8], usize> = FxHashMap::default();
    let mut groups = Vec::new();
    for ordinals in entry.events.by_aggregate() {
        let aggregate = entry.events.at(ordinals.start).aggregate;
        let number = *numbers.entry(aggregate).or_insert_with(|| {
            groups.push(SmallVec::new());
            groups.len() - 1
        });
        groups[number].extend(ordinals);
    }
    groups
}

fn are_consecutive(entry: &Entry, ordinals: &[usize]) -> bool {
    ordinals
        .windows(2)
        .all(|pair| entry.events.at(pair[0]).version.next() == entry.events.at(pair[1]).version)
}

/// Returns whether each aggregate's events in the entry have consecutive versions.
pub(crate) fn has_consecutive_versions(entry: &Entry) -> bool {
    ordinals_by_aggregate(entry).iter().all(|group| are_consecutive(entry, group))
}

const NOTHING_APPLIED: IndexProgress = IndexProgress {
    index: LogIndex(0),
    leader: Leader { term: 0, node: 0 },
    entries: 0,
    timestamp: Timestamp(0),
    membership: None,
};
