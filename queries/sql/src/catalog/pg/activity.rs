//! Sessions, settings, running COPYs and time zones.

use rotabase_values::datetime::zone;
use rotabase_values::{Datum, Interval, PgType};

use super::roles::DATABASE_OID;
use crate::catalog::cell::{array, bool, inet, int4, int8, oid, text, text_or_null, time};
use crate::catalog::generator::{RowGenerator, Scope};
use crate::catalog::privileges::{INSUFFICIENT_PRIVILEGE, VisibleSessions};
use crate::catalog::setting_unit::{SettingUnit, read_integer};
use crate::catalog::state::{SettingRow, role_oid};
use crate::catalog::table::TableBuilder;
use crate::catalog::waits::Waits;

pub(super) static GENERATORS: &[RowGenerator] = &[
    RowGenerator::live("pg_stat_activity", sessions),
    RowGenerator::live("pg_stat_progress_copy", copies),
    RowGenerator::live("pg_settings", settings),
    RowGenerator::live("pg_timezone_names", zones),
];

fn sessions(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let visible = VisibleSessions::of(scope.state, &scope.settings.user);
    let waits = Waits::of(scope.state);
    for session in scope.state.sessions() {
        let is_visible = visible.contains(&session);
        let private = |value| if is_visible { value } else { Datum::Null };
        let event = waits.event(&session);
        rows.push([
            ("datid", oid(DATABASE_OID)),
            ("datname", text(&session.database)),
            ("pid", int4(session.pid)),
            ("usesysid", oid(role_oid(&session.user))),
            ("usename", if session.user.is_empty() { Datum::Null } else { text(&session.user) }),
            ("application_name", text(&session.application_name)),
            ("client_addr", private(inet(session.client_address.as_deref()))),
            ("client_port", private(int4(session.client_port.unwrap_or(-1)))),
            ("backend_start", private(Datum::TimestampTz(session.connected_at))),
            ("xact_start", private(time(session.transaction_start))),
            ("query_start", private(time(session.query_start))),
            ("state_change", private(time(session.state_change))),
            ("wait_event_type", private(text_or_null(event.map(|it| it.kind)))),
            ("wait_event", private(text_or_null(event.map(|it| it.name)))),
            ("state", private(text(&session.state))),
            ("query", text(if is_visible { &session.query } else { INSUFFICIENT_PRIVILEGE })),
            ("backend_type", private(text("client backend"))),
        ]);
    }
}

fn copies(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    let visible = VisibleSessions::of(scope.state, &scope.settings.user);
    let sessions = scope.state.sessions();
    for copy in scope.state.copies() {
        let is_visible = sessions.iter().any(|it| it.pid == copy.pid && visible.contains(it));
        let private = |value| if is_visible { value } else { Datum::Null };
        rows.push([
            ("pid", int4(copy.pid)),
            ("datid", oid(DATABASE_OID)),
            ("datname", text(&copy.database)),
            ("relid", private(oid(copy.relation))),
            ("command", private(text(copy.command))),
            ("type", private(text("PIPE"))),
            ("bytes_processed", private(int8(copy.bytes_processed))),
            ("bytes_total", private(int8(copy.bytes_total))),
            ("tuples_processed", private(int8(copy.tuples_processed))),
            ("tuples_excluded", private(int8(copy.tuples_excluded))),
        ]);
    }
}

fn settings(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for row in described_settings(scope) {
        let value = scope.settings.all.get(&row.name.to_lowercase()).unwrap_or(&row.default);
        let bound = |bound: i64| text(bound.to_string());
        let (least, greatest) = row
            .range
            .map_or((Datum::Null, Datum::Null), |(least, most)| (bound(least), bound(most)));
        let words = if row.words.is_empty() {
            Datum::Null
        } else {
            array(PgType::Text, row.words.iter().map(text).collect())
        };
        let ours = row.name.starts_with("rotabase.");
        rows.push([
            ("name", text(&row.name)),
            ("setting", text(number(value, row.unit))),
            ("unit", text_or_null(row.unit.map(SettingUnit::name))),
            ("category", text(if ours { "Rotabase" } else { "PostgreSQL" })),
            ("short_desc", text(&row.description)),
            (
                "context",
                text(match (row.changeable, row.for_superusers) {
                    (true, false) => "user",
                    (true, true) => "superuser",
                    (false, _) => "internal",
                }),
            ),
            ("vartype", text(row.kind)),
            (
                "source",
                text(match (*value == row.default, row.changeable) {
                    (true, _) => "default",
                    (_, true) => "session",
                    (_, false) => "configuration file",
                }),
            ),
            ("min_val", least),
            ("max_val", greatest),
            ("enumvals", words),
            ("boot_val", text(number(&row.default, row.unit))),
            (
                "reset_val",
                text(number(if row.changeable { &row.default } else { value }, row.unit)),
            ),
            ("pending_restart", bool(false)),
        ]);
    }
}

/// Converts a setting's value to a plain number in its base unit, because `pg_settings` has a separate unit column.
fn number(value: &str, unit: Option<SettingUnit>) -> String {
    let plain = unit.and_then(|_| read_integer(value, unit).ok());
    plain.map_or_else(|| value.to_owned(), |number| number.to_string())
}

/// Returns all session settings, sorted by name. A setting for which the server has no metadata is described as a
/// changeable string.
pub(in crate::catalog) fn described_settings(scope: &Scope<'_>) -> Vec<SettingRow> {
    let mut settings = scope.state.settings();
    for (name, value) in &*scope.settings.all {
        if !settings.iter().any(|row| row.name.eq_ignore_ascii_case(name)) {
            settings.push(SettingRow {
                name: name.clone(),
                kind: "string",
                default: value.clone(),
                changeable: true,
                ..SettingRow::default()
            });
        }
    }
    settings.sort_by_key(|row| row.name.to_lowercase());
    settings
}

fn zones(scope: &Scope<'_>, rows: &mut TableBuilder<'_>) {
    for row in time_zones(scope.context.transaction_time) {
        rows.push(["name", "abbrev", "utc_offset", "is_dst"].into_iter().zip(row));
    }
}

/// Returns each time zone's name, abbreviation, UTC offset and daylight saving flag at `time`.
pub(in crate::catalog) fn time_zones(time: i64) -> Vec<[Datum; 4]> {
    let mut names: Vec<String> =
        zone::database().available().map(|name| name.to_string()).collect();
    names.sort();
    let row = |name: String| {
        let found = zone::find(&name)?;
        let (abbreviation, summer) = zone::abbreviation_at(&found, time);
        let offset = zone::offset_at(&found, time);
        let offset = Interval { microseconds: offset * 1_000_000, ..Interval::default() };
        Some([text(name), text(abbreviation), Datum::Interval(offset), bool(summer)])
    };
    names.into_iter().filter_map(row).collect()
}
