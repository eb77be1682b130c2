//! Transfers a shard's leadership to another node.

use openraft::async_runtime::watch::WatchReceiver;
use rotabase_engine::domain::Domain;
use rotabase_engine::position::ShardId;

use crate::error::WriteError;
use crate::node::Node;
use crate::remote::LeaderHandle;
use crate::replica::type_config::NodeId;

impl<D: Domain> Node<D> {
    /// Starts transferring a shard's leadership to another voter, which must have caught up. Statements rejected during
    /// the transfer store nothing.
    pub async fn transfer_leader(&self, shard: ShardId, to: NodeId) -> Result<(), WriteError<D>> {
        match self.inner.known_leader(shard) {
            Some(LeaderHandle::Remote(leader)) => leader.transfer(to).await,
            Some(LeaderHandle::Local(_)) => self.transfer_on_request(shard, to).await,
            None => Err(WriteError::Unavailable { shard }),
        }
    }

    /// Like [`Self::transfer_local`], for a transfer that this node must not undo because of its load.
    pub(crate) async fn transfer_on_request(
        &self,
        shard: ShardId,
        to: NodeId,
    ) -> Result<(), WriteError<D>> {
        if to != self.inner.config.node_address.id {
            self.inner.affinity.pause_if_keeping();
        }
        self.transfer_local(shard, to).await
    }

    /// Starts transferring the leadership of a shard that this node leads.
    pub(crate) async fn transfer_local(
        &self,
        shard: ShardId,
        to: NodeId,
    ) -> Result<(), WriteError<D>> {
        let shard = self.inner.shard(shard).ok_or(WriteError::Unavailable { shard })?;
        let unavailable = || WriteError::Unavailable { shard: shard.id };
        let replica = shard.group.raft().ok_or_else(unavailable)?;
        let target = {
            let metrics = replica.server_metrics();
            let metrics = metrics.borrow_watched();
            let membership = metrics.membership_config.membership();
            let voters: Vec<_> = membership.voter_ids().collect();
            let target = membership
                .nodes()
                .find(|(replica, node_address)| node_address.id == to && voters.contains(replica));
            target.map(|(replica, _)| *replica)
        };
        let target = target.ok_or_else(unavailable)?;
        // openraft would reject writes until the transfer times out and another election ends.
        if target == shard.replica_id {
            return Ok(());
        }
        self.inner.transfers.note_transfer(&shard.status(), to);
        replica.trigger().transfer_leader(target).await.map_err(|_| shard.closed())
    }
}
