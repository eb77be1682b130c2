//! Finds *damaged* aggregates: those for which the log repeats or skips a version.
//!
//! A repeated version replaces the index row of the earlier event, so the aggregate's state would silently lack that
//! event. The index therefore marks the aggregate, and leaders refuse to load it.

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::Index;
use super::row::{checked_key, damaged_key};
use crate::aggregates::resolve;
use crate::db::{Durability, StoreError};
use crate::entry::{CommitStep, EntryReader};
use crate::log::{LogStore, RowKind};
use crate::position::{LogIndex, ShardId, Version};
use crate::record;
use crate::threshold::Threshold;

/// The number of aggregates whose versions the indexers of a node remember between batches.
const REMEMBERED_MAX: Threshold = Threshold::new(1 << 16, 1);

/// The number of bytes of log entries that the check of an older index reads at a time.
const READ_BYTES: Threshold = Threshold::new(4 << 20, 128);

/// The remedy for a damaged aggregate, as the hint of an error.
pub const DAMAGE_HINT: &str = "To repair repeated versions, stop the applications, run \
    \"rotabase backup\", and then \"rotabase restore\" into a new directory.";

/// The highest version of each aggregate, by its encoded id.
type Versions = FxHashMap<SmallVec<u8, 24>, Version>;

/// Compares the events that an indexer applies with the versions before them.
#[derive(Debug)]
pub(super) struct VersionCheck {
    index: Index,
    shard: ShardId,
    /// Covers at least the events whose update of the index has not been taken yet.
    recent: Versions,
}

impl VersionCheck {
    pub(super) fn new(index: Index, shard: ShardId) -> Self {
        Self { index, shard, recent: Versions::default() }
    }

    /// Records that the entry `at` has an aggregate's versions from `first` to `last`. Returns whether they continue the
    /// earlier ones, and marks the aggregate otherwise.
    pub(super) fn advance(
        &mut self,
        at: LogIndex,
        aggregate: &[u8],
        first: Version,
        last: Version,
    ) -> bool {
        let previous = match self.recent.get_mut(aggregate) {
            Some(known) => std::mem::replace(known, last.max(*known)),
            None => {
                // The check only reports damage, so an unreadable index row must not stop the shard.
                let indexed = self.indexed_version(aggregate).unwrap_or_else(|error| {
                    tracing::warn!(shard = self.shard.0, %error, "could not check a version");
                    Version(first.0 - 1)
                });
                self.recent.insert(aggregate.into(), last.max(indexed));
                indexed
            }
        };

        let continues = first == previous.next();
        if !continues {
            log_damage(self.shard, at, previous, first);
            self.index.mark_damaged(self.shard, aggregate);
        }
        continues
    }

    fn indexed_version(&self, aggregate: &[u8]) -> Result<Version, StoreError> {
        // Most aggregates of a bulk load are new, which the Bloom filter shows without a seek.
        if self.index.is_known_absent(self.shard, aggregate)? {
            return Ok(Version(0));
        }
        self.index.version(self.shard, aggregate)
    }

    /// Returns whether the entries that were indexed before this check began have been checked too.
    pub(super) fn covers_all_entries(&self) -> bool {
        !self.index.shard(self.shard).lock().has_unchecked
    }

    /// Enforces the memory limit. The index must receive all events so far before the next one is checked.
    pub(super) fn end_batch(&mut self) {
        if self.recent.len() > REMEMBERED_MAX.get() / self.index.shards.len() {
            self.recent = Versions::default();
        }
    }
}

fn log_damage(shard: ShardId, at: LogIndex, previous: Version, found: Version) {
    tracing::error!(
        shard = shard.0,
        entry = at.0,
        previous = previous.0,
        found = found.0,
        hint = DAMAGE_HINT,
        "the log repeats or skips a version of an aggregate"
    );
}

/// Marks the damaged aggregates of each shard that a release without this check has indexed. It reads the local entries
/// of such a shard once. No log writer may be running.
pub fn check_older_index(store: &LogStore) -> Result<(), StoreError> {
    // An unreadable entry must not hide the damage in other shards.
    let results: Vec<_> = store.shards().map(|shard| check_shard(store, shard)).collect();
    results.into_iter().collect()
}

fn check_shard(store: &LogStore, shard: ShardId) -> Result<(), StoreError> {
    let index = store.index();
    let Some(applied) = index.applied(shard) else { return Ok(()) };
    if !index.shard(shard).lock().has_unchecked {
        return Ok(());
    }

    let mut rows = vec![(checked_key(shard), applied.index.0.to_be_bytes().to_vec())];
    for aggregate in find_damaged(store, shard, applied.index)? {
        index.mark_damaged(shard, &aggregate);
        rows.push((damaged_key(shard, &aggregate), Vec::new()));
    }

    let mut batch = store.db().batch();
    for (key, mut value) in rows {
        record::seal(&key, &mut value);
        batch.put(store.families().index, &key, &value);
    }
    store.db().write(batch, Durability::NoWal)?;
    index.shard(shard).lock().has_unchecked = false;
    Ok(())
}

/// Returns the damaged aggregates in the local entries up to `last`. Holds one version per aggregate in memory.
fn find_damaged(
    store: &LogStore,
    shard: ShardId,
    last: LogIndex,
) -> Result<BTreeSet<Vec<u8>>, StoreError> {
    let voids = store.index().void_entries(shard)?;
    let first_local = store.first(shard);
    let mut versions = Versions::default();
    let mut damaged = BTreeSet::new();

    let mut next = first_local;
    while next <= last {
        let rows = store.read(shard, next..LogIndex(last.0 + 1), READ_BYTES.get())?;
        let Some(last_read) = rows.last() else { break };
        next = LogIndex(last_read.index.0 + 1);

        for row in rows.iter().filter(|it| it.kind == RowKind::Events && !voids.contains(&it.index))
        {
            match EntryReader::new(row.payload.clone())?.step() {
                CommitStep::Outcome { prepared, .. } if *prepared < first_local => continue,
                step if !step.takes_effect() => continue,
                _ => {}
            }
            for event in resolve(store, shard, row)?.entry.events.iter() {
                // The versions before an aggregate's first local event may be archived.
                let previous =
                    versions.entry(event.aggregate.into()).or_insert(Version(event.version.0 - 1));
                if event.version != previous.next() {
                    log_damage(shard, row.index, *previous, event.version);
                    damaged.insert(event.aggregate.to_vec());
                }
                *previous = event.version.max(*previous);
            }
        }
    }
    Ok(damaged)
}
