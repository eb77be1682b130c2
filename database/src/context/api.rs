//! The interface between the protocol layer and a session.
//!
//! Only one call of [`SessionApi`] runs at a time, and the protocol layer never drops a session's future before it
//! completes. It reports a cancel request or a disconnect through the [`CancelHandle`], and the session stops at a safe
//! point. Result rows and COPY output do not borrow from the session, so a suspended portal stays readable while other
//! statements run.
//!
//! Message types, wire encodings and sockets belong to the protocol layer.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rotabase_queries::error::{Result, SqlError, bail, error};
use rotabase_queries::exec::{Batch, Settings};
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::sql::Effect;
use rotabase_queries::types::datetime::interval::require_unit;
use rotabase_queries::types::{Datum, PgType, text};

use super::notices::TypedNotice;
use super::outcome::{ChangedFlight, Listed};
use super::portals::{Formats, Portals};
use crate::node::channels::Notification;
use crate::node::running::Conversion;
use crate::node::scram::ScramVerifier;
use crate::node::wakeup::Wakeup;

/// The maximum number of prepared statements per session.
pub const STATEMENTS_MAX: usize = 10_000;

/// The error message (0A000) for a prepared statement whose result columns have changed since it was described.
pub const PLAN_CHANGED: &str = "cached plan must not change result type";

/// The database as the protocol layer sees it: looks up roles and opens sessions.
pub trait Backend: Send + Sync + 'static {
    /// The type of its sessions.
    type Session: SessionApi;

    /// Waits briefly for the changes of roles that other nodes have acknowledged. Call it before [`Self::login`].
    fn prepare_login(&self) -> impl Future<Output = ()> + Send {
        std::future::ready(())
    }

    /// Returns the login attributes of the role `name`, or `None` if it does not exist.
    fn login(&self, name: &str) -> Option<Login>;

    /// Returns whether `password-if-set` also requires a password of the roles that have none.
    fn requires_passwords(&self) -> bool {
        false
    }

    /// Returns whether an authenticated client is a read replica or a backup, which have their own connection slots.
    fn is_replication(&self, _start: &SessionStart) -> bool {
        false
    }

    /// Opens a session for an authenticated client. An error closes the connection: 3D000 for an unknown database, or
    /// 57P03 while the database cannot accept sessions.
    fn connect(&self, start: SessionStart) -> impl Future<Output = Result<Self::Session>> + Send;
}

/// The attributes of a role that authentication needs.
#[derive(Clone, Debug)]
pub struct Login {
    /// Whether the role has the LOGIN attribute.
    pub can_login: bool,
    /// Whether the role is a superuser, which may use the reserved connections. Reported as `is_superuser`.
    pub superuser: bool,
    /// The SCRAM verifier of the role's password, if it has one.
    pub verifier: Option<ScramVerifier>,
    /// Whether the password has expired.
    pub is_expired: bool,
}

/// The identity and start-up parameters of a new connection.
#[derive(Clone, Debug)]
pub struct SessionStart {
    /// The name of the role.
    pub user: String,
    /// The database name. Defaults to the user name.
    pub database: String,
    /// The settings that the client requested at start-up, in order. Includes `client_encoding`, `application_name` and
    /// each `-c name=value` in `options`.
    pub settings: Vec<(String, String)>,
    /// The process id that identifies the session to the client.
    pub pid: i32,
    /// The client's address, or `None` for a local connection without one.
    pub peer: Option<SocketAddr>,
    /// Whether the connection is encrypted.
    pub tls: bool,
    /// Whether the connection may open the replication stream: it presented a peer certificate, or nodes do not use
    /// certificates.
    pub may_follow: bool,
}

/// The classes of statements that `log_statement` logs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Logged {
    /// No statements.
    #[default]
    Nothing,
    /// Statements that change roles, grants or views.
    Definitions,
    /// Statements that change roles, grants, views or rows.
    Changes,
    /// All statements.
    All,
}

/// The settings for statement logging.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StatementLog {
    /// The statements to log before they run (`log_statement`).
    pub(crate) statements: Logged,
    /// Whether to log the duration of every statement (`log_duration`).
    pub(crate) durations: bool,
    /// The duration from which a statement is logged with its text (`log_min_duration_statement`).
    pub(crate) slower_than: Option<Duration>,
    /// `log_parameter_max_length_on_error`, with the maximum for -1.
    pub(crate) error_parameter_bytes: usize,
}

impl StatementLog {
    /// Returns whether any statement logging is enabled.
    pub(crate) fn is_on(self) -> bool {
        self != Self::default()
    }

    /// Returns whether statements with this effect are logged before they run.
    pub(crate) fn shows(self, effect: Effect) -> bool {
        match self.statements {
            Logged::Nothing => false,
            Logged::Definitions => effect == Effect::Definition,
            Logged::Changes => effect != Effect::None,
            Logged::All => true,
        }
    }
}

/// An executable statement with its parameter types and result columns.
#[derive(Debug)]
pub struct Prepared<S> {
    /// The resolved types of its parameters.
    pub parameters: Vec<PgType>,
    /// The result columns, or `None` if it returns no rows. A statement from [`SessionApi::parse`] may have `None` here
    /// and still return rows; [`ResultRows::columns`] is authoritative.
    pub columns: Option<Arc<[OutputColumn]>>,
    /// The cached description of the columns in text format, encoded on first use.
    pub described: OnceLock<Box<[u8]>>,
    /// The command name as in a command tag, such as `SELECT`, `INSERT`, `COPY` or `BEGIN`. Empty for an empty
    /// statement.
    pub command: &'static str,
    /// Whether a duration needs a unit, because the statement can store it.
    pub requires_units: bool,
    /// The session's own representation of the statement.
    pub statement: S,
}

impl<S> Prepared<S> {
    /// Fails if the statement writes, and `text` is the value of an `interval` parameter without a unit.
    pub fn check_text_parameter(&self, ty: PgType, text: &[u8]) -> Result<()> {
        if ty == PgType::Interval && self.requires_units {
            require_unit(&String::from_utf8_lossy(text))?;
        }
        Ok(())
    }
}

/// Options for one execution of a statement.
#[derive(Clone, Copy, Debug, Default)]
pub struct ExecuteOptions {
    /// The number of rows that the client wants first, or 0 for all. This is only a hint: the protocol layer enforces
    /// the limit.
    pub row_limit: usize,
    /// Whether this is the last statement of its implicit transaction. If so, it commits before it returns; otherwise
    /// [`SessionApi::sync`] commits its writes. Has no effect in an explicit transaction.
    pub ends_transaction: bool,
}

/// The result of executing a statement.
#[derive(Debug)]
pub enum Execution {
    /// The statement returns rows.
    Rows(ResultRows),
    /// The statement completed with this command tag.
    Done(String),
    /// COPY FROM STDIN has started. Pass its input to [`SessionApi::copy_data`].
    CopyIn(CopyInFormat),
    /// COPY TO STDOUT has started.
    CopyOut(CopyOut),
    /// The statement was empty.
    Empty,
}

impl Execution {
    /// Fails with 22P05 if the client's encoding lacks a character of the rows that are already computed. The protocol
    /// layer would notice that only after the commit.
    pub(crate) fn check_encodable(&self, settings: &Settings) -> Result<()> {
        let Self::Rows(ResultRows { ready: Some(batch), columns, .. }) = self else {
            return Ok(());
        };
        if settings.encoding.is_utf8() {
            return Ok(());
        }

        let mut encoded = Vec::new();
        for (value, column) in batch.values.iter().zip(columns.iter().cycle()) {
            if !value.is_null() {
                encoded.clear();
                let value = text::to_string(value, column.ty, settings);
                settings.encoding.encode(&value, &mut encoded)?;
            }
        }
        Ok(())
    }

    /// Returns whether rows are still to be produced, in which case the statement can still fail.
    pub fn is_streamed(&self) -> bool {
        match self {
            Self::Rows(rows) => rows.is_streamed(),
            Self::CopyOut(_) => true,
            Self::Done(_) | Self::CopyIn(_) | Self::Empty => false,
        }
    }
}

/// The command tag of a statement that returns rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowsTag {
    /// A command name, followed by the number of rows that this Execute message sent: `SELECT 3`.
    Counted(&'static str),
    /// A fixed tag: `INSERT 0 3`, `EXPLAIN`.
    Fixed(String),
}

/// A stream of result rows. Dropping it ends the statement.
pub trait RowSource: Send {
    /// Returns the next batch, or `None` at the end. Is not called again after the end or an error.
    fn next_batch(&mut self) -> BoxFuture<'_, Result<Option<Batch>>>;

    /// Stops the statement timeout while the portal is suspended.
    fn pause(&mut self) {}

    /// Resumes a suspended statement with a new timeout.
    fn resume(&mut self, _timeout: Option<Duration>) {}
}

/// The rows of a result.
pub struct ResultRows {
    /// The result columns.
    pub columns: Arc<[OutputColumn]>,
    /// The command tag to send after the last row.
    pub tag: RowsTag,
    /// The column formats to use if the client does not specify any.
    pub formats: Formats,
    /// Whether the rows are those of a query with a data-modifying `WITH`.
    pub(crate) follows_write: bool,
    ready: Option<Batch>,
    /// The node's memory for a large complete result.
    pub(crate) memory: Option<PoolShare>,
    /// The mutex only makes `ResultRows` `Sync`: a session may own it and is shared by reference across awaits.
    source: Option<Mutex<Box<dyn RowSource>>>,
}

impl ResultRows {
    /// Creates a result from a single complete batch.
    pub fn complete(columns: Arc<[OutputColumn]>, tag: RowsTag, batch: Batch) -> Self {
        Self {
            columns,
            tag,
            formats: Formats::Text,
            follows_write: false,
            ready: Some(batch),
            memory: None,
            source: None,
        }
    }

    /// Creates a result whose rows are produced on demand by `source`, after the optional batch `first`.
    pub fn streamed(
        columns: Arc<[OutputColumn]>,
        tag: RowsTag,
        first: Option<Batch>,
        source: Box<dyn RowSource>,
    ) -> Self {
        let source = Some(Mutex::new(source));
        Self { ready: first, source, ..Self::complete(columns, tag, Batch::default()) }
    }

    /// Returns whether the statement may have committed a write before its rows are sent.
    pub fn may_have_committed(&self) -> bool {
        self.follows_write || matches!(self.tag, RowsTag::Fixed(_))
    }

    /// Takes the buffered batch, if there is one, without waiting.
    pub fn take_ready(&mut self) -> Option<Batch> {
        self.ready.take()
    }

    /// Returns the number of rows in the buffered batch.
    pub(crate) fn ready_rows(&self) -> u64 {
        self.ready.as_ref().map_or(0, |batch| u64::try_from(batch.rows).unwrap_or(0))
    }

    /// Wraps the source of the remaining rows, if there is one.
    pub(crate) fn map_source(
        mut self,
        wrap: impl FnOnce(Box<dyn RowSource>) -> Box<dyn RowSource>,
    ) -> Self {
        self.source = self.source.take().map(|source| Mutex::new(wrap(source.into_inner())));
        self
    }

    /// Puts a batch back, so that the next read returns it first.
    pub(crate) fn unread(&mut self, batch: Batch) {
        debug_assert!(
            self.ready.is_none(),
            "a batch is put back only after the previous one was taken"
        );
        self.ready = Some(batch);
    }

    /// Returns whether the source may still produce rows.
    pub fn is_streamed(&self) -> bool {
        self.source.is_some()
    }

    /// Stops the statement timeout while the portal is suspended.
    pub fn pause(&mut self) {
        if let Some(source) = &mut self.source {
            source.get_mut().pause();
        }
    }

    /// Resumes a suspended statement with a new timeout.
    pub fn resume(&mut self, timeout: Option<Duration>) {
        if let Some(source) = &mut self.source {
            source.get_mut().resume(timeout);
        }
    }

    /// Returns the next batch, or `None` at the end.
    pub async fn next_batch(&mut self) -> Result<Option<Batch>> {
        if let Some(batch) = self.ready.take() {
            return Ok(Some(batch));
        }
        let Some(source) = &mut self.source else { return Ok(None) };
        let batch = source.get_mut().next_batch().await;
        if !matches!(batch, Ok(Some(_))) {
            self.source = None;
        }
        batch
    }
}

impl fmt::Debug for ResultRows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ResultRows")
            .field("columns", &self.columns)
            .field("tag", &self.tag)
            .finish_non_exhaustive()
    }
}

/// The input format of a COPY FROM STDIN.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyInFormat {
    /// Whether it is PostgreSQL's binary format.
    pub binary: bool,
    /// The number of columns.
    pub columns: usize,
}

/// The output of a COPY TO STDOUT.
pub struct CopyOut {
    /// Whether it is PostgreSQL's binary format.
    pub binary: bool,
    /// The number of columns.
    pub columns: usize,
    /// The stream of encoded rows.
    pub source: Box<dyn CopySource>,
    /// The notices to send to the client after the last row.
    pub notices: Vec<TypedNotice>,
    /// The flights that an export of schedule messages changes.
    pub changed_flights: Listed<ChangedFlight>,
}

impl CopyOut {
    /// Returns an output without notices.
    pub fn new(binary: bool, columns: usize, source: Box<dyn CopySource>) -> Self {
        Self { binary, columns, source, notices: Vec::new(), changed_flights: Listed::default() }
    }
}

impl fmt::Debug for CopyOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CopyOut")
            .field("binary", &self.binary)
            .field("columns", &self.columns)
            .finish_non_exhaustive()
    }
}

/// The row stream of a COPY TO STDOUT. Dropping it ends the statement.
pub trait CopySource: Send {
    /// Returns the next rows or the command tag. Is not called again after the end or an error. A SUBSCRIBE can wait
    /// here indefinitely, until the session is cancelled.
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>>;
}

/// One item of a [`CopySource`].
#[derive(Debug)]
pub enum CopyStep {
    /// A batch of encoded rows.
    Rows(CopyRows),
    /// The end of the stream, with the command tag.
    Done(String),
}

/// Consecutive rows encoded in a COPY format. Each is sent as a separate message, because clients that read row by row
/// rely on that.
#[derive(Clone, Debug, Default)]
pub struct CopyRows {
    /// The bytes of all rows, including their line terminators.
    pub bytes: Vec<u8>,
    /// The end offset of each row in `bytes`.
    pub ends: Vec<usize>,
}

/// The severity of a notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// `WARNING`.
    Warning,
    /// `NOTICE`.
    Notice,
    /// `INFO`.
    Info,
    /// `LOG`.
    Log,
    /// `DEBUG1`.
    Debug,
}

/// A notice or warning that is sent to the client in addition to the result.
#[derive(Clone, Debug)]
pub struct Notice {
    /// The severity level.
    pub severity: Severity,
    /// The message fields. The SQLSTATE may be `00000` or `01000`.
    pub error: SqlError,
}

/// Cancels the session's running statement, and has no effect on an idle session. It may be called from any thread at
/// any time and must not block.
pub type CancelHandle = Arc<dyn Fn() + Send + Sync>;

/// The named prepared statements of a session. SQL's PREPARE and the protocol's Parse share them, as in
/// PostgreSQL.
#[derive(Debug)]
pub struct Statements<S> {
    by_name: BTreeMap<String, Arc<Prepared<S>>>,
}

impl<S> Default for Statements<S> {
    fn default() -> Self {
        Self { by_name: BTreeMap::new() }
    }
}

impl<S> Statements<S> {
    /// Returns the statement called `name`, or fails with 26000.
    pub fn get(&self, name: &str) -> Result<&Arc<Prepared<S>>> {
        self.by_name.get(name).ok_or_else(|| {
            error!(INVALID_SQL_STATEMENT_NAME, "prepared statement \"{name}\" does not exist")
        })
    }

    /// Adds a statement. Fails if the name is taken or the session already has [`STATEMENTS_MAX`] statements.
    pub fn insert(&mut self, name: &str, prepared: Arc<Prepared<S>>) -> Result<()> {
        self.check_free(name)?;
        if self.by_name.len() >= STATEMENTS_MAX {
            bail!(
                CONFIGURATION_LIMIT_EXCEEDED,
                "too many prepared statements: a session can have at most {STATEMENTS_MAX}"
            );
        }
        self.by_name.insert(name.to_owned(), prepared);
        Ok(())
    }

    /// Fails with 42P05 if the name is taken.
    pub fn check_free(&self, name: &str) -> Result<()> {
        if self.by_name.contains_key(name) {
            bail!(DUPLICATE_PREPARED_STATEMENT, "prepared statement \"{name}\" already exists");
        }
        Ok(())
    }

    /// Removes a statement and returns whether it existed.
    pub fn remove(&mut self, name: &str) -> bool {
        self.by_name.remove(name).is_some()
    }

    /// Removes all statements.
    pub fn clear(&mut self) {
        self.by_name.clear();
    }

    /// Iterates over the statements in name order.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &Arc<Prepared<S>>)> {
        self.by_name.iter().map(|(name, prepared)| (name.as_str(), prepared))
    }
}

/// One client's session.
///
/// Outside an explicit transaction, statements belong to an implicit one that [`SessionApi::sync`] commits, unless
/// [`ExecuteOptions::ends_transaction`] lets a statement commit immediately.
pub trait SessionApi: Send + 'static {
    /// The session's own representation of a prepared statement.
    type Statement: Send + Sync + fmt::Debug + 'static;

    /// Parses a query string into statements, each to be executed once, in order. They are not bound yet, because each
    /// may depend on the effects of earlier ones. Empty statements are omitted.
    ///
    /// A long text does not block the calling thread, and a cancel request or `statement_timeout` stops the parsing.
    fn parse(
        &mut self,
        sql: &str,
    ) -> impl Future<Output = Result<Vec<Arc<Prepared<Self::Statement>>>>> + Send;

    /// Parses and binds one statement, or fails with 42601 if `sql` has several. `parameter_oids` are the declared
    /// types of the leading parameters, with 0 for a type that is to be inferred.
    fn prepare(
        &mut self,
        sql: &str,
        parameter_oids: &[u32],
    ) -> impl Future<Output = Result<Arc<Prepared<Self::Statement>>>> + Send;

    /// Returns a replacement for a FETCH or an EXECUTE whose cursor or statement now has other columns.
    fn describe_again(
        &self,
        _prepared: &Prepared<Self::Statement>,
    ) -> Option<Arc<Prepared<Self::Statement>>> {
        None
    }

    /// Returns the named prepared statements.
    fn statements(&mut self) -> &mut Statements<Self::Statement>;

    /// Returns the names of the built-in tables that the session's temporary relations hide from its next statement.
    fn hidden_tables(&mut self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Executes a statement with a value for each parameter. An error fails the current transaction, whether explicit
    /// or implicit.
    fn execute(
        &mut self,
        prepared: &Arc<Prepared<Self::Statement>>,
        parameters: Vec<Datum>,
        options: ExecuteOptions,
    ) -> impl Future<Output = Result<Execution>> + Send;

    /// Returns whether pipelined executions of this statement, each in its own transaction, may be passed to
    /// [`SessionApi::execute_pipelined`] in the session's current state.
    fn can_pipeline(&self, prepared: &Arc<Prepared<Self::Statement>>) -> bool;

    /// Removes one or more parameter sets from the front of `runs`, executes the statement for each, and returns the
    /// results in order. Each execution is its own transaction, and the outcome equals that of sequential execution.
    fn execute_pipelined(
        &mut self,
        prepared: &Arc<Prepared<Self::Statement>>,
        runs: &mut VecDeque<Vec<Datum>>,
    ) -> impl Future<Output = Vec<Result<Execution>>> + Send;

    /// Accepts a chunk of COPY input, which need not end at a row boundary. An error ends the COPY.
    fn copy_data(&mut self, data: &[u8]) -> Result<()>;

    /// Ends the COPY input, executes the COPY and returns the command tag.
    fn copy_done(&mut self, options: ExecuteOptions)
    -> impl Future<Output = Result<String>> + Send;

    /// Discards the COPY input after the client has aborted the COPY or disconnected.
    fn copy_abort(&mut self);

    /// Commits the implicit transaction, or rolls it back after an error. Does nothing in an explicit transaction.
    fn sync(&mut self) -> impl Future<Output = Result<()>> + Send;

    /// Fails the transaction because of an error outside the session, such as a protocol error. Does nothing if it has
    /// already failed.
    fn fail(&mut self);

    /// Shows the statement of a suspended portal as active again, until [`SessionApi::sync`].
    fn resume_portal(&self, _prepared: &Prepared<Self::Statement>) {}

    /// `I` outside a transaction block, `T` in one, `E` in a failed one.
    fn transaction_status(&self) -> u8;

    /// Returns the start time of the transaction in microseconds since 2000-01-01 UTC, or the current time outside a
    /// transaction. The parameter value `now` resolves to this time.
    fn transaction_time(&self) -> i64;

    /// Returns an empty share of the node's memory for statements, or `None` if that memory has no limit.
    fn memory_share(&self) -> Option<PoolShare> {
        None
    }

    /// Starts reading large parameters or writing large rows, which a cancel request or `statement_timeout` then stops.
    /// Returns `None` if the session cannot stop such work.
    fn begin_conversion(&self) -> Option<Conversion> {
        None
    }

    /// Returns the session's current settings.
    fn settings(&self) -> Arc<Settings>;

    /// Takes the notices raised since the last call.
    fn take_notices(&mut self) -> Vec<Notice>;

    /// Returns the names and values of the settings that are reported to the client at start-up.
    fn reported_parameters(&self) -> Vec<(String, String)>;

    /// Takes the reported settings that have changed since the last call, through SET or a change of the node's role.
    fn take_parameter_changes(&mut self) -> Vec<(String, String)>;

    /// Takes the notifications received since the last call. Is called only between transactions.
    fn take_notifications(&mut self) -> Vec<Notification>;

    /// Returns the signal that fires when [`SessionApi::take_notifications`] or [`SessionApi::take_parameter_changes`]
    /// may have something for an idle client. Every call returns the same object.
    fn wakeup(&self) -> Arc<Wakeup>;

    /// Returns a handle that cancels the running statement, and any statement that starts before the client gets its
    /// response. The handle is valid for the life of the session.
    fn cancel_handle(&self) -> CancelHandle;

    /// Marks the start (`true`) or the end (`false`) of a client request. Either clears an earlier cancellation.
    fn client_waits(&self, _waits: bool) {}

    /// Returns the current `statement_timeout`, if one is set.
    fn statement_timeout(&self) -> Option<Duration> {
        None
    }

    /// Logs a statement that the caller cannot execute, as with an invalid parameter. The session logs its own errors.
    fn log_rejected(&self, _prepared: &Prepared<Self::Statement>, _error: &SqlError) {}

    /// Returns the named portals. They close with their transaction, except for cursors declared WITH HOLD.
    fn portals(&mut self) -> &mut Portals<Self::Statement>;

    /// Fetches up to `options.row_limit` rows from the named cursor.
    fn fetch(
        &mut self,
        cursor: &str,
        options: ExecuteOptions,
    ) -> impl Future<Output = Result<Execution>> + Send;

    /// Closes the session and rolls back any open transaction.
    fn close(self) -> impl Future<Output = ()> + Send;
}

/// Returns the number of rows in a command tag such as `COPY 3`, or 0 if it has none.
pub fn tagged_rows(tag: &str) -> u64 {
    tag.rsplit(' ').next().and_then(|count| count.parse().ok()).unwrap_or(0)
}

/// Returns the error of a statement in a transaction that has failed.
pub fn in_failed_transaction() -> SqlError {
    error!(
        IN_FAILED_SQL_TRANSACTION,
        "current transaction is aborted, commands ignored until end of transaction block"
    )
}
