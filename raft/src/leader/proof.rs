//! Proofs of leadership, for the responses that have no log entry of their own.
//!
//! A leader can be deposed without noticing. A response that depends on its state therefore needs evidence, gathered
//! after the request arrived, that no later leader had been elected. [`prove_leaderships`] is the only source of
//! that evidence. "Proof of leadership" in `docs/internals/replication.md` has the safety argument.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::{join_all, try_join_all};
use futures::stream::FuturesUnordered;
use openraft::ReadPolicy;
use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, ShardId};

use super::votes::{VoteRequests, Votes};
use crate::error::WriteError;
use crate::replica::type_config::{LeaderId, LogId, NodeId, ReplicaId, StoredMembership};
use crate::shard::{Group, Shard};
use crate::transport::Replica;
use crate::transport::raft_state::read_raft_state;

/// Evidence that no leader after `leader` had been elected when a request arrived.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Proof {
    pub(crate) leader: LeaderId,
    /// Covers all entries that were committed when the request arrived.
    pub(crate) index: LogIndex,
}

impl Proof {
    fn at(log_id: LogId) -> Self {
        Self { leader: log_id.leader_id, index: LogIndex(log_id.index) }
    }
}

/// A leader's commit position and its newest membership, as of one moment.
struct LeaderState {
    committed: LogId,
    /// The sets of voters, of which a joint membership has two.
    voter_sets: Vec<Vec<(ReplicaId, NodeId)>>,
}

impl LeaderState {
    fn new(committed: LogId, membership: &StoredMembership) -> Option<Self> {
        let with_node = |voter: &ReplicaId| Some((*voter, membership.get_node(voter)?.id));
        let sets = membership.get_joint_config().iter();
        let voter_sets = sets.map(|set| set.iter().map(with_node).collect());
        Some(Self { committed, voter_sets: voter_sets.collect::<Option<_>>()? })
    }

    fn voters(&self) -> impl Iterator<Item = (ReplicaId, NodeId)> {
        self.voter_sets.iter().flatten().copied()
    }

    /// Returns whether `supporters` include a majority of each set of voters.
    fn is_quorum(&self, supporters: &BTreeSet<ReplicaId>) -> bool {
        assert!(!self.voter_sets.is_empty(), "a leader has a membership");
        self.voter_sets.iter().all(|set| {
            let count = set.iter().filter(|(voter, _)| supporters.contains(voter)).count();
            count + usize::from(planted::has(Bug::MinorityConfirms)) > set.len() / 2
        })
    }

    /// Returns whether a replica's saved vote shows that it has elected no later leader.
    fn is_supported_by(&self, vote: Option<LeaderId>) -> bool {
        vote == Some(self.committed.leader_id)
            || (vote.is_some() && planted::has(Bug::LaterVoteCounted))
    }
}

/// The replicas whose votes support one shard's leader.
struct Tally {
    shard: ShardId,
    state: LeaderState,
    supporters: BTreeSet<ReplicaId>,
}

impl Tally {
    fn count(&mut self, votes: &Votes) {
        for (voter, _) in self.state.voters() {
            if !self.supporters.contains(&voter)
                && self.state.is_supported_by(votes.of(self.shard, voter))
            {
                self.supporters.insert(voter);
            }
        }
    }

    fn has_quorum(&self) -> bool {
        self.state.is_quorum(&self.supporters)
    }
}

/// Proves that this node leads `shards`, and returns their proofs in the same order. Call it after the request has
/// arrived. `known` must also have been read after that, and saves the round trip if it completes all quorums.
pub(crate) async fn prove_leaderships<D: Domain>(
    shards: &[&Shard<D>],
    known: &Votes,
) -> Result<Vec<Proof>, WriteError<D>> {
    let mut tallies = Vec::with_capacity(shards.len());
    for shard in shards {
        if shard.group.has_ended() {
            return Err(shard.closed());
        }
        tallies.push(shard.begin_tally(known));
    }
    let mut tallies = join_all(tallies).await;

    let mut incomplete: Vec<&mut Tally> = tallies.iter_mut().flatten().collect();
    incomplete.retain(|tally| !tally.has_quorum());
    // All shards of a node share their configuration and their vote requests.
    if !incomplete.is_empty()
        && let Some(replica) = shards[0].group.raft()
    {
        // Votes share their connection with log entries, so heartbeats can be faster during a bulk load.
        let timeout = Duration::from_millis(replica.config().heartbeat_interval);
        let counted = count_peer_votes::<D>(&shards[0].vote_requests, incomplete);
        let _ = tokio::time::timeout(timeout, counted).await;
    }

    let mut proofs = Vec::with_capacity(shards.len());
    for (shard, tally) in shards.iter().zip(tallies) {
        proofs.push(shard.finish_proof(tally));
    }
    try_join_all(proofs).await
}

/// Requests the missing votes once from each peer, and counts the responses until every tally has a quorum.
async fn count_peer_votes<D: Domain>(
    requests: &Arc<VoteRequests>,
    mut incomplete: Vec<&mut Tally>,
) {
    let mut peers = BTreeSet::new();
    for tally in &incomplete {
        let missing = tally.state.voters().filter(|(voter, _)| !tally.supporters.contains(voter));
        peers.extend(missing.map(|(_, node_id)| node_id));
    }
    let mut responses: FuturesUnordered<_> =
        peers.into_iter().map(|peer| requests.next_response::<D>(peer)).collect();

    while let Some(response) = responses.next().await {
        let Ok(votes) = response else { continue };
        for tally in &mut incomplete {
            tally.count(&votes);
        }

        incomplete.retain(|tally| !tally.has_quorum());
        if incomplete.is_empty() {
            return;
        }
    }
}

impl<D: Domain> Shard<D> {
    /// Like [`prove_leaderships`], for one shard.
    pub(crate) async fn prove_leadership(&self, known: &Votes) -> Result<Proof, WriteError<D>> {
        Ok(prove_leaderships(&[self], known).await?[0])
    }

    /// Returns the leadership that this replica believes to hold, and its commit index. It sends no message.
    pub(crate) async fn presumed_leadership(&self) -> Option<(LeaderId, LogIndex)> {
        match &self.group {
            Group::Raft(replica) => {
                let Proof { leader, index } =
                    Proof::at(self.leader_state(replica).await?.committed);
                Some((leader, index))
            }
            Group::SoleVoter(status) => Some((status.leader, status.committed())),
        }
    }

    /// Counts this replica's vote and the `known` votes. Returns `None` if votes cannot prove its leadership.
    async fn begin_tally(&self, known: &Votes) -> Option<Tally> {
        let state = self.leader_state(self.group.raft()?).await?;
        if !state.is_supported_by(self.saved_vote()) {
            return None;
        }

        let mut tally = Tally { shard: self.id, state, supporters: BTreeSet::new() };
        tally.supporters.insert(self.replica_id);
        tally.count(known);
        Some(tally)
    }

    /// Returns the proof of a tally that has a quorum, and otherwise falls back to heartbeats.
    async fn finish_proof(&self, tally: Option<Tally>) -> Result<Proof, WriteError<D>> {
        if let Some(tally) = tally.filter(Tally::has_quorum) {
            return Ok(Proof::at(tally.state.committed));
        }
        match &self.group {
            Group::Raft(replica) => Box::pin(self.prove_by_heartbeats(replica)).await,
            Group::SoleVoter(status) => {
                Ok(Proof { leader: status.leader, index: status.committed() })
            }
        }
    }

    /// Returns `None` unless this replica has committed an entry as leader since it was opened, and knows of no later
    /// commit.
    async fn leader_state(&self, replica: &Replica) -> Option<LeaderState> {
        if !self.leads() {
            return None;
        }
        let state = match self.idle_state() {
            Some(state) => state,
            None => {
                let read = read_raft_state(replica, |state| {
                    if !state.server_state.is_leader() {
                        return None;
                    }

                    let committed = state.cluster_committed().copied()?;
                    LeaderState::new(committed, state.membership_state.effective())
                });
                Box::pin(read).await.ok()??
            }
        };
        (state.committed.leader_id.node_id == self.replica_id).then_some(state)
    }

    /// Returns the state if the whole log is applied, which avoids waking the replica's task.
    fn idle_state(&self) -> Option<LeaderState> {
        let (last, _) = self.log.last(self.id)?;
        let applied = self.applied.lock();
        LeaderState::new(applied.log_id.filter(|it| it.index == last.0)?, &applied.membership)
    }

    /// Uses openraft's `ReadIndex`, which also makes a deposed leader step down.
    async fn prove_by_heartbeats(&self, replica: &Replica) -> Result<Proof, WriteError<D>> {
        match self.pending_reads.track(replica.get_read_log_id(ReadPolicy::ReadIndex)).await {
            Ok((read, _)) => Ok(Proof::at(*read.log_id())),
            Err(error) if error.fatal().is_some() => Err(self.closed()),
            Err(error) => {
                let leader = error.forward_to_leader().and_then(|it| it.leader_node.clone());
                Err(WriteError::not_led(self.id, leader))
            }
        }
    }

    /// Returns the leader or candidate of this replica's durable vote. A vote counts in an election only once it is
    /// visible here.
    pub(super) fn saved_vote(&self) -> Option<LeaderId> {
        self.replica_log.vote().map(|vote| vote.leader_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joint_membership_needs_a_majority_of_both_sets() {
        let set = |ids: [u32; 3]| ids.map(|id| (ReplicaId(id.into()), NodeId(id))).to_vec();
        let committed = LogId { leader_id: LeaderId { term: 1, node_id: ReplicaId(1) }, index: 1 };
        let state = LeaderState { committed, voter_sets: vec![set([1, 2, 3]), set([1, 4, 5])] };
        let is_quorum = |ids: [u64; 3]| state.is_quorum(&ids.map(ReplicaId).into());
        assert!(is_quorum([1, 2, 4]));
        assert!(!is_quorum([1, 2, 3]) && !is_quorum([1, 4, 5]));
        assert!(!is_quorum([1, 2, 6]), "a learner does not count");
    }
}
