//! Copies airport time zones from full nodes to write nodes, which derive the UTC offsets of new legs from them.
//!
//! Each full node sends all its time zones, with the log positions that they cover, when a write node connects and when
//! they change. It also repeats them periodically. A statement that changes a time zone sends them before it is
//! acknowledged. An INSERT on a write node waits until the copies cover the [known changes](crate::node::time_zones).
//!
//! Copies from two full nodes can each be ahead in different shards. For each shard, a write node therefore keeps the
//! airports of the copy with the highest position there.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use parking_lot::Mutex;
use rotabase_engine::position::{Position, Positions, ShardId};
use rotabase_engine::schedule::{AggregateId, AirportCode, TimeZoneName};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::TimeZones;
use rotabase_raft::type_config::NodeId;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::node::{Database, DatabaseState, running};

/// The interval at which a full node looks for changed time zones and for newly connected write nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The interval at which unchanged time zones are sent again. It covers a restart that falls between two polls.
const RESEND_INTERVAL: Duration = Duration::from_secs(2);

/// How long a full node waits for a write node to confirm a copy.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(2);

/// How long an INSERT on a write node waits for a current copy.
const COPY_TIMEOUT: Duration = Duration::from_secs(5);

/// The response of a write node that has installed a copy.
const INSTALLED: &[u8] = b"installed";

/// A message from a full node to a write node, encoded as JSON.
#[derive(Debug, Serialize, Deserialize)]
enum PeerMessage {
    /// The time zone name of each airport that has one, and the position token that they cover.
    TimeZones { positions: String, airports: BTreeMap<String, String> },
}

type Airports = BTreeMap<AirportCode, TimeZoneName>;

/// The airports of each shard, and the position that they cover.
type ZonesByShard = BTreeMap<ShardId, (Position, Airports)>;

/// The time zones that a write node has received.
#[derive(Debug, Default)]
pub(crate) struct TimeZoneCopies {
    received: Mutex<ZonesByShard>,
    /// The positions that the installed time zones cover, or `None` before the first copy.
    installed: watch::Sender<Option<Positions>>,
}

/// Waits until a write node's time zones include the changes that it knows. Fails with 57P03 after [`COPY_TIMEOUT`].
pub(crate) async fn wait_for_copy(
    database: &Database,
    statement: &running::StatementGuard,
) -> Result<()> {
    let shared = database.shared();
    let is_current = |installed: &Option<Positions>| {
        let mut changes = shared.time_zones.iter();
        installed.as_ref().is_some_and(|it| changes.all(|(shard, change)| it.get(shard) >= change))
    };
    if is_current(&shared.time_zone_copies.installed.borrow()) {
        return Ok(());
    }
    let mut installed = shared.time_zone_copies.installed.subscribe();
    let arrived = async { installed.wait_for(is_current).await.is_ok() };
    if Box::pin(statement.wait(tokio::time::timeout(COPY_TIMEOUT, arrived))).await?.is_ok() {
        return Ok(());
    }
    let message = "write node has not received airport time zones from a full node";
    Err(SqlError::new(SqlState::CANNOT_CONNECT_NOW, message)
        .with_detail("Nothing was stored.")
        .with_hint("Start a full node, or specify departure_utc_offset and arrival_utc_offset."))
}

/// Sends a committed time zone change to the connected write nodes. A failure is ignored, because the background task
/// delivers the change later.
pub(crate) async fn send_change(database: &Database) {
    let nodes = connected_write_nodes(database);
    if !nodes.is_empty() && !database.is_write_node() && catch_up(database).await {
        deliver(database, &nodes).await;
    }
}

/// Sends the time zones to each connected write node that may lack them.
pub(crate) async fn keep_sending(database: Database) {
    let database = &database;
    if database.is_write_node() {
        return;
    }

    let mut has_caught_up = false;
    let mut sent: Option<TimeZones> = None;
    let mut confirmed_at: BTreeMap<NodeId, Instant> = BTreeMap::new();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let mut nodes = connected_write_nodes(database);
        confirmed_at.retain(|node, at| nodes.contains(node) && at.elapsed() < RESEND_INTERVAL);
        if nodes.is_empty() {
            continue;
        }
        has_caught_up = has_caught_up || catch_up(database).await;
        let zones = database.projections().snapshot().time_zones();
        let (true, Ok(zones)) = (has_caught_up, zones) else { continue };
        if !sent.as_ref().is_some_and(|sent| sent.is(&zones)) {
            confirmed_at.clear();
            sent = Some(zones);
        }
        nodes.retain(|node| !confirmed_at.contains_key(node));
        if !nodes.is_empty() {
            let confirmed = deliver(database, &nodes).await;
            confirmed_at.extend(confirmed.into_iter().map(|node| (node, Instant::now())));
        }
    }
}

/// Waits until the projections cover every acknowledged write, and returns whether they do. A new full node would
/// otherwise send an incomplete first copy.
async fn catch_up(database: &Database) -> bool {
    let Ok(positions) = database.read_barrier().await else { return false };
    crate::node::leg_ids::wait_for_projections(database.shared(), &positions).await.is_ok()
}

fn connected_write_nodes(database: &Database) -> Vec<NodeId> {
    let Some(membership) = database.shared().membership() else { return Vec::new() };
    let state = membership.state();
    state.write_nodes.iter().copied().filter(|node| membership.reaches(*node)).collect()
}

/// Sends the current time zones to `nodes`, and returns the nodes that confirmed them.
async fn deliver(database: &Database, nodes: &[NodeId]) -> Vec<NodeId> {
    let message = match encode(database.shared()) {
        Ok(message) => message,
        Err(error) => {
            tracing::debug!(%error, "could not read the time zones for the write nodes");
            return Vec::new();
        }
    };
    let calls = nodes.iter().map(|node| {
        let call = database.node().call_peer(*node, message.clone());
        async move {
            let response = tokio::time::timeout(DELIVERY_TIMEOUT, call).await.ok()?.ok()?;
            (response == INSTALLED).then_some(*node)
        }
    });
    join_all(calls).await.into_iter().flatten().collect()
}

fn encode(state: &DatabaseState) -> Result<Bytes> {
    let snapshot = state.projections.snapshot();
    let names = snapshot.time_zone_names()?.into_iter();
    let airports = names.map(|(code, name)| (code.to_string(), name.as_str().to_owned())).collect();
    let message = PeerMessage::TimeZones { positions: snapshot.positions().to_string(), airports };
    let encoded = serde_json::to_vec(&message);
    encoded.map(Bytes::from).map_err(|error| SqlError::internal(error.to_string()))
}

/// Merges a received copy into a write node's time zones. Returns the response, or `None` if the message is invalid.
pub(crate) fn install(state: &DatabaseState, message: &[u8]) -> Option<Bytes> {
    let PeerMessage::TimeZones { positions, airports } = serde_json::from_slice(message).ok()?;
    let positions: Positions = positions.parse().ok()?;
    let shards = (0..state.node.shards()).map(ShardId);
    let mut copy: ZonesByShard =
        shards.map(|shard| (shard, (positions.get(shard), Airports::new()))).collect();
    for (code, name) in airports {
        let code = code.parse().ok()?;
        let (_, of_shard) = copy.get_mut(&state.node.shard_of(&AggregateId::Airport(code)))?;
        of_shard.insert(code, name.parse().ok()?);
    }
    let copies = &state.time_zone_copies;
    let mut received = copies.received.lock();
    if merge(&mut received, copy) {
        let all = received.values().flat_map(|(_, airports)| airports);
        state.projections.supply_time_zones(all.map(|(code, name)| (*code, *name)));
    }
    copies.installed.send_modify(|installed| installed.get_or_insert_default().merge(&positions));
    Some(Bytes::from_static(INSTALLED))
}

/// Takes the shards in which `copy` is at least as new as `received`. Returns whether any time zone changed.
fn merge(received: &mut ZonesByShard, copy: ZonesByShard) -> bool {
    let mut has_changed = false;
    for (shard, (position, airports)) in copy {
        let known = received.get(&shard);
        if known.is_none_or(|(known, _)| *known <= position) {
            has_changed |= known.is_none_or(|(_, known)| *known != airports);
            received.insert(shard, (position, airports));
        }
    }
    has_changed
}

#[cfg(test)]
mod tests {
    use rotabase_engine::position::LogIndex;

    use super::*;

    /// Returns a copy of two shards with one airport each, from their log indexes and time zones.
    fn copy(shards: [(u64, &str); 2]) -> ZonesByShard {
        let shard = |((shard, code), (index, zone)): ((u16, &str), (u64, &str))| {
            let airports = Airports::from([(code.parse().unwrap(), zone.parse().unwrap())]);
            (ShardId(shard), (Position::end_of(LogIndex(index)), airports))
        };
        [(0, "FRA"), (1, "JFK")].into_iter().zip(shards).map(shard).collect()
    }

    #[test]
    fn the_newest_copy_of_each_shard_counts() {
        let mut received = ZonesByShard::new();
        assert!(merge(&mut received, copy([(5, "Europe/Berlin"), (3, "UTC")])));
        assert!(merge(&mut received, copy([(4, "UTC"), (7, "America/New_York")])));
        assert!(!merge(&mut received, copy([(6, "Europe/Berlin"), (3, "UTC")])));
        assert_eq!(received, copy([(6, "Europe/Berlin"), (7, "America/New_York")]));
    }
}
