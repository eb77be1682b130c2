//! Compares the preview of each action on the board with the state that psql shows after saving it.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_tests::browser::{Browser, key};
use rotabase_tests::server::Server;
use serde_json::json;

use super::editing::include_other_times;
use super::{BOARD, Client, DAY, asked, bar, demo_as, line, look, said, with_board};

/// Two weeks around the end of daylight saving time in Europe. An A350 flies FRA-DXB-FRA daily. An A320 flies FRA-MUC
/// and then leaves from HAM. A second A320 is free, and the rotation `Spare` has no aircraft.
const SCHEDULE: &str = "
    INSERT INTO airports (code, minimum_ground_time, time_zone) VALUES ('FRA', '45 minutes', 'Europe/Berlin'),
        ('MUC', '30 minutes', 'Europe/Berlin'), ('HAM', '30 minutes', 'Europe/Berlin'), ('DXB', '1 hour', 'Asia/Dubai');
    INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '359'), ('D-B', '320'), ('D-C', '320');
    INSERT INTO rotations (name) VALUES ('Gulf'), ('Domestic'), ('Spare');
    INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-A', 'Gulf'), ('D-B', 'Domestic');
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time, aircraft_type)
    SELECT r.id, 'RB', flight, date '2026-10-19' + day, origin, destination,
        timestamptz '2026-10-19Z' + day * interval '24 hours' + departs,
        timestamptz '2026-10-19Z' + day * interval '24 hours' + arrives, planned
    FROM (VALUES ('Gulf', 154, 'FRA', 'DXB', interval '06:00', interval '12:00', '359', 13),
            ('Gulf', 155, 'DXB', 'FRA', '13:30', '20:00', '359', 13),
            ('Domestic', 200, 'FRA', 'MUC', '06:00', '07:00', '320', 0),
            ('Domestic', 301, 'HAM', 'FRA', '12:00', '13:10', '320', 0),
            ('Spare', 400, 'MUC', 'HAM', '15:00', '16:20', '320', 0),
            ('Spare', 401, 'HAM', 'MUC', '17:00', '18:20', '320', 0))
        AS leg (name, flight, origin, destination, departs, arrives, planned, last_day)
    JOIN rotations r ON r.name = leg.name JOIN generate_series(0, 13) day ON day <= last_day";

pub(super) const VIEW: &str = "from=2026-10-19T00:00&hour=30";

/// Starts a server with [`SCHEDULE`] and opens its first day on the board.
pub(super) fn small_schedule() -> (Server, Browser) {
    let server = Server::start();
    server.psql(SCHEDULE).expect_success();
    with_board(server, VIEW)
}

/// Returns the id of a flight's first leg.
pub(super) fn first_leg(server: &Server, flight: u32) -> String {
    super::leg(server, &format!("flight_number = {flight}"))
}

/// Selects a flight's first leg with a click.
pub(super) fn select(server: &Server, browser: &Browser, flight: u32) -> String {
    let leg = first_leg(server, flight);
    browser.click_at(bar(browser, &leg).middle());
    browser.wait(&format!("{BOARD}.picked.has('{leg}')"));
    leg
}

/// The legs with their aircraft, and the violations, as psql shows them.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct State {
    legs: BTreeMap<String, String>,
    violations: BTreeSet<String>,
}

impl State {
    pub(super) fn of(server: &Server) -> Self {
        let legs = "SELECT id, registration, rotation_id, carrier, flight_number, suffix, day_of_origin,
                departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type, service_type
            FROM legs LEFT JOIN airplane_rotations USING (rotation_id)";
        let violations = "SELECT kind, leg_id, CASE WHEN kind <> 'designator' THEN other_leg_id END
            FROM schedule_violations";
        let by_id = |row: &str| row.split_once('|').map(|(id, rest)| (id.into(), rest.into()));
        Self {
            legs: asked(server, legs).lines().filter_map(by_id).collect(),
            violations: asked(server, violations).lines().map(str::to_owned).collect(),
        }
    }

    /// Returns the numbers of changed legs, new violations and resolved violations in a later state.
    pub(super) fn changes_to(&self, after: &Self) -> [usize; 3] {
        let ids: BTreeSet<&String> = self.legs.keys().chain(after.legs.keys()).collect();
        [
            ids.into_iter().filter(|id| self.legs.get(*id) != after.legs.get(*id)).count(),
            after.violations.difference(&self.violations).count(),
            self.violations.difference(&after.violations).count(),
        ]
    }
}

/// Reads the numbers of [`State::changes_to`] from a text such as `9 legs retimed · 2 new short turns`.
pub(super) fn numbers_in(text: &str) -> [usize; 3] {
    let (mut numbers, mut updated, mut total) = ([0; 3], 0, None);
    for part in text.split(" · ") {
        let Some((count, rest)) = part.split_once(' ') else { continue };
        let Ok(count) = count.replace(',', "").parse::<usize>() else { continue };
        if rest.starts_with("leg") {
            match rest.split(' ').nth(1) {
                Some("added" | "cancelled") => numbers[0] += count,
                Some("in") => total = Some(count),
                Some("stay" | "stays") => {}
                _ => updated = count.max(updated),
            }
        } else if matches!(rest, "ferry flight added" | "ferry flights added") {
            numbers[0] += count;
        } else if rest.starts_with("new ") {
            numbers[1] += count;
        } else if rest.ends_with(" resolved") {
            numbers[2] += count;
        }
    }
    numbers[0] = total.unwrap_or(numbers[0] + updated);
    numbers
}

/// Waits for the preview of the open dialog's current input, and returns its lines, which must contain `wanted`.
pub(super) fn preview(browser: &Browser, wanted: &str) -> String {
    let output = "[...document.querySelector('dialog[open] .preview[aria-busy=false]')
        .querySelectorAll('output:not(:has(li)), output li')].map(it => it.textContent).join(' · ')";
    let summary = browser.wait(&format!("{output}.includes({}) && {output}", json!(wanted)));
    summary.as_str().unwrap().to_owned()
}

/// Saves the open dialog and checks that its preview, which must contain `wanted`, was the outcome. Returns the numbers
/// of changed legs, new violations and resolved violations.
pub(super) fn save_as_previewed(server: &Server, browser: &Browser, wanted: &str) -> [usize; 3] {
    let summary = preview(browser, wanted);
    let before = State::of(server);
    await_saving(browser, || browser.click("dialog[open] button[type=submit]"));
    let outcome = before.changes_to(&State::of(server));
    assert_eq!(numbers_in(&summary), outcome, "{summary}");
    outcome
}

/// Runs an action that saves a change, and waits until the board shows the change.
pub(super) fn await_saving(browser: &Browser, action: impl FnOnce()) {
    browser.run(&format!(
        "window.isSaved = false; {BOARD}.addEventListener('saved', () => window.isSaved = true, {{ once: true }})"
    ));
    action();
    browser.wait("window.isSaved");
}

/// Presses a shortcut and waits for its dialog.
pub(super) fn open_with(browser: &Browser, shortcut: &str) {
    browser.keys(shortcut);
    browser.wait("document.querySelector('dialog.planning[open]')");
}

/// Returns the style of the message in the status bar.
pub(super) fn tone(browser: &Browser) -> String {
    browser.wait(&format!("{BOARD}.parts.status.dataset.tone")).as_str().unwrap().to_owned()
}

#[test]
#[ignore = "slow"]
fn swap_previews_the_legs_of_later_rotations() {
    let (server, browser) = demo_as("anna");
    let [one, two] = ["D-RBCA", "D-RBCC"].map(|airplane| {
        let sql = format!(
            "SELECT id FROM airplane_legs WHERE registration = '{airplane}' \
                 AND departure_airport = 'FRA'
             AND departure_time >= '2026-11-03 11:00Z' ORDER BY departure_time LIMIT 1"
        );
        asked(&server, &sql)
    });
    look(&server, &browser, &format!("from=2026-11-03T00:00&filter=type:320&leg={one}&leg={two}"));
    browser.wait(&format!("{BOARD}.picked.size === 2"));
    browser.press("Swap aircraft");
    super::editing::enter_values(&browser, &[("until", "")]);
    let [legs, ..] = save_as_previewed(&server, &browser, "legs change aircraft");

    // The swap pins each leg that it moves, also beyond the two rotations in which it begins.
    let pinned = "SELECT count(*), count(DISTINCT rotation_id) > 2 FROM legs WHERE is_pinned";
    assert_eq!(asked(&server, pinned), format!("{legs}|t"));
}

#[test]
#[ignore = "slow"]
fn retiming_previews_series_and_propagated_delays() {
    let (server, browser) = small_schedule();
    look(&server, &browser, &format!("{VIEW}&times=local"));
    select(&server, &browser, 154);
    open_with(&browser, "t");
    browser.keys(&format!("+45{}1-5", key::TAB));
    include_other_times(&browser, 5);
    let headline = "10 legs retimed (largest shift +0:45)";
    assert_eq!(save_as_previewed(&server, &browser, headline), [10, 10, 0]);
    assert_eq!(tone(&browser), "warning");
    open_with(&browser, "t");
    browser.keys("+10");
    browser.click("dialog[open] .body > label.tick:last-of-type");
    assert_eq!(save_as_previewed(&server, &browser, "2 legs retimed"), [2, 0, 1]);
    assert_eq!(tone(&browser), "success");
}

#[test]
#[ignore = "slow"]
fn moving_to_another_type_warns_without_a_violation() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 154);
    open_with(&browser, "m");
    browser.keys("D-C");
    preview(&browser, "1 leg changes aircraft");
    browser.wait_for_text("Type mismatch: 1 leg planned for 359 on D-C (320)");
    assert_eq!(save_as_previewed(&server, &browser, "no new violation"), [1, 0, 0]);
    assert_eq!(asked(&server, "SELECT registration FROM type_mismatches"), "D-C");
    said(&browser, "Type mismatch");
    assert_eq!(tone(&browser), "warning");
    // A drag shows the same warning before the drop.
    let (x, y) = bar(&browser, &first_leg(&server, 155)).middle();
    browser.grab(&[(x, y), (x, y + 10.0), (x, line(&browser, "D-C"))]);
    said(&browser, "RB155 assigned to D-C · ✓ no new violation · ⚠ Type mismatch: 1 leg");
    await_saving(&browser, || Browser::drop(&browser));
    assert_eq!(asked(&server, "SELECT count(*) FROM type_mismatches"), "2");
}

#[test]
#[ignore = "slow"]
fn planning_a_season_previews_and_explains_its_result() {
    let (server, browser) = small_schedule();
    let unassign = "UPDATE legs SET rotation_id = NULL; DELETE FROM rotations;
        DELETE FROM airplanes WHERE registration = 'D-A'";
    server.psql(unassign).expect_success();
    look(&server, &browser, VIEW);
    open_with(&browser, "b");
    let summary = preview(&browser, "4 legs assigned");
    let tables =
        "[...document.querySelectorAll('dialog[open] table')].map(it => it.innerText).join('\\n')";
    let previewed = browser.wait(tables);
    assert!(previewed.as_str().unwrap().contains("No aircraft of this type\t28"), "{previewed}");
    assert_eq!(save_as_previewed(&server, &browser, "4 legs assigned"), [4, 0, 0]);
    assert!(!summary.contains("rotation"), "{summary}");
}

#[test]
#[ignore = "slow"]
fn undo_from_history_asks_first_and_ctrl_z_reverts_it() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 200);
    await_saving(&browser, || browser.keys(&format!(".{}", key::ENTER)));
    let before = State::of(&server);
    // The only change to RB154 is the one that created the whole schedule.
    select(&server, &browser, 154);
    browser.keys("h");
    browser.press("Undo this change");
    browser.press("Include the later changes");
    preview(&browser, "32 legs cancelled");
    browser.chord(&[], key::ESCAPE);
    browser.wait("!document.querySelector('dialog.planning')");
    assert_eq!(State::of(&server), before);

    browser.press("Undo this change");
    browser.press("Include the later changes");
    assert_eq!(save_as_previewed(&server, &browser, "32 legs cancelled"), [32, 0, 1]);
    await_saving(&browser, || browser.chord(&[key::CONTROL], 'z'));
    assert_eq!(State::of(&server), before);
}

#[test]
#[ignore = "slow"]
fn undo_asks_first_after_a_change_outside_the_board() {
    let (server, browser) = small_schedule();
    let original = State::of(&server);
    select(&server, &browser, 200);
    await_saving(&browser, || browser.keys(&format!(".{}", key::ENTER)));
    let retimed = State::of(&server);
    await_saving(&browser, || browser.click(".edit-tools button[title^=Undo]"));
    assert_eq!(State::of(&server), original);
    await_saving(&browser, || browser.click(".edit-tools button[title^=Redo]"));
    assert_eq!(State::of(&server), retimed);

    server.psql("INSERT INTO airports (code) VALUES ('VIE')").expect_success();
    browser.chord(&[key::CONTROL], 'z');
    browser.wait_for_text("Undo this change?");
    assert_eq!(save_as_previewed(&server, &browser, "1 leg retimed"), [1, 0, 0]);
    assert_eq!(State::of(&server), original);
}

#[test]
#[ignore = "slow"]
fn change_that_no_longer_matches_its_preview_is_not_saved() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 154);
    open_with(&browser, "t");
    browser.keys("+30");
    preview(&browser, "no new violation");
    let stricter = "UPDATE airports SET minimum_ground_time = '90 minutes' WHERE code = 'DXB'";
    server.psql(stricter).expect_success();
    let before = State::of(&server);
    browser.chord(&[], key::ENTER);
    browser.wait_for_text("the schedule changed after the preview");
    assert_eq!(State::of(&server), before);
    assert_eq!(save_as_previewed(&server, &browser, "1 new short turn"), [1, 1, 0]);
}

#[test]
#[ignore = "slow"]
fn measured_effects_equal_the_outcome_of_any_statement() {
    let server = Server::demo(DAY, &[]);
    let client = Client::with_key(&server, "rotabase");
    for sql in [
        "UPDATE airports SET minimum_ground_time = '2 hours' WHERE code = 'MUC'",
        "UPDATE airplanes SET minimum_ground_time = '3 hours' WHERE registration = 'D-RBCA'",
        "UPDATE airplanes SET aircraft_type = '789' WHERE registration = 'D-RBAA'",
        "UPDATE legs SET flight_number = 232 WHERE flight_number = 230",
        "DELETE FROM airplanes WHERE registration = 'D-RBBC'",
        "DELETE FROM legs WHERE flight_number = 200",
        "UPDATE legs SET rotation_id = NULL WHERE day_of_origin = '2026-11-09'",
        "CALL chain_open_legs(); CALL assign_open_rotations()",
        "UPDATE legs SET service_type = service_type WHERE flight_number = 870",
    ] {
        let before = State::of(&server);
        let mismatches = "SELECT id, registration, airplane_type FROM type_mismatches";
        let known = asked(&server, mismatches);
        let statements = json!([{ "sql": sql }]);
        let request = json!({ "statements": statements, "effects": true, "preview": true });
        let counts = client.post("/api/change", &request).json()["effects"]["counts"].clone();
        assert_eq!(State::of(&server), before, "{sql}");
        let request = json!({ "statements": statements, "previewed": counts });
        let saved = client.post("/api/change", &request);
        assert!(saved.status == 200 && saved.json()["outdated"].is_null(), "{sql}: {}", saved.body);
        let sum = |name: &str| -> u64 {
            let kinds = counts["violations"][name].as_object().unwrap();
            kinds.values().map(|count| count.as_u64().unwrap()).sum()
        };
        let previewed = json!([counts["legs"]["total"], sum("new"), sum("resolved")]);
        assert_eq!(previewed, json!(before.changes_to(&State::of(&server))), "{sql}");
        let new = asked(&server, mismatches).lines().filter(|row| !known.contains(row)).count();
        assert_eq!(counts["legs"]["mismatched"], json!(new), "{sql}");
    }
}

#[test]
fn resent_change_is_reported_as_saved_although_its_preview_is_outdated() {
    let server = Server::start_sharded();
    server.psql(SCHEDULE).expect_success();
    let client = Client::with_key(&server, "rotabase");
    let statements = json!([{ "sql": "DELETE FROM legs WHERE flight_number = 155" }]);
    let request = json!({ "statements": statements, "effects": true, "preview": true });
    let counts = client.post("/api/change", &request).json()["effects"]["counts"].clone();
    assert_eq!(counts["violations"]["new"], json!({ "continuity": 13 }));
    let send = |key: &str| {
        let request = json!({ "statements": statements, "previewed": counts, "key": key });
        let answer = client.post("/api/change", &request).json();
        (answer["change"].clone(), answer["outdated"].clone())
    };
    let first = send("one");
    assert!(first.0.is_string() && first.1.is_null(), "{first:?}");
    assert_eq!(send("one"), first);
    assert_eq!(send("two"), (json!(null), json!(1)));
}

#[tokio::test]
#[ignore = "slow"]
async fn a_change_of_locked_rows_names_the_lock() {
    let server = Server::start_sharded();
    server.psql(SCHEDULE).expect_success();
    let holder = server.connect().await;
    holder
        .batch_execute("BEGIN; SELECT 1 FROM legs WHERE flight_number = 155 FOR UPDATE")
        .await
        .unwrap();
    let statements = json!([{ "sql": "DELETE FROM legs WHERE flight_number = 155" }]);
    let client = Client::with_key(&server, "rotabase");
    let answer = client.post("/api/change", &json!({ "statements": statements })).json();
    assert_eq!(answer["message"], "another session has locked these rows");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_form_draws_its_change_beside_it_and_stays_until_it_is_saved() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 154);
    open_with(&browser, "m");
    browser.keys("D-C");
    preview(&browser, "1 leg changes aircraft");
    let left = "document.querySelector('dialog[open]').getBoundingClientRect().left";
    browser.wait(&format!("{BOARD}.surface.getBoundingClientRect().right <= {left}"));
    // The idle aircraft gets a row, on which the overlay draws the leg.
    let (x, _) = bar(&browser, &first_leg(&server, 154)).middle();
    let y = line(&browser, "D-C");
    let pixel = format!(
        "{BOARD}.sheet.over.getImageData({x}, {y} - {BOARD}.surface.getBoundingClientRect().top, 1, 1)"
    );
    browser.wait(&format!("{pixel}.data[3] === 255"));

    let holder = server.connect().await;
    holder.batch_execute("BEGIN; SELECT 1 FROM legs FOR UPDATE").await.unwrap();
    browser.keys(&format!("{}{}", key::ENTER, key::ESCAPE));
    browser.wait("document.querySelector('dialog[open] [type=submit]').textContent === 'Saving…'");
    holder.batch_execute("ROLLBACK").await.unwrap();
    browser.wait("!document.querySelector('dialog.planning')");
    assert_eq!(asked(&server, "SELECT registration FROM type_mismatches"), "D-C");
    browser.wait(&format!("!{BOARD}.planning.changes.layer.legs.length"));
}

#[test]
#[ignore = "slow"]
fn a_preview_does_not_refill_a_time_that_is_being_replaced() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 154);
    open_with(&browser, "e");
    browser.run("const { sta } = document.querySelector('dialog[open] form'); sta.value = ''; sta.form.dispatchEvent(new Event('input'))");
    preview(&browser, "Enter the STA");
}
