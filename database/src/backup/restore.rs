//! Makes a directory of a copy: an ordinary lone database, with a name of its own.
//!
//! It is written into a folder within the directory, verified, and moved into place at the end, so that what was cut short
//! is no database.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_backup::{Copy, Restored, Wanted};
use rotabase_engine::db::{DbOptions, StoreError};
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::log::{Identity, LogOptions, LogStore};
use rotabase_engine::schedule::Schedule;
use rotabase_engine::verify;
use rotabase_engine::writer::WriteTask;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_raft::DirectoryStore;

use super::error::copy_error;
use crate::database::{LOG_DIRECTORY, make_directory};
use crate::roles::CATALOG_FILE;

/// Where the database is until it is whole.
const UNFINISHED_DIRECTORY: &str = "restoring";

/// The memory of the storage engine while millions of rows are written, for blocks and for rows.
const STORAGE_BYTES: usize = 128 << 20;

/// What is restored, and where to.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    /// Up to where.
    pub wanted: Wanted,
    /// The directory; there must be nothing in it.
    pub data: PathBuf,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// Randomness.
    pub random: Arc<dyn Random>,
}

/// A database that was made of a copy.
#[derive(Clone, Debug)]
pub struct RestoredDatabase {
    /// What is in it.
    pub restored: Restored,
    /// What was verified.
    pub report: verify::VerifyReport,
}

/// Makes a database of a copy.
pub async fn restore(copy: &Copy, options: &RestoreOptions) -> Result<RestoredDatabase> {
    let data = &options.data;
    refuse_used(data)?;
    make_directory(data)?;
    let unfinished = data.join(UNFINISHED_DIRECTORY);
    if unfinished.exists() {
        std::fs::remove_dir_all(&unfinished).map_err(failed("remove an unfinished restore"))?;
    }
    std::fs::create_dir_all(&unfinished).map_err(failed("make the directory"))?;
    let log = unfinished.join(LOG_DIRECTORY);
    let restored = write_log(copy, options, &log).await?;
    let report = verify_log(&log)?;
    if let Some(catalog) = &restored.catalog {
        write_durably(&data.join(CATALOG_FILE), catalog.as_bytes())
            .map_err(failed("write roles and views"))?;
    }
    std::fs::rename(&log, data.join(LOG_DIRECTORY)).map_err(failed("move the log into place"))?;
    std::fs::remove_dir(&unfinished).map_err(failed("remove the directory of the restore"))?;
    sync_directory(data).map_err(failed("sync the directory"))?;
    Ok(RestoredDatabase { restored, report })
}

async fn write_log(copy: &Copy, options: &RestoreOptions, log: &Path) -> Result<Restored> {
    let cluster = copy.database().parse().map_err(|_| {
        let message = format!("\"{}\" is no name of a database", copy.database());
        SqlError::new(SqlState::DATA_CORRUPTED, message)
    })?;
    let db = DbOptions {
        cache_bytes: STORAGE_BYTES,
        write_buffer_bytes: STORAGE_BYTES,
        ..DbOptions::default()
    };
    let create = Some(Identity { cluster, shards: copy.shards() });
    let log_options = LogOptions { create, db, ..LogOptions::default() };
    let failure = Arc::new(Mutex::new(None));
    let noted = Arc::clone(&failure);
    let on_fatal = Box::new(move |error: &StoreError| *noted.lock() = Some(error.clone()));
    let store = DirectoryStore::open(log, &log_options, on_fatal)?;
    let restored = copy.restore(&options.wanted, |shard, rows| {
        if rows.is_empty() {
            return Ok(());
        }
        // A failure is found by the next task, and at the end.
        store.writer().submit(WriteTask::Append { shard, rows, done: Box::new(|_| ()) })
    });
    let restored = restored.await.map_err(copy_error)?;
    let name = options.random.uuid_v7(options.clock.now_microseconds());
    let founded = rotabase_raft::found_anew(&store, name, Arc::clone(&options.clock)).await;
    founded.map_err(|error| SqlError::new(SqlState::IO_ERROR, error.to_string()))?;
    store.close();
    match failure.lock().take() {
        Some(error) => Err(error.into()),
        None => Ok(restored),
    }
}

/// Reads all of it again: every checksum, and that each aggregate's versions follow each other.
fn verify_log(log: &Path) -> Result<verify::VerifyReport> {
    let store = LogStore::open(log, &LogOptions::default())?;
    let report = verify::verify::<Schedule>(&store, 1)?;
    if report.is_sound() {
        return Ok(report);
    }
    let problems = report.problems;
    let message = format!("what was restored is not sound: {problems} problems");
    let first = report.first_problems.first().cloned().unwrap_or_default();
    Err(SqlError::new(SqlState::DATA_CORRUPTED, message).with_detail(first))
}

/// A directory with anything in it is not written to; what an earlier attempt has left is no matter.
fn refuse_used(data: &Path) -> Result<()> {
    let entries = match std::fs::read_dir(data) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(|error| io_error("read the directory", &error))?,
    };
    for entry in entries {
        let name = entry.map_err(|error| io_error("read the directory", &error))?.file_name();
        if ![UNFINISHED_DIRECTORY, "lost+found"].iter().any(|ours| name == *ours) {
            let message = format!("directory \"{}\" is not empty", data.display());
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .with_hint("Restore into a new directory, and start the server with --data."));
        }
    }
    Ok(())
}

fn failed(what: &'static str) -> impl Fn(std::io::Error) -> SqlError {
    move |error| io_error(what, &error)
}

pub(super) fn io_error(what: &str, error: &std::io::Error) -> SqlError {
    SqlError::new(SqlState::IO_ERROR, format!("could not {what}: {error}"))
}

fn write_durably(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    use std::io::Write as _;
    let mut file = std::fs::File::create(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

fn sync_directory(path: &Path) -> std::io::Result<()> {
    std::fs::File::open(path)?.sync_all()
}
