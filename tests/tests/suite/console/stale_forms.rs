//! Tests that a form saves the values that its user saw and meant.

use rotabase_test_size::sized;
use rotabase_tests::browser::key;
use serde_json::{Value, json};

use super::forms::shuttle;
use super::{Client, asked, bar, said, with_board};

fn preview(client: &Client, sql: &str) -> Value {
    let request = json!({ "statements": [{ "sql": sql }], "preview": true, "effects": true });
    let answer = client.post("/api/change", &request);
    assert_eq!(answer.status, 200, "{}", answer.body);
    answer.json()["effects"].take()
}

fn is_saved(client: &Client, sql: &str, effects: &Value) -> bool {
    let request = json!({ "statements": [{ "sql": sql }], "previewed": effects["counts"] });
    client.post("/api/change", &request).json()["change"].is_string()
}

fn grounding(registration: &str) -> String {
    format!(
        "INSERT INTO maintenance_periods (registration, starts_at, ends_at)
        VALUES ('{registration}', '2026-11-01Z', '2026-11-20Z')"
    )
}

#[test]
fn repairs_and_plans_are_saved_only_with_the_previewed_aircraft() {
    let repair =
        format!("{}; CALL repair_routing('2026-11-01Z', '2026-11-20Z')", grounding("D-AAAA"));
    for (setup, sql, fact) in [
        ("", repair.as_str(), "28 legs change aircraft"),
        ("DELETE FROM rotations", "CALL plan_season()", "28 legs assigned to D-"),
    ] {
        let (server, client) = shuttle();
        asked(
            &server,
            "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-C', '320'), ('D-D', '320')",
        );
        asked(&server, setup);
        let first = preview(&client, sql);
        let chosen = first["legs"][0]["after"]["aircraft"][0]["registration"].as_str().unwrap();
        asked(&server, &grounding(chosen));
        assert!(!is_saved(&client, sql, &first), "{sql}");

        // Neither generated ids nor a change to other rows outdate a preview.
        let second = preview(&client, sql);
        assert!(second["summary"].as_str().unwrap().contains(fact), "{}", second["summary"]);
        asked(&server, &grounding("D-BBBB"));
        assert!(is_saved(&client, sql, &second), "{sql}");
    }
}

#[test]
fn a_corrected_form_keeps_its_input_and_a_colleagues_value() {
    const PATH: &str = "/data/airports?edit=FRA";
    const STORED: &str = "SELECT minimum_ground_time, time_zone FROM airports WHERE code = 'FRA'";
    let (server, client) = shuttle();
    let page = client.open(PATH);
    asked(&server, "UPDATE airports SET minimum_ground_time = '0:55'");

    let page = client.submit_form(PATH, &page.submission("Save", "time_zone=Pariss").1);
    let page = page.shows(&["no time zone matches"]);
    let page = client.submit_form(PATH, &page.submission("Save", "time_zone=Paris").1);
    assert_eq!(asked(&server, STORED), "00:55:00|Europe/Berlin");

    let page = page.shows(&["another user has changed", "Now saved: 0:55"]);
    client.submit_form(PATH, &page.submission("Save", "").1).shows(&["Saved"]);
    assert_eq!(asked(&server, STORED), "00:55:00|Europe/Paris");
    client.submit_form("/data/airports/zones", "FRA=Rome").shows(&["is now Europe/Paris"]);
}

#[test]
fn an_edit_keeps_its_input_if_the_row_is_deleted_or_leaves_the_page() {
    const RULE: &str = "/data/ground_time_rules?edit=FRA+359";
    const AIRPLANE: &str = "/data/airplanes?find=359&edit=D-BBBB";
    let (server, client) = shuttle();
    asked(
        &server,
        "INSERT INTO ground_time_rules (airport, aircraft_type, minimum_ground_time)
        VALUES ('FRA', '359', '1:00')",
    );

    for (path, colleague, notice, button, table) in [
        (RULE, "DELETE FROM ground_time_rules", "The row was deleted", "Add", "ground_time_rules"),
        (
            AIRPLANE,
            "UPDATE airplanes SET aircraft_type = '320'",
            "Now saved: 320",
            "Save",
            "airplanes",
        ),
    ] {
        let page = client.open(path);
        asked(&server, colleague);
        let page = client.submit_form(path, &page.submission("Save", "minimum_ground_time=77").1);
        client.submit_form(path, &page.shows(&[notice]).submission(button, "").1).shows(&["Saved"]);
        let stored = asked(&server, &format!("SELECT max(minimum_ground_time) FROM {table}"));
        assert_eq!(stored, "01:17:00", "{table}");
    }
}

#[test]
#[ignore = "slow"]
fn a_change_of_half_a_million_events_is_compared_with_its_preview() {
    let (server, client) = shuttle();
    asked(&server, "INSERT INTO rotations (name) SELECT 'spare' FROM generate_series(1, 5000)");
    let renames: Vec<_> =
        (0..sized(3, 101)).map(|it| format!("UPDATE rotations SET name = '{it}'")).collect();
    let sql = format!(
        "SET LOCAL statement_timeout = 0; {};
        UPDATE legs SET aircraft_type = (SELECT max(aircraft_type) FROM airplanes)",
        renames.join("; ")
    );

    let effects = preview(&client, &sql);
    asked(&server, "UPDATE airplanes SET aircraft_type = '388' WHERE aircraft_type = '359'");
    let request = json!({ "statements": [{ "sql": sql }], "previewed": effects["counts"] });
    let answer = client.post("/api/change", &request);
    assert_eq!(answer.status, 200, "{}", answer.body);
    assert_eq!(asked(&server, "SELECT DISTINCT aircraft_type FROM legs"), "320");
}

#[test]
#[ignore = "slow"]
fn an_outdated_form_ignores_save_until_it_shows_the_new_preview() {
    const LEG: &str = "WHERE flight_number = 100 AND day_of_origin = '2026-11-02'";
    let (server, browser) = with_board(shuttle().0, "from=2026-11-02T00:00");
    let leg = asked(&server, &format!("SELECT id FROM legs {LEG}"));
    browser.click_at(bar(&browser, &leg).middle());
    browser.keys("t");
    browser.wait("document.querySelector('dialog[open]')");
    browser.keys("+5");
    browser.wait_for_text("06:05");

    asked(&server, &format!("UPDATE legs SET departure_time = '2026-11-02 06:03Z' {LEG}"));
    browser.run(
        "const send = window.fetch;
         const resumed = new Promise(resume => window.resume = resume);
         window.fetch = async (path, request) => {
            if (path === '/api/change' && JSON.parse(request.body).preview) await resumed;
            return send(path, request);
         }",
    );
    let enter = key::ENTER.to_string();
    browser.keys(&enter);
    browser.wait_for_text("Review the new preview");
    browser.keys(&enter);
    browser.run("window.resume()");
    browser.wait_for_text("06:08");
    let button =
        browser.run("return document.querySelector('dialog[open] [type=submit]')?.textContent");
    assert_eq!(button, "Save");

    browser.keys(&enter);
    said(&browser, "· saved");
    assert_eq!(
        asked(&server, &format!("SELECT to_char(departure_time, 'MI') FROM legs {LEG}")),
        "08"
    );
}

#[test]
#[ignore = "slow"]
fn a_preview_is_repeated_if_a_colleague_changes_its_leg() {
    const LEG: &str = "WHERE flight_number = 100 AND day_of_origin = '2026-11-02'";
    let (server, browser) = with_board(shuttle().0, "from=2026-11-02T00:00");
    let leg = asked(&server, &format!("SELECT id FROM legs {LEG}"));
    browser.click_at(bar(&browser, &leg).middle());
    browser.keys("t");
    browser.wait("document.querySelector('dialog[open]')");
    browser.run(
        "const send = window.fetch;
         const resumed = new Promise(resume => window.resume = resume);
         window.fetch = async (path, request) => {
            if (path === '/api/change') await (window.isHeld = true, resumed);
            return send(path, request);
         }",
    );
    browser.keys(&format!("+5{}", key::ENTER));
    browser.wait("window.isHeld");

    asked(&server, &format!("UPDATE legs SET departure_time = '2026-11-02 06:03Z' {LEG}"));
    browser.run("window.resume()");
    browser.wait_for_text("06:08");
    let button =
        browser.run("return document.querySelector('dialog[open] [type=submit]')?.textContent");
    assert_eq!(button, "Save");
}

#[test]
fn an_edit_with_equal_values_stores_no_change() {
    const PATH: &str = "/data/airports?edit=FRA";
    const CHANGES: &str = "SELECT count(*) FROM changes";
    let (server, client) = shuttle();
    let before = asked(&server, CHANGES);

    let (_, fields) = client.open(PATH).submission("Save", "minimum_ground_time=0.45");
    client.submit_form(PATH, &fields).shows(&["you changed no value"]);
    assert_eq!(asked(&server, CHANGES), before);
}

#[test]
#[ignore = "slow"]
fn ground_times_are_read_as_in_sheets_or_refused() {
    let (_server, client) = shuttle();
    let add = |text: &str| {
        client.submit_form(
            "/data/airports",
            &format!("do=insert&code=HAM&minimum_ground_time={text}"),
        )
    };
    let stored =
        || client.value("DELETE FROM airports WHERE code = 'HAM' RETURNING minimum_ground_time");

    for (texts, time) in [
        (&["45", "0:45", "0.45", "45'", "45+min"][..], "00:45:00"),
        (&["1h30", "0130", "1.5h", "1+hour+30"], "01:30:00"),
        (&["2"], "00:02:00"),
        (&["0", ""], "00:00:00"),
    ] {
        for text in texts {
            add(text);
            assert_eq!(stored(), time, "{text}");
        }
    }

    add("1.5").shows(&["is ambiguous", "01:30 or 01:50"]);
    for text in ["1,5", "1h75", "soon"] {
        add(text).shows(&["Write hours and minutes"]);
    }
    assert_eq!(stored(), "");
    client.submit_form("/data/airports/zones", "HAM.minimum=1.5").shows(&["is ambiguous"]);
}
