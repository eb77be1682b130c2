//! Measures the speed of `repair_routing` and `suggest_fixes`, and the cost of the repairs.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use rotabase_tests::disruption::{Disruption, VIOLATIONS_AND_OPEN_LEGS};
use rotabase_tests::server::Server;

use crate::Options;
use crate::connection::Connection;
use crate::process::cpu_seconds;
use crate::report::{Report, number};

/// The generated instances: the airplanes, the days and the breakdowns. The last is near the solver's size limit.
const GENERATED: [(u64, u64, u64); 4] = [(15, 3, 2), (50, 3, 3), (60, 3, 6), (112, 4, 8)];

/// The days of September 2009 on which the windows of the TAP instances start and end.
const TAP_WINDOWS: [(u32, u32); 2] = [(2, 5), (2, 8)];

/// The maximum number of violations whose fixes are timed on one instance.
const SUGGESTIONS_MAX: usize = 10;

pub(crate) fn run(options: &Options, report: &mut Report) {
    for (airplanes, days, breakdowns) in
        GENERATED.into_iter().take(if options.quick { 1 } else { 4 })
    {
        let instance = Disruption { seed: 1, airplanes, days, breakdowns };
        let server = options.start_server();
        server.psql(&(instance.schedule() + &instance.breakdowns())).expect_success();
        let (client, name) = (
            Connection::open(&options.conninfo(&server)),
            format!("{airplanes} airplanes, {days} days"),
        );
        measure_fixes(&client, &name, report);
        measure_repair((&server, &client), &name, &instance.repair(), options.rounds, report);
        let with_delays = instance.repair_with(", max_delay => '1 hour'");
        measure_repair(
            (&server, &client),
            &format!("{name}, with delays"),
            &with_delays,
            options.rounds,
            report,
        );
    }
    let Some(directory) = &options.tap else { return };
    let server = options.start_server();
    match tap_script(directory) {
        Ok(script) => _ = server.psql(&script).expect_success(),
        Err(error) => {
            return report.fail(format!("could not read {}: {error}", directory.display()));
        }
    }
    let client = Connection::open(&options.conninfo(&server));
    measure_fixes(&client, "TAP", report);
    for (from, to) in TAP_WINDOWS {
        let call = format!("CALL repair_routing('2009-09-0{from}Z', '2009-09-0{to}Z')");
        measure_repair(
            (&server, &client),
            &format!("TAP, {} days", to - from),
            &call,
            options.rounds,
            report,
        );
    }
}

fn measure_fixes(client: &Connection, name: &str, report: &mut Report) {
    let violations = client.query(&format!(
        "SELECT format('SELECT * FROM suggest_fixes(%L, %L)', kind, leg_id) FROM schedule_violations
         WHERE kind = 'maintenance' ORDER BY detail LIMIT {SUGGESTIONS_MAX}"
    ));
    let calls = violations.rows.into_iter().flatten().flatten();
    report.cost(
        &format!("suggest_fixes, {name}"),
        "ms",
        calls.map(|sql| client.milliseconds(&[sql])).collect(),
        None,
    );
}

/// Times a repair in transactions that are rolled back, and reports its outcome.
fn measure_repair(
    (server, client): (&Server, &Connection),
    name: &str,
    call: &str,
    rounds: usize,
    report: &mut Report,
) {
    let airplanes = || -> BTreeMap<_, _> {
        let rows = client.query("SELECT id, registration FROM airplane_legs").rows;
        rows.into_iter().map(|row| (row[0].clone(), row[1].clone())).collect()
    };
    let counts = || {
        let row = client.query(VIOLATIONS_AND_OPEN_LEGS).rows.remove(0);
        row.into_iter().flatten().collect::<Vec<_>>()
    };
    let (before, old) = (airplanes(), counts());
    let mut seconds = Vec::new();
    for round in 0..rounds {
        client.query("BEGIN");
        let start = cpu_seconds(server.pid());
        client.query(call);
        seconds.push(cpu_seconds(server.pid()) - start);
        if round == 0 {
            let moved = airplanes()
                .into_iter()
                .filter(|(leg, now)| before.get(leg).is_some_and(|was| was != now));
            let (moved, new) =
                (number(moved.count().try_into().expect("usize fits in u64")), counts());
            let outcome = format!(
                "violations {} → {}, open legs {} → {}, {moved} moved",
                old[0], new[0], old[1], new[1]
            );
            report.note(&format!("repair, {name}"), &outcome);
        }
        client.query("ROLLBACK");
    }
    report.cost(&format!("repair_routing, {name}"), "CPU s", seconds, None);
}

/// Returns the psql script that loads the three files of TAP's schedule, with one rotation for each airplane.
pub(crate) fn tap_script(directory: &Path) -> std::io::Result<String> {
    let read = |name: &str| std::fs::read_to_string(directory.join(format!("tap_2009_{name}.csv")));
    let (airplanes, legs, checks) = (read("airplanes")?, read("legs")?, read("maintenance")?);
    let mut script = format!(
        "SET TimeZone = 'UTC';\nCOPY airplanes FROM STDIN (FORMAT csv, HEADER);\n{}\n\\.\n\
         UPDATE airplanes SET minimum_ground_time = '30 minutes';\n\
         INSERT INTO rotations (name) SELECT registration FROM airplanes;\n\
         INSERT INTO airplane_rotations (registration, rotation_id) SELECT name, id FROM rotations;\nBEGIN;\n",
        airplanes.trim_end()
    );
    let quoted =
        |line: &str| -> Vec<String> { line.split(',').map(|it| format!("'{it}'")).collect() };
    for leg in legs.lines().skip(1).map(quoted) {
        let _ = writeln!(
            script,
            "INSERT INTO legs (carrier, flight_number, aircraft_type, departure_airport, \
                 arrival_airport, departure_time,
                 arrival_time, day_of_origin, rotation_id) VALUES ('TP', {}, {}::date, \
                 (SELECT id FROM rotations WHERE name = {}));",
            leg[..6].join(", "),
            leg[4],
            leg[6]
        );
    }
    for check in checks.lines().skip(1).map(quoted) {
        let insert = "INSERT INTO maintenance_periods (registration, description, airport, starts_at, ends_at)";
        let _ = writeln!(script, "{insert} VALUES ({});", check[..5].join(", "));
    }
    Ok(script + "COMMIT;\n")
}
