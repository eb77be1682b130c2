//! The lease with which a cluster member trusts its own roles, views and time zones without asking a leader.
//!
//! A lease starts with a linearizable read of the system shard, so it includes every change that was stored there before.
//! A later change is sent to all members before it is acknowledged. If one does not confirm it, the change waits until that
//! member's lease is over. "Announced changes" in `docs/internals/replication.md` gives the reasons and the limits.

use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use parking_lot::RwLock;
use rotabase_engine::planted::{self, Bug};
use rotabase_queries::error::Result;
use rotabase_raft::cluster::Cluster;
use rotabase_raft::cluster::control::ClusterState;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::{Database, DatabaseState};

/// How long a member relies on one read of the system shard. Each [proof](super::freshness::member) renews the lease.
/// The value is part of the peer protocol.
pub(super) const LEASE: Duration = Duration::from_millis(1500);

/// How long a change waits for a member's confirmation. The margin over [`LEASE`] allows for different clock rates.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_millis(1750);

/// The response of a member that applies a [`Notice`] to its later statements.
const CONFIRMED: &[u8] = b"confirmed";

/// A message to the other members, encoded as JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Notice {
    /// The position token of a committed change of time zones.
    TimeZonesChanged { positions: String },
    /// The revision of the roles, grants and views after a change.
    CatalogChanged { revision: u64 },
}

/// The start of a member's lease, on the monotonic clock and on the wall clock.
#[derive(Debug, Default)]
pub(crate) struct Lease(RwLock<Option<(Instant, i64)>>);

/// Returns whether this node knows every acknowledged change. If not, a statement must call [`renew`].
pub(crate) fn is_valid(state: &DatabaseState) -> bool {
    // The monotonic clock stops while the host is suspended, so the lease must be valid on the wall clock too.
    let is_valid = |(began, wall): (Instant, i64)| {
        let on_wall = Duration::from_micros(state.config.clock.now_microseconds().abs_diff(wall));
        began.elapsed().max(on_wall) < LEASE
    };
    state.is_single_node() || state.lease.0.read().is_some_and(is_valid)
}

/// Makes a member learn of every change that was acknowledged before the call.
pub(crate) async fn renew(database: &Database) -> Result<()> {
    let shared = database.shared();
    let Some(cluster) = shared.membership() else { return Ok(()) };
    let began = (Instant::now(), shared.config.clock.now_microseconds());
    let is_first = shared.lease.0.read().is_none();
    database.catalog_barrier().await?;

    // A write node gets the earlier changes with its first copy.
    let zones = &shared.time_zones;
    if is_first && !database.is_write_node() && !has_baseline(cluster) {
        zones.merge(&database.read_barrier().await?);
    }
    zones.merge(&cluster.state().required);

    let mut lease = shared.lease.0.write();
    *lease = lease.max(Some(began));
    Ok(())
}

/// Returns whether the system shard covers the time zones of a former single node and of older releases, which were never
/// announced. The first positions that it stores always include a read barrier of all shards.
pub(super) fn has_baseline(cluster: &Cluster) -> bool {
    cluster.state().required.iter().next().is_some()
}

/// Makes the later statements of all members use the roles, grants and views of a stored `revision`.
pub(crate) async fn announce_catalog(database: &Database, revision: u64) {
    if let Some(cluster) = database.shared().membership()
        && !planted::has(Bug::CatalogChangeUnannounced)
    {
        let notice = Notice::CatalogChanged { revision };
        notify(database, (cluster, &cluster.state()), &notice).await;
    }
}

/// Waits until each other member in `state` has confirmed a change, or has lost its lease. The system shard must already
/// have the change.
pub(super) async fn notify(
    database: &Database,
    (cluster, state): (&Cluster, &ClusterState),
    notice: &Notice,
) {
    let leases_end = Instant::now() + CONFIRMATION_TIMEOUT;
    let notice =
        Bytes::from(serde_json::to_vec(notice).expect("the message has only plain fields"));
    let others = state.members.keys().filter(|id| **id != cluster.node_address().id);
    let calls: Vec<_> = others.map(|id| database.node().call_peer(*id, notice.clone())).collect();

    if let Ok(responses) = tokio::time::timeout_at(leases_end, join_all(calls)).await
        && !responses.iter().all(|response| response.as_ref().is_ok_and(|it| it == CONFIRMED))
    {
        tokio::time::sleep_until(leases_end).await;
    }
}

/// Applies another member's notice, and returns the confirmation. Returns `None` if it could not.
pub(crate) async fn confirm(database: &Database, notice: Notice) -> Option<Bytes> {
    match notice {
        Notice::TimeZonesChanged { positions } => {
            database.shared().time_zones.merge(&positions.parse().ok()?);
        }
        Notice::CatalogChanged { revision } if revision <= database.catalog_revision() => {}
        Notice::CatalogChanged { .. } => {
            let barrier = tokio::time::timeout(CONFIRMATION_TIMEOUT, database.catalog_barrier());
            barrier.await.ok()?.ok()?;
        }
    }
    Some(Bytes::from_static(CONFIRMED))
}
