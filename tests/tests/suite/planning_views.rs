//! Tests of the built-in planning views.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

/// An airplane with two rotations, an airplane with none, an open leg, and a leg operated by another carrier.
const SCHEDULE: &str = "
    INSERT INTO airports (code, minimum_ground_time, time_zone) VALUES ('FRA', '45 minutes', 'Europe/Berlin'), ('JFK', '90 minutes', 'America/New_York');
    INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time) VALUES ('D-AIZA', '744', '1 hour'), ('D-AIZB', '320', '0');
    INSERT INTO rotations (id, name) VALUES ('00000000-0000-4000-8000-000000000001', 'R1'), ('00000000-0000-4000-8000-000000000002', 'R2');
    INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AIZA', 'R2'), ('D-AIZA', 'R1');
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type, operating_carrier)
    VALUES ('00000000-0000-4000-8000-000000000001', 'LH', 1, '2026-11-02', 'FRA', 'JFK', '2026-11-02 08:00Z', '2026-11-02 17:00Z', '744', NULL),
           ('00000000-0000-4000-8000-000000000001', 'LH', 2, '2026-11-02', 'JFK', 'FRA', '2026-11-02 18:00Z', '2026-11-03 02:00Z', '744', NULL),
           ('00000000-0000-4000-8000-000000000002', 'LH', 3, '2026-11-03', 'FRA', 'JFK', '2026-11-03 08:00Z', '2026-11-03 17:00Z', '320', NULL),
           (NULL, 'LH', 4, '2026-11-03', 'FRA', 'JFK', '2026-11-03 08:00Z', '2026-11-03 17:00Z', '744', NULL),
           (NULL, 'LH', 5, '2026-11-03', 'FRA', 'JFK', '2026-11-03 08:00Z', '2026-11-03 17:00Z', '744', 'UA');";

const VIEWS: [&str; 5] =
    ["airplane_legs", "open_legs", "block_hours", "ground_times", "type_mismatches"];

async fn columns(talk: &TestClient, relation: &str) -> String {
    talk.rows(&format!(
        "SELECT column_name || ' ' || udt_name FROM information_schema.columns
         WHERE table_name = '{relation}' ORDER BY ordinal_position"
    ))
    .await
    .join(", ")
}

#[tokio::test]
async fn planning_views_have_the_expected_columns() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    let legs = columns(&talk, "legs").await;
    for (view, expected) in [
        ("open_legs", legs.clone()),
        (
            "airplane_legs",
            format!("registration text, {legs}, local_departure timestamp, local_arrival timestamp, ground_time_before interval"),
        ),
        ("type_mismatches", format!("registration text, airplane_type text, {legs}")),
        ("block_hours", "registration text, day date, legs int8, block_time interval".to_owned()),
        (
            "ground_times",
            "rotation_id uuid, registration text, leg_id uuid, next_leg_id uuid, airport text, ground_time interval, required interval, spare interval".to_owned(),
        ),
    ] {
        assert_eq!(columns(&talk, view).await, expected, "{view}");
        let shown = "SELECT viewowner, definition ~ '^ *SELECT', obj_description(viewname::regclass) > ''
             FROM pg_views WHERE schemaname = 'public' AND viewname = ";
        assert_eq!(talk.rows(&format!("{shown}'{view}'")).await, ["rotabase|t|t"], "{view}");
    }
}

#[tokio::test]
async fn rotations_with_the_same_first_departure_are_ordered_by_id() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    talk.run(
        "INSERT INTO airplanes (registration, minimum_ground_time) VALUES ('D-AIZA', '5 hours')",
    )
    .await;
    for (number, departure, arrival) in [(1, 8, 10), (2, 8, 9), (3, 12, 13)] {
        let id = format!("'00000000-0000-4000-8000-00000000000{number}'");
        talk.run_all(&[
            &format!("INSERT INTO rotations (id) VALUES ({id})"),
            &format!("INSERT INTO airplane_rotations (registration, rotation_id) VALUES ('D-AIZA', {id})"),
            &format!(
                "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
                 VALUES ({id}, 'RB', {number}, '2026-11-02', 'FRA', 'FRA', '2026-11-02 {departure}:00Z', '2026-11-02 {arrival}:00Z')"
            ),
        ])
        .await;
    }
    for view in ["ground_time_violations", "ground_times"] {
        let pairs =
            format!("SELECT flight_number, ground_time FROM {view} JOIN legs ON id = leg_id");
        assert_eq!(talk.rows(&pairs).await, ["2|03:00:00"], "{view}");
    }
    let before = "SELECT ground_time_before FROM airplane_legs WHERE flight_number = 3";
    assert_eq!(talk.rows(before).await, ["03:00:00"]);
}

#[tokio::test]
async fn planning_views_span_all_rotations_of_an_airplane() {
    let server = Server::start();
    server.run(SCHEDULE);
    let talk = TestClient::to(&server).await;
    let legs = "SELECT registration, flight_number, local_departure, local_arrival, ground_time_before FROM airplane_legs ORDER BY departure_time";
    let expected = [
        "D-AIZA|1|2026-11-02 09:00:00|2026-11-02 12:00:00|",
        "D-AIZA|2|2026-11-02 13:00:00|2026-11-03 03:00:00|01:00:00",
        "D-AIZA|3|2026-11-03 09:00:00|2026-11-03 12:00:00|06:00:00",
    ];
    assert_eq!(talk.rows(legs).await, expected);
    let hours = "SELECT * FROM block_hours ORDER BY day";
    let expected = ["D-AIZA|2026-11-02|2|17:00:00", "D-AIZA|2026-11-03|1|09:00:00"];
    assert_eq!(talk.rows(hours).await, expected);
    // The airport's minimum applies in JFK, and the airplane's in FRA.
    let ground = "SELECT right(g.rotation_id::text, 1), g.registration, l.flight_number, n.flight_number, airport, ground_time, required, spare
        FROM ground_times g JOIN legs l ON l.id = leg_id JOIN legs n ON n.id = next_leg_id ORDER BY l.departure_time";
    let expected = [
        "1|D-AIZA|1|2|JFK|01:00:00|01:30:00|-00:30:00",
        "1|D-AIZA|2|3|FRA|06:00:00|01:00:00|05:00:00",
    ];
    assert_eq!(talk.rows(ground).await, expected);
    let mismatches =
        "SELECT registration, airplane_type, flight_number, aircraft_type FROM type_mismatches";
    assert_eq!(talk.rows(mismatches).await, ["D-AIZA|744|3|320"]);
    assert_eq!(talk.rows("SELECT flight_number FROM open_legs").await, ["4"]);
    // A rotation without an airplane has ground times, too.
    talk.run("DELETE FROM airplane_rotations").await;
    let ground = "SELECT registration, airport, required FROM ground_times";
    assert_eq!(talk.rows(ground).await, ["|JFK|01:30:00"]);
    assert_eq!(talk.rows("SELECT count(*) FROM airplane_legs").await, ["0"]);
}

#[tokio::test]
async fn planning_views_support_time_travel() {
    let server = Server::start();
    server.run(SCHEDULE);
    let talk = TestClient::to(&server).await;
    let then = talk.one("SELECT clock_timestamp()").await;
    talk.run("DELETE FROM legs").await;
    for (view, rows) in VIEWS.into_iter().zip(["3", "1", "2", "2", "1"]) {
        assert_eq!(talk.one(&format!("SELECT count(*) FROM {view}")).await, "0", "{view}");
        let past = format!("SELECT count(*) FROM {view} FOR SYSTEM_TIME AS OF TIMESTAMP '{then}'");
        assert_eq!(talk.one(&past).await, rows, "{view}");
    }
}

#[tokio::test]
async fn select_on_legs_grants_access_to_planning_views() {
    let server = Server::start();
    server.run(SCHEDULE);
    let talk = TestClient::to(&server).await;
    talk.run("CREATE ROLE planner; CREATE ROLE guest; GRANT SELECT ON legs TO planner").await;
    talk.run("SET ROLE planner").await;
    for view in VIEWS {
        talk.rows(&format!("SELECT * FROM {view}")).await;
        let may = format!(
            "SELECT has_table_privilege('{view}', 'SELECT'), has_table_privilege('guest', '{view}', 'SELECT')"
        );
        assert_eq!(talk.rows(&may).await, ["t|f"], "{view}");
    }
    talk.refused("SELECT * FROM airplanes", "42501").await;
    talk.refused("SELECT * FROM open_legs, airports", "42501").await;
    talk.run("RESET ROLE; SET ROLE guest").await;
    let refused = talk.refused("SELECT * FROM block_hours", "42501").await;
    assert_eq!(refused.message(), "permission denied for table block_hours");
}

#[tokio::test]
async fn user_view_shadows_a_planning_view() {
    let server = Server::start();
    server.run(SCHEDULE);
    let talk = TestClient::to(&server).await;
    talk.run("CREATE VIEW open_legs AS SELECT 'mine' AS whose").await;
    talk.run("CREATE VIEW airplane_legs AS SELECT 7 AS seven").await;
    talk.run("CREATE VIEW used AS SELECT whose FROM open_legs").await;
    assert_eq!(talk.rows("SELECT * FROM open_legs, airplane_legs, used").await, ["mine|7|mine"]);
    talk.refused("CREATE VIEW open_legs AS SELECT 1 AS one", "42P07").await;
    talk.run("CREATE OR REPLACE VIEW open_legs AS SELECT 'still mine' AS whose").await;
    talk.run("DROP VIEW used, open_legs, airplane_legs").await;
    assert_eq!(talk.rows("SELECT flight_number FROM open_legs").await, ["4"]);
    assert_eq!(talk.one("SELECT count(*) FROM airplane_legs").await, "3");
    talk.refused("DROP VIEW open_legs", "2BP01").await;
    talk.refused("INSERT INTO open_legs (carrier) VALUES ('LH')", "55000").await;
}

/// A filter on an airplane or a rotation is pushed into the view and avoids a full scan.
#[tokio::test]
async fn filters_on_planning_views_use_indexes() {
    let server = Server::start();
    server.run(
        "INSERT INTO rotations (id, name) SELECT ('00000000-0000-4000-8000-' || lpad(n::text, 12, '0'))::uuid, 'R' || n FROM generate_series(1, 200) n;
         INSERT INTO airplanes (registration, aircraft_type) SELECT 'D-' || n, '320' FROM generate_series(1, 200) n;
         INSERT INTO airplane_rotations (registration, rotation) SELECT 'D-' || n, 'R' || n FROM generate_series(1, 200) n;
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type)
         SELECT ('00000000-0000-4000-8000-' || lpad(r::text, 12, '0'))::uuid, 'LH', r, date '2026-11-01' + d, 'FRA', 'FRA',
                timestamptz '2026-11-01 08:00Z' + d * interval '1 day', timestamptz '2026-11-01 10:00Z' + d * interval '1 day', '744'
         FROM generate_series(1, 200) r, generate_series(1, 100) d;",
    );
    let talk = TestClient::to(&server).await;
    // Wait until the rows are visible, because the planner uses their count.
    assert_eq!(talk.one("SELECT count(*) FROM legs").await, "20000");
    let rotation = "rotation_id = '00000000-0000-4000-8000-000000000007'";
    for view in ["airplane_legs", "ground_times", "type_mismatches"] {
        for condition in ["registration = 'D-7'", rotation] {
            let query = format!("SELECT * FROM {view} WHERE {condition}");
            let plan = talk.rows(&format!("EXPLAIN (COSTS off) {query}")).await.join("\n");
            assert!(!plan.contains("Seq Scan on legs"), "{query}\n{plan}");
            let rows = if view == "ground_times" { 99 } else { 100 };
            assert_eq!(talk.rows(&query).await.len(), rows, "{query}");
        }
    }
    let query = "SELECT * FROM block_hours WHERE registration = 'D-7'";
    let plan = talk.rows(&format!("EXPLAIN (COSTS off) {query}")).await.join("\n");
    assert!(!plan.contains("Seq Scan on legs"), "{query}\n{plan}");
    assert_eq!(talk.rows(query).await.len(), 100);
}
