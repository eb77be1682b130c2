//! Tests of the files in `tests/data/lists`, and of their variations. A doubtful file is a question, and one
//! answer gives the rows that its author meant.

use rotabase_tests::files::in_repository;
use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;

use super::days::{answer, refusal};
use super::{LEGS, run};

const ASSIGNED: &str = "UPDATE airplanes SET minimum_ground_time = '1 minute';
    CALL plan_season(); SELECT count(rotation_id) FROM legs;";
const TYPES: &str = "SELECT string_agg(aircraft_type, ' ' ORDER BY registration) FROM airplanes;";
const ROUTES: &str = "SELECT string_agg(departure_airport || arrival_airport, ' ' \
    ORDER BY departure_time, arrival_time) FROM legs;";

fn list(name: &str) -> String {
    std::fs::read_to_string(in_repository(&format!("tests/data/lists/{name}.csv"))).unwrap()
}

pub(super) fn copy(text: &str, option: &str) -> String {
    let comma = if option.is_empty() { "" } else { "," };
    format!("COPY schedule FROM STDIN (FORMAT csv{comma} {option});\n{}\n\\.\n", text.trim_end())
}

fn server_with(names: &[&str]) -> Server {
    let server = Server::start();
    for name in names {
        run(&server, &copy(&list(name), "")).expect_success();
    }
    server
}

/// Loads CSV text and runs a query, in a transaction that is rolled back.
pub(super) fn load(server: &Server, text: &str, option: &str, query: &str) -> ProgramOutput {
    run(server, &format!("BEGIN;\n{}{query}\nROLLBACK;", copy(text, option)))
}

/// Returns the layouts that the messages offer.
pub(super) fn layouts(output: &ProgramOutput) -> Vec<&str> {
    output.err.lines().filter_map(|line| Some(&line[line.find("LAYOUT '")?..])).collect()
}

/// Asserts the result of a file that gets no offer.
#[track_caller]
pub(super) fn assert_loads(server: &Server, text: &str, option: &str, query: &str, expected: &str) {
    let output = load(server, text, option, query);
    assert!(output.success && layouts(&output).is_empty(), "{text}\n{}", output.err);
    assert_eq!(output.out.trim_end(), expected, "{text}\n{}", output.err);
}

/// Asserts that a file is a question, and the result of the first answer that has `words`.
#[track_caller]
fn assert_answered(server: &Server, text: &str, words: &str, query: &str, expected: &str) {
    let asked = refusal(server, text, "", words);
    assert_loads(server, text, answer(&asked, words), query, expected);
}

#[test]
fn a_check_gets_its_airport_under_any_heading() {
    let server = server_with(&["flights", "fleet"]);
    assert_answered(&server, &list("02-maintenance-station"), "as Airport", ASSIGNED, "4");
    for heading in ["Location", "Base", "Hangar", "Werft"] {
        let text = list("01-location").replace("Location", heading);
        assert_answered(&server, &text, "as Airport", ASSIGNED, "4");
    }

    for (heading, cell) in [("Confirmed", "YES"), ("Remark", "MLG change"), ("Hangar", "H2")] {
        let text = list("01-location").replace("Location", heading).replace("VIE", cell);
        assert_loads(&server, &text, "", ASSIGNED, "6");
    }
}

#[test]
fn every_table_offers_its_missing_columns() {
    let server = Server::start();
    let minimums = "SELECT sum(minimum_ground_time) FROM airports;";
    for heading in ["MTT", "Bodenzeit"] {
        let text = list("03-turn-times").replace("MTT", heading);
        assert_answered(&server, &text, "as Minimum", minimums, "01:25:00");
    }
    let zones = "SELECT time_zone FROM airports;";
    assert_answered(
        &server,
        "Airport,Olson\nVIE,Europe/Vienna",
        "as Time zone",
        zones,
        "Europe/Vienna",
    );

    let minimum = "SELECT minimum_ground_time FROM airplanes;";
    assert_answered(&server, "Reg,MTT\nOE-XAA,35", "as Minimum", minimum, "00:35:00");
    assert_loads(&server, "Reg,Type,Seats,Age\nOE-XAA,AT7,70,15", "", minimum, "00:00:00");

    let leased = list("13-via").replace("Via", "Flown by").replace("SZG", "X2");
    assert_answered(
        &server,
        &leased,
        "as Operating carrier",
        "SELECT operating_carrier FROM legs;",
        "X2",
    );
}

#[test]
fn an_undecided_value_is_empty_or_a_bad_row() {
    let server = server_with(&["flights", "fleet"]);
    assert_loads(&server, &list("04-airport-tba"), "", ASSIGNED, "6");
    assert_loads(&server, "Reg,Type\nOE-XAB,tbd", "", TYPES, "320");
    refusal(&server, "Reg,Type\nOE-XAB,319\nTBA,321", "", "line 3, column 1");
}

#[test]
fn stated_time_zones_must_agree_with_the_used_ones() {
    let server = server_with(&["fleet"]);
    let text = list("05-zone-columns");
    let arrival = "SELECT to_char(arrival_time, 'HH24:MI') FROM legs;";
    assert_answered(&server, &text, "Use the file's", arrival, "08:30");
    assert_answered(
        &server,
        &text.replace("Europe/Madrid", "UTC+2"),
        "Use the file's",
        arrival,
        "08:30",
    );
    assert_loads(&server, &text.replace("PMB", "ZRH"), "", arrival, "08:30");

    let unknown = text.replace("PMB", "XXA");
    assert_loads(&server, &unknown, layouts(&load(&server, &unknown, "", ""))[0], arrival, "08:30");

    let check = "Reg,Airport,Start (local),End (local),Zone\n\
        OE-XAA,PMB,2027-06-08 10:30,2027-06-08 18:00,Europe/Madrid";
    let start = "SELECT to_char(starts_at, 'HH24:MI') FROM maintenance_periods;";
    assert_answered(&server, check, "Use the file's", start, "08:30");

    run(&server, &copy("Airport,Time zone\nPMB,America/Chicago", "")).expect_success();
    assert_answered(&server, &text, "Use the file's", arrival, "08:30");
    assert_answered(&server, &text, "read PMB in America/Chicago", arrival, "15:30");
}

#[test]
fn a_list_of_registrations_and_stations_can_become_positions() {
    let text = "Registration,Current station\nOE-XAA,VIE";
    let counts = "SELECT count(*), (SELECT max(airport) FROM maintenance_periods) FROM airports;";
    assert_answered(&Server::start(), text, "as a fleet", counts, "0|VIE");
}

#[test]
fn further_columns_do_not_turn_a_fleet_into_legs() {
    let server = Server::start();
    assert_loads(&server, &list("06-fleet-with-airline"), "", TYPES, "320");
    assert_loads(&server, &list("07-numbered-fleet"), "", TYPES, "320 320");
    let wide = "No,Reg,Type,Operator,Base,Owned,Seats,Flights\n1,OE-XAA,320,XAB,VIE,Yes,180,1234";
    assert_answered(&server, wide, "Ignore", TYPES, "320");

    for incomplete in [
        "Flight,Date,From,To,STD (UTC),Reg,Type\nX1 10,2027-06-07,VIE,ZRH,08:00,OE-XAA,320",
        "Flight,Reg,Type\nX1 10,OE-XAA,320",
        "Airline,Reg,Type,Pickup,Dropoff,Out,Back\nX1,OE-XAA,320,VIE,ZRH,0800,0920",
        "Reg,Start,Airport\nOE-XAA,2027-06-08 21:00Z,VIE",
        "Airport,Type,MTT\nVIE,320,40",
    ] {
        let output = load(&server, incomplete, "", "");
        assert!(!output.success && output.err.contains("needs the column"), "{output:?}");
    }
}

#[test]
fn a_numbered_list_of_checks_is_loaded() {
    let file = in_repository("tests/data/lists/08-numbered-checks.xlsx");
    let counts =
        "SELECT count(*) FROM maintenance_periods; SELECT count(*) FROM maintenance_violations;";
    let script = format!("\\copy schedule from '{}'\n{counts}", file.display());
    assert_eq!(run(&Server::start(), &script).out, "1\n1\n");
}

#[test]
fn an_uncertain_sheet_may_repeat_its_checks() {
    let file = in_repository("tests/data/lists/08-numbered-checks.xlsx");
    let import = format!("\\copy schedule from '{}' (ON_CONFLICT update)\n", file.display());
    let output = run(&Server::start(), &import.repeat(2));
    assert!(output.success && !output.err.contains("is skipped"), "{output:?}");
}

#[test]
fn a_table_without_evidence_is_a_question() {
    let server = server_with(&["fleet"]);
    for text in [
        "No,Reg,Type,Week\n1,OE-XAA,C1,23",
        "Airline,Reg,Type,In,Out\nX1,OE-XAA,HMV,2027-06-07 10:00Z,2027-06-08 10:00Z",
        "Reg,Type,Airline,From,To\nOE-XAA,320,X1,2020-01-01,2030-01-01",
    ] {
        let output = load(&server, text, "ON_CONFLICT update", "");
        let tables = ["airplanes", "maintenance_periods"]
            .map(|it| format!(r#"LAYOUT '{{"table":"{it}"}}'"#));
        assert!(!output.success && layouts(&output) == tables, "{output:?}");
    }

    let lease = list("01-location").replace("Location", "Lessor").replace("VIE", "A bank");
    assert_answered(
        &server,
        &lease,
        "as Maintenance",
        "SELECT count(*) FROM maintenance_periods;",
        "1",
    );
    refusal(&server, "Reg,Type\nOE-XAB,C1", "", "may be that of a check");
}

#[test]
fn each_column_of_airports_is_offered() {
    let server = server_with(&["fleet"]);
    let text = list("01-location").replace("Location", "MRO,Location").replace("VIE", "SRT,ZRH");
    let asked = refusal(&server, &text, "", "2 columns are not used");
    let asked = refusal(&server, &text, answer(&asked, r#"Read column "Location""#), "\"MRO\"");
    let query = "SELECT airport FROM maintenance_periods;";
    assert_loads(&server, &text, answer(&asked, "Ignore it"), query, "ZRH");
}

#[test]
fn translations_follow_the_stored_types() {
    let server = server_with(&["10-icao-flights"]);
    run(&server, "UPDATE legs SET aircraft_type = 'A320';").expect_success();
    assert_loads(&server, &list("09-icao-fleet"), "", TYPES, "A320");
    assert_loads(&server, &list("11-model-names"), "", TYPES, "A320 738");

    run(&server, "UPDATE legs SET aircraft_type = '73H';").expect_success();
    assert_loads(&server, "Reg,Type\nOE-XAA,B738", "", TYPES, "73H");
}

#[test]
fn variants_get_the_code_of_their_series() {
    let server = Server::start();
    for (model, code) in [
        ("Airbus A320-214", "320"),
        ("A320-251N", "32N"),
        ("A350-1041", "351"),
        ("Boeing 737-8AS", "738"),
        ("777-3DZ(ER)", "77W"),
        ("787-9 Dreamliner", "789"),
    ] {
        assert_loads(&server, &format!("Reg,Model\nOE-XAA,{model}"), "", TYPES, code);
    }
    for freighter in ["737-800BCF", "A330-243F"] {
        refusal(&server, &format!("Reg,Model\nOE-XAA,{freighter}"), "", "as Aircraft type");
    }
}

#[test]
fn an_answer_keeps_the_layout_of_its_statement() {
    let server = Server::start();
    let text = "Kennung,Type\nOE-XAA,320\nOE-XAB,Dornier 228";
    let asked = load(&server, text, r#"LAYOUT '{"columns":{"Kennung":"registration"}}'"#, "");
    assert_loads(&server, text, layouts(&asked)[0], TYPES, "320");
}

#[test]
fn a_time_zone_for_either_end_is_compared_but_not_offered() {
    let text = list("13-via").replace("Via", "Time zone").replace("SZG", "Europe/Madrid");
    let output = load(&Server::start(), &text.replace("VIE", "PMB"), "", "");
    assert!(output.err.contains("PMB is in") && !output.err.contains("zones"), "{output:?}");
}

#[test]
fn icao_codes_and_model_names_are_translated() {
    let server = server_with(&["flights"]);
    assert_loads(&server, &list("09-icao-fleet"), "", ASSIGNED, "6");
    assert_loads(&server, &list("11-model-names"), "", TYPES, "320 738");
    let kept = r#"LAYOUT '{"columns":{"Type":{"values":{"A320":"A320"}}}}'"#;
    assert_loads(&server, &list("09-icao-fleet"), kept, TYPES, "A320");

    let mixed = "Reg,Type\nOE-XAA,B38M\nOE-XAB,Embraer 195\nOE-XAC,320";
    assert_loads(&server, mixed, "", TYPES, "7M8 E95 320");
}

#[test]
fn translated_legs_are_exported() {
    let server = Server::start();
    let text = list("10-icao-flights");
    let export = load(&server, &text, "", "COPY ssim TO STDOUT;").out;
    let types: Vec<_> =
        export.lines().filter(|it| it.starts_with('3')).map(|it| &it[72..75]).collect();
    assert_eq!(types, ["320", "320"]);
}

#[test]
fn a_through_row_can_be_skipped_where_other_rows_have_its_legs() {
    let server = Server::start();
    let text = list("12-through-row");
    let all = "VIESZG VIEZRH SZGZRH";
    assert_answered(&server, &text, "Skip these rows", ROUTES, "VIESZG SZGZRH");
    assert_loads(&server, &text, r#"LAYOUT '{"through_rows":true}'"#, ROUTES, all);
    assert_loads(&server, &text.replacen("X1 30", "X1 31", 1), "", ROUTES, all);

    // The flight has three legs on Monday, and is nonstop on Tuesday.
    let pairs = "Flight,From,To,STD (UTC),STA (UTC),Days\n\
        X130,VIE,SZG,08:00,09:00,Mon\nX130,VIE,ZRH,08:00,11:00,Mon\nX130,VIE,GVA,08:00,13:00,Mon-Tue\n\
        X130,SZG,ZRH,10:00,11:00,Mon\nX130,SZG,GVA,10:00,13:00,Mon\nX130,ZRH,GVA,12:00,13:00,Mon";
    let options = r#"PERIOD '2027-06-07/2027-06-08', LAYOUT '{"through_rows":false}'"#;
    assert_loads(&server, pairs, options, ROUTES, "VIESZG SZGZRH ZRHGVA VIEGVA");
}

#[test]
fn a_row_with_a_stop_is_a_question() {
    let server = Server::start();
    let with = |heading, cell| list("13-via").replace("Via", heading).replace("SZG", cell);
    for (heading, cell) in [("Via", "SZG"), ("Stop 1", "Salzburg"), ("Routing", "VIE-SZG-ZRH")] {
        assert_answered(&server, &with(heading, cell), "Ignore it", ROUTES, "VIEZRH");
    }
}

#[test]
fn placeholders_are_refused_until_they_are_filled_in() {
    let server = Server::start();
    let india = list("16-india-time").replace("Status", "Remarks");
    let rare = list("11-model-names").replace("Airbus A320", "Dornier 228");
    for (text, placeholder, value, query, expected) in [
        (india, "AREA/CITY", "Asia/Kolkata", LEGS, "DEL 07 02:30"),
        (list("17-unknown-zone"), "AREA/CITY", "Asia/Kolkata", LEGS, "RAJ 08 04:20"),
        (rare, "CODE", "D28", TYPES, "D28 738"),
    ] {
        let asked = load(&server, &text, "", "");
        let layout = layouts(&asked).pop().expect(&asked.err);
        let pasted = load(&server, &text, layout, "");
        assert!(!pasted.success && pasted.err.contains("is a placeholder"), "{pasted:?}");

        let filled = load(&server, &text, &layout.replace(placeholder, value), query);
        assert!(filled.out.contains(expected), "{filled:?}");
    }

    let bare = "Flight,From,To,STD (UTC),STA (UTC)\n10,VIE,ZRH,08:00,09:20";
    for (given, offered) in
        [("DATE '2027-06-07'", "CARRIER 'CODE'"), ("CARRIER 'X1'", "DATE 'YYYY-MM-DD'")]
    {
        assert!(load(&server, bare, given, "").err.contains(offered), "{offered}");
        assert!(!load(&server, bare, &format!("{given}, {offered}"), "").success, "{offered}");
    }
}

#[test]
fn a_triangle_with_a_missing_leg_has_no_impossible_stop() {
    let server = Server::start();
    let text = list("18-triangle-with-gap");
    let stops = "SELECT count(*) FROM schedule_findings WHERE kind LIKE '%stop';";
    assert_loads(&server, &text, "", stops, "0");
    assert_loads(&server, &text.replace("11:50,13:30", "07:50,09:30"), "", stops, "1");
}
