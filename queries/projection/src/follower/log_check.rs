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

    /// Returns whether the log has another entry at this index. A start must not depend on the archive or on an old
    /// entry, so an unreadable one passes.
    fn differs_from(self, log: &LogStore, shard: ShardId) -> bool {
        let Ok(Some(row)) = log.get(shard, self.index) else { return false };
        row.kind != RowKind::Events
            || EntryReader::new(row.payload).is_ok_and(|entry| entry.timestamp() != self.timestamp)
    }
}

/// Returns an entry that the closed projections under `root` have applied, and that `log` lacks.
pub fn entry_missing_from_log(
    root: &Path,
    log: &LogStore,
    options: &DbOptions,
) -> Result<Option<(ShardId, LogIndex)>> {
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
                return Ok(Some((shard, applied)));
            }
            if let Some(last) = last.filter(|it| it.differs_from(log, shard)) {
                return Ok(Some((shard, last.index)));
            }
        }
        if store.is_complete()? {
            // The older stores are never opened, and a crash can have left them half deleted.
            break;
        }
    }
    Ok(None)
}
