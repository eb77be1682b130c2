//! Tests of operators that spill to disk when they exceed their memory limit.

use std::path::Path;
use std::sync::Arc;

use rotabase_queries::exec::{BATCH_BYTES_MAX, Cursor, ExecContext};
use rotabase_queries::memory_pool::{MemoryPool, PoolShare};
use rotabase_queries::optimize::optimize;

use crate::common;

/// Queries with enough rows to be partitioned several times.
const QUERIES: [&str; 18] = [
    "SELECT DISTINCT n % 5000 FROM generate_series(1, 20000) g(n)",
    "SELECT n % 5000 FROM generate_series(1, 20000) g(n) UNION SELECT n FROM generate_series(4000, 9000) g(n)",
    "SELECT n FROM generate_series(1, 9000) g(n) INTERSECT SELECT n * 2 FROM generate_series(1, 9000) g(n)",
    "SELECT n % 4000 FROM generate_series(1, 9000) g(n) INTERSECT ALL SELECT n % 3000 FROM generate_series(1, 9000) g(n)",
    "SELECT n % 4000 FROM generate_series(1, 9000) g(n) EXCEPT SELECT n FROM generate_series(1, 1500) g(n)",
    "SELECT n FROM generate_series(1, 9000) g(n) EXCEPT ALL SELECT n * 2 FROM generate_series(1, 9000) g(n)",
    "SELECT n % 4000, count(*), sum(n), min(n::text), count(DISTINCT n % 2) FROM generate_series(1, 20000) g(n) GROUP BY 1",
    "SELECT n % 700, n % 11, grouping(n % 700, n % 11), count(*) FROM generate_series(1, 9000) g(n) GROUP BY CUBE (n % 700, n % 11)",
    "SELECT l.n, r.m FROM generate_series(1, 9000) l(n) JOIN (SELECT m, m % 5000 AS k FROM generate_series(1, 9000) g(m)) r ON r.k = l.n",
    "SELECT l.n, r.m FROM generate_series(1, 9000) l(n) LEFT JOIN generate_series(5000, 15000) r(m) ON r.m = l.n AND r.m % 3 = 0",
    "SELECT l.n, r.m FROM generate_series(1, 9000) l(n) FULL JOIN generate_series(5000, 15000) r(m) ON r.m = l.n",
    "SELECT l.n, r.m FROM generate_series(1, 9000) l(n) FULL JOIN generate_series(5000, 15000) r(m) ON r.m / 10 = l.n / 10 AND r.m BETWEEN l.n + 1 AND l.n + 3",
    "SELECT n FROM generate_series(1, 9000) l(n) WHERE EXISTS (SELECT 1 FROM generate_series(5000, 15000) r(m) WHERE r.m / 10 = l.n / 10 AND r.m < l.n AND r.m + 2 > l.n)",
    "SELECT n FROM generate_series(1, 9000) l(n) WHERE NOT EXISTS (SELECT 1 FROM generate_series(5000, 15000) r(m) WHERE r.m = l.n)",
    "SELECT n, row_number() OVER (PARTITION BY n % 100 ORDER BY n DESC), sum(n) OVER (PARTITION BY n % 37 ORDER BY n ROWS 2 PRECEDING), lag(n) OVER (PARTITION BY n % 100 ORDER BY n DESC) FROM generate_series(1, 9000) g(n)",
    "WITH c AS MATERIALIZED (SELECT n, n::text || 'x' AS t FROM generate_series(1, 9000) g(n)) SELECT count(*), min(a.t) FROM c a JOIN c b ON a.n = b.n + 1",
    "WITH RECURSIVE r(n) AS (SELECT n FROM generate_series(1, 5000) g(n) UNION ALL SELECT n + 5000 FROM r WHERE n < 15000) SELECT count(*), sum(n) FROM r",
    "SELECT n FROM generate_series(1, 20000) g(n) ORDER BY n % 100 DESC, n",
];

pub(crate) fn context(directory: &Path, memory: usize) -> ExecContext {
    let mut context = common::context();
    let resources = Arc::make_mut(&mut context.resources);
    resources.memory_bytes_max = memory;
    resources.spill_directory = Some(Arc::from(directory));
    context
}

#[test]
#[ignore = "slow"]
fn spilled_results_match_in_memory_results() {
    let catalog = common::catalog();
    let directory = tempfile::tempdir().unwrap();
    for query in QUERIES {
        let plan = Arc::new(optimize(common::plan(&catalog, query).unwrap()));
        let run = |context| common::comparable(query, common::run(&plan, &context).unwrap());
        let expected = run(common::context());
        let found = run(context(directory.path(), 100_000));
        assert_eq!(found, expected, "{query}");
        // The row order is deterministic across runs.
        let again = common::run(&plan, &context(directory.path(), 100_000)).unwrap();
        assert_eq!(common::run(&plan, &context(directory.path(), 100_000)).unwrap(), again);
    }
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0, "no file is left");
}

#[test]
#[ignore = "slow"]
fn no_key_is_returned_twice_if_memory_is_freed_while_spilling() {
    let catalog = common::catalog();
    let directory = tempfile::tempdir().unwrap();
    for query in QUERIES {
        let plan = Arc::new(optimize(common::plan(&catalog, query).unwrap()));
        let expected = common::comparable(query, common::run(&plan, &common::context()).unwrap());
        let context = context(directory.path(), 300_000);
        let found = common::run_with_varying_budget(&plan, &context, 1500).unwrap();
        assert!(common::comparable(query, found) == expected, "{query}");
    }
}

#[test]
fn sort_spills_or_fails_when_the_pool_of_the_node_runs_out() {
    let directory = tempfile::tempdir().unwrap();
    let query = "SELECT repeat('x', 10000) || g FROM generate_series(1, 3000) g ORDER BY 1";
    let plan = Arc::new(optimize(common::plan(&common::catalog(), query).unwrap()));
    let (mut context, pool) = (context(directory.path(), 256 << 20), MemoryPool::new(24 << 20));
    Arc::make_mut(&mut context.resources).memory_pool = Arc::clone(&pool);
    assert_eq!(common::run(&plan, &context).unwrap().len(), 3000);
    assert_eq!(pool.used_bytes(), 0);
    let mut others = PoolShare::new(&pool);
    others.grow(22 << 20).unwrap();
    assert_eq!(common::run(&plan, &context).unwrap_err().state.0, "53200");
}

#[test]
fn window_results_count_toward_the_budget() {
    let (catalog, directory) = (common::catalog(), tempfile::tempdir().unwrap());
    let run = |call: &str| {
        let query =
            format!("SELECT count(w) FROM (SELECT {call} AS w FROM generate_series(1, 2000) g) s");
        let plan = Arc::new(optimize(common::plan(&catalog, &query).unwrap()));
        common::run(&plan, &context(directory.path(), 2 << 20)).map_err(|error| error.state.0)
    };
    for call in ["json_agg(g) OVER (ORDER BY g)", "lead(repeat('x', 5000) || g, 0) OVER ()"] {
        assert_eq!(run(call), Err("53200"), "{call}");
    }
    // Rows with equal frames share a value, and separate partitions spill.
    for call in [
        "json_agg(g) OVER ()",
        "string_agg(repeat('x', 100), '') OVER (PARTITION BY g / 50 ORDER BY g)",
    ] {
        assert_eq!(run(call).unwrap(), ["2000"], "{call}");
    }
}

#[test]
fn exceeding_the_spill_limit_fails() {
    let catalog = common::catalog();
    let directory = tempfile::tempdir().unwrap();
    for query in QUERIES {
        let plan = Arc::new(optimize(common::plan(&catalog, query).unwrap()));
        let mut context = context(directory.path(), 50_000);
        Arc::make_mut(&mut context.resources).spill_bytes_max = 1024;
        let error = common::run(&plan, &context).expect_err("it does not fit");
        assert_eq!(error.state.0, "53400", "{query}");
    }
}

#[test]
fn spilling_statement_can_be_cancelled() {
    let catalog = common::catalog();
    let directory = tempfile::tempdir().unwrap();
    for query in QUERIES {
        let plan = Arc::new(optimize(common::plan(&catalog, query).unwrap()));
        let context = context(directory.path(), 50_000);
        let mut cursor = rotabase_queries::exec::Cursor::open(plan, context.clone()).unwrap();
        let _ = cursor.next_rows(1).unwrap();
        context.eval.cancel.cancel();
        assert!(cursor.next().is_err(), "{query}");
    }
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0, "no file is left");
}

#[test]
fn large_spilled_rows_respect_the_batch_size_limit() {
    let directory = tempfile::tempdir().unwrap();
    let query = "SELECT repeat(chr(65 + g % 20), 1000000) FROM generate_series(1, 60) g ORDER BY 1";
    let plan = Arc::new(optimize(common::plan(&common::catalog(), query).unwrap()));
    let mut cursor = Cursor::open(plan, context(directory.path(), 8 << 20)).unwrap();
    let mut rows = 0;
    while let Some(batch) = cursor.next().unwrap() {
        assert!(batch.bytes() < 2 * BATCH_BYTES_MAX);
        rows += batch.rows;
    }
    assert_eq!(rows, 60);
}
