//! The server processes of one seed.

use std::sync::Arc;

use super::Failure;
use super::client::Client;
use crate::cluster::Cluster;
use crate::command::{back_up, offline, restore};
use crate::shape::Shape;
use crate::tool::ProgramOutput;

/// The nodes of a cluster.
pub(super) const NODES: usize = 3;

/// The shards of a cluster. They are few, so that transferring the leadership of all of them is quick.
const CLUSTER_SHARDS: u16 = 3;

/// The layout of the database under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    /// One node with this number of shards.
    SingleNode(u16),
    /// Three nodes with three shards.
    Cluster,
    /// This number of nodes, with the shape that a seed has chosen.
    Drawn(usize, Shape),
}

impl Topology {
    pub(super) fn nodes(self) -> usize {
        match self {
            Self::SingleNode(_) => 1,
            Self::Cluster => NODES,
            Self::Drawn(nodes, _) => nodes,
        }
    }

    pub(super) fn shape(self) -> Shape {
        match self {
            Self::SingleNode(shards) => Shape::small(shards),
            Self::Cluster => Shape::small(CLUSTER_SHARDS),
            Self::Drawn(_, shape) => shape,
        }
    }
}

#[derive(Debug)]
pub(super) struct Deployment {
    topology: Topology,
    servers: Arc<Cluster>,
}

impl Deployment {
    pub(super) fn start(topology: Topology) -> Self {
        let mut servers = topology.shape().cluster();
        if topology.nodes() == 1 {
            servers.adopt(1, servers.launch(&servers.data(1), &[]));
        } else {
            let numbers: Vec<usize> = (0..topology.nodes()).map(|_| servers.add()).collect();
            servers.wait_for_voters(&numbers);
        }
        Self { topology, servers: Arc::new(servers) }
    }

    /// Opens connections, spread over the nodes.
    pub(super) async fn connect(&self, count: usize) -> Result<Vec<Client>, Failure> {
        let connect = |index| Client::connect(self.servers.node(1 + index % self.topology.nodes()));
        futures::future::try_join_all((0..count).map(connect)).await
    }

    /// Asks for the leadership of the first shards to move. Shard `n` goes to the node `offset + n`, modulo the nodes.
    pub(super) async fn transfer_leaders(&self, offset: usize) {
        let nodes = self.topology.nodes();
        if nodes == 1 {
            return;
        }

        let shards = self.topology.shape().shards.min(CLUSTER_SHARDS);
        let cluster = Arc::clone(&self.servers);
        let transfer = move || {
            for shard in 0..usize::from(shards) {
                let node = 1 + (offset + shard) % nodes;
                // The command may lose a race with the cluster's own balancing, which is also a transfer.
                cluster.command(1, &["transfer-leader", &shard.to_string(), &node.to_string()]);
            }
        };
        tokio::task::spawn_blocking(transfer).await.expect("the command starts");
    }

    /// Backs up the last node and stops it. Then verifies its directory, and restores the backup.
    pub(super) fn verify(self) -> Result<(), Failure> {
        let mut servers = Arc::into_inner(self.servers).expect("no transfer is running");
        let last = self.topology.nodes();
        let [backup, restored] = ["backup", "restored"].map(|it| servers.directory().join(it));

        require_success("backup", back_up(servers.node(last), &backup))?;
        servers.stop(last);
        require_success("verify", offline(&["verify"], &servers.data(last)))?;
        require_success("restore", restore(&backup, &restored, &[]))
    }
}

fn require_success(command: &str, printed: ProgramOutput) -> Result<(), Failure> {
    let failure = || format!("rotabase {command} failed: {}{}", printed.out, printed.err);
    printed.success.then_some(()).ok_or_else(failure)
}
