//! Sends a [`Barrier`] to a node that leads some of its shards.

use rotabase_engine::domain::Domain;
use rotabase_engine::position::{LogIndex, ShardId};

use super::RemoteLeader;
use super::message::LeaderRequest;
use crate::error::WriteError;
use crate::leader::votes::Votes;
use crate::node::barrier::Barrier;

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
        let request = LeaderRequest::Barrier { shards, barrier: barrier.clone(), votes };
        self.ask::<D, _>(&request).await.unwrap_or_else(|_| self.unavailable())
    }
}
