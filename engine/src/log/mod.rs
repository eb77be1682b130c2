//! The event store: the Raft logs of all shards of a node, in one database.
//!
//! A shard's log is a sequence of entries ([`LogRow`]) with consecutive indexes. Entries are appended and never
//! modified. An uncommitted suffix can be truncated when another leader's entries replace it. Appends and truncations
//! go through the [`LogWriter`](crate::writer::LogWriter), and readers use [`LogStore`] directly.
//!
//! # Watermarks
//!
//! Each shard has three watermarks, with `durable <= written <= last`. Entries up to `last` are accepted and readable.
//! Entries up to `written` are in RocksDB and survive a process crash. Entries up to `durable` also survive a power
//! failure. Unwritten entries are read from memory, and so are recent written ones, up to
//! [`LogOptions::tail_bytes_max`].
//!
//! The log does not decide which entries are committed. It only stores the commit index that the replication layer
//! reports ([`Committed`]).

mod archive;
mod delete;
pub(crate) mod meta;
mod newest;
mod open;
mod read;
mod rewrite;
pub(crate) mod row;
mod tail;

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;

use self::tail::Tail;
use crate::db::{Db, DbOptions, Family, StoreError, TornTail, WriteBatch};
use crate::index::Index;
use crate::planted::{self, Bug};
use crate::position::{LogIndex, ShardId};
use crate::record;
use crate::threshold::Threshold;

pub use self::archive::{LogArchive, ORIGIN};
pub use self::meta::{Committed, Identity, write_meta};
pub(crate) use self::open::families;
pub use self::row::{Leader, LogRow, RowKind};

/// The default size of the in-memory cache of recent entries, in bytes for all shards together.
pub const TAIL_BYTES_DEFAULT: usize = 64 << 20;

/// The minimum total size of the memtables for a flush while the store is idle. The memory that empty memtables have
/// allocated counts toward this size.
const IDLE_FLUSH_BYTES_MIN: u64 = 8 << 20;

/// Options for opening a [`LogStore`].
#[derive(Clone, Debug)]
pub struct LogOptions {
    /// The identity to give a new store. With `None`, the store must already exist.
    pub create: Option<Identity>,
    /// The cluster ID that an existing store must have.
    pub cluster: Option<uuid::Uuid>,
    /// The number of shards that an existing store must have.
    pub shards: Option<u16>,
    /// The maximum bytes of written entries cached in memory, for all shards together.
    pub tail_bytes_max: usize,
    /// The options of the underlying database.
    pub db: DbOptions,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self {
            create: None,
            cluster: None,
            shards: None,
            tail_bytes_max: TAIL_BYTES_DEFAULT,
            db: DbOptions::default(),
        }
    }
}

/// The logs of a node's shards, with the index and the aggregate snapshots derived from them.
#[derive(Debug)]
pub struct LogStore {
    db: Arc<Db>,
    families: Families,
    identity: Identity,
    shards: Vec<Mutex<ShardLog>>,
    index: Index,
    /// The source of archived entries that were deleted locally.
    archive: OnceLock<Arc<dyn LogArchive>>,
}

/// The column families of the log's database.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Families {
    pub(crate) log: Family,
    pub(crate) meta: Family,
    pub(crate) index: Family,
    pub(crate) snapshots: Family,
}

/// The approximate size of a column family.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// The size in bytes, on disk and in memtables.
    pub bytes: u64,
    /// The estimated number of rows.
    pub rows: u64,
}

/// The approximate sizes of the parts of a log store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogSizes {
    /// The log entries.
    pub log: Size,
    /// The event index.
    pub index: Size,
    /// The aggregate snapshots.
    pub snapshots: Size,
}

/// The in-memory state of one shard's log.
#[derive(Debug)]
struct ShardLog {
    /// The first locally stored index. Earlier entries are only in the archive.
    first: LogIndex,
    last: Option<LogIndex>,
    written: Option<LogIndex>,
    durable: Option<LogIndex>,
    /// Each leader with the index of its first entry, in log order.
    leaders: Vec<(LogIndex, Leader)>,
    tail: Tail,
    /// The number of truncations. A write accepted in an earlier epoch must not advance the watermarks, because its
    /// entries may have been replaced.
    epoch: u64,
}

/// The watermarks of one shard's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogMarks {
    /// The index of the last accepted entry.
    pub last: Option<LogIndex>,
    /// The index of the last entry that survives a process crash.
    pub written: Option<LogIndex>,
    /// The index of the last entry that survives a power failure.
    pub durable: Option<LogIndex>,
}

/// A change to a shard's log that was accepted in memory and must still be written.
#[derive(Debug)]
pub(crate) enum LogChange {
    /// Appends entries to the shard's log.
    Append {
        shard: ShardId,
        epoch: u64,
        rows: Vec<LogRow>,
        /// The leaders that first appear in `rows`, each with the index of its first entry.
        new_leaders: Vec<(LogIndex, Leader)>,
    },
    /// Deletes a suffix of the log, and the records of leaders that have no entries left.
    Truncate { shard: ShardId, rows: Range<LogIndex>, leaders: Vec<LogIndex> },
    /// Writes a metadata record of the replication layer, such as the Raft vote.
    Meta { key: Vec<u8>, value: Vec<u8> },
}

/// The watermark that a shard's log reaches once an append is written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AppendWatermark {
    pub(crate) shard: ShardId,
    epoch: u64,
    index: LogIndex,
}

/// A truncation of more entries than this uses one range deletion instead of a tombstone per entry.
const TRUNCATE_ROWS_SINGLY_MAX: Threshold<u64> = Threshold::new(256, 1);

impl LogStore {
    /// Returns the event index.
    pub fn index(&self) -> &Index {
        &self.index
    }

    /// Returns the store's cluster ID and shard count.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Iterates over the ids of all shards.
    pub fn shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (0..self.identity.shards).map(ShardId)
    }

    pub(crate) fn db(&self) -> &Arc<Db> {
        &self.db
    }

    pub(crate) fn families(&self) -> Families {
        self.families
    }

    fn shard(&self, shard: ShardId) -> &Mutex<ShardLog> {
        self.shards.get(usize::from(shard.0)).expect("the shard exists in this store")
    }

    /// Returns the watermarks of a shard's log.
    pub fn marks(&self, shard: ShardId) -> LogMarks {
        let log = self.shard(shard).lock();
        LogMarks { last: log.last, written: log.written, durable: log.durable }
    }

    /// Returns the first index from which entries are read from memory.
    pub fn in_memory_from(&self, shard: ShardId) -> LogIndex {
        self.shard(shard).lock().tail.start()
    }

    /// Returns the index and leader of the last entry.
    pub fn last(&self, shard: ShardId) -> Option<(LogIndex, Leader)> {
        let log = self.shard(shard).lock();
        Some((log.last?, log.leaders.last()?.1))
    }

    /// Returns the leader of the entry at `index`, without reading the entry.
    pub fn leader_at(&self, shard: ShardId, index: LogIndex) -> Option<Leader> {
        let log = self.shard(shard).lock();
        if log.last < Some(index) {
            return None;
        }
        let after = log.leaders.partition_point(|(first, _)| *first <= index);
        Some(log.leaders[after.checked_sub(1)?].1)
    }

    /// Describes the first corruption found in the store, if any.
    pub fn corruption(&self) -> Option<&str> {
        self.db.corruption()
    }

    /// Reads a metadata record of the replication layer, such as the Raft vote.
    pub fn meta(&self, shard: ShardId, name: &str) -> Result<Option<Bytes>, StoreError> {
        meta::read(&self.db, self.families.meta, &meta::key(shard, name.as_bytes()))
    }

    /// Returns the last entry recorded as committed. The real commit index may be higher.
    pub fn committed(&self, shard: ShardId) -> Result<Option<Committed>, StoreError> {
        let Some(value) = self.meta(shard, meta::COMMITTED)? else { return Ok(None) };
        Ok(Some(Committed::decode(&value)?))
    }

    /// Returns the approximate size of all shards' logs in bytes.
    pub fn bytes(&self) -> u64 {
        self.db.family_bytes(self.families.log)
    }

    /// Returns the approximate sizes of the log, the index and the aggregate snapshots. The log's bytes include its
    /// metadata.
    pub fn sizes(&self) -> LogSizes {
        let Families { log, meta, index, snapshots } = self.families;
        let size = |family| Size {
            bytes: self.db.family_bytes(family),
            rows: self.db.family_rows(family),
        };
        let mut of_log = size(log);
        of_log.bytes += self.db.family_bytes(meta);
        LogSizes { log: of_log, index: size(index), snapshots: size(snapshots) }
    }

    /// Returns whether the disk is too full to accept commands.
    pub fn is_full(&self) -> bool {
        self.db.is_full()
    }

    /// Returns the usage and the capacity of the block cache in bytes.
    pub fn block_cache_bytes(&self) -> (u64, u64) {
        self.db.block_cache_bytes()
    }

    /// Returns the approximate size of one shard's log on disk in bytes, excluding memtables.
    pub fn shard_bytes(&self, shard: ShardId) -> u64 {
        let range = row::key_range(self.families.log, shard, LogIndex(0), LogIndex(u64::MAX));
        self.db.range_bytes(&range)
    }

    /// Makes all earlier writes durable, including derived data, as for a clean shutdown.
    pub fn flush(&self) -> Result<(), StoreError> {
        let Families { log, meta, index, snapshots } = self.families;
        self.db.sync_wal()?;
        self.db.flush(&[log, meta, index, snapshots])?;
        self.db.record_durable_lengths(true)
    }

    /// Syncs the write-ahead log and records its length, so that the next open detects any loss of that data.
    pub fn record_durable_lengths(&self) -> Result<(), StoreError> {
        self.db.record_durable_lengths(false)
    }

    /// Gives the directory this release's format, which older releases reject. The first write to the log does so too.
    pub fn raise_format(&self) -> Result<(), StoreError> {
        self.db.raise_format()
    }

    /// Returns the torn tail that was truncated from the write-ahead log at the open, if any.
    pub fn torn_tail(&self) -> Option<&TornTail> {
        self.db.torn_tail()
    }

    /// Starts a background flush to shorten crash recovery. Call it when the store is idle.
    pub(crate) fn begin_flush(&self) -> Result<(), StoreError> {
        let Families { log, meta, index, snapshots } = self.families;
        self.db.begin_flush(&[log, meta, index, snapshots], IDLE_FLUSH_BYTES_MIN)
    }

    /// Appends entries in memory, where they are readable at once. Returns the change to write.
    pub(crate) fn accept_append(&self, shard: ShardId, rows: Vec<LogRow>) -> LogChange {
        let mut log = self.shard(shard).lock();
        let mut new_leaders = Vec::new();
        for row in &rows {
            assert!(
                log.last.is_none_or(|last| row.index.0 == last.0 + 1),
                "log entries are consecutive"
            );
            if log.leaders.last().is_none_or(|(_, leader)| *leader != row.leader) {
                log.leaders.push((row.index, row.leader));
                new_leaders.push((row.index, row.leader));
            }
            log.last = Some(row.index);
            log.tail.push(row.clone());
        }
        LogChange::Append { shard, epoch: log.epoch, rows, new_leaders }
    }

    /// Removes the entries after `keep`, or all entries if it is `None`. Readers see the truncation at once. Returns
    /// the change to write.
    pub(crate) fn accept_truncate(&self, shard: ShardId, keep: Option<LogIndex>) -> LogChange {
        let mut log = self.shard(shard).lock();
        let from = keep.map_or(LogIndex(0), |keep| LogIndex(keep.0 + 1));
        let to = log.last.map_or(from, |last| LogIndex(last.0 + 1).max(from));
        log.epoch += 1;
        log.last = log.last.min(keep);
        log.written = log.written.min(keep);
        log.durable = log.durable.min(keep);
        log.tail.truncate(from);
        let kept = log.leaders.partition_point(|(first, _)| *first < from);
        let leaders = log.leaders.drain(kept..).map(|(first, _)| first).collect();
        LogChange::Truncate { shard, rows: from..to, leaders }
    }

    /// Adds an accepted change to `batch`. For an append, returns the watermark that the log reaches once the batch is
    /// written. `encoded` is a scratch buffer.
    pub(crate) fn put(
        &self,
        change: &LogChange,
        batch: &mut WriteBatch,
        encoded: &mut Vec<u8>,
    ) -> Option<AppendWatermark> {
        let Families { log, meta, .. } = self.families;
        match change {
            LogChange::Append { shard, epoch, rows, new_leaders } => {
                for row in rows {
                    let key = row::key(*shard, row.index);
                    row.encode(&key, encoded);
                    batch.put(log, &key, encoded);
                }

                for (first, leader) in new_leaders {
                    let key = meta::leader_key(*shard, *first);
                    let mut value = meta::leader_value(*leader);
                    record::seal(&key, &mut value);
                    batch.put(meta, &key, &value);
                }

                let index = rows.last()?.index;
                Some(AppendWatermark { shard: *shard, epoch: *epoch, index })
            }
            LogChange::Truncate { .. } if planted::has(Bug::TruncationForgotten) => None,
            LogChange::Truncate { shard, rows, leaders } => {
                if rows.end.0 - rows.start.0 > TRUNCATE_ROWS_SINGLY_MAX.get() {
                    let key = |index| row::key(*shard, index);
                    batch.delete_range(log, &key(rows.start), &key(rows.end));
                } else {
                    for index in rows.start.0..rows.end.0 {
                        batch.delete(log, &row::key(*shard, LogIndex(index)));
                    }
                }

                for first in leaders {
                    batch.delete(meta, &meta::leader_key(*shard, *first));
                }
                None
            }
            LogChange::Meta { key, value } => {
                batch.put(meta, key, value);
                None
            }
        }
    }

    /// Records that the entries up to `mark` are written to RocksDB.
    pub(crate) fn mark_written(&self, mark: AppendWatermark) {
        let mut log = self.shard(mark.shard).lock();
        if log.epoch == mark.epoch {
            log.written = log.written.max(Some(mark.index));
            log.tail.evict(mark.index);
        }
    }

    /// Records that the entries up to `mark` are synced to disk.
    pub(crate) fn mark_durable(&self, mark: AppendWatermark) {
        let mut log = self.shard(mark.shard).lock();
        if log.epoch == mark.epoch {
            log.durable = log.durable.max(Some(mark.index));
            assert!(log.durable <= log.written, "only written entries become durable");
        }
    }
}
