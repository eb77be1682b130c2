//! Compacts a column family after a bulk deletion.
//!
//! A deleted row leaves a tombstone, and each scan steps over both until a compaction drops them. Universal compaction
//! waits for a number of new files, which a quiet database may not reach for months.
//!
//! A compaction keeps the rows that a snapshot can read, and their tombstones. A purge therefore first waits for the
//! snapshots that precede the latest write.
//!
//! A purge changes no row that any snapshot can read, so stopping it at any point is safe. The counts come from the
//! files, so the next start repeats an unfinished purge.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use rocksdb::{DB, LiveFile};

use crate::db::{Backend, Db, Family};
use crate::supervision::Supervisor;
use crate::threshold::Threshold;

/// The fewest tombstones that are purged. Stepping over fewer takes some milliseconds at most.
const TOMBSTONES_MIN: Threshold<u64> = Threshold::new(1 << 16, 1);

/// The most entries for each tombstone at which a purge is due. This bounds the rows that are rewritten per deletion.
const ENTRIES_PER_TOMBSTONE_MAX: Threshold<u64> = Threshold::new(6, 2);

/// The interval at which a due purge checks whether the older snapshots have ended.
const SNAPSHOT_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Purges one column family on a background thread. Drop it only when the database is closing, because that stops all
/// of its compactions and flushes if a purge is running.
#[derive(Debug)]
pub struct TombstonePurge {
    target: Arc<Target>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

#[derive(Debug)]
struct Target {
    db: Arc<Db>,
    family: Family,
    /// The tombstones that the last purge could not drop, for example because its compaction failed.
    retained: AtomicU64,
    is_closing: AtomicBool,
}

impl TombstonePurge {
    /// Creates the purge of a column family, without starting it.
    pub fn new(db: Arc<Db>, family: Family) -> Self {
        let target = Arc::new(Target {
            db,
            family,
            retained: AtomicU64::new(0),
            is_closing: AtomicBool::new(false),
        });
        Self { target, thread: Mutex::new(None) }
    }

    /// Starts a purge if one is due and none is running. Call this after opening the database, and after each flush.
    pub fn start_if_due(&self) {
        let mut thread = self.thread.lock();
        if thread.as_ref().is_none_or(JoinHandle::is_finished) && self.target.is_due() {
            let target = Arc::clone(&self.target);
            // Without a thread, the next flush tries again.
            *thread = Supervisor::current().thread("tombstone-purge", move || target.run()).ok();
        }
    }

    /// Waits for the running purge, if any, and thus for older snapshots. Returns the number of tombstones that remain.
    pub fn wait(&self) -> u64 {
        let thread = self.thread.lock().take();
        // The supervisor has already reported a panic.
        let _ = thread.map(JoinHandle::join);
        self.target.counts().0
    }
}

impl Target {
    fn files(&self) -> Vec<LiveFile> {
        let Backend::Directory(raw) = &self.db.backend else { return Vec::new() };
        let mut files = raw.live_files().unwrap_or_default();
        files.retain(|it| it.column_family_name == self.db.name(self.family));
        files
    }

    /// Returns the numbers of tombstones and of all entries in the files.
    fn counts(&self) -> (u64, u64) {
        let files = self.files();
        (files.iter().map(|it| it.num_deletions).sum(), files.iter().map(|it| it.num_entries).sum())
    }

    fn is_due(&self) -> bool {
        let (tombstones, entries) = self.counts();
        // An automatic compaction may have dropped the retained tombstones.
        self.retained.fetch_min(tombstones, Ordering::Relaxed);
        let least = TOMBSTONES_MIN.get().max(2 * self.retained.load(Ordering::Relaxed));
        if tombstones < least || tombstones * ENTRIES_PER_TOMBSTONE_MAX.get() < entries {
            return false;
        }

        // RocksDB stops accepting writes if a compaction fails.
        let db = &self.db;
        let needed = db.family_bytes(self.family) + db.unwritten_bytes();
        db.corruption().is_none()
            && db.check_in_place().is_ok()
            && db
                .reserve
                .as_ref()
                .is_none_or(|it| it.free_bytes() > it.bytes().saturating_add(needed))
    }

    /// Compacts until no purge is due. Further deletions can arrive during a compaction.
    fn run(&self) {
        let Backend::Directory(raw) = &self.db.backend else { return };
        while self.is_due() {
            let sequence = raw.latest_sequence_number();
            // The disk can fill up during the wait.
            if !self.wait_for_snapshots(raw, sequence) || !self.is_due() {
                return;
            }

            self.db.compact(self.family);
            self.count_retained(raw, sequence);
        }
    }

    /// Waits until no snapshot precedes the write with this `sequence` number. Returns `false` if the database closes.
    fn wait_for_snapshots(&self, raw: &DB, sequence: u64) -> bool {
        while !self.is_closing.load(Ordering::Relaxed) {
            let oldest = self.db.property(raw, self.family, "rocksdb.oldest-snapshot-sequence");
            if oldest >= sequence
                || self.db.property(raw, self.family, "rocksdb.num-snapshots") == 0
            {
                return true;
            }
            std::thread::park_timeout(SNAPSHOT_CHECK_INTERVAL);
        }
        false
    }

    /// Counts the tombstones that a compaction has left, unless writes have followed `sequence`. Their tombstones would
    /// have to double before the next purge.
    fn count_retained(&self, raw: &DB, sequence: u64) {
        let (tombstones, _) = self.counts();
        if raw.latest_sequence_number() == sequence {
            self.retained.store(tombstones, Ordering::Relaxed);
        }
    }
}

impl Drop for TombstonePurge {
    /// Cancels the purge and waits for its thread, which keeps the database open.
    fn drop(&mut self) {
        self.target.is_closing.store(true, Ordering::Relaxed);
        if let Some(running) = self.thread.get_mut().as_ref().filter(|it| !it.is_finished())
            && let Backend::Directory(raw) = &self.target.db.backend
        {
            raw.cancel_all_background_work(false);
            running.thread().unpark();
        }
        self.wait();
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;
    use std::path::Path;

    use super::*;
    use crate::db::reserve::{Disk, DiskReserve, DiskSpace};
    use crate::db::{DbOptions, Durability, FamilyOptions};

    /// The size of a deletion that makes a purge due.
    const BULK: u64 = 1 << 16;

    #[derive(Debug)]
    struct FakeDisk(AtomicU64);

    impl Disk for FakeDisk {
        fn space(&self) -> std::io::Result<DiskSpace> {
            Ok(DiskSpace { total: 1 << 40, free: self.0.load(Ordering::Relaxed) })
        }
    }

    fn open(path: &Path, reserve: Option<Arc<DiskReserve>>) -> TombstonePurge {
        let families = [FamilyOptions::new("rows").universal_compaction()];
        let db = Db::open(path, &families, &DbOptions { reserve, ..DbOptions::default() }).unwrap();
        TombstonePurge::new(Arc::clone(&db), db.family("rows"))
    }

    /// Writes one file with rows, or with tombstones if `value` is `None`.
    fn flush(purge: &TombstonePurge, keys: Range<u64>, value: Option<&[u8]>) {
        let Target { db, family, .. } = &*purge.target;
        let mut batch = db.batch();
        for key in keys.map(u64::to_be_bytes) {
            match value {
                Some(value) => batch.put(*family, &key, value),
                None => batch.delete(*family, &key),
            }
        }
        db.write(batch, Durability::NoWal).unwrap();
        db.flush(&[*family]).unwrap();
    }

    fn purged(purge: &TombstonePurge) -> u64 {
        purge.start_if_due();
        purge.wait()
    }

    #[test]
    fn closing_ends_a_purge_and_the_next_start_repeats_it() {
        let directory = tempfile::tempdir().unwrap();
        let purge = open(directory.path(), None);
        flush(&purge, 0..BULK + 10, Some(b"row"));
        flush(&purge, 0..BULK, None);

        // The thread must not retry a cancelled compaction.
        let Backend::Directory(raw) = &purge.target.db.backend else { panic!("not on disk") };
        raw.cancel_all_background_work(false);
        assert_eq!(purged(&purge), BULK);
        drop(purge);

        let purge = open(directory.path(), None);
        let db = Arc::downgrade(&purge.target.db);
        purge.start_if_due();
        drop(purge);
        assert_eq!(db.strong_count(), 0, "the database is closed");

        let purge = open(directory.path(), None);
        assert_eq!(purged(&purge), 0);
        assert_eq!(purge.target.counts(), (0, 10));
    }

    #[test]
    fn a_purge_waits_until_its_output_fits_above_the_reserve() {
        const RESERVE: u64 = 1 << 30;
        let directory = tempfile::tempdir().unwrap();
        let disk = Arc::new(FakeDisk(AtomicU64::new(RESERVE + 1000)));
        let reserve = DiskReserve::new(Arc::<FakeDisk>::clone(&disk), Some(RESERVE)).unwrap();
        let purge = open(directory.path(), Some(Arc::clone(&reserve)));
        flush(&purge, 0..10, Some(b"row"));
        flush(&purge, 5..BULK + 5, None);
        assert_eq!(purged(&purge), BULK);

        disk.0.store(2 * RESERVE, Ordering::Relaxed);
        reserve.measure().unwrap();
        assert_eq!(purged(&purge), 0);
    }

    #[test]
    fn a_deletion_during_a_purge_gets_another_purge() {
        let directory = tempfile::tempdir().unwrap();
        let purge = open(directory.path(), None);
        flush(&purge, 0..10, Some(b"row"));
        flush(&purge, 5..BULK + 5, None);

        let Backend::Directory(raw) = &purge.target.db.backend else { panic!("not on disk") };
        let sequence = raw.latest_sequence_number();
        purge.target.db.compact(purge.target.family);
        flush(&purge, 1..BULK + 1, None);
        purge.target.count_retained(raw, sequence);
        assert_eq!(purged(&purge), 0);
    }

    #[test]
    fn a_purge_waits_only_for_older_snapshots_and_ends_at_closing() {
        let directory = tempfile::tempdir().unwrap();
        let purge = open(directory.path(), None);
        let delete_under_snapshot = || {
            flush(&purge, 0..BULK + 10, Some(b"row"));
            let older = purge.target.db.snapshot();
            flush(&purge, 0..BULK, None);
            purge.start_if_due();
            older
        };

        let older = delete_under_snapshot();
        let _newer = purge.target.db.snapshot();
        // A purge that did not wait would now have compacted in vain.
        std::thread::park_timeout(SNAPSHOT_CHECK_INTERVAL);
        assert_eq!(purge.target.counts().0, BULK);
        drop(older);
        assert_eq!(purge.wait(), 0);

        let _older = delete_under_snapshot();
        drop(purge);
    }
}
