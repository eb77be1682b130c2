//! SQL clients for tests, built on tokio-postgres. They use the simple query protocol and return values as text.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures::{SinkExt as _, StreamExt as _, stream};
use tokio_postgres::error::DbError;
use tokio_postgres::types::Type;
use tokio_postgres::{AsyncMessage, Client, Error, NoTls, SimpleQueryMessage};

use crate::server::Server;

/// Selects the id of the most recent change.
pub const LAST_CHANGE: &str = "SELECT id FROM changes ORDER BY changed_at DESC, id DESC LIMIT 1";

/// Opens a connection on the current runtime.
pub async fn connect(conninfo: &str) -> Client {
    connect_with(conninfo, drop).await
}

/// Like [`connect`], and passes each notice and notification to `receive`.
pub async fn connect_with(
    conninfo: &str,
    mut receive: impl FnMut(AsyncMessage) + Send + 'static,
) -> Client {
    let (client, mut connection) =
        tokio_postgres::connect(conninfo, NoTls).await.expect("the server accepts connections");
    tokio::spawn(async move {
        let mut messages = stream::poll_fn(move |context| connection.poll_message(context));
        while let Some(Ok(message)) = messages.next().await {
            receive(message);
        }
    });
    client
}

/// Runs SQL and returns the values of its rows, with `null` in place of NULL.
pub async fn cells(client: &Client, sql: &str, null: &str) -> Result<Vec<Vec<String>>, Error> {
    let row = |message| match message {
        SimpleQueryMessage::Row(row) => {
            Some((0..row.len()).map(|at| row.get(at).unwrap_or(null).to_owned()).collect())
        }
        _ => None,
    };
    Ok(client.simple_query(sql).await?.into_iter().filter_map(row).collect())
}

/// Runs SQL that must succeed. Returns its rows, with `|` between the values and `null` in place of NULL.
pub async fn rows(client: &Client, sql: &str, null: &str) -> Vec<String> {
    let rows = cells(client, sql, null).await.unwrap_or_else(|error| panic!("{sql}: {error:?}"));
    rows.iter().map(|row| row.join("|")).collect()
}

/// Runs `COPY … FROM STDIN` and returns the count of its command tag.
pub async fn copy(client: &Client, sql: &str, input: &[u8]) -> Result<u64, Error> {
    let mut sink = Box::pin(client.copy_in(sql).await?);
    sink.send(Bytes::copy_from_slice(input)).await?;
    sink.as_mut().finish().await
}

/// Returns the letter by which scripts state the type of a column: `I` for integers, `R` for other numbers, `B` for
/// booleans, `D` for dates, times and intervals, and `T` for the rest.
pub fn type_letter(ty: &Type) -> char {
    match *ty {
        Type::INT2 | Type::INT4 | Type::INT8 => 'I',
        Type::NUMERIC | Type::FLOAT4 | Type::FLOAT8 => 'R',
        Type::BOOL => 'B',
        Type::DATE | Type::TIME | Type::TIMESTAMP | Type::TIMESTAMPTZ | Type::INTERVAL => 'D',
        _ => 'T',
    }
}

/// Returns the SQLSTATE of an error, or an empty string if the connection failed.
pub fn sqlstate(error: &Error) -> &str {
    error.code().map_or("", |state| state.code())
}

/// Returns the SQLSTATE of a result, which is `00000` for success. Panics if the connection failed.
pub fn state<T>(result: Result<T, Error>) -> String {
    match result {
        Ok(_) => "00000".to_owned(),
        Err(error) => error.code().unwrap_or_else(|| panic!("{error:?}")).code().to_owned(),
    }
}

/// A session that panics on an unexpected outcome, and collects its notices.
#[derive(Debug)]
pub struct TestClient(pub Client, Arc<Mutex<Vec<DbError>>>);

impl TestClient {
    /// Connects to a server.
    pub async fn to(server: &Server) -> Self {
        Self::open(&server.conninfo()).await
    }

    /// Connects with a libpq connection string.
    pub async fn open(conninfo: &str) -> Self {
        let notices = Arc::<Mutex<Vec<DbError>>>::default();
        let received = Arc::clone(&notices);
        let receive = move |message| {
            if let AsyncMessage::Notice(notice) = message {
                received.lock().expect("a list").push(notice);
            }
        };
        Self(connect_with(conninfo, receive).await, notices)
    }

    /// Connects with strong consistency, and with a statement timeout that ends an undetected deadlock.
    pub async fn strong(server: &Server) -> Self {
        let client = Self::to(server).await;
        client.run("SET rotabase.consistency = 'strong'; SET statement_timeout = '25s'").await;
        client
    }

    /// Runs SQL that must succeed.
    pub async fn run(&self, sql: &str) {
        if let Err(error) = self.0.batch_execute(sql).await {
            panic!("{sql}: {error:?}");
        }
    }

    /// Runs statements that must succeed, each as a query of its own.
    pub async fn run_all(&self, statements: &[&str]) {
        for sql in statements {
            self.run(sql).await;
        }
    }

    /// Runs SQL and returns its SQLSTATE, which is `00000` for success.
    pub async fn attempt(&self, sql: &str) -> String {
        state(self.0.batch_execute(sql).await)
    }

    /// Runs SQL that must fail with the SQLSTATE `state`, and returns the error.
    pub async fn refused(&self, sql: &str, state: &str) -> DbError {
        let Err(error) = self.0.batch_execute(sql).await else { panic!("{sql} succeeded") };
        assert_eq!(sqlstate(&error), state, "{sql}: {error:?}");
        error.as_db_error().expect("it has an SQLSTATE").clone()
    }

    /// Runs a query and returns its rows, with the values joined by `|`. NULL is empty.
    pub async fn rows(&self, sql: &str) -> Vec<String> {
        rows(&self.0, sql, "").await
    }

    /// Like [`Self::rows`], but returns one text with a line per row.
    pub async fn one(&self, sql: &str) -> String {
        self.rows(sql).await.join("\n")
    }

    /// Runs `COPY … FROM STDIN` and returns the count of its command tag.
    pub async fn copy(&self, sql: &str, input: &str) -> Result<u64, Error> {
        copy(&self.0, sql, input.as_bytes()).await
    }

    /// Runs a write and returns the id of its change.
    pub async fn change(&self, sql: &str) -> String {
        self.run(sql).await;
        self.one(LAST_CHANGE).await
    }

    /// Returns the notices and warnings since the last call.
    pub fn notices(&self) -> Vec<DbError> {
        std::mem::take(&mut self.1.lock().expect("a list"))
    }
}
