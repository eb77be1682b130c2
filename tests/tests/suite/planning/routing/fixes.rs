//! Tests of `suggest_fixes` and `apply_fix`.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_tests::disruption::Disruption;
use rotabase_tests::server::Server;

use super::{TestClient, two_airplanes};

/// Each leg's airplane and its departure in minutes.
async fn legs(client: &TestClient) -> BTreeMap<String, (String, u64)> {
    let sql = "SELECT id, registration, (extract(epoch FROM departure_time) / 60)::int8 FROM legs LEFT JOIN airplane_rotations USING (rotation_id)";
    let parse = |row: &String| {
        let fields: Vec<&str> = row.split('|').collect();
        (fields[0].to_owned(), (fields[1].to_owned(), fields[2].parse().unwrap()))
    };
    client.rows(sql).await.iter().map(parse).collect()
}

#[tokio::test]
async fn every_fix_of_a_disruption_ends_its_violation_at_the_stated_cost() {
    const VIOLATIONS: &str =
        "SELECT format('%L, %L', kind, leg_id), other_leg_id FROM schedule_violations";
    let (server, instance) =
        (Server::start(), Disruption { seed: 7, airplanes: 14, days: 1, breakdowns: 2 });
    // The edits add short turns and breaks in continuity.
    let edits = "UPDATE legs SET arrival_time = arrival_time + interval '30 minutes' WHERE flight_number IN (21, 22, 42);
        INSERT INTO airplanes (registration, aircraft_type) VALUES ('SPARE', '320');
        UPDATE legs SET rotation_id = NULL WHERE flight_number = 62 AND day_of_origin = '2026-11-03';";
    server.psql(&(instance.schedule() + &instance.breakdowns() + edits)).expect_success();
    let client = TestClient::to(&server).await;
    let (before, violations) =
        (legs(&client).await, BTreeSet::from_iter(client.rows(VIOLATIONS).await));
    let mut actions = BTreeSet::new();
    for subject in violations.iter().map(|it| it.split('|').next().unwrap()) {
        for row in
            client.rows(&format!("SELECT action, cost, fix FROM suggest_fixes({subject})")).await
        {
            let fields: Vec<&str> = row.split('|').collect();
            client.run(&format!("BEGIN; CALL apply_fix('{}')", fields[2])).await;
            let remaining = BTreeSet::from_iter(client.rows(VIOLATIONS).await);
            assert!(remaining.is_subset(&violations), "{subject}: {row}");
            assert!(!remaining.iter().any(|it| it.starts_with(subject)), "{subject}: {row}");
            let after = legs(&client).await;
            let cost = before.values().zip(after.values()).map(|(was, now)| match was.0 == now.0 {
                true => (now.1 - was.1).div_ceil(5),
                false if now.0.is_empty() => 100,
                false => 1,
            });
            assert_eq!(cost.sum::<u64>().to_string(), fields[1], "{subject}: {row}");
            client.run("ROLLBACK").await;
            actions.insert(fields[0].to_owned());
        }
    }
    assert_eq!(Vec::from_iter(actions), ["delay", "open", "reassign", "swap"]);
}

/// Stores two airplanes that each fly 240 legs between FRA and MUC one after the other, so that almost any two runs
/// can be exchanged. Caps the server's memory.
async fn shuttles(server: &Server) -> TestClient {
    let mut cap = std::process::Command::new("prlimit");
    assert!(
        cap.args(["--data=2147483648", "--pid", &server.pid().to_string()])
            .status()
            .unwrap()
            .success()
    );
    let client = two_airplanes(server).await;
    let start = "timestamptz '2026-11-02Z' + g * interval '10 minutes' + lag";
    client.run(&format!(
        "DELETE FROM legs; DELETE FROM airports;
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
             departure_time, arrival_time)
         SELECT id, 'RB', first + g, '2026-11-03', (ARRAY['FRA', 'MUC'])[g % 2 + 1], (ARRAY['MUC', 'FRA'])[g % 2 + 1],
             {start}, {start} + interval '5 minutes'
         FROM rotations JOIN (VALUES ('D-A', 1, interval '0'), ('D-B', 1001, '41 hours')) v (name, first, lag) USING (name),
             generate_series(0, 239) g"
    )).await;
    client
}

fn fixes_of_flight(kind: &str, number: u32) -> String {
    format!(
        "SELECT action, cost FROM suggest_fixes('{kind}', (SELECT id FROM legs WHERE flight_number = {number}))"
    )
}

#[tokio::test]
async fn fixes_of_long_lines_are_found_without_listing_all_exchanges() {
    let server = Server::start();
    let client = shuttles(&server).await;
    client.run(
        "UPDATE legs SET arrival_time = arrival_time + interval '1 minute' WHERE flight_number = 230;
         UPDATE airplanes SET minimum_ground_time = '5 minutes' WHERE registration = 'D-A'",
    ).await;
    let fixes = client.rows(&fixes_of_flight("ground_time", 230)).await;
    assert_eq!(fixes, ["reassign|2", "swap|4", "delay|10", "open|200"]);
    crate::suite::sql::memory::assert_peak_below(&server, 500);
}

#[tokio::test]
async fn a_search_among_many_legs_and_periods_obeys_the_timeout() {
    let server = Server::start();
    let client = shuttles(&server).await;
    let start = "timestamptz '2026-11-02Z' + g * interval '7 seconds'";
    client
        .run(&format!(
            "BEGIN; INSERT INTO maintenance_periods (registration, starts_at, ends_at)
         SELECT 'D-A', {start}, {start} + interval '1 second' FROM generate_series(1, 20000) g; \
             COMMIT"
        ))
        .await;
    client.run("SET statement_timeout = '2s'").await;
    let all = "SELECT count(*) FROM legs, suggest_fixes('maintenance', id) WHERE flight_number BETWEEN 100 AND 230";
    client.refused(all, "57014").await;
}
