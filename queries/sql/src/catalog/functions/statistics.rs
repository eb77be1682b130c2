//! The `pg_stat_get_*` functions on which PostgreSQL builds its statistics views. Most untracked counters are zero, and
//! untracked timestamps are null.

use rotabase_values::Datum;
use rotabase_values::PgType::*;
use rotabase_values::context::EvalContext;
use rotabase_values::error::Result;
use rotabase_values::functions::define::{Implementation, f, rows};
use rotabase_values::functions::{Arguments, FunctionTable, ScalarFunction, SetFunction};

use super::context::system;
use crate::catalog::cell::{self, int4, int8};
use crate::catalog::pg::DATABASE_OID;
use crate::catalog::privileges::{INSUFFICIENT_PRIVILEGE, VisibleSessions};
use crate::catalog::state::{SessionRow, role_oid};
use crate::catalog::waits::{WaitEvent, Waits};

pub(crate) static TABLE: FunctionTable =
    FunctionTable { sets: SETS, ..FunctionTable::scalars(FUNCTIONS) };

const fn count(oid: u32, name: &'static str) -> ScalarFunction {
    f(oid, name, &[Oid], Int8, |_, _| Ok(Datum::Int8(0))).stable()
}

const fn total(oid: u32, name: &'static str) -> ScalarFunction {
    f(oid, name, &[], Int8, |_, _| Ok(Datum::Int8(0))).stable()
}

const fn time(oid: u32, name: &'static str) -> ScalarFunction {
    f(oid, name, &[Oid], Float8, |_, _| Ok(Datum::Float8(0.0))).stable()
}

const fn total_time(oid: u32, name: &'static str) -> ScalarFunction {
    f(oid, name, &[], Float8, |_, _| Ok(Datum::Float8(0.0))).stable()
}

/// Defines a counter that is always null, as in PostgreSQL when its tracking is off.
const fn unknown(oid: u32, name: &'static str) -> ScalarFunction {
    f(oid, name, &[Oid], Int8, |_, _| Ok(Datum::Null)).stable()
}

const fn unknown_time(oid: u32, name: &'static str) -> ScalarFunction {
    f(oid, name, &[Oid], Float8, |_, _| Ok(Datum::Null)).stable()
}

const fn moment(oid: u32, name: &'static str) -> ScalarFunction {
    f(oid, name, &[Oid], TimestampTz, |_, _| Ok(Datum::Null)).stable()
}

const fn started(oid: u32, name: &'static str) -> ScalarFunction {
    let call: Implementation = |c, _| Ok(Datum::TimestampTz(system(c).state().started_at()));
    f(oid, name, &[], TimestampTz, call).stable()
}

/// Applies `value` to the session whose 1-based backend number is the first argument. Returns null if there is none.
fn of_session(
    context: &EvalContext,
    a: &[Datum],
    value: impl Fn(SessionRow) -> Datum,
) -> Result<Datum> {
    let place = usize::try_from(a.int4(0)?).ok().and_then(|number| number.checked_sub(1));
    let sessions = system(context).state().sessions();
    Ok(place.and_then(|place| sessions.into_iter().nth(place)).map_or(Datum::Null, value))
}

/// Like [`of_session`], but returns `hidden` for a session whose activity the role must not see.
fn of_visible_session(
    context: &EvalContext,
    a: &[Datum],
    hidden: Datum,
    value: impl Fn(SessionRow) -> Datum,
) -> Result<Datum> {
    let visible = VisibleSessions::of(system(context).state(), &context.settings.user);
    of_session(context, a, |it| if visible.contains(&it) { value(it) } else { hidden.clone() })
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    count(1929, "pg_stat_get_tuples_returned"),
    count(1930, "pg_stat_get_tuples_fetched"),
    count(1931, "pg_stat_get_tuples_inserted"),
    count(1932, "pg_stat_get_tuples_updated"),
    count(1933, "pg_stat_get_tuples_deleted"),
    count(1934, "pg_stat_get_blocks_fetched"),
    count(1935, "pg_stat_get_blocks_hit"),
    count(1944, "pg_stat_get_db_blocks_fetched"),
    count(1945, "pg_stat_get_db_blocks_hit"),
    count(1972, "pg_stat_get_tuples_hot_updated"),
    count(2758, "pg_stat_get_db_tuples_returned"),
    count(2759, "pg_stat_get_db_tuples_fetched"),
    count(2760, "pg_stat_get_db_tuples_inserted"),
    count(2761, "pg_stat_get_db_tuples_updated"),
    count(2762, "pg_stat_get_db_tuples_deleted"),
    total(2769, "pg_stat_get_bgwriter_timed_checkpoints"),
    total(2770, "pg_stat_get_bgwriter_requested_checkpoints"),
    total(2771, "pg_stat_get_bgwriter_buf_written_checkpoints"),
    total(2772, "pg_stat_get_bgwriter_buf_written_clean"),
    total(2773, "pg_stat_get_bgwriter_maxwritten_clean"),
    total(2775, "pg_stat_get_buf_written_backend"),
    moment(2781, "pg_stat_get_last_vacuum_time"),
    moment(2782, "pg_stat_get_last_autovacuum_time"),
    moment(2783, "pg_stat_get_last_analyze_time"),
    moment(2784, "pg_stat_get_last_autoanalyze_time"),
    time(2844, "pg_stat_get_db_blk_read_time"),
    time(2845, "pg_stat_get_db_blk_write_time"),
    total(2859, "pg_stat_get_buf_alloc"),
    unknown(2978, "pg_stat_get_function_calls"),
    unknown_time(2979, "pg_stat_get_function_total_time"),
    unknown_time(2980, "pg_stat_get_function_self_time"),
    count(3037, "pg_stat_get_xact_numscans"),
    count(3038, "pg_stat_get_xact_tuples_returned"),
    count(3039, "pg_stat_get_xact_tuples_fetched"),
    count(3040, "pg_stat_get_xact_tuples_inserted"),
    count(3041, "pg_stat_get_xact_tuples_updated"),
    count(3042, "pg_stat_get_xact_tuples_deleted"),
    count(3043, "pg_stat_get_xact_tuples_hot_updated"),
    count(3044, "pg_stat_get_xact_blocks_fetched"),
    count(3045, "pg_stat_get_xact_blocks_hit"),
    unknown(3046, "pg_stat_get_xact_function_calls"),
    unknown_time(3047, "pg_stat_get_xact_function_total_time"),
    unknown_time(3048, "pg_stat_get_xact_function_self_time"),
    count(3054, "pg_stat_get_vacuum_count"),
    count(3055, "pg_stat_get_autovacuum_count"),
    count(3056, "pg_stat_get_analyze_count"),
    count(3057, "pg_stat_get_autoanalyze_count"),
    total(3063, "pg_stat_get_buf_fsync_backend"),
    count(3065, "pg_stat_get_db_conflict_tablespace"),
    count(3066, "pg_stat_get_db_conflict_lock"),
    count(3067, "pg_stat_get_db_conflict_snapshot"),
    count(3068, "pg_stat_get_db_conflict_bufferpin"),
    count(3069, "pg_stat_get_db_conflict_startup_deadlock"),
    count(3070, "pg_stat_get_db_conflict_all"),
    moment(3074, "pg_stat_get_db_stat_reset_time"),
    started(3075, "pg_stat_get_bgwriter_stat_reset_time"),
    count(3150, "pg_stat_get_db_temp_files"),
    count(3151, "pg_stat_get_db_temp_bytes"),
    count(3152, "pg_stat_get_db_deadlocks"),
    total_time(3160, "pg_stat_get_checkpoint_write_time"),
    total_time(3161, "pg_stat_get_checkpoint_sync_time"),
    count(3177, "pg_stat_get_mod_since_analyze"),
    unknown(3426, "pg_stat_get_db_checksum_failures"),
    moment(3428, "pg_stat_get_db_checksum_last_failure"),
    count(5053, "pg_stat_get_ins_since_vacuum"),
    time(6185, "pg_stat_get_db_session_time"),
    time(6186, "pg_stat_get_db_active_time"),
    time(6187, "pg_stat_get_db_idle_in_transaction_time"),
    count(6189, "pg_stat_get_db_sessions_abandoned"),
    count(6190, "pg_stat_get_db_sessions_fatal"),
    count(6191, "pg_stat_get_db_sessions_killed"),
    f(1941, "pg_stat_get_db_numbackends", &[Oid], Int4, |c, _| Ok(int4(system(c).state().sessions().len()))).stable(),
    f(1942, "pg_stat_get_db_xact_commit", &[Oid], Int8, |c, _| Ok(int8(system(c).state().activity().committed))).stable(),
    f(1943, "pg_stat_get_db_xact_rollback", &[Oid], Int8, |c, _| Ok(int8(system(c).state().activity().rolled_back))).stable(),
    f(6188, "pg_stat_get_db_sessions", &[Oid], Int8, |c, _| Ok(int8(system(c).state().activity().sessions))).stable(),
    f(3788, "pg_stat_get_snapshot_timestamp", &[], TimestampTz, |_, _| Ok(Datum::Null)).stable(),
    f(1937, "pg_stat_get_backend_pid", &[Int4], Int4, |c, a| of_session(c, a, |it| Datum::Int4(it.pid))).stable(),
    f(1938, "pg_stat_get_backend_dbid", &[Int4], Oid, |c, a| of_session(c, a, |_| Datum::Oid(DATABASE_OID))).stable(),
    f(1939, "pg_stat_get_backend_userid", &[Int4], Oid, |c, a| of_session(c, a, |it| Datum::Oid(role_oid(&it.user)))).stable(),
    f(1940, "pg_stat_get_backend_activity", &[Int4], Text, |c, a| of_visible_session(c, a, Datum::text(INSUFFICIENT_PRIVILEGE), |it| Datum::text(it.query))).stable(),
    f(2094, "pg_stat_get_backend_activity_start", &[Int4], TimestampTz, |c, a| of_visible_session(c, a, Datum::Null, |it| cell::time(it.query_start))).stable(),
    f(1391, "pg_stat_get_backend_start", &[Int4], TimestampTz, |c, a| of_visible_session(c, a, Datum::Null, |it| Datum::TimestampTz(it.connected_at))).stable(),
    f(2857, "pg_stat_get_backend_xact_start", &[Int4], TimestampTz, |c, a| of_visible_session(c, a, Datum::Null, |it| cell::time(it.transaction_start))).stable(),
    f(1392, "pg_stat_get_backend_client_addr", &[Int4], Inet, |c, a| of_visible_session(c, a, Datum::Null, |it| cell::inet(it.client_address.as_deref()))).stable(),
    f(1393, "pg_stat_get_backend_client_port", &[Int4], Int4, |c, a| of_visible_session(c, a, Datum::Null, |it| Datum::Int4(it.client_port.unwrap_or(-1)))).stable(),
    f(2788, "pg_stat_get_backend_wait_event_type", &[Int4], Text, |c, a| of_visible_session(c, a, Datum::text(INSUFFICIENT_PRIVILEGE), |it| waiting(c, &it, |event| event.kind))).stable(),
    f(2853, "pg_stat_get_backend_wait_event", &[Int4], Text, |c, a| of_visible_session(c, a, Datum::text(INSUFFICIENT_PRIVILEGE), |it| waiting(c, &it, |event| event.name))).stable(),
];

fn waiting(
    context: &EvalContext,
    session: &SessionRow,
    part: fn(WaitEvent) -> &'static str,
) -> Datum {
    Waits::of(system(context).state()).event(session).map(part).map_or(Datum::Null, Datum::text)
}

static SETS: &[SetFunction] =
    &[rows(1936, "pg_stat_get_backend_idset", &[], &[("", Int4)], |c, _| {
        let count = i32::try_from(system(c).state().sessions().len()).unwrap_or(i32::MAX);
        Ok(Box::new((1..=count).map(|number| Ok(vec![Datum::Int4(number)]))))
    })];
