//! The key-value storage under the log and all derived data. Only this module uses RocksDB, and no RocksDB type appears
//! in its public signatures.
//!
//! # Writes
//!
//! A [`Db`] is a directory of column families, which are ordered maps from bytes to bytes. A [`WriteBatch`] is applied
//! atomically across families. With [`Durability::Wal`], a batch also goes to the write-ahead log, and [`Db::sync_wal`]
//! makes all such batches durable at once (group commit). With [`Durability::NoWal`], it survives a crash only after
//! its family is flushed, which suffices for data that can be rebuilt. [`DbOptions`] limits memory use.
//!
//! # Consistent reads
//!
//! [`Db::snapshot`] returns a [`DbSnapshot`], an owned, thread-safe view of all families at one point in time. RocksDB
//! retains the old row versions that a snapshot can see, so hold a snapshot for a statement and not for a session.
//! `db/snapshot.rs` explains how it avoids `unsafe` although RocksDB's snapshot borrows the database.
//!
//! [`Db::scan`] and [`DbSnapshot::scan`] visit rows without copying them.
//!
//! # Corruption
//!
//! A crash can leave a torn tail in the write-ahead log, which is truncated when the directory is opened (`db/wal.rs`).
//! Any other corruption is an error for the read that finds it. RocksDB verifies every block that it reads, and log
//! records have an additional checksum ([`crate::record`]).
//!
//! # Older libraries
//!
//! These fixes in RocksDB releases since 7.8 concern features that Rotabase uses:
//!
//! | Fixed in | Fault | With an older library |
//! | --- | --- | --- |
//! | 7.10 | Level-0 files are misordered if an ingested file overlaps the memtable. | Rotabase flushes before each ingestion. |
//! | 8.0 | An ingestion syncs its file under the mutex of the database. | `engine/src/db/offload.rs` keeps the waiting calls off the workers. |
//! | 8.7 | A scan drops a read error at a file boundary, and returns wrong rows. | `engine/src/db/scan_guard.rs` guards every scan. |
//! | 8.7 | A compaction drops the same error, and loses rows. | Compactions in 7.8 report the error. The build does not link 8.0 to 8.6. |
//! | 9.0 | Under universal compaction, a read returns the value from before an ingestion. | Rotabase holds a snapshot during each ingestion, which forces a new sequence number. |

mod corruption;
mod directory;
mod disk_usage;
mod durable;
mod ingest;
mod lock;
mod manifest;
mod memory;
mod memory_rows;
mod offload;
mod options;
mod perf_counters;
mod purge;
mod reserve;
mod scan_guard;
mod snapshot;
mod wal;
mod walk;
mod working_copy;

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use rocksdb::{
    ColumnFamily, ColumnFamilyDescriptor, DB, ErrorKind, FlushOptions, Options, ReadOptions,
    ReadTier, WriteOptions,
};

use self::directory::with_real_paths;
use self::lock::DirectoryLock;
use self::memory::{BatchOperation, MemoryDb};
use self::options::{database_options, family_options, shared_resources};
use self::scan_guard::ScanGuard;
use self::wal::DurableLengths;

pub use self::corruption::CorruptFile;
pub use self::directory::OpenDirectory;
pub use self::durable::{ORDINARY_FILE_MODE, replace_file, sync_directory};
pub use self::ingest::{CompleteFile, INGESTED_FILES_MAX, Ingestion, IngestionWriter};
pub use self::memory::{DiskFaults, MemoryDisk};
pub use self::offload::Offload;
pub use self::options::{
    BLOCK_CACHE_BYTES_DEFAULT, DbOptions, FamilyOptions, OPEN_FILES_DEFAULT, ROCKSDB_VERSION,
    SYNCS_FLUSH_THE_DRIVE, WRITE_BUFFER_BYTES_DEFAULT,
};
pub use self::purge::TombstonePurge;
pub use self::reserve::{Disk, DiskReserve, DiskSpace, RESERVE_BYTES_DEFAULT};
pub use self::snapshot::{DbSnapshot, RowBuffer};
pub use self::wal::TornTail;
pub use self::walk::{RangeVisitor, ScanVisitor, WalkVisitor};
pub use self::working_copy::WorkingCopy;

/// A failure of this node's storage, or stored data that cannot be used.
#[derive(Clone, Debug, thiserror::Error)]
pub enum StoreError {
    /// The bytes read differ from the bytes written. The corrupt data is not returned.
    #[error("stored data is corrupted: {0}")]
    Corrupted(String),
    /// The disk or RocksDB failed. After a failed write or sync, no further write is acknowledged.
    #[error("storage failed: {0}")]
    Io(String),
    /// Another process has the directory locked.
    #[error("the data directory \"{0}\" is in use by another process")]
    Locked(String),
    /// The directory was written by an incompatible version, or is not a Rotabase directory.
    #[error("{0}")]
    Incompatible(String),
    /// The operation reads projections, which a write node does not have.
    #[error("cannot read tables on a write node")]
    NoProjections,
}

impl StoreError {
    /// Describes a failed operation on a file or directory.
    pub(crate) fn of_file(path: &Path, error: &std::io::Error) -> Self {
        Self::Io(format!("\"{}\": {error}", with_real_paths(&path.to_string_lossy())))
    }

    /// Returns whether a write failed because the disk is full.
    pub fn is_disk_full(&self) -> bool {
        matches!(self, Self::Io(reason) if reason.contains("No space left on device"))
    }
}

/// Converts the error for callers that only handle I/O errors.
impl From<StoreError> for std::io::Error {
    fn from(error: StoreError) -> Self {
        let kind = match error {
            StoreError::Corrupted(_) => std::io::ErrorKind::InvalidData,
            StoreError::NoProjections => std::io::ErrorKind::Unsupported,
            StoreError::Io(_) | StoreError::Locked(_) | StoreError::Incompatible(_) => {
                std::io::ErrorKind::Other
            }
        };
        Self::new(kind, error)
    }
}

impl From<rocksdb::Error> for StoreError {
    fn from(error: rocksdb::Error) -> Self {
        let message = with_real_paths(error.as_ref());
        match error.kind() {
            ErrorKind::Corruption => Self::Corrupted(message),
            _ => Self::Io(message),
        }
    }
}

/// A cheap handle to a column family, valid only for the [`Db`] that returned it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Family(u16);

/// Determines when a write becomes safe from crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Uses the write-ahead log. The write survives a process crash immediately, and a power failure after
    /// [`Db::sync_wal`].
    Wal,
    /// Skips the write-ahead log. The write is only in memory until its column family is flushed, so use this for data
    /// that can be rebuilt.
    NoWal,
}

/// The key order of a scan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Ascending, from the lower bound.
    Forward,
    /// Descending, from the last key below the upper bound.
    Backward,
}

/// The rows of one column family with `lower <= key < upper`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRange {
    /// The column family.
    pub family: Family,
    /// The inclusive lower bound.
    pub lower: Vec<u8>,
    /// The exclusive upper bound, or `None` if the range is unbounded.
    pub upper: Option<Vec<u8>>,
}

impl KeyRange {
    /// Returns the range of all rows of a column family.
    pub fn all(family: Family) -> Self {
        Self { family, lower: Vec::new(), upper: None }
    }

    /// Returns the range with `lower <= key < upper`.
    pub fn new(family: Family, lower: impl Into<Vec<u8>>, upper: impl Into<Vec<u8>>) -> Self {
        Self { family, lower: lower.into(), upper: Some(upper.into()) }
    }

    /// Returns the range with `lower <= key`.
    pub fn from(family: Family, lower: impl Into<Vec<u8>>) -> Self {
        Self { family, lower: lower.into(), upper: None }
    }

    /// Returns the range of keys that start with `prefix`.
    pub fn prefix(family: Family, prefix: impl Into<Vec<u8>>) -> Self {
        let lower = prefix.into();
        Self { family, upper: after_prefix(&lower), lower }
    }
}

/// Returns the smallest key greater than all keys that start with `prefix`, or `None` if there is no such key.
pub fn after_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte != u8::MAX)?;
    let mut after = prefix[..=last].to_vec();
    after[last] += 1;
    Some(after)
}

/// An open database directory.
pub struct Db {
    families: Vec<FamilyOptions>,
    /// The RocksDB options of each column family, in the order of `families`.
    tuned: Vec<Options>,
    pub(crate) backend: Backend,
    /// The durable lengths of the write-ahead log files, as last recorded.
    pub(crate) noted: Mutex<DurableLengths>,
    /// Whether the `DURABLE` file is known to have this release's format on disk.
    is_format_raised: AtomicBool,
    torn_tail: Option<TornTail>,
    reserve: Option<Arc<DiskReserve>>,
    /// The size of the rows that the caller buffers for a later ingestion, in bytes.
    buffered: AtomicU64,
    /// Whether compaction is paused for lack of disk space.
    rests: AtomicBool,
    /// Whether RocksDB is ingesting files. Other calls then go through `offload`.
    is_ingesting: AtomicBool,
    offload: Offload,
    /// The first corruption found.
    corruption: OnceLock<String>,
    /// Serialises updates of the record of corrupt files.
    recording: Mutex<()>,
    /// The files that were recorded as corrupt at the open. Their column families are not compacted.
    corrupt: Vec<CorruptFile>,
    scan_guard: ScanGuard,
    /// Declared last, so that the lock is released after RocksDB has closed the directory.
    lock: Option<DirectoryLock>,
}

/// The storage implementation behind a [`Db`].
pub(crate) enum Backend {
    /// RocksDB. Dropping it waits for running background jobs, which need no other field of the [`Db`].
    Directory(DB),
    /// An in-memory database for simulations.
    Memory(MemoryDb),
}

impl std::fmt::Debug for Db {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Db").finish_non_exhaustive()
    }
}

impl Db {
    /// Opens the directory, and creates it and its column families if they are missing. Returns [`StoreError::Locked`]
    /// if it is already open.
    pub fn open(
        path: &Path,
        families: &[FamilyOptions],
        options: &DbOptions,
    ) -> Result<Arc<Self>, StoreError> {
        if let Some(disk) = &options.memory {
            let names = families.iter().map(FamilyOptions::name);
            let backend = Backend::Memory(MemoryDb::open(disk, path, names)?);
            let opened = Self::new(families, Vec::new(), backend);
            return Ok(Arc::new(Self { reserve: options.reserve.clone(), ..opened }));
        }

        // The lock comes first, because the recovery may truncate the write-ahead log.
        let lock = DirectoryLock::new(path)?;
        manifest::check_length(path)?;
        let torn_tail = wal::recover(path)?;
        let shared = shared_resources(options);

        let mut stored = stored_families(path)?;
        stored.retain(|name| {
            name != rocksdb::DEFAULT_COLUMN_FAMILY_NAME
                && families.iter().all(|it| it.name() != name)
        });
        if !stored.is_empty() && !options.drop_unknown_families {
            let path = path.display();
            let names = stored.join(", ");
            return Err(StoreError::Incompatible(format!(
                "\"{path}\" was written by another version: unknown column families {names}"
            )));
        }

        let corrupt = Self::corrupt_files(path);
        let tune = |family: &FamilyOptions| {
            let mut tuned = family_options(family, options, &shared);
            tuned.set_disable_auto_compactions(corrupt.iter().any(|it| it.family == family.name()));
            tuned
        };
        let tuned: Vec<Options> = families.iter().map(tune).collect();

        // Disable compaction in the column families that are about to be dropped, because a failed compaction would
        // block all writes.
        let mut dropped = Options::default();
        dropped.set_disable_auto_compactions(true);
        let known = families
            .iter()
            .zip(&tuned)
            .map(|(it, tuned)| ColumnFamilyDescriptor::new(it.name(), tuned.clone()));
        let unknown = stored.iter().map(|name| ColumnFamilyDescriptor::new(name, dropped.clone()));
        let descriptors = known.chain(unknown);

        let mut raw =
            DB::open_cf_descriptors(&database_options(options), lock.stable_path(), descriptors)
                .map_err(|error| open_error(path, error))?;
        for name in &stored {
            raw.drop_cf(name)?;
        }
        Self::clean_up_ingestion(path)?;

        let scan_guard = ScanGuard::new(&raw, families);
        let mut opened = Self::new(families, tuned, Backend::Directory(raw));
        if let Some(file) = corrupt.iter().find(|file| !stored.contains(&file.family)) {
            opened.corruption = format!("corrupt file {}", path.join(&file.name).display()).into();
        }

        let reserve = options.reserve.clone();
        let format = wal::format(path)?;
        if format > 0 {
            // The open has moved the records of the write-ahead log to table files.
            manifest::record_length(path);
        }
        opened.noted.get_mut().format = format;

        let opened = Arc::new(Self {
            is_format_raised: AtomicBool::new(format == wal::FORMAT),
            torn_tail,
            reserve,
            corrupt,
            scan_guard,
            offload: options.offload,
            lock: Some(lock),
            ..opened
        });
        if let Some(reserve) = &opened.reserve {
            reserve.watch(&opened);
        }
        Ok(opened)
    }

    fn new(families: &[FamilyOptions], tuned: Vec<Options>, backend: Backend) -> Self {
        Self {
            families: families.to_vec(),
            tuned,
            backend,
            noted: Mutex::default(),
            is_format_raised: AtomicBool::new(false),
            torn_tail: None,
            corruption: OnceLock::new(),
            recording: Mutex::default(),
            corrupt: Vec::new(),
            scan_guard: ScanGuard::default(),
            reserve: None,
            buffered: AtomicU64::new(0),
            rests: AtomicBool::new(false),
            is_ingesting: AtomicBool::new(false),
            offload: Offload::default(),
            lock: None,
        }
    }

    /// Returns the torn tail that was truncated from the write-ahead log at the open, if any.
    pub fn torn_tail(&self) -> Option<&TornTail> {
        self.torn_tail.as_ref()
    }

    /// Fails if the directory was moved or deleted since it was opened.
    pub fn check_in_place(&self) -> Result<(), StoreError> {
        self.lock.as_ref().map_or(Ok(()), DirectoryLock::check_in_place)
    }

    /// Returns whether the directory contains a database.
    pub fn exists(path: &Path) -> bool {
        path.join("CURRENT").exists()
    }

    /// Returns whether a database creates files of this name in its directory.
    pub fn is_own_file(name: &str) -> bool {
        let is_digit = |it: char| it.is_ascii_digit();
        matches!(name, "CURRENT" | "IDENTITY" | "LOCK" | "LOG" | "DURABLE" | "DURABLE-MANIFEST")
            || matches!(name, "CORRUPT" | "CORRUPT.next")
            || matches!(name.trim_start_matches(is_digit), ".sst" | ".log" | ".blob")
            || matches!(name.trim_end_matches(is_digit), "MANIFEST-" | "OPTIONS-" | "LOG.old.")
            || name.strip_suffix(".dbtmp").is_some()
    }

    /// Like [`Db::exists`], but checks the in-memory disk if `options` has one.
    pub(crate) fn exists_with(path: &Path, options: &DbOptions) -> bool {
        match &options.memory {
            Some(disk) => MemoryDb::exists(disk, path),
            None => Self::exists(path),
        }
    }

    /// Returns the handle of a column family. Panics if the database was not opened with it.
    pub fn family(&self, name: &str) -> Family {
        let at = self
            .families
            .iter()
            .position(|it| it.name() == name)
            .expect("the database was opened with this column family");
        Family(u16::try_from(at).expect("there are few column families"))
    }

    pub(crate) fn name(&self, family: Family) -> &str {
        self.families[usize::from(family.0)].name()
    }

    /// Returns RocksDB's handle of a column family. `raw` must be this database's backend.
    pub(crate) fn handle<'d>(&self, raw: &'d DB, family: Family) -> &'d ColumnFamily {
        // Every read and every change of a batch needs a handle, so this covers the threads that do either.
        perf_counters::disable();
        raw.cf_handle(self.name(family)).expect("column families are never dropped while open")
    }

    pub(crate) fn tuned_options(&self, family: Family) -> &Options {
        &self.tuned[usize::from(family.0)]
    }

    pub(crate) fn level0_files(&self, raw: &DB, family: Family) -> u64 {
        self.property(raw, family, "rocksdb.num-files-at-level0")
    }

    pub(crate) fn options_of(&self, family: Family) -> &FamilyOptions {
        &self.families[usize::from(family.0)]
    }

    /// Reads one row.
    pub fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.get_with(family, key, Bytes::copy_from_slice)
    }

    /// Reads one row and passes its value to `read` without copying it.
    pub fn get_with<R>(
        &self,
        family: Family,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> R,
    ) -> Result<Option<R>, StoreError> {
        match &self.backend {
            Backend::Directory(raw) => {
                let (handle, options) = (self.handle(raw, family), ReadOptions::default());
                let pinned =
                    self.offload_if_ingesting(|| raw.get_pinned_cf_opt(handle, key, &options));
                let pinned = pinned.map_err(|error| self.record_corruption(error))?;
                Ok(pinned.map(|value| read(&value)))
            }
            Backend::Memory(db) => Ok(db.get(self.name(family), key)?.map(|value| read(&value))),
        }
    }

    /// Returns whether a row exists, or `None` if finding out would need a disk read.
    pub fn exists_in_memory(&self, family: Family, key: &[u8]) -> Result<Option<bool>, StoreError> {
        let raw = match &self.backend {
            Backend::Directory(raw) => raw,
            Backend::Memory(db) => return Ok(Some(db.get(self.name(family), key)?.is_some())),
        };
        let mut options = ReadOptions::default();
        options.set_read_tier(ReadTier::BlockCache);
        let handle = self.handle(raw, family);
        match self.offload_if_ingesting(|| raw.get_pinned_cf_opt(handle, key, &options)) {
            Ok(found) => Ok(Some(found.is_some())),
            Err(error) if error.kind() == ErrorKind::Incomplete => Ok(None),
            Err(error) => Err(self.record_corruption(error)),
        }
    }

    /// Reads several rows of one column family and returns the values in the order of `keys`. Sorted keys are faster.
    pub fn multi_get<K: AsRef<[u8]>>(
        &self,
        family: Family,
        keys: &[K],
    ) -> Result<Vec<Option<Bytes>>, StoreError> {
        self.multi_get_opt(family, keys, &ReadOptions::default())
    }

    pub(crate) fn multi_get_opt<K: AsRef<[u8]>>(
        &self,
        family: Family,
        keys: &[K],
        options: &ReadOptions,
    ) -> Result<Vec<Option<Bytes>>, StoreError> {
        let raw = match &self.backend {
            Backend::Directory(raw) => raw,
            Backend::Memory(db) => {
                return keys.iter().map(|key| db.get(self.name(family), key.as_ref())).collect();
            }
        };
        let sorted = keys.is_sorted_by(|left, right| left.as_ref() <= right.as_ref());
        let slices = keys.iter().map(AsRef::as_ref);
        let values = self.offload_if_ingesting(|| {
            raw.batched_multi_get_cf_opt(self.handle(raw, family), slices, sorted, options)
        });
        values
            .into_iter()
            .map(|value| {
                let value = value.map_err(|error| self.record_corruption(error))?;
                Ok(value.map(|value| Bytes::copy_from_slice(&value)))
            })
            .collect()
    }

    /// Creates an empty batch for this database.
    pub fn batch(self: &Arc<Self>) -> WriteBatch {
        let changes = match &self.backend {
            Backend::Directory(_) => BatchBackend::Directory(rocksdb::WriteBatch::default()),
            Backend::Memory(_) => BatchBackend::Memory(Vec::new()),
        };
        WriteBatch { db: Arc::clone(self), changes }
    }

    /// Applies a batch atomically, without syncing it to disk. The first write to the write-ahead log raises the
    /// directory's format.
    pub fn write(&self, batch: WriteBatch, durability: Durability) -> Result<(), StoreError> {
        if durability == Durability::Wal {
            self.raise_format()?;
        }
        self.write_keeping_format(batch, durability)
    }

    /// Like [`Db::write`], for a batch that only duplicates stored data.
    pub(crate) fn write_keeping_format(
        &self,
        batch: WriteBatch,
        durability: Durability,
    ) -> Result<(), StoreError> {
        assert!(
            std::ptr::eq(self, Arc::as_ptr(&batch.db)),
            "a batch is written to the database that created it"
        );
        if let Some(reserve) = &self.reserve {
            reserve.spend(batch.bytes());
        }
        match (&self.backend, batch.changes) {
            (Backend::Directory(raw), BatchBackend::Directory(changes)) => {
                perf_counters::disable();
                let mut options = WriteOptions::default();
                options.disable_wal(durability == Durability::NoWal);
                self.offload_if_ingesting(|| raw.write_opt(changes, &options))
                    .map_err(|error| self.record_corruption(error))
            }
            (Backend::Memory(db), BatchBackend::Memory(changes)) => db.write(changes, durability),
            _ => unreachable!("the batch and the database use the same backend"),
        }
    }

    /// Makes all earlier [`Durability::Wal`] writes durable. Concurrent writes are not blocked.
    pub fn sync_wal(&self) -> Result<(), StoreError> {
        match &self.backend {
            Backend::Directory(raw) => {
                raw.flush_wal(true).map_err(|error| self.record_corruption(error))?;
                // The sync of a deleted file succeeds too.
                self.check_in_place()
            }
            Backend::Memory(db) => db.sync(),
        }
    }

    /// Flushes the memtables of `families`. This makes all earlier writes to them durable, with or without the
    /// write-ahead log.
    pub fn flush(&self, families: &[Family]) -> Result<(), StoreError> {
        for family in families {
            match &self.backend {
                Backend::Directory(raw) => raw
                    .flush_cf(self.handle(raw, *family))
                    .map_err(|error| self.record_corruption(error))?,
                Backend::Memory(db) => db.flush(self.name(*family))?,
            }
        }
        Ok(())
    }

    /// Starts a background flush of `families` if their active memtables hold at least `bytes_min` bytes in total. A
    /// flush shortens crash recovery and frees memory.
    pub fn begin_flush(&self, families: &[Family], bytes_min: u64) -> Result<(), StoreError> {
        let Backend::Directory(raw) = &self.backend else { return Ok(()) };
        let in_memory =
            |family: &Family| self.property(raw, *family, "rocksdb.cur-size-active-mem-table");
        if families.iter().map(in_memory).sum::<u64>() < bytes_min {
            return Ok(());
        }
        let mut options = FlushOptions::default();
        options.set_wait(false);
        // Flush every family, because a write-ahead log file is kept as long as any family needs it.
        families
            .iter()
            .try_for_each(|family| raw.flush_cf_opt(self.handle(raw, *family), &options))
            .map_err(|error| self.record_corruption(error))
    }

    /// Deletes all rows of a column family and reclaims their disk space.
    pub fn clear(self: &Arc<Self>, family: Family) -> Result<(), StoreError> {
        let Some((last, _)) = self.first(&KeyRange::all(family), Direction::Backward)? else {
            return Ok(());
        };
        let mut batch = self.batch();
        batch.delete_range(family, &[], &last);
        batch.delete(family, &last);
        self.write(batch, Durability::NoWal)?;
        self.flush(&[family])?;
        self.compact(family);
        Ok(())
    }

    /// Deletes the table files that lie entirely within `first..=last`. The caller must have deleted these rows. Rows
    /// that share a file with other keys are reclaimed by a later compaction.
    pub fn delete_files_in_range(
        &self,
        family: Family,
        first: &[u8],
        last: &[u8],
    ) -> Result<(), StoreError> {
        let Backend::Directory(raw) = &self.backend else { return Ok(()) };
        Ok(raw.delete_file_in_range_cf(self.handle(raw, family), first, last)?)
    }

    /// Fully compacts a column family. The time taken is proportional to its size.
    pub fn compact(&self, family: Family) {
        if let Backend::Directory(raw) = &self.backend {
            raw.compact_range_cf(self.handle(raw, family), None::<&[u8]>, None::<&[u8]>);
        }
    }

    /// Compacts the files of a column family that hold keys within `first..=last`, which frees deleted rows.
    pub(crate) fn compact_range(&self, family: Family, first: &[u8], last: &[u8]) {
        if let Backend::Directory(raw) = &self.backend {
            raw.compact_range_cf(self.handle(raw, family), Some(first), Some(last));
        }
    }

    /// Takes a consistent snapshot of all column families.
    pub fn snapshot(self: &Arc<Self>) -> DbSnapshot {
        DbSnapshot::new(Arc::clone(self))
    }
}

/// Changes to one database that are applied atomically, in the order in which they were added.
pub struct WriteBatch {
    db: Arc<Db>,
    changes: BatchBackend,
}

enum BatchBackend {
    Directory(rocksdb::WriteBatch),
    Memory(Vec<BatchOperation>),
}

impl std::fmt::Debug for WriteBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WriteBatch").field("changes", &self.len()).finish_non_exhaustive()
    }
}

impl WriteBatch {
    /// Writes a row.
    pub fn put(&mut self, family: Family, key: &[u8], value: &[u8]) {
        match (&self.db.backend, &mut self.changes) {
            (Backend::Directory(raw), BatchBackend::Directory(changes)) => {
                changes.put_cf(self.db.handle(raw, family), key, value);
            }
            (_, BatchBackend::Memory(changes)) => {
                let name = self.db.name(family).to_owned();
                changes.push(BatchOperation::Put(
                    name,
                    key.to_vec(),
                    Bytes::copy_from_slice(value),
                ));
            }
            _ => unreachable!("the batch and the database use the same backend"),
        }
    }

    /// Deletes a row if it exists.
    pub fn delete(&mut self, family: Family, key: &[u8]) {
        match (&self.db.backend, &mut self.changes) {
            (Backend::Directory(raw), BatchBackend::Directory(changes)) => {
                changes.delete_cf(self.db.handle(raw, family), key);
            }
            (_, BatchBackend::Memory(changes)) => {
                changes.push(BatchOperation::Delete(self.db.name(family).to_owned(), key.to_vec()));
            }
            _ => unreachable!("the batch and the database use the same backend"),
        }
    }

    /// Deletes the rows with `lower <= key < upper`. Many range deletions slow down reads until compaction, so do not
    /// use this for single rows.
    pub fn delete_range(&mut self, family: Family, lower: &[u8], upper: &[u8]) {
        match (&self.db.backend, &mut self.changes) {
            (Backend::Directory(raw), BatchBackend::Directory(changes)) => {
                self.db.scan_guard.note_range_deletion(family);
                changes.delete_range_cf(self.db.handle(raw, family), lower, upper);
            }
            (_, BatchBackend::Memory(changes)) => {
                let name = self.db.name(family).to_owned();
                changes.push(BatchOperation::DeleteRange(name, lower.to_vec(), upper.to_vec()));
            }
            _ => unreachable!("the batch and the database use the same backend"),
        }
    }

    /// Returns the number of changes.
    pub fn len(&self) -> usize {
        match &self.changes {
            BatchBackend::Directory(changes) => changes.len(),
            BatchBackend::Memory(changes) => changes.len(),
        }
    }

    /// Returns whether the batch has no changes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the approximate memory size of the batch in bytes.
    pub fn bytes(&self) -> usize {
        match &self.changes {
            BatchBackend::Directory(changes) => changes.size_in_bytes(),
            BatchBackend::Memory(changes) => changes.iter().map(BatchOperation::bytes).sum(),
        }
    }
}

/// Lists the column families in the directory. The list is empty if there is no database.
fn stored_families(path: &Path) -> Result<Vec<String>, StoreError> {
    if !Db::exists(path) {
        return Ok(Vec::new());
    }
    DB::list_cf(&Options::default(), path).map_err(|error| open_error(path, error))
}

fn open_error(path: &Path, error: rocksdb::Error) -> StoreError {
    let text = error.to_string();
    if text.contains("lock hold by current process") || text.contains("While lock file") {
        return StoreError::Locked(path.display().to_string());
    }
    error.into()
}
