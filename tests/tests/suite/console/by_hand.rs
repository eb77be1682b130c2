//! Tests of keeping the assignments that planners have made by hand.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;
use serde_json::{Value, json};

use super::previews::{await_saving, open_with, preview, select};
use super::{BOARD, Client, asked, bar, keep_picture, leg, line, look, with_board};
use crate::suite::planning::routing::{ANY_TURNS, TAILS, schedule};

const VIEW: &str = "from=2026-11-02T00:00";

/// Starts a server on which D-A flies RB1 to RB4, D-B flies RB5 and RB6, and D-C nothing.
fn three_airplanes() -> Server {
    let server = Server::start();
    let spare = "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-C', '320');";
    server.psql(&(schedule() + spare + ANY_TURNS)).expect_success();
    server
}

fn moving(flights: &str, rotation: &str) -> String {
    format!(
        "UPDATE legs SET rotation_id = (SELECT id FROM rotations WHERE name = '{rotation}')
        WHERE flight_number IN ({flights})"
    )
}

/// Saves a change as the board does, in the schedule with the address `base`. Returns its id.
fn by_hand(client: &Client, base: &str, sql: &str) -> String {
    let change = json!({ "statements": [{ "sql": sql }], "by_hand": true });
    let answer = client.post(&format!("{base}/api/change"), &change);
    answer.json()["change"].as_str().unwrap_or_else(|| panic!("{}", answer.body)).to_owned()
}

/// Returns the flight and the airplane of each listed leg that arrives after a time.
fn listed_after(client: &Client, base: &str, time: &str) -> String {
    let answer = client.get(&format!("{base}/api/by-hand?from=2026-11-02T{time}Z&to=infinity"));
    let legs = answer.json()["legs"].as_array().cloned();
    let name = |leg: &Value| format!("{} {}", leg[2], leg[1]).replace('"', "");
    legs.unwrap_or_else(|| panic!("{}", answer.body))
        .iter()
        .map(name)
        .collect::<Vec<_>>()
        .join(", ")
}

fn listed(client: &Client, base: &str) -> String {
    listed_after(client, base, "00:00")
}

#[test]
fn a_leg_counts_while_it_is_on_the_airplane_that_a_planner_gave_it() {
    let server = three_airplanes();
    let client = Client::with_key(&server, "rotabase");
    asked(&server, &moving("2", "D-B"));
    assert_eq!(listed(&client, ""), "");

    let change = by_hand(&client, "", &moving("1", "D-B"));
    assert_eq!(listed(&client, ""), "RB1 D-B");
    assert_eq!(listed_after(&client, "", "09:00"), "");
    asked(&server, &format!("CALL undo('{change}')"));
    assert_eq!(listed(&client, ""), "");

    // The airplane counts, not the rotation.
    asked(&server, "INSERT INTO rotations (name) VALUES ('Early')");
    asked(
        &server,
        "INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-B', 'Early')",
    );
    asked(&server, &moving("1", "Early"));
    assert_eq!(listed(&client, ""), "RB1 D-B");
    asked(&server, &moving("1", "D-B"));
    asked(
        &server,
        "DELETE FROM airplane_rotations WHERE rotation = 'D-B';
        INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-C', 'D-B')",
    );
    assert_eq!(listed(&client, ""), "");
}

#[test]
fn a_rotation_counts_with_the_legs_that_it_had() {
    let server = three_airplanes();
    let client = Client::with_key(&server, "rotabase");
    let id = asked(&server, "SELECT id FROM rotations WHERE name = 'D-B'");
    let path = format!("/data/rotations/assign?key={id}&registration=D-C");
    client.submit_form(&path, &client.open(&path).confirmation()).shows(&["Saved"]);
    asked(&server, &moving("1", "D-B"));
    assert_eq!(listed(&client, ""), "RB5 D-C, RB6 D-C");
}

#[test]
fn an_automatic_ferry_flight_counts_only_after_an_edit() {
    let server = three_airplanes();
    let client = Client::with_key(&server, "rotabase");
    asked(
        &server,
        "INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
        VALUES ('D-C', 'FRA', '2026-11-02 00:00Z', '2026-11-02 01:00Z'), ('D-C', 'CGN', '2026-11-02 06:00Z', '2026-11-04 00:00Z');
        CALL plan_season('-infinity', replan => true, ferry_cost => 40)",
    );
    by_hand(&client, "", &moving("1, 9001", "D-B"));
    assert_eq!(listed(&client, ""), "RB1 D-B");

    asked(
        &server,
        "UPDATE legs SET arrival_time = arrival_time + '5 minutes' WHERE flight_number = 9001",
    );
    assert_eq!(listed(&client, ""), "RB9001 D-B, RB1 D-B");
}

#[test]
fn a_scenario_adds_its_steps_to_the_changes_of_the_plan() {
    let server = three_airplanes();
    let client = Client::with_key(&server, "rotabase");
    by_hand(&client, "", &moving("1", "D-B"));
    asked(&server, "CALL create_scenario('x'); CALL create_scenario('y')");
    let step = by_hand(&client, "/scenario:x", &moving("2", "D-B"));
    assert_eq!(listed(&client, "/scenario:x"), "RB1 D-B, RB2 D-B");
    assert_eq!(listed(&client, ""), "RB1 D-B");

    let revert = json!({ "statements": [], "reverts": step });
    assert_eq!(client.post("/scenario:x/api/change", &revert).status, 200);
    assert_eq!(listed(&client, "/scenario:x"), "RB1 D-B");

    let handover = "DELETE FROM airplane_rotations WHERE rotation = 'D-B';
        INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-C', 'D-B')";
    by_hand(&client, "/scenario:y", handover);
    assert_eq!(listed(&client, "/scenario:y"), "RB1 D-C, RB5 D-C, RB6 D-C");
}

#[test]
fn planning_keeps_a_swap_unless_the_planner_releases_it() {
    // Only D-A can fly RB7 and RB8, and must then continue with RB3 instead of RB5.
    const OPEN_LEGS: &str = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport,
            arrival_airport, departure_time, arrival_time, aircraft_type)
        VALUES ('RB', 7, '2026-11-02', 'FRA', 'HAM', '2026-11-02 11:30Z', '2026-11-02 12:15Z', '320'),
            ('RB', 8, '2026-11-02', 'HAM', 'FRA', '2026-11-02 12:45Z', '2026-11-02 13:30Z', '320');
        INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
        VALUES ('D-B', 'FRA', '2026-11-02 06:00Z', '2026-11-02 12:00Z');";
    let server = Server::start();
    server.psql(&(schedule() + OPEN_LEGS + ANY_TURNS)).expect_success();
    let [three, five] = [3, 5].map(|it| leg(&server, &format!("flight_number = {it}")));
    let (server, browser) = with_board(server, &format!("{VIEW}&leg={three}&leg={five}"));
    browser.wait(&format!("{BOARD}.picked.size === 2"));
    open_with(&browser, "x");
    preview(&browser, "4 legs change aircraft");
    save(&browser);

    look(&server, &browser, VIEW);
    browser.press("Plan season");
    browser.wait_for_text("Keep 4 assignments made by hand");
    assert!(!preview(&browser, "2 legs stay unassigned").contains("reversed"));
    browser.click("dialog[open] .kept summary");
    browser.click(&format!("dialog[open] [value='{five}']"));
    browser.wait_for_text("Keep 3 of 4 assignments made by hand");
    keep_picture(&browser, "kept");

    browser.click("dialog[open] [name=keep]");
    let summary = preview(&browser, "2 legs assigned");
    assert!(summary.starts_with("4 assignments made by hand are reversed"), "{summary}");
    let details = browser.wait("document.querySelector('dialog[open] .details').textContent");
    assert_eq!(details.as_str().unwrap().matches("RB5").count(), 1, "{details}");
    keep_picture(&browser, "reversed");
    save(&browser);
    assert_eq!(asked(&server, TAILS), "1A 2A 3A 4A 5B 6B 7A 8A");
}

#[test]
#[ignore = "slow"]
fn a_repair_leads_with_the_dragged_leg_that_it_takes_away() {
    let (server, browser) = with_board(three_airplanes(), VIEW);
    let id = select(&server, &browser, 6);
    let (x, y) = bar(&browser, &id).middle();
    browser.grab(&[(x, y), (x, line(&browser, "D-A"))]);
    await_saving(&browser, || browser.drop());

    open_with(&browser, "a");
    browser.wait_for_text("Keep 1 assignment made by hand");
    let summary = preview(&browser, "reversed");
    assert!(summary.starts_with("1 assignment made by hand is reversed"), "{summary}");
    let heading =
        browser.wait("document.querySelector('dialog[open] .details').firstChild.textContent");
    assert_eq!(heading, "Assignments made by hand that are reversed");
    assert!(!browser.text().contains("was taken from"));
}

fn save(browser: &Browser) {
    await_saving(browser, || browser.click("dialog[open] button[type=submit]"));
}
