//! Deletes archived log entries locally, and reads them back from the archive transparently.
//!
//! Each shard records its first local index ([`LogStore::first`]). Earlier entries are only in the archive.

use std::fmt::Debug;
use std::ops::Range;
use std::sync::Arc;

use super::{Identity, LogRow, LogStore, meta, row};
use crate::db::{Durability, StoreError};
use crate::position::{LogIndex, ShardId};
use crate::record;

/// A source of log entries that are no longer stored locally.
pub trait LogArchive: Debug + Send + Sync {
    /// Reads entries from the start of `range` until they reach `bytes_max`. Must return at least one entry.
    fn read(
        &self,
        shard: ShardId,
        range: Range<LogIndex>,
        bytes_max: usize,
    ) -> Result<Vec<LogRow>, StoreError>;

    /// Records that a read from `index` cannot succeed until an operator changes the archive.
    fn note_unreadable(&self, _shard: ShardId, _index: LogIndex, _reason: &str) {}
}

/// Prefix of the message of every failed archive read.
const UNAVAILABLE: &str = "the log archive is unavailable";

impl StoreError {
    /// Whether a read failed in the archive. Local storage is intact, and a retry may succeed.
    pub fn is_archive_unavailable(&self) -> bool {
        matches!(self, Self::Io(reason) if reason.starts_with(UNAVAILABLE))
    }
}

fn unavailable(error: StoreError) -> StoreError {
    match error {
        StoreError::Io(reason) => StoreError::Io(format!("{UNAVAILABLE}: {reason}")),
        error => error,
    }
}

impl LogStore {
    /// Sets the archive from which deleted entries are read. Only the first call has an effect.
    pub fn attach_archive(&self, archive: Arc<dyn LogArchive>) {
        let _ = self.archive.set(archive);
    }

    /// Returns the index of the shard's first locally stored entry.
    pub fn first(&self, shard: ShardId) -> LogIndex {
        self.shard(shard).lock().first
    }

    /// Returns whether some entries exist only in the archive.
    pub fn has_archived(&self) -> bool {
        self.shards().any(|shard| self.first(shard) > LogIndex(0))
    }

    /// Deletes the local entries before `first`, which must be archived, committed and indexed. The last durable entry
    /// is always kept.
    pub fn purge_archived(&self, shard: ShardId, first: LogIndex) -> Result<(), StoreError> {
        let before = self.first(shard);
        let newest = self.marks(shard).durable.unwrap_or_default();
        let first = first.min(newest);
        if first <= before {
            return Ok(());
        }

        // A restart must not need the archive. It reads entry 0 and the newest membership entry, so keep local
        // duplicates of both. It also replays the entries that the durable index does not cover, so flush the index.
        let retained = [Some(LogIndex(0)), self.applied_membership(shard)];
        for index in retained.into_iter().flatten().filter(|it| (before..first).contains(it)) {
            if let Some(entry) = self.get(shard, index)? {
                self.retain(shard, &entry)?;
            }
        }
        self.flush()?;

        let mut batch = self.db.batch();
        let key = meta::key(shard, meta::FIRST);
        let mut value = first.0.to_be_bytes().to_vec();
        record::seal(&key, &mut value);
        batch.put(self.families.meta, &key, &value);
        batch.delete_range(self.families.log, &row::key(shard, before), &row::key(shard, first));
        self.db.write(batch, Durability::Wal)?;
        self.db.sync_wal()?;

        // Deleting files bypasses the write-ahead log, so the new start of the log must be durable first.
        self.shard(shard).lock().first = first;
        let last = row::key(shard, LogIndex(first.0 - 1));
        self.db.delete_files_in_range(self.families.log, &row::key(shard, LogIndex(0)), &last)
    }

    fn applied_membership(&self, shard: ShardId) -> Option<LogIndex> {
        self.index.applied(shard)?.membership
    }

    /// Stores a local duplicate of an entry that a restart reads: entry 0 or the newest membership entry.
    fn retain(&self, shard: ShardId, entry: &LogRow) -> Result<(), StoreError> {
        let mut encoded = Vec::new();
        entry.encode(&row::key(shard, entry.index), &mut encoded);
        let key = meta::retained_key(shard, entry.index);
        let mut value = [entry.index.0.to_be_bytes().as_slice(), &encoded].concat();
        record::seal(&key, &mut value);
        let mut batch = self.db.batch();
        batch.put(self.families.meta, &key, &value);
        // A read can store the duplicate, also in a dry run.
        self.db.write_keeping_format(batch, Durability::Wal)
    }

    /// The local duplicate of the entry at `index`, if there is one.
    fn retained(&self, shard: ShardId, index: LogIndex) -> Result<Option<LogRow>, StoreError> {
        let record = meta::read(&self.db, self.families.meta, &meta::retained_key(shard, index))?;
        let encoded = record.as_ref().and_then(|it| it.strip_prefix(&index.0.to_be_bytes()));
        encoded.map(|encoded| LogRow::decode(shard, &row::key(shard, index), encoded)).transpose()
    }

    /// Reads the archived entries of `range`. A retained entry is read locally.
    pub(super) fn read_archived(
        &self,
        shard: ShardId,
        range: Range<LogIndex>,
        bytes_max: usize,
    ) -> Result<Vec<LogRow>, StoreError> {
        let is_single = range.end.0 == range.start.0 + 1;
        let is_retained =
            range.start == LogIndex(0) || self.applied_membership(shard) == Some(range.start);
        if !is_single || !is_retained {
            return self.fetch_archived(shard, range, bytes_max);
        }
        if let Some(entry) = self.retained(shard, range.start)? {
            return Ok(vec![entry]);
        }
        // Older releases archived this entry without keeping a local duplicate. Fetch the entry and store one now.
        let entries = self.fetch_archived(shard, range, bytes_max)?;
        if let Some(entry) = entries.first() {
            // The duplicate is optional: after a failed write, the next start fetches the entry again.
            let _ = self.retain(shard, entry);
        }
        Ok(entries)
    }

    fn fetch_archived(
        &self,
        shard: ShardId,
        range: Range<LogIndex>,
        bytes_max: usize,
    ) -> Result<Vec<LogRow>, StoreError> {
        let Some(archive) = self.archive.get() else {
            return Err(StoreError::Incompatible(format!(
                "log entry {} of shard {shard} is archived, but log_archive is not set",
                range.start.0
            )));
        };

        let missing = |index: LogIndex| {
            StoreError::Corrupted(format!(
                "entry {} of shard {shard} is missing from the archive",
                index.0
            ))
        };

        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut next = range.start;
        while next < range.end && bytes < bytes_max {
            let read =
                archive.read(shard, next..range.end, bytes_max - bytes).map_err(unavailable)?;
            if read.is_empty() {
                return Err(missing(next));
            }

            let start = next;
            for row in read {
                if row.index != next {
                    return Err(missing(next));
                }
                // The archive of a predecessor continues with other entries after the point of a restore or recovery.
                if self.leader_at(shard, next).is_some_and(|leader| leader != row.leader) {
                    let reason = format!(
                        "its entry {} of shard {shard} belongs to another history; check that \
                         log_archive names the location with the folder {}",
                        next.0, self.identity.cluster
                    );
                    archive.note_unreadable(shard, start, &reason);
                    return Err(unavailable(StoreError::Io(reason)));
                }

                bytes += row.bytes();
                next.0 += 1;
                rows.push(row);
            }
        }
        Ok(rows)
    }
}

/// Changing a store's identity while keeping its log.
impl LogStore {
    /// Atomically sets the cluster ID, deletes the metadata records named in `removed` from every shard, and stores
    /// `origin` as the [`ORIGIN`] record of shard 0.
    pub fn rename(
        &self,
        cluster: uuid::Uuid,
        origin: &[u8],
        removed: &[&str],
    ) -> Result<(), StoreError> {
        let mut batch = self.db.batch();
        let identity = Identity { cluster, ..self.identity };
        let (key, value) = meta::identity_record(&identity);
        batch.put(self.families.meta, &key, &value);
        let key = meta::key(ShardId(0), ORIGIN.as_bytes());
        let mut value = origin.to_vec();
        record::seal(&key, &mut value);
        batch.put(self.families.meta, &key, &value);
        for shard in self.shards() {
            for name in removed {
                batch.delete(self.families.meta, &meta::key(shard, name.as_bytes()));
            }
        }
        self.db.write(batch, Durability::Wal)?;
        self.db.sync_wal()
    }
}

/// The name of the metadata record that lists the databases from which this one descends.
pub const ORIGIN: &str = "origin";
