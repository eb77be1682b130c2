//! Tests of `COPY schedule`, with the files in `tests/data/sheets/`.

mod cells;
mod days;
mod lists;
mod readings;
mod statement;
mod timetables;
mod workbooks;

use rotabase_tests::files::in_repository;
use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;
use rotabase_tests::transcript::assert_no_import_warning;

/// Lists the legs with their times in UTC, as in `X1100/02 FRA 02 08:00 MUC 02 09:00`.
const LEGS: &str = "SELECT format('%s%s/%s %s %s %s %s', carrier, flight_number, to_char(day_of_origin, 'DD'), \
    departure_airport, to_char(departure_time, 'DD HH24:MI'), arrival_airport, to_char(arrival_time, 'DD HH24:MI')) \
    FROM legs ORDER BY departure_time, flight_number;";

fn path(file: &str) -> String {
    in_repository("tests/data/sheets").join(file).display().to_string()
}

/// Returns the psql command that loads a file.
fn load(file: &str, options: &str) -> String {
    let options = if options.is_empty() { String::new() } else { format!("with ({options})") };
    format!("\\copy schedule from '{}' {options}\n", path(file))
}

/// Runs a script until its first error. Only the rows of queries are printed.
fn run(server: &Server, script: &str) -> ProgramOutput {
    let output = server.psql_with(&["-qAt", "-v", "ON_ERROR_STOP=1"], script);
    assert_no_import_warning(script, &output.err);
    output
}

/// Adds the airports and the airplane that the files refer to.
fn with_base(server: Server) -> Server {
    run(&server, &(load("base-airports.csv", "") + &load("base-airplanes.csv", "")))
        .expect_success();
    server
}

/// Loads a file and runs a query, in a transaction that is rolled back. Returns the rows and the notices.
fn preview(server: &Server, file: &str, options: &str, query: &str) -> (Vec<String>, String) {
    let output = run(server, &format!("BEGIN;\n{}{query}\nROLLBACK;", load(file, options)));
    assert!(output.success, "{file}: {}", output.err);
    (output.out.lines().map(str::to_owned).collect(), output.err)
}

/// Checks that a file is refused, with an error that has all of `parts`.
fn assert_refused(server: &Server, file: &str, options: &str, parts: &[&str]) {
    let output = run(server, &load(file, options));
    assert!(!output.success, "{file} was loaded: {}", output.err);
    for part in parts {
        assert!(output.err.contains(part), "{file} lacks {part}: {}", output.err);
    }
}
