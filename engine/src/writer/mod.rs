//! The log writer, which performs all log writes of a node with group commit across its shards.
//!
//! ```text
//! shards ──submit──▶ queue, bounded in bytes ──▶ one batch, not synced ──▶ one sync ──▶ callbacks, in order
//!    └── entries are readable at once                                   then index and snapshots, without WAL
//! ```
//!
//! A write combines the queued tasks into one batch, and a sync makes all written batches durable. One write and
//! one sync can run concurrently. A sync therefore acknowledges tasks of many shards, and more of them under load.
//! Votes, truncations and commit marks use the same queue, so they are stored in submission order. Derived data
//! (index updates and snapshots) accumulates until there is enough for a separate batch.
//!
//! # Invariants
//!
//! - A callback with `Ok` comes after the sync that made its task durable, and after the callbacks of all tasks
//!   submitted before it.
//! - The index updates and snapshots derived from a log entry are written after that entry.
//! - After a failed write or sync no further task is acknowledged, because the state of the disk is unknown and
//!   a successful retry would not prove durability. The store is poisoned, every task fails, and `on_fatal` is called.
//!
//! # Threads
//!
//! [`LogWriter::start`] starts two identical worker threads. The thread that wrote a batch also syncs it, unless
//! the other is already syncing and so syncs again. A single task therefore needs only one thread handoff, and under
//! load one thread writes while the other syncs. A third thread records every second how much of the storage engine's
//! WAL is durable ([`LogStore::record_durable_lengths`]). [`LogWriter::stepped`] starts no threads: a simulation calls
//! [`LogWriter::step_write`] and [`LogWriter::step_sync`], which run the same steps as the worker threads.

mod derived;
mod threads;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};

use self::derived::{Derived, ShardDeletion};
use self::threads::Gathering;
use crate::db::{Durability, RowBuffer, StoreError};
use crate::index::IndexUpdate;
use crate::log::{AppendWatermark, Committed, LogChange, LogRow, LogStore, meta};
use crate::planted::{self, Bug};
use crate::position::{LogIndex, ShardId};
use crate::supervision::{Supervisor, panic_if_planted};
use crate::threshold::Threshold;

/// The queue limit: the size in bytes of unwritten and unsynced tasks at which submitters must wait. The queue can
/// exceed it by one task of each submitter ([`LogWriter::submit_after_wait`]).
pub const QUEUE_BYTES_MAX: Threshold = Threshold::new(64 << 20, 1024);

/// The size in bytes at which a batch is closed, even if more tasks are queued.
pub const BATCH_BYTES_MAX: Threshold = Threshold::new(8 << 20, 512);

/// The amount of derived data that triggers writing it. It can be deferred because readers already see it in memory and
/// recovery recomputes it. Writing it delays log writes by about a millisecond.
pub const DERIVED_BYTES_MAX: Threshold = Threshold::new(128 << 10, 128);

/// The callback for a task that became durable or failed. It runs on the syncing thread, so it must be short.
pub type OnDurable = Box<dyn FnOnce(Result<(), StoreError>) + Send>;

/// The callback for the store's first failure. In production it ends the process.
pub type OnFatal = Box<dyn Fn(&StoreError) + Send + Sync>;

/// The callback that signals that a stepped writer has tasks to write.
pub type OnDue = Box<dyn Fn() + Send + Sync>;

/// A task for the log writer.
pub enum WriteTask {
    /// Appends entries to a shard's log.
    Append {
        /// The shard.
        shard: ShardId,
        /// The log entries, in order.
        rows: Vec<LogRow>,
        /// Called when the entries are durable.
        done: OnDurable,
    },
    /// Removes the end of a shard's log.
    Truncate {
        /// The shard.
        shard: ShardId,
        /// The index of the last entry to keep, or `None` to remove all entries.
        keep: Option<LogIndex>,
        /// Called when the truncation is durable.
        done: OnDurable,
    },
    /// Stores a metadata record of the replication layer, such as the Raft vote.
    Meta {
        /// The shard.
        shard: ShardId,
        /// The record's name.
        name: &'static str,
        /// The record's value.
        value: Bytes,
        /// Called when the record is durable.
        done: OnDurable,
    },
    /// Records a shard's commit position. It has no callback and becomes durable with a later task.
    Committed(ShardId, Committed),
    /// Updates the index for applied entries. The update bypasses the WAL and is recomputed after a crash.
    Index(IndexUpdate),
    /// Stores aggregate snapshots, which must reflect only applied entries.
    Snapshots(RowBuffer),
    /// Deletes a shard's log and derived data atomically. No other task for the shard may be submitted until `done` is
    /// called, which may be after the callbacks of later tasks.
    DeleteShard {
        /// The shard.
        shard: ShardId,
        /// The names of the metadata records to delete with it.
        records: &'static [&'static str],
        /// Called when the deletion is durable.
        done: OnDurable,
    },
    /// Writes nothing, and calls back once all earlier tasks are durable.
    Sync(OnDurable),
}

impl fmt::Debug for WriteTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Append { shard, rows, .. } => write!(f, "Append({shard}, {} rows)", rows.len()),
            Self::Truncate { shard, keep, .. } => write!(f, "Truncate({shard}, {keep:?})"),
            Self::Meta { shard, name, .. } => write!(f, "Meta({shard}, {name})"),
            Self::Committed(shard, committed) => write!(f, "Committed({shard}, {committed:?})"),
            Self::Index(update) => write!(f, "Index({update:?})"),
            Self::Snapshots(rows) => write!(f, "Snapshots({} rows)", rows.len()),
            Self::DeleteShard { shard, .. } => write!(f, "DeleteShard({shard})"),
            Self::Sync(_) => f.write_str("Sync"),
        }
    }
}

/// The reason why a task was rejected.
#[derive(Debug)]
pub enum SubmitError {
    /// The queue is full. The task is returned to the caller.
    Full(Box<WriteTask>),
    /// The store is poisoned or shut down. The task was dropped without calling its callback.
    Failed(StoreError),
}

/// The numbers of tasks with a callback since the writer was created. They complete in the order of their submission.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SyncProgress {
    /// The tasks that the writer has accepted.
    pub submitted: u64,
    /// The tasks that have become durable or have failed.
    pub completed: u64,
}

/// The group-commit writer of a log store.
pub struct LogWriter {
    shared: Arc<WriterState>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    stepped: bool,
}

impl fmt::Debug for LogWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogWriter").field("store", &self.shared.store).finish_non_exhaustive()
    }
}

struct WriterState {
    store: Arc<LogStore>,
    queue: Mutex<Queue>,
    /// Wakes the worker threads when there is unclaimed work or the writer shuts down.
    work: Condvar,
    /// Wakes blocked submitters when the queue may have free capacity.
    room: Condvar,
    /// Wakes the thread that records the durable WAL position when the writer shuts down.
    noting: Condvar,
    on_fatal: OnFatal,
    /// Set only for a stepped writer.
    on_due: Option<OnDue>,
    /// The number of syncs for which a task has waited.
    syncs: AtomicU64,
}

#[derive(Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each flag is independent state of the two threads"
)]
struct Queue {
    tasks: VecDeque<QueuedTask>,
    /// Batches that are written but not yet durable.
    unsynced: VecDeque<WrittenBatch>,
    /// Derived data whose preceding log entries are durable, so it may be written.
    derived: Derived,
    /// The total size of `tasks`, `unsynced` and `derived`.
    bytes: usize,
    /// Callbacks to run as soon as the queue has free capacity.
    waiting: Vec<Box<dyn FnOnce() + Send>>,
    failed: Option<StoreError>,
    closing: bool,
    /// Whether the queued tasks must be written now. Otherwise they wait until a task with a callback arrives, or until
    /// their size reaches [`DERIVED_BYTES_MAX`].
    due: bool,
    /// The number of tasks accepted so far. `rested` is its value at the last idle flush.
    accepted: u64,
    rested: u64,
    progress: SyncProgress,
    /// These three flags show whether a thread is writing a batch, syncing, or writing derived data.
    writing: bool,
    syncing: bool,
    deriving: bool,
    gathering: Gathering,
}

/// The write operation of an accepted task.
enum Action {
    Log(LogChange),
    Index(Arc<IndexUpdate>),
    Snapshots(RowBuffer),
    Delete(ShardDeletion),
    Sync,
}

/// An accepted task.
struct QueuedTask {
    action: Action,
    bytes: usize,
    done: Option<OnDurable>,
}

/// A written batch, with the log marks to advance and the callbacks to run after its sync.
#[derive(Default)]
struct WrittenBatch {
    marks: Vec<AppendWatermark>,
    done: Vec<OnDurable>,
    bytes: usize,
    derived: Derived,
}

impl LogWriter {
    /// Creates a writer and starts its threads.
    pub fn start(store: Arc<LogStore>, on_fatal: OnFatal) -> Result<Arc<Self>, StoreError> {
        let writer = Self::new(store, on_fatal, false, None);
        writer.start_thread("log-writer", WriterState::work_loop)?;
        writer.start_thread("log-writer", WriterState::work_loop)?;
        writer.start_thread("log-noter", WriterState::record_durable_loop)?;
        Ok(writer)
    }

    fn start_thread(&self, name: &'static str, work: fn(&WriterState)) -> Result<(), StoreError> {
        let shared = Arc::clone(&self.shared);
        let thread = Supervisor::current().thread(name, move || work(&shared));
        self.threads.lock().push(
            thread.map_err(|error| StoreError::Io(format!("could not start a thread: {error}")))?,
        );
        Ok(())
    }

    /// Creates a writer without threads. The caller drives it with `step_write` and `step_sync`.
    pub fn stepped(store: Arc<LogStore>, on_fatal: OnFatal) -> Arc<Self> {
        Self::new(store, on_fatal, true, None)
    }

    /// Like [`LogWriter::stepped`], but calls `on_due` when the writer needs to be stepped.
    pub fn stepped_when_due(store: Arc<LogStore>, on_fatal: OnFatal, on_due: OnDue) -> Arc<Self> {
        Self::new(store, on_fatal, true, Some(on_due))
    }

    fn new(
        store: Arc<LogStore>,
        on_fatal: OnFatal,
        stepped: bool,
        on_due: Option<OnDue>,
    ) -> Arc<Self> {
        let shared = Arc::new(WriterState {
            store,
            queue: Mutex::default(),
            work: Condvar::new(),
            room: Condvar::new(),
            noting: Condvar::new(),
            on_fatal,
            on_due,
            syncs: AtomicU64::new(0),
        });
        Arc::new(Self { shared, threads: Mutex::default(), stepped })
    }

    /// Returns the underlying log store.
    pub fn store(&self) -> &Arc<LogStore> {
        &self.shared.store
    }

    /// Submits a task unless the queue is full. On return, appended entries are readable and truncated entries are
    /// gone. The tasks of one shard must come from one caller at a time.
    pub fn try_submit(&self, task: WriteTask) -> Result<(), SubmitError> {
        let queue = self.shared.queue.lock();
        if queue.must_wait() {
            drop(queue);
            return Err(SubmitError::Full(Box::new(task)));
        }
        self.shared.accept(queue, task).map_err(SubmitError::Failed)
    }

    /// Submits a task, blocking while the queue is full. A stepped writer never blocks, because no thread would drain
    /// its queue.
    pub fn submit(&self, task: WriteTask) -> Result<(), StoreError> {
        let mut queue = self.shared.queue.lock();
        while !self.stepped && queue.must_wait() {
            self.shared.room.wait(&mut queue);
        }
        self.shared.accept(queue, task)
    }

    /// Calls `notify` as soon as the queue has free capacity, which may be immediately, or when the store fails or
    /// shuts down. For callers that must not block.
    pub fn on_capacity(&self, notify: Box<dyn FnOnce() + Send>) {
        let mut queue = self.shared.queue.lock();
        if queue.must_wait() {
            queue.waiting.push(notify);
        } else {
            drop(queue);
            notify();
        }
    }

    /// Submits one task for a caller that [`LogWriter::on_capacity`] has notified, even if the queue is full again.
    ///
    /// All waiting callers are notified together. If each checked the capacity again, the callers that run first could
    /// refill the queue every time and starve other shards.
    pub fn submit_after_wait(&self, task: WriteTask) -> Result<(), StoreError> {
        self.shared.accept(self.shared.queue.lock(), task)
    }

    /// Returns the size in bytes of the tasks that wait to be written or synced.
    pub fn queued_bytes(&self) -> usize {
        self.shared.queue.lock().bytes
    }

    /// Returns the number of syncs since the writer was created. Each makes the tasks of any number of shards durable.
    pub fn syncs(&self) -> u64 {
        self.shared.syncs.load(Ordering::Relaxed)
    }

    /// Returns the progress of the tasks that wait for a sync.
    pub fn progress(&self) -> SyncProgress {
        self.shared.queue.lock().progress
    }

    /// Returns the error that poisoned the store, if any.
    pub fn failure(&self) -> Option<StoreError> {
        self.shared.queue.lock().failed.clone()
    }

    /// Poisons the store. For callers that detect corruption or a storage failure outside the writer.
    pub fn poison(&self, error: &StoreError) {
        self.shared.fail(error);
    }

    /// Writes the queued tasks as one batch. Returns `false` if there were none.
    pub fn step_write(&self) -> bool {
        assert!(self.stepped, "the writer threads perform the writes");
        self.shared.step_write()
    }

    /// Syncs the written batches, runs their callbacks and writes derived data. Returns `false` if there was no work.
    pub fn step_sync(&self) -> bool {
        assert!(self.stepped, "the writer threads perform the syncs");
        let synced = self.shared.step_sync();
        self.shared.step_derive() || synced
    }

    /// Completes the submitted tasks, rejects new ones and joins the threads.
    pub fn shutdown(&self) {
        let waiting = {
            let mut queue = self.shared.queue.lock();
            queue.closing = true;
            std::mem::take(&mut queue.waiting)
        };
        self.shared.work.notify_all();
        self.shared.room.notify_all();
        self.shared.noting.notify_all();
        for notify in waiting {
            notify();
        }
        if self.stepped {
            while self.step_write() || self.step_sync() {}
        }
        let threads = std::mem::take(&mut *self.threads.lock());
        let own = std::thread::current().id();
        // A callback may drop the last handle on a worker thread. That thread cannot join itself and exits on its own.
        for thread in threads.into_iter().filter(|thread| thread.thread().id() != own) {
            if thread.join().is_err() {
                self.shared.fail(&StoreError::Io("a writer thread panicked".to_owned()));
            }
        }
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        if !self.stepped {
            self.shutdown();
        }
    }
}

impl WriterState {
    /// Accepts a task while holding the queue's lock, so that the log and the queue see tasks in the same order.
    fn accept(
        &self,
        mut queue: parking_lot::MutexGuard<'_, Queue>,
        task: WriteTask,
    ) -> Result<(), StoreError> {
        if let Some(error) = &queue.failed {
            return Err(error.clone());
        }
        if queue.closing {
            return Err(StoreError::Io("the log is shut down".to_owned()));
        }
        let pending = self.pending(task);
        queue.bytes += pending.bytes;
        let is_due =
            pending.done.is_some() || queue.bytes - queue.derived.bytes >= derived_bytes_max();
        queue.progress.submitted += u64::from(pending.done.is_some());
        queue.tasks.push_back(pending);
        queue.accepted += 1;
        queue.due |= is_due;
        // A thread that is writing checks for more tasks afterwards, so it needs no wakeup.
        let is_unattended = is_due && !queue.writing;
        drop(queue);
        if is_unattended {
            self.work.notify_one();
        }
        if is_due && let Some(on_due) = &self.on_due {
            on_due();
        }
        Ok(())
    }

    fn pending(&self, task: WriteTask) -> QueuedTask {
        match task {
            WriteTask::Append { shard, rows, done } => {
                let bytes = rows.iter().map(LogRow::bytes).sum();
                let change = self.store.accept_append(shard, rows);
                QueuedTask { action: Action::Log(change), bytes, done: Some(done) }
            }
            WriteTask::Truncate { shard, keep, done } => {
                let change = self.store.accept_truncate(shard, keep);
                QueuedTask { action: Action::Log(change), bytes: 0, done: Some(done) }
            }
            WriteTask::Meta { shard, name, value, done } => {
                meta_task(shard, name, &value, Some(done))
            }
            WriteTask::Committed(shard, committed) => {
                meta_task(shard, meta::COMMITTED, &committed.encode(), None)
            }
            WriteTask::Index(update) => {
                let update = Arc::new(update);
                // Keep the rows readable in memory until they are written.
                self.store.index().remember(&update);
                QueuedTask { bytes: update.bytes(), action: Action::Index(update), done: None }
            }
            WriteTask::Snapshots(rows) => {
                QueuedTask { bytes: rows.bytes(), action: Action::Snapshots(rows), done: None }
            }
            WriteTask::DeleteShard { shard, records, done } => {
                // The deletion must follow the shard's derived data. This size makes that data due at once.
                let action = Action::Delete(ShardDeletion { shard, records, done });
                QueuedTask { action, bytes: derived_bytes_max(), done: None }
            }
            WriteTask::Sync(done) => {
                QueuedTask { action: Action::Sync, bytes: 0, done: Some(done) }
            }
        }
    }

    /// Writes the queued tasks as one batch. Returns `false` if there were none.
    fn step_write(&self) -> bool {
        let tasks = self.take_tasks();
        if tasks.is_empty() {
            return false;
        }

        let mut batch = self.store.db().batch();
        let mut written = WrittenBatch::default();
        let mut derived = Derived::default();
        let mut encoded = Vec::new();
        for QueuedTask { action, bytes, done } in tasks {
            written.bytes += bytes;
            written.done.extend(done);
            match action {
                Action::Log(change) => {
                    let mark = self.store.put(&change, &mut batch, &mut encoded);
                    written.marks.extend(mark);
                }
                Action::Index(update) => derived.add_update(update, bytes),
                Action::Snapshots(rows) => derived.add_snapshots(rows, bytes),
                Action::Delete(deletion) => derived.add_deletion(deletion, bytes),
                Action::Sync => {}
            }
        }

        let failed = self.queue.lock().failed.clone();
        let result = match failed {
            Some(error) => Err(error),
            None if batch.is_empty() => Ok(()),
            None => self.store.db().write(batch, Durability::Wal),
        };
        match result {
            Ok(()) => {
                written.marks.iter().for_each(|mark| self.store.mark_written(*mark));
                // Derived data is written after the sync, and occupies the queue until then.
                written.bytes -= derived.bytes;
                written.derived = derived;
            }
            // Poison the store before queueing the batch, so that the syncing thread cannot acknowledge it.
            Err(error) => self.fail(&error),
        }

        if planted::has(Bug::AckBeforeSync) {
            written.done.drain(..).for_each(|done| done(Ok(())));
        }

        let mut queue = self.queue.lock();
        queue.gathering.note_batch(written.marks.iter().map(|mark| mark.shard));
        queue.unsynced.push_back(written);
        true
    }

    /// Syncs the written batches and runs their callbacks. Returns `false` if there were none.
    fn step_sync(&self) -> bool {
        let batches = std::mem::take(&mut self.queue.lock().unsynced);
        if batches.is_empty() {
            return false;
        }

        let failed = self.queue.lock().failed.clone();
        panic_if_planted("log sync");
        let has_waiters = batches.iter().any(|written| !written.done.is_empty());
        let result = match failed {
            Some(error) => Err(error),
            None if !has_waiters => Ok(()),
            None if planted::has(Bug::SyncErrorIgnored) => self.store.db().sync_wal().or(Ok(())),
            None => {
                self.syncs.fetch_add(1, Ordering::Relaxed);
                self.store.db().sync_wal()
            }
        };
        if let Err(error) = &result {
            self.fail(error);
        }

        // Mark the entries as durable before their callbacks run, so that a notified caller sees the new marks.
        let (mut released, mut completed) = (0, 0);
        let mut derived = Derived::default();
        for written in batches {
            released += written.bytes;
            derived.append(written.derived);
            if result.is_ok() {
                written.marks.into_iter().for_each(|mark| self.store.mark_durable(mark));
            }
            for done in written.done {
                done(result.clone());
                completed += 1;
            }
        }

        // Derived data becomes writable only now, so that it never reaches the disk before its log entries.
        let mut queue = self.queue.lock();
        queue.derived.append(derived);
        queue.progress.completed += completed;
        self.release(queue, released);
        true
    }

    /// Frees `bytes` of queue capacity and wakes waiting submitters.
    fn release(&self, mut queue: parking_lot::MutexGuard<'_, Queue>, bytes: usize) {
        queue.bytes -= bytes;
        let waiting = queue.take_waiting();
        drop(queue);
        self.wake_submitters(waiting);
    }

    fn take_tasks(&self) -> Vec<QueuedTask> {
        let mut queue = self.queue.lock();
        let mut bytes = 0;
        let mut tasks = Vec::new();
        while bytes < BATCH_BYTES_MAX.get() {
            let Some(task) = queue.tasks.pop_front() else { break };
            bytes += task.bytes;
            tasks.push(task);
        }
        queue.due &= !queue.tasks.is_empty();
        tasks
    }

    /// Poisons the store. Queued tasks still pass through the write and sync steps, where they fail in order.
    fn fail(&self, error: &StoreError) {
        let mut queue = self.queue.lock();
        let first = queue.failed.is_none();
        if first {
            queue.failed = Some(error.clone());
        }
        let waiting = queue.take_waiting();
        drop(queue);
        self.work.notify_all();
        self.wake_submitters(waiting);
        if first {
            (self.on_fatal)(error);
        }
    }

    fn wake_submitters(&self, waiting: Vec<Box<dyn FnOnce() + Send>>) {
        self.room.notify_all();
        for notify in waiting {
            notify();
        }
    }
}

impl Queue {
    /// Returns whether a new task must wait for capacity. A failed or closing writer rejects it at once instead.
    fn must_wait(&self) -> bool {
        self.bytes >= QUEUE_BYTES_MAX.get() && self.failed.is_none() && !self.closing
    }

    fn take_waiting(&mut self) -> Vec<Box<dyn FnOnce() + Send>> {
        if self.bytes < QUEUE_BYTES_MAX.get() || self.failed.is_some() {
            std::mem::take(&mut self.waiting)
        } else {
            Vec::new()
        }
    }
}

/// Returns [`DERIVED_BYTES_MAX`], within a share of the queue. Deferred tasks that filled the queue would block it for
/// good.
fn derived_bytes_max() -> usize {
    DERIVED_BYTES_MAX.get().min(QUEUE_BYTES_MAX.get() / 4)
}

/// Builds the task that stores a metadata record of the replication layer.
fn meta_task(shard: ShardId, name: &str, value: &[u8], done: Option<OnDurable>) -> QueuedTask {
    let key = meta::key(shard, name.as_bytes());
    let mut value = value.to_vec();
    crate::record::seal(&key, &mut value);
    let bytes = key.len() + value.len();
    QueuedTask { bytes, action: Action::Log(LogChange::Meta { key, value }), done }
}
