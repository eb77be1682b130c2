//! Checks that stored projections derive from a log. They resume at their positions, so with a shorter or different
//! log they would show foreign rows and skip new entries.

use std::path::Path;

use rotabase_engine::db::{DbOptions, StoreError};
use rotabase_engine::entry::{CommittedEntry, EntryReader};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{LogStore, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};

use crate::layout::key::{Key, table};
use crate::layout::row::Fields;
use crate::layout::rows::{ReadRows as _, Result};
use crate::store::{PROJECTION_VERSION, Store, directories, read_positions};

/// The applied event entry of a shard with the highest index. Its timestamp identifies the log's history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LastEntry {
    index: LogIndex,
    timestamp: Timestamp,
}

impl LastEntry {
    pub(crate) fn of(committed: &CommittedEntry) -> Self {
        Self { index: committed.index, timestamp: committed.entry.timestamp }
    }

    /// Reads the record of a shard. The stores of earlier releases have none.
    pub(crate) fn read(store: &Store, shard: ShardId) -> Result<Option<Self>> {
        store.get(&Self::key(shard), |value| {
            let mut fields = Fields(value);
            Ok(Self { index: LogIndex(fields.uint8()?), timestamp: Timestamp(fields.uint8()?) })
        })
    }

    pub(crate) fn key(shard: ShardId) -> Key {
        Key::table(table::META).bytes(&[0x07]).bytes(&shard.0.to_be_bytes())
    }

    pub(crate) fn encode(self) -> [[u8; 8]; 2] {
        [self.index.0.to_be_bytes(), self.timestamp.0.to_be_bytes()]
    }

    /// Returns whether the log has this entry at its index, or `None` if the log's entry is unreadable.
    fn is_in(self, log: &LogStore, shard: ShardId) -> Option<bool> {
        let row = log.get(shard, self.index).ok()??;
        if row.kind != RowKind::Events {
            return Some(false);
        }
        Some(EntryReader::new(row.payload).ok()?.timestamp() == self.timestamp)
    }
}

/// The result of [`compare_with_log`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogComparison {
    /// The projections have applied this entry, and the log lacks it.
    Missing(ShardId, LogIndex),
    /// The projections derive from the log. These are their newest entries with events that were found in it.
    Derived(Vec<(ShardId, LogIndex)>),
}

/// Compares the closed projections under `root` with `log`.
pub fn compare_with_log(root: &Path, log: &LogStore, options: &DbOptions) -> Result<LogComparison> {
    let mut found = Vec::new();
    for (_, _, path) in directories(root)?.iter().rev().filter(|it| it.0 == PROJECTION_VERSION) {
        let store = match Store::open(path, log.identity().shards, options) {
            // The projections delete such a store when they open.
            Err(StoreError::Incompatible(_)) => continue,
            store => store?,
        };

        let positions = read_positions(&store)?;
        for shard in log.shards() {
            let last = LastEntry::read(&store, shard)?;
            let applied = positions.get(shard).index().max(last.map_or(LogIndex(0), |it| it.index));
            if applied > log.marks(shard).last.unwrap_or_default() {
                return Ok(LogComparison::Missing(shard, applied));
            }

            let Some(last) = last else { continue };
            match last.is_in(log, shard) {
                Some(true) => found.push((shard, last.index)),
                Some(false) => return Ok(LogComparison::Missing(shard, last.index)),
                // A start must not depend on the archive or on an old entry.
                None => {}
            }
        }
        if store.is_complete()? {
            // The older stores are never opened, and a crash can have left them half deleted.
            break;
        }
    }
    Ok(LogComparison::Derived(found))
}
