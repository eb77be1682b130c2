//! The RocksDB store of one generation of projections, in `<data>/projections/<version>.<generation>/`.
//!
//! Rows are written without a write-ahead log, so all tables share one column family. A crash then preserves a prefix
//! of the write batches, which keeps the rows consistent with their stored positions. Several column families would not
//! guarantee that. Lost batches are applied again from the feed.
//!
//! Each value is followed by the CRC-32C of key and value, which is verified on every read.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use rotabase_engine::db::{
    self, Db, DbOptions, DbSnapshot, Durability, Family, FamilyOptions, KeyRange, StoreError,
};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_engine::record;

use super::batch::Batch;
use super::columns::{Columns, Limits, Writing};
use super::key::{Key, table};
use super::merge::merge;
use super::row::{Fields, corrupted};
use super::row_cache::{self, RowCache};
use super::rows::{Direction, Finder, PrefixWalker, Range, ReadRows, Result, Visitor, Walker};
use super::zone_table::{ZoneTable, Zones, read_zones};

/// The format version of the projections. It covers both the rows that events produce and their encoding. A store of
/// another version is not read; a new store is built next to it.
pub const PROJECTION_VERSION: u32 = 9;

const FAMILY: &str = "rows";

/// The minimum number of changes for which a batch is ingested as SST files, bypassing the memtable.
const INGEST_CHANGES_MIN: usize = 1 << 16;

/// The number of rows that the fold may read and write before the memtable is flushed. Recovery from a crash repeats
/// that work, at about a million rows per second.
const UNFLUSHED_ROWS_MAX: u64 = 1 << 19;

/// The lower flush threshold that applies while the projections are idle.
const IDLE_FLUSH_ROWS_MIN: u64 = 1 << 14;

/// The keys of the `META` table.
mod meta {
    pub(super) const VERSION: u8 = 0x01;
    pub(super) const COMPLETE: u8 = 0x02;
    pub(super) const SHARDS: u8 = 0x03;
    // 0x04 is the newest timestamp (`Key::newest`), and 0x05 the retention boundary (`super::history`).
}

/// A cloneable handle to an open projection store.
#[derive(Clone, Debug)]
pub(crate) struct Store {
    inner: Arc<StoreInner>,
    family: Family,
    ingested_from: usize,
}

/// The open database and its caches. If the store was discarded, dropping this removes its directory.
#[derive(Debug)]
struct StoreInner {
    db: Option<Arc<Db>>, // `None` only during `drop`.
    path: PathBuf,
    discarded: AtomicBool,
    legs: Columns,
    cached_rows: RowCache,
    time_zones: ZoneTable,
    // The number of rows that the fold has read and written since the last flush.
    unflushed: AtomicU64,
}

impl Drop for StoreInner {
    fn drop(&mut self) {
        // Dropping this last reference closes the database. A `StoreSnapshot` drops its own database reference before
        // its reference to `StoreInner`.
        self.db = None;
        if self.discarded.load(Ordering::Acquire) {
            // If the removal fails, the next startup retries it.
            let _ = std::fs::remove_dir_all(&self.path);
        }
    }
}

impl Store {
    /// Opens or creates the store at `path` for a feed with `shards` shards.
    pub(crate) fn open(path: &Path, shards: u16, options: &DbOptions) -> Result<Self> {
        std::fs::create_dir_all(path)
            .map_err(|error| StoreError::Io(format!("\"{}\": {error}", path.display())))?;
        let db =
            Db::open(path, &[FamilyOptions::new(FAMILY).bloom().universal_compaction()], options)?;
        let family = db.family(FAMILY);
        let inner = StoreInner {
            db: Some(db),
            path: path.to_owned(),
            discarded: AtomicBool::new(false),
            legs: Columns::new(Limits::default()),
            cached_rows: RowCache::default(),
            time_zones: ZoneTable::default(),
            unflushed: AtomicU64::new(0),
        };
        let store = Self { inner: Arc::new(inner), family, ingested_from: INGEST_CHANGES_MIN };
        match store.meta(meta::VERSION)? {
            None => {
                let version = u64::from(PROJECTION_VERSION).to_be_bytes();
                let rows =
                    [(meta::VERSION, version), (meta::SHARDS, u64::from(shards).to_be_bytes())];
                store.write_meta(&rows)?;
            }
            Some(version) if version == u64::from(PROJECTION_VERSION) => {}
            Some(version) => {
                return Err(StoreError::Incompatible(format!(
                    "cannot read projections of version {version}"
                )));
            }
        }
        if store.meta(meta::SHARDS)? != Some(u64::from(shards)) {
            return Err(StoreError::Incompatible(
                "cannot read projections that were built for a different number of shards"
                    .to_owned(),
            ));
        }
        Ok(store)
    }

    /// Writes changes atomically. They are durable only after a flush.
    pub(crate) fn write<'a>(
        &self,
        changes: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + Clone,
    ) -> Result<()> {
        let _writing = self.begin(changes.clone().count(), changes.clone().map(|(key, _)| key));
        let mut batch = self.db().batch();
        let mut sealed = Vec::new();
        for (key, value) in changes {
            match value {
                Some(value) => {
                    sealed.clear();
                    sealed.extend_from_slice(value);
                    record::seal(key, &mut sealed);
                    batch.put(self.family, key, &sealed);
                }
                None => batch.delete(self.family, key),
            }
        }
        self.db().write(batch, Durability::NoWal)
    }

    /// Writes a batch atomically. A large batch is ingested as SST files, unless compaction is behind or the database
    /// is in memory.
    pub(crate) fn write_batch(&self, batch: &mut Batch) -> Result<()> {
        let is_large = batch.changes() >= self.ingested_from;
        let ingestion = if is_large { self.db().ingestion(self.family)? } else { None };
        let _writing = self.begin(batch.changes(), batch.keys_of(&row_cache::TABLES));
        let Some(ingestion) = ingestion else {
            self.note(batch.changes());
            let mut written = self.db().batch();
            let mut sealed = Vec::new();
            batch.drain(&mut |key, value| {
                match value {
                    Some(value) => written.put(self.family, key, seal(key, value, &mut sealed)),
                    None => written.delete(self.family, key),
                }
                Ok::<_, StoreError>(())
            })?;
            return self.db().write(written, Durability::NoWal);
        };
        let files = batch.drain_halves(|number, sources| {
            let mut file = ingestion.file(number)?;
            let mut sealed = Vec::new();
            merge(sources, &mut |key, value| match value {
                Some(value) => file.put(key, seal(key, value, &mut sealed)),
                None => file.delete(key),
            })?;
            // Finish this SST file on this thread, while the other half of the batch is still being written.
            file.complete()
        });
        self.inner.unflushed.store(0, Ordering::Relaxed);
        ingestion.finish(files.into_iter().collect::<Result<_>>()?)
    }

    /// Counts rows read or written by the fold toward the flush threshold.
    fn note(&self, rows: usize) {
        self.inner.unflushed.fetch_add(u64::try_from(rows).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Starts a background flush if a crash would repeat too much work. The threshold is lower when `is_resting` is
    /// true.
    pub(crate) fn begin_flush(&self, is_resting: bool) -> Result<()> {
        let much = if is_resting { IDLE_FLUSH_ROWS_MIN } else { UNFLUSHED_ROWS_MAX };
        if self.inner.unflushed.load(Ordering::Relaxed) < much {
            return Ok(());
        }
        self.inner.unflushed.store(0, Ordering::Relaxed);
        self.db().begin_flush(&[self.family], 0)
    }

    /// Announces a write of about `rows` rows to the column, row and time zone caches, so that they invalidate `keys`.
    fn begin<'a>(&self, rows: usize, keys: impl Iterator<Item = &'a [u8]> + Clone) -> Writing<'_> {
        let writing = self.inner.legs.begin(keys.clone().filter_map(leg_number));
        if keys.clone().any(|key| key.first() == Some(&table::AIRPORTS)) {
            self.inner.time_zones.begin(writing.number());
        }
        self.inner.cached_rows.begin(writing.number(), rows, keys);
        writing
    }

    /// Makes all previous writes durable.
    pub(crate) fn flush(&self) -> Result<()> {
        self.db().flush(&[self.family])
    }

    /// Returns a consistent snapshot of the store.
    pub(crate) fn snapshot(&self) -> StoreSnapshot {
        StoreSnapshot {
            // Read the last finished write's number before taking the snapshot, so that the snapshot contains at least
            // that write.
            shows: self.inner.legs.ended(),
            snapshot: self.db().snapshot(),
            family: self.family,
            inner: Arc::clone(&self.inner),
        }
    }

    /// Returns whether the store has caught up with the feed at least once, and so may serve reads.
    pub(crate) fn is_complete(&self) -> Result<bool> {
        Ok(self.meta(meta::COMPLETE)?.is_some())
    }

    /// Durably marks the store as having caught up.
    pub(crate) fn complete(&self) -> Result<()> {
        self.write_meta(&[(meta::COMPLETE, 1_u64.to_be_bytes())])?;
        self.flush()
    }

    /// Marks the store for deletion. Its directory is removed when the last handle or snapshot is dropped.
    pub(crate) fn discard(&self) {
        self.inner.discarded.store(true, Ordering::Release);
    }

    /// Returns the store's directory.
    pub(crate) fn path(&self) -> &Path {
        &self.inner.path
    }

    /// Returns a description of the corruption that a read has detected, if any.
    pub(crate) fn corruption(&self) -> Option<String> {
        self.db().corruption().map(str::to_owned)
    }

    /// Returns the approximate size of the store, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.db().family_bytes(self.family)
    }

    /// Returns the size of the block cache and the row cache, in bytes.
    pub(crate) fn cache_bytes(&self) -> u64 {
        let cached_rows = self.inner.cached_rows.bytes();
        self.db().block_cache_bytes().0 + u64::try_from(cached_rows).unwrap_or(u64::MAX)
    }

    /// Returns the size of the column cache, in bytes.
    pub(crate) fn columns_bytes(&self) -> u64 {
        u64::try_from(self.inner.legs.bytes()).unwrap_or(u64::MAX)
    }

    /// Returns the approximate disk size of the given tables, in bytes.
    pub(crate) fn table_bytes(&self, tables: &[u8]) -> u64 {
        let range = |table: &u8| KeyRange::prefix(self.family, vec![*table]);
        tables.iter().map(|table| self.db().range_bytes(&range(table))).sum()
    }

    /// Overrides the limits of the column cache.
    #[cfg(test)]
    pub(crate) fn keeping_columns(mut self, limits: Limits) -> Self {
        let inner = Arc::get_mut(&mut self.inner).expect("the store is not shared yet");
        inner.legs = Columns::new(limits);
        self
    }

    /// Overrides the minimum batch size for SST ingestion.
    #[cfg(test)]
    pub(crate) fn ingesting_from(self, changes: usize) -> Self {
        Self { ingested_from: changes, ..self }
    }

    fn write_meta(&self, rows: &[(u8, [u8; 8])]) -> Result<()> {
        let rows: Vec<_> = rows.iter().map(|(what, value)| (meta_key(*what), value)).collect();
        self.write(rows.iter().map(|(key, value)| (&**key, Some(value.as_slice()))))
    }

    fn meta(&self, what: u8) -> Result<Option<u64>> {
        self.get(&meta_key(what), |value| Fields(value).uint8())
    }

    fn db(&self) -> &Arc<Db> {
        self.inner.db.as_ref().expect("the value is taken only during drop")
    }
}

fn meta_key(what: u8) -> Key {
    Key::table(table::META).bytes(&[what])
}

/// Reads the latest rows without a snapshot. Only the writer uses this.
impl ReadRows for Store {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        let read = |value: &[u8]| read(unseal(key, value)?);
        self.note(1);
        self.db().get_with(self.family, key, read)?.transpose()
    }

    fn get_all(&self, keys: &[Key], read: &mut Finder<'_>) -> Result<()> {
        self.note(keys.len());
        for (key, value) in keys.iter().zip(self.db().multi_get(self.family, keys)?) {
            match value {
                Some(value) => read(key, Some(unseal(key, &value)?))?,
                None => read(key, None)?,
            }
        }
        Ok(())
    }

    fn walk<K: AsRef<[u8]>>(&self, keys: &[K], read: &mut Walker<'_>) -> Result<()> {
        let mut failed = Ok(());
        self.note(keys.len());
        self.db().walk(self.family, keys, &mut |at, value| {
            verified_at(keys, at, value, read, &mut failed)
        })?;
        failed
    }

    fn walk_prefixes<K: AsRef<[u8]>>(
        &self,
        prefixes: &[K],
        read: &mut PrefixWalker<'_>,
    ) -> Result<()> {
        let mut failed = Ok(());
        self.note(prefixes.len());
        self.db().walk_prefixes(self.family, prefixes, &mut |at, key, value| {
            let mut visitor =
                |key: &[u8], value: &[u8]| read(at, key, value).map(ControlFlow::Continue);
            verified(key, value, &mut visitor, &mut failed)
        })?;
        failed
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        let (mut failed, mut rows) = (Ok(()), 0);
        self.db().scan(
            &key_range(self.family, range),
            scan_direction(direction),
            &mut |key, value| {
                rows += 1;
                verified(key, value, visitor, &mut failed)
            },
        )?;
        self.note(rows);
        failed
    }
}

/// A consistent snapshot of a store.
#[derive(Clone, Debug)]
pub(crate) struct StoreSnapshot {
    /// The last write that the snapshot is guaranteed to contain.
    shows: u64,
    snapshot: DbSnapshot,
    family: Family,
    // Declared last so that it is dropped last. It keeps the directory alive while the snapshot exists.
    inner: Arc<StoreInner>,
}

impl StoreSnapshot {
    /// Returns the column cache of `legs`.
    pub(crate) fn leg_columns(&self) -> &Columns {
        &self.inner.legs
    }

    /// Returns the number of the last write that the snapshot is guaranteed to contain.
    pub(crate) fn shows(&self) -> u64 {
        self.shows
    }

    /// Returns the time zones of all airports, from the cache if possible.
    pub(super) fn time_zones(&self) -> Result<Arc<Zones>> {
        self.inner.time_zones.of(self.shows, || read_zones(self))
    }
}

/// Returns the leg id as an integer if `key` belongs to the legs table.
fn leg_number(key: &[u8]) -> Option<u128> {
    let (table, id) = key.split_first()?;
    if *table != table::LEGS {
        return None;
    }
    id.try_into().ok().map(u128::from_be_bytes)
}

impl ReadRows for StoreSnapshot {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        let cached_rows = &self.inner.cached_rows;
        if let Some(row) = cached_rows.get(key, self.shows) {
            return read(row.value()).map(Some);
        }
        let read = |value: &[u8]| {
            let value = unseal(key, value)?;
            cached_rows.put(key, value, self.shows);
            read(value)
        };
        self.snapshot.get_with(self.family, key, read)?.transpose()
    }

    fn walk<K: AsRef<[u8]>>(&self, keys: &[K], read: &mut Walker<'_>) -> Result<()> {
        let mut failed = Ok(());
        self.snapshot.walk(self.family, keys, &mut |at, value| {
            verified_at(keys, at, value, read, &mut failed)
        })?;
        failed
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        let mut failed = Ok(());
        self.snapshot.scan(
            &key_range(self.family, range),
            scan_direction(direction),
            &mut |key, value| verified(key, value, visitor, &mut failed),
        )?;
        failed
    }
}

fn seal<'s>(key: &[u8], value: &[u8], sealed: &'s mut Vec<u8>) -> &'s [u8] {
    sealed.clear();
    sealed.extend_from_slice(value);
    record::seal(key, sealed);
    sealed
}

fn unseal<'v>(key: &[u8], value: &'v [u8]) -> Result<&'v [u8]> {
    record::unseal_or_corrupted("projection row", key, value)
}

fn verified(
    key: &[u8],
    value: &[u8],
    visitor: &mut Visitor<'_>,
    failed: &mut Result<()>,
) -> ControlFlow<()> {
    match unseal(key, value).and_then(|value| visitor(key, value)) {
        Ok(flow) => flow,
        Err(error) => {
            *failed = Err(error);
            ControlFlow::Break(())
        }
    }
}

fn verified_at<K: AsRef<[u8]>>(
    keys: &[K],
    at: usize,
    value: &[u8],
    read: &mut Walker<'_>,
    failed: &mut Result<()>,
) -> ControlFlow<()> {
    match unseal(keys[at].as_ref(), value).and_then(|value| read(at, value)) {
        Ok(()) => ControlFlow::Continue(()),
        Err(error) => {
            *failed = Err(error);
            ControlFlow::Break(())
        }
    }
}

fn key_range(family: Family, range: &Range) -> KeyRange {
    KeyRange { family, lower: range.from.to_vec(), upper: range.to.as_ref().map(|to| to.to_vec()) }
}

fn scan_direction(direction: Direction) -> db::Direction {
    match direction {
        Direction::Forward => db::Direction::Forward,
        Direction::Backward => db::Direction::Backward,
    }
}

/// Reads the applied log position of each shard.
pub(crate) fn read_positions(rows: &impl ReadRows) -> Result<Positions> {
    let mut positions = Positions::default();
    rows.visit(
        &Range::prefix(Key::table(table::POSITIONS)),
        Direction::Forward,
        &mut |key, value| {
            let shard = key[1..].try_into().map_err(|_| corrupted("invalid shard number"))?;
            let index = LogIndex(Fields(value).uint8()?);
            positions.advance(ShardId(u16::from_be_bytes(shard)), Position::end_of(index));
            Ok(ControlFlow::Continue(()))
        },
    )?;
    Ok(positions)
}

/// Reads the newest applied timestamp.
pub(crate) fn read_newest(rows: &impl ReadRows) -> Result<Timestamp> {
    let newest = rows.get(&Key::newest(), |value| Fields(value).uint8())?;
    Ok(Timestamp(newest.unwrap_or_default()))
}

/// Returns the version, generation and path of each store under `root`, in ascending order.
pub(crate) fn directories(root: &Path) -> Result<Vec<(u32, u32, PathBuf)>> {
    let failed = |error: std::io::Error| StoreError::Io(format!("\"{}\": {error}", root.display()));
    let mut found = Vec::new();
    if !root.exists() {
        return Ok(found);
    }
    for entry in std::fs::read_dir(root).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        let name =
            path.file_name().and_then(|name| name.to_str()).and_then(|name| name.split_once('.'));
        if let Some((version, generation)) = name
            && let (Ok(version), Ok(generation)) = (version.parse(), generation.parse())
        {
            found.push((version, generation, path));
        }
    }
    found.sort();
    Ok(found)
}

/// Returns the directory for a generation of the current format version.
pub(crate) fn directory(root: &Path, generation: u32) -> PathBuf {
    root.join(format!("{PROJECTION_VERSION}.{generation}"))
}
