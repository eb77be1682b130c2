//! What the parts of a database take on disk: for `rotabase.storage`, for metrics, and for whoever starts a server.

use std::path::Path;

use rotabase_engine::log::Size;
use rotabase_queries::catalog::StorageRow;
use rotabase_queries::exec::Settings;
use rotabase_queries::projection::past_directory;
use rotabase_queries::types::{Datum, PgType, text};
use uuid::Uuid;

use crate::cluster::{CLUSTER_DIRECTORY, is_member};
use crate::database::{Database, PROJECTIONS_DIRECTORY, Shared};

/// PostgreSQL's time begins in 2000, Unix' in 1970.
const SECONDS_TO_2000: i64 = 946_684_800;

/// How deep directories lie within a part that is measured by its files.
const DEPTH_MAX: usize = 4;

impl Database {
    /// What the database takes on this machine's disk, by its parts.
    pub fn storage(&self) -> Vec<StorageRow> {
        parts(self.shared())
    }
}

/// What a database is, in a few words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contents {
    /// Its events.
    pub events: u64,
    /// Its legs.
    pub legs: u64,
    /// When it was made, in UTC.
    pub founded: String,
    /// The cluster that it belongs to; one that is alone is a cluster, too.
    pub cluster: Uuid,
}

impl Database {
    /// What the database holds, as far as that is known without looking for it.
    pub fn contents(&self) -> Contents {
        let shared = self.shared();
        let rows = |table| shared.relation(table).map_or(0, |relation| relation.estimate());
        let cluster = self.cluster();
        Contents { events: rows("events"), legs: rows("legs"), founded: founded(cluster), cluster }
    }
}

/// When a cluster was made, which its name tells.
fn founded(cluster: Uuid) -> String {
    let Some(timestamp) = cluster.get_timestamp() else { return "some time".to_owned() };
    let (seconds, _) = timestamp.to_unix();
    let microseconds = signed(seconds).saturating_sub(SECONDS_TO_2000) * 1_000_000;
    text::to_string(&Datum::TimestampTz(microseconds), PgType::TimestampTz, &Settings::default())
}

/// Every part that there is.
pub(crate) fn parts(shared: &Shared) -> Vec<StorageRow> {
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
    let (files, bytes) = measure(directory, DEPTH_MAX);
    StorageRow { part, bytes: signed(bytes), rows: None, files: Some(signed(files)) }
}

/// The files below a directory, and their bytes. What goes while it is looked at does not count.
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

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
