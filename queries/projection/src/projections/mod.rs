//! The projections of one node: the store, the thread that applies the feed to it, and the readers that wait for
//! positions.
//!
//! Each store is a directory named `<version>.<generation>`. A store is *complete* once it has caught up with the feed
//! for the first time. At startup, the newest complete generation of the current format version serves reads, or else
//! the newest one. Stores of other versions are removed once the current one is complete. [`Projections::rebuild`]
//! builds a new generation in the background, and switches to it when it has caught up.

mod fold_pacing;
mod inline_step;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod transaction_tests;
pub(crate) mod waiters;
mod without_store;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use rotabase_engine::db::{DbOptions, StoreError};
use rotabase_engine::env::{Clock, Timestamp};
use rotabase_engine::feed::Feed;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Positions, ShardId, SharedPositions};
use rotabase_engine::supervision::Supervisor;

use crate::follower::archive_wait::ArchiveWait;
use crate::follower::new_violations::{ViolationListener, notify_listener};
use crate::follower::{Folded, Follower};
use crate::history::Retention;
use crate::layout::count::{Count, Estimates};
use crate::layout::rows::Result;
use crate::past::{self, PAST_BYTES_DEFAULT, Past, PastError, PastScope};
use crate::statistics::samples::Samples;
use crate::store::packed_cache::{LOG_KEYS_MAX, PACKED_BYTES_DEFAULT};
use crate::store::snapshot::Snapshot;
use crate::store::{PROJECTION_VERSION, Store, directories, directory};
use fold_pacing::FoldPacing;
use waiters::{Ready, TooManyWaiters, WaitGuard, Waiters};

/// The longest time that an idle thread waits before it checks for shutdown.
const IDLE_WAIT: Duration = Duration::from_millis(100);

/// The number of consecutive idle steps after which the lower threshold for flushing the write buffer applies: about a
/// second.
const IDLE_STEPS_BEFORE_FLUSH: u32 = 10;

/// A callback for projection failures.
pub type OnFailure = Box<dyn Fn(&StoreError) + Send + Sync>;

/// Options for [`Projections::open`].
pub struct ProjectionOptions {
    /// The RocksDB options of the store.
    pub db: DbOptions,
    /// How long time travel can reach back without replaying the log.
    pub retention: Retention,
    /// The total disk space for replayed time-travel stores, in bytes.
    pub past_bytes_max: u64,
    /// The memory limit of the packed copy of the legs, in bytes.
    pub packed_bytes_max: usize,
    /// Called if an error stops the projections or aborts a rebuild.
    pub on_failure: Option<OnFailure>,
    /// The listener to notify of new violations.
    pub violations: Option<Arc<dyn ViolationListener>>,
    /// The wall clock. Event timestamps that are ahead of it do not advance the retention window.
    pub clock: Option<Arc<dyn Clock>>,
}

impl Default for ProjectionOptions {
    fn default() -> Self {
        Self {
            db: DbOptions::default(),
            retention: Retention::default(),
            past_bytes_max: PAST_BYTES_DEFAULT,
            packed_bytes_max: PACKED_BYTES_DEFAULT,
            on_failure: None,
            violations: None,
            clock: None,
        }
    }
}

impl fmt::Debug for ProjectionOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProjectionOptions").field("db", &self.db).finish_non_exhaustive()
    }
}

/// The progress, size and health of the projections.
#[derive(Clone, Debug)]
pub struct ProjectionStatus {
    /// The format version of the store.
    pub version: u32,
    /// The feed positions of the published snapshot.
    pub positions: Positions,
    /// Each shard with its applied and its committed log index.
    pub shards: Vec<(ShardId, LogIndex, LogIndex)>,
    /// Whether the projections have caught up at least once, and so may serve reads.
    pub complete: bool,
    /// The number of transactions with missing entries. The published snapshot contains no part of them.
    pub open_transactions: usize,
    /// The shards with missing entries, each with the number of transactions that wait for it.
    pub awaited: Vec<(ShardId, u32)>,
    /// Cumulative work counters since the projections were opened.
    pub folded: Folded,
    /// The size on disk in bytes, at the last [`Projections::measure_sizes`].
    pub bytes: u64,
    /// The size of the block cache and the row cache in bytes, at the last [`Projections::measure_sizes`].
    pub cache_bytes: u64,
    /// The size of the packed copy of the legs, in bytes.
    pub columns_bytes: u64,
    /// Whether a rebuild is in progress.
    pub rebuilding: bool,
    /// The error that stopped the projections, if any.
    pub failure: Option<StoreError>,
    /// A description of the on-disk corruption that a read has detected, if any.
    pub corruption: Option<String>,
}

impl ProjectionStatus {
    /// Returns the number of committed log entries that are not yet applied.
    pub fn lag_entries(&self) -> u64 {
        self.shards.iter().map(|(_, folded, committed)| committed.0.saturating_sub(folded.0)).sum()
    }
}

/// The projections of one node. Follows the feed and provides snapshots to readers.
#[derive(Debug)]
pub struct Projections {
    shared: Arc<ProjectionState>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// Projections without a background thread, which the caller advances with [`Stepped::step`].
#[derive(Debug)]
pub struct Stepped {
    /// The handle for reading.
    pub projections: Arc<Projections>,
    follower: Follower,
}

impl Stepped {
    /// Applies the available entries, up to one batch. Returns whether there were any.
    pub fn step(&mut self) -> Result<bool> {
        self.projections.shared.step(&mut self.follower, usize::MAX)
    }
}

/// The state shared by the [`Projections`] handle and its threads.
struct ProjectionState {
    root: PathBuf,
    options: ProjectionOptions,
    // Whether the node keeps no projections.
    is_absent: bool,
    // The positions that were committed when the projections were opened.
    opened_at: Positions,
    feed: Arc<dyn Feed>,
    // The runtime's workers take this lock, so its holder must not read the store or release a snapshot.
    current: RwLock<Published>,
    sizes: Mutex<Sizes>,
    past: Past,
    estimates: Arc<Estimates>,
    samples: Arc<Samples>,
    waiters: Arc<Waiters>,
    // The follower, locked by the thread that runs a step. `None` in [`Stepped`] mode and after the thread ends.
    following: Mutex<Option<Follower>>,
    failure: RwLock<Option<StoreError>>,
    // A rebuilt generation that replaces the current one at the next step.
    replacement: Mutex<Option<Follower>>,
    rebuilding: AtomicBool,
    // Whether a statement has read since the last step.
    read: AtomicBool,
    stop: Arc<AtomicBool>,
    supervisor: Supervisor,
}

/// The measured sizes of the current store, in bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Sizes {
    disk: u64,
    caches: u64,
}

/// The result of one step of the projection thread.
struct StepOutcome {
    // Cumulative since opening, including steps that readers ran.
    folded: Folded,
    newest: Timestamp,
    is_behind: bool,
    store: Store,
}

/// The published snapshot and its status.
#[derive(Debug)]
struct Published {
    snapshot: Snapshot,
    // `None` if the projections are absent.
    store: Option<Store>,
    folded: Folded,
    complete: bool,
    open_transactions: usize,
    awaited: Vec<(ShardId, u32)>,
}

impl Published {
    /// Returns the initial state for a store. If a crash left a transaction partially applied, the snapshot is empty
    /// and the state is not complete.
    fn open(follower: &Follower, complete: bool) -> Self {
        let (open_transactions, awaited) = follower.waiting();
        Self {
            snapshot: if follower.is_publishable() {
                follower.snapshot()
            } else {
                Snapshot::empty()
            },
            store: Some(follower.store().clone()),
            folded: follower.folded(),
            complete: complete && follower.is_publishable(),
            open_transactions,
            awaited: awaited.into_iter().collect(),
        }
    }
}

impl fmt::Debug for ProjectionState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProjectionState")
            .field("root", &self.root)
            .field("waiters", &self.waiters)
            .finish_non_exhaustive()
    }
}

impl Projections {
    /// Opens or creates the projections under `root` and starts a thread that follows the feed.
    pub fn open(root: &Path, feed: Arc<dyn Feed>, options: ProjectionOptions) -> Result<Arc<Self>> {
        let Stepped { projections, follower } = Self::stepped(root, feed, options)?;
        let shared = Arc::clone(&projections.shared);
        *shared.following.lock() =
            Some(follower.with_archive_wait(ArchiveWait::until(&shared.stop)));
        projections.start_thread("projections", move || shared.follow())?;
        Ok(projections)
    }

    /// Like [`Self::open`], but without a thread: the caller runs each step. Used by the simulation.
    pub fn stepped(
        root: &Path,
        feed: Arc<dyn Feed>,
        options: ProjectionOptions,
    ) -> Result<Stepped> {
        let store = open_newest(root, feed.shards(), &options.db)?
            .with_packed_limits(options.packed_bytes_max, LOG_KEYS_MAX);
        let complete = store.is_complete()?;
        if complete {
            // Remove the stores left by a crash during a switch of generations.
            remove_others(root, store.path())?;
        }

        let mut follower = Follower::open(store, Arc::clone(&feed), options.retention)?
            .with_clock(options.clock.clone());
        // Finish any transaction that a crash left partially applied. Its other entries are usually available.
        while !follower.is_publishable() && follower.step()? {}

        let waiters = Arc::new(Waiters::new(feed.shards(), follower.is_publishable()));
        if follower.is_publishable() {
            waiters.advance(follower.positions());
        }

        let current = Published::open(&follower, complete);
        let past = Past::open(past_directory(root), options.past_bytes_max, Arc::clone(&feed))?
            .with_limits_of(&options.db);
        let samples = Arc::new(Samples::new(options.db.offload));
        let shared = Arc::new(ProjectionState {
            root: root.to_owned(),
            options,
            is_absent: false,
            opened_at: feed.committed_positions(),
            feed,
            current: RwLock::new(current),
            sizes: Mutex::default(),
            past,
            estimates: Arc::default(),
            samples,
            waiters,
            following: Mutex::new(None),
            failure: RwLock::new(None),
            replacement: Mutex::new(None),
            rebuilding: AtomicBool::new(false),
            read: AtomicBool::new(false),
            stop: Arc::default(),
            supervisor: Supervisor::current(),
        });

        shared.estimate()?;
        let projections = Arc::new(Self { shared, threads: Mutex::default() });
        projections.measure_sizes();
        Ok(Stepped { projections, follower })
    }

    /// Writes the applied rows to the database, so that a simulation can compare them there.
    pub fn flush(&self) -> Result<()> {
        let store = self.shared.current.read().store.clone();
        store.map_or(Ok(()), |store| store.flush())
    }

    /// Returns the latest snapshot. It covers at least the positions reached before the call.
    pub fn snapshot(&self) -> Snapshot {
        self.shared.current.read().snapshot.clone()
    }

    /// Records that a statement is reading, which shortens the delays of replication and between batches. This is cheap.
    pub fn note_reader(&self) {
        if !self.shared.read.load(Ordering::Relaxed) {
            self.shared.read.store(true, Ordering::Relaxed);
        }
        self.shared.feed.note_reader();
    }

    /// Returns the state at a point in time: the result of all events up to `at` that were applied before the call. A
    /// future timestamp gives the current state. This may block while the feed is replayed, and is cancelled when
    /// `stopped` returns true.
    pub fn as_of(&self, at: Timestamp, stopped: &dyn Fn() -> bool) -> Result<Snapshot, PastError> {
        self.part_as_of(at, &PastScope::All, stopped)
    }

    /// Like [`Self::as_of`], for a caller that reads only `scope`. Other rows of the result can be missing or wrong.
    pub fn part_as_of(
        &self,
        at: Timestamp,
        scope: &PastScope,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Snapshot, PastError> {
        if self.shared.is_absent {
            return Ok(self.snapshot());
        }
        self.shared.check_in_place()?;

        let past = &self.shared.past;
        let part = match scope {
            PastScope::Keys(keys) => past.of_keys(at, keys, &|| self.snapshot(), stopped)?,
            PastScope::Histories => Some(self.snapshot().labelled_as_of(at)),
            PastScope::All => None,
        };
        part.map_or_else(|| past.as_of(at, || self.snapshot(), stopped), Ok)
    }

    /// Like [`Self::as_of`], but never replays the feed. Returns `None` if the changes since `at` are too many or too
    /// old to revert.
    pub fn as_of_lately(
        &self,
        at: Timestamp,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Option<Snapshot>, PastError> {
        self.shared.past.recent(at, || self.snapshot(), stopped)
    }

    /// Returns the positions up to which the feed is applied and published.
    pub fn positions(&self) -> Positions {
        self.shared.waiters.positions()
    }

    /// Returns whether every snapshot taken from now on covers `positions`. This is cheap.
    pub fn reached(&self, positions: &Positions) -> bool {
        planted::has(Bug::ReadOlder)
            || self.shared.is_absent
            || self.shared.waiters.reached(positions)
    }

    /// Returns false while the projections are being built from the log, and still lack entries that it had at the start.
    pub fn is_built(&self) -> bool {
        self.shared.waiters.reached(&self.shared.opened_at) || self.shared.current.read().complete
    }

    /// Like [`Self::reached`], for positions that other threads advance. If only a few events are missing, first
    /// applies them on the calling thread.
    pub fn catch_up_with(&self, positions: &SharedPositions) -> bool {
        let reached = || self.shared.waiters.reached_all(positions.iter());
        if planted::has(Bug::ReadOlder) || self.shared.is_absent || reached() {
            return true;
        }
        self.shared.apply_inline();
        reached()
    }

    /// Calls `ready` when `positions` are reached: immediately if they already are, otherwise on the thread that
    /// applies them. The callback should therefore only wake the waiter. It receives an error if the projections stop
    /// first. Dropping the guard cancels the wait.
    pub fn wait_for(
        &self,
        positions: &Positions,
        ready: Ready,
    ) -> Result<WaitGuard, TooManyWaiters> {
        if self.shared.is_absent {
            return self.shared.waiters.wait_for(&Positions::default(), ready);
        }
        if !self.shared.waiters.reached(positions) {
            self.shared.feed.note_reader();
            self.shared.apply_inline();
        }
        self.shared.waiters.wait_for(positions, ready)
    }

    /// Returns the approximate row counts.
    pub fn estimates(&self) -> &Arc<Estimates> {
        &self.shared.estimates
    }

    /// Returns the row samples, from which statistics are computed.
    pub fn samples(&self) -> &Arc<Samples> {
        &self.shared.samples
    }

    /// Measures the sizes that [`Self::status`] returns, unless an ingestion would delay that. The owner calls it
    /// periodically, on a thread that may block.
    pub fn measure_sizes(&self) {
        let store = self.shared.current.read().store.clone();
        if let Some(store) = store.filter(|it| !it.is_ingesting()) {
            let sizes = Sizes { disk: store.bytes(), caches: store.cache_bytes() };
            *self.shared.sizes.lock() = sizes;
        }
    }

    /// Returns the current progress and health, and the last measured sizes. It never waits for the disk.
    pub fn status(&self) -> ProjectionStatus {
        let (feed, sizes) = (&self.shared.feed, *self.shared.sizes.lock());
        let failure = self.shared.failure.read().clone();

        let current = self.shared.current.read();
        let positions = current.snapshot.positions().clone();
        let shard = |shard| (shard, positions.get(shard).index(), feed.committed(shard));
        ProjectionStatus {
            version: PROJECTION_VERSION,
            shards: (0..feed.shards()).map(ShardId).map(shard).collect(),
            positions,
            complete: current.complete,
            open_transactions: current.open_transactions,
            awaited: current.awaited.clone(),
            folded: current.folded,
            bytes: sizes.disk,
            cache_bytes: sizes.caches,
            columns_bytes: current.store.as_ref().map_or(0, Store::columns_bytes),
            rebuilding: self.shared.rebuilding.load(Ordering::Acquire),
            failure,
            corruption: current.store.as_ref().and_then(Store::corruption),
        }
    }

    /// Returns the approximate disk sizes of a relation and of its indexes, in bytes.
    pub fn relation_bytes(&self, relation: &str) -> Option<(u64, u64)> {
        let (rows, indexes) = crate::layout::key::tables_of(relation)?;
        let store = self.shared.current.read().store.clone()?;
        Some((store.table_bytes(rows), store.table_bytes(indexes)))
    }

    /// Starts to rebuild the projections in the background. The current generation serves reads until the new one has
    /// caught up. Returns false if a rebuild is already running.
    pub fn rebuild(&self) -> Result<bool> {
        if self.shared.is_absent || self.shared.rebuilding.swap(true, Ordering::AcqRel) {
            return Ok(false);
        }
        let shared = Arc::clone(&self.shared);
        self.start_thread("projections-rebuild", move || shared.rebuild())?;
        Ok(true)
    }

    /// Frees the packed legs and the caches of rows. Running statements keep the packed legs that they read.
    pub fn evict_caches(&self) {
        let Some(store) = self.shared.current.read().store.clone() else { return };
        store.evict_caches();
        if let Some(mut following) = self.shared.following.try_lock()
            && let Some(follower) = following.as_mut().filter(|it| it.is_caught_up())
        {
            follower.evict_caches();
            // The published snapshot refers to the packed legs. A busy follower replaces it soon, and reports read errors.
            let _ = self.shared.publish(follower);
        }
    }

    /// Stops following the feed and flushes the applied rows to disk.
    pub fn shutdown(&self) {
        self.shared.stop.store(true, Ordering::Release);
        self.shared.waiters.hurry();
        for thread in std::mem::take(&mut *self.threads.lock()) {
            // The supervisor has already reported a panic of the thread.
            let _ = thread.join();
        }
        self.shared.samples.close();
        self.shared.waiters.end(&StoreError::Io("the projections are closed".to_owned()));
    }

    fn start_thread(&self, name: &'static str, work: impl FnOnce() + Send + 'static) -> Result<()> {
        let thread = self.shared.supervisor.thread(name, work);
        let thread =
            thread.map_err(|error| StoreError::Io(format!("could not start a thread: {error}")))?;
        let mut threads = self.threads.lock();
        threads.retain(|thread| !thread.is_finished());
        threads.push(thread);
        Ok(())
    }
}

impl Drop for Projections {
    fn drop(&mut self) {
        self.shutdown();
    }
}

/// The work of the projection and rebuild threads.
impl ProjectionState {
    fn follow(&self) {
        let followed = self.follow_until_stopped();
        // Taking the lock waits for any reader that is running a step.
        let follower = self.following.lock().take();
        let flushed = || follower.map_or(Ok(()), |follower| follower.store().flush());
        match followed.and_then(|()| flushed()) {
            // Ignore an archive error. Reads from the archive are retried until shutdown, so this error only occurs at
            // shutdown.
            Err(error) if !error.is_archive_unavailable() => self.fail(&error),
            _ => {}
        }
    }

    fn follow_until_stopped(&self) -> Result<()> {
        let mut pace = FoldPacing::default();
        let mut idle_steps = 0;
        let mut before = Folded::default();
        while !self.stop.load(Ordering::Acquire) {
            // Read the generation before the step, so that a commit during the step ends the wait below at once.
            let seen = self.feed.generation();
            let Some(StepOutcome { folded, newest, is_behind, store }) = self.step_of_thread()?
            else {
                return Ok(());
            };

            let is_idle = folded == before;
            idle_steps = if is_idle { IDLE_STEPS_BEFORE_FLUSH.min(idle_steps + 1) } else { 0 };
            store.begin_flush(idle_steps == IDLE_STEPS_BEFORE_FLUSH);
            if is_idle {
                self.feed.wait(seen, IDLE_WAIT);
                continue;
            }

            let since = (
                folded.entries.saturating_sub(before.entries),
                folded.events.saturating_sub(before.events),
            );
            before = folded;

            let listener = self.options.violations.as_deref();
            let listening = listener.is_some_and(ViolationListener::is_listening);
            if listening {
                self.feed.note_reader();
            }
            let read = self.read.swap(false, Ordering::Relaxed) || listening;

            let linger = pace.linger_after(since, newest, self.waiters.asked(), read);
            if !linger.is_zero() && !is_behind {
                self.waiters.linger(linger);
            }
        }
        Ok(())
    }

    /// Applies and publishes up to one batch, and returns whether it did. If more than `events_max` events are pending,
    /// leaves all of them to the next step.
    fn step(&self, follower: &mut Follower, events_max: usize) -> Result<bool> {
        let replacement = self.replacement.lock().take();
        if let Some(replacement) = replacement {
            self.replace(follower, replacement)?;
        }
        let listener = self.options.violations.as_deref().filter(|it| it.is_listening());
        follower.watch(listener.is_some());
        let any = follower.step_up_to(events_max)?;
        if any {
            self.publish(follower)?;
            if let Some(listener) = listener.filter(|_| follower.is_publishable()) {
                let snapshot = self.current.read().snapshot.clone();
                notify_listener(listener, &follower.take_new_violations()?, &snapshot);
            }
        }
        self.complete(follower)?;
        Ok(any)
    }

    /// Publishes a new snapshot, unless a transaction is partially applied. In that case readers keep the previous one.
    fn publish(&self, follower: &Follower) -> Result<()> {
        let snapshot = follower.is_publishable().then(|| follower.snapshot());
        let whole = snapshot.is_some();
        let replaced = {
            let (waiting, awaited) = follower.waiting();
            let mut current = self.current.write();
            current.folded = follower.folded();
            current.open_transactions = waiting;
            current.awaited = awaited.into_iter().collect();
            snapshot.map(|snapshot| std::mem::replace(&mut current.snapshot, snapshot))
        };
        drop(replaced);
        if !whole {
            return Ok(());
        }
        // Invalidate outdated past snapshots before waking the waiters, so that no waiter gets a past snapshot that
        // lacks the events just applied.
        self.past.folded(follower.oldest());
        self.estimate()?;
        self.waiters.advance(follower.positions());
        Ok(())
    }

    fn estimate(&self) -> Result<()> {
        let snapshot = self.current.read().snapshot.clone();
        for &count in Count::ALL {
            self.estimates.set(count, snapshot.count(count)?);
        }
        self.samples.publish(snapshot, &self.estimates);
        Ok(())
    }

    /// Marks the store complete when it first catches up, and removes older stores.
    fn complete(&self, follower: &Follower) -> Result<()> {
        if self.current.read().complete || !follower.is_caught_up() {
            return Ok(());
        }
        follower.store().complete()?;
        self.current.write().complete = true;
        follower.store().check_in_place()?;
        // Keep newer generations: a rebuild is writing them.
        let own = follower.store().path();
        let directories = directories(&self.root)?;
        let newest =
            directories.iter().find(|(.., path)| path == own).map_or(0, |(_, own, _)| *own);
        for (version, generation, path) in directories {
            if version != PROJECTION_VERSION || generation < newest {
                remove(&path)?;
            }
        }
        Ok(())
    }

    fn replace(&self, follower: &mut Follower, mut replacement: Follower) -> Result<()> {
        while !(replacement.is_publishable() && replacement.read_to().covers(follower.read_to())) {
            if self.stop.load(Ordering::Acquire) {
                replacement.store().discard();
                return Ok(());
            }
            replacement.step_or_wait(IDLE_WAIT)?;
        }
        replacement.store().complete()?;
        let before = std::mem::replace(follower, replacement);
        before.store().discard();
        let published = Published::open(follower, true);
        let replaced = std::mem::replace(&mut *self.current.write(), published);
        self.publish(follower)?;
        drop((replaced, before));
        self.rebuilding.store(false, Ordering::Release);
        Ok(())
    }

    fn rebuild(&self) {
        match self.build() {
            Ok(Some(follower)) => *self.replacement.lock() = Some(follower),
            Ok(None) => self.rebuilding.store(false, Ordering::Release),
            Err(error) => {
                self.rebuilding.store(false, Ordering::Release);
                self.report(&error);
            }
        }
    }

    /// Builds a new generation until it has caught up. Returns `None` if shutdown interrupts it.
    fn build(&self) -> Result<Option<Follower>> {
        self.check_in_place()?;
        let generations = directories(&self.root)?
            .into_iter()
            .filter(|(version, ..)| *version == PROJECTION_VERSION);
        let generation = generations.map(|(_, generation, _)| generation).max().unwrap_or(0) + 1;
        let store =
            Store::open(&directory(&self.root, generation), self.feed.shards(), &self.options.db)?
                .with_packed_limits(self.options.packed_bytes_max, LOG_KEYS_MAX);
        let mut follower = Follower::open(store, Arc::clone(&self.feed), self.options.retention)?
            .with_clock(self.options.clock.clone())
            .with_archive_wait(ArchiveWait::until(&self.stop));
        while !self.stop.load(Ordering::Acquire) {
            // Capture the committed positions before the step, and catch up only to those. Otherwise continuous writes
            // could keep this loop from ending.
            let committed = self.feed.committed_positions();
            follower.step_or_wait(IDLE_WAIT)?;
            if follower.is_publishable() && follower.read_to().covers(&committed) {
                return Ok(Some(follower));
            }
        }
        follower.store().discard();
        Ok(None)
    }

    fn check_in_place(&self) -> Result<()> {
        let store = self.current.read().store.clone();
        store.map_or(Ok(()), |store| store.check_in_place())
    }

    fn fail(&self, error: &StoreError) {
        *self.failure.write() = Some(error.clone());
        self.rebuilding.store(false, Ordering::Release);
        self.waiters.end(error);
        self.report(error);
    }

    fn report(&self, error: &StoreError) {
        if let Some(on_failure) = &self.options.on_failure {
            on_failure(error);
        }
    }
}

/// Opens the store that will serve reads: the newest complete generation of the current version, or else the newest
/// one, or else a new one.
fn open_newest(root: &Path, shards: u16, options: &DbOptions) -> Result<Store> {
    let mut newest = None;
    for (version, _, path) in directories(root)?.into_iter().rev() {
        if version != PROJECTION_VERSION {
            continue;
        }
        match Store::open(&path, shards, options) {
            Ok(store) if store.is_complete()? => return Ok(store),
            Ok(store) => newest = newest.or(Some(store)),
            // Remove a store with another shard count or format version, or with a partial batch. It is unusable.
            Err(StoreError::Incompatible(_)) => remove(&path)?,
            Err(error) => return Err(error),
        }
    }
    newest.map_or_else(|| Store::open(&directory(root, 1), shards, options), Ok)
}

/// Removes all stores under `root` except `kept`.
fn remove_others(root: &Path, kept: &Path) -> Result<()> {
    for (_, _, path) in directories(root)? {
        if path != kept {
            remove(&path)?;
        }
    }
    Ok(())
}

/// Removes all stores under `root`, which must not be open. The next open rebuilds them from the log.
pub fn delete_projections(root: &Path) -> Result<()> {
    past::delete(&past_directory(root))?;
    remove_others(root, Path::new(""))
}

/// Returns the directory of the time-travel stores under `root`.
pub fn past_directory(root: &Path) -> PathBuf {
    root.join("past")
}

fn remove(path: &Path) -> Result<()> {
    std::fs::remove_dir_all(path)
        .map_err(|error| StoreError::Io(format!("\"{}\": {error}", path.display())))
}
