//! Tests of the optimiser's rewrites. Each optimised plan must have the expected shape, and return the same rows as the
//! plan from the binder.

use std::sync::Arc;

use rotabase_queries::catalog::Catalog;
use rotabase_queries::exec::ExecContext;
use rotabase_queries::exec::explain::text;
use rotabase_queries::optimize::optimize;
use rotabase_queries::sql::suits_all_values;
use rotabase_queries::types::datetime::{DAY, MINUTE, calendar, zone};
use rotabase_queries::types::{Datum, PgType};

use crate::common;

/// Builds the tables `times (t, d, n)`, `items (id, kind, parent, value)` and `kinds (kind, name)`.
///
/// `times` has an index on each column, and a row every 50 minutes around the clock changes of the tested zones.
fn catalog() -> Catalog {
    use PgType::{Date, Int4, Text, TimestampTz};
    let days = [(2006, 10, 26), (2011, 12, 27), (2026, 2, 26), (2026, 3, 26), (2026, 10, 29)];
    let times = days.into_iter().flat_map(|(year, month, day)| {
        (0..200).map(move |step| calendar::days(year, month, day) * DAY + step * 50 * MINUTE)
    });
    let times = times.zip(0..).map(|(time, n)| {
        let day = i32::try_from(time / DAY).unwrap();
        vec![Datum::TimestampTz(time), Datum::Date(day), Datum::Int4(n)]
    });
    let infinite = [(i64::MIN, i32::MIN), (i64::MAX, i32::MAX)];
    let infinite =
        infinite.map(|(t, n)| vec![Datum::TimestampTz(t), Datum::Date(n), Datum::Int4(n)]);
    let item = |id: i32| {
        let kind = if id % 50 == 0 { Datum::Null } else { Datum::Int4(id % 7) };
        vec![Datum::Int4(id), kind, Datum::Int4(id / 3), Datum::Int4(id * 37 % 101)]
    };
    let kind = |kind: i32| vec![Datum::Int4(kind), Datum::text(format!("kind {}", kind % 6))];
    Catalog::new(vec![
        common::MemoryRelation::new(
            "times",
            &[("t", TimestampTz, true), ("d", Date, true), ("n", Int4, true)],
            &[&[0], &[1], &[2]],
            times.chain(infinite).collect(),
        ),
        common::MemoryRelation::new(
            "items",
            &[
                ("id", Int4, true),
                ("kind", Int4, false),
                ("parent", Int4, true),
                ("value", Int4, true),
            ],
            &[&[0], &[2, 3]],
            (0..1200).map(item).collect(),
        ),
        common::MemoryRelation::new(
            "kinds",
            &[("kind", Int4, true), ("name", Text, true)],
            &[&[0], &[1]],
            (2..10).map(kind).collect(),
        ),
    ])
}

/// Checks that optimising a query keeps its rows. Returns their number and the optimised plan as text.
fn compare(catalog: &Catalog, query: &str, context: &ExecContext) -> (usize, String) {
    let bound = common::plan(catalog, query).unwrap_or_else(|error| panic!("{query}: {error:?}"));
    let optimised = Arc::new(optimize(bound.clone()));
    let shown = text(&optimised, false).join("\n");
    let [expected, found] = [Arc::new(bound), optimised].map(|plan| {
        let rows = common::run(&plan, context).unwrap_or_else(|error| panic!("{query}: {error:?}"));
        common::comparable(query, rows)
    });
    assert_eq!(found, expected, "{query} in {}\n{shown}", context.eval.settings.time_zone_name);
    (found.len(), shown)
}

#[test]
fn plans_have_the_listed_shapes() {
    let catalog = catalog();
    for case in include_str!("rewrites.txt").replace("\n    ", " ").split("\n> ").skip(1) {
        let mut lines = case.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let query = lines.next().unwrap();
        let (rows, shown) = compare(&catalog, query, &common::context());
        assert!(rows > 0, "{query}");
        for (sign, part) in lines.map(|line| line.split_at(2)) {
            let found = if shown.contains(part) { "+ " } else { "- " };
            assert_eq!(found, sign, "{part} in {query}\n{shown}");
        }
    }
}

fn context_in(name: &str) -> ExecContext {
    let mut context = common::context();
    let settings = Arc::make_mut(&mut context.eval.settings);
    (settings.time_zone, settings.time_zone_name) = (zone::find(name).unwrap(), name.to_owned());
    context
}

/// St. John's set its clocks back across midnight, Samoa skipped a day, and Havana repeats midnight.
#[test]
#[ignore = "slow"]
fn conditions_on_functions_of_times_use_an_index_in_every_time_zone() {
    let catalog = catalog();
    let operands = [
        "t",
        "d",
        "t::date",
        "t::timestamp",
        "(t AT TIME ZONE 'America/St_Johns')::date",
        "date_trunc('hour', t)",
        "date_trunc('day', t)",
        "date_trunc('day', t, 'America/Havana')",
        "date_trunc('month', d)",
        "date_trunc('week', t AT TIME ZONE 'Pacific/Apia')",
        "t + interval '1 day 2 hours'",
        "t - interval '1 month -28 days'",
        "d + 1",
        "d - interval '12 hours'",
    ];
    for (zone, day) in [
        ("America/St_Johns", "2006-10-29"),
        ("Pacific/Apia", "2011-12-30"),
        ("Asia/Kolkata", "2026-03-01"),
        ("Europe/Berlin", "2026-03-29"),
        ("America/Havana", "2026-11-01"),
    ] {
        let context = context_in(zone);
        let values = [
            format!("date '{day}'"),
            format!("timestamp '{day} 02:30'"),
            format!("timestamptz '{day} 04:00Z'"),
        ];
        for operand in operands {
            for (value, operator) in
                values.iter().flat_map(|it| ["=", "<", ">="].map(|operator| (it, operator)))
            {
                let query = format!("SELECT n FROM times WHERE {operand} {operator} {value}");
                let (_, shown) = compare(&catalog, &query, &context);
                assert!(shown.contains("Index Cond"), "{query}\n{shown}");
            }
        }
    }
}

#[test]
fn extreme_bounds_neither_fail_nor_lose_rows() {
    let catalog = catalog();
    for condition in [
        "t < date '5874897-12-31'",
        "t::date <= date '5874897-12-31'",
        "t::date > '4713-01-01 BC'",
        "t::date = 'infinity'",
        "t::date > '-infinity'",
        "d <= timestamp 'infinity'",
        "d > timestamp '-infinity'",
        "t - interval '1000 years' < '294276-12-31Z'",
        "d + 5 > '4713-01-01 BC'",
        "n < 9000000000",
        "n >= (-9000000000)::int8",
        "n < 'NaN'::numeric",
        "n > 1e-400",
        "n <= 'Infinity'::float8",
    ] {
        let query = format!("SELECT n FROM times WHERE {condition}");
        let (rows, shown) = compare(&catalog, &query, &context_in("Europe/Berlin"));
        assert!(rows > 0 && shown.contains("Index Cond"), "{query}\n{shown}");
    }
}

#[test]
fn other_conditions_become_sargable() {
    let catalog = catalog();
    for condition in [
        "n = 7.0",
        "n > 997.5",
        "n = abs(7::int8)",
        "n = abs(7::int2)",
        "n = ANY (ARRAY[7, NULL, 9000000000])",
        "n IN (7, 8.5, 9.0)",
        "(t, n) > ('2026-11-04 10:00Z', 3)",
        "(d, n + 1) <= (date '2006-10-26' + 1, 40)",
        "t > '2026-11-04Z' OR (t = '2026-11-04Z' AND n > 3)",
        "(n = 7 AND d > '2000-01-01') OR (n = 7 AND t IS NULL)",
        "n BETWEEN 3 AND 5 OR n BETWEEN 9 AND 12",
        "(n, d) IN ((1, '2006-10-26'), (2, '2006-10-27'))",
        "t::date IN ('2026-03-01', '2026-03-02')",
        "NOT (n <= 5 OR n >= 9)",
        "'a' = '' OR n = coalesce(7, n)",
        "NULL::int4 IS NOT NULL OR n IS NOT DISTINCT FROM 7",
    ] {
        let query = format!("SELECT n FROM times WHERE {condition}");
        let (rows, shown) = compare(&catalog, &query, &common::context());
        assert!(rows > 0 && shown.contains("Index Cond"), "{query}\n{shown}");
    }
}

#[test]
fn the_order_of_conditions_does_not_change_a_plan() {
    let mut conditions =
        ["a.n < b.n", "a.t < b.u", "b.t < a.u", "a.n IN (1, 2, 3)", "a.n IN (2, 3)"];
    let from = "WITH w AS MATERIALIZED (SELECT *, t + '2 hours' u FROM times) SELECT a.n, b.n FROM w a, w b";
    let plan = |all: &[&str]| {
        compare(&catalog(), &format!("{from} WHERE {}", all.join(" AND ")), &common::context()).1
    };
    let first = plan(&conditions);
    assert!(first.contains("Join Filter: (w_1.n < w.n)"), "{first}");
    conditions.reverse();
    assert_eq!(plan(&conditions), first);
}

#[test]
fn limits_and_aggregates_move_below_joins() {
    let catalog = catalog();
    for query in [
        "SELECT id, name FROM items LEFT JOIN kinds USING (kind) ORDER BY value DESC, id LIMIT 5 OFFSET 20",
        "SELECT k.kind FROM kinds k LEFT JOIN items i USING (kind) ORDER BY k.kind DESC LIMIT 5",
        "SELECT id FROM items UNION ALL SELECT kind FROM kinds ORDER BY 1 LIMIT 9 OFFSET 1",
    ] {
        let (rows, shown) = compare(&catalog, query, &common::context());
        assert!(rows > 0 && shown.matches("Limit").count() > 1, "{query}\n{shown}");
    }
    let query = "SELECT name, count(*), count(id), sum(value), min(value) \
                 FROM kinds LEFT JOIN items USING (kind) GROUP BY name";
    let (_, shown) = compare(&catalog, query, &common::context());
    assert_eq!(shown.matches("HashAggregate").count(), 2, "{shown}");
}

#[test]
fn conditions_derived_from_an_or_omit_guarded_values() {
    let query = "SELECT (SELECT count(*) FROM items WHERE (k.kind = 2 AND value = 1) \
                 OR (k.kind <> 2 AND value = 100 / (k.kind - 2))) FROM kinds k";
    let (rows, _) = compare(&catalog(), query, &common::context());
    assert_eq!(rows, 8);
}

#[test]
fn a_scan_suits_all_values_only_if_they_cannot_change_its_plan() {
    let catalog = catalog();
    for (query, expected) in [
        ("SELECT 1 FROM items WHERE value = $1 LIMIT $2", true),
        (
            "SELECT kind, count(*) FROM items WHERE value > $1 AND kind <> 3 GROUP BY 1 ORDER BY 2",
            true,
        ),
        ("SELECT id FROM items WHERE parent = $1 AND kind = $2", false),
        ("SELECT id FROM items WHERE $1 = 0 OR parent = $1", false),
        ("SELECT kind FROM kinds WHERE name LIKE $1", false),
        ("SELECT name FROM items JOIN kinds USING (kind) WHERE value = $1", false),
    ] {
        let plan = optimize(common::plan(&catalog, query).unwrap());
        assert_eq!(suits_all_values(&plan), expected, "{query}");
    }
}

#[test]
fn comparisons_with_null_become_false_filters() {
    let catalog = catalog();
    for (query, count) in [
        ("SELECT * FROM items WHERE value = NULL ORDER BY id LIMIT 3", 0),
        ("SELECT * FROM (SELECT * FROM items WHERE value > 3) i WHERE NOT NULL::int < parent", 0),
        ("SELECT count(*) FROM items i JOIN kinds k ON k.kind = i.kind AND k.name <> NULL", 1),
        ("SELECT * FROM items LEFT JOIN kinds k USING (kind) WHERE k.name = NULL", 0),
        ("SELECT * FROM kinds k LEFT JOIN items i ON k.kind = i.kind AND i.id = NULL", 8),
    ] {
        let (rows, shown) = compare(&catalog, query, &common::context());
        assert!(shown.contains("Filter: false") && !shown.contains("NULL"), "{query}\n{shown}");
        assert_eq!(rows, count, "{query}");
    }
}

#[test]
fn an_empty_scan_takes_the_direct_path() {
    let plan = common::plan(&catalog(), "SELECT * FROM items WHERE id = NULL").unwrap();
    let direct = rotabase_queries::exec::direct(&optimize(plan)).unwrap();
    let mut batch = rotabase_queries::exec::Batch::default();
    assert!(direct.run(common::context(), &mut batch).unwrap().0);
    assert_eq!(batch.rows, 0);
}
