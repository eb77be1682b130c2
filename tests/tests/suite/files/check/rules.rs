//! Tests of the findings for the files in `tests/data/schedules`.

use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};
use serde_json::{Value, json};

use super::imports::load;
use super::{Folder, each, schedule};

fn check(text: &str, flags: &str, status: i32) -> String {
    let folder = Folder::new();
    folder.write("file", text);
    folder.check(&format!("file --min-ground-time 35 {flags}"), status).out
}

fn result(text: &str, flags: &str, status: i32) -> Value {
    serde_json::from_str(&check(text, &format!("--json {flags}"), status)).unwrap()
}

fn assert_only_finding(text: &str, status: i32, kind: &str, words: &str) {
    let findings = &result(text, "", status)["findings"];
    assert_eq!(each(findings, "kind"), [kind], "{words}\n{findings:#}");
    assert!(each(findings, "message")[0].contains(words), "{words}\n{findings:#}");
}

#[test]
fn a_typing_error_is_one_warning() {
    for (file, kind, words) in [
        ("06", "block_time", "X1101 VIE-FRA takes 5 minutes, but X1100 FRA-VIE takes 80 minutes"),
        (
            "20",
            "unpaired",
            "X1100 FRA-VIE (320) has no return flight, such as X1101 VIE-FRA; Wednesdays",
        ),
        ("21", "type_change", "X1100 FRA-VIE (320) returns as X1101 VIE-FRA (321)"),
        ("22", "unknown_airport", "VQE is unknown, so the UTC offsets of X1100, X1101 were not"),
        ("24", "type_mismatch", "X1101 VIE-FRA (320) has"),
        ("30", "unpaired", "X1190 FRA-VIE (320) has no return flight; Saturday, 13:00-14:20"),
    ] {
        assert_only_finding(&schedule(file), 0, kind, words);
    }
}

#[test]
fn a_mistyped_arrival_without_a_day_is_one_violation() {
    assert_only_finding(&schedule("05"), 1, "bad_record", "23:20 hours after the departure");
}

#[test]
fn a_return_on_another_day_or_under_another_number_is_named() {
    let weekly = schedule("20").replace("1234567", "  3    ").replace("12 4567", "   4   ");
    assert_only_finding(&weekly, 0, "unpaired", "X1101 VIE-FRA leaves 1 day later");

    let file = schedule("20");
    let record = file.lines().nth(3).unwrap();
    let stray = record.replace("12 4567", "  3    ").replace("X1  101", "X1  161");
    let file = file.replace(record, &format!("{record}\n{stray}"));
    assert_only_finding(&file, 0, "flight_number", "X1161 VIE-FRA operates instead of X1101");
}

#[test]
fn a_leg_that_is_moved_onto_another_day_of_its_flight_is_a_finding() {
    let script = "UPDATE legs SET departure_time = departure_time + interval '7 days', \
        arrival_time = arrival_time + interval '7 days' \
        WHERE flight_number = 100 AND day_of_origin = '2027-06-09'; \
        SELECT message FROM schedule_findings WHERE kind = 'repeated_departure'";
    let found = load(&Server::start(), &[&schedule("base")], "", script).out;
    assert!(found.contains("Wednesday, 08:00+7-09:20+7 and 08:00+7-09:20+7"), "{found}");
}

#[test]
fn building_rotations_keeps_the_warnings_about_missing_flights() {
    let wrong_onward = schedule("07").replace("X1  101 ", "X1  109 ");
    let server = Server::start();
    for file in [schedule("20"), schedule("21"), wrong_onward] {
        let script = "SELECT kind, severity, message FROM schedule_findings";
        let warnings = |script: &str| {
            let rows = load(&server, &[&file], "", script).out;
            rows.lines().filter(|it| it.contains("warning")).collect::<String>()
        };

        let before = warnings(script);
        assert!(!before.is_empty(), "{file}");
        let chain = "INSERT INTO airports (code, minimum_ground_time)
            SELECT code, '1 minute' FROM unregistered_airports; CALL chain_open_legs()";
        assert_eq!(warnings(&format!("{chain}; {script}")), before);
    }
}

#[test]
fn every_row_of_type_mismatches_is_a_finding() {
    let folder = Folder::new();
    folder.write("legs.csv", &schedule("24"));
    folder.write("airplanes.csv", "registration,aircraft_type\nD-XAAA,321\n");
    let findings = &folder.json("legs.csv airplanes.csv", 0)["findings"];
    assert_eq!(each(findings, "kind"), ["type_mismatch"; 2]);
}

#[test]
fn leases_midnight_and_utc_dates_hide_no_violation() {
    for (file, kind, words) in [
        ("07", "onward_turn", "has 5 minutes at VIE"),
        ("08", "through_stop", "has 10 minutes at VIE"),
        ("23", "through_stop", "has 10 minutes at FRA"),
        ("29", "designator", "Tuesdays, 00:30-01:50 and 10:00-11:20 local time"),
    ] {
        assert_only_finding(&schedule(file), 1, kind, words);
    }
}

#[test]
fn sound_schedules_have_no_findings() {
    for file in ["base", "09", "10", "18", "25", "26", "27"] {
        assert_eq!(result(&schedule(file), "", 0)["findings"], json!([]), "{file}");
    }
}

#[test]
fn each_airline_has_its_own_airplanes() {
    let report = check(&schedule("09"), "", 0);
    assert!(report.contains("Type 320: 1 airplane for 28 legs\n"), "{report}");
    assert!(report.contains("14 legs are flown by other airlines"), "{report}");

    let report = check(&schedule("10"), "", 0);
    assert!(
        report
            .starts_with("Schedule of X1, X2 from 2027-06-07 to 2027-06-20, read in local time\n"),
        "{report}"
    );
    assert!(
        report.contains("of X1: 1 airplane") && report.contains("of X2: 1 airplane"),
        "{report}"
    );
    assert!(!report.contains("maintenance"), "{report}");
}

#[test]
fn one_record_does_not_prevent_the_check() {
    assert_eq!(result(&schedule("17"), "--horizon 2027-06-20", 0)["legs"], 28);
    assert_eq!(result(&schedule("18"), "", 0)["legs"], 42);

    check(&schedule("19"), "", 1);
    let report = check(&schedule("19"), "--on-error ignore", 0);
    for words in ["record 5, byte 40: E315", "1 record was skipped", "0 violations in 28 legs"] {
        assert!(report.contains(words), "{report}");
    }
}

#[test]
fn the_largest_series_comes_first() {
    let report = check(&schedule("28"), "", 1);
    assert!(report.contains("Violations\n  Short onward turn: X1100 "), "{report}");
}

#[test]
fn an_extra_flight_is_blamed_alone_and_leaves_a_lower_bound() {
    let report = check(&schedule("30"), "", 0);
    assert!(report.contains("at least 1 airplane") && !report.contains("X1100"), "{report}");
}

#[test]
fn json_has_the_carriers_period_and_time_modes_of_all_files() {
    let folder = Folder::new();
    let dates = ("26OCT26", "28OCT26");
    let records = [Record::daily(1, dates, (600, 660))];
    folder.write("local.ssim", &ssim::file("AB", dates.0, dates.1, &records));
    let fields = |files: &str| {
        let outcome = folder.finish(folder.spawn(&format!("--json {files}")));
        let result: Value = serde_json::from_str(&outcome.out).unwrap();
        json!([result["carriers"], result["period"], result["time_modes"]])
    };

    assert_eq!(fields("local.ssim"), json!([["AB"], ["2026-10-26", "2026-10-28"], ["local time"]]));

    // The period has days of origin, although the first UTC date is 1 November.
    let utc = "tests/data/ssim/example_utc.ssim";
    assert_eq!(fields(utc), json!([["RB"], ["2026-11-02", "2026-11-30"], ["UTC"]]));

    let both = json!([["AB", "RB"], ["2026-10-26", "2026-11-30"], ["UTC", "local time"]]);
    assert_eq!(fields(&format!("{utc} local.ssim")), both);
    assert_eq!(fields("tests/tour/airports.csv"), json!([[], null, []]));
}
