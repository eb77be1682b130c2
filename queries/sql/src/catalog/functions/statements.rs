//! The functions `pg_stat_statements` and `pg_stat_statements_reset`.

use rotabase_values::Datum;
use rotabase_values::PgType::{self, Bool, Float8, Int8, Numeric, Oid, Text, Void};
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, bail};
use rotabase_values::functions::define::{RowIterator, f, rows};
use rotabase_values::functions::{FunctionTable, ScalarFunction, SetFunction};

use super::context::system;
use crate::catalog::pg::DATABASE_OID;
use crate::catalog::privileges::is_superuser;
use crate::catalog::relation::rows_of;

pub(crate) static TABLE: FunctionTable =
    FunctionTable { sets: SETS, ..FunctionTable::scalars(FUNCTIONS) };

static SETS: &[SetFunction] = &[rows(16022, "pg_stat_statements", &[Bool], COLUMNS, statements)];

static FUNCTIONS: &[ScalarFunction] = &[
    f(16021, "pg_stat_statements_reset", &[Oid, Oid, Int8], Void, reset).volatile(),
    f(0, "pg_stat_statements_reset", &[Oid, Oid], Void, reset).volatile(),
    f(0, "pg_stat_statements_reset", &[Oid], Void, reset).volatile(),
    f(0, "pg_stat_statements_reset", &[], Void, reset).volatile(),
];

/// The columns, which are those of the view.
#[rustfmt::skip]
const COLUMNS: &[(&str, PgType)] = &[
    ("userid", Oid), ("dbid", Oid), ("toplevel", Bool), ("queryid", Int8), ("query", Text), ("plans", Int8),
    ("total_plan_time", Float8), ("min_plan_time", Float8), ("max_plan_time", Float8),
    ("mean_plan_time", Float8), ("stddev_plan_time", Float8), ("calls", Int8), ("total_exec_time", Float8),
    ("min_exec_time", Float8), ("max_exec_time", Float8), ("mean_exec_time", Float8),
    ("stddev_exec_time", Float8), ("rows", Int8), ("shared_blks_hit", Int8), ("shared_blks_read", Int8),
    ("shared_blks_dirtied", Int8), ("shared_blks_written", Int8), ("local_blks_hit", Int8),
    ("local_blks_read", Int8), ("local_blks_dirtied", Int8), ("local_blks_written", Int8),
    ("temp_blks_read", Int8), ("temp_blks_written", Int8), ("blk_read_time", Float8),
    ("blk_write_time", Float8), ("temp_blk_read_time", Float8), ("temp_blk_write_time", Float8),
    ("wal_records", Int8), ("wal_fpi", Int8), ("wal_bytes", Numeric), ("jit_functions", Int8),
    ("jit_generation_time", Float8), ("jit_inlining_count", Int8), ("jit_inlining_time", Float8),
    ("jit_optimization_count", Int8), ("jit_optimization_time", Float8), ("jit_emission_count", Int8),
    ("jit_emission_time", Float8),
];

/// The position of `query` in [`COLUMNS`].
const QUERY: usize = 4;

/// Returns the rows of the view, without their texts if the argument is false.
fn statements(context: &EvalContext, arguments: &[Datum]) -> Result<RowIterator> {
    let mut found = rows_of(context, "pg_stat_statements", COLUMNS);
    if matches!(arguments, [Datum::Bool(false)]) {
        for row in &mut found {
            row[QUERY] = Datum::Null;
        }
    }
    Ok(Box::new(found.into_iter().map(Ok)))
}

/// Discards the statistics of a role, a database and a query id. An argument that is 0 or omitted selects all.
fn reset(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    let state = system(context).state();
    if !is_superuser(state, &context.settings.user) {
        bail!(INSUFFICIENT_PRIVILEGE, "permission denied for function pg_stat_statements_reset");
    }

    let [role, database] = [0_usize, 1].map(|at| match arguments.get(at) {
        Some(Datum::Oid(oid)) if *oid != 0 => Some(*oid),
        _ => None,
    });
    let query_id = match arguments.get(2) {
        Some(Datum::Int8(id)) if *id != 0 => Some(*id),
        _ => None,
    };

    if database.is_none_or(|oid| oid == DATABASE_OID) {
        state.reset_statement_statistics(role, query_id);
    }
    Ok(Datum::Null)
}
