//! Reports the size of a database, and pauses compaction when disk space is low.
//!
//! A compaction writes its output before it deletes its input, and RocksDB stops accepting writes if it fails.
//! Compactions therefore run only while their output would fit.

use std::sync::atomic::Ordering;

use rocksdb::DB;

use crate::db::{Backend, Db, Family, KeyRange, StoreError};

impl Db {
    /// Returns the approximate size of a column family in bytes, including its memtables.
    pub fn family_bytes(&self, family: Family) -> u64 {
        match &self.backend {
            Backend::Directory(raw) => {
                self.property(raw, family, "rocksdb.total-sst-files-size")
                    + self.property(raw, family, "rocksdb.cur-size-all-mem-tables")
            }
            Backend::Memory(db) => db.family_bytes(self.name(family)),
        }
    }

    /// Returns the approximate size of a key range on disk in bytes, excluding memtables.
    pub fn range_bytes(&self, range: &KeyRange) -> u64 {
        let Backend::Directory(raw) = &self.backend else { return 0 };
        // This bound is longer than any real key.
        let upper = range.upper.clone().unwrap_or_else(|| vec![u8::MAX; 64]);
        let asked = rocksdb::Range::new(&range.lower, &upper);
        let handle = self.handle(raw, range.family);
        self.offload_if_ingesting(|| raw.get_approximate_sizes_cf(handle, &[asked])).iter().sum()
    }

    /// Returns the usage and the capacity of the block cache in bytes.
    pub fn block_cache_bytes(&self) -> (u64, u64) {
        let Backend::Directory(raw) = &self.backend else { return (0, 0) };
        // All column families share the cache, except RocksDB's unused default family.
        let property = |name| self.property(raw, Family(0), name);
        (property("rocksdb.block-cache-usage"), property("rocksdb.block-cache-capacity"))
    }

    /// Returns the estimated number of rows in a column family.
    pub fn family_rows(&self, family: Family) -> u64 {
        match &self.backend {
            Backend::Directory(raw) => self.property(raw, family, "rocksdb.estimate-num-keys"),
            Backend::Memory(db) => db.family_rows(self.name(family)),
        }
    }

    pub(crate) fn property(&self, raw: &DB, family: Family, name: &str) -> u64 {
        let read = || raw.property_int_value_cf(self.handle(raw, family), name);
        self.offload_if_ingesting(read).ok().flatten().unwrap_or(0)
    }

    /// Returns whether only the disk's reserve is left. Always false without a reserve.
    pub fn is_full(&self) -> bool {
        self.reserve.as_ref().is_some_and(|reserve| reserve.is_full())
    }

    /// Sets the size of the rows that the caller buffers for a later ingestion. Like memtables, they count against the
    /// disk space reserve.
    pub fn set_buffered_bytes(&self, bytes: usize) {
        let before = self.buffered.swap(bytes.try_into().unwrap_or(u64::MAX), Ordering::Relaxed);
        if let Some(reserve) = &self.reserve {
            reserve.spend(bytes.saturating_sub(before.try_into().unwrap_or(usize::MAX)));
        }
    }

    /// Returns the approximate number of bytes in memtables and in the caller's buffer that have yet to be flushed.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        let Backend::Directory(raw) = &self.backend else { return 0 };
        let buffered = self.buffered.load(Ordering::Relaxed);
        // An ingestion has flushed its memtables, and would make the properties wait.
        if self.is_ingesting() {
            return buffered;
        }

        let bytes = |family| {
            // Count empty memtables as 0 bytes, although RocksDB has already allocated memory for them.
            let rows = self.property(raw, family, "rocksdb.num-entries-active-mem-table")
                + self.property(raw, family, "rocksdb.num-entries-imm-mem-tables");
            if rows == 0 {
                0
            } else {
                self.property(raw, family, "rocksdb.cur-size-all-mem-tables")
            }
        };
        self.all_families().map(bytes).sum::<u64>() + buffered
    }

    /// Pauses or resumes automatic compaction, depending on whether the largest possible output fits into `left`, the
    /// free bytes above the reserve. During an ingestion, it leaves that to the next measurement instead of waiting.
    pub(crate) fn pause_or_resume_compaction(&self, left: i64) {
        let Backend::Directory(raw) = &self.backend else { return };
        if self.is_ingesting() {
            return;
        }

        let merged = |family: Family| {
            let bytes = self.property(raw, family, "rocksdb.live-sst-files-size");
            self.options_of(family).compaction_bytes_max(bytes)
        };
        let needed = self.all_families().map(merged).max().unwrap_or(0);
        let rested = self.rests.load(Ordering::Relaxed);
        // Require a margin to resume, or the output of one compaction would pause the next.
        let needed = if rested { needed + needed / 8 } else { needed };
        let rests = i64::try_from(needed).unwrap_or(i64::MAX) > left;
        if rested == rests {
            return;
        }
        let value = if rests { "true" } else { "false" };
        let set = |family| -> Result<(), StoreError> {
            Ok(raw
                .set_options_cf(self.handle(raw, family), &[("disable_auto_compactions", value)])?)
        };
        // Never resume compaction in a corrupt column family. If setting the option fails, the next measurement retries
        // it.
        let is_intact =
            |family: &Family| self.corrupt.iter().all(|it| it.family != self.name(*family));
        if self.all_families().filter(is_intact).try_for_each(set).is_ok() {
            self.rests.store(rests, Ordering::Relaxed);
        }
    }

    fn all_families(&self) -> impl Iterator<Item = Family> + use<> {
        (0..u16::try_from(self.families.len()).expect("there are few column families")).map(Family)
    }
}
