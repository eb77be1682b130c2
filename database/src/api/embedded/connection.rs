//! The handle through which an embedding program runs SQL.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError, error};
use tokio::io::{AsyncRead, ReadBuf};
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::copy_input::CopyInput;
use super::messages::{
    Action, BATCHES_MAX, Mailbox, Mode, Outcome, REQUESTS_MAX, Request, Response, Responses,
    Source, closed, unexpected,
};
use super::row::{Column, Row};
use super::statement::{Params, Sql, Statement, ToStatement};
use super::streams::{CopyOutStream, RowStream};
use super::worker::Worker;
use crate::context::api::Notice;
use crate::node::channels::Notification;
use crate::node::{Database, Owner};

/// The superuser that every database has.
const DEFAULT_ROLE: &str = "rotabase";

/// The size in bytes of one read from the input of a COPY.
const COPY_CHUNK_BYTES: usize = 64 << 10;

/// A session on an embedded database, with its own settings, prepared statements and transaction.
///
/// A connection runs one statement at a time. Connections are cheap, so create one for each concurrent task. A
/// connection keeps its database open until [`Database::close`] is called.
///
/// # Dropping a future
///
/// Dropping the future of a method cancels its statement, and the connection stays usable. The statement takes effect
/// either completely or not at all. Inside a transaction, the transaction fails.
///
/// # Errors
///
/// A statement fails with the same SQLSTATE as on a server. The manual's page `docs/reference/errors.md` lists all of
/// them. These are the most common, and those that are specific to the library:
///
/// | SQLSTATE | Cause |
/// | --- | --- |
/// | 23505, 23503, 23514, 23502 | A row violates a unique key, a foreign key, a check or `NOT NULL`. |
/// | 23P01 | Two legs of a rotation would overlap. |
/// | 40001, 40P01 | The transaction conflicted or deadlocked with another one. Run it again. |
/// | 25P02 | An earlier statement of the transaction has failed. |
/// | 42601 | The SQL has a syntax error, or the number of parameters is wrong. |
/// | 42P01, 42703, 42883 | A table, column or function does not exist. |
/// | 42804, 22000 | A parameter has the wrong Rust type, or its value cannot be converted. |
/// | 42501 | The role lacks a privilege. |
/// | 26000 | The [`Statement`] was prepared on another connection. |
/// | 0A000 | The feature is not supported, or a `COPY` was passed to the wrong method. |
/// | 57014 | The statement was cancelled, or reached `statement_timeout`. |
/// | 25P03, 57P05 | An idle timeout has ended the session. Create a new connection. |
/// | 57P01 | The database is closed. |
/// | 58030 | The database is [poisoned](Database::is_poisoned), or reading or writing a file failed. |
#[derive(Debug)]
pub struct Connection {
    requests: mpsc::Sender<Request>,
    mailbox: Arc<Mailbox>,
    runtime: Handle,
    _owner: Option<Arc<Owner>>,
}

impl Database {
    /// Opens a connection as the superuser `rotabase`.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// let conn = db.connect()?;
    /// let row = conn.query_one("SELECT current_user", &[]).await?;
    /// assert_eq!(row.get::<_, &str>(0), "rotabase");
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with 57P01 if the database is closed, and with 58030 if it is [poisoned](Database::is_poisoned).
    pub fn connect(&self) -> Result<Connection> {
        self.connect_as(DEFAULT_ROLE)
    }

    /// Opens a connection with the privileges of `role`, which also becomes the author of its changes. No password is
    /// required, because the program can already read the data files.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # use rotabase_database::SqlState;
    /// db.connect()?.batch_execute("CREATE ROLE guest").await?;
    /// let guest = db.connect_as("guest")?;
    /// let error = guest.batch_execute("DELETE FROM legs").await.unwrap_err();
    /// assert_eq!(error.state, SqlState::INSUFFICIENT_PRIVILEGE);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// | SQLSTATE | Cause |
    /// | --- | --- |
    /// | 22023 | The role does not exist. |
    /// | 42501 | The role lacks the privilege `CONNECT`. |
    /// | 53300 | The role has reached its `CONNECTION LIMIT`. |
    /// | 57P01 | The database is closed. |
    /// | 58030 | The database is [poisoned](Database::is_poisoned). |
    pub fn connect_as(&self, role: &str) -> Result<Connection> {
        if self.is_closed() {
            return Err(closed());
        }
        self.shared().failures.check()?;
        let runtime = self.shared().runtime.clone();
        let (requests, received) = mpsc::channel(REQUESTS_MAX);
        let mailbox = Arc::<Mailbox>::default();
        let worker = Worker::new(self.without_owner().session(role)?, Arc::clone(&mailbox));
        // The task is not supervised, because its panic ends only this connection.
        let serving = Box::pin(worker.run(received, self.shared().stop.subscribe()));
        self.await_on_close(runtime.spawn(serving));
        Ok(Connection { requests, mailbox, runtime, _owner: self.owner.clone() })
    }
}

impl Connection {
    /// Runs a statement and returns the number of rows that it changed or returned.
    ///
    /// Text without parameters may contain several statements, as in [`Connection::batch_execute`]. The result is then
    /// that of the last statement. This also applies to the other methods that run SQL.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// let insert = "INSERT INTO airports (code) VALUES ($1), ($2)";
    /// assert_eq!(conn.execute(insert, &[&"FRA", &"MUC"]).await?, 2);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns the [errors of any statement](Connection#errors), such as 23505 for a duplicate key. Fails with 42601
    /// if text with parameters contains several statements.
    pub async fn execute<S>(&self, statement: &S, params: Params<'_>) -> Result<u64>
    where
        S: ToStatement + ?Sized,
    {
        Ok(self.run(statement.as_sql(), params, Mode::Count).await?.count)
    }

    /// Runs statements that are separated by semicolons as one transaction, unless they contain `BEGIN` or `COMMIT`.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// let script = "INSERT INTO airports (code) VALUES ('FRA'); SELECT 1 / 0";
    /// assert!(conn.batch_execute(script).await.is_err());
    /// assert!(conn.query("SELECT code FROM airports", &[]).await?.is_empty());
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Stops at the first statement that fails, with one of the [errors of any statement](Connection#errors).
    pub async fn batch_execute(&self, sql: &str) -> Result<()> {
        self.execute(sql, &[]).await.map(drop)
    }

    /// Runs a statement and returns all its rows. Use [`Connection::stream`] for a large result.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// conn.batch_execute("INSERT INTO airports (code) VALUES ('MUC'), ('FRA')").await?;
    /// let rows = conn.query("SELECT code FROM airports ORDER BY code", &[]).await?;
    /// let codes: Vec<&str> = rows.iter().map(|row| row.get("code")).collect();
    /// assert_eq!(codes, ["FRA", "MUC"]);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns the [errors of any statement](Connection#errors), such as 42804 for a parameter of the wrong type.
    pub async fn query<S>(&self, statement: &S, params: Params<'_>) -> Result<Vec<Row>>
    where
        S: ToStatement + ?Sized,
    {
        Ok(self.run(statement.as_sql(), params, Mode::Collect).await?.rows)
    }

    /// Runs a statement that returns exactly one row.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// let row = conn.query_one("SELECT count(*) FROM legs WHERE carrier = $1", &[&"LH"]).await?;
    /// assert_eq!(row.get::<_, i64>(0), 0);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with P0002 for no row, and with 21000 for several. Neither error undoes the statement's changes. Also
    /// returns the [errors of any statement](Connection#errors).
    pub async fn query_one<S>(&self, statement: &S, params: Params<'_>) -> Result<Row>
    where
        S: ToStatement + ?Sized,
    {
        self.query_opt(statement, params).await?.ok_or_else(|| {
            error!(NO_DATA_FOUND, "query returned no rows")
                .with_hint("Use query_opt if the row may be missing.")
        })
    }

    /// Runs a statement that returns at most one row.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// let row = conn.query_opt("SELECT time_zone FROM airports WHERE code = $1", &[&"FRA"]).await?;
    /// assert!(row.is_none());
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with 21000 for several rows, which does not undo the statement's changes. Also returns the
    /// [errors of any statement](Connection#errors).
    pub async fn query_opt<S>(&self, statement: &S, params: Params<'_>) -> Result<Option<Row>>
    where
        S: ToStatement + ?Sized,
    {
        let mut rows = self.query(statement, params).await?;
        if rows.len() > 1 {
            return Err(error!(CARDINALITY_VIOLATION, "query returned more than one row")
                .with_hint("Use query, or add LIMIT 1."));
        }
        Ok(rows.pop())
    }

    /// Runs a statement and returns its rows as a stream, which buffers only a few batches. The stream borrows the
    /// connection until it is dropped.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let mut conn = db.connect()?;
    /// let mut rows = conn.stream("SELECT generate_series(1, $1::int4)", &[&10_000]).await?;
    /// let mut sum = 0;
    /// while let Some(row) = rows.next().await {
    ///     sum += row?.get::<_, i32>(0);
    /// }
    /// assert_eq!(sum, 50_005_000);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns the [errors of any statement](Connection#errors). An error that occurs after the query has started
    /// comes from [`RowStream::next`] instead.
    pub async fn stream<S>(&mut self, statement: &S, params: Params<'_>) -> Result<RowStream<'_>>
    where
        S: ToStatement + ?Sized,
    {
        let (responses, columns) = self.open(statement.as_sql(), params, Mode::Stream).await?;
        Ok(RowStream::new(responses, columns))
    }

    /// Parses and plans one statement, so that it can run repeatedly with different parameters.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// let insert = conn.prepare("INSERT INTO rotations (name) VALUES ($1)").await?;
    /// for name in ["Asia 1", "Asia 2"] {
    ///     assert_eq!(conn.execute(&insert, &[&name]).await?, 1);
    /// }
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with 42601 if `sql` contains several statements, and with 53400 if the connection has too many prepared
    /// statements. Also returns the [errors of any statement](Connection#errors), such as 42P01 for an unknown table.
    pub async fn prepare(&self, sql: &str) -> Result<Statement> {
        match self.send(Action::Prepare(sql.to_owned())).await?.next().await? {
            Response::Prepared(statement) => Ok(statement),
            _ => Err(unexpected()),
        }
    }

    /// Runs `COPY … FROM STDIN` and returns the number of rows. Nothing is stored if `input` fails before its end.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let mut conn = db.connect()?;
    /// let sql = "COPY airports (code, minimum_ground_time) FROM STDIN (FORMAT csv)";
    /// assert_eq!(conn.copy_in(sql, "FRA,00:45\nMUC,00:40\n".as_bytes()).await?, 2);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// | SQLSTATE | Cause |
    /// | --- | --- |
    /// | 0A000 | `sql` is not a `COPY … FROM STDIN`. |
    /// | 22P04 | The input is malformed, for example because a row lacks a column. |
    /// | 22P02, 22007, 22008 | A value, date or time is malformed. |
    /// | 58030 | Reading `input` failed. |
    ///
    /// Also returns the [errors of any statement](Connection#errors).
    pub async fn copy_in<Kind>(&mut self, sql: &str, input: impl CopyInput<Kind>) -> Result<u64> {
        let mut reader = pin!(input.into_reader());
        let (chunks, received) = mpsc::channel(BATCHES_MAX);
        let (mut responses, _) = self.open(Sql::Text(sql), &[], Mode::CopyIn(received)).await?;

        let mut buffer = vec![0; COPY_CHUNK_BYTES];
        loop {
            let length = tokio::select! { biased;
                () = chunks.closed() => 0,
                length = self.read(reader.as_mut(), &mut buffer) => length?,
            };
            // The worker drops the receiver if the COPY fails, and then responds with the error.
            if chunks.send(buffer[..length].to_vec()).await.is_err() || length == 0 {
                return Ok(self.mailbox.track(responses.done()).await?.count);
            }
        }
    }

    /// Runs `COPY … TO STDOUT`, for example to export an SSIM file. The stream borrows the connection until it is
    /// dropped.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let mut conn = db.connect()?;
    /// conn.batch_execute("INSERT INTO airports (code) VALUES ('FRA')").await?;
    /// let mut chunks = conn.copy_out("COPY airports (code) TO STDOUT (FORMAT csv, HEADER)").await?;
    /// let mut csv = Vec::new();
    /// while let Some(chunk) = chunks.next().await {
    ///     csv.extend(chunk?);
    /// }
    /// assert_eq!(csv, b"code\nFRA\n");
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with 0A000 if `sql` is not a `COPY … TO STDOUT`. Also returns the
    /// [errors of any statement](Connection#errors). An error that occurs after the `COPY` has started comes from
    /// [`CopyOutStream::next`] instead.
    pub async fn copy_out(&mut self, sql: &str) -> Result<CopyOutStream<'_>> {
        Ok(CopyOutStream::new(self.start_copy_out(sql).await?))
    }

    /// Removes and returns the notices and warnings of earlier statements, oldest first. A connection keeps the most
    /// recent 1,000.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// conn.batch_execute("DROP VIEW IF EXISTS delays").await?;
    /// let notices = conn.take_notices();
    /// assert_eq!(notices[0].error.message, r#"view "delays" does not exist, skipping"#);
    /// # Ok(()) }
    /// ```
    pub fn take_notices(&self) -> Vec<Notice> {
        self.mailbox.notices.lock().drain(..).collect()
    }

    /// Waits for the next notification on a channel that this connection has named in `LISTEN`. Dropping the future
    /// loses no notification.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let mut conn = db.connect()?;
    /// conn.batch_execute("LISTEN published").await?;
    /// db.connect()?.batch_execute("NOTIFY published, 'summer'").await?;
    /// assert_eq!(conn.notification().await?.payload, "summer");
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// Fails with 25001 inside a transaction, with 57P01 when the database closes, and with 58030 when it is poisoned.
    pub async fn notification(&mut self) -> Result<Notification> {
        loop {
            if let Some(notification) = self.mailbox.notifications.lock().pop_front() {
                return Ok(notification);
            }
            self.send(Action::AwaitNotification).await?.done().await?;
        }
    }

    pub(super) fn mailbox(&self) -> &Arc<Mailbox> {
        &self.mailbox
    }

    pub(super) async fn send(&self, action: Action) -> Result<Responses> {
        let (sender, responses) = Responses::channel();
        self.requests.send(Request { action, responses: sender }).await.map_err(|_| closed())?;
        Ok(responses)
    }

    pub(super) async fn start_copy_out(&self, sql: &str) -> Result<Responses> {
        let (responses, _) = self.open(Sql::Text(sql), &[], Mode::CopyOut).await?;
        Ok(responses)
    }

    async fn run(&self, sql: Sql<'_>, params: Params<'_>, mode: Mode) -> Result<Outcome> {
        self.mailbox.track(async { self.start(sql, params, mode).await?.done().await }).await
    }

    /// Starts a statement that exchanges its data incrementally, and returns its result columns.
    async fn open(
        &self,
        sql: Sql<'_>,
        params: Params<'_>,
        mode: Mode,
    ) -> Result<(Responses, Arc<[Column]>)> {
        let opening = async {
            let mut responses = self.start(sql, params, mode).await?;
            let columns = responses.started().await?;
            Ok((responses, columns))
        };
        self.mailbox.track(opening).await
    }

    async fn start(&self, sql: Sql<'_>, params: Params<'_>, mode: Mode) -> Result<Responses> {
        let statement = match sql {
            Sql::Text(text) if params.is_empty() => {
                return self.send(Action::Run(Source::Text(text.to_owned()), mode)).await;
            }
            // The encoding of a parameter depends on the type that the statement infers for it.
            Sql::Text(text) => self.prepare(text).await?,
            Sql::Prepared(statement) => statement.clone(),
        };
        let parameters = statement.encode(params)?;
        self.send(Action::Run(Source::Prepared(statement, parameters), mode)).await
    }

    /// Reads from the input of a COPY, and returns the number of bytes.
    async fn read(&self, mut reader: Pin<&mut impl AsyncRead>, buffer: &mut [u8]) -> Result<usize> {
        let mut buffer = ReadBuf::new(buffer);
        let read = poll_fn(|context| {
            // A file needs Tokio's blocking threads, and the caller may use another executor.
            let _entered = Handle::try_current().is_err().then(|| self.runtime.enter());
            reader.as_mut().poll_read(context, &mut buffer)
        });
        read.await.map_err(|error| {
            SqlError::from_file_error("could not read the input of COPY", &error)
        })?;
        Ok(buffer.filled().len())
    }
}
