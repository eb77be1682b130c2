//! Tests of a leader that has no successor, and whose proposals cannot commit.

use std::time::Duration;

use futures::future::join_all;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::ShardId;
use rotabase_raft::{Node, WriteError};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::accounts::Accounts;
use crate::cluster::Cluster;
use crate::history::{entries, happened};
use crate::world::{Answer, DEADLINE, deposit, execute};

const SHARD: ShardId = ShardId(0);

/// Returns a cluster with one stored deposit, and the number and the node of its leader.
async fn start() -> (Cluster, usize, Node<Accounts>) {
    let cluster = Cluster::start_as(1, true).await;
    cluster.execute(vec![deposit(0, 1, 0)]).await.unwrap();
    cluster.settle().await;

    let leader = cluster.leader(SHARD).await;
    let node = cluster.nodes[leader].clone();
    (cluster, leader, node)
}

/// Starts more deposits than the leader's window has entries.
async fn fill_window(node: &Node<Accounts>) -> Vec<JoinHandle<Answer>> {
    let mut writes = Vec::new();
    for account in 1..=4 {
        let (node, requests) = (node.clone(), vec![deposit(account, 1, account.into())]);
        writes.push(tokio::spawn(async move { execute(&node, requests).await }));
        sleep(Duration::from_millis(10)).await;
    }
    writes
}

#[tokio::test(start_paused = true)]
async fn a_full_window_does_not_hide_a_lost_quorum() {
    let (cluster, leader, node) = start().await;
    cluster.isolate(leader);
    let _writes = fill_window(&node).await;

    let started = Instant::now();
    let mut write = node.begin(Metadata::default());
    let (statement, part) = tokio::join!(
        execute(&node, vec![deposit(5, 1, 5)]),
        write.decide(vec![deposit(6, 1, 6)], DEADLINE),
    );
    for error in [statement.err(), part.err()] {
        assert!(matches!(error, Some(WriteError::Unavailable { .. })), "{error:?}");
    }
    assert!(started.elapsed() < DEADLINE);

    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_shard_has_no_leader_while_its_quorum_needs_a_stalled_disk() {
    let (cluster, leader, node) = start().await;
    cluster.isolate((leader + 1) % 3);
    cluster.logs[leader].hold();
    let writes = fill_window(&node).await;

    sleep(Duration::from_secs(8)).await;
    assert_eq!(node.leaderless().next(), None, "a slow sync is no stall");
    sleep(Duration::from_secs(4)).await;
    assert_eq!(node.leaderless().next(), Some(SHARD));

    cluster.logs[leader].release();
    for answer in join_all(writes).await {
        answer.unwrap().unwrap();
    }
    execute(&node, vec![deposit(5, 1, 5)]).await.unwrap();
    assert_eq!(node.leaderless().next(), None);

    cluster.router.heal();
    cluster.settle().await;
    assert_eq!(happened(&entries(&node)).len(), 6);
    cluster.shutdown().await;
}
