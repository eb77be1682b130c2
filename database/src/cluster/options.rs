//! How a node is told of the others.

use std::sync::Arc;

use rotabase_raft::net::Security;

/// How a node finds the others.
#[derive(Clone, Debug)]
pub struct PeerOptions {
    /// Where others reach it, `host:port`; it listens there.
    pub address: String,
    /// A node of the cluster that it is to join.
    pub join: Option<String>,
    /// How connections between nodes are secured.
    pub security: Arc<dyn Security>,
}
