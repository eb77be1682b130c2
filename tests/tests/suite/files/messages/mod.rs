//! SSM and ASM messages in and out, and the SSIM import and export around them.

mod carrier_records;
mod closing_notice;
mod details;
mod export;
mod input;
mod merging;
mod partners;
mod planner_edits;
mod privileges;
mod remedies;
mod round_trip;
mod seats;
pub(crate) mod unsent;
mod utc_dates;

use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;

const AIRPORTS: &str = "INSERT INTO airports (code, time_zone) VALUES
    ('FRA', 'Europe/Berlin'), ('MUC', 'Europe/Berlin'), ('FCO', 'Europe/Rome'), ('LHR', 'Europe/London'),
    ('DEL', 'Asia/Kolkata'), ('JFK', 'America/New_York'), ('AKL', 'Pacific/Auckland'),
    ('HNL', 'Pacific/Honolulu'), ('SYD', 'Australia/Sydney');";

/// A daily flight with two legs, 56 legs in all. In the tests, `|` separates the lines of a message.
const RB100: &str =
    "SSM|UTC|NEW|RB100|02NOV26 29NOV26 1234567|J 320 CY|FRA0800 MUC0900|MUC1000 FCO1130";

/// Starts a server with several shards and the airports.
fn with_airports() -> Server {
    let server = Server::start_sharded();
    server.run(AIRPORTS);
    server
}

/// Starts a server with [`RB100`].
fn with_flight() -> Server {
    let server = with_airports();
    assert_eq!(apply(&server, RB100), 56);
    server
}

/// Returns a psql script that copies `messages` in.
fn copy_in(messages: &str, options: &str) -> String {
    format!("COPY schedule_messages FROM STDIN {options};\n{}\n\\.\n", messages.replace('|', "\n"))
}

fn verbose(server: &Server, script: &str) -> ProgramOutput {
    server.psql(&format!("\\set VERBOSITY verbose\n{script}"))
}

fn send(server: &Server, messages: &str) -> ProgramOutput {
    verbose(server, &copy_in(messages, ""))
}

/// Applies messages and returns the count of the command tag.
fn apply(server: &Server, messages: &str) -> u32 {
    let tag = send(server, messages).expect_success();
    tag.trim().strip_prefix("COPY ").and_then(|count| count.parse().ok()).expect("a COPY tag")
}

/// Describes the legs of a flight on a day of November 2026, with times in UTC.
fn on_day(server: &Server, flight: u32, day: u32) -> String {
    let statement = format!(
        "SELECT string_agg(departure_airport || to_char(departure_time, 'HH24MI') || ' ' || arrival_airport
             || to_char(arrival_time, 'HH24MI') || ' ' || aircraft_type, ', ' ORDER BY departure_time)
         FROM legs WHERE flight_number = {flight} AND day_of_origin = date '2026-10-31' + {day}"
    );
    server.rows(&statement)
}

/// Returns everything that messages convey about each leg.
fn schedule(server: &Server) -> String {
    let statement = "SELECT carrier, flight_number, suffix, day_of_origin, departure_airport, departure_time,
        arrival_airport, arrival_time, departure_utc_offset, arrival_utc_offset, service_type, aircraft_type,
        operating_carrier FROM legs ORDER BY 1, 2, 3, 4, 5, 6, 7, 8, 11, 12, 13";
    server.rows(statement)
}

/// Returns a point in time after all earlier changes and before all later ones.
fn mark(server: &Server) -> String {
    server.rows("SELECT max(changed_at) FROM changes")
}

/// Returns the output of a COPY TO without its command tag.
fn copy_out(server: &Server, statement: &str) -> String {
    server.run(&format!("\\set QUIET on\n{statement};"))
}

/// Loads an SSIM file and returns the notices.
fn load_file(server: &Server, file: &str, options: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("schedule.ssim");
    std::fs::write(&path, file).unwrap();
    let printed = server.psql(&format!("\\copy ssim from '{}' {options}\n", path.display()));
    assert!(printed.success, "{}", printed.err);
    printed.err
}

/// Asserts that a COPY affected `legs` legs and sent a notice or warning with `text`.
#[track_caller]
fn assert_reports(printed: &ProgramOutput, legs: u32, text: &str) {
    let is_expected = printed.out == format!("COPY {legs}\n") && printed.err.contains(text);
    assert!(is_expected, "expected {legs} legs with {text:?}:\n{}{}", printed.out, printed.err);
}

#[track_caller]
fn assert_fails(printed: &ProgramOutput, state: &str, text: &str) {
    let is_expected =
        printed.err.contains(&format!("ERROR:  {state}")) && printed.err.contains(text);
    assert!(is_expected, "expected {state} with {text:?}:\n{}{}", printed.out, printed.err);
}
