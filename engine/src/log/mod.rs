//! The logs of all shards of one machine, in one database: the record of what has happened.
//!
//! A shard's log is a sequence of [`LogRow`]s with consecutive indexes. Rows are appended, and the end of a log
//! that is not committed can be cut off again when another leader's rows replace it; nothing else ever changes.
//! All writing goes through [`LogWriter`](crate::writer::LogWriter); this module is what it writes into and what
//! everyone reads from.
//!
//! # Three marks
//!
//! Of each shard, `written <= last` and `durable <= written`. A row up to `last` was accepted and is readable; up
//! to `written` it is in the storage engine and survives the process; up to `durable` it survives a power cut.
//! Rows that are not yet written are read from memory, and so are the newest others as far as
//! [`LogOptions::tail_bytes_max`] goes.
//!
//! # What it must never know
//!
//! What rows mean: it stores and verifies them. It makes no promise on what is committed, it only remembers
//! what it was told ([`Committed`]).

mod archive;
pub(crate) mod meta;
mod newest;
mod open;
mod read;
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

pub use self::archive::{LogArchive, ORIGIN};
pub use self::meta::{ARCHIVED_FORMAT, Committed, Identity, STORE_FORMAT};
pub(crate) use self::open::families;
pub use self::row::{Leader, LogRow, RowKind};

/// The bytes of new rows that are kept in memory for all shards together, if nothing else is asked for.
pub const TAIL_BYTES_DEFAULT: usize = 64 << 20;

/// The memory that is written out when nothing else is to be done. Families take some of it before they have any rows.
const RESTED_BYTES_MIN: u64 = 8 << 20;

/// How a log store is opened.
#[derive(Clone, Debug)]
pub struct LogOptions {
    /// What to write into a new directory; without it only an existing one is opened.
    pub create: Option<Identity>,
    /// The cluster that the directory must belong to.
    pub cluster: Option<uuid::Uuid>,
    /// The number of shards that it must have.
    pub shards: Option<u16>,
    /// The bytes of written rows that stay in memory, over all shards.
    pub tail_bytes_max: usize,
    /// The storage engine's memory.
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

/// The logs of a machine's shards, with the index and the snapshots derived from them.
#[derive(Debug)]
pub struct LogStore {
    db: Arc<Db>,
    families: Families,
    identity: Identity,
    shards: Vec<Mutex<ShardLog>>,
    index: Index,
    /// Where rows are that were given away.
    archive: OnceLock<Arc<dyn LogArchive>>,
}

/// The families of the log's database.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Families {
    pub(crate) log: Family,
    pub(crate) meta: Family,
    pub(crate) index: Family,
    pub(crate) snapshots: Family,
}

/// Roughly what something takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Its bytes, on disk and of what is not written out yet.
    pub bytes: u64,
    /// Its rows.
    pub rows: u64,
}

/// What the parts of a log's directory take.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogSizes {
    /// The log.
    pub log: Size,
    /// Where the events of each aggregate stand in it.
    pub index: Size,
    /// The snapshots of aggregates.
    pub snapshots: Size,
}

/// What is known of one shard's log without reading it.
#[derive(Debug)]
struct ShardLog {
    /// Rows before it are in the archive.
    first: LogIndex,
    last: Option<LogIndex>,
    written: Option<LogIndex>,
    durable: Option<LogIndex>,
    /// The first index of each leader's rows, in order.
    leaders: Vec<(LogIndex, Leader)>,
    tail: Tail,
    /// Counts truncations: what was accepted before one says nothing about the rows after it.
    epoch: u64,
}

/// How far one shard's log has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogMarks {
    /// The newest row.
    pub last: Option<LogIndex>,
    /// The newest row that survives the process.
    pub written: Option<LogIndex>,
    /// The newest row that survives a power cut.
    pub durable: Option<LogIndex>,
}

/// A change of a shard's log that was accepted and has to be written.
#[derive(Debug)]
pub(crate) enum LogChange {
    /// Rows that follow the shard's newest.
    Append {
        shard: ShardId,
        epoch: u64,
        rows: Vec<LogRow>,
        /// The leaders that are new with these rows, and their first index.
        new_leaders: Vec<(LogIndex, Leader)>,
    },
    /// Rows that are cut off, and leaders that have none any more.
    Truncate { shard: ShardId, rows: Range<LogIndex>, leaders: Vec<LogIndex> },
    /// A record of the replication layer, as the vote.
    Meta { key: Vec<u8>, value: Vec<u8> },
}

/// How far a shard's log is written once a change of it is.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mark {
    shard: ShardId,
    epoch: u64,
    index: LogIndex,
}

/// Cutting off more rows than this deletes a range: one tombstone instead of many.
const TRUNCATE_ROWS_SINGLY_MAX: u64 = 256;

impl LogStore {
    /// Where the events of aggregates stand.
    pub fn index(&self) -> &Index {
        &self.index
    }

    /// Whose directory it is.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// All shards.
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
        self.shards.get(usize::from(shard.0)).expect("a shard of this store")
    }

    /// The marks of a shard's log.
    pub fn marks(&self, shard: ShardId) -> LogMarks {
        let log = self.shard(shard).lock();
        LogMarks { last: log.last, written: log.written, durable: log.durable }
    }

    /// Rows with this index or a greater one are read without touching the disk.
    pub fn in_memory_from(&self, shard: ShardId) -> LogIndex {
        self.shard(shard).lock().tail.start()
    }

    /// The newest row's index and leader.
    pub fn last(&self, shard: ShardId) -> Option<(LogIndex, Leader)> {
        let log = self.shard(shard).lock();
        Some((log.last?, log.leaders.last()?.1))
    }

    /// The leader of the row at `index`, without reading the row.
    pub fn leader_at(&self, shard: ShardId, index: LogIndex) -> Option<Leader> {
        let log = self.shard(shard).lock();
        if log.last < Some(index) {
            return None;
        }
        let after = log.leaders.partition_point(|(first, _)| *first <= index);
        Some(log.leaders[after.checked_sub(1)?].1)
    }

    /// What of it is damaged, as far as a read has met it.
    pub fn damage(&self) -> Option<&str> {
        self.db.damage()
    }

    /// Reads a record of the replication layer, as the vote, that the writer was given before.
    pub fn meta(&self, shard: ShardId, name: &str) -> Result<Option<Bytes>, StoreError> {
        meta::read(&self.db, self.families.meta, &meta::key(shard, name.as_bytes()))
    }

    /// The newest row that was noted as committed. It may lag behind what is.
    pub fn committed(&self, shard: ShardId) -> Result<Option<Committed>, StoreError> {
        let Some(value) = self.meta(shard, meta::committed_name())? else { return Ok(None) };
        Ok(Some(Committed::decode(&value)?))
    }

    /// Roughly the bytes of the logs of all shards on disk.
    pub fn bytes(&self) -> u64 {
        self.db.family_bytes(self.families.log)
    }

    /// What the log, its index and the snapshots of aggregates take, with the little that is noted beside the log.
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

    /// Whether there is no room for more commands.
    pub fn is_full(&self) -> bool {
        self.db.is_full()
    }

    /// The bytes that the cache of blocks read from disk holds, and how many it may.
    pub fn block_cache_bytes(&self) -> (u64, u64) {
        self.db.block_cache_bytes()
    }

    /// Roughly the bytes of the log of each shard on disk; what is in memory only does not count.
    pub fn shard_bytes(&self, shard: ShardId) -> u64 {
        let range = row::key_range(self.families.log, shard, LogIndex(0), LogIndex(u64::MAX));
        self.db.range_bytes(&range)
    }

    /// Makes everything written so far durable, derived data included: for an orderly end.
    pub fn flush(&self) -> Result<(), StoreError> {
        let Families { log, meta, index, snapshots } = self.families;
        self.db.sync_wal()?;
        self.db.flush(&[log, meta, index, snapshots])?;
        self.db.note_durable(true)
    }

    /// Notes how much of the log is durable, so that a later loss of any of it is found when the directory is opened.
    pub fn note_durable(&self) -> Result<(), StoreError> {
        self.db.note_durable(false)
    }

    /// What a crash had torn, and was cut off when the directory was opened.
    pub fn torn_tail(&self) -> Option<&TornTail> {
        self.db.torn_tail()
    }

    /// Begins to write out what would take a moment to read or compute again after a crash, without waiting for it:
    /// for when nothing else is to be done.
    pub(crate) fn begin_flush(&self) -> Result<(), StoreError> {
        let Families { log, meta, index, snapshots } = self.families;
        self.db.begin_flush(&[log, meta, index, snapshots], RESTED_BYTES_MIN)
    }

    /// Takes rows into the log; they are readable when this returns.
    pub(crate) fn accept_append(&self, shard: ShardId, rows: Vec<LogRow>) -> LogChange {
        let mut log = self.shard(shard).lock();
        let mut new_leaders = Vec::new();
        for row in &rows {
            assert!(
                log.last.is_none_or(|last| row.index.0 == last.0 + 1),
                "rows of a log follow each other"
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

    /// Cuts the log off behind `keep`, or wholly; the rows are gone when this returns.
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

    /// Adds an accepted change to a batch. Once that is written, the log is as far as the mark says. `encoded` is memory
    /// to encode rows in.
    pub(crate) fn put(
        &self,
        change: &LogChange,
        batch: &mut WriteBatch,
        encoded: &mut Vec<u8>,
    ) -> Option<Mark> {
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
                Some(Mark { shard: *shard, epoch: *epoch, index })
            }
            LogChange::Truncate { .. } if planted::has(Bug::TruncationForgotten) => None,
            LogChange::Truncate { shard, rows, leaders } => {
                if rows.end.0 - rows.start.0 > TRUNCATE_ROWS_SINGLY_MAX {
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

    /// Notes that the rows up to a mark are in the storage engine.
    pub(crate) fn mark_written(&self, mark: Mark) {
        let mut log = self.shard(mark.shard).lock();
        if log.epoch == mark.epoch {
            log.written = log.written.max(Some(mark.index));
            log.tail.evict(mark.index);
        }
    }

    /// Notes that the rows up to a mark survive a power cut.
    pub(crate) fn mark_durable(&self, mark: Mark) {
        let mut log = self.shard(mark.shard).lock();
        if log.epoch == mark.epoch {
            log.durable = log.durable.max(Some(mark.index));
            assert!(log.durable <= log.written, "what is durable was written");
        }
    }
}
