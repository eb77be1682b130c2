//! Creates the log of a restore, and reports its failed writes.

use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_backup::Backup;
use rotabase_engine::db::{DbOptions, StoreError};
use rotabase_engine::log::{Identity, LogOptions, LogRow};
use rotabase_engine::position::ShardId;
use rotabase_engine::writer::WriteTask;
use rotabase_queries::error::{Result, error};
use rotabase_raft::DirectoryStore;

/// The size of both the block cache and the write buffers during a restore.
const STORAGE_BYTES: usize = 128 << 20;

/// A log that has the cluster ID of its backup until it is converted.
pub(super) struct NewLog<'a> {
    path: &'a Path,
    pub(super) options: LogOptions,
    failure: Arc<Mutex<Option<StoreError>>>,
}

impl<'a> NewLog<'a> {
    pub(super) fn new(path: &'a Path, backup: &Backup, shards: u16) -> Result<Self> {
        let cluster = backup.database().parse().map_err(|_| {
            error!(DATA_CORRUPTED, "invalid cluster ID in backup: \"{}\"", backup.database())
        })?;
        let db = DbOptions {
            cache_bytes: STORAGE_BYTES,
            write_buffer_bytes: STORAGE_BYTES,
            ..DbOptions::default()
        };

        let create = Some(Identity { cluster, shards });
        let options = LogOptions { create, db, ..LogOptions::default() };
        Ok(Self { path, options, failure: Arc::default() })
    }

    /// Opens or creates the log, with a writer.
    pub(super) fn open(&self) -> Result<Arc<DirectoryStore>> {
        let noted = Arc::clone(&self.failure);
        let on_fatal = Box::new(move |error: &StoreError| *noted.lock() = Some(error.clone()));
        Ok(DirectoryStore::open(self.path, &self.options, on_fatal)?)
    }

    /// Fails if a write has failed. Call it after closing the store.
    pub(super) fn check_writes(&self) -> Result<()> {
        self.failure.lock().clone().map_or(Ok(()), |error| Err(error.into()))
    }
}

/// Submits entries. A write error surfaces in the next call, or in [`NewLog::check_writes`].
pub(super) fn append(
    store: &DirectoryStore,
    shard: ShardId,
    rows: Vec<LogRow>,
) -> std::result::Result<(), StoreError> {
    if rows.is_empty() {
        return Ok(());
    }
    store.writer().submit(WriteTask::Append { shard, rows, done: Box::new(|_| ()) })
}
