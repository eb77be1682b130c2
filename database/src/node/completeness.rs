//! Periodically records the time up to which a node's log is complete. If the node becomes the only survivor, this time
//! bounds the data loss.

use std::path::Path;
use std::time::Duration;

use rotabase_engine::db::{ORDINARY_FILE_MODE, replace_file};
use rotabase_raft::offload;
use serde::{Deserialize, Serialize};

use super::Database;

const FILE_NAME: &str = "complete.json";

/// The interval between updates of the file.
const INTERVAL: Duration = Duration::from_secs(10);

/// The interval at which a starting node looks for its first proof.
const START_INTERVAL: Duration = Duration::from_millis(100);

/// A time up to which a node's log has every committed entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompletenessRecord {
    /// Microseconds since 2000-01-01 UTC.
    pub at: i64,
    /// The committed positions at that time, as a position token.
    positions: String,
}

impl CompletenessRecord {
    /// Reads the record from a data directory. Returns `None` if it is missing or unreadable.
    pub fn read(data: &Path) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(data.join(FILE_NAME)).ok()?).ok()
    }

    pub(crate) fn forget(data: &Path) {
        // Ignore errors, because the record is only informational.
        let _ = std::fs::remove_file(data.join(FILE_NAME));
    }

    /// Replaces the file atomically. No sync is needed: a crash leaves an older record, which is still true.
    fn write(&self, data: &Path) -> std::io::Result<()> {
        let (path, draft) = (data.join(FILE_NAME), data.join(format!("{FILE_NAME}.next")));
        replace_file(&path, &draft, ORDINARY_FILE_MODE, &serde_json::to_vec(self)?, |_| Ok(()))
    }
}

/// Updates the record until the node is closed. A single-node database needs none, because its log is always complete.
pub(crate) async fn note(database: Database) {
    let mut ticks = tokio::time::interval(INTERVAL);
    let mut noted = None;
    loop {
        ticks.tick().await;
        let Some(proof) = database.shared().logged_proof() else {
            ticks.reset_after(START_INTERVAL);
            continue;
        };
        let complete = CompletenessRecord { at: proof.at, positions: proof.positions.to_string() };
        if noted.as_ref() == Some(&complete) {
            continue;
        }
        let data = database.shared().directory.stable_path();
        if let Err(error) = offload::run(|| complete.write(data)) {
            tracing::debug!(%error, "could not record the log's completeness marker");
        }
        noted = Some(complete);
    }
}
