//! Tests of the store, follower, projection thread and snapshots working together.

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use proptest::prelude::*;
use rotabase_engine::db::{Db, DbOptions, Durability, FamilyOptions, KeyRange, StoreError};
use rotabase_engine::entry::CommitStep;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{Positions, ShardId, Version};
use rotabase_engine::schedule::AggregateId;
use rotabase_model::{
    Action, Happened, Model, actions, damaged_history, leg_id, leg_of, registration, rotation,
};
use rotabase_test_size::sized;

use crate::follower::Follower;
use crate::layout::key::Key;
use crate::layout::rows::Direction;
use crate::store::directories;
use crate::tests::{Fixture, assert_verifies, contents, schedule};
use crate::*;

const DEADLINE: Duration = Duration::from_secs(30);

pub(super) fn copy_files(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        if entry.file_name() != "LOCK" {
            std::fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}

/// Splits the events at `cuts`.
fn split<'a>(happened: &'a [Happened], cuts: &[prop::sample::Index]) -> Vec<&'a [Happened]> {
    let mut cuts: Vec<_> = cuts.iter().map(|cut| cut.index(happened.len() + 1)).collect();
    cuts.extend([0, happened.len()]);
    cuts.sort_unstable();
    cuts.windows(2).map(|span| &happened[span[0]..span[1]]).collect()
}

fn planned(count: u8) -> Vec<Happened> {
    Model::of(&actions_planned(count)).happened
}

fn actions_planned(count: u8) -> Vec<Action> {
    let mut actions =
        vec![Action::CreateRotation(0, 1), Action::RegisterAirplane(0, 1), Action::Assign(0, 0)];
    for leg in 0..count {
        let (flight, day, from, to, departure, minutes) = (0, leg, 0, 1, leg * 5, 20);
        actions.push(Action::Schedule { leg, flight, day, from, to, departure, minutes });
        if leg % 2 == 0 {
            actions.push(Action::Move(leg, [Some(0), Some(0)]));
        }
    }
    actions
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(4, 12)))]

    #[test]
    fn rebuilt_rows_equal_incrementally_maintained_rows(
        actions in actions(20..120),
        cuts in prop::collection::vec(any::<prop::sample::Index>(), 0..6),
        read_max in 1usize..5,
    ) {
        let fixture = Fixture::new(3, read_max);
        let mut kept = fixture.follower("kept");
        for part in split(&Model::of(&actions).happened, &cuts) {
            fixture.feed.append(part);
            kept.catch_up();
        }

        let rebuilt = fixture.snapshot();
        prop_assert_eq!(contents(kept.store()), contents(&rebuilt));
        prop_assert_eq!(kept.positions(), rebuilt.positions());
        assert_verifies(&kept.snapshot());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(6, 24)))]

    #[test]
    fn both_folds_apply_a_log_with_repeated_versions(
        history in damaged_history(),
        batch in 1usize..40,
        bulk_threshold in prop::sample::select(&[0, 10, usize::MAX][..]),
    ) {
        let fixture = Fixture::new(3, 1000);
        let mut follower = fixture.follower("rows").with_bulk_threshold(bulk_threshold);
        for statements in history.chunks(batch) {
            fixture.feed.append(&statements.concat());
            follower.catch_up();
        }
    }

    #[test]
    fn new_aircraft_types_give_the_rows_of_a_rebuild(
        rounds in prop::collection::vec(
            (prop::collection::vec((0u8..5, 0u8..2), 1..4), 0u8..24, actions(0..2), any::<bool>()),
            40,
        ),
    ) {
        let fixture = Fixture::new(3, 1000);
        let mut kept = fixture.follower("kept");
        let mut model = Model::of(&actions_planned(10));
        model.act(Action::RegisterAirport(1, 0));

        for (types, rule, others, is_bulk) in rounds {
            for (leg, ty) in types {
                model.act(Action::Retype(2 * leg, ty));
            }
            // The legs arrive at airport 1, and their turns are shorter than this rule.
            let rule = match rule {
                0 | 1 => Some(Action::SetRule(1, rule, 7)),
                2..8 => Some(Action::RemoveRule(1, rule)),
                _ => None,
            };
            for action in rule.into_iter().chain(others) {
                model.act(action);
            }

            fixture.feed.append(&std::mem::take(&mut model.happened));
            kept = kept.with_bulk_threshold(if is_bulk { 0 } else { usize::MAX });
            kept.catch_up();
            assert_verifies(&kept.snapshot());
        }

        // A single bulk fold only inserts legs, so it takes no shortcut.
        let mut rebuilt = fixture.follower("anew").with_bulk_threshold(0);
        rebuilt.catch_up();
        prop_assert_eq!(contents(kept.store()), contents(rebuilt.store()));
    }

    #[test]
    fn bulk_fold_matches_event_by_event_fold(
        actions in actions(20..200),
        cuts in prop::collection::vec(any::<prop::sample::Index>(), 0..4),
        alternate: bool,
        flushes: bool,
    ) {
        let fixture = Fixture::new(3, 1000);
        let store = fixture.store("together");
        let store = if flushes { store.with_buffer_bytes(1) } else { store };
        let mut together = Follower::open(store, fixture.feed.as_feed(), Retention::default()).unwrap();
        let mut singly = fixture.follower("singly").with_bulk_threshold(usize::MAX);
        for (number, part) in split(&Model::of(&actions).happened, &cuts).into_iter().enumerate() {
            fixture.feed.append(part);
            let min = if alternate && number % 2 == 1 { usize::MAX } else { 0 };
            together = together.with_bulk_threshold(min);
            together.catch_up();
            singly.catch_up();
            prop_assert_eq!(contents(together.store()), contents(singly.store()));
        }
        assert_verifies(&together.snapshot());
    }
}

#[test]
fn rotation_recreated_within_a_batch_counts_its_readded_legs() {
    let planned = planned(4);
    let legs = [Action::Move(0, [None; 2]), Action::Move(2, [None; 2])];
    let again = [Action::RemoveRotation(0), Action::CreateRotation(0, 1)];
    let back = [Action::Move(0, [Some(0); 2]), Action::Move(2, [Some(0); 2])];
    let mut actions = actions_planned(4);
    actions.extend([&legs[..], &again[..], &back[..]].concat());
    let happened = Model::of(&actions).happened;

    let fixture = Fixture::new(3, 1000);
    let mut together = fixture.follower("rows").with_bulk_threshold(0);
    fixture.feed.append(&planned);
    together.catch_up();
    fixture.feed.append(&happened[planned.len()..]);
    together.catch_up();
    let row = together.snapshot().rotation(rotation(0)).unwrap().unwrap();
    assert_eq!(row.legs, 2);
    assert_verifies(&together.snapshot());
}

#[test]
fn shard_with_the_oldest_entries_is_read_first() {
    let fixture = Fixture::new(2, 1);
    let rotations: Vec<Action> =
        (0..8).map(|rotation| Action::CreateRotation(rotation, 1)).collect();
    let happened = Model::of(&rotations).happened;
    // Shard 1 gets the older events, and shard 0 the newer ones.
    for (shard, half) in [(1, &happened[..4]), (0, &happened[4..])] {
        for event in half {
            fixture.feed.append_entry(
                ShardId(shard),
                std::slice::from_ref(event),
                CommitStep::Events,
            );
        }
    }
    let mut follower = fixture.follower("rows").with_batch_bytes(1);
    // One of the five steps goes to shard 0, whose decision time is unknown until an entry is read.
    for _ in 0..5 {
        assert!(follower.step().unwrap());
    }
    let is_read = |shard| follower.read_to().get(shard).index() >= fixture.feed.committed(shard);
    assert!(is_read(ShardId(1)) && !is_read(ShardId(0)));
    follower.catch_up();
    assert_eq!(follower.snapshot().count(Count::Rotations).unwrap(), 8);
}

#[test]
fn a_crash_loses_rows_and_positions_together() {
    let (fixture, happened) = (Fixture::new(3, 2), planned(8));
    let mut kept = fixture.follower("kept");
    fixture.feed.append(&happened[..happened.len() / 2]);
    kept.catch_up();
    kept.store().flush().unwrap();
    fixture.feed.append(&happened[happened.len() / 2..]);
    kept.catch_up();
    // Copying the files without a flush simulates a crash.
    copy_files(&fixture.path("kept"), &fixture.path("crashed"));
    let mut crashed = fixture.follower("crashed");
    assert!(!crashed.positions().covers(kept.positions()), "the last rows were not on disk");
    crashed.catch_up();
    assert_eq!(contents(crashed.store()), contents(kept.store()));
}

#[test]
fn corrupt_row_is_not_served() {
    let fixture = Fixture::new(1, 100);
    fixture.feed.append(&planned(4));
    let mut follower = fixture.follower("rows");
    follower.catch_up();
    follower.store().flush().unwrap();
    drop(follower);
    {
        let families = [FamilyOptions::new("rows").bloom()];
        let db = Db::open(&fixture.path("rows"), &families, &DbOptions::default()).unwrap();
        let family = db.family("rows");
        let key = Key::leg(leg_id(1));
        let mut value = db.get(family, &key).unwrap().unwrap().to_vec();
        value[40] ^= 1;
        let mut batch = db.batch();
        batch.put(family, &key, &value);
        db.write(batch, Durability::NoWal).unwrap();
        // The database itself is still readable.
        assert!(db.first(&KeyRange::all(family), Direction::Forward).unwrap().is_some());
        db.flush(&[family]).unwrap();
    }
    let snapshot = fixture.follower("rows").snapshot();
    assert!(matches!(snapshot.leg(leg_id(1)), Err(StoreError::Corrupted(_))));
    assert!(matches!(verify(&snapshot), Err(StoreError::Corrupted(_))));
    assert!(snapshot.leg(leg_id(2)).unwrap().is_some());
}

#[test]
fn typed_lookups_return_the_stored_rows() {
    let fixture = Fixture::of(&planned(4));
    let snapshot = fixture.snapshot();
    let leg = leg_of(2, 0, 2, 0, 1, 10, 20);
    let found = snapshot.leg(leg.id).unwrap().unwrap();
    assert_eq!((found.leg, found.rotation()), (leg, Some(rotation(0))));
    assert_eq!(snapshot.legs_by_designator(&leg.designator).unwrap(), [found]);
    let of_rotation = snapshot.legs_of_rotation(rotation(0)).unwrap();
    assert_eq!(
        of_rotation.iter().map(|row| row.leg.id).collect::<Vec<_>>(),
        [leg_id(0), leg_id(2)]
    );
    assert_eq!(snapshot.rotations_named("R1", 2).unwrap(), [rotation(0)]);
    assert_eq!(snapshot.rotations_named("R", 2).unwrap(), []);
    let row = snapshot.rotation(rotation(0)).unwrap().unwrap();
    assert_eq!((row.legs, row.last_arrival), (2, Some(leg.block.arrival())));
    assert_eq!(
        snapshot.airplanes_of_rotation(rotation(0)).unwrap()[0].registration,
        registration(0)
    );
    assert_eq!(snapshot.version(&AggregateId::Rotation(rotation(0))).unwrap(), Version(3));
    assert_eq!(snapshot.version(&AggregateId::Rotation(rotation(1))).unwrap(), Version(0));
    assert_eq!(snapshot.count(Count::Legs).unwrap(), 4);
}

#[test]
fn uncommitted_events_are_visible_only_to_their_transaction() {
    let happened = planned(4);
    let (before, own) = happened.split_at(happened.len() - 3);
    let fixture = Fixture::of(before);
    let mut follower = fixture.follower("rows");
    let outside = follower.catch_up();
    let mut inside = outside.clone();
    for Happened { aggregate, version, timestamp, event } in own {
        inside = inside.with(*timestamp, &[(*aggregate, *version, event.clone())]).unwrap();
    }
    assert!(crate::verify::check(&inside).unwrap().is_clean());
    fixture.feed.append(own);
    // Uncommitted events have no history rows.
    assert_eq!(schedule(&inside), schedule(&follower.catch_up()));
    assert_ne!(schedule(&inside), schedule(&outside));
}

/// Waits for `positions`, and runs `meanwhile` after the wait has started.
pub(super) fn wait_for(
    projections: &Projections,
    positions: &Positions,
    meanwhile: impl FnOnce(),
) -> Result<(), StoreError> {
    let (sender, receiver) = mpsc::channel();
    let ready = Box::new(move |answer| {
        let _ = sender.send(answer);
    });
    let _guard = projections.wait_for(positions, ready).unwrap();
    meanwhile();
    receiver.recv_timeout(DEADLINE).expect("the wait ends")
}

/// Waits until the projections have applied the whole feed.
fn wait(projections: &Projections, fixture: &Fixture) -> Result<(), StoreError> {
    wait_for(projections, &fixture.feed.committed_positions(), || ())
}

#[test]
fn projection_thread_follows_the_feed_and_wakes_waiters() {
    let fixture = Fixture::new(3, 2);
    let projections = fixture.projections();
    let before = projections.snapshot();
    for part in planned(20).chunks(7) {
        fixture.feed.append(part);
        wait(&projections, &fixture).unwrap();
        assert!(projections.reached(&fixture.feed.committed_positions()));
        assert_eq!(projections.status().lag_entries(), 0);
    }
    assert_eq!(before.count(Count::Events).unwrap(), 0, "a snapshot stays as it is");
    let status = projections.status();
    assert_eq!((status.lag_entries(), status.failure.is_none()), (0, true));
    assert_eq!(status.folded.events, projections.snapshot().count(Count::Events).unwrap());
    let contents_before = contents(&projections.snapshot());
    projections.shutdown();
    drop((before, projections));

    let projections = fixture.projections();
    assert_eq!(contents(&projections.snapshot()), contents_before);
}

#[test]
fn rebuild_replaces_and_removes_the_old_generation() {
    let fixture = Fixture::new(3, 2);
    fixture.feed.append(&planned(10));
    // Simulate a leftover store of another format version.
    std::fs::create_dir_all(fixture.path("node/0.3")).unwrap();
    let projections = fixture.projections();
    wait(&projections, &fixture).unwrap();
    let old = projections.snapshot();
    let before = contents(&old);
    assert!(projections.rebuild().unwrap());
    let mut seen = fixture.feed.generation();
    while projections.status().rebuilding {
        assert!(projections.status().failure.is_none());
        seen = fixture.feed.wait(seen, Duration::from_millis(10));
    }
    assert_eq!(contents(&projections.snapshot()), before);
    assert_eq!(contents(&old), before, "a snapshot of the old generation stays readable");
    let generations = || {
        let found = directories(&fixture.path("node")).unwrap();
        found.into_iter().map(|(version, it, _)| (version, it)).collect::<Vec<_>>()
    };
    assert_eq!(generations(), [(PROJECTION_VERSION, 1), (PROJECTION_VERSION, 2)]);
    drop(old);
    assert_eq!(generations(), [(PROJECTION_VERSION, 2)]);
    fixture.feed.append(&[]);
    wait(&projections, &fixture).unwrap();
}

#[test]
fn undecodable_event_stops_the_projections_with_an_error() {
    let fixture = Fixture::new(1, 10);
    let projections = fixture.projections();
    let mut happened = planned(1);
    // Attribute an airplane's event to a rotation.
    happened[1].aggregate = happened[0].aggregate;
    fixture.feed.append(&happened);
    assert!(matches!(wait(&projections, &fixture), Err(StoreError::Corrupted(_))));
    assert!(projections.status().failure.is_some());
}
