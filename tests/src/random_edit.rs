//! Generates random edits of a small schedule, in which violations of legs, rotations and airplanes come and go.

use crate::random::SplitMix;
use crate::schedule::uuid;

/// Returns a statement, which the server may refuse. The ids of legs count from 0, and those of rotations from 100.
pub fn random_edit(random: &SplitMix) -> String {
    let airport = || random.pick(&["FRA", "JFK", "MUC"]);
    let (leg, rotation) = (uuid(random.below(12)), uuid(100 + random.below(3)));
    let (airplane, flight) = (format!("D-A{}", random.below(2)), 400 + random.below(2));
    let minutes = format!("interval '{} minutes'", random.below(60));
    match random.below(20) {
        0 => format!(
            "INSERT INTO airports (code, minimum_ground_time) VALUES ('{}', {minutes})
             ON CONFLICT (code) DO UPDATE SET minimum_ground_time = excluded.minimum_ground_time",
            airport()
        ),
        1 => format!(
            "INSERT INTO airplanes (registration, minimum_ground_time) \
             VALUES ('{airplane}', {minutes})
             ON CONFLICT (registration) DO UPDATE \
             SET minimum_ground_time = excluded.minimum_ground_time"
        ),
        2 => format!("INSERT INTO airplane_rotations VALUES ('{airplane}', '{rotation}')"),
        3 => format!("DELETE FROM airplane_rotations WHERE rotation_id = '{rotation}'"),
        4 => format!(
            "UPDATE airplanes SET rotation_id = '{rotation}' WHERE registration = '{airplane}'"
        ),
        5 => format!("DELETE FROM airports WHERE code = '{}'", airport()),
        6 | 7 => {
            format!(
                "INSERT INTO rotations (id, name) VALUES ('{rotation}', 'R{}')",
                &rotation[35..]
            )
        }
        8 if random.chance(500) => format!("DELETE FROM rotations WHERE id = '{rotation}'"),
        8..=11 => {
            let (day, from, to) = (1 + random.below(2), airport(), airport());
            let departure =
                format!("timestamptz '2026-01-01Z' + {} * interval '30 minutes'", random.below(40));
            format!(
                "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, \
                     arrival_airport,
                     departure_time, arrival_time)
                 VALUES ('{leg}', 'LH', {flight}, '2026-01-0{day}', '{from}', '{to}', {departure},
                     {departure} + interval '30 minutes' + {minutes})"
            )
        }
        12..=15 => format!("UPDATE legs SET rotation_id = '{rotation}' WHERE id = '{leg}'"),
        16 => format!("UPDATE legs SET arrival_time = arrival_time + {minutes} WHERE id = '{leg}'"),
        17 => format!("UPDATE legs SET flight_number = {flight} WHERE id = '{leg}'"),
        18 => format!(
            "UPDATE legs SET rotation_id = '{rotation}' WHERE rotation_id = '{}'",
            uuid(100 + random.below(3))
        ),
        _ => format!("DELETE FROM legs WHERE id = '{leg}'"),
    }
}
