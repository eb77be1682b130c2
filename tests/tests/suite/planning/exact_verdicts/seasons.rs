//! Random edits of a schedule whose rotations lie hours, weeks and years apart.

use rotabase_tests::random::SplitMix;

use super::{INSERT_LEGS, id};

/// The day of each rotation, counted from 2026-06-01.
const DAYS: [u64; 12] = [0, 1, 1, 2, 3, 4, 5, 9, 60, 61, 62, 700];

const AIRPORTS: [&str; 3] = ["FRA", "MUC", "LHR"];

/// Returns the literal of a random leg's id.
pub(crate) fn leg(random: &SplitMix) -> String {
    id(1 + random.below(24))
}

/// Returns the literal of a random rotation's id.
pub(crate) fn rotation(random: &SplitMix) -> String {
    id(100 + random.below(12))
}

/// Returns an expression for the day of a random rotation.
pub(crate) fn day(random: &SplitMix) -> String {
    format!("(date '2026-06-01' + {})", random.pick(&DAYS))
}

/// Returns the statements that create two airplanes and twelve rotations of two legs.
pub(crate) fn schedule() -> String {
    let mut statements = vec![
        "INSERT INTO airplanes (registration) VALUES ('D-A'), ('D-B')".to_owned(),
        "INSERT INTO airports (code) VALUES ('FRA'), ('MUC')".to_owned(),
    ];

    for (number, day) in (0..).zip(DAYS) {
        let (rotation, airplane) = (id(100 + number), if number % 3 == 2 { "D-B" } else { "D-A" });
        statements.push(format!("INSERT INTO rotations (id) VALUES ({rotation})"));
        statements.push(assignment(airplane, &rotation));

        for (at, route) in [(1, "'FRA', 'MUC'"), (2, "'MUC', 'FRA'")] {
            let time =
                format!("timestamptz '2026-06-01Z' + interval '{} hours'", day * 24 + at * 13);
            let (leg, flight) = (id(number * 2 + at), 1 + number % 2);
            statements.push(format!(
                "{INSERT_LEGS} VALUES ({leg}, {rotation}, 'RB', {flight}, date '2026-06-01' + {day}, \
                 {route}, {time}, {time} + interval '1 hour')"
            ));
        }
    }
    statements.join("; ")
}

fn assignment(airplane: &str, rotation: &str) -> String {
    format!(
        "INSERT INTO airplane_rotations (registration, rotation_id) VALUES ('{airplane}', {rotation})"
    )
}

/// Returns a random edit, which may be refused.
pub(crate) fn statement(random: &SplitMix) -> String {
    let (leg, rotation, day) = (leg(random), rotation(random), day(random));
    let (airport, airplane) = (random.pick(&AIRPORTS), random.pick(&["D-A", "D-B"]));
    let (days, hours) = (random.pick(&[-58, -3, -1, 1, 2, 55]), random.pick(&[1, 11, 20]));
    let shift = format!(
        "UPDATE legs SET day_of_origin = day_of_origin + {days}, \
         departure_time = departure_time + interval '{days} days', \
         arrival_time = arrival_time + interval '{days} days'"
    );

    match random.below(40) {
        0..=2 => format!("{shift} WHERE id = {leg}"),
        3..=6 => format!("{shift} WHERE rotation_id = {rotation}"),
        7..=10 => format!("UPDATE legs SET arrival_airport = '{airport}' WHERE id = {leg}"),
        11..=12 => format!("UPDATE legs SET departure_airport = '{airport}' WHERE id = {leg}"),
        13..=14 => format!("UPDATE legs SET rotation_id = {rotation} WHERE id = {leg}"),
        15..=16 => format!("UPDATE legs SET rotation_id = NULL WHERE id = {leg}"),
        17 => format!("DELETE FROM legs WHERE id = {leg}"),
        18 => format!("UPDATE legs SET flight_number = 3 - flight_number WHERE id = {leg}"),
        19..=24 => assignment(airplane, &rotation),
        25..=27 => format!("DELETE FROM airplane_rotations WHERE rotation_id = {rotation}"),
        28..=32 => format!(
            "INSERT INTO maintenance_periods (registration, id, airport, starts_at, ends_at) \
             SELECT '{airplane}', {}, '{airport}', t, t + interval '4 hours' \
             FROM (SELECT {day} + interval '{days} days {hours} hours' AS t) s \
             ON CONFLICT (registration, id) DO UPDATE SET airport = excluded.airport, \
                 starts_at = excluded.starts_at, ends_at = excluded.ends_at",
            id(200)
        ),
        33 => format!(
            "UPDATE airplanes SET minimum_ground_time = '{hours} hours' WHERE registration = '{airplane}'"
        ),
        34 => format!(
            "UPDATE airports SET minimum_ground_time = '{hours} hours' WHERE code = '{airport}'"
        ),
        35 => "DELETE FROM airplanes WHERE registration = 'D-B'; \
               INSERT INTO airplanes (registration) VALUES ('D-B')"
            .to_owned(),
        36 => format!("UPDATE rotations SET name = '{airport}' WHERE id = {rotation}"),
        _ => format!("{}; {}", statement(random), statement(random)),
    }
}
