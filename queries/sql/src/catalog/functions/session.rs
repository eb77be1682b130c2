//! Session and server functions: settings, the search path, backend signalling and recovery status.

use rotabase_values::PgType::*;
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, SqlError, bail, error};
use rotabase_values::functions::define::f;
use rotabase_values::functions::{Arguments, FunctionTable, ScalarFunction};
use rotabase_values::{Datum, Encoding};

use super::context::{objects, system};
use crate::catalog::cell::{array, inet};
use crate::catalog::{SessionRow, Stop, privileges};
use crate::catalog::{TEMPORARY, real_schema};

pub(crate) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    f(89, "version", &[], Text, |c, _| Ok(Datum::text(version(c)))).stable().cheap(),
    f(861, "current_database", &[], Name, |c, _| Ok(Datum::text(&c.settings.database))).stable().cheap(),
    f(745, "current_user", &[], Name, |c, _| Ok(Datum::text(&c.settings.user))).stable().cheap(),
    f(746, "session_user", &[], Name, |c, _| Ok(Datum::text(&c.settings.session_user))).stable().cheap(),
    f(710, "getpgusername", &[], Name, |c, _| Ok(Datum::text(&c.settings.user))).stable(),
    f(1402, "current_schema", &[], Name, |c, _| Ok(searched(c, false).into_iter().next().unwrap_or_default())).stable().cheap(),
    f(1403, "current_schemas", &[Bool], NameArray, |c, a| Ok(array(Name, searched(c, a.bool(0)?)))).stable().cheap(),
    f(2077, "current_setting", &[Text], Text, |c, a| setting(c, a.text(0)?).ok_or_else(|| unknown(a))).stable().cheap(),
    f(3294, "current_setting", &[Text, Bool], Text, |c, a| match setting(c, a.text(0)?) {
        None if !a.bool(1)? => Err(unknown(a)),
        found => Ok(found.unwrap_or_default()),
    }).stable().cheap(),
    f(2078, "set_config", &[Text, Text, Bool], Text, set_config).volatile().lax().cheap(),
    f(817, "current_query", &[], Text, |c, _| Ok(own(c).map_or(Datum::Null, |session| Datum::text(session.query)))).volatile(),
    f(6240, "pg_settings_get_flags", &[Text], TextArray, |c, a| {
        Ok(setting(c, a.text(0)?).map_or(Datum::Null, |_| array(Text, Vec::new())))
    }).stable(),
    f(2026, "pg_backend_pid", &[], Int4, |c, _| Ok(Datum::Int4(c.settings.backend_pid))).stable().cheap(),
    f(810, "pg_client_encoding", &[], Name, |c, _| Ok(Datum::text(c.settings.encoding.name()))).stable().cheap(),
    f(1039, "getdatabaseencoding", &[], Name, |_, _| Ok(Datum::text("UTF8"))).stable(),
    f(1597, "pg_encoding_to_char", &[Int4], Name, |_, a| {
        Ok(Datum::text(Encoding::from_number(a.int4(0)?).map_or("", Encoding::name)))
    }).stable(),
    f(1264, "pg_char_to_encoding", &[Name], Int4, |_, a| {
        Ok(Datum::Int4(Encoding::find(a.text(0)?).map_or(-1, Encoding::number)))
    }).stable(),
    f(2319, "pg_encoding_max_length", &[Int4], Int4, |_, a| {
        let encoding = Encoding::from_number(a.int4(0)?);
        Ok(encoding.map_or(Datum::Null, |it| Datum::Int4(it.character_bytes_max())))
    }),
    f(3810, "pg_is_in_recovery", &[], Bool, |c, _| Ok(Datum::Bool(system(c).state().is_replica()))).volatile().cheap(),
    f(3073, "pg_is_wal_replay_paused", &[], Bool, |_, _| Ok(Datum::Bool(false))).volatile(),
    f(2560, "pg_postmaster_start_time", &[], TimestampTz, |c, _| Ok(Datum::TimestampTz(system(c).state().started_at()))).stable().cheap(),
    f(2034, "pg_conf_load_time", &[], TimestampTz, |c, _| Ok(Datum::TimestampTz(system(c).state().configured_at()))).stable(),
    f(2621, "pg_reload_conf", &[], Bool, |c, _| reload(c)).volatile(),
    f(315, "pg_jit_available", &[], Bool, |_, _| Ok(Datum::Bool(false))).volatile(),
    f(2943, "txid_current", &[], Int8, |c, _| Ok(Datum::Int8(c.transaction_time))).stable().cheap(),
    f(5059, "pg_current_xact_id", &[], Xid8, |c, _| Ok(Datum::Int8(c.transaction_time))).stable().cheap(),
    f(3348, "txid_current_if_assigned", &[], Int8, |_, _| Ok(Datum::Null)).stable(),
    f(5060, "pg_current_xact_id_if_assigned", &[], Xid8, |_, _| Ok(Datum::Null)).stable(),
    f(1181, "age", &[Xid], Int4, |_, _| Ok(Datum::Int4(0))).stable(),
    f(3939, "mxid_age", &[Xid], Int4, |_, _| Ok(Datum::Int4(0))).stable(),
    f(2196, "inet_client_addr", &[], Inet, |c, _| Ok(client(c, 0))).stable(),
    f(2197, "inet_client_port", &[], Int4, |c, _| Ok(client(c, 1))).stable(),
    f(2198, "inet_server_addr", &[], Inet, |c, _| Ok(inet(system(c).state().listening().as_ref().map(|(address, _)| address.as_str())))).stable(),
    f(2199, "inet_server_port", &[], Int4, |c, _| Ok(system(c).state().listening().map_or(Datum::Null, |(_, port)| Datum::Int4(port)))).stable(),
    f(2171, "pg_cancel_backend", &[Int4], Bool, |c, a| stop(c, a.int4(0)?, Stop::Statement)).volatile(),
    f(2096, "pg_terminate_backend", &[Int4, Int8], Bool, |c, a| stop(c, a.int4(0)?, Stop::Session)).volatile(),
    f(0, "pg_terminate_backend", &[Int4], Bool, |c, a| stop(c, a.int4(0)?, Stop::Session)).volatile(),
    f(3376, "pg_safe_snapshot_blocking_pids", &[Int4], Int4Array, |_, _| Ok(array(Int4, Vec::new()))).volatile(),
    f(2854, "pg_my_temp_schema", &[], Oid, |c, _| Ok(Datum::Oid(objects(c).namespace_oid(TEMPORARY)))).stable(),
    f(2855, "pg_is_other_temp_schema", &[Oid], Bool, |_, _| Ok(Datum::Bool(false))).stable(),
    f(3163, "pg_trigger_depth", &[], Int4, |_, _| Ok(Datum::Int4(0))).stable(),
    f(2230, "pg_stat_clear_snapshot", &[], Void, |_, _| Ok(Datum::Null)).volatile(),
    f(3036, "pg_notify", &[Text, Text], Void, notify).volatile().lax().cheap(),
    f(3296, "pg_notification_queue_usage", &[], Float8, |_, _| Ok(Datum::Float8(0.0))).volatile(),
    f(3800, "pg_current_logfile", &[], Text, |_, _| Ok(Datum::Null)).volatile(),
];

/// Returns the version string in PostgreSQL's format, which tools parse, with Rotabase's version added.
fn version(context: &EvalContext) -> String {
    let postgres = context.settings.all.get("server_version").map_or("15.0", String::as_str);
    let (ours, architecture, system) =
        (env!("CARGO_PKG_VERSION"), std::env::consts::ARCH, std::env::consts::OS);
    format!("PostgreSQL {postgres} (Rotabase {ours}) on {architecture}-{system}, 64-bit")
}

/// Returns the existing schemas on the search path. `implicit` adds the temporary schema and `pg_catalog` if the path
/// omits them.
fn searched(context: &EvalContext, implicit: bool) -> Vec<Datum> {
    let objects = objects(context);
    let path = || context.settings.search_path.iter().map(|schema| real_schema(schema));
    let is_added = |schema: &&str| implicit && !path().any(|listed| listed == *schema);
    let schemas = [TEMPORARY, "pg_catalog"].into_iter().filter(is_added).chain(path());
    schemas.filter(|schema| objects.namespace_oid(schema) != 0).map(Datum::text).collect()
}

fn setting(context: &EvalContext, name: &str) -> Option<Datum> {
    let (settings, name) = (&context.settings, name.to_lowercase());
    let requested = settings.requested.value(&name);
    requested.or_else(|| settings.all.get(&name).cloned()).map(Datum::text)
}

fn unknown(a: &[Datum]) -> SqlError {
    let name = a.text(0).unwrap_or_default();
    error!(UNDEFINED_OBJECT, "unrecognized configuration parameter \"{name}\"")
}

/// Queues a setting change that the session applies after the statement. A null value restores the default.
fn set_config(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    if a.null(0) {
        bail!(NULL_VALUE_NOT_ALLOWED, "SET requires parameter name");
    }
    let name = a.text(0)?.to_lowercase();
    if !name.contains('.') && !context.settings.all.contains_key(&name) {
        return Err(unknown(a));
    }
    let value = if a.null(1) {
        None
    } else {
        let settings = &context.settings;
        Some(system(context).state().normalised_setting(&name, a.text(1)?, settings)?)
    };
    let local = !a.null(2) && a.bool(2)?;
    context.settings.requested.request(name, value.clone(), local)?;
    Ok(value.map_or(Datum::Null, Datum::text))
}

/// Queues a notification that the session sends when the transaction commits.
fn notify(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let text = |at: usize| if a.null(at) { Ok("") } else { a.text(at) };
    let is_superuser = || {
        crate::catalog::privileges::is_superuser(system(context).state(), &context.settings.user)
    };
    system(context).state().check_channel(text(0)?)?;
    context.settings.notifications.request(text(0)?, text(1)?, is_superuser)?;
    Ok(Datum::Null)
}

/// Returns the server's [`SessionRow`] for the calling session.
fn own(context: &EvalContext) -> Option<SessionRow> {
    let pid = context.settings.backend_pid;
    system(context).state().sessions().into_iter().find(|session| session.pid == pid)
}

/// Returns the client's address if `part` is 0, and otherwise the client's port.
fn client(context: &EvalContext, part: usize) -> Datum {
    let Some(session) = own(context) else { return Datum::Null };
    match part {
        0 => inet(session.client_address.as_deref()),
        _ => session.client_port.map_or(Datum::Null, Datum::Int4),
    }
}

/// Implements `pg_reload_conf`, which requires a superuser.
fn reload(context: &EvalContext) -> Result<Datum> {
    let state = system(context).state();
    if !privileges::is_superuser(state, &context.settings.user) {
        bail!(INSUFFICIENT_PRIVILEGE, "permission denied for function pg_reload_conf");
    }
    Ok(Datum::Bool(state.reload()))
}

/// Cancels a session's statement or terminates the session. Returns false if the session does not exist. The current
/// role must be a superuser or have the privileges of the session's user.
fn stop(context: &EvalContext, pid: i32, how: Stop) -> Result<Datum> {
    let (state, user) = (system(context).state(), &context.settings.user);
    let sessions = state.sessions();
    let Some(session) = sessions.iter().find(|session| session.pid == pid) else {
        return Ok(Datum::Bool(false));
    };
    let may = privileges::is_superuser(state, user)
        || privileges::effective_roles(state, user, false).contains(&session.user);
    if !may {
        let what = if how == Stop::Statement {
            "query is being canceled"
        } else {
            "process is being terminated"
        };
        bail!(INSUFFICIENT_PRIVILEGE, "must be a member of the role whose {what}");
    }
    Ok(Datum::Bool(state.stop_session(pid, how)))
}
