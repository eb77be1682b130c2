use std::collections::BTreeSet;
use std::sync::Arc;

use proptest::prelude::*;
use rotabase_engine::entry::{Attempt, CommitStep, EntryCounts};
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::position::{LogIndex, Position, ShardId};
use rotabase_model::{Action, MemoryFeed, Model, actions, leg_id, rotation};
use rotabase_projection::count::Estimates;
use rotabase_projection::memory_pool::MemoryPool;
use rotabase_projection::{ProjectionOptions, Projections, Snapshot};
use rotabase_values::Datum;

use super::events::EventsRelation;
use super::schedule_violations::ScheduleViolationsRelation;
use super::stored::TableRelation;
use super::{airplane_rotations, airplanes, airports, legs, rotations, violations};
use crate::exec::{Cancel, EvalContext, ExecContext, Resources};
use crate::instant::PastSnapshots;
use crate::relation::{AccessPath, Bound, Relation};
use crate::temporary::TemporaryRows;

pub(super) fn snapshot(
    actions: &[Action],
    read_max: usize,
) -> (tempfile::TempDir, Arc<MemoryFeed>, Snapshot) {
    let feed = MemoryFeed::new(3, read_max);
    feed.append(&Model::of(actions).happened);
    let (directory, snapshot) = project(&feed);
    (directory, feed, snapshot)
}

fn project(feed: &Arc<MemoryFeed>) -> (tempfile::TempDir, Snapshot) {
    let (directory, options) = (tempfile::tempdir().unwrap(), ProjectionOptions::default());
    let mut stepped = Projections::stepped(directory.path(), feed.as_feed(), options).unwrap();
    while stepped.step().unwrap() {}
    let snapshot = stepped.projections.snapshot();
    (directory, snapshot)
}

/// A clock and a random source that always return 0.
#[derive(Debug)]
struct Zero;

impl Clock for Zero {
    fn now_microseconds(&self) -> i64 {
        0
    }
}

impl Random for Zero {
    fn next_u64(&self) -> u64 {
        0
    }
}

/// Returns the context of a statement that starts at the snapshot's newest event.
fn context(snapshot: &Snapshot) -> ExecContext {
    let resources = Arc::new(Resources {
        clock: Arc::new(Zero),
        random: Arc::new(Zero),
        memory_bytes_max: usize::MAX,
        memory_pool: MemoryPool::unlimited(),
        threads: None,
        spill_directory: None,
        spill_bytes_max: 0,
        spill_reserve: None,
    });
    let (now, sources) = (snapshot.newest().microseconds(), Arc::<Resources>::clone(&resources));
    let (settings, cancel) = (Arc::default(), Cancel::default());
    let eval =
        EvalContext { settings, transaction_time: now, statement_time: now, sources, cancel };
    let (snapshot, past) = (snapshot.clone(), PastSnapshots::default());
    ExecContext {
        eval,
        resources,
        parameters: Arc::new([]),
        snapshot,
        reads: None,
        past,
        temporary: TemporaryRows::default(),
    }
}

fn all_relations() -> Vec<Box<dyn Relation>> {
    let estimates = Arc::new(Estimates::default());
    vec![
        Box::new(TableRelation::<airports::Airports>::of(&estimates)),
        Box::new(TableRelation::<airplanes::Airplanes>::of(&estimates)),
        Box::new(TableRelation::<airplane_rotations::AirplaneRotations>::of(&estimates)),
        Box::new(TableRelation::<rotations::Rotations>::of(&estimates)),
        Box::new(TableRelation::<legs::Legs>::of(&estimates)),
        Box::new(EventsRelation::of(&estimates)),
        Box::new(TableRelation::<violations::ContinuityViolations>::of(&estimates)),
        Box::new(TableRelation::<violations::GroundTimeViolations>::of(&estimates)),
        Box::new(TableRelation::<violations::DesignatorViolations>::of(&estimates)),
        Box::new(ScheduleViolationsRelation::of(&estimates)),
    ]
}

/// Collects all rows of a scan.
pub(super) fn rows(
    relation: &dyn Relation,
    snapshot: &Snapshot,
    access: &AccessPath,
    columns: &[usize],
    at_once: usize,
) -> Vec<Vec<Datum>> {
    let mut scan = relation.scan(&context(snapshot), access, columns).unwrap();
    let mut values = Vec::new();
    while scan.next(at_once, &mut values).unwrap() {}
    values.chunks(columns.len()).map(<[Datum]>::to_vec).collect()
}

/// A value that implements `Ord` in the order of its column.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Sortable {
    Number(i64),
    Text(String),
    Uuid(uuid::Uuid),
    Null,
}

fn sortable(value: &Datum) -> Sortable {
    match value {
        Datum::Null => Sortable::Null,
        Datum::Int4(number) | Datum::Date(number) => Sortable::Number(i64::from(*number)),
        Datum::Int8(number) | Datum::TimestampTz(number) => Sortable::Number(*number),
        Datum::Text(text) => Sortable::Text(text.to_string()),
        Datum::Uuid(id) => Sortable::Uuid(*id),
        Datum::Jsonb(document) => Sortable::Text(document.tree().to_string()),
        other => Sortable::Text(format!("{other:?}")),
    }
}

fn written(rows: &[Vec<Datum>]) -> Vec<Vec<Sortable>> {
    rows.iter().map(|row| row.iter().map(sortable).collect()).collect()
}

fn sorted(rows: &[Vec<Datum>]) -> Vec<Vec<Sortable>> {
    let mut rows = written(rows);
    rows.sort();
    rows
}

fn bound(kind: u8, value: &Datum) -> Bound {
    match kind % 3 {
        0 => Bound::Unbounded,
        1 => Bound::Included(value.clone()),
        _ => Bound::Excluded(value.clone()),
    }
}

fn above(value: &Datum, bound: &Bound) -> bool {
    match bound {
        Bound::Unbounded => true,
        Bound::Included(bound) => sortable(value) >= sortable(bound),
        Bound::Excluded(bound) => sortable(value) > sortable(bound),
    }
}

fn below(value: &Datum, bound: &Bound) -> bool {
    match bound {
        Bound::Unbounded => true,
        Bound::Included(bound) => sortable(value) <= sortable(bound),
        Bound::Excluded(bound) => sortable(value) < sortable(bound),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn index_scan_matches_filtered_full_scan(
        actions in actions(40..140),
        read_max in 1usize..4,
        at_once in 1usize..6,
        picks in prop::collection::vec((any::<prop::sample::Index>(), any::<prop::sample::Index>(), 0u8..3, 0u8..3, any::<bool>()), 4),
        prefix in 0usize..4,
    ) {
        let (_directory, _feed, snapshot) = snapshot(&actions, read_max);
        for relation in all_relations() {
            let schema = relation.schema();
            let columns: Vec<usize> = (0..schema.columns.len()).collect();
            let all = rows(relation.as_ref(), &snapshot, &AccessPath::Full, &columns, at_once);
            prop_assert_eq!(u64::try_from(all.len()).unwrap(), relation.count(&context(&snapshot)).unwrap().unwrap());
            let mut nulls = all.iter().flat_map(|row| row.iter().zip(&schema.columns));
            prop_assert!(nulls.all(|(value, column)| !value.is_null() || !column.not_null), "{}", schema.name);
            if all.is_empty() {
                continue;
            }
            for (at, index) in schema.indexes.iter().enumerate() {
                for (low, high, lower, upper, backward) in &picks {
                    let (low, high) = (&all[low.index(all.len())], &all[high.index(all.len())]);
                    if index.columns.iter().any(|column| low[*column].is_null() || high[*column].is_null()) {
                        continue;
                    }
                    let given = match relation.stream_index() {
                        Some(stream) if stream == at => prefix.max(1),
                        _ if index.ordered => prefix,
                        _ => usize::MAX,
                    };
                    let (fixed, next) = index.columns.split_at(given.min(index.columns.len()));
                    let prefix: Vec<Datum> = fixed.iter().map(|column| low[*column].clone()).collect();
                    let lower = next.first().map_or(Bound::Unbounded, |column| bound(*lower, &low[*column]));
                    let upper = next.first().map_or(Bound::Unbounded, |column| bound(*upper, &high[*column]));
                    let mut expected = all.clone();
                    expected.retain(|row| {
                        index.columns.iter().all(|column| !row[*column].is_null())
                            && fixed.iter().zip(&prefix).all(|(column, value)| sortable(&row[*column]) == sortable(value))
                            && next.first().is_none_or(|column| above(&row[*column], &lower) && below(&row[*column], &upper))
                    });
                    let access = AccessPath::Index { index: at, prefix, lower, upper, backward: *backward };
                    let mut found = rows(relation.as_ref(), &snapshot, &access, &columns, at_once);
                    prop_assert_eq!(sorted(&found), sorted(&expected), "{} {:?}", index.name, access);
                    if index.shared > 0 {
                        // Legs with one designator share an entry.
                        let count = u64::try_from(found.len()).unwrap();
                        prop_assert_eq!(relation.finds_more(&context(&snapshot), &access, 0).unwrap(), count > 0);
                        prop_assert!(!relation.finds_more(&context(&snapshot), &access, count).unwrap());
                    }
                    if *backward {
                        found.reverse();
                    }
                    let keys = found.iter().map(|row| index.columns.iter().map(|column| sortable(&row[*column])).collect::<Vec<_>>());
                    prop_assert!(keys.is_sorted(), "{} is not in order", index.name);
                }
            }
            // Reading a reordered subset of the columns returns the same values as reading all.
            let some = [columns.len() - 1, 0];
            let pruned = rows(relation.as_ref(), &snapshot, &AccessPath::Full, &some, at_once);
            let expected: Vec<_> = all.iter().map(|row| some.map(|column| row[column].clone()).to_vec()).collect();
            prop_assert_eq!(written(&pruned), written(&expected));
        }
    }
}

#[test]
fn names_and_oids_are_unique() {
    let mut names = BTreeSet::new();
    let mut oids = BTreeSet::new();
    for relation in all_relations() {
        let schema = relation.schema();
        let mut add = |name: &str, oid: u32| {
            assert!(names.insert(name.to_owned()), "{name}");
            assert!(oids.insert(oid) && oid >= 16384, "{name}");
            assert!(name.len() < 64, "{name} exceeds PostgreSQL's name length");
        };
        add(&schema.name, schema.oid);
        schema.indexes.iter().for_each(|index| add(index.name, index.oid));
        schema.foreign_keys.iter().for_each(|key| add(key.name, key.oid));
    }
}

#[test]
fn an_empty_database_has_no_rows() {
    for relation in all_relations() {
        assert!(
            rows(relation.as_ref(), &Snapshot::empty(), &AccessPath::Full, &[0], 10).is_empty()
        );
        assert_eq!(relation.count(&context(&Snapshot::empty())).unwrap(), Some(0));
    }
}

/// A schedule with violations: LH400 to JFK, LH400 from JFK 5 minutes later on the same day, and then LH401 from MUC,
/// which breaks continuity.
fn planned() -> Vec<Action> {
    use Action as A;
    vec![
        A::CreateRotation(0, 1),
        A::RegisterAirport(1, 2),
        A::RegisterAirplane(1, 3),
        A::Assign(1, 0),
        A::Schedule { leg: 0, flight: 0, day: 0, from: 0, to: 1, departure: 0, minutes: 20 },
        A::Schedule { leg: 1, flight: 0, day: 0, from: 1, to: 0, departure: 5, minutes: 20 },
        A::Schedule { leg: 2, flight: 1, day: 0, from: 2, to: 0, departure: 20, minutes: 20 },
        A::Schedule { leg: 3, flight: 0, day: 0, from: 0, to: 2, departure: 30, minutes: 20 },
        A::Move(0, [Some(0), Some(0)]),
        A::Move(1, [Some(0), Some(0)]),
        A::Move(2, [Some(0), Some(0)]),
    ]
}

#[test]
fn violations_have_readable_details() {
    let (_directory, _feed, snapshot) = snapshot(&planned(), 10);
    let estimates = Arc::new(Estimates::default());
    let relation = ScheduleViolationsRelation::of(&estimates);
    let of_rotation = AccessPath::with_prefix(0, vec![Datum::Uuid(rotation(0).0)]);
    let details = |access: &AccessPath| -> Vec<String> {
        let rows = rows(&relation, &snapshot, access, &[0, 4], 1);
        rows.iter()
            .map(|row| format!("{:?}", row.iter().map(sortable).collect::<Vec<_>>()))
            .collect()
    };
    let told = details(&AccessPath::Full).join("\n");
    assert_eq!(
        told,
        r#"[Text("continuity"), Text("leg LH400/01JAN00 JFK-FRA arrives at FRA, but the next leg, LH401/01JAN00 MUC-FRA, departs from MUC")]
[Text("ground_time"), Text("ground time at JFK between LH400/01JAN00 FRA-JFK and LH400/01JAN00 JFK-FRA is 00:05:00, but airplane D-AIZA requires 00:15:00")]
[Text("designator"), Text("2 legs share the flight designator LH400/01JAN00 FRA")]
[Text("designator"), Text("2 legs share the flight designator LH400/01JAN00 FRA")]"#
    );
    assert_eq!(details(&of_rotation).len(), 3, "the open leg's violation has no rotation");
    let legs = rows(&relation, &snapshot, &AccessPath::Full, &[1, 2, 3], 10);
    let ids: Vec<_> = written(&legs);
    let (in_rotation, open) = (Sortable::Uuid(leg_id(0).0), Sortable::Uuid(leg_id(3).0));
    assert_eq!(ids[2], [Sortable::Uuid(rotation(0).0), in_rotation.clone(), open.clone()]);
    assert_eq!(ids[3], [Sortable::Null, open, in_rotation]);
}

#[test]
fn ground_time_is_split_into_days_like_postgresql() {
    use super::stored::difference;
    const DAY: i64 = 86_400_000_000;
    let parts = |microseconds| {
        let interval = difference(microseconds);
        (interval.months, interval.days, interval.microseconds)
    };
    assert_eq!(parts(DAY + 5), (0, 1, 5));
    assert_eq!(parts(DAY - 5), (0, 0, DAY - 5));
    assert_eq!(parts(-DAY - 5), (0, -1, -5));
}

#[test]
fn events_relation_ends_at_the_snapshot() {
    let (_directory, feed, snapshot) = snapshot(&planned(), 2);
    let estimates = Arc::new(Estimates::default());
    let relation = EventsRelation::of(&estimates);
    let count = relation.count(&context(&snapshot)).unwrap().unwrap();
    let later = Model::of(&[Action::RegisterAirport(0, 1)]).happened;
    feed.append(&later);
    let columns: Vec<usize> = (0..10).collect();
    let all = rows(&relation, &snapshot, &AccessPath::Full, &columns, 3);
    assert_eq!(u64::try_from(all.len()).unwrap(), count);
    assert_eq!(relation.count(&context(&snapshot)).unwrap().unwrap(), count);
    let created = all
        .iter()
        .find(|row| sortable(&row[5]) == Sortable::Text("RotationCreated".to_owned()))
        .unwrap();
    assert_eq!(sortable(&created[2]), Sortable::Text("Rotation".to_owned()));
    assert_eq!(sortable(&created[3]), Sortable::Text(rotation(0).to_string()));
    assert_eq!(sortable(&created[4]), Sortable::Number(1));
    let (Datum::Jsonb(payload), Datum::Jsonb(metadata)) = (&created[7], &created[8]) else {
        panic!("{created:?}")
    };
    assert_eq!(payload.tree().to_string(), r#"{"name":"R1"}"#);
    assert_eq!(metadata.tree().to_string(), r#"{"user":"planner","application":"test"}"#);

    // Look up one event by its key, and then the events after a position, newest first.
    let (shard, position) = (created[0].clone(), created[1].clone());
    let access = |prefix: Vec<Datum>, lower, backward| AccessPath::Index {
        index: 0,
        prefix,
        lower,
        upper: Bound::Unbounded,
        backward,
    };
    let one = rows(
        &relation,
        &snapshot,
        &access(vec![shard.clone(), position.clone()], Bound::Unbounded, false),
        &columns,
        3,
    );
    assert_eq!(written(&one), written(std::slice::from_ref(created)));
    let mut after = rows(
        &relation,
        &snapshot,
        &access(vec![shard.clone()], Bound::Excluded(position.clone()), true),
        &[0, 1],
        2,
    );
    after.reverse();
    let mut expected: Vec<_> = written(&all).into_iter().map(|row| row[..2].to_vec()).collect();
    expected.retain(|row| row[0] == sortable(&shard) && row[1] > sortable(&position));
    assert_eq!(written(&after), expected);
    assert!(snapshot.positions().get(ShardId(0)) >= Position::new(LogIndex(0), 0));
}

#[test]
fn events_relation_shows_applied_entries_behind_an_incomplete_transaction() {
    let feed = MemoryFeed::new(2, 10);
    let created: Vec<_> = (0..12).map(|rotation| Action::CreateRotation(rotation, 1)).collect();
    let mut created = Model::of(&created).happened;
    created.retain(|it| feed.shard_of(&it.aggregate) == ShardId(0));
    let (attempt, parts) = (Attempt(uuid::Uuid::max()), vec![(ShardId(0), 1), (ShardId(1), 1)]);
    let step = CommitStep::Decision { attempt, commit: true, parts: EntryCounts(parts) };
    feed.append_entry(ShardId(0), &created[..1], step);
    feed.append_entry(ShardId(0), &created[1..2], CommitStep::Events);
    let (_directory, snapshot) = project(&feed);
    let found = rows(&EventsRelation::of(&Arc::default()), &snapshot, &AccessPath::Full, &[3], 10);
    let rotabase_engine::schedule::AggregateId::Rotation(id) = created[1].aggregate else {
        panic!("a rotation")
    };
    assert_eq!(written(&found), [[Sortable::Text(id.to_string())]]);
}
