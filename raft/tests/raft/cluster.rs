//! A test cluster of three voters in one process, with storage that can lose unsynced writes.

use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_raft::router::Router;
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::type_config::NodeId;
use rotabase_raft::{Node, Request, WriteError};
use tokio::time::Instant;

use crate::accounts::Accounts;
use crate::history::entries;
use crate::world::{Answer, execute, open, open_as};

pub(crate) const NODES: u32 = 3;

/// The timeout for expected events.
const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Cluster {
    pub(crate) router: Arc<Router>,
    pub(crate) logs: Vec<Arc<MemoryLog>>,
    pub(crate) nodes: Vec<Node<Accounts>>,
}

impl Cluster {
    pub(crate) async fn start(shards: u16) -> Self {
        Self::start_as(shards, false).await
    }

    /// Starts a cluster. `networked` nodes retry statements, and limit their wait for a leader.
    pub(crate) async fn start_as(shards: u16, networked: bool) -> Self {
        let router = Router::new();
        let (mut logs, mut nodes) = (Vec::new(), Vec::new());
        for id in 1..=NODES {
            let log = MemoryLog::new(shards);
            let store = log.store();
            nodes.push(open_as(id, NODES, networked, store, &router).await);
            logs.push(log);
        }
        Self { router, logs, nodes }
    }

    /// Waits until a node leads the shard and accepts commands. Returns its zero-based index.
    pub(crate) async fn leader(&self, shard: ShardId) -> usize {
        let until = Instant::now() + TIMEOUT;
        loop {
            let leads = |node: &Node<Accounts>| node.status()[usize::from(shard.0)].leading;
            if let Some(leader) = self.nodes.iter().position(leads) {
                return leader;
            }
            assert!(Instant::now() < until, "shard {shard} gets no leader");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    pub(crate) fn id(number: usize) -> NodeId {
        NodeId(u32::try_from(number).unwrap() + 1)
    }

    /// Simulates a power failure of a node and restarts it immediately.
    pub(crate) async fn crash_and_restart(&mut self, number: usize) {
        let id = Self::id(number);
        self.router.remove(id);
        let log = self.logs[number].crash();
        let dead = self.nodes[number].clone();
        tokio::spawn(async move { dead.shutdown().await });
        self.nodes[number] = open(id.0, NODES, log.store(), &self.router).await;
        self.logs[number] = log;
    }

    /// Cuts a node's links to all others.
    pub(crate) fn isolate(&self, number: usize) {
        for other in (0..self.nodes.len()).filter(|other| *other != number) {
            self.router.cut(Self::id(number), Self::id(other));
        }
    }

    /// Executes requests on the shard's leader, retrying after leader changes.
    pub(crate) async fn execute(&self, requests: Vec<Request<Accounts>>) -> Answer {
        let until = Instant::now() + TIMEOUT;
        let shard = self.nodes[0].shard_of(&requests[0].id);
        loop {
            let leader = self.leader(shard).await;
            match execute(&self.nodes[leader], requests.clone()).await {
                Err(WriteError::NotLeader { .. } | WriteError::Unavailable { .. })
                    if Instant::now() < until =>
                {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
                answer => return answer,
            }
        }
    }

    /// Waits until all nodes have equally long logs and have applied them fully.
    pub(crate) async fn settle(&self) {
        let until = Instant::now() + TIMEOUT;
        let shards = self.nodes[0].shards();
        loop {
            let applied: Vec<Vec<LogIndex>> = self
                .nodes
                .iter()
                .map(|node| node.status().iter().map(|status| status.applied).collect())
                .collect();
            let last: Vec<Vec<LogIndex>> = self
                .nodes
                .iter()
                .map(|node| node.status().iter().map(|status| status.last_index).collect())
                .collect();
            let even = applied.iter().all(|it| *it == applied[0])
                && last.iter().all(|it| *it == applied[0]);
            if even {
                return;
            }
            assert!(
                Instant::now() < until,
                "{shards} shards do not settle: applied {applied:?} of {last:?}"
            );
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Asserts that all nodes have the same feed.
    pub(crate) fn check_equal(&self) {
        let first = entries(&self.nodes[0]);
        for node in &self.nodes[1..] {
            assert_eq!(entries(node), first, "nodes disagree on the history");
        }
    }

    pub(crate) async fn shutdown(self) {
        futures::future::join_all(self.nodes.iter().map(Node::shutdown)).await;
    }
}
