//! Tests the guarantees of each isolation level for rows that were read, keys that were not found, and predicates.

use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::{R1, R2, leg, shift, two_clients};

use super::REPEATABLE;

const SERIALIZABLE: &str = "BEGIN ISOLATION LEVEL SERIALIZABLE";
const WRITE: &str = "INSERT INTO rotations (name) VALUES ('beside')";

/// Returns equivalent queries that count the legs of two rotations.
fn looks(a: &str, b: &str) -> Vec<String> {
    vec![
        format!("SELECT count(*) FROM legs WHERE rotation_id = '{a}' OR rotation_id = '{b}'"),
        format!("SELECT count(*) FROM legs WHERE rotation_id IN ('{a}', '{b}')"),
        format!("SELECT count(*) FROM legs WHERE rotation_id = ANY ('{{{a},{b}}}')"),
        format!(
            "SELECT count(*) FROM legs WHERE (rotation_id = '{a}' AND carrier = 'LH') OR (carrier = 'LH' AND rotation_id = '{b}')"
        ),
        format!(
            "SELECT count(*) FROM rotations r JOIN legs l ON l.rotation_id = r.id WHERE r.id IN ('{a}', '{b}')"
        ),
        format!(
            "SELECT count(*) FROM rotations r WHERE r.id IN ('{a}', '{b}') AND EXISTS (SELECT 1 FROM legs l WHERE l.rotation_id = r.id)"
        ),
        format!(
            "SELECT (SELECT count(*) FROM legs WHERE rotation_id = '{a}') + (SELECT count(*) FROM legs WHERE rotation_id = '{b}')"
        ),
        format!("SELECT sum(legs) FROM rotations WHERE id IN ('{a}', '{b}')"),
    ]
}

/// Attempts write skew: two sessions each see both rotations empty, and each fills one. The second commit must fail.
async fn skew(one: &TestClient, other: &TestClient) {
    for begin in [REPEATABLE, SERIALIZABLE] {
        for (number, look) in looks(R1, R2).into_iter().enumerate() {
            for talk in [one, other] {
                talk.run(begin).await;
                assert_eq!(talk.one(&look).await, "0", "{look}");
            }
            one.run(&leg(Some(R1), 10 + number, 3, "FRA", "MUC")).await;
            other.run(&leg(Some(R2), 50 + number, 3, "FRA", "MUC")).await;
            one.run("COMMIT").await;
            let refused = other.0.batch_execute("COMMIT").await;
            assert!(refused.is_err(), "{begin}: both have committed after {look}");
            one.run("DELETE FROM legs").await;
            other.run("SELECT 1").await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn empty_reads_prevent_write_skew() {
    let (_server, one, other) = two_clients().await;
    one.run("DELETE FROM legs").await;
    skew(&one, &other).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn empty_reads_prevent_write_skew_across_nodes() {
    let cluster = Cluster::start_with_shards(3, 4);
    let (one, other) =
        (TestClient::to(cluster.node(1)).await, TestClient::to(cluster.node(2)).await);
    for talk in [&one, &other] {
        talk.run("SET rotabase.consistency = 'strong'").await;
    }
    one.run_all(&[
        "INSERT INTO airports (code) VALUES ('FRA'), ('MUC')",
        &format!("INSERT INTO rotations (id, name) VALUES ('{R1}', 'R1'), ('{R2}', 'R2')"),
    ])
    .await;
    skew(&one, &other).await;
    // A lookup of a missing id also conflicts with an insert on another node.
    let id = |number: usize| format!("00000000-0000-4000-8000-00000000{number:04}");
    let add = |number| {
        leg(None, number, 3, "FRA", "MUC")
            .replace("(rotation_id", "(id, rotation_id")
            .replace("(NULL", &format!("('{}', NULL", id(number)))
    };
    for round in 0..5 {
        let (mine, yours) = (100 + round, 200 + round);
        for (talk, looked) in [(&one, yours), (&other, mine)] {
            talk.run(REPEATABLE).await;
            talk.run(&format!("SELECT * FROM legs WHERE id = '{}'", id(looked))).await;
        }
        one.run(&add(mine)).await;
        other.run(&add(yours)).await;
        let (first, second) =
            tokio::join!(one.0.batch_execute("COMMIT"), other.0.batch_execute("COMMIT"));
        assert!(first.is_err() || second.is_err(), "both have committed");
    }
}

/// Returns triples of a query, a write that affects its result, and a write that does not.
fn conditions() -> Vec<(&'static str, String, String)> {
    let add = |carrier: &str, from: &str, hour: usize| {
        leg(None, 7, hour, from, "MUC").replace("'LH'", &format!("'{carrier}'"))
    };
    vec![
        (
            "SELECT count(*) FROM legs WHERE carrier = 'XX'",
            add("XX", "FRA", 8),
            add("YY", "FRA", 8),
        ),
        (
            "SELECT count(*) FROM legs WHERE departure_airport = 'HAM'",
            add("XX", "HAM", 8),
            add("XX", "CGN", 8),
        ),
        (
            "SELECT max(arrival_time) FROM legs WHERE day_of_origin = '2026-03-01'",
            add("XX", "FRA", 8),
            add("XX", "FRA", 8).replace("'2026-03-01',", "'2026-03-02',"),
        ),
        (
            "SELECT carrier, count(*) FROM legs WHERE departure_time >= '2026-03-02 02:00Z' \
             GROUP BY 1",
            add("XX", "FRA", 30),
            add("XX", "FRA", 8),
        ),
        (
            "SELECT count(*) FROM legs",
            add("XX", "FRA", 8),
            "INSERT INTO airports (code) VALUES ('CDG')".to_owned(),
        ),
        (
            "SELECT count(*) FROM rotations WHERE name LIKE 'new%'",
            "INSERT INTO rotations (name) VALUES ('newest')".to_owned(),
            "INSERT INTO rotations (name) VALUES ('old')".to_owned(),
        ),
        (
            "SELECT sum(minimum_ground_time) FROM airports",
            "UPDATE airports SET minimum_ground_time = minimum_ground_time + interval '1 minute' \
             WHERE code = 'FRA'"
                .to_owned(),
            add("XX", "FRA", 8),
        ),
        (
            "SELECT count(*) FROM airplanes WHERE minimum_ground_time > interval '1 hour'",
            "UPDATE airplanes SET minimum_ground_time = '2 hours'".to_owned(),
            "UPDATE airplanes SET minimum_ground_time = '30 minutes'".to_owned(),
        ),
        (
            "SELECT count(*) FROM rotations WHERE legs > 1",
            leg(Some(R1), 9, 20, "MUC", "FRA"),
            leg(Some(R2), 9, 20, "MUC", "FRA"),
        ),
        (
            "SELECT count(*) FROM continuity_violations",
            leg(Some(R1), 9, 20, "HAM", "FRA"),
            "INSERT INTO airports (code) VALUES ('CDG')".to_owned(),
        ),
        (
            "SELECT count(*) FROM events WHERE event_type = 'AirportRegistered'",
            "INSERT INTO airports (code) VALUES ('CDG')".to_owned(),
            String::new(),
        ),
        (
            "SELECT count(*) FROM legs WHERE carrier IN (SELECT 'X' || 'X') AND flight_number = 7",
            add("XX", "FRA", 8),
            add("XX", "FRA", 8).replace(", 7,", ", 8,"),
        ),
    ]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn serializable_holds_for_every_condition() {
    for (look, touches, does_not) in conditions() {
        let (_server, one, other) = two_clients().await;
        // Below SERIALIZABLE, a phantom is not a conflict.
        one.run_all(&[REPEATABLE, look, WRITE]).await;
        let before = one.one(look).await;
        if look.contains("FROM legs") && !look.contains("max") {
            other.run(&touches).await;
            assert_eq!(one.one(look).await, before, "{look}");
            one.run("COMMIT").await;
            other.run("DELETE FROM legs WHERE carrier <> 'LH'").await;
        } else {
            one.run("ROLLBACK").await;
        }
        one.run_all(&[SERIALIZABLE, look, WRITE]).await;
        other.run(&does_not).await;
        if let Err(error) = one.0.batch_execute("COMMIT").await {
            panic!("{look} has nothing to do with {does_not}: {error:?}");
        }
        other.run("DELETE FROM legs WHERE carrier <> 'LH'").await;
        one.run_all(&[SERIALIZABLE, look, WRITE]).await;
        other.run(&touches).await;
        assert!(one.0.batch_execute("COMMIT").await.is_err(), "{look} missed {touches}");
        // A read-only transaction reads one snapshot and never conflicts.
        one.run_all(&[SERIALIZABLE, look]).await;
        other.run("INSERT INTO airports (code) VALUES ('ZRH')").await;
        one.run("COMMIT").await;
    }
}

/// Returns SQL that shifts a leg by `minutes`.
fn retime(number: usize, minutes: i32) -> String {
    shift(minutes, &format!("flight_number = {number}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_to_different_legs_of_a_rotation_do_not_conflict() {
    let (_server, one, other) = two_clients().await;
    one.run_all(&[&leg(Some(R1), 2, 12, "MUC", "FRA"), &leg(Some(R1), 3, 16, "FRA", "MUC")]).await;
    for begin in ["BEGIN", REPEATABLE, SERIALIZABLE] {
        let read = |number| format!("SELECT * FROM legs WHERE flight_number = {number}");
        one.run_all(&[begin, &read(1), &format!("{} RETURNING *", retime(1, 5))]).await;
        other.run_all(&[begin, &read(2), &retime(2, 5)]).await;
        other.run("COMMIT").await;
        // Inserting and deleting other legs does not conflict either.
        other.run(&leg(Some(R1), 4, 20, "MUC", "FRA")).await;
        other.run("DELETE FROM legs WHERE flight_number = 4").await;
        one.run("COMMIT").await;
    }
    let times = "SELECT string_agg(to_char(departure_time AT TIME ZONE 'UTC', 'HH24:MI'), ' ' ORDER BY flight_number) FROM legs";
    assert_eq!(one.one(times).await, "08:15 12:15 16:00");
    // Each change is valid alone, but together they make the legs overlap.
    for (begin, state) in [("BEGIN", "23P01"), (REPEATABLE, "40001")] {
        one.run_all(&[begin, &retime(1, 110)]).await;
        other.run_all(&[begin, &retime(2, -110), "COMMIT"]).await;
        let error = one.refused("COMMIT", state).await;
        assert!(format!("{error:?}").contains("overlap"), "{error:?}");
        other.run(&retime(2, 110)).await;
    }
    // Two changes to the same leg conflict.
    one.run_all(&[REPEATABLE, &retime(1, 1)]).await;
    other.run_all(&[REPEATABLE, &retime(1, 1), "COMMIT"]).await;
    let error = one.refused("COMMIT", "40001").await;
    let detail = error.detail().unwrap_or_default();
    assert!(detail.starts_with("Leg LH1/01MAR26 FRA-MUC ("), "{detail}");
    // A condition on `version` conflicts with any change to the rotation.
    let version = one.one("SELECT version FROM legs WHERE flight_number = 3").await;
    let versioned = format!("{} AND rotation_id = '{R1}' AND version = {version}", retime(3, 1));
    one.run_all(&["BEGIN", &versioned]).await;
    other.run(&retime(1, 1)).await;
    one.refused("COMMIT", "40001").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_committed_sees_concurrent_commits() {
    let (_server, one, other) = two_clients().await;
    one.run(&leg(Some(R1), 2, 12, "MUC", "FRA")).await;
    one.run_all(&["BEGIN", &retime(1, 5)]).await;
    other.run(&retime(2, 7)).await;
    let seen = "SELECT to_char(departure_time AT TIME ZONE 'UTC', 'HH24:MI') FROM legs ORDER BY 1";
    assert_eq!(one.rows(seen).await, ["08:05", "12:07"]);
    // Later statements build on the other session's change.
    one.run_all(&[&retime(2, 1), "SAVEPOINT s", &retime(1, 1), "ROLLBACK TO s"]).await;
    other.run("INSERT INTO airports (code) VALUES ('HAM')").await;
    one.run("COMMIT").await;
    assert_eq!(other.rows(seen).await, ["08:05", "12:08"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_rows_that_were_read_cause_conflicts() {
    let (_server, one, other) = two_clients().await;
    one.run(&leg(Some(R1), 2, 12, "MUC", "FRA")).await;
    let read = "SELECT * FROM legs WHERE flight_number = 1";
    one.run_all(&[REPEATABLE, read, WRITE]).await;
    other.run(&retime(2, 5)).await;
    one.run("COMMIT").await;
    one.run_all(&[REPEATABLE, read, WRITE]).await;
    other.run(&retime(1, 5)).await;
    one.refused("COMMIT", "40001").await;
    // Moving a leg into or out of a rotation changes its row.
    one.run_all(&[REPEATABLE, read, WRITE]).await;
    other.run("UPDATE legs SET rotation_id = NULL WHERE flight_number = 1").await;
    one.refused("COMMIT", "40001").await;
    one.run_all(&[REPEATABLE, read, WRITE]).await;
    other.run(&format!("UPDATE legs SET rotation_id = '{R1}' WHERE flight_number = 1")).await;
    one.refused("COMMIT", "40001").await;
    one.run_all(&[REPEATABLE, read, WRITE]).await;
    other.run(&retime(2, 5)).await;
    one.run("COMMIT").await;
    // Retiming a leg conflicts with a read of its rotation's summaries, but not of the other columns.
    for (columns, state) in [("id, name", "00000"), ("last_arrival", "40001")] {
        let read = format!("SELECT {columns} FROM rotations WHERE name = 'R1'");
        one.run_all(&[REPEATABLE, &read, WRITE]).await;
        other.run(&retime(2, 5)).await;
        assert_eq!(one.attempt("COMMIT").await, state, "{read}");
    }
    one.run_all(&[REPEATABLE, "SELECT * FROM rotations WHERE name = 'R1'", WRITE]).await;
    other.run("UPDATE rotations SET name = 'R1a' WHERE name = 'R1'").await;
    one.refused("COMMIT", "40001").await;
}
