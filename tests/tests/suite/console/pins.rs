//! Tests of the pins that keep a planner's assignments in every plan.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

use super::editing::enter_values;
use super::import_page::choose;
use super::previews::{await_saving, first_leg, open_with, preview, select};
use super::scenarios::asked_in;
use super::{BOARD, Client, asked, bar, enter, keep_picture, line, look, open_page, with_board};
use crate::suite::planning::routing::{ANY_TURNS, TAILS, schedule};

const VIEW: &str = "from=2026-11-02T00:00";

const PINNED: &str =
    "SELECT string_agg(flight_number::text, ' ' ORDER BY flight_number) FROM legs WHERE is_pinned";

const REPLAN: &str = "CALL plan_season('-infinity', replan => true, ferry_cost => 40)";

/// Starts a server on which D-A flies RB1 to RB4, D-B flies RB5 and RB6, and D-C nothing.
fn three_airplanes() -> Server {
    let server = Server::start();
    let spare = "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-C', '320');";
    server.psql(&(schedule() + spare + ANY_TURNS)).expect_success();
    server
}

/// Like [`three_airplanes`]. D-B then flies the automatic RB9001 to a check.
fn with_ferry_flight() -> Server {
    let server = three_airplanes();
    let check = "INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
        VALUES ('D-B', 'MUC', '2026-11-02 20:00Z', '2026-11-04 00:00Z');
        UPDATE legs SET departure_time = '2026-11-02 20:00Z', arrival_time = '2026-11-02 21:00Z'
        WHERE flight_number = 4";
    asked(&server, &format!("{check}; CALL plan_season(ferry_cost => 40)"));
    assert_eq!(asked(&server, TAILS), "1A 2A 3A 4A 5B 6B 9001B");
    server
}

fn save(browser: &Browser) {
    await_saving(browser, || browser.click("dialog[open] button[type=submit]"));
}

/// Opens the board with the first legs of some flights selected.
fn pick(server: &Server, browser: &Browser, flights: &[u32]) {
    let legs: Vec<_> = flights.iter().map(|it| format!("leg={}", first_leg(server, *it))).collect();
    look(server, browser, &format!("{VIEW}&{}", legs.join("&")));
    browser.wait(&format!("{BOARD}.picked.size === {}", flights.len()));
}

/// Confirms the preview on the page at `path`.
fn confirm(client: &Client, path: &str) {
    client.submit_form(path, &client.open(path).confirmation()).shows(&["Saved"]);
}

fn rotation(server: &Server, name: &str) -> String {
    asked(server, &format!("SELECT id FROM rotations WHERE name = '{name}'"))
}

#[test]
fn the_data_page_pins_an_assigned_rotation_without_its_automatic_ferry_flight() {
    let server = with_ferry_flight();
    let (client, id) = (Client::with_key(&server, "rotabase"), rotation(&server, "D-B"));
    asked(&server, &format!("UPDATE legs SET rotation_id = '{id}' WHERE flight_number = 9001"));
    confirm(&client, &format!("/data/rotations/assign?key={id}&registration=D-C"));
    assert_eq!(asked(&server, PINNED), "5 6");

    confirm(&client, &format!("/data/airplane_rotations/preview?do=delete&key=D-C+{id}"));
    assert_eq!(asked(&server, PINNED), "");

    // An edited ferry flight is the planner's.
    let edit = "UPDATE legs SET arrival_time = arrival_time + '5 min' WHERE flight_number = 9001";
    asked(&server, edit);
    confirm(&client, "/data/airplane_rotations/preview?do=insert&registration=d-c&rotation=D-B");
    assert_eq!(asked(&server, PINNED), "5 6 9001");
}

#[test]
fn a_move_with_its_pins_is_one_row_of_the_review() {
    let server = three_airplanes();
    let (client, id) = (Client::with_key(&server, "rotabase"), rotation(&server, "D-B"));
    asked(&server, "CALL create_scenario('s')");
    confirm(&client, &format!("/scenario:s/data/rotations/assign?key={id}&registration=D-C"));
    asked_in(&server, "s", "UPDATE legs SET is_pinned = true WHERE flight_number = 1");
    assert_eq!(asked_in(&server, "s", PINNED), "1 5 6");

    let rows = ["2 changed rows", "D-B: D-B to D-C moved", "RB1 FRA–MUC 08:00 pinned"];
    let review = client.open("/scenario:s/changes").shows(&rows).lacks("RB5");
    let form = review.submission("Drop…", "").1;
    client.submit_form("/scenario:s/scenario/decide", &form).shows(&["1 changed row"]);
    assert_eq!(asked_in(&server, "s", PINNED), "1");
    assert_eq!(asked_in(&server, "s", TAILS), "1A 2A 3A 4A 5B 6B");
}

#[test]
#[ignore = "slow"]
fn assignments_of_a_scenario_survive_the_next_file_a_restart_and_every_plan() {
    const ON_321: &str = "SELECT count(*) FROM airplane_legs WHERE registration = 'D-B'";
    let file = |last_day, minutes| {
        let record = |flight, airports, departure| Record {
            flight,
            variation: 1,
            sequence: 1,
            period: ("02NOV26", last_day, "1234567"),
            airports,
            minutes: (departure, departure + 60),
            aircraft_type: "320",
        };
        let flights = [record(1, ("FRA", "MUC"), minutes), record(2, ("MUC", "FRA"), 720)];
        ssim::file("RB", "02NOV26", last_day, &flights)
    };
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let mut server = Server::start_on(&data, &[]);
    let fleet =
        "INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '0:30'), ('MUC', '0:30');
        INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320'), ('D-B', '321')";
    asked(&server, &format!("{fleet}; COPY ssim FROM STDIN;\n{}\\.\n", file("08NOV26", 540)));
    asked(&server, "CALL plan_season(); CALL create_scenario('s')");

    // Planning takes unpinned legs back from an airplane of another type.
    let browser = enter(&server);
    let [one, two] = [1, 2].map(|it| first_leg(&server, it));
    open_page(&server, &browser, &format!("/scenario:s/?{VIEW}&leg={one}&leg={two}"));
    browser.wait(&format!("{BOARD}.picked.size === 2"));
    open_with(&browser, "m");
    enter_values(&browser, &[("aircraft", "D-B")]);
    preview(&browser, "2 legs change aircraft");
    save(&browser);
    browser.press("Review and merge");
    browser.press("Merge into the plan…");
    browser.click("button[value=save]");
    server.wait_for_output(PINNED, "1 2");

    open_page(&server, &browser, "/data");
    choose(&browser, &directory, "next.ssim", file("15NOV26", 550));
    browser.click("#decision:not([hidden]) #accept");
    server.wait_for_output("SELECT count(*) FROM legs", "28");
    drop(browser);
    server.terminate();

    let (server, browser) = with_board(Server::start_on(&data, &[]), VIEW);
    open_with(&browser, "b");
    browser.wait_for_text("Unpin the 2 pinned legs in this period");
    preview(&browser, "14 legs assigned");
    save(&browser);
    assert_eq!(asked(&server, ON_321), "2");
    asked(&server, REPLAN);
    assert_eq!(asked(&server, ON_321), "2");
    asked(&server, &format!("UPDATE legs SET is_pinned = false; {REPLAN}"));
    assert_eq!(asked(&server, ON_321), "0");
}

#[test]
#[ignore = "slow"]
fn planning_keeps_a_swap_and_offers_to_unpin_it_if_more_legs_would_fly() {
    // Only D-A can fly RB7 and RB8, and must then continue with RB3 instead of RB5.
    const OPEN_LEGS: &str = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport,
            arrival_airport, departure_time, arrival_time, aircraft_type)
        VALUES ('RB', 7, '2026-11-02', 'FRA', 'HAM', '2026-11-02 11:30Z', '2026-11-02 12:15Z', '320'),
            ('RB', 8, '2026-11-02', 'HAM', 'FRA', '2026-11-02 12:45Z', '2026-11-02 13:30Z', '320');
        INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
        VALUES ('D-B', 'FRA', '2026-11-02 06:00Z', '2026-11-02 12:00Z');";
    let server = Server::start();
    server.psql(&(schedule() + OPEN_LEGS + ANY_TURNS)).expect_success();
    let browser = enter(&server);
    pick(&server, &browser, &[3, 5]);
    open_with(&browser, "x");
    preview(&browser, "4 legs change aircraft");
    save(&browser);
    assert_eq!(asked(&server, PINNED), "3 4 5 6");

    look(&server, &browser, VIEW);
    browser.press("Plan season");
    browser.wait_for_text("Unpin the 4 pinned legs in this period");
    assert!(!preview(&browser, "2 legs stay unassigned").contains("pinned"));
    browser.wait_for_text("Without the 4 pins, 2 more legs would fly.");
    keep_picture(&browser, "pins");

    browser.click("dialog[open] .hint button");
    let summary = preview(&browser, "2 legs assigned");
    assert!(summary.starts_with("4 pinned legs leave their aircraft"), "{summary}");
    assert_eq!(asked(&server, PINNED), "3 4 5 6");
    save(&browser);
    assert_eq!([TAILS, PINNED].map(|it| asked(&server, it)), ["1A 2A 3A 4A 5B 6B 7A 8A", ""]);
}

#[test]
#[ignore = "slow"]
fn a_repair_leads_with_the_dragged_leg_that_it_takes_away() {
    let (server, browser) = with_board(three_airplanes(), VIEW);
    let id = select(&server, &browser, 6);
    let (x, y) = bar(&browser, &id).middle();
    browser.grab(&[(x, y), (x, line(&browser, "D-A"))]);
    await_saving(&browser, || browser.drop());
    assert_eq!(asked(&server, PINNED), "6");

    open_with(&browser, "a");
    browser.wait_for_text("Unpin the 1 pinned leg in this period");
    let summary = preview(&browser, "pinned");
    assert!(summary.starts_with("1 pinned leg leaves its aircraft"), "{summary}");
    browser.wait_for_text("RB6/02NOV26 VIE-FRA was taken from aircraft D-A");
}

#[test]
#[ignore = "slow"]
fn the_card_the_menu_and_the_keys_pin_and_unpin_the_selection() {
    let (server, browser) = with_board(with_ferry_flight(), VIEW);
    let expect = |pinned: &str| {
        assert_eq!(asked(&server, PINNED), pinned);
        let count = pinned.split_whitespace().count();
        browser.wait(&format!("{BOARD}.drawn().pins.length === {count}"));
    };
    select(&server, &browser, 1);
    await_saving(&browser, || browser.press("Pin"));
    browser.wait_for_text("Planning keeps its aircraft");
    expect("1");

    pick(&server, &browser, &[1, 2, 3]);
    browser.press("More");
    await_saving(&browser, || browser.press("Pin"));
    browser.wait_for_text("3 pinned");
    expect("1 2 3");
    keep_picture(&browser, "pinned");
    await_saving(&browser, || browser.press("Undo"));
    expect("1");
    await_saving(&browser, || browser.keys("U"));
    expect("");

    pick(&server, &browser, &[5, 6, 9001]);
    open_with(&browser, "m");
    enter_values(&browser, &[("aircraft", "D-C")]);
    preview(&browser, "3 legs change aircraft");
    save(&browser);
    expect("5 6");

    pick(&server, &browser, &[6]);
    browser.press("More");
    await_saving(&browser, || browser.press("Unassign"));
    expect("5");
}
