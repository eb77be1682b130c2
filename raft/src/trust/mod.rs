//! Decides whether this node and its peers can trust their data directories.
//!
//! Raft assumes that a voter never forgets an entry or a vote. Members whose logs differ therefore reject each other,
//! and an outdated directory stops. "Older directories" in `docs/internals/replication.md` lists the evidence.
//!
//! The network calls these checks, and implements [`Peers`] and [`Channel`] for them.

pub(crate) mod comparison;
pub(crate) mod divergence;
mod exclusion;
mod moves;
mod rollback;
pub(crate) mod tails;

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use openraft::base::BoxFuture;
use parking_lot::RwLock;
use rotabase_engine::db::StoreError;
use rotabase_engine::position::ShardId;
use rotabase_engine::supervision::Supervisor;

use self::comparison::ComparedLogs;
use self::divergence::Differences;
pub use self::divergence::Divergence;
pub use self::exclusion::Exclusion;
use self::moves::Moves;
pub use self::moves::{OutdatedDirectory, count_move};
pub use self::rollback::Rollback;
use self::rollback::RollbackDetector;
use crate::cluster::{CONTROL_SPACE, DATA_SPACE};
use crate::replica::log::ReplicaLog;
use crate::replica::type_config::{NodeId, ReplicaId};
use crate::storage::shard_log::ShardLog;

/// This node's links to the other members.
pub(crate) trait Peers: Sync {
    fn members(&self) -> Vec<NodeId>;

    fn address(&self, peer: NodeId) -> Option<String>;

    /// Returns whether the data connection to `peer` is up.
    fn is_connected(&self, peer: NodeId) -> bool;

    /// Replaces the links to `peer`, so that new connections compare the directories again.
    fn reconnect(&self, peer: NodeId);

    /// Like [`Self::reconnect`], but keeps the links that are still connecting.
    fn reconnect_established(&self, peer: NodeId);

    fn disconnect_all(&self);
}

/// A connection to a member, after its handshake.
pub(crate) trait Channel: Send {
    /// Sends a message, and returns the one that the peer sends at the same time.
    fn exchange(&mut self, own: Bytes) -> BoxFuture<'_, io::Result<Bytes>>;
}

/// A node's findings about its own data directory and those of its peers.
pub(crate) struct Trust {
    node_id: NodeId,
    supervisor: Supervisor,
    /// The log that stores the findings about this node's directory.
    findings: Option<Weak<ShardLog>>,
    pub(crate) logs: ComparedLogs,
    /// The logs with which the appends to the local replicas are compared.
    pub(crate) replica_logs: RwLock<BTreeMap<(u8, ShardId, ReplicaId), ReplicaLog>>,
    pub(crate) rollback: RollbackDetector,
    differences: Differences,
    moves: Moves,
    /// The reasons why this node takes no part in Raft, at most one of each kind.
    exclusions: RwLock<Vec<Exclusion>>,
}

impl Trust {
    /// Returns the state of a node that compares no logs and stores no findings.
    pub(crate) fn new(node_id: NodeId) -> Self {
        Self {
            node_id,
            supervisor: Supervisor::current(),
            findings: None,
            logs: ComparedLogs::default(),
            replica_logs: RwLock::default(),
            rollback: RollbackDetector::default(),
            differences: Differences::default(),
            moves: Moves::default(),
            exclusions: RwLock::default(),
        }
    }

    /// Returns the state of a member with the logs of its system shard and its data shards.
    pub(crate) fn of_member(
        node_id: NodeId,
        control: &Arc<ShardLog>,
        data: &Arc<ShardLog>,
    ) -> Result<Self, StoreError> {
        Ok(Self {
            findings: Some(Arc::downgrade(control)),
            logs: ComparedLogs::open(&[(CONTROL_SPACE, control), (DATA_SPACE, data)])?,
            moves: Moves::kept_in(control)?,
            ..Self::new(node_id)
        })
    }
}
