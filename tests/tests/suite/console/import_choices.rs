//! Tests of the import form's questions, remembered choices and registration of airports.

use rotabase_tests::browser::{Browser, key};
use rotabase_tests::server::Server;
use serde_json::json;
use tempfile::TempDir;

use super::files::upload;
use super::import_page::choose;
use super::{Client, asked, empty, enter, enter_as, keep_picture};

const DEPARTURES: &str =
    "SELECT flight_number, to_char(departure_time, 'MM-DD HH24:MI') FROM legs ORDER BY 1, 2";

const AIRPORTS: &str = "SELECT code, minimum_ground_time, time_zone FROM airports ORDER BY 1";

/// A file that states neither its time mode nor the order of its dates.
const AMBIGUOUS: &str = "Flight,Date,From,To,STD,STA\nRB1,02/12/2026,FRA,MUC,08:00,09:00\n";

const IS_DISABLED: &str = "document.querySelector('#decision:not([hidden]) #accept').disabled";

/// A file with a cancelled flight, and with later dates that no column takes.
const WITH_STATUS: &str = "Flight,Date,From,To,STD (UTC),STA (UTC),Status,Invoiced
RB1,2026-11-02,FRA,MUC,08:00,09:00,Scheduled,2026-11-30\nRB2,2026-11-02,MUC,FRA,10:00,11:00,Cancelled,2026-11-30\n";

fn data_page() -> (Server, Browser, TempDir) {
    let server = Server::start();
    let browser = enter(&server);
    browser.press("Data");
    (server, browser, tempfile::tempdir().unwrap())
}

/// Waits until the preview has these figures.
fn figures(browser: &Browser, expected: &str) {
    browser.wait(&format!(
        "document.querySelector('#decision:not([hidden])') &&
            [...document.querySelectorAll('.figures li')].map(it => it.textContent).join(', ') === '{expected}'"
    ));
}

/// Waits until the preview has this number of new legs.
fn new_legs(browser: &Browser, count: u32) {
    browser.wait(&format!(
        "document.querySelector('#decision:not([hidden])') &&
            [...document.querySelectorAll('.figures li')].some(it => it.textContent === '{count} new')"
    ));
}

/// Selects the answer whose value contains `value`, once the previous preview is complete.
fn answer(browser: &Browser, value: &str) {
    browser.click(&format!("#outcome:not([inert]) .question input[value*='{value}']"));
}

/// Imports the first legs of a schedule, which opens the board.
fn accept_first(browser: &Browser) {
    browser.click("#decision:not([hidden]) #accept");
    browser.wait("location.pathname === '/'");
}

#[test]
#[ignore = "slow"]
fn questions_are_shown_as_choices_whose_answers_can_be_changed() {
    const SELECTED: &str = "[...document.querySelectorAll('#outcome:not([inert]) .question :checked')].map(it => it.value).sort().join()";
    let (server, browser, directory) = data_page();
    let selected = |values: &str| browser.wait(&format!("{SELECTED} === '{values}'"));
    choose(&browser, &directory, "week.csv", AMBIGUOUS);
    browser.wait_for_text("Answer the questions");
    let lacks_sql = || {
        let text = browser.text();
        assert!(
            !["TIME_MODE", "DATE_ORDER", "Warning"].iter().any(|it| text.contains(it)),
            "{text}"
        );
    };
    lacks_sql();
    answer(&browser, "mdy");
    selected("mdy");
    browser.wait(IS_DISABLED);
    answer(&browser, "utc");
    selected("mdy,utc");
    browser.wait_for_text("Thu 12 Feb");
    lacks_sql();
    answer(&browser, "dmy");
    browser.wait_for_text("Wed 2 Dec");
    answer(&browser, "local");
    selected("dmy,local");
    assert_eq!(browser.wait("document.querySelector('[name=time_mode]').value"), "local");
    accept_first(&browser);
    assert_eq!(asked(&server, DEPARTURES), "1|12-02 07:00");
}

#[test]
#[ignore = "slow"]
fn import_is_disabled_until_each_question_has_an_answer() {
    let (server, browser, directory) = data_page();
    browser.resize(1366, 800);
    choose(&browser, &directory, "week.csv", WITH_STATUS);
    browser.wait(IS_DISABLED);
    keep_picture(&browser, "questions");
    let counts = "return ['#outcome .question', '.question :checked', '.mapping .asked', '[data-answer]:not([hidden])']
        .map(it => document.querySelectorAll(it).length)";
    assert_eq!(browser.run(counts), json!([1, 0, 1, 0]));
    browser.fill("[name=note]", &key::ENTER.to_string());
    answer(&browser, "skip");
    browser.wait(IS_DISABLED);
    browser.press("Ignore the marked columns");
    new_legs(&browser, 1);
    keep_picture(&browser, "answered");
    assert!(!browser.text().contains("parts are ignored"));
    browser.run("scrollTo(0, 0)");
    browser.wait("document.querySelector('#accept').getBoundingClientRect().bottom < innerHeight");
    accept_first(&browser);
    assert_eq!(asked(&server, DEPARTURES), "1|11-02 08:00");
}

#[test]
#[ignore = "slow"]
fn placeholders_are_fields_and_no_layout_is_shown() {
    let (server, browser, directory) = data_page();
    let file = "Flight,Date,From,To,STD (IST),STA (IST),Type,Market
RB1,2026-11-02,DEL,BOM,08:00,10:00,320,DOM\nRB2,2026-11-02,BOM,DEL,11:00,13:00,Dornier 228,DOM\n";
    choose(&browser, &directory, "week.csv", file);
    browser.press("Ignore the marked columns");
    browser.wait("document.querySelector('#outcome:not([inert]) .question') && !document.querySelector('.asked')");
    keep_picture(&browser, "blanks");
    assert_eq!(browser.run("return document.body.textContent.includes('LAYOUT')"), false);

    browser.fill("[data-path*=STD]", "Asia/Kolkata");
    browser.fill("[data-path*=STA]", "Asia/Kolkata");
    browser.click(".blanks:has([data-path*=STD]) .fill");
    browser.wait("document.querySelector('#outcome:not([inert]) [data-answered]')");
    browser.fill("[data-path*=Dornier]", "D28");
    browser.click(".blanks:has([data-path*=Dornier]) .fill");
    new_legs(&browser, 2);
    accept_first(&browser);
    assert_eq!(asked(&server, DEPARTURES), "1|11-02 02:30\n2|11-02 05:30");
    assert_eq!(asked(&server, "SELECT aircraft_type FROM legs ORDER BY 1"), "320\nD28");
}

#[test]
#[ignore = "slow"]
fn an_answer_about_a_column_joins_the_layout() {
    let (server, browser, directory) = data_page();
    let file = "Flight,Date,From,To,STD (UTC),STA (UTC),Status,Muster
RB1,2026-11-02,FRA,MUC,08:00,09:00,Scheduled,320\nRB2,2026-11-02,MUC,FRA,10:00,11:00,Cancelled,321\n";
    choose(&browser, &directory, "week.csv", file);
    answer(&browser, "skip");
    browser.click(
        "#outcome:not([inert]):has([data-answered]) [data-heading=Muster] [value=aircraft_type]",
    );
    new_legs(&browser, 1);
    accept_first(&browser);
    assert_eq!(asked(&server, "SELECT flight_number, aircraft_type FROM legs"), "1|320");
}

#[test]
#[ignore = "slow"]
fn choices_are_offered_again_for_the_same_headings() {
    let (server, browser, directory) = data_page();
    let is_offered = || browser.text().contains("same headings");
    choose(&browser, &directory, "first.csv", "Reg;Kiste\nD-RBAA;320\n");
    browser.click("[data-heading=Kiste] [value=aircraft_type]");
    assert!(!is_offered());
    browser.click("#decision:not([hidden]) #accept");
    browser.wait_for_text("The file was imported");

    browser.open(&browser.address());
    choose(&browser, &directory, "other.csv", "Reg;Sitze\nD-RBAB;180\n");
    figures(&browser, "1 row, 1 new, 0 changed, 0 unchanged");
    assert!(!is_offered());
    let second = "Kiste;Reg\n321;D-RBAA\n319;D-RBAB\n";
    choose(&browser, &directory, "second.csv", second);
    browser.wait_for_text("same headings as first.csv");
    assert_eq!(browser.run("return document.querySelector('[data-heading=Kiste]').value"), "");
    browser.press("Use the same choices");
    figures(&browser, "2 rows, 1 new, 1 changed, 0 unchanged");
    browser.click("#accept");
    browser.wait_for_text("The file was imported");
    assert_eq!(
        asked(&server, "SELECT aircraft_type FROM airplanes ORDER BY registration"),
        "321\n319"
    );

    choose(&browser, &directory, "third.csv", second);
    browser.wait_for_text("same headings as second.csv");
    browser.press("Forget them");
    choose(&browser, &directory, "fourth.csv", "Kiste;Reg\n321;D-RBAC\n");
    browser.wait("document.querySelector('.asked [data-heading=Kiste]')");
    assert!(!is_offered());
}

#[test]
#[ignore = "slow"]
fn a_file_without_dates_takes_a_period_and_bad_rows_are_skipped() {
    let (server, browser, directory) = data_page();
    let file =
        "Flight,From,To,STD (UTC),STA (UTC)\nRB1,FRA,MUC,08:00,09:00\nRB2,MUC,FRA,soon,11:00\n";
    choose(&browser, &directory, "day.csv", file);
    browser.press("Enter the date");
    browser.keys("2027-01-14/2027-01-15\u{e007}");
    browser.wait_for_text("soon");
    browser.click("[name=skip]");
    browser.wait_for_text("1 skipped row");
    accept_first(&browser);
    assert_eq!(asked(&server, DEPARTURES), "1|01-14 08:00\n1|01-15 08:00");
}

#[test]
#[ignore = "slow"]
fn local_times_at_an_unknown_airport_ask_for_its_zone() {
    let (server, browser, directory) = data_page();
    let file = "Flight,Date,From,To,STD (local),STA (local)\nRB1,2026-11-02,XXA,FRA,08:00,11:00\n";
    choose(&browser, &directory, "week.csv", file);
    browser.fill(".question [data-code=XXA] .zone", "Lisbon");
    browser.press("Save time zones");
    browser.wait_for_text("1 airport is not registered");
    accept_first(&browser);
    assert_eq!(asked(&server, DEPARTURES), "1|11-02 08:00");
    assert_eq!(asked(&server, AIRPORTS), "XXA|00:00:00|Europe/Lisbon");
}

#[test]
fn api_returns_the_questions_and_the_layout_as_data() {
    let (server, client) = empty();
    let values = |query: &str, status: u16| -> Vec<String> {
        let response = upload(&client, query, AMBIGUOUS.as_bytes());
        assert_eq!(response.status, status, "{}", response.body);
        let body = response.json();
        assert!(body["layout"].is_object(), "{body}");
        let questions = body["questions"].as_array().unwrap().iter();
        let choices = questions.flat_map(|it| it["choices"].as_array().unwrap());
        choices.map(|it| format!("{}={}", it["parameter"], it["value"]).replace('"', "")).collect()
    };
    assert_eq!(values("time_mode=utc", 400), ["date_order=dmy", "date_order=mdy"]);
    assert_eq!(values("date_order=dmy", 400), ["time_mode=utc", "time_mode=local"]);
    assert_eq!(values("date_order=dmy&time_mode=utc&preview=true", 200), [""; 0]);

    let file = b"Flight,From,To,Foo,STA\nRB1,FRA,MUC,08:00,09:00\nRB2,FRA,MUC,soon,09:00\n";
    for query in [
        "time_mode=utc&date=2027-01-14&mapping={%220.3%22:%22departure_time%22}",
        "time_mode=utc&date=2027-01-15/2027-01-16&layout={%22columns%22:{%22Foo%22:%22departure_time%22}}",
    ] {
        assert_eq!(upload(&client, query, file).status, 400);
        let response = upload(&client, &format!("{query}&skip=true"), file);
        assert_eq!(response.json()["skipped_sheets"], json!([]), "{}", response.body);
    }
    assert_eq!(asked(&server, DEPARTURES), "1|01-14 08:00\n1|01-15 08:00\n1|01-16 08:00");
}

#[test]
#[ignore = "slow"]
fn one_press_registers_all_airports_with_their_zones() {
    let (server, browser, directory) = data_page();
    let rows = asked(
        &server,
        "SELECT format('RB%s,2026-11-02,XXA,%s,08:00,09:00', row_number() OVER (), code)
            FROM (SELECT code FROM known_airports ORDER BY code LIMIT 250) first",
    );
    choose(
        &browser,
        &directory,
        "hub.csv",
        format!("Flight,Date,From,To,STD (UTC),STA (UTC)\n{rows}"),
    );
    browser.fill(".default-minutes", "30");
    assert_eq!(browser.run("return document.querySelectorAll('tr[data-code]').length"), 200);
    browser.press("Register 251 airports");
    browser.wait_for_text("251 airports saved.");
    let stored =
        "SELECT count(*), count(a.time_zone), count(*) FILTER (WHERE a.time_zone = k.time_zone),
        min(minimum_ground_time) FROM airports a LEFT JOIN known_airports k USING (code)";
    assert_eq!(asked(&server, stored), "251|250|250|00:30:00");
}

#[test]
#[ignore = "slow"]
fn airports_are_registered_with_and_without_access_to_the_known_ones() {
    let (server, client) = empty();
    let file = b"Flight,Date,From,To,STD (UTC),STA (UTC)\nRB1,2026-11-02,FRA,XXA,08:00,09:00\n";
    assert_eq!(upload(&client, "", file).status, 200);
    // Only a user's view with the same name can deny access to the list.
    let hide = "CREATE ROLE ben LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO ben;
        CREATE VIEW known_airports AS SELECT 'FRA' AS code, 'Asia/Tokyo' AS time_zone";
    for (role, zone) in [("rotabase", "Europe/Berlin"), ("ben", "")] {
        if role == "ben" {
            asked(&server, hide);
        }
        let expected = format!("FRA|00:40:00|{zone}\nXXA|00:40:00|");
        Client::with_key(&server, role)
            .submit_form("/data/airports", "do=register&minimum_for_all=40");
        assert_eq!(asked(&server, AIRPORTS), expected, "{role}");
        asked(&server, "DELETE FROM airports");

        let browser = enter_as(&server, role, "");
        browser.press("Data");
        browser.fill(".default-minutes", "40");
        browser.press("Register 2 airports");
        browser.wait_for_text("2 airports saved.");
        assert_eq!(asked(&server, AIRPORTS), expected, "{role}");
        asked(&server, "DELETE FROM airports");
    }
}
