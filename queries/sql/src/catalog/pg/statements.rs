//! The view `pg_stat_statements`.

use rotabase_values::Datum;

use super::roles::DATABASE_OID;
use crate::catalog::cell::{bool, int8, oid, text};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::privileges::{INSUFFICIENT_PRIVILEGE, is_superuser};
use crate::catalog::state::role_oid;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] =
    &[RowGenerator::live("pg_stat_statements", statements)];

/// As in PostgreSQL, every role sees all figures, but only a superuser sees the statements of other roles.
fn statements(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let sees_all = is_superuser(scope.state, &scope.settings.user);
    let own = role_oid(&scope.settings.user);

    for statement in scope.state.statement_statistics() {
        let is_visible = sees_all || statement.role == own;
        rows.push_counts([
            ("userid", oid(statement.role)),
            ("dbid", oid(DATABASE_OID)),
            ("toplevel", bool(true)),
            ("queryid", if is_visible { int8(statement.query_id) } else { Datum::Null }),
            ("query", text(if is_visible { &statement.query } else { INSUFFICIENT_PRIVILEGE })),
            ("calls", int8(statement.calls)),
            ("total_exec_time", Datum::Float8(statement.total_ms)),
            ("min_exec_time", Datum::Float8(statement.min_ms)),
            ("max_exec_time", Datum::Float8(statement.max_ms)),
            ("mean_exec_time", Datum::Float8(statement.mean_ms)),
            ("stddev_exec_time", Datum::Float8(statement.stddev_ms)),
            ("rows", int8(statement.rows)),
        ]);
    }
}
