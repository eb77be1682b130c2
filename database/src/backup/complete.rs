//! Up to when a node had all that there was: noted now and then beside its log, for the day on which it is all that is left.

use std::path::Path;
use std::time::Duration;

use rotabase_engine::position::Positions;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::database::Database;

const FILE_NAME: &str = "complete.json";

/// How often it is noted.
const INTERVAL: Duration = Duration::from_secs(10);

/// A moment up to which nothing is missing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Complete {
    /// Microseconds since 2000-01-01 UTC.
    pub at: i64,
    /// What there was then.
    positions: String,
}

impl Complete {
    /// What was noted in a directory.
    pub fn read(data: &Path) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(data.join(FILE_NAME)).ok()?).ok()
    }

    pub(super) fn forget(data: &Path) {
        // Without it there is less to say, and nothing else depends on it.
        let _ = std::fs::remove_file(data.join(FILE_NAME));
    }

    /// Replaces the note as a whole. It is not worth a sync: a crash leaves an older one, which is as true.
    fn write(&self, data: &Path) -> std::io::Result<()> {
        let next = data.join(format!("{FILE_NAME}.next"));
        std::fs::write(&next, serde_json::to_vec(self)?)?;
        std::fs::rename(next, data.join(FILE_NAME))
    }
}

/// Notes it until the node is closed. A database alone needs no note: it has what there is.
pub(crate) async fn note(database: Database, mut stop: watch::Receiver<bool>) {
    let mut ticks = tokio::time::interval(INTERVAL);
    let mut noted = None;
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            _ = stop.wait_for(|stop| *stop) => return,
        }
        let Some((at, positions)) = had(&database).await else { continue };
        let complete = Complete { at, positions: positions.to_string() };
        if noted.as_ref() == Some(&complete) {
            continue;
        }
        if let Err(error) = complete.write(&database.shared().config.path) {
            tracing::debug!(%error, "could not note how complete the log is");
        }
        noted = Some(complete);
    }
}

/// A moment and what there was then, once the log here has all of it.
async fn had(database: &Database) -> Option<(i64, Positions)> {
    if let Some(replica) = database.replica() {
        return replica.heard();
    }
    let at = database.shared().config.clock.now_microseconds();
    let positions = database.read_barrier().await.ok()?;
    for _ in 0..20 {
        if database.node().applied().covers(&positions) {
            return Some((at, positions));
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    None
}
