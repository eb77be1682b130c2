//! The rows of the `rotabase` schema, which shows operators the state of nodes, shards, projections and sessions.

use rotabase_values::Datum;

use super::cell::{bool, int4, int8, text, text_or_null, time};
use super::generator::{RowGenerator, Scope};
use super::privileges::{INSUFFICIENT_PRIVILEGE, VisibleSessions};
use super::setting_unit::SettingUnit;
use super::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("nodes", nodes),
    RowGenerator::live("replicas", replicas),
    RowGenerator::live("shards", shards),
    RowGenerator::live("projections", projections),
    RowGenerator::live("sessions", sessions),
    RowGenerator::live("settings", settings),
    RowGenerator::live("storage", storage),
];

fn nodes(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for node in scope.state.nodes() {
        rows.push([
            ("node", int8(node.node)),
            ("address", text(&node.address)),
            ("role", text(&node.role)),
            ("connected", bool(node.connected)),
            ("this_node", bool(node.this_node)),
            ("shards_led", int8(node.shards_led)),
            ("version", text_or_null(node.version)),
            ("shards_voted", int8(node.shards_voted)),
            ("draining", bool(node.draining)),
            ("node_type", text(node.node_type)),
        ]);
    }
}

fn replicas(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for replica in scope.state.replicas() {
        rows.push([
            ("shard", int4(replica.shard)),
            ("node", int8(replica.node)),
            ("role", text(replica.role)),
            ("placed", bool(replica.placed)),
        ]);
    }
}

fn shards(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for shard in scope.state.shards() {
        let if_stored = |number| if shard.stored { int8(number) } else { Datum::Null };
        rows.push([
            ("shard", int4(shard.shard)),
            ("leader", shard.leader.map_or(Datum::Null, int8)),
            ("leading", bool(shard.leading)),
            ("term", int8(shard.term)),
            ("last_index", if_stored(shard.last_index)),
            ("committed", if_stored(shard.committed)),
            ("applied", if_stored(shard.applied)),
            ("size_bytes", if_stored(shard.size_bytes)),
        ]);
    }
}

fn projections(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for row in scope.state.projections() {
        rows.push([
            ("projection", text(&row.projection)),
            ("shard", int4(row.shard)),
            ("position", int8(row.position)),
            ("committed", int8(row.committed)),
            ("lag_events", int8(row.lag_events)),
            ("lag", row.lag.map_or(Datum::Null, Datum::Interval)),
            ("awaited", int4(row.awaited)),
        ]);
    }
}

fn sessions(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let visible = VisibleSessions::of(scope.state, &scope.settings.user);
    for session in scope.state.sessions() {
        let is_visible = visible.contains(&session);
        let private = |value| if is_visible { value } else { Datum::Null };
        let client = session.client_address.as_ref().map(|address| match session.client_port {
            Some(port) => format!("{address}:{port}"),
            None => address.clone(),
        });
        rows.push([
            ("pid", int4(session.pid)),
            ("usename", text(&session.user)),
            ("database", text(&session.database)),
            ("application_name", text(&session.application_name)),
            ("client", private(text_or_null(client))),
            ("state", private(text(&session.state))),
            ("connected_at", private(Datum::TimestampTz(session.connected_at))),
            ("query_start", private(time(session.query_start))),
            ("state_change", private(time(session.state_change))),
            ("query", text(if is_visible { &session.query } else { INSUFFICIENT_PRIVILEGE })),
        ]);
    }
}

/// Lists the session's settings, followed by the server settings from `rotabase.toml`.
fn settings(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for row in super::pg::described_settings(scope) {
        let value = scope.settings.all.get(&row.name.to_lowercase()).unwrap_or(&row.default);
        rows.push([
            ("name", text(&row.name)),
            ("setting", text(value)),
            ("description", text(&row.description)),
            ("unit", text_or_null(row.unit.map(SettingUnit::name))),
            ("default_setting", text(&row.default)),
            ("needs_restart", if row.changeable { bool(false) } else { Datum::Null }),
        ]);
    }
    for row in scope.state.server_settings() {
        rows.push([
            ("name", text(row.name)),
            ("setting", text(row.value)),
            ("description", text(row.description)),
            ("unit", text_or_null(row.unit)),
            ("default_setting", text_or_null(row.default)),
            ("needs_restart", bool(row.needs_restart)),
        ]);
    }
}

fn storage(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let or_null = |number: Option<i64>| number.map_or(Datum::Null, int8);
    for row in scope.state.storage() {
        rows.push([
            ("part", text(row.part)),
            ("bytes", int8(row.bytes)),
            ("rows", or_null(row.rows)),
            ("files", or_null(row.files)),
        ]);
    }
}
