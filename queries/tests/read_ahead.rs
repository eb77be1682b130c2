//! Tests of the rows that a stream gathers in each visit to a blocking thread.

use std::sync::Arc;

use rotabase_queries::catalog::Catalog;
use rotabase_queries::error::SqlState;
use rotabase_queries::exec::{BATCH_ROWS, Cursor, ReadAhead, Remainder};
use rotabase_queries::optimize::optimize;

use crate::common;

/// Selects `value` from a recursion, which returns one row per batch. Returns the rows of each visit, and the error.
fn visits(value: &str, rows: usize, has_time: bool) -> (Vec<usize>, Option<SqlState>) {
    let query = format!(
        "WITH RECURSIVE t (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM t WHERE n < {rows}) \
         SELECT {value} FROM t"
    );
    let plan = optimize(common::plan(&Catalog::new(Vec::new()), &query).unwrap());
    let mut cursor = Cursor::open(Arc::new(plan), common::context()).unwrap();

    let mut visits = Vec::new();
    loop {
        let read = ReadAhead::read(cursor, 2, || has_time).unwrap();
        visits.push(read.rows.map_or(0, |batch| batch.rows));
        match read.remainder {
            Remainder::Rows(rest) => cursor = rest,
            Remainder::Nothing => return (visits, None),
            Remainder::Error(error) => return (visits, Some(error.state)),
        }
    }
}

#[test]
fn small_batches_are_gathered_until_they_fill_one() {
    assert_eq!(visits("n", 50, true), (vec![50], None));
    assert_eq!(visits("n", BATCH_ROWS + 50, true), (vec![BATCH_ROWS, 50], None));
    assert_eq!(visits("repeat('xxxxxxxxxx', 600000 + n)", 5, true), (vec![3, 2], None));
}

#[test]
fn gathered_rows_precede_an_error() {
    assert_eq!(visits("1 / (10 - n)", 50, true), (vec![9], Some(SqlState::DIVISION_BY_ZERO)));
}

#[test]
fn slow_and_volatile_queries_do_not_run_ahead() {
    assert_eq!(visits("n", 5, false), (vec![2, 2, 1], None));
    assert_eq!(visits("random()", 5, true), (vec![2, 2, 1], None));
}
