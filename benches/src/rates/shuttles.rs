//! The schedule of the rate measurements. Each rotation is one flight that shuttles between FRA and MUC, with one leg a
//! day. The ids are hashes, so they are scattered and equal in all systems.

use std::time::{Duration, SystemTime};

use uuid::Uuid;

use crate::connection::Connection;
use crate::options::Options;

pub(super) const CLIENTS_MAX: usize = 64;

/// The number of initial legs per rotation. Those of the last day never change.
pub(super) const DAYS: usize = 8;

/// Reads legs that never change, in rotations that do.
pub(super) const LIST: &str = "SELECT * FROM legs WHERE carrier = 'RB' AND flight_number <= 20 AND day_of_origin = '2027-01-08'";

/// 2027-01-01 06:00 UTC, in seconds since 1970.
const FIRST_DEPARTURE: u64 = 1_798_783_200;

/// Consecutive flights belong to this many clients in turn, so that [`LIST`] reads a rotation of each.
const INTERLEAVED_CLIENTS: usize = 16;

#[derive(Clone, Debug)]
pub(crate) struct Shuttle {
    pub(super) rotation: Uuid,
    pub(super) flight: i32,
    /// The initial legs, by day.
    pub(super) legs: Vec<Uuid>,
}

/// Inserts the schedule into an empty database.
pub(crate) fn load(options: &Options, session: &Connection) {
    let rotations = CLIENTS_MAX * if options.quick { 4 } else { 100 };
    session.query(
        "INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '45 minutes'), ('MUC', '45 minutes')",
    );
    session.query(&format!(
        "INSERT INTO rotations (id) SELECT md5(n::text)::uuid FROM generate_series(1, {rotations}) n"
    ));
    session.query(&format!(
        "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport,
                           arrival_airport, departure_time, arrival_time)
         SELECT md5(n || ' ' || d)::uuid, md5(n::text)::uuid, 'RB', n, date '2027-01-01' + d,
                substr('FRAMUC', 1 + d % 2 * 3, 3), substr('MUCFRA', 1 + d % 2 * 3, 3),
                timestamptz '2027-01-01 06:00Z' + d * interval '24 hours',
                timestamptz '2027-01-01 07:00Z' + d * interval '24 hours'
         FROM generate_series(1, {rotations}) n, generate_series(0, {DAYS} - 1) d ORDER BY n, d"
    ));
    assert_eq!(session.query(LIST).count, 20, "the schedule has the listed legs");
}

/// Reads the initial schedule, and returns the rotations of each client.
pub(crate) fn by_client(session: &Connection) -> Vec<Vec<Shuttle>> {
    let rows = session
        .query("SELECT rotation_id, id FROM legs ORDER BY flight_number, day_of_origin")
        .rows;
    let id = |value: &Option<String>| value.as_ref().and_then(|it| it.parse().ok()).expect("an id");
    let per_group = rows.len() / DAYS / (CLIENTS_MAX / INTERLEAVED_CLIENTS);

    let mut clients: Vec<_> = (0..CLIENTS_MAX).map(|_| Vec::new()).collect();
    for (flight, (index, legs)) in (1..).zip(rows.chunks(DAYS).enumerate()) {
        let client = index / per_group * INTERLEAVED_CLIENTS + index % INTERLEAVED_CLIENTS;
        let rotation = id(&legs[0][0]);
        let legs = legs.iter().map(|leg| id(&leg[1])).collect();
        clients[client].push(Shuttle { rotation, flight, legs });
    }
    clients
}

/// Returns the time that is some minutes after the departures of a day.
pub(super) fn time(day: usize, minutes: usize) -> SystemTime {
    let seconds = u64::try_from((day * 1440 + minutes) * 60).expect("a small number");
    SystemTime::UNIX_EPOCH + Duration::from_secs(FIRST_DEPARTURE + seconds)
}
