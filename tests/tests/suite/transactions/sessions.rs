//! Transactions with pipelines, idle clients and psql. Their transcript has the other tests.

use std::time::Duration;

use rotabase_tests::schedule::two_clients;
use rotabase_tests::server::Server;
use tokio_postgres::NoTls;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pipelined_statements_are_separate_transactions() {
    let (_server, one, _other) = two_clients().await;
    // tokio-postgres sends a Sync after each pipelined statement, so each is its own transaction.
    let both = futures::future::join(
        one.0.execute("INSERT INTO airports (code) VALUES ('III')", &[]),
        one.0.execute("INSERT INTO airports (code) VALUES ('III')", &[]),
    );
    let (first, second) = both.await;
    assert!(first.is_ok() && second.is_err());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_transactions_time_out() {
    let server = Server::start();
    let (idle, connection) = tokio_postgres::connect(&server.conninfo(), NoTls).await.unwrap();
    let ended = tokio::spawn(connection);
    idle.batch_execute("SET idle_in_transaction_session_timeout = '50ms'; BEGIN").await.unwrap();
    let error =
        tokio::time::timeout(Duration::from_secs(20), ended).await.unwrap().unwrap().unwrap_err();
    assert_eq!(error.code().map(tokio_postgres::error::SqlState::code), Some("25P03"), "{error:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_tags_and_warnings_match_postgresql() {
    let (server, one, _other) = two_clients().await;
    let script = "BEGIN;\nBEGIN;\nINSERT INTO airports (code) VALUES ('FRA');\nSELECT 1;\nCOMMIT;\nCOMMIT;\nROLLBACK;\n\
        SET TRANSACTION READ ONLY;\nSTART TRANSACTION;\nSAVEPOINT a;\nRELEASE a;\nEND;\n";
    let printed = server.psql_with(&["-At"], script);
    assert_eq!(
        printed.out.split_whitespace().collect::<Vec<_>>().join(" "),
        "BEGIN BEGIN ROLLBACK COMMIT ROLLBACK SET START TRANSACTION SAVEPOINT RELEASE COMMIT"
    );
    let told: Vec<&str> = printed
        .err
        .lines()
        .filter(|line| line.starts_with("WARNING") || line.starts_with("ERROR"))
        .collect();
    assert_eq!(
        told,
        [
            "WARNING:  there is already a transaction in progress",
            "ERROR:  airport FRA already exists",
            "ERROR:  current transaction is aborted, commands ignored until end of transaction block",
            "WARNING:  there is no transaction in progress",
            "WARNING:  there is no transaction in progress",
            "WARNING:  SET TRANSACTION can only be used in transaction blocks",
        ]
    );
    // `set_config` has the same effect as SET.
    one.run_all(&["BEGIN", "SELECT set_config('transaction_read_only', 'on', true)"]).await;
    one.refused("DELETE FROM airports", "25006").await;
    one.run("ROLLBACK").await;
}
