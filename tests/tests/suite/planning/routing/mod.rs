//! Tests of maintenance periods, ground time rules, suggested fixes and repairs.

mod delays;
mod fixes;
mod positions;
mod repair;
mod scope;
mod tables;
mod through_stops;
mod timetable;

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

/// The legs of 2026-11-02: the flight number, the airplane, the route, and the hours of departure and arrival.
const LEGS: [(u32, &str, &str, [u32; 2]); 6] = [
    (1, "D-A", "FRA MUC", [8, 9]),
    (2, "D-A", "MUC FRA", [10, 11]),
    (3, "D-A", "FRA HAM", [14, 15]),
    (4, "D-A", "HAM FRA", [16, 17]),
    (5, "D-B", "FRA VIE", [13, 14]),
    (6, "D-B", "VIE FRA", [15, 16]),
];

/// Each assigned leg's airplane, by flight number.
pub(crate) const TAILS: &str = "SELECT string_agg(flight_number || right(registration, 1), ' ' ORDER BY flight_number) FROM airplane_legs";

pub(super) fn id(number: u32) -> String {
    format!("'00000000-0000-4000-9000-{number:012}'")
}

pub(super) fn hour(hour: u32) -> String {
    format!("timestamptz '2026-11-02Z' + interval '{hour} hours'")
}

/// Returns the INSERT of a leg. It is open if `airplane` has no rotation.
pub(super) fn leg(
    (number, airplane, route, [departure, arrival]): (u32, &str, &str, [u32; 2]),
) -> String {
    format!(
        "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, \
             departure_airport, arrival_airport,
             departure_time, arrival_time, aircraft_type)
         VALUES ({}, (SELECT id FROM rotations WHERE name = '{airplane}'), 'RB', {number}, \
             '2026-11-02', '{}', '{}', {}, {}, '320');",
        id(number),
        &route[..3],
        &route[4..],
        hour(departure),
        hour(arrival)
    )
}

/// Returns the INSERT of a period between two hours. `airport` is an SQL literal.
pub(super) fn period(airplane: &str, airport: &str, [start, end]: [u32; 2]) -> String {
    format!(
        "INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at) VALUES ('{airplane}', {airport}, {}, {});",
        hour(start),
        hour(end)
    )
}

/// Returns the SQL that stores two airplanes with [`LEGS`].
pub(crate) fn schedule() -> String {
    "INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '30 minutes'), \
         ('MUC', '30 minutes');
     INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320'), ('D-B', '320');
     INSERT INTO rotations (name) VALUES ('D-A'), ('D-B');
     INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-A', 'D-A'), \
         ('D-B', 'D-B');"
        .to_owned()
        + &LEGS.map(leg).concat()
}

/// Allows turns of any length at the airports of [`schedule`] that have no minimum ground time.
pub(crate) const ANY_TURNS: &str = "
    INSERT INTO airports (code) VALUES ('HAM'), ('VIE') ON CONFLICT DO NOTHING;
    INSERT INTO ground_time_rules (airport, aircraft_type, minimum_ground_time)
    VALUES ('HAM', '320', '0'), ('VIE', '320', '0');";

pub(super) async fn two_airplanes(server: &Server) -> TestClient {
    server.psql(&schedule()).expect_success();
    TestClient::to(server).await
}
