//! Tests that the board of a small fleet is readable in a window of 1,280 by 800 pixels.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;

use super::board::wait_for_labels;
use super::forms::shuttle;
use super::previews::{first_leg, select};
use super::{BOARD, asked, bar, enter, line, look};

fn board_with(more: &str, view: &str) -> (Server, Browser) {
    let (server, _) = shuttle();
    asked(&server, more);
    let browser = enter(&server);
    browser.resize(1280, 800);
    look(&server, &browser, view);
    (server, browser)
}

#[test]
#[ignore = "slow"]
fn rows_fill_the_window_and_bars_show_their_stations() {
    let (server, browser) = board_with(
        "UPDATE rotations SET name = 'RB100 FRA 2026-11-02'; UPDATE legs SET arrival_time = arrival_time + '15 min'",
        "from=2026-11-02T00:00",
    );
    browser.keys("1");
    wait_for_labels(&browser, &["RB100", "FRA–MUC", "0:45"]);
    assert_eq!(
        browser.run("return [...labels].filter(it => it.startsWith('RB100 FRA'))"),
        serde_json::json!([])
    );
    let hours =
        format!("return {BOARD}.layout.headOf({BOARD}.lines[0], ...{BOARD}.layout.averaged).hours");
    let before = browser.run(&hours);
    select(&server, &browser, 101);
    assert_eq!(browser.run(&hours), before, "the card does not change the block hours per day");
    browser.press("Local time");
    wait_for_labels(&browser, &["07:00-08:15"]);
    look(&server, &browser, "from=2026-11-02T00:00");
    browser.press("Week");
    wait_for_labels(&browser, &["MUC", "FRA"]);

    let fitted = bar(&browser, &first_leg(&server, 100)).height;
    look(&server, &browser, "from=2026-11-02T00:00&lines=normal&colours=route");
    assert!(fitted > 1.5 * bar(&browser, &first_leg(&server, 100)).height);
}

#[test]
#[ignore = "slow"]
fn local_axis_has_the_time_zone_of_the_busiest_airport() {
    let (_server, browser) = board_with(
        "INSERT INTO airports (code, time_zone)
         SELECT unnest(ARRAY['AGP', 'BCN', 'MAD', 'PMI']), 'Europe/Madrid'",
        "from=2026-11-02T00:00",
    );
    browser.press("Local time");
    assert_eq!(browser.run("return document.querySelector('select.zone').value"), "Europe/Berlin");
}

#[test]
#[ignore = "slow"]
fn week_of_fifteen_aircraft_shows_destinations() {
    let (_server, browser) = board_with(
        "INSERT INTO airplanes (registration) SELECT 'D-X' || n FROM generate_series(1, 14) n;
         INSERT INTO rotations (name) SELECT 'X' || n FROM generate_series(1, 14) n;
         INSERT INTO airplane_rotations (registration, rotation) SELECT 'D-' || name, name \
         FROM rotations WHERE name LIKE 'X%';
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, \
             departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT id, 'RB', 900 + substr(name, 2)::int, '2026-11-03', 'FRA', 'HAM', \
             '2026-11-03 08:00Z', '2026-11-03 09:00Z'
         FROM rotations WHERE name LIKE 'X%'",
        "from=2026-11-02T00:00",
    );
    browser.press("Week");
    browser.wait(&format!("{BOARD}.drawn().lines.length >= 15"));
    wait_for_labels(&browser, &["HAM"]);
    assert_eq!(browser.run("return labels.has('901')"), false, "numbers do not mix with airports");
}

#[test]
#[ignore = "slow"]
fn week_starts_on_the_monday_of_the_first_legs_in_the_month() {
    let (_server, browser) =
        board_with("DELETE FROM legs WHERE day_of_origin < '2026-11-11'", "from=2026-11-11T00:00");
    browser.open(&browser.address().replace("2026-11-11", "2026-11-01"));
    browser.press("Month");
    browser.wait(&format!("{BOARD}.isFar"));
    browser.run(&format!("return {BOARD}.settled()"));
    browser.press("Week");
    browser.wait(&format!(
        "location.search.includes('from=2026-11-09') && {BOARD}.drawn().legs.length"
    ));
}

#[test]
#[ignore = "slow"]
fn a_drag_warns_of_an_idle_aircraft_at_another_station() {
    let (server, browser) = board_with(
        "UPDATE airplanes SET aircraft_type = '320'; \
         INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-CCCC', '320');
         INSERT INTO rotations (name) VALUES ('Idle'); \
         INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-BBBB', 'Idle');
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, \
             departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT id, 'RB', 9, '2026-09-01', 'FRA', 'HAM', '2026-09-01 08:00Z', \
             '2026-09-01 09:00Z' FROM rotations WHERE name = 'Idle'",
        "from=2026-11-02T00:00",
    );
    select(&server, &browser, 100);
    browser.keys("m");
    browser.wait(
        "document.querySelector('.offers').innerText.replace(/\\s/g, '') === 'Available:D-CCCC'",
    );
    browser.press("Close");
    // The row below the only flying aircraft shows the idle ones.
    let height = browser.run(&format!("return {BOARD}.lineHeight")).as_f64().unwrap();
    browser.click_at((60.0, line(&browser, "D-AAAA") + height));
    let (x, y) = bar(&browser, &first_leg(&server, 100)).middle();
    browser.grab(&[(x, y), (x, y + 10.0), (x, line(&browser, "D-BBBB"))]);
    browser.wait(&format!(
        "{BOARD}.parts.said.textContent.includes('Station mismatch: RB9 arrives HAM')"
    ));
}

#[test]
#[ignore = "slow"]
fn a_schedule_of_three_hours_counts_as_one_day() {
    let (_server, browser) =
        board_with("DELETE FROM legs WHERE day_of_origin > '2026-11-02'", "from=2026-11-02T00:00");
    browser.keys("1");
    wait_for_labels(&browser, &["RB100"]);
    let hours =
        format!("return {BOARD}.layout.headOf({BOARD}.lines[0], ...{BOARD}.layout.averaged).hours");
    assert_eq!(browser.run(&hours), "2:00");
}
