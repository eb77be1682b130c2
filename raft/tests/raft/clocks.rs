//! Tests of timestamps when the wall clock is wrong by years and is then corrected.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use rotabase_engine::env::{Clock, Timestamp};
use rotabase_raft::router::Router;
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::type_config::NodeId;
use rotabase_raft::{Environment, Node, NodeConfig};

use crate::accounts::Accounts;
use crate::history::{check, current_entries};
use crate::world::{DEADLINE, Seeded, deposit, execute, node_address, one_in_each_shard};

const YEAR: i64 = 365 * 86_400_000_000;

/// A settable clock that advances by a microsecond on every read.
#[derive(Debug)]
struct Settable(AtomicI64);

impl Settable {
    fn set(&self, microseconds: i64) {
        self.0.store(microseconds, Ordering::Relaxed);
    }
}

impl Clock for Settable {
    fn now_microseconds(&self) -> i64 {
        self.0.fetch_add(1, Ordering::Relaxed)
    }
}

async fn open(log: &Arc<MemoryLog>, clock: &Arc<Settable>, run: u64) -> Node<Accounts> {
    let config = NodeConfig { node_address: node_address(1), ..NodeConfig::default() };
    let environment = Environment {
        store: log.store(),
        transport: Router::new().attach(NodeId(1)),
        clock: Arc::<Settable>::clone(clock),
        random: Arc::new(Seeded::new(run)),
    };
    Node::open(config, environment).await.unwrap()
}

async fn time_of(node: &Node<Accounts>, accounts: &[u32]) -> i64 {
    let statement = accounts.iter().map(|account| deposit(*account, 1, 1)).collect();
    execute(node, statement).await.unwrap().timestamp.microseconds()
}

#[tokio::test]
async fn future_timestamps_affect_only_their_aggregates() {
    // The leader finds future timestamps in memory in the first run, and in the log after a restart.
    let (log, clock) = (MemoryLog::new(4), Arc::new(Settable(AtomicI64::new(26 * YEAR))));
    let is_now = |time: i64| (26 * YEAR..26 * YEAR + 3_600_000_000).contains(&time);
    let mut node = open(&log, &clock, 1).await;
    let of_shard = one_in_each_shard(&node, 4);
    let [one, two, three, four] = of_shard[..] else { panic!("there are four shards") };
    assert!(is_now(time_of(&node, &[one, two]).await));
    clock.set(28 * YEAR);
    // Create future timestamps with a single-shard write and with a two-shard write.
    assert!(time_of(&node, &[one]).await >= 28 * YEAR);
    assert!(time_of(&node, &[two, three]).await >= 28 * YEAR);
    for run in 2..4 {
        clock.set(26 * YEAR + 60_000_000 * i64::try_from(run).unwrap());
        // New accounts get the current time, whether or not their shard has future timestamps.
        for beside in [one, four] {
            let is_beside = |id: &u32| node.shard_of(id) == node.shard_of(&beside) && *id != beside;
            let other = (0..10_000).filter(is_beside).nth(usize::try_from(run).unwrap()).unwrap();
            assert!(is_now(time_of(&node, &[other]).await));
            assert!(is_now(time_of(&node, &[other]).await));
        }
        for accounts in [&[one][..], &[two], &[three], &[three, four], &[one, two, three], &[four]]
        {
            let time = time_of(&node, accounts).await;
            assert!(time >= 28 * YEAR, "{accounts:?} at {time}");
        }
        check(&current_entries(&node).await);
        node.shutdown().await;
        node = open(&log.crash(), &clock, run).await;
    }
    node.shutdown().await;
}

#[tokio::test]
async fn instant_barrier_works_despite_future_timestamps() {
    let (log, clock) = (MemoryLog::new(2), Arc::new(Settable(AtomicI64::new(26 * YEAR))));
    let node = open(&log, &clock, 1).await;
    clock.set(28 * YEAR);
    let of_shard = one_in_each_shard(&node, 2);
    time_of(&node, &of_shard).await;
    clock.set(26 * YEAR);
    let ahead = node.newest_time();
    assert!(node.is_in_future(ahead));
    let now = Timestamp::from_microseconds(26 * YEAR);
    assert!(!node.is_in_future(now));
    let closed = node.timestamp_barrier(now, DEADLINE).await.unwrap();
    let later = execute(&node, vec![deposit(of_shard[0] + 1, 1, 2)]).await.unwrap();
    assert!(later.timestamp > now && !closed.covers(&later.positions));
    assert!(node.settled_barrier(DEADLINE).await.unwrap().covers(&later.positions));
    node.shutdown().await;
}
