//! The status of a local shard, for monitoring and cluster management.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;
use rotabase_engine::domain::Domain;
use rotabase_engine::position::{LogIndex, ShardId};
use serde::{Deserialize, Serialize};

use super::{Group, Shard};
use crate::replica::sole_voter::SoleVoterStatus;
use crate::replica::type_config::{NodeAddress, NodeId, ReplicaId};
use crate::transport::Replica;

/// The status of a shard, as seen by one node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ShardStatus {
    /// The shard's id.
    pub shard: ShardId,
    /// The shard's leader, if known.
    pub leader: Option<NodeAddress>,
    /// Whether this node leads the shard and accepts commands.
    pub leading: bool,
    /// The current Raft term.
    pub term: u64,
    /// The index of the last log entry.
    pub last_index: LogIndex,
    /// The index of the last log entry that is committed and applied here.
    pub applied: LogIndex,
    /// The number of commands in the leader task's queue.
    pub waiting: usize,
    /// The error that stopped the shard, if any.
    pub error: Option<String>,
    /// The nodes with a voting replica.
    pub voters: Vec<NodeId>,
    /// The nodes with a non-voting replica.
    pub learners: Vec<NodeId>,
    /// Whether this node has a replica. If not, both indexes are the commit index that the leader last announced.
    pub stored: bool,
}

impl ShardStatus {
    /// Returns the status of a shard that this node does not store, without its leader and membership.
    pub(crate) fn absent(shard: ShardId, commit: LogIndex) -> Self {
        Self {
            shard,
            leader: None,
            leading: false,
            term: 0,
            last_index: commit,
            applied: commit,
            waiting: 0,
            error: None,
            voters: Vec::new(),
            learners: Vec::new(),
            stored: false,
        }
    }
}

/// Heartbeat intervals without a response from a quorum, after which a leader counts as isolated. Another leader may have
/// been elected by then.
const QUORUM_SILENCE_HEARTBEATS: u64 = 8;

impl<D: Domain> Shard<D> {
    /// Returns whether this node leads the shard but has had no recent response from a quorum.
    pub(crate) fn has_lost_quorum(&self) -> bool {
        let Some(replica) = self.group.raft() else { return false };
        if !self.others_vote() {
            return false;
        }

        let metrics = replica.metrics();
        let acknowledged = metrics.borrow_watched().last_quorum_acked;
        let silence_max = replica.config().heartbeat_interval * QUORUM_SILENCE_HEARTBEATS;
        acknowledged.is_some_and(|at| at.elapsed() >= Duration::from_millis(silence_max))
    }

    pub(crate) fn status(&self) -> ShardStatus {
        match &self.group {
            Group::Raft(replica) => self.status_among(replica),
            Group::SoleVoter(status) => self.single_node_status(status),
        }
    }

    fn single_node_status(&self, status: &SoleVoterStatus) -> ShardStatus {
        let failure = self.log.failure().map(|failure| failure.to_string());
        let ended = || status.has_ended().then(|| "the shard is closed".to_owned());
        ShardStatus {
            shard: self.id,
            leader: (!status.has_ended()).then(|| status.node_address.clone()),
            leading: self.leading.load(Ordering::Acquire),
            term: status.leader.term,
            last_index: self.log.last(self.id).map_or(LogIndex(0), |(last, _)| last),
            applied: self.applied_index(),
            waiting: self.queue.commands(),
            error: failure.or_else(ended),
            voters: vec![status.node_address.id],
            learners: Vec::new(),
            stored: true,
        }
    }

    fn status_among(&self, replica: &Replica) -> ShardStatus {
        let metrics = replica.metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics
            .current_leader
            .and_then(|leader| metrics.membership_config.membership().get_node(&leader).cloned());

        let membership = metrics.membership_config.membership();
        let votes: BTreeSet<ReplicaId> = membership.voter_ids().collect();
        let (voters, learners): (Vec<_>, Vec<_>) =
            membership.nodes().partition(|(replica, _)| votes.contains(replica));
        let node_ids = |replicas: Vec<(&ReplicaId, &NodeAddress)>| {
            replicas.into_iter().map(|(_, node_address)| node_address.id).collect::<Vec<_>>()
        };
        let voters = node_ids(voters);
        let learners = node_ids(learners);

        let failure = self.log.failure().map(|failure| failure.to_string());
        let error =
            failure.or_else(|| metrics.running_state.as_ref().err().map(ToString::to_string));

        ShardStatus {
            shard: self.id,
            leader,
            leading: self.leading.load(Ordering::Acquire),
            term: metrics.current_term,
            last_index: LogIndex(metrics.last_log_index.unwrap_or(0)),
            applied: LogIndex(metrics.last_applied.map_or(0, |applied| applied.index)),
            waiting: self.queue.commands(),
            error,
            voters,
            learners,
            stored: true,
        }
    }
}
