//! The write buffer of the projection store, which replaces RocksDB's memtable.
//!
//! The fold produces sorted changes, and a memtable would insert them into a skip list one by one. This buffer keeps
//! them as immutable sorted runs instead ([`runs`]). A batch is readable as soon as its runs are added.
//!
//! ```text
//! batch ──▶ active runs ──freeze──▶ frozen runs ──flush thread──▶ SST files in RocksDB
//! ```
//!
//! Reads merge these three layers ([`layers`]). A flush ingests all frozen runs atomically ([`flush`]), so a crash
//! preserves a prefix of the batches.
//!
//! # Memory
//!
//! The active runs are frozen when they reach the size limit, which one batch may exceed. At most one flush is in
//! flight. If the active runs fill up during a flush, the next write waits. A [`View`] releases the frozen runs when
//! their flush ends, but keeps the runs that were active when a later batch replaced it.
//!
//! An open transaction or cursor pins its runs. Smaller ingestions would add syncs and level-0 files. Insert hints or a
//! concurrent map would still search once per row.

mod flush;
mod key_filter;
mod layers;
mod rotation_cache;
mod runs;
mod stored;
#[cfg(test)]
mod tests;

use std::sync::{Arc, Weak};
use std::thread::JoinHandle;

use layers::Layers;
use parking_lot::{Condvar, Mutex, RwLock};
use rotabase_engine::db::{Db, DbOptions, Durability, Family, StoreError, TombstonePurge};
use rotabase_engine::memory_scale::MemoryScale;
use rotabase_engine::supervision::Supervisor;
use rotabase_engine::threshold::Threshold;
use rotation_cache::RotationCache;
use runs::Runs;
use stored::Stored;

use super::sorted_changes::SortedChanges;
use crate::layout::rows::Result;

/// The maximum size at which the active runs are frozen, in bytes.
const ACTIVE_BYTES_MAX: Threshold = Threshold::new(32 << 20, 2048);

/// The rows of a store after one batch. The rows never change, but a flush moves them between the layers.
#[derive(Clone, Debug)]
pub(super) struct View(Arc<RwLock<Arc<Layers>>>);

impl View {
    fn new(layers: Layers) -> Self {
        Self(Arc::new(RwLock::new(Arc::new(layers))))
    }

    /// Returns the layers for one read. Holding them for longer would keep flushed runs in memory.
    pub(super) fn layers(&self) -> Arc<Layers> {
        Arc::clone(&self.0.read())
    }
}

/// A column family with the changes that are not flushed to it yet.
#[derive(Debug)]
pub(super) struct WriteBuffer {
    shared: Arc<Shared>,
    /// Whether the database is in memory. It then belongs to a simulation, which cannot have a flush thread, so a flush
    /// is deferred until a caller waits for it.
    is_simulated: bool,
    deferred: Mutex<Option<Runs>>,
    bytes_max: usize,
    flush_thread: Mutex<Option<JoinHandle<()>>>,
}

/// The part of a [`WriteBuffer`] that its flush thread uses.
#[derive(Debug)]
struct Shared {
    db: Arc<Db>,
    family: Family,
    scale: MemoryScale,
    state: Mutex<State>,
    flush_ended: Condvar,
    purge: TombstonePurge,
}

#[derive(Debug)]
struct State {
    latest: View,
    /// The views that contain the frozen runs. Empty unless a flush is in flight.
    flushing: Vec<Weak<RwLock<Arc<Layers>>>>,
    /// Whether the active runs have reached the size limit.
    is_full: bool,
    /// The error of a failed flush, which every later write returns.
    failure: Option<StoreError>,
}

impl State {
    fn is_flushing(&self) -> bool {
        !self.flushing.is_empty()
    }

    fn check(&self) -> Result<()> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    /// Freezes the active runs and returns them, unless there are none or they cannot be flushed now.
    fn freeze(&mut self) -> Option<Runs> {
        let Layers { active, stored, .. } = Layers::clone(&self.latest.layers());
        if active.is_empty() || self.is_flushing() || self.failure.is_some() {
            return None;
        }
        let layers = Layers { active: Runs::default(), frozen: active.clone(), stored };
        *self.latest.0.write() = Arc::new(layers);
        self.flushing.push(Arc::downgrade(&self.latest.0));
        self.is_full = false;
        Some(active)
    }
}

impl WriteBuffer {
    /// Creates an empty buffer for a column family. Nothing else may write to that family.
    pub(super) fn new(db: Arc<Db>, family: Family, options: &DbOptions) -> Self {
        let scale = options.scale;
        let stored = Stored::snapshot(&db, family, scale);
        let latest = View::new(Layers::of(stored));
        let state = State { latest, flushing: Vec::new(), is_full: false, failure: None };
        let purge = TombstonePurge::new(Arc::clone(&db), family);
        purge.start_if_due();

        let shared = Shared {
            db,
            family,
            scale,
            state: Mutex::new(state),
            flush_ended: Condvar::new(),
            purge,
        };
        Self {
            shared: Arc::new(shared),
            is_simulated: options.memory.is_some(),
            deferred: Mutex::new(None),
            bytes_max: ACTIVE_BYTES_MAX.get().min(options.write_buffer_bytes / 2),
            flush_thread: Mutex::new(None),
        }
    }

    /// Returns the database.
    pub(super) fn db(&self) -> &Arc<Db> {
        &self.shared.db
    }

    /// Returns the rows after the latest batch, for a read that no write can overlap.
    pub(super) fn latest(&self) -> Arc<Layers> {
        let layers = self.shared.state.lock().latest.layers();
        if !self.is_simulated {
            return layers;
        }
        let stored = Stored::Current(Arc::clone(&self.shared.db), self.shared.family);
        Arc::new(Layers { stored, ..Layers::clone(&layers) })
    }

    /// Returns the rows after the latest batch. Later writes do not affect them.
    pub(super) fn view(&self) -> View {
        self.shared.state.lock().latest.clone()
    }

    /// Returns the memory use of the active and the frozen runs, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.latest().buffered_bytes()
    }

    /// Returns the size of the [copied rotations](rotation_cache), in bytes.
    pub(super) fn cache_bytes(&self) -> usize {
        self.view().layers().stored.cache().map_or(0, RotationCache::bytes)
    }

    /// Frees the copied rotations.
    pub(super) fn evict_cache(&self) {
        if let Some(cache) = self.view().layers().stored.cache() {
            cache.evict();
        }
    }

    /// Returns whether a write would have to wait for a flush.
    pub(super) fn is_full(&self) -> bool {
        self.shared.state.lock().is_full
    }

    /// Adds a batch atomically. `tables` has one non-empty list for each changed table, in key order.
    pub(super) fn write(&self, tables: Vec<SortedChanges>) -> Result<()> {
        let Shared { db, state, .. } = &*self.shared;
        self.wait_for_capacity()?;
        if !state.lock().is_flushing() {
            // After a failed compaction, RocksDB rejects even an empty batch. This reports a corrupt file now instead
            // of at the next flush.
            db.write(db.batch(), Durability::NoWal)?;
        }

        // Snapshots still read the current layers, so the batch goes into a copy.
        let mut state = state.lock();
        let mut layers = Layers::clone(&state.latest.layers());
        let added: usize = tables.iter().map(SortedChanges::memory_bytes).sum();
        state.is_full = layers.active.bytes() + added >= self.bytes_max;
        if added >= self.bytes_max {
            layers.active.add_unindexed(tables);
        } else {
            layers.active.add(tables);
        }
        db.set_buffered_bytes(layers.buffered_bytes());

        state.latest = View::new(layers);
        if state.is_flushing() {
            let view = Arc::downgrade(&state.latest.0);
            state.flushing.retain(|view| view.strong_count() > 0);
            state.flushing.push(view);
        }

        let is_full = state.is_full;
        drop(state);
        if is_full {
            self.begin_flush();
        }
        Ok(())
    }

    /// Starts to flush the active runs in the background, unless a flush is in flight. Returns whether it did.
    pub(super) fn begin_flush(&self) -> bool {
        let mut flush_thread = self.flush_thread.lock();
        let Some(frozen) = self.shared.state.lock().freeze() else { return false };
        if self.is_simulated {
            *self.deferred.lock() = Some(frozen);
            return true;
        }
        join(flush_thread.take());
        let shared = Arc::clone(&self.shared);
        let in_thread = frozen.clone();
        let flush = move || shared.flush_while_full(in_thread);
        match Supervisor::current().thread("projections-flush", flush) {
            Ok(thread) => *flush_thread = Some(thread),
            Err(_) => self.shared.flush_while_full(frozen),
        }
        true
    }

    /// Waits until the buffer can take another batch. Fails if a flush has failed.
    pub(super) fn wait_for_capacity(&self) -> Result<()> {
        self.wait_while(|state| state.is_full && state.is_flushing())
    }

    /// Waits until no flush is in flight. Fails if a flush has failed.
    pub(super) fn wait_for_flush(&self) -> Result<()> {
        self.wait_while(State::is_flushing)
    }

    /// Makes all previous writes durable.
    pub(super) fn flush(&self) -> Result<()> {
        self.wait_for_flush()?;
        self.begin_flush();
        self.wait_for_flush()
    }

    /// Overrides the size limit of the active runs.
    #[cfg(test)]
    pub(super) fn set_bytes_max(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    fn wait_while(&self, condition: impl Fn(&State) -> bool) -> Result<()> {
        if self.is_simulated && condition(&self.shared.state.lock()) {
            let deferred = self.deferred.lock().take();
            if let Some(frozen) = deferred {
                self.shared.flush_while_full(frozen);
            }
        }
        let mut state = self.shared.state.lock();
        self.shared.flush_ended.wait_while(&mut state, |state| condition(state));
        state.check()
    }
}

/// Waits for a flush thread to exit.
fn join(thread: Option<JoinHandle<()>>) {
    if let Some(thread) = thread {
        // The thread records a panic of the flush as a failure.
        let _ = thread.join();
    }
}

impl Drop for WriteBuffer {
    /// Waits for the flush thread, because it keeps the database open.
    fn drop(&mut self) {
        join(self.flush_thread.get_mut().take());
    }
}

impl Shared {
    fn snapshot(&self) -> Stored {
        Stored::snapshot(&self.db, self.family, self.scale)
    }

    /// Flushes the frozen runs. Continues with the active runs whenever they have filled up in the meantime.
    fn flush_while_full(&self, frozen: Runs) {
        let mut next = Some(frozen);
        while let Some(frozen) = next {
            let write = || flush::write_to_disk(&self.db, self.family, &frozen);
            let written =
                Supervisor::current().catch("projection flush", write).unwrap_or_else(|_| {
                    Err(StoreError::Io("the flush of the projections panicked".to_owned()))
                });
            next = self.end_flush(written);
        }
        self.purge.start_if_due();
    }

    /// Replaces the frozen runs in all views with the stored rows. If the active runs are full, freezes and returns
    /// them.
    fn end_flush(&self, written: Result<()>) -> Option<Runs> {
        let mut state = self.state.lock();
        let views = std::mem::take(&mut state.flushing);
        state.failure = written.err();
        if state.failure.is_none() {
            let stored = Layers::of(self.snapshot());
            for view in views.iter().filter_map(Weak::upgrade) {
                let mut layers = view.write();
                *layers = Arc::new(Layers { active: layers.active.clone(), ..stored.clone() });
            }
            self.db.set_buffered_bytes(state.latest.layers().buffered_bytes());
        }
        self.flush_ended.notify_all();
        if state.is_full { state.freeze() } else { None }
    }
}
