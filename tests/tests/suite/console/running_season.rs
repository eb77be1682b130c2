//! A planner edits a season that has begun, and whose airports have no stored time zones.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;

use super::editing::enter_values;
use super::import_page::choose;
use super::previews::{open_with, preview, save_as_previewed};
use super::{BOARD, asked, empty, enter_as, keep_picture, leg, look};

/// The flight, date, route, STD and STA of the legs that a preview adds or changes.
const PREVIEWED: &str = "return [...document.querySelectorAll('dialog[open] .listing:not([aria-label*=ancelled]) tbody tr')]
    .map(row => [...row.cells].slice(0, 5).map(it => (it.querySelector('ins') ?? it).textContent).join('|')).join('\\n')";

/// Returns the date that is some days from today.
fn day(server: &Server, days: i32) -> String {
    asked(server, &format!("SELECT current_date + {days}"))
}

/// Returns a sheet with a weekly flight that has departed three times, and operates twice more.
fn season(server: &Server) -> String {
    let rows = "SELECT format('RB1,%s,BZO,FCO,09:30,11:00', current_date + days) FROM generate_series(-18, 10, 7) days";
    format!("Flight,Date,From,To,STD (local),STA (local)\n{}\n", asked(server, rows))
}

/// Imports the season as a planner, without registering its airports.
fn imported() -> (Server, Browser) {
    let server = Server::start();
    asked(&server, "CREATE ROLE anna LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO anna");
    let (browser, directory) = (enter_as(&server, "anna", ""), tempfile::tempdir().unwrap());
    browser.resize(1366, 800);
    browser.wait_for_text("or a spreadsheet");
    browser.press("Import a schedule");
    choose(&browser, &directory, "season.csv", season(&server));
    browser.click("#decision:not([hidden]) #accept");
    browser.wait(&format!("{BOARD}.drawn().legs.length"));
    browser.press("Local time");
    browser.wait("document.querySelector('select.zone').value === 'Europe/Rome'");
    (server, browser)
}

/// Opens the Edit form for the first leg that meets a condition.
fn edit(server: &Server, browser: &Browser, condition: &str) {
    look(server, browser, &format!("leg={}", leg(server, condition)));
    browser.wait(&format!("{BOARD}.picked.size"));
    open_with(browser, "e");
}

/// Saves the form, and checks the legs that meet a condition. Their local times must be `times` and those of the
/// preview, both by their UTC offsets and in Central European Time.
fn save_with_times(server: &Server, browser: &Browser, condition: &str, times: &str) {
    let previewed = browser.run(PREVIEWED);
    save_as_previewed(server, browser, "leg");
    for clock in ["'UTC' + END_utc_offset * interval '1 minute'", "'Europe/Vienna'"] {
        let [std, sta] = ["departure", "arrival"].map(|end| {
            format!("to_char(END_time AT TIME ZONE {clock}, 'HH24:MI')").replace("END", end)
        });
        let sql = format!(
            "SELECT carrier || flight_number, to_char(day_of_origin, 'Dy FMDD Mon'), departure_airport || '–' || arrival_airport,
                {std}, {sta} FROM legs WHERE {condition} ORDER BY departure_time"
        );
        let stored = asked(server, &sql);
        assert_eq!(previewed, stored);
        assert!(stored.lines().all(|it| it.ends_with(times)), "{stored}");
    }
}

#[test]
#[ignore = "slow"]
fn a_new_destination_and_a_new_weekday_are_stored_at_the_previewed_local_times() {
    const DEPARTED: &str = "SELECT id, revision FROM legs WHERE departure_time < now() ORDER BY id";
    let (server, browser) = imported();
    let departed = asked(&server, DEPARTED);
    // Any 36 weeks contain a clock change.
    let (first, last) = (day(&server, 4), day(&server, 4 + 35 * 7));

    // The focus is still on the toolbar.
    open_with(&browser, "i");
    browser.click("dialog[open] [value=series]");
    enter_values(
        &browser,
        &[("flight", "RB7"), ("from", "BZO"), ("to", "VIE"), ("std", "0900"), ("sta", "1010")],
    );
    enter_values(&browser, &[("period_from", &first), ("period_to", &last)]);
    assert_eq!(preview(&browser, "36 legs added"), "36 legs added (unassigned) · no new violation");
    assert!(!browser.text().contains("become unassigned"));
    keep_picture(&browser, "destination");
    assert!(!browser.text().contains("SQL"));
    save_with_times(&server, &browser, "flight_number = 7", "09:00|10:10");
    assert!(!browser.text().contains("SQL"));

    edit(&server, &browser, "flight_number = 1");
    browser.click("dialog[open] [value=series]");
    browser.wait_for_text("Departed legs stay unchanged");
    let today = browser.wait("document.querySelector('[name=period_from]').value");
    let weekdays =
        "SELECT extract(isodow FROM min(day_of_origin)) FROM legs GROUP BY flight_number";
    for weekday in asked(&server, weekdays).lines() {
        browser.click(&format!("dialog[open] [name=day{weekday}]"));
    }
    enter_values(&browser, &[("period_to", &last), ("period_from", &day(&server, -14))]);
    assert!(preview(&browser, "4 legs cancelled").starts_with("2 departed legs affected"));
    let heading = browser.wait("document.querySelector('dialog[open] .details h3').textContent");
    assert_eq!(heading, "Departed legs that are cancelled");
    keep_picture(&browser, "departed");
    enter_values(&browser, &[("period_from", today.as_str().unwrap())]);
    assert!(preview(&browser, "36 legs added").starts_with("2 legs cancelled"));
    keep_picture(&browser, "weekday");
    let upcoming = "flight_number = 1 AND departure_time > now()";
    save_with_times(&server, &browser, upcoming, "09:30|11:00");
    assert_eq!(asked(&server, DEPARTED), departed);
    assert_eq!(asked(&server, "SELECT count(time_zone) FROM airports"), "0");
}

#[test]
#[ignore = "slow"]
fn forms_ask_for_an_unknown_zone_and_offsets_follow_a_new_date_or_airport() {
    const NEW_LEG: &str = "flight_number = 8";
    let (server, browser) = imported();
    open_with(&browser, "i");
    enter_values(
        &browser,
        &[
            ("flight", "RB8"),
            ("from", "BZO"),
            ("to", "XXA"),
            ("std", "0900"),
            ("sta", "1010"),
            ("date", "2030-01-15"),
        ],
    );
    preview(&browser, "Choose the time zone of XXA");
    keep_picture(&browser, "zone");
    enter_values(&browser, &[("zone_XXA", "Europe/Vienna")]);
    preview(&browser, "1 leg added");
    save_with_times(&server, &browser, NEW_LEG, "09:00|10:10");

    edit(&server, &browser, NEW_LEG);
    enter_values(&browser, &[("date", "2030-07-15")]);
    preview(&browser, "Choose the time zone of XXA");
    enter_values(&browser, &[("zone_XXA", "Europe/Vienna"), ("from", "VIE")]);
    preview(&browser, "and edited");
    save_with_times(&server, &browser, NEW_LEG, "VIE–XXA|09:00|10:10");

    // A leg's own offset takes precedence over the known zone, as in an import.
    asked(&server, &format!("UPDATE legs SET departure_utc_offset = 0 WHERE {NEW_LEG}"));
    edit(&server, &browser, NEW_LEG);
    assert_eq!(browser.wait("document.querySelector('[name=std]').value"), "07:00");
}

#[test]
fn previews_of_pages_start_with_the_departed_legs() {
    const IMPORT: &str = "/data/load?format=auto&update=true";
    let (server, client) = empty();
    let file = season(&server);
    client.submit_form(IMPORT, &file).shows(&["5 new"]);
    let preview = |file: &str| client.submit_form(&format!("{IMPORT}&preview=true"), file);
    preview(&file).shows(&["5 unchanged"]).lacks("departed");
    preview(&file.replace("09:30", "09:40")).shows(&["imported yet 3 departed legs affected"]);
}
