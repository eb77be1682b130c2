//! Tests of transactions: atomicity, visibility, savepoints, errors and timeouts.

use std::fmt::Write as _;
use std::time::Duration;

use rotabase_tests::schedule::{R1, R2, leg, two_clients};
use tokio_postgres::NoTls;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_is_atomic_across_aggregates() {
    let (_server, one, other) = two_clients().await;
    for end in ["ROLLBACK", "COMMIT"] {
        one.run("BEGIN").await;
        one.run("INSERT INTO airports (code) VALUES ('JFK'), ('HAM'), ('CGN')").await;
        one.run("UPDATE airports SET minimum_ground_time = '1 hour' WHERE code = 'FRA'").await;
        one.run("DELETE FROM airports WHERE code = 'MUC'").await;
        one.run(&leg(Some(R2), 2, 9, "FRA", "JFK")).await;
        one.run(&leg(Some(R2), 3, 11, "HAM", "FRA")).await;
        one.run(&leg(None, 4, 11, "HAM", "FRA")).await;
        // Move leg 1 to the other rotation and back, together with leg 2.
        one.run(&format!("UPDATE legs SET rotation_id = '{R2}' WHERE flight_number IN (1)")).await;
        one.run(&format!("UPDATE legs SET rotation_id = '{R1}' WHERE flight_number IN (1, 2)"))
            .await;
        one.run(&format!("UPDATE airplanes SET rotation_id = '{R2}'")).await;
        // The transaction sees its own writes and their violations, but other sessions do not.
        let own = [
            "SELECT flight_number, name FROM legs LEFT JOIN rotations r ON r.id = rotation_id ORDER BY 1",
            "SELECT name, legs FROM rotations ORDER BY 1",
            "SELECT string_agg(code, ' ' ORDER BY code) FROM airports",
            "SELECT count(*) FROM legs",
            "SELECT kind FROM schedule_violations ORDER BY 1",
        ];
        let mut seen = Vec::new();
        for sql in own {
            seen.push(one.one(sql).await.replace('\n', " "));
        }
        assert_eq!(seen, ["1|R1 2|R1 3|R2 4|", "R1|2 R2|1", "CGN FRA HAM JFK", "4", "continuity"]);
        assert_eq!(other.one("SELECT count(*) FROM legs").await, "1");
        one.run(end).await;
        let committed = end == "COMMIT";
        for (sql, seen) in own.into_iter().zip(&seen) {
            let now = other.one(sql).await.replace('\n', " ");
            assert_eq!(now == *seen, committed, "{end} {sql}: {now}");
        }
    }
    let stored = "SELECT count(DISTINCT metadata->>'transaction'), count(DISTINCT recorded_at), count(DISTINCT shard) > 1 \
        FROM events WHERE recorded_at = (SELECT max(recorded_at) FROM events)";
    assert_eq!(other.one(stored).await, "1|1|t");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_appear_at_their_statement() {
    let (_server, one, _other) = two_clients().await;
    let unknown = "00000000-0000-4000-8000-0000000000ff";
    let overlap = leg(Some(R1), 9, 8, "FRA", "MUC");
    let nowhere = leg(Some(unknown), 9, 8, "FRA", "MUC");
    let cases = [
        ("INSERT INTO airports (code) VALUES ('FRA')", "23505"),
        (overlap.as_str(), "23P01"),
        (nowhere.as_str(), "23503"),
        ("INSERT INTO airports (code, minimum_ground_time) VALUES ('JFK', '-1 hour')", "23514"),
        ("INSERT INTO airplanes (registration) VALUES (NULL)", "23502"),
        ("SELECT 1/0", "22012"),
        ("SELEC 1", "42601"),
    ];
    for (sql, state) in cases {
        one.run("BEGIN; INSERT INTO airports (code) VALUES ('HAM')").await;
        one.refused(sql, state).await;
        one.refused("SELECT 1", "25P02").await;
        one.refused("SAVEPOINT s", "25P02").await;
        assert_eq!(one.rows("COMMIT").await, Vec::<String>::new());
        assert_eq!(one.one("SELECT count(*) FROM airports").await, "2", "{sql}");
    }
    // A statement also conflicts with the transaction's own earlier writes.
    one.run("BEGIN; INSERT INTO airports (code) VALUES ('HAM')").await;
    one.refused("INSERT INTO airports (code) VALUES ('HAM')", "23505").await;
    one.run("ROLLBACK").await;
    let error = one.refused(&nowhere, "23503").await;
    assert_eq!(
        error.message(),
        "insert or update on table \"legs\" violates foreign key constraint \"legs_rotation_id_fkey\""
    );
    let detail = format!("Key (rotation_id)=({unknown}) is not present in table \"rotations\".");
    assert_eq!(error.detail(), Some(detail.as_str()));
    assert_eq!((error.table(), error.constraint()), (Some("legs"), Some("legs_rotation_id_fkey")));
    for sql in [
        format!("UPDATE airplanes SET rotation_id = '{unknown}'"),
        format!("INSERT INTO airplanes (registration, rotation_id) VALUES ('D-AIZB', '{unknown}')"),
    ] {
        for begin in ["SELECT 1", "BEGIN"] {
            one.run(begin).await;
            let error = one.refused(&sql, "23503").await;
            assert_eq!(error.constraint(), Some("airplanes_rotation_id_fkey"), "{error:?}");
        }
        one.run("ROLLBACK").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_only_transactions_write_nothing() {
    let (_server, one, _other) = two_clients().await;
    let write = "INSERT INTO airports (code) VALUES ('JFK')";
    for begin in [
        &["BEGIN READ ONLY"][..],
        &["START TRANSACTION READ ONLY"],
        &["BEGIN", "SET TRANSACTION READ ONLY"],
        &["BEGIN", "SET transaction_read_only = on"],
        &["SET default_transaction_read_only = on", "BEGIN"],
    ] {
        one.run_all(begin).await;
        assert_eq!(one.one("SHOW transaction_read_only").await, "on");
        let error = one.refused(write, "25006").await;
        assert_eq!(error.message(), "cannot execute INSERT in a read-only transaction");
        one.run("ROLLBACK").await;
    }
    one.refused(write, "25006").await;
    one.refused("DELETE FROM airports", "25006").await;
    one.run_all(&["BEGIN READ WRITE", write, "ROLLBACK"]).await;
    one.run_all(&[
        "RESET default_transaction_read_only",
        "BEGIN READ ONLY",
        "SELECT 1 FROM airports",
    ])
    .await;
    one.refused("SET TRANSACTION READ WRITE", "25001").await;
    one.run_all(&["ROLLBACK", write]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn savepoints_nest_and_shadow() {
    let (_server, one, other) = two_clients().await;
    let add = |code: &str| format!("INSERT INTO airports (code) VALUES ('{code}')");
    for sql in
        ["SAVEPOINT s", "RELEASE s", "ROLLBACK TO s", "COMMIT AND CHAIN", "ROLLBACK AND CHAIN"]
    {
        one.refused(sql, "25P01").await;
    }
    one.run_all(&["BEGIN", &add("AAA"), "SAVEPOINT s", &add("BBB"), "SAVEPOINT s", &add("CCC")])
        .await;
    one.run_all(&["ROLLBACK TO SAVEPOINT s", &add("CCC"), "ROLLBACK TO s"]).await;
    assert_eq!(
        one.one("SELECT string_agg(code, '' ORDER BY code) FROM airports WHERE code < 'F'").await,
        "AAABBB"
    );
    one.run_all(&["RELEASE SAVEPOINT s", &add("CCC"), "ROLLBACK TO s"]).await;
    assert_eq!(
        one.one("SELECT string_agg(code, '' ORDER BY code) FROM airports WHERE code < 'F'").await,
        "AAA"
    );
    one.refused(&add("AAA"), "23505").await;
    one.refused("SELECT 1", "25P02").await;
    one.run_all(&["ROLLBACK TO s", &add("DDD"), "RELEASE s"]).await;
    let error = one.refused("RELEASE s", "3B001").await;
    assert_eq!(error.message(), "savepoint \"s\" does not exist");
    one.run("ROLLBACK").await;
    // Rolling back to a savepoint undoes later writes and settings, and the transaction can still commit.
    one.run_all(&["BEGIN", "SAVEPOINT s", "SET application_name = 'x'"]).await;
    one.run_all(&[
        "UPDATE airports SET minimum_ground_time = '1 hour' WHERE code = 'FRA'",
        "SELECT * FROM airports WHERE code = 'FRA'",
    ])
    .await;
    one.run_all(&["ROLLBACK TO s", &add("DDD")]).await;
    assert_eq!(one.one("SHOW application_name").await, "");
    one.run("COMMIT").await;
    // Move a leg, roll that back, and move it again.
    one.run("BEGIN").await;
    one.run_all(&[
        "SAVEPOINT m",
        &format!("UPDATE legs SET rotation_id = '{R2}'"),
        "ROLLBACK TO m",
    ])
    .await;
    one.run_all(&[
        "UPDATE legs SET rotation_id = NULL",
        "SAVEPOINT n",
        &format!("UPDATE legs SET rotation_id = '{R2}'"),
        "COMMIT",
    ])
    .await;
    assert_eq!(
        other.one("SELECT name FROM legs JOIN rotations r ON r.id = rotation_id").await,
        "R2"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transactions_begin_chain_and_end_as_in_postgresql() {
    let (_server, one, other) = two_clients().await;
    let add = |code: &str| format!("INSERT INTO airports (code) VALUES ('{code}')");
    let there = async |code: &str| {
        other.one(&format!("SELECT count(*) FROM airports WHERE code = '{code}'")).await == "1"
    };
    one.run_all(&["BEGIN ISOLATION LEVEL SERIALIZABLE", &add("AAA"), "COMMIT AND CHAIN"]).await;
    assert!(there("AAA").await);
    assert_eq!(one.one("SHOW transaction_isolation").await, "serializable");
    one.run_all(&[&add("BBB"), "ROLLBACK AND CHAIN", &add("CCC"), "END"]).await;
    assert!(!there("BBB").await && there("CCC").await);
    assert_eq!(one.one("SHOW transaction_isolation").await, "read committed");
    // COMMIT AND CHAIN rolls back a failed transaction and still starts a new one.
    one.run("BEGIN").await;
    one.refused(&add("AAA"), "23505").await;
    one.run_all(&["COMMIT AND CHAIN", &add("DDD"), "ABORT"]).await;
    assert!(!there("DDD").await);
    // COMMIT outside a transaction and BEGIN inside one only warn.
    one.run_all(&["COMMIT", "ROLLBACK", "BEGIN", "BEGIN", &add("EEE"), "COMMIT WORK"]).await;
    assert!(there("EEE").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn statements_that_are_sent_together_are_one_transaction() {
    let (_server, one, other) = two_clients().await;
    let count = async || other.one("SELECT count(*) FROM airports").await;
    one.refused("INSERT INTO airports (code) VALUES ('AAA'); INSERT INTO airports (code) VALUES ('BBB'); SELECT 1/0", "22012").await;
    assert_eq!(count().await, "2");
    one.run("INSERT INTO airports (code) VALUES ('AAA'); SELECT * FROM airports; INSERT INTO airports (code) VALUES ('BBB')").await;
    assert_eq!(count().await, "4");
    // BEGIN includes the preceding statements in its transaction, and COMMIT ends the implicit one.
    one.run("INSERT INTO airports (code) VALUES ('CCC'); BEGIN; INSERT INTO airports (code) VALUES ('DDD')").await;
    assert_eq!(count().await, "4");
    one.run("ROLLBACK; INSERT INTO airports (code) VALUES ('EEE')").await;
    assert_eq!(count().await, "5");
    one.refused("INSERT INTO airports (code) VALUES ('FFF'); COMMIT; INSERT INTO airports (code) VALUES ('GGG'); SELECT 1/0", "22012").await;
    assert_eq!(count().await, "6");
    one.refused("INSERT INTO airports (code) VALUES ('HHH'); ROLLBACK; SAVEPOINT s", "25P01").await;
    assert_eq!(count().await, "6");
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
async fn idle_transactions_and_slow_statements_time_out() {
    let (server, one, _other) = two_clients().await;
    one.run("SET statement_timeout = '100ms'").await;
    one.run_all(&["BEGIN", "INSERT INTO airports (code) VALUES ('AAA')"]).await;
    one.refused(
        "SELECT count(*) FROM generate_series(1, 100000) a, generate_series(1, 1000000) b",
        "57014",
    )
    .await;
    one.refused("SELECT 1", "25P02").await;
    one.run("ROLLBACK").await;
    one.run("SET rotabase.read_after = '0:9000000000000000'").await;
    let error = one.refused("SELECT * FROM airports", "57014").await;
    assert_eq!(error.message(), "canceling statement due to statement timeout");
    one.refused("SET rotabase.read_after = 'somewhere'", "22023").await;
    one.run_all(&["RESET rotabase.read_after", "RESET statement_timeout"]).await;

    let (idle, connection) = tokio_postgres::connect(&server.conninfo(), NoTls).await.unwrap();
    let ended = tokio::spawn(connection);
    idle.batch_execute("SET idle_in_transaction_session_timeout = '50ms'; BEGIN").await.unwrap();
    let error =
        tokio::time::timeout(Duration::from_secs(20), ended).await.unwrap().unwrap().unwrap_err();
    assert_eq!(error.code().map(tokio_postgres::error::SqlState::code), Some("25P03"), "{error:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cursors_end_with_the_savepoint_that_they_were_opened_after() {
    let (_server, one, _other) = two_clients().await;
    one.run_all(&[
        "BEGIN",
        "DECLARE a CURSOR FOR SELECT code FROM airports ORDER BY 1",
        "SAVEPOINT s",
    ])
    .await;
    one.run_all(&["DECLARE b CURSOR FOR SELECT 1", "ROLLBACK TO s"]).await;
    assert_eq!(one.one("FETCH a").await, "FRA");
    one.refused("FETCH b", "34000").await;
    one.run("ROLLBACK").await;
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
