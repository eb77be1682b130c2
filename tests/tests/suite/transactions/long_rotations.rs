//! Tests of small changes to long rotations. Transactions and projections read only the legs around such a change.

use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;
use rotabase_tests::schedule::{R1, R2, leg, shift};
use rotabase_tests::server::Server;

/// Gives the airplane `D-A` two rotations of 400 legs each. Leg `n` departs at hour `3n` and takes an hour.
fn schedule() -> String {
    format!(
        "INSERT INTO airplanes (registration, minimum_ground_time) VALUES ('D-A', '90 minutes');
         INSERT INTO rotations (id) VALUES ('{R1}'), ('{R2}');
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                           departure_time, arrival_time)
         SELECT CASE WHEN n <= 400 THEN uuid '{R1}' ELSE '{R2}' END, 'RB', n, date '2026-03-01' + n / 8,
                (ARRAY['FRA', 'MUC'])[1 + n % 2], (ARRAY['MUC', 'FRA'])[1 + n % 2],
                timestamptz '2026-03-01Z' + n * interval '3 hours',
                timestamptz '2026-03-01 01:00Z' + n * interval '3 hours'
         FROM generate_series(1, 800) n;
         INSERT INTO airplane_rotations (registration, rotation_id) SELECT 'D-A', id FROM rotations"
    )
}

/// Returns the rows in which the maintained violations and rotations differ from those that the legs imply.
const DIFFERENCES: &str = "
    WITH pairs AS (SELECT id, arrival_airport, lead(id) OVER w AS next, lead(departure_airport) OVER w AS origin,
                          lead(departure_time) OVER w - arrival_time AS ground
                   FROM legs WINDOW w AS (ORDER BY departure_time)),
    expected AS (SELECT 'continuity ' || id || next AS line FROM pairs WHERE origin <> arrival_airport
                 UNION ALL SELECT 'ground_time ' || id || next FROM pairs WHERE ground < interval '90 minutes'
                 UNION ALL SELECT concat_ws(' ', rotation_id, count(*), min(departure_time), max(arrival_time))
                           FROM legs GROUP BY rotation_id),
    stored AS (SELECT kind || ' ' || leg_id || other_leg_id AS line FROM schedule_violations
               UNION ALL SELECT concat_ws(' ', id, legs, first_departure, last_arrival) FROM rotations)
    (TABLE expected EXCEPT TABLE stored) UNION ALL (TABLE stored EXCEPT TABLE expected)";

fn flight(number: u64) -> String {
    format!("carrier = 'RB' AND flight_number = {number}")
}

/// Returns a change to one leg that cannot make it overlap another.
fn change(random: &SplitMix, number: u64) -> String {
    let leg = flight(number);
    let changes = [
        format!("DELETE FROM legs WHERE {leg}"),
        format!("UPDATE legs SET arrival_airport = 'HAM' WHERE {leg}"),
        shift(*random.pick(&[-45, 45]), &format!("{leg} AND revision = 1")),
    ];
    random.pick(&changes).clone()
}

#[tokio::test]
async fn a_transaction_finds_overlaps_with_legs_that_it_has_not_read() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run_all(&[&schedule(), "BEGIN", "SAVEPOINT s"]).await;
    for refused in [shift(150, &flight(200)), shift(300 * 60, &flight(7))] {
        client.refused(&refused, "23P01").await;
        client.run("ROLLBACK TO s").await;
    }
    let into_slot_of_200 = leg(Some(R1), 1, 600, "FRA", "MUC");
    client.run_all(&[&shift(60, &flight(200)), &into_slot_of_200, "ROLLBACK TO s"]).await;
    let error = client.refused(&into_slot_of_200, "23P01").await;
    assert!(format!("{error:?}").contains("RB200"), "{error:?}");
    client.run("ROLLBACK TO s").await;
    client.run(&format!("DELETE FROM rotations WHERE id = '{R1}'")).await;
    client.run("COMMIT").await;
    assert_eq!(client.one("SELECT count(*) FROM legs WHERE rotation_id IS NULL").await, "400");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_transaction_sees_exact_violations_across_rollbacks_and_concurrent_commits() {
    let server = Server::start_sharded();
    let (one, other) = (TestClient::to(&server).await, TestClient::to(&server).await);
    one.run_all(&[&schedule(), "BEGIN"]).await;
    let totals = "SELECT (SELECT count(*) FROM continuity_violations), (SELECT count(*) FROM legs)";
    let random = SplitMix::new(1);
    for round in 0..60 {
        // Both sessions work around the step from one rotation to the next, on different legs.
        let near = || 380 + 2 * random.below(20);
        one.run_all(&[&change(&random, near()), "SAVEPOINT s"]).await;
        let before = one.one(totals).await;
        one.run(&change(&random, near())).await;
        one.one(totals).await;
        one.run_all(&["ROLLBACK TO s", "RELEASE s"]).await;
        assert_eq!(one.one(totals).await, before);
        let theirs = near() + 1;
        other.run(&change(&random, theirs)).await;
        let row = format!("SELECT departure_time, revision FROM legs WHERE {}", flight(theirs));
        assert_eq!(one.one(&row).await, other.one(&row).await, "round {round}");
        if round % 10 == 9 {
            assert_eq!(one.one(DIFFERENCES).await, "", "round {round}");
        }
    }
    one.run("ROLLBACK").await;
    assert_eq!(other.one(DIFFERENCES).await, "");
}

#[tokio::test]
async fn projections_follow_a_statement_that_changes_few_legs_of_each_rotation() {
    let data = tempfile::tempdir().expect("a temporary directory");
    let mut server = Server::start_on(data.path(), &[]);
    TestClient::to(&server).await.run(&schedule()).await;
    let changes = [
        shift(45, "flight_number BETWEEN 100 AND 140 OR flight_number BETWEEN 700 AND 740"),
        shift(-45, "flight_number % 10 = 1 OR flight_number BETWEEN 401 AND 420"),
        "DELETE FROM legs WHERE flight_number BETWEEN 330 AND 470".to_owned(),
    ];
    // The open legs make each batch large enough for the bulk path, and the restart empties its caches.
    let padded = |change: &str| {
        format!(
            "BEGIN; {change};
             INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                               departure_time, arrival_time)
             SELECT 'XX', n, '2026-03-01', 'FRA', 'MUC', '2026-03-01Z', '2026-03-02Z' FROM generate_series(1, 100) n;
             DELETE FROM legs WHERE carrier = 'XX'; COMMIT"
        )
    };
    for change in &changes {
        assert!(server.terminate().success());
        server = Server::start_on(data.path(), &[]);
        let client = TestClient::to(&server).await;
        client.run(&padded(change)).await;
        assert_eq!(client.one(DIFFERENCES).await, "", "{change}");
    }
}

#[tokio::test]
async fn a_delay_propagates_through_many_legs_and_into_the_next_rotation() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(&schedule()).await;
    // Each turn absorbs 30 minutes, so the delay reaches 100 legs.
    let id = client.one(&format!("SELECT id FROM legs WHERE {}", flight(330))).await;
    client.run(&format!("CALL delay_leg('{id}', '50 hours')")).await;
    let delayed =
        "SELECT min(flight_number), max(flight_number), count(*) FROM legs WHERE revision > 1";
    assert_eq!(client.one(delayed).await, "330|429|100");
    assert_eq!(client.one(DIFFERENCES).await, "");
}

#[tokio::test]
async fn consecutive_inserts_in_a_transaction_see_its_ids_and_time_zones() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let insert = |number: u64| {
        format!(
            "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                               departure_time, arrival_time)
             VALUES ('00000000-0000-4000-8000-{number:012}', 'RB', 1, '2026-03-01', 'FRA', 'MUC',
                     '2026-03-01 08:00Z', '2026-03-01 09:00Z') RETURNING departure_utc_offset"
        )
    };
    client.run_all(&[&insert(0), "BEGIN"]).await;
    for number in 1..100 {
        assert_eq!(client.one(&insert(number)).await, "60");
    }
    client.run_all(&["SAVEPOINT s", &insert(100)]).await;
    for taken in [100, 99, 0] {
        client.refused(&insert(taken), "23505").await;
        client.run("ROLLBACK TO s").await;
    }
    client.run("DELETE FROM legs WHERE id = '00000000-0000-4000-8000-000000000000'").await;
    client.run_all(&[&insert(0), &insert(100)]).await;
    client.run("INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Asia/Tokyo')").await;
    assert_eq!(client.one(&insert(101)).await, "540");
    client.run("COMMIT").await;
    assert_eq!(client.one("SELECT count(*) FROM legs").await, "102");
}
