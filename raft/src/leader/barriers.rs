//! Responds to [barriers](crate::node::barrier) ahead of the statements that wait for their batch.
//!
//! A barrier covers only decided statements, and adds nothing to an entry. Waiting for a batch or a wave would only
//! delay it. One barrier would also count as a statement in every shard, and so release the others' wave too early.

use std::sync::Arc;

use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};

use super::LeaderTask;
use super::proposal::{Accepted, Response, WaitingResponses};
use super::reply::{Job, ShardStatement};
use crate::replica::type_config::LeaderId;
use crate::request::{Decided, Request};

impl<D: Domain> LeaderTask<D> {
    /// Takes the barriers out of the backlog, and returns whether it had any. A blocked one moves to the wait queue. The
    /// others get their responses once the entries that they need have committed.
    pub(super) fn pass_barriers(&mut self, leader: LeaderId) -> bool {
        if !self.backlog.iter().any(Job::is_barrier) {
            return false;
        }
        let mut responses = Vec::new();
        for _ in 0..self.backlog.len() {
            let Some(mut job) = self.backlog.pop_front() else { break };
            if !job.is_barrier() {
                self.backlog.push_back(job);
            } else if self.must_wait(&mut job) {
                self.let_wait(job);
            } else if job.is_barrier_after_locking() {
                self.shard.queue.count_down(job.commands());
                let proposal = self.last_proposal_for(job.requests());
                let response = Vec::from_iter(response_to(job));
                self.confirm_after(proposal, leader, self.shard.clock.tick(), response);
            } else {
                self.shard.queue.count_down(job.commands());
                responses.extend(response_to(job));
            }
        }
        self.confirm(leader, self.shard.clock.tick(), responses);
        true
    }

    /// Returns a proposal that commits no earlier than the last change of the requests' aggregates, or `None` if all their
    /// changes are applied.
    fn last_proposal_for(&self, requests: &[Request<D>]) -> Option<Arc<WaitingResponses<D>>> {
        if planted::has(Bug::WritesInFlightSkipped) {
            return None;
        }

        let last = requests.iter().filter_map(|it| self.speculation.last_change(&it.id)).max()?;
        let found = self.proposals.iter().find(|(sequence, _)| *sequence >= last);
        found.or(self.proposals.back()).map(|(_, responses)| Arc::clone(responses))
    }
}

/// Returns the response to a barrier, unless its requester has stopped waiting.
fn response_to<D: Domain>(job: Job<D>) -> Option<Response<D>> {
    let Job::Statement(ShardStatement { transaction, reply, barrier, .. }) = job else {
        return None;
    };
    let result = Ok(Accepted { decided: Decided::default(), transaction, last_ordinal: None });
    let proven = barrier.map(|barrier| barrier.proven);
    reply.take_up().then_some(Response::Statement { reply, result, proven })
}
