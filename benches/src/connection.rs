//! A blocking client that sends unprepared statements with the simple query protocol, and times them.

use std::io::Cursor;
use std::pin::pin;
use std::time::Instant;

use futures::{SinkExt as _, TryStreamExt as _};
use tokio::runtime::Runtime;
use tokio_postgres::{Client, SimpleQueryMessage};

use crate::load;

/// A connection to Rotabase or PostgreSQL. It runs on the caller's thread, so no thread wake-up is timed.
pub(crate) struct Connection {
    client: Client,
    runtime: Runtime,
}

/// The response to one statement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Response {
    pub(crate) columns: Vec<String>,
    /// The values in text format. `None` is null.
    pub(crate) rows: Vec<Vec<Option<String>>>,
    /// The number in the command tag: the rows that were returned or changed.
    pub(crate) count: u64,
}

impl Connection {
    /// Connects with a libpq connection string.
    pub(crate) fn open(conninfo: &str) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.expect("a runtime");
        Self { client: runtime.block_on(load::connect(conninfo)), runtime }
    }

    /// Sends each statement in its own round trip. Returns the responses and the milliseconds until the last row
    /// arrived, or the first error with its statement.
    pub(crate) fn timed(
        &self,
        statements: &[impl AsRef<str>],
    ) -> Result<(Vec<Response>, f64), String> {
        self.runtime.block_on(async {
            let mut responses = Vec::with_capacity(statements.len());
            let start = Instant::now();
            for sql in statements.iter().map(AsRef::as_ref) {
                let messages = self.client.simple_query(sql).await;
                responses.push(messages.map_err(|error| describe(&error, sql))?);
            }
            let milliseconds = start.elapsed().as_secs_f64() * 1000.0;
            Ok((responses.into_iter().map(Response::from_messages).collect(), milliseconds))
        })
    }

    /// Returns the milliseconds that statements take. Panics if one fails.
    pub(crate) fn milliseconds(&self, statements: &[impl AsRef<str>]) -> f64 {
        self.timed(statements).unwrap_or_else(|error| panic!("{error}")).1
    }

    /// Runs a statement. Panics if it fails.
    pub(crate) fn query(&self, sql: &str) -> Response {
        self.timed(&[sql]).unwrap_or_else(|error| panic!("{error}")).0.remove(0)
    }

    /// Returns the first value of a query. Panics if there is none.
    pub(crate) fn value(&self, sql: &str) -> String {
        let value = self.query(sql).rows.into_iter().flatten().next().flatten();
        value.unwrap_or_else(|| panic!("no value from {sql}"))
    }

    /// Returns the output of a `COPY … TO STDOUT`. Panics if it fails.
    pub(crate) fn copy_out(&self, sql: &str) -> Vec<u8> {
        let copied = self.runtime.block_on(async {
            let (mut chunks, mut data) = (pin!(self.client.copy_out(sql).await?), Vec::new());
            while let Some(chunk) = chunks.try_next().await? {
                data.extend_from_slice(&chunk);
            }
            Ok::<_, tokio_postgres::Error>(data)
        });
        copied.unwrap_or_else(|error| panic!("{}", describe(&error, sql)))
    }

    /// Runs a `COPY … FROM STDIN` and returns its row count. Panics if it fails.
    pub(crate) fn copy_in(&self, sql: &str, data: &[u8]) -> u64 {
        /// The bytes per CopyData message.
        const CHUNK_BYTES: usize = 64 * 1024;
        let copied = self.runtime.block_on(async {
            let mut sink = pin!(self.client.copy_in(sql).await?);
            for chunk in data.chunks(CHUNK_BYTES) {
                sink.send(Cursor::new(chunk.to_vec())).await?;
            }
            sink.finish().await
        });
        copied.unwrap_or_else(|error| panic!("{}", describe(&error, sql)))
    }
}

impl Response {
    fn from_messages(messages: Vec<SimpleQueryMessage>) -> Self {
        let mut response = Self::default();
        for message in messages {
            match message {
                SimpleQueryMessage::RowDescription(columns) => {
                    response.columns = columns.iter().map(|it| it.name().to_owned()).collect();
                }
                SimpleQueryMessage::Row(row) => {
                    let values = (0..row.len()).map(|index| row.get(index).map(str::to_owned));
                    response.rows.push(values.collect());
                }
                SimpleQueryMessage::CommandComplete(count) => response.count = count,
                _ => {}
            }
        }
        response
    }
}

/// Formats an error with its SQLSTATE and its statement.
fn describe(error: &tokio_postgres::Error, sql: &str) -> String {
    match error.as_db_error() {
        Some(error) => format!("{}: {}, in: {sql}", error.code().code(), error.message()),
        None => format!("{error}, in: {sql}"),
    }
}
