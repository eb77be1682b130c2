//! Tests that no state leaks to the next user of a connection or out of a rolled-back transaction.

use std::time::Duration;

use rotabase_tests::client::connect;
use rotabase_tests::pooler::Pooler;
use rotabase_tests::server::{SOCKET_IN_DATA, Server};
use tokio_postgres::{Client, SimpleQueryMessage};

/// Runs SQL and returns the first value of its last row, or the SQLSTATE of its error.
async fn last(client: &Client, sql: &str) -> String {
    let messages = match client.simple_query(sql).await {
        Ok(messages) => messages,
        Err(error) => {
            return error.code().map_or_else(|| error.to_string(), |it| it.code().to_owned());
        }
    };
    let value = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => Some(row.get(0).unwrap_or("null").to_owned()),
        _ => None,
    };
    messages.iter().rev().find_map(value).unwrap_or_default()
}

/// Runs each SQL string in order on one connection and asserts its last value.
async fn check(client: &Client, steps: &[(&str, &str)]) {
    for (sql, expected) in steps {
        assert_eq!(last(client, sql).await, *expected, "{sql}");
    }
}

#[tokio::test]
async fn settings_revert_at_the_end_of_their_scope() {
    let server = Server::start();
    let client = server.connect().await;
    let name = "SHOW application_name";
    check(
        &client,
        &[
            ("SELECT set_config('application_name', 'local', true)", "local"),
            (name, ""),
            ("SELECT set_config('application_name', 'failed', false), 1 / 0", "22012"),
            ("SELECT 1", "1"),
            (name, ""),
            // The error occurs after the first rows have been sent.
            (
                "SELECT CASE g WHEN 1 THEN set_config('application_name', 'late', false) END, 1 / (5000 - g) FROM generate_series(1, 9000) g",
                "22012",
            ),
            ("SELECT 1", "1"),
            (name, ""),
            ("SELECT set_config('application_name', 'kept', false)", "kept"),
            (name, "kept"),
            ("BEGIN; SELECT set_config('application_name', null, true); SELECT 1", "1"),
            (name, ""),
            ("COMMIT", ""),
            (name, "kept"),
            ("BEGIN; SET LOCAL application_name TO DEFAULT; COMMIT", ""),
            (name, "kept"),
            ("BEGIN; SET LOCAL application_name = 'a'; RESET application_name; COMMIT", ""),
            (name, ""),
        ],
    )
    .await;
}

#[tokio::test]
async fn multi_statement_query_is_one_transaction() {
    let server = Server::start();
    let client = server.connect().await;
    let timeout = "SHOW statement_timeout";
    check(
        &client,
        &[
            ("SET LOCAL statement_timeout = '1234ms'; SHOW statement_timeout", "1234ms"),
            (timeout, "0"),
            ("SELECT set_config('statement_timeout', '5s', true); SHOW statement_timeout", "5s"),
            (timeout, "0"),
            ("SET statement_timeout = '7s'; SELECT 1 / 0", "22012"),
            (timeout, "0"),
            ("SET statement_timeout = '7s'; SELECT 1", "1"),
            (timeout, "7s"),
            ("SET my.name = 'anna'; SELECT 1 / 0", "22012"),
            ("SELECT current_setting('my.name', true)", ""),
            ("RESET statement_timeout; SELECT 1 / (5000 - g) FROM generate_series(1, 9000) g", "22012"),
            (timeout, "7s"),
            ("INSERT INTO airports (code) VALUES ('AAA'); SELECT 1 / (5000 - g) FROM generate_series(1, 9000) g", "22012"),
            ("SELECT count(*) FROM airports", "0"),
            ("CREATE VIEW several AS SELECT 1; CREATE ROLE several; SELECT 1 / 0", "22012"),
            ("SELECT count(*) FROM pg_class WHERE relname = 'several'", "0"),
            ("SELECT count(*) FROM pg_roles WHERE rolname = 'several'", "0"),
            ("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SHOW transaction_isolation", "serializable"),
            ("SHOW transaction_isolation", "read committed"),
            ("DECLARE c CURSOR FOR SELECT 7; FETCH c", "7"),
            ("SELECT 1; DISCARD ALL", "25001"),
        ],
    )
    .await;
}

#[tokio::test]
async fn discard_all_leaves_nothing() {
    let server = Server::start();
    let (client, other) = (server.connect().await, server.connect().await);
    client
        .batch_execute(
            "SELECT pg_advisory_lock(4711); SELECT pg_advisory_lock_shared(4712); LISTEN here; \
             SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY",
        )
        .await
        .unwrap();
    client.batch_execute("DISCARD ALL").await.unwrap();
    check(&other, &[("SELECT pg_try_advisory_lock(4711) AND pg_try_advisory_lock(4712)", "t")])
        .await;
    check(
        &client,
        &[
            ("SELECT count(*) FROM pg_listening_channels()", "0"),
            ("SHOW transaction_read_only", "off"),
        ],
    )
    .await;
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
        let told = last(&other, &format!("SHOW {setting}")).await;
        assert!(!told.contains("1234") && !told.contains("1.234"), "{setting}: {told}");
    }
    let code = "INSERT INTO airports (code) VALUES";
    let naming = "BEGIN; SELECT set_config('rotabase.correlation_id', 'of one', true);";
    one.batch_execute(&format!("{naming} {code} ('AAA'); COMMIT")).await.unwrap();
    other.batch_execute(&format!("{code} ('BBB')")).await.unwrap();
    let who = "SELECT string_agg(code || coalesce(correlation_id, '-'), ' ' ORDER BY code) FROM airport_history";
    assert_eq!(last(&one, who).await, "AAAof one BBB-");
}

#[tokio::test]
async fn ddl_is_transactional() {
    let server = Server::start();
    let (client, other) = (server.connect().await, server.connect().await);
    let views = "SELECT count(*) FROM pg_class WHERE relname IN ('v1', 'v2', 'v3', 'v4')";
    let role = "SELECT count(*) FROM pg_roles WHERE rolname = 'planner'";
    let granted =
        "SELECT count(*) FROM information_schema.table_privileges WHERE grantee = 'planner'";
    check(
        &client,
        &[
            ("BEGIN; CREATE VIEW v1 AS SELECT 7 AS x; SELECT x FROM v1", "7"),
            ("CREATE ROLE planner; GRANT SELECT ON legs TO planner", ""),
            (role, "1"),
            (granted, "1"),
            ("SELECT 'planner'::regrole", "planner"),
            ("SAVEPOINT s; DROP VIEW v1; CREATE VIEW v2 AS SELECT 2", ""),
            ("SELECT x FROM v1", "42P01"),
            ("ROLLBACK TO s; SELECT x FROM v1", "7"),
            ("SELECT * FROM v2", "42P01"),
        ],
    )
    .await;
    check(&other, &[(views, "0"), (role, "0"), ("SELECT x FROM v1", "42P01")]).await;
    check(&client, &[("ROLLBACK", ""), (views, "0"), (role, "0"), (granted, "0")]).await;
    // A failed commit discards the DDL, and a successful one publishes it.
    let block = "BEGIN; CREATE VIEW v1 AS SELECT 7 AS x; CREATE ROLE planner; INSERT INTO airports (code) VALUES ('AAA')";
    client.batch_execute(block).await.unwrap();
    other.batch_execute("INSERT INTO airports (code) VALUES ('AAA')").await.unwrap();
    check(&client, &[("COMMIT", "40001"), (views, "0"), (role, "0")]).await;
    other.batch_execute("DELETE FROM airports").await.unwrap();
    client.batch_execute(&format!("{block}; COMMIT")).await.unwrap();
    check(
        &other,
        &[("SELECT x FROM v1", "7"), (role, "1"), ("SELECT count(*) FROM airports", "1")],
    )
    .await;
    // Concurrent DDL of other sessions is preserved.
    client.batch_execute("BEGIN; CREATE VIEW v3 AS SELECT 3").await.unwrap();
    other.batch_execute("CREATE VIEW v4 AS SELECT 4; DROP VIEW v1").await.unwrap();
    check(&client, &[("COMMIT", ""), ("SELECT * FROM v4", "4"), ("SELECT * FROM v1", "42P01")])
        .await;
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
        let defining = async {
            loop {
                number += 1;
                let block = format!(
                    "BEGIN; CREATE VIEW w{number} AS SELECT 1; INSERT INTO rotations (name) VALUES ('w{number}'); COMMIT"
                );
                if client.batch_execute(&block).await.is_err() {
                    return;
                }
            }
        };
        tokio::select! {
            () = defining => panic!("the server has ended by itself"),
            () = tokio::time::sleep(Duration::from_millis(150 + 37 * crash)) => server.kill(),
        }
        let server = Server::start_on(&data, &SOCKET_IN_DATA);
        let client = server.connect().await;
        let both = "SELECT count(*) FROM rotations r FULL JOIN (SELECT relname FROM pg_class WHERE relname ~ '^w[0-9]+$') v \
                    ON v.relname = r.name WHERE r.name IS NULL OR v.relname IS NULL";
        assert_eq!(last(&client, both).await, "0", "one without the other");
        assert_ne!(last(&client, "SELECT count(*) FROM rotations").await, "0");
    }
}
