//! Tests of statements submitted to nodes that do not lead their shards.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use rotabase_engine::entry::{CommitStep, CommittedEntry, Entry, Metadata};
use rotabase_engine::position::{LogIndex, ShardId, Version};
use rotabase_raft::{Node, Outcome, Request, WriteError};
use tokio::task::JoinHandle;

use crate::accounts::{Accounts, Command};
use crate::cluster::Cluster;
use crate::history::{check, entries, happened};
use crate::world::{DEADLINE, Seeded, deposit, execute, one_in_each_shard};

/// The timeout for expected events.
const TIMEOUT: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn every_node_accepts_statements_for_every_shard() {
    let cluster = Cluster::start(3).await;
    let accounts = one_in_each_shard(&cluster.nodes[0], 3);
    let mut tag = 0;
    for node in &cluster.nodes {
        for account in &accounts {
            tag += 1;
            execute(node, vec![deposit(*account, 10, tag)]).await.unwrap();
        }
    }
    for node in &cluster.nodes {
        tag += 1;
        let all = accounts.iter().map(|account| deposit(*account, -1, tag)).collect();
        let outcome = execute(node, all).await.unwrap();
        assert_eq!(outcome.emitted, [1, 1, 1]);
        let barrier = node.read_barrier(DEADLINE).await.unwrap();
        assert!(barrier.covers(&outcome.positions), "a strong read sees it");
    }
    let refused = vec![deposit(accounts[0], 1, 99), deposit(accounts[1], -1000, 99)];
    for node in &cluster.nodes {
        let error = execute(node, refused.clone()).await.unwrap_err();
        assert!(matches!(error, WriteError::Refused { request: 1, .. }), "{error:?}");
        let stale = deposit(accounts[2], 1, 99).expecting(Some(Version(1)));
        let error = execute(node, vec![stale]).await.unwrap_err();
        assert!(matches!(error, WriteError::VersionMismatch { .. }), "{error:?}");
    }
    cluster.settle().await;
    cluster.check_equal();
    let all = happened(&entries(&cluster.nodes[0]));
    assert_eq!((all.len(), all.iter().filter(|it| it.tag == 99).count()), (18, 0));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn large_statement_is_forwarded_in_pieces() {
    let cluster = Cluster::start(1).await;
    let leader = cluster.leader(ShardId(0)).await;
    let node = &cluster.nodes[(leader + 1) % 3];
    let note = |tag| Request::<Accounts>::new(1, Command::Note { bytes: 900 << 10, tag });
    let outcome = execute(node, (1..=12).map(note).collect()).await.unwrap();
    assert_eq!(outcome.versions.last(), Some(&Version(12)));
    let mut write = node.begin(Metadata::default());
    for tag in 13..=24 {
        write.decide(vec![note(tag)], DEADLINE).await.unwrap();
    }
    write.commit(DEADLINE).await.unwrap();
    drop(node.begin(Metadata::default()).decide(vec![note(99)], DEADLINE).await.unwrap());
    execute(node, vec![note(25)]).await.unwrap();
    cluster.settle().await;
    let tags: Vec<u64> = happened(&entries(node)).iter().map(|it| it.tag).collect();
    assert_eq!(tags, (1..=25).collect::<Vec<u64>>());
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn early_prepares_get_an_outcome_if_the_order_to_prepare_is_dropped() {
    let cluster = Cluster::start(1).await;
    let leader = cluster.leader(ShardId(0)).await;
    let follower = (leader + 1) % 3;
    let node = &cluster.nodes[follower];
    execute(node, vec![deposit(1, 1, 1)]).await.unwrap();
    let mut write = node.begin(Metadata::default());
    while cluster.nodes[leader].open_prepares() == 0 {
        let note = Request::new(1, Command::Note { bytes: 900 << 10, tag: 2 });
        write.decide(vec![note], DEADLINE).await.unwrap();
    }
    cluster.router.drop_next_request(Cluster::id(follower), Cluster::id(leader));
    write.commit(DEADLINE).await.unwrap_err();
    wait_until_resolved(&cluster).await;
    execute(node, vec![deposit(1, 1, 3)]).await.unwrap();
    cluster.settle().await;
    let tags: Vec<u64> = happened(&entries(node)).iter().map(|it| it.tag).collect();
    assert_eq!(tags, [1, 3]);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn aborted_write_keeps_its_aggregates_while_early_prepares_are_in_flight() {
    let cluster = Cluster::start(1).await;
    let leader = cluster.leader(ShardId(0)).await;
    let follower = (leader + 1) % 3;
    let (node, leading) = (&cluster.nodes[follower], &cluster.nodes[leader]);
    execute(node, vec![deposit(1, 1, 1)]).await.unwrap();
    cluster.logs.iter().for_each(|log| log.hold());
    let mut write = node.begin(Metadata::default());
    while leading.metrics().prepares.load(Ordering::Relaxed) == 0 {
        let note = Request::new(1, Command::Note { bytes: 900 << 10, tag: 2 });
        write.decide(vec![note], DEADLINE).await.unwrap();
    }
    // The end of the session aborts the write, and the orders of its commit arrive afterwards.
    cluster.router.cut(Cluster::id(follower), Cluster::id(leader));
    cluster.router.heal();
    let (aborted, next, ()) =
        tokio::join!(write.commit(DEADLINE), cluster.execute(vec![deposit(1, 1, 3)]), async {
            tokio::time::sleep(Duration::from_millis(200)).await;
            cluster.logs.iter().for_each(|log| log.release());
        });
    aborted.unwrap_err();
    let next = next.unwrap().positions.get(ShardId(0)).index();
    wait_until_resolved(&cluster).await;
    cluster.settle().await;
    let later = LogIndex(next.0 + 1)..LogIndex(leading.feed().committed(ShardId(0)).0 + 1);
    for row in cluster.logs[leader].shard_log().read(ShardId(0), later, usize::MAX).unwrap() {
        let step = Entry::decode(row.payload).map(|entry| entry.step);
        assert!(!matches!(step, Ok(CommitStep::Outcome { .. })), "the write overtook {step:?}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dropped_write_releases_remote_reservations() {
    let cluster = Cluster::start(1).await;
    let leader = cluster.leader(ShardId(0)).await;
    let (one, other) = (&cluster.nodes[(leader + 1) % 3], &cluster.nodes[(leader + 2) % 3]);
    let mut write = one.begin(Metadata::default());
    write.decide(vec![deposit(1, 1, 1)], DEADLINE).await.unwrap();
    let waiting = tokio::spawn({
        let other = other.clone();
        async move { execute(&other, vec![deposit(1, 1, 2)]).await }
    });
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert!(!waiting.is_finished(), "the account is held");
    drop(write);
    assert_eq!(waiting.await.unwrap().unwrap().versions, [Version(1)]);
    cluster.shutdown().await;
}

/// The responses that clients received for cross-shard transfers.
#[derive(Default)]
struct ClientLog {
    acknowledged: Mutex<Vec<(u64, Outcome)>>,
    refused: Mutex<Vec<u64>>,
    next_tag: AtomicU64,
    stop: AtomicBool,
}

impl ClientLog {
    async fn transfer(self: Arc<Self>, node: Node<Accounts>, accounts: Vec<u32>, seed: u64) {
        let random = Seeded::new(seed);
        let any =
            |count: usize| usize::try_from(random.below(u64::try_from(count).unwrap())).unwrap();
        while !self.stop.load(Ordering::Relaxed) {
            let tag = self.next_tag.fetch_add(1, Ordering::Relaxed) + 1000;
            let from = any(accounts.len());
            let to = (from + 1 + any(accounts.len() - 1)) % accounts.len();
            let requests = vec![deposit(accounts[from], -1, tag), deposit(accounts[to], 1, tag)];
            let deadline = Duration::from_secs(3);
            match node.execute(requests, Metadata::default(), deadline).await {
                Ok(outcome) => self.acknowledged.lock().push((tag, outcome)),
                Err(WriteError::OutcomeUnknown) => {}
                Err(_) => {
                    self.refused.lock().push(tag);
                    tokio::time::sleep(Duration::from_millis(2)).await;
                }
            }
        }
    }

    /// Spawns twelve transfer clients, spread evenly over the nodes, with consecutive seeds starting at `seed`.
    fn clients(
        self: &Arc<Self>,
        cluster: &Cluster,
        accounts: &[u32],
        seed: u64,
    ) -> Vec<JoinHandle<()>> {
        let nodes = cluster.nodes.iter().cycle();
        (seed..seed + 12)
            .zip(nodes)
            .map(|(seed, node)| {
                let told = Arc::clone(self);
                tokio::spawn(told.transfer(node.clone(), accounts.to_vec(), seed))
            })
            .collect()
    }

    async fn wait_for_more(&self, more: usize) {
        let (until, so_far) =
            (tokio::time::Instant::now() + TIMEOUT, self.acknowledged.lock().len());
        while self.acknowledged.lock().len() < so_far + more {
            assert!(tokio::time::Instant::now() < until, "no progress");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// Asserts that every transfer is atomic, acknowledged ones are stored and rejected ones are not.
    fn check(&self, entries: &[CommittedEntry]) {
        check(entries);
        let mut sides: BTreeMap<u64, (usize, i64)> = BTreeMap::new();
        for it in happened(entries).into_iter().filter(|it| it.tag >= 1000) {
            let (count, sum) = sides.entry(it.tag).or_default();
            *count += 1;
            *sum += it.amount;
        }
        assert!(sides.values().all(|sides| *sides == (2, 0)), "half a transfer: {sides:?}");
        for (tag, _) in self.acknowledged.lock().iter() {
            assert!(sides.contains_key(tag), "the acknowledged transfer {tag} is lost");
        }
        for tag in self.refused.lock().iter() {
            assert!(!sides.contains_key(tag), "the refused transfer {tag} left a trace");
        }
    }
}

async fn wait_until_resolved(cluster: &Cluster) {
    let until = tokio::time::Instant::now() + TIMEOUT;
    while cluster.nodes.iter().any(|node| node.open_prepares() > 0) {
        let open: Vec<_> = cluster.nodes.iter().map(Node::open_prepares).collect();
        assert!(tokio::time::Instant::now() < until, "transactions are stuck: {open:?}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn fund(cluster: &Cluster) -> Vec<u32> {
    let accounts = one_in_each_shard(&cluster.nodes[0], 3);
    for account in &accounts {
        cluster.execute(vec![deposit(*account, 1_000_000, 1)]).await.unwrap();
    }
    accounts
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn distributed_transactions_are_atomic_when_nodes_crash() {
    let mut cluster = Cluster::start(3).await;
    let accounts = fund(&cluster).await;
    let told = Arc::new(ClientLog::default());
    for round in 0..6_usize {
        told.stop.store(false, Ordering::Relaxed);
        let clients = told.clients(&cluster, &accounts, 100 * u64::try_from(round).unwrap());
        told.wait_for_more(40).await;
        // The victim leads some shard, and coordinates transactions that other nodes decide.
        let victim = round % 3;
        cluster.logs[victim].hold();
        tokio::time::sleep(Duration::from_millis(10)).await;
        cluster.crash_and_restart(victim).await;
        told.wait_for_more(20).await;
        told.stop.store(true, Ordering::Relaxed);
        join_all(clients).await;
    }
    check_in_the_end(cluster, &told).await;
}

/// Waits for recovery, and asserts that all nodes have the same history and that it matches the clients' responses.
async fn check_in_the_end(cluster: Cluster, told: &ClientLog) {
    wait_until_resolved(&cluster).await;
    cluster.settle().await;
    cluster.check_equal();
    told.check(&entries(&cluster.nodes[0]));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn distributed_transactions_are_atomic_when_links_are_cut() {
    let cluster = Cluster::start(3).await;
    let accounts = fund(&cluster).await;
    let told = Arc::new(ClientLog::default());
    let clients = told.clients(&cluster, &accounts, 0);
    for round in 0..6 {
        told.wait_for_more(20).await;
        cluster.router.cut(Cluster::id(round % 3), Cluster::id((round + 1) % 3));
        tokio::time::sleep(Duration::from_millis(300)).await;
        cluster.router.heal();
    }
    told.wait_for_more(20).await;
    told.stop.store(true, Ordering::Relaxed);
    join_all(clients).await;
    check_in_the_end(cluster, &told).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_transfer_fails_no_statement_that_has_long_been_queued() {
    let cluster = Cluster::start(1).await;
    cluster.execute(vec![deposit(1, 1, 1)]).await.unwrap();
    let leader = cluster.leader(ShardId(0)).await;
    let node = &cluster.nodes[leader];
    let mut holder = node.begin(Metadata::default());
    holder.decide(vec![deposit(1, 1, 2)], DEADLINE).await.unwrap();

    let queued =
        cluster.nodes.iter().zip(3..).map(|(it, tag)| execute(it, vec![deposit(1, 1, tag)]));
    let transfer = async {
        tokio::time::sleep(rotabase_raft::remote::LEADER_WAIT_TIMEOUT).await;
        node.transfer_leader(ShardId(0), Cluster::id((leader + 1) % 3)).await.unwrap();
    };
    let (outcomes, ()) = tokio::join!(join_all(queued), transfer);
    assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");

    drop(holder);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reservation_does_not_survive_another_leadership() {
    let shard = ShardId(0);
    let cluster = Cluster::start(1).await;
    cluster.execute(vec![deposit(1, 1, 1)]).await.unwrap();
    let first = cluster.leader(shard).await;
    let second = (first + 1) % 3;
    let transfer = async |from: usize, to: usize| {
        cluster.nodes[from].transfer_leader(shard, Cluster::id(to)).await.unwrap();
        while cluster.leader(shard).await != to {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };

    let mut holder = cluster.nodes[first].begin(Metadata::default());
    holder.hold(&[(1, None)].into()).await.unwrap();

    tokio::time::timeout(TIMEOUT, transfer(first, second)).await.unwrap();
    execute(&cluster.nodes[second], vec![deposit(1, 1, 2)]).await.unwrap();
    tokio::time::timeout(TIMEOUT, transfer(second, first)).await.unwrap();

    let decided = holder.decide(vec![deposit(1, 1, 3)], DEADLINE).await;
    assert!(matches!(decided, Err(WriteError::Unavailable { .. })), "{decided:?}");

    drop(holder);
    cluster.execute(vec![deposit(1, 1, 4)]).await.unwrap();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn isolated_node_rejects_statements_and_stores_nothing() {
    let cluster = Cluster::start(1).await;
    cluster.execute(vec![deposit(1, 1, 1)]).await.unwrap();
    let leader = cluster.leader(ShardId(0)).await;
    let follower = (leader + 1) % 3;
    cluster.isolate(follower);
    let node = &cluster.nodes[follower];
    let error = execute(node, vec![deposit(1, 1, 2)]).await.unwrap_err();
    assert!(matches!(error, WriteError::Unavailable { .. }), "{error:?}");
    let error = node.read_barrier(DEADLINE).await.unwrap_err();
    assert!(matches!(error, WriteError::Unavailable { .. }), "{error:?}");
    cluster.execute(vec![deposit(1, 1, 3)]).await.unwrap();
    cluster.router.heal();
    execute(node, vec![deposit(1, 1, 4)]).await.unwrap();
    cluster.settle().await;
    cluster.check_equal();
    let tags: Vec<u64> = happened(&entries(node)).iter().map(|it| it.tag).collect();
    assert_eq!(tags, [1, 3, 4]);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn instant_barrier_covers_all_earlier_transactions() {
    let cluster = Cluster::start(3).await;
    let accounts = fund(&cluster).await;
    let told = Arc::new(ClientLog::default());
    let clients = told.clients(&cluster, &accounts, 0);
    let mut barriers = Vec::new();
    for round in 0..30_usize {
        told.wait_for_more(2).await;
        // Transfers with older timestamps may still be in flight.
        let newest = told.acknowledged.lock().iter().map(|(_, outcome)| outcome.timestamp).max();
        let (node, instant) = (&cluster.nodes[round % 3], newest.unwrap());
        barriers.push((instant, node.timestamp_barrier(instant, DEADLINE).await.unwrap()));
    }
    told.stop.store(true, Ordering::Relaxed);
    join_all(clients).await;
    cluster.settle().await;
    let entries = entries(&cluster.nodes[0]);
    for (instant, barrier) in barriers {
        let covers = |entry: &CommittedEntry| entry.index <= barrier.get(entry.shard).index();
        let happened = entries.iter().filter(|entry| entry.entry.timestamp <= instant);
        for entry in happened.filter(|entry| !entry.entry.events.is_empty()) {
            // It suffices to cover one part of a transaction, because that identifies the other parts.
            let attempt = entry.entry.step.committed().map(|(attempt, _)| attempt);
            let same = |other: &&CommittedEntry| {
                attempt.is_some()
                    && other.entry.step.committed().map(|(attempt, _)| attempt) == attempt
            };
            assert!(
                covers(entry) || entries.iter().filter(same).any(covers),
                "{entry:?} came in after the barrier {barrier} of {instant:?}"
            );
        }
    }
    cluster.shutdown().await;
}
