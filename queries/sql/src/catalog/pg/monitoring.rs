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
    RowGenerator::live("pg_stat_bgwriter", since_start),
    RowGenerator::live("pg_stat_archiver", since_start),
    RowGenerator::live("pg_stat_wal", since_start),
    RowGenerator::live("pg_stat_recovery_prefetch", since_start),
    RowGenerator::live("pg_stat_database_conflicts", |scope, rows| {
        rows.push_counts([
            ("datid", oid(DATABASE_OID)),
            ("datname", text(&scope.settings.database)),
        ]);
    }),
    RowGenerator::live("pg_stat_ssl", |scope, rows| {
        for session in visible_sessions(scope) {
            rows.push([("pid", int4(session.pid)), ("ssl", bool(session.tls))]);
        }
    }),
    RowGenerator::live("pg_prepared_statements", |scope, rows| {
        for it in scope.state.prepared_statements(scope.settings.backend_pid) {
            let types = it.parameters.iter().map(|ty| oid(ty.oid())).collect();
            rows.push_counts([
                ("name", text(it.name)),
                ("statement", text(it.statement)),
                ("prepare_time", Datum::TimestampTz(it.prepared_at)),
                ("parameter_types", array(PgType::Regtype, types)),
                ("from_sql", bool(it.from_sql)),
            ]);
        }
    }),
    RowGenerator::live("pg_cursors", |scope, rows| {
        for it in scope.state.cursors(scope.settings.backend_pid) {
            rows.push([
                ("name", text(it.name)),
                ("statement", text(it.statement)),
                ("is_holdable", bool(it.hold)),
                ("is_binary", bool(it.binary)),
                ("is_scrollable", bool(it.scroll)),
                ("creation_time", Datum::TimestampTz(it.created_at)),
            ]);
        }
    }),
    RowGenerator::live("pg_stat_gssapi", |scope, rows| {
        for session in visible_sessions(scope) {
            rows.push([
                ("pid", int4(session.pid)),
                ("gss_authenticated", bool(false)),
                ("encrypted", bool(false)),
            ]);
        }
    }),
];

fn visible_sessions(scope: &Scope<'_>) -> impl Iterator<Item = SessionRow> {
    let visible = VisibleSessions::of(scope.state, &scope.settings.user);
    scope.state.sessions().into_iter().filter(move |session| visible.contains(session))
}

fn since_start(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    rows.push_counts([("stats_reset", Datum::TimestampTz(scope.state.started_at()))]);
}
