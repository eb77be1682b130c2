//! Converts a surviving data directory into a single-node database. The directory belongs to a read replica, or to a
//! cluster member after permanent quorum loss.

use std::path::Path;
use std::sync::Arc;

use rotabase_engine::env::{Clock, Random};
use rotabase_engine::log::{LogOptions, LogStore};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_raft::{DirectoryStore, NodeType};

use super::archive::{attach, check_readable};
use super::completeness::CompletenessRecord;
use super::options::ArchiveOptions;
use super::restore::io_error;
use crate::cluster::{CLUSTER_DIRECTORY, is_member};
use crate::database::{FailurePolicy, LOG_DIRECTORY};

/// The kind of node that a data directory belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SurvivorKind {
    /// A single-node database, which needs no conversion.
    Alone,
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

/// Inspects the data directory of a stopped node.
pub fn inspect_directory(data: &Path) -> Result<Survivor> {
    let store = LogStore::open(&data.join(LOG_DIRECTORY), &LogOptions::default())?;
    reject_write_node(&store, data)?;
    let kind = if rotabase_raft::is_read_replica(&store)? {
        SurvivorKind::Replica
    } else if is_member(data) {
        SurvivorKind::Member
    } else {
        SurvivorKind::Alone
    };
    let newest = store.newest_event_time()?.map(rotabase_engine::env::Timestamp::microseconds);
    let (complete, database) =
        (CompletenessRecord::read(data), store.identity().cluster.to_string());
    Ok(Survivor { kind, database, complete, newest, has_archived: store.has_archived() })
}

/// Fails if the log belongs to a write node, which lacks some shards.
fn reject_write_node(store: &LogStore, data: &Path) -> Result<()> {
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
    let store = LogStore::open(&data.join(LOG_DIRECTORY), &LogOptions::default())?;
    attach(&store, archive)?;
    check_readable(&store)
}

/// Converts a directory into a single-node database with a new cluster ID. Every entry in its log counts as committed,
/// and members and replicas of the old database are rejected.
pub async fn convert_to_single_node(
    data: &Path,
    clock: Arc<dyn Clock>,
    random: &dyn Random,
) -> Result<()> {
    convert_with_archive(data, None, clock, random).await
}

/// Like [`convert_to_single_node`], for a log whose oldest entries may be in an archive.
pub async fn convert_with_archive(
    data: &Path,
    archive: Option<&ArchiveOptions>,
    clock: Arc<dyn Clock>,
    random: &dyn Random,
) -> Result<()> {
    let (log, failures) = (data.join(LOG_DIRECTORY), FailurePolicy::poison());
    let store = DirectoryStore::open(&log, &LogOptions::default(), failures.on_fatal())?;
    reject_write_node(store.log_store(), data)?;
    attach(store.log_store(), archive)?;
    let name = random.uuid_v7(clock.now_microseconds());
    let founded = rotabase_raft::rebootstrap(&store, name, clock).await;
    founded.map_err(|error| SqlError::new(SqlState::IO_ERROR, error.to_string()))?;
    store.close();
    failures.check()?;
    // Remove the cluster state last, so that an interrupted conversion can be repeated.
    let cluster = data.join(CLUSTER_DIRECTORY);
    if cluster.exists() {
        std::fs::remove_dir_all(&cluster)
            .map_err(|error| io_error("remove the state of the old cluster", &error))?;
    }
    CompletenessRecord::forget(data);
    Ok(())
}
