//! The RocksDB store of one generation of projections, in `<data>/projections/<version>.<generation>/`.
//!
//! Rows are written without a write-ahead log, so all tables share one column family. A crash then preserves a prefix
//! of the write batches, which keeps the rows consistent with their stored positions. Several column families would not
//! guarantee that. Lost batches are applied again from the feed.
//!
//! Batches collect in the [write buffer](write_buffer), which flushes them to RocksDB in the background. Statements
//! read a [`snapshot`], and the fold writes a [`batch`] or an [`overlay`].

pub(crate) mod absent;
pub(crate) mod batch;
pub(crate) mod checked_overlay;
pub(crate) mod overlay;
pub(crate) mod packed_cache;
#[doc(hidden)]
pub mod packed_loader;
#[cfg(test)]
mod packed_loader_tests;
mod row_cache;
#[doc(hidden)]
pub mod snapshot;
mod snapshot_caches;
pub(crate) mod sorted_changes;
mod write_buffer;
mod write_numbers;
pub(crate) mod zone_table;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use rotabase_engine::db::{Db, DbOptions, Family, FamilyOptions, KeyRange, StoreError};
use rotabase_engine::env::Timestamp;
use rotabase_engine::memory_scale::MemoryScale;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_engine::threshold::Threshold;

use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, corrupted};
use crate::layout::rows::{
    Direction, Finder, Range, RangeWalker, ReadRows, Result, Visitor, Walker,
};
use crate::resources::background::{Background, StopOnDrop};
use batch::Batch;
use packed_cache::{LOG_KEYS_MAX, PACKED_BYTES_DEFAULT, PackedCache};
use row_cache::RowCache;
use snapshot_caches::SnapshotCaches;
use sorted_changes::{Change, SortedChanges};
use write_buffer::{View, WriteBuffer};
use write_numbers::{WriteCounter, WriteSpan, Writing};
use zone_table::{ZoneTable, Zones, read_zones};

/// The format version of the projections. It covers both the rows that events produce and their encoding. A store of
/// another version is not read; a new store is built next to it.
pub const PROJECTION_VERSION: u32 = 16;

const FAMILY: &str = "rows";

/// The number of rows that the fold may read and write before the write buffer is flushed. Recovery from a crash repeats
/// that work, at about a million rows per second.
const UNFLUSHED_ROWS_MAX: Threshold<u64> = Threshold::new(1 << 19, 64);

/// The lower flush threshold that applies while the projections are idle.
const IDLE_FLUSH_ROWS_MIN: Threshold<u64> = Threshold::new(1 << 14, 16);

/// The keys of the `META` table.
mod meta {
    pub(super) const VERSION: u8 = 0x01;
    pub(super) const COMPLETE: u8 = 0x02;
    pub(super) const SHARDS: u8 = 0x03;
    // 0x04 is the newest timestamp (`Key::newest`), and 0x05 the retention boundary (`super::history`).
    pub(super) const PARTIAL_BATCH: u8 = 0x06;
    // 0x07 and a shard number are the last applied entry (`super::log_check`).
}

/// A cloneable handle to an open projection store.
#[derive(Clone, Debug)]
pub(crate) struct Store {
    _background: Arc<StopOnDrop>,
    inner: Arc<StoreInner>,
    family: Family,
}

/// The open database and its caches. If the store was discarded, dropping this removes its directory.
#[derive(Debug)]
struct StoreInner {
    buffer: Option<WriteBuffer>, // `None` only during `drop`.
    path: PathBuf,
    discarded: AtomicBool,
    writes: WriteCounter,
    legs: PackedCache,
    cached_rows: RowCache,
    scale: MemoryScale,
    time_zones: ZoneTable,
    background: Arc<Background>,
    // The number of rows that the fold has read and written since the last flush.
    unflushed: AtomicU64,
}

impl Drop for StoreInner {
    fn drop(&mut self) {
        let is_discarded = self.discarded.load(Ordering::Acquire);
        // After a move of the data directory, the path can belong to another database.
        let owns_path = self.buffer.as_ref().is_some_and(|it| it.db().check_in_place().is_ok());
        // Dropping the buffer closes the database. A `StoreSnapshot` drops its own database reference before its
        // reference to `StoreInner`.
        if let Some(buffer) = self.buffer.take()
            && !is_discarded
            && buffer.bytes() > 0
        {
            // If the flush fails, the next startup applies the lost batches again.
            let _ = buffer.flush();
        }
        if is_discarded && owns_path {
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
            buffer: Some(WriteBuffer::new(db, family, options)),
            path: path.to_owned(),
            discarded: AtomicBool::new(false),
            writes: WriteCounter::default(),
            legs: PackedCache::new(PACKED_BYTES_DEFAULT, LOG_KEYS_MAX),
            cached_rows: RowCache::new(options.scale),
            scale: options.scale,
            time_zones: ZoneTable::default(),
            background: Arc::new(Background::new(options.memory.is_some())),
            unflushed: AtomicU64::new(0),
        };
        let stop = Arc::new(StopOnDrop(Arc::clone(&inner.background)));
        let store = Self { _background: stop, inner: Arc::new(inner), family };

        store.check_or_write_meta(shards)?;
        Ok(store)
    }

    /// Marks a new store with its version and shards. Fails if an existing store differs, or holds a partial batch.
    fn check_or_write_meta(&self, shards: u16) -> Result<()> {
        match self.meta(meta::VERSION)? {
            None => {
                let version = u64::from(PROJECTION_VERSION);
                self.write_meta(&[(meta::VERSION, version), (meta::SHARDS, u64::from(shards))])?;
            }
            Some(version) if version == u64::from(PROJECTION_VERSION) => {}
            Some(version) => {
                return Err(StoreError::Incompatible(format!(
                    "cannot read projections of version {version}"
                )));
            }
        }

        if self.meta(meta::SHARDS)? != Some(u64::from(shards)) {
            return Err(StoreError::Incompatible(
                "cannot read projections that were built for a different number of shards"
                    .to_owned(),
            ));
        }
        if self.meta(meta::PARTIAL_BATCH)?.is_some() {
            return Err(StoreError::Incompatible(
                "cannot read projections that contain only a part of their last batch".to_owned(),
            ));
        }
        Ok(())
    }

    /// Returns the key of a row that exists while a batch is partly written. After a crash, a store with this row does not
    /// open, and is rebuilt from the log.
    pub(crate) fn partial_batch_key() -> Key {
        meta_key(meta::PARTIAL_BATCH)
    }

    /// Writes the result of [`Batch::take_tables`] atomically. It is durable only after a flush.
    pub(crate) fn write_tables(&self, tables: Vec<SortedChanges>) -> Result<()> {
        let rows = tables.iter().map(SortedChanges::len).sum();
        let cached = tables.iter().filter(|it| row_cache::TABLES.contains(&it.table()));
        let _writing = self.begin(rows, cached.flat_map(SortedChanges::iter));
        self.note(rows);
        self.buffer().write(tables).inspect_err(|_| self.inner.legs.forget_deletions())
    }

    /// Returns whether the next write would wait for a flush.
    pub(crate) fn is_full(&self) -> bool {
        self.buffer().is_full()
    }

    /// Waits until the write buffer can take another batch. Fails if a flush has failed.
    pub(crate) fn wait_for_capacity(&self) -> Result<()> {
        self.buffer().wait_for_capacity()
    }

    /// Waits until no flush is in flight. Fails if a flush has failed.
    pub(crate) fn wait_for_flush(&self) -> Result<()> {
        self.buffer().wait_for_flush()
    }

    /// Counts rows read or written by the fold toward the flush threshold.
    fn note(&self, rows: usize) {
        self.inner.unflushed.fetch_add(u64::try_from(rows).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Starts a background flush if a crash would repeat too much work. The threshold is lower when `is_resting` is
    /// true.
    pub(crate) fn begin_flush(&self, is_resting: bool) {
        let much = if is_resting { IDLE_FLUSH_ROWS_MIN.get() } else { UNFLUSHED_ROWS_MAX.get() };
        if self.inner.unflushed.load(Ordering::Relaxed) >= much && self.buffer().begin_flush() {
            self.inner.unflushed.store(0, Ordering::Relaxed);
        }
    }

    /// Announces a write of about `rows` rows to the caches, so that they invalidate the keys of `changes`.
    fn begin<'a>(
        &self,
        rows: usize,
        changes: impl Iterator<Item = Change<'a>> + Clone,
    ) -> Writing<'_> {
        let writing = self.inner.writes.begin();
        let legs = changes.clone().filter_map(|(key, row)| Some((leg_number(key)?, row.is_none())));
        self.inner.legs.record(writing.number, legs);

        let keys = changes.map(|(key, _)| key);
        if keys.clone().any(|key| key.first() == Some(&table::AIRPORTS)) {
            self.inner.time_zones.changed.record(&writing);
        }
        self.inner.cached_rows.begin(&writing, rows, keys);
        writing
    }

    /// Makes all previous writes durable.
    pub(crate) fn flush(&self) -> Result<()> {
        self.buffer().flush()
    }

    /// Returns a consistent snapshot of the store.
    pub(crate) fn snapshot(&self) -> StoreSnapshot {
        let (view, writes) = self.inner.writes.snapshot(|| self.buffer().view());
        StoreSnapshot { caches: Arc::default(), writes, view, inner: Arc::clone(&self.inner) }
    }

    /// Returns whether the store has caught up with the feed at least once, and so may serve reads.
    pub(crate) fn is_complete(&self) -> Result<bool> {
        Ok(self.meta(meta::COMPLETE)?.is_some())
    }

    /// Durably marks the store as having caught up.
    pub(crate) fn complete(&self) -> Result<()> {
        self.write_meta(&[(meta::COMPLETE, 1)])?;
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

    /// Fails if the store's directory was moved or deleted. The paths beside it can then belong to another database.
    pub(crate) fn check_in_place(&self) -> Result<()> {
        self.db().check_in_place()
    }

    /// Returns a description of the corruption that a read has detected, if any.
    pub(crate) fn corruption(&self) -> Option<String> {
        self.db().corruption().map(str::to_owned)
    }

    /// Returns whether a flush is adding its files, so that a call into the database may wait for the disk.
    pub(crate) fn is_ingesting(&self) -> bool {
        self.db().is_ingesting()
    }

    /// Returns the approximate size of the store, including its write buffer, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.db().family_bytes(self.family)
            + u64::try_from(self.buffer().bytes()).unwrap_or(u64::MAX)
    }

    /// Returns the size of the block cache and the caches of rows, in bytes.
    pub(crate) fn cache_bytes(&self) -> u64 {
        let cached_rows = self.inner.cached_rows.bytes() + self.buffer().cache_bytes();
        self.db().block_cache_bytes().0 + u64::try_from(cached_rows).unwrap_or(u64::MAX)
    }

    /// Returns the scale of the caches and batches.
    pub(crate) fn scale(&self) -> MemoryScale {
        self.inner.scale
    }

    /// Frees the packed legs and the caches of rows.
    pub(crate) fn evict_caches(&self) {
        self.inner.legs.evict();
        self.inner.cached_rows.evict();
        self.buffer().evict_cache();
    }

    /// Returns the size of the packed legs, in bytes.
    pub(crate) fn columns_bytes(&self) -> u64 {
        u64::try_from(self.inner.legs.bytes()).unwrap_or(u64::MAX)
    }

    /// Returns the approximate disk size of the given tables, in bytes.
    pub(crate) fn table_bytes(&self, tables: &[u8]) -> u64 {
        let range = |table: &u8| KeyRange::prefix(self.family, vec![*table]);
        tables.iter().map(|table| self.db().range_bytes(&range(table))).sum()
    }

    /// Sets the limits of the packed legs of a store that was just opened: their bytes, and their log of changed keys.
    pub(crate) fn with_packed_limits(mut self, bytes_max: usize, log_max: usize) -> Self {
        let inner = Arc::get_mut(&mut self.inner).expect("the store is not shared yet");
        inner.legs = PackedCache::new(bytes_max, log_max);
        self
    }

    /// Overrides the size at which the write buffer is flushed.
    #[cfg(test)]
    pub(crate) fn with_buffer_bytes(mut self, bytes_max: usize) -> Self {
        let inner = Arc::get_mut(&mut self.inner).expect("the store is not shared yet");
        inner.buffer.as_mut().expect("the store is open").set_bytes_max(bytes_max);
        self
    }

    fn write_meta(&self, rows: &[(u8, u64)]) -> Result<()> {
        let mut batch = Batch::default();
        for (what, value) in rows {
            batch.put(meta_key(*what), &value.to_be_bytes());
        }
        self.write_tables(batch.take_tables())
    }

    fn meta(&self, what: u8) -> Result<Option<u64>> {
        self.get(&meta_key(what), |value| Fields(value).uint8())
    }

    fn db(&self) -> &Arc<Db> {
        self.buffer().db()
    }

    fn buffer(&self) -> &WriteBuffer {
        self.inner.buffer.as_ref().expect("the value is taken only during drop")
    }
}

fn meta_key(what: u8) -> Key {
    Key::table(table::META).bytes(&[what])
}

/// Reads the latest rows. Only the writer uses this. It caches only extents, because it is about to change most other rows.
impl ReadRows for Store {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        self.note(1);
        // The statement that changed a row has usually just read it. Between writes, every cached row is current.
        match self.inner.cached_rows.get(key, u64::MAX) {
            Some(row) => row.value().map(read).transpose(),
            None if key.first() == Some(&table::EXTENTS) => {
                let (rows, span) = self.inner.writes.snapshot(|| self.buffer().latest());
                rows.get(key, |value| {
                    self.inner.cached_rows.put(key, Some(value), span.shows, &self.inner.writes);
                    read(value)
                })
            }
            None => self.buffer().latest().get(key, read),
        }
    }

    fn get_all(&self, keys: &[Key], read: &mut Finder<'_>) -> Result<()> {
        self.note(keys.len());
        self.buffer().latest().get_all(keys, read)
    }

    fn walk<K: AsRef<[u8]>>(&self, keys: &[K], read: &mut Walker<'_>) -> Result<()> {
        self.note(keys.len());
        self.buffer().latest().walk(keys, read)
    }

    fn walk_ranges(&self, ranges: &[Range], read: &mut RangeWalker<'_>) -> Result<()> {
        self.note(ranges.len());
        self.buffer().latest().walk_ranges(ranges, read)
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        let mut rows = 0;
        let visited = self.buffer().latest().visit(range, direction, &mut |key, value| {
            rows += 1;
            visitor(key, value)
        });
        self.note(rows);
        visited
    }
}

/// A consistent snapshot of a store.
#[derive(Clone, Debug)]
pub struct StoreSnapshot {
    caches: Arc<SnapshotCaches>,
    writes: WriteSpan,
    view: View,
    // Declared last so that it is dropped last. It keeps the directory alive while the snapshot exists.
    inner: Arc<StoreInner>,
}

impl StoreSnapshot {
    /// Returns whether both snapshots belong to one generation of the projections.
    pub(crate) fn has_store_of(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner)
    }

    /// Returns the cache of the packed legs.
    fn packed_legs(&self) -> &PackedCache {
        &self.inner.legs
    }

    /// Returns the caches of this snapshot.
    pub fn caches(&self) -> &SnapshotCaches {
        &self.caches
    }

    /// Returns the store's background thread.
    pub(crate) fn background(&self) -> &Background {
        &self.inner.background
    }

    /// Returns the time zones of all airports, from the cache if possible.
    pub(crate) fn time_zones(&self) -> Result<Arc<Zones>> {
        self.inner.time_zones.of(self.writes.shows, || read_zones(self))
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
        if let Some(row) = cached_rows.get(key, self.writes.shows) {
            return row.value().map(read).transpose();
        }
        let cache = |value: Option<&[u8]>| {
            cached_rows.put(key, value, self.writes.shows, &self.inner.writes);
        };
        let found = self.view.layers().get(key, |value| {
            cache(Some(value));
            read(value)
        })?;
        if found.is_none() {
            cache(None);
        }
        Ok(found)
    }

    fn walk<K: AsRef<[u8]>>(&self, keys: &[K], read: &mut Walker<'_>) -> Result<()> {
        self.view.layers().walk(keys, read)
    }

    fn walk_ranges(&self, ranges: &[Range], read: &mut RangeWalker<'_>) -> Result<()> {
        self.view.layers().walk_ranges(ranges, read)
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        self.view.layers().visit(range, direction, visitor)
    }
}

/// Reads the applied log position of each shard.
pub(crate) fn read_positions(rows: &impl ReadRows) -> Result<Positions> {
    let mut positions = Positions::default();
    rows.each(&Range::table(table::POSITIONS), |key, value| {
        let shard = key[1..].try_into().map_err(|_| corrupted("invalid shard number"))?;
        let index = LogIndex(Fields(value).uint8()?);
        positions.advance(ShardId(u16::from_be_bytes(shard)), Position::end_of(index));
        Ok(())
    })?;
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
