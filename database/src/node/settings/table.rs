//! The definition of every session setting: its name, default, type and description.

use super::support::{
    ALWAYS_MET, BACKSLASH_QUOTE, CURRENCY, DEADLOCKS, DURABILITY, ENGLISH, ERRORS, KEEPALIVES,
    MEMORY, NUMERIC_LOCALES, PLANNER, QUOTING, STORAGE, Support, TEXT_SEARCH, TRACKING,
    TRANSACTION_TIMEOUT,
};

/// The name of the setting that holds the idempotency key.
pub(crate) const IDEMPOTENCY_KEY: &str = "rotabase.idempotency_key";

/// The PostgreSQL version reported to clients, which use it to choose their catalog queries.
pub const SERVER_VERSION: &str = "15.8";

/// [`SERVER_VERSION`] in the numeric form of `server_version_num`.
pub const SERVER_VERSION_NUM: &str = "150008";

/// The type of a setting, which determines how values are validated and normalised.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SettingKind {
    /// `on` or `off`.
    Bool,
    /// An integer between an inclusive minimum and maximum.
    Int(i64, i64),
    /// A duration with this minimum in milliseconds. Accepts PostgreSQL's time units.
    Milliseconds(i64),
    /// A size with this minimum in kilobytes. Accepts PostgreSQL's memory units.
    Kilobytes(i64),
    /// A non-negative real number.
    Real,
    /// One of these words.
    Word(&'static [&'static str]),
    /// Any string.
    Text,
    /// A read-only setting.
    Fixed,
    /// A client encoding.
    Encoding,
    /// A time zone.
    TimeZone,
    /// A `DateStyle` value.
    DateStyle,
    /// A list of identifiers, as in `search_path`.
    List,
    /// A position token.
    Position,
    /// A timestamp, or the empty string for the present.
    Instant,
}

/// The definition of one setting.
pub(crate) struct Setting {
    pub(crate) name: &'static str,
    pub(crate) default: &'static str,
    pub(crate) kind: SettingKind,
    pub(super) description: &'static str,
    pub(super) support: Support,
}

/// The settings whose changes are reported to the client with a ParameterStatus message, in alphabetical order.
pub(crate) const REPORTED: [&str; 14] = [
    "application_name",
    "client_encoding",
    "datestyle",
    "default_transaction_read_only",
    "in_hot_standby",
    "integer_datetimes",
    "intervalstyle",
    "is_superuser",
    "rotabase.scenario",
    "server_encoding",
    "server_version",
    "session_authorization",
    "standard_conforming_strings",
    "timezone",
];

/// The settings that only a superuser may change, because other roles could use them to evade logging.
const FOR_SUPERUSERS: [&str; 7] = [
    "log_connections",
    "log_disconnections",
    "log_duration",
    "log_min_duration_statement",
    "log_min_error_statement",
    "log_parameter_max_length_on_error",
    "log_statement",
];

/// Returns whether only a superuser may change the setting `name`.
pub(crate) fn is_for_superusers(name: &str) -> bool {
    FOR_SUPERUSERS.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// The schema that contains the server's monitoring views.
pub(super) const SERVER_SCHEMA: &str = "rotabase";

/// Defines a setting that takes effect, or a read-only one.
const fn setting(
    name: &'static str,
    default: &'static str,
    kind: SettingKind,
    description: &'static str,
) -> Setting {
    Setting { name, default, kind, description, support: Support::Full }
}

/// Returns a setting that clients cannot change.
const fn fixed(name: &'static str, default: &'static str, description: &'static str) -> Setting {
    setting(name, default, SettingKind::Fixed, description)
}

/// Defines a setting that no code reads, and that exists only so that PostgreSQL clients can set or show it.
const fn accepted(
    name: &'static str,
    default: &'static str,
    kind: SettingKind,
    support: Support,
) -> Setting {
    let description = "Accepted for compatibility with PostgreSQL.";
    Setting { name, default, kind, description, support }
}

const ISOLATION: &[&str] =
    &["serializable", "repeatable read", "read committed", "read uncommitted"];
const LEVELS: &[&str] = &[
    "debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "info", "notice", "warning",
    "error",
];

/// The values of `log_min_error_statement`, in PostgreSQL's order.
const SEVERITIES: &[&str] = &[
    "debug5", "debug4", "debug3", "debug2", "debug1", "info", "notice", "warning", "error", "log",
    "fatal", "panic",
];

/// All settings. The version numbers are those of PostgreSQL 15, because clients select features by them.
pub(crate) const SETTINGS: &[Setting] = &[
    setting(
        "application_name",
        "",
        SettingKind::Text,
        "Application name reported in logs and in event metadata.",
    ),
    accepted("array_nulls", "on", SettingKind::Word(&["on"]), ALWAYS_MET),
    accepted("autovacuum_max_workers", "0", SettingKind::Fixed, ALWAYS_MET),
    accepted(
        "backslash_quote",
        "safe_encoding",
        SettingKind::Word(&["safe_encoding", "on", "off"]),
        BACKSLASH_QUOTE,
    ),
    fixed("block_size", "8192", "Size of a disk block, in bytes."),
    setting(
        "bytea_output",
        "hex",
        SettingKind::Word(&["hex", "escape"]),
        "Output format of bytea.",
    ),
    accepted("check_function_bodies", "on", SettingKind::Bool, ALWAYS_MET),
    setting(
        "client_encoding",
        "UTF8",
        SettingKind::Encoding,
        "Character set encoding of the client.",
    ),
    setting(
        "client_min_messages",
        "notice",
        SettingKind::Word(LEVELS),
        "Lowest message severity that is sent to the client.",
    ),
    accepted(
        "constraint_exclusion",
        "partition",
        SettingKind::Word(&["partition", "on", "off"]),
        PLANNER,
    ),
    accepted("cpu_index_tuple_cost", "0.005", SettingKind::Real, PLANNER),
    accepted("cpu_operator_cost", "0.0025", SettingKind::Real, PLANNER),
    accepted("cpu_tuple_cost", "0.01", SettingKind::Real, PLANNER),
    accepted("cursor_tuple_fraction", "0.1", SettingKind::Real, PLANNER),
    setting(
        "datestyle",
        "ISO, MDY",
        SettingKind::DateStyle,
        "Output format of dates, and the field order of ambiguous date input.",
    ),
    fixed("data_directory", "", "Data directory of the server."),
    accepted("deadlock_timeout", "1s", SettingKind::Milliseconds(1), DEADLOCKS),
    fixed(
        "debug_assertions",
        if cfg!(debug_assertions) { "on" } else { "off" },
        "Whether the server is a development build, which checks internal assertions and is slow.",
    ),
    accepted("default_statistics_target", "100", SettingKind::Int(1, 10_000), PLANNER),
    accepted("default_table_access_method", "heap", SettingKind::Text, STORAGE),
    accepted("default_tablespace", "", SettingKind::Text, STORAGE),
    accepted("default_text_search_config", "pg_catalog.simple", SettingKind::Text, TEXT_SEARCH),
    accepted("default_toast_compression", "pglz", SettingKind::Word(&["pglz", "lz4"]), STORAGE),
    accepted("default_transaction_deferrable", "off", SettingKind::Bool, ALWAYS_MET),
    setting(
        "default_transaction_isolation",
        "read committed",
        SettingKind::Word(ISOLATION),
        "Isolation level of new transactions.",
    ),
    setting(
        "default_transaction_read_only",
        "off",
        SettingKind::Bool,
        "Whether new transactions are read-only.",
    ),
    accepted("effective_cache_size", "4GB", SettingKind::Kilobytes(8), PLANNER),
    accepted("enable_async_append", "on", SettingKind::Bool, PLANNER),
    accepted("enable_bitmapscan", "on", SettingKind::Bool, PLANNER),
    accepted("enable_gathermerge", "on", SettingKind::Bool, PLANNER),
    accepted("enable_hashagg", "on", SettingKind::Bool, PLANNER),
    accepted("enable_hashjoin", "on", SettingKind::Bool, PLANNER),
    accepted("enable_incremental_sort", "on", SettingKind::Bool, PLANNER),
    accepted("enable_indexonlyscan", "on", SettingKind::Bool, PLANNER),
    accepted("enable_indexscan", "on", SettingKind::Bool, PLANNER),
    accepted("enable_material", "on", SettingKind::Bool, PLANNER),
    accepted("enable_memoize", "on", SettingKind::Bool, PLANNER),
    accepted("enable_mergejoin", "on", SettingKind::Bool, PLANNER),
    accepted("enable_nestloop", "on", SettingKind::Bool, PLANNER),
    accepted("enable_parallel_append", "on", SettingKind::Bool, PLANNER),
    accepted("enable_parallel_hash", "on", SettingKind::Bool, PLANNER),
    accepted("enable_partition_pruning", "on", SettingKind::Bool, PLANNER),
    accepted("enable_partitionwise_aggregate", "off", SettingKind::Bool, PLANNER),
    accepted("enable_partitionwise_join", "off", SettingKind::Bool, PLANNER),
    accepted("enable_seqscan", "on", SettingKind::Bool, PLANNER),
    accepted("enable_sort", "on", SettingKind::Bool, PLANNER),
    accepted("enable_tidscan", "on", SettingKind::Bool, PLANNER),
    accepted("escape_string_warning", "on", SettingKind::Bool, ALWAYS_MET),
    accepted("exit_on_error", "off", SettingKind::Bool, ERRORS),
    setting(
        "extra_float_digits",
        "1",
        SettingKind::Int(-15, 3),
        "Extra digits shown for floating-point values.",
    ),
    accepted("from_collapse_limit", "8", SettingKind::Int(1, 2_147_483_647), PLANNER),
    accepted("geqo", "on", SettingKind::Bool, PLANNER),
    accepted("geqo_threshold", "12", SettingKind::Int(2, 2_147_483_647), PLANNER),
    accepted("gin_fuzzy_search_limit", "0", SettingKind::Int(0, 2_147_483_647), TEXT_SEARCH),
    accepted("hash_mem_multiplier", "2", SettingKind::Real, MEMORY),
    setting(
        "idle_in_transaction_session_timeout",
        "0",
        SettingKind::Milliseconds(0),
        "Maximum idle time within a transaction before the session is terminated, in milliseconds. 0 disables \
         the limit.",
    ),
    setting(
        "idle_session_timeout",
        "0",
        SettingKind::Milliseconds(0),
        "Maximum idle time outside a transaction before the session is terminated, in milliseconds. 0 disables \
         the limit.",
    ),
    fixed("in_hot_standby", "off", "Whether this node is a read replica."),
    fixed("integer_datetimes", "on", "Whether dates and times are stored as integers."),
    setting(
        "intervalstyle",
        "postgres",
        SettingKind::Word(&["postgres", "postgres_verbose", "sql_standard", "iso_8601"]),
        "Output format of intervals.",
    ),
    fixed("is_superuser", "on", "Whether the current user is a superuser."),
    accepted("jit", "off", SettingKind::Bool, PLANNER),
    accepted("jit_above_cost", "100000", SettingKind::Real, PLANNER),
    accepted("join_collapse_limit", "8", SettingKind::Int(1, 2_147_483_647), PLANNER),
    fixed("lc_collate", "C", "Collation locale. Text sorts in byte order."),
    fixed("lc_ctype", "C.UTF-8", "Locale for character classification."),
    accepted("lc_messages", "C", SettingKind::Text, ENGLISH),
    accepted("lc_monetary", "C", SettingKind::Text, CURRENCY),
    Setting {
        support: NUMERIC_LOCALES,
        ..setting(
            "lc_numeric",
            "C",
            SettingKind::Text,
            "Locale of the separators D and G in to_char and to_number.",
        )
    },
    accepted("lc_time", "C", SettingKind::Text, ENGLISH),
    fixed("listen_addresses", "", "Address on which the server listens for clients."),
    setting(
        "lock_timeout",
        "0",
        SettingKind::Milliseconds(0),
        "Maximum wait for a row lock or an advisory lock, in milliseconds. 0 disables the limit.",
    ),
    setting("log_connections", "off", SettingKind::Bool, "Logs each successful connection."),
    setting("log_disconnections", "off", SettingKind::Bool, "Logs the end of each session."),
    setting(
        "log_duration",
        "off",
        SettingKind::Bool,
        "Logs the duration of each completed statement.",
    ),
    setting(
        "log_min_duration_statement",
        "-1",
        SettingKind::Milliseconds(-1),
        "Minimum duration of statements to log, in milliseconds. -1 disables this logging.",
    ),
    setting(
        "log_min_error_statement",
        "error",
        SettingKind::Word(SEVERITIES),
        "Logs each failed statement, unless the value is log, fatal or panic.",
    ),
    setting(
        "log_parameter_max_length_on_error",
        "0",
        SettingKind::Int(-1, 1_073_741_823),
        "Bytes of each parameter to log with a failed statement. -1 logs the whole values.",
    ),
    setting(
        "log_statement",
        "none",
        SettingKind::Word(&["none", "ddl", "mod", "all"]),
        "Statements to log: none, ddl (changes to roles and views), mod (all changes) or all.",
    ),
    accepted("maintenance_work_mem", "64MB", SettingKind::Kilobytes(1024), MEMORY),
    fixed("max_connections", "1000", "Maximum number of concurrent sessions."),
    fixed("max_identifier_length", "63", "Maximum length of an identifier, in bytes."),
    fixed("max_index_keys", "32", "Maximum number of columns in an index."),
    accepted("max_parallel_workers", "8", SettingKind::Int(0, 1024), PLANNER),
    accepted("max_parallel_workers_per_gather", "2", SettingKind::Int(0, 1024), PLANNER),
    accepted("max_prepared_transactions", "0", SettingKind::Fixed, ALWAYS_MET),
    accepted("parallel_setup_cost", "1000", SettingKind::Real, PLANNER),
    accepted("parallel_tuple_cost", "0.1", SettingKind::Real, PLANNER),
    accepted(
        "password_encryption",
        "scram-sha-256",
        SettingKind::Word(&["scram-sha-256"]),
        ALWAYS_MET,
    ),
    setting(
        "pg_stat_statements.track",
        "top",
        SettingKind::Word(&["none", "top", "all"]),
        "With none, pg_stat_statements and the latency histogram omit the session's statements.",
    ),
    accepted(
        "plan_cache_mode",
        "auto",
        SettingKind::Word(&["auto", "force_generic_plan", "force_custom_plan"]),
        PLANNER,
    ),
    fixed("port", "7432", "TCP port on which the server listens for clients."),
    accepted("quote_all_identifiers", "off", SettingKind::Bool, QUOTING),
    accepted("random_page_cost", "4", SettingKind::Real, PLANNER),
    setting(
        "role",
        "none",
        SettingKind::Text,
        "Role whose privileges are checked. The value none selects the session user.",
    ),
    setting(
        "rotabase.as_of",
        "",
        SettingKind::Instant,
        "Point in time as of which queries read the schedule. Empty reads the current schedule.",
    ),
    setting(
        super::CONSISTENCY,
        "session",
        SettingKind::Word(&["session", "eventual", "strong"]),
        "Read consistency level, which determines the writes that a SELECT waits for. The default is strong on cluster members, and otherwise session.",
    ),
    setting(
        "rotabase.correlation_id",
        "",
        SettingKind::Text,
        "Client-defined id that is stored with every event that the session causes.",
    ),
    setting(
        IDEMPOTENCY_KEY,
        "",
        SettingKind::Text,
        "Key of the session's next change, of at most 200 bytes. Only one change commits per role and key.",
    ),
    setting(
        "rotabase.note",
        "",
        SettingKind::Text,
        "Reason that is stored with the session's subsequent changes.",
    ),
    fixed(
        "rotabase.position",
        "0",
        "Log position that covers this session's writes and rotabase.read_after.",
    ),
    setting(
        "rotabase.read_after",
        "",
        SettingKind::Position,
        "Log position that every SELECT waits for.",
    ),
    setting(
        "rotabase.scenario",
        "",
        SettingKind::Text,
        "Scenario that statements read and change. Empty selects the plan.",
    ),
    setting(
        "rotabase.verdict",
        "off",
        SettingKind::Bool,
        "Whether each writing statement returns a notice with the violations that it added and resolved.",
    ),
    accepted("row_security", "on", SettingKind::Bool, ALWAYS_MET),
    setting(
        "search_path",
        "\"$user\", public",
        SettingKind::List,
        "Schema search order for unqualified names.",
    ),
    accepted("seq_page_cost", "1", SettingKind::Real, PLANNER),
    fixed("server_encoding", "UTF8", "Character set encoding of the server."),
    fixed(
        "server_version",
        SERVER_VERSION,
        "PostgreSQL version that the server is compatible with.",
    ),
    fixed(
        "server_version_num",
        SERVER_VERSION_NUM,
        "PostgreSQL version that the server is compatible with, as an integer.",
    ),
    setting("session_authorization", "", SettingKind::Text, "Name of the session user."),
    fixed("ssl", "off", "Whether clients can connect through TLS."),
    setting(
        "standard_conforming_strings",
        "on",
        SettingKind::Word(&["on"]),
        "Whether backslashes in ordinary string literals are treated literally.",
    ),
    setting(
        "statement_timeout",
        "0",
        SettingKind::Milliseconds(0),
        "Maximum duration of a statement, in milliseconds. 0 disables the limit.",
    ),
    fixed(
        "superuser_reserved_connections",
        "3",
        "Number of connection slots reserved for superusers.",
    ),
    accepted("synchronize_seqscans", "on", SettingKind::Bool, ALWAYS_MET),
    accepted(
        "synchronous_commit",
        "on",
        SettingKind::Word(&["on", "off", "local", "remote_write", "remote_apply"]),
        DURABILITY,
    ),
    accepted("tcp_keepalives_count", "0", SettingKind::Int(0, 2_147_483_647), KEEPALIVES),
    accepted("tcp_keepalives_idle", "0", SettingKind::Int(0, 2_147_483_647), KEEPALIVES),
    accepted("tcp_keepalives_interval", "0", SettingKind::Int(0, 2_147_483_647), KEEPALIVES),
    accepted("tcp_user_timeout", "0", SettingKind::Milliseconds(0), KEEPALIVES),
    accepted("temp_buffers", "8MB", SettingKind::Kilobytes(800), MEMORY),
    setting(
        "timezone",
        "UTC",
        SettingKind::TimeZone,
        "Time zone for displaying and interpreting timestamps.",
    ),
    accepted("track_activities", "on", SettingKind::Bool, TRACKING),
    accepted("track_io_timing", "off", SettingKind::Bool, TRACKING),
    accepted("transaction_deferrable", "off", SettingKind::Bool, ALWAYS_MET),
    setting(
        "transaction_isolation",
        "read committed",
        SettingKind::Word(ISOLATION),
        "Isolation level of the current transaction.",
    ),
    setting(
        "transaction_read_only",
        "off",
        SettingKind::Bool,
        "Whether the current transaction is read-only.",
    ),
    accepted("transaction_timeout", "0", SettingKind::Milliseconds(0), TRANSACTION_TIMEOUT),
    accepted("transform_null_equals", "off", SettingKind::Word(&["off"]), ALWAYS_MET),
    fixed("unix_socket_directories", "", "Directory of the Unix-domain socket for local clients."),
    accepted("work_mem", "64MB", SettingKind::Kilobytes(64), MEMORY),
    accepted("xmloption", "content", SettingKind::Text, ALWAYS_MET),
];

/// Returns the spelling that `SHOW ALL` and ParameterStatus use, which is in mixed case for a few settings.
pub(crate) fn display_name(name: &'static str) -> &'static str {
    match name {
        "datestyle" => "DateStyle",
        "timezone" => "TimeZone",
        "intervalstyle" => "IntervalStyle",
        name => name,
    }
}
