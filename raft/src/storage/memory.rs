//! A node's storage on the engine's [`MemoryDisk`], for tests. Every task is written and synced as it is submitted,
//! unless the test has paused the disk.

use std::path::Path;
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use rotabase_engine::db::{DbOptions, MemoryDisk, StoreError};
use rotabase_engine::log::{Identity, LogOptions};
use rotabase_engine::writer::LogWriter;

use super::directory::DirectoryStore;
use super::shard_log::ShardLog;

/// The path of the log on its disk.
const PATH: &str = "memory-log";

/// The logs of a node's shards, with control over when they become durable.
#[derive(Debug)]
pub struct MemoryLog {
    disk: Arc<MemoryDisk>,
    store: Arc<DirectoryStore>,
    stepper: Arc<Stepper>,
}

/// Runs the steps of a log writer that has no threads.
#[derive(Debug, Default)]
struct Stepper {
    writer: OnceLock<Weak<LogWriter>>,
    /// The number of further syncs before the disk pauses, or `None` for no limit. It stays locked during a sync, which
    /// keeps the callbacks in order.
    syncs_left: Mutex<Option<usize>>,
}

impl MemoryLog {
    /// Creates empty logs for `shards` shards.
    pub fn new(shards: u16) -> Arc<Self> {
        Self::open(MemoryDisk::new(), Some(Identity { cluster: uuid::Uuid::nil(), shards }))
    }

    fn open(disk: Arc<MemoryDisk>, create: Option<Identity>) -> Arc<Self> {
        let db = DbOptions { memory: Some(Arc::clone(&disk)), ..DbOptions::default() };
        let options = LogOptions { create, db, ..LogOptions::default() };
        let stepper = Arc::<Stepper>::default();
        let notified = Arc::clone(&stepper);
        let on_due = Box::new(move || notified.sync());
        let store = DirectoryStore::stepped(Path::new(PATH), &options, Box::new(|_| ()), on_due);
        let store = store.expect("a memory disk opens");
        stepper.writer.get_or_init(|| Arc::downgrade(store.writer()));
        Arc::new(Self { disk, store, stepper })
    }

    /// Returns the storage on which a node opens.
    pub fn store(&self) -> Arc<DirectoryStore> {
        Arc::clone(&self.store)
    }

    /// Returns the logs of the node's shards.
    pub fn shard_log(&self) -> Arc<ShardLog> {
        self.store.shard_log()
    }

    /// Pauses syncing until [`MemoryLog::release`].
    pub fn hold(&self) {
        self.hold_after(0);
    }

    /// Pauses syncing after `changes` more changes, so that a test can crash at each step of an operation.
    pub fn hold_after(&self, changes: usize) {
        *self.stepper.syncs_left.lock() = Some(changes);
    }

    /// Returns whether syncing is paused.
    pub fn is_held(&self) -> bool {
        *self.stepper.syncs_left.lock() == Some(0)
    }

    /// Syncs all pending changes and resumes immediate syncing.
    pub fn release(&self) {
        *self.stepper.syncs_left.lock() = None;
        self.stepper.sync();
    }

    /// Fails all pending and later writes.
    pub fn fail(&self, error: &StoreError) {
        self.store.writer().poison(error);
        self.release();
    }

    /// Simulates a power failure. This log rejects further writes, and the returned log holds only the synced data.
    #[must_use]
    pub fn crash(&self) -> Arc<Self> {
        let (_no_sync, disk) = (self.stepper.syncs_left.lock(), MemoryDisk::new());
        self.store.writer().poison(&StoreError::Io("the power failed".to_owned()));
        self.disk.copy_to(Path::new(PATH), &disk, Path::new(PATH));
        Self::open(disk, None)
    }
}

impl Stepper {
    fn sync(&self) {
        let Some(writer) = self.writer.get().and_then(Weak::upgrade) else { return };
        let mut left = self.syncs_left.lock();
        while *left != Some(0) && writer.step_write() {
            writer.step_sync();
            *left = left.map(|left| left - 1);
        }
    }
}
