//! `pg_stat_replication`: the read replicas and backups that stream the log from this node.

use rotabase_values::Datum;

use crate::catalog::cell::{inet, int4, oid, text};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::privileges::VisibleSessions;
use crate::catalog::state::role_oid;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] =
    &[RowGenerator::live("pg_stat_replication", COLUMNS, streams)];

/// Replicas send no acknowledgements, so the columns for their write, flush and replay positions are NULL.
const COLUMNS: &[&str] = &[
    "pid",
    "usesysid",
    "usename",
    "application_name",
    "client_addr",
    "client_port",
    "backend_start",
    "state",
    "sent_lsn",
    "sync_priority",
    "sync_state",
];

fn streams(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let visible = VisibleSessions::of(scope.state, &scope.settings.user);
    let sessions = scope.state.sessions();
    for stream in scope.state.replication_streams() {
        let Some(session) = sessions.iter().find(|it| it.pid == stream.pid) else { continue };
        let private = |value| if visible.contains(session) { value } else { Datum::Null };
        rows.push([
            int4(session.pid),
            oid(role_oid(&session.user)),
            text(&session.user),
            text(&session.application_name),
            private(inet(session.client_address.as_deref())),
            private(int4(session.client_port.unwrap_or(-1))),
            private(Datum::TimestampTz(session.connected_at)),
            private(text(if stream.has_caught_up { "streaming" } else { "catchup" })),
            private(Datum::Int8(stream.sent_entries)),
            private(int4(0)),
            private(text("async")),
        ]);
    }
}
