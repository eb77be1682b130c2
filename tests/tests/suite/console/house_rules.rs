//! Tests of house rules on the Violations page, on the board and in previews.

use rotabase_tests::server::Server;
use serde_json::{Value, json};

use super::forms::{Page, shuttle};
use super::previews::{await_saving, preview, select};
use super::scenarios::asked_in;
use super::{BOARD, Client, DAY, asked, enter_as, look, with_board};
use crate::suite::planning::routing::schedule;

const PLANNER: &str = "CREATE ROLE anna LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO anna;";

/// A rule about the last leg, so that a deletion puts another leg in breach.
const LAST_LEG: &str = "CREATE VIEW house_rule_last AS
        SELECT id AS leg_id, 'is last' AS message FROM legs ORDER BY departure_time DESC LIMIT 1;
    GRANT SELECT ON house_rule_last TO PUBLIC;";

const DELETION: &str =
    "DELETE FROM legs WHERE flight_number = 101 AND day_of_origin = '2026-11-15'";

/// The number of attempts at a request. An overloaded host can exceed the time budget with any rule.
const ATTEMPTS_MAX: usize = 20;

fn open(client: &Client, path: &str) -> Page {
    let mut pages = (0..ATTEMPTS_MAX).map(|_| client.open(path));
    pages.find(|page| !page.text().contains("timed out")).expect("the rules finish in time")
}

/// Returns the first response in which `slow` rules time out.
fn post(client: &Client, path: &str, body: &Value, slow: usize) -> Value {
    let mut answers = (0..ATTEMPTS_MAX).map(|_| client.post(path, body));
    let answer = answers.find(|it| it.body.matches("timed out").count() == slow);
    answer.expect("only slow rules time out").json()
}

#[test]
fn violations_page_is_clean_only_if_every_rule_is() {
    let (server, client) = shuttle();
    client.open("/violations").lacks("House rule");

    asked(
        &server,
        "CREATE VIEW house_rule_type AS
            SELECT id AS leg_id, 'is too small' AS message FROM legs WHERE aircraft_type = '319';
        COMMENT ON VIEW house_rule_type IS 'No 319.';
        CREATE VIEW house_rules AS SELECT 1; CREATE VIEW rule_breaches AS SELECT 1",
    );
    open(&client, "/violations").shows(&["No violations.", "type: no breaches. No 319."]);

    asked(&server, "CREATE VIEW house_rule_bad AS SELECT 1");
    open(&client, "/violations").lacks("No violations").shows(&["House rule bad not checked"]);

    asked(&server, "DROP VIEW house_rule_bad");
    asked(&server, "UPDATE legs SET aircraft_type = '319' WHERE flight_number = 100");
    let row = "type RB100 FRA–MUC is too small";
    let page = open(&client, "/violations").lacks("No violations").shows(&["14 breaches", row]);
    assert_eq!(open(&client, &page.link("rule=type")).text().matches(row).count(), 1);
    let page = page.shows(&["Violations14 breaches of house rules", "15 Nov 2026 1234567 14"]);
    let days = open(&client, &page.link("flight=")).shows(&["is too small Tue 3 Nov 2026 1"]);
    assert_eq!(days.text().matches(row).count(), 14);

    asked(&server, "UPDATE legs SET rotation_id = NULL");
    open(&client, "/violations").lacks("No violations").shows(&["Parts of the schedule"]);
}

#[test]
fn slow_broken_and_forbidden_rules_block_no_save_and_reveal_no_row() {
    let (server, _) = shuttle();
    asked(&server, &[PLANNER, LAST_LEG].concat());
    asked(
        &server,
        "CREATE VIEW house_rule_broken AS SELECT carrier::uuid AS leg_id, '' AS message FROM legs;
        CREATE VIEW house_rule_endless AS SELECT NULL::uuid AS leg_id, '' AS message
            FROM generate_series(1, 100000) a, generate_series(1, 100000) b WHERE a + b < 0;
        CREATE VIEW house_rule_forbidden AS SELECT id AS leg_id, 'secret' AS message FROM legs;
        GRANT SELECT ON house_rule_broken, house_rule_endless TO anna",
    );
    let client = Client::with_key(&server, "anna");
    client.open("/violations").lacks("secret").shows(&["endless not checked: it timed out"]);

    let mut change = json!({"statements": [{"sql": DELETION}], "effects": true, "preview": true});
    let previewed = post(&client, "/api/change", &change, 1);
    let breaches = &previewed["breaches"];
    assert_eq!(breaches["added"]["series"][0]["flight"], "RB100 FRA–MUC", "{previewed}");
    assert_eq!(breaches["ended"]["series"][0]["flight"], "RB101 MUC–FRA");
    assert_eq!(breaches["ended"]["count"], 1);
    for (index, reason) in ["invalid input", "timed out", "permission denied"].iter().enumerate() {
        assert!(breaches["unchecked"][index].to_string().contains(reason), "{breaches}");
    }

    let mut drag = change.clone();
    drag["skips_house_rules"] = json!(true);
    assert!(client.post("/api/change", &drag).json()["breaches"].is_null());

    change["preview"] = json!(false);
    change["previewed"] = previewed["effects"]["counts"].clone();
    let saved = client.post("/api/change", &change).json();
    assert!(saved["change"].is_string() && saved["breaches"].is_null(), "{saved}");
}

#[test]
fn scenario_review_and_merge_report_new_and_ended_breaches() {
    let (server, client) = shuttle();
    asked(&server, &format!("{LAST_LEG} CALL create_scenario('cut')"));
    asked_in(&server, "cut", DELETION);

    let expected = ["1 new breach", "last RB100 FRA–MUC is last", "1 ended breach"];
    let merge = open(&client, "/scenario:cut/changes").shows(&expected).link("/merge");
    let confirmation = open(&client, &merge).shows(&expected).confirmation();

    let before = post(&client, "/api/breaches", &json!({}), 0);
    let as_of = asked(&server, "SELECT clock_timestamp()");
    client.submit_form(&merge, &confirmation);
    assert_ne!(post(&client, "/api/breaches", &json!({}), 0), before);
    assert_eq!(post(&client, "/api/breaches", &json!({"as_of": as_of}), 0), before);
}

#[test]
#[ignore = "slow"]
fn planner_sees_the_breach_of_a_repair_in_its_preview_and_on_the_board() {
    const CURFEW: &str = "CREATE VIEW house_rule_curfew AS
            SELECT id AS leg_id, 'lands during the curfew' AS message FROM legs
            WHERE arrival_airport = 'HAM' AND (arrival_time AT TIME ZONE 'UTC')::time > '17:00';
        GRANT SELECT ON house_rule_curfew TO anna;
        CREATE VIEW house_rule_private AS TABLE house_rule_curfew;";
    let server = Server::start();
    asked(&server, &(schedule() + PLANNER + CURFEW));
    let browser = enter_as(&server, "anna", "");
    look(&server, &browser, "from=2026-11-02T00:00");
    browser.wait_for_text("House rules not checked: private");

    let leg = super::leg(&server, "flight_number = 3");
    select(&server, &browser, 1);
    browser.press("More");
    browser.press("Take out of service");
    preview(&browser, "2 legs retimed");
    browser.wait_for_text("New breach of house rule curfew: RB3 FRA–HAM");
    browser.wait_for_text("House rule private not checked: permission denied");
    super::keep_picture(&browser, "house-rule-preview");

    await_saving(&browser, || browser.click("dialog[open] button[type=submit]"));
    browser.wait(&format!("{BOARD}.drawn().warnings.some(it => it.leg === '{leg}')"));
    browser.run(&format!("{BOARD}.pick(['{leg}'])"));
    browser.wait_for_text("House rule curfew: lands during the curfew");
    super::keep_picture(&browser, "house-rule-card");
}

#[test]
#[ignore = "slow"]
fn demo_has_a_curfew_with_a_few_breaches() {
    let server = Server::demo(DAY, &[]);
    let guest = Client::with_key(&server, "guest");
    open(&guest, "/violations").shows(&["curfew: 9 breaches", "lands during the curfew of FRA"]);
    open(&guest, "/data/closures").shows(&["FRA 23:00 05:00"]).lacks("written in SQL");
}

#[test]
#[ignore = "slow"]
fn the_preview_of_a_plan_counts_the_breaches_that_remain() {
    let (server, _) = shuttle();
    asked(
        &server,
        "UPDATE legs SET rotation_id = NULL; CREATE VIEW house_rule_late AS
            SELECT id AS leg_id, 'lands late' AS message FROM legs WHERE flight_number = 101",
    );
    let (_server, browser) = with_board(server, "from=2026-11-02T00:00");
    browser.press("Plan season");
    let summary = preview(&browser, "14 breaches of house rules remain");
    assert!(!summary.contains("no violation"), "{summary}");
}
