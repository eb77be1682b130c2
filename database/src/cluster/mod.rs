//! Opens a data directory as a cluster member, and keeps roles and views identical on all members. The protocol between
//! members is implemented in `rotabase_raft::cluster`.
//!
//! # Data directory states
//!
//! | Contents | State | With `--peer` | With `--join` |
//! | --- | --- | --- | --- |
//! | Nothing | New | Bootstraps a one-node cluster | Requests admission and receives the cluster's shards |
//! | A database | Single node | Becomes the founder, node 1 | Rejected |
//! | A database and `cluster/` | Member | Required | Ignored |
//!
//! A corrupt log is repaired with entries from other nodes (`mending.rs`).

mod catalog;
mod member;
mod mending;
mod options;
mod security;

pub(crate) use catalog::{attach, bring_in, follow};
pub use member::{CLUSTER_DIRECTORY, is_member};
pub(crate) use member::{alone, open};
pub use mending::is_damaged;
pub(crate) use mending::{forget_damage, has_source, mend_log, note_damage};
pub use options::PeerOptions;
pub use security::{NODE_PROTOCOL, PeerTls, TlsError};
pub(crate) use security::{certificates, private_key};
