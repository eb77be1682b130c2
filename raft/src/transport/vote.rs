//! A vote request as the peer protocol carries it.
//!
//! A voter disregards its leader's lease for a candidate to which that leader has transferred the leadership. openraft
//! identifies the transferring leader by its vote, but the protocol has only a flag. The candidate's term directly
//! follows that leader's, so the voter substitutes its own vote if it has the preceding term.

use openraft::errors::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};

use super::Replica;
use super::raft_state::read_raft_state;
use crate::replica::type_config::{LogId, TypeConfig, Vote};

/// A request for a vote or a pre-vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerVoteRequest {
    pub(crate) vote: Vote,
    pub(crate) last_log_id: Option<LogId>,
    /// Whether a leadership transfer started the election.
    pub(crate) is_transfer: bool,
}

impl From<VoteRequest<TypeConfig>> for PeerVoteRequest {
    fn from(request: VoteRequest<TypeConfig>) -> Self {
        let VoteRequest { vote, last_log_id, leadership_transfer_from } = request;
        Self { vote, last_log_id, is_transfer: leadership_transfer_from.is_some() }
    }
}

impl PeerVoteRequest {
    /// Asks `voter` for its vote.
    pub(crate) async fn vote(
        self,
        voter: &Replica,
    ) -> Result<VoteResponse<TypeConfig>, RaftError<TypeConfig>> {
        let mut request = VoteRequest::new(self.vote, self.last_log_id);
        if self.is_transfer {
            let current = read_raft_state(voter, |state| *state.vote_ref()).await?;
            request.leadership_transfer_from = self.transferring_leader(current);
        }
        voter.vote(request).await
    }

    /// Asks whether `voter` would grant its vote. A lease applies to every pre-vote.
    pub(crate) async fn pre_vote(
        self,
        voter: &Replica,
    ) -> Result<VoteResponse<TypeConfig>, RaftError<TypeConfig>> {
        voter.pre_vote(VoteRequest::new(self.vote, self.last_log_id)).await
    }

    /// Returns a voter's `current` vote if its leader can have started the transfer.
    fn transferring_leader(self, current: Vote) -> Option<Vote> {
        (current.leader_id.term + 1 == self.vote.leader_id.term).then_some(current)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::type_config::{LeaderId, ReplicaId};

    #[test]
    fn transfer_overrides_only_the_lease_of_the_preceding_term() {
        let vote = |term, replica, committed| Vote {
            leader_id: LeaderId { term, node_id: ReplicaId(replica) },
            committed,
        };
        let request =
            PeerVoteRequest { vote: vote(5, 2, false), last_log_id: None, is_transfer: true };
        assert_eq!(request.transferring_leader(vote(4, 1, true)), Some(vote(4, 1, true)));
        assert_eq!(request.transferring_leader(vote(5, 1, true)), None);
        assert_eq!(request.transferring_leader(vote(3, 1, true)), None);
    }
}
