//! Keeps every node from deriving UTC offsets from time zones that an acknowledged change has replaced.
//!
//! A statement uses the local zones once they cover the positions of all changes that its node knows. A cluster member
//! trusts that knowledge only for the length of its [lease](super::lease). Before a change is acknowledged, its positions are
//! stored in the system shard, so every later lease includes them, and are sent to all members.
//!
//! The first stored positions include a barrier of all shards, which covers older changes. Until they are stored, a
//! starting node takes that barrier itself. The lease does not depend on the data shards, so lagging projections delay
//! no INSERT. A committed but unacknowledged change spreads only by replication. A retry announces it, unless a used
//! idempotency key ends the retry first.
//!
//! Checking the airports' versions would make most INSERTs need two-phase commit. Waiting for all members would block
//! changes while one is down. A zone revision in each shard needs no clock, but must survive its leaders, and would
//! reject an offset only after `RETURNING` has shown it.

use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{Command, Schedule};
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_raft::Request;
use rotabase_raft::cluster::Cluster;
use rotabase_raft::cluster::control::{self, ClusterState};
use rotabase_raft::remote::LEADER_WAIT_TIMEOUT;
use tokio::time::Instant;

use super::Database;
use super::lease::{self, LEASE, Notice, has_baseline};
use crate::node::write_node;

/// The delay before another attempt to store a change in the system shard.
const RETRY: Duration = Duration::from_millis(50);

/// Returns whether requests may change the time zone of an airport.
pub(crate) fn are_changed_by(requests: &[Request<Schedule>]) -> bool {
    let mut commands = requests.iter().filter_map(|request| request.command.as_ref());
    commands.any(|it| matches!(it, Command::SetAirportTimeZone(_) | Command::RemoveAirport))
}

/// Stores the [baseline](has_baseline), so that a starting node needs no data shard for its lease.
pub(crate) async fn store_baseline(database: Database) {
    let Some(cluster) = database.shared().membership() else { return };
    while !database.is_write_node() && !has_baseline(cluster) {
        if cluster.catch_up().await.is_ok()
            && !has_baseline(cluster)
            && let Err(error) = announce_all(&database).await
        {
            tracing::debug!(%error, "could not announce the earlier time zone changes yet");
        }
        tokio::time::sleep(LEASE).await;
    }
}

/// Makes the later statements of all members use a committed change. It must not be acknowledged unless this succeeds.
pub(crate) async fn announce(database: &Database, positions: &Positions) -> Result<()> {
    let Some(cluster) = database.shared().membership() else { return Ok(()) };
    // The write may also have found a zone already set, by a change whose node failed before announcing it.
    let mut covered = database.node().applied();
    covered.merge(positions);
    if !has_baseline(cluster) {
        covered.merge(&database.read_barrier().await.map_err(|_| unannounced())?);
    }
    database.shared().time_zones.merge(&covered);
    // The copies go first, so that the write nodes can continue if this node fails in between.
    write_node::time_zones::send_change(database).await;
    let state = store(cluster, &covered).await?;
    let notice = Notice::TimeZonesChanged { positions: covered.to_string() };
    lease::notify(database, (cluster, &state), &notice).await;
    Ok(())
}

/// Like [`announce`], for all committed changes.
pub(crate) async fn announce_all(database: &Database) -> Result<()> {
    if database.shared().is_single_node() {
        return Ok(());
    }
    let committed = database.read_barrier().await.map_err(|_| unannounced())?;
    announce(database, &committed).await
}

/// Stores the positions of a change in the system shard. Returns a state with every member that joined before.
async fn store(cluster: &Cluster, positions: &Positions) -> Result<Arc<ClusterState>> {
    let until = Instant::now() + LEADER_WAIT_TIMEOUT;
    loop {
        // The state shows the outcome, and repeating the command is harmless.
        let stored = cluster.execute(control::Command::Require(positions.clone())).await;
        let state = cluster.state();
        if state.required.covers(positions) {
            return Ok(state);
        }
        if Instant::now() >= until {
            tracing::warn!(?stored, "could not record a time zone change in the system shard");
            return Err(unannounced());
        }
        tokio::time::sleep(RETRY).await;
    }
}

fn unannounced() -> SqlError {
    error!(
        TRANSACTION_RESOLUTION_UNKNOWN,
        "could not announce the change of time zones to the other nodes"
    )
    .with_detail(
        "The transaction was committed, but a node that is behind may still use the former \
         time zones.",
    )
    .with_hint("Wait until all nodes are ready before you write legs at the changed airports.")
}
