//! The contents of a leader announcement, and their encoding.

use openraft::async_runtime::watch::WatchReceiver;
use rotabase_engine::domain::{DecodeError, Domain};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::varint::Reader;

use crate::remote::codec::Codec;
use crate::replica::type_config::{LeaderId, NodeAddress, NodeId, ReplicaId, StoredMembership};
use crate::shard::{CAUGHT_UP_ENTRIES, Shard};

/// The state of all shards that one node leads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Announcement {
    pub(crate) from: NodeAddress,
    /// The sender's hybrid clock.
    pub(crate) clock: Timestamp,
    pub(crate) shards: Vec<ShardAnnouncement>,
}

/// The state of one shard, as its leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ShardAnnouncement {
    pub(crate) shard: ShardId,
    pub(crate) leader: LeaderId,
    /// The newest applied membership, if the leader has applied one.
    pub(crate) membership: Option<CommittedMembership>,
    /// The nodes whose learners are still copying the log.
    pub(crate) catching_up: Vec<NodeId>,
    /// The index of the last applied entry.
    pub(crate) commit: LogIndex,
}

/// A membership whose log entry is committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CommittedMembership {
    pub(crate) index: LogIndex,
    pub(crate) replicas: Vec<AnnouncedReplica>,
}

/// One replica of a [`CommittedMembership`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

impl Codec for Announcement {
    fn put(&self, out: &mut Vec<u8>) {
        self.from.put(out);
        self.clock.put(out);
        self.shards.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { from: Codec::get(from)?, clock: Codec::get(from)?, shards: Codec::get(from)? })
    }
}

impl Codec for ShardAnnouncement {
    fn put(&self, out: &mut Vec<u8>) {
        self.shard.put(out);
        self.leader.put(out);
        self.membership.put(out);
        self.catching_up.put(out);
        self.commit.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            shard: Codec::get(from)?,
            leader: Codec::get(from)?,
            membership: Codec::get(from)?,
            catching_up: Codec::get(from)?,
            commit: Codec::get(from)?,
        })
    }
}

impl Codec for CommittedMembership {
    fn put(&self, out: &mut Vec<u8>) {
        self.index.put(out);
        self.replicas.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { index: Codec::get(from)?, replicas: Codec::get(from)? })
    }
}

impl Codec for AnnouncedReplica {
    fn put(&self, out: &mut Vec<u8>) {
        self.id.0.put(out);
        self.node_id.put(out);
        self.is_voter.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let id = ReplicaId(Codec::get(from)?);
        Ok(Self { id, node_id: Codec::get(from)?, is_voter: Codec::get(from)? })
    }
}
