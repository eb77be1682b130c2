//! Tests of the legs, warnings and findings of the files in `tests/data/timetables`, and of their variations.

use rotabase_tests::server::Server;
use serde_json::{Value, json};

use super::imports::load;
use super::{Folder, each, file_starting_with};

const TIMES: &str = "SELECT DISTINCT departure_airport, to_char(departure_time, 'Dy HH24:MI'), \
    to_char(arrival_time, 'HH24:MI') FROM legs ORDER BY 1";
const FLEETS: &str = "SELECT aircraft_type, airplanes_needed FROM fleet_requirements ORDER BY 1";

const OUT: &str = "X1100,FRA,VIE,06:00,07:20";
const BACK: &str = "X1101,VIE,FRA,08:10,09:30";

fn timetable(prefix: &str) -> String {
    file_starting_with("tests/data/timetables", prefix)
}

/// Returns a timetable of daily flights, each with its first and last day in 2027.
fn daily(flights: &[(&str, &str, &str)]) -> String {
    let mut lines =
        vec!["Flight,From,To,STD (local),STA (local),Period from,Period to,Days".to_owned()];
    for (flight, first, last) in flights {
        lines.push(format!("{flight},2027-{first},2027-{last},1234567"));
    }
    lines.join("\n")
}

fn folder_with(text: &str) -> Folder {
    let folder = Folder::new();
    folder.write("file", text);
    folder
}

fn checked(text: &str, flags: &str) -> Value {
    folder_with(text).json(&format!("file --min-ground-time 35 {flags}"), 0)
}

/// Asserts that each finding has its words and its number of days.
fn assert_findings(text: &str, flags: &str, expected: &[(&str, usize)]) {
    let findings = checked(text, flags)["findings"].take();
    assert_eq!(findings.as_array().unwrap().len(), expected.len(), "{findings:#}");
    for (finding, (words, days)) in findings.as_array().unwrap().iter().zip(expected) {
        assert!(finding["message"].as_str().unwrap().contains(words), "{findings:#}");
        assert_eq!(finding["days"].as_array().unwrap().len(), *days, "{findings:#}");
    }
}

/// Asserts that a file raises a question, and returns the option of the first answer that has `words`.
#[track_caller]
fn answer(server: &Server, text: &str, words: &str) -> String {
    let error = load(server, &[text], "", "SELECT").err;
    let line = error.lines().find(|it| it.contains(words)).expect(&error);
    format!("({})", &line[line.find("LAYOUT '").expect(line)..])
}

#[test]
fn day_changes_move_a_later_leg() {
    let (server, text) = (Server::start(), timetable("01"));
    let layout = answer(&server, &text, "Ignore");
    let loaded = load(&server, &[&text], &layout, &format!("{TIMES}; {FLEETS}"));
    assert!(loaded.out.starts_with("DOH|Tue 00:40|08:30\n"), "{loaded:?}");
    assert!(loaded.out.ends_with("77X|1\n"), "{loaded:?}");
}

#[test]
fn a_day_change_is_a_question_if_the_date_may_include_it() {
    let server = Server::start();
    let dated = timetable("02").replace("Leg", "DC out").replace("40,1\n", "40,0\n");
    let dated = dated.replace("16:30,2", "16:30,1");
    assert!(load(&server, &[&dated], "", TIMES).out.starts_with("DOH|Tue 00:40|08:30\n"));

    let weekly = timetable("01").replace("1,77X,1,1", "2,77X,1,1");
    for text in [dated.replace("07,DOH", "08,DOH"), weekly] {
        let loaded = load(&server, &[&text], &answer(&server, &text, "Ignore"), TIMES);
        assert!(loaded.out.starts_with("DOH|Tue 00:40|08:30\n"), "{loaded:?}");
    }
}

#[test]
fn a_column_that_contradicts_the_order_of_legs_is_a_question_under_any_heading() {
    let server = Server::start();
    for heading in ["Leg", "Etappe", "Leg sequence"] {
        answer(&server, &timetable("02").replace("Leg", heading), "Ignore");
    }

    for (old, new) in [("03:40", "03:40+1"), ("07,DOH", "08,DOH")] {
        let text = timetable("02").replace("Leg", "Leg sequence").replace(old, new);
        let loaded = load(&server, &[&text], "", TIMES);
        assert!(loaded.out.starts_with("DOH|Tue"), "{loaded:?}");
    }
}

#[test]
fn aircraft_types_are_read_or_offered() {
    let server = Server::start();
    for text in [timetable("03"), timetable("04")] {
        assert_eq!(load(&server, &[&text], "", FLEETS).out, "738|1\nAT7|1\n");

        let text = text.replace("ACtype", "Muster").replace("Type", "Muster");
        let layout = answer(&server, &text, "as Aircraft type");
        assert_eq!(load(&server, &[&text], &layout, FLEETS).out, "738|1\nAT7|1\n", "{layout}");
    }
}

#[test]
fn marked_code_shares_can_be_skipped() {
    let server = Server::start();
    let remarks = timetable("05").replace("Codeshare", "Remark").replace(",Y", ",Operated by X2");
    for (text, words) in [(timetable("05"), "with \"Y\" in"), (remarks, "Skip")] {
        let loaded = load(&server, &[&text], &answer(&server, &text, words), FLEETS);
        assert_eq!(loaded.out, "320|1\n", "{loaded:?}");
    }
}

#[test]
fn every_unused_column_is_listed() {
    let text = timetable("05").replace("Codeshare", "Crew") + &"A note\n".repeat(60);
    let result = checked(&text, "");
    assert_eq!(result["warnings"], json!([]));
    let line = "1 column was not loaded from file: Crew";
    assert!(each(&result["unchecked"], "message").contains(&line), "{result:#}");
    assert!(result["files"][0]["notices"].to_string().contains("Crew"), "{result:#}");
}

#[test]
fn a_question_offers_both_sides_of_a_contradiction() {
    let text = timetable("06");
    let error = folder_with(&text).check("file", 2).err;
    let answers = |choice: &str| {
        let lines = error.lines().zip(error.lines().skip(1));
        lines.filter(|(line, _)| line.contains(choice)).map(|(_, flag)| flag).collect::<String>()
    };

    assert_findings(&text, &answers("Read column \"Gate"), &[("has 20 minutes at VIE", 1)]);
    assert_findings(&text, &answers("Ignore column \"Gate"), &[]);
}

#[test]
fn changes_of_airplane_at_through_stops_are_one_finding() {
    let text = timetable("07");
    let words =
        "at 1 of 1 through stop, which saves 1 of the airplanes needed, first between X1100";
    assert_findings(&text, "", &[(words, 1)]);

    let others = text.split_once('\n').unwrap().1.replace("X1", "X15").replace("D-XA", "D-XB");
    assert_findings(&format!("{text}{others}"), "", &[("at 2 of 2 through stops", 1)]);
    let kept = text.replace("10:10,320,D-XAAA", "10:10,320,D-XAAC");
    assert_findings(&kept.replace("12:50,320,D-XAAB", "12:50,320,D-XAAA"), "", &[]);
}

#[test]
fn a_return_that_is_shifted_by_a_week_leaves_two_gaps() {
    let late = timetable("08");
    assert_findings(
        &late,
        "",
        &[("X1100 FRA-VIE (320) has no return", 7), ("X1101 VIE-FRA (320) has no", 7)],
    );
    assert_eq!(load(&Server::start(), &[&late], "", FLEETS).out, "320|\n");
    let report = folder_with(&late).check("file", 0).out;
    let line =
        "VIE has 77 arrivals and 77 departures, but on different days: no departure after X1100";
    assert!(report.contains(line) && report.contains("; no arrival before X1101"), "{report}");

    let early = daily(&[(OUT, "06-14", "08-29"), (BACK, "06-07", "08-22")]);
    assert_findings(&early, "", &[("X1101 VIE-FRA has no", 7), ("X1100 FRA-VIE has no", 7)]);
}

#[test]
fn single_opposite_gaps_are_found_but_a_seasonal_night_stop_is_not() {
    let gaps = daily(&[
        (OUT, "06-01", "07-09"),
        (OUT, "07-11", "07-31"),
        (BACK, "06-01", "06-14"),
        (BACK, "06-16", "07-31"),
    ]);
    assert_findings(&gaps, "", &[("X1100 FRA-VIE has no", 1), ("X1101 VIE-FRA has no", 1)]);

    let night_stop = daily(&[
        (OUT, "06-01", "07-31"),
        (BACK, "06-01", "07-31"),
        ("X1200,FRA,LUX,21:00,21:45", "06-15", "07-09"),
        ("X1201,LUX,FRA,07:00,07:45", "06-16", "07-10"),
    ]);
    assert_findings(&night_stop, "", &[]);
}

#[test]
fn a_season_can_begin_and_end_away_from_the_base() {
    assert_findings(&daily(&[(OUT, "06-08", "06-27"), (BACK, "06-07", "06-26")]), "", &[]);
}

#[test]
fn a_triangle_is_not_blamed_for_a_missing_return() {
    let text = timetable("09");
    let without_hub = text[..text.find("X1200").unwrap()].replace("15:00,16:20", "12:00,13:20");
    // The last of the seven days ends the schedule.
    for text in [text, without_hub] {
        assert_findings(
            &text,
            "",
            &[("X1150 FRA-VIE (320) has no return flight, such as X1151", 6)],
        );
    }
}

#[test]
fn early_flights_do_not_move_the_start_of_a_season_and_are_still_checked() {
    let text = timetable("10");
    assert_findings(&text, "", &[]);

    let weekly = text.replace("05-15,2027-05-15", "05-01,2027-06-26");
    assert_findings(&weekly, "", &[]);

    let one_way = text + "X1950,FRA,OSL,10:00,12:00,2027-05-22,2027-05-22,6,320\n";
    assert_findings(&one_way, "", &[("X1950 FRA-OSL", 1)]);
}

#[test]
fn the_first_departure_of_a_single_day_can_follow_a_night_stop() {
    let crossing = timetable("11");
    let short = crossing.replace("07:00,08:20", "08:00,09:20");
    for text in [crossing, short] {
        assert_findings(&text, "", &[]);
        assert_findings(&text[..text.find("X1104").unwrap()], "", &[("X1102 VIE-FRA", 1)]);
    }
}

#[test]
fn an_invented_flight_number_is_not_in_the_air_twice() {
    assert_findings(&timetable("12"), "--carrier X1", &[]);
}

#[test]
fn dotted_timestamps_and_former_airport_codes_are_read() {
    let server = Server::start();
    for (text, expected) in [
        (timetable("13"), "FRA|Mon 06:00|07:20\n"),
        (timetable("13").replace("06.00.00", "06.10"), "FRA|Mon 06:10|07:20\n"),
        (timetable("14"), "BKK|Mon 01:00|02:15\n"),
    ] {
        let loaded = load(&server, &[&text], "", TIMES);
        assert!(loaded.out == expected && !loaded.err.contains("WARNING"), "{loaded:?}");
    }

    let error = load(&server, &[&timetable("13").replace('.', "_")], "", TIMES).err;
    assert!(error.contains("\"2027-06-07 07_20_00\" is not a time"), "{error}");
}

#[test]
fn a_further_column_of_dotted_timestamps_is_a_question() {
    let server = Server::start();
    for (heading, cell) in [
        ("Updated", "2027-07-01 10.11.12"),
        ("Takeoff (UTC)", "2027-06-07 06.15.00"),
        ("End", "2027-07-07 00.00.00"),
    ] {
        let text =
            format!("Flight,From,To,STD (UTC),STA (UTC),Date,{heading}\n{OUT},2027-06-07,{cell}\n");
        let loaded = load(&server, &[&text], &answer(&server, &text, "Ignore"), TIMES);
        assert_eq!(loaded.out, "FRA|Mon 06:00|07:20\n", "{loaded:?}");
    }
}

#[test]
fn a_number_after_hours_counts_minutes() {
    let server = Server::start();
    let read = |duration: &str| {
        let text = format!("Airport,Minimum ground time\nFRA,{duration}\n");
        load(&server, &[&text], "", "SELECT minimum_ground_time FROM airports")
    };

    for duration in ["1 hour 30", "1hr30", "1 HRS 30", "1 hour 30 min"] {
        assert_eq!(read(duration).out, "01:30:00\n", "{duration}");
    }
    for duration in ["1 hour 60", "1 hour 30.5", "1 day 2"] {
        assert!(read(duration).err.contains("is not a ground time"), "{duration}");
    }
}
