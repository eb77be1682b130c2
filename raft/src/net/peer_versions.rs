//! Tracks the protocol version that each member last used, and the members that share no version with this node.
//!
//! A member that is down still counts with its last version, even after this node restarts. A cluster that loses a
//! minority thus keeps its level. The record also holds the cluster's level, for a node that has joined but has not
//! received the cluster state yet.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::db::StoreError;
use rotabase_engine::position::ShardId;
use rotabase_engine::supervision::supervised;
use rotabase_engine::writer::WriteTask;
use tokio::sync::watch;

use super::handshake::VersionConflict;
use crate::codec::{pack, unpack};
use crate::replica::type_config::NodeId;
use crate::storage::shard_log::{ShardLog, submit_and_wait};

/// The name of the log metadata record that stores the versions.
const RECORD: &str = "spoken";

/// The key of the cluster's level among the versions. No member has this id.
const LEVEL: NodeId = NodeId(0);

/// The last negotiated protocol version of each peer.
#[derive(Debug, Default)]
pub(super) struct PeerVersions(watch::Sender<BTreeMap<NodeId, u16>>);

impl PeerVersions {
    /// Returns a peer's last version, or `None` if it never connected.
    pub(super) fn by(&self, node_id: NodeId) -> Option<u16> {
        self.0.borrow().get(&node_id).copied()
    }

    /// Records the version negotiated with a peer.
    pub(super) fn note(&self, node_id: NodeId, version: u16) {
        self.0.send_if_modified(|all| all.insert(node_id, version) != Some(version));
    }

    /// Returns the level that the cluster is known to have reached, or 0.
    pub(super) fn level(&self) -> u16 {
        self.by(LEVEL).unwrap_or(0)
    }

    /// Records that the cluster has reached `level`, unless a higher one is known.
    pub(super) fn raise_level(&self, level: u16) {
        self.0.send_if_modified(|all| {
            let known = all.entry(LEVEL).or_default();
            std::mem::replace(known, level.max(*known)) < level
        });
    }

    /// Loads the versions from `log`'s metadata, and persists changes there while the log is open.
    pub(super) fn keep_in(&self, log: &Arc<ShardLog>) -> Result<(), StoreError> {
        let shard = ShardId(0);
        // Without a record, members count as the oldest until they are connected.
        let known: Option<Vec<(NodeId, u16)>> =
            log.meta(shard, RECORD)?.and_then(|it| unpack(&it).ok());
        self.0.send_replace(known.into_iter().flatten().collect());
        let (mut changes, log) = (self.0.subscribe(), Arc::downgrade(log));
        tokio::spawn(supervised(async move {
            while changes.changed().await.is_ok() {
                let Some(log) = log.upgrade() else { return };
                let value = pack(&Vec::from_iter(changes.borrow_and_update().clone()));
                let record = |done| WriteTask::Meta { shard, name: RECORD, value, done };
                if let Err(error) = submit_and_wait(&log, record).await {
                    tracing::debug!(%error, "could not record the protocol versions of the members");
                }
            }
        }));
        Ok(())
    }
}

/// The members whose processes share no protocol version with this node.
#[derive(Debug, Default)]
pub(super) struct VersionConflicts(Mutex<BTreeMap<NodeId, VersionConflict>>);

impl VersionConflicts {
    /// Records the result of an attempt to connect to `peer`, and logs a new conflict.
    pub(super) fn note(&self, peer: NodeId, error: Option<&io::Error>) {
        let found = error.and_then(VersionConflict::of);
        let mut conflicts = self.0.lock();

        if let Some(found) = found {
            let conflict = VersionConflict { peer: Some(peer), ..found };
            if conflicts.insert(peer, conflict) != Some(conflict) {
                tracing::error!("{conflict}");
            }
        } else if error.is_none_or(|error| error.kind() != io::ErrorKind::TimedOut) {
            // A timeout can come from the same process, if it is busy.
            conflicts.remove(&peer);
        }
    }

    pub(super) fn all(&self) -> Vec<VersionConflict> {
        self.0.lock().values().copied().collect()
    }
}
