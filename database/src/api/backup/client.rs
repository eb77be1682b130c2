//! A minimal SQL client for the command line. It connects like a backup, with libpq's options and TLS.

use bytes::Bytes;
use futures::SinkExt as _;
use rotabase_queries::error::{Result, SqlError, error};
use tokio_postgres::types::ToSql;

use super::conninfo;
use super::source::{self, Source};
use crate::node::replica::Upstream;

/// The largest `CopyData` message that the client sends.
const COPY_MESSAGE_BYTES: usize = 64 * 1024;

/// A connection to a running node, for the command line. To embed a database, use [`crate::node::Database`].
#[derive(Debug)]
pub struct Client {
    upstream: Upstream,
    conninfo: String,
}

impl Client {
    /// Connects to the node of a libpq connection string. Omitted options come from libpq's variables in `environment`.
    pub async fn connect(
        text: &str,
        application_name: &str,
        environment: impl Fn(&str) -> Option<String>,
    ) -> Result<Self> {
        let environment = |name: &str| {
            environment(name).or_else(|| (name == "PGAPPNAME").then(|| application_name.to_owned()))
        };
        let conninfo = source::without_password(text, &environment)?;
        let upstream = Source::parse(text, environment)?.connect().await.map_err(|error| {
            error!(IO_ERROR, "connection to \"{conninfo}\" failed")
                .with_detail(error.to_string())
                .with_hint(
                    "Check that the server is running, and pass the address that it printed.",
                )
        })?;
        Ok(Self { upstream, conninfo })
    }

    /// Returns a connection string with which libpq reaches the same node. It contains no password.
    pub fn conninfo(&self) -> &str {
        &self.conninfo
    }

    /// Runs statements and discards their results.
    pub async fn execute(&self, sql: &str) -> Result<()> {
        self.upstream.client().batch_execute(sql).await.map_err(statement_error)
    }

    /// Runs a query that returns one `bigint`.
    pub async fn query_integer(&self, sql: &str) -> Result<i64> {
        let row = self.upstream.client().query_one(sql, &[]).await;
        row.and_then(|row| row.try_get(0)).map_err(statement_error)
    }

    /// Runs `COPY … FROM STDIN` with `rows` as its input.
    pub async fn copy_in(&self, sql: &str, rows: String) -> Result<()> {
        let sink = self.upstream.client().copy_in(sql).await.map_err(statement_error)?;
        let mut sink = std::pin::pin!(sink);
        let rows = Bytes::from(rows);
        for chunk in rows.chunks(COPY_MESSAGE_BYTES) {
            sink.send(rows.slice_ref(chunk)).await.map_err(statement_error)?;
        }
        sink.finish().await.map(drop).map_err(statement_error)
    }
}

/// A statement that a [`Client`] has prepared. Its parameters have the type `text`.
#[derive(Debug)]
pub struct ClientStatement(tokio_postgres::Statement);

impl ClientStatement {
    /// Prepares a statement, which only the same client can run.
    pub async fn prepare(client: &Client, sql: &str) -> Result<Self> {
        client.upstream.client().prepare(sql).await.map(Self).map_err(statement_error)
    }

    /// Runs the statement, and returns the number of rows that it has returned or changed.
    pub async fn run(&self, client: &Client, parameters: &[&str]) -> Result<u64> {
        let mut values: Vec<&(dyn ToSql + Sync)> = Vec::new();
        for parameter in parameters {
            values.push(parameter);
        }
        client.upstream.client().execute(&self.0, &values).await.map_err(statement_error)
    }

    /// Runs a query with one column of the type `text`, and returns its rows.
    pub async fn texts(&self, client: &Client) -> Result<Vec<String>> {
        let rows = client.upstream.client().query(&self.0, &[]).await.map_err(statement_error)?;
        rows.iter().map(|row| row.try_get(0).map_err(statement_error)).collect()
    }
}

/// Returns the connection string `text` with another host and port.
pub fn conninfo_at(text: &str, host: &str, port: &str) -> Result<String> {
    let mut options = conninfo::parse(text, &|_| None)?;

    // The empty values also override libpq's variables.
    let replaced = [("host", host), ("port", port), ("hostaddr", ""), ("target_session_attrs", "")];
    options.extend(replaced.map(|(keyword, value)| (keyword.to_owned(), value.to_owned())));

    let pairs = options.iter().map(|(keyword, value)| conninfo::quoted_pair(keyword, value));
    Ok(pairs.collect::<Vec<_>>().join(" "))
}

/// Converts a client error. The SQLSTATE that the server reported becomes part of the message.
fn statement_error(error: tokio_postgres::Error) -> SqlError {
    let Some(reported) = error.as_db_error() else {
        return error!(IO_ERROR, "connection to the server was lost")
            .with_detail(error.to_string());
    };
    let mut error =
        error!(IO_ERROR, "{} (SQLSTATE {})", reported.message(), reported.code().code());
    error.detail = reported.detail().map(str::to_owned);
    error.hint = reported.hint().map(str::to_owned);
    error
}
