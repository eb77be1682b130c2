//! Writes derived data: index updates and aggregate snapshots. It can be recomputed from the log, so it is written
//! after the log and bypasses the WAL.

use std::sync::Arc;

use super::{OnDurable, WriterState};
use crate::db::{Durability, RowBuffer, StoreError};
use crate::index::IndexUpdate;
use crate::log::{Families, LogStore};
use crate::position::ShardId;

/// A pending [`WriteTask::DeleteShard`](super::WriteTask::DeleteShard).
pub(super) struct ShardDeletion {
    pub(super) shard: ShardId,
    pub(super) records: &'static [&'static str],
    pub(super) done: OnDurable,
}

/// Index updates and snapshots that wait to be written.
#[derive(Default)]
pub(super) struct Derived {
    /// The index updates in submission order.
    updates: Vec<Arc<IndexUpdate>>,
    snapshots: Vec<RowBuffer>,
    /// The shards to delete once their updates and snapshots are written.
    deletions: Vec<ShardDeletion>,
    pub(super) bytes: usize,
}

impl Derived {
    pub(super) fn add_update(&mut self, update: Arc<IndexUpdate>, bytes: usize) {
        self.updates.push(update);
        self.bytes += bytes;
    }

    pub(super) fn add_snapshots(&mut self, rows: RowBuffer, bytes: usize) {
        self.snapshots.push(rows);
        self.bytes += bytes;
    }

    pub(super) fn add_deletion(&mut self, deletion: ShardDeletion, bytes: usize) {
        self.deletions.push(deletion);
        self.bytes += bytes;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.updates.is_empty() && self.snapshots.is_empty() && self.deletions.is_empty()
    }

    /// Appends data that was submitted later.
    pub(super) fn append(&mut self, mut later: Self) {
        self.updates.append(&mut later.updates);
        self.snapshots.append(&mut later.snapshots);
        self.deletions.append(&mut later.deletions);
        self.bytes += later.bytes;
    }

    /// Writes everything as one batch. Index keys are sorted first, because under load they are scattered, and
    /// inserting each at a random memtable position costs as much as deciding its command.
    fn write(&self, store: &Arc<LogStore>) -> Result<(), StoreError> {
        let Families { index, snapshots, .. } = store.families();
        let mut rows: Vec<(&[u8], Option<&[u8]>)> = Vec::new();
        for update in &self.updates {
            rows.extend(update.rows().map(|(key, value)| (key, Some(value))));
            rows.extend(update.deleted().map(|key| (key, None)));
        }
        // The sort is stable, so the latest update of a key wins.
        rows.sort_by_key(|(key, _)| *key);
        let mut batch = store.db().batch();
        for (key, value) in rows {
            match value {
                Some(value) => batch.put(index, key, value),
                None => batch.delete(index, key),
            }
        }
        let of_aggregates = self.snapshots.iter().flat_map(RowBuffer::iter);
        of_aggregates.for_each(|(key, value)| batch.put(snapshots, key, value));
        store.db().write(batch, Durability::NoWal)?;
        self.updates.iter().for_each(|update| store.index().forget(update));
        Ok(())
    }
}

impl WriterState {
    /// Writes the derived data of durable log entries. Returns `false` if there was none.
    pub(super) fn step_derive(&self) -> bool {
        let (derived, failed) = {
            let mut queue = self.queue.lock();
            (std::mem::take(&mut queue.derived), queue.failed.is_some())
        };
        if derived.is_empty() {
            return false;
        }
        if !failed && let Err(error) = derived.write(&self.store) {
            self.fail(&error);
        }
        for ShardDeletion { shard, records, done } in derived.deletions {
            let failed = self.queue.lock().failed.clone();
            let deleted = failed.map_or_else(|| self.store.delete_shard(shard, records), Err);
            if let Err(error) = &deleted {
                self.fail(error);
            }
            done(deleted);
        }
        self.release(self.queue.lock(), derived.bytes);
        true
    }
}
