//! Copies of the stored index entries of rotations that are often searched by time.
//!
//! A transaction searches for overlapping legs at each write, and again at COMMIT. Such a search returns a row or two, but
//! a RocksDB iterator seeks in every file. The copies belong to one RocksDB snapshot, beneath the write buffer's runs. No
//! write changes them, and each flush starts an empty cache. The values keep their checksums.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::db::ScanVisitor;
use rotabase_engine::memory_scale::MemoryScale;
use rotabase_engine::threshold::Threshold;
use rustc_hash::FxHashMap;

use crate::layout::key::{Key, table};
use crate::layout::rows::{Direction, Range, Result, break_if};
use crate::store::sorted_changes::SortedChanges;

/// The size at which the cache takes no further rotation, in bytes: about 230,000 legs.
const CACHED_BYTES_MAX: Threshold = Threshold::new(16 << 20, 256);

/// The number of index entries that a scan reads in the time of one search.
const LEGS_PER_SEARCH: Threshold = Threshold::new(if cfg!(test) { 1 } else { 64 }, 1);

/// The numbers of searches after which a rotation is copied, unless that would cost more than they have. Between the
/// two, each doubling of the searches starts another attempt.
const FIRST_ATTEMPT_SEARCHES: Threshold = Threshold::new(2, 1);
const LAST_ATTEMPT_SEARCHES: Threshold = Threshold::new(64, 2);

/// The table and the rotation's id, with which each of its keys starts.
type Prefix = [u8; 17];

/// The rotations that have been searched in one RocksDB snapshot.
#[derive(Debug)]
pub(super) struct RotationCache {
    bytes_max: usize,
    entries: Mutex<Entries>,
}

#[derive(Debug, Default)]
struct Entries {
    by_prefix: FxHashMap<Prefix, Entry>,
    copied_bytes: usize,
}

#[derive(Debug, Default)]
struct Entry {
    searches: usize,
    rows: Option<Arc<SortedChanges>>,
}

impl Entries {
    fn bytes(&self) -> usize {
        self.copied_bytes + self.by_prefix.capacity() * size_of::<(Prefix, Entry)>()
    }
}

impl RotationCache {
    pub(super) fn new(scale: MemoryScale) -> Self {
        Self { bytes_max: scale.of(CACHED_BYTES_MAX.get()), entries: Mutex::default() }
    }

    /// Returns the memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.entries.lock().bytes()
    }

    /// Frees all copies.
    pub(super) fn evict(&self) {
        *self.entries.lock() = Entries::default();
    }

    /// Visits a range of any table. `scan` reads the RocksDB snapshot.
    pub(super) fn scan(
        &self,
        range: &Range,
        direction: Direction,
        visit: &mut ScanVisitor<'_>,
        scan: impl Fn(&Range, Direction, &mut ScanVisitor<'_>) -> Result<()>,
    ) -> Result<()> {
        let Some((prefix, to)) = searched_rotation(range) else {
            return scan(range, direction, visit);
        };
        let Some(rows) = self.rows(prefix, &scan)? else { return scan(range, direction, visit) };

        let mut indexes = rows.position(&range.from)..rows.position(to);
        let mut next = || match direction {
            Direction::Forward => indexes.next(),
            Direction::Backward => indexes.next_back(),
        };
        while let Some((key, Some(value))) = next().and_then(|index| rows.get(index)) {
            if visit(key, value).is_break() {
                break;
            }
        }
        Ok(())
    }

    /// Counts a search. Returns the rotation's rows if they are cached, or if an attempt to copy them is due and succeeds.
    fn rows(
        &self,
        prefix: Prefix,
        scan: &impl Fn(&Range, Direction, &mut ScanVisitor<'_>) -> Result<()>,
    ) -> Result<Option<Arc<SortedChanges>>> {
        let searches = {
            let mut entries = self.entries.lock();
            let cached = entries.by_prefix.get(&prefix).and_then(|entry| entry.rows.clone());
            if cached.is_some() || entries.bytes() >= self.bytes_max {
                return Ok(cached);
            }
            let entry = entries.by_prefix.entry(prefix).or_default();
            entry.searches = entry.searches.saturating_add(1);
            entry.searches
        };
        let attempts = FIRST_ATTEMPT_SEARCHES.get()..=LAST_ATTEMPT_SEARCHES.get();
        if !attempts.contains(&searches) || !searches.is_power_of_two() {
            return Ok(None);
        }

        let rows_max = searches * LEGS_PER_SEARCH.get();
        let mut scanned = SortedChanges::default();
        let all = Range::prefix(Key::from(prefix.as_slice()));
        scan(&all, Direction::Forward, &mut |key, value| {
            scanned.put(key, value);
            break_if(scanned.len() > rows_max)
        })?;
        if scanned.len() > rows_max {
            return Ok(None);
        }

        // The scan has left up to half of its capacity unused.
        let mut rows = SortedChanges::with_capacity(scanned.len(), scanned.bytes());
        rows.extend(&scanned, 0..scanned.len());
        let rows = Arc::new(rows);

        let mut entries = self.entries.lock();
        entries.copied_bytes += size_of::<SortedChanges>() + rows.memory_bytes();
        entries.by_prefix.entry(prefix).or_default().rows = Some(Arc::clone(&rows));
        Ok(Some(rows))
    }
}

/// Returns the prefix and the end of a range that covers only index entries of one rotation.
fn searched_rotation(range: &Range) -> Option<(Prefix, &Key)> {
    let prefix: &Prefix = range.from.first_chunk().filter(|it| it[0] == table::ROTATION_LEGS)?;
    let to = range.to.as_ref()?;
    let is_within = to.starts_with(prefix) || range.to == Key::from(prefix.as_slice()).successor();
    is_within.then_some((*prefix, to))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::ops::ControlFlow;

    use super::*;

    #[test]
    fn searches_to_the_end_of_a_rotation_stop_seeking() {
        // The successor of the second prefix is shorter than a prefix.
        for id in [[7; 16], [0xFF; 16]] {
            let all = Range::prefix(Key::table(table::ROTATION_LEGS).bytes(&id));
            let leg = all.from.clone().int8(1);
            let (cache, seeks) = (RotationCache::new(MemoryScale::default()), Cell::new(0));

            let mut found = 0;
            for _ in 0..100 {
                let mut count = |_: &[u8], _: &[u8]| {
                    found += 1;
                    ControlFlow::Continue(())
                };
                let scanned = cache.scan(&all, Direction::Forward, &mut count, |_, _, visit| {
                    seeks.set(seeks.get() + 1);
                    let _ = visit(&leg, &[]);
                    Ok(())
                });
                scanned.unwrap();
            }
            assert_eq!((found, seeks.get()), (100, FIRST_ATTEMPT_SEARCHES.get()));

            let beyond = Range { to: all.to.map(Key::just_after), from: all.from };
            assert!(searched_rotation(&beyond).is_none());
        }
    }
}
