//! Tests of `COPY (SUBSCRIBE TO view …) TO STDOUT`.

mod catalog;
mod resources;
mod rows;

use std::pin::Pin;

use futures::TryStreamExt as _;
use rotabase_tests::server::{DEADLINE, Server};
use tokio::time::timeout;
use tokio_postgres::{Client, CopyOutStream, Error};

/// Starts a server with the airports FRA and MUC, and the view `v` with this query.
fn start_with_view(query: &str) -> Server {
    let server = Server::start();
    server.run(&format!(
        "INSERT INTO airports (code) VALUES ('FRA'), ('MUC'); CREATE VIEW v AS {query};"
    ));
    server
}

/// An open subscription in CSV. Dropping it closes the connection.
struct Feed {
    client: Client,
    rows: Pin<Box<CopyOutStream>>,
}

impl Feed {
    async fn open(server: &Server, clauses: &str) -> Self {
        Self::open_after(server, "", clauses).await
    }

    async fn open_after(server: &Server, setup: &str, clauses: &str) -> Self {
        let client = server.connect().await;
        client.batch_execute(setup).await.unwrap();
        let sql = format!("COPY (SUBSCRIBE TO {clauses}) TO STDOUT (FORMAT csv)");
        Self { rows: Box::pin(client.copy_out(&sql).await.unwrap()), client }
    }

    async fn next(&mut self) -> Result<String, Error> {
        let line = timeout(DEADLINE, self.rows.try_next()).await.expect("a row")?;
        Ok(String::from_utf8_lossy(&line.expect("the feed has no end")).trim_end().to_owned())
    }

    /// Returns the next row that is not a heartbeat.
    async fn next_change(&mut self) -> Result<String, Error> {
        let skipping = async {
            loop {
                let row = self.next().await?;
                if !row.starts_with("heartbeat") {
                    return Ok(row);
                }
            }
        };
        timeout(DEADLINE, skipping).await.expect("a change")
    }

    /// Returns the rows before the next `commit`.
    async fn changes(&mut self) -> Vec<String> {
        let (mut rows, mut row) = (Vec::new(), self.next_change().await.unwrap());
        while row.trim_end_matches(',') != "commit" {
            assert!(!row.starts_with("heartbeat"), "a heartbeat precedes the commit");
            rows.push(row);
            row = self.next().await.unwrap();
        }
        rows
    }

    /// Applies the rows before the next `commit` to `mirror`, and sorts it.
    async fn apply(&mut self, mirror: &mut Vec<String>) {
        for change in self.changes().await {
            match change.split_once(',').unwrap() {
                ("delete", row) => {
                    mirror.remove(mirror.iter().position(|it| it == row).expect("a known row"));
                }
                (_, row) => mirror.push(row.to_owned()),
            }
        }
        mirror.sort();
    }

    /// Asserts that the subscription fails before it sends another change.
    async fn assert_fails(&mut self, sqlstate: &str) {
        let error = self.next_change().await.unwrap_err();
        assert_eq!(error.code().unwrap().code(), sqlstate, "{error:?}");
    }
}
