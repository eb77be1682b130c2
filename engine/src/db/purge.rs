//! Compacts a column family after a bulk deletion.
//!
//! A deleted row leaves a tombstone, and each scan steps over both until a compaction drops them. Universal compaction
//! waits for a number of new files, which a quiet database may not reach for months.
//!
//! A purge changes no row that any snapshot can read, so stopping it at any point is safe. The counts come from the
//! files, so the next start repeats an unfinished purge.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;

use parking_lot::Mutex;

use crate::db::{Backend, Db, Family};
use crate::supervision::Supervisor;
use crate::threshold::Threshold;

/// The fewest tombstones that are purged. Stepping over fewer takes some milliseconds at most.
const TOMBSTONES_MIN: Threshold<u64> = Threshold::new(1 << 16, 1);

/// The most entries for each tombstone at which a purge is due. This bounds the rows that are rewritten per deletion.
const ENTRIES_PER_TOMBSTONE_MAX: Threshold<u64> = Threshold::new(6, 2);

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
    /// The tombstones that the last purge could not drop, for example because a snapshot still reads their rows.
    retained: AtomicU64,
}

impl TombstonePurge {
    /// Creates the purge of a column family, without starting it.
    pub fn new(db: Arc<Db>, family: Family) -> Self {
        let target = Arc::new(Target { db, family, retained: AtomicU64::new(0) });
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

    /// Waits for the running purge, if any, and returns the number of tombstones that remain in the files.
    pub fn wait(&self) -> u64 {
        let thread = self.thread.lock().take();
        // The supervisor has already reported a panic.
        let _ = thread.map(JoinHandle::join);
        self.target.counts().0
    }
}

impl Target {
    /// Returns the numbers of tombstones and of all entries in the files.
    fn counts(&self) -> (u64, u64) {
        let Backend::Directory(raw) = &self.db.backend else { return (0, 0) };
        let mut files = raw.live_files().unwrap_or_default();
        files.retain(|it| it.column_family_name == self.db.name(self.family));
        (files.iter().map(|it| it.num_deletions).sum(), files.iter().map(|it| it.num_entries).sum())
    }

    fn is_due(&self) -> bool {
        let (tombstones, entries) = self.counts();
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
        while self.is_due() {
            let before = self.counts().0;
            self.db.compact(self.family);
            self.retained.store(self.counts().0.min(before), Ordering::Relaxed);
        }
    }
}

impl Drop for TombstonePurge {
    /// Cancels the purge and waits for its thread, which keeps the database open.
    fn drop(&mut self) {
        if self.thread.get_mut().as_ref().is_some_and(|it| !it.is_finished())
            && let Backend::Directory(raw) = &self.target.db.backend
        {
            raw.cancel_all_background_work(false);
        }
        self.wait();
    }
}
