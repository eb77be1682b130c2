//! Tests that pages omit needless notices and SQL, and summarise in a planner's terms.

use rotabase_tests::browser::Browser;
use serde_json::json;

use super::forms::shuttle;
use super::previews::{await_saving, open_with, preview, select};
use super::{BOARD, asked, enter, enter_as, keep_picture, look, open_page, with_board};

const VIEW: &str = "from=2026-11-02T00:00";

#[test]
fn a_review_omits_the_house_rules_without_a_change() {
    let (server, client) = shuttle();
    asked(
        &server,
        "CREATE VIEW house_rule_none AS SELECT id AS leg_id, 'never' AS message FROM legs WHERE false;
        CALL create_scenario('x'); SET rotabase.scenario = 'x'; DELETE FROM legs WHERE flight_number = 100",
    );
    client.open("/scenario:x/changes").shows(&["RB100"]).lacks("house rule");
}

#[test]
fn a_reason_does_not_repeat_the_title_of_its_change() {
    let (server, client) = shuttle();
    for note in ["Season planned", "Import of w26.csv: second version", "Wind: strong"] {
        let sql = "UPDATE legs SET arrival_time = arrival_time + interval '1 minute'";
        asked(&server, &format!("SET rotabase.note = '{note}'; {sql}"));
    }

    let id = asked(&server, "SELECT id FROM changes WHERE note = 'Season planned'");
    assert_eq!(client.open(&format!("/changes/{id}")).text().matches("Season planned").count(), 1);
    let list = client.open("/changes").shows(&["second version", "Wind: strong"]).text();
    assert_eq!(["Season planned", "w26.csv"].map(|it| list.matches(it).count()), [1, 1]);
}

/// Returns whether a button or a summary with this label is visible.
fn offers(browser: &Browser, label: &str) -> bool {
    let script = "return [...document.querySelectorAll('button, summary')]
        .some(it => it.textContent === arguments[0] && it.checkVisibility())";
    browser.run_with(script, &[json!(label)]) == true
}

#[test]
#[ignore = "slow"]
fn only_an_administrator_sees_sql_and_an_import_hides_the_export() {
    let (server, admin) = shuttle();
    admin.submit_form("/users", "name=kim&level=Planner&password=password");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("legs.csv");
    let legs = "Flight,Date,From,To,STD (UTC),STA (UTC)\nRB1,2026-12-02,FRA,MUC,08:00,09:00\n";
    std::fs::write(&file, legs).unwrap();

    for (browser, is_shown) in
        [(enter(&server), true), (enter_as(&server, "kim", "password"), false)]
    {
        look(&server, &browser, VIEW);
        select(&server, &browser, 100);
        assert_eq!(offers(&browser, "SQL"), is_shown, "card");
        open_with(&browser, "t");
        browser.keys("+5");
        preview(&browser, "1 leg retimed");
        let in_form = "return document.querySelector('dialog[open]').innerText.includes('SQL')";
        assert_eq!(browser.run(in_form), is_shown, "form");
        await_saving(&browser, || browser.click("dialog[open] [type=submit]"));
        let in_status = format!("return {BOARD}.parts.status.innerText.includes('SQL')");
        assert_eq!(browser.run(&in_status), is_shown, "status bar");
        browser.wait("document.querySelector('.head a[href=\"/sql\"]')");

        open_page(&server, &browser, "/data");
        assert!(offers(&browser, "Excel"));
        browser.wait("document.querySelector('.drop:not([hidden])')");
        browser.choose("input[type=file]", &file);
        browser.wait_for_text("Preview: the file has not been imported yet");
        browser.press("Columns");
        keep_picture(&browser, "import");
        assert_eq!(offers(&browser, "For very large files use psql"), is_shown);
        assert!(!offers(&browser, "Excel") && !browser.text().contains("Horizon"));
        browser.press("Discard file");
        assert!(offers(&browser, "Excel"));
    }
}

#[test]
#[ignore = "slow"]
fn a_station_day_with_thirty_movements_fits_on_one_page() {
    let (server, _) = shuttle();
    asked(
        &server,
        "DELETE FROM legs;
        INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport,
                arrival_airport, departure_time, arrival_time)
            SELECT id, 'RB', 100 + n, '2026-11-02', (ARRAY['FRA', 'MUC'])[1 + n % 2],
                (ARRAY['MUC', 'FRA'])[1 + n % 2], at, at + interval '20 minutes'
            FROM rotations, generate_series(0, 29) n,
                LATERAL (SELECT timestamptz '2026-11-02 04:00Z' + n * interval '35 minutes' AS at) t",
    );
    let (_server, browser) = with_board(server, &format!("{VIEW}&hour=52"));
    browser.run("window.print = () => {}");
    browser.press("View");
    browser.press("Print");
    browser.click("dialog[open] option[value=station]");
    browser.fill("dialog[open] [name=station]", "MUC");
    browser.press("Print");

    let text = browser
        .wait("[...document.querySelectorAll('.paper text')].map(it => it.textContent).join(' ')");
    let text = text.as_str().unwrap();
    assert!(text.contains("D-AAAA RB100 FRA 04:20 0:15 04:35 RB101 FRA"), "{text}");
    assert!(text.contains("Page 1 of 1") && text.matches("D-AAAA").count() == 15, "{text}");
    browser.devtools("Emulation.setEmulatedMedia", &json!({ "media": "print" }));
    keep_picture(&browser, "station");
}

#[test]
#[ignore = "slow"]
fn a_month_has_the_days_of_its_axis() {
    // RB100 departs at 22:00 of the previous day in Los Angeles, and RB101 at midnight.
    let (server, _) = shuttle();
    asked(&server, "UPDATE legs SET rotation_id = NULL WHERE departure_time = '2026-11-10 06:00Z'");
    let browser = enter(&server);
    open_page(&server, &browser, "/?from=2026-10-29T00:00&hour=1.5");
    let day = |date: &str| format!("Date.parse('{date}') / 86400e3");
    let minutes =
        |date| format!("{BOARD}.reading.days.minutes({BOARD}.lines[0].rotations, {})", day(date));
    browser.wait(&format!("{BOARD}.lines.length && {} === 120", minutes("2026-11-15")));

    browser.run(
        "const zones = document.querySelector('select.zone');
        zones.append(new Option('', 'America/Los_Angeles', true, true));
        zones.dispatchEvent(new Event('change'))",
    );
    browser.wait(&format!("{} === 60 && {} === 60", minutes("2026-11-01"), minutes("2026-11-15")));
    browser.wait(&format!("{BOARD}.reading.unassigned.days.get({}) === 1", day("2026-11-09")));
    browser.run(&format!("return {BOARD}.settled()"));
    keep_picture(&browser, "month");
}

#[test]
#[ignore = "slow"]
fn the_scenario_strip_counts_ferry_flights_separately() {
    let (server, _) = shuttle();
    asked(
        &server,
        "UPDATE legs SET service_type = 'P' WHERE flight_number = 101; CALL create_scenario('x')",
    );
    asked(
        &server,
        "SET rotabase.scenario = 'x'; DELETE FROM legs WHERE departure_time > '2026-11-14 07:00Z'",
    );
    let browser = enter(&server);
    open_page(&server, &browser, &format!("/scenario:x/?{VIEW}"));
    browser.wait_for_text("1 leg cancelled · 2 ferry flights removed");
}
