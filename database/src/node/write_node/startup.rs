//! Checks the node type that a configuration requests.

use rotabase_engine::db::Db;
use rotabase_queries::error::{Result, invalid};
use rotabase_raft::{DirectoryStore, NodeType};

use crate::node::cluster::is_marked_for_repair;
use crate::node::{DatabaseConfig, LOG_DIRECTORY};

/// Fails if the configuration requests a write node that cannot exist. Call it before the log is created.
pub(crate) fn check_config(config: &DatabaseConfig) -> Result<()> {
    if config.node_type != Some(NodeType::Write) {
        return Ok(());
    }
    if config.replica.is_some() {
        return Err(invalid("a read replica cannot be a write node")
            .with_hint("Use either --replica-of or --node-type write."));
    }
    let joins = config.peer.as_ref().is_some_and(|peer| peer.join.is_some());
    // The log is missing between the two renames of a repair.
    let has_log =
        Db::exists(&config.path.join(LOG_DIRECTORY)) || is_marked_for_repair(&config.path);
    if !joins && !has_log {
        return Err(invalid("the first node of a database cannot be a write node")
            .with_hint("Start a full node first. Then start this node with --peer and --join."));
    }
    Ok(())
}

/// Fails if the configuration requests another type than the one that an existing data directory has recorded.
pub(crate) fn check_recorded(config: &DatabaseConfig, store: &DirectoryStore) -> Result<()> {
    let recorded = store.node_type()?;
    let Some(requested) = config.node_type.filter(|it| *it != recorded) else { return Ok(()) };
    let data = config.path.display();
    let message = format!(
        "cannot start a {requested} node: data directory \"{data}\" belongs to a {recorded} node"
    );
    Err(invalid(message).with_hint(format!(
        "The node type is fixed. Omit --node-type and node_type, or keep this directory and join a new {requested} node with another one."
    )))
}
