//! Preserves the meaning of stored views that were written for other columns of a built-in relation, or for the former
//! name of an event.
//!
//! A view is stored as text, and names its columns by position. After a change to the columns of an input, its `*` would
//! put other values under those names.

use rotabase_queries::sql;

/// The current version of the built-in relations' columns.
pub(super) const RELATIONS_VERSION: u32 = 1;

const STATEMENTS: &str = "pg_stat_statements";

/// The columns of [`STATEMENTS`] in version 0.
const STATEMENTS_COLUMNS: &str = "userid dbid toplevel queryid query calls total_exec_time \
    min_exec_time max_exec_time mean_exec_time stddev_exec_time rows plans total_plan_time \
    min_plan_time max_plan_time mean_plan_time stddev_plan_time shared_blks_hit shared_blks_read \
    shared_blks_dirtied shared_blks_written local_blks_hit local_blks_read local_blks_dirtied \
    local_blks_written temp_blks_read temp_blks_written blk_read_time blk_write_time \
    temp_blk_read_time temp_blk_write_time wal_records wal_fpi wal_bytes jit_functions \
    jit_generation_time jit_inlining_count jit_inlining_time jit_optimization_count \
    jit_optimization_time jit_emission_count jit_emission_time";

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(super) fn is_first_version(version: &u32) -> bool {
    *version == 0
}

/// Returns a query with the meaning that `query` had in `version`.
pub(super) fn upgraded(query: &str, version: u32) -> String {
    let renamed = sql::with_current_event_name(query, !is_first_version(&version));
    pinned(renamed.as_deref().unwrap_or(query), version)
}

/// Returns a query that reads the columns which the built-in relations had in `version`.
fn pinned(query: &str, version: u32) -> String {
    if version >= RELATIONS_VERSION || !query.to_ascii_lowercase().contains(STATEMENTS) {
        return query.to_owned();
    }

    let columns: Vec<_> = STATEMENTS_COLUMNS.split(' ').map(str::to_owned).collect();
    // The readers of an invalid query get its error.
    sql::pin_system_columns(query, STATEMENTS, &columns).unwrap_or_else(|_| query.to_owned())
}
