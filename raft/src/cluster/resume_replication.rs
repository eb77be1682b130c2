//! Resumes replication as soon as the transport reconnects to a node.
//!
//! A leader backs off for up to a second between attempts to reach an unresponsive replica. Resetting the backoff lets
//! the replica catch up immediately.

use std::sync::Arc;

use openraft::async_runtime::watch::WatchReceiver;
use rotabase_engine::domain::Domain;

use crate::node::NodeInner;
use crate::replica::type_config::{NodeId, ReplicaId};
use crate::transport::Replica;

/// Resets the replication backoff for a node's replicas in all locally led shards.
pub(crate) async fn resume_replication<D: Domain>(node: Arc<NodeInner<D>>, node_id: NodeId) {
    for shard in node.shards.iter().filter(|shard| shard.leads()) {
        let Some(raft) = shard.group.raft() else { continue };
        let Some(replica) = replica_on(raft, node_id) else { continue };
        if let Err(error) = raft.trigger().reset_backoff([replica]).await {
            tracing::debug!(shard = shard.id.0, %error, "the replica is closed");
        }
    }
}

fn replica_on(raft: &Replica, node_id: NodeId) -> Option<ReplicaId> {
    let metrics = raft.server_metrics();
    let metrics = metrics.borrow_watched();
    let mut replicas = metrics.membership_config.membership().nodes();
    replicas.find(|(_, host)| host.id == node_id).map(|(replica, _)| *replica)
}
