//! An import states which days it has read, and asks about the columns that may give other days.

use rotabase_tests::server::Server;

use super::days::{answer, refusal};
use super::lists::{assert_loads, load};
use super::run;

const COUNT: &str = "SELECT count(*) FROM legs;";
const WEEKDAYS: &str =
    "SELECT string_agg(to_char(day_of_origin, 'ID'), '' ORDER BY day_of_origin) FROM legs;";
const DEPARTURES: &str =
    "SELECT to_char(departure_time, 'Dy DD HH24:MI') FROM legs ORDER BY departure_time;";
const PERIOD: &str = "PERIOD '2027-09-06/2027-09-12'";

/// Returns a timetable of one flight without dates, with further columns.
fn undated(headings: &str, cells: &str) -> String {
    format!("Flight,From,To,STD (local),STA (local),{headings}\nRB20,ARN,CPH,00:40,01:55,{cells}")
}

/// The same for the week from Monday, 6 September 2027.
fn week(headings: &str, cells: &str) -> String {
    undated(&format!("Period from,Period to,{headings}"), &format!("2027-09-06,2027-09-12,{cells}"))
}

#[track_caller]
fn assert_reads(server: &Server, text: &str, option: &str, query: &str, expected: &str) -> String {
    let output = load(server, text, option, query);
    assert!(output.success && !output.err.contains("WARNING"), "{text}\n{}", output.err);
    assert_eq!(output.out.trim_end(), expected, "{text}\n{}", output.err);
    output.err
}

#[test]
fn the_notice_has_the_days_as_they_were_read() {
    let server = Server::start();
    let two_rows = week("Days", "1.3.5..\nRB21,CPH,ARN,09:00,10:15,2027-09-06,2027-09-12,X7");
    for (text, option, legs, sentence) in [
        (
            two_rows,
            "",
            "9",
            r#"Days: "1.3.5.." as Mon, Wed, Fri; "X7" as Mon, Tue, Wed, Thu, Fri, Sat."#,
        ),
        (week("Mon,Tue,Wed", "X,,X"), "", "2", r#"Days: "X,,X" as Mon, Wed."#),
        (undated("Type", "320"), PERIOD, "7", "No column gives days, so all flights are daily."),
        (week("Type", "320"), r#"LAYOUT '{"days":"67"}'"#, "2", "all flights: Sat, Sun."),
    ] {
        let notices = assert_reads(&server, &text, option, COUNT, legs);
        assert!(notices.contains(sentence), "{notices}");
    }
}

#[test]
fn the_heading_of_the_days_can_name_a_time_mode() {
    let server = Server::start();
    let utc = week("Days (UTC)", "3");
    let asked = refusal(&server, &utc, "", "can count its days in UTC or in local time");
    assert_reads(&server, &utc, answer(&asked, "In UTC"), DEPARTURES, "Wed 08 22:40");

    // In UTC, the period would have the night of the following Monday instead.
    let both = week("Days (UTC),Days (local)", "7,1");
    assert_reads(&server, &both, "", DEPARTURES, "Sun 05 22:40");
    assert_reads(&server, &week("Days (UTC),Days", "7,1"), "", DEPARTURES, "Sun 05 22:40");
    let bare = both.replace("STD (local),STA (local)", "STD,STA");
    assert_reads(&server, &bare, "TIME_MODE local", DEPARTURES, "Sun 05 22:40");
    assert_reads(&server, &bare, "TIME_MODE utc", DEPARTURES, "Sun 12 00:40");

    let unknown = week("Days (local)", "3").replace("(local),", "(UTC),").replace("ARN", "XXA");
    refusal(&server, &unknown, "", "airport has no time zone: XXA");
}

#[test]
fn a_period_and_its_days_keep_their_own_time_modes() {
    let server = Server::start();
    for (period, days, cell, expected) in [
        ("local", "UTC", "1234567", "Sun 05 22:40\nMon 06 22:40"),
        ("local", "UTC", "7", "Sun 05 22:40"),
        ("UTC", "local", "1234567", "Mon 06 22:40\nTue 07 22:40"),
        ("UTC", "local", "3", "Tue 07 22:40"),
    ] {
        let headings = format!("Period from ({period}),Period to ({period}),Days ({days})");
        let local = undated(&headings, &format!("2027-09-06,2027-09-07,{cell}"));
        let utc = local.replace("STD (local)", "STD (UTC)").replace("00:40", "22:40");
        for text in [local, utc] {
            assert_reads(&server, &text, "", DEPARTURES, expected);
        }
    }
}

#[test]
fn seven_unused_columns_of_marks_are_offered_as_weekdays() {
    let server = Server::start();
    for (headings, cells) in [
        ("Mondays,Tuesdays,Wednesdays,Thursdays,Fridays,Saturdays,Sundays", ",X,,X,,,X"),
        (
            "Pax,on_sun,on_mon,on_tue,on_wed,on_thu,on_fri,on_sat",
            "1,true,false,true,false,true,false,false",
        ),
    ] {
        let text = undated(headings, cells);
        let asked = refusal(&server, &text, PERIOD, "may mark weekdays");
        let options = format!("{PERIOD}, {}", answer(&asked, "Read them as"));
        assert_reads(&server, &text, &options, WEEKDAYS, "247");
    }

    let text = week("Qa,Qb,Qc,Qd,Qe,Qf,Qg", ",X,,X,,,X");
    let asked = refusal(&server, &text, "", "needs the column Days");
    assert_reads(&server, &text, answer(&asked, "as Mon to Sun"), WEEKDAYS, "247");
    refusal(
        &server,
        &week("Days,Qa,Qb,Qc,Qd,Qe,Qf,Qg", "1,,X,,X,,,X"),
        "",
        "3 columns are not used",
    );
}

#[test]
fn a_timetable_keeps_its_column_of_days() {
    let server = Server::start();
    for (cell, days) in [
        ("M-F", "12345"),
        ("Daily except Tue", "134567"),
        ("Wed thru Sat", "3456"),
        ("2-3-4-5", "2345"),
        ("- 2 - 4 - - 7", "247"),
        ("1 2 3 - 5 6 7", "123567"),
        ("…4567", "4567"),
        ("M---F--", "15"),
    ] {
        assert_reads(&server, &week("Days", cell), "", WEEKDAYS, days);
        assert_reads(&server, &undated("Days", cell), PERIOD, WEEKDAYS, days);
    }

    for (text, option) in [(week("Days", "workdays"), ""), (undated("Days", "workdays"), PERIOD)] {
        let refused = refusal(&server, &text, option, r#""workdays" is not a list of days"#);
        assert!(!refused.err.contains("daily"), "{}", refused.err);
    }
    refusal(&server, &week("Days,Mon,Tue", "workdays,X,"), "", r#"column "Days""#);
    let given = r#"LAYOUT '{"days":"12","columns":{"Days":null}}'"#;
    assert_reads(&server, &week("Days", "workdays"), given, WEEKDAYS, "12");
}

#[test]
fn numbered_headings_are_no_unread_flight() {
    let server = Server::start();
    let text = week("1,2,3,4,5,6,7", ",X,,X,,,X");
    for option in ["PARTIAL", "COMPLETE '2027-09-06/2027-09-12'"] {
        assert_reads(&server, &text, option, WEEKDAYS, "247");
    }
}

#[test]
fn cells_and_columns_that_may_restrict_the_days_are_questions() {
    let server = Server::start();
    refusal(&server, &week("Frequency", "4/7"), "", "numbers of flights");
    assert_reads(&server, &week("Days", "6/7"), "", WEEKDAYS, "67");
    let slashes = week("Frequency", "6/7\nRB21,CPH,ARN,09:00,10:15,2027-09-06,2027-09-12,2/4");
    assert_reads(&server, &slashes, "", WEEKDAYS, "2467");

    assert_reads(&server, &week("Days,Except,Interval", "2,,90"), "", WEEKDAYS, "2");
    for (heading, cell) in [("Except", "Sun"), ("Week interval", "fortnightly")] {
        let text = week(&format!("Days,{heading}"), &format!("daily,{cell}"));
        refusal(&server, &text, "", "is not used, but its values may matter");
    }
    let text = week("Days,Week interval", "2,3").replace("09-12", "10-03");
    let asked = refusal(&server, &text, "", "Week interval");
    assert_reads(&server, &text, answer(&asked, "as Every n weeks"), COUNT, "2");
}

#[test]
fn a_carrier_can_have_its_name_beside_its_code() {
    let server = Server::start();
    for (headings, cells) in
        [("Mkt Al", "X1 : Example Air"), ("Carrier,Airline", "X1,X1 : Example Air")]
    {
        let text = week(&format!("Days,{headings}"), &format!("1,{cells}")).replace("RB20", "20");
        assert_loads(&server, &text, "", "SELECT carrier FROM legs;", "X1");
    }
}

#[test]
fn the_name_of_an_airline_overrules_no_other_carrier() {
    const CARRIERS: &str = "SELECT carrier, operating_carrier FROM legs;";
    let server = Server::start();
    for (heading, cell, flight, option, expected) in [
        ("Airline", "Example Air (UK)", "20", "CARRIER 'X1'", "X1|"),
        ("Airline", "Example Air (UK)", "X1 20", "", "X1|"),
        ("Airline", "EX - Air", "X1 20", "", "X1|"),
        ("Airline", "X1 : Example Air", "XAA20", "", "XAA|"),
        ("Airline", "X1 : Example Air", "X2 20", "", "X2|"),
        ("Airline", "X1 : Example Air", "20", "CARRIER 'XAA'", "XAA|"),
        ("Operator", "Example Air (UK)", "X1 20", "", "X1|"),
        ("Operator", "X2 : Example Air", "X1 20", "", "X1|X2"),
    ] {
        let text = week(&format!("Days,{heading}"), &format!("1,{cell}")).replace("RB20", flight);
        let output = load(&server, &text, option, CARRIERS);
        assert_eq!(output.out.trim_end(), expected, "{text}\n{}", output.err);
    }
}

#[test]
fn a_list_of_checks_gets_one_question_that_offers_maintenance() {
    let server = Server::start();
    run(&server, "INSERT INTO airplanes (registration) VALUES ('SE-XQA');").expect_success();
    let text = "Aircraft,Airport,In date,In time,Out date,Out time\nSE-XQA,ARN,2027-09-06,22:00,2027-09-07,03:30";
    let asked = refusal(&server, text, "TIME_MODE utc", "the table of the rows is not certain");
    assert!(
        asked.err.contains("Load them as Maintenance") && !asked.err.contains("questions"),
        "{asked:?}"
    );

    let fleet = "Registration,Type,Delivered\nSE-XQB,320,2019-04-12";
    assert_eq!(load(&server, fleet, "", "SELECT count(*) FROM airplanes;").out, "2\n");
}
