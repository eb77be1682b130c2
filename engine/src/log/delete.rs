//! Deletes everything that a node stores of one shard, after the shard's replica has moved to another node.

use super::{Families, LogStore, meta};
use crate::db::{Durability, StoreError};
use crate::position::{LogIndex, ShardId};

/// Returns the bounds of the keys that start with `shard`. The upper bound is exclusive.
fn bounds(shard: ShardId) -> ([u8; 2], [u8; 2]) {
    (shard.0.to_be_bytes(), (shard.0 + 1).to_be_bytes())
}

impl LogStore {
    /// Durably deletes a shard's entries, index, snapshots and commit index, and the metadata records named in
    /// `records`. One batch holds all deletions, so a crash leaves either the whole shard or nothing.
    ///
    /// All earlier tasks of the shard must be written, including its derived data.
    pub(crate) fn delete_shard(&self, shard: ShardId, records: &[&str]) -> Result<(), StoreError> {
        assert_eq!(
            self.first(shard),
            LogIndex(0),
            "a shard with archived entries is never deleted"
        );

        let leaders = {
            let mut log = self.shard(shard).lock();
            // A new epoch keeps concurrent readers from reporting the missing entries as corruption.
            log.epoch += 1;
            (log.last, log.written, log.durable) = (None, None, None);
            log.tail.truncate(LogIndex(0));
            std::mem::take(&mut log.leaders)
        };
        self.index.reset_shard(shard);

        let Families { log, meta, index, snapshots } = self.families;
        let (lower, upper) = bounds(shard);
        let mut batch = self.db.batch();
        for family in [log, index, snapshots] {
            batch.delete_range(family, &lower, &upper);
        }
        for (first, _) in leaders {
            batch.delete(meta, &meta::leader_key(shard, first));
        }
        for name in records.iter().copied().chain([meta::COMMITTED]) {
            batch.delete(meta, &meta::key(shard, name.as_bytes()));
        }

        self.db.write(batch, Durability::Wal)?;
        self.db.sync_wal()
    }

    /// Frees the disk space of a deleted shard. Blocks while the files that held its rows are compacted.
    pub fn reclaim_shard(&self, shard: ShardId) {
        let Families { log, index, snapshots, .. } = self.families;
        let (lower, upper) = bounds(shard);
        for family in [log, index, snapshots] {
            self.db.compact_range(family, &lower, &upper);
        }
    }
}
