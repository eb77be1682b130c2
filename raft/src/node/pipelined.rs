//! Executes pipelined statements, which a client sends without waiting for earlier responses. The code calls them a
//! series.
//!
//! They may be in flight together, provided that the result equals sequential execution even after a crash: each is
//! decided after its predecessor, and none is stored without it.
//!
//! - Consecutive statements for one shard are submitted immediately. They are decided in order, even if one waits for a
//!   reservation, and a shard's log has no gaps.
//! - A statement for another shard is submitted once all earlier ones have reached the log writer. A single node has
//!   one writer for all shards, so a crash preserves a prefix. Each change of shard costs one hop between leader tasks,
//!   and the whole series can share one sync.
//!
//! A concurrent reader that does not wait for the latest writes may briefly see a statement before its predecessor.
//!
//! In a cluster, a retry after a leader change could reorder statements, so each waits for its predecessor's response.

use futures::future::join_all;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Metadata;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::ShardId;

use crate::cancellation::WaitLimits;
use crate::error::WriteError;
use crate::leader::reply::{Reply, StatementReply};
use crate::node::Node;
use crate::node::execute::{Deadlines, QueueOptions, StatementInput};
use crate::request::{Outcome, Request};

/// A submitted statement's shard and pending reply.
type Waiting<D> = (ShardId, Reply<StatementReply<D>>);

/// A statement's requests and metadata.
type PipelinedWrite<D> = (Vec<Request<D>>, Metadata);

impl<D: Domain> Node<D> {
    /// Returns whether pipelined statements can be in flight together on this node.
    pub fn supports_pipelining(&self) -> bool {
        self.is_sole_voter()
    }

    /// Executes statements as if by sequential calls of [`Node::execute`], and returns their results in order. Each
    /// statement's requests must be for one aggregate.
    pub async fn execute_pipelined(
        &self,
        pipelined: Vec<PipelinedWrite<D>>,
        deadline: std::time::Duration,
    ) -> Vec<Result<Outcome, WriteError<D>>> {
        self.execute_pipelined_with_limits(pipelined, deadline.into()).await
    }

    /// Like [`Node::execute_pipelined`]. A cancellation applies to all statements.
    pub async fn execute_pipelined_with_limits(
        &self,
        pipelined: Vec<PipelinedWrite<D>>,
        limits: WaitLimits,
    ) -> Vec<Result<Outcome, WriteError<D>>> {
        let mut responses = Vec::with_capacity(pipelined.len());
        let mut pipelined = pipelined.into_iter();
        if self.supports_pipelining() && !limits.is_cancelled() {
            self.execute_together(&mut pipelined, &limits, &mut responses).await;
        }
        for (requests, metadata) in pipelined {
            responses
                .push(self.execute_with_limits(requests, metadata, limits.clone(), false).await);
        }
        responses
    }

    /// Executes statements concurrently. Leaves the remainder in `pipelined` if one does not reach the log writer in time.
    async fn execute_together(
        &self,
        pipelined: &mut std::vec::IntoIter<PipelinedWrite<D>>,
        limits: &WaitLimits,
        responses: &mut Vec<Result<Outcome, WriteError<D>>>,
    ) {
        let until = Deadlines::from_now(limits.clone());
        let shard_of =
            |(requests, _): &PipelinedWrite<D>| Some(self.shard_of(&requests.first()?.id));
        let shards: Vec<ShardId> = pipelined.as_slice().iter().map_while(shard_of).collect();
        let last_hop = shards.windows(2).rposition(|two| two[0] != two[1]);

        let id = self.next_write();
        let mut waiting: Vec<Waiting<D>> = Vec::with_capacity(shards.len());
        // The number of statements known to have reached the log writer.
        let mut handed_over = 0;
        for (number, shard) in shards.into_iter().enumerate() {
            // A crash must leave a prefix of the statements, so the earlier ones reach the log writer before another
            // shard gets the next.
            let is_hop = waiting.last().is_some_and(|(before, _)| *before != shard);
            if is_hop && !planted::has(Bug::PipelinedStatementOvertakes) {
                let before = waiting[handed_over..].iter_mut().map(|(_, it)| it.handed_over());
                let in_time = tokio::time::timeout_at(until.started, join_all(before));
                if !matches!(limits.unless_cancelled(in_time).await, Some(Ok(_))) {
                    break;
                }
                handed_over = waiting.len();
            }

            let Some((requests, mut metadata)) = pipelined.next() else { break };
            let transaction = self.transaction_of(&mut metadata);
            let has_followers = last_hop.is_some_and(|last| number <= last);
            let options =
                QueueOptions { pipeline_id: Some(id), has_followers, ..QueueOptions::default() };
            let statement = StatementInput::new(requests, metadata, transaction);
            waiting.push((shard, self.put(shard, statement, options)));
        }

        for (shard, reply) in waiting {
            responses.push(match self.await_response(shard, reply, until.left()).await {
                Ok(StatementReply::Done(response)) => response,
                // A request that is too large for an empty entry cannot be stored at all.
                Ok(StatementReply::TooLong(..)) => Err(WriteError::TooLarge),
                Ok(StatementReply::NeedsKeyLocks) => unreachable!("the statement has no keys"),
                Err(error) => Err(error),
            });
        }
    }
}
