//! The cells of a column decide its meaning, and not only its heading.

use std::process::Command;

use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool::ProgramOutput;

use super::lists::layouts;
use super::{LEGS, assert_refused, path, preview, run};

const FLIGHTS: &str = "SELECT carrier || flight_number FROM legs ORDER BY departure_time;";

/// Loads CSV text and runs a query, in a transaction that is rolled back.
fn preview_text(server: &Server, text: &str, options: &str, query: &str) -> ProgramOutput {
    run(
        server,
        &format!(
            "BEGIN;\nCOPY schedule FROM STDIN (FORMAT csv{options});\n{text}\n\\.\n{query}\nROLLBACK;"
        ),
    )
}

/// Lists the flights of two legs with further columns.
fn flights_with(
    server: &Server,
    [headings, first, second]: [&str; 3],
    options: &str,
) -> ProgramOutput {
    let text = format!(
        "Date,From,To,STD (UTC),STA (UTC),{headings}\n\
         2026-11-02,FRA,MUC,08:00,09:00,{first}\n2026-11-02,FRA,MUC,10:00,11:00,{second}"
    );
    preview_text(server, &text, options, FLIGHTS)
}

#[test]
fn count_of_flights_is_no_flight_number() {
    let server = Server::start();
    assert_eq!(preview(&server, "29-count-of-flights.csv", "", FLIGHTS).0, ["X1100", "X1102"]);
    let columns = [
        "OP_UNIQUE_CARRIER,OP_CARRIER,OP_CARRIER_FL_NUM,ORIGIN_COUNTRY,FLIGHTS",
        "OH,OH,100,OH,1.00",
        "X1,X1,102,OH,1.00",
    ];
    let output = flights_with(&server, columns, "");
    assert_eq!(output.out, "OH100\nX1102\n", "{}", output.err);
}

#[test]
fn rival_columns_must_agree() {
    let server = Server::start();
    for columns in [
        ["Carrier,Flight,Airline flight no", "X1,1,100", "X1,1,102"],
        ["Carrier,No.,Trip", "X1,1,X1100", "X1,2,X1102"],
        ["Flight,Carrier,Flight carrier", "100,X1,X1", "102,X1,X2"],
        ["Flight,Reg,Aircraft", "X1100,D-XAAA,D-XAAA", "X1102,D-XAAA,D-XAAB"],
    ] {
        let output = flights_with(&server, columns, "");
        assert!(
            !output.success && output.err.contains("can both be"),
            "{columns:?}: {}",
            output.err
        );
    }
    for columns in [
        ["No.,Flight,Callsign", "1,X1100,XXA0100", "2,X1102,"],
        ["Flight,Airline IATA,Airline ICAO", "100,X1,XXA", "102,X1,XXA"],
        ["Flight,Reg,Aircraft", "X1100,D-XAAA,A320neo", "X1102,D-XAAA,A320neo"],
        [
            "Flight,Operator,Seats,Gate,Country,City",
            "100,X1,180,A1,DE,PARIS",
            "102,X1,156,B2,DE,PARIS",
        ],
    ] {
        let output = flights_with(&server, columns, "");
        assert_eq!(output.out, "X1100\nX1102\n", "{columns:?}: {}", output.err);
        assert!(!output.err.contains("WARNING"), "{columns:?}: {}", output.err);
    }
}

#[test]
fn columns_are_offered_by_the_shape_of_their_cells() {
    let server = Server::start();
    let violations = "SELECT count(*) FROM continuity_violations;";
    for (file, choice, query, expected) in [
        ("30-operator-as-carrier.csv", r#""Sold as":"carrier""#, FLIGHTS, "X1100 X1101"),
        ("31-carriers-under-another-heading.csv", r#""Company":"carrier""#, FLIGHTS, "X1100 X2100"),
        ("32-tails-under-another-heading.csv", r#""Immat":"registration""#, violations, "1"),
    ] {
        let answer = format!(r#"LAYOUT '{{"columns":{{{choice}}}}}'"#);
        assert_refused(&server, file, "", &[&answer]);
        assert_eq!(preview(&server, file, &answer, query).0.join(" "), expected, "{file}");
    }
    assert_refused(&server, "31-carriers-under-another-heading.csv", "carrier 'X1'", &["Company"]);
}

#[test]
fn the_offered_layouts_accumulate() {
    let server = Server::start();
    let text = "Seats,Trip,Date,Pickup,Dropoff,Out (UTC),Back (UTC)\n150,X1900,2026-11-07,FRA,LHR,14:00,15:40";
    let mut layout = String::new();
    for _ in 0..5 {
        layout = format!(", {}", layouts(&preview_text(&server, text, &layout, ""))[0]);
    }
    let output = preview_text(&server, text, &layout, LEGS);
    assert_eq!(output.out, "X1900/07 FRA 07 14:00 LHR 07 15:40\n", "{layout}: {}", output.err);
}

#[test]
fn legs_are_numbered_only_on_request() {
    let server = Server::start();
    assert_refused(&server, "33-no-flight-numbers.csv", "carrier 'X1'", &["number_flights_from"]);
    let numbers = r#", LAYOUT '{"number_flights_from":7}'"#;
    for (columns, expected) in [
        (["Carrier,Seats", "X1,180", "X1,180"], "X17\nX18\n"),
        (["Carrier,Flight", "X1,", "X1,7"], "X18\nX17\n"),
    ] {
        let output = flights_with(&server, columns, numbers);
        assert_eq!(output.out, expected, "{}", output.err);
    }
    for (columns, question) in [
        (["Carrier,Trip", "X1,X1100", "X1,X1102"], "as Flight number"),
        (["Seats", "180", "180"], "has no carrier"),
    ] {
        let output = flights_with(&server, columns, numbers);
        assert!(!output.success && output.err.contains(question), "{}", output.err);
    }
}

#[test]
fn check_gives_each_file_its_own_flight_numbers() {
    let (file, folder) = (path("33-no-flight-numbers.csv"), tempfile::tempdir().unwrap());
    let other = folder.path().join("other.csv");
    let text = "Date,From,To,STD (UTC),STA (UTC)\n2026-11-02,FRA,MUC,12:00,13:00\n";
    std::fs::write(&other, text).unwrap();
    let mut check = Command::new(binary());
    check
        .args(["check", "--json", "--carrier", "X1", "--min-ground-time", "30"])
        .arg(file)
        .arg(other);
    let output = check.output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(result["legs"], 3);
    assert_eq!(result["violations"].as_array().unwrap().len(), 1, "{result}");
    assert!(result["violations"].to_string().contains("MUC"), "{result}");
    assert!(result.to_string().contains("numbered 2 legs"), "{result}");
}

#[test]
fn block_times_can_prove_local_times() {
    let server = Server::start();
    let (legs, notices) = preview(&server, "34-block-time-proves-local.csv", "", LEGS);
    assert_eq!(legs[0], "X1100/02 FRA 02 07:00 LHR 02 08:40");
    assert!(notices.contains("only in local time") && !notices.contains("WARNING"), "{notices}");

    let load = |rows: &str| {
        preview_text(
            &server,
            &format!("Flight,From,To,STD,STA,Block time\n{rows}"),
            ", DATE '2026-11-02'",
            LEGS,
        )
    };
    for rows in [
        "X1100,FRA,LHR,23:00,00:35,95",
        "X1100,FRA,MUC,08:00,09:00,1:00",
        "X1100,FRA,LHR,08:00,09:00,1:30",
        "X1100,FRA,LHR,08:00,09:40,1:40\nX1102,FRA,LHR,10:00,10:40,1:40",
    ] {
        assert!(load(rows).err.contains("TIME_MODE local"), "{rows}");
    }
}

#[test]
fn further_times_are_a_question() {
    assert_refused(&Server::start(), "35-extra-times.csv", "", &["\"Airborne\"", "may matter"]);
}

#[test]
fn date_in_a_time_does_not_replace_the_days_of_a_timetable() {
    let server = Server::start();
    let expected = [
        "X1100/01 FRA 01 22:05 MUC 02 00:05",
        "X1100/03 FRA 03 22:05 MUC 04 00:05",
        "X1100/05 FRA 05 22:05 MUC 06 00:05",
    ];
    for (headings, cells, options) in [
        ("Days,Period", "135,2027-03-01/2027-03-07", ""),
        ("Mon,Tue,Wed,Thu,Fri,Sat,Sun", "X,,X,,X,,", ", PERIOD '2027-03-01/2027-03-07'"),
        ("Days,Valid to", "135,2027-03-07", ", PERIOD '2027-03-01/2027-03-31'"),
    ] {
        let text = format!(
            "Flight,From,To,STD (UTC),STA (UTC),{headings}\n\
             X1100,FRA,MUC,2027-03-01 22:05,2027-03-02 00:05,{cells}"
        );
        let output = preview_text(&server, &text, options, LEGS);
        assert_eq!(output.out.lines().collect::<Vec<_>>(), expected, "{headings}: {}", output.err);
    }
}

#[test]
fn known_airports_have_the_zones_of_their_timetables() {
    let query = "SELECT time_zone FROM known_airports WHERE code IN ('CUU', 'PBI', 'URC', 'UUS') ORDER BY code;";
    let zones = run(&Server::start(), query).out;
    assert_eq!(zones, "America/Chihuahua\nAmerica/New_York\nAsia/Shanghai\nAsia/Sakhalin\n");
}
