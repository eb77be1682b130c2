//! Tests of two-phase commit: atomicity under a power failure at any step, and automatic recovery of orphaned prepares.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rotabase_engine::entry::{CommittedEntry, Metadata};
use rotabase_engine::position::ShardId;
use rotabase_raft::router::Router;
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::{Node, Outcome, Request, WriteError};

use crate::accounts::{Accounts, Command};
use crate::cluster::Cluster;
use crate::history::{check, current_entries, entries, happened};
use crate::world::{DEADLINE, deposit, execute, one_in_each_shard, open_as, open_single_node};

/// The tag of the statement under test. Setup statements use other tags.
const TAG: u64 = 7777;

fn shards_of(entries: &[CommittedEntry], tag: u64) -> BTreeMap<ShardId, usize> {
    let mut shards = BTreeMap::new();
    for it in happened(entries).into_iter().filter(|it| it.tag == tag) {
        *shards.entry(it.shard).or_default() += 1;
    }
    shards
}

/// Returns a request for an event so large that a few fill an entry.
fn note(id: u32) -> Request<Accounts> {
    Request::new(id, Command::Note { bytes: 700 << 10, tag: TAG })
}

/// Returns the statements to interrupt at every step, each with its name and the number of shards that it writes.
fn statements(accounts: &[u32]) -> Vec<(&'static str, Vec<Request<Accounts>>, usize)> {
    let [first, second, third] = accounts else { panic!("three accounts") };
    vec![
        ("two shards", vec![deposit(*first, -1, TAG), deposit(*second, 1, TAG)], 2),
        (
            "three shards",
            vec![deposit(*first, -2, TAG), deposit(*second, 1, TAG), deposit(*third, 1, TAG)],
            3,
        ),
        ("one shard and a read", vec![deposit(*first, 1, TAG), deposit(*second, 0, TAG)], 1),
        ("several entries in one shard", (0..4).map(|_| note(*second)).collect(), 1),
        (
            "several entries in two shards",
            (0..8).map(|at| note(if at % 2 == 0 { *first } else { *third })).collect(),
            2,
        ),
    ]
}

/// Runs a statement while only `changes` more changes are synced. Returns `None` if syncing stops before it finishes.
async fn run_until_power_fails(
    node: &Node<Accounts>,
    log: &Arc<MemoryLog>,
    requests: Vec<Request<Accounts>>,
    changes: usize,
) -> Option<Result<Outcome, WriteError<Accounts>>> {
    log.hold_after(changes);
    let running = in_pieces(node, requests);
    let held = async {
        while !log.is_held() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        // Allow time for a response to the last synced change.
        tokio::time::sleep(Duration::from_millis(3)).await;
    };
    tokio::select! { biased;
        outcome = running => Some(outcome),
        () = held => None,
    }
}

/// Executes a small statement directly, and a larger one in pieces.
async fn in_pieces(
    node: &Node<Accounts>,
    requests: Vec<Request<Accounts>>,
) -> Result<Outcome, WriteError<Accounts>> {
    if requests.len() < 4 {
        return execute(node, requests).await;
    }
    let mut write = node.begin(Metadata::default());
    for piece in requests.chunks(2) {
        write.decide(piece.to_vec(), DEADLINE).await?;
    }
    write.commit(DEADLINE).await
}

async fn wait_until_resolved(node: &Node<Accounts>) {
    wait_for_open_prepares(node, 0).await;
}

pub(crate) async fn wait_for_open_prepares(node: &Node<Accounts>, count: usize) {
    for _ in 0..5000 {
        if node.open_prepares() == count {
            return;
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    panic!("a prepared transaction is stuck");
}

#[tokio::test(flavor = "multi_thread")]
async fn statement_is_atomic_under_power_failure_at_every_step() {
    for case in 0..5 {
        let (mut seen_nothing, mut seen_all) = (false, false);
        for changes in 0.. {
            let log = MemoryLog::new(3);
            // Alternate between openraft and the sole voter.
            let networked = case % 2 == 1;
            let open = async |log: &Arc<MemoryLog>| {
                let store = log.store();
                open_as(1, 1, networked, store, &Router::new()).await
            };
            let node = open(&log).await;
            let accounts = one_in_each_shard(&node, 3);
            for account in &accounts {
                execute(&node, vec![deposit(*account, 10, 1)]).await.unwrap();
            }
            let (name, requests, touched) = statements(&accounts).swap_remove(case);
            let emitted = requests.iter().filter(|it| !is_read(it)).count();
            let outcome = run_until_power_fails(&node, &log, requests, changes).await;
            let log = log.crash();
            tokio::spawn(async move { node.shutdown().await });

            let node = open(&log).await;
            wait_until_resolved(&node).await;
            let happened = current_entries(&node).await;
            check(&happened);
            let shards = shards_of(&happened, TAG);
            let events: usize = shards.values().sum();
            let told = format!("{name}, {changes} changes, {outcome:?}: {shards:?}");
            assert!(events == 0 || (events == emitted && shards.len() == touched), "{told}");
            assert!(!matches!(outcome, Some(Ok(_))) || events > 0, "acknowledged and lost: {told}");
            let times: BTreeSet<_> = happened
                .iter()
                .filter(|it| shards_of(&[(*it).clone()], TAG).values().any(|n| *n > 0))
                .map(|it| it.entry.timestamp)
                .collect();
            assert!(times.len() <= 1, "one statement has one time: {told}");
            seen_all |= events > 0;
            seen_nothing |= events == 0;
            // No reservation remains, so new writes succeed.
            for account in &accounts {
                execute(&node, vec![deposit(*account, 1, 2)]).await.unwrap();
            }
            check(&current_entries(&node).await);
            node.shutdown().await;
            if matches!(outcome, Some(Ok(_))) {
                break;
            }
        }
        assert!(seen_all && seen_nothing, "the power failed at every step");
    }
}

fn is_read(request: &Request<Accounts>) -> bool {
    matches!(request.command, Some(Command::Move { amount: 0, .. }))
}

/// Cross-shard transfers preserve the total balance through repeated power failures.
#[tokio::test(flavor = "multi_thread")]
async fn transfers_preserve_the_total_through_power_cuts() {
    const ACCOUNTS: u32 = 12;
    let mut log = MemoryLog::new(4);
    let node = open_single_node(log.store()).await;
    execute(&node, (0..ACCOUNTS).map(|id| deposit(id, 100, 0)).collect()).await.unwrap();
    log = log.crash();
    node.shutdown().await;
    let mut tag = 1;
    for round in 0..12_usize {
        let node = open_single_node(log.store()).await;
        wait_until_resolved(&node).await;
        log.hold_after(60 + round * 7);
        let mut clients = Vec::new();
        for client in 0..4_u32 {
            let (node, log) = (node.clone(), Arc::clone(&log));
            let first_tag = tag + u64::from(client) * 1000;
            clients.push(tokio::spawn(async move {
                let mut acknowledged = Vec::new();
                for number in 0..40_u32 {
                    let (from, to) =
                        ((client + number) % ACCOUNTS, (client * 5 + number * 3 + 1) % ACCOUNTS);
                    if from == to {
                        continue;
                    }
                    let tag = first_tag + u64::from(number);
                    let requests = vec![deposit(from, -3, tag), deposit(to, 3, tag)];
                    let running = execute(&node, requests);
                    match tokio::time::timeout(Duration::from_millis(200), running).await {
                        Ok(Ok(_)) => acknowledged.push(tag),
                        Ok(Err(_)) => {}
                        Err(_) if log.is_held() => return acknowledged,
                        Err(_) => {}
                    }
                }
                acknowledged
            }));
        }
        let mut acknowledged = Vec::new();
        for client in clients {
            acknowledged.extend(client.await.unwrap());
        }
        tag += 10_000;
        log = log.crash();
        tokio::spawn(async move { node.shutdown().await });
        let node = open_single_node(log.store()).await;
        wait_until_resolved(&node).await;
        let entries = current_entries(&node).await;
        check(&entries);
        let happened = happened(&entries);
        let sum: i64 = happened.iter().map(|it| it.amount).sum();
        assert_eq!(sum, i64::from(ACCOUNTS) * 100, "round {round}");
        for tag in acknowledged {
            assert_eq!(happened.iter().filter(|it| it.tag == tag).count(), 2, "transfer {tag}");
        }
        log = log.crash();
        node.shutdown().await;
    }
}

/// A refusal in one shard leaves no trace in the shard that accepted its part.
#[tokio::test]
async fn refusal_in_one_shard_logs_nothing_in_others() {
    let log = MemoryLog::new(2);
    let node = open_single_node(log.store()).await;
    let accounts = one_in_each_shard(&node, 2);
    let requests = vec![deposit(accounts[0], 5, TAG), deposit(accounts[1], -5, TAG)];
    let error = execute(&node, requests).await.unwrap_err();
    assert!(matches!(error, WriteError::Refused { request: 1, .. }), "{error:?}");
    assert!(current_entries(&node).await.is_empty());
    assert_eq!(node.open_prepares(), 0);
    node.shutdown().await;
}

/// The statement is large enough to prepare entries early, and is then refused or dropped.
#[tokio::test(flavor = "multi_thread")]
async fn aborted_large_statement_leaves_no_events_or_reservations() {
    let log = MemoryLog::new(2);
    let node = open_single_node(log.store()).await;
    let accounts = one_in_each_shard(&node, 2);
    for refused in [true, false] {
        let mut write = node.begin(Metadata::default());
        for _ in 0..3 {
            let piece = (0..4).map(|at| note(accounts[at % 2])).collect();
            write.decide(piece, DEADLINE).await.unwrap();
        }
        assert_ne!(node.metrics().prepares.load(Ordering::Relaxed), 0, "it is prepared early");
        if refused {
            let error =
                write.decide(vec![deposit(accounts[0], -5, TAG)], DEADLINE).await.unwrap_err();
            assert!(matches!(error, WriteError::Refused { request: 0, .. }), "{error:?}");
        } else {
            drop(write);
        }
        // This waits until the reservations are released.
        execute(&node, accounts.iter().map(|id| deposit(*id, 1, 3)).collect()).await.unwrap();
        wait_until_resolved(&node).await;
    }
    let entries = current_entries(&node).await;
    check(&entries);
    assert!(shards_of(&entries, TAG).is_empty());
    assert_eq!(happened(&entries).len(), 4);
    // The same statement succeeds if it is committed.
    let mut write = node.begin(Metadata::default());
    for _ in 0..3 {
        let piece = (0..4).map(|at| note(accounts[at % 2])).collect();
        write.decide(piece, DEADLINE).await.unwrap();
    }
    write.commit(DEADLINE).await.unwrap();
    let entries = current_entries(&node).await;
    check(&entries);
    assert_eq!(shards_of(&entries, TAG).values().sum::<usize>(), 12);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commit_continues_after_the_caller_times_out() {
    let log = MemoryLog::new(2);
    let node = open_single_node(log.store()).await;
    let accounts = one_in_each_shard(&node, 2);
    log.hold();
    let mut write = node.begin(Metadata::default());
    let requests = accounts.iter().map(|id| deposit(*id, 1, TAG)).collect();
    write.decide(requests, DEADLINE).await.unwrap();
    let error = write.commit(Duration::from_millis(20)).await.unwrap_err();
    assert!(matches!(error, WriteError::OutcomeUnknown), "{error:?}");
    log.release();
    let outcome =
        execute(&node, vec![deposit(accounts[0], 1, 1), deposit(accounts[1], 1, 1)]).await.unwrap();
    assert_eq!(outcome.versions.iter().map(|it| it.0).collect::<Vec<_>>(), [2, 2]);
    node.shutdown().await;
}

/// The leader of three voters crashes during a two-phase commit, and its successor resolves the prepares.
#[tokio::test(flavor = "multi_thread")]
async fn new_leader_resolves_the_prepares_of_a_crashed_leader() {
    for cut in [1, 2, 3, 4, 6, 8] {
        let mut cluster = Cluster::start(1).await;
        let leader = cluster.leader(ShardId(0)).await;
        let account = 1;
        cluster.execute(vec![deposit(account, 10, 1)]).await.unwrap();
        let node = cluster.nodes[leader].clone();
        let log = Arc::clone(&cluster.logs[leader]);
        let statement: Vec<_> = (0..4).map(|_| note(account)).collect();
        let outcome = run_until_power_fails(&node, &log, statement, cut).await;
        cluster.crash_and_restart(leader).await;
        cluster.execute(vec![deposit(account, 1, 2)]).await.unwrap();
        for node in &cluster.nodes {
            wait_until_resolved(node).await;
        }
        cluster.settle().await;
        cluster.check_equal();
        let entries = entries(&cluster.nodes[0]);
        check(&entries);
        let events: usize = shards_of(&entries, TAG).values().sum();
        assert!(events == 0 || events == 4, "cut after {cut}: {events} events, {outcome:?}");
        assert!(!matches!(outcome, Some(Ok(_))) || events == 4, "acknowledged and lost");
        cluster.shutdown().await;
    }
}
