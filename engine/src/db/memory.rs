//! An in-memory disk for simulations, which can lose unsynced writes and fail any operation.
//!
//! It replaces RocksDB behind [`crate::db::Db`] with the same guarantees, so the layers above run unchanged, but on one
//! thread and without files or background work. For each database it keeps the current rows, the flushed rows of each
//! column family, and a write-ahead log with its synced length. [`MemoryDisk::crash`] keeps the flushed rows, the
//! synced log and a chosen part of the unsynced log, and invalidates all open handles.
//!
//! Snapshots share the current maps, which are copied on write.
//!
//! A separate log store would bypass group commit, recovery and checksums, and RocksDB's own in-memory environment uses
//! threads.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::db::memory_rows::RowMap;
use crate::db::{Direction, Durability, KeyRange, ScanVisitor, StoreError};
use crate::planted::{self, Bug};

/// The simulated disk of one node.
#[derive(Debug, Default)]
pub struct MemoryDisk {
    state: Mutex<Disk>,
}

#[derive(Debug, Default)]
struct Disk {
    databases: BTreeMap<PathBuf, Database>,
    /// The paths of the open databases.
    open: BTreeSet<PathBuf>,
    /// The number of simulated power failures. A handle opened before the latest one is invalid.
    crashes: u64,
    faults: DiskFaults,
}

/// Injected faults: how many of the next operations of each kind fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskFaults {
    /// The number of reads to fail.
    pub reads: u32,
    /// The number of writes to fail.
    pub writes: u32,
    /// The number of syncs to fail.
    pub syncs: u32,
}

#[derive(Clone, Debug, Default)]
struct Database {
    families: BTreeMap<String, Table>,
    log: Vec<WalRecord>,
    /// The number of durable records in `log`.
    synced: usize,
    /// The index of the first record whose sync failed. Later syncs do not make it or its successors durable.
    lost: Option<usize>,
}

/// A batch in the write-ahead log.
#[derive(Clone, Debug)]
struct WalRecord {
    changes: Vec<BatchOperation>,
    /// The number of changes originally written. It acts as a checksum, because a torn record has fewer.
    count: usize,
}

#[derive(Clone, Debug, Default)]
struct Table {
    current: RowMap,
    flushed: RowMap,
}

/// One operation of a write batch. The first field is the column family's name.
#[derive(Clone, Debug)]
pub(crate) enum BatchOperation {
    Put(String, Vec<u8>, Bytes),
    Delete(String, Vec<u8>),
    DeleteRange(String, Vec<u8>, Vec<u8>),
}

impl BatchOperation {
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Put(_, key, value) => key.len() + value.len(),
            Self::Delete(_, key) => key.len(),
            Self::DeleteRange(_, lower, upper) => lower.len() + upper.len(),
        }
    }
}

/// Disks are compared by identity.
impl PartialEq for MemoryDisk {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for MemoryDisk {}

impl MemoryDisk {
    /// Creates an empty disk.
    pub fn new() -> Arc<Self> {
        Arc::default()
    }

    /// Copies the database at `from` to the path `to` of another disk, as it would be after its process exited.
    pub fn copy_to(&self, from: &Path, other: &Self, to: &Path) {
        let mut database = self.state.lock().databases.get(from).cloned().unwrap_or_default();
        database.recover();
        other.state.lock().databases.insert(to.to_owned(), database);
    }

    /// Makes the next operations fail.
    pub fn fail(&self, faults: DiskFaults) {
        self.state.lock().faults = faults;
    }

    /// Simulates a power failure.
    ///
    /// For each database, `survivors` receives the number of unsynced batches in the write-ahead log, and returns how
    /// many of the oldest survive. If `torn` is set, half of the next batch also reaches the disk. Unlogged writes
    /// survive only if they were flushed. After a failed sync, its batches and all later ones count as unsynced, even
    /// if a later sync succeeded.
    pub fn crash(&self, torn: bool, mut survivors: impl FnMut(usize) -> usize) {
        let mut disk = self.state.lock();
        disk.crashes += 1;
        disk.open.clear();
        disk.faults = DiskFaults::default();
        for database in disk.databases.values_mut() {
            let unsynced = database.unsynced();
            let durable = database.log.len() - unsynced;
            let kept = durable + survivors(unsynced).min(unsynced);
            let half = if torn { database.log.get(kept).cloned() } else { None };
            database.log.truncate(kept);
            database.log.extend(half.map(|mut record| {
                record.changes.truncate(record.count / 2);
                record
            }));
            database.recover();
        }
    }

    /// Returns the number of logged batches, over all databases, that a crash could still lose.
    pub fn unsynced(&self) -> usize {
        self.state.lock().databases.values().map(Database::unsynced).sum()
    }

    /// Simulates a background flush of the column family that `pick` selects. Syncs the write-ahead log first.
    pub fn flush_some(&self, pick: usize) {
        let mut disk = self.state.lock();
        let count = disk.databases.values().map(|database| database.families.len()).sum::<usize>();
        let Some(mut left) = pick.checked_rem(count) else { return };
        for database in disk.databases.values_mut() {
            if left < database.families.len() {
                if database.lost.is_none() {
                    database.synced = database.log.len();
                    let table = database
                        .families
                        .values_mut()
                        .nth(left)
                        .expect("the value is below the count");
                    table.flushed = table.current.clone();
                }
                return;
            }
            left -= database.families.len();
        }
    }

    /// Flips one bit, selected by `pick`, in every stored version of a row of `family` in the database whose path ends
    /// with `path`. Returns the row's key, or `None` if there is nothing to corrupt.
    pub fn flip_bit(&self, path: &str, family: &str, pick: usize) -> Option<Vec<u8>> {
        let mut disk = self.state.lock();
        for (_, database) in disk.databases.iter_mut().filter(|(at, _)| at.ends_with(path)) {
            let Some(table) = database.families.get(family) else { continue };
            let count = table.current.len();
            let at = pick.checked_rem(count)?;
            let (key, value) = table.current.iter().nth(at).expect("the value is below the count");
            let key = key.to_vec();
            let mut corrupt = value.to_vec();
            let bits = corrupt.len() * 8;
            let bit = (pick / count).checked_rem(bits)?;
            corrupt[bit / 8] ^= 1 << (bit % 8);
            database.replace(family, &key, &Bytes::from(corrupt));
            return Some(key);
        }
        None
    }

    /// Returns the raw rows of `family` in the database whose path ends with `path`.
    pub fn rows(&self, path: &str, family: &str) -> Vec<(Vec<u8>, Bytes)> {
        let disk = self.state.lock();
        let database = disk.databases.iter().find(|(at, _)| at.ends_with(path));
        let rows = database.and_then(|(_, database)| database.families.get(family));
        rows.into_iter()
            .flat_map(|table| table.current.iter())
            .map(|(key, value)| (key.to_vec(), value.clone()))
            .collect()
    }
}

impl Database {
    fn unsynced(&self) -> usize {
        self.log.len() - self.lost.map_or(self.synced, |lost| lost.min(self.synced))
    }

    /// Restores the flushed rows and replays the surviving write-ahead log, up to the first torn record.
    fn recover(&mut self) {
        for table in self.families.values_mut() {
            table.current = table.flushed.clone();
        }
        for record in std::mem::take(&mut self.log) {
            if record.changes.len() < record.count && !planted::has(Bug::TornWriteAccepted) {
                break;
            }
            self.apply(&record.changes);
        }
        for table in self.families.values_mut() {
            table.flushed = table.current.clone();
        }
        (self.synced, self.lost) = (0, None);
    }

    fn apply(&mut self, changes: &[BatchOperation]) {
        for change in changes {
            match change {
                BatchOperation::Put(family, key, value) => {
                    self.table(family).insert(key, value.clone());
                }
                BatchOperation::Delete(family, key) => {
                    self.table(family).remove(key);
                }
                BatchOperation::DeleteRange(family, lower, upper) => {
                    let rows = self.table(family);
                    let before = rows.clone();
                    for (key, _) in before.range(lower, Some(upper)) {
                        rows.remove(key);
                    }
                }
            }
        }
    }

    fn table(&mut self, family: &str) -> &mut RowMap {
        &mut self.families.get_mut(family).expect("the column family was opened").current
    }

    fn replace(&mut self, family: &str, key: &[u8], value: &Bytes) {
        let table = self.families.get_mut(family).expect("the column family exists");
        for rows in [&mut table.current, &mut table.flushed] {
            if rows.get(key).is_some() {
                rows.insert(key, value.clone());
            }
        }
        for change in self.log.iter_mut().flat_map(|record| &mut record.changes) {
            if let BatchOperation::Put(of, at, stored) = change
                && of == family
                && at == key
            {
                *stored = value.clone();
            }
        }
    }
}

/// An open database on a [`MemoryDisk`].
pub(crate) struct MemoryDb {
    disk: Arc<MemoryDisk>,
    path: PathBuf,
    crashes: u64,
}

impl Drop for MemoryDb {
    fn drop(&mut self) {
        let mut disk = self.disk.state.lock();
        if disk.crashes == self.crashes {
            // A clean shutdown flushes all column families.
            if let Some(database) = disk.databases.get_mut(&self.path) {
                database.synced = database.log.len();
                for table in database.families.values_mut() {
                    table.flushed = table.current.clone();
                }
            }
            disk.open.remove(&self.path);
        }
    }
}

impl MemoryDb {
    pub(crate) fn exists(disk: &MemoryDisk, path: &Path) -> bool {
        disk.state.lock().databases.contains_key(path)
    }

    pub(crate) fn open<'f>(
        disk: &Arc<MemoryDisk>,
        path: &Path,
        families: impl Iterator<Item = &'f str>,
    ) -> Result<Self, StoreError> {
        let mut state = disk.state.lock();
        if !state.open.insert(path.to_owned()) {
            return Err(StoreError::Locked(path.display().to_string()));
        }
        let database = state.databases.entry(path.to_owned()).or_default();
        for family in families {
            database.families.entry(family.to_owned()).or_default();
        }
        let crashes = state.crashes;
        Ok(Self { disk: Arc::clone(disk), path: path.to_owned(), crashes })
    }

    fn with<R>(
        &self,
        kind: impl FnOnce(&mut DiskFaults) -> &mut u32,
        work: impl FnOnce(&mut Database) -> R,
    ) -> Result<R, StoreError> {
        let mut disk = self.disk.state.lock();
        if disk.crashes != self.crashes {
            return Err(StoreError::Io("the power has failed".to_owned()));
        }
        let left = kind(&mut disk.faults);
        if *left > 0 {
            *left -= 1;
            return Err(StoreError::Io("the disk has failed".to_owned()));
        }
        Ok(work(disk.databases.get_mut(&self.path).expect("the database is open")))
    }

    fn rows_of(&self, family: &str) -> Result<RowMap, StoreError> {
        self.with(|faults| &mut faults.reads, |database| database.families[family].current.clone())
    }

    pub(crate) fn get(&self, family: &str, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.with(
            |faults| &mut faults.reads,
            |database| database.families[family].current.get(key).cloned(),
        )
    }

    pub(crate) fn scan(
        &self,
        family: &str,
        range: &KeyRange,
        direction: Direction,
        visit: &mut ScanVisitor<'_>,
    ) -> Result<(), StoreError> {
        scan(&self.rows_of(family)?, range, direction, visit);
        Ok(())
    }

    pub(crate) fn write(
        &self,
        changes: Vec<BatchOperation>,
        durability: Durability,
    ) -> Result<(), StoreError> {
        self.with(
            |faults| &mut faults.writes,
            |database| {
                database.apply(&changes);
                if durability == Durability::Wal {
                    let count = changes.len();
                    database.log.push(WalRecord { changes, count });
                }
            },
        )
    }

    pub(crate) fn sync(&self) -> Result<(), StoreError> {
        let synced =
            self.with(|faults| &mut faults.syncs, |database| database.synced = database.log.len());
        let mut disk = self.disk.state.lock();
        let same = disk.crashes == self.crashes;
        if same
            && synced.is_err()
            && let Some(database) = disk.databases.get_mut(&self.path)
        {
            database.lost.get_or_insert(database.synced);
        }
        synced
    }

    pub(crate) fn flush(&self, family: &str) -> Result<(), StoreError> {
        self.sync()?;
        self.with(
            |faults| &mut faults.writes,
            |database| {
                let table = database.families.get_mut(family).expect("the column family is open");
                table.flushed = table.current.clone();
            },
        )
    }

    pub(crate) fn snapshot(&self) -> MemorySnapshot {
        let disk = self.disk.state.lock();
        let tables = disk.databases.get(&self.path).into_iter().flat_map(|it| &it.families);
        MemorySnapshot(tables.map(|(name, table)| (name.clone(), table.current.clone())).collect())
    }

    pub(crate) fn family_bytes(&self, family: &str) -> u64 {
        let bytes = |rows: RowMap| rows.iter().map(|(key, value)| key.len() + value.len()).sum();
        self.rows_of(family).map(bytes).map_or(0, |bytes: usize| bytes.try_into().unwrap_or(0))
    }

    pub(crate) fn family_rows(&self, family: &str) -> u64 {
        self.rows_of(family).map_or(0, |rows| rows.len().try_into().unwrap_or(0))
    }
}

/// A consistent snapshot of all column families.
pub(crate) struct MemorySnapshot(BTreeMap<String, RowMap>);

impl MemorySnapshot {
    pub(crate) fn get(&self, family: &str, key: &[u8]) -> Option<&Bytes> {
        self.0[family].get(key)
    }

    pub(crate) fn scan(
        &self,
        family: &str,
        range: &KeyRange,
        direction: Direction,
        visit: &mut ScanVisitor<'_>,
    ) {
        scan(&self.0[family], range, direction, visit);
    }
}

fn scan(rows: &RowMap, range: &KeyRange, direction: Direction, visit: &mut ScanVisitor<'_>) {
    let mut rows = rows.range(&range.lower, range.upper.as_deref());
    loop {
        let row = match direction {
            Direction::Forward => rows.next(),
            Direction::Backward => rows.next_back(),
        };
        let Some((key, value)) = row else { return };
        if visit(key, value) == ControlFlow::Break(()) {
            return;
        }
    }
}
