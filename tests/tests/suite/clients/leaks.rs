//! No state leaks through a pooler or out of a transaction that a crash interrupts.

use std::time::Duration;

use rotabase_tests::client::{connect, rows};
use rotabase_tests::pooler::Pooler;
use rotabase_tests::server::{SOCKET_IN_DATA, Server};
use tokio_postgres::Client;

/// Runs a query and returns its only value.
async fn value(client: &Client, sql: &str) -> String {
    rows(client, sql, "null").await.concat()
}

/// Two clients of a pooler take turns on one connection.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pooled_connection_leaks_no_settings() {
    let server = Server::start();
    let pooler = Pooler::start(&server, 1);
    let (one, other) = (connect(&pooler.conninfo()).await, connect(&pooler.conninfo()).await);
    for setting in ["application_name", "statement_timeout", "rotabase.correlation_id"] {
        let set = format!("SELECT set_config('{setting}', '1234', true)");
        one.batch_execute(&set).await.unwrap();
        one.batch_execute(&format!("BEGIN; {set}; COMMIT")).await.unwrap();
        let failing = format!("SELECT set_config('{setting}', '1234', false), 1 / 0");
        assert!(one.batch_execute(&failing).await.is_err());
        let told = value(&other, &format!("SHOW {setting}")).await;
        assert!(!told.contains("1234") && !told.contains("1.234"), "{setting}: {told}");
    }
    let code = "INSERT INTO airports (code) VALUES";
    let naming = "BEGIN; SELECT set_config('rotabase.correlation_id', 'of one', true);";
    one.batch_execute(&format!("{naming} {code} ('AAA'); COMMIT")).await.unwrap();
    other.batch_execute(&format!("{code} ('BBB')")).await.unwrap();
    let who = "SELECT string_agg(code || coalesce(correlation_id, '-'), ' ' ORDER BY code) FROM airport_history";
    assert_eq!(value(&one, who).await, "AAAof one BBB-");
}

/// After a crash, a view and the rotation created in the same transaction either both exist or neither does.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ddl_and_data_commit_atomically_across_a_crash() {
    const CRASHES: u64 = 4;
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let mut number = 0;
    for crash in 0..CRASHES {
        let mut server = Server::start_on(&data, &SOCKET_IN_DATA);
        let client = server.connect().await;
        let mut next_block = || {
            number += 1;
            format!(
                "BEGIN; CREATE VIEW w{number} AS SELECT 1; INSERT INTO rotations (name) VALUES ('w{number}'); COMMIT"
            )
        };
        // On a loaded host, no other transaction may commit before the crash.
        client.batch_execute(&next_block()).await.unwrap();
        let defining = async { while client.batch_execute(&next_block()).await.is_ok() {} };
        tokio::select! {
            () = defining => panic!("the server has ended by itself"),
            () = tokio::time::sleep(Duration::from_millis(150 + 37 * crash)) => server.kill(),
        }
        let server = Server::start_on(&data, &SOCKET_IN_DATA);
        let client = server.connect().await;
        let both = "SELECT count(*) FROM rotations r FULL JOIN (SELECT relname FROM pg_class WHERE relname ~ '^w[0-9]+$') v \
                    ON v.relname = r.name WHERE r.name IS NULL OR v.relname IS NULL";
        assert_eq!(value(&client, both).await, "0", "one without the other");
        assert_ne!(value(&client, "SELECT count(*) FROM rotations").await, "0");
    }
}
