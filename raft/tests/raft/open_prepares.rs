//! Tests that a leader recovers open prepares whose events do not follow the versions of their aggregates. The tests
//! write the end of the log themselves, because only earlier releases or a precisely timed crash produce it.

use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::{Attempt, CommitStep, Entry, EntryBuilder, EntryCounts, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{LogRow, RowKind};
use rotabase_engine::position::{LogIndex, ShardId, Version};
use rotabase_engine::writer::WriteTask;
use rotabase_raft::storage::memory::MemoryLog;
use rotabase_raft::{Node, Request, WaitLimits, WriteError};

use crate::accounts::{Accounts, Event};
use crate::history::{check, current_entries, happened};
use crate::transactions::wait_for_open_prepares;
use crate::world::{DEADLINE, deposit, execute, open_single_node};

const SHARD: ShardId = ShardId(0);
const ACCOUNT: u32 = 1;

/// The time after which a test considers a write blocked.
const BLOCKED: Duration = Duration::from_millis(300);

/// The log of a stopped node with one shard.
struct StoppedLog(Arc<MemoryLog>);

impl StoppedLog {
    /// Returns a log in which the account has one event, with the tag 1.
    async fn new() -> Self {
        let log = MemoryLog::new(1);
        let node = open_single_node(log.store()).await;
        execute(&node, vec![deposit(ACCOUNT, 1, 1)]).await.unwrap();
        let stopped = Self(log.crash());
        node.shutdown().await;
        stopped
    }

    /// Appends an entry with events of the account, each given by its version and tag.
    fn append(&self, step: &CommitStep, events: &[(u64, u64)]) -> LogIndex {
        let log = self.0.shard_log();
        let (last, leader) = log.last(SHARD).unwrap();
        let index = LogIndex(last.0 + 1);
        let previous = log.read(SHARD, last..index, usize::MAX).unwrap().remove(0);
        let previous = Entry::decode(previous.payload).unwrap();
        let mut entry = EntryBuilder::new();
        for &(version, tag) in events {
            let metadata = entry.metadata(&Metadata::default()).unwrap();
            let (id, event) = (ACCOUNT.to_be_bytes(), Event { amount: 1, tag, note: 0 });
            entry.push_event::<Accounts>(&id, Version(version), &event, metadata).unwrap();
        }
        let timestamp = Timestamp(previous.timestamp.0 + 1);
        let payload = entry.finish_step(timestamp, previous.sequence + 1, step);
        let rows = vec![LogRow { index, leader, kind: RowKind::Events, payload }];
        log.try_submit(WriteTask::Append { shard: SHARD, rows, done: Box::new(|_| ()) }).unwrap();
        index
    }

    async fn open(self) -> Node<Accounts> {
        open_single_node(self.0.crash().store()).await
    }
}

fn attempt(number: u64) -> Attempt {
    Attempt::new(Timestamp(number), 1)
}

fn prepare(number: u64) -> CommitStep {
    CommitStep::Prepare { attempt: attempt(number), deciding: SHARD }
}

/// Writes an event with the tag 9, and returns the tags of all events.
async fn tags_after_a_write(node: Node<Accounts>) -> Vec<u64> {
    execute(&node, vec![deposit(ACCOUNT, 1, 9)]).await.unwrap();
    wait_for_open_prepares(&node, 0).await;
    let entries = current_entries(&node).await;
    check(&entries);
    node.shutdown().await;
    happened(&entries).iter().map(|it| it.tag).collect()
}

/// Asserts that all prepares end, and that the shard serves barriers and writes, except those to the account.
async fn assert_account_is_damaged(node: Node<Accounts>) {
    wait_for_open_prepares(&node, 0).await;
    execute(&node, vec![deposit(ACCOUNT + 1, 1, 8)]).await.unwrap();
    node.settled_barrier(DEADLINE).await.unwrap();

    let refused = execute(&node, vec![deposit(ACCOUNT, 1, 9)]).await;
    assert!(matches!(refused, Err(WriteError::Store(StoreError::Corrupted(_)))), "{refused:?}");
    assert_eq!(node.damaged_aggregates(), 1);
    node.shutdown().await;
}

/// Asserts that one prepare stays open, and that the shard accepts writes, except to the account.
async fn assert_account_is_reserved(node: Node<Accounts>) {
    execute(&node, vec![deposit(ACCOUNT + 1, 1, 8)]).await.unwrap();
    wait_for_open_prepares(&node, 1).await;
    node.execute(vec![deposit(ACCOUNT, 1, 9)], Metadata::default(), BLOCKED).await.unwrap_err();
    assert_eq!(node.open_prepares(), 1);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn abort_is_completed_after_a_crash_between_its_outcomes() {
    let log = StoppedLog::new().await;
    let prepared = log.append(&prepare(1), &[(2, 2)]);
    log.append(&prepare(1), &[(3, 2)]);
    let parts = EntryCounts::default();
    log.append(&CommitStep::Outcome { attempt: attempt(1), commit: false, prepared, parts }, &[]);
    assert_eq!(tags_after_a_write(log.open().await).await, [1, 9]);
}

#[tokio::test(flavor = "multi_thread")]
async fn prepare_that_a_later_write_overtook_is_aborted() {
    let log = StoppedLog::new().await;
    log.append(&prepare(1), &[(2, 2)]);
    log.append(&CommitStep::Events, &[(2, 3)]);
    assert_eq!(tags_after_a_write(log.open().await).await, [1, 3, 9]);
}

#[tokio::test(flavor = "multi_thread")]
async fn later_of_two_prepares_keeps_the_aggregate() {
    for (earlier, later) in [(1, 2), (2, 1)] {
        let log = StoppedLog::new().await;
        log.append(&prepare(earlier), &[(2, 2)]);
        // This attempt stays undecided, because its deciding shard does not exist.
        let undecided = CommitStep::Prepare { attempt: attempt(later), deciding: ShardId(1) };
        log.append(&undecided, &[(2, 3)]);
        assert_account_is_reserved(log.open().await).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lock_waits_for_a_recovered_prepare_but_a_version_check_does_not() {
    let log = StoppedLog::new().await;
    log.append(&CommitStep::Prepare { attempt: attempt(1), deciding: ShardId(1) }, &[(2, 2)]);
    let node = log.open().await;

    let check = Request::check(ACCOUNT + 1, Version(0));
    let lock = check.clone().expecting(None);
    let in_one_step = vec![deposit(ACCOUNT + 2, 1, 8), lock.clone()];
    let stored = node
        .execute_with_limits(in_one_step, Metadata::default(), WaitLimits::from(DEADLINE), true)
        .await;
    assert!(matches!(stored, Err(WriteError::Conflict)), "{stored:?}");

    let mut write = node.begin(Metadata::default());
    write.decide(vec![check], DEADLINE).await.unwrap();
    assert!(matches!(write.decide(vec![lock], BLOCKED).await, Err(WriteError::Deadline)));
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn later_of_two_prepares_commits() {
    let log = StoppedLog::new().await;
    log.append(&prepare(1), &[(2, 2)]);
    log.append(&prepare(2), &[(2, 3)]);
    let parts = EntryCounts(vec![(SHARD, 1)]);
    log.append(&CommitStep::Decision { attempt: attempt(2), commit: true, parts }, &[]);
    assert_eq!(tags_after_a_write(log.open().await).await, [1, 3, 9]);
}

#[tokio::test(flavor = "multi_thread")]
async fn overtaken_prepare_that_has_committed_damages_only_its_aggregate() {
    let log = StoppedLog::new().await;
    log.append(&prepare(1), &[(2, 2)]);
    log.append(&CommitStep::Events, &[(2, 3)]);
    let parts = EntryCounts(vec![(SHARD, 1)]);
    log.append(&CommitStep::Decision { attempt: attempt(1), commit: true, parts }, &[]);
    assert_account_is_damaged(log.open().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_committed_prepares_of_one_version_damage_only_their_aggregate() {
    let log = StoppedLog::new().await;
    log.append(&prepare(1), &[(2, 2)]);
    log.append(&prepare(2), &[(2, 3)]);
    for number in [1, 2] {
        let parts = EntryCounts(vec![(SHARD, 1)]);
        log.append(&CommitStep::Decision { attempt: attempt(number), commit: true, parts }, &[]);
    }
    assert_account_is_damaged(log.open().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn prepare_on_a_damaged_aggregate_gets_its_outcome() {
    for (version, prepared) in [(1, 2), (3, 4)] {
        let log = StoppedLog::new().await;
        log.append(&CommitStep::Events, &[(version, 2)]);
        log.append(&prepare(1), &[(prepared, 3)]);
        let parts = EntryCounts(vec![(SHARD, 1)]);
        log.append(&CommitStep::Decision { attempt: attempt(1), commit: true, parts }, &[]);
        assert_account_is_damaged(log.open().await).await;
    }
}
