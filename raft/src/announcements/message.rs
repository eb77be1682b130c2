//! The contents of a leader announcement.

use openraft::async_runtime::watch::WatchReceiver;
use rotabase_engine::domain::Domain;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, ShardId};
use serde::{Deserialize, Serialize};

use crate::encoding::mirror;
use crate::replica::type_config::{LeaderId, NodeAddress, NodeId, ReplicaId, StoredMembership};
use crate::shard::{CAUGHT_UP_ENTRIES, Shard};

/// The state of all shards that one node leads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Announcement {
    pub(crate) from: NodeAddress,
    /// The sender's hybrid clock.
    pub(crate) clock: Timestamp,
    pub(crate) shards: Vec<ShardAnnouncement>,
}

/// The state of one shard, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardAnnouncement {
    pub(crate) shard: ShardId,
    #[serde(with = "mirror")]
    pub(crate) leader: LeaderId,
    /// The newest applied membership, if the leader has applied one.
    pub(crate) membership: Option<CommittedMembership>,
    /// The nodes whose learners are still copying the log.
    pub(crate) catching_up: Vec<NodeId>,
    /// The index of the last applied entry.
    pub(crate) commit: LogIndex,
}

/// A membership whose log entry is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommittedMembership {
    pub(crate) index: LogIndex,
    pub(crate) replicas: Vec<AnnouncedReplica>,
}

/// One replica of a [`CommittedMembership`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AnnouncedReplica {
    pub(crate) id: ReplicaId,
    pub(crate) node_id: NodeId,
    pub(crate) is_voter: bool,
}

impl ShardAnnouncement {
    /// Describes a shard. Returns `None` unless the local replica is its elected leader.
    pub(super) fn of<D: Domain>(shard: &Shard<D>) -> Option<Self> {
        let (leader, catching_up) = {
            let metrics = shard.group.raft()?.metrics();
            let metrics = metrics.borrow_watched();
            if metrics.current_leader != Some(shard.replica_id) || metrics.running_state.is_err() {
                return None;
            }
            let membership = metrics.membership_config.membership();
            let is_behind = |learner: &ReplicaId| {
                let matched =
                    metrics.replication.as_ref().and_then(|all| all.get(learner)?.as_ref());
                matched.map_or(0, |it| it.index) + CAUGHT_UP_ENTRIES.get()
                    < metrics.last_log_index.unwrap_or(0)
            };
            let behind = membership.non_write_voter_ids().filter(is_behind);
            let nodes = behind.filter_map(|learner| Some(membership.get_node(&learner)?.id));
            (metrics.vote.leader_id, nodes.collect())
        };
        let applied = shard.applied.lock();
        Some(Self {
            shard: shard.id,
            leader,
            membership: CommittedMembership::of(&applied.membership),
            catching_up,
            commit: LogIndex(applied.log_id.map_or(0, |last| last.index)),
        })
    }

    /// Returns whether two announcements differ only in their commit index.
    pub(super) fn repeats(&self, other: &Self) -> bool {
        (self.shard, self.leader, &self.membership, &self.catching_up)
            == (other.shard, other.leader, &other.membership, &other.catching_up)
    }
}

impl CommittedMembership {
    fn of(applied: &StoredMembership) -> Option<Self> {
        let membership = applied.membership();
        let replica = |(id, node_address): (&ReplicaId, &NodeAddress)| AnnouncedReplica {
            id: *id,
            node_id: node_address.id,
            is_voter: membership.get_joint_config().iter().any(|voters| voters.contains(id)),
        };
        let index = LogIndex(applied.log_id().as_ref()?.index);
        Some(Self { index, replicas: membership.nodes().map(replica).collect() })
    }

    /// Returns the nodes of the voters, or those of the learners.
    pub(super) fn node_ids(&self, voters: bool) -> Vec<NodeId> {
        let replicas = self.replicas.iter().filter(|replica| replica.is_voter == voters);
        let mut node_ids: Vec<NodeId> = replicas.map(|replica| replica.node_id).collect();
        node_ids.sort_unstable();
        node_ids
    }
}
