//! The cache of recently read log entries. Aggregates from the same entry are often loaded together, and an entry can be
//! large.

use super::cache::Lru;
use super::read_entry;
use crate::db::StoreError;
use crate::entry::EntryReader;
use crate::log::LogStore;
use crate::position::{LogIndex, ShardId};

/// The recently read entries of one shard. It keeps the latest entry even if that exceeds the limit.
#[derive(Debug)]
pub(super) struct RecentEntries {
    entries: Lru<LogIndex, EntryReader>,
    bytes_max: usize,
    /// The number of entries read from the log.
    pub(super) misses: u64,
}

impl RecentEntries {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { entries: Lru::new(), bytes_max, misses: 0 }
    }

    pub(super) fn read(
        &mut self,
        store: &LogStore,
        shard: ShardId,
        index: LogIndex,
    ) -> Result<EntryReader, StoreError> {
        if let Some(entry) = self.entries.get(&index) {
            return Ok(entry.clone());
        }

        self.misses += 1;
        let (entry, bytes) = read_entry(store, shard, index)?;
        self.entries.insert(index, entry.clone(), bytes);
        while self.entries.bytes() > self.bytes_max && self.entries.pop_oldest().is_some() {}
        Ok(entry)
    }

    pub(super) fn clear(&mut self) {
        self.entries = Lru::new();
    }
}
