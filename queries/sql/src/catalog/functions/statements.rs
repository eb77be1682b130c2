//! The function `pg_stat_statements_reset`.

use rotabase_values::Datum;
use rotabase_values::PgType::{Int8, Oid, Void};
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, bail};
use rotabase_values::functions::define::f;
use rotabase_values::functions::{FunctionTable, ScalarFunction};

use super::context::system;
use crate::catalog::pg::DATABASE_OID;
use crate::catalog::privileges::is_superuser;

pub(crate) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

static FUNCTIONS: &[ScalarFunction] = &[
    f(16021, "pg_stat_statements_reset", &[Oid, Oid, Int8], Void, reset).volatile(),
    f(0, "pg_stat_statements_reset", &[Oid, Oid], Void, reset).volatile(),
    f(0, "pg_stat_statements_reset", &[Oid], Void, reset).volatile(),
    f(0, "pg_stat_statements_reset", &[], Void, reset).volatile(),
];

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
