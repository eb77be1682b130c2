//! Tests of `repair_routing`. The solver's crate compares its plans with brute force.

use rotabase_tests::disruption::{Disruption, VIOLATIONS_AND_OPEN_LEGS};
use rotabase_tests::server::Server;

use super::{TAILS, TestClient, hour, leg, period, two_airplanes, undo_last_change};

const REPAIR: &str = "CALL repair_routing(from_time => '2026-11-02Z', to_time => '2026-11-03Z');";

fn assert_notice(server: &Server, script: &str, parts: &[&str]) {
    let printed = server.psql(script);
    assert!(
        printed.success && parts.iter().all(|it| printed.err.contains(it)),
        "{script}: {}",
        printed.err
    );
}

#[tokio::test]
async fn repair_moves_opens_and_assigns_legs_as_one_change() {
    let server = Server::start_sharded();
    let client = two_airplanes(&server).await;
    let changes = "SELECT count(*) FROM changes";
    let before = client.one(changes).await;
    assert_notice(&server, REPAIR, &["0 legs moved, 0 opened, 0 assigned; 0 violations remain"]);
    assert_eq!(client.one(changes).await, before);
    let open = [(7, "", "FRA MUC", [19, 20]), (8, "", "MUC FRA", [21, 22])].map(leg).concat();
    client.run(&format!("{} {open}", period("D-A", "NULL", [7, 9]))).await;
    assert_notice(&server, REPAIR, &["2 legs moved, 0 opened, 2 assigned; 0 violations remain"]);
    assert!(client.one(TAILS).await.starts_with("1B 2B 3A 4A 5B 6B 7"));
    undo_last_change(&client).await;
    assert_eq!(client.one(TAILS).await, "1A 2A 3A 4A 5B 6B");
    // The leg before the window keeps the airplane from being anywhere else.
    client.run(&leg((9, "D-B", "MUC FRA", [0, 1]))).await;
    client.run(&[period("D-B", "NULL", [7, 12]), period("D-B", "'LHR'", [23, 24])].concat()).await;
    let later = format!("CALL repair_routing({}, {});", hour(2), hour(24));
    assert_notice(
        &server,
        &later,
        &[
            "opened: leg RB1/02NOV26",
            "1 violation remains",
            "remains: airplane D-B has maintenance at LHR",
        ],
    );
}

#[tokio::test]
async fn other_types_and_spare_airplanes_take_legs_only_if_listed() {
    let server = Server::start();
    let client = two_airplanes(&server).await;
    client.run("INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-C', '321')").await;
    client.run(&period("D-A", "NULL", [12, 20])).await;
    assert_notice(&server, &format!("BEGIN; {REPAIR} ROLLBACK;"), &["2 opened"]);
    client.run(&REPAIR.replace(");", ", aircraft_types => ARRAY['320', '321'])")).await;
    assert_eq!(client.one(TAILS).await, "1A 2A 3C 4C 5B 6B");
    assert_eq!(client.one("SELECT count(*) FROM type_mismatches").await, "2");
}

#[tokio::test]
async fn through_flights_move_together() {
    let server = Server::start();
    let client = two_airplanes(&server).await;
    client.run("UPDATE legs SET flight_number = 1, leg_sequence = 2 WHERE flight_number = 2").await;
    client.run(&[period("D-A", "NULL", [7, 9]), period("D-B", "NULL", [7, 9])].concat()).await;
    client.run(REPAIR).await;
    assert_eq!(client.one(TAILS).await, "3A 4A 5B 6B");
}

#[tokio::test]
async fn bad_windows_and_missing_privileges_are_refused() {
    let server = Server::start();
    let client = two_airplanes(&server).await;
    client.refused(&format!("CALL repair_routing({0}, {0})", hour(1)), "22023").await;
    client.run("CREATE ROLE reader; GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader; SET ROLE reader").await;
    client.refused(REPAIR, "42501").await;
    client.run(
        "RESET ROLE; INSERT INTO airplanes (registration, aircraft_type) SELECT 'N' || g, '320' FROM generate_series(1, 500) g;
         INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type)
         SELECT 'XR', g, '2026-11-02', 'FRA', 'MUC', '2026-11-02 08:00Z', '2026-11-02 09:00Z', '320' FROM generate_series(1, 500) g",
    ).await;
    let error = client.refused(REPAIR, "54000").await;
    assert!(error.hint().unwrap().contains("window"), "{error:?}");
}

#[tokio::test]
async fn a_preview_equals_the_outcome_and_a_second_repair_changes_nothing() {
    const ROUTING: &str = "SELECT id, registration FROM airplane_legs ORDER BY id";
    let (server, instance) =
        (Server::start_sharded(), Disruption { seed: 3, airplanes: 12, days: 2, breakdowns: 3 });
    server.psql(&instance.schedule()).expect_success();
    let client = TestClient::to(&server).await;
    assert_eq!(client.one(VIOLATIONS_AND_OPEN_LEGS).await, "0|0");
    let before = client.rows(ROUTING).await;
    client.run(&format!("BEGIN; {} {}", instance.breakdowns(), instance.repair())).await;
    let previewed = client.rows(ROUTING).await;
    assert_ne!(previewed, before);
    client.run(&format!("ROLLBACK; {}", instance.breakdowns())).await;
    for _ in 0..2 {
        client.run(&instance.repair()).await;
        assert_eq!(client.rows(ROUTING).await, previewed);
    }
    assert_eq!(client.one("SELECT count(*) FROM schedule_violations").await, "0");
}
