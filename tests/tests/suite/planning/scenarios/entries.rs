//! The entries of imports and procedures, which the model does not cover.

use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

/// Returns the script that imports a week of round trips. `late` lists the flights that depart ten minutes later.
fn import(flights: std::ops::Range<u32>, late: &[u32]) -> String {
    let (first, last) = (ssim::date((2027, 3, 1)), ssim::date((2027, 3, 7)));
    let record = |flight: u32| {
        let departure = 300 + 120 * (flight % 4) + if late.contains(&flight) { 10 } else { 0 };
        Record {
            airports: if flight.is_multiple_of(2) { ("FRA", "MUC") } else { ("MUC", "FRA") },
            ..Record::daily(flight, (&first, &last), (departure, departure + 60))
        }
    };
    let file = ssim::file("RB", &first, &last, &flights.map(record).collect::<Vec<_>>());
    format!("COPY ssim FROM STDIN (REPLACE);\n{file}\\.\n")
}

#[test]
fn imports_and_procedures_give_the_rows_of_a_second_database() {
    const SHOWN: &str = "SELECT l.id, flight_number, departure_time, r.name, registration
        FROM legs l LEFT JOIN rotations r ON r.id = l.rotation_id LEFT JOIN airplane_rotations USING (rotation_id) ORDER BY 1;
        SELECT * FROM filed_legs ORDER BY flight_number, day_of_origin; SELECT kind, detail FROM schedule_violations ORDER BY 1, 2;";
    let (first, second) = (Server::start_sharded(), Server::start());
    let steps = [
        "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320'); \
         CALL chain_open_legs(); CALL assign_open_rotations();"
            .to_owned(),
        "DELETE FROM legs WHERE flight_number = 101 AND day_of_origin = '2027-03-03';".to_owned(),
        import(101..105, &[102]),
        "SELECT id FROM legs WHERE flight_number = 102 AND day_of_origin = '2027-03-02' \\gset\n\
         CALL delay_leg(:'id', '3 hours');"
            .to_owned(),
        import(100..104, &[102, 103]),
    ];
    let plan = import(100..104, &[]);
    first.run(&format!("{plan} CALL create_scenario('test');"));
    let planned = first.run(SHOWN);
    second.run(&plan);
    for step in steps {
        let [one, other] = [(&first, "SET rotabase.scenario = test;"), (&second, "RESET ALL;")]
            .map(|(server, set)| server.psql_with(&["-q"], &format!("{set}\n{step}\n{SHOWN}")));
        assert_eq!(
            (one.err.clone(), one.expect_success()),
            (other.err.clone(), other.expect_success()),
            "{step}"
        );
    }
    assert_eq!(first.run(SHOWN), planned);
    first.run("BEGIN; CALL drop_scenario_change('test', 'filed_legs', 'RB103'); ROLLBACK; CALL merge_scenario('test')");
    assert_eq!(first.run(SHOWN), second.run(SHOWN));
}
