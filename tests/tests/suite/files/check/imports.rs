//! Tests of the values that COPY stores for the files in `tests/data/schedules`.

use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;

use super::{Folder, schedule};

const TYPES: &str = "SELECT aircraft_type, departure_airport, count(*) FROM legs WHERE aircraft_type <> '320' \
    GROUP BY 1, 2 ORDER BY 1, 2";
const COUNT: &str = "SELECT count(*) FROM legs";

/// Loads files with the given contents, runs a query, and rolls back.
pub(super) fn load(server: &Server, files: &[&str], options: &str, query: &str) -> ProgramOutput {
    let folder = Folder::new();
    let mut script = vec!["\\set QUIET on\nBEGIN;".to_owned()];
    for (at, text) in files.iter().enumerate() {
        let name = at.to_string();
        folder.write(&name, text);
        script.push(format!("\\copy schedule from '{}' {options}", folder.path(&name).display()));
    }
    server.psql(&format!("{}\n{query};\nROLLBACK;", script.join("\n")))
}

#[test]
fn other_cells_decide_an_ambiguous_one_in_a_mixed_column() {
    let server = Server::start();
    let times = "SELECT string_agg(to_char(departure_time, 'HH24:MI'), ' ' ORDER BY flight_number) FROM legs";
    let mixed = r#"(layout '{"columns": {"STD (UTC)": {"notation": "mixed"}, "STA (UTC)": {"notation": "mixed"}}}')"#;
    let dotted = schedule("01").replace("0.2951388889", "2.15").replace("0.5451388889", "2.45");
    for (text, expected) in [
        (&schedule("01"), "12:05 06:00 12:00\n"),
        (&schedule("02"), "12:05 15:36\n"),
        (&dotted, "12:05 00:25 00:50\n"),
    ] {
        let loaded = load(&server, &[text], mixed, times);
        assert_eq!(loaded.out, expected, "{loaded:?}");
    }

    let both = schedule("01").replace("0.2951388889", "7.05");
    let error = load(&server, &[&both], mixed, times).err;
    assert!(error.contains("can mean 06:00 or 00:25"), "{error}");
}

#[test]
fn the_question_about_a_mixed_column_shows_a_cell_with_several_values() {
    let folder = Folder::new();
    folder.write("mixed.csv", &schedule("01"));
    let question = folder.check("mixed.csv", 2).err;
    for (notation, time) in [("a mix of notations", "06:00"), ("decimal hours", "00:15")] {
        let choice = format!("As {notation}, \"0.25\" in line 3 is {time}");
        assert!(question.contains(&choice), "{question}");
    }
}

#[test]
fn each_period_and_leg_keeps_its_equipment() {
    let server = Server::start();
    let equipment_first =
        "SSM|LT|NEW|X1200|J 319 Y|07JUN27 13JUN27 12|J 321 Y|07JUN27 13JUN27 3|FRA0800 MUC0900";
    let list_first = "SSM|LT|EQT|X1300|07JUN27 13JUN27 1|FRA/MUC|J 319 Y|MUC/FRA|J 321 Y";
    for (message, expected) in [
        (schedule("03"), "319|FRA|8\n321|FRA|6\n"),
        (schedule("03") + "J 738 Y|MUC1000 VIE1100", "319|FRA|8\n321|FRA|6\n738|MUC|14\n"),
        (schedule("04"), "319|FRA|7\n321|FRA|7\n"),
        (schedule("33"), "319|FRA|7\n321|MUC|7\n"),
        (equipment_first.to_owned(), "319|FRA|2\n321|FRA|1\n"),
        (list_first.to_owned(), "319|FRA|1\n321|MUC|1\n"),
    ] {
        let loaded = load(&server, &[&schedule("base"), &message.replace('|', "\n")], "", TYPES);
        assert!(loaded.out == expected && !loaded.err.contains("WARNING"), "{message}\n{loaded:?}");
    }

    let error =
        load(&server, &[&schedule("base"), &schedule("33").replace("MUC/FRA", "")], "", TYPES).err;
    assert!(error.contains("each needs its own period or leg list"), "{error}");
}

#[test]
fn one_action_can_name_several_flights() {
    let server = Server::start();
    for message in [schedule("31"), schedule("32"), schedule("31").replace("\nX1101", "/101")] {
        assert_eq!(
            load(&server, &[&schedule("base"), &message], "", COUNT).expect_success(),
            "54\n"
        );
    }
}

#[test]
fn an_arrival_before_its_departure_is_an_error() {
    let server = Server::start();
    for text in [schedule("05"), schedule("12").replace("MUC0900", "MUC0720")] {
        let error = load(&server, &[&text], "", COUNT).err;
        assert!(error.contains("ERROR") && error.contains("arrival"), "{error}");
    }
}

#[test]
fn placeholders_are_no_seats_and_new_details_are_changes() {
    let server = Server::start();
    for file in ["11", "12"] {
        let query = "SELECT bool_and(seats IS NULL) FROM leg_details";
        assert_eq!(load(&server, &[&schedule(file)], "", query).expect_success(), "t\n");
    }
    for (file, expected) in
        [("13", "14 with other changes"), ("14", "14 with other changes"), ("base", "56 unchanged")]
    {
        let notices = load(&server, &[&schedule("base"), &schedule(file)], "(partial)", COUNT).err;
        assert!(notices.contains(expected), "{notices}");
    }
}

#[test]
fn a_flight_stays_whole_across_the_date_line_and_the_horizon() {
    let server = Server::start();
    let days = "SELECT day_of_origin, count(*) FROM legs GROUP BY 1 ORDER BY 1";
    assert_eq!(
        load(&server, &[&schedule("15")], "", days).expect_success(),
        "2027-06-11|2\n2027-06-18|2\n"
    );

    for (file, horizon, legs) in
        [("16", "06-20", "28\n"), ("17", "06-20", "28\n"), ("17", "07-06", "30\n")]
    {
        let options = format!("(horizon '2027-{horizon}', strict)");
        assert_eq!(load(&server, &[&schedule(file)], &options, COUNT).expect_success(), legs);
    }
}
