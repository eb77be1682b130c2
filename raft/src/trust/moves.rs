//! Stops the older data directory of a member that was moved by copying.
//!
//! The older directory has forgotten the entries and votes of the newer one. A directory therefore counts its changes of
//! peer address, and each peer stores the highest count that it has accepted. Both ends of a connection
//! [exchange](super::comparison) the counts. A node whose peer knows a higher count stays stopped, as after a rollback.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::db::StoreError;
use rotabase_engine::position::ShardId;
use rotabase_engine::supervision::supervised;
use rotabase_engine::writer::WriteTask;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::exclusion::address_for_remedy;
use super::{Exclusion, Peers, Trust};
use crate::codec::{Codec, pack, unpack};
use crate::replica::type_config::NodeId;
use crate::storage::shard_log::{ShardLog, submit_and_wait};

/// The names of the records with this directory's count, the peers' counts, and [`OutdatedDirectory::peer`].
const OWN_RECORD: &str = "moves";
const PEERS_RECORD: &str = "peer_moves";
const OUTDATED_RECORD: &str = "outdated";

/// Durably counts a change of this node's peer address in the system shard's `log`. Call it before the network starts.
pub async fn count_move(log: &ShardLog) -> Result<(), StoreError> {
    let value = pack(&(stored::<u64>(log, OWN_RECORD)?.unwrap_or(0) + 1));
    let record = |done| WriteTask::Meta { shard: ShardId(0), name: OWN_RECORD, value, done };
    submit_and_wait(log, record).await
}

fn stored<T: Codec>(log: &ShardLog, name: &str) -> Result<Option<T>, StoreError> {
    Ok(log.meta(ShardId(0), name)?.map(|record| unpack(&record)).transpose()?)
}

/// The finding that a member has run at another address, with a copy of this data directory. That copy can be stale.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutdatedDirectory {
    /// The member that has moved.
    pub node_id: NodeId,
    /// The address of the peer that knew of the move.
    pub peer: String,
}

impl OutdatedDirectory {
    /// Returns the steps that return the node to service.
    pub fn remedy(&self) -> String {
        let Self { node_id, peer } = self;
        format!(
            "Stop this node and move its data directory aside. Keep it, because it can have writes \
             that the other directory lacks. Run node {node_id} with the other directory, or with \
             a copy that you take while it is stopped. If that directory is lost or stale, and the \
             other nodes have a quorum without this one, start an empty one with `--join {peer}`, \
             and then run `rotabase cluster remove {node_id} --peer {peer}`."
        )
    }
}

impl fmt::Display for OutdatedDirectory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "node {} has moved to another address with a copy of this data directory, and may have \
             voted there",
            self.node_id
        )
    }
}

/// The counts of moves that one end of a connection knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct MoveCounts {
    /// The count of the sender's own directory.
    pub(super) sender: u64,
    /// The highest count that the sender has accepted from the receiver's number.
    pub(super) receiver: u64,
}

/// A node's knowledge of its own moves and those of its peers.
#[derive(Debug, Default)]
pub(super) struct Moves {
    own: u64,
    /// The highest accepted count of each peer that has moved.
    peers: watch::Sender<BTreeMap<NodeId, u64>>,
    /// The count of each peer's latest directory whose rejection was logged.
    warned: Mutex<BTreeMap<NodeId, u64>>,
}

impl Moves {
    /// Loads the counts from the system shard's `log`, and stores those of the peers there while it is open.
    pub(super) fn kept_in(log: &Arc<ShardLog>) -> Result<Self, StoreError> {
        let own = stored(log, OWN_RECORD)?.unwrap_or(0);
        let peers: Vec<(NodeId, u64)> = stored(log, PEERS_RECORD)?.unwrap_or_default();
        let (peers, mut changes) = watch::channel(BTreeMap::from_iter(peers));

        let log = Arc::downgrade(log);
        tokio::spawn(supervised(async move {
            while changes.changed().await.is_ok() {
                let Some(log) = log.upgrade() else { return };
                let value = pack(&Vec::from_iter(changes.borrow_and_update().clone()));
                let record =
                    |done| WriteTask::Meta { shard: ShardId(0), name: PEERS_RECORD, value, done };
                if let Err(error) = submit_and_wait(&log, record).await {
                    tracing::warn!(%error, "could not record the move of another node");
                }
            }
        }));
        Ok(Self { own, peers, warned: Mutex::default() })
    }

    /// Returns the counts that this node sends to `peer`.
    pub(super) fn counts(&self, peer: NodeId) -> MoveCounts {
        let receiver = self.peers.borrow().get(&peer).copied().unwrap_or(0);
        MoveCounts { sender: self.own, receiver }
    }
}

impl Trust {
    /// Excludes this node if an earlier run has found its directory outdated.
    pub(crate) fn load_outdated(
        &self,
        peers: &dyn Peers,
        log: &ShardLog,
    ) -> Result<(), StoreError> {
        if let Some(peer) = stored(log, OUTDATED_RECORD)? {
            self.report_outdated(peers, peer);
        }
        Ok(())
    }

    /// Acts on the counts that `peer` has sent. [`Self::check_peer`] then fails if either directory is outdated.
    pub(super) fn compare_moves(&self, peers: &dyn Peers, peer: NodeId, received: MoveCounts) {
        if received.receiver > self.moves.own {
            let address = address_for_remedy(peers, peer);
            let value = pack(&address);
            if self.report_outdated(peers, address) {
                self.store_finding(OUTDATED_RECORD, value);
            }
            return;
        }

        let count = received.sender;
        if count < self.moves.counts(peer).receiver {
            return self.warn_of_directory(peer, count, "a directory from before its move");
        }

        let has_moved = self.moves.peers.send_if_modified(|counts| {
            let is_higher = count > counts.get(&peer).copied().unwrap_or(0);
            if is_higher {
                counts.insert(peer, count);
            }
            is_higher
        });
        // An established connection can only lead to the older directory.
        if has_moved {
            peers.reconnect_established(peer);
        }
    }

    /// Logs once that this node rejects the directory of `peer` that has this count of moves.
    pub(super) fn warn_of_directory(&self, peer: NodeId, moves: u64, directory: &str) {
        if self.moves.warned.lock().insert(peer, moves) != Some(moves) {
            tracing::warn!("rejecting a process that runs as node {peer} with {directory}");
        }
    }

    /// Excludes this node and logs an error. Returns `false`, and does neither, if the finding is not new.
    fn report_outdated(&self, peers: &dyn Peers, peer: String) -> bool {
        let outdated = OutdatedDirectory { node_id: self.node_id, peer };
        let is_first = self.exclude(peers, Exclusion::Outdated(outdated.clone()));
        if is_first {
            tracing::error!(
                "{outdated}. This node no longer votes or accepts statements. {}",
                outdated.remedy()
            );
        }
        is_first
    }
}
