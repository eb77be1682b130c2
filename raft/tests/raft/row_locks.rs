//! Tests of row locks that a follower requests, in a cluster with one shard.

use std::time::Duration;

use rotabase_engine::entry::Metadata;
use rotabase_engine::position::ShardId;
use rotabase_raft::{HeldRows, IfBusy, LockError, Node, RowLock, WritesInFlight};

use crate::accounts::Accounts;
use crate::cluster::Cluster;
use crate::world::{DEADLINE, deposit};

const SHARD: ShardId = ShardId(0);

fn row(account: u32) -> Vec<RowLock<Accounts>> {
    vec![RowLock { row: (account, 0), shared: false }]
}

fn begin(node: &Node<Accounts>) -> HeldRows<Accounts> {
    node.lock_rows_for(node.new_transaction())
}

#[tokio::test(start_paused = true)]
async fn only_the_grant_of_a_free_row_includes_the_barrier() {
    let cluster = Cluster::start(1).await;
    let written = cluster.execute(vec![deposit(1, 1, 1)]).await.unwrap().positions;
    let follower = &cluster.nodes[(cluster.leader(SHARD).await + 1) % 3];

    let (mut first, mut second) = (begin(follower), begin(follower));
    let free = first.lock_to_read(row(1), IfBusy::Wait).await.unwrap();
    assert!(matches!(free, WritesInFlight::Committed(positions) if positions.covers(&written)));

    let release = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        drop(first);
    };
    let (awaited, ()) = tokio::join!(second.lock_to_read(row(1), IfBusy::Wait), release);
    assert_eq!(awaited.unwrap(), WritesInFlight::Proposed);

    let mut write = follower.begin(Metadata::default());
    write.decide(vec![deposit(2, 1, 2)], DEADLINE).await.unwrap();
    assert_eq!(second.lock_to_read(row(2), IfBusy::Wait).await.unwrap(), WritesInFlight::Reserved);

    drop(write);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_holder_keeps_its_row_from_a_rival_that_follows_a_transfer() {
    let cluster = Cluster::start(1).await;
    let mut leader = cluster.leader(SHARD).await;
    let mut holder = begin(&cluster.nodes[0]);
    holder.lock(row(1), true).await.unwrap();

    for _ in 0..2 {
        let next = (leader + 1) % 3;
        let rival = async {
            while !cluster.nodes[next].status()[0].leading {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            begin(&cluster.nodes[next]).lock(row(1), false).await
        };
        let (transferred, locked) =
            tokio::join!(cluster.nodes[leader].transfer_leader(SHARD, Cluster::id(next)), rival);
        transferred.unwrap();
        assert!(matches!(locked, Err(LockError::Busy(_))), "{locked:?}");
        leader = next;
    }
    cluster.shutdown().await;
}
