//! The set-returning functions on which PostgreSQL builds its system views. In Rotabase the dependency is reversed:
//! each function reads the rows of its view.

use rotabase_values::Datum;
use rotabase_values::PgType::{self, *};
use rotabase_values::context::EvalContext;
use rotabase_values::error::Result;
use rotabase_values::functions::define::{RowIterator, rows};
use rotabase_values::functions::{FunctionTable, SetFunction};

use crate::catalog::relation::rows_of;

pub(crate) static TABLE: FunctionTable = FunctionTable::sets(FUNCTIONS);

/// Returns the given columns of a view. A non-null integer argument filters the rows by `pid`.
fn shown(
    context: &EvalContext,
    a: &[Datum],
    view: &str,
    columns: &[(&str, PgType)],
) -> Result<RowIterator> {
    let mut found = rows_of(context, view, columns);
    let pid = columns.iter().position(|(name, _)| *name == "pid");
    if let (Some(Datum::Int4(wanted)), Some(pid)) = (a.first(), pid) {
        found.retain(|row| matches!(row[pid], Datum::Int4(it) if it == *wanted));
    }
    Ok(Box::new(found.into_iter().map(Ok)))
}

macro_rules! views {
    ($($oid:literal $name:ident($($argument:ident)*) $view:literal $columns:expr;)*) => {
        static FUNCTIONS: &[SetFunction] = &[$(
            rows($oid, stringify!($name), &[$($argument),*], &$columns, |c, a| shown(c, a, $view, &$columns)).lax()
        ),*];
    };
}

#[rustfmt::skip]
views! {
    2084 pg_show_all_settings() "pg_settings" [
        ("name", Text), ("setting", Text), ("unit", Text), ("category", Text), ("short_desc", Text),
        ("extra_desc", Text), ("context", Text), ("vartype", Text), ("source", Text), ("min_val", Text),
        ("max_val", Text), ("enumvals", TextArray), ("boot_val", Text), ("reset_val", Text),
        ("sourcefile", Text), ("sourceline", Int4), ("pending_restart", Bool),
    ];
    3082 pg_available_extensions() "pg_available_extensions" [
        ("name", Name), ("default_version", Text), ("comment", Text),
    ];
    3083 pg_available_extension_versions() "pg_available_extension_versions" [
        ("name", Name), ("version", Text), ("superuser", Bool), ("trusted", Bool), ("relocatable", Bool),
        ("schema", Name), ("requires", NameArray), ("comment", Text),
    ];
    2510 pg_prepared_statement() "pg_prepared_statements" [
        ("name", Text), ("statement", Text), ("prepare_time", TimestampTz), ("parameter_types", RegtypeArray),
        ("from_sql", Bool), ("generic_plans", Int8), ("custom_plans", Int8),
    ];
    2511 pg_cursor() "pg_cursors" [
        ("name", Text), ("statement", Text), ("is_holdable", Bool), ("is_binary", Bool),
        ("is_scrollable", Bool), ("creation_time", TimestampTz),
    ];
    1065 pg_prepared_xact() "pg_prepared_xacts" [
        ("transaction", Xid), ("gid", Text), ("prepared", TimestampTz), ("ownerid", Oid), ("dbid", Oid),
    ];
    1371 pg_lock_status() "pg_locks" [
        ("locktype", Text), ("database", Oid), ("relation", Oid), ("page", Int4), ("tuple", Int2),
        ("virtualxid", Text), ("transactionid", Xid), ("classid", Oid), ("objid", Oid), ("objsubid", Int2),
        ("virtualtransaction", Text), ("pid", Int4), ("mode", Text), ("granted", Bool), ("fastpath", Bool),
        ("waitstart", TimestampTz),
    ];
    3400 pg_config() "pg_config" [
        ("name", Text), ("setting", Text),
    ];
    3329 pg_show_all_file_settings() "pg_file_settings" [
        ("sourcefile", Text), ("sourceline", Int4), ("seqno", Int4), ("name", Text), ("setting", Text),
        ("applied", Bool), ("error", Text),
    ];
    3401 pg_hba_file_rules() "pg_hba_file_rules" [
        ("line_number", Int4), ("type", Text), ("database", TextArray), ("user_name", TextArray),
        ("address", Text), ("netmask", Text), ("auth_method", Text), ("options", TextArray), ("error", Text),
    ];
    6250 pg_ident_file_mappings() "pg_ident_file_mappings" [
        ("line_number", Int4), ("map_name", Text), ("sys_name", Text), ("pg_username", Text), ("error", Text),
    ];
    2599 pg_timezone_abbrevs() "pg_timezone_abbrevs" [
        ("abbrev", Text), ("utc_offset", Interval), ("is_dst", Bool),
    ];
    5052 pg_get_shmem_allocations() "pg_shmem_allocations" [
        ("name", Text), ("off", Int8), ("size", Int8), ("allocated_size", Int8),
    ];
    2282 pg_get_backend_memory_contexts() "pg_backend_memory_contexts" [
        ("name", Text), ("ident", Text), ("parent", Text), ("level", Int4), ("total_bytes", Int8),
        ("total_nblocks", Int8), ("free_bytes", Int8), ("free_chunks", Int8), ("used_bytes", Int8),
    ];
    3781 pg_get_replication_slots() "pg_replication_slots" [
        ("slot_name", Name), ("plugin", Name), ("slot_type", Text), ("datoid", Oid), ("temporary", Bool),
        ("active", Bool), ("active_pid", Int4), ("xmin", Xid), ("catalog_xmin", Xid), ("restart_lsn", PgLsn),
        ("confirmed_flush_lsn", PgLsn), ("wal_status", Text), ("safe_wal_size", Int8), ("two_phase", Bool),
    ];
    6014 pg_show_replication_origin_status() "pg_replication_origin_status" [
        ("local_id", Oid), ("external_id", Text), ("remote_lsn", PgLsn), ("local_lsn", PgLsn),
    ];
    3099 pg_stat_get_wal_senders() "pg_stat_replication" [
        ("pid", Int4), ("state", Text), ("sent_lsn", PgLsn), ("write_lsn", PgLsn), ("flush_lsn", PgLsn),
        ("replay_lsn", PgLsn), ("write_lag", Interval), ("flush_lag", Interval), ("replay_lag", Interval),
        ("sync_priority", Int4), ("sync_state", Text), ("reply_time", TimestampTz),
    ];
    3317 pg_stat_get_wal_receiver() "pg_stat_wal_receiver" [
        ("pid", Int4), ("status", Text), ("receive_start_lsn", PgLsn), ("receive_start_tli", Int4),
        ("written_lsn", PgLsn), ("flushed_lsn", PgLsn), ("received_tli", Int4),
        ("last_msg_send_time", TimestampTz), ("last_msg_receipt_time", TimestampTz),
        ("latest_end_lsn", PgLsn), ("latest_end_time", TimestampTz), ("slot_name", Text),
        ("sender_host", Text), ("sender_port", Int4), ("conninfo", Text),
    ];
    6118 pg_stat_get_subscription(Oid) "pg_stat_subscription" [
        ("subid", Oid), ("relid", Oid), ("pid", Int4), ("received_lsn", PgLsn),
        ("last_msg_send_time", TimestampTz), ("last_msg_receipt_time", TimestampTz),
        ("latest_end_lsn", PgLsn), ("latest_end_time", TimestampTz),
    ];
    3195 pg_stat_get_archiver() "pg_stat_archiver" [
        ("archived_count", Int8), ("last_archived_wal", Text), ("last_archived_time", TimestampTz),
        ("failed_count", Int8), ("last_failed_wal", Text), ("last_failed_time", TimestampTz),
        ("stats_reset", TimestampTz),
    ];
    2306 pg_stat_get_slru() "pg_stat_slru" [
        ("name", Text), ("blks_zeroed", Int8), ("blks_hit", Int8), ("blks_read", Int8),
        ("blks_written", Int8), ("blks_exists", Int8), ("flushes", Int8), ("truncates", Int8),
        ("stats_reset", TimestampTz),
    ];
    1136 pg_stat_get_wal() "pg_stat_wal" [
        ("wal_records", Int8), ("wal_fpi", Int8), ("wal_bytes", Numeric), ("wal_buffers_full", Int8),
        ("wal_write", Int8), ("wal_sync", Int8), ("wal_write_time", Float8), ("wal_sync_time", Float8),
        ("stats_reset", TimestampTz),
    ];
    6248 pg_stat_get_recovery_prefetch() "pg_stat_recovery_prefetch" [
        ("stats_reset", TimestampTz), ("prefetch", Int8), ("hit", Int8), ("skip_init", Int8),
        ("skip_new", Int8), ("skip_fpw", Int8), ("skip_rep", Int8), ("wal_distance", Int4),
        ("block_distance", Int4), ("io_depth", Int4),
    ];
    2022 pg_stat_get_activity(Int4) "pg_stat_activity" [
        ("datid", Oid), ("pid", Int4), ("usesysid", Oid), ("application_name", Text), ("state", Text),
        ("query", Text), ("wait_event_type", Text), ("wait_event", Text), ("xact_start", TimestampTz),
        ("query_start", TimestampTz), ("backend_start", TimestampTz), ("state_change", TimestampTz),
        ("client_addr", Inet), ("client_hostname", Text), ("client_port", Int4), ("backend_xid", Xid),
        ("backend_xmin", Xid), ("backend_type", Text), ("ssl", Bool), ("sslversion", Text),
        ("sslcipher", Text), ("sslbits", Int4), ("ssl_client_dn", Text), ("ssl_client_serial", Numeric),
        ("ssl_issuer_dn", Text), ("gss_auth", Bool), ("gss_princ", Text), ("gss_enc", Bool),
        ("leader_pid", Int4), ("query_id", Int8),
    ];
}
