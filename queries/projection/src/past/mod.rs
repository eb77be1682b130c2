//! Time travel: builds snapshots of the projections as of a past timestamp.
//!
//! A past snapshot reflects all events up to its timestamp, regardless of their log positions. Timestamps ascend within
//! an aggregate but not always within a shard, because a cross-shard transaction takes effect in each shard later than
//! its timestamp.
//!
//! - If no applied event is newer than the timestamp, the current snapshot is used.
//! - If a statement reads only some keys, [`keyed`] builds their rows from their histories. Those rows are kept for
//!   a repetition. Once statements with other keys have cost as much as the next method, that method is used.
//! - If the timestamp is within the retention period and little has changed since, [`restore`](mod@restore) uses the
//!   histories to revert those changes on top of the current snapshot. The cost depends on the changes, not on the
//!   size of the schedule.
//! - Otherwise the feed is replayed into a [`ReplayStore`], a projection store in its own directory. Clients often
//!   query one timestamp repeatedly, so the most recently used stores are kept ([`PAST_STORES_MAX`]). A kept store
//!   catches up before each use, because an event with an older timestamp may have arrived since.
//!
//! A replay takes time proportional to the log, so it must run on a thread that may block. It stops when the statement
//! is cancelled, and the next request for the same timestamp resumes it, unless its store was evicted.

mod keyed;
mod replay_store;
mod restore;
mod restored;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

pub use keyed::PastKey;
pub(crate) use keyed::restore_keys;
use parking_lot::{Condvar, Mutex};
use replay_store::ReplayStore;
use restore::restore;
use restored::Restored;
use rotabase_engine::db::{DbOptions, DiskReserve, Offload, StoreError};
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::memory_scale::MemoryScale;

use crate::history::{TimeCursor, between, read_kept_after};
use crate::layout::rows::{Direction, ReadRows as _, Result};
use crate::store::snapshot::{Base, Snapshot};

/// The maximum number of replayed time-travel stores kept at a time.
pub const PAST_STORES_MAX: usize = 4;

/// The default limit on the total disk space of replayed time-travel stores, in bytes.
pub const PAST_BYTES_DEFAULT: u64 = 16 << 30;

/// The maximum number of legs, rotations, airplanes and airports in a snapshot of some keys.
const KEYED_SUBJECTS_MAX: usize = 20_000;

/// If the keys cover more subjects than this, and fewer log entries follow the timestamp, those entries are reverted.
const FEW_SUBJECTS_MAX: usize = 256;

/// The number of rows that are built by key in the time that reverting one event takes.
const ROWS_PER_REVERTED_EVENT: usize = 4;

/// The interval between cancellation checks while a statement waits for the feed or for another statement's replay.
const WAIT: Duration = Duration::from_millis(50);

/// The full size of the block cache of one replayed store, in bytes.
const CACHE_BYTES: usize = 16 << 20;

/// The full size of the write buffers of one replayed store, in bytes.
const WRITE_BUFFER_BYTES: usize = 32 << 20;

/// Returns the RocksDB options of one replayed store.
fn db_options(scale: MemoryScale, offload: Offload) -> DbOptions {
    DbOptions {
        cache_bytes: scale.of(CACHE_BYTES),
        write_buffer_bytes: scale.of(WRITE_BUFFER_BYTES),
        scale,
        background_jobs: 1,
        open_files_max: 64,
        logs_warnings: false,
        offload,
        ..DbOptions::default()
    }
}

/// The part of a past snapshot that a statement reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PastScope {
    /// The rows with these keys.
    Keys(BTreeSet<PastKey>),
    /// Only histories, changes and events, whose scans omit later events themselves.
    Histories,
    /// Any row.
    All,
}

/// An error from building a past snapshot.
#[derive(Clone, Debug, thiserror::Error)]
pub enum PastError {
    /// The caller cancelled the request.
    #[error("stopped")]
    Stopped,
    /// The replayed store exceeds the disk space allowed for time travel.
    #[error("the schedule as of that point in time exceeds {bytes_max} bytes")]
    TooLarge {
        /// The limit, in bytes.
        bytes_max: u64,
    },
    /// Free disk space has fallen to the database's reserve.
    #[error("the schedule as of that point in time exceeds the free disk space")]
    DiskFull,
    /// A storage operation failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Builds and caches the past snapshots of one node.
#[derive(Debug)]
pub(crate) struct Past {
    directory: PathBuf,
    bytes_max: u64,
    reserve: Option<Arc<DiskReserve>>,
    offload: Offload,
    feed: Arc<dyn Feed>,
    slots: Mutex<Slots>,
    freed: Condvar,
    restored: Restored,
    keyed: Restored<Arc<KeyedSnapshot>>,
    scale: MemoryScale,
}

/// The latest snapshot of some keys at one timestamp.
#[derive(Debug)]
struct KeyedSnapshot {
    keys: BTreeSet<PastKey>,
    snapshot: Snapshot,
    /// The number of rows in this snapshot and in those that it has replaced.
    rows_built: usize,
    /// The value of `rows_built` from which reverting all changes is considered again. It doubles each time.
    next_attempt: usize,
}

#[derive(Debug, Default)]
struct Slots {
    slots: Vec<Slot>,
    // A counter of uses, which orders evictions and names new directories.
    uses: u64,
}

#[derive(Debug)]
struct Slot {
    at: Timestamp,
    used: u64,
    bytes: u64,
    // `None` while a statement has leased the store.
    store: Option<ReplayStore>,
}

impl Past {
    /// Creates the cache in `directory`, and deletes any stores left by an earlier run.
    pub(crate) fn open(directory: PathBuf, bytes_max: u64, feed: Arc<dyn Feed>) -> Result<Self> {
        delete(&directory)?;
        let slots = Mutex::default();
        let freed = Condvar::new();
        let (restored, keyed) = (Restored::default(), Restored::default());
        let (scale, offload) = (MemoryScale::default(), Offload::default());
        Ok(Self {
            directory,
            bytes_max,
            reserve: None,
            offload,
            feed,
            slots,
            freed,
            restored,
            keyed,
            scale,
        })
    }

    /// Takes the disk reserve that replays must leave free, their memory scale and their offload function from the
    /// options of the current store.
    #[must_use]
    pub(crate) fn with_limits_of(self, options: &DbOptions) -> Self {
        Self {
            reserve: options.reserve.clone(),
            scale: options.scale,
            offload: options.offload,
            ..self
        }
    }

    /// Returns the state as of `at`. It includes every event with a timestamp up to `at` that was applied before the
    /// call.
    pub(crate) fn as_of(
        &self,
        at: Timestamp,
        now: impl FnOnce() -> Snapshot,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Snapshot, PastError> {
        match self.recent(at, now, stopped)? {
            Some(recent) => Ok(recent),
            None => self.replayed(at, stopped),
        }
    }

    /// Returns a snapshot with at least the rows that `keys` had at `at`, or `None` if they are too many.
    pub(crate) fn of_keys(
        &self,
        at: Timestamp,
        keys: &BTreeSet<PastKey>,
        now: &dyn Fn() -> Snapshot,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Option<Snapshot>, PastError> {
        if let Some(restored) = self.restored.find(at) {
            return Ok(Some(restored));
        }
        let previous = self.keyed.find(at);
        if let Some(previous) = previous.as_ref().filter(|it| keys.is_subset(&it.keys)) {
            return Ok(Some(previous.snapshot.clone()));
        }

        let batches = self.keyed.batches();
        let current = now();
        if current.newest() <= at {
            return Ok(Some(current.labelled_as_of(at)));
        }

        let (rows_built, mut next_attempt) =
            previous.map_or((0, 1), |it| (it.rows_built, it.next_attempt));
        if rows_built >= next_attempt {
            next_attempt = rows_built.saturating_mul(2);
            if reverts_at_most(&current, at, rows_built / ROWS_PER_REVERTED_EVENT)?
                && let Some(reverted) = self.recent(at, now, stopped)?
            {
                return Ok(Some(reverted));
            }
        }

        let mut found = current.restored_keys(at, keys, FEW_SUBJECTS_MAX, stopped)?;
        if found.is_none() {
            let mut later = between(Timestamp(at.0 + 1), None);
            current.chunk(&mut later, FEW_SUBJECTS_MAX, |_, _| Ok(()))?;
            if later.is_empty()
                && let Some(reverted) = self.recent(at, now, stopped)?
            {
                return Ok(Some(reverted));
            }
            found = current.restored_keys(at, keys, KEYED_SUBJECTS_MAX, stopped)?;
        }

        if let Some(snapshot) = found.clone() {
            let rows_built = rows_built.saturating_add(snapshot.pending().len());
            let kept = KeyedSnapshot { keys: keys.clone(), snapshot, rows_built, next_attempt };
            self.keyed.keep(at, Arc::new(kept), batches);
        }
        Ok(found)
    }

    /// Like [`Self::as_of`], but returns `None` if a replay would be needed.
    pub(crate) fn recent(
        &self,
        at: Timestamp,
        now: impl FnOnce() -> Snapshot,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Option<Snapshot>, PastError> {
        if let Some(restored) = self.restored.find(at) {
            return Ok(Some(restored));
        }
        let batches = self.restored.batches();
        let now = now();
        if now.newest() <= at {
            return Ok(Some(now.labelled_as_of(at)));
        }
        let restored = now.restored(at, stopped)?;
        if let Some(restored) = &restored {
            self.restored.keep(at, restored.clone(), batches);
        }
        Ok(restored)
    }

    /// Reports an applied batch whose oldest timestamp is `oldest`, to invalidate the cached snapshots that it affects.
    pub(crate) fn folded(&self, oldest: Timestamp) {
        self.restored.folded(oldest);
        self.keyed.folded(oldest);
    }

    /// Returns the state as of `at` from a replayed store. It includes every event with a timestamp up to `at` that was
    /// committed before the call.
    pub(crate) fn replayed(
        &self,
        at: Timestamp,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Snapshot, PastError> {
        let mut lease = self.lease(at, stopped)?;
        let committed = self.feed.committed_positions();
        let result = lease.store()?.advance(&committed, stopped, &mut |bytes| self.grow(at, bytes));
        if !matches!(result, Ok(_) | Err(PastError::Stopped)) {
            lease.discard();
        }
        result
    }

    /// Acquires exclusive use of the store for `at`. Waits while another statement uses it, or while no slot can be
    /// freed.
    fn lease(&self, at: Timestamp, stopped: &dyn Fn() -> bool) -> Result<Lease<'_>, PastError> {
        let mut slots = self.slots.lock();
        loop {
            if stopped() {
                return Err(PastError::Stopped);
            }
            slots.uses += 1;
            let used = slots.uses;
            if let Some(slot) = slots.slots.iter_mut().find(|slot| slot.at == at) {
                if let Some(store) = slot.store.take() {
                    slot.used = used;
                    return Ok(Lease { past: self, at, store: Some(store), name: used });
                }
            } else if slots.slots.len() < PAST_STORES_MAX || slots.evict(at) {
                slots.slots.push(Slot { at, used, bytes: 0, store: None });
                return Ok(Lease { past: self, at, store: None, name: used });
            }
            // The timeout only serves to check for cancellation.
            let _ = self.freed.wait_for(&mut slots, WAIT);
        }
    }

    /// Records the size of the store for `at`, and evicts idle stores to stay within `bytes_max`. Fails if that is not
    /// enough, or if free disk space has fallen to the reserve.
    fn grow(&self, at: Timestamp, bytes: u64) -> Result<(), PastError> {
        let mut slots = self.slots.lock();
        if let Some(slot) = slots.slots.iter_mut().find(|slot| slot.at == at) {
            slot.bytes = bytes;
        }
        if self.reserve.as_ref().is_some_and(|reserve| reserve.is_full()) {
            // Evict all idle stores. Their space is freed once their readers finish.
            while slots.evict(at) {}
            return Err(PastError::DiskFull);
        }
        while slots.slots.iter().map(|slot| slot.bytes).sum::<u64>() > self.bytes_max {
            if !slots.evict(at) {
                return Err(PastError::TooLarge { bytes_max: self.bytes_max });
            }
        }
        Ok(())
    }
}

/// Whether `at` is within the retention period, and at most `events` events follow it.
fn reverts_at_most(now: &Snapshot, at: Timestamp, events: usize) -> Result<bool> {
    let later = TimeCursor::new(now, Timestamp(at.0 + 1)..Timestamp(u64::MAX), Direction::Backward);
    Ok(read_kept_after(now)?.is_some_and(|it| it <= at) && !later.has_more_events(events)?)
}

impl Slots {
    /// Discards the least recently used idle store, other than the one for `except`. Returns whether there was one.
    fn evict(&mut self, except: Timestamp) -> bool {
        let idle = self.slots.iter().enumerate().filter(|(_, slot)| slot.store.is_some());
        let oldest = idle.filter(|(_, slot)| slot.at != except).min_by_key(|(_, slot)| slot.used);
        let Some((oldest, _)) = oldest else { return false };
        if let Some(store) = self.slots.swap_remove(oldest).store {
            store.discard();
        }
        true
    }
}

/// Exclusive use of the store for one timestamp. Dropping the lease returns the store to the cache.
struct Lease<'a> {
    past: &'a Past,
    at: Timestamp,
    // `None` before the store is opened, and after it is discarded.
    store: Option<ReplayStore>,
    name: u64,
}

impl Lease<'_> {
    fn store(&mut self) -> Result<&mut ReplayStore, PastError> {
        let store = match self.store.take() {
            Some(store) => store,
            None => ReplayStore::open(
                &self.past.directory.join(self.name.to_string()),
                Arc::clone(&self.past.feed),
                self.at,
                &db_options(self.past.scale, self.past.offload),
            )?,
        };
        Ok(self.store.insert(store))
    }

    /// Discards the store instead of returning it to the cache.
    fn discard(&mut self) {
        if let Some(store) = self.store.take() {
            store.discard();
        }
    }
}

impl Drop for Lease<'_> {
    fn drop(&mut self) {
        let mut slots = self.past.slots.lock();
        if let Some(place) = slots.slots.iter().position(|slot| slot.at == self.at) {
            match self.store.take() {
                Some(store) => slots.slots[place].store = Some(store),
                None => drop(slots.slots.swap_remove(place)),
            }
        }
        drop(slots);
        self.past.freed.notify_all();
    }
}

/// Removes the directory of time-travel stores, if it exists.
pub(crate) fn delete(directory: &Path) -> Result<()> {
    match std::fs::remove_dir_all(directory) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(StoreError::Io(format!("\"{}\": {error}", directory.display())))
        }
        Ok(()) | Err(_) => Ok(()),
    }
}

impl Snapshot {
    /// Returns this snapshot with all changes after `at` reverted, or `None` if they have expired or are too many.
    pub(crate) fn restored(
        &self,
        at: Timestamp,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Option<Self>, PastError> {
        let Some(feed) = self.feed() else { return Ok(None) };
        let pending = restore(self.base(), self, &**feed, at, stopped)?;
        Ok(pending.map(|pending| self.with_past_rows(at, self.base(), pending)))
    }

    /// Returns a snapshot with only the rows that `keys` had at `at`, or `None` if they are too many.
    pub(crate) fn restored_keys(
        &self,
        at: Timestamp,
        keys: &BTreeSet<PastKey>,
        subjects_max: usize,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Option<Self>, PastError> {
        let pending = restore_keys(self, at, keys, subjects_max, stopped)?;
        Ok(pending.map(|pending| self.with_past_rows(at, Base::Nothing, pending)))
    }
}
