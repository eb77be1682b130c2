//! The layout of a data directory, and functions that create it and open its log.

use std::fmt::Display;
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::Arc;

use rotabase_engine::db::{Db, DbOptions, Disk, DiskReserve, Offload, OpenDirectory, StoreError};
use rotabase_engine::log::{Identity, LogOptions, LogStore, TAIL_BYTES_DEFAULT};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::writer::OnFatal;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::projection::{LogComparison, compare_with_log, delete_projections};
use rotabase_raft::{DirectoryStore, is_read_replica};

use super::archive_options::ArchiveOptions;
use super::config::DatabaseConfig;
use super::storage_failure::FailurePolicy;
use crate::node::env::FileSystem;

/// The subdirectory of a data directory that stores the log.
pub const LOG_DIRECTORY: &str = "log";

/// The permissions of a data directory: accessible only to its owner.
pub const DIRECTORY_MODE: u32 = 0o700;

/// The subdirectory of a data directory that stores the projections.
pub const PROJECTIONS_DIRECTORY: &str = "projections";

/// The file that exists while a read replica is converted into a single-node database.
pub(crate) const PROMOTION_MARKER: &str = "PROMOTING";

/// The file that exists while a cluster member is converted into a single-node database.
pub(crate) const RECOVERY_MARKER: &str = "RECOVERING";

/// Creates a data directory if it does not exist. Only its owner gets access, because it contains password verifiers.
pub fn make_directory(path: &Path) -> Result<()> {
    let made = || {
        if path.is_dir() {
            return Ok(());
        }
        if let Some(parent) = path.parent() {
            std::fs::create_dir_all(parent)?;
        }
        DirBuilder::new().recursive(true).mode(DIRECTORY_MODE).create(path)
    };
    made().map_err(failed(format!("create directory \"{}\"", path.display())))
}

/// Fails if a single node has projections but no log. A new log would start behind the old rows, and its changes would
/// never appear in them. A member or replica can receive its log again.
pub(crate) fn check_log_exists(config: &DatabaseConfig) -> Result<()> {
    let log = config.path.join(LOG_DIRECTORY);
    let stores = std::fs::read_dir(config.path.join(PROJECTIONS_DIRECTORY)).into_iter().flatten();
    let has_projections = stores.flatten().any(|store| Db::exists(&store.path()));
    let is_single = config.replica.is_none() && !crate::node::cluster::is_member(&config.path);
    if is_single && has_projections && !Db::exists(&log) {
        return Err(error!(DATA_CORRUPTED, "the event log in \"{}\" is missing", log.display())
            .with_detail(
                "The data directory has the projections of a database, which derive from that log.",
            )
            .with_hint("Move the log back, or restore a backup into a new directory."));
    }
    Ok(())
}

/// Fails if a promotion or recovery of the directory has begun, but has not finished.
pub(crate) fn check_not_converting(data: &Path) -> Result<()> {
    for (marker, command) in [(PROMOTION_MARKER, "promote"), (RECOVERY_MARKER, "recover")] {
        if data.join(marker).exists() {
            let data = data.display();
            return Err(error!(
                OBJECT_NOT_IN_PREREQUISITE_STATE,
                "`rotabase {command}` was interrupted in \"{data}\""
            )
            .with_detail("Only some shards may have been converted.")
            .with_hint(format!("Run `rotabase {command} --data {data} --yes` again.")));
        }
    }
    Ok(())
}

/// Deletes the closed projections if they are unreadable, or do not derive from `log`. With `is_only_copy`, the latter
/// is an error: no node can supply the lost entries, and the projections are their only trace.
///
/// Returns the newest entries of the log that the projections are known to have applied.
pub(crate) fn check_projections(
    data: &Path,
    log: &LogStore,
    options: &DbOptions,
    is_only_copy: bool,
) -> Result<Vec<(ShardId, LogIndex)>> {
    let root = data.join(PROJECTIONS_DIRECTORY);
    match compare_with_log(&root, log, options) {
        Ok(LogComparison::Derived(applied)) => return Ok(applied),
        Ok(LogComparison::Missing(shard, index)) if is_only_copy => {
            let (root, log) = (root.display(), data.join(LOG_DIRECTORY));
            return Err(error!(
                DATA_CORRUPTED,
                "the projections in \"{root}\" do not belong to \
                 the log in \"{}\"",
                log.display()
            )
            .with_detail(format!(
                "They have applied an entry {} of shard {shard} that the log lacks. \
                 The log may have lost writes, or the directory was copied while open.",
                index.0
            ))
            .with_hint(
                "Restore a backup. To continue with the writes that the log has, \
                 run `rotabase rebuild`.",
            ));
        }
        Ok(LogComparison::Missing(shard, index)) => {
            tracing::warn!(
                shard = shard.0,
                entry = index.0,
                "the projections have an entry that the log lacks; rebuilding them"
            );
        }
        Err(StoreError::Corrupted(what)) => {
            tracing::warn!(
                what,
                "could not open the corrupt projections; rebuilding them from the log"
            );
        }
        Err(error @ StoreError::Io(_)) if !error.is_disk_full() => {
            let hint =
                "If a file of the projections is missing or corrupt, run `rotabase rebuild`.";
            return Err(SqlError::from(error).with_hint(hint));
        }
        Err(error) => return Err(error.into()),
    }

    delete_projections(&root)?;
    Ok(Vec::new())
}

/// Opens a descriptor of an existing data directory.
pub(crate) fn open_directory(path: &Path) -> Result<Arc<OpenDirectory>> {
    let directory = OpenDirectory::open(path).map(Arc::new);
    directory.map_err(failed(format!("open directory \"{}\"", path.display())))
}

/// Creates the free-space reserve for the data directory, which must already exist.
pub(crate) fn reserve(config: &DatabaseConfig) -> Result<Arc<DiskReserve>> {
    let own = || -> Arc<dyn Disk> { Arc::new(FileSystem::of(&config.path)) };
    let disk = config.disk.clone().unwrap_or_else(own);
    DiskReserve::new(disk, config.disk_reserve).map_err(|error| {
        let directory = config.path.display();
        SqlError::from_file_error(
            &format!("could not determine the free disk space of \"{directory}\""),
            &error,
        )
    })
}

/// Returns the RocksDB options for the log or the projections. Each gets half of `storage_cache_bytes`.
pub(crate) fn db_options(
    config: &DatabaseConfig,
    reserve: &Arc<DiskReserve>,
    failures: &FailurePolicy,
) -> DbOptions {
    DbOptions {
        logs_warnings: failures.may_abort(),
        reserve: Some(Arc::clone(reserve)),
        cache_bytes: config.storage_cache_bytes / 4,
        write_buffer_bytes: config.storage_cache_bytes / 4,
        scale: config.memory_scale(),
        open_files_max: config.open_files_max,
        offload: Offload::new(|work| rotabase_raft::offload::run(work)),
        ..DbOptions::default()
    }
}

/// Opens the log, or creates it with the identity `create`.
pub(crate) fn open_log(
    config: &DatabaseConfig,
    reserve: &Arc<DiskReserve>,
    failures: &FailurePolicy,
    create: Option<Identity>,
) -> Result<Arc<DirectoryStore>> {
    let path = config.path.join(LOG_DIRECTORY);
    let db = db_options(config, reserve, failures);
    let tail_bytes_max = db.scale.of(TAIL_BYTES_DEFAULT);
    let options = LogOptions { create, tail_bytes_max, db, ..LogOptions::default() };
    let store = DirectoryStore::open(&path, &options, on_log_failure(&config.path, failures));
    let store = store.map_err(|error| unopened_log(&path, error))?;
    if options.create.is_none() {
        crate::node::write_node::startup::check_recorded(config, &store)?;
        check_settings_fit(config, store.log_store())?;
    }
    Ok(store.with_aggregate_bytes(config.aggregate_cache_bytes))
}

/// Fails if a stored log cannot run with these settings. A member must find that out before it starts its system shard,
/// whose first write is irreversible.
fn check_settings_fit(config: &DatabaseConfig, log: &LogStore) -> Result<()> {
    if config.peer.is_some() && is_read_replica(log)? {
        return Err(error!(
            OBJECT_NOT_IN_PREREQUISITE_STATE,
            "data directory \"{}\" belongs to a read replica",
            config.path.display()
        )
        .with_hint("Start it with --replica-of and without --peer, or run `rotabase promote`."));
    }
    check_archive_is_set(log, config.archive.as_ref())
}

/// Fails if the log has archived entries and no archive is configured.
pub(crate) fn check_archive_is_set(log: &LogStore, archive: Option<&ArchiveOptions>) -> Result<()> {
    if archive.is_none() && log.has_archived() {
        return Err(error!(
            OBJECT_NOT_IN_PREREQUISITE_STATE,
            "the oldest part of the log is in an archive"
        )
        .with_hint("Set log_archive to the location of the archive."));
    }
    Ok(())
}

/// Describes the failure to open the log in `path`, with a remedy if its files may be the cause.
pub fn unopened_log(path: &Path, error: StoreError) -> SqlError {
    if !matches!(error, StoreError::Corrupted(_) | StoreError::Io(_)) || error.is_disk_full() {
        return error.into();
    }
    SqlError::from(error).with_hint(format!(
        "If a file in \"{}\" is missing or corrupt, restore a backup into a new directory. In a \
         cluster, replace the node if the other nodes have a quorum without it.",
        path.display()
    ))
}

/// Handles a failed write to the log. If a compaction has found a corrupt table file, RocksDB rejects writes without
/// starting them, so the disk's state is known. A server then closes normally and repairs the file when it reopens.
fn on_log_failure(data: &Path, failures: &FailurePolicy) -> OnFatal {
    let (data, fail) = (data.to_owned(), failures.on_fatal());
    let may_abort = failures.may_abort();
    Box::new(move |error: &StoreError| {
        let files = Db::corrupt_files(&data.join(LOG_DIRECTORY));
        let is_repairable = matches!(error, StoreError::Corrupted(message)
            if files.iter().any(|file| message.contains(&file.name)));
        let is_marked = is_repairable
            && crate::node::cluster::mark_for_repair(&data, &error.to_string()).is_ok();
        if !(is_marked && may_abort) {
            fail(error);
        }
    })
}

/// Returns the conversion of an I/O error to the message "could not `what`".
pub(crate) fn failed(what: impl Display) -> impl FnOnce(io::Error) -> SqlError {
    move |error| error!(IO_ERROR, "could not {what}: {error}")
}
