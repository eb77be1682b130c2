//! Tests of a partitioned leader that has not noticed its successor. Its state is stale, so it must not respond from it.

use std::time::Duration;

use rotabase_engine::entry::Metadata;
use rotabase_engine::position::{Positions, ShardId, Version};
use rotabase_raft::{IfBusy, KeyLocks, LockError, Node, RowLock, WritesInFlight};
use tokio::time::sleep;

use crate::accounts::Accounts;
use crate::cluster::Cluster;
use crate::world::{DEADLINE, deposit, execute};

const ACCOUNT: u32 = 1;
const SHARD: ShardId = ShardId(0);

/// The time that the old leader gets to start on a request.
const PAUSE: Duration = Duration::from_millis(100);

/// Returns a cluster whose account has a balance of 1, with the number and the node of its leader.
async fn start() -> (Cluster, usize, Node<Accounts>) {
    let cluster = Cluster::start(1).await;
    cluster.execute(vec![deposit(ACCOUNT, 1, 1)]).await.unwrap();
    cluster.settle().await;
    let leader = cluster.leader(SHARD).await;
    let node = cluster.nodes[leader].clone();
    (cluster, leader, node)
}

/// Isolates the leader, and deposits 100 through its successor. Returns the positions of that write.
async fn depose(cluster: &Cluster, old: usize) -> Positions {
    cluster.isolate(old);
    let other = &cluster.nodes[(old + 1) % 3];
    execute(other, vec![deposit(ACCOUNT, 100, 2)]).await.unwrap().positions
}

/// Starts a request during the partition, and then heals it.
async fn across_healing<T>(cluster: &Cluster, request: impl Future<Output = T>) -> T {
    let heal = async {
        sleep(PAUSE).await;
        cluster.router.heal();
    };
    tokio::join!(request, heal).0
}

#[tokio::test]
async fn an_entry_in_flight_confirms_no_later_request() {
    let (cluster, old, node) = start().await;
    // The followers receive the entry, but their responses are lost.
    for other in [(old + 1) % 3, (old + 2) % 3] {
        cluster.router.cut_one_way(Cluster::id(other), Cluster::id(old));
    }
    let in_flight = execute(&node, vec![deposit(ACCOUNT + 1, 1, 3)]);
    let later = async {
        sleep(PAUSE).await;
        let written = depose(&cluster, old).await;
        let mut write = node.begin(Metadata::default());
        let requests = async {
            tokio::join!(
                execute(&node, vec![deposit(ACCOUNT, 0, 4)]),
                node.settled_barrier(DEADLINE),
                write.lock_keys(KeyLocks::new([7], |lock| 1000 + lock)),
            )
        };
        let (empty, barrier, probe) = across_healing(&cluster, requests).await;
        assert_eq!(empty.unwrap().versions, [Version(2)]);
        assert!(barrier.unwrap().covers(&written) && probe.unwrap().covers(&written));
    };
    let _ = tokio::join!(in_flight, later);
    cluster.shutdown().await;
}

#[tokio::test]
async fn a_part_is_not_refused_on_stale_state() {
    let (cluster, old, node) = start().await;
    depose(&cluster, old).await;
    let mut write = node.begin(Metadata::default());
    let withdrawal = write.decide(vec![deposit(ACCOUNT, -50, 3)], DEADLINE);
    assert_eq!(across_healing(&cluster, withdrawal).await.unwrap().versions, [Version(3)]);
    drop(write);
    cluster.shutdown().await;
}

#[tokio::test]
async fn a_stale_lock_table_reports_no_busy_row() {
    let (cluster, old, node) = start().await;
    let row = || vec![RowLock { row: (ACCOUNT, 0), shared: false }];
    let [mut holder, mut other] = [(); 2].map(|()| node.lock_rows_for(node.new_transaction()));
    holder.lock(row(), false).await.unwrap();
    assert!(matches!(other.lock(row(), false).await, Err(LockError::Busy(_))));
    // The successor changes the row, so the lock has ended.
    depose(&cluster, old).await;
    let locked = tokio::time::timeout(PAUSE, other.lock(row(), false)).await;
    assert!(!matches!(locked, Ok(Err(LockError::Busy(_)))));
    cluster.router.heal();
    cluster.shutdown().await;
}

/// These are the steps of a `FOR UPDATE` by key, whose rows no COMMIT validates in autocommit mode.
#[tokio::test]
async fn a_row_that_a_deposed_leader_locks_is_read_after_its_successors_write() {
    let (cluster, old, node) = start().await;
    let written = depose(&cluster, old).await;

    let mut held = node.lock_rows_for(node.new_transaction());
    let reading = async {
        let row = RowLock { row: (ACCOUNT, 0), shared: false };
        match held.lock_to_read(vec![row], IfBusy::Wait).await.unwrap() {
            WritesInFlight::Committed(positions) => positions,
            _ => node.barrier_after_locking(vec![ACCOUNT], DEADLINE).await.unwrap(),
        }
    };
    assert!(across_healing(&cluster, reading).await.covers(&written));
    cluster.shutdown().await;
}
