//! The parts of a data-modifying `WITH` can write tables that refer to each other. As in PostgreSQL, the result is that
//! of cascading at the end of the statement.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

use super::lock_conflicts::PAUSE;

const NEW_LEG: &str =
    "INSERT INTO legs (id, rotation_id, flight_number, departure_time, arrival_time, carrier,
    day_of_origin, departure_airport, arrival_airport)";

/// Rotation 1 has leg 1 and airplane A. Rotation 2 is empty, and leg 2 is open.
const RESET: &str = "TRUNCATE airports, airplanes, legs, rotations CASCADE;
    INSERT INTO airports (code) VALUES ('FRA');
    INSERT INTO ground_time_rules VALUES ('FRA', '320', '1 hour');
    INSERT INTO rotations (id, name) VALUES (#1, 'one'), (#2, 'two');
    INSERT INTO airplanes (registration, rotation_id) VALUES ('A', #1);
    INSERT INTO maintenance_periods (registration, starts_at, ends_at) VALUES ('A', '2026-04-01', '2026-04-02');
    {NEW_LEG} VALUES (#1, #1, 1, '2026-03-01 01:00Z', '2026-03-01 02:00Z', {ROUTE}),
        (#2, NULL, 2, '2026-03-01 03:00Z', '2026-03-01 04:00Z', {ROUTE})";

const STATE: &str = "SELECT concat_ws(' ', 'rotation', id, name, legs) FROM rotations
    UNION ALL SELECT concat_ws(' ', 'airplane', registration, aircraft_type) FROM airplanes
    UNION ALL SELECT concat_ws(' ', 'assignment', registration, rotation_id) FROM airplane_rotations
    UNION ALL SELECT concat_ws(' ', 'leg', id, rotation_id, aircraft_type) FROM legs
    UNION ALL SELECT concat_ws(' ', 'period', registration, description) FROM maintenance_periods
    UNION ALL SELECT concat_ws(' ', 'rule', airport, minimum_ground_time) FROM ground_time_rules
    ORDER BY 1";

const DELETE_ROTATION: &str = "DELETE FROM rotations WHERE id = #1";

/// Fills in the placeholders of a statement. `#1` becomes a UUID.
fn expand(template: &str) -> String {
    let mut text = template.replace("{NEW_LEG}", NEW_LEG);
    for number in 1..=3 {
        let id = format!("'00000000-0000-4000-8000-{number:012}'");
        text = text.replace(&format!("#{number}"), &id);
    }
    text.replace("{ROUTE}", "'LH', '2026-03-01', 'FRA', 'FRA'")
}

/// Asserts that a statement of two `parts` counts one row in each, and has the effect of the `separate` statements.
async fn assert_equivalent(talk: &TestClient, parts: [&str; 2], separate: [&str; 2]) {
    talk.run(&expand(RESET)).await;
    talk.run(&expand(&separate.join("; "))).await;
    let expected = talk.rows(STATE).await;

    let [first, second] = parts.map(expand);
    let both = format!(
        "WITH a AS ({first} RETURNING 1), b AS ({second} RETURNING 2) TABLE a UNION ALL TABLE b"
    );
    for text in [both.clone(), format!("BEGIN; {both}; COMMIT")] {
        talk.run(&expand(RESET)).await;
        assert_eq!(talk.rows(&text).await, ["1", "2"], "{text}");
        assert_eq!(talk.rows(STATE).await, expected, "{text}");
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn a_part_can_change_the_rows_that_another_part_cascades_to() {
    let server = Server::start_sharded();
    let talk = TestClient::strong(&server).await;
    let upsert = "{NEW_LEG} VALUES (#1, #2, 1, '2026-03-01 01:00Z', '2026-03-01 02:00Z', {ROUTE})
        ON CONFLICT (id) DO UPDATE SET rotation_id = excluded.rotation_id WHERE legs.rotation_id = #1";

    for [change, delete] in [
        ["DELETE FROM airplanes", DELETE_ROTATION],
        ["DELETE FROM airplane_rotations", DELETE_ROTATION],
        ["UPDATE airplanes SET rotation_id = #2", DELETE_ROTATION],
        ["DELETE FROM legs WHERE rotation_id = #1", DELETE_ROTATION],
        ["UPDATE legs SET rotation_id = #2 WHERE rotation_id = #1", DELETE_ROTATION],
        ["UPDATE legs SET aircraft_type = '320', rotation_id = #1 WHERE id = #1", DELETE_ROTATION],
        [upsert, DELETE_ROTATION],
        ["DELETE FROM airplane_rotations", "DELETE FROM airplanes"],
        ["UPDATE maintenance_periods SET description = 'C check'", "DELETE FROM airplanes"],
        ["DELETE FROM ground_time_rules", "DELETE FROM airports"],
    ] {
        assert_equivalent(&talk, [change, delete], [change, delete]).await;
        assert_equivalent(&talk, [delete, change], [change, delete]).await;
    }
}

#[tokio::test]
async fn references_follow_the_earlier_parts() {
    let server = Server::start_sharded();
    let talk = TestClient::strong(&server).await;

    for parts in [
        [
            "INSERT INTO rotations (id) VALUES (#3)",
            "INSERT INTO airplane_rotations VALUES ('A', #3)",
        ],
        ["INSERT INTO airplanes VALUES ('B')", "INSERT INTO airplane_rotations VALUES ('B', #2)"],
        ["DELETE FROM airplane_rotations", "INSERT INTO airplane_rotations VALUES ('A', #1)"],
        ["UPDATE legs SET rotation_id = #1 WHERE id = #2", DELETE_ROTATION],
    ] {
        assert_equivalent(&talk, parts, parts).await;
    }

    let rename = "UPDATE rotations SET name = 'renamed' WHERE id = #2";
    let assign = "INSERT INTO airplane_rotations (registration, rotation) VALUES ('A', 'two')";
    assert_equivalent(&talk, [rename, assign], [assign, rename]).await;

    for (first, state) in
        [("DELETE FROM airplanes", "23503"), ("UPDATE airplanes SET rotation_id = #2", "23505")]
    {
        talk.run(&expand(RESET)).await;
        let both = format!("WITH a AS ({first}) INSERT INTO airplane_rotations VALUES ('A', #2)");
        talk.refused(&expand(&both), state).await;
    }
}

#[tokio::test]
async fn a_part_can_refer_to_a_row_that_another_session_has_just_inserted() {
    let server = Server::start();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    let slow = "WHERE pg_sleep(1.5) IS NOT NULL";

    for first in [
        format!("INSERT INTO rotations (id) SELECT #3::uuid {slow} ON CONFLICT DO NOTHING"),
        format!("UPDATE legs SET rotation_id = #3 {slow} AND id = #2"),
    ] {
        one.run(&expand(RESET)).await;
        let both =
            expand(&format!("WITH a AS ({first}) INSERT INTO airplane_rotations VALUES ('A', #3)"));
        let inserting = async {
            tokio::time::sleep(PAUSE).await;
            other.run(&expand("INSERT INTO rotations (id) VALUES (#3)")).await;
        };

        tokio::join!(one.run(&both), inserting);

        assert_eq!(one.one("SELECT count(*) FROM airplane_rotations").await, "2");
    }
}

#[tokio::test]
async fn a_version_condition_ignores_the_events_of_earlier_parts() {
    let server = Server::start();
    let talk = TestClient::strong(&server).await;

    for (begin, commit) in [("", ""), ("BEGIN;", "; COMMIT")] {
        talk.run(&expand(RESET)).await;
        let version = talk.one("SELECT version FROM rotations WHERE name = 'one'").await;
        let both = format!(
            "{begin} WITH a AS (DELETE FROM legs)
             UPDATE rotations SET name = 'empty' WHERE id = #1 AND version = {version} {commit}"
        );

        talk.run(&expand(&both)).await;

        assert_eq!(talk.one("SELECT legs FROM rotations WHERE name = 'empty'").await, "0");
    }
}
