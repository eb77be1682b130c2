//! Tests of the window operator for sorted input, against the operator that reads its whole input first.

use std::sync::Arc;

use rotabase_queries::catalog::Catalog;
use rotabase_queries::error::Result;
use rotabase_queries::plan::{Plan, PlanNode, walk};

use crate::common;

/// 300 rows in no order. `k` has groups of uneven sizes, gaps and nulls.
const ROWS: &str = "(SELECT n, nullif(n * n % 61, 4) AS k FROM generate_series(1, 300) n) t";

/// Makes each window stream an input that is sorted by the leading `keys` of its first call.
fn stream(plan: &mut Plan, keys: usize) {
    walk::inputs_mut(&mut plan.node, &mut |input, _| stream(input, keys));
    if let PlanNode::Window { input, calls, sorted_keys } = &mut plan.node {
        if keys > 0 {
            let keys = calls[0].order[..keys].to_vec();
            input.node = PlanNode::Sort { input: input.clone(), keys };
        }
        *sorted_keys = Some(keys);
    }
}

fn rows(query: &str, sorted_keys: Option<usize>) -> Result<Vec<String>> {
    let mut plan = common::plan(&Catalog::new(Vec::new()), query)?;
    if let Some(keys) = sorted_keys {
        stream(&mut plan, keys);
    }
    common::run(&Arc::new(plan), &common::context())
}

fn assert_same_rows(query: &str, sorted_keys: usize) {
    let expected = rows(query, None).unwrap();
    assert!(!expected.is_empty(), "{query}");
    assert_eq!(rows(query, Some(sorted_keys)).unwrap(), expected, "{query}");
}

#[test]
fn streaming_gives_the_same_rows_for_every_kind_of_look_ahead() {
    let mut calls: Vec<String> = [
        "row_number() OVER w, rank() OVER w, dense_rank() OVER w",
        "lead(n) OVER w, lag(n, 3) OVER w",
        "lag(n, -40, 0) OVER w",
        "lead(n, nullif(n % 50, 7)) OVER w",
        "ntile(7) OVER w",
        "cume_dist() OVER w",
    ]
    .map(String::from)
    .into();
    for unit in ["ROWS", "RANGE", "GROUPS"] {
        for bounds in [
            "UNBOUNDED PRECEDING AND CURRENT ROW",
            "9 PRECEDING AND 2 PRECEDING",
            "CURRENT ROW AND 1 FOLLOWING EXCLUDE TIES",
            "3 FOLLOWING AND 12 FOLLOWING",
            "CURRENT ROW AND UNBOUNDED FOLLOWING",
        ] {
            let over = format!("OVER (w {unit} BETWEEN {bounds})");
            calls.push(format!("sum(n) {over}, last_value(n) {over}"));
        }
    }
    for call in &calls {
        for (order, keys) in [("", 0), ("ORDER BY k", 1), ("ORDER BY k DESC", 1)] {
            if keys > 0 || !(call.contains("RANGE") || call.contains("GROUPS")) {
                assert_same_rows(
                    &format!("SELECT n, {call} FROM {ROWS} WINDOW w AS ({order})"),
                    keys,
                );
            }
        }
    }
}

#[test]
fn windows_may_share_only_their_leading_keys() {
    let calls = "lead(n, 2) OVER (ORDER BY k, n DESC), count(*) OVER (ORDER BY k), lag(n) OVER (ORDER BY k, n % 7, n)";
    assert_same_rows(&format!("SELECT n, {calls} FROM {ROWS}"), 1);
}

#[test]
fn streaming_starts_again_for_each_outer_row() {
    let inner = format!("SELECT lead(n, step) OVER (ORDER BY k, n) FROM {ROWS} LIMIT 20");
    assert_same_rows(&format!("SELECT * FROM generate_series(1, 3) step, LATERAL ({inner}) l"), 2);
}

#[test]
fn a_limit_ends_the_input() {
    let query = "SELECT lead(q, 2) OVER () FROM (SELECT 6 / (9000 - n) q FROM generate_series(1, 9000) n) t LIMIT 5";
    assert_eq!(rows(query, None).unwrap_err().message, "division by zero");
    assert_eq!(rows(query, Some(0)).unwrap(), ["0"; 5]);
}
