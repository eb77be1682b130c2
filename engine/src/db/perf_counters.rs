//! Disables RocksDB's per-thread performance counters, which Rotabase never reads.
//!
//! RocksDB counts every key comparison by default. In a shared library, each count costs several lookups of
//! thread-local storage.

use std::cell::Cell;

use rocksdb::perf::{PerfStatsLevel, set_perf_stats};

thread_local! {
    static IS_DISABLED: Cell<bool> = const { Cell::new(false) };
}

/// Disables the counters of the calling thread. Repeated calls are cheap.
pub(super) fn disable() {
    if !IS_DISABLED.replace(true) {
        set_perf_stats(PerfStatsLevel::Disable);
    }
}

#[cfg(test)]
mod tests {
    use rocksdb::perf::{PerfContext, PerfMetric};

    use super::*;
    use crate::db::{Db, DbOptions, Durability, FamilyOptions};

    #[test]
    fn reads_do_not_count_key_comparisons() {
        let directory = tempfile::tempdir().unwrap();
        let families = [FamilyOptions::new("rows")];
        let db = Db::open(directory.path(), &families, &DbOptions::default()).unwrap();
        let family = db.family("rows");
        let mut batch = db.batch();
        batch.put(family, b"key", b"value");
        db.write(batch, Durability::NoWal).unwrap();
        let comparisons_of_read = || {
            let mut context = PerfContext::default();
            context.reset();
            assert!(db.get(family, b"key").unwrap().is_some());
            context.metric(PerfMetric::UserKeyComparisonCount)
        };
        std::thread::scope(|scope| {
            scope.spawn(|| {
                assert_eq!(comparisons_of_read(), 0);
                set_perf_stats(PerfStatsLevel::EnableCount);
                assert!(comparisons_of_read() > 0);
            });
        });
    }
}
