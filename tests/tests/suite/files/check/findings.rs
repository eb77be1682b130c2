//! Tests of the findings and the summary of `rotabase check`.

use rotabase_tests::files::{in_repository, read};
use rotabase_tests::server::Server;
use serde_json::{Value, json};

use super::{Folder, HEADINGS, INBOUND, OUTBOUND, each};

const WEEK: &str = "7 days, 2026-11-02 to 2026-11-08";

fn arguments(file: &str) -> String {
    format!("tests/data/findings/{file} --min-ground-time 30")
}

fn content(file: &str) -> String {
    read(&in_repository(&format!("tests/data/findings/{file}")))
}

/// Returns the lines of the report's first section.
fn violations(folder: &Folder, arguments: &str) -> Vec<String> {
    let report = folder.check(arguments, 1).out;
    assert_eq!(report.lines().nth(2), Some("Violations"), "{report}");
    report.lines().skip(3).map_while(|line| line.strip_prefix("  ")).map(str::to_owned).collect()
}

#[test]
fn an_overlap_names_both_legs_and_causes_no_other_finding() {
    let folder = Folder::new();
    let overlap = "Overlap: X1100 FRA-MUC arrives 10 minutes after X1101 MUC-FRA departs; \
        Monday, 09:00-10:00 and 09:50-10:50 local time \
        (D-XAAA; 1 day, 2026-11-02; lines 2, 3)";
    for file in ["overlap.csv", "overlap-in-a-chain.csv"] {
        for flag in ["", "--on-error ignore"] {
            assert_eq!(violations(&folder, &format!("{} {flag}", arguments(file))), [overlap]);
        }
    }
    let result = folder.json(&arguments("overlap-in-a-chain.csv"), 1);
    assert_eq!((&result["violations"], &result["warnings"]), (&json!([]), &json!([])));
    assert_eq!(each(&result["unchecked"], "kind"), ["no_maintenance_periods"]);
}

#[test]
fn an_overlap_hides_no_fault_of_the_next_leg() {
    let (folder, chain) = (Folder::new(), content("overlap-in-a-chain.csv"));
    for (third, kind) in [("TXL,HAM,11:00", "continuity"), ("FRA,HAM,10:00", "ground_time")] {
        folder.write("legs.csv", &chain.replace("FRA,HAM,11:00", third));
        let findings = &folder.json("legs.csv --min-ground-time 30", 1)["findings"];
        assert_eq!(each(findings, "kind"), ["overlap", kind]);
        assert!(each(findings, "message")[1].starts_with("X1101 MUC-FRA"), "{findings:#}");
    }
}

#[test]
fn assignments_rotations_and_messages_can_cause_an_overlap() {
    let folder = Folder::new();
    let overlap = content("overlap.csv");
    folder.write("open.csv", &overlap.replace(",Reg", "").replace(",D-XAAA", ""));
    folder.write(
        "assigned.csv",
        "rotation,carrier,flight_number,departure_airport,day_of_origin\n\
         A,X1,100,FRA,2026-11-02\nA,X1,101,MUC,2026-11-02\n",
    );
    let found = violations(&folder, "open.csv assigned.csv");
    assert!(
        found[0].ends_with("(rotation A; 1 day, 2026-11-02; open.csv lines 2, 3)"),
        "{found:?}"
    );

    let named = overlap.replace("Reg", "Rotation,Reg").replace("00,D-", "00,A,D-");
    folder.write("two.csv", &named.replace("50,D-", "50,B,D-"));
    assert_eq!(each(&folder.json("two.csv", 1)["findings"], "kind"), ["overlap", "airplane"]);

    folder.write("late.asm", "ASM\nUTC\nTIM\nRB100/02NOV26\nFRA020830 MUC020930\n");
    assert_eq!(each(&folder.json("legs.csv late.asm", 1)["findings"], "kind"), ["overlap"]);
}

#[test]
fn the_console_shows_violations_of_legs_without_a_rotation() {
    let folder = Folder::new();
    let mut child = folder.spawn(&format!("{} --board", arguments("short-onward-turn.ssim")));
    let (port, key) = super::console(&mut child);
    let cookie = super::log_in(port, &key).unwrap_or_default();
    let page = super::ask(port, "GET", "/violations", &[("Cookie", &cookie)], b"").body;
    super::signal(&child, "-TERM");
    assert_eq!(folder.finish(child).status, 1);
    assert!(page.contains("Short onward turn: X1100") && !page.contains("No violations"), "{page}");
}

#[test]
fn short_filed_turns_are_violations_and_no_rotation_is_stored() {
    let folder = Folder::new();
    let onward = format!(
        "Short onward turn: X1100 FRA-MUC to X1101 MUC-FRA has 10 minutes at MUC, but needs 30 minutes; \
         daily, 08:00-09:00 and 09:10-10:10 local time ({WEEK}; lines 3, 4)"
    );
    let kept = format!("{} --data kept", arguments("short-onward-turn.ssim"));
    assert_eq!(violations(&folder, &kept), [onward]);
    let server = Server::start_on(&folder.path("kept"), &[]);
    assert_eq!(server.run("SELECT count(*) FROM rotations"), "0\n");
    let through = format!(
        "Short through stop: X1100 FRA-MUC to X1100 MUC-FCO has 5 minutes at MUC, but needs 30 minutes; \
         daily, 08:00-09:00 and 09:05-10:30 local time ({WEEK}; lines 3, 4)"
    );
    assert_eq!(violations(&folder, &arguments("short-through-stop.ssim")), [through]);
    folder.check("tests/data/findings/short-through-stop.ssim --min-ground-time 5", 0);
}

#[test]
fn other_broken_links_are_warnings() {
    let (folder, file) = (Folder::new(), content("short-onward-turn.ssim"));
    for (old, new, kind, part) in [
        ("X1  101 ", "X1  109 ", "onward_missing", "X1109, which does not leave MUC"),
        ("MUC09100910", "MUC08500850", "onward_missing", "misses X1101 MUC-FRA by 10 minutes"),
        ("320Y", "321Y", "type_change", "(321) continues as X1101 MUC-FRA (320)"),
        ("X1  101 ", "        ", "return_turn", "has 10 minutes at MUC"),
    ] {
        folder.write("changed.ssim", &file.replacen(old, new, 1));
        let minimum = if kind == "return_turn" { 30 } else { 10 };
        let findings =
            &folder.json(&format!("changed.ssim --min-ground-time {minimum}"), 0)["findings"];
        assert_eq!(each(findings, "kind"), [kind]);
        assert!(each(findings, "message")[0].contains(part), "{findings:#}");
    }
}

/// Returns the messages of findings without their weekdays and clock times.
fn faults(findings: &Value) -> Vec<&str> {
    each(findings, "message").into_iter().map(|it| it.split_once(';').unwrap().0).collect()
}

/// Returns the findings of a file with the given content.
fn findings_of(name: &str, text: &str, status: i32) -> Value {
    let folder = Folder::new();
    folder.write(name, text);
    folder.json(&format!("{name} --min-ground-time 30"), status)["findings"].take()
}

#[test]
fn a_type_change_hides_no_short_turn() {
    for (file, kind) in
        [("short-through-stop.ssim", "through_stop"), ("short-onward-turn.ssim", "onward_turn")]
    {
        let findings = findings_of(file, &content(file).replacen("320Y", "321Y", 1), 1);
        assert_eq!(each(&findings, "kind"), [kind, "type_change"]);
    }
}

#[test]
fn a_negative_through_stop_is_a_violation() {
    let ssim = content("short-through-stop.ssim").replace("MUC09050905", "MUC08500850");
    let sheet = "Flight,Date,From,To,STD UTC,STA UTC\n\
        X1100,2027-03-01,FRA,MUC,08:00,09:00\nX1100,2027-03-01,MUC,FCO,08:50,10:00\n";
    for (name, text) in [("early.ssim", ssim.as_str()), ("early.csv", sheet)] {
        let message = "X1100 FRA-MUC arrives 10 minutes after X1100 MUC-FCO departs";
        assert_eq!(faults(&findings_of(name, text, 1)), [message]);
    }
}

#[test]
fn the_days_of_a_series_distinguish_a_missed_onward_flight_from_a_night_stop() {
    let daily = content("short-onward-turn.ssim")
        .replace("FRA08000800", "FRA16101610")
        .replace("MUC09000900", "MUC17101710");
    assert_eq!(findings_of("daily.ssim", &daily, 0), json!([]));
    let findings = findings_of("gap.ssim", &daily.replace("1234567", "123 567"), 1);
    let message = "X1100 FRA-MUC arrives 480 minutes after X1101 MUC-FRA departs";
    assert_eq!(faults(&findings), [message]);
    assert_eq!(findings[0]["days"].as_array().unwrap().len(), 6);
}

#[test]
fn a_return_before_the_arrival_is_named_and_hides_no_short_turn() {
    let sheet = "Flight,Date,From,To,STD UTC,STA UTC\n\
        RB1,2027-03-01,FRA,MUC,08:00,09:00\nRB2,2027-03-01,MUC,FRA,08:40,09:40\n\
        RB1,2027-03-03,FRA,MUC,08:00,09:00\nRB2,2027-03-03,MUC,FRA,09:10,10:10\n";
    let expected = [
        "RB1 FRA-MUC arrives 20 minutes after RB2 MUC-FRA departs",
        "RB1 FRA-MUC to RB2 MUC-FRA has 10 minutes at MUC, but needs 30 minutes",
    ];
    assert_eq!(faults(&findings_of("returns.csv", sheet, 0)), expected);
}

#[test]
fn a_leg_in_a_rotation_has_no_return_turn() {
    let sheet = "Flight,Date,From,To,STD UTC,STA UTC,Rotation\n\
        RB20,2027-01-01,FRA,MUC,05:40,06:40,A\nRB21,2027-01-01,MUC,FRA,07:20,08:20,A\n\
        RB590,2027-01-01,FRA,MUC,08:45,09:45,B\nRB591,2027-01-01,MUC,FRA,10:40,11:40,B\n";
    for rotation in [",A\n", ",B\n"] {
        assert_eq!(findings_of("half.csv", &sheet.replace(rotation, ",\n"), 0), json!([]));
    }

    let open = sheet.replace(",A\n", ",\n").replace(",B\n", ",\n");
    assert_eq!(each(&findings_of("open.csv", &open, 0), "kind"), ["return_turn"]);
}

#[test]
fn the_times_of_a_second_leg_count_from_the_named_weekday() {
    let sheet = "Flight,Date,From,To,STD UTC,STA UTC,Rotation,Reg\n\
        RB1,2027-03-01,FRA,MUC,06:00,07:00,A,D-RBAA\nRB2,2027-03-07,MUC,FRA,08:00,09:00,A,D-RBAA\n\
        RB3,2027-03-06,MUC,HAM,05:30,06:35,B,D-RBAA\nRB4,2027-03-06,HAM,MUC,08:00,09:05,B,D-RBAA\n";
    let findings = findings_of("nested.csv", sheet, 1);
    let message = "the rotations that start with RB1 FRA-MUC and RB3 MUC-HAM overlap; \
        Monday, 07:00-08:00 and 06:30+5-07:35+5 local time";
    assert!(each(&findings, "message").contains(&message), "{findings:#}");
}

#[test]
fn an_unpaired_flight_names_a_partner_that_it_never_meets() {
    let sheet = "Flight,Date,From,To,STD UTC,STA UTC,Aircraft type\n\
        RB1,2027-03-01,FRA,MUC,08:00,09:00,320\nRB2,2027-03-01,MUC,FRA,10:00,11:00,320\n\
        RB10,2027-03-08,FRA,VIE,08:00,09:20,320\nRB11,2027-03-15,VIE,FRA,18:00,19:20,321\n\
        RB1,2027-03-22,FRA,MUC,08:00,09:00,320\nRB2,2027-03-22,MUC,FRA,10:00,11:00,320\n";
    let findings = findings_of("single.csv", sheet, 0);
    let message = "RB11 VIE-FRA (321) has no return flight, such as RB10 FRA-VIE";
    assert!(faults(&findings).contains(&message), "{findings:#}");
}

#[test]
fn an_offset_is_compared_with_the_stored_or_else_the_known_zone() {
    let (folder, file) = (Folder::new(), arguments("summer-offset-in-winter.ssim"));
    let warning = format!(
        "X1100 FRA-LHR has +0200 at FRA instead of +0100; daily, 08:00-08:40 local time ({WEEK}; line 3)"
    );
    assert!(folder.check(&file, 0).out.contains(&warning));
    let sheet = "Flight,Date,From,To,STD (local),STA (local),Departure UTC offset,Arrival UTC offset\n\
        RB1,2026-11-02,FRA,LHR,08:00,08:40,+02:00,+00:00\n";
    folder.write("sheet.csv", sheet);
    assert_eq!(each(&folder.json("sheet.csv", 0)["findings"], "kind"), ["utc_offset"]);
    for (zone, count) in [("Europe/Berlin", 1), ("Europe/Athens", 0)] {
        folder.write("airports.csv", &format!("code,time_zone\nFRA,{zone}\n"));
        let result = folder.json(&format!("airports.csv {file}"), 0);
        assert_eq!(each(&result["warnings"], "message").len(), count, "{result:#}");
    }
}

#[test]
fn a_series_of_duplicates_is_one_line() {
    let expected = [
        "Duplicate flight: X1100 departs from FRA more than once a day; \
         daily, 09:00-10:00 and 09:10-10:10 local time (28 days, 2026-11-02 to 2026-11-29; lines 2, 3)",
        "Duplicate flight: X1200 departs from FRA more than once a day; \
         Sunday, 11:00-12:05 and 11:30-12:35 local time (1 day, 2026-11-29; lines 4, 5)",
    ];
    assert_eq!(violations(&Folder::new(), &arguments("duplicate-series.csv")), expected);
}

/// Returns the summary of a week with two daily round trips, without the leg whose row starts with `missing`.
fn summary_without(missing: &str) -> Value {
    let mut text = "Flight,Date,From,To,STD (UTC),STA (UTC)\n".to_owned();
    for day in 2..=8 {
        for (flight, route, hour) in
            [(100, "FRA,MUC", 10), (101, "MUC,FRA", 12), (102, "FRA,MUC", 16), (103, "MUC,FRA", 18)]
        {
            let row = format!("RB{flight},2026-11-0{day},{route},{hour}:00,{hour}:55\n");
            if !row.starts_with(missing) {
                text += &row;
            }
        }
    }
    let folder = Folder::new();
    folder.write("week.csv", &text);
    folder.json("week.csv", 0)["summary"][0].take()
}

#[test]
fn the_first_and_the_last_day_cause_no_imbalance() {
    for missing in ["RB100,2026-11-02", "RB103,2026-11-08"] {
        let summary = summary_without(missing);
        assert_eq!((&summary["airplanes_needed"], &summary["imbalances"]), (&json!(1), &json!([])));
    }
}

#[test]
fn an_imbalance_names_its_flight_and_withholds_the_fleet_size() {
    for (missing, unpaired) in [("RB100", "RB101 MUC-FRA"), ("RB103", "RB102 FRA-MUC")] {
        let summary = summary_without(&format!("{missing},2026-11-05"));
        assert!(summary["airplanes_needed"].is_null(), "{summary:#}");
        assert_eq!(each(&summary["imbalances"], "airport"), ["FRA", "MUC"]);
        let flights = &summary["imbalances"][1]["flights"];
        assert_eq!(each(flights, "flight"), [unpaired]);
        assert_eq!(flights[0]["days"], json!(["2026-11-05"]));
    }
}

#[test]
fn details_of_reading_need_verbose() {
    let folder = Folder::new();
    assert!(!folder.check("legs.csv", 0).out.contains("new airplanes"));
    assert!(folder.check("legs.csv --verbose", 0).out.contains("new airplanes: D-RBAA"));
}

#[test]
fn skipping_every_row_fails_and_hints_name_flags() {
    let folder = Folder::new();
    let rows = [OUTBOUND.replace("08:00", "soon"), INBOUND.replace("10:20", "later")];
    folder.write("legs.csv", &[HEADINGS, &rows.concat()].concat());
    let error = folder.check("legs.csv --on-error ignore", 2).err;
    assert!(error.contains("every row was skipped") && error.contains("soon"), "{error}");
    let open_ended = content("short-through-stop.ssim").replace("08NOV26", "00XXX00");
    folder.write("open.ssim", &open_ended);
    let error = folder.check("legs.csv open.ssim", 2).err;
    assert!(error.contains("--horizon YYYY"), "{error}");
    for sql in ["COPY", "ON_ERROR", "LAYOUT", "HORIZON"] {
        assert!(!error.contains(sql), "{error}");
    }
}
