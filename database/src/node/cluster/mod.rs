//! Opens a data directory as a cluster member, and keeps roles and views identical on all members. The protocol between
//! members is implemented in `rotabase_raft::cluster`.
//!
//! # Data directory states
//!
//! | Contents | State | With `--peer` | With `--join` |
//! | --- | --- | --- | --- |
//! | Nothing | New | Rejected | Requests admission and receives the cluster's shards |
//! | A database | Single node | Becomes the founder, node 1 | Rejected |
//! | A database and `cluster/` | Member | Required | Names a further source of the member list |
//!
//! A corrupt log is repaired with entries from other nodes (`log_repair.rs`).

mod catalog;
mod catalog_log;
mod keyed;
mod keyless;
mod log_repair;
mod member;
mod options;
mod repair_directories;
pub(crate) mod security;
mod start_checks;

pub(crate) use catalog::{
    MemberCatalog, catch_up, exchange_catalog, follow, open_catalog, replicate_change,
    wait_for_roles,
};
pub(crate) use catalog_log::{logged_catalog, newest_catalog};
pub use keyed::{KeyedPeers, missing_key};
pub use keyless::KeylessPeers;
pub(crate) use keyless::guard_changes;
pub use log_repair::is_marked_for_repair;
pub(crate) use log_repair::{clear_repair_marker, has_repair_source, mark_for_repair, repair_log};
pub use member::{CLUSTER_DIRECTORY, is_member};
pub(crate) use member::{UnstartedMember, open, single_node_config};
pub use options::PeerOptions;
pub use rotabase_raft::NodeType;
pub use security::PeerTls;
pub use start_checks::missing_database;

pub use crate::node::tls::{CLUSTER_KEY_FILE, ClusterKey, NODE_PROTOCOL, TlsError};
