//! Tests of the store, follower, projection thread and snapshots working together.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use proptest::prelude::*;
use rotabase_engine::db::{Db, DbOptions, Durability, FamilyOptions, KeyRange, StoreError};
use rotabase_engine::entry::CommitStep;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{Positions, ShardId, Version};
use rotabase_engine::schedule::AggregateId;
use rotabase_model::{
    Action, Happened, MemoryFeed, Model, actions, damaged_history, leg_id, leg_of, registration,
    rotation,
};
use rotabase_test_size::sized;

use crate::follower::Follower;
use crate::layout::key::{Key, table};
use crate::layout::rows::{Direction, Range, ReadRows};
use crate::store::{Store, directories};
use crate::*;

pub(super) const DEADLINE: Duration = Duration::from_secs(30);

fn follower(path: &Path, feed: &Arc<MemoryFeed>) -> Follower {
    let store = Store::open(path, feed.shards(), &DbOptions::default()).unwrap();
    Follower::open(store, feed.as_feed(), Retention::default()).unwrap()
}

fn catch_up(follower: &mut Follower) {
    while follower.step().unwrap() {}
    assert!(follower.is_caught_up());
}

/// Returns all keys and values of a store, except the `META` table.
pub(crate) fn contents(rows: &impl ReadRows) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut contents = Vec::new();
    let all = Range { from: Key::table(table::POSITIONS), to: None };
    rows.visit(&all, Direction::Forward, &mut |key, value| {
        contents.push((key.to_vec(), value.to_vec()));
        Ok(ControlFlow::Continue(()))
    })
    .unwrap();
    contents
}

pub(super) fn copy_files(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        if entry.file_name() != "LOCK" {
            std::fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}

fn planned(count: u8) -> Vec<Happened> {
    Model::of(&actions_planned(count)).happened
}

fn actions_planned(count: u8) -> Vec<Action> {
    let mut actions =
        vec![Action::CreateRotation(0, 1), Action::RegisterAirplane(0, 1), Action::Assign(0, 0)];
    for leg in 0..count {
        actions.push(Action::Schedule {
            leg,
            flight: 0,
            day: leg,
            from: 0,
            to: 1,
            departure: leg * 5,
            minutes: 20,
        });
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
        let directory = tempfile::tempdir().unwrap();
        let happened = Model::of(&actions).happened;
        let mut cuts: Vec<_> = cuts.iter().map(|cut| cut.index(happened.len() + 1)).collect();
        cuts.extend([0, happened.len()]);
        cuts.sort_unstable();
        let feed = MemoryFeed::new(3, read_max);
        let mut kept = follower(&directory.path().join("kept"), &feed);
        for span in cuts.windows(2) {
            feed.append(&happened[span[0]..span[1]]);
            catch_up(&mut kept);
        }
        let mut rebuilt = follower(&directory.path().join("anew"), &feed);
        catch_up(&mut rebuilt);
        prop_assert_eq!(contents(kept.store()), contents(rebuilt.store()));
        prop_assert_eq!(kept.positions(), rebuilt.positions());
        let report = verify(&kept.snapshot()).unwrap();
        prop_assert!(report.is_clean(), "{:?}", report.findings);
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
        let directory = tempfile::tempdir().unwrap();
        let feed = MemoryFeed::new(3, 1000);
        let mut follower = follower(directory.path(), &feed).with_bulk_threshold(bulk_threshold);
        for statements in history.chunks(batch) {
            feed.append(&statements.concat());
            catch_up(&mut follower);
        }
    }

    #[test]
    fn new_aircraft_types_give_the_rows_of_a_rebuild(
        rounds in prop::collection::vec(
            (prop::collection::vec((0u8..5, 0u8..2), 1..4), 0u8..24, actions(0..2), any::<bool>()),
            40,
        ),
    ) {
        let directory = tempfile::tempdir().unwrap();
        let feed = MemoryFeed::new(3, 1000);
        let mut kept = follower(&directory.path().join("kept"), &feed);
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

            feed.append(&std::mem::take(&mut model.happened));
            kept = kept.with_bulk_threshold(if is_bulk { 0 } else { usize::MAX });
            catch_up(&mut kept);
            let report = verify(&kept.snapshot()).unwrap();
            prop_assert!(report.is_clean(), "{:?}", report.findings);
        }

        // A single bulk fold only inserts legs, so it takes no shortcut.
        let mut rebuilt = follower(&directory.path().join("anew"), &feed).with_bulk_threshold(0);
        catch_up(&mut rebuilt);
        prop_assert_eq!(contents(kept.store()), contents(rebuilt.store()));
    }

    #[test]
    fn bulk_fold_matches_event_by_event_fold(
        actions in actions(20..200),
        cuts in prop::collection::vec(any::<prop::sample::Index>(), 0..4),
        alternate: bool,
        flushes: bool,
    ) {
        let directory = tempfile::tempdir().unwrap();
        let happened = Model::of(&actions).happened;
        let mut cuts: Vec<_> = cuts.iter().map(|cut| cut.index(happened.len() + 1)).collect();
        cuts.extend([0, happened.len()]);
        cuts.sort_unstable();
        let feed = MemoryFeed::new(3, 1000);
        let open = |name: &str| follower(&directory.path().join(name), &feed);
        let path = directory.path().join("together");
        let store = Store::open(&path, feed.shards(), &DbOptions::default()).unwrap();
        let store = if flushes { store.with_buffer_bytes(1) } else { store };
        let together = Follower::open(store, feed.as_feed(), Retention::default()).unwrap();
        let mut together = together.with_bulk_threshold(0);
        let mut singly = open("singly").with_bulk_threshold(usize::MAX);
        for (number, span) in cuts.windows(2).enumerate() {
            feed.append(&happened[span[0]..span[1]]);
            let min = if alternate && number % 2 == 1 { usize::MAX } else { 0 };
            together = together.with_bulk_threshold(min);
            catch_up(&mut together);
            catch_up(&mut singly);
            prop_assert_eq!(contents(together.store()), contents(singly.store()));
        }
        let report = verify(&together.snapshot()).unwrap();
        prop_assert!(report.is_clean(), "{:?}", report.findings);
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

    let directory = tempfile::tempdir().unwrap();
    let feed = MemoryFeed::new(3, 1000);
    let mut together = follower(directory.path(), &feed).with_bulk_threshold(0);
    feed.append(&planned);
    catch_up(&mut together);
    feed.append(&happened[planned.len()..]);
    catch_up(&mut together);
    let row = together.snapshot().rotation(rotation(0)).unwrap().unwrap();
    assert_eq!(row.legs, 2);
    let report = verify(&together.snapshot()).unwrap();
    assert!(report.is_clean(), "{:?}", report.findings);
}

#[test]
fn shard_with_the_oldest_entries_is_read_first() {
    let directory = tempfile::tempdir().unwrap();
    let feed = MemoryFeed::new(2, 1);
    let rotations: Vec<Action> =
        (0..8).map(|rotation| Action::CreateRotation(rotation, 1)).collect();
    let happened = Model::of(&rotations).happened;
    // Shard 1 gets the older events, and shard 0 the newer ones.
    for (shard, half) in [(1, &happened[..4]), (0, &happened[4..])] {
        for event in half {
            feed.append_entry(ShardId(shard), std::slice::from_ref(event), CommitStep::Events);
        }
    }
    let mut follower = follower(&directory.path().join("rows"), &feed).with_batch_bytes(1);
    // One of the five steps goes to shard 0, whose decision time is unknown until an entry is read.
    for _ in 0..5 {
        assert!(follower.step().unwrap());
    }
    let is_read = |shard| follower.read_to().get(shard).index() >= feed.committed(shard);
    assert!(is_read(ShardId(1)) && !is_read(ShardId(0)));
    catch_up(&mut follower);
    assert_eq!(follower.snapshot().count(Count::Rotations).unwrap(), 8);
}

#[test]
fn a_crash_loses_rows_and_positions_together() {
    let directory = tempfile::tempdir().unwrap();
    let happened = planned(8);
    let feed = MemoryFeed::new(3, 2);
    let mut kept = follower(&directory.path().join("kept"), &feed);
    feed.append(&happened[..happened.len() / 2]);
    catch_up(&mut kept);
    kept.store().flush().unwrap();
    feed.append(&happened[happened.len() / 2..]);
    catch_up(&mut kept);
    // Copying the files without a flush simulates a crash.
    copy_files(&directory.path().join("kept"), &directory.path().join("crashed"));
    let mut crashed = follower(&directory.path().join("crashed"), &feed);
    assert!(!crashed.positions().covers(kept.positions()), "the last rows were not on disk");
    catch_up(&mut crashed);
    assert_eq!(contents(crashed.store()), contents(kept.store()));
}

#[test]
fn corrupt_row_is_not_served() {
    let directory = tempfile::tempdir().unwrap();
    let feed = MemoryFeed::new(1, 100);
    feed.append(&planned(4));
    let mut follower = follower(directory.path(), &feed);
    catch_up(&mut follower);
    follower.store().flush().unwrap();
    drop(follower);
    {
        let db = Db::open(
            directory.path(),
            &[FamilyOptions::new("rows").bloom()],
            &DbOptions::default(),
        )
        .unwrap();
        let family = db.family("rows");
        let key = Key::leg(leg_id(1));
        let mut value = db.get(family, &key).unwrap().unwrap().to_vec();
        value[40] ^= 1;
        let mut batch = db.batch();
        batch.put(family, &key, &value);
        db.write(batch, Durability::NoWal).unwrap();
        // The database itself is still readable.
        assert!(
            db.first(&KeyRange::all(family), rotabase_engine::db::Direction::Forward)
                .unwrap()
                .is_some()
        );
        db.flush(&[family]).unwrap();
    }
    let store = Store::open(directory.path(), 1, &DbOptions::default()).unwrap();
    let snapshot = Follower::open(store, feed, Retention::default()).unwrap().snapshot();
    assert!(matches!(snapshot.leg(leg_id(1)), Err(StoreError::Corrupted(_))));
    assert!(matches!(verify(&snapshot), Err(StoreError::Corrupted(_))));
    assert!(snapshot.leg(leg_id(2)).unwrap().is_some());
}

#[test]
fn typed_lookups_return_the_stored_rows() {
    let directory = tempfile::tempdir().unwrap();
    let feed = MemoryFeed::new(3, 100);
    feed.append(&planned(4));
    let mut follower = follower(directory.path(), &feed);
    catch_up(&mut follower);
    let snapshot = follower.snapshot();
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
    let directory = tempfile::tempdir().unwrap();
    let feed = MemoryFeed::new(3, 100);
    let happened = planned(4);
    let (before, own) = happened.split_at(happened.len() - 3);
    feed.append(before);
    let mut follower = follower(&directory.path().join("block"), &feed);
    catch_up(&mut follower);
    let outside = follower.snapshot();
    let mut inside = outside.clone();
    for Happened { aggregate, version, timestamp, event } in own {
        inside = inside.with(*timestamp, &[(*aggregate, *version, event.clone())]).unwrap();
    }
    assert!(crate::verify::check(&inside).unwrap().is_clean());
    feed.append(own);
    catch_up(&mut follower);
    let rows = |snapshot: &Snapshot| {
        let mut contents = contents(snapshot);
        // Uncommitted events have no history rows.
        contents.retain(|(key, _)| key[0] != table::POSITIONS && key[0] < table::LEG_HISTORY);
        contents
    };
    assert_eq!(rows(&inside), rows(&follower.snapshot()));
    assert_ne!(rows(&inside), rows(&outside));
}

fn wait(projections: &Projections, positions: &Positions) {
    let (sender, receiver) = mpsc::channel();
    let ready = Box::new(move |answer: Result<(), StoreError>| {
        let _ = sender.send(answer.is_ok());
    });
    let _guard = projections.wait_for(positions, ready).unwrap();
    assert!(receiver.recv_timeout(DEADLINE).expect("positions are reached"));
}

fn committed(feed: &MemoryFeed) -> Positions {
    let mut positions = Positions::start(feed.shards());
    for shard in (0..feed.shards()).map(rotabase_engine::position::ShardId) {
        positions
            .advance(shard, rotabase_engine::position::Position::end_of(feed.committed(shard)));
    }
    positions
}

#[test]
fn projection_thread_follows_the_feed_and_wakes_waiters() {
    let directory = tempfile::tempdir().unwrap();
    let feed = MemoryFeed::new(3, 2);
    let projections =
        Projections::open(directory.path(), feed.as_feed(), ProjectionOptions::default()).unwrap();
    let before = projections.snapshot();
    for part in planned(20).chunks(7) {
        feed.append(part);
        wait(&projections, &committed(&feed));
        assert!(projections.reached(&committed(&feed)));
        assert_eq!(projections.status().lag_entries(), 0);
    }
    assert_eq!(before.count(Count::Events).unwrap(), 0, "a snapshot stays as it is");
    let status = projections.status();
    assert_eq!((status.lag_entries(), status.failure.is_none()), (0, true));
    assert_eq!(status.folded.events, projections.snapshot().count(Count::Events).unwrap());
    let contents_before = contents(&projections.snapshot());
    projections.shutdown();
    drop((before, projections));

    let projections =
        Projections::open(directory.path(), feed, ProjectionOptions::default()).unwrap();
    assert_eq!(contents(&projections.snapshot()), contents_before);
}

#[test]
fn rebuild_replaces_and_removes_the_old_generation() {
    let directory = tempfile::tempdir().unwrap();
    let feed = MemoryFeed::new(3, 2);
    feed.append(&planned(10));
    // Simulate a leftover store of another format version.
    std::fs::create_dir_all(directory.path().join("0.3")).unwrap();
    let projections =
        Projections::open(directory.path(), feed.as_feed(), ProjectionOptions::default()).unwrap();
    wait(&projections, &committed(&feed));
    let old = projections.snapshot();
    let before = contents(&old);
    assert!(projections.rebuild().unwrap());
    let mut seen = feed.generation();
    while projections.status().rebuilding {
        assert!(projections.status().failure.is_none());
        seen = feed.wait(seen, Duration::from_millis(10));
    }
    assert_eq!(contents(&projections.snapshot()), before);
    assert_eq!(contents(&old), before, "a snapshot of the old generation stays readable");
    let generations = || {
        directories(directory.path())
            .unwrap()
            .into_iter()
            .map(|(version, it, _)| (version, it))
            .collect::<Vec<_>>()
    };
    assert_eq!(generations(), [(PROJECTION_VERSION, 1), (PROJECTION_VERSION, 2)]);
    drop(old);
    assert_eq!(generations(), [(PROJECTION_VERSION, 2)]);
    feed.append(&[]);
    wait(&projections, &committed(&feed));
}

#[test]
fn undecodable_event_stops_the_projections_with_an_error() {
    let directory = tempfile::tempdir().unwrap();
    let feed = MemoryFeed::new(1, 10);
    let projections =
        Projections::open(directory.path(), feed.as_feed(), ProjectionOptions::default()).unwrap();
    let mut happened = planned(1);
    // Attribute an airplane's event to a rotation.
    happened[1].aggregate = happened[0].aggregate;
    feed.append(&happened);
    let (sender, receiver) = mpsc::channel();
    let ready = Box::new(move |answer| {
        let _ = sender.send(answer);
    });
    let _guard = projections.wait_for(&committed(&feed), ready).unwrap();
    assert!(matches!(receiver.recv_timeout(DEADLINE).unwrap(), Err(StoreError::Corrupted(_))));
    assert!(projections.status().failure.is_some());
}
