//! Reports a database's disk usage and contents, for `rotabase.storage`, the metrics and the startup log.

use std::path::Path;

use rotabase_engine::log::Size;
use rotabase_queries::catalog::StorageRow;
use rotabase_queries::projection::past_directory;
use rotabase_queries::types::{Datum, PgType};
use rotabase_raft::offload;
use uuid::Uuid;

use super::{Database, DatabaseState, PROJECTIONS_DIRECTORY};
use crate::node::cluster::{CLUSTER_DIRECTORY, is_member};
use crate::node::env::UNIX_TO_2000_SECONDS;
use crate::node::sqlstate::text_of;

/// The maximum directory depth when summing file sizes.
const DEPTH_MAX: usize = 4;

impl Database {
    /// Returns the disk usage of each component of the database.
    #[doc(hidden)]
    pub fn storage(&self) -> Vec<StorageRow> {
        parts(self.shared())
    }
}

/// A summary of a database's contents and identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contents {
    /// The estimated number of events.
    pub events: u64,
    /// The estimated number of legs.
    pub legs: u64,
    /// The creation time in UTC, formatted for display.
    pub founded: String,
    /// The cluster ID. A single-node database has one too.
    pub cluster: Uuid,
}

impl Database {
    /// Returns a summary of the database, from estimates that need no scan.
    pub fn contents(&self) -> Contents {
        let shared = self.shared();
        let rows = |table| shared.relation(table).map_or(0, |relation| relation.estimate());
        let cluster = self.cluster();
        Contents { events: rows("events"), legs: rows("legs"), founded: founded(cluster), cluster }
    }
}

/// Formats the creation time that is embedded in a cluster ID, which is a version 7 UUID.
fn founded(cluster: Uuid) -> String {
    let Some(timestamp) = cluster.get_timestamp() else { return "an unknown time".to_owned() };
    let (seconds, _) = timestamp.to_unix();
    let microseconds = signed(seconds).saturating_sub(UNIX_TO_2000_SECONDS) * 1_000_000;
    text_of(&Datum::TimestampTz(microseconds), PgType::TimestampTz)
}

/// Returns the rows of `rotabase.storage`, one per existing component.
pub(crate) fn parts(shared: &DatabaseState) -> Vec<StorageRow> {
    let sizes = shared.node.log_sizes();
    let projections = shared.projections.status().bytes;
    let data = &shared.config.path;
    let mut parts = vec![
        of_rows("log", sizes.log),
        of_rows("index", sizes.index),
        of_rows("snapshots", sizes.snapshots),
        StorageRow { part: "projections", bytes: signed(projections), rows: None, files: None },
        of_files("past", &past_directory(&data.join(PROJECTIONS_DIRECTORY))),
    ];
    if is_member(data) {
        parts.push(of_files("cluster", &data.join(CLUSTER_DIRECTORY)));
    }
    if let Some(archive) = &shared.archive {
        let bytes = signed(archive.bytes());
        parts.push(StorageRow { part: "archive", bytes, rows: None, files: None });
    }
    parts
}

fn of_rows(part: &'static str, size: Size) -> StorageRow {
    StorageRow { part, bytes: signed(size.bytes), rows: Some(signed(size.rows)), files: None }
}

fn of_files(part: &'static str, directory: &Path) -> StorageRow {
    let (files, bytes) = offload::run(|| measure(directory, DEPTH_MAX));
    StorageRow { part, bytes: signed(bytes), rows: None, files: Some(signed(files)) }
}

/// Returns the number and total size of the files under a directory. Files deleted during the walk are skipped.
fn measure(directory: &Path, depth: usize) -> (u64, u64) {
    let Ok(entries) = std::fs::read_dir(directory) else { return (0, 0) };
    let mut sum = (0, 0);
    for entry in entries.flatten() {
        let Ok(found) = entry.metadata() else { continue };
        let (files, bytes) = match found.is_dir() {
            true if depth == 0 => (0, 0),
            true => measure(&entry.path(), depth - 1),
            false => (1, found.len()),
        };
        sum = (sum.0 + files, sum.1 + bytes);
    }
    sum
}

/// Converts a count to `bigint`, saturating.
pub(super) fn signed(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}
