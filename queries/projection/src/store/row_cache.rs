//! A cache of rows recently read by key. A hit avoids both the RocksDB lookup and the checksum verification. The cache
//! treats keys and values as opaque bytes.
//!
//! # Consistency
//!
//! Writes are [numbered](super::write_numbers). Before each write, [`RowCache::begin`] invalidates
//! the rows that it will change. A row is cached only if no write has started since its snapshot was taken, and is
//! tagged with that snapshot's last write. A cached row is therefore valid for every snapshot that is at least as new.
//! An older snapshot reads the store instead.

use std::hash::BuildHasher as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rotabase_engine::memory_scale::MemoryScale;
use rotabase_engine::threshold::Threshold;
use rustc_hash::FxBuildHasher;

use super::write_numbers::{Invalidation, WriteCounter, Writing};
use crate::layout::key::table;

/// The number of independently locked buckets.
const BUCKETS: usize = 64;

/// The number of slots per bucket at the full [`MemoryScale`].
const BUCKET_SLOTS: Threshold = Threshold::new(2048, 4);

/// The associativity: the number of slots that a row may occupy. A full set evicts its oldest row.
const SET: usize = 4;

/// The maximum size of a cached key and value. With [`BUCKETS`] and [`BUCKET_SLOTS`], it bounds the cache to 33 MiB. Typical
/// use is half of that.
const ROW_BYTES_MAX: Threshold = Threshold::new(208, 32);

/// A write that changes more rows than this invalidates the whole cache instead of individual rows.
const INVALIDATED_ROWS_MAX: Threshold = Threshold::new(1 << 14, 4);

/// The tables whose rows are cached.
pub(super) const TABLES: [u8; 8] = [
    table::COUNTS,
    table::VERSIONS,
    table::AIRPORTS,
    table::AIRPLANES,
    table::ROTATIONS,
    table::LEGS,
    table::FILINGS,
    table::EXTENTS,
];

/// A set-associative cache of rows by key.
#[derive(Debug)]
pub(super) struct RowCache {
    buckets: Box<[Mutex<Bucket>]>,
    /// Whether a row has ever been cached. Until then, writes skip invalidation.
    any: AtomicBool,
    cleared: Invalidation,
    /// The number of slots per bucket.
    slots: usize,
}

#[derive(Debug, Default)]
struct Bucket {
    /// The slots, allocated on the first insertion.
    slots: Vec<Option<Row>>,
    /// The total size of the keys and values in the slots.
    bytes: usize,
}

#[derive(Clone, Debug)]
struct Row {
    hash: u64,
    /// The last write contained in the snapshot that the row was read from.
    shows: u64,
    found: CachedRow,
}

/// A cached key and value.
#[derive(Clone, Debug)]
pub(super) struct CachedRow {
    /// The key, followed by the value.
    bytes: Arc<[u8]>,
    key_bytes: usize,
    exists: bool,
}

impl CachedRow {
    fn key(&self) -> &[u8] {
        &self.bytes[..self.key_bytes]
    }

    /// Returns the row's value, or `None` if the row is known to be absent.
    pub(crate) fn value(&self) -> Option<&[u8]> {
        self.exists.then(|| &self.bytes[self.key_bytes..])
    }
}

impl RowCache {
    pub(crate) fn new(scale: MemoryScale) -> Self {
        Self {
            buckets: (0..BUCKETS).map(|_| Mutex::default()).collect(),
            any: AtomicBool::new(false),
            cleared: Invalidation::default(),
            slots: scale.of(BUCKET_SLOTS.get() / SET) * SET,
        }
    }

    /// Frees all rows.
    pub(crate) fn evict(&self) {
        for bucket in &self.buckets {
            *bucket.lock() = Bucket::default();
        }
    }

    /// Returns the cached row, if it is valid for a snapshot that contains all writes up to `shows`.
    pub(crate) fn get(&self, key: &[u8], shows: u64) -> Option<CachedRow> {
        if !self.any.load(Ordering::Relaxed) {
            return None;
        }
        let hash = hash(key);
        let mut part = self.part(hash).lock();
        let row = part.set(hash)?.iter().flatten().find(|row| row.is(hash, key))?;
        (row.shows <= shows && self.cleared.is_within(row.shows)).then(|| row.found.clone())
    }

    /// Caches a row read from a snapshot that contains all writes up to `shows`, unless a later write has started.
    pub(crate) fn put(&self, key: &[u8], value: Option<&[u8]>, shows: u64, writes: &WriteCounter) {
        // Absent rows are cached too. A transaction looks a new id up at its statement, at COMMIT and in the fold.
        let exists = value.is_some();
        let value = value.unwrap_or_default();
        let is_asked_for = key.first().is_some_and(|table| TABLES.contains(table));
        if !is_asked_for || key.len() + value.len() > ROW_BYTES_MAX.get() {
            return;
        }
        self.any.store(true, Ordering::SeqCst);
        let hash = hash(key);
        let found = CachedRow { bytes: [key, value].concat().into(), key_bytes: key.len(), exists };
        let mut part = self.part(hash).lock();
        // Check while the bucket is locked, so that a write that starts later finds the row and invalidates it.
        if writes.is_latest(shows) {
            part.put(Row { hash, shows, found }, self.slots);
        }
    }

    /// Invalidates the rows that a write is about to change. `rows` is their approximate count.
    pub(crate) fn begin<'k>(
        &self,
        writing: &Writing<'_>,
        rows: usize,
        keys: impl Iterator<Item = &'k [u8]>,
    ) {
        if !self.any.load(Ordering::SeqCst) {
            return;
        }
        if rows > INVALIDATED_ROWS_MAX.get() {
            self.cleared.record(writing);
            return;
        }
        for key in keys {
            let hash = hash(key);
            let mut part = self.part(hash).lock();
            let set = part.set(hash).into_iter().flatten();
            let removed = set.filter_map(|slot| slot.take_if(|row| row.is(hash, key)));
            let freed: usize = removed.map(|row| row.found.bytes.len()).sum();
            part.bytes -= freed;
        }
    }

    /// Returns the total size of the cached keys and values, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.buckets.iter().map(|bucket| bucket.lock().bytes).sum()
    }

    fn part(&self, hash: u64) -> &Mutex<Bucket> {
        &self.buckets[bits(hash, 0) % BUCKETS]
    }
}

impl Bucket {
    /// Returns the slots that a row with this hash may occupy, or `None` if the bucket is not yet allocated.
    fn set(&mut self, hash: u64) -> Option<&mut [Option<Row>]> {
        let first = bits(hash, 32).checked_rem(self.slots.len() / SET)? * SET;
        self.slots.get_mut(first..first + SET)
    }

    fn put(&mut self, row: Row, slots: usize) {
        if self.slots.is_empty() {
            self.slots.resize(slots, None);
        }
        let Some(set) = self.set(row.hash) else { return };
        let same = set
            .iter()
            .position(|it| it.as_ref().is_none_or(|other| other.is(row.hash, row.found.key())));
        // Keep the set ordered from newest to oldest.
        set[..=same.unwrap_or(SET - 1)].rotate_right(1);
        let added = row.found.bytes.len();
        let freed = set[0].replace(row).map_or(0, |evicted| evicted.found.bytes.len());
        self.bytes = self.bytes + added - freed;
    }
}

impl Row {
    fn is(&self, hash: u64, key: &[u8]) -> bool {
        self.hash == hash && self.found.key() == key
    }
}

fn hash(key: &[u8]) -> u64 {
    FxBuildHasher.hash_one(key)
}

/// Returns 32 bits of a hash, starting at bit `first`.
fn bits(hash: u64, first: u32) -> usize {
    usize::try_from(hash >> first & u64::from(u32::MAX)).expect("usize has 32 bits or more")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn key(number: u8) -> [u8; 2] {
        [table::COUNTS, number]
    }

    #[test]
    fn writes_invalidate_cached_rows() {
        let (rows, writes) = (RowCache::new(MemoryScale::default()), WriteCounter::default());
        rows.put(&key(1), Some(b"one"), 0, &writes);
        rows.put(&key(2), Some(b"two"), 0, &writes);
        assert_eq!(rows.get(&key(1), 0).unwrap().value().unwrap(), b"one");
        assert_eq!(rows.bytes(), 10);
        rows.begin(&writes.begin(), 1, [&key(1)[..]].into_iter());
        assert!(rows.get(&key(1), 0).is_none());
        assert_eq!(rows.bytes(), 5);
        assert_eq!(rows.get(&key(2), 1).unwrap().value().unwrap(), b"two");
        // A read during the write may see either version of the row, so it must not be cached.
        rows.put(&key(1), Some(b"one"), 0, &writes);
        assert!(rows.get(&key(1), 1).is_none());
        rows.put(&key(1), Some(b"uno"), 1, &writes);
        assert_eq!(rows.get(&key(1), 1).unwrap().value().unwrap(), b"uno");
        assert!(rows.get(&key(1), 0).is_none(), "an older snapshot shows another row");
        rows.begin(&writes.begin(), INVALIDATED_ROWS_MAX.get() + 1, std::iter::empty());
        assert!(rows.get(&key(1), 1).is_none() && rows.get(&key(2), 2).is_none());
    }

    #[test]
    fn absence_is_cached_until_the_row_is_written() {
        let (rows, writes) = (RowCache::new(MemoryScale::default()), WriteCounter::default());
        for key in [key(1), [table::LEGS, 1]] {
            rows.put(&key, None, 0, &writes);
        }
        assert_eq!(rows.get(&key(1), 0).unwrap().value(), None);
        assert_eq!(rows.get(&[table::LEGS, 1], 0).unwrap().value(), None);

        rows.begin(&writes.begin(), 1, [&[table::LEGS, 1][..]].into_iter());
        assert!(rows.get(&[table::LEGS, 1], 1).is_none());
    }

    #[test]
    fn oversized_rows_and_other_tables_are_not_cached() {
        let (rows, writes) = (RowCache::new(MemoryScale::default()), WriteCounter::default());
        rows.put(&key(1), Some(&[0; ROW_BYTES_MAX.full()]), 0, &writes);
        rows.put(&[table::DESIGNATORS, 1], Some(b"1"), 0, &writes);
        assert!(rows.get(&key(1), 0).is_none() && rows.get(&[table::DESIGNATORS, 1], 0).is_none());
        for number in 0..=u8::MAX {
            for other in 0..=u8::MAX {
                rows.put(&[table::LEGS, number, other], Some(&[number]), 0, &writes);
            }
        }
        let there = (0..=u8::MAX).filter(|it| rows.get(&[table::LEGS, 255, *it], 0).is_some());
        assert!(there.count() > 200, "the newest stay");
    }

    #[derive(Clone, Debug)]
    enum CacheOperation {
        Write(Vec<(u8, Option<u8>)>),
        Snapshot { during: bool },
        Read { snapshot: prop::sample::Index, key: u8 },
    }

    fn step() -> impl Strategy<Value = CacheOperation> {
        prop_oneof![
            prop::collection::vec((0..6_u8, any::<Option<u8>>()), 0..4)
                .prop_map(CacheOperation::Write),
            any::<bool>().prop_map(|during| CacheOperation::Snapshot { during }),
            (any::<prop::sample::Index>(), 0..6_u8)
                .prop_map(|(snapshot, key)| CacheOperation::Read { snapshot, key }),
        ]
    }

    proptest! {
        /// A snapshot records the last write that finished before it was taken, but may also contain the next one.
        #[test]
        fn each_snapshot_reads_its_own_rows(steps in prop::collection::vec(step(), 1..60)) {
            let (rows, writes) = (RowCache::new(MemoryScale::default()), WriteCounter::default());
            let mut store: BTreeMap<u8, u8> = BTreeMap::new();
            let mut snapshots = vec![(0, store.clone())];
            let (mut written, mut during) = (0, false);
            for step in steps {
                match step {
                    CacheOperation::Write(changes) => {
                        let keys: Vec<_> = changes.iter().map(|(number, _)| key(*number)).collect();
                        rows.begin(&writes.begin(), keys.len(), keys.iter().map(|key| &key[..]));
                        for (number, value) in changes {
                            match value {
                                Some(value) => store.insert(number, value),
                                None => store.remove(&number),
                            };
                        }
                        if std::mem::take(&mut during) {
                            snapshots.push((written, store.clone()));
                        }
                        written += 1;
                    }
                    CacheOperation::Snapshot { during: true } => during = true,
                    CacheOperation::Snapshot { during: false } => snapshots.push((written, store.clone())),
                    CacheOperation::Read { snapshot, key: number } => {
                        let (shows, stored) = snapshot.get(&snapshots);
                        match rows.get(&key(number), *shows) {
                            Some(found) => {
                                prop_assert_eq!(found.value(), stored.get(&number).map(std::slice::from_ref));
                            }
                            None => {
                                let value = stored.get(&number).map(std::slice::from_ref);
                                rows.put(&key(number), value, *shows, &writes);
                            }
                        }
                    }
                }
            }
        }
    }
}
