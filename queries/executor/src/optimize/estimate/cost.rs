//! The costs of the executor's basic operations, in approximate microseconds. Only their ratios matter.

/// Reading one row in primary key order.
pub(super) const TABLE_ROW: f64 = 0.3;
/// Finding one row by its primary key.
pub(in crate::optimize) const KEY_LOOKUP: f64 = 2.0;
/// Starting to read an index range.
pub(in crate::optimize) const INDEX_SEEK: f64 = 5.0;
/// Starting to read the events of an id, which takes a seek for each type that can have it, and a read of the log.
pub(super) const STREAM_SEEK: f64 = 30.0;
/// Fetching one row through a secondary index.
pub(super) const INDEX_ROW: f64 = 2.0;
/// Replaying one event of a history.
pub(super) const HISTORY_ROW: f64 = 2.0;

/// Starting a scan of cached columns.
pub(super) const COLUMNS_START: f64 = 6.0;
/// Testing one row in a pass over cached columns.
pub(super) const COLUMNS_ROW: f64 = 0.001;
/// Testing one row that a search of a cached column has found.
pub(super) const COLUMNS_CANDIDATE: f64 = 0.005;
/// Converting one row from cached columns.
pub(super) const COLUMNS_OUTPUT: f64 = 0.07;
/// Passing on one row that an inner join has looked up. A hash join could instead stream that input as columns.
pub(super) const LOOKED_UP_ROW: f64 = 0.3;

/// Adding one row to a hash table.
pub(in crate::optimize) const HASH_INSERT: f64 = 0.15;
/// Looking up one row in a hash table.
pub(in crate::optimize) const HASH_PROBE: f64 = 0.04;
/// Evaluating expressions over one row or one pair of rows.
pub(super) const EVALUATION: f64 = 0.04;
/// Evaluating a correlated subquery for one row.
pub(super) const SUBQUERY: f64 = 5.0;
/// One comparison of a sort.
const COMPARISON: f64 = 0.012;

/// Returns the cost of sorting rows.
pub(in crate::optimize) fn sort(rows: f64) -> f64 {
    rows * rows.max(2.0).log2() * COMPARISON
}
