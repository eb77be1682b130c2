//! Numbers the writes to a store, so that its caches can determine which of their entries are valid for a snapshot.
//!
//! A writer takes a number, announces its keys to the caches, writes, and then drops its [`Writing`]. A snapshot records
//! a [`WriteSpan`]. A cached entry carries the number of the last write that its source was known to contain.

use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};

/// The numbers of the last started and the last finished write.
#[derive(Debug, Default)]
pub(super) struct WriteCounter {
    begun: AtomicU64,
    ended: AtomicU64,
    writer: Mutex<()>,
}

/// The writes that a snapshot contains: all up to `shows`, none after `until`, and any of those in between.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct WriteSpan {
    pub(crate) shows: u64,
    pub(crate) until: u64,
}

/// A guard for a write in progress. Only one exists at a time.
#[derive(Debug)]
pub(super) struct Writing<'a> {
    pub(crate) number: u64,
    counter: &'a WriteCounter,
    _turn: MutexGuard<'a, ()>,
}

/// The last write that invalidated all entries of a cache.
#[derive(Debug, Default)]
pub(super) struct Invalidation(AtomicU64);

impl WriteCounter {
    /// Starts a write. Blocks while another one is in progress.
    pub(crate) fn begin(&self) -> Writing<'_> {
        let turn = self.writer.lock();
        let number = self.begun.fetch_add(1, Ordering::SeqCst) + 1;
        Writing { number, counter: self, _turn: turn }
    }

    /// Returns whether no write after `write` has started.
    pub(super) fn is_latest(&self, write: u64) -> bool {
        self.begun.load(Ordering::SeqCst) == write
    }

    /// Takes a snapshot with `take`, and returns it with the writes that it contains.
    pub(crate) fn snapshot<T>(&self, take: impl FnOnce() -> T) -> (T, WriteSpan) {
        let shows = self.ended.load(Ordering::Acquire);
        let snapshot = take();
        (snapshot, WriteSpan { shows, until: self.begun.load(Ordering::SeqCst) })
    }
}

impl Drop for Writing<'_> {
    /// Marks the write as finished. If it failed, the caches reread its rows needlessly, which is harmless.
    fn drop(&mut self) {
        self.counter.ended.store(self.number, Ordering::Release);
    }
}

impl Invalidation {
    /// Records that a write is about to invalidate all entries.
    pub(crate) fn record(&self, writing: &Writing<'_>) {
        self.0.store(writing.number, Ordering::SeqCst);
    }

    /// Returns whether a snapshot with all writes up to `shows` contains the last invalidation.
    pub(super) fn is_within(&self, shows: u64) -> bool {
        self.0.load(Ordering::SeqCst) <= shows
    }
}
