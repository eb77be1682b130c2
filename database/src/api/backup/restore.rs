//! Restores a backup as a single-node database with a new cluster ID.
//!
//! The log is written to a subdirectory, verified and then moved into place. An interrupted restore therefore leaves no
//! database that could be opened.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rotabase_backup::{Backup, RecoveryTarget, RestoreSummary, RestoreTarget};
use rotabase_engine::db::sync_directory;
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::log::{LogOptions, LogStore, write_meta};
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::Schedule;
use rotabase_engine::verify;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_raft::torn::AffectedTransaction;

use super::archive::RESTORED_FROM;
use super::conversion::{drop_torn, take_over};
use super::error::{REPAIR_HINT, backup_error};
use super::log_check::LogState;
use super::new_log::{NewLog, append};
use super::repeated_versions::{Repair, add_corrected, enforce_rules, renumber};
use super::reshard::{ReshardProgress, check_shard_count, reshard};
use crate::node::env::{SystemClock, SystemRandom};
use crate::node::files::failed;
use crate::node::roles::{self, CATALOG_FILE, ObjectStore, Objects};
use crate::node::sqlstate::utc;
use crate::node::{DatabaseConfig, LOG_DIRECTORY, make_directory};

/// The subdirectory that holds the log until the restore is complete.
pub const UNFINISHED_DIRECTORY: &str = "restoring";

/// The options of a restore.
#[derive(Clone, Debug)]
pub struct RestoreOptions {
    /// The recovery target and the upper bound for timestamps.
    pub wanted: RestoreTarget,
    /// The new data directory, which must be empty or absent.
    pub data: PathBuf,
    /// The wall clock.
    #[doc(hidden)]
    pub clock: Arc<dyn Clock>,
    /// The source of randomness for the new cluster ID.
    #[doc(hidden)]
    pub random: Arc<dyn Random>,
}

impl RestoreOptions {
    /// Returns the options that restore the whole backup into the data directory `data`.
    pub fn new(data: impl Into<PathBuf>) -> Self {
        Self {
            wanted: RestoreTarget::default(),
            data: data.into(),
            clock: Arc::new(SystemClock),
            random: Arc::new(SystemRandom::default()),
        }
    }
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
    restore_with_shards(copy, options, copy.shards(), |_| ()).await
}

/// Like [`restore`], but the new database has `shards` shards, from 1 to 1024. It keeps the whole history, and rejects
/// all positions of the old database.
///
/// With the backup's own shard count, this is an ordinary restore, which does not call `progress`.
pub async fn restore_with_shards(
    copy: &Backup,
    options: &RestoreOptions,
    shards: u16,
    progress: impl Fn(ReshardProgress) + Sync,
) -> Result<RestoredDatabase> {
    check_shard_count(shards)?;
    if copy.at().is_none() {
        return Err(error!(
            DATA_CORRUPTED,
            "the backup of database {} is unfinished",
            copy.database()
        )
        .with_detail("Its first run was interrupted, or is still in progress.")
        .with_hint(REPAIR_HINT));
    }

    let data = &options.data;
    refuse_used(data)?;
    make_directory(data)?;
    let _lock = lock_unused(data)?;
    let unfinished = data.join(UNFINISHED_DIRECTORY);
    if unfinished.exists() {
        remove_unfinished(data).map_err(failed("remove an unfinished restore"))?;
    }
    std::fs::create_dir_all(&unfinished).map_err(failed("create the directory"))?;
    let log = unfinished.join(LOG_DIRECTORY);

    let changes_shards = shards != copy.shards();
    if changes_shards {
        progress(ReshardProgress::Restoring);
    }
    let (mut restored, mut losses, mut repair) = write_log(copy, options, &log).await?;
    let mut objects = choose_catalog(&mut restored)?;
    let has_origin = objects.as_ref().is_some_and(|it| !it.origins.is_empty());
    if has_origin && options.wanted.until != RecoveryTarget::End {
        add_corrected(copy, &mut repair).await?;
    }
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

    let mut expected_events = None;
    if changes_shards {
        expected_events = Some(reshard(copy, options, &log, shards, &progress).await?);

        // The first start searches the log for the transactions of pending changes, whose positions are now invalid.
        for pending in objects.iter_mut().flat_map(|it| &mut it.pending) {
            pending.after = Positions::default().to_string();
        }
    }

    let store = LogStore::open(&log, &LogOptions::default())?;
    let report = verify_log(&store, expected_events)?;
    restored.events = report.events;

    write_meta(&store, RESTORED_FROM, copy.database().as_bytes())?;
    if let Some(objects) = objects {
        let catalog = ObjectStore::open(&unfinished)?.recorded_in(&store);
        catalog.install(Arc::new(objects));
        catalog.save()?;
        std::fs::rename(unfinished.join(CATALOG_FILE), data.join(CATALOG_FILE))
            .and_then(|()| sync_directory(data))
            .map_err(failed("write roles and views"))?;
    }
    store.flush()?;
    drop(store);

    std::fs::rename(&log, data.join(LOG_DIRECTORY)).map_err(failed("move the log into place"))?;
    std::fs::remove_dir_all(&unfinished)
        .map_err(failed("remove the restore's working directory"))?;
    sync_directory(data).map_err(failed("sync the directory"))?;
    Ok(RestoredDatabase { restored, report, losses, repairs: repair.report })
}

/// Selects the roles and views of the restored database. Logs a warning if they may not be those of the target.
fn choose_catalog(restored: &mut RestoreSummary) -> Result<Option<Objects>> {
    let Some(selected) = restored.catalog.take() else {
        tracing::warn!(
            "the backup has no roles or views, so the database has only the default superuser, \
             without a password; set one before clients can reach the database"
        );
        return Ok(None);
    };

    if !selected.is_exact {
        tracing::warn!(
            "the roles, passwords and views are based on those of {}, and may have been different at the \
             recovery target; check them before clients can reach the database",
            utc(selected.at)
        );
    }

    let mut objects: Objects = roles::parse(selected.text.as_bytes())?;
    if let Some(successor) = selected.successor {
        for role in objects.restrict_to(&roles::parse(successor.as_bytes())?) {
            let change = if role == roles::PUBLIC_ROLE {
                "PUBLIC lost privileges".to_owned()
            } else {
                format!("role \"{role}\" was dropped, lost privileges or changed its login")
            };
            tracing::warn!(
                "{change} between the backup runs around the recovery target, so the restore \
                 includes that change"
            );
        }
    }
    Ok(Some(objects))
}

/// Removes the remainder of an interrupted restore. The subdirectory goes last, because it marks the catalog as such.
fn remove_unfinished(data: &Path) -> std::io::Result<()> {
    if data.join(CATALOG_FILE).exists() {
        std::fs::remove_file(data.join(CATALOG_FILE))?;
    }
    std::fs::remove_dir_all(data.join(UNFINISHED_DIRECTORY))
}

async fn write_log(
    copy: &Backup,
    options: &RestoreOptions,
    log: &Path,
) -> Result<(RestoreSummary, Vec<AffectedTransaction>, Repair)> {
    let new_log = NewLog::new(log, copy, copy.shards())?;
    let store = new_log.open()?;
    let name = options.random.uuid_v7(options.clock.now_microseconds());
    let (_, random) = name.as_u64_pair();
    let restored =
        copy.restore_as_fork(&options.wanted, random, |shard, rows| append(&store, shard, rows));
    let restored = restored.await.map_err(backup_error)?;

    let losses = drop_torn(&options.data, store, LogState::Intact, name)?;
    new_log.check_writes()?;
    let repair = renumber(&LogStore::open(log, &new_log.options)?, random)?;
    take_over(new_log.open()?, name, Arc::clone(&options.clock)).await?;
    new_log.check_writes()?;
    Ok((restored, losses, repair))
}

/// Verifies every checksum in the restored log, its number of events, and that each aggregate's versions are consecutive.
fn verify_log(store: &Arc<LogStore>, expected_events: Option<u64>) -> Result<verify::VerifyReport> {
    let report = verify::verify::<Schedule>(store, 1)?;
    if report.is_sound() {
        return match expected_events {
            Some(expected) if expected != report.events => {
                Err(error!(INTERNAL_ERROR, "restored database failed verification")
                    .with_detail(format!("It has {} events instead of {expected}.", report.events))
                    .with_hint("Restore without --shards."))
            }
            _ => Ok(report),
        };
    }

    let problems = report.problems;
    let first = report.first_problems.first().cloned().unwrap_or_default();
    Err(error!(DATA_CORRUPTED, "restored database failed verification: {problems} problems")
        .with_detail(first)
        .with_hint("Restore an earlier point with --until."))
}

/// Fails if a directory holds an unfinished restore instead of a database.
pub(crate) fn check_not_restoring(data: &Path) -> Result<()> {
    if !data.join(UNFINISHED_DIRECTORY).exists() || data.join(LOG_DIRECTORY).exists() {
        return Ok(());
    }
    let message = format!("a restore into \"{}\" has not finished", data.display());
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .with_detail("It was interrupted, or is still in progress.")
        .with_hint("Run the restore again."))
}

/// Keeps other restores out of a directory until the result is dropped. They would remove this one as unfinished.
fn lock_unused(data: &Path) -> Result<File> {
    let directory = File::open(data).map_err(failed("open the directory"))?;
    // Some network file systems cannot lock a directory, which must not prevent a restore.
    if let Err(TryLockError::WouldBlock) = directory.try_lock() {
        return Err(error!(
            OBJECT_IN_USE,
            "another restore into \"{}\" is running",
            data.display()
        )
        .with_detail("Another process has locked the directory.")
        .with_hint("Wait for that restore to finish, or stop it first."));
    }

    // Another restore may have finished just before the lock.
    refuse_used(data)?;
    Ok(directory)
}

/// Rejects a directory that is not empty. Ignores `lost+found` and the remainder of an interrupted restore.
fn refuse_used(data: &Path) -> Result<()> {
    let entries = match std::fs::read_dir(data) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(failed("read the directory"))?,
    };
    for entry in entries {
        let name = entry.map_err(failed("read the directory"))?.file_name();
        let is_remainder =
            name == CATALOG_FILE && data.join(UNFINISHED_DIRECTORY).join(LOG_DIRECTORY).exists();
        if !is_remainder && ![UNFINISHED_DIRECTORY, "lost+found"].iter().any(|ours| name == *ours) {
            let message = format!("directory \"{}\" is not empty", data.display());
            return Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
                .with_hint("Restore into a new directory, and start the server with --data."));
        }
    }
    Ok(())
}
