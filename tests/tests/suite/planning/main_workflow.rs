//! Tests the main workflow end to end: import a schedule, list its violations, fix one, export and restart.

use rotabase_tests::files::in_repository;
use rotabase_tests::schedule::CONTENTS;
use rotabase_tests::server::Server;

const LEGS: &str = "SELECT carrier, flight_number, suffix, day_of_origin, departure_airport, arrival_airport, \
    departure_time, arrival_time, departure_utc_offset, arrival_utc_offset, leg_sequence, service_type, aircraft_type \
    FROM legs ORDER BY carrier, flight_number, suffix, day_of_origin, leg_sequence, departure_time";

/// Loads a test file with `\copy` and asserts success.
fn copy_in(server: &Server, target: &str, file: &str, options: &str) -> String {
    let file = in_repository("tests").join(file);
    server.run(&format!("\\copy {target} from '{}' {options}\n", file.display()))
}

fn load_tour(server: &Server) {
    let csv = "with (format csv, header)";
    assert_eq!(copy_in(server, "ssim", "data/ssim/example_local.ssim", ""), "COPY 17\n");
    copy_in(server, "airports", "tour/airports.csv", csv);
    copy_in(server, "airplanes", "tour/airplanes.csv", csv);
    copy_in(server, "leg_rotations", "tour/leg_rotations.csv", csv);
    copy_in(server, "airplane_rotations", "tour/airplane_rotations.csv", csv);
    server.run(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
         arrival_airport, departure_time, arrival_time) VALUES ('RB', 905, '2026-11-02', 'FRA', \
         'MUC', '2026-11-02 21:15Z', '2026-11-02 22:10Z');",
    );
}

fn violations(server: &Server) -> String {
    server.run("SELECT kind, count(*) FROM schedule_violations GROUP BY kind ORDER BY kind;")
}

#[test]
fn violations_appear_are_fixed_and_survive_a_kill() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let mut server = Server::start_on(&data, &[]);
    load_tour(&server);
    assert_eq!(violations(&server), "continuity|2\ndesignator|2\nground_time|2\n");

    let repaired = server.psql(
        "UPDATE legs SET departure_time = departure_time + interval '30 minutes', \
         arrival_time = arrival_time + interval '30 minutes' WHERE carrier = 'RB' \
         AND flight_number = 145 AND departure_airport = 'DEL' AND day_of_origin = '2026-11-02';",
    );
    assert_eq!(repaired.expect_success(), "UPDATE 1\n");
    assert_eq!(violations(&server), "continuity|2\ndesignator|2\nground_time|1\n");

    let before = server.run(CONTENTS);
    server.kill();
    let server = Server::start_on(&data, &[]);
    assert_eq!(server.run(CONTENTS), before);
}

#[test]
fn loading_the_same_file_again_changes_nothing() {
    let server = Server::start();
    load_tour(&server);
    let before = server.run(CONTENTS);
    assert_eq!(copy_in(&server, "ssim", "data/ssim/example_local.ssim", ""), "COPY 17\n");
    assert_eq!(server.run(CONTENTS), before);
}

#[test]
fn an_exported_schedule_loads_into_an_empty_database_as_equal_legs() {
    let (first, second) = (Server::start(), Server::start());
    load_tour(&first);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("out.ssim");
    first.run(&format!("\\copy ssim to '{}'\n", file.display()));
    second.run(&format!("\\copy ssim from '{}'\n", file.display()));
    let expected = first.run(LEGS);
    assert_eq!(expected.lines().count(), 18);
    assert_eq!(second.run(LEGS), expected);
}

#[test]
fn where_clause_filters_an_ssim_export() {
    let server = Server::start();
    load_tour(&server);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("out.ssim");
    let wanted = "carrier = 'RB' AND flight_number = 145 AND day_of_origin BETWEEN '2026-11-02' AND '2026-11-04'";
    let count = server.run(&format!("SELECT count(*) FROM legs WHERE {wanted};"));
    let copy = format!("\\copy ssim to '{}' where {wanted}\n", file.display());
    assert_eq!(server.run(&copy), format!("COPY {count}"));
    let other = Server::start();
    let loaded = other.run(&format!("\\copy ssim from '{}'\n", file.display()));
    assert_eq!(loaded, format!("COPY {count}"));
    let refused = server.psql("COPY legs TO STDOUT WHERE carrier = 'RB';");
    assert!(refused.err.contains("WHERE clause not allowed with COPY TO"), "{}", refused.err);
}

#[test]
fn both_time_modes_give_the_legs_that_the_example_lists() {
    let list =
        std::fs::read_to_string(in_repository("tests").join("data/ssim/example_expected_legs.csv"))
            .unwrap();
    for file in ["example_local.ssim", "example_utc.ssim"] {
        let server = Server::start();
        copy_in(&server, "ssim", &format!("data/ssim/{file}"), "");
        let found = server.run(
            "SELECT carrier || ',' || flight_number || ',' || suffix || ',' || leg_sequence || ',' \
             || departure_airport || ',' || arrival_airport || ',' || day_of_origin || ',' || \
             to_char(departure_time, 'YYYY-MM-DD\"T\"HH24:MI\"Z\"') || ',' || \
             to_char(arrival_time, 'YYYY-MM-DD\"T\"HH24:MI\"Z\"') FROM legs;",
        );
        let mut found: Vec<&str> = found.lines().collect();
        found.sort_unstable();
        let prefix = format!("{file},");
        let mut expected: Vec<&str> =
            list.lines().filter_map(|line| line.strip_prefix(&prefix)).collect();
        expected.sort_unstable();
        assert_eq!(found, expected, "{file}");
    }
}
