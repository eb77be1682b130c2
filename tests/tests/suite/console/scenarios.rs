//! Tests of scenarios in the console.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};
use serde_json::json;

use super::import_page::choose;
use super::previews::{await_saving, first_leg, open_with, preview, select};
use super::{BOARD, Client, FORM, asked, bar, enter, enter_as, line, look, open_page, post, said};
use crate::suite::planning::routing::{TAILS, schedule};

const VIEW: &str = "from=2026-11-02T00:00";

const PLANNERS: &str = "CREATE ROLE anna LOGIN; CREATE ROLE ben LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO anna, ben;";

/// Returns the output of a query in a scenario.
pub(super) fn asked_in(server: &Server, scenario: &str, sql: &str) -> String {
    let script = format!("SET rotabase.scenario = '{scenario}';\n{sql}");
    server
        .psql_with(&["-qAt", "-v", "ON_ERROR_STOP=1"], &script)
        .expect_success()
        .trim_end()
        .to_owned()
}

/// Returns the rows of a table on the page, with `|` between the first `columns` cells.
fn rows(browser: &Browser, table: &str, columns: usize) -> Vec<String> {
    let rows = browser.wait(&format!(
        "document.querySelector('{table}') && [...document.querySelectorAll('{table} tbody tr')]
            .map(row => [...row.cells].slice(0, {columns}).map(it => \
            it.innerText.trim()).join('|'))"
    ));
    rows.as_array().unwrap().iter().map(|row| row.as_str().unwrap().to_owned()).collect()
}

/// Drags a flight's leg to an airplane at the same time.
fn assign(server: &Server, browser: &Browser, flight: u32, airplane: &str) {
    let from = bar(browser, &first_leg(server, flight)).middle();
    browser.grab(&[
        from,
        (from.0, f64::midpoint(from.1, line(browser, airplane))),
        (from.0, line(browser, airplane)),
    ]);
    await_saving(browser, || browser.drop());
}

#[test]
#[ignore = "slow"]
fn two_planners_fly_a_route_with_one_airplane_less() {
    let server = Server::start();
    let later = "UPDATE legs SET departure_time = departure_time + interval '5 hours', arrival_time = arrival_time + interval '5 hours'
        WHERE flight_number > 4;";
    server.psql(&(schedule() + later + PLANNERS)).expect_success();
    let (anna, ben) = (enter_as(&server, "anna", ""), enter_as(&server, "ben", ""));
    look(&server, &anna, VIEW);
    anna.click("#scenarios summary");
    anna.press("Start scenario");
    anna.wait_for_text("Scenario what-if-1");
    anna.wait(&format!("{BOARD}.past.place.innerText.includes('No changes') && location.search"));
    ben.open(&anna.address());
    ben.wait(&format!("{BOARD}.parts.state.textContent === 'live' && {BOARD}.past.place.innerText.includes('No changes')"));

    assign(&server, &anna, 5, "D-A");
    ben.wait_for_text("1 leg changed · 1 reassigned");
    assign(&server, &ben, 6, "D-A");
    anna.wait_for_text("2 legs changed · 2 reassigned · 1 fewer aircraft in use");
    let marked = format!(
        "return {BOARD}.drawn().legs.filter(it => {BOARD}.past.effectOn({BOARD}.leg(it.id))).length"
    );
    assert_eq!(anna.run(&marked), json!(2));
    assert_eq!(asked(&server, TAILS), "1A 2A 3A 4A 5B 6B");
    await_saving(&anna, || anna.press("Undo"));
    assert_eq!(asked_in(&server, "what-if-1", TAILS), "1A 2A 3A 4A 5B 6A");
    await_saving(&anna, || anna.press("Redo"));

    anna.press("Review and merge");
    assert_eq!(
        rows(&anna, ".totals", 5),
        ["Plan|6|6:00|2|0", "Scenario|6|6:00|1|0", "Difference|||−1|"]
    );
    assert_eq!(
        rows(&anna, ".entries", 4),
        ["RB5|FRA–VIE|18:00|moved from D-B to D-A", "RB6|VIE–FRA|20:00|moved from D-B to D-A"]
    );
    anna.press("Merge into the plan…");
    anna.wait("document.querySelector('.effects').textContent.includes('no new violation')");
    select(&server, &ben, 6);
    open_with(&ben, "t");
    ben.keys("+10");
    preview(&ben, "1 leg");
    await_saving(&ben, || ben.click("dialog[open] button[type=submit]"));
    anna.click("button[value=save]");
    anna.wait_for_text("cannot be merged");
    anna.wait_for_text("The scenario has changed since you reviewed it.");
    assert_eq!(asked(&server, TAILS), "1A 2A 3A 4A 5B 6B");

    anna.press("Merge into the plan…");
    anna.click("button[value=save]");
    anna.wait("location.pathname.startsWith('/changes/') && !document.getElementById('scenario')");
    assert_eq!(asked(&server, TAILS), "1A 2A 3A 4A 5A 6A");
    ben.wait(&format!("{BOARD}.past.place.innerText.includes('No changes')"));
    ben.press("Undo");
    said(&ben, "was not reverted");
    anna.press("Undo this change…");
    anna.click("button[value=save]");
    anna.wait_for_text("undo of an earlier change");
    assert_eq!(asked(&server, TAILS), "1A 2A 3A 4A 5B 6B");
}

#[test]
#[ignore = "slow"]
fn each_conflict_is_decided_for_the_scenario_or_the_plan() {
    const LEGS: &str = "SELECT string_agg(flight_number || '@' || to_char(departure_time, 'HH24:MI')
        || CASE WHEN rotation_id IS NULL THEN ' open' ELSE '' END, ', ' ORDER BY flight_number) FROM legs";
    let shift = |flight: u32, by: &str| {
        format!(
            "UPDATE legs SET departure_time = departure_time + '{by}', arrival_time = arrival_time + '{by}' WHERE flight_number = {flight};\n"
        )
    };
    let server = Server::start();
    asked(&server, &(schedule() + "CALL create_scenario('a/b');"));
    asked_in(
        &server,
        "a/b",
        &[
            shift(1, "5 min"),
            shift(2, "2 hours"),
            shift(4, "5 min"),
            shift(5, "5 min"),
            shift(6, "5 min"),
        ]
        .concat(),
    );
    asked(
        &server,
        &[
            &*shift(1, "10 min"),
            &shift(3, "-90 min"),
            &shift(4, "10 min"),
            "DELETE FROM legs WHERE flight_number = 5",
        ]
        .concat(),
    );
    let browser = enter(&server);
    open_page(&server, &browser, &format!("/scenario:a%2Fb/?{VIEW}"));
    browser.wait_for_text("4 changes are in conflict with the plan and not shown");
    open_page(&server, &browser, "/scenarios");
    browser.press("Review");
    browser.wait_for_text("The plan has also changed the STD and STA.");
    let decide = |conflicts: u32, name: &str| {
        browser.wait_for_text(&format!("{conflicts} conflict"));
        browser.click(&format!(".entries button[name={name}]"));
        if name == "drop" {
            browser.click("button.main.danger");
        }
    };
    for (conflicts, name) in [(4, "keep"), (3, "keep"), (2, "drop"), (1, "keep")] {
        decide(conflicts, name);
    }
    browser.wait_for_text("Merge into the plan");
    let decided = "1@08:05, 2@12:00, 3@12:30 open, 4@16:10, 5@13:05, 6@15:05";
    assert_eq!(asked_in(&server, "a/b", LEGS), decided);
    browser.press("Undo");
    browser.wait_for_text("Saved in the scenario: RB5 cancelled");
    // Undoing a decision brings its conflict back.
    decide(1, "drop");
    browser.wait_for_text("Merge into the plan");
    browser.wait_for_text("4 changed rows");
    browser.click(".entries tr:last-child button[name=drop]");
    browser.wait_for_text("Drop the scenario's changes to 1 leg?");
    assert_eq!(asked(&server, "SELECT changes FROM scenarios"), "4");
    browser.click("button.main.danger");
    browser.wait_for_text("3 changed rows");
    assert_eq!(asked_in(&server, "a/b", LEGS), "1@08:05, 2@12:00, 3@12:30 open, 4@16:10, 6@15:00");
    browser.press("Delete scenario…");
    browser.click("button.main.danger");
    browser.wait_for_text("No scenarios yet");
}

#[test]
#[ignore = "slow"]
fn a_file_is_reviewed_in_a_new_scenario_and_an_edit_is_kept() {
    let file = |minutes: u32| {
        let record = |flight: u32| Record {
            flight,
            variation: 1,
            sequence: 1,
            period: ("02NOV26", "29NOV26", "1 3    "),
            airports: ("FRA", "MUC"),
            minutes: (minutes + flight, minutes + flight + 60),
            aircraft_type: "320",
        };
        ssim::file("RB", "02NOV26", "29NOV26", &[120, 240].map(record))
    };
    let server = Server::start();
    asked(&server, &format!("{PLANNERS} COPY ssim FROM STDIN;\n{}\\.\n", file(360)));
    asked(
        &server,
        "SET SESSION AUTHORIZATION ben; UPDATE legs SET departure_time = departure_time + '5 min' WHERE day_of_origin < '2026-11-09'",
    );
    let (browser, directory) = (enter(&server), tempfile::tempdir().unwrap());
    browser.press("Data");
    choose(&browser, &directory, "week 46.ssim", file(380));
    browser.click("#decision:not([hidden]) #try");
    browser.wait_for_text("The scenario overrules planners' edits of 4 legs");
    let listed = rows(&browser, ".entries", 7);
    assert_eq!(
        listed[0],
        "RB120|FRA–MUC|07:05|retimed STD +0:15, STA +0:20 overrules an edit by ben|Mon 2 Nov – Wed 4 Nov 2026|1.3....|2"
    );
    browser.press("Keep the plan's");
    browser.wait_for_text("edits of 2 legs");
    browser.press("Merge into the plan…");
    browser.click("button[value=save]");
    browser.wait_for_text("Scenario week-46-");
    let times = "SELECT flight_number, departure_time::time, count(*) FROM legs GROUP BY 1, 2 ORDER BY 1, 2";
    assert_eq!(asked(&server, times), "120|07:05:00|2\n120|07:20:00|6\n240|09:20:00|8");
}

#[test]
fn every_page_and_file_of_an_analyst_stays_in_the_scenario() {
    let server = Server::start();
    let analyst = "CREATE ROLE eve LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO eve; GRANT UPDATE ON scenarios TO eve;";
    asked(&server, &(schedule() + analyst + "CALL create_scenario('x y');"));
    let (client, base) = (Client::with_key(&server, "eve"), "/scenario:x%20y");
    let send = |path: &str, body: &str| {
        post(server.http, &format!("{base}{path}"), &[("Cookie", &client.cookie), FORM], body)
    };
    let saved = send("/data/airports", "do=insert&code=HAM");
    assert!(
        saved.header("location").unwrap().starts_with("/scenario:x%20y/data/airports?"),
        "{saved:?}"
    );
    assert_eq!(send("/data/load?format=csv&table=airports", "code\nVIE\n").status, 200);
    assert!(
        send("/sql", "write=on&sql=INSERT INTO airports (code) VALUES ('ZRH')")
            .body
            .contains("INSERT 0 1")
    );
    let codes = "SELECT string_agg(code, ' ' ORDER BY code) FROM airports";
    assert_eq!(
        [asked(&server, codes), asked_in(&server, "x y", codes)],
        ["FRA MUC", "FRA HAM MUC VIE ZRH"]
    );
    let file = client.get(&format!("{base}/data/export/airports.csv"));
    assert!(
        file.body.contains("ZRH")
            && file.header("content-disposition").unwrap().contains("airports-scenario-x-y.csv")
    );
    assert_eq!(client.get(&format!("{base}/api/me")).json()["grants"]["update"], json!(true));
    assert_eq!(client.get("/api/me").json()["grants"]["update"], json!(false));
    for path in [
        "/",
        "/flights",
        "/reports",
        "/unassigned",
        "/data/maintenance_periods",
        "/violations",
        "/changes",
        "/data",
        "/data/airports",
        "/sql",
        "/cluster",
        "/scenarios",
    ] {
        let page = client.get(&format!("{base}{path}"));
        assert!(
            page.status == 200 && page.body.contains("Scenario <b>x y</b>"),
            "{path}: {page:?}"
        );
        let addresses =
            ["href=\"/", "action=\"/"].iter().flat_map(|it| page.body.split(it).skip(1));
        // The switch of the time mode returns to the address in its form.
        let returns = |form: &str| form.split("value=\"").nth(1).unwrap().starts_with(base);
        let leaving =
            addresses.filter(|it| !(it.starts_with("times") && returns(it))).filter(|it| {
                !["scenario:x%20y/", "assets/", "logout"].iter().any(|start| it.starts_with(start))
            });
        assert_eq!(leaving.count(), 2, "only the menu and the banner of {path} lead to the plan");
    }
    let version = asked(&server, "SELECT version FROM scenarios");
    assert!(
        client
            .get(&format!("{base}/scenario/merge?version={version}"))
            .body
            .contains("permission denied for table airports")
    );
    assert!(client.get("/scenario:other/flights").body.contains("does not exist"));
}

#[test]
#[ignore = "slow"]
fn board_reloads_only_if_the_plan_affects_an_entry() {
    let server = Server::start();
    let delay = |flight: u32| {
        format!(
            "UPDATE legs SET arrival_time = arrival_time + interval '1 second' WHERE flight_number = {flight}"
        )
    };
    server.run(&(schedule() + "CALL create_scenario('test');"));
    asked_in(&server, "test", &format!("{0}; {0}", delay(1)));
    let browser = enter(&server);
    open_page(&server, &browser, &format!("/scenario:test/?{VIEW}"));
    browser.wait_for_text("1 leg changed");
    browser.wait(&format!("{BOARD}.parts.state.textContent === 'live'"));
    browser.wait(&format!(
        "{BOARD}.refresh = note => {BOARD}.reading.refresh(note).then(() => notes.push(note ? 'some' : 'all')), window.notes = [], true"
    ));
    let refreshed = |flight| {
        asked(&server, &delay(flight));
        browser.wait("notes.pop()")
    };
    // A slow check makes the server skip the next ones.
    assert!((0..20).any(|_| refreshed(2) == "some"));
    assert_eq!(refreshed(1), "all");
    browser.wait_for_text("1 change is in conflict");
}
