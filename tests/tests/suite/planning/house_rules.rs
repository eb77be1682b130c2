//! Tests of the example house rules, and of rules in dumps.

use std::process::Command;

use rotabase_tests::files::in_repository;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{postgres_program, run};

/// Has a leg at the limit of each rule, and one beyond it.
const SCHEDULE: &str = "SET TimeZone = 'UTC';
    INSERT INTO airports (code, minimum_ground_time) VALUES ('MUC', '30 minutes');
    INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '359'), ('D-B', '359');
    INSERT INTO rotations (name) VALUES ('A'), ('B');
    INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-A', 'A'), ('D-B', 'B');
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport,
        arrival_airport, departure_time, arrival_time, aircraft_type)
    SELECT (SELECT id FROM rotations WHERE name = line), 'RB', flight, departs::date, origin,
        destination, departs, departs + block, type
    FROM (VALUES
        (NULL, 10, 'LHR', 'HAM', timestamptz '2026-11-02 08:00', interval '1:00', '320'),
        (NULL, 11, 'LHR', 'HAM', '2026-11-02 08:30', '1:00', '320'),
        (NULL, 12, 'LHR', 'HAM', '2026-11-02 08:59', '1:00', '320'),
        (NULL, 13, 'LHR', 'HAM', '2026-11-02 09:00', '5:00', '320'),
        (NULL, 14, 'LHR', 'HAM', '2026-11-02 09:10', '5:01', '320'),
        ('A', 20, 'DEL', 'MUC', '2026-11-02 10:00', '9:00', '359'),
        ('A', 21, 'MUC', 'DEL', '2026-11-02 19:35', '9:00', '359'),
        ('A', 24, 'DEL', 'MUC', '2026-11-05 10:35', '9:00', '359'),
        ('B', 25, 'DEL', 'BOM', '2026-11-05 17:35', '2:00', '359'),
        ('B', 26, 'BOM', 'MUC', '2026-11-06 10:00', '9:00', '359'),
        ('B', 22, 'DEL', 'MUC', '2026-11-02 10:00', '9:00', '359'),
        ('B', 23, 'MUC', 'DEL', '2026-11-02 19:34', '9:01', '359'))
        AS leg (line, flight, origin, destination, departs, block, type);";

fn start_with_examples() -> Server {
    let server = Server::start();
    server.run(SCHEDULE);
    server.run(&std::fs::read_to_string(in_repository("docs/examples/house-rules.sql")).unwrap());
    server
}

#[test]
fn examples_find_the_same_breaches_in_every_time_zone() {
    const BREACHES: &str = "SELECT rule, array_agg(flight_number ORDER BY flight_number), message
        FROM rule_breaches LEFT JOIN legs ON id = leg_id GROUP BY 1, 3 ORDER BY 1;";
    let expected = [
        "away_from_base|{25}|D-B is away from its maintenance bases for more than 3 days",
        "daily_block_hours|{NULL}|D-B has more than 18 block hours on 2026-11-02",
        "departures_per_hour|{10,11,12}|more than 2 departures from LHR in this hour",
        "range|{14}|exceeds the 5-hour range of type 320",
        "turn_buffer|{23}|has a buffer of less than 5 minutes at MUC",
    ];

    let server = start_with_examples();
    for zone in ["UTC", "Asia/Kathmandu", "Pacific/Pago_Pago"] {
        let output =
            server.run(&format!("SET TimeZone = '{zone}'; SET DateStyle = German; {BREACHES}"));
        let rows: Vec<&str> = output.lines().filter(|it| it.contains('|')).collect();
        assert_eq!(rows, expected, "{zone}");
    }
}

#[test]
#[ignore = "slow"]
fn dumps_include_breaches_only_by_name_or_for_a_view() {
    let server = start_with_examples();
    let dump = |arguments: &[&str]| {
        let mut command = Command::new(postgres_program("pg_dump"));
        let output = run(command.args(["--dbname", &server.conninfo()]).args(arguments), "");
        assert_eq!(output.err, "");
        output.out
    };

    let script = dump(&["-Tknown_airports"]);
    assert!(script.contains("CREATE VIEW public.house_rule_range"));
    for name in ["rule_breaches", "house_rules", "breaches_of"] {
        assert!(!script.contains(name), "{name}");
    }

    let row = "\texceeds the 5-hour range of type 320\n";
    assert!(dump(&["-trule_breaches"]).contains(row));
    server.run("CREATE VIEW report AS TABLE rule_breaches;");
    assert!(dump(&["-Tknown_airports"]).contains(row));
}
