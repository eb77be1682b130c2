//! SQL that builds, changes and dumps small schedules.

use std::fmt::{Display, Write as _};

use crate::client::TestClient;
use crate::server::Server;

/// The id of the rotation `R1`.
pub const R1: &str = "00000000-0000-4000-8000-000000000001";
/// The id of the rotation `R2`.
pub const R2: &str = "00000000-0000-4000-8000-000000000002";

/// Selects the main tables, the violations and the events, each in a fixed order.
pub const CONTENTS: &str =
    "SELECT * FROM airports ORDER BY code; SELECT * FROM airplanes ORDER BY registration;
    SELECT * FROM rotations ORDER BY id; SELECT * FROM legs ORDER BY id;
    SELECT * FROM schedule_violations ORDER BY kind, rotation_id, leg_id, other_leg_id;
    SELECT * FROM events ORDER BY shard, position;";

/// Returns a UUID that ends with `number`.
pub fn uuid(number: impl Display) -> String {
    format!("00000000-0000-4000-8000-{number:0>12}")
}

/// Returns SQL that inserts a 59-minute leg at `hour`, in a rotation or open.
pub fn leg(rotation: Option<&str>, number: usize, hour: usize, from: &str, to: &str) -> String {
    let rotation = rotation.map_or("NULL".to_owned(), |it| format!("'{it}'"));
    format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
         departure_time, arrival_time) VALUES ({rotation}, 'LH', {number}, '2026-03-01', '{from}', '{to}', \
         timestamptz '2026-03-01Z' + {hour} * interval '1 hour', timestamptz '2026-03-01 00:59Z' + {hour} * interval '1 hour')"
    )
}

/// Returns SQL that moves the legs that match `condition` by `minutes`.
pub fn shift(minutes: i32, condition: &str) -> String {
    format!(
        "UPDATE legs SET departure_time = departure_time + interval '{minutes} minutes', \
         arrival_time = arrival_time + interval '{minutes} minutes' WHERE {condition}"
    )
}

/// Starts a sharded server with two airports, two rotations, an airplane and a leg, and connects two clients.
pub async fn two_clients() -> (Server, TestClient, TestClient) {
    let server = Server::start_sharded();
    let (one, other) = (TestClient::to(&server).await, TestClient::to(&server).await);
    one.run_all(&[
        "INSERT INTO airports (code) VALUES ('FRA'), ('MUC')",
        &format!("INSERT INTO rotations (id, name) VALUES ('{R1}', 'R1'), ('{R2}', 'R2')"),
        "INSERT INTO airplanes (registration) VALUES ('D-AIZA')",
        &leg(Some(R1), 1, 8, "FRA", "MUC"),
    ])
    .await;
    for client in [&one, &other] {
        client.run("SET rotabase.consistency = 'strong'").await;
    }
    (server, one, other)
}

/// Returns SQL that inserts `rotations` rotations of `legs` legs each. Every `broken`th rotation has one continuity
/// break, and 0 means none. The schedule has no other violations.
pub fn insert_script(rotations: usize, legs: usize, broken: usize) -> String {
    let mut sql = String::from(
        "INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '45 minutes'), ('MUC', '40 minutes'), ('JFK', '1 hour');\n",
    );
    for rotation in 0..rotations {
        let id = uuid(rotation);
        let _ = writeln!(sql, "INSERT INTO rotations (id, name) VALUES ('{id}', 'R{rotation}');");
        let mut values = Vec::new();
        for leg in 0..legs {
            let breaks = broken > 0 && rotation % broken == 0 && leg == legs / 2;
            let (from, to) = if leg % 2 == 0 { ("FRA", "MUC") } else { ("MUC", "FRA") };
            let to = if breaks { "JFK" } else { to };
            let (day, hour) = (1 + leg / 10, 2 * (leg % 10));
            let number = 1 + (rotation * legs + leg) % 9999;
            values.push(format!(
                "('{id}', 'LH', {number}, '2026-03-{day:02}', '{from}', '{to}', \
                 '2026-03-{day:02} {hour:02}:00Z', '2026-03-{day:02} {:02}:00Z')",
                hour + 1
            ));
        }
        let _ = writeln!(
            sql,
            "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
             departure_time, arrival_time) VALUES {};",
            values.join(", ")
        );
    }
    sql
}

/// A query for the columns of `legs`, with the values that the leg feed adds.
pub const FEED_LEGS: &str = "
    SELECT legs.*, coalesce(tails, '{}') AS registrations, seats AS filed_seats
    FROM legs
    LEFT JOIN (
        SELECT rotation_id, array_agg(registration ORDER BY registration) AS tails
        FROM airplane_rotations GROUP BY 1
    ) assigned USING (rotation_id)
    LEFT JOIN (SELECT * FROM filed_legs JOIN leg_details USING (leg_id)) filed
        ON (leg_id, filed.carrier, filed.flight_number, filed.suffix, filed.day_of_origin)
            = (id, legs.carrier, legs.flight_number, legs.suffix, legs.day_of_origin)
        AND filed.aircraft_type IS NOT DISTINCT FROM legs.aircraft_type";
