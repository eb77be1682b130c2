//! Makes iterators report read errors that RocksDB before 8.7 drops (facebook/rocksdb pull request 11782).
//!
//! To apply range deletions, these versions pause at the boundary between two files of a level. If the first block read
//! from the next file is corrupt, they discard the rest of the level and report success. The scan then misses rows or
//! returns overwritten ones.
//!
//! An iterator that ignores range deletions does not pause there, and reports the error. Most column families have no
//! range deletions, so they are read with such an iterator at no cost. In the others, such an iterator rereads the keys
//! that the scan has covered.

use std::sync::atomic::{AtomicBool, Ordering};

use rocksdb::{DB, DBRawIterator, ReadOptions};

use crate::db::{Db, Direction, Family, FamilyOptions, KeyRange, ROCKSDB_VERSION, StoreError};

/// The first major and minor version whose iterators report every read error.
const FIXED_IN: [u32; 2] = [8, 7];

/// Whether each column family may contain range deletions. Empty if the linked RocksDB needs no guard.
#[derive(Debug, Default)]
pub(super) struct ScanGuard(Vec<AtomicBool>);

impl ScanGuard {
    /// Inspects a database that was just opened. The open has flushed the write-ahead log to table files.
    pub(super) fn new(raw: &DB, families: &[FamilyOptions]) -> Self {
        let version = ROCKSDB_VERSION.split('.').take(2).map(|part| part.parse().unwrap_or(0));
        if version.ge(FIXED_IN) {
            return Self::default();
        }
        let has_none = |family: &FamilyOptions| {
            let handle = raw.cf_handle(family.name())?;
            let text = raw.property_value_cf(handle, "rocksdb.aggregated-table-properties");
            Some(text.ok()??.contains("# range deletions=0;"))
        };
        Self(families.iter().map(|it| AtomicBool::new(has_none(it) != Some(true))).collect())
    }

    /// Records that `family` may contain range deletions. Must be called before a range deletion is written.
    pub(super) fn note_range_deletion(&self, family: Family) {
        if let Some(flag) = self.0.get(usize::from(family.0)) {
            flag.store(true, Ordering::SeqCst);
        }
    }

    /// Returns whether `family` may contain range deletions, or `None` if the linked RocksDB needs no guard.
    fn has_range_deletions(&self, family: Family) -> Option<bool> {
        self.0.get(usize::from(family.0)).map(|flag| flag.load(Ordering::SeqCst))
    }
}

impl Db {
    /// Creates an iterator. The caller must pass it to [`Db::finish_scan`] before it trusts the rows.
    pub(super) fn begin_scan<'d>(
        &self,
        raw: &'d DB,
        family: Family,
        options: &dyn Fn() -> ReadOptions,
    ) -> DBRawIterator<'d> {
        let handle = self.handle(raw, family);
        let create =
            |options| self.offload_if_ingesting(|| raw.raw_iterator_cf_opt(handle, options));
        let may_ignore = || self.scan_guard.has_range_deletions(family) == Some(false);
        if may_ignore() {
            let rows = create(ignoring_range_deletions(options()));
            // Check again, because the family's first range deletion may have been written while the iterator was
            // created.
            if may_ignore() {
                return rows;
            }
        }
        create(options())
    }

    /// Checks an iterator and drops it. An ingestion may have begun since [`Db::begin_scan`].
    pub(super) fn finish_scan(
        &self,
        raw: &DB,
        rows: DBRawIterator<'_>,
        scanned: (Family, Direction),
        range: impl FnOnce() -> KeyRange,
    ) -> Result<(), StoreError> {
        self.offload_if_ingesting(|| {
            let checked = self.check_scan(raw, &rows, scanned, range);
            drop(rows);
            checked
        })
    }

    /// Returns any error that an iterator has reported or dropped between the start of `range` and its current
    /// position.
    fn check_scan(
        &self,
        raw: &DB,
        rows: &DBRawIterator<'_>,
        (family, direction): (Family, Direction),
        range: impl FnOnce() -> KeyRange,
    ) -> Result<(), StoreError> {
        rows.status().map_err(|error| self.record_corruption(error))?;
        if self.scan_guard.has_range_deletions(family) != Some(true) {
            return Ok(());
        }

        let mut covered = range();
        match (rows.key(), direction) {
            (Some(key), Direction::Forward) => covered.upper = Some([key, &[0]].concat()),
            (Some(key), Direction::Backward) => covered.lower = key.to_vec(),
            (None, _) => {}
        }

        let mut options = ignoring_range_deletions(ReadOptions::default());
        options.set_total_order_seek(true);
        options.fill_cache(false);
        if let Some(upper) = covered.upper {
            options.set_iterate_upper_bound(upper);
        }

        let mut reread = raw.raw_iterator_cf_opt(self.handle(raw, family), options);
        reread.seek(&covered.lower);
        while reread.valid() {
            reread.next();
        }
        reread.status().map_err(|error| self.record_corruption(error))
    }
}

#[expect(deprecated, reason = "deprecated in RocksDB 10.2, and used only before 8.7")]
fn ignoring_range_deletions(mut options: ReadOptions) -> ReadOptions {
    options.set_ignore_range_deletions(true);
    options
}
