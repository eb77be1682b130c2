//! SQLSTATE codes and the error type that is reported to clients.

use std::{fmt, io};

/// An SQLSTATE: five characters, as in appendix A of PostgreSQL's manual.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct SqlState(pub &'static str);

impl fmt::Debug for SqlState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

macro_rules! states {
    ($($name:ident = $code:literal;)*) => {
        #[allow(missing_docs, reason = "the names are those of appendix A of PostgreSQL's manual")]
        impl SqlState {
            $(pub const $name: Self = Self($code);)*
        }
    };
}

// The only table of SQLSTATE codes. Other code uses these constants, never a literal.
states! {
    SUCCESSFUL_COMPLETION = "00000";
    WARNING = "01000";
    PROTOCOL_VIOLATION = "08P01";
    TRANSACTION_RESOLUTION_UNKNOWN = "08007";
    FEATURE_NOT_SUPPORTED = "0A000";
    INVALID_TRANSACTION_INITIATION = "0B000";
    INVALID_GRANT_OPERATION = "0LP01";
    CASE_NOT_FOUND = "20000";
    CARDINALITY_VIOLATION = "21000";
    DATA_EXCEPTION = "22000";
    STRING_DATA_RIGHT_TRUNCATION = "22001";
    NUMERIC_VALUE_OUT_OF_RANGE = "22003";
    NULL_VALUE_NOT_ALLOWED = "22004";
    INVALID_DATETIME_FORMAT = "22007";
    DATETIME_FIELD_OVERFLOW = "22008";
    INVALID_TIME_ZONE_DISPLACEMENT_VALUE = "22009";
    SUBSTRING_ERROR = "22011";
    DIVISION_BY_ZERO = "22012";
    INVALID_PRECEDING_OR_FOLLOWING_SIZE = "22013";
    INVALID_ARGUMENT_FOR_NTILE_FUNCTION = "22014";
    INVALID_ARGUMENT_FOR_NTH_VALUE = "22016";
    INTERVAL_FIELD_OVERFLOW = "22015";
    INVALID_ARGUMENT_FOR_LOG = "2201E";
    INVALID_ARGUMENT_FOR_POWER_FUNCTION = "2201F";
    INVALID_ARGUMENT_FOR_WIDTH_BUCKET = "2201G";
    INVALID_ROW_COUNT_IN_LIMIT_CLAUSE = "2201W";
    INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE = "2201X";
    INVALID_REGULAR_EXPRESSION = "2201B";
    INVALID_ESCAPE_SEQUENCE = "22025";
    INVALID_USE_OF_ESCAPE_CHARACTER = "2200C";
    CHARACTER_NOT_IN_REPERTOIRE = "22021";
    INVALID_PARAMETER_VALUE = "22023";
    ARRAY_SUBSCRIPT_ERROR = "2202E";
    INVALID_JSON_TEXT = "22032";
    INVALID_SQL_JSON_SUBSCRIPT = "22033";
    NON_NUMERIC_SQL_JSON_ITEM = "22036";
    SINGLETON_SQL_JSON_ITEM_REQUIRED = "22038";
    SQL_JSON_ARRAY_NOT_FOUND = "22039";
    SQL_JSON_MEMBER_NOT_FOUND = "2203A";
    SQL_JSON_NUMBER_NOT_FOUND = "2203B";
    SQL_JSON_OBJECT_NOT_FOUND = "2203C";
    INVALID_TEXT_REPRESENTATION = "22P02";
    INVALID_BINARY_REPRESENTATION = "22P03";
    BAD_COPY_FILE_FORMAT = "22P04";
    UNTRANSLATABLE_CHARACTER = "22P05";
    NOT_NULL_VIOLATION = "23502";
    FOREIGN_KEY_VIOLATION = "23503";
    UNIQUE_VIOLATION = "23505";
    CHECK_VIOLATION = "23514";
    EXCLUSION_VIOLATION = "23P01";
    INVALID_CURSOR_STATE = "24000";
    INVALID_TRANSACTION_STATE = "25000";
    ACTIVE_SQL_TRANSACTION = "25001";
    READ_ONLY_SQL_TRANSACTION = "25006";
    NO_ACTIVE_SQL_TRANSACTION = "25P01";
    IDLE_IN_TRANSACTION_SESSION_TIMEOUT = "25P03";
    IN_FAILED_SQL_TRANSACTION = "25P02";
    INVALID_SQL_STATEMENT_NAME = "26000";
    INVALID_AUTHORIZATION_SPECIFICATION = "28000";
    INVALID_PASSWORD = "28P01";
    DEPENDENT_OBJECTS_STILL_EXIST = "2BP01";
    INVALID_CURSOR_NAME = "34000";
    INVALID_CATALOG_NAME = "3D000";
    INVALID_SCHEMA_NAME = "3F000";
    INVALID_SAVEPOINT_SPECIFICATION = "3B001";
    SERIALIZATION_FAILURE = "40001";
    DEADLOCK_DETECTED = "40P01";
    SYNTAX_ERROR = "42601";
    INSUFFICIENT_PRIVILEGE = "42501";
    CANNOT_COERCE = "42846";
    GROUPING_ERROR = "42803";
    WINDOWING_ERROR = "42P20";
    INVALID_RECURSION = "42P19";
    DATATYPE_MISMATCH = "42804";
    INDETERMINATE_DATATYPE = "42P18";
    INDETERMINATE_COLLATION = "42P22";
    WRONG_OBJECT_TYPE = "42809";
    GENERATED_ALWAYS = "428C9";
    UNDEFINED_COLUMN = "42703";
    UNDEFINED_CURSOR = "34000";
    UNDEFINED_FUNCTION = "42883";
    UNDEFINED_TABLE = "42P01";
    UNDEFINED_PARAMETER = "42P02";
    UNDEFINED_OBJECT = "42704";
    DUPLICATE_COLUMN = "42701";
    DUPLICATE_CURSOR = "42P03";
    DUPLICATE_PREPARED_STATEMENT = "42P05";
    DUPLICATE_SCHEMA = "42P06";
    DUPLICATE_TABLE = "42P07";
    DUPLICATE_ALIAS = "42712";
    DUPLICATE_OBJECT = "42710";
    AMBIGUOUS_COLUMN = "42702";
    AMBIGUOUS_FUNCTION = "42725";
    AMBIGUOUS_PARAMETER = "42P08";
    INVALID_COLUMN_REFERENCE = "42P10";
    INVALID_CURSOR_DEFINITION = "42P11";
    INVALID_TABLE_DEFINITION = "42P16";
    INVALID_COLUMN_DEFINITION = "42611";
    INVALID_NAME = "42602";
    RESERVED_NAME = "42939";
    COLLATION_MISMATCH = "42P21";
    WITH_CHECK_OPTION_VIOLATION = "44000";
    DISK_FULL = "53100";
    OUT_OF_MEMORY = "53200";
    TOO_MANY_CONNECTIONS = "53300";
    CONFIGURATION_LIMIT_EXCEEDED = "53400";
    PROGRAM_LIMIT_EXCEEDED = "54000";
    STATEMENT_TOO_COMPLEX = "54001";
    TOO_MANY_COLUMNS = "54011";
    TOO_MANY_ARGUMENTS = "54023";
    OBJECT_NOT_IN_PREREQUISITE_STATE = "55000";
    OBJECT_IN_USE = "55006";
    CANT_CHANGE_RUNTIME_PARAM = "55P02";
    LOCK_NOT_AVAILABLE = "55P03";
    QUERY_CANCELED = "57014";
    ADMIN_SHUTDOWN = "57P01";
    CRASH_SHUTDOWN = "57P02";
    CANNOT_CONNECT_NOW = "57P03";
    IDLE_SESSION_TIMEOUT = "57P05";
    IO_ERROR = "58030";
    NO_DATA_FOUND = "P0002";
    INTERNAL_ERROR = "XX000";
    DATA_CORRUPTED = "XX001";
}

macro_rules! remedies {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// The remedy that an error's hint describes in SQL, for a client that offers it in another form.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Remedy {
            $($(#[$doc])* $variant,)*
        }

        impl Remedy {
            const ALL: &[Self] = &[$(Self::$variant),*];

            /// Returns the name that an error has in its field `constraint`.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

remedies! {
    /// Correct the bad rows or messages, or skip them with `ON_ERROR ignore`.
    SkipErrors = "file_errors",
    /// Specify or correct `LAYOUT`.
    SetLayout = "file_layout",
    /// Specify `HORIZON`.
    SetHorizon = "file_horizon",
    /// Specify `SENT_ON`.
    SetSentOn = "file_sent_on",
    /// Specify or correct `ENCODING`.
    SetEncoding = "file_encoding",
    /// Import the file as SSIM.
    ReadAsSsim = "file_is_ssim",
    /// Import the file as SSM or ASM messages.
    ReadAsMessages = "file_is_messages",
    /// Export the rows again, or ignore their revisions.
    IgnoreRevisions = "file_revision",
    /// Import the SSIM file with `OVERWRITE`, which withdraws ad hoc changes.
    WithdrawAdHoc = "file_ad_hoc",
    /// Decide the conflicts of an import with `ACCEPT` or `KEEP`.
    DecideConflicts = "file_conflict",
    /// Import the whole SSIM file, or add `PARTIAL`.
    ImportPart = "file_truncated",
    /// Set the time zones of airports.
    SetTimeZones = "airport_time_zone",
    /// Undo a later change as well.
    UndoLaterChange = "undo_later_change",
    /// Run the statement on a full node. The session replaces this remedy with a hint.
    UseFullNode = "full_node",
    /// Prepare the statement again. The protocol reports this remedy as PostgreSQL does, in the field for the routine.
    PrepareAgain = "prepare_again",
}

/// An error, with the fields of PostgreSQL's `ErrorResponse` message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SqlError {
    /// The SQLSTATE code.
    pub state: SqlState,
    /// The primary message: lower case, factual, no full stop.
    pub message: String,
    /// Additional facts, in full sentences.
    pub detail: Option<String>,
    /// A suggested remedy, in full sentences.
    pub hint: Option<String>,
    /// The 1-based character position in the statement text.
    pub position: Option<usize>,
    /// The context in which the error occurred, such as a line of COPY input.
    pub context: Option<String>,
    /// The name of the affected table.
    pub table: Option<String>,
    /// The name of the affected column.
    pub column: Option<String>,
    /// The name of the violated constraint.
    pub constraint: Option<String>,
}

/// The maximum length of an error's message or detail, in bytes. They quote their input, and are copied for the log and
/// for the client.
const MESSAGE_BYTES_MAX: usize = 1 << 20;

fn clipped(text: String) -> String {
    if text.len() <= MESSAGE_BYTES_MAX {
        return text;
    }
    format!("{}...", &text[..text.floor_char_boundary(MESSAGE_BYTES_MAX)])
}

impl SqlError {
    /// Creates an error from a code and a primary message.
    pub fn new(state: SqlState, message: impl Into<String>) -> Self {
        Self {
            state,
            message: clipped(message.into()),
            detail: None,
            hint: None,
            position: None,
            context: None,
            table: None,
            column: None,
            constraint: None,
        }
    }

    /// Creates a "feature not supported" error (0A000).
    pub fn unsupported(message: impl Into<String>) -> Self {
        Self::new(SqlState::FEATURE_NOT_SUPPORTED, message)
    }

    /// Creates a "disk full" error (53100) with a hint.
    pub fn disk_full(message: impl Into<String>) -> Self {
        Self::new(SqlState::DISK_FULL, message).with_hint("Check free disk space.")
    }

    /// Converts an I/O error on a statement's file, prefixing the message with `what`. A full disk or quota gives
    /// 53100, and anything else 58030. An error of [`TextFile`](crate::TextFile) stays as it is.
    pub fn from_file_error(what: &str, error: &io::Error) -> Self {
        if let Some(error) = error.get_ref().and_then(|it| it.downcast_ref::<Self>()) {
            return error.clone();
        }
        let message = format!("{what}: {error}");
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Self::disk_full(message),
            _ => Self::new(SqlState::IO_ERROR, message),
        }
    }

    /// Creates an internal error (XX000), which indicates a bug and not invalid input.
    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(SqlState::INTERNAL_ERROR, message)
    }

    /// Adds the detail.
    #[must_use]
    pub fn with_detail(mut self, detail: impl Into<String>) -> Self {
        self.detail = Some(clipped(detail.into()));
        self
    }

    /// Adds the hint.
    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Records the remedy that the hint describes, in the field `constraint`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_remedy(mut self, remedy: Remedy) -> Self {
        self.constraint.get_or_insert_with(|| remedy.name().to_owned());
        self
    }

    /// Returns the remedy that the hint describes, if the error records one.
    #[doc(hidden)]
    pub fn remedy(&self) -> Option<Remedy> {
        Remedy::ALL.iter().copied().find(|it| self.constraint.as_deref() == Some(it.name()))
    }

    /// Sets the 1-based character position in the statement, unless the error already has one.
    #[must_use]
    pub fn at(mut self, position: Option<usize>) -> Self {
        self.position = self.position.or(position);
        self
    }
}

impl fmt::Display for SqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for SqlError {}

/// Converts an I/O error to 58030, or to XX001 for corrupt data. This also covers storage errors that convert to
/// [`io::Error`], so this crate needs no dependency on storage.
impl<E: Into<io::Error>> From<E> for SqlError {
    fn from(error: E) -> Self {
        let error = error.into();
        let state = match error.kind() {
            io::ErrorKind::InvalidData => SqlState::DATA_CORRUPTED,
            // A write node's storage rejected a read. The same kind from the operating system is an I/O failure.
            io::ErrorKind::Unsupported if error.raw_os_error().is_none() => {
                return Self::unsupported(error.to_string()).with_remedy(Remedy::UseFullNode);
            }
            _ => SqlState::IO_ERROR,
        };
        Self::new(state, error.to_string())
    }
}

/// Creates an "invalid parameter value" error (22023).
pub fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

/// Creates a syntax error (42601).
pub fn syntax(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, message)
}

/// Creates the "division by zero" error (22012).
#[cold]
pub(crate) fn division_by_zero() -> SqlError {
    SqlError::new(SqlState::DIVISION_BY_ZERO, "division by zero")
}

/// Creates an [`SqlError`] from the name of an [`SqlState`] and the arguments of [`format!`].
///
/// ```
/// use rotabase_values::error::{SqlState, error};
///
/// let name = "leg";
/// let error = error!(UNDEFINED_TABLE, "relation {name} does not exist").with_hint("Use legs.");
/// assert_eq!((error.state, &*error.message), (SqlState::UNDEFINED_TABLE, "relation leg does not exist"));
/// ```
#[doc(hidden)]
#[macro_export]
macro_rules! sql_error {
    ($state:ident, $($message:tt)+) => {
        $crate::error::SqlError::new($crate::error::SqlState::$state, format!($($message)+))
    };
}

/// Returns early with an [`error!`].
#[doc(hidden)]
#[macro_export]
macro_rules! sql_bail {
    ($($error:tt)+) => {
        return Err($crate::error::error!($($error)+))
    };
}

// Macros are exported at the root of the crate, where `error` already names this module.
#[doc(inline)]
pub use {sql_bail as bail, sql_error as error};

/// A result whose error type defaults to [`SqlError`].
pub type Result<T, E = SqlError> = std::result::Result<T, E>;
