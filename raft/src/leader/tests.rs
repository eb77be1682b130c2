//! Sends a leader task sequences of requests that the simulation does not produce.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::future::BoxFuture;
use rotabase_engine::entry::{Attempt, EVENT_BYTES_MAX, EntryCounts, Metadata};
use rotabase_engine::env::{Clock, Random, Timestamp};
use rotabase_engine::position::{ShardId, Version};
use rotabase_engine::schedule::{AggregateId, Command, RotationId, Schedule};
use tokio::sync::oneshot;
use uuid::Uuid;

use super::reply::{Reply, StatementReply};
use crate::node::execute::{QueueOptions, StatementInput};
use crate::read_values::ReadValues;
use crate::remote::LeaderHandle;
use crate::remote::message::PartRequest;
use crate::router::Router;
use crate::shard::Shard;
use crate::storage::memory::MemoryLog;
use crate::transactions::orders::{
    CommitDecision, IfUndecided, Order, PartDecided, PartFailure, PartOutcome,
};
use crate::transactions::reservation::{Wanted, WriteId};
use crate::{Environment, Node, NodeConfig, Request, RowLock, WriteError};

const DEADLINE: Duration = Duration::from_secs(20);
const SHARD: ShardId = ShardId(0);
const A: AggregateId = AggregateId::Rotation(RotationId(Uuid::from_u128(1)));
const B: AggregateId = AggregateId::Rotation(RotationId(Uuid::from_u128(2)));
const WRITE: WriteId = WriteId(1);
const OTHER_WRITE: WriteId = WriteId(2);

/// A source of ascending times and of distinct numbers.
#[derive(Debug, Default)]
struct Counter(AtomicU32);

impl Clock for Counter {
    fn now_microseconds(&self) -> i64 {
        self.0.fetch_add(1, Ordering::Relaxed).into()
    }
}

impl Random for Counter {
    fn next_u64(&self) -> u64 {
        self.0.fetch_add(1, Ordering::Relaxed).into()
    }
}

/// A node with one shard, in which the rotations `A` and `B` have version 1.
struct Leader {
    node: Node<Schedule>,
    shard: Arc<Shard<Schedule>>,
}

impl Leader {
    async fn open() -> Self {
        let config = NodeConfig::default();
        let environment = Environment {
            store: MemoryLog::new(1).store(),
            transport: Router::new().attach(config.node_address.id),
            clock: Arc::new(Counter::default()),
            random: Arc::new(Counter::default()),
        };
        let node = Node::open(config, environment).await.unwrap();

        let create = [A, B].map(|id| Request::new(id, Command::CreateRotation(None)));
        node.execute(create.into(), Metadata::default(), DEADLINE).await.unwrap();
        Self { shard: node.inner.shard(SHARD).unwrap(), node }
    }

    /// Opens a node on which `WRITE` has reserved `A`, and has decided to rename it.
    async fn with_part() -> Self {
        let leader = Self::open().await;
        leader.shard.reserve(WRITE, vec![A], true);
        leader.queue_part(WRITE, vec![rename(A, "part")]).await.unwrap();
        leader
    }

    fn queue_statement(&self, request: Request<Schedule>) -> Reply<StatementReply<Schedule>> {
        let statement = StatementInput::new(vec![request], Metadata::default(), Uuid::nil());
        self.node.put(SHARD, statement, QueueOptions::default())
    }

    fn queue_part(
        &self,
        write: WriteId,
        requests: Vec<Request<Schedule>>,
    ) -> BoxFuture<'static, Result<PartDecided, PartFailure<Schedule>>> {
        LeaderHandle::Local(Arc::clone(&self.shard)).decide(PartRequest {
            write,
            attempt: attempt(),
            deciding: SHARD,
            continues: false,
            metadata: Arc::default(),
            requests,
            read_values: ReadValues::default(),
        })
    }

    async fn order(
        &self,
        order: impl FnOnce(oneshot::Sender<PartOutcome>) -> Order,
    ) -> PartOutcome {
        let (reply, outcome) = oneshot::channel();
        self.shard.order(order(reply));
        outcome.await.unwrap()
    }
}

fn attempt() -> Attempt {
    Attempt::new(Timestamp(1), 1)
}

fn store(reply: oneshot::Sender<PartOutcome>) -> Order {
    Order::Store { write: WRITE, leadership: None, after: None, reply }
}

fn prepare(reply: oneshot::Sender<PartOutcome>) -> Order {
    Order::Prepare { write: WRITE, attempt: attempt(), deciding: SHARD, reply }
}

fn rename(id: AggregateId, name: &str) -> Request<Schedule> {
    Request::new(id, Command::RenameRotation(Some(name.to_owned())))
}

async fn version(reply: Reply<StatementReply<Schedule>>) -> Result<Version, WriteError<Schedule>> {
    match reply.await {
        Some(StatementReply::Done(result)) => Ok(result?.versions[0]),
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn statement_waits_for_a_reservation_that_is_granted_within_its_batch() {
    let leader = Leader::open().await;
    leader.shard.reserve(OTHER_WRITE, vec![B], true);
    let first = leader.queue_statement(rename(B, "first"));
    tokio::time::sleep(Duration::from_secs(1)).await;

    // The part does not wait for its grant, so the three jobs form one batch.
    let _grant = leader.shard.reserve(WRITE, vec![A, B], true);
    let part = leader.queue_part(WRITE, vec![rename(A, "part"), rename(B, "part")]);
    let last = leader.queue_statement(rename(A, "last"));
    leader.shard.abort(OTHER_WRITE);

    assert_eq!(version(first).await.unwrap(), Version(2));
    assert_eq!(part.await.unwrap().versions, [Version(2), Version(3)]);
    assert!(matches!(leader.order(store).await, PartOutcome::Logged(_)));
    assert_eq!(version(last).await.unwrap(), Version(3));
}

#[tokio::test(start_paused = true)]
async fn part_needs_the_reservations_of_all_its_aggregates() {
    let leader = Leader::open().await;
    leader.shard.reserve(WRITE, vec![A], true);

    let part = leader.queue_part(WRITE, vec![rename(A, "part"), rename(B, "part")]).await;
    assert!(matches!(part, Err(PartFailure::Other(WriteError::Conflict))), "{part:?}");
}

/// Releases the reservation of `WRITE`, and asserts that no other write can change `A`.
async fn assert_excludes_others_without_reservation(leader: &Leader) {
    leader.shard.reservations.release(WRITE);
    let statement = version(leader.queue_statement(rename(A, "statement"))).await;
    assert!(matches!(statement, Err(WriteError::Conflict)), "{statement:?}");
    leader.shard.reserve(OTHER_WRITE, vec![A], true);
    let part = leader.queue_part(OTHER_WRITE, vec![rename(A, "other")]).await;
    assert!(matches!(part, Err(PartFailure::Other(WriteError::Conflict))), "{part:?}");
}

#[tokio::test(start_paused = true)]
async fn undecided_write_excludes_others_after_losing_its_reservation() {
    for is_prepared in [false, true] {
        let leader = Leader::with_part().await;
        if is_prepared {
            assert!(matches!(leader.order(prepare).await, PartOutcome::Logged(_)));
        }
        assert_excludes_others_without_reservation(&leader).await;
    }
}

#[tokio::test(start_paused = true)]
async fn shared_reservation_admits_checks_but_no_command() {
    let leader = Leader::open().await;
    let check = || Request::check(A, Version(1));
    let third = WriteId(3);
    for write in [WRITE, OTHER_WRITE, third] {
        leader.shard.reserve(write, Wanted { exclusive: Vec::new(), shared: vec![A] }, true);
    }

    let part = leader.queue_part(third, vec![rename(A, "part")]).await;
    assert!(matches!(part, Err(PartFailure::Other(WriteError::Conflict))), "{part:?}");
    for write in [WRITE, OTHER_WRITE] {
        leader.queue_part(write, vec![check()]).await.unwrap();
    }

    // The command waits, so the later check still finds the first version.
    let command = leader.queue_statement(rename(A, "statement"));
    assert_eq!(version(leader.queue_statement(check())).await.unwrap(), Version(1));
    for write in [WRITE, OTHER_WRITE, third] {
        leader.shard.abort(write);
    }
    assert_eq!(version(command).await.unwrap(), Version(2));
}

#[tokio::test(start_paused = true)]
async fn undecided_check_excludes_commands_after_losing_its_reservation() {
    let leader = Leader::open().await;
    leader.shard.reserve(WRITE, vec![A], true);
    leader.queue_part(WRITE, vec![Request::check(A, Version(1))]).await.unwrap();
    assert_excludes_others_without_reservation(&leader).await;
}

#[tokio::test(start_paused = true)]
async fn failed_part_is_neither_stored_nor_prepared() {
    for order in [store, prepare] {
        let leader = Leader::open().await;
        leader.shard.reserve(WRITE, vec![A, B], true);
        let refused = Request::new(B, Command::CreateRotation(None));
        leader.queue_part(WRITE, vec![rename(A, "part"), refused]).await.unwrap_err();

        assert_eq!(leader.order(order).await, PartOutcome::Refused(None));
        assert_eq!(version(leader.queue_statement(rename(A, "next"))).await.unwrap(), Version(2));
    }
}

#[tokio::test(start_paused = true)]
async fn part_is_released_if_recovery_has_aborted_its_attempt() {
    let leader = Leader::with_part().await;

    let parts = EntryCounts(vec![(SHARD, 1)]);
    let commit = IfUndecided::Commit { write: WRITE, after: Timestamp(1), parts, own_part: true };
    for if_undecided in [IfUndecided::Abort, commit] {
        let (reply, response) = oneshot::channel();
        leader.shard.order(Order::Decide { attempt: attempt(), if_undecided, reply });
        response.await.unwrap();
    }

    assert!(leader.shard.reservations.is_empty());
    assert_eq!(version(leader.queue_statement(rename(A, "next"))).await.unwrap(), Version(2));
}

#[tokio::test(start_paused = true)]
async fn part_does_not_change_a_row_that_another_transaction_has_locked() {
    let leader = Leader::open().await;
    let mut locks = leader.node.lock_rows_for(Uuid::max());
    locks.lock(vec![RowLock { row: (A, 0), shared: false }], true).await.unwrap();
    leader.shard.reserve(WRITE, vec![A], true);

    let part = leader.queue_part(WRITE, vec![rename(A, "part")]).await;
    assert!(matches!(part, Err(PartFailure::Other(WriteError::Conflict))), "{part:?}");
}

#[tokio::test(start_paused = true)]
async fn repeated_first_piece_is_not_decided_twice() {
    let leader = Leader::with_part().await;

    let again = leader.queue_part(WRITE, vec![rename(A, "again")]).await;
    assert!(matches!(again, Err(PartFailure::Other(WriteError::Unavailable { .. }))), "{again:?}");
    assert!(matches!(leader.order(store).await, PartOutcome::Logged(_)));
    assert_eq!(version(leader.queue_statement(rename(A, "next"))).await.unwrap(), Version(3));
}

#[tokio::test(start_paused = true)]
async fn expected_versions_refer_to_the_state_before_the_statement() {
    let leader = Leader::open().await;
    let execute = |expected| {
        let second = rename(A, "second").expecting(Some(Version(expected)));
        leader.node.execute(vec![rename(A, "first"), second], Metadata::default(), DEADLINE)
    };

    assert!(matches!(execute(2).await, Err(WriteError::VersionMismatch { .. })));
    assert_eq!(execute(1).await.unwrap().versions, [Version(2), Version(3)]);
}

#[tokio::test(start_paused = true)]
async fn oversized_event_ends_its_write_and_uses_no_version() {
    let leader = Leader::open().await;
    let oversized = rename(A, &"x".repeat(EVENT_BYTES_MAX));
    let statement = version(leader.queue_statement(oversized.clone())).await;
    assert!(matches!(statement, Err(WriteError::TooLarge)));

    // The larger piece is decided in partitions.
    for others in [1, 8] {
        let mut requests = vec![rename(A, "part"); others];
        requests.push(oversized.clone());
        let mut write = leader.node.begin(Metadata::default());
        assert!(matches!(write.decide(requests, DEADLINE).await, Err(WriteError::TooLarge)));
        write.decide(vec![rename(B, "later")], DEADLINE).await.unwrap_err();
        write.commit(DEADLINE).await.unwrap_err();
    }
    assert_eq!(version(leader.queue_statement(rename(A, "next"))).await.unwrap(), Version(2));
}

#[tokio::test(start_paused = true)]
async fn commit_without_requests_releases_the_held_aggregates() {
    let leader = Leader::open().await;
    let mut write = leader.node.begin(Metadata::default());
    write.hold(&[(A, None)].into()).await.unwrap();
    write.commit(DEADLINE).await.unwrap();

    let next = leader.node.execute(vec![rename(A, "next")], Metadata::default(), DEADLINE).await;
    assert_eq!(next.unwrap().versions, [Version(2)]);
}

#[tokio::test(start_paused = true)]
async fn timestamp_barrier_waits_only_for_parts_that_were_prepared_before_its_timestamp() {
    let leader = Leader::with_part().await;
    let before = leader.shard.clock.tick();
    leader.order(prepare).await.receipt().unwrap();
    leader.node.timestamp_barrier(before, DEADLINE).await.unwrap();

    let timestamp = leader.shard.clock.tick();
    let decision = CommitDecision { commit: true, timestamp, parts: EntryCounts(vec![(SHARD, 1)]) };
    let conclude = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let write = Some(WRITE);
        leader.order(|reply| Order::Conclude { attempt: attempt(), write, decision, reply }).await
    };
    let barrier = leader.node.timestamp_barrier(timestamp, DEADLINE);
    let (covered, outcome) = futures::future::join(barrier, conclude).await;

    assert!(covered.unwrap().get(SHARD) >= outcome.receipt().unwrap().position);
}

#[tokio::test(start_paused = true)]
async fn stored_entry_and_its_successors_are_later_than_the_confirmed_reads() {
    let leader = Leader::with_part().await;

    let confirmed_at = Timestamp::from_microseconds(1_000_000);
    let after = Some(confirmed_at);
    let store = |reply| Order::Store { write: WRITE, leadership: None, after, reply };
    let stored_at = leader.order(store).await.receipt().unwrap().timestamp;

    assert!(stored_at > confirmed_at);
    assert!(leader.shard.clock.tick() > stored_at);
}
