//! Compares searches with filtering and sorting a plain list of rows, for any segments and indexes.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;
use rotabase_test_size::sized;
use rotabase_values::Datum;
use rotabase_values::compare::Comparison;
use rotabase_values::context::Cancel;

use super::{KEY, Matches, OrderKey, Predicate, Query, Scalar, Segment, Sweep, Test, View};
use crate::layout::column::{Column, ColumnKind};

/// The values of the three columns after the key.
type Row = [Option<i32>; 3];
type Model = BTreeMap<u128, Row>;

fn scalar(column: usize, value: i32) -> Scalar {
    let id = || Datum::Uuid(uuid::Uuid::from_u128(value.unsigned_abs().into()));
    Scalar::of(&if column == KEY { id() } else { Datum::Int4(value) }).unwrap()
}

fn value(model: &Model, id: u128, column: usize) -> Option<Scalar> {
    let value = if column == KEY { i32::try_from(id).ok() } else { model[&id][column - 1] };
    value.map(|value| scalar(column, value))
}

fn segment(rows: &Model) -> Segment {
    let column = |at: usize| {
        let mut column = Column::with_capacity(ColumnKind::Int4, 0);
        for row in rows.values() {
            assert!(column.push(&row[at].map_or(Datum::Null, Datum::Int4)));
        }
        Some(column)
    };
    Segment::new(rows.keys().copied().collect(), &[column(0), column(1), column(2)])
}

fn holds(predicate: &Predicate, model: &Model, id: u128) -> bool {
    match predicate {
        Predicate::Any(any) => any.iter().any(|all| all.iter().all(|it| holds(it, model, id))),
        Predicate::Column(column, test) => match (test, value(model, id, *column)) {
            (Test::IsNull, value) => value.is_none(),
            (_, None) => false,
            (Test::IsNotNull, Some(_)) => true,
            (Test::In(list), Some(value)) => list.contains(&value),
            (Test::Compare(comparison, bound), Some(value)) => comparison.holds(value.cmp(bound)),
        },
    }
}

fn expected(model: &Model, predicates: &[Predicate], order: &[OrderKey]) -> Vec<u128> {
    let matches = |id: &u128| predicates.iter().all(|it| holds(it, model, *id));
    let mut ids: Vec<u128> = model.keys().copied().filter(matches).collect();
    ids.sort_by(|left, right| {
        let by = |key: &OrderKey| match (
            value(model, *left, key.column),
            value(model, *right, key.column),
        ) {
            (Some(left), Some(right)) if key.descending => right.cmp(&left),
            (Some(left), Some(right)) => left.cmp(&right),
            (left, right) if key.nulls_first => left.is_some().cmp(&right.is_some()),
            (left, right) => left.is_none().cmp(&right.is_none()),
        };
        order.iter().map(by).fold(Ordering::Equal, Ordering::then)
    });
    ids
}

/// Decodes rows, checks them against the model, and returns their keys.
fn decode(view: &View, rows: &[u32], model: &Model) -> Vec<u128> {
    let selection = view.select(rows);
    let columns = [0, 1, 2, 3].map(|column| selection.column(column));
    let id = |row: usize| {
        let Datum::Uuid(id) = columns[KEY].datum(row) else { panic!("a key is null") };
        for (at, column) in columns.iter().enumerate() {
            assert_eq!(Scalar::of(&column.datum(row)), value(model, id.as_u128(), at));
        }
        id.as_u128()
    };
    (0..rows.len()).map(id).collect()
}

/// Returns the first `count` matches, read in steps of `step`, and the number of rows examined.
fn search(view: &View, query: &Query, count: usize, step: usize) -> (Vec<u32>, usize) {
    let mut matches = Matches::new(view, query).unwrap();
    let mut rows = Vec::new();
    while rows.len() < count {
        let before = rows.len();
        matches.next(view, step, &Cancel::default(), &mut rows).unwrap();
        if rows.len() == before {
            break;
        }
    }
    (rows, matches.take_examined())
}

fn row() -> impl Strategy<Value = Row> {
    (0..4, prop::option::weighted(0.9, -20..20), 0..700)
        .prop_map(|(few, nullable, many)| [Some(few), nullable, Some(many)])
}

fn predicate() -> impl Strategy<Value = Predicate> {
    use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};
    let comparisons = vec![Equal, Equal, NotEqual, Less, LessOrEqual, Greater, GreaterOrEqual];
    let values = prop::collection::vec(prop_oneof![0..5, -25..25, 0..900], 1..6);
    let leaf = (0..4_usize, 0..10, prop::sample::select(comparisons), values).prop_map(
        |(column, kind, comparison, values)| {
            let test = match kind {
                0 => Test::IsNull,
                1 => Test::IsNotNull,
                2 | 3 => Test::In(values.iter().map(|it| scalar(column, *it)).collect()),
                _ => Test::Compare(comparison, scalar(column, values[0])),
            };
            Predicate::Column(column, test)
        },
    );
    leaf.prop_recursive(2, 8, 3, |inner| {
        prop::collection::vec(prop::collection::vec(inner, 1..3), 1..4).prop_map(Predicate::Any)
    })
}

fn query() -> impl Strategy<Value = Query> {
    let key = (0..4_usize, any::<bool>(), any::<bool>())
        .prop_map(|(column, descending, nulls_first)| OrderKey { column, descending, nulls_first });
    let keys = prop::collection::vec(key, 0..3);
    (prop::collection::vec(predicate(), 0..3), keys, prop::option::of(1..20_usize)).prop_map(
        |(predicates, keys, wanted)| Query {
            predicates,
            order: OrderKey::total(keys.into_iter()),
            wanted,
            is_brief: false,
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(12, 48)))]

    #[test]
    fn searches_match_the_model(
        mut model in prop::collection::btree_map(0..2000_u128, row(), 0..1200),
        steps in prop::collection::vec(
            (prop::collection::btree_map(0..2000_u128, prop::option::of(row()), 0..40), 0..2000_u32, query(), 1..70_usize),
            1..12,
        ),
    ) {
        let mut view = Arc::new(View::new(segment(&model), 1 << 20));
        for (changes, merged_rows, query, step) in steps {
            let keys: Vec<u128> = changes.keys().copied().collect();
            let present: Model = changes.iter().filter_map(|(id, row)| Some((*id, (*row)?))).collect();
            let changed = view.with_changes(&keys, segment(&present));
            view = Arc::new(changed.merged(merged_rows).unwrap_or(changed));
            model.retain(|id, _| !changes.contains_key(id));
            model.extend(present);
            let ordered = expected(&model, &query.predicates, &query.order);
            // The first search may lack an index that the second has.
            for _ in 0..2 {
                let (rows, _) = search(&view, &query, usize::MAX, step);
                prop_assert_eq!(&decode(&view, &rows, &model), &ordered);
            }
            let by_key = expected(&model, &query.predicates, &[]);
            let sweep = Sweep::new(&view, &query.predicates, true);
            let rows: Vec<u32> = sweep.pieces().into_iter().flat_map(|it| sweep.read(it).0).collect();
            prop_assert_eq!(&decode(&view, &rows, &model), &by_key);
            let unordered = Query { order: super::Order::new(), ..query };
            let mut ids = decode(&view, &search(&view, &unordered, usize::MAX, step).0, &model);
            ids.sort_unstable();
            prop_assert_eq!(ids, by_key);
        }
    }
}

/// Returns 40,000 rows whose columns have 10, 100 and 1,000 values that are unrelated to the key order.
fn large_model() -> Model {
    let row = |id: i32| [Some(id % 10), Some(id / 10 % 100), Some(id * 7 % 1000)];
    (0..40_000_i32).map(|id| (u128::from(id.unsigned_abs()), row(id))).collect()
}

fn compare(column: usize, comparison: Comparison, value: i32) -> Predicate {
    Predicate::Column(column, Test::Compare(comparison, scalar(column, value)))
}

#[test]
fn repeated_searches_examine_only_their_matches() {
    let view = View::new(segment(&large_model()), 8 << 20);
    let equal = |column, value| compare(column, Comparison::Equal, value);
    let newest = OrderKey::total([OrderKey::new(3, true)].into_iter());
    let either = Predicate::Any(vec![vec![equal(2, 5)], vec![equal(3, 1)]]);
    for (query, count, examined) in [
        (Query { predicates: vec![equal(3, 17)], ..Query::default() }, usize::MAX, 40),
        (Query { predicates: vec![either], ..Query::default() }, usize::MAX, 440),
        (Query { order: newest, wanted: Some(5), ..Query::default() }, 5, 40),
    ] {
        let runs: Vec<usize> = (0..20).map(|_| search(&view, &query, count, 5).1).collect();
        assert_eq!(runs.last(), Some(&examined), "{query:?}");
    }
}

#[test]
fn indexes_stay_within_the_memory_limit() {
    let model = large_model();
    let rows = View::new(segment(&model), usize::MAX).bytes();
    let limit = rows + 40_000 * 4 + 100;
    let view = View::new(segment(&model), limit);
    for column in [1, 2, 3, 2, 1] {
        let order = OrderKey::total([OrderKey::new(column, false)].into_iter());
        let query = Query { order, wanted: Some(3), ..Query::default() };
        let first = &expected(&model, &[], &query.order)[..3];
        for _ in 0..5 {
            assert_eq!(decode(&view, &search(&view, &query, 3, 3).0, &model), first);
        }
        assert_eq!(view.bytes(), rows + 40_000 * 4);
    }
}

#[test]
fn a_brief_search_builds_no_large_index() {
    let view = View::new(segment(&large_model()), 8 << 20);
    let order = OrderKey::total([OrderKey::new(3, false)].into_iter());
    let query = Query { order, wanted: Some(1), is_brief: true, ..Query::default() };
    assert!(Matches::new(&view, &query).is_none());
    assert!(Matches::new(&view, &Query { is_brief: false, ..query.clone() }).is_some());
    assert!(Matches::new(&view, &query).is_some());
}
