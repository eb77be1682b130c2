//! Counts the sequential round trips of requests, on a simulated network with a fixed delay and a virtual clock.

use std::time::Duration;

use futures::future::join_all;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Version;
use rotabase_raft::{Node, Request};
use tokio::time::{Instant, sleep, timeout};

use crate::accounts::Accounts;
use crate::pacing::TestCluster;
use crate::world::{DEADLINE, deposit, execute, one_in_each_shard};

const ROUND_TRIP: Duration = Duration::from_millis(16);

async fn start() -> TestCluster {
    let all = TestCluster::start(false).await;
    all.fix_delay(ROUND_TRIP / 2);
    sleep(ROUND_TRIP * 20).await;
    all
}

/// Returns one account for each shard that `node` leads, and one for each other shard.
pub(crate) fn local_and_remote(node: &Node<Accounts>) -> (Vec<u32>, Vec<u32>) {
    let is_local = |id: &u32| node.status()[usize::from(node.shard_of(id).0)].leading;
    one_in_each_shard(node, node.shards()).into_iter().partition(is_local)
}

/// Runs a request that must succeed, and rounds its duration to round trips.
async fn round_trips<T, E: std::fmt::Debug>(request: impl Future<Output = Result<T, E>>) -> u128 {
    let began = Instant::now();
    request.await.unwrap();
    (began.elapsed() + ROUND_TRIP / 2).as_millis() / ROUND_TRIP.as_millis()
}

/// A proof that joined a request in flight would take less, and one that waited for it would take more.
#[tokio::test(start_paused = true)]
async fn each_of_several_overlapping_proofs_takes_one_round_trip() {
    let all = start().await;
    let node = &all.nodes[0];
    let account = local_and_remote(node).0[0];

    let proofs = (0..8).map(|number| async move {
        sleep(ROUND_TRIP * number / 8).await;
        round_trips(execute(node, vec![Request::check(account, Version(0))])).await
    });
    assert_eq!(join_all(proofs).await, [1; 8]);
}

#[tokio::test(start_paused = true)]
async fn commit_does_not_await_the_release_of_its_reads() {
    let all = start().await;
    let node = &all.nodes[0];
    let (local, remote) = local_and_remote(node);

    let mut write = node.begin(Metadata::default());
    let requests = vec![deposit(local[0], 1, 0), Request::check(remote[0], Version(0))];
    write.decide(requests, DEADLINE).await.unwrap();

    // The confirmation, its proof of leadership, and the entry.
    assert_eq!(round_trips(write.commit(DEADLINE)).await, 3);
    execute(node, vec![deposit(remote[0], 1, 1)]).await.expect("the read is released");
}

#[tokio::test(start_paused = true)]
async fn wait_for_writers_visits_all_shards_at_once_and_holds_none() {
    let all = start().await;
    let node = &all.nodes[0];
    let (_, remote) = local_and_remote(node);
    assert_eq!(round_trips(node.wait_for_writers(remote.clone())).await, 1);

    let mut write = node.begin(Metadata::default());
    write.decide(vec![deposit(remote[0], 1, 0)], DEADLINE).await.unwrap();
    let mut waiting = Box::pin(node.wait_for_writers(remote.clone()));
    assert!(timeout(ROUND_TRIP * 10, &mut waiting).await.is_err());

    write.decide(vec![deposit(remote[1], 1, 0)], DEADLINE).await.unwrap();
    write.commit(DEADLINE).await.unwrap();
    waiting.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn outcome_covers_the_aggregates_that_the_statement_left_unchanged() {
    let all = start().await;
    let node = &all.nodes[0];
    let accounts = one_in_each_shard(node, node.shards());
    let (unchanged, others) = accounts.split_first().unwrap();

    // The statement has no entry, one entry, or a two-phase commit.
    for changed_shards in 0..=2 {
        let earlier = execute(&all.nodes[1], vec![deposit(*unchanged, 1, 0)]).await.unwrap();

        let mut requests = vec![deposit(*unchanged, 0, 0)];
        requests.extend(others[..changed_shards].iter().map(|id| deposit(*id, 1, 0)));
        let outcome = execute(node, requests).await.unwrap();

        assert!(outcome.positions.covers(&earlier.positions), "{outcome:?} after {earlier:?}");
    }
}
