//! Detects that this node has lost log entries that it acknowledged, as after a restore from an older disk snapshot.
//!
//! A heartbeat names the newest entry that the follower has acknowledged to that leader. A follower that lacks the entry
//! has been rolled back, and may also have forgotten votes. Raft is unsafe with such a voter, so the node stops all Raft
//! traffic in every shard. It records the fact on disk, because a later leader has no record of the acknowledgements.
//!
//! A write node also counts as rolled back if it is announced as the voter of a replica that it does not have.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::position::ShardId;
use tokio::sync::watch;

use super::divergence::LogName;
use super::exclusion::address_for_remedy;
use super::{Exclusion, Peers, Trust};
use crate::codec::{pack, unpack};
use crate::replica::type_config::NodeId;
use crate::storage::shard_log::ShardLog;

/// Name of the stored record. Its value is [`Rollback::peer`].
const RECORD: &str = "rolled_back";

/// The finding that a node's data directory is older than the state that the node acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rollback {
    /// The node that was rolled back.
    pub node_id: NodeId,
    /// Peer address of the leader whose message revealed the rollback.
    pub peer: String,
}

impl Rollback {
    /// The steps that return the node to service.
    pub fn remedy(&self) -> String {
        let Self { node_id, peer } = self;
        format!(
            "Stop the node. If the other nodes have a quorum without it, move its data directory \
             aside, and start it with `--join {peer}`. If its peer address has changed, then run \
             `rotabase cluster remove {node_id} --peer {peer}`. Keep the old directory until the \
             node has caught up."
        )
    }
}

impl fmt::Display for Rollback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "node {} has lost log entries that it acknowledged, probably because its disk was restored from a snapshot",
            self.node_id
        )
    }
}

/// The state of rollback detection on one node.
#[derive(Debug, Default)]
pub(crate) struct RollbackDetector {
    /// The replicas, by space and shard, that have accepted a heartbeat since the node started.
    verified: watch::Sender<BTreeSet<LogName>>,
}

impl RollbackDetector {
    /// Records that a replica has accepted a heartbeat.
    pub(crate) fn note_verified(&self, log: LogName) {
        self.verified.send_if_modified(|all| all.insert(log));
    }

    /// Waits until a replica has accepted a heartbeat. Returns false after the timeout.
    pub(crate) async fn wait_until_verified(&self, log: LogName, timeout: Duration) -> bool {
        let mut verified = self.verified.subscribe();
        let verified = verified.wait_for(|all| all.contains(&log));
        matches!(tokio::time::timeout(timeout, verified).await, Ok(Ok(_)))
    }
}

impl Trust {
    /// Excludes this node if an earlier run has recorded a rollback.
    pub(crate) fn load_rollback(
        &self,
        peers: &dyn Peers,
        log: &ShardLog,
    ) -> Result<(), StoreError> {
        if let Some(record) = log.meta(ShardId(0), RECORD)? {
            self.report_rollback(
                peers,
                &Rollback { node_id: self.node_id, peer: unpack(&record)? },
            );
        }
        Ok(())
    }

    /// Excludes this node and logs an error. Returns `false`, and does neither, if a rollback was already detected.
    fn report_rollback(&self, peers: &dyn Peers, rollback: &Rollback) -> bool {
        let is_first = self.exclude(peers, Exclusion::RolledBack(rollback.clone()));
        if is_first {
            tracing::error!(
                "{rollback}. It no longer votes or accepts statements. {}",
                rollback.remedy()
            );
        }
        is_first
    }

    pub(crate) fn record_rollback(&self, peers: &dyn Peers, leader: NodeId) {
        let peer = address_for_remedy(peers, leader);
        let value = pack(&peer);
        if self.report_rollback(peers, &Rollback { node_id: self.node_id, peer }) {
            self.store_finding(RECORD, value);
        }
    }
}
