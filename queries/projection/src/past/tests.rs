//! Tests that compare past snapshots with a fold of only the events up to their timestamp.

use std::cell::Cell;

use proptest::prelude::*;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::AggregateId;
use rotabase_model::{Action, Happened, Model, actions};
use rotabase_test_size::sized;

use super::{PAST_STORES_MAX, Past, PastError, PastKey};
use crate::follower::Follower;
use crate::history::read::{states, states_at};
use crate::history::{Retention, Subject};
use crate::layout::count::Count;
use crate::layout::key::table;
use crate::layout::rows::{Direction, Range, ReadRows, Result, Visitor};
use crate::store::snapshot::Snapshot;
use crate::tests::{Fixture, assert_verifies, schedule};

fn never() -> bool {
    false
}

fn past(fixture: &Fixture) -> Past {
    Past::open(fixture.path("past"), u64::MAX, fixture.feed.as_feed()).unwrap()
}

fn until(happened: &[Happened], at: Timestamp) -> Vec<Happened> {
    happened.iter().filter(|it| it.timestamp <= at).cloned().collect()
}

/// Moves the events of some aggregates later in the log without changing their timestamps, as a cross-shard transaction
/// does. Each aggregate's events stay in order.
fn delayed(happened: &[Happened], by: &[usize]) -> Vec<Happened> {
    let place = |aggregate: &AggregateId| match aggregate {
        AggregateId::Airport(_) => by[0],
        AggregateId::Airplane(_) => by[1],
        AggregateId::Rotation(id) => by[2] + usize::from(id.0.as_bytes()[15] % 2),
        AggregateId::Flight(_) | AggregateId::IdempotencyKey(_) | AggregateId::Scenario(_) => by[3],
    };
    let mut placed: Vec<(usize, usize, &Happened)> =
        happened.iter().enumerate().map(|(at, it)| (at + place(&it.aggregate), at, it)).collect();
    placed.sort_by_key(|(place, at, _)| (*place, *at));
    placed.into_iter().map(|(.., it)| it.clone()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(4, 12)))]

    #[test]
    fn past_snapshot_reflects_exactly_the_events_up_to_its_timestamp(
        actions in actions(20..90),
        by in prop::collection::vec(0usize..20, 4),
        at in prop::collection::vec(any::<prop::sample::Index>(), 1..4),
    ) {
        let happened = Model::of(&actions).happened;
        prop_assume!(!happened.is_empty());
        let fixture = Fixture::new(3, 2);
        fixture.feed.append(&delayed(&happened, &by));
        let now = fixture.snapshot();
        let past = past(&fixture);
        for at in at {
            let at = happened[at.index(happened.len())].timestamp;
            let expected = schedule(&Fixture::of(&until(&happened, at)).snapshot());
            let shown = past.replayed(at, &never).unwrap();
            prop_assert_eq!(schedule(&shown), expected.clone());
            prop_assert_eq!(shown.as_of(), Some(at));
            let restored = now.restored(at, &never).unwrap().expect("all changes are kept");
            prop_assert_eq!(schedule(&restored), expected);
            prop_assert_eq!(restored.as_of(), Some(at));
            assert_verifies(&shown);
            assert_verifies(&restored);
        }
    }
}

/// Returns `count` consecutive events of one airport.
fn airports(count: u8) -> Vec<Happened> {
    let mut actions = vec![Action::RegisterAirport(0, 0)];
    actions.extend((1..count).map(|change| Action::ChangeAirport(0, change % 200)));
    Model::of(&actions).happened
}

fn events(snapshot: &Snapshot) -> u64 {
    snapshot.count(Count::Events).unwrap()
}

#[test]
fn late_events_are_included_by_timestamp() {
    let happened = airports(8);
    let fixture = Fixture::of(&happened[..5]);
    let late =
        Model::of(&[Action::RegisterAirplane(0, 1), Action::RegisterAirplane(1, 1)]).happened;
    let (past, at) = (past(&fixture), happened[1].timestamp);
    let before = past.replayed(at, &never).unwrap();
    assert_eq!(events(&before), 2);
    // The late events have the same timestamps as the first two events.
    fixture.feed.append(&late);
    fixture.feed.append(&happened[5..]);
    assert_eq!(events(&past.replayed(at, &never).unwrap()), 4);
    assert_eq!(events(&before), 2, "a snapshot stays as it is");
}

#[test]
fn future_timestamp_returns_the_current_state() {
    let fixture = Fixture::of(&airports(3));
    let now = fixture.snapshot();
    let past = past(&fixture);
    let shown = past.as_of(Timestamp(u64::MAX), || now.clone(), &never).unwrap();
    assert_eq!(schedule(&shown), schedule(&now));
    assert_eq!(past.slots.lock().slots.len(), 0, "nothing was replayed");
    assert_eq!(events(&past.as_of(Timestamp(0), || now.clone(), &never).unwrap()), 0);
}

#[test]
fn least_recently_used_stores_are_evicted() {
    let happened = airports(10);
    let fixture = Fixture::of(&happened);
    let (root, first) = (fixture.path("past"), past(&fixture));
    for (before, at) in happened[..8].iter().enumerate() {
        let shown = first.replayed(at.timestamp, &never).unwrap();
        assert_eq!(events(&shown), u64::try_from(before).unwrap() + 1);
    }
    let kept = || std::fs::read_dir(&root).unwrap().count();
    assert_eq!(kept(), PAST_STORES_MAX);
    drop(first);
    // The stores stay on disk, as after a crash, until the next startup removes them.
    assert_eq!(kept(), PAST_STORES_MAX);
    let _past = past(&fixture);
    assert!(!root.exists());
}

#[test]
fn cancelled_replay_resumes_on_the_next_request() {
    let happened = airports(10);
    let fixture = Fixture::of(&happened);
    let past = past(&fixture);
    let at = happened[4].timestamp;
    assert!(matches!(past.replayed(at, &|| true), Err(PastError::Stopped)));
    assert_eq!(events(&past.replayed(at, &never).unwrap()), 5);
}

#[test]
fn oversized_replay_fails_and_removes_its_store() {
    let happened = airports(10);
    let fixture = Fixture::of(&happened);
    let root = fixture.path("past");
    let past = Past::open(root.clone(), 0, fixture.feed.as_feed()).unwrap();
    let at = happened[4].timestamp;
    let refused = past.replayed(at, &never);
    assert!(matches!(refused, Err(PastError::TooLarge { bytes_max: 0 })), "{refused:?}");
    assert_eq!(std::fs::read_dir(&root).unwrap().count(), 0);
}

/// Sets the timestamps of the events one microsecond apart.
fn apart(mut happened: Vec<Happened>) -> Vec<Happened> {
    for (microseconds, it) in (1..).zip(&mut happened) {
        it.timestamp = Timestamp::from_microseconds(microseconds);
    }
    happened
}

fn rows_of(rows: &impl ReadRows, table: u8) -> usize {
    rows.decode_all(Range::table(table), |_, _| Ok(())).unwrap().len()
}

#[test]
fn changes_are_reverted_only_within_the_retention_period() {
    const KEPT: u64 = 5;
    let happened = apart(airports(40));
    let fixture = Fixture::new(3, 100);
    let store = fixture.store("now");
    let retention = Retention { microseconds: Some(KEPT), ..Retention::default() };
    let mut follower = Follower::open(store, fixture.feed.as_feed(), retention).unwrap();
    for it in &happened {
        fixture.feed.append(std::slice::from_ref(it));
        follower.catch_up();
    }
    let now = follower.snapshot();
    // Retention does not delete rows of the changes table.
    assert_eq!(rows_of(&now, table::CHANGES), happened.len());
    let past = past(&fixture);
    let mut restored = 0;
    for it in &happened {
        let replayed = past.replayed(it.timestamp, &never).unwrap();
        if let Some(shown) = now.restored(it.timestamp, &never).unwrap() {
            assert_eq!(schedule(&shown), schedule(&replayed));
            restored += 1;
        }
        let shown = past.as_of(it.timestamp, || now.clone(), &never).unwrap();
        assert_eq!(schedule(&shown), schedule(&replayed));
    }
    assert_eq!(restored, KEPT + 1);
}

#[test]
fn new_store_does_not_revert_beyond_its_initial_retention_boundary() {
    let happened = apart(airports(10));
    let fixture = Fixture::of(&happened);
    let retention = Retention { after: happened[6].timestamp, ..Retention::default() };
    for _ in 0..2 {
        let follower = Follower::open(fixture.store("now"), fixture.feed.as_feed(), retention);
        let now = follower.unwrap().catch_up();
        assert_eq!(rows_of(&now, table::CHANGES), 10);
        assert!(now.restored(happened[5].timestamp, &never).unwrap().is_none());
        let shown = now.restored(happened[6].timestamp, &never).unwrap().expect("kept");
        assert_eq!(events(&shown), 7);
    }
}

#[test]
fn reverting_changes_can_be_cancelled() {
    let happened = airports(10);
    let fixture = Fixture::of(&happened);
    let now = fixture.snapshot();
    let stopped = now.restored(happened[4].timestamp, &|| true);
    assert!(matches!(stopped, Err(PastError::Stopped)));
}

/// Returns events that register and then change three airports, the time between the two, and the airports' keys.
fn changed_airports() -> (Vec<Happened>, Timestamp, Vec<PastKey>) {
    let registered = (0..3).map(|it| Action::RegisterAirport(it, 0));
    let changed = (0..3).map(|it| Action::ChangeAirport(it, 1));
    let happened = apart(Model::of(&registered.chain(changed).collect::<Vec<_>>()).happened);

    let key = |it: &Happened| match it.aggregate {
        AggregateId::Airport(code) => PastKey::Airport(code),
        _ => unreachable!("only airports have changed"),
    };
    let (at, keys) = (happened[2].timestamp, happened[..3].iter().map(key).collect());
    (happened, at, keys)
}

#[test]
fn repeated_reads_by_key_build_few_more_rows_than_one_read_without_a_key() {
    let (happened, at, keys) = changed_airports();
    let fixture = Fixture::of(&happened);
    let now = fixture.snapshot();
    let whole = now.restored(at, &never).unwrap().unwrap();

    let rows_built = |keys: &[PastKey], reads: usize| {
        let past = past(&fixture);
        let mut built = Vec::new();
        for key in keys.iter().cycle().take(reads) {
            let shown = past.of_keys(at, &[*key].into(), &|| now.clone(), &never).unwrap().unwrap();
            let PastKey::Airport(code) = *key else { unreachable!("all keys are airports") };
            assert_eq!(shown.airport(code).unwrap(), whole.airport(code).unwrap());
            built.push(shown);
        }
        built.dedup_by(|one, other| one.is(other));
        built.iter().map(|it| it.pending().len()).sum::<usize>()
    };

    assert_eq!(rows_built(&keys[..1], 100), rows_built(&keys[..1], 1));
    assert_eq!(rows_built(&keys, 100), rows_built(&keys, 20));
}

#[test]
fn late_event_reaches_a_repeated_read_by_key() {
    let (happened, at, keys) = changed_airports();
    let PastKey::Airport(code) = keys[0] else { unreachable!("all keys are airports") };
    let (late, early): (Vec<_>, Vec<_>) =
        happened.into_iter().partition(|it| it.aggregate == AggregateId::Airport(code));
    let fixture = Fixture::of(&early);

    let mut now = fixture.follower("now");
    let past = past(&fixture);
    let exists = |now: &Snapshot| {
        let shown = past.of_keys(at, &[keys[0]].into(), &|| now.clone(), &never).unwrap().unwrap();
        shown.airport(code).unwrap().is_some()
    };
    assert!(!exists(&now.catch_up()));
    fixture.feed.append(&late);
    let later = now.catch_up();
    past.folded(late[0].timestamp);
    assert!(exists(&later));
}

/// A snapshot that counts the rows of its scans.
struct CountedRows(Snapshot, Cell<usize>);

impl ReadRows for CountedRows {
    fn get<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> Result<T>) -> Result<Option<T>> {
        self.0.get(key, read)
    }

    fn visit(&self, range: &Range, direction: Direction, visitor: &mut Visitor<'_>) -> Result<()> {
        self.0.visit(range, direction, &mut |key, value| {
            self.1.set(self.1.get() + 1);
            visitor(key, value)
        })
    }
}

#[test]
fn states_of_one_subject_share_a_replay() {
    let happened = apart(airports(20));
    let fixture = Fixture::of(&happened);
    let rows = CountedRows(fixture.snapshot(), Cell::new(0));

    let subject = Subject::of_aggregate(&happened[0].aggregate).unwrap();
    let times = happened.iter().flat_map(|it| [Timestamp(it.timestamp.0 - 1), it.timestamp]);
    let found = states_at(&rows, &*fixture.feed, times.clone().map(|at| (subject, at))).unwrap();
    assert_eq!(rows.1.get(), happened.len());

    for at in times {
        let single =
            states(&rows, &*fixture.feed, [subject].into_iter(), at, &never).unwrap().unwrap();
        assert_eq!(found[&(subject, at)], single[&subject]);
    }
}
