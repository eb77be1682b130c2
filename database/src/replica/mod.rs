//! A read replica: a copy of another node's logs, with projections of its own, that serves reads and takes no writes.
//!
//! # How it follows
//!
//! 1. `follow` connects to one of the nodes it was told of, as a client of the PostgreSQL protocol ([`upstream`]),
//!    and subscribes to `rotabase.entries`: the rows of the logs as they are stored, from its own newest on.
//! 2. The rows go into the replica's own log, at the same indexes. From there on everything is as on any other node:
//!    the feed, the projections, `events`, subscriptions. So a replica can be followed in turn.
//! 3. Among the rows come heartbeats: what the node that takes writes had at a moment of its clock. Once the
//!    projections cover that, the replica is as new as that moment ([`freshness`]).
//! 4. Roles and views come the same way, whole, whenever they change.
//!
//! Where nodes have certificates, both ends show theirs ([`crate::cluster`]), as nodes of a cluster do.
//!
//! When the connection breaks, the next node is tried, after a pause that grows; meanwhile the replica serves what it
//! has, and its lag grows.

mod follow;
mod freshness;
mod options;
pub(crate) mod seeding;
mod status;
mod streams;
mod tls;
mod upstream;

pub(crate) use follow::{follow, introduce};
pub use options::ReplicaOptions;
pub(crate) use status::Replica;
pub(crate) use streams::{ReplicationStreams, StreamProgress};
pub use tls::UpstreamTls;
pub(crate) use upstream::{
    BACKED_UP, BARRIER, CONNECT_TIMEOUT, HEARTBEAT_INTERVAL, Heartbeat, Hello, INSTANT_BARRIER,
    Kind, Message, Upstream, UpstreamError,
};
