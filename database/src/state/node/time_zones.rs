//! Keeps every node from deriving UTC offsets from time zones that an acknowledged change has replaced.
//!
//! A statement uses the local zones once they cover the positions of all changes that its node knows. A cluster member
//! trusts that knowledge only for the length of a lease, which starts with a linearizable read of the system shard.
//!
//! Before a change is acknowledged, its positions are stored in the system shard, so every later lease includes them.
//! They are then sent to all members. If one does not confirm them, the change waits until that member's lease is over.
//! "Time zones" in `docs/internals/replication.md` gives the reasons and the limits.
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

use bytes::Bytes;
use futures::future::join_all;
use parking_lot::RwLock;
use rotabase_engine::position::{Positions, SharedPositions};
use rotabase_engine::schedule::{Command, Schedule};
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_raft::Request;
use rotabase_raft::cluster::Cluster;
use rotabase_raft::cluster::control::{self, ClusterState};
use rotabase_raft::remote::LEADER_WAIT_TIMEOUT;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Database, DatabaseState};
use crate::state::write_node;

/// How long a member relies on one read of the system shard. Each [proof](super::freshness::member) renews the lease.
/// The value is part of the peer protocol.
const LEASE: Duration = Duration::from_millis(1500);

/// How long a change waits for a member's confirmation. The margin over [`LEASE`] allows for different clock rates.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_millis(1750);

/// The delay before another attempt to store a change in the system shard.
const RETRY: Duration = Duration::from_millis(50);

/// The response of a member that has recorded a [`Notice`].
const CONFIRMED: &[u8] = b"confirmed";

/// A message to the other members, encoded as JSON.
#[derive(Debug, Serialize, Deserialize)]
enum Notice {
    /// The position token of a committed change.
    TimeZonesChanged { positions: String },
}

/// A node's knowledge of the changes to airport time zones.
#[derive(Debug)]
pub(crate) struct TimeZoneChanges {
    /// Positions that cover the known changes.
    pub(crate) positions: SharedPositions,
    /// The start of a member's lease, on the monotonic clock and on the wall clock.
    lease: RwLock<Option<(Instant, i64)>>,
}

impl TimeZoneChanges {
    /// Starts at `before`, because any earlier write may have changed a time zone.
    pub(crate) fn new(shards: u16, before: &Positions) -> Self {
        let positions = SharedPositions::start(shards);
        positions.merge(before);
        Self { positions, lease: RwLock::default() }
    }
}

/// Returns whether requests may change the time zone of an airport.
pub(crate) fn are_changed_by(requests: &[Request<Schedule>]) -> bool {
    let mut commands = requests.iter().filter_map(|request| request.command.as_ref());
    commands.any(|it| matches!(it, Command::SetAirportTimeZone(_) | Command::RemoveAirport))
}

/// Returns whether this node knows every acknowledged change. If not, a statement must call [`renew_lease`].
pub(crate) fn knows_all_changes(state: &DatabaseState) -> bool {
    // The monotonic clock stops while the host is suspended, so the lease must be valid on the wall clock too.
    let is_valid = |(began, wall): (Instant, i64)| {
        let on_wall = Duration::from_micros(state.config.clock.now_microseconds().abs_diff(wall));
        began.elapsed().max(on_wall) < LEASE
    };
    state.is_single_node() || state.time_zones.lease.read().is_some_and(is_valid)
}

/// Makes a member learn of every change that was acknowledged before the call. It also gets the current roles and
/// views, which share the system shard.
pub(crate) async fn renew_lease(database: &Database) -> Result<()> {
    let shared = database.shared();
    let Some(cluster) = shared.membership() else { return Ok(()) };
    let (changes, began) =
        (&shared.time_zones, (Instant::now(), shared.config.clock.now_microseconds()));
    let is_first = changes.lease.read().is_none();
    database.catalog_barrier().await.map_err(|error| unconfirmed(database, error))?;
    // A write node gets the earlier changes with its first copy.
    if is_first && !database.is_write_node() && !has_baseline(cluster) {
        changes.positions.merge(&database.read_barrier().await?);
    }
    changes.positions.merge(&cluster.state().required);
    let mut lease = changes.lease.write();
    *lease = lease.max(Some(began));
    Ok(())
}

/// Returns whether the system shard covers the changes of a former single node and of older releases, which were never
/// announced. The first positions that it stores always include a read barrier of all shards.
fn has_baseline(cluster: &Cluster) -> bool {
    cluster.state().required.iter().next().is_some()
}

/// Stores the [baseline](has_baseline), so that a starting node needs no data shard for its lease.
pub(crate) async fn store_baseline(database: Database, mut stop: watch::Receiver<bool>) {
    let Some(cluster) = database.shared().membership() else { return };
    let storing = async {
        while !database.is_write_node() && !has_baseline(cluster) {
            if cluster.catch_up().await.is_ok()
                && !has_baseline(cluster)
                && let Err(error) = announce_all(&database).await
            {
                tracing::debug!(%error, "could not announce the earlier time zone changes yet");
            }
            tokio::time::sleep(LEASE).await;
        }
    };
    tokio::select! { biased;
        () = storing => {}
        _ = stop.wait_for(|stop| *stop) => {}
    }
}

/// Rewords the failure to read the system shard for a statement that needs time zones.
fn unconfirmed(database: &Database, mut error: SqlError) -> SqlError {
    if !database.is_removed() {
        "node cannot confirm that its airport time zones are current"
            .clone_into(&mut error.message);
        error.hint = Some("Retry, or write through another node.".to_owned());
    }
    error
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
    database.shared().time_zones.positions.merge(&covered);
    // The copies go first, so that the write nodes can continue if this node fails in between.
    write_node::time_zones::send_change(database).await;
    let state = store(cluster, &covered).await?;
    let leases_end = Instant::now() + CONFIRMATION_TIMEOUT;
    let notice = Notice::TimeZonesChanged { positions: covered.to_string() };
    let notice = Bytes::from(serde_json::to_vec(&notice).expect("the message has only a string"));
    let others = state.members.keys().filter(|id| **id != cluster.node_address().id);
    let calls: Vec<_> = others.map(|id| database.node().call_peer(*id, notice.clone())).collect();
    if let Ok(responses) = tokio::time::timeout_at(leases_end, join_all(calls)).await
        && !responses.iter().all(|response| response.as_ref().is_ok_and(|it| it == CONFIRMED))
    {
        tokio::time::sleep_until(leases_end).await;
    }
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

/// Records another member's [`Notice`], and returns the response. Returns `None` for any other message.
pub(crate) fn confirm(state: &DatabaseState, message: &[u8]) -> Option<Bytes> {
    let Notice::TimeZonesChanged { positions } = serde_json::from_slice(message).ok()?;
    state.time_zones.positions.merge(&positions.parse().ok()?);
    Some(Bytes::from_static(CONFIRMED))
}
