//! Re-exports the library's cluster API.

use std::sync::Arc;

pub use rotabase_database::cluster::*;
use rotabase_raft::net::Security;

use crate::config::Config;

/// Returns the configured transport security for connections between nodes.
#[deprecated(note = "use `Config::node_security`")]
pub fn security(config: &Config) -> Result<Arc<dyn Security>, TlsError> {
    config.node_security()
}
