//! Tests of an airplane with many rotations, whose assignments the projections and `delay_leg` cache.

use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

/// Gives `D-A` 80 rotations of one leg each. Leg `n` departs at hour `2n` and takes an hour.
const SCHEDULE: &str = "
    INSERT INTO airplanes (registration, minimum_ground_time) VALUES ('D-A', '1 hour');
    INSERT INTO rotations (name) SELECT 'R' || n FROM generate_series(1, 80) n;
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                      departure_time, arrival_time)
    SELECT id, 'RB', n, '2026-11-02', (ARRAY['FRA', 'MUC'])[1 + n % 2], (ARRAY['MUC', 'FRA'])[1 + n % 2],
           timestamptz '2026-11-02Z' + n * interval '2 hours', timestamptz '2026-11-02 01:00Z' + n * interval '2 hours'
    FROM generate_series(1, 80) n JOIN rotations ON name = 'R' || n;
    INSERT INTO airplane_rotations (registration, rotation_id) SELECT 'D-A', id FROM rotations";

/// Computes the continuity and ground time violations between rotations from the tables.
const EXPECTED: &str = "
    WITH steps AS (SELECT id, arrival_airport, lead(id) OVER w AS next, lead(departure_airport) OVER w AS origin,
                          lead(departure_time) OVER w - arrival_time AS ground
                   FROM legs JOIN airplane_rotations USING (rotation_id)
                   WINDOW w AS (ORDER BY departure_time, rotation_id))
    SELECT 'continuity', id, next FROM steps WHERE ground >= interval '0' AND origin <> arrival_airport
    UNION ALL SELECT 'ground_time', id, next FROM steps WHERE ground >= interval '0' AND ground < interval '1 hour'
    ORDER BY 1, 2";

#[tokio::test]
async fn violations_follow_single_changes_to_a_long_list_of_rotations() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(SCHEDULE).await;
    let stored = "SELECT kind, leg_id, other_leg_id FROM schedule_violations WHERE kind <> 'airplane' ORDER BY 1, 2";
    let random = SplitMix::new(1);
    for _ in 0..60 {
        let (number, shift) = (random.below(80) + 1, random.pick(&[-250, -30, 30, 250]));
        let shift = format!("interval '{shift} minutes'");
        let changes = [
            format!("DELETE FROM airplane_rotations WHERE rotation = 'R{number}'"),
            format!("DELETE FROM rotations WHERE name = 'R{number}'"),
            format!("DELETE FROM legs WHERE flight_number = {number}"),
            "INSERT INTO airplane_rotations (registration, rotation_id) SELECT 'D-A', id \
             FROM rotations
             WHERE id NOT IN (SELECT rotation_id FROM airplane_rotations)"
                .to_owned(),
            format!(
                "UPDATE legs SET departure_time = departure_time + {shift}, \
                     arrival_time = arrival_time + {shift}
                 WHERE flight_number = {number}"
            ),
        ];
        let change = random.pick(&changes);
        client.run(change).await;
        assert_eq!(client.rows(stored).await, client.rows(EXPECTED).await, "{change}");
    }
}

#[tokio::test]
async fn a_delay_propagates_through_all_rotations_of_an_airplane() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run(SCHEDULE).await;
    let leg = client.one("SELECT id FROM legs WHERE flight_number = 11").await;
    client.run(&format!("CALL delay_leg('{leg}', '10 minutes')")).await;
    let delayed = "SELECT min(flight_number), count(*) FROM legs WHERE extract(minute FROM departure_time) = 10";
    assert_eq!(client.one(delayed).await, "11|70");
    assert_eq!(client.one("SELECT count(*) FROM schedule_violations").await, "0");
}
