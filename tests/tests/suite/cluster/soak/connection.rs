//! Sends the statements of a script to a server, and compares each outcome with the expected one.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::TryStreamExt as _;
use rotabase_tests::client::{copy, sqlstate};
use tokio::task::AbortHandle;
use tokio_postgres::{CancelToken, Client, Error, NoTls, SimpleQueryMessage};

use super::script::Statement;

/// The time between cancel requests. A request that arrives before its statement has no effect.
const CANCEL_INTERVAL: Duration = Duration::from_millis(100);

/// An outcome that differs from the one in the script.
#[derive(Debug)]
pub(super) struct Failure {
    /// The SQLSTATE: 02000 without rows, 00000 for an unexpected success, and empty for a lost connection.
    pub(super) code: String,
    pub(super) message: String,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let message = error.as_db_error().map_or_else(|| format!("{error:?}"), ToString::to_string);
        Self { code: sqlstate(&error).to_owned(), message }
    }
}

/// The random choices for one execution of a statement.
#[derive(Clone, Copy)]
pub(super) struct Variation {
    pub(super) extended_protocol: bool,
    /// The delay of a cancel request that the script does not expect.
    pub(super) cancel_after: Option<Duration>,
}

pub(super) struct Connection {
    client: Client,
    /// The task that owns the socket.
    socket: AbortHandle,
    pub(super) variables: BTreeMap<String, String>,
    /// The output of the last `COPY … TO STDOUT`.
    exported: Vec<u8>,
    /// Whether a cancel request was sent. It can arrive during any later statement.
    pub(super) has_cancelled: bool,
}

impl Connection {
    pub(super) async fn open(conninfo: &str) -> Result<Self, Failure> {
        let conninfo = format!("{conninfo} application_name=soak");
        let (client, connection) = tokio_postgres::connect(&conninfo, NoTls).await?;
        let socket = tokio::spawn(connection).abort_handle();
        Ok(Self {
            client,
            socket,
            variables: BTreeMap::new(),
            exported: Vec::new(),
            has_cancelled: false,
        })
    }

    pub(super) async fn run(
        &mut self,
        statement: &Statement,
        variation: Variation,
    ) -> Result<(), Failure> {
        let (token, sent) = (self.client.cancel_token(), AtomicBool::new(false));
        let delay = statement.is_cancelled.then_some(CANCEL_INTERVAL).or(variation.cancel_after);
        let cancelling = async {
            tokio::time::sleep(delay.unwrap_or_default()).await;
            sent.store(true, Ordering::Relaxed);
            cancel_repeatedly(token).await
        };
        let result = tokio::select! {
            result = self.send(statement, variation.extended_protocol) => result,
            error = cancelling, if delay.is_some() => Err(error),
        };
        self.has_cancelled |= sent.into_inner();
        let failure =
            |code: &str, message: &str| Failure { code: code.into(), message: message.into() };
        match (result, &statement.fails) {
            (Err(error), Some(expected)) if sqlstate(&error) == expected => Ok(()),
            (Err(error), _) => Err(error.into()),
            (Ok(_), Some(_)) => Err(failure("00000", "the statement did not fail")),
            (Ok(0), None) if statement.needs_rows => Err(failure("02000", "no rows")),
            (Ok(_), None) => Ok(()),
        }
    }

    pub(super) async fn roll_back(&self) -> Result<(), Failure> {
        loop {
            match self.client.batch_execute("ROLLBACK").await {
                Err(error) if self.has_cancelled && sqlstate(&error) == "57014" => {}
                result => return Ok(result?),
            }
        }
    }

    /// Replaces each `{name}` with the variable's value.
    pub(super) fn expand(&self, text: &str) -> String {
        let replace = |text: String, (name, value): (&String, &String)| {
            text.replace(&format!("{{{name}}}"), value)
        };
        self.variables.iter().fold(text.to_owned(), replace)
    }

    /// Runs a statement and returns its number of rows, or of messages for a `COPY … TO STDOUT`.
    async fn send(&mut self, statement: &Statement, extended: bool) -> Result<u64, Error> {
        let sql = self.expand(&statement.sql);
        if sql.contains("FROM STDIN") {
            let input = self.expand(&statement.input).into_bytes();
            copy(&self.client, &sql, if input.is_empty() { &self.exported } else { &input }).await
        } else if sql.contains("(SUBSCRIBE") {
            self.subscribe(&sql).await
        } else if sql.contains("TO STDOUT") {
            let messages: Vec<_> = self.client.copy_out(&sql).await?.try_collect().await?;
            self.exported = messages.concat();
            Ok(messages.len().try_into().unwrap())
        } else if extended && !statement.sets_variables {
            self.client.execute(&sql, &[]).await
        } else {
            self.query(&sql, statement.sets_variables).await
        }
    }

    async fn query(&mut self, sql: &str, sets_variables: bool) -> Result<u64, Error> {
        let mut count = 0;
        // In reverse order, the first row's values remain.
        for message in self.client.simple_query(sql).await?.iter().rev() {
            match message {
                SimpleQueryMessage::CommandComplete(rows) => count = *rows,
                SimpleQueryMessage::Row(row) if sets_variables => {
                    for (at, column) in row.columns().iter().enumerate() {
                        let value = row.get(at).unwrap_or_default();
                        self.variables.insert(column.name().to_owned(), value.to_owned());
                    }
                }
                _ => {}
            }
        }
        Ok(count)
    }

    /// Reads a subscription up to its first row that is not a heartbeat, and then cancels it.
    async fn subscribe(&mut self, sql: &str) -> Result<u64, Error> {
        let mut stream = pin!(self.client.copy_out(sql).await?);
        loop {
            let Some(row) = stream.try_next().await? else { return Ok(0) };
            if !String::from_utf8_lossy(&row).contains("heartbeat") {
                break;
            }
        }
        self.has_cancelled = true;
        let result = tokio::select! {
            result = stream.try_for_each(|_| std::future::ready(Ok(()))) => result,
            error = cancel_repeatedly(self.client.cancel_token()) => Err(error),
        };
        match result {
            Err(error) if sqlstate(&error) == "57014" => Ok(1),
            result => result.map(|()| 0),
        }
    }
}

impl Drop for Connection {
    /// Closes the socket even if a statement is in flight, as a client that crashes does.
    fn drop(&mut self) {
        self.socket.abort();
    }
}

/// Sends cancel requests until one cannot be sent.
async fn cancel_repeatedly(token: CancelToken) -> Error {
    loop {
        if let Err(error) = token.cancel_query(NoTls).await {
            return error;
        }
        tokio::time::sleep(CANCEL_INTERVAL).await;
    }
}
