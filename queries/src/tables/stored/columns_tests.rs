//! Tests that columnar reads return the stored rows under any interleaving of writes, caching and eviction.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;
use rotabase_engine::db::DbOptions;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Positions;

use crate::column::{ColumnKind, ColumnSource, Piece};
use crate::relation::RelationSchema;
use crate::types::Datum;
use crate::types::context::Cancel;

use super::columns::TableColumns;
use super::range::KeyPart;
use super::{Layout, Table, Versions};
use crate::projection::columns::Limits;
use crate::projection::count::Count;
use crate::projection::key::{Key, table};
use crate::projection::packed::Sweep;
use crate::projection::row::Fields;
use crate::projection::rows;
use crate::projection::snapshot::Snapshot;
use crate::projection::store::Store;
use crate::projection::testing::MemoryFeed;

/// A test table of ids and numbers, stored under the key prefix of `legs`.
#[derive(Debug)]
struct Numbers;

impl Table for Numbers {
    const COUNT: Count = Count::Legs;
    const COLUMNS: &'static [ColumnKind] = &[ColumnKind::Uuid, ColumnKind::Int4, ColumnKind::Date];

    fn schema() -> Arc<RelationSchema> {
        crate::tables::legs::Legs::schema()
    }

    fn indexes() -> &'static [Layout] {
        &[Layout { table: table::LEGS, parts: &[KeyPart::Uuid], rows: None }]
    }

    fn value(column: usize, key: &[u8], value: &[u8], _: &mut Versions) -> rows::Result<Datum> {
        Ok(match column {
            0 => Datum::Uuid(Fields(&key[1..]).uuid()?),
            1 => Datum::Int4(Fields(value).int4()?),
            _ => Datum::Date(Fields(value).int4()?.wrapping_neg()),
        })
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
    /// Reads columns from an earlier snapshot, including the date column if `wide` is set.
    Read { snapshot: prop::sample::Index, wide: bool },
    /// Reads from an earlier snapshot with uncommitted changes on top.
    ReadWith { snapshot: prop::sample::Index, own: Vec<(u8, Option<i32>)> },
    /// Writes in the middle of a scan.
    ReadWhile { write: Vec<(u8, Option<i32>)>, at: prop::sample::Index },
}

fn changes() -> impl Strategy<Value = Vec<(u8, Option<i32>)>> {
    prop::collection::vec((any::<u8>(), prop::option::weighted(0.7, any::<i32>())), 0..12)
}

fn step() -> impl Strategy<Value = TableOperation> {
    prop_oneof![
        3 => changes().prop_map(TableOperation::Write),
        1 => Just(TableOperation::Snapshot),
        3 => (any::<prop::sample::Index>(), any::<bool>())
            .prop_map(|(snapshot, wide)| TableOperation::Read { snapshot, wide }),
        1 => (any::<prop::sample::Index>(), changes())
            .prop_map(|(snapshot, own)| TableOperation::ReadWith { snapshot, own }),
        1 => (changes(), any::<prop::sample::Index>())
            .prop_map(|(write, at)| TableOperation::ReadWhile { write, at }),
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

fn write(store: &Store, changes: &[(u8, Option<i32>)], model: &mut Model) {
    let rows: Vec<(Key, Option<Key>)> = changes
        .iter()
        .map(|(number, value)| (key(*number), value.map(|value| Key::default().int4(value))))
        .collect();
    let rows = rows.iter().map(|(key, value)| (&**key, value.as_deref()));
    store.write(rows).unwrap();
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

fn snapshot(store: &Store) -> Snapshot {
    Snapshot::new(store.snapshot(), Positions::default(), Timestamp(0), MemoryFeed::new(1, 1024))
}

fn check(snapshot: &Snapshot, model: &Model, wide: bool, mut between: impl FnMut(usize)) {
    let columns: &[usize] = if wide { &[2, 0, 1] } else { &[1, 0] };
    let rows = u64::try_from(model.len()).unwrap();
    let source = TableColumns::<Numbers>::of(snapshot, columns, rows).unwrap();
    let mut pieces = source.pieces();
    let mut read: Vec<(u128, i32)> = Vec::new();
    let mut turn = 0;
    while let Some(piece) = pieces.pop_front() {
        between(turn);
        turn += 1;
        let (batch, left) = source.read(piece).unwrap();
        if let Some(left) = left {
            assert!(left.from > piece.from && left.to == piece.to, "{piece:?} {left:?}");
            pieces.push_front(left);
        }
        for row in 0..batch.rows {
            let (Datum::Uuid(id), Datum::Int4(value)) = (
                batch.columns[columns.len() - 1 - usize::from(wide)].datum(row),
                batch.columns[if wide { 2 } else { 0 }].datum(row),
            ) else {
                panic!("{batch:?}")
            };
            if wide {
                assert!(
                    matches!(batch.columns[0].datum(row), Datum::Date(it) if it == value.wrapping_neg())
                );
            }
            assert!(holds(piece, id.as_u128()));
            read.push((id.as_u128(), value));
        }
    }
    let expected: Vec<(u128, i32)> = model.iter().map(|(id, value)| (*id, *value)).collect();
    assert_eq!(read, expected);
}

fn holds(piece: Piece, id: u128) -> bool {
    piece.from <= id && piece.to.is_none_or(|to| id < to)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn columnar_reads_match_stored_rows(
        steps in prop::collection::vec(step(), 1..60),
        chunk_rows in 1usize..40,
        changed in 1usize..12,
        recent in 1usize..40,
        bytes in prop_oneof![Just(1 << 20), 600usize..3000],
    ) {
        let directory = tempfile::tempdir().unwrap();
        let limits = Limits { bytes, chunk_rows, changed, recent, ..Limits::default() };
        let store = Store::open(directory.path(), 1, &DbOptions::default())
            .unwrap()
            .keeping_columns(limits);
        let mut model = Model::new();
        let mut snapshots = vec![(snapshot(&store), model.clone())];
        for step in steps {
            match step {
                TableOperation::Write(changes) => write(&store, &changes, &mut model),
                TableOperation::Snapshot => snapshots.push((snapshot(&store), model.clone())),
                TableOperation::Read { snapshot, wide } => {
                    let (snapshot, model) = snapshot.get(&snapshots);
                    check(snapshot, model, wide, |_| ());
                }
                TableOperation::ReadWith { snapshot, own } => {
                    let (snapshot, model) = snapshot.get(&snapshots);
                    let own: BTreeMap<u8, Option<i32>> = own.into_iter().collect();
                    let own: Vec<(u8, Option<i32>)> = own.into_iter().collect();
                    let rows = own.iter().map(|(number, value)| {
                        (key(*number), value.map(|value| Key::default().int4(value)))
                    });
                    let mut model = model.clone();
                    apply(&own, &mut model);
                    check(&snapshot.with_rows(rows), &model, true, |_| ());
                }
                TableOperation::ReadWhile { write: changes, at } => {
                    let (now, shown) = (snapshot(&store), model.clone());
                    let at = at.index(4);
                    check(&now, &shown, false, |turn| {
                        if turn == at {
                            write(&store, &changes, &mut model);
                        }
                    });
                }
            }
            prop_assert!(snapshots[0].0.stored().unwrap().leg_columns().bytes() <= limits.bytes);
        }
        // Read the final state twice: first to fill the cache, and then from the cache.
        for _ in 0..2 {
            check(&snapshot(&store), &model, true, |_| ());
        }
    }
}

/// Returns the rows of a snapshot's packed view, if it has one within `effort`.
fn packed(snapshot: &Snapshot, rows: usize, effort: usize) -> Option<Model> {
    let rows = u64::try_from(rows).unwrap();
    let view =
        super::packed::view::<Numbers>(snapshot, rows, effort, &Cancel::default()).unwrap()?;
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
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn packed_views_match_old_and_new_snapshots(
        steps in prop::collection::vec(step(), 1..60),
        log in prop_oneof![Just(1 << 18), 1usize..60],
    ) {
        let directory = tempfile::tempdir().unwrap();
        let store = Store::open(directory.path(), 1, &DbOptions::default())
            .unwrap()
            .keeping_columns(Limits { log, ..Limits::default() });
        let mut model = Model::new();
        let mut snapshots = vec![(snapshot(&store), model.clone())];
        for step in steps {
            let (snapshot, expected) = match step {
                TableOperation::Write(changes) | TableOperation::ReadWhile { write: changes, .. } => {
                    write(&store, &changes, &mut model);
                    snapshots.push((snapshot(&store), model.clone()));
                    continue;
                }
                TableOperation::Snapshot => (snapshot(&store), model.clone()),
                TableOperation::Read { snapshot, .. } => snapshot.get(&snapshots).clone(),
                TableOperation::ReadWith { snapshot, own } => {
                    let (snapshot, mut model) = snapshot.get(&snapshots).clone();
                    let rows = own.iter().map(|(number, value)| {
                        (key(*number), value.map(|value| Key::default().int4(value)))
                    });
                    apply(&own, &mut model);
                    (snapshot.with_rows(rows), model)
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
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path(), 1, &DbOptions::default()).unwrap();
    let mut model = Model::new();
    let rows: Vec<(u8, Option<i32>)> = (0..=255).map(|it| (it, Some(i32::from(it)))).collect();
    write(&store, &rows, &mut model);
    assert_eq!(packed(&snapshot(&store), 256, 255), None);
    assert_eq!(packed(&snapshot(&store), 256, 256).as_ref(), Some(&model));
    write(&store, &[(7, Some(-7)), (9, None)], &mut model);
    assert_eq!(packed(&snapshot(&store), 255, 1), None);
    assert_eq!(packed(&snapshot(&store), 255, 2).as_ref(), Some(&model));
    assert_eq!(packed(&snapshot(&store), 255, 0).as_ref(), Some(&model));
}

#[test]
fn an_oversized_table_is_packed_only_once() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path(), 1, &DbOptions::default())
        .unwrap()
        .keeping_columns(Limits { bytes: 256 * 32, ..Limits::default() });
    let mut model = Model::new();
    let rows: Vec<(u8, Option<i32>)> = (0..=255).map(|it| (it, Some(i32::from(it)))).collect();
    write(&store, &rows, &mut model);
    assert_eq!(packed(&snapshot(&store), 256, usize::MAX).as_ref(), Some(&model));
    assert_eq!(snapshot(&store).stored().unwrap().leg_columns().bytes(), 0);
    assert_eq!(packed(&snapshot(&store), 256, usize::MAX), None);
}

#[test]
fn columns_stay_cached_after_a_read() {
    let directory = tempfile::tempdir().unwrap();
    let store = Store::open(directory.path(), 1, &DbOptions::default()).unwrap();
    let mut model = Model::new();
    let rows: Vec<(u8, Option<i32>)> = (0..=255).map(|it| (it, Some(i32::from(it)))).collect();
    write(&store, &rows, &mut model);
    let first = snapshot(&store);
    let kept = |snapshot: &Snapshot| snapshot.stored().unwrap().leg_columns().bytes();
    check(&first, &model, false, |_| ());
    // The rows were written before the cache was in use, so it has no record that they are unchanged since the
    // snapshot.
    let narrow = kept(&first);
    assert!(narrow > 256 * 20, "{narrow}");
    check(&first, &model, true, |_| ());
    assert_eq!(kept(&first), narrow + 256 * 4);
    write(&store, &[(7, Some(-7)), (9, None)], &mut model);
    check(&snapshot(&store), &model, true, |_| ());
    assert!(kept(&first) > narrow, "a few changes do not evict the chunk");
}
