//! The server processes of one seed.

use std::process::Command;
use std::sync::Arc;

use tempfile::TempDir;

use super::Failure;
use super::client::Client;
use crate::cluster::Cluster;
use crate::server::{Server, binary};
use crate::tool;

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
}

#[derive(Debug)]
pub(super) enum Deployment {
    SingleNode { server: Box<Server>, directory: TempDir },
    Cluster(Arc<Cluster>),
}

impl Deployment {
    pub(super) fn start(topology: Topology) -> Self {
        let Topology::SingleNode(shards) = topology else {
            return Self::Cluster(Arc::new(Cluster::start_with_shards(NODES, CLUSTER_SHARDS)));
        };
        let directory = tempfile::tempdir().expect("a temporary directory");
        let data = directory.path().join("data");
        let mut init = Command::new(binary());
        init.args(["init", "--shards", &shards.to_string(), "--data"]).arg(&data);
        tool::run(&mut init, "").expect_success();
        Self::SingleNode { server: Box::new(Server::start_on(&data, &[])), directory }
    }

    /// Opens connections, spread over the nodes.
    pub(super) async fn connect(&self, count: usize) -> Result<Vec<Client>, Failure> {
        let connect = |index: usize| match self {
            Self::SingleNode { server, .. } => Client::connect(server),
            Self::Cluster(cluster) => Client::connect(cluster.node(1 + index % NODES)),
        };
        futures::future::try_join_all((0..count).map(connect)).await
    }

    /// Asks for the leadership of each shard to move. Shard `n` goes to the node `offset + n`, modulo the nodes.
    pub(super) async fn transfer_leaders(&self, offset: usize) {
        let Self::Cluster(cluster) = self else { return };
        let cluster = Arc::clone(cluster);
        let transfer = move || {
            for shard in 0..usize::from(CLUSTER_SHARDS) {
                let node = 1 + (offset + shard) % NODES;
                // The command may lose a race with the cluster's own balancing, which is also a transfer.
                cluster.command(1, &["transfer-leader", &shard.to_string(), &node.to_string()]);
            }
        };
        tokio::task::spawn_blocking(transfer).await.expect("the command starts");
    }

    /// Stops the database, or one node of a cluster, and runs `rotabase verify` on its directory.
    pub(super) fn verify(self) -> Result<(), Failure> {
        let verify = |data| {
            let printed =
                tool::run(Command::new(binary()).args(["verify", "--data"]).arg(data), "");
            let failure = || format!("rotabase verify failed: {}{}", printed.out, printed.err);
            printed.success.then_some(()).ok_or_else(failure)
        };
        match self {
            Self::SingleNode { mut server, directory } => {
                server.terminate();
                verify(directory.path().join("data"))
            }
            Self::Cluster(cluster) => {
                let mut cluster = Arc::into_inner(cluster).expect("no transfer is running");
                cluster.stop(NODES);
                verify(cluster.data(NODES))
            }
        }
    }
}
