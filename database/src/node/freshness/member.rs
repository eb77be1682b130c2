//! Obtains a cluster member's proofs from the leaders of the data shards and of the system shard.

use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use rotabase_engine::position::Positions;
use rotabase_queries::error::Result;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::proofs::BARRIER_TIMEOUT;
use super::{CUT_OFF_MAX, Proof};
use crate::node::{Database, lease};

/// The interval between two proofs, unless one is requested. Each costs a request to every node that leads a shard.
const INTERVAL: Duration = Duration::from_millis(500);

/// The shortest interval between two proofs.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

/// Obtains proofs forever.
pub(crate) async fn keep_proving(database: Database) {
    let freshness = &database.shared().freshness;
    let prove = |began: Instant| {
        let (at, database) = (database.node().now_microseconds(), &database);
        async move {
            let positions =
                timeout_at(began + BARRIER_TIMEOUT, barrier(database)).await.ok()?.ok()?;
            Some(Proof { at, began, positions })
        }
    };

    // A late barrier is either lost or queued behind entries, so it continues beside the next one.
    let mut running = FuturesUnordered::new();
    loop {
        let began = Instant::now();
        running.push(prove(began));

        // A failure needs no handling: the node falls behind, which its health checks report.
        while let Ok(Some(Some(proof))) = timeout_at(began + CUT_OFF_MAX, running.next()).await {
            let is_newest = proof.began == began;
            freshness.record(proof);
            if is_newest {
                running.clear();
                let _ = timeout_at(began + INTERVAL, freshness.wanted.notified()).await;
            }
        }

        sleep_until(began + INTERVAL_MIN).await;
    }
}

/// Waits until this node has the current members, roles and views. Returns the positions that its tables must reach.
async fn barrier(database: &Database) -> Result<Positions> {
    let data = async {
        if database.is_write_node() {
            return Ok(Positions::default());
        }
        // The missing entries are counted even if the system shard prevents the proof.
        let committed = &database.shared().freshness.committed;
        database.read_barrier().await.inspect(|positions| committed.lock().merge(positions))
    };
    let (system, data) = tokio::join!(lease::renew(database), data);
    system.and(data)
}
