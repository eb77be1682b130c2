//! Tests of the optimiser's statistics, and of the plans that depend on them.

use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;

/// Returns SQL that loads 40 rotations on 20 airplanes. Each rotation flies from the hub `FRA` to an airport of its own
/// and back on each of `days` days. An airplane's second rotation starts the day after its first one ends.
fn schedule(days: u32) -> String {
    format!(
        "INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '45 minutes');
         INSERT INTO rotations (id, name) SELECT md5(n::text)::uuid, 'R' || n FROM generate_series(0, 39) n;
         INSERT INTO airplanes (registration) SELECT 'D-' || n FROM generate_series(0, 19) n;
         INSERT INTO airplane_rotations (registration, rotation) SELECT 'D-' || n / 2, 'R' || n FROM generate_series(0, 39) n;
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT md5(r::text)::uuid, 'LH', 2 * r + back + 1, day, (ARRAY['FRA', airport])[back + 1], (ARRAY[airport, 'FRA'])[back + 1],
                day + make_interval(hours => 6 + 4 * back, mins => r), day + make_interval(hours => 8 + 4 * back)
         FROM generate_series(0, 39) r, generate_series(0, {days} - 1) d, generate_series(0, 1) back,
              LATERAL (SELECT date '2026-01-01' + d + r % 2 * {days} AS day, 'A' || chr(65 + r / 26) || chr(65 + r % 26) AS airport) named;"
    )
}

/// Returns the estimated number of rows of a statement.
fn estimate(server: &Server, statement: &str) -> f64 {
    let plan = server.run(&format!("EXPLAIN {statement}"));
    plan.split_once("rows=").unwrap().1.split_once(' ').unwrap().0.parse().unwrap()
}

/// Checks that the estimate for a condition on `legs` is within a factor of 3 of the true count.
fn check_estimate(server: &Server, condition: &str) -> Result<(), String> {
    let count = server.run(&format!("SELECT count(*) FROM legs WHERE {condition}"));
    let actual: f64 = count.trim().parse().unwrap();
    let estimated = estimate(server, &format!("SELECT id FROM legs WHERE {condition}"));
    let is_close = (actual / 3.0..=actual * 3.0).contains(&estimated);
    is_close.then_some(()).ok_or_else(|| format!("{condition}: {estimated} for {actual} rows"))
}

#[test]
fn estimates_follow_the_data() {
    let server = Server::start();
    server.run(&schedule(50));
    for condition in [
        "arrival_airport = 'FRA'",
        "arrival_airport = 'AAC'",
        "flight_number IN (1, 2, 3)",
        "departure_time >= date '2026-01-10' AND departure_time < date '2026-01-10' + 7",
        "departure_time::date = '2026-01-10' AND day_of_origin = '2026-01-10'",
        "departure_airport = 'FRA' AND day_of_origin > '2026-04-01'",
    ] {
        check_estimate(&server, condition).unwrap();
    }
    server.run("UPDATE legs SET aircraft_type = '320'");
    check_estimate(&server, "aircraft_type = '320'").unwrap();
}

#[test]
#[ignore = "slow"]
fn a_large_table_is_sampled_in_the_background() {
    let server = Server::start();
    server.run(&schedule(330));
    eventually("the hub is estimated well", || {
        check_estimate(&server, "leg_sequence = 1 AND arrival_airport = 'FRA'")
    });
}

#[tokio::test]
async fn a_prepared_statement_is_planned_again_after_a_load() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run("PREPARE of_airplane AS SELECT count(*) FROM airplane_rotations JOIN legs USING (rotation_id) WHERE rotation = 'R7'").await;
    let plan = client.one("EXPLAIN EXECUTE of_airplane").await;
    assert!(plan.contains("Seq Scan on legs"), "{plan}");
    client.run(&schedule(50)).await;
    assert_eq!(client.one("SELECT count(*) FROM legs").await, "4000");
    let plan = client.one("EXPLAIN EXECUTE of_airplane").await;
    assert!(!plan.contains("Seq Scan on legs"), "{plan}");
    assert_eq!(client.one("EXECUTE of_airplane").await, "100");
}

/// The views find neighbouring legs by lookups for few rows, and by a window function for many.
#[tokio::test]
async fn planning_views_return_the_same_rows_with_either_plan() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(&schedule(50)).await;
    let pairs = "SELECT registration, id, lead(id) OVER w, lead(departure_time) OVER w - arrival_time
                 FROM airplane_rotations JOIN legs USING (rotation_id) WINDOW w AS (PARTITION BY registration ORDER BY departure_time)";
    let expected = client
        .rows(&format!("SELECT * FROM ({pairs}) pairs WHERE lead IS NOT NULL ORDER BY id"))
        .await;
    assert_eq!(expected.len(), 3980);
    for view in [
        "SELECT registration, leg_id, next_leg_id, ground_time FROM ground_times",
        "SELECT registration, previous, id, ground_time_before FROM (SELECT *, lag(id) OVER \
             (PARTITION BY registration ORDER BY departure_time) previous FROM airplane_legs) l
         WHERE ground_time_before IS NOT NULL",
    ] {
        assert_eq!(client.rows(&format!("{view} ORDER BY 2")).await, expected, "{view}");
        let plan = client.one(&format!("EXPLAIN {view}")).await;
        assert!(!plan.contains("Limit"), "{plan}");
    }
    // The last leg of a rotation is followed by the first leg of the airplane's next rotation.
    let some = "SELECT id FROM legs WHERE flight_number IN (1, 2) AND day_of_origin = '2026-02-19'";
    for id in client.rows(some).await {
        let query = format!(
            "SELECT registration, leg_id, next_leg_id, ground_time FROM ground_times WHERE leg_id = '{id}'"
        );
        assert!(expected.contains(&client.one(&query).await), "{query}");
        let plan = client.one(&format!("EXPLAIN {query}")).await;
        assert!(plan.contains("Limit") && !plan.contains("Seq Scan on legs"), "{plan}");
    }
}

#[tokio::test]
async fn a_limit_stops_a_join_that_follows_the_order_of_legs() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(&schedule(200)).await;
    let join = "SELECT l.id, r.name FROM rotations r JOIN legs l ON l.rotation_id = r.id
                WHERE r.name <> 'R1' ORDER BY l.arrival_time DESC, l.id";
    let query = format!("{join} LIMIT 3 OFFSET 2");
    assert_eq!(client.rows(&query).await, client.rows(join).await[2..5]);
    let plan = client.one(&format!("EXPLAIN {query}")).await;
    assert!(plan.find("Nested Loop").is_some_and(|join| Some(join) < plan.find("Sort")), "{plan}");
}

#[tokio::test]
async fn open_legs_have_no_neighbours() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(&schedule(5)).await;
    client.run("UPDATE legs SET rotation_id = NULL WHERE flight_number <= 4").await;
    let next = "LATERAL (SELECT id FROM legs WHERE rotation_id = l.rotation_id AND departure_time > l.departure_time
                ORDER BY departure_time LIMIT 1) n ON true";
    for (join, expected) in [("LEFT JOIN", "400|342"), ("JOIN", "342|342")] {
        let query = format!("SELECT count(*), count(n.id) FROM legs l {join} {next}");
        assert_eq!(client.one(&query).await, expected);
        let plan = client.one(&format!("EXPLAIN {query}")).await;
        assert!(plan.contains("WindowAgg"), "{plan}");
    }
}
