//! Sends a [`Barrier`] to a node that leads some of its shards.

use futures::future::try_join_all;
use rotabase_engine::domain::Domain;
use rotabase_engine::position::{LogIndex, ShardId};

use super::RemoteLeader;
use super::message::LeaderRequest;
use crate::Feature;
use crate::error::WriteError;
use crate::leader::votes::Votes;
use crate::node::barrier::Barrier;
use crate::node::execute::QueueOptions;

/// The index of each requested shard, and the responding node's votes.
pub(crate) type BarrierResponse<D> = Result<(Vec<LogIndex>, Votes), WriteError<D>>;

impl RemoteLeader {
    /// Passes a barrier in `shards`, which the remote node must lead. `votes` must have been read after the barrier
    /// began.
    pub(crate) async fn pass_barrier<D: Domain>(
        &self,
        shards: Vec<ShardId>,
        barrier: &Barrier<D>,
        votes: Votes,
    ) -> BarrierResponse<D> {
        if self.transport.level() < Feature::VoteReports.version() {
            return Ok((self.pass_barrier_without_votes(shards, barrier).await?, Votes::default()));
        }
        let request = LeaderRequest::Barrier { shards, barrier: barrier.clone(), votes };
        self.ask::<D, _>(&request).await.unwrap_or_else(|_| self.unavailable())
    }

    /// Uses the requests of protocol versions up to 7.
    async fn pass_barrier_without_votes<D: Domain>(
        &self,
        shards: Vec<ShardId>,
        barrier: &Barrier<D>,
    ) -> Result<Vec<LogIndex>, WriteError<D>> {
        if barrier.fences.is_empty() {
            let request = LeaderRequest::ReadIndex { shards, instant: barrier.instant };
            return self.ask::<D, _>(&request).await.unwrap_or_else(|_| self.unavailable());
        }
        let probes = shards.into_iter().map(|shard| async move {
            let leader = Self { shard, ..self.clone() };
            let statement = barrier.statement(shard);
            Barrier::index_of(
                shard,
                leader
                    .execute(&statement, barrier.timeouts().into(), QueueOptions::default())
                    .await,
            )
        });
        try_join_all(probes).await
    }
}
