//! The replication streams that this node sends (`pg_stat_replication`) and receives (`pg_stat_wal_receiver`).
//!
//! A replica does not wait for its syncs, so neither view has a flush position.

use std::time::Duration;

use rotabase_values::{Datum, Interval};

use crate::catalog::cell::{inet, int4, int8, oid, text, text_or_null, time};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::privileges::{VisibleSessions, is_superuser};
use crate::catalog::state::role_oid;
use crate::catalog::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("pg_stat_replication", streams),
    RowGenerator::live("pg_stat_wal_receiver", receiver),
];

fn streams(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let visible = VisibleSessions::of(scope.state, &scope.settings.user);
    let sessions = scope.state.sessions();
    for stream in scope.state.replication_streams() {
        let Some(session) = sessions.iter().find(|it| it.pid == stream.pid) else { continue };
        let private = |value| if visible.contains(session) { value } else { Datum::Null };
        let reply = stream.reply.as_ref().filter(|_| visible.contains(session));

        rows.push([
            ("pid", int4(session.pid)),
            ("usesysid", oid(role_oid(&session.user))),
            ("usename", text(&session.user)),
            ("application_name", text(&session.application_name)),
            ("client_addr", private(inet(session.client_address.as_deref()))),
            ("client_port", private(int4(session.client_port.unwrap_or(-1)))),
            ("backend_start", private(Datum::TimestampTz(session.connected_at))),
            ("state", private(text(if stream.has_caught_up { "streaming" } else { "catchup" }))),
            ("sent_lsn", private(Datum::Int8(stream.sent_entries))),
            ("sync_priority", private(int4(0))),
            ("sync_state", private(text("async"))),
            ("client_hostname", text_or_null(reply.and_then(|it| it.address.as_ref()))),
            ("write_lsn", reply.map_or(Datum::Null, |it| int8(it.received_entries))),
            ("replay_lsn", reply.map_or(Datum::Null, |it| int8(it.readable_entries))),
            ("replay_lag", reply.and_then(|it| it.lag).map_or(Datum::Null, interval)),
            ("reply_time", time(reply.map(|it| it.at))),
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
        ("pid", int4(0)),
        ("status", private(text("streaming"))),
        ("receive_start_lsn", private(int8(stream.start_entries))),
        ("receive_start_tli", private(int4(1))),
        ("written_lsn", private(int8(stream.received_entries))),
        ("received_tli", private(int4(1))),
        ("last_msg_send_time", private(time(sent_at))),
        ("last_msg_receipt_time", private(Datum::TimestampTz(stream.received_at))),
        ("latest_end_lsn", private(end.map_or(Datum::Null, int8))),
        ("latest_end_time", private(time(sent_at))),
        ("sender_host", private(text(&stream.host))),
        ("sender_port", private(int4(stream.port))),
        (
            "conninfo",
            private(text(format!(
                "user={} host={} port={}",
                stream.user, stream.host, stream.port
            ))),
        ),
    ]);
}
