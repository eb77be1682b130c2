//! The replication streams that this node sends (`pg_stat_replication`) and receives (`pg_stat_wal_receiver`).

use std::time::Duration;

use rotabase_values::{Datum, Interval};

use crate::catalog::cell::{inet, int4, int8, oid, text, text_or_null, time};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::privileges::{VisibleSessions, is_superuser};
use crate::catalog::state::role_oid;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("pg_stat_replication", SENDER_COLUMNS, streams),
    RowGenerator::live("pg_stat_wal_receiver", RECEIVER_COLUMNS, receiver),
];

/// A replica does not wait for its syncs, so neither view has a flush position.
const SENDER_COLUMNS: &[&str] = &[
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
    "client_hostname",
    "write_lsn",
    "replay_lsn",
    "replay_lag",
    "reply_time",
];

const RECEIVER_COLUMNS: &[&str] = &[
    "pid",
    "status",
    "receive_start_lsn",
    "receive_start_tli",
    "written_lsn",
    "received_tli",
    "last_msg_send_time",
    "last_msg_receipt_time",
    "latest_end_lsn",
    "latest_end_time",
    "sender_host",
    "sender_port",
    "conninfo",
];

fn streams(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let visible = VisibleSessions::of(scope.state, &scope.settings.user);
    let sessions = scope.state.sessions();
    for stream in scope.state.replication_streams() {
        let Some(session) = sessions.iter().find(|it| it.pid == stream.pid) else { continue };
        let private = |value| if visible.contains(session) { value } else { Datum::Null };
        let reply = stream.reply.as_ref().filter(|_| visible.contains(session));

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
            text_or_null(reply.and_then(|it| it.address.as_ref())),
            reply.map_or(Datum::Null, |it| int8(it.received_entries)),
            reply.map_or(Datum::Null, |it| int8(it.readable_entries)),
            reply.and_then(|it| it.lag).map_or(Datum::Null, interval),
            time(reply.map(|it| it.at)),
        ]);
    }
}

fn interval(duration: Duration) -> Datum {
    let microseconds = i64::try_from(duration.as_micros()).unwrap_or(i64::MAX);
    Datum::Interval(Interval { microseconds, ..Interval::default() })
}

fn receiver(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let Some(stream) = scope.state.receiver() else { return };
    let is_visible = is_superuser(scope.state, &scope.settings.user);
    let private = |value| if is_visible { value } else { Datum::Null };
    let (end, sent_at) = stream.heartbeat.unzip();

    rows.push([
        // The receiver is no session, and no session has this id.
        int4(0),
        private(text("streaming")),
        private(int8(stream.start_entries)),
        private(int4(1)),
        private(int8(stream.received_entries)),
        private(int4(1)),
        private(time(sent_at)),
        private(Datum::TimestampTz(stream.received_at)),
        private(end.map_or(Datum::Null, int8)),
        private(time(sent_at)),
        private(text(&stream.host)),
        private(int4(stream.port)),
        private(text(format!("user={} host={} port={}", stream.user, stream.host, stream.port))),
    ]);
}
