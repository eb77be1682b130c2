use proptest::prelude::*;
use rotabase_engine::schedule::{AggregateId, Command, RotationId, Schedule};

use super::*;

/// A lock table whose transactions have numbers. `A` is an airplane, `A1` its first child, and `a` a shared lock of `A`.
#[derive(Default)]
struct Locks {
    locks: RowLocks<Schedule>,
    queued: Vec<(u128, oneshot::Receiver<WaitEnd>)>,
}

fn row_lock(name: &str) -> RowLock<Schedule> {
    let (owner, child) = name.split_at(1);
    let id = AggregateId::Airplane(owner.to_uppercase().parse().unwrap());
    RowLock { row: (id, child.parse().unwrap_or(OWN_PART)), shared: owner != owner.to_uppercase() }
}

impl Locks {
    fn ask(&self, number: u128, rows: &str, if_busy: IfBusy, queueing: Queueing) -> Locked {
        let rows = rows.split_whitespace().map(row_lock).collect();
        self.locks.lock(LockRequest {
            transaction: Uuid::from_u128(number),
            rows,
            if_busy,
            queueing,
        })
    }

    /// Requests locks in the home shard, and returns the transactions that wait afterwards.
    fn lock(&mut self, number: u128, rows: &str) -> Vec<u128> {
        match self.ask(number, rows, IfBusy::Wait, Queueing::Home) {
            Locked::Waiting(end) => self.queued.push((number, end)),
            locked => assert!(matches!(locked, Locked::Granted), "{locked:?}"),
        }
        self.waiting()
    }

    fn unlock(&mut self, number: u128) -> Vec<u128> {
        self.locks.unlock(Uuid::from_u128(number));
        self.queued.retain(|(queued, _)| *queued != number);
        self.waiting()
    }

    fn waiting(&mut self) -> Vec<u128> {
        self.queued.retain_mut(|(_, end)| end.try_recv() != Ok(WaitEnd::Granted));
        self.queued.iter().map(|(number, _)| *number).collect()
    }

    fn waits(&self) -> Vec<(u128, u128)> {
        let numbers = |(waiter, blocker): (Uuid, Uuid)| (waiter.as_u128(), blocker.as_u128());
        let mut waits: Vec<_> = self.locks.waits().into_iter().map(numbers).collect();
        waits.sort_unstable();
        waits
    }

    fn may_write(&self, number: u128, name: &str) -> bool {
        let (id, part) = row_lock(name).row;
        let command = match part {
            OWN_PART => Command::RemoveAirplane,
            part => Command::UnassignRotation(Some(RotationId(Uuid::from_u128(part)))),
        };
        !self.locks.blocks(Uuid::from_u128(number), &[Request::new(id, command)])
    }
}

const NONE: [u128; 0] = [];

#[test]
fn rows_are_locked_together_and_in_order() {
    let mut locks = Locks::default();
    locks.lock(1, "A B");
    locks.lock(2, "B C");
    assert_eq!(locks.lock(3, "C"), [2, 3]);
    assert_eq!(locks.waits(), [(2, 1), (3, 2)]);
    let busy = locks.ask(4, "D A", IfBusy::Fail, Queueing::Home);
    assert!(matches!(busy, Locked::Busy(busy) if busy == [1]));

    assert_eq!(locks.unlock(1), [3]);
    assert_eq!(locks.unlock(2), NONE);
    locks.unlock(3);
    assert_eq!(locks.locks.table.lock().locked_rows(), 0);
}

#[test]
fn an_upgrade_waits_for_other_readers_but_not_for_its_own_waiters() {
    let mut locks = Locks::default();
    locks.lock(1, "a");
    assert_eq!(locks.lock(2, "a"), NONE);
    locks.lock(3, "A");
    locks.lock(1, "A");
    assert_eq!(locks.waits(), [(1, 2), (3, 1), (3, 2)]);
    assert_eq!(locks.lock(4, "a"), [3, 1, 4]);
    assert_eq!(locks.unlock(2), [3, 4]);
}

#[test]
fn a_holder_overtakes_only_the_waiters_that_wait_for_it() {
    let mut locks = Locks::default();
    locks.lock(1, "A");
    locks.lock(2, "A B C");
    locks.lock(3, "R");
    assert_eq!(locks.lock(3, "B"), [2, 3]);
    assert_eq!(locks.lock(1, "C"), [2, 3]);

    // Transaction 2 now waits for 3, through 1.
    assert_eq!(locks.lock(1, "R"), [2, 1]);
    assert_eq!(locks.unlock(3), [2]);
}

#[test]
fn children_conflict_only_with_their_owner() {
    let mut locks = Locks::default();
    locks.lock(1, "A1");
    assert_eq!(locks.lock(2, "A2"), NONE);
    assert!(locks.may_write(1, "A1") && locks.may_write(1, "A3"));
    assert!(!locks.may_write(1, "A2") && !locks.may_write(1, "A"));

    assert_eq!(locks.lock(3, "a"), [3]);
    locks.unlock(1);
    assert_eq!(locks.unlock(2), NONE);
    assert!(!locks.may_write(4, "A3"));
    assert_eq!(locks.lock(4, "a3"), NONE);
}

#[test]
fn the_first_of_two_child_holders_gets_the_owner() {
    let mut locks = Locks::default();
    locks.lock(1, "A1");
    locks.lock(2, "A2");
    assert_eq!(locks.lock(1, "A"), [1]);
    assert_eq!(locks.lock(2, "A"), [2]);

    assert!(locks.may_write(1, "A") && !locks.may_write(1, "A2") && !locks.may_write(2, "A2"));
    assert_eq!(locks.unlock(1), NONE);
}

#[test]
fn two_child_holders_do_not_overtake_each_other() {
    let mut locks = Locks::default();
    locks.lock(1, "A1 B1");
    locks.lock(2, "A2 B2");
    locks.lock(1, "A");
    assert_eq!(locks.lock(2, "B"), [2]);
    assert_eq!(locks.lock(1, "B"), [2]);
}

#[test]
fn a_restored_lock_lets_its_holder_overtake() {
    let mut locks = Locks::default();
    locks.lock(1, "A");
    locks.lock(2, "A B C");
    assert_eq!(locks.lock(3, "C"), [2, 3]);
    locks.ask(3, "B", IfBusy::Fail, Queueing::Relock);
    assert_eq!(locks.waiting(), [2]);
}

#[test]
fn an_optional_lock_ends_a_deadlock_that_a_later_wait_closes() {
    let mut locks = Locks::default();
    locks.lock(1, "A");
    locks.lock(2, "B");
    let Locked::Waiting(mut end) = locks.ask(2, "A", IfBusy::WaitUnlessDeadlocked, Queueing::Home)
    else {
        panic!("the row is taken")
    };
    assert!(end.try_recv().is_err());

    locks.lock(1, "B");
    assert_eq!(end.try_recv(), Ok(WaitEnd::Deadlocked));
    assert_eq!(locks.waits(), [(1, 2)]);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_serves_former_holders_first() {
    let locks = Locks::default();
    locks.locks.take_over();
    let rival = || locks.ask(2, "A", IfBusy::Fail, Queueing::Home);
    assert!(matches!(rival(), Locked::Postponed(TAKEOVER_TIME)));
    assert!(locks.may_write(3, "A"));
    assert!(matches!(locks.ask(1, "A", IfBusy::Fail, Queueing::Relock), Locked::Granted));

    tokio::time::sleep(TAKEOVER_TIME).await;
    assert!(matches!(rival(), Locked::Busy(_)));
}

proptest! {
    /// Deadlock detection sees only the graph, so a waiter without an edge could wait forever.
    #[test]
    fn every_waiter_has_a_blocker_and_no_row_has_two_writers(
        steps in prop::collection::vec((1..7_u128, "([ABCab][12]? ){0,3}"), 1..60),
    ) {
        let mut locks = Locks::default();
        let mut requested: Vec<(u128, &str)> = Vec::new();
        for (number, rows) in &steps {
            if rows.is_empty() {
                locks.unlock(*number);
                requested.retain(|(holder, _)| holder != number);
            } else if !locks.waiting().contains(number) {
                locks.lock(*number, rows);
                requested.extend(rows.split_whitespace().map(|row| (*number, row)));
            }

            let (waiting, waits) = (locks.waiting(), locks.waits());
            prop_assert!(waiting.iter().all(|number| waits.iter().any(|it| it.0 == *number)));
            let held = || requested.iter().filter(|(holder, _)| !waiting.contains(holder));
            for (writer, row) in held().filter(|(_, row)| !row_lock(row).shared) {
                prop_assert!(held().all(|it| it.0 == *writer || !it.1.eq_ignore_ascii_case(row)));
            }
        }
    }
}
