//! The rows of the `rotabase` schema, which shows operators the state of nodes, shards, projections and sessions.

use rotabase_values::Datum;

use super::cell::{bool, int4, int8, text, text_or_null, time};
use super::generator::{RowGenerator, Scope};
use super::privileges::{INSUFFICIENT_PRIVILEGE, VisibleSessions};
use super::setting_unit::SettingUnit;
use super::table::TableBuilder;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live(
        "nodes",
        &[
            "node",
            "address",
            "role",
            "connected",
            "this_node",
            "shards_led",
            "version",
            "shards_voted",
            "draining",
            "node_type",
        ],
        nodes,
    ),
    RowGenerator::live("replicas", &["shard", "node", "role", "placed"], replicas),
    RowGenerator::live(
        "shards",
        &["shard", "leader", "leading", "term", "last_index", "committed", "applied", "size_bytes"],
        shards,
    ),
    RowGenerator::live(
        "projections",
        &["projection", "shard", "position", "committed", "lag_events", "lag", "awaited"],
        projections,
    ),
    RowGenerator::live("sessions", SESSION, sessions),
    RowGenerator::live(
        "settings",
        &["name", "setting", "description", "unit", "default_setting", "needs_restart"],
        settings,
    ),
    RowGenerator::live("storage", &["part", "bytes", "rows", "files"], storage),
];

fn nodes(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for node in scope.state.nodes() {
        rows.push([
            int8(node.node),
            text(&node.address),
            text(&node.role),
            bool(node.connected),
            bool(node.this_node),
            int8(node.shards_led),
            text_or_null(node.version),
            int8(node.shards_voted),
            bool(node.draining),
            text(node.node_type),
        ]);
    }
}

fn replicas(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for replica in scope.state.replicas() {
        rows.push([
            int4(replica.shard),
            int8(replica.node),
            text(replica.role),
            bool(replica.placed),
        ]);
    }
}

fn shards(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for shard in scope.state.shards() {
        let if_stored = |number| if shard.stored { int8(number) } else { Datum::Null };
        rows.push([
            int4(shard.shard),
            shard.leader.map_or(Datum::Null, int8),
            bool(shard.leading),
            int8(shard.term),
            if_stored(shard.last_index),
            if_stored(shard.committed),
            if_stored(shard.applied),
            if_stored(shard.size_bytes),
        ]);
    }
}

fn projections(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for row in scope.state.projections() {
        rows.push([
            text(&row.projection),
            int4(row.shard),
            int8(row.position),
            int8(row.committed),
            int8(row.lag_events),
            row.lag.map_or(Datum::Null, Datum::Interval),
            int4(row.awaited),
        ]);
    }
}

const SESSION: &[&str] = &[
    "pid",
    "usename",
    "database",
    "application_name",
    "client",
    "state",
    "connected_at",
    "query_start",
    "state_change",
    "query",
];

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
            int4(session.pid),
            text(&session.user),
            text(&session.database),
            text(&session.application_name),
            private(text_or_null(client)),
            private(text(&session.state)),
            private(Datum::TimestampTz(session.connected_at)),
            private(time(session.query_start)),
            private(time(session.state_change)),
            text(if is_visible { &session.query } else { INSUFFICIENT_PRIVILEGE }),
        ]);
    }
}

/// Lists the session's settings, followed by the server settings from `rotabase.toml`.
fn settings(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for row in super::pg::described_settings(scope) {
        let value = scope.settings.all.get(&row.name.to_lowercase()).unwrap_or(&row.default);
        rows.push([
            text(&row.name),
            text(value),
            text(&row.description),
            text_or_null(row.unit.map(SettingUnit::name)),
            text(&row.default),
            if row.changeable { bool(false) } else { Datum::Null },
        ]);
    }
    for row in scope.state.server_settings() {
        rows.push([
            text(row.name),
            text(row.value),
            text(row.description),
            text_or_null(row.unit),
            text_or_null(row.default),
            bool(row.needs_restart),
        ]);
    }
}

fn storage(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let or_null = |number: Option<i64>| number.map_or(Datum::Null, int8);
    for row in scope.state.storage() {
        rows.push([text(row.part), int8(row.bytes), or_null(row.rows), or_null(row.files)]);
    }
}
