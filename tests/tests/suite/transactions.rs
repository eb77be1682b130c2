//! Transactions with pipelines, large COPY input, idle clients and psql. Their transcript has the other tests.

use std::fmt::Write as _;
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
async fn copy_is_part_of_its_transaction() {
    let (_server, one, other) = two_clients().await;
    let legs = "COPY legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) FROM STDIN (FORMAT csv)";
    let mut rows = String::new();
    for number in 0..6000 {
        let (hour, minute) = (number % 24, number / 24 % 60);
        let _ = writeln!(
            rows,
            ",LH,{},2026-03-02,FRA,MUC,2026-03-02 {hour:02}:{minute:02}Z,2026-03-03 {hour:02}:{minute:02}Z",
            1000 + number
        );
    }
    for end in ["ROLLBACK", "COMMIT"] {
        one.run("BEGIN").await;
        assert_eq!(one.copy("COPY airports (code) FROM STDIN", "AAA\nBBB\n").await.unwrap(), 2);
        assert_eq!(one.copy(legs, &rows).await.unwrap(), 6000);
        let assign = "COPY leg_rotations FROM STDIN (FORMAT csv)";
        let assigned = "R1,LH,1000,,FRA,2026-03-02\nnew one,LH,1001,,FRA,2026-03-02\n";
        assert_eq!(one.copy(assign, assigned).await.unwrap(), 2);
        assert_eq!(
            one.copy("COPY airplane_rotations FROM STDIN (FORMAT csv)", "D-AIZA,new one\n")
                .await
                .unwrap(),
            1
        );
        one.run("UPDATE legs SET service_type = 'C' WHERE flight_number < 1100").await;
        let own = "SELECT count(*), count(rotation_id) FROM legs";
        assert_eq!(one.one(own).await, "6001|3");
        assert_eq!(other.one(own).await, "1|1");
        one.run(end).await;
    }
    assert_eq!(other.one("SELECT count(*), count(rotation_id) FROM legs").await, "6001|3");
    assert_eq!(
        other.one("SELECT name FROM airplanes JOIN rotations r ON r.id = rotation_id").await,
        "new one"
    );
    assert_eq!(other.one("SELECT count(DISTINCT metadata->>'transaction') FROM events WHERE event_type = 'OpenLegScheduled'").await, "1");
    // Invalid input fails the transaction, and the error names the line.
    one.run("BEGIN").await;
    let error = one.copy("COPY airports (code) FROM STDIN", "CCC\nAAA\n").await.unwrap_err();
    let error = error.as_db_error().unwrap().clone();
    assert_eq!((error.code().code(), error.where_()), ("23505", Some("COPY, line 2")));
    one.refused("SELECT 1", "25P02").await;
    one.run("ROLLBACK").await;
    assert_eq!(other.one("SELECT count(*) FROM airports WHERE code = 'CCC'").await, "0");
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
