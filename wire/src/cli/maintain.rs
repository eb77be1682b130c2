//! `rotabase init`, `rebuild` and `verify`: offline commands for a data directory that no server is using.

use std::path::Path;
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::index::{DAMAGE_HINT, check_older_index};
use rotabase_engine::log::{LogOptions, LogStore};
use rotabase_engine::rebuild::{complete_index, delete_derived, recorded_commit_index};
use rotabase_engine::schedule::Schedule;
use rotabase_engine::verify;
use rotabase_queries::error::SqlError;
use rotabase_queries::projection::{self, delete_projections};
use rotabase_raft::cluster::control::Control;
use rotabase_raft::{NodeType, committed_end, recorded_node_type};

use super::error::CliError;
use super::{directory, print, runtime};
use crate::backup::{
    ArchiveOptions, attach_archive, check_archive_readable, name_transaction, torn_for_good,
};
use crate::cluster::{CLUSTER_DIRECTORY, is_member};
use crate::config::Config;
use crate::database::{Database, DatabaseConfig, LOG_DIRECTORY, PROJECTIONS_DIRECTORY};
use crate::replica::ReplicaOptions;

/// The maximum number of problems that `verify` prints per log. Further problems are only counted.
const PROBLEMS_PRINTED_MAX: usize = 20;

/// Creates a new, empty database.
pub(crate) fn init(data: &Path, shards: u16) -> Result<(), CliError> {
    if directory::is_database(data) {
        return Err(CliError::Directory(format!(
            "\"{}\" already holds a database",
            data.display()
        )));
    }
    directory::prepare(data, None)?;
    runtime::new()?.block_on(async {
        let config = DatabaseConfig { shards: Some(shards), ..DatabaseConfig::new(data) };
        Database::open_for_server(config).await?.close().await;
        Ok::<_, CliError>(())
    })?;
    let plural = if shards == 1 { "" } else { "s" };
    print(&format!("created a database with {shards} shard{plural} in \"{}\"", data.display()))
}

/// Rebuilds the index from the log, and deletes the snapshots and projections so that they are derived again.
pub(crate) fn rebuild(data: &Path) -> Result<(), CliError> {
    let data = existing(data)?;
    // A member's index can know of more committed entries than its log has recorded.
    let known_ends: Vec<_> = match LogStore::open(&data.join(LOG_DIRECTORY), &LogOptions::default())
    {
        Ok(store) => {
            // Without the archive, the deleted data could not be derived again.
            attach_readable_archive(&store, data)?;
            store
                .shards()
                .map(|shard| recorded_commit_index(&store, shard).ok().flatten())
                .collect()
        }
        Err(StoreError::Corrupted(_)) => Vec::new(),
        Err(error) => return Err(error.into()),
    };
    delete_derived(&data.join(LOG_DIRECTORY))?;
    let store = open_log(data)?;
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

/// Verifies the log with its index and snapshots, then a member's system shard, and then the internal consistency of
/// the projections.
pub(crate) fn verify(data: &Path) -> Result<(), CliError> {
    let data = existing(data)?;
    let store = open_log(data)?;
    let replica = rotabase_raft::is_read_replica(&store)?.then(ReplicaOptions::alone);
    let has_projections = recorded_node_type(&store)? == NodeType::Full;
    let mut problems = verify_log::<Schedule>("log", &store)?;
    if problems == 0 && has_projections {
        problems += verify_transactions(&store, replica.is_none() && !is_member(data))?;
    }
    let has_uncommitted = store.shards().any(|shard| {
        store.index().applied(shard).map(|applied| applied.index) < store.marks(shard).last
    });
    drop(store);
    if is_member(data) {
        let store = LogStore::open(&data.join(CLUSTER_DIRECTORY), &LogOptions::default())?;
        problems += verify_log::<Control>("cluster", &store)?;
    }
    if problems > 0 {
        return Err(CliError::Unsound(problems));
    }
    if !has_projections {
        return print("projections: none on a write node");
    }
    let rows = runtime::new()?.block_on(verify_projections(data, replica, has_uncommitted))?;
    for finding in &rows.findings {
        print(finding)?;
    }
    print(&format!("projections: {} rows, {} problems", rows.rows, rows.findings_count))?;
    if rows.is_clean() { Ok(()) } else { Err(CliError::Unsound(rows.findings_count)) }
}

/// Verifies a log with its index and snapshots. Prints a report and returns the number of problems.
fn verify_log<D: Domain>(name: &str, store: &Arc<LogStore>) -> Result<u64, CliError> {
    if let Some(torn) = store.torn_tail() {
        print(&torn.to_string())?;
    }
    // Continue after an error: verification below names the entries that cannot be indexed.
    if let Err(error) = complete_index(store, &committed_end) {
        print(&format!("{name}: could not bring the index up to date: {error}"))?;
    }
    if let Err(error) = check_older_index(store) {
        print(&format!("{name}: could not check for repeated versions: {error}"))?;
    }

    let report = verify::verify::<D>(store, PROBLEMS_PRINTED_MAX)?;
    for problem in &report.first_problems {
        print(problem)?;
    }
    print(&format!(
        "{name}: {} rows, {} entries, {} events, {} aggregates, {} snapshots, {} problems",
        report.rows,
        report.entries,
        report.events,
        report.aggregates,
        report.snapshots,
        report.problems
    ))?;
    print_damage(store)?;
    Ok(report.problems)
}

/// Prints the remedy if the log repeats or skips a version.
fn print_damage(store: &LogStore) -> Result<(), CliError> {
    match store.shards().map(|shard| store.index().damaged(shard).len()).sum() {
        0_usize => Ok(()),
        damaged => print(&format!(
            "log: {damaged} aggregates have repeated or skipped versions\nhint: {DAMAGE_HINT}"
        )),
    }
}

/// Prints the torn transactions that no other node can complete, and returns their number.
fn verify_transactions(store: &LogStore, is_single_node: bool) -> Result<u64, CliError> {
    let torn = torn_for_good(store, is_single_node)?;
    for transaction in torn.iter().take(PROBLEMS_PRINTED_MAX) {
        print(&format!(
            "log: {} is torn: some of its log entries are missing",
            name_transaction(transaction)
        ))?;
    }
    Ok(u64::try_from(torn.len()).unwrap_or(u64::MAX))
}

/// Opens the database so that the projections catch up with the log, and then checks their consistency.
async fn verify_projections(
    data: &Path,
    replica: Option<ReplicaOptions>,
    has_uncommitted: bool,
) -> Result<projection::Report, CliError> {
    let archive = archive_of(data)?;
    let config = DatabaseConfig { replica, archive, ..DatabaseConfig::new(data) };
    let database = Database::open_for_inspection(config).await?;
    let snapshot = database.projections().snapshot();
    // A crash can leave a member's projections ahead of the entries that it knows to be committed. The histories then
    // refer to events that stay unreadable until the member rejoins its cluster.
    let may_be_ahead = is_member(data)
        && (has_uncommitted || !database.node().applied().covers(snapshot.positions()));
    let checked = tokio::task::spawn_blocking(move || {
        let (mut report, has_histories) = match projection::verify(&snapshot) {
            Err(StoreError::Corrupted(_)) if may_be_ahead => {
                (projection::verify_rows(&snapshot)?, false)
            }
            report => (report?, true),
        };
        report.add_duplicate_leg_ids(&snapshot).map(|()| (report, has_histories))
    });
    let checked = checked.await;
    database.close().await;
    let checked = checked.map_err(|error| CliError::Stopped(error.to_string()))?;
    let (report, has_histories) = checked.map_err(SqlError::from)?;
    if !has_histories {
        print(
            "projections: histories not checked, because they include entries whose commit this member has yet to confirm",
        )?;
    }
    Ok(report)
}

fn open_log(data: &Path) -> Result<Arc<LogStore>, CliError> {
    let store = LogStore::open(&data.join(LOG_DIRECTORY), &LogOptions::default())?;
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
    Err(CliError::Directory(format!("there is no database in \"{}\"", data.display())))
}
