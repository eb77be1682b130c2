//! Restores a backup as a single-node database with a new cluster ID.
//!
//! The log is written to a subdirectory, verified and then moved into place. An interrupted restore therefore leaves no
//! database that could be opened.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_backup::{Backup, RestoreSummary, RestoreTarget};
use rotabase_engine::db::{DbOptions, StoreError};
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::log::{Identity, LogOptions, LogStore};
use rotabase_engine::schedule::Schedule;
use rotabase_engine::verify;
use rotabase_engine::writer::WriteTask;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_raft::DirectoryStore;
use rotabase_raft::torn::AffectedTransaction;

use super::conversion::{drop_torn, take_over};
use super::error::backup_error;
use super::repeated_versions::{Repair, enforce_rules, renumber};
use crate::state::node::{DatabaseConfig, LOG_DIRECTORY, make_directory};
use crate::state::roles::CATALOG_FILE;

/// The subdirectory that holds the log until the restore is complete.
const UNFINISHED_DIRECTORY: &str = "restoring";

/// The size of both the block cache and the write buffers during a restore.
const STORAGE_BYTES: usize = 128 << 20;

/// The options of a restore.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    /// The recovery target and the upper bound for timestamps.
    pub wanted: RestoreTarget,
    /// The new data directory, which must be empty or absent.
    pub data: PathBuf,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// The source of randomness for the new cluster ID.
    pub random: Arc<dyn Random>,
}

/// The result of a restore.
#[derive(Clone, Debug)]
pub struct RestoredDatabase {
    /// A summary of the restored data.
    pub restored: RestoreSummary,
    /// The report from verifying the restored log.
    pub report: verify::VerifyReport,
    /// The transactions up to the recovery target that were not restored whole, because the backup lacks log entries.
    pub losses: Vec<AffectedTransaction>,
    /// One line about each change that repaired the effects of repeated versions.
    pub repairs: Vec<String>,
}

/// Restores a backup into a new data directory.
pub async fn restore(copy: &Backup, options: &RestoreOptions) -> Result<RestoredDatabase> {
    let data = &options.data;
    refuse_used(data)?;
    make_directory(data)?;
    let unfinished = data.join(UNFINISHED_DIRECTORY);
    if unfinished.exists() {
        std::fs::remove_dir_all(&unfinished).map_err(failed("remove an unfinished restore"))?;
    }
    std::fs::create_dir_all(&unfinished).map_err(failed("create the directory"))?;
    let log = unfinished.join(LOG_DIRECTORY);

    let (mut restored, mut losses, mut repair) = write_log(copy, options, &log).await?;
    if !repair.aggregates.is_empty() {
        let config = DatabaseConfig {
            clock: Arc::clone(&options.clock),
            random: Arc::clone(&options.random),
            disk_reserve: Some(0),
            ..DatabaseConfig::new(&unfinished)
        };
        enforce_rules(config, &mut repair).await?;
    }

    // A backup normally ends with transactions that were in flight. They are later than the time that it covers.
    let is_covered = |it: &AffectedTransaction| Some(it.timestamp.microseconds()) <= copy.at();
    if !losses.iter().any(|it| it.precedes_conversion || is_covered(it)) {
        losses.clear();
    }

    let report = verify_log(&log)?;
    restored.events = report.events;
    if let Some(catalog) = &restored.catalog {
        write_durably(&data.join(CATALOG_FILE), catalog.as_bytes())
            .map_err(failed("write roles and views"))?;
    }
    std::fs::rename(&log, data.join(LOG_DIRECTORY)).map_err(failed("move the log into place"))?;
    std::fs::remove_dir_all(&unfinished)
        .map_err(failed("remove the restore's working directory"))?;
    sync_directory(data).map_err(failed("sync the directory"))?;
    Ok(RestoredDatabase { restored, report, losses, repairs: repair.report })
}

async fn write_log(
    copy: &Backup,
    options: &RestoreOptions,
    log: &Path,
) -> Result<(RestoreSummary, Vec<AffectedTransaction>, Repair)> {
    let cluster = copy.database().parse().map_err(|_| {
        error!(DATA_CORRUPTED, "invalid cluster ID in backup: \"{}\"", copy.database())
    })?;
    let db = DbOptions {
        cache_bytes: STORAGE_BYTES,
        write_buffer_bytes: STORAGE_BYTES,
        ..DbOptions::default()
    };
    let create = Some(Identity { cluster, shards: copy.shards() });
    let log_options = LogOptions { create, db, ..LogOptions::default() };
    let failure = Arc::new(Mutex::new(None));
    let check_writes = || failure.lock().clone().map_or(Ok(()), Err);
    let open = || {
        let noted = Arc::clone(&failure);
        let on_fatal = Box::new(move |error: &StoreError| *noted.lock() = Some(error.clone()));
        DirectoryStore::open(log, &log_options, on_fatal)
    };

    let store = open()?;
    let name = options.random.uuid_v7(options.clock.now_microseconds());
    let (_, random) = name.as_u64_pair();
    let restored = copy.restore_as_fork(&options.wanted, random, |shard, rows| {
        if rows.is_empty() {
            return Ok(());
        }
        // A write error surfaces when the next task is submitted, or in the check after closing.
        store.writer().submit(WriteTask::Append { shard, rows, done: Box::new(|_| ()) })
    });
    let restored = restored.await.map_err(backup_error)?;

    let losses = drop_torn(&options.data, store, name)?;
    check_writes()?;
    let repair = renumber(&LogStore::open(log, &log_options)?, random)?;
    take_over(open()?, name, Arc::clone(&options.clock)).await?;
    check_writes()?;
    Ok((restored, losses, repair))
}

/// Verifies every checksum in the restored log, and that each aggregate's versions are consecutive.
fn verify_log(log: &Path) -> Result<verify::VerifyReport> {
    let store = LogStore::open(log, &LogOptions::default())?;
    let report = verify::verify::<Schedule>(&store, 1)?;
    if report.is_sound() {
        return Ok(report);
    }
    let problems = report.problems;
    let first = report.first_problems.first().cloned().unwrap_or_default();
    Err(error!(DATA_CORRUPTED, "restored database failed verification: {problems} problems")
        .with_detail(first))
}

/// Rejects a directory that is not empty. Ignores `lost+found` and the remainder of an interrupted restore.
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
    error!(IO_ERROR, "could not {what}: {error}")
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
