//! How a read replica is told what it follows.

use std::sync::Arc;

use rotabase_raft::net::{Plain, Security};

/// How a replica finds what it follows.
#[derive(Clone, Debug)]
pub struct ReplicaOptions {
    /// The PostgreSQL ports of nodes, `host:port` each; they are tried in turn.
    pub nodes: Vec<String>,
    /// The role it connects as; a superuser there.
    pub user: String,
    /// Its password, if the role has one.
    pub password: Option<String>,
    /// How connections to them are secured.
    pub security: Arc<dyn Security>,
}

impl ReplicaOptions {
    /// A replica that follows nobody: for looking at what it has.
    pub fn alone() -> Self {
        Self { nodes: Vec::new(), user: String::new(), password: None, security: Arc::new(Plain) }
    }
}
