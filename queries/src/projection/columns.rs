//! An in-memory column cache of the `legs` table, for scans. It is divided into chunks by key range, and each chunk
//! holds only the columns that statements have requested. The relation decodes the rows; this module only stores the
//! columns.
//!
//! # Consistency
//!
//! Writes are numbered. A writer announces the keys that it will change ([`Columns::begin`]), writes, and then drops
//! the returned guard. A snapshot records the last write that had finished when it was taken. It contains all writes up
//! to that one, and possibly some of the next. A chunk records that number for the snapshot that it was read from, and
//! the keys that later writes changed. A snapshot that is at least as new as a chunk can therefore use the chunk's
//! unchanged rows. It rereads the few changed rows and updates the chunk.
//!
//! An older snapshot reads the store instead. Unused chunks are evicted when the memory is needed.
//!
//! Chunks are only for a table whose [packed copy](super::packed_cache) does not fit. The two share the memory limit,
//! and never exist together.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};

use crate::column::{Column, Piece, Values};
use crate::error::Result;

use super::packed::View;
use super::packed_cache::{Loader, Origin, PackedCache};

/// Limits on the cache's memory and maintenance work.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// The maximum size of all cached columns, in bytes.
    pub(crate) bytes: usize,
    /// The target number of rows per chunk. A chunk may have up to twice as many.
    pub(crate) chunk_rows: usize,
    /// The maximum length of a chunk's list of changed keys, whose rows are reread individually. A longer list is
    /// deduplicated, and the chunk is evicted if more than half this number remain.
    pub(crate) changed: usize,
    /// The maximum number of recently changed keys to remember. A new chunk needs them to account for writes made
    /// between its snapshot and its insertion into the cache.
    pub(crate) recent: usize,
    /// The maximum number of changed keys that the packed copy can catch up with.
    pub(crate) log: usize,
}

impl Default for Limits {
    fn default() -> Self {
        // Scans that validate the schedule cache about 60 bytes per leg.
        Self { bytes: 256 << 20, chunk_rows: 1 << 13, changed: 512, recent: 1 << 15, log: 1 << 18 }
    }
}

/// A chunk may be evicted after this many scans have not used it.
const UNUSED_SCANS: u64 = 8;

/// The approximate overhead of a chunk in bytes, excluding its columns.
const CHUNK_BYTES: usize = 512;

/// A column cache for one table with 128-bit keys.
#[derive(Debug)]
pub(crate) struct Columns {
    limits: Limits,
    /// Whether a scan has used the cache. Until then, writes skip recording their keys.
    asked: AtomicBool,
    ended: AtomicU64,
    writing: Mutex<()>,
    state: Mutex<KeptChunks>,
    packed: PackedCache,
}

#[derive(Debug, Default)]
struct KeptChunks {
    begun: u64,
    /// Recently changed keys, each with its write number.
    recent: VecDeque<(u64, u128)>,
    /// `recent` is complete for all writes with a higher number than this.
    recent_after: u64,
    chunks: BTreeMap<u128, Chunk>,
    bytes: usize,
    /// The number of scans started.
    scans: u64,
}

/// The cached rows of one key range.
#[derive(Debug)]
struct Chunk {
    to: Option<u128>,
    /// The last write that the chunk is guaranteed to contain.
    shows: u64,
    /// The keys that later writes changed, possibly with duplicates.
    changed: Vec<u128>,
    rows: ChunkRows,
    /// The number of the last scan that used the chunk.
    used: u64,
}

/// The keys and cached columns of consecutive rows.
#[derive(Clone, Debug)]
pub(crate) struct ChunkRows {
    /// The keys, in ascending order.
    pub(crate) keys: Arc<Column>,
    /// The table's columns. `None` marks a column that is not cached.
    pub(crate) columns: Vec<Option<Arc<Column>>>,
}

/// A guard for a write in progress. Only one exists at a time.
#[derive(Debug)]
pub(crate) struct Writing<'a> {
    columns: &'a Columns,
    number: u64,
    #[expect(dead_code, reason = "held to exclude other writers")]
    turn: MutexGuard<'a, ()>,
}

impl Writing<'_> {
    /// Returns the write's sequence number.
    pub(crate) fn number(&self) -> u64 {
        self.number
    }
}

impl Drop for Writing<'_> {
    /// Marks the write as finished. If it failed, scans reread its rows needlessly, which is harmless.
    fn drop(&mut self) {
        self.columns.ended.store(self.number, Ordering::Release);
    }
}

/// The result of a cache lookup at the start of a key range.
#[derive(Debug)]
pub(crate) enum ChunkLookup {
    /// A hit: the rows of a chunk, some of which may be stale.
    Hit {
        /// The chunk's key range.
        piece: Piece,
        /// The cached rows.
        rows: ChunkRows,
        /// The keys of the rows that may be stale, in ascending order.
        changed: Vec<u128>,
    },
    /// A miss: no chunk is usable for this snapshot, so the rows must be read from the store.
    Miss {
        /// The largest key range to read before the next lookup.
        piece: Piece,
        /// Whether the rows read may be added to the cache.
        keep: bool,
    },
}

impl Columns {
    /// Creates an empty cache.
    pub(crate) fn new(limits: Limits) -> Self {
        Self {
            limits,
            asked: AtomicBool::new(false),
            ended: AtomicU64::new(0),
            writing: Mutex::new(()),
            state: Mutex::default(),
            packed: PackedCache::new(limits.bytes, limits.log),
        }
    }

    /// Returns the cache of the packed copy.
    pub(crate) fn packed(&self) -> &PackedCache {
        &self.packed
    }

    /// Like [`PackedCache::view`]. Evicts all chunks once the packed copy is cached.
    pub(crate) fn packed_view(
        &self,
        loader: &dyn Loader,
        effort: usize,
    ) -> Result<Option<(Arc<View>, Origin)>> {
        let found = self.packed.view(loader, effort)?;
        if matches!(found, Some((_, Origin::Updated))) && self.asked.load(Ordering::Acquire) {
            let mut state = self.state.lock();
            self.asked.store(false, Ordering::Release);
            *state = KeptChunks {
                begun: state.begun,
                recent_after: state.begun,
                scans: state.scans,
                ..KeptChunks::default()
            };
        }
        Ok(found)
    }

    /// Returns the maximum number of rows per chunk.
    pub(crate) fn chunk_rows_max(&self) -> usize {
        self.limits.chunk_rows * 2
    }

    /// Starts a write that changes the rows with these keys. Blocks while another write is in progress.
    pub(crate) fn begin(&self, keys: impl Iterator<Item = u128> + Clone) -> Writing<'_> {
        let turn = self.writing.lock();
        let mut state = self.state.lock();
        state.begun += 1;
        let number = state.begun;
        self.packed.record(number, keys.clone());
        if self.asked.load(Ordering::Acquire) {
            keys.for_each(|key| state.change(number, key, &self.limits));
        } else {
            state.recent_after = number;
        }
        drop(state);
        Writing { columns: self, number, turn }
    }

    /// Returns the number of the last finished write. Call this before taking a snapshot.
    pub(crate) fn ended(&self) -> u64 {
        self.ended.load(Ordering::Acquire)
    }

    /// Returns the number of the last started write. Call this after taking a snapshot.
    pub(crate) fn begun(&self) -> u64 {
        self.state.lock().begun
    }

    /// Starts a scan and returns its number.
    pub(crate) fn scan(&self) -> u64 {
        self.asked.store(true, Ordering::Release);
        let mut state = self.state.lock();
        state.scans += 1;
        state.scans
    }

    /// Splits the key space into the ranges that a scan reads, given the table's approximate row count.
    pub(crate) fn pieces(&self, rows: u64) -> VecDeque<Piece> {
        let state = self.state.lock();
        let known: usize = state.chunks.values().map(|chunk| chunk.rows.keys.len()).sum();
        let unknown = usize::try_from(rows).unwrap_or(usize::MAX).saturating_sub(known);
        let mut pieces = VecDeque::new();
        let mut from = Some(0);
        for (start, chunk) in &state.chunks {
            if let Some(from) = from
                && from < *start
            {
                pieces.push_back(Piece { from, to: Some(*start) });
            }
            pieces.push_back(Piece { from: *start, to: chunk.to });
            from = chunk.to;
        }
        if let Some(from) = from {
            // Split the range after the last chunk only if the cache is empty. Otherwise that range holds only the
            // newest keys, because keys ascend with time.
            let parts =
                if state.chunks.is_empty() { unknown / self.limits.chunk_rows + 1 } else { 1 };
            pieces.extend(cut(from, parts));
        }
        pieces
    }

    /// Looks up the start of `piece` for a snapshot that contains all writes up to `shows`.
    pub(crate) fn find(&self, piece: Piece, shows: u64, scan: u64) -> ChunkLookup {
        let mut state = self.state.lock();
        let keep = state.recent_after <= shows;
        let before = state.chunks.range_mut(..=piece.from).next_back();
        if let Some((start, chunk)) = before
            && chunk.to.is_none_or(|to| piece.from < to)
        {
            let at = Piece { from: *start, to: chunk.to };
            if chunk.shows <= shows {
                chunk.used = scan;
                chunk.changed.sort_unstable();
                chunk.changed.dedup();
                return ChunkLookup::Hit {
                    piece: at,
                    rows: chunk.rows.clone(),
                    changed: chunk.changed.clone(),
                };
            }
            return ChunkLookup::Miss { piece: piece.until(chunk.to), keep: false };
        }
        let next = state.chunks.range(piece.from..).next().map(|(start, _)| *start);
        ChunkLookup::Miss { piece: piece.until(next), keep }
    }

    /// Caches rows read from a snapshot that contains all writes up to `shows`. Does nothing if they conflict with a
    /// chunk cached in the meantime, are too old or do not fit.
    pub(crate) fn keep(&self, piece: Piece, rows: ChunkRows, shows: u64, scan: u64) {
        let mut state = self.state.lock();
        // Writes no longer record their keys if the packed copy has replaced the chunks during the scan.
        let is_replaced = !self.asked.load(Ordering::Acquire) || self.packed.is_loaded();
        if is_replaced || state.recent_after > shows || !state.is_free(piece, shows) {
            return;
        }
        if let Some(old) = state.chunks.remove(&piece.from) {
            state.bytes -= old.rows.bytes();
        }
        let bytes = rows.bytes();
        if state.bytes + bytes > self.limits.bytes {
            state.forget(self.limits.bytes.saturating_sub(bytes), scan);
            if state.bytes + bytes > self.limits.bytes {
                return;
            }
        }
        let later = |(number, key): &&(u64, u128)| *number > shows && piece.holds(*key);
        let changed = state.recent.iter().filter(later).map(|(_, key)| *key).collect();
        state.bytes += bytes;
        state.chunks.insert(piece.from, Chunk { to: piece.to, shows, changed, rows, used: scan });
    }

    /// Returns the size of the cache in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let chunks = self.state.lock().bytes;
        chunks + self.packed.bytes()
    }
}

impl KeptChunks {
    /// Records that write `number` changes a row. Evicts the row's chunk if it has too many changed rows.
    fn change(&mut self, number: u64, key: u128, limits: &Limits) {
        if self.recent.len() >= limits.recent
            && let Some((forgotten, _)) = self.recent.pop_front()
        {
            self.recent_after = forgotten;
        }
        self.recent.push_back((number, key));
        let Some((start, chunk)) = self.chunks.range_mut(..=key).next_back() else { return };
        if chunk.to.is_some_and(|to| to <= key) {
            return;
        }
        chunk.changed.push(key);
        if chunk.changed.len() > limits.changed {
            chunk.changed.sort_unstable();
            chunk.changed.dedup();
            if chunk.changed.len() > limits.changed / 2 {
                let start = *start;
                if let Some(chunk) = self.chunks.remove(&start) {
                    self.bytes -= chunk.rows.bytes();
                }
            }
        }
    }

    /// Returns whether a new chunk may be cached for the key range `piece`. Either no cached chunk overlaps `piece`, or
    /// one cached chunk starts at the same key, covers `piece` and is not newer than write `shows`.
    fn is_free(&self, piece: Piece, shows: u64) -> bool {
        let before = self.chunks.range(..piece.from).next_back();
        if before.is_some_and(|(_, chunk)| chunk.to.is_none_or(|to| piece.from < to)) {
            return false;
        }
        match self.chunks.range(piece.from..).next() {
            None => true,
            Some((start, chunk)) if *start == piece.from => {
                chunk.shows <= shows && piece.until(chunk.to) == piece
            }
            Some((start, _)) => piece.until(Some(*start)) == piece,
        }
    }

    /// Evicts the least recently used chunks until at most `bytes_max` bytes remain, or only chunks used in the last
    /// [`UNUSED_SCANS`] scans. Those always stay, so that a table larger than the cache does not thrash it: the next
    /// scan uses the cached part and reads the rest.
    fn forget(&mut self, bytes_max: usize, scan: u64) {
        let mut unused: Vec<(u64, u128)> = self
            .chunks
            .iter()
            .filter(|(_, chunk)| chunk.used + UNUSED_SCANS < scan)
            .map(|(start, chunk)| (chunk.used, *start))
            .collect();
        unused.sort_unstable();
        for (_, start) in unused {
            if self.bytes <= bytes_max {
                return;
            }
            if let Some(chunk) = self.chunks.remove(&start) {
                self.bytes -= chunk.rows.bytes();
            }
        }
    }
}

impl ChunkRows {
    /// Returns the keys as integers.
    pub(crate) fn ids(&self) -> &[u128] {
        match &self.keys.values {
            Values::Uuid(ids) => ids,
            _ => &[],
        }
    }

    /// Returns the key of the row at an index.
    pub(crate) fn key(&self, row: usize) -> u128 {
        self.ids()[row]
    }

    /// Returns the number of rows whose key is less than `key`.
    pub(crate) fn place(&self, key: u128) -> usize {
        self.ids().partition_point(|id| *id < key)
    }

    /// Returns the rows at the zero-based positions `rows`.
    pub(crate) fn slice(&self, rows: Range<usize>) -> Self {
        let columns = self.columns.iter();
        let part = |column: &Arc<Column>| Arc::new(column.slice(rows.clone()));
        Self {
            keys: part(&self.keys),
            columns: columns.map(|column| column.as_ref().map(part)).collect(),
        }
    }

    fn bytes(&self) -> usize {
        let columns = self.columns.iter().flatten().map(|column| column.bytes());
        CHUNK_BYTES + self.keys.bytes() + columns.sum::<usize>()
    }
}

impl Piece {
    /// Returns this range, truncated to end at `to` at the latest.
    fn until(self, to: Option<u128>) -> Self {
        let end = match (self.to, to) {
            (Some(own), Some(to)) => Some(own.min(to)),
            (own, to) => own.or(to),
        };
        Self { to: end, ..self }
    }

    /// Returns whether the range contains `key`.
    pub(crate) fn holds(self, key: u128) -> bool {
        self.from <= key && self.to.is_none_or(|to| key < to)
    }
}

/// Splits the key space from `from` onward into `parts` ranges of equal width.
pub(crate) fn cut(from: u128, parts: usize) -> VecDeque<Piece> {
    let parts = u128::try_from(parts).unwrap_or(1).max(1);
    let step = (u128::MAX - from) / parts;
    let mut pieces = VecDeque::new();
    let mut start = from;
    for part in 1..parts {
        let next = from + step * part;
        if next > start {
            pieces.push_back(Piece { from: start, to: Some(next) });
            start = next;
        }
    }
    pieces.push_back(Piece { from: start, to: None });
    pieces
}
