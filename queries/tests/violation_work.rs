//! Tests of the seeks and rows that it takes to list violations.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{
    AggregateId, BlockTime, Event, MaintenancePeriod, PeriodId, UtcTime,
};
use rotabase_model::{MINUTE, MemoryFeed, leg_id, minimum, plain_leg, registration, rotation};
use rotabase_projection::rows::{self, Direction, Range, ReadRows, Visitor};
use rotabase_projection::violations::{ViolationLookup, ViolationRenderer};
use rotabase_queries::catalog::Catalog;
use rotabase_queries::error::Result;
use rotabase_queries::exec::explain::{ExplainOptions, explain};
use rotabase_queries::exec::{Cursor, ExecContext};
use rotabase_queries::optimize::optimize;
use rotabase_queries::plan::Plan;
use rotabase_queries::projection::{ProjectionOptions, Projections, Snapshot, ViolationScan};
use rotabase_queries::relation::{AccessPath, Bound, Relation, RelationSchema, RowScan};
use rotabase_queries::tables;
use rotabase_queries::types::Datum;

use crate::common;

/// Returns an airplane with one rotation a day, whose legs share a designator, break continuity and overlap a check.
fn schedule(days: u8, legs: u8) -> Snapshot {
    let airplane = AggregateId::Airplane(registration(0));
    let registered =
        Event::AirplaneRegistered { aircraft_type: None, minimum_ground_time: minimum(0) };
    let mut events = vec![(airplane, registered)];

    for day in 0..days {
        let id = AggregateId::Rotation(rotation(day));
        let time = |minute: u8| (i64::from(day) * 24 * 60 + i64::from(minute)) * MINUTE;
        events.push((id, Event::RotationCreated { name: None }));
        events.push((airplane, Event::RotationAssigned { rotation: rotation(day), beside: true }));

        for at in 0..legs {
            let number = leg_id(day * legs + at).0.as_u128();
            let (flight, times) = (i64::from(at / 3 + 1), [time(at), time(at + 1)]);
            let leg = plain_leg(number, flight, day.into(), ["FRA", "MUC"], times);
            events.push((id, Event::LegAdded(Box::new(leg))));
        }

        let period = MaintenancePeriod {
            id: PeriodId(rotation(day).0),
            airport: None,
            time: BlockTime::new(UtcTime(time(0)), UtcTime(time(2))).unwrap(),
            description: None,
            revision: 1,
        };
        events.push((airplane, Event::MaintenancePeriodAdded(Box::new(period))));
    }

    let versioned = (1..).zip(events).map(|(version, (id, event))| (id, Version(version), event));
    Snapshot::empty().with(Timestamp(1), &versioned.collect::<Vec<_>>()).unwrap()
}

/// Counts the ranges that are opened, and their rows.
struct CountedRows {
    snapshot: Snapshot,
    seeks: Cell<usize>,
    rows: Cell<usize>,
}

impl CountedRows {
    fn new(snapshot: Snapshot) -> Self {
        Self { snapshot, seeks: Cell::new(0), rows: Cell::new(0) }
    }
}

impl ReadRows for CountedRows {
    fn get<T>(
        &self,
        key: &[u8],
        read: impl FnOnce(&[u8]) -> rows::Result<T>,
    ) -> rows::Result<Option<T>> {
        self.snapshot.get(key, read)
    }

    fn visit(
        &self,
        range: &Range,
        direction: Direction,
        visitor: &mut Visitor<'_>,
    ) -> rows::Result<()> {
        self.seeks.set(self.seeks.get() + 1);
        self.snapshot.visit(range, direction, &mut |key, value| {
            self.rows.set(self.rows.get() + 1);
            visitor(key, value)
        })
    }
}

/// Counts the scans that start without the state of an earlier one.
#[derive(Debug)]
struct CountedScans(Arc<dyn Relation>, AtomicUsize);

impl Relation for CountedScans {
    fn schema(&self) -> &Arc<RelationSchema> {
        self.0.schema()
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        self.1.fetch_add(1, Ordering::Relaxed);
        self.0.scan(context, access, columns)
    }

    fn estimate(&self) -> u64 {
        1_000_000
    }
}

fn relations() -> Vec<Arc<dyn Relation>> {
    let (directory, feed) = (tempfile::tempdir().unwrap(), MemoryFeed::new(1, 1));
    let stepped =
        Projections::stepped(directory.path(), feed.as_feed(), ProjectionOptions::default())
            .unwrap();
    tables::relations(&stepped.projections)
}

fn optimised(catalog: &Catalog, query: &str) -> Arc<Plan> {
    Arc::new(optimize(common::plan(catalog, query).unwrap()))
}

#[test]
fn a_listing_seeks_for_each_rotation_but_not_for_each_row() {
    for legs in [6, 60] {
        let rows = CountedRows::new(schedule(2, legs));
        let all = ViolationScan::all().read(&rows.snapshot, usize::MAX).unwrap();
        let renderer = ViolationRenderer::new(&[0, 1, 2, 3, 4, 5]);
        renderer.write_scanned(&rows, &all, &mut Vec::new()).unwrap();
        assert_eq!(rows.seeks.get(), 2);
    }
}

#[test]
fn batches_that_split_a_designator_have_the_same_rows() {
    let snapshot = schedule(2, 11);
    let all = ViolationScan::all().read(&snapshot, usize::MAX).unwrap();
    let columns = [0, 1, 2, 3, 4, 5];
    let rows = all.iter().map(|it| columns.map(|column| it.value(column, &snapshot).unwrap()));
    let expected: Vec<_> = rows.flatten().collect();

    for size in 1..12 {
        let (renderer, mut found) = (ViolationRenderer::new(&columns), Vec::new());
        for batch in all.chunks(size) {
            renderer.write_scanned(&snapshot, batch, &mut found).unwrap();
        }
        assert_eq!(format!("{found:?}"), format!("{expected:?}"));
    }
}

#[test]
fn a_lookup_of_a_leg_reads_no_violations_of_other_legs() {
    for legs in [6, 60] {
        let rows = CountedRows::new(schedule(1, legs));
        let found = ViolationLookup::default().of_leg(&rows, leg_id(1)).unwrap();
        let kinds: Vec<_> = found.map(|it| it.kind()).collect();
        assert_eq!(kinds, ["continuity", "designator", "maintenance"]);
        assert_eq!(rows.rows.get(), 3, "the turn, the airplane and its period");
    }

    let catalog = Catalog::new(relations());
    for kind in ["", "kind = 'designator' AND"] {
        let query =
            format!("SELECT * FROM schedule_violations WHERE {kind} leg_id = '{}'", leg_id(1).0);
        let plan = optimised(&catalog, &query);
        let lines = explain(
            &plan,
            &common::context(),
            &ExplainOptions { costs: true, ..ExplainOptions::default() },
        )
        .unwrap();
        assert!(lines.concat().contains("schedule_violations_leg_id_idx"), "{lines:?}");
    }
}

#[test]
fn lookups_of_all_rotations_read_the_missed_checks_once() {
    for days in [20, 80] {
        let (rows, mut lookup) = (CountedRows::new(schedule(days, 3)), ViolationLookup::default());
        for day in 0..days {
            let found = lookup.of_rotation(&rows, rotation(day)).unwrap();
            assert_eq!(found.filter(|it| it.kind() == "maintenance").count(), 2);
        }
        assert!(rows.rows.get() <= 12 * usize::from(days), "{:?}", rows.rows);
    }
}

#[test]
fn the_keys_of_a_list_or_a_join_share_one_lookup() {
    let violations = relations().into_iter().find(|it| it.schema().name == "schedule_violations");
    let counted = Arc::new(CountedScans(violations.unwrap(), AtomicUsize::new(0)));
    let catalog = Catalog::new(vec![counted.clone()]);
    let context = ExecContext { snapshot: schedule(5, 1), ..common::context() };
    let ids = [0, 1, 2, 3].map(|day| rotation(day).0.to_string()).join(",");
    let ids = format!("'{{{ids}}}'::uuid[]");

    // The list also runs on the direct path.
    let select = "SELECT kind FROM schedule_violations WHERE rotation_id";
    for (query, expected) in [
        (format!("{select} = ANY ({ids})"), (8, 2)),
        (format!("SELECT ({select} = id LIMIT 1) FROM unnest({ids}) id"), (4, 1)),
    ] {
        let rows = common::run(&optimised(&catalog, &query), &context).unwrap();
        assert_eq!((rows.len(), counted.1.swap(0, Ordering::Relaxed)), expected, "{query}");
    }
}

#[test]
fn only_a_long_list_of_legs_becomes_one_scan() {
    let violations = relations().into_iter().find(|it| it.schema().name == "schedule_violations");
    let context = ExecContext { snapshot: schedule(4, 60), ..common::context() };
    let key = |leg| AccessPath::Index {
        index: 1,
        prefix: vec![Datum::Uuid(leg_id(leg).0)],
        lower: Bound::Unbounded,
        upper: Bound::Unbounded,
        backward: false,
    };

    for (legs, is_scanned) in [(10, false), (100, true)] {
        let mut scan = violations.as_ref().unwrap().scan(&context, &key(0), &[0]).unwrap();
        assert_eq!(scan.take_keys(&(1..legs).map(key).collect::<Vec<_>>()).unwrap(), is_scanned);
    }
}

#[test]
fn a_list_of_legs_has_the_rows_of_a_filtered_scan() {
    let catalog = Catalog::new(relations());
    for (days, legs) in [(2, 4), (4, 60), (250, 1)] {
        let context = ExecContext { snapshot: schedule(days, legs), ..common::context() };
        for step in [1, 2, 7, 100] {
            let ids = (0..=255).step_by(step).chain([0]).map(|leg| format!("'{}'", leg_id(leg).0));
            let list = ids.collect::<Vec<_>>().join(", ");

            let [listed, filtered] = ["leg_id", "leg_id || ''"].map(|key| {
                let query =
                    format!("SELECT * FROM schedule_violations WHERE {key} IN ({list}, NULL)");
                let mut rows = common::run(&optimised(&catalog, &query), &context).unwrap();
                rows.sort();
                rows
            });
            assert!(!listed.is_empty());
            assert_eq!(listed, filtered);
        }
    }
}

#[test]
fn stored_violations_need_no_blocking_thread() {
    let catalog = Catalog::new(relations());
    for (relation, expected) in [
        ("continuity_violations", true),
        ("ground_time_violations", true),
        ("designator_violations", true),
        ("schedule_violations", false),
        ("leg_history", false),
    ] {
        let plan = optimised(&catalog, &format!("SELECT count(leg_id) FROM {relation}"));
        assert_eq!(Cursor::can_run_briefly(&plan), expected, "{relation}");
    }
}
