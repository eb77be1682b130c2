//! Creates, edits, copies and cancels legs and series on the board, and assigns rotations.

use rotabase_tests::browser::{Browser, Place, key};
use rotabase_tests::server::Server;
use serde_json::json;

use super::previews::{
    State, VIEW, await_saving, first_leg, open_with, preview, save_as_previewed, select,
    small_schedule, tone,
};
use super::{BOARD, asked, bar, enter, line, look, said};

/// The `WebDriver` codes of two more keys.
const DELETE: char = '\u{E017}';
const F10: char = '\u{E03A}';

pub(super) fn right_click(browser: &Browser, (x, y): Place) {
    for kind in ["mousePressed", "mouseReleased"] {
        let event = json!({ "type": kind, "x": x, "y": y, "button": "right", "clickCount": 1 });
        browser.devtools("Input.dispatchMouseEvent", &event);
    }
}

/// Replaces the values of the open dialog's fields. Dates and lists are set directly, because the keys that they
/// accept depend on the locale.
pub(super) fn enter_values(browser: &Browser, values: &[(&str, &str)]) {
    for (name, value) in values {
        let selector = format!("dialog[open] [name={name}]");
        if browser.wait(&format!("document.querySelector('{selector}').type")) == "text" {
            browser.fill(&selector, value);
        } else {
            let script =
                "const input = document.querySelector(arguments[0]); input.value = arguments[1];
                input.dispatchEvent(new Event('input', { bubbles: true }))";
            browser.run_with(script, &[json!(selector), json!(value)]);
        }
    }
}

/// Extends the open dialog's series to the end of the small schedule, which adds legs with another local time.
pub(super) fn include_other_times(browser: &Browser, legs: u32) {
    browser.wait("document.querySelector('dialog[open] [name=period_to]').value");
    enter_values(browser, &[("period_to", "2026-11-01")]);
    browser.wait_for_text(&format!("Include {legs} legs with other times"));
    browser.click("dialog[open] [name=other_times]");
}

/// Returns the legs of a flight with their times in UTC.
pub(super) fn flight(server: &Server, number: u32) -> String {
    let sql = format!(
        "SELECT day_of_origin, departure_airport || arrival_airport, to_char(departure_time, 'DD HH24:MI'),
            to_char(arrival_time, 'DD HH24:MI'), aircraft_type, service_type, registration
         FROM legs LEFT JOIN airplane_rotations USING (rotation_id) WHERE flight_number = {number} ORDER BY 1"
    );
    asked(server, &sql)
}

#[test]
#[ignore = "slow"]
fn first_leg_is_created_on_an_empty_board() {
    let server = Server::start();
    let browser = enter(&server);
    browser.click(".edit-tools:not([hidden]) button:last-child");
    preview(&browser, "Enter the airline code");
    let values = [
        ("time_mode", "local"),
        ("flight", "x1 7a"),
        ("from", "fra"),
        ("to", "jfk"),
        ("std", "2230"),
        ("sta", "25:00"),
    ];
    enter_values(&browser, &values);
    preview(&browser, "Enter the STA");
    enter_values(&browser, &[("sta", "06:15"), ("date", "2030-05-01")]);
    assert_eq!(save_as_previewed(&server, &browser, "1 leg added"), [1, 0, 0]);
    assert_eq!(asked(&server, "SELECT carrier, suffix FROM legs"), "X1|A");
    assert_eq!(flight(&server, 7), "2030-05-01|FRAJFK|01 20:30|02 10:15||J|");
    assert_eq!(tone(&browser), "success");
    bar(&browser, &first_leg(&server, 7));
}

#[test]
#[ignore = "slow"]
fn new_series_keeps_its_local_time_across_a_clock_change() {
    let (server, browser) = small_schedule();
    let (x, y) = bar(&browser, &first_leg(&server, 301)).middle();
    right_click(&browser, (x + 150.0, y));
    browser.press("New leg or series");
    // The row provides the origin, the aircraft and its type.
    enter_values(
        &browser,
        &[
            ("time_mode", "local"),
            ("flight", "RB500"),
            ("to", "DXB"),
            ("std", "21:00"),
            ("sta", "05:30"),
        ],
    );
    browser.click("dialog[open] [value=series]");
    enter_values(&browser, &[("period_from", "2026-10-23"), ("period_to", "2026-10-26")]);
    // The first day of the period is already selected.
    browser.click("dialog[open] [name=day1]");
    assert_eq!(save_as_previewed(&server, &browser, "2 legs added"), [2, 1, 0]);
    let wanted = "2026-10-23|FRADXB|23 19:00|24 01:30|320|J|D-B\n2026-10-26|FRADXB|26 20:00|27 02:30|320|J|D-B";
    assert_eq!(flight(&server, 500), wanted);
}

#[test]
#[ignore = "slow"]
fn editing_writes_only_the_changed_fields() {
    let (server, browser) = small_schedule();
    look(&server, &browser, &format!("{VIEW}&times=local"));
    select(&server, &browser, 154);
    open_with(&browser, "e");
    browser.click("dialog[open] [value=series]");
    enter_values(&browser, &[("flight", "RB156"), ("aircraft_type", "351"), ("service_type", "C")]);
    browser.press("Daily");
    include_other_times(&browser, 8);
    assert_eq!(save_as_previewed(&server, &browser, "14 legs edited"), [14, 0, 0]);
    // The series has two local times, and both remain.
    let times = "SELECT DISTINCT departure_time::time, aircraft_type, service_type FROM legs WHERE flight_number = 156";
    assert_eq!(asked(&server, times), "06:00:00|351|C");

    // The STA follows the STD, and a new destination breaks the continuity.
    browser.press("Edit");
    enter_values(&browser, &[("time_mode", "utc"), ("std", "05:00"), ("to", "DOH")]);
    assert_eq!(save_as_previewed(&server, &browser, "1 leg retimed (−1:00) and edited"), [1, 1, 0]);
    assert!(flight(&server, 156).starts_with("2026-10-19|FRADOH|19 05:00|19 11:00|351|C|D-A\n"));

    browser.press("Edit");
    enter_values(&browser, &[("sta", "20:00")]);
    preview(&browser, "overlap");
    browser.wait("document.querySelector('dialog[open] button[type=submit]').disabled");
}

#[test]
#[ignore = "slow"]
fn legs_and_series_are_copied_and_cancelled() {
    let (server, browser) = small_schedule();
    look(&server, &browser, &format!("{VIEW}&times=local"));
    let original = State::of(&server);
    select(&server, &browser, 154);
    open_with(&browser, "c");
    preview(&browser, "2 new duplicate flight numbers");
    enter_values(&browser, &[("flight", "RB158")]);
    browser.click("dialog[open] [value=series]");
    assert_eq!(save_as_previewed(&server, &browser, "6 legs added"), [6, 0, 0]);
    assert!(flight(&server, 158).starts_with("2026-10-19|FRADXB|19 06:00|19 12:00|359|J|\n"));

    browser.wait(&format!("{BOARD}.picked.has('{}')", first_leg(&server, 158)));
    browser.chord(&[key::SHIFT], F10);
    browser.press("Cancel leg or series");
    browser.click("dialog[open] [value=series]");
    assert_eq!(save_as_previewed(&server, &browser, "6 legs cancelled"), [6, 0, 0]);
    assert_eq!(State::of(&server), original);

    select(&server, &browser, 400);
    browser.chord(&[key::SHIFT], key::RIGHT);
    open_with(&browser, "c");
    enter_values(&browser, &[("date", "2026-10-26")]);
    assert_eq!(save_as_previewed(&server, &browser, "2 legs added"), [2, 0, 0]);
    assert!(flight(&server, 401).ends_with("2026-10-26|HAMMUC|26 18:00|26 19:20|320|J|"));

    look(&server, &browser, VIEW);
    select(&server, &browser, 155);
    open_with(&browser, &DELETE.to_string());
    assert_eq!(save_as_previewed(&server, &browser, "1 leg cancelled"), [1, 1, 0]);
}

#[test]
#[ignore = "slow"]
fn ferry_flight_resolves_a_station_mismatch() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 301);
    await_saving(&browser, || browser.press("Insert ferry flight MUC–HAM"));
    said(&browser, "1 station mismatch resolved · no new violation");
    let ferry = "2026-10-19|MUCHAM|19 07:30|19 08:50|320|P|D-B";
    assert_eq!(flight(&server, 9001), ferry);
    assert_eq!(asked(&server, "SELECT count(*) FROM schedule_violations"), "0");
    await_saving(&browser, || browser.chord(&[key::CONTROL], 'z'));

    // A link only opens the form.
    look(&server, &browser, &format!("leg={}&do=ferry", first_leg(&server, 200)));
    assert_eq!(save_as_previewed(&server, &browser, "1 ferry flight added"), [1, 0, 1]);
    assert_eq!(flight(&server, 9001), ferry);
}

#[test]
#[ignore = "slow"]
fn ferry_flight_waits_for_a_curfew_or_names_the_closure_that_it_breaks() {
    let (server, browser) = small_schedule();
    for (closure, notice) in [
        ("'ham', NULL, NULL, NULL, 'd-b'", "The aircraft is banned from HAM"),
        ("'HAM', '10:00', '09:00', NULL, NULL", "break the curfew of HAM (10:00–09:00 local)"),
        ("'HAM', 'late', 'early', NULL, NULL", "Closures were not checked"),
        ("'MUC', '23:00', '09:40', '320', NULL", "avoid the curfew of MUC"),
    ] {
        let view = "planning_closures (airport, closes, opens, aircraft_type, registration)";
        let other_type = "'MUC', NULL, NULL, '359', NULL";
        asked(
            &server,
            &format!("CREATE OR REPLACE VIEW {view} AS VALUES ({closure}), ({other_type})"),
        );
        look(&server, &browser, VIEW);
        select(&server, &browser, 200);
        open_with(&browser, "y");
        browser.wait_for_text(notice);
    }

    assert_eq!(save_as_previewed(&server, &browser, "1 ferry flight added"), [1, 0, 1]);
    assert_eq!(flight(&server, 9001), "2026-10-19|MUCHAM|19 07:40|19 09:00|320|P|D-B");
}

#[test]
#[ignore = "slow"]
fn ferry_flight_that_does_not_fit_offers_to_delay_the_next_leg() {
    let (server, browser) = small_schedule();
    let earlier = "UPDATE legs SET departure_time = '2026-10-19 08:00Z' WHERE flight_number = 301";
    server.psql(earlier).expect_success();
    look(&server, &browser, VIEW);
    select(&server, &browser, 200);
    open_with(&browser, "y");
    browser.wait_for_text("The ferry flight takes 1:20 plus ground times");
    assert_eq!(
        save_as_previewed(&server, &browser, "1 ferry flight added · 1 leg retimed"),
        [2, 0, 1]
    );
    assert!(flight(&server, 301).starts_with("2026-10-19|HAMFRA|19 09:20|"));
}

#[test]
#[ignore = "slow"]
fn rotation_is_assigned_by_dragging_and_from_a_list() {
    let (server, browser) = small_schedule();
    let aircraft =
        "SELECT string_agg(registration, ' ') FROM airplane_rotations WHERE rotation = 'Spare'";
    let y = bar(&browser, &first_leg(&server, 400)).middle().1;
    browser.grab(&[(60.0, y), (80.0, y - 3.0)]);
    // A separate WebDriver move names no button, which ends the pointer capture.
    let y = line(&browser, "D-C");
    let event = json!({ "type": "mouseMoved", "x": 300, "y": y, "button": "left", "buttons": 1 });
    browser.devtools("Input.dispatchMouseEvent", &event);
    browser.wait_for_text("2 legs assigned to D-C\n1 rotation assigned\nno new violation");
    await_saving(&browser, || Browser::drop(&browser));
    assert_eq!(asked(&server, aircraft), "D-C");

    select(&server, &browser, 400);
    open_with(&browser, "r");
    browser.click("dialog[open] option[value=D-B]");
    assert_eq!(save_as_previewed(&server, &browser, "2 legs change aircraft"), [2, 1, 0]);
    assert_eq!(asked(&server, aircraft), "D-B");
    browser.press("More");
    browser.press("Assign rotation");
    browser.click("dialog[open] option[value='no aircraft']");
    assert_eq!(save_as_previewed(&server, &browser, "1 rotation unassigned"), [2, 0, 1]);
    assert_eq!(asked(&server, aircraft), "");
}

#[test]
#[ignore = "slow"]
fn unassign_button_saves_at_once() {
    let (server, browser) = small_schedule();
    let leg = select(&server, &browser, 301);
    browser.press("More");
    await_saving(&browser, || browser.press("Unassign"));
    assert_eq!(asked(&server, "SELECT id FROM open_legs"), leg);
    await_saving(&browser, || browser.chord(&[key::CONTROL], 'z'));
    assert_eq!(asked(&server, "SELECT id FROM open_legs"), "");
}
