//! Converts existing logs into a new single-node database: after a restore, the promotion of a read replica, or
//! permanent quorum loss.
//!
//! All entries in the logs count as committed from then on, because no other node can contradict them. The caller
//! must have dropped the [torn](crate::torn) transactions. A final membership entry in each log makes this node the only
//! voter. The database gets a new cluster ID, so peers of the old one are rejected. The membership entry also starts a new
//! [`Timeline`], so the old database's later positions are rejected too.

use std::sync::Arc;

use bytes::Bytes;
use rotabase_engine::db::StoreError;
use rotabase_engine::env::Clock;
use rotabase_engine::log::{Committed, LogRow, LogStore, ORIGIN, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::threshold::Threshold;
use rotabase_engine::timeline::Timeline;
use rotabase_engine::writer::WriteTask;
use uuid::Uuid;

use super::NodeConfig;
use super::read_replica::FOLLOWER;
use crate::cluster::BOOTSTRAP_NODE;
use crate::error::NodeError;
use crate::feed::NodeFeed;
use crate::hybrid_clock::HybridClock;
use crate::node_type::NodeType;
use crate::placement::first_replica_id;
use crate::replica::log::ReplicaLog;
use crate::replica::sole_voter::sole_membership;
use crate::replica::state_machine::{APPLY_BYTES_MAX, StateMachine};
use crate::replica::type_config::{LeaderId, NodeAddress, Vote};
use crate::replica::{identity, records};
use crate::storage::directory::DirectoryStore;
use crate::storage::shard_log::{ShardLog, submit, submit_and_wait};

/// The size of the feed's cache, which is small because it has no readers.
const FEED_BYTES: Threshold = Threshold::new(1 << 20, 1024);

/// Converts a node's logs into a single-node database with the cluster ID `cluster`. It can be repeated after a crash.
pub async fn rebootstrap(
    store: &DirectoryStore,
    cluster: Uuid,
    clock: Arc<dyn Clock>,
) -> Result<(), NodeError> {
    if store.node_type()? == NodeType::Write {
        return Err(NodeError::Config(
            "cannot convert a write node into a database, because it stores only some shards"
                .to_owned(),
        ));
    }
    let log = store.shard_log();
    let clock = Arc::new(HybridClock::of(&NodeConfig::default(), clock));
    let feed = NodeFeed::open(Arc::clone(&log), FEED_BYTES.get())?;
    for shard in (0..log.shards()).map(ShardId) {
        let state_machine = StateMachine::open_without_membership(
            shard,
            Arc::clone(&log),
            Arc::clone(&feed),
            Arc::clone(&clock),
        )?;
        take_over(&log, shard, state_machine, cluster).await?;
    }
    crate::torn::record_whole(store).await?;
    let here = store.log_store();
    let mut origins = origins(here)?;
    origins.insert(0, here.identity().cluster);
    let names: Vec<String> = origins.iter().map(Uuid::to_string).collect();
    Ok(here.rename(cluster, names.join("\n").as_bytes(), &[FOLLOWER])?)
}

/// Returns the database's former cluster IDs, newest first. The list is empty if it was never converted.
pub fn origins(log: &LogStore) -> Result<Vec<Uuid>, StoreError> {
    let Some(record) = log.meta(ShardId(0), ORIGIN)? else { return Ok(Vec::new()) };
    let unreadable = |error: &dyn std::fmt::Display| {
        StoreError::Corrupted(format!("could not read the database's former cluster IDs: {error}"))
    };
    let text = std::str::from_utf8(&record).map_err(|error| unreadable(&error))?;
    text.lines().map(|name| name.parse().map_err(|error| unreadable(&error))).collect()
}

/// Returns the payload of the membership entry with which a conversion ends a shard's log.
pub(crate) fn takeover_membership(shard: ShardId) -> Bytes {
    let here = NodeAddress { id: BOOTSTRAP_NODE, address: String::new() };
    records::encode_membership(&sole_membership(first_replica_id(BOOTSTRAP_NODE, shard), &here))
}

/// Applies all of a shard's entries, and appends a membership entry that makes this node the only voter.
async fn take_over(
    log: &Arc<ShardLog>,
    shard: ShardId,
    mut state_machine: StateMachine,
    cluster: Uuid,
) -> Result<(), NodeError> {
    while let Some((last, _)) = log.last(shard).filter(|(last, _)| *last >= state_machine.next()) {
        let rows =
            log.read(shard, state_machine.next()..LogIndex(last.0 + 1), APPLY_BYTES_MAX.get())?;
        state_machine.apply_rows(rows).await?;
    }
    let replica = first_replica_id(BOOTSTRAP_NODE, shard);
    let replica_log = ReplicaLog::open(shard, Arc::clone(log))?;
    let voted = replica_log.vote().map_or(0, |vote| vote.leader_id.term);
    let led = log.last(shard).map_or(0, |(_, leader)| leader.term);
    let (_, random) = cluster.as_u64_pair();
    let leader_id = LeaderId { term: Timeline::fork(voted.max(led), random), node_id: replica };
    identity::claim(log, shard, BOOTSTRAP_NODE).await?;
    let vote = Vote { leader_id, committed: true };
    submit_and_wait(log, |done| replica_log.vote_task(&vote, done)).await?;
    let index = state_machine.next();
    let leader = records::leader_of(leader_id);
    let payload = takeover_membership(shard);
    let row = LogRow { index, leader, kind: RowKind::Membership, payload };
    let stored = vec![row.clone()];
    submit_and_wait(log, |done| WriteTask::Append { shard, rows: stored, done }).await?;
    submit(log, WriteTask::Committed(shard, Committed { index, leader })).await?;
    Ok(state_machine.apply_rows([row]).await?)
}
