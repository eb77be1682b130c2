//! The check of appends between members with different histories. The networks compare equal stand-ins for the logs
//! when they connect, so only that check can find the difference.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use rotabase_engine::log::{Leader, LogRow, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::writer::WriteTask;
use rotabase_raft::cluster::ClusterNetwork as _;
use rotabase_raft::net::{Identity, Members, Network, Plain};
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::storage::shard_log::ShardLog;
use rotabase_raft::type_config::NodeId;
use rotabase_raft::{Environment, Node, NodeConfig};
use tokio::net::TcpListener;
use uuid::Uuid;

use crate::accounts::Accounts;
use crate::history::entries;
use crate::world::{Counting, Seeded, deposit, execute, node_address, one_in_each_shard};

const TIMEOUT: Duration = Duration::from_secs(30);

type Logs = [Arc<MemoryLog>; 3];

struct Cluster {
    logs: Logs,
    /// The networks keep only weak references to their logs.
    _compared: [Arc<ShardLog>; 3],
    networks: Vec<Network>,
    nodes: Vec<Node<Accounts>>,
}

impl Cluster {
    async fn start(logs: Logs) -> Self {
        let (mut networks, mut members) = (Vec::new(), Members::new());
        let compared = [(); 3].map(|()| uncommitted_log());
        for (node_id, log) in (1..=3).map(NodeId).zip(&compared) {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            members.insert(node_id, listener.local_addr().unwrap().to_string());
            let identity = Identity { cluster: Uuid::from_u128(1), shards: 1, node_id };
            networks.push(
                Network::start_member(&identity, listener, Arc::new(Plain), log, log).unwrap(),
            );
        }

        let mut nodes = Vec::new();
        for ((id, network), log) in (1..).zip(&networks).zip(&logs) {
            network.set_members(members.clone());
            let config = NodeConfig {
                node_address: node_address(id),
                voters: (1..=3).map(node_address).collect(),
                ..NodeConfig::default()
            };
            let environment = Environment {
                store: log.store(),
                transport: network.space(0),
                clock: Arc::new(Counting::default()),
                random: Arc::new(Seeded::new(u64::from(id))),
            };
            nodes.push(Node::open(config, environment).await.unwrap());
        }
        Self { logs, _compared: compared, networks, nodes }
    }

    /// Writes through the first node, and waits until the first `nodes` have applied the entry.
    async fn write(&self, tag: u64, nodes: usize) {
        let first = &self.nodes[0];
        let account = one_in_each_shard(first, 1)[0];
        let writing =
            async { while execute(first, vec![deposit(account, 1, tag)]).await.is_err() {} };
        tokio::time::timeout(TIMEOUT, writing).await.unwrap();

        let is_current = |node: &Node<Accounts>| node.applied() == first.newest();
        eventually("the entry is applied", || self.nodes[..nodes].iter().all(is_current)).await;
    }

    fn has_divergence(&self) -> bool {
        self.networks.iter().any(|network| !network.divergences().is_empty())
    }

    async fn stop(self) -> Logs {
        join_all(self.nodes.iter().map(Node::shutdown)).await;
        join_all(self.networks.iter().map(Network::stop)).await;
        self.logs.map(|log| log.crash())
    }
}

/// Returns a log that is longer than any history, but has no committed entry that could refute a finding.
fn uncommitted_log() -> Arc<ShardLog> {
    let row = |index| LogRow {
        index: LogIndex(index),
        leader: Leader::default(),
        kind: RowKind::Blank,
        payload: Bytes::new(),
    };
    let (log, rows) = (MemoryLog::new(1).shard_log(), (0..100).map(row).collect());
    log.try_submit(WriteTask::Append { shard: ShardId(0), rows, done: Box::new(|_| ()) }).unwrap();
    log
}

async fn eventually(what: &str, holds: impl Fn() -> bool) {
    let until = tokio::time::Instant::now() + TIMEOUT;
    while !holds() {
        assert!(tokio::time::Instant::now() < until, "not: {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Returns the logs of a new cluster after `runs` starts with `writes` entries each. Every start begins a term.
async fn history(runs: u64, writes: u64) -> Logs {
    let mut logs = [(); 3].map(|()| MemoryLog::new(1));
    for run in 0..runs {
        let cluster = Cluster::start(logs).await;
        for write in 0..writes {
            cluster.write(run * writes + write, 3).await;
        }
        assert!(!cluster.has_divergence());
        logs = cluster.stop().await;
    }
    logs
}

/// Runs two nodes of one history beside the third of another.
async fn check_quorum_continues([first, second, _]: Logs, [_, _, third]: Logs) {
    let cluster = Cluster::start([first, second, third]).await;
    let before = entries(&cluster.nodes[2]);
    eventually("a difference is found", || cluster.has_divergence()).await;

    cluster.write(100, 2).await;
    assert_eq!(entries(&cluster.nodes[0]), entries(&cluster.nodes[1]));
    assert_eq!(entries(&cluster.nodes[2]), before);
    assert!(cluster.networks.iter().all(|network| network.exclusion().is_none()));
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn third_node_with_the_highest_term_stops_no_other() {
    check_quorum_continues(history(1, 12).await, history(4, 1).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn third_node_with_the_lowest_term_applies_no_foreign_entry() {
    check_quorum_continues(history(4, 2).await, history(1, 6).await).await;
}
