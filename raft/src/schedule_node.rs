//! Starts the tasks of a node of the flight schedule.
//!
//! Generic code is compiled in the crate that names its types. These functions are not generic, so the leaders, the
//! remote service and the membership manager are compiled once here, and not with every change to their caller.

use futures::future::BoxFuture;
use rotabase_engine::schedule::Schedule;

use crate::cluster::Cluster;
use crate::{Environment, Node, NodeConfig, NodeError};

/// Calls [`Node::open`] or [`Node::open_read_replica`].
#[inline(never)]
pub fn open(
    config: NodeConfig,
    environment: Environment,
    is_read_replica: bool,
) -> BoxFuture<'static, Result<Node<Schedule>, NodeError>> {
    if is_read_replica {
        Box::pin(Node::open_read_replica(config, environment))
    } else {
        Box::pin(Node::open(config, environment))
    }
}

/// Calls [`Cluster::reconcile`].
#[inline(never)]
pub fn reconcile(cluster: &Cluster, node: &Node<Schedule>) {
    cluster.reconcile(node);
}
