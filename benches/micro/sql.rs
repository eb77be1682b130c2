//! Microbenchmarks of parsing, binding and optimising: the overhead of an unprepared statement.

use std::sync::LazyLock;

use divan::{Bencher, black_box};
use rotabase_database::Database;
use rotabase_queries::catalog::{Catalog, with_system_relations};
use rotabase_queries::exec::Settings;
use rotabase_queries::optimize::optimize;
use rotabase_queries::plan::Plan;
use rotabase_queries::sql::{self, Bound};

/// Named queries: a lookup, a count of maintained violations, a check in plain SQL, and a join.
const QUERIES: [(&str, &str); 4] = [
    ("look_up", "SELECT id, name, legs FROM rotations WHERE id = $1"),
    ("verdict", "SELECT count(*) FROM ground_time_violations WHERE rotation_id = $1"),
    (
        "window",
        "SELECT count(*) FROM (SELECT arrival_airport, lead(departure_airport) OVER (PARTITION BY rotation_id \
         ORDER BY departure_time) AS next FROM legs WHERE rotation_id IS NOT NULL) pairs \
         WHERE arrival_airport <> next",
    ),
    (
        "join",
        "SELECT name, registration, airport, ground_time, required FROM ground_time_violations \
         JOIN rotations ON rotations.id = rotation_id LEFT JOIN airports ON code = airport \
         WHERE required > '30 minutes' ORDER BY 1, 2 LIMIT 20",
    ),
];

/// An unprepared INSERT with literal values.
const INSERT: &str = "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, \
    arrival_airport, departure_time, arrival_time) VALUES ('00000000-0000-4000-8000-000000000001', 'LH', 400, \
    '2026-01-01', 'FRA', 'MUC', '2026-01-01 08:00Z', '2026-01-01 09:00Z')";

/// The catalog to bind against, with the database and the directory that must outlive it.
static CATALOG: LazyLock<(Catalog, Database, tempfile::TempDir)> = LazyLock::new(|| {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let database = runtime.block_on(Database::open(directory.path())).expect("the database opens");
    // The database's tasks must run until the program exits.
    std::mem::forget(runtime);
    let catalog =
        with_system_relations(rotabase_queries::tables::relations(database.projections()));
    (catalog, database, directory)
});

fn query(name: &str) -> &'static str {
    QUERIES.iter().find(|query| query.0 == name).expect("a query").1
}

fn names() -> impl Iterator<Item = &'static str> {
    QUERIES.iter().map(|query| query.0)
}

fn bind(text: &str) -> Bound {
    let statements = sql::parse(black_box(text)).expect("the statement parses");
    sql::bind(&CATALOG.0, &Settings::default(), &statements[0], &[]).expect("the statement binds")
}

fn plan(text: &str) -> Plan {
    match bind(text) {
        Bound::Query(query) => query.plan,
        other => panic!("no query: {other:?}"),
    }
}

/// Parses a query into a syntax tree.
#[divan::bench(args = names())]
fn parse(bencher: Bencher<'_, '_>, name: &str) {
    let text = query(name);
    bencher.bench_local(|| sql::parse(black_box(text)));
}

/// Turns a query's text into an executable plan.
#[divan::bench(args = names())]
fn parse_bind_optimise(bencher: Bencher<'_, '_>, name: &str) {
    let text = query(name);
    bencher.bench_local(|| optimize(plan(text)));
}

/// Parses and binds an INSERT.
#[divan::bench]
fn parse_bind_insert(bencher: Bencher<'_, '_>) {
    bencher.bench_local(|| bind(INSERT));
}
