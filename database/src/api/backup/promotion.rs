//! Converts a surviving data directory into a single-node database. The directory belongs to a read replica, or to a
//! cluster member after permanent quorum loss.

use std::path::Path;
use std::sync::Arc;

use rotabase_engine::db::{DbOptions, StoreError, TornTail, sync_directory};
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::log::{LogOptions, LogStore};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::{LogComparison, compare_with_log};
use rotabase_raft::cluster::BOOTSTRAP_NODE;
use rotabase_raft::torn::{self, AffectedTransaction, TornRepair};
use rotabase_raft::{DirectoryStore, NodeType, names_other_nodes};

use super::archive::{attach, check_readable};
use super::conversion::{describe_effect, drop_torn, plan_repair, take_over};
use super::log_check::{LogState, open_log};
use super::repeated_versions::damage_warning_of;
use crate::node::archive_options::ArchiveOptions;
use crate::node::cluster::{CLUSTER_DIRECTORY, is_member, logged_catalog, newest_catalog};
use crate::node::completeness::CompletenessRecord;
use crate::node::creation::CREATION_MARKER;
use crate::node::files::{
    PROJECTIONS_DIRECTORY, PROMOTION_MARKER, RECOVERY_MARKER, check_projections, failed,
};
use crate::node::replica::seeding;
use crate::node::roles::CATALOG_FILE;
use crate::node::{FailurePolicy, LOG_DIRECTORY};

/// The kind of node that a data directory belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SurvivorKind {
    /// A single-node database, which needs no conversion.
    SingleNode,
    /// A read replica.
    Replica,
    /// A member of a cluster.
    Member,
}

/// A summary of a surviving data directory.
#[derive(Clone, Debug)]
pub struct Survivor {
    /// The kind of node that it belongs to.
    pub kind: SurvivorKind,
    /// The cluster ID.
    pub database: String,
    /// The time up to which its log is known to be complete, if recorded.
    pub complete: Option<CompletenessRecord>,
    /// The time of the newest event, in microseconds since 2000-01-01 UTC.
    pub newest: Option<i64>,
    /// Whether its oldest log entries are in an archive.
    pub has_archived: bool,
}

/// Returns the kind of a stopped node's directory. Fails for a write node.
///
/// The first open after a crash truncates an unreadable end of the write-ahead log, so this also returns that loss.
pub fn survivor_kind(data: &Path) -> Result<(SurvivorKind, Option<TornTail>)> {
    let store = open_log(data)?;
    reject_write_node(&store, data)?;
    Ok((kind_of(&store, data)?, store.torn_tail().cloned()))
}

/// Inspects the data directory of a stopped node.
pub fn inspect_directory(data: &Path) -> Result<Survivor> {
    let store = open_log(data)?;
    let kind = kind_of(&store, data)?;
    let newest = match store.newest_event_time() {
        Err(StoreError::Corrupted(_)) => {
            store.shards().filter_map(|it| store.index().applied(it)).map(|it| it.timestamp).max()
        }
        newest => newest?,
    };
    let newest = newest.map(rotabase_engine::env::Timestamp::microseconds);
    let complete = CompletenessRecord::read(data).filter(|_| !seeding::is_incomplete(data));
    let database = store.identity().cluster.to_string();
    Ok(Survivor { kind, database, complete, newest, has_archived: store.has_archived() })
}

/// Returns the kind of a directory. An interrupted conversion does not change it.
fn kind_of(log: &LogStore, data: &Path) -> Result<SurvivorKind> {
    if data.join(PROMOTION_MARKER).exists() || rotabase_raft::is_read_replica(log)? {
        return Ok(SurvivorKind::Replica);
    }

    // The log identifies a member that has lost its cluster state.
    let was_member = data.join(RECOVERY_MARKER).exists()
        || is_member(data)
        || names_other_nodes(log, BOOTSTRAP_NODE).unwrap_or(false);
    Ok(if was_member { SurvivorKind::Member } else { SurvivorKind::SingleNode })
}

/// Returns a warning for each kind of data that a surviving directory may lack, besides the latest writes.
pub fn conversion_warnings(data: &Path, kind: SurvivorKind) -> Vec<String> {
    let mut warnings = Vec::new();
    if kind == SurvivorKind::Replica && seeding::is_incomplete(data) {
        let warning = "the replica has not caught up since it was created, so writes of any age may be missing";
        warnings.push(warning.to_owned());
    }
    let logged = logged_catalog(data).unwrap_or_else(|error| {
        warnings.push(format!("roles and views may be outdated: {}", error.message));
        None
    });
    if kind == SurvivorKind::Member && logged.is_none() && !data.join(CATALOG_FILE).exists() {
        let warning = "the node has no roles or views, so the database will have only the default superuser, without a password";
        warnings.push(warning.to_owned());
    }

    // The conversion reports a log that does not open.
    let Ok(log) = open_log(data) else { return warnings };
    warnings.extend(damage_warning_of(&log));
    let projections = data.join(PROJECTIONS_DIRECTORY);
    let comparison = compare_with_log(&projections, &log, &DbOptions::default());
    if let Ok(LogComparison::Missing(shard, _)) = comparison {
        warnings.push(format!(
            "the log of shard {shard} lacks writes that the projections have applied, so these writes will be lost"
        ));
    }
    warnings
}

/// Fails if the log belongs to a write node, which lacks some shards.
pub(super) fn reject_write_node(store: &LogStore, data: &Path) -> Result<()> {
    if rotabase_raft::recorded_node_type(store)? == NodeType::Full {
        return Ok(());
    }
    let message = format!(
        "data directory \"{}\" belongs to a write node, which stores only some shards",
        data.display()
    );
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .with_hint("Use the data directory of a full node, or restore a backup."))
}

/// Checks that an archive holds the entries that the log in a stopped node's directory has dropped.
pub fn check_archive(data: &Path, archive: Option<&ArchiveOptions>) -> Result<()> {
    let store = open_log(data)?;
    attach(&store, archive)?;
    check_readable(&store)
}

/// Returns the transactions that the conversion of a stopped node's directory would drop or keep in part.
pub fn planned_losses(
    data: &Path,
    archive: Option<&ArchiveOptions>,
    state: LogState,
) -> Result<Vec<AffectedTransaction>> {
    let store = open_log(data)?;
    attach(&store, archive)?;
    Ok(plan_repair(&store, state)?.transactions().to_vec())
}

/// Returns whether an earlier release converted this log and left torn transactions in it. Each log is read only once.
pub(crate) async fn is_left_torn(store: &DirectoryStore) -> Result<bool> {
    if !torn::may_be_torn(store.log_store())? {
        return Ok(false);
    }
    let log = Arc::clone(store.log_store());
    match crate::node::blocking::blocking(move || Ok(TornRepair::plan(&log))).await? {
        Ok(repair) if !repair.transactions().is_empty() => return Ok(true),
        Ok(_) => torn::record_whole(store).await?,
        // The database may well be usable without its archive, or with a corrupt old entry.
        Err(error) => tracing::warn!(%error, "could not check the log for torn transactions"),
    }
    Ok(false)
}

/// Converts a directory into a single-node database with a new cluster ID. Every entry in its log counts as committed,
/// except for the transactions of [`planned_losses`], which are logged as warnings. Members and replicas of the old
/// database are rejected. The log's oldest entries may be in `archive`.
pub async fn convert_to_single_node(
    data: &Path,
    archive: Option<&ArchiveOptions>,
    state: LogState,
    clock: Arc<dyn Clock>,
    random: &dyn Random,
) -> Result<()> {
    let (log, failures) = (data.join(LOG_DIRECTORY), FailurePolicy::poison());
    let open = || -> Result<_> {
        failures.check()?;
        let store = DirectoryStore::open(&log, &LogOptions::default(), failures.on_fatal())?;
        reject_write_node(store.log_store(), data)?;
        attach(store.log_store(), archive)?;
        Ok(store)
    };
    let cluster = random.uuid_v7(clock.now_microseconds());
    let store = open()?;
    let marker = match kind_of(store.log_store(), data)? {
        SurvivorKind::SingleNode => None,
        SurvivorKind::Replica => Some(data.join(PROMOTION_MARKER)),
        SurvivorKind::Member => Some(data.join(RECOVERY_MARKER)),
    };

    let catalog = newest_catalog(data)?;
    catalog.check_current(store.log_store())?;
    catalog.save()?;
    check_projections(data, store.log_store(), &DbOptions::default(), false)?;
    if let Some(marker) = &marker {
        let created = std::fs::write(marker, "").and_then(|()| sync_directory(data));
        created.map_err(failed("begin the conversion"))?;
    }

    for transaction in drop_torn(data, store, state, cluster)? {
        tracing::warn!("{}", describe_effect(&transaction));
    }
    take_over(open()?, cluster, clock).await?;
    failures.check()?;

    remove_cluster_state(data).map_err(failed("remove the state of the old cluster"))?;
    CompletenessRecord::forget(data);
    let finished = marker.map_or(Ok(()), std::fs::remove_file).and_then(|()| sync_directory(data));
    finished.map_err(failed("finish the conversion"))
}

/// Deletes the system shard. It is renamed first, so that a repeated conversion never reads a part of it.
fn remove_cluster_state(data: &Path) -> std::io::Result<()> {
    let (cluster, removed) = (data.join(CLUSTER_DIRECTORY), data.join("cluster.removed"));
    // The next start would otherwise complete a system shard with the former cluster ID.
    let marker = data.join(CREATION_MARKER);
    if marker.exists() {
        std::fs::remove_file(&marker)?;
        sync_directory(data)?;
    }

    if cluster.exists() {
        std::fs::rename(&cluster, &removed)?;
        sync_directory(data)?;
    }
    if removed.exists() {
        std::fs::remove_dir_all(&removed)?;
    }
    Ok(())
}
