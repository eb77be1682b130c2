//! Tests of pipelined statements, which a client sends without waiting for earlier responses.

use std::time::Duration;

use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Version;
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::{Node, Request, WriteError};

use crate::accounts::Accounts;
use crate::history::{check, current_entries, happened};
use crate::world::{Answer, DEADLINE, deposit, execute, one_in_each_shard, open_single_node};

/// The shard counts to test: all accounts in one shard, and each in its own.
const SHARDS: [u16; 2] = [1, 4];

/// Returns four accounts, spread over all shards.
fn four_accounts(node: &Node<Accounts>) -> Vec<u32> {
    if node.shards() == 1 { vec![1, 2, 3, 4] } else { one_in_each_shard(node, 4) }
}

/// Returns statements that alternate between accounts, with some consecutive ones for the same account. Their tags
/// count up from 0.
fn series(accounts: &[u32]) -> Vec<(Vec<Request<Accounts>>, Metadata)> {
    let order = [0, 1, 1, 2, 3, 0, 0, 2, 1, 3, 3, 2];
    (0..)
        .zip(order)
        .map(|(tag, at)| (vec![deposit(accounts[at], 1, tag)], Metadata::default()))
        .collect()
}

async fn run(node: &Node<Accounts>, accounts: &[u32]) -> Vec<Answer> {
    node.execute_pipelined(series(accounts), DEADLINE).await
}

#[tokio::test(flavor = "multi_thread")]
async fn pipelined_statements_match_sequential_execution() {
    for shards in SHARDS {
        ends_as_if_each_had_waited(shards).await;
    }
}

async fn ends_as_if_each_had_waited(shards: u16) {
    let log = MemoryLog::new(shards);
    let node = open_single_node(log.store()).await;
    let accounts = four_accounts(&node);
    let mut statements = series(&accounts);
    // A refused statement does not affect the later ones.
    statements[4].0 = vec![deposit(accounts[3], -5, 4)];
    let answers = node.execute_pipelined(statements, DEADLINE).await;
    assert_eq!(answers.len(), 12);
    let mut before = None;
    for (tag, answer) in answers.iter().enumerate() {
        match answer {
            Ok(outcome) => {
                assert!(before <= Some(outcome.timestamp), "each was decided after the one before");
                before = Some(outcome.timestamp);
            }
            Err(error) => {
                assert!(
                    tag == 4 && matches!(error, WriteError::Refused { .. }),
                    "{tag}: {error:?}"
                );
            }
        }
    }
    let all = current_entries(&node).await;
    check(&all);
    assert_eq!(happened(&all).len(), 11);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn power_failure_leaves_a_prefix_of_pipelined_statements() {
    for shards in SHARDS {
        survives_a_power_failure(shards).await;
    }
}

async fn survives_a_power_failure(shards: u16) {
    let mut lengths = Vec::new();
    for changes in 0.. {
        let log = MemoryLog::new(shards);
        let node = open_single_node(log.store()).await;
        let accounts = four_accounts(&node);
        log.hold_after(changes);
        let answers = tokio::time::timeout(Duration::from_millis(60), run(&node, &accounts)).await;
        let log = log.crash();
        tokio::spawn(async move { node.shutdown().await });

        let node = open_single_node(log.store()).await;
        let entries = current_entries(&node).await;
        check(&entries);
        let mut tags: Vec<u64> = happened(&entries).iter().map(|it| it.tag).collect();
        tags.sort_unstable();
        let first: Vec<u64> = (0..).take(tags.len()).collect();
        assert_eq!(tags, first, "after {changes} changes");
        lengths.push(tags.len());
        node.shutdown().await;
        if answers.is_ok() {
            break;
        }
    }
    assert_eq!((lengths.first(), lengths.last()), (Some(&0), Some(&12)));
    // Consecutive statements for one shard may share an entry, so there are fewer crash points than statements.
    assert!(lengths.len() > usize::from(shards), "it was cut short: {lengths:?}");
}

#[tokio::test]
async fn blocked_statement_delays_later_pipelined_statements() {
    for shards in SHARDS {
        holds_up_those_behind_it(shards).await;
    }
}

async fn holds_up_those_behind_it(shards: u16) {
    let node = open_single_node(MemoryLog::new(shards).store()).await;
    let accounts = four_accounts(&node);
    let mut holding = node.begin(Metadata::default());
    holding.decide(vec![deposit(accounts[1], 7, 99)], DEADLINE).await.unwrap();
    let ending = async {
        tokio::time::sleep(Duration::from_millis(20)).await;
        let stored = happened(&current_entries(&node).await);
        assert_eq!(stored.iter().map(|it| it.tag).collect::<Vec<_>>(), [0]);
        holding.commit(DEADLINE).await.unwrap();
    };
    let (answers, ()) = futures::join!(run(&node, &accounts), ending);
    let versions = answers.into_iter().map(|answer| answer.unwrap().versions[0]);
    assert_eq!(versions.take(3).collect::<Vec<_>>(), [1, 2, 3].map(Version));
    execute(&node, vec![deposit(accounts[0], 1, 1)]).await.unwrap();
    node.shutdown().await;
}
