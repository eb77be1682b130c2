//! Tests that packed views hold the stored rows under any interleaving of writes and reads.

use std::collections::BTreeMap;

use proptest::prelude::*;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Positions;
use rotabase_model::MemoryFeed;
use rotabase_test_size::sized;
use rotabase_values::Datum;
use rotabase_values::context::Cancel;

use super::Store;
use super::batch::Batched;
use super::overlay::Pending;
use super::packed_cache::{LOG_KEYS_MAX, PACKED_BYTES_DEFAULT};
use super::packed_loader::{LegDecoder, view};
use super::snapshot::Snapshot;
use crate::layout::column::ColumnKind;
use crate::layout::key::{Key, table};
use crate::layout::row::Fields;
use crate::layout::rows::{self, WriteRows as _};
use crate::packed::Sweep;
use crate::tests::Fixture;

/// A test table of ids and numbers, stored under the key prefix of `legs`.
#[derive(Default)]
struct Numbers;

impl LegDecoder for Numbers {
    fn kinds() -> impl Iterator<Item = Option<ColumnKind>> {
        [Some(ColumnKind::Uuid), Some(ColumnKind::Int4), Some(ColumnKind::Int4), None].into_iter()
    }

    fn value(&mut self, _: usize, _: &[u8], value: &[u8]) -> rows::Result<Datum> {
        Ok(Datum::Int4(Fields(value).int4()?))
    }
}

type Model = BTreeMap<u128, i32>;

/// One operation of a test run.
#[derive(Clone, Debug)]
enum TableOperation {
    /// Writes some rows. `None` deletes a row.
    Write(Vec<(u8, Option<i32>)>),
    /// Takes a snapshot.
    Snapshot,
    /// Reads from an earlier snapshot.
    Read(prop::sample::Index),
    /// Reads from an earlier snapshot with uncommitted changes on top.
    ReadWith { snapshot: prop::sample::Index, own: Vec<(u8, Option<i32>)> },
}

fn changes() -> impl Strategy<Value = Vec<(u8, Option<i32>)>> {
    prop::collection::vec((any::<u8>(), prop::option::weighted(0.7, any::<i32>())), 0..12)
}

fn step() -> impl Strategy<Value = TableOperation> {
    prop_oneof![
        4 => changes().prop_map(TableOperation::Write),
        1 => Just(TableOperation::Snapshot),
        3 => any::<prop::sample::Index>().prop_map(TableOperation::Read),
        1 => (any::<prop::sample::Index>(), changes())
            .prop_map(|(snapshot, own)| TableOperation::ReadWith { snapshot, own }),
    ]
}

/// Maps a number to an id, with a deliberately uneven distribution.
fn id(number: u8) -> u128 {
    match number {
        255 => u128::MAX,
        0..128 => u128::from(number),
        _ => u128::from(number) << 118,
    }
}

fn key(number: u8) -> Key {
    Key::table(table::LEGS).bytes(&id(number).to_be_bytes())
}

fn encoded(value: Option<i32>) -> Option<Key> {
    value.map(|value| Key::default().int4(value))
}

fn write(store: &Store, changes: &[(u8, Option<i32>)], model: &mut Model) {
    let mut batch = Batched::new(store.clone());
    for (number, value) in changes {
        batch.set(key(*number), encoded(*value).as_deref());
    }
    store.write_tables(batch.batch.take_tables()).unwrap();
    apply(changes, model);
}

fn apply(changes: &[(u8, Option<i32>)], model: &mut Model) {
    for (number, value) in changes {
        match value {
            Some(value) => model.insert(id(*number), *value),
            None => model.remove(&id(*number)),
        };
    }
}

/// Writes a row for every number.
fn fill(store: &Store) -> Model {
    let mut model = Model::new();
    let rows: Vec<_> = (0..=255).map(|it| (it, Some(i32::from(it)))).collect();
    write(store, &rows, &mut model);
    model
}

fn snapshot(store: &Store) -> Snapshot {
    Snapshot::new(store.snapshot(), Positions::default(), Timestamp(0), MemoryFeed::new(1, 1024))
}

/// Returns the rows of a snapshot's packed view, if it has one within `effort`.
fn packed(snapshot: &Snapshot, rows: usize, effort: usize) -> Option<Model> {
    let rows = u64::try_from(rows).unwrap();
    let view = view::<Numbers>(snapshot, rows, effort, &Cancel::default()).unwrap()?;
    let sweep = Sweep::new(&view, &[], true);
    let row = |row: u32| {
        let (_, segment, row) = view.locate(row);
        match (segment.column(0).datum(row), segment.column(1).datum(row)) {
            (Datum::Uuid(id), Datum::Int4(value)) => (id.as_u128(), value),
            other => panic!("{other:?}"),
        }
    };
    let all = sweep.pieces().into_iter().flat_map(|piece| sweep.read(piece).0);
    let all: Vec<(u128, i32)> = all.map(row).collect();
    assert!(all.is_sorted_by(|left, right| left.0 < right.0), "{all:?}");
    Some(all.into_iter().collect())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(12, 48)))]

    #[test]
    fn packed_views_match_old_and_new_snapshots(
        steps in prop::collection::vec(step(), 1..60),
        log in prop_oneof![Just(LOG_KEYS_MAX), 1usize..60],
    ) {
        let fixture = Fixture::new(1, 1);
        let store = fixture.store("rows").with_packed_limits(PACKED_BYTES_DEFAULT, log);
        let mut model = Model::new();
        let mut snapshots = vec![(snapshot(&store), model.clone())];
        for step in steps {
            let (snapshot, expected) = match step {
                TableOperation::Write(changes) => {
                    write(&store, &changes, &mut model);
                    snapshots.push((snapshot(&store), model.clone()));
                    continue;
                }
                TableOperation::Snapshot => (snapshot(&store), model.clone()),
                TableOperation::Read(snapshot) => snapshot.get(&snapshots).clone(),
                TableOperation::ReadWith { snapshot, own } => {
                    let (mut snapshot, mut model) = snapshot.get(&snapshots).clone();
                    for (number, value) in &own {
                        snapshot.pending_mut().set(key(*number), encoded(*value).as_deref());
                    }
                    apply(&own, &mut model);
                    (snapshot, model)
                }
            };
            match packed(&snapshot, expected.len(), usize::MAX) {
                Some(rows) => prop_assert_eq!(rows, expected),
                None => prop_assert!(log < 60, "only a snapshot older than the log has no view"),
            }
        }
        prop_assert_eq!(packed(&snapshot(&store), model.len(), usize::MAX), Some(model));
    }
}

#[test]
fn a_packed_view_takes_at_most_the_allowed_effort() {
    let fixture = Fixture::new(1, 1);
    let store = fixture.store("rows");
    let mut model = fill(&store);
    assert_eq!(packed(&snapshot(&store), 256, 255), None);
    assert_eq!(packed(&snapshot(&store), 256, 256).as_ref(), Some(&model));
    write(&store, &[(7, Some(-7)), (9, None)], &mut model);
    assert_eq!(packed(&snapshot(&store), 255, 1), None);
    assert_eq!(packed(&snapshot(&store), 255, 2).as_ref(), Some(&model));
    assert_eq!(packed(&snapshot(&store), 255, 0).as_ref(), Some(&model));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(12, 48)))]

    #[test]
    fn an_edit_or_rollback_repacks_only_its_own_rows(
        edits in prop::collection::vec((changes(), any::<bool>()), 1..40),
    ) {
        let fixture = Fixture::new(1, 1);
        let store = fixture.store("rows");
        let mut model = fill(&store);
        let large: Vec<_> = (0..100).map(|it| (it, Some(-1))).collect();
        let (mut snapshot, mut effort) = (snapshot(&store), usize::MAX);
        for (edit, is_rolled_back) in [(large, false)].into_iter().chain(edits) {
            let (mut later, before) = (Pending::default(), model.clone());
            for (number, value) in &edit {
                later.set(key(*number), encoded(*value).as_deref());
            }
            let replaced = snapshot.pending_mut().merge(&later);
            apply(&edit, &mut model);
            prop_assert_eq!(packed(&snapshot, 256, effort.max(edit.len())), Some(model.clone()));
            effort = 0;
            if is_rolled_back {
                snapshot.pending_mut().restore(replaced);
                model = before;
                prop_assert_eq!(packed(&snapshot, 256, edit.len()), Some(model.clone()));
            }
        }
        let view = view::<Numbers>(&snapshot, 256, 0, &Cancel::default()).unwrap().unwrap();
        prop_assert!(view.segments() <= 4, "{} segments", view.segments());
    }
}

#[test]
fn an_oversized_table_is_packed_only_once() {
    let fixture = Fixture::new(1, 1);
    let store = fixture.store("rows").with_packed_limits(256 * 32, LOG_KEYS_MAX);
    let model = fill(&store);
    assert_eq!(packed(&snapshot(&store), 256, usize::MAX).as_ref(), Some(&model));
    assert_eq!(store.columns_bytes(), 0);
    assert_eq!(packed(&snapshot(&store), 256, usize::MAX), None);
}
