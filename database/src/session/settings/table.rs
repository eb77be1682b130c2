//! The definition of every session setting: its name, default, type and description. [`super`] holds a session's
//! values.

/// The PostgreSQL version reported to clients, which use it to choose their catalog queries.
pub const SERVER_VERSION: &str = "15.8";

/// [`SERVER_VERSION`] in the numeric form of `server_version_num`.
pub const SERVER_VERSION_NUM: &str = "150008";

/// The type of a setting, which determines how values are validated and normalised.
#[derive(Clone, Copy, Debug)]
pub(super) enum SettingKind {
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
pub(super) struct Setting {
    pub(super) name: &'static str,
    pub(super) default: &'static str,
    pub(super) kind: SettingKind,
    /// Whether changes are reported to the client with a ParameterStatus message.
    pub(super) reported: bool,
    pub(super) description: &'static str,
}

/// The settings that only a superuser may change, because other roles could use them to evade logging.
const FOR_SUPERUSERS: [&str; 5] = [
    "log_connections",
    "log_disconnections",
    "log_duration",
    "log_min_duration_statement",
    "log_statement",
];

/// Returns whether only a superuser may change the setting `name`.
pub(crate) fn is_for_superusers(name: &str) -> bool {
    FOR_SUPERUSERS.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// The schema that contains the server's monitoring views.
pub(super) const SERVER_SCHEMA: &str = "rotabase";

const fn setting(
    name: &'static str,
    default: &'static str,
    kind: SettingKind,
    reported: bool,
    description: &'static str,
) -> Setting {
    Setting { name, default, kind, reported, description }
}

const ISOLATION: &[&str] =
    &["serializable", "repeatable read", "read committed", "read uncommitted"];
const LEVELS: &[&str] = &[
    "debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "info", "notice", "warning",
    "error",
];

/// All settings. The version numbers are those of PostgreSQL 15, because clients select features by them.
pub(super) const SETTINGS: &[Setting] = &[
    setting(
        "application_name",
        "",
        SettingKind::Text,
        true,
        "Names the client in logs and in the metadata of events.",
    ),
    setting("array_nulls", "on", SettingKind::Word(&["on"]), false, "Accepted for compatibility."),
    setting(
        "backslash_quote",
        "safe_encoding",
        SettingKind::Word(&["safe_encoding", "on", "off"]),
        false,
        "Accepted for compatibility.",
    ),
    setting("block_size", "8192", SettingKind::Fixed, false, "Size of a disk block."),
    setting(
        "bytea_output",
        "hex",
        SettingKind::Word(&["hex", "escape"]),
        false,
        "Output format of bytea.",
    ),
    setting("check_function_bodies", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting(
        "client_encoding",
        "UTF8",
        SettingKind::Encoding,
        true,
        "The encoding that the client reads and writes.",
    ),
    setting(
        "client_min_messages",
        "notice",
        SettingKind::Word(LEVELS),
        false,
        "The least severe message that is sent.",
    ),
    setting(
        "constraint_exclusion",
        "partition",
        SettingKind::Word(&["partition", "on", "off"]),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "cpu_index_tuple_cost",
        "0.005",
        SettingKind::Real,
        false,
        "Accepted for compatibility.",
    ),
    setting("cpu_operator_cost", "0.0025", SettingKind::Real, false, "Accepted for compatibility."),
    setting("cpu_tuple_cost", "0.01", SettingKind::Real, false, "Accepted for compatibility."),
    setting(
        "cursor_tuple_fraction",
        "0.1",
        SettingKind::Real,
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "datestyle",
        "ISO, MDY",
        SettingKind::DateStyle,
        true,
        "Format of dates, and the order of their numbers.",
    ),
    setting("data_directory", "", SettingKind::Fixed, false, "The directory of the database."),
    setting(
        "deadlock_timeout",
        "1s",
        SettingKind::Milliseconds(1),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "default_statistics_target",
        "100",
        SettingKind::Int(1, 10_000),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "default_table_access_method",
        "heap",
        SettingKind::Text,
        false,
        "Accepted for compatibility.",
    ),
    setting("default_tablespace", "", SettingKind::Text, false, "Accepted for compatibility."),
    setting(
        "default_text_search_config",
        "pg_catalog.simple",
        SettingKind::Text,
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "default_toast_compression",
        "pglz",
        SettingKind::Word(&["pglz", "lz4"]),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "default_transaction_deferrable",
        "off",
        SettingKind::Bool,
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "default_transaction_isolation",
        "read committed",
        SettingKind::Word(ISOLATION),
        false,
        "Isolation of new transactions.",
    ),
    setting(
        "default_transaction_read_only",
        "off",
        SettingKind::Bool,
        true,
        "Whether new transactions are read-only.",
    ),
    setting(
        "effective_cache_size",
        "4GB",
        SettingKind::Kilobytes(8),
        false,
        "Accepted for compatibility.",
    ),
    setting("enable_async_append", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_bitmapscan", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_gathermerge", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_hashagg", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_hashjoin", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting(
        "enable_incremental_sort",
        "on",
        SettingKind::Bool,
        false,
        "Accepted for compatibility.",
    ),
    setting("enable_indexonlyscan", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_indexscan", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_material", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_memoize", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_mergejoin", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_nestloop", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting(
        "enable_parallel_append",
        "on",
        SettingKind::Bool,
        false,
        "Accepted for compatibility.",
    ),
    setting("enable_parallel_hash", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting(
        "enable_partition_pruning",
        "on",
        SettingKind::Bool,
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "enable_partitionwise_aggregate",
        "off",
        SettingKind::Bool,
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "enable_partitionwise_join",
        "off",
        SettingKind::Bool,
        false,
        "Accepted for compatibility.",
    ),
    setting("enable_seqscan", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_sort", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("enable_tidscan", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("escape_string_warning", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("exit_on_error", "off", SettingKind::Bool, false, "Accepted for compatibility."),
    setting(
        "extra_float_digits",
        "1",
        SettingKind::Int(-15, 3),
        false,
        "Digits of floating-point output.",
    ),
    setting(
        "from_collapse_limit",
        "8",
        SettingKind::Int(1, 2_147_483_647),
        false,
        "Accepted for compatibility.",
    ),
    setting("geqo", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting(
        "geqo_threshold",
        "12",
        SettingKind::Int(2, 2_147_483_647),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "gin_fuzzy_search_limit",
        "0",
        SettingKind::Int(0, 2_147_483_647),
        false,
        "Accepted for compatibility.",
    ),
    setting("hash_mem_multiplier", "2", SettingKind::Real, false, "Accepted for compatibility."),
    setting(
        "idle_in_transaction_session_timeout",
        "0",
        SettingKind::Milliseconds(0),
        false,
        "Ends a session that idles in a transaction.",
    ),
    setting(
        "idle_session_timeout",
        "0",
        SettingKind::Milliseconds(0),
        false,
        "Ends a session that idles.",
    ),
    setting(
        "in_hot_standby",
        "off",
        SettingKind::Fixed,
        true,
        "Whether this node is a read replica.",
    ),
    setting("integer_datetimes", "on", SettingKind::Fixed, true, "Times are integers."),
    setting(
        "intervalstyle",
        "postgres",
        SettingKind::Word(&["postgres", "postgres_verbose", "sql_standard", "iso_8601"]),
        true,
        "Output format of intervals.",
    ),
    setting(
        "is_superuser",
        "on",
        SettingKind::Fixed,
        true,
        "Whether the user is an administrator.",
    ),
    setting("jit", "off", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("jit_above_cost", "100000", SettingKind::Real, false, "Accepted for compatibility."),
    setting(
        "join_collapse_limit",
        "8",
        SettingKind::Int(1, 2_147_483_647),
        false,
        "Accepted for compatibility.",
    ),
    setting("lc_collate", "C", SettingKind::Fixed, false, "Text sorts by its bytes."),
    setting("lc_ctype", "C.UTF-8", SettingKind::Fixed, false, "Character classes."),
    setting("lc_messages", "C", SettingKind::Text, false, "Language of messages."),
    setting("lc_monetary", "C", SettingKind::Text, false, "Accepted for compatibility."),
    setting("lc_numeric", "C", SettingKind::Text, false, "Accepted for compatibility."),
    setting("lc_time", "C", SettingKind::Text, false, "Accepted for compatibility."),
    setting(
        "listen_addresses",
        "",
        SettingKind::Fixed,
        false,
        "The address that clients connect to.",
    ),
    setting(
        "lock_timeout",
        "0",
        SettingKind::Milliseconds(0),
        false,
        "Longest wait for a row lock before a statement fails, in milliseconds. 0 disables the limit.",
    ),
    setting("log_connections", "off", SettingKind::Bool, false, "Logs each session that begins."),
    setting("log_disconnections", "off", SettingKind::Bool, false, "Logs each session that ends."),
    setting(
        "log_duration",
        "off",
        SettingKind::Bool,
        false,
        "Logs how long each statement has taken.",
    ),
    setting(
        "log_min_duration_statement",
        "-1",
        SettingKind::Milliseconds(-1),
        false,
        "Logs statements that have taken at least so long; -1 for none.",
    ),
    setting(
        "log_statement",
        "none",
        SettingKind::Word(&["none", "ddl", "mod", "all"]),
        false,
        "Logs statements: those that change roles and views, those that change anything, or all.",
    ),
    setting(
        "maintenance_work_mem",
        "64MB",
        SettingKind::Kilobytes(1024),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "max_connections",
        "1000",
        SettingKind::Fixed,
        false,
        "How many sessions there can be.",
    ),
    setting("max_identifier_length", "63", SettingKind::Fixed, false, "The longest name."),
    setting("max_index_keys", "32", SettingKind::Fixed, false, "The most columns of an index."),
    setting(
        "max_parallel_workers",
        "8",
        SettingKind::Int(0, 1024),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "max_parallel_workers_per_gather",
        "2",
        SettingKind::Int(0, 1024),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "max_prepared_transactions",
        "0",
        SettingKind::Fixed,
        false,
        "Accepted for compatibility.",
    ),
    setting("parallel_setup_cost", "1000", SettingKind::Real, false, "Accepted for compatibility."),
    setting("parallel_tuple_cost", "0.1", SettingKind::Real, false, "Accepted for compatibility."),
    setting(
        "password_encryption",
        "scram-sha-256",
        SettingKind::Word(&["scram-sha-256"]),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "plan_cache_mode",
        "auto",
        SettingKind::Word(&["auto", "force_generic_plan", "force_custom_plan"]),
        false,
        "Accepted for compatibility.",
    ),
    setting("port", "7432", SettingKind::Fixed, false, "The port that clients connect to."),
    setting(
        "quote_all_identifiers",
        "off",
        SettingKind::Bool,
        false,
        "Accepted for compatibility.",
    ),
    setting("random_page_cost", "4", SettingKind::Real, false, "Accepted for compatibility."),
    setting(
        "role",
        "none",
        SettingKind::Text,
        false,
        "The role that privileges are checked for; none is the session user.",
    ),
    setting(
        "rotabase.as_of",
        "",
        SettingKind::Instant,
        false,
        "Reads the schedule as it was at this instant; empty for now.",
    ),
    setting(
        "rotabase.consistency",
        "session",
        SettingKind::Word(&["session", "eventual", "strong"]),
        false,
        "What a SELECT has to see.",
    ),
    setting(
        "rotabase.correlation_id",
        "",
        SettingKind::Text,
        false,
        "The client's own id, kept with every event it causes.",
    ),
    setting(
        "rotabase.note",
        "",
        SettingKind::Text,
        false,
        "Why the changes that follow are made; kept with them.",
    ),
    setting(
        "rotabase.position",
        "0",
        SettingKind::Fixed,
        false,
        "The position up to which this session has written, or was told to read.",
    ),
    setting(
        "rotabase.read_after",
        "",
        SettingKind::Position,
        false,
        "A position that every SELECT waits for.",
    ),
    setting(
        "rotabase.verdict",
        "off",
        SettingKind::Bool,
        false,
        "Whether each statement that stores something tells what it did to violations.",
    ),
    setting("row_security", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting(
        "search_path",
        "\"$user\", public",
        SettingKind::List,
        false,
        "The schemas that unqualified names are looked up in.",
    ),
    setting("seq_page_cost", "1", SettingKind::Real, false, "Accepted for compatibility."),
    setting("server_encoding", "UTF8", SettingKind::Fixed, true, "The server's encoding."),
    setting(
        "server_version",
        SERVER_VERSION,
        SettingKind::Fixed,
        true,
        "The version of PostgreSQL that clients can expect.",
    ),
    setting(
        "server_version_num",
        SERVER_VERSION_NUM,
        SettingKind::Fixed,
        false,
        "The same as a number.",
    ),
    setting("session_authorization", "", SettingKind::Text, true, "The session user."),
    setting("ssl", "off", SettingKind::Fixed, false, "Whether clients can connect through TLS."),
    setting(
        "standard_conforming_strings",
        "on",
        SettingKind::Word(&["on"]),
        true,
        "Backslashes in strings are ordinary.",
    ),
    setting(
        "statement_timeout",
        "0",
        SettingKind::Milliseconds(0),
        false,
        "Cancels a statement that takes longer.",
    ),
    setting(
        "superuser_reserved_connections",
        "3",
        SettingKind::Fixed,
        false,
        "How many of the sessions are for administrators alone.",
    ),
    setting("synchronize_seqscans", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting(
        "synchronous_commit",
        "on",
        SettingKind::Word(&["on", "off", "local", "remote_write", "remote_apply"]),
        false,
        "Every commit is durable before it is acknowledged, whatever is set.",
    ),
    setting(
        "tcp_keepalives_count",
        "0",
        SettingKind::Int(0, 2_147_483_647),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "tcp_keepalives_idle",
        "0",
        SettingKind::Int(0, 2_147_483_647),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "tcp_keepalives_interval",
        "0",
        SettingKind::Int(0, 2_147_483_647),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "tcp_user_timeout",
        "0",
        SettingKind::Milliseconds(0),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "temp_buffers",
        "8MB",
        SettingKind::Kilobytes(800),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "timezone",
        "UTC",
        SettingKind::TimeZone,
        true,
        "The time zone of times that are shown or read.",
    ),
    setting("track_activities", "on", SettingKind::Bool, false, "Accepted for compatibility."),
    setting("track_io_timing", "off", SettingKind::Bool, false, "Accepted for compatibility."),
    setting(
        "transaction_deferrable",
        "off",
        SettingKind::Bool,
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "transaction_isolation",
        "read committed",
        SettingKind::Word(ISOLATION),
        false,
        "Isolation of this transaction.",
    ),
    setting(
        "transaction_read_only",
        "off",
        SettingKind::Bool,
        false,
        "Whether this transaction is read-only.",
    ),
    setting(
        "transform_null_equals",
        "off",
        SettingKind::Word(&["off"]),
        false,
        "Accepted for compatibility.",
    ),
    setting(
        "unix_socket_directories",
        "",
        SettingKind::Fixed,
        false,
        "Where clients on this machine find a socket.",
    ),
    setting(
        "work_mem",
        "64MB",
        SettingKind::Kilobytes(64),
        false,
        "Memory of one statement's sorts and hashes.",
    ),
    setting("xmloption", "content", SettingKind::Text, false, "Accepted for compatibility."),
];

/// Returns the spelling that `SHOW ALL` and ParameterStatus use, which is in mixed case for a few settings.
pub(super) fn display_name(name: &'static str) -> &'static str {
    match name {
        "datestyle" => "DateStyle",
        "timezone" => "TimeZone",
        "intervalstyle" => "IntervalStyle",
        name => name,
    }
}
