//! This node's part in a cluster: how its directory becomes that of a member, and how roles and views are the same on
//! all of them. What members do with each other is `rotabase_raft::cluster`'s business.
//!
//! # A node's directory
//!
//! | there is | it is | `--peer` | `--join` |
//! | --- | --- | --- | --- |
//! | nothing | new | founds a cluster of one | asks to be admitted, and gets the cluster's shards |
//! | a database | a node alone | makes it the founder, node 1 | refused |
//! | a database and `cluster/` | a member | needed | no matter: it is one |
//!
//! What is damaged of a log is mended with what others have (`mending.rs`).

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
