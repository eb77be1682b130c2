//! Tests which concurrent changes a transaction sees, and which of them cause a serialization failure.

use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::{R1, R2, leg, shift, two_clients, uuid};

use super::REPEATABLE;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn retried_transaction_sees_the_conflicting_write() {
    let (server, one, other) = two_clients().await;
    let third = TestClient::to(&server).await;
    one.run("SET rotabase.consistency = 'session'").await;
    let begin = "BEGIN ISOLATION LEVEL SERIALIZABLE";
    let read = "SELECT minimum_ground_time FROM airports WHERE code = 'FRA'";
    for round in 0..5 {
        let write = format!("INSERT INTO rotations (name) VALUES ('{round}')");
        one.run_all(&[begin, read, &write]).await;
        let raise = format!(
            "UPDATE airports SET minimum_ground_time = interval '{round} minutes' + interval '1 minute' WHERE code = 'FRA'"
        );
        other.run_all(&["BEGIN", &raise]).await;
        // A large insert makes the projections lag behind the next acknowledged commit.
        third
            .run("INSERT INTO rotations (name) SELECT 'busy' FROM generate_series(1, 20000)")
            .await;
        other.run("COMMIT").await;
        one.refused("COMMIT", "40001").await;
        one.run_all(&[begin, read, &write, "COMMIT"]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn position_token_makes_writes_visible_to_other_sessions() {
    let (server, one, _other) = two_clients().await;
    for number in 0..20 {
        let id = format!("00000000-0000-4000-8000-{:012}", 500 + number);
        one.run(&format!("BEGIN; INSERT INTO rotations (id) VALUES ('{id}'); INSERT INTO airplanes (registration) VALUES ('D-{number:03}'); COMMIT")).await;
        let position = one.one("SHOW rotabase.position").await;
        let reader = TestClient::to(&server).await;
        reader
            .run(&format!(
                "SET rotabase.consistency = 'eventual'; SET rotabase.read_after = '{position}'"
            ))
            .await;
        let seen = format!(
            "SELECT (SELECT count(*) FROM rotations WHERE id = '{id}'), (SELECT count(*) FROM airplanes WHERE registration = 'D-{number:03}')"
        );
        reader.run("SET rotabase.consistency = 'session'").await;
        assert_eq!(reader.one(&seen).await, "1|1");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transaction_keeps_its_own_writes_despite_concurrent_changes() {
    let (_server, one, other) = two_clients().await;
    // The transaction keeps seeing its own writes until the commit fails.
    one.run_all(&[
        REPEATABLE,
        "UPDATE airports SET minimum_ground_time = '1 hour' WHERE code = 'FRA'",
    ])
    .await;
    other.run("DELETE FROM airports WHERE code = 'FRA'").await;
    other.run("INSERT INTO airports (code) VALUES ('JFK')").await;
    let seen = "SELECT minimum_ground_time FROM airports WHERE code = 'FRA'";
    assert_eq!(one.one(seen).await, "01:00:00");
    one.run("UPDATE airports SET minimum_ground_time = '2 hours' WHERE code = 'FRA'").await;
    assert_eq!(one.one(seen).await, "02:00:00");
    one.refused("COMMIT", "40001").await;
    assert_eq!(other.one("SELECT count(*) FROM airports").await, "2");
    // A large transaction still sees other sessions' changes.
    one.run("BEGIN").await;
    let rotations: Vec<String> = (0..1500).map(|number| format!("R{number}\n")).collect();
    let rotations = rotations.concat();
    one.copy("COPY rotations (name) FROM STDIN", &rotations).await.unwrap();
    other.run("INSERT INTO airports (code) VALUES ('CDG')").await;
    assert_eq!(
        one.one("SELECT (SELECT count(*) FROM rotations), (SELECT count(*) FROM airports)").await,
        "1502|3"
    );
    one.run_all(&["DELETE FROM rotations WHERE name LIKE 'R1%'", "COMMIT"]).await;
    assert_eq!(
        other.one("SELECT (SELECT count(*) FROM rotations), (SELECT count(*) FROM airports)").await,
        "890|3"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn large_read_set_escalates_to_the_aggregate_type() {
    let (_server, one, other) = two_clients().await;
    let letters = || (b'A'..=b'Z').map(char::from);
    let mut codes: Vec<String> = Vec::new();
    for first in letters().take(16) {
        codes.extend(letters().flat_map(|a| letters().map(move |b| format!("{first}{a}{b}\n"))));
    }
    codes.retain(|code| !["FRA\n", "MUC\n", "AAA\n"].contains(&code.as_str()));
    one.copy("COPY airports (code) FROM STDIN", &codes.concat()).await.unwrap();
    let read = "SELECT max(minimum_ground_time) FROM airports";
    let write = "UPDATE airplanes SET aircraft_type = '320'";
    one.run_all(&[REPEATABLE, read, write]).await;
    other.run(&leg(Some(R1), 5, 12, "FRA", "MUC")).await;
    one.run("COMMIT").await;
    // Repeat, because an acknowledged write may not have reached the feed yet.
    for _ in 0..sized(6, 30) {
        one.run_all(&["UPDATE airplanes SET aircraft_type = '321'", REPEATABLE, read, write]).await;
        other.run("INSERT INTO airports (code) VALUES ('AAA')").await;
        let error = one.refused("COMMIT", "40001").await;
        assert_eq!(
            error.detail(),
            Some("Airport AAA has changed since the transaction read or wrote it.")
        );
        other.run("DELETE FROM airports WHERE code = 'AAA'").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cursor_read_after_a_newer_snapshot_prevents_a_lost_update() {
    let (_server, one, other) = two_clients().await;
    one.run(&format!(
        "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, \
         departure_airport, arrival_airport, departure_time, arrival_time) \
         SELECT ('00000000-0000-4000-8000-' || lpad(n::text, 12, '0'))::uuid, '{R2}'::uuid, \
         'LH', 2, date '2026-04-01' + n, 'FRA', 'MUC', \
         timestamptz '2026-04-01 08:00Z' + n * interval '24 hours', \
         timestamptz '2026-04-01 09:00Z' + n * interval '24 hours' \
         FROM generate_series(1, 2500) AS n"
    ))
    .await;
    let shift_first = shift(5, &format!("id = '{}'", uuid(1)));
    let shift_last = shift(5, &format!("id = '{}'", uuid(2500)));
    let overwrite_last =
        format!("UPDATE legs SET departure_time = day_of_origin WHERE id = '{}'", uuid(2500));

    // The last leg lies beyond the cursor's first batch.
    let declare = "DECLARE c CURSOR FOR SELECT id, departure_time FROM legs";
    one.run_all(&["BEGIN", &shift_first, declare]).await;
    other.run(&shift_last).await;

    // The query moves the transaction to a newer snapshot, while the cursor keeps the old one.
    one.run_all(&["SELECT 1 FROM airports LIMIT 1", "FETCH ALL c", &overwrite_last]).await;
    one.refused("COMMIT", "40001").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn update_of_an_assignment_conflicts_only_with_its_removal() {
    let (_server, one, other) = two_clients().await;
    one.run(&format!(
        "INSERT INTO airplane_rotations (registration, rotation_id) \
         VALUES ('D-AIZA', '{R1}'), ('D-AIZA', '{R2}')"
    ))
    .await;
    let begin = [REPEATABLE, "SELECT 1 FROM airports"];
    let update = format!(
        "UPDATE airplane_rotations SET registration = registration WHERE rotation_id = '{R1}'"
    );

    one.run_all(&begin).await;
    other.run(&format!("DELETE FROM airplane_rotations WHERE rotation_id = '{R2}'")).await;
    one.run_all(&[&update, "COMMIT"]).await;

    one.run_all(&begin).await;
    other.run(&format!("DELETE FROM airplane_rotations WHERE rotation_id = '{R1}'")).await;
    one.run(&update).await;
    one.refused("COMMIT", "40001").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rollback_to_a_savepoint_discards_a_required_version() {
    let (_server, one, other) = two_clients().await;
    one.run(&leg(Some(R1), 2, 12, "MUC", "FRA")).await;
    let id = one.one("SELECT id FROM legs WHERE flight_number = 1").await;
    let version = one.one("SELECT version FROM legs WHERE flight_number = 1").await;
    let versioned =
        shift(5, &format!("id = '{id}' AND rotation_id = '{R1}' AND version = {version}"));
    let unversioned = shift(5, &format!("id = '{id}'"));

    one.run_all(&["BEGIN", "SAVEPOINT s", &versioned, "ROLLBACK TO s", &unversioned]).await;
    other.run(&shift(5, "flight_number = 2")).await;
    one.run("COMMIT").await;

    // A version that was required before the savepoint must still hold.
    let version = one.one("SELECT version FROM legs WHERE flight_number = 1").await;
    let versioned =
        shift(5, &format!("id = '{id}' AND rotation_id = '{R1}' AND version = {version}"));
    one.run_all(&["BEGIN", &versioned, "SAVEPOINT s", &unversioned, "ROLLBACK TO s"]).await;
    other.run(&shift(5, "flight_number = 2")).await;
    one.refused("COMMIT", "40001").await;
}
