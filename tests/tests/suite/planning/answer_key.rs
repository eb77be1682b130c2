//! Tests of `rotabase workload generate`: its files load, and their violations match the answer key exactly.

use std::path::Path;
use std::process::Command;

use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool::{self, ProgramOutput};

/// The violations in the columns of `violations.csv`.
const FOUND: &str = "
    COPY (
      WITH named AS (
        SELECT id, arrival_airport, concat_ws(' ', carrier || flight_number, departure_airport, day_of_origin) AS name
        FROM legs)
      SELECT 'continuity', r.name, l.name, n.name, v.arrival_airport, NULL::int, NULL::int, NULL::text
      FROM continuity_violations v JOIN rotations r ON r.id = v.rotation_id
        JOIN named l ON l.id = v.leg_id JOIN named n ON n.id = v.next_leg_id
      UNION ALL
      SELECT 'ground_time', r.name, l.name, n.name, v.airport, (extract(epoch FROM v.ground_time) / 60)::int,
        (extract(epoch FROM v.required) / 60)::int, v.required_by
      FROM ground_time_violations v JOIN rotations r ON r.id = v.rotation_id
        JOIN named l ON l.id = v.leg_id JOIN named n ON n.id = v.next_leg_id
      UNION ALL
      SELECT 'designator', NULL, l.name, NULL, l.arrival_airport, NULL, NULL, NULL
      FROM designator_violations v JOIN named l ON l.id = v.leg_id
    ) TO STDOUT WITH (FORMAT csv)";

fn generate(directory: &Path, arguments: &str) -> ProgramOutput {
    let mut command = Command::new(binary());
    tool::run(command.args(["workload", "generate"]).args(arguments.split(' ')).arg(directory), "")
}

/// Generates a season, and loads it with the commands that the generator prints.
fn load(directory: &Path, arguments: &str) -> Server {
    let printed = generate(directory, arguments).expect_success();
    let (_, commands) = printed.split_once('\n').unwrap();
    let strict = commands.replace(".ssim'", ".ssim' with (strict)");
    let server = Server::start();
    server.run(&format!("\\cd '{}'\n{strict}", directory.display()));
    server
}

fn sorted(text: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    lines
}

#[test]
#[ignore = "slow"]
fn planted_violations_are_found_and_no_others() {
    let directory = tempfile::tempdir().unwrap();
    // More than 40,000 legs need a second hub.
    let server = load(directory.path(), "--legs 41000 --seed 7 --violations 41");
    let key = std::fs::read_to_string(directory.path().join("violations.csv")).unwrap();
    let (_, key) = key.split_once('\n').unwrap();
    assert!(key.contains(",airport\n") && key.contains(",airplane\n"), "{key}");
    assert_eq!(sorted(&server.run(FOUND)), sorted(key));
    let counts = "SELECT (SELECT count(*) FROM legs), (SELECT count(*) FROM schedule_violations)";
    assert_eq!(server.run(counts), "41082|164\n");
}

/// The files contain the generator's UTC offsets, while `init` lets the server derive them from the time zones.
#[test]
fn files_hold_the_same_season_that_init_loads() {
    let directory = tempfile::tempdir().unwrap();
    let (from_files, from_init) = (load(directory.path(), "--legs 2500 --seed 3"), Server::start());
    let mut init = Command::new(binary());
    init.env_clear().args(["workload", "init", "--legs", "2500", "--seed", "3", "--scripts"]);
    tool::run(init.arg(directory.path()).arg(from_init.conninfo()), "").expect_success();
    let query = "SELECT registration, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
                 local_departure, local_arrival, departure_time, aircraft_type FROM airplane_legs";
    let [files, init] = [from_files, from_init].map(|server| server.run(query));
    assert_eq!(files.lines().count(), 2500);
    assert_eq!(sorted(&files), sorted(&init));
}

#[test]
fn the_seed_determines_the_season() {
    let directory = tempfile::tempdir().unwrap();
    let [first, same, other] = [1, 1, 2].map(|seed| {
        generate(directory.path(), &format!("--legs 1000 --seed {seed}")).expect_success();
        std::fs::read(directory.path().join("schedule.ssim")).unwrap()
    });
    assert!(first == same && first != other);
    let refused = generate(directory.path(), "--legs 1000 --violations 51");
    assert!(!refused.success && refused.err.contains("at most 50"), "{refused:?}");
}
