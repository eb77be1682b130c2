//! `rotabase init` and `rebuild`: offline commands for a data directory that no server is using.

use std::path::Path;
use std::sync::Arc;

use rotabase_database::internal::backup::{ArchiveOptions, attach_archive, check_archive_readable};
use rotabase_database::internal::cluster::ClusterKey;
use rotabase_database::internal::database::{
    Database, DatabaseConfig, LOG_DIRECTORY, PROJECTIONS_DIRECTORY,
};
use rotabase_database::internal::{check_whole_archive, unopened_log};
use rotabase_engine::db::StoreError;
use rotabase_engine::index::DAMAGE_HINT;
use rotabase_engine::log::{LogOptions, LogStore};
use rotabase_engine::rebuild::{complete_index, delete_derived, recorded_commit_index};
use rotabase_queries::error::SqlError;
use rotabase_queries::projection::delete_projections;
use rotabase_raft::{NodeType, committed_end, recorded_node_type};

use super::error::CliError;
use super::{InitArguments, directory, password, print, runtime};
use crate::config::Config;

/// Creates a new, empty database with a cluster key, or completes one that still lacks its password.
pub(super) fn init(arguments: &InitArguments) -> Result<(), CliError> {
    let (data, shards) = (arguments.data.data.as_path(), arguments.shards);
    // Read the password first, so that a bad file leaves no database behind.
    let password = arguments.password_file.as_deref().map(password::read).transpose()?;
    if directory::is_database(data) && !password::is_pending(data) {
        return Err(CliError::Directory(format!(
            "\"{}\" already holds a database",
            data.display()
        )));
    }
    directory::prepare(data, None)?;
    ClusterKey::generate()
        .store_in(data)
        .map_err(CliError::of_path("write the cluster key to", data))?;
    if password.is_some() {
        password::mark_pending(data)?;
    }

    let shards = runtime::new()?.block_on(async {
        let config = DatabaseConfig { shards: Some(shards), ..DatabaseConfig::new(data) };
        let database = Database::open_for_server(config).await?;
        let shards = database.shards_count();
        let protected = match &password {
            Some(password) => password::set(&database, password).await,
            None => Ok(()),
        };
        database.close().await;
        protected.map(|()| shards)
    })?;
    password::clear_pending(data)?;

    let plural = if shards == 1 { "" } else { "s" };
    print(&format!("created a database with {shards} shard{plural} in \"{}\"", data.display()))
}

/// Rebuilds the index from the log, and deletes the snapshots and projections so that they are derived again.
pub(crate) fn rebuild(data: &Path) -> Result<(), CliError> {
    let data = existing(data)?;
    let log = data.join(LOG_DIRECTORY);

    // A member's index can know of more committed entries than its log has recorded.
    let known_ends: Vec<_> = match LogStore::open(&log, &LogOptions::default()) {
        Ok(store) => {
            // Without the archive, the deleted data could not be derived again.
            attach_readable_archive(&store, data)?;
            check_whole_archive(&store)?;
            store
                .shards()
                .map(|shard| recorded_commit_index(&store, shard).ok().flatten())
                .collect()
        }
        Err(StoreError::Corrupted(_)) => Vec::new(),
        Err(error) => return Err(unopened_log(&log, error).into()),
    };
    delete_derived(&log).map_err(|error| unopened_log(&log, error))?;
    let store = open_log(&log, data)?;
    store.raise_format()?;
    let report = complete_index(&store, &|store, shard| {
        let known = known_ends.get(usize::from(shard.0)).copied().flatten();
        Ok(committed_end(store, shard)?.max(known))
    })?;
    delete_projections(&data.join(PROJECTIONS_DIRECTORY)).map_err(SqlError::from)?;
    print(&format!(
        "rebuilt the index from {} log entries with {} events; projections will be rebuilt at the next start",
        report.rows, report.events
    ))?;
    print_damage(&store)
}

/// Prints the remedy if the log repeats or skips a version.
pub(super) fn print_damage(store: &LogStore) -> Result<(), CliError> {
    match store.shards().map(|shard| store.index().damaged(shard).len()).sum() {
        0_usize => Ok(()),
        damaged => print(&format!(
            "log: {damaged} aggregates have repeated or skipped versions\nhint: {DAMAGE_HINT}"
        )),
    }
}

/// Opens the log in `path`, with the archive of the data directory `data`.
pub(super) fn open_log(path: &Path, data: &Path) -> Result<Arc<LogStore>, CliError> {
    let store =
        LogStore::open(path, &LogOptions::default()).map_err(|error| unopened_log(path, error))?;
    attach_readable_archive(&store, data)?;
    Ok(store)
}

/// Attaches the configured archive, and fails if it is unavailable. A write node never archives.
fn attach_readable_archive(store: &LogStore, data: &Path) -> Result<(), CliError> {
    if recorded_node_type(store)? == NodeType::Full {
        attach_archive(store, archive_of(data)?.as_ref())?;
        check_archive_readable(store)?;
    }
    Ok(())
}

/// Returns the log archive options from the data directory's configuration.
pub(super) fn archive_of(data: &Path) -> Result<Option<ArchiveOptions>, CliError> {
    Ok(Config::load(data, None, crate::environment::settings()?, &[])?.archive_of(data)?)
}

pub(super) fn existing(data: &Path) -> Result<&Path, CliError> {
    if directory::is_database(data) {
        return Ok(data);
    }

    let log = data.join(LOG_DIRECTORY);
    if log.exists() {
        let missing = format!("file \"{}\" is missing", log.join("CURRENT").display());
        return Err(unopened_log(&log, StoreError::Corrupted(missing)).into());
    }
    Err(CliError::Directory(format!("there is no database in \"{}\"", data.display())))
}
