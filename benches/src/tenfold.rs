//! Times operations at one size and at ten times that size, to find costs that grow faster than the work.

use std::time::Instant;

use rotabase_tests::server::Server;

use crate::Options;
use crate::connection::Connection;
use crate::report::Report;
use crate::season::Season;
use crate::statistics::{Rounds, median};

/// The number of legs in the season for each rotation of the airplane in [`on_one_airplane`].
const LEGS_PER_ROTATION: u32 = 250;

/// The operations on a season, in the order of [`on_season`]'s results.
const SEASON_OPERATIONS: [&str; 4] = [
    "COPY ssim TO STDOUT for one flight",
    "COPY ssim TO STDOUT for one flight number",
    "all of ground_times",
    "assign_open_rotations",
];

/// The operations on one airplane, in the order of [`on_one_airplane`]'s results.
const AIRPLANE_OPERATIONS: [&str; 2] =
    ["one transaction per assignment to an airplane", "delay_leg through an airplane's rotations"];

/// A read that waits for the projections.
const READ: &str = "SELECT count(*) FROM schedule_violations";

/// Measures all operations at both sizes.
pub(crate) fn run(options: &Options, report: &mut Report) {
    report.define(
        "tenfold",
        "each operation at a tenth of the size and at the full size; a factor of 10 is linear, and the export of one \
         flight should not grow with the season; a write is timed until a query sees it",
    );
    let rounds = Rounds::new(options.rounds, options.seconds);
    let legs = [options.medium_legs() / 10, options.medium_legs()];
    let times = legs.map(|legs| on_season(options, rounds, legs));
    add_rows(report, SEASON_OPERATIONS, legs.map(|legs| format!("{legs} legs")), times);
    let rotations = [1, 10].map(|factor| factor * (legs[0] / LEGS_PER_ROTATION));
    let times = rotations.map(|rotations| on_one_airplane(options, rounds, rotations));
    add_rows(report, AIRPLANE_OPERATIONS, rotations.map(|it| format!("{it} rotations")), times);
}

fn add_rows<const N: usize>(
    report: &mut Report,
    operations: [&str; N],
    [small_size, large_size]: [String; 2],
    [small, large]: [[Vec<f64>; N]; 2],
) {
    for ((operation, small), large) in operations.into_iter().zip(small).zip(large) {
        let factor = median(&large) / median(&small);
        report.cost(&format!("{operation}, {small_size}"), "ms", small, None);
        report.cost(&format!("  {large_size}"), "ms", large, None);
        report.cost("  factor", "times", vec![factor], None);
    }
}

/// Returns the milliseconds of the [`SEASON_OPERATIONS`] on a season with weekly rotations.
fn on_season(options: &Options, rounds: Rounds, legs: u32) -> [Vec<f64>; 4] {
    let server = options.start_server();
    Season::with_weekly_rotations(legs).load(&server);
    let client = Connection::open(&options.conninfo(&server));
    // Otherwise the first export would wait for the projections of the load.
    client.query(READ);
    let export = |condition: &str| {
        rounds.repeat(|round| {
            // The generator's flight numbers start at 100.
            let flight = 100 + round % 100;
            let start = Instant::now();
            let file =
                client.copy_out(&format!("COPY ssim TO STDOUT WHERE {condition} = {flight}"));
            let milliseconds = start.elapsed().as_secs_f64() * 1000.0;
            let mut records = file.split(|byte| *byte == b'\n');
            assert!(records.any(|it| it.starts_with(b"3")), "the export has a flight leg record");
            milliseconds
        })
    };
    let with_carrier = export("carrier = 'RB' AND flight_number");
    let without_carrier = export("flight_number");
    let ground_times = rounds.repeat(|_| client.milliseconds(&["SELECT * FROM ground_times"]));
    let assigned = || client.value("SELECT count(*) FROM airplane_rotations");
    let all = assigned();
    let assignments = rounds.repeat(|_| {
        client.milliseconds(&["DELETE FROM airplane_rotations", READ]);
        let milliseconds = client.milliseconds(&["CALL assign_open_rotations()", READ]);
        assert_eq!(assigned(), all, "every rotation is assigned");
        milliseconds
    });
    [with_carrier, without_carrier, ground_times, assignments]
}

/// Returns the milliseconds of the [`AIRPLANE_OPERATIONS`]. Every round has a new server.
fn on_one_airplane(options: &Options, rounds: Rounds, rotations: u32) -> [Vec<f64>; 2] {
    let times = rounds.repeat(|_| {
        let server = options.start_server();
        let client = with_round_trips(options, &server, rotations);
        let assignments = (1..=rotations).map(|number| {
            format!(
                "INSERT INTO airplane_rotations (registration, rotation_id) \
                 VALUES ('D-AAAA', md5('{number}')::uuid)"
            )
        });
        let assigning = client.milliseconds(&assignments.chain([READ.into()]).collect::<Vec<_>>());
        let first = client.value("SELECT id FROM legs ORDER BY departure_time LIMIT 1");
        let delaying =
            client.milliseconds(&[&format!("CALL delay_leg('{first}', '5 minutes')"), READ]);
        let punctual = "SELECT count(*) FROM legs WHERE extract(minute FROM departure_time) = 0";
        assert_eq!(client.value(punctual), "0", "the delay reaches every leg");
        (assigning, delaying)
    });
    let (assigning, delaying) = times.into_iter().unzip();
    [assigning, delaying]
}

/// Creates an airplane, and unassigned rotations of one round trip each. No ground time exceeds the airplane's minimum,
/// so a delay reaches all later legs.
fn with_round_trips(options: &Options, server: &Server, rotations: u32) -> Connection {
    let client = Connection::open(&options.conninfo(server));
    client.query(&format!(
        "INSERT INTO airplanes (registration, minimum_ground_time) VALUES ('D-AAAA', '1 hour');
         INSERT INTO rotations (id) SELECT md5(n::text)::uuid FROM generate_series(1, {rotations}) n;
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                           departure_time, arrival_time)
         SELECT md5(n::text)::uuid, 'RB', 1 + (hours % 24), departure::date, origin, destination,
                departure, departure + interval '2 hours'
         FROM generate_series(1, {rotations}) n
         CROSS JOIN (VALUES (0, 'FRA', 'MAD'), (3, 'MAD', 'FRA')) AS leg (start, origin, destination)
         CROSS JOIN LATERAL (SELECT 6 * n + start AS hours) slot
         CROSS JOIN LATERAL (SELECT timestamptz '2027-01-01 00:00Z' + hours * interval '1 hour' AS departure) times"
    ));
    client.query(READ);
    client
}
