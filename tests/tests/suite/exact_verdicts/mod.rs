//! Verdicts and causes equal the observed differences between violations, within the limits of a statement.

mod cases;
mod limits;
mod property;

use bytes::Bytes;
use futures::{SinkExt as _, StreamExt as _, stream};
use rotabase_tests::server::Server;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio_postgres::{AsyncMessage, Client, NoTls, SimpleQueryMessage};

const INSERT_LEGS: &str = "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, \
    departure_airport, arrival_airport, departure_time, arrival_time)";

/// A UUID literal.
fn id(number: u64) -> String {
    format!("'00000000-0000-4000-8000-{number:012}'")
}

/// A row for [`INSERT_LEGS`]. The times are minutes since the start of the day of origin.
fn leg(
    number: u64,
    rotation: Option<u64>,
    flight: u64,
    route: [&str; 2],
    times: [u64; 2],
) -> String {
    let rotation = rotation.map_or_else(|| "NULL".to_owned(), id);
    let [from, to] = route;
    let [departure, arrival] =
        times.map(|minutes| format!("timestamptz '2026-06-01Z' + interval '{minutes} minutes'"));
    let id = id(number);
    format!(
        "({id}, {rotation}, 'RB', {flight}, '2026-06-01', '{from}', '{to}', {departure}, {arrival})"
    )
}

/// A connection that collects its notices.
struct Session {
    client: Client,
    notices: UnboundedReceiver<String>,
}

impl Session {
    async fn of(server: &Server) -> Self {
        let (client, mut connection) =
            tokio_postgres::connect(&server.conninfo(), NoTls).await.unwrap();
        let (send, notices) = unbounded_channel();
        tokio::spawn(async move {
            let mut messages = stream::poll_fn(move |cx| connection.poll_message(cx));
            while let Some(Ok(message)) = messages.next().await {
                if let AsyncMessage::Notice(notice) = message {
                    let _ = send.send(notice.message().to_owned());
                }
            }
        });
        Self { client, notices }
    }

    /// The rows of a query, with `-` for null.
    async fn rows(&self, sql: &str) -> Vec<Vec<String>> {
        let messages = self.client.simple_query(sql).await;
        let messages = messages.unwrap_or_else(|error| panic!("{sql}: {error:?}"));
        let row = |message: &SimpleQueryMessage| match message {
            SimpleQueryMessage::Row(row) => {
                Some((0..row.len()).map(|at| row.get(at).unwrap_or("-").to_owned()).collect())
            }
            _ => None,
        };
        messages.iter().filter_map(row).collect()
    }

    async fn run(&self, sql: &str) {
        self.rows(sql).await;
    }

    /// The rows of a query, each with its values joined by spaces.
    async fn lines(&self, sql: &str) -> Vec<String> {
        self.rows(sql).await.iter().map(|row| row.join(" ")).collect()
    }

    async fn value(&self, sql: &str) -> String {
        self.rows(sql).await.remove(0).remove(0)
    }

    /// The SQLSTATE of a statement that must fail.
    async fn error(&self, sql: &str) -> String {
        let error = self.client.simple_query(sql).await.expect_err(sql);
        error.code().unwrap().code().to_owned()
    }

    async fn copy(&self, sql: &str, data: &str) {
        let mut sink = Box::pin(self.client.copy_in(sql).await.unwrap());
        sink.send(Bytes::from(data.to_owned())).await.unwrap();
        sink.as_mut().finish().await.unwrap();
    }

    async fn last_change(&self) -> String {
        self.value("SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1").await
    }

    /// Runs a statement and returns the id of its change.
    async fn change(&self, sql: &str) -> String {
        self.run(sql).await;
        self.last_change().await
    }

    /// The effects of a change, as `effect kind count`.
    async fn effects(&self, change: &str) -> Vec<String> {
        let from = format!("violations_of_change('{change}')");
        self.lines(&format!(
            "SELECT effect, kind, count(*) FROM {from} GROUP BY 1, 2 ORDER BY 1, 2"
        ))
        .await
    }

    /// The notices about violations since the last call.
    fn verdicts(&mut self) -> Vec<String> {
        let notices = std::iter::from_fn(|| self.notices.try_recv().ok());
        // The summary of `COPY ssim` counts violations too.
        notices.filter(|it| it.contains("violation") && !it.contains(" legs: ")).collect()
    }
}
