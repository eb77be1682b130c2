//! The view `pg_stat_statements`.

use rotabase_values::Datum;

use super::roles::DATABASE_OID;
use crate::catalog::cell::{bool, int8, oid, text};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::privileges::{INSUFFICIENT_PRIVILEGE, is_superuser};
use crate::catalog::state::role_oid;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] =
    &[RowGenerator::live("pg_stat_statements", COLUMNS, statements)];

const COLUMNS: &[&str] = &[
    "userid",
    "dbid",
    "toplevel",
    "queryid",
    "query",
    "calls",
    "total_exec_time",
    "min_exec_time",
    "max_exec_time",
    "mean_exec_time",
    "stddev_exec_time",
    "rows",
];

/// As in PostgreSQL, every role sees all figures, but only a superuser sees the statements of other roles.
fn statements(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let sees_all = is_superuser(scope.state, &scope.settings.user);
    let own = role_oid(&scope.settings.user);

    for statement in scope.state.statement_statistics() {
        let is_visible = sees_all || statement.role == own;
        rows.push_counts(vec![
            oid(statement.role),
            oid(DATABASE_OID),
            bool(true),
            if is_visible { int8(statement.query_id) } else { Datum::Null },
            text(if is_visible { &statement.query } else { INSUFFICIENT_PRIVILEGE }),
            int8(statement.calls),
            Datum::Float8(statement.total_ms),
            Datum::Float8(statement.min_ms),
            Datum::Float8(statement.max_ms),
            Datum::Float8(statement.mean_ms),
            Datum::Float8(statement.stddev_ms),
            int8(statement.rows),
        ]);
    }
}
