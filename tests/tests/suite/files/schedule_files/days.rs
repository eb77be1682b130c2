//! Tests of the files in `tests/data/days`, and of their variations. A misread sheet must never cancel flights.

use rotabase_tests::files::in_repository;
use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;

use super::lists::{assert_loads, copy, layouts, load};
use super::run;

const COMPLETE: &str = "COMPLETE '2027-09-06/2027-09-19'";
const COUNT: &str = "SELECT count(*) FROM legs;";
const TIMETABLE: &str = "Flight,From,To,STD (local),STA (local),Period from,Period to";
const OUTBOUND: &str = "RB410,ARN,CPH,07:00,08:15,2027-09-06,2027-09-19";

fn file(name: &str) -> String {
    std::fs::read_to_string(in_repository(&format!("tests/data/days/{name}.csv"))).unwrap()
}

fn server_with(text: &str, option: &str) -> Server {
    let server = Server::start();
    run(&server, &copy(text, option)).expect_success();
    server
}

/// Returns a timetable of one flight for two weeks, with further columns.
fn timetable(headings: &str, cells: &str) -> String {
    format!("{TIMETABLE},{headings}\n{OUTBOUND},{cells}")
}

#[track_caller]
pub(super) fn refusal(server: &Server, text: &str, option: &str, cause: &str) -> ProgramOutput {
    let output = load(server, text, option, "");
    assert!(!output.success && output.err.contains(cause), "{text}\n{}", output.err);
    output
}

/// Returns the layout of the first choice that has `words`.
#[track_caller]
pub(super) fn answer<'o>(output: &'o ProgramOutput, words: &str) -> &'o str {
    let line = output.err.lines().find(|it| it.contains(words)).expect(&output.err);
    &line[line.find("LAYOUT '").expect(line)..]
}

#[test]
fn a_range_of_days_can_have_any_punctuation() {
    let server = Server::start();
    let with = |days: &str| file("04-range-with-full-stops").replace("Mon.-Fri.", days);
    for days in ["Mon.-Fri.", "Mo.-Fr.", "Mon -Fri", "Mon~Fri", "lun.→ven.", "Mon-Fri*"] {
        assert_loads(&server, &with(days), "", COUNT, "20");
    }
    for days in ["Mon-Wed-Fri", "Mo--We--Fr----"] {
        assert_loads(&server, &with(days), "", COUNT, "12");
    }

    refusal(&server, &with("-Sat"), "", r#""-Sat" is not a list of days"#);
    for days in ["Mon÷Fri", "1..5"] {
        refusal(&server, &with(days), "", "can be a range");
    }
    let undated = format!("{TIMETABLE}\n{OUTBOUND}");
    refusal(&server, &undated, r#"LAYOUT '{"days":"Mon*Fri"}'"#, "can be a range");
}

#[test]
fn a_weekday_under_an_unknown_heading_is_a_question() {
    let server = server_with(&file("00-first-version"), COMPLETE);
    let weds = file("02-next-version-weds");
    let asked = refusal(&server, &weds, COMPLETE, r#"column "Weds" is not used"#);
    let options = format!("{COMPLETE}, {}", answer(&asked, "as Wednesday"));
    assert_loads(&server, &weds, &options, COUNT, "112");

    let server = Server::start();
    let digits = file("01-short-weekday-headings");
    for text in [digits.replace("1,2,3,4,5,6,7", "M,T,W,T,F,S,S"), digits] {
        refusal(&server, &text, "", "3 questions");

        let layout = r#"LAYOUT '{"columns":{"M":"monday","W":"wednesday","F":"friday"}}'"#;
        assert_loads(&server, &text, layout, COUNT, "28");
    }
    let ticks = timetable("Mon,Tue,Wed,Thr,Fri", "X,X,X,✓,X");
    refusal(&server, &ticks, "", r#"column "Thr" is not used"#);
}

#[test]
fn a_terminal_beside_five_weekdays_is_no_question() {
    let server = Server::start();
    for cells in ["X,X,X,X,X,6", "1,1,1,1,1,7"] {
        assert_loads(&server, &timetable("Mon,Tue,Wed,Thu,Fri,Terminal", cells), "", COUNT, "10");
    }
}

#[test]
fn ditto_marks_cancel_no_flight() {
    let text = file("07-next-version-ditto-marks");
    refusal(&Server::start(), &text, "", "the quoted cell in lines 4 to 5");

    let server = server_with(&file("00-first-version"), COMPLETE);
    for text in [text.replace(',', ";"), text.replace('\n', "\r\n"), text.clone()] {
        refusal(&server, &text, COMPLETE, "lines 4 to 5 seems to have a flight");
    }
    let later = text.replace("slot requested", "\"slot\nrequested\"");
    refusal(&server, &later, COMPLETE, "lines 5 to 6 seems to have a flight");
    let early = file("00-first-version").replace(",Remarks", "").replace(",\n", "\n");
    let early = early.replace("Flight", "Flight,Remarks").replace(",ARN,OSL", ",\",ARN,OSL");
    let early = early.replace(",OSL,ARN", ",\",OSL,ARN");
    refusal(&server, &early, COMPLETE, "lines 4 to 5 seems to have a flight");

    let remark =
        |text: &str| file("00-first-version").replacen(",\n", &format!(",\"{text}\"\n"), 1);
    let output = load(&server, &remark("slot requested,\nnot confirmed"), COMPLETE, "");
    assert!(output.success && !output.err.contains("WARNING"), "{}", output.err);
    let long = remark("tea, coffee, juice, water, wine,\nbeer, nuts, crisps, fruit");
    let asked = refusal(&server, &long, COMPLETE, "lines 2 to 3");
    let options = format!("{COMPLETE}, {}", answer(&asked, "is one value"));
    assert_loads(&server, &long, &options, COUNT, "112");
}

#[test]
fn ditto_marks_in_any_list_are_a_question() {
    let server = server_with(&file("fleet"), "");
    refusal(&server, &file("09-checks-with-ditto-marks"), "", "lines 3 to 4");
}

#[test]
fn a_mistyped_weekday_cancels_no_flight() {
    let server = server_with(&file("00-first-version"), COMPLETE);
    for heading in ["Thr", "Tue", "4", "Cargo"] {
        let text = file("10-next-version-thr").replace("Thr", heading);
        let asked = refusal(&server, &text, COMPLETE, "may have days of operation");
        let options = format!("{COMPLETE}, {}", answer(&asked, "as Thursday"));
        assert_loads(&server, &text, &options, COUNT, "112");
    }
}

#[test]
fn a_flight_in_further_columns_is_not_cancelled() {
    let inbound = "RB411,CPH,ARN,09:00,10:15,2027-09-06,2027-09-19";
    let both = format!("{TIMETABLE},Days\n{OUTBOUND},daily\n{inbound},daily");
    let server = server_with(&both, COMPLETE);
    for (headings, cells) in [
        ("Flight,From,To,STD (local),STA (local)", "RB411,CPH,ARN,09:00,10:15"),
        ("Return flight,Return STD,Return STA", "411,09:00,10:15"),
        ("Inbound,Orig,Dest,Dep,Arr", "RB411,CPH,ARN,09:00,10:15"),
    ] {
        let text = timetable(&format!("Days,{headings}"), &format!("daily,{cells}"));
        refusal(&server, &text, &format!("{COMPLETE}, CANCEL_LIMIT 100"), "answers each question");
    }
}

#[test]
fn an_export_is_refused_without_the_advice_to_disguise_it() {
    let text = timetable("Days,Export stamp", "daily,");
    let refused = refusal(&Server::start(), &text, COMPLETE, "so it is an export");
    assert!(!refused.err.contains("remove"), "{}", refused.err);
}

#[test]
fn a_question_about_missing_columns_offers_other_tables() {
    let server = server_with(&file("fleet"), "");
    let text = file("14-checks-with-finish");
    let asked = refusal(&server, &text, "TIME_MODE utc", "the table of the rows is not certain");
    assert!(asked.err.contains("Load them as Fleet"), "{}", asked.err);

    let options = format!("TIME_MODE utc, {}", answer(&asked, "Load them as Maintenance"));
    let asked = refusal(&server, &text, &options, "Maintenance needs the column End");
    assert!(!layouts(&asked).iter().any(|it| it.contains(r#""Finish Time":null"#)), "{asked:?}");

    let options = format!("TIME_MODE utc, {}", answer(&asked, "as End"));
    let asked = refusal(&server, &text, &options, "\"Location\"");
    let options = format!("TIME_MODE utc, {}", answer(&asked, "as Airport"));
    let ends = "SELECT to_char(ends_at, 'DD HH24:MI') FROM maintenance_periods ORDER BY 1;";
    assert_eq!(load(&server, &text, &options, ends).out, "07 03:00\n09 04:15\n");

    let legs = "Flight,Date,From,To,STD (UTC),Reg\nRB1,2027-09-06,ARN,CPH,08:00,SE-XQA";
    let asked = refusal(&server, legs, "", "needs the column STA");
    assert!(!asked.err.contains("Load them as"), "{}", asked.err);
}

#[test]
fn a_fleet_list_asks_only_about_possible_ground_times() {
    let server = Server::start();
    let airplanes = "SELECT count(*) FROM airplanes;";
    assert_loads(&server, &file("16-fleet-with-fuel-flow"), "", airplanes, "2");
    assert_loads(&server, &file("17-fleet-with-hours"), "", airplanes, "1");

    let with = |headings: &str, cells: &str| format!("Reg,Type,{headings}\nSE-XQD,738,{cells}");
    for (heading, cell) in [("Flight hours", "21400:30"), ("Burn (kg/h)", "450")] {
        assert_loads(&server, &with(heading, cell), "", airplanes, "1");
    }
    assert_loads(&server, &with("MGT,Cleaning time", "40,0:20"), "", airplanes, "1");
    for (heading, cell) in [("Stand time", "0:45"), ("Buffer (min)", "45")] {
        refusal(&server, &with(heading, cell), "", "as Minimum ground time");
    }

    let visits = with("Entered,Released", "2027-09-06 21:00Z,2027-09-07 03:00Z");
    refusal(&server, &visits, "", "the table of the rows is not certain");
}
