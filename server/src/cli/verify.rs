//! `rotabase verify`. It checks a working copy of the data directory, because opening a database changes its files.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rotabase_database::internal::backup::{ArchiveOptions, name_transaction, torn_for_good};
use rotabase_database::internal::cluster::{CLUSTER_DIRECTORY, is_member};
use rotabase_database::internal::database::{
    Database, DatabaseConfig, LOG_DIRECTORY, PROJECTIONS_DIRECTORY,
};
use rotabase_database::internal::replica::ReplicaOptions;
use rotabase_engine::db::{Db, DbOptions, StoreError};
use rotabase_engine::domain::Domain;
use rotabase_engine::index::check_older_index;
use rotabase_engine::log::{LogOptions, LogStore};
use rotabase_engine::rebuild::complete_index;
use rotabase_engine::schedule::Schedule;
use rotabase_engine::verify;
use rotabase_queries::error::SqlError;
use rotabase_queries::projection::{self, compare_with_log};
use rotabase_queries::types::wording::counted;
use rotabase_raft::cluster::control::Control;
use rotabase_raft::{NodeType, committed_end, recorded_node_type};

use super::error::CliError;
use super::maintain::{archive_of, existing, open_log, print_damage};
use super::scratch::Scratch;
use super::{logging, print, runtime};

/// The maximum number of problems that `verify` prints per log. Further problems are only counted.
const PROBLEMS_PRINTED_MAX: usize = 20;

/// Verifies a data directory without changing it.
pub(super) fn run(data: &Path) -> Result<(), CliError> {
    // Opening the copy logs a warning for each store that the next start would rebuild.
    logging::start_for_warnings()?;
    let scratch = Scratch::of(existing(data)?, "verify")?;
    verify_copy(&scratch).map_err(|error| {
        let hint = match &error {
            CliError::Store(error) if error.is_disk_full() => {
                "\nhint: Set TMPDIR to a directory with more free space."
            }
            _ => "",
        };
        CliError::Directory(scratch.with_original_paths(&format!("{error}{hint}")))
    })
}

/// Verifies the log with its index and snapshots, then a member's system shard, and then the internal consistency of
/// the projections.
fn verify_copy(scratch: &Scratch) -> Result<(), CliError> {
    let data = &*scratch.path;
    let store = open_log(&data.join(LOG_DIRECTORY), scratch.original)?;
    let replica = rotabase_raft::is_read_replica(&store)?.then(ReplicaOptions::alone);
    let has_projections = recorded_node_type(&store)? == NodeType::Full;
    let mut problems = verify_log::<Schedule>(scratch, "log", &store)?;
    if problems == 0 && has_projections {
        problems += verify_transactions(&store, replica.is_none() && !is_member(data))?;
        problems += verify_projection_files(scratch, &store)?;
    }
    let has_uncommitted = store.shards().any(|shard| {
        store.index().applied(shard).map(|applied| applied.index) < store.marks(shard).last
    });
    drop(store);
    if is_member(data) {
        let store = LogStore::open(&data.join(CLUSTER_DIRECTORY), &LogOptions::default())?;
        problems += verify_log::<Control>(scratch, "cluster", &store)?;
    }
    if problems > 0 {
        return Err(CliError::Unsound(problems));
    }
    if !has_projections {
        return print("projections: none on a write node");
    }
    let rows = runtime::new()?.block_on(verify_projections(scratch, replica, has_uncommitted))?;
    for finding in &rows.findings {
        scratch.print(finding)?;
    }
    print(&format!("projections: {} rows, {} problems", rows.rows, rows.findings_count))?;
    if rows.is_clean() { Ok(()) } else { Err(CliError::Unsound(rows.findings_count)) }
}

/// Verifies a log with its index and snapshots. Prints a report and returns the number of problems.
fn verify_log<D: Domain>(
    scratch: &Scratch,
    name: &str,
    store: &Arc<LogStore>,
) -> Result<u64, CliError> {
    if let Some(torn) = store.torn_tail() {
        print(&torn.to_string())?;
    }
    // Continue after an error: verification below names the entries that cannot be indexed.
    if let Err(error) = complete_index(store, &committed_end) {
        scratch.print(&format!("{name}: could not bring the index up to date: {error}"))?;
    }
    if let Err(error) = check_older_index(store) {
        scratch.print(&format!("{name}: could not check for repeated versions: {error}"))?;
    }

    let report = verify::verify::<D>(store, PROBLEMS_PRINTED_MAX)?;
    for problem in &report.first_problems {
        scratch.print(problem)?;
    }
    let outdated = verify::count_outdated_snapshots::<D>(store)?;
    if outdated > 0 {
        let snapshots = counted(outdated, "snapshot", "snapshots");
        print(&format!(
            "{name}: ignored {snapshots} in another release's format; the server reads the events instead"
        ))?;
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

/// Prints the corruption for which opening the database would replace the projections, and returns the number of problems.
fn verify_projection_files(scratch: &Scratch, log: &LogStore) -> Result<u64, CliError> {
    let root = scratch.path.join(PROJECTIONS_DIRECTORY);
    let cause = match compare_with_log(&root, log, &DbOptions::default()) {
        Err(StoreError::Corrupted(cause)) => Some(cause),
        _ => {
            let stores = root.read_dir().into_iter().flatten().flatten();
            let mut recorded = stores.flat_map(|store| Db::corrupt_files(&store.path()));
            recorded.next().map(|file| format!("the file {} has a corrupt block", file.name))
        }
    };

    let Some(cause) = cause else { return Ok(0) };
    scratch.print(&format!("projections: {cause}, in {}", root.display()))?;
    Ok(1)
}

/// Opens the database so that the projections catch up with the log, and then checks their consistency.
async fn verify_projections(
    scratch: &Scratch<'_>,
    replica: Option<ReplicaOptions>,
    has_uncommitted: bool,
) -> Result<projection::Report, CliError> {
    let data = &*scratch.path;
    let archive =
        archive_of(scratch.original)?.map(|it| ArchiveOptions { keep: Duration::MAX, ..it });
    let config =
        DatabaseConfig { replica, archive, disk_reserve: Some(0), ..DatabaseConfig::new(data) };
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
