//! Views that monitoring tools query: single rows of zero counters, connection security, prepared statements and
//! cursors.

use rotabase_values::{Datum, PgType};

use super::roles::DATABASE_OID;
use crate::catalog::cell::{array, bool, int4, oid, text};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::privileges::VisibleSessions;
use crate::catalog::state::SessionRow;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("pg_stat_bgwriter", RESET, since_start),
    RowGenerator::live("pg_stat_archiver", RESET, since_start),
    RowGenerator::live("pg_stat_wal", RESET, since_start),
    RowGenerator::live("pg_stat_recovery_prefetch", RESET, since_start),
    RowGenerator::live("pg_stat_database_conflicts", &["datid", "datname"], |scope, rows| {
        rows.push_counts(vec![oid(DATABASE_OID), text(&scope.settings.database)]);
    }),
    RowGenerator::live("pg_stat_ssl", &["pid", "ssl"], |scope, rows| {
        for session in visible_sessions(scope) {
            rows.push([int4(session.pid), bool(session.tls)]);
        }
    }),
    RowGenerator::live("pg_prepared_statements", PREPARED, |scope, rows| {
        for it in scope.state.prepared_statements(scope.settings.backend_pid) {
            let types = it.parameters.iter().map(|ty| oid(ty.oid())).collect();
            rows.push_counts(vec![
                text(it.name),
                text(it.statement),
                Datum::TimestampTz(it.prepared_at),
                array(PgType::Regtype, types),
                bool(it.from_sql),
            ]);
        }
    }),
    RowGenerator::live("pg_cursors", CURSOR, |scope, rows| {
        for it in scope.state.cursors(scope.settings.backend_pid) {
            rows.push([
                text(it.name),
                text(it.statement),
                bool(it.hold),
                bool(it.binary),
                bool(it.scroll),
                Datum::TimestampTz(it.created_at),
            ]);
        }
    }),
    RowGenerator::live(
        "pg_stat_gssapi",
        &["pid", "gss_authenticated", "encrypted"],
        |scope, rows| {
            for session in visible_sessions(scope) {
                rows.push([int4(session.pid), bool(false), bool(false)]);
            }
        },
    ),
];

const PREPARED: &[&str] = &["name", "statement", "prepare_time", "parameter_types", "from_sql"];
const CURSOR: &[&str] =
    &["name", "statement", "is_holdable", "is_binary", "is_scrollable", "creation_time"];
const RESET: &[&str] = &["stats_reset"];

fn visible_sessions(scope: &Scope<'_>) -> impl Iterator<Item = SessionRow> {
    let visible = VisibleSessions::of(scope.state, &scope.settings.user);
    scope.state.sessions().into_iter().filter(move |session| visible.contains(session))
}

fn since_start(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    rows.push_counts(vec![Datum::TimestampTz(scope.state.started_at())]);
}
