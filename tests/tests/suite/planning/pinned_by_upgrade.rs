//! Runs the changelog's statement that pins the assignments which were made by hand in release 0.1.

use rotabase_tests::files::in_repository;
use rotabase_tests::server::Server;

/// Each of five airplanes has a rotation of its name. Leg n departs at n o'clock, in the rotation of airplane n / 2.
const SCHEDULE: &str = "
    INSERT INTO airplanes (registration) SELECT 'A' || n FROM generate_series(1, 5) n;
    INSERT INTO rotations (name) SELECT registration FROM airplanes;
    INSERT INTO airplane_rotations (registration, rotation) SELECT name, name FROM rotations;
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time)
    SELECT r.id, 'RB', n, '2027-03-29', 'FRA', 'MUC', hour, hour + '30 minutes'
    FROM generate_series(2, 11) n JOIN rotations r ON name = 'A' || n / 2,
        LATERAL (SELECT timestamptz '2027-03-29Z' + n * interval '1 hour' AS hour) departure;";

#[test]
fn legs_whose_latest_move_was_made_by_hand_are_pinned() {
    let move_leg = |leg: u32, to: &str| {
        let rotation = format!("(SELECT id FROM rotations WHERE name = '{to}')");
        format!("UPDATE legs SET rotation_id = {rotation} WHERE flight_number = {leg}")
    };
    let move_rotation = |rotation: &str, to: &str| {
        format!("UPDATE airplane_rotations SET registration = '{to}' WHERE rotation = '{rotation}'")
    };
    let retime = "UPDATE legs SET arrival_time = arrival_time + '1 minute'".to_owned();
    let changes = [
        ("by-hand:1", move_leg(2, "A2")),
        ("by-hand:2", move_leg(3, "A2")),
        ("repair", move_leg(3, "A1")),
        ("by-hand:3", move_rotation("A3", "A1")),
        ("repair", move_leg(4, "A3")),
        ("by-hand:4", move_rotation("A4", "A5")),
        ("repair", move_rotation("A4", "A4")),
        ("by-hand:5", move_leg(10, "none")),
        ("repair", retime.clone()),
        ("by-hand:6", retime),
    ];

    let server = Server::start();
    server.run(SCHEDULE);
    for (correlation, statement) in changes {
        server.run(&format!("SET rotabase.correlation_id = '{correlation}'; {statement};"));
    }

    let changelog = std::fs::read_to_string(in_repository("CHANGELOG.md")).unwrap();
    let statement = changelog.split("```").find(|it| it.contains("SET is_pinned = true")).unwrap();
    server.run(statement.strip_prefix("sql").unwrap());
    assert_eq!(server.rows("SELECT flight_number FROM legs WHERE is_pinned ORDER BY 1"), "2\n6\n7");
}
