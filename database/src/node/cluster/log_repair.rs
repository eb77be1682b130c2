//! Repairs a corrupt log by rewriting it while the database is closed.
//!
//! ```text
//! a read finds corruption ──▶ marker file DAMAGED ──▶ the node closes and reopens
//!                                                         │
//!        log ──copied, with entries from peers──▶ log.mended ──renamed──▶ log
//! ```
//!
//! A member fetches unreadable entries from other members, and a read replica from its upstreams. A single node has no
//! source to repair from.

use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use rotabase_engine::db::{DbOptions, sync_directory};
use rotabase_engine::repair::{EntrySource, RepairReport};
use rotabase_queries::error::{Result, SqlError};
use rotabase_raft::cluster::RepairSource;

use super::member::{is_member, others};
use super::repair_directories::Directories;
use crate::node::DatabaseConfig;
use crate::node::files::failed;
use crate::node::replica::UpstreamSource;

/// The name of the marker file that describes the corruption. It stays in the data directory until the log is repaired.
const MARKER_FILE: &str = "DAMAGED";

/// Returns whether the database is a replica or a cluster member, and so can fetch lost log entries from other nodes.
pub(crate) fn has_repair_source(config: &DatabaseConfig) -> bool {
    let has_upstream = config.replica.as_ref().is_some_and(|it| !it.nodes.is_empty());
    has_upstream || (config.peer.is_some() && is_member(&config.path))
}

/// Durably marks the log for repair at the next open. `what` describes the corruption.
pub(crate) fn mark_for_repair(data: &Path, what: &str) -> io::Result<()> {
    fs::write(data.join(MARKER_FILE), format!("{what}\n"))?;
    sync_directory(data)
}

/// Returns whether the log in the data directory is marked for repair.
pub fn is_marked_for_repair(data: &Path) -> bool {
    data.join(MARKER_FILE).exists()
}

/// Removes the repair marker, if it exists.
pub(crate) fn clear_repair_marker(data: &Path) -> Result<()> {
    if !is_marked_for_repair(data) {
        return Ok(());
    }
    fs::remove_file(data.join(MARKER_FILE)).map_err(failed("finish the repair of the log"))
}

/// Repairs the corrupt log of a database for which [`has_repair_source`] holds.
pub(crate) async fn repair_log(config: &DatabaseConfig) -> Result<()> {
    let end = || clear_repair_marker(&config.path);
    let wanted = Arc::new(());
    let Some(missing) = source(config, &wanted)? else {
        // No peer can help. Opening the log reports the corruption to the caller.
        return end();
    };

    let directories = Directories::of(&config.path)?;

    if !is_marked_for_repair(&config.path) {
        // Write the marker file first, so that the next start finishes the directory swap if a crash interrupts it.
        let noted = mark_for_repair(&config.path, "a table file of the log is corrupt");
        noted.map_err(failed("begin the repair of the log"))?;
    }

    let what = fs::read_to_string(config.path.join(MARKER_FILE)).unwrap_or_default();
    tracing::warn!(what = what.trim(), "log is corrupt; repairing it from other nodes");

    let report = if directories.finish_exchange()? {
        None
    } else {
        let report = copy(&directories, missing).await?;
        directories.exchange()?;
        Some(report)
    };
    end()?;

    let RepairReport { copied, fetched } = report.unwrap_or_default();
    tracing::warn!(copied, fetched, "log repaired: corrupt entries were fetched from other nodes");
    Ok(())
}

/// Returns the source of the missing entries, or `None` if this node is the cluster's only member.
fn source(
    config: &DatabaseConfig,
    wanted: &Arc<()>,
) -> Result<Option<Box<dyn EntrySource + Send>>> {
    if let Some(options) = &config.replica {
        return Ok(Some(Box::new(UpstreamSource::new(options.clone(), Arc::downgrade(wanted)))));
    }

    let Some(peer) = &config.peer else { return Ok(None) };
    let (members, cluster, here) = others(&config.path)?;
    let (security, wanted) = (Arc::clone(&peer.security), Arc::downgrade(wanted));
    let members = RepairSource::new(members, cluster, here, security, wanted);
    if members.is_empty() {
        return Ok(None);
    }
    Ok(Some(Box::new(members)))
}

async fn copy(
    directories: &Directories,
    mut missing: Box<dyn EntrySource + Send>,
) -> Result<RepairReport> {
    directories.create_repaired()?;
    let (from, to) = (directories.log.clone(), directories.repaired.clone());
    let copying = move || {
        rotabase_engine::repair::repair_log(&from, &to, &DbOptions::default(), &mut *missing)
    };
    let copied = tokio::task::spawn_blocking(copying).await;
    let copied = copied.map_err(|error| SqlError::internal(error.to_string()))?;
    copied.map_err(|error| {
        let error = SqlError::from(error);
        let message = format!("could not repair the log: {}", error.message);
        SqlError::new(error.state, message).with_detail(
            "Keep the data directory, which may hold the only copy of some writes. \
             If the other nodes have a quorum without this one and serve all data, move its \
             directory aside, and start it with --join at the same address, which replaces it. \
             Otherwise start the other nodes first, or restore a backup into a new directory.",
        )
    })
}
