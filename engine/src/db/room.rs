//! How much room a database takes, and what it does where there is little left: files are merged only as long as the
//! result would fit, since the storage engine writes it before it deletes what it was made of, and does not go on after
//! it has failed.

use std::sync::atomic::Ordering;

use rocksdb::DB;

use crate::db::{Backend, Db, Family, KeyRange, StoreError};

impl Db {
    /// Roughly how many bytes a family takes on disk and in memory.
    pub fn family_bytes(&self, family: Family) -> u64 {
        match &self.backend {
            Backend::Directory(raw) => {
                self.property(raw, family, "rocksdb.total-sst-files-size")
                    + self.property(raw, family, "rocksdb.cur-size-all-mem-tables")
            }
            Backend::Memory(db) => db.family_bytes(self.name(family)),
        }
    }

    /// Roughly how many bytes a range takes on disk; what is in memory only does not count.
    pub fn range_bytes(&self, range: &KeyRange) -> u64 {
        let Backend::Directory(raw) = &self.backend else { return 0 };
        // No key of ours is as long as this.
        let upper = range.upper.clone().unwrap_or_else(|| vec![u8::MAX; 64]);
        let asked = rocksdb::Range::new(&range.lower, &upper);
        let sizes = raw.get_approximate_sizes_cf(self.handle(raw, range.family), &[asked]);
        sizes.iter().sum()
    }

    /// The bytes that the cache of blocks read from disk holds, and how many it may.
    pub fn block_cache_bytes(&self) -> (u64, u64) {
        let Backend::Directory(raw) = &self.backend else { return (0, 0) };
        // All families share it, but not the one that each database has and nobody uses.
        let property = |name| self.property(raw, Family(0), name);
        (property("rocksdb.block-cache-usage"), property("rocksdb.block-cache-capacity"))
    }

    /// Roughly how many rows a family has.
    pub fn family_rows(&self, family: Family) -> u64 {
        match &self.backend {
            Backend::Directory(raw) => self.property(raw, family, "rocksdb.estimate-num-keys"),
            Backend::Memory(db) => db.family_rows(self.name(family)),
        }
    }

    pub(crate) fn property(&self, raw: &DB, family: Family, name: &str) -> u64 {
        raw.property_int_value_cf(self.handle(raw, family), name).ok().flatten().unwrap_or(0)
    }

    /// Whether only the reserve of the disk is left; false where nobody has set one.
    pub fn is_full(&self) -> bool {
        self.reserve.as_ref().is_some_and(|reserve| reserve.is_full())
    }

    /// Roughly the bytes that are in memory and will be written to files.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        let Backend::Directory(raw) = &self.backend else { return 0 };
        let bytes = |family| {
            // Memory is taken for a family before it has any rows.
            let rows = self.property(raw, family, "rocksdb.num-entries-active-mem-table")
                + self.property(raw, family, "rocksdb.num-entries-imm-mem-tables");
            if rows == 0 {
                0
            } else {
                self.property(raw, family, "rocksdb.cur-size-all-mem-tables")
            }
        };
        self.all_families().map(bytes).sum()
    }

    /// Merges files or lets that rest, as there are so many bytes `left` above the reserve.
    pub(crate) fn merge_while_there_is_room(&self, left: i64) {
        let Backend::Directory(raw) = &self.backend else { return };
        let merged = |family: Family| {
            let bytes = self.property(raw, family, "rocksdb.live-sst-files-size");
            self.options_of(family).merged_bytes_max(bytes)
        };
        let needed = self.all_families().map(merged).max().unwrap_or(0);
        let rested = self.rests.load(Ordering::Relaxed);
        // A little more before it goes on: the result of one merging would end the next.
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
        // It is tried again as long as it fails.
        let is_intact =
            |family: &Family| self.corrupt.iter().all(|it| it.family != self.name(*family));
        if self.all_families().filter(is_intact).try_for_each(set).is_ok() {
            self.rests.store(rests, Ordering::Relaxed);
        }
    }

    fn all_families(&self) -> impl Iterator<Item = Family> + use<> {
        (0..u16::try_from(self.families.len()).expect("few families")).map(Family)
    }
}
