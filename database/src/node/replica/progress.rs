//! A read replica's progress, as its system views show it and as it reports it to its upstream.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use rotabase_engine::position::Positions;
use rotabase_queries::catalog::{ReceiverRow, ReplayRow, SystemState as _};
use serde::{Deserialize, Serialize};

use super::upstream::address;
use crate::node::DatabaseState;

/// The setting to which a replica assigns its [`Report`] on its upstream, as JSON.
pub(crate) const REPLICA_REPORT: &str = "rotabase.replica_report";

/// The interval between two reports.
pub(super) const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The progress of a replica.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Report {
    /// The id of the replica's stream, from the upstream's greeting.
    pub(super) stream: u64,
    /// The address at which the replica accepts clients, once it does.
    pub(super) address: Option<SocketAddr>,
    pub(super) received_entries: i64,
    pub(super) readable_entries: i64,
    pub(super) lag: Option<Duration>,
}

impl Report {
    /// Describes this node. `local` replaces a wildcard in its listen address.
    pub(super) fn of(shared: &DatabaseState, stream: u64, local: Option<IpAddr>) -> Self {
        let address = shared.running.listening().and_then(|(host, port)| {
            let host = host.parse().ok().filter(|host: &IpAddr| !host.is_unspecified());
            Some(SocketAddr::new(host.or(local)?, u16::try_from(port).ok()?))
        });
        let readable_entries = readable_lsn(shared);
        let received_entries = lsn(&shared.node.newest());
        Self { stream, address, received_entries, readable_entries, lag: shared.lag() }
    }
}

/// Returns the LSN of `positions`, which is the sum of their log indexes.
pub(crate) fn lsn(positions: &Positions) -> i64 {
    let entries: u64 = positions.iter().map(|(_, position)| position.index().0).sum();
    i64::try_from(entries).unwrap_or(i64::MAX)
}

/// Returns the LSN up to which queries see every write.
///
/// In a sum, later entries of one shard could make up for a missing entry of another. With several shards, the LSN
/// therefore advances only to proofs, whose positions the writable node had at one time.
fn readable_lsn(shared: &DatabaseState) -> i64 {
    match shared.projected_proof().filter(|_| shared.node.shards() > 1) {
        Some(proof) => lsn(&proof.positions),
        None => lsn(&shared.projections.positions()),
    }
}

/// Returns the readable part of the log, if this node is a read replica.
pub(crate) fn replay(shared: &DatabaseState) -> Option<ReplayRow> {
    shared.replica.as_ref()?;
    let entries = readable_lsn(shared);
    let newest = shared.projections.snapshot().newest().microseconds();
    Some(ReplayRow { entries, newest: (newest > 0).then_some(newest) })
}

/// Returns the stream that this node receives, if any.
pub(crate) fn receiver(shared: &DatabaseState) -> Option<ReceiverRow> {
    let replica = shared.replica.as_ref()?;
    let stream = replica.stream()?;
    let (host, port) = address(&stream.node);

    Some(ReceiverRow {
        host: host.to_owned(),
        port,
        user: replica.options.user.clone(),
        start_entries: stream.start_entries,
        received_entries: lsn(&shared.node.newest()),
        received_at: stream.received_at,
        heartbeat: shared.freshness.latest().map(|proof| (lsn(&proof.positions), proof.at)),
    })
}
