//! Keeps members apart whose committed log entries differ.
//!
//! That happens only after a quorum has forgotten its log, as when two of three disks are restored from snapshots. The
//! [comparison](super::comparison) of a new connection or the check of an append finds the difference. Neither member
//! can know which history is right, so both only reject each other, and store nothing. The side with a quorum continues.
//! A finding stands even after an election has overwritten the entry, because a client may have got its acknowledgement.

use std::collections::BTreeMap;
use std::fmt;

use futures::future::try_join_all;
use openraft::raft::AppendEntriesRequest;
use parking_lot::RwLock;
use rotabase_engine::position::{LogIndex, ShardId};
use serde::{Deserialize, Serialize};

use super::{Peers, Trust};
use crate::cluster::CONTROL_SPACE;
use crate::replica::log::ReplicaLog;
use crate::replica::type_config::{NodeId, ReplicaId, TypeConfig};

/// The network space and the number of a shard.
pub(crate) type LogName = (u8, ShardId);

/// An entry at or before which the logs of two members differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Difference {
    pub(super) log: LogName,
    pub(super) index: LogIndex,
}

/// The finding that another member has committed other log entries than this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// The other member.
    pub peer: NodeId,
    pub(super) difference: Difference,
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Difference { log: (space, shard), index } = self.difference;
        write!(f, "the logs of this node and node {} differ at or before ", self.peer)?;
        if space == CONTROL_SPACE {
            write!(f, "entry {} of the system shard", index.0)
        } else {
            write!(f, "entry {} of shard {shard}", index.0)
        }
    }
}

impl std::error::Error for Divergence {}

/// The latest difference from each peer.
#[derive(Debug, Default)]
pub(super) struct Differences {
    /// The peers that this node rejects.
    rejected: RwLock<BTreeMap<NodeId, Difference>>,
    /// The peers for which a copied directory was rejected. Only messages use these.
    copies: RwLock<BTreeMap<NodeId, Difference>>,
}

fn listed(differences: &BTreeMap<NodeId, Difference>) -> Vec<Divergence> {
    differences.iter().map(|(&peer, &difference)| Divergence { peer, difference }).collect()
}

impl Trust {
    /// Returns the peers that this node rejects because their logs differ from its own.
    pub(crate) fn divergences(&self) -> Vec<Divergence> {
        listed(&self.differences.rejected.read())
    }

    /// Returns the peers under whose numbers this node has met a copied directory with another log.
    pub(crate) fn diverged_copies(&self) -> Vec<Divergence> {
        listed(&self.differences.copies.read())
    }

    pub(super) fn divergence(&self, peer: NodeId) -> Option<Divergence> {
        let difference = *self.differences.rejected.read().get(&peer)?;
        Some(Divergence { peer, difference })
    }

    /// Rejects a peer in all shards. If that is new, logs an error and closes the connections to the peer.
    pub(super) fn note_divergence(&self, peers: &dyn Peers, divergence: Divergence) {
        let Divergence { peer, difference } = divergence;
        if self.differences.rejected.write().insert(peer, difference).is_some() {
            return;
        }

        tracing::error!(
            "{divergence}, probably because disks were restored from snapshots or cloned. The two \
             nodes reject each other, and only a side with a quorum continues. Keep the data \
             directories of both sides: each can have acknowledged writes that the other lacks."
        );
        peers.reconnect(peer);
        self.save_commit_indexes();
    }

    /// Records that the log of a copied directory differs, unless its original is connected. It rejects no peer.
    pub(super) fn note_diverged_copy(
        &self,
        peers: &dyn Peers,
        Divergence { peer, difference }: Divergence,
    ) {
        if !peers.is_connected(peer) {
            self.differences.copies.write().insert(peer, difference);
        }
    }

    /// Forgets the copies of `peer`, after one of its directories has agreed with this node's log.
    pub(super) fn forget_diverged_copy(&self, peer: NodeId) {
        self.differences.copies.write().remove(&peer);
    }

    /// Stores each commit index without waiting for the next append. After a crash, the newest entries would otherwise
    /// look uncommitted, and the rejected peer could win an election and overwrite them.
    fn save_commit_indexes(&self) {
        let logs: Vec<_> = self.replica_logs.read().values().cloned().collect();
        tokio::spawn(self.supervisor.task(async move {
            let syncs = logs.iter().map(ReplicaLog::sync_committed_mark);
            if let Err(error) = try_join_all(syncs).await {
                tracing::warn!(%error, "could not store a commit index");
            }
        }));
    }

    /// Accepts a peer again after a comparison has refuted a difference, unless another one was found meanwhile.
    pub(super) fn forget_divergence(&self, peer: NodeId, refuted: Difference) {
        let mut differences = self.differences.rejected.write();
        if differences.get(&peer) == Some(&refuted) {
            differences.remove(&peer);
            tracing::info!("the log of node {peer} no longer differs from this node's");
        }
    }

    /// Fails and rejects `leader` if its append contradicts a committed entry. The append must then get no response,
    /// because a conflict would signal a rollback.
    pub(crate) fn check_append(
        &self,
        peers: &dyn Peers,
        leader: NodeId,
        (space, shard): LogName,
        replica: ReplicaId,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Result<(), Divergence> {
        // A replica leaves before its log is deleted, so the lock keeps a successor's entries out of the comparison.
        let logs = self.replica_logs.read();
        let log = logs.get(&(space, shard, replica));
        let Some(index) = log.and_then(|log| log.contradicted_by(request)) else { return Ok(()) };
        drop(logs);

        let difference = Difference { log: (space, shard), index };
        let divergence = Divergence { peer: leader, difference };
        if self.divergence(leader).is_none() {
            // The leader's followers share its history, but send no appends, so only a new comparison finds their
            // difference. This node would otherwise count them towards its quorum.
            for peer in peers.members().into_iter().filter(|peer| *peer != leader) {
                peers.reconnect(peer);
            }
        }
        self.note_divergence(peers, divergence);
        Err(divergence)
    }
}
