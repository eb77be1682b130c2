//! Tests of the tab "Closures".

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::files::in_repository;

use super::forms::{Page, shuttle};
use super::{Client, asked, enter, open_page};

const PATH: &str = "/data/closures";

const ROWS: &str = "TABLE planning_closures";

const BREACHES: &str =
    "SELECT message, count(*) FROM breaches_of('closures') GROUP BY 1 ORDER BY 1";

/// Submits the form of `page` that has `button`.
fn submit(client: &Client, page: &Page, button: &str, typed: &str) -> Page {
    client.submit_form(PATH, &page.submission(button, typed).1)
}

fn add(client: &Client, typed: &str) -> Page {
    submit(client, &client.open(PATH), "Add", typed)
}

/// Opens the form of the first row.
fn edit(client: &Client) -> Page {
    client.open(&client.open(PATH).link("edit="))
}

#[test]
#[ignore = "slow"]
fn an_administrator_edits_closures_and_all_users_see_them_with_their_breaches() {
    let (server, admin) = shuttle();
    asked(&server, "CREATE ROLE anna LOGIN; GRANT ALL ON legs, airplanes TO anna");
    let anna = Client::with_key(&server, "anna");
    anna.open(PATH).shows(&["No closures yet", "no undo", "all scenarios"]).lacks("Add");

    // RB100 is at FRA at 07:00 and at MUC at 08:00 local time. RB101 is at MUC at 09:00 and at FRA at 10:00.
    add(&admin, "airport=fra&closes=2300&opens=7:00").shows(&["Saved", "Curfew for all aircraft"]);
    add(&admin, "airport=MUC&closes=08:00&opens=09:01&aircraft_type=320");
    add(&admin, "airport=MUC&closes=07:00&opens=24:00&aircraft_type=359");
    add(&admin, "airport=MUC&registration=d-bbbb").shows(&["Ban of D-BBBB"]).lacks("matches no");
    assert_eq!(asked(&server, BREACHES), "departs during the curfew of MUC|14");

    submit(&admin, &edit(&admin), "Save", "opens=07:01");
    add(&admin, "airport=MUC&aircraft_type=320");
    assert_eq!(
        asked(&server, &format!("SET ROLE anna; {BREACHES}")).trim_start_matches("SET\n"),
        "D-AAAA is banned from MUC|28\ndeparts during the curfew of FRA|14\n\
         departs during the curfew of MUC|14"
    );
    anna.open(PATH).shows(&["FRA 23:00 07:01", "Ban of type 320"]).lacks("Edit");
    add(&admin, "airport=LCY&aircraft_type=A320").shows(&["type A320 matches no aircraft"]);

    for _ in 0..6 {
        submit(&admin, &edit(&admin), "Delete", "").shows(&["Saved"]);
    }
    assert_eq!(asked(&server, ROWS), "");

    // A scenario has no closures of its own.
    asked(&server, "CALL create_scenario('x')");
    let path = "/scenario:x/data/closures";
    admin.submit_form(path, &admin.open(path).submission("Add", "airport=LCY").1).shows(&["Saved"]);
    assert_eq!(asked(&server, ROWS), "LCY||||");
}

#[test]
#[ignore = "slow"]
fn the_browser_asks_before_it_bans_the_whole_fleet_or_deletes_a_closure() {
    let (server, _) = shuttle();
    asked(&server, "UPDATE legs SET rotation_id = NULL WHERE day_of_origin > '2026-11-05'");
    let browser = enter(&server);
    open_page(&server, &browser, PATH);
    browser.fill("[name=airport]", "muc");
    browser.press("Add");
    browser.wait_for_text("bans the whole fleet from MUC. It affects 28 legs.");
    assert_eq!(asked(&server, "SELECT to_regclass('planning_closures')"), "");
    browser.press("Ban all aircraft");
    browser.wait_for_text("Ban of all aircraft");
    assert_eq!(asked(&server, "SELECT count(*) FROM breaches_of('closures')"), "28");

    browser.fill("[name=airport]", "FRA");
    browser.fill("[name=aircraft_type]", "359");
    browser.press("Add");
    browser.wait_for_text("Ban of type 359");

    browser.press("Edit or delete");
    browser.press("Delete");
    browser.wait_for_text("Delete this closure? This cannot be undone.");
    assert_eq!(asked(&server, "SELECT count(*) FROM planning_closures"), "2");
    browser.press("Delete closure");
    server.wait_for_output(ROWS, "MUC||||");
}

#[test]
fn a_ban_of_a_type_or_the_fleet_reports_the_open_legs_that_need_an_airplane() {
    let (server, admin) = shuttle();
    asked(
        &server,
        "UPDATE legs SET rotation_id = NULL WHERE flight_number = 100; DELETE FROM airplane_rotations;
        UPDATE legs SET aircraft_type = 'BUS' WHERE day_of_origin = '2026-11-02';
        UPDATE legs SET operating_carrier = 'LH' WHERE day_of_origin = '2026-11-03';
        UPDATE legs SET aircraft_type = NULL WHERE day_of_origin = '2026-11-04'",
    );
    add(&admin, "airport=MUC&registration=D-AAAA");
    add(&admin, "airport=MUC&aircraft_type=359");
    assert_eq!(asked(&server, BREACHES), "");
    add(&admin, "airport=MUC&aircraft_type=320");
    assert_eq!(asked(&server, BREACHES), "type 320 is banned from MUC|22");
    add(&admin, "airport=MUC");
    assert_eq!(
        asked(&server, BREACHES),
        "the fleet is banned from MUC|2\ntype 320 is banned from MUC|22"
    );
}

#[test]
#[ignore = "slow"]
fn repeating_a_rejected_edit_adds_no_second_closure() {
    let (server, admin) = shuttle();
    add(&admin, "airport=FRA&closes=23:00&opens=05:00");
    let stale = edit(&admin);
    submit(&admin, &edit(&admin), "Save", "opens=06:00");
    let refused = submit(&admin, &stale, "Save", "opens=07:00");
    submit(&admin, &refused.shows(&["has changed", "FRA 23:00 06:00"]), "Save", "");
    assert_eq!(asked(&server, ROWS), "FRA|23:00:00|07:00:00||");

    let stale = edit(&admin);
    submit(&admin, &edit(&admin), "Save", "aircraft_type=320");
    let refused = submit(&admin, &stale, "Save", "opens=08:00");
    let form = refused.shows(&["Your input was: FRA 23:00 08:00"]).submission("Add", "").1;
    assert!(!form.contains("FRA"), "{form}");
}

#[test]
fn the_export_form_states_that_the_workbook_lacks_the_closures() {
    shuttle().1.open("/data").shows(&["The full workbook lacks the closures."]);
}

#[test]
#[ignore = "slow"]
fn a_row_that_planning_would_reject_is_not_stored() {
    let (server, admin) = shuttle();
    asked(&server, "INSERT INTO airports (code) VALUES ('XXA')");
    add(&admin, "airport=LCY");
    for (typed, error) in [
        ("airport=", "needs an airport"),
        ("airport=F'A", "is not an airport code"),
        ("airport=XXB", "XXB is unknown"),
        ("airport=lcy", "already exists"),
        ("airport=FRA&closes=23:00", "needs both times"),
        ("airport=FRA&closes=0:00&opens=24:00", "two different times"),
        ("airport=FRA&closes=23:60&opens=05:00", "is not a time of day"),
        ("airport=FRA&closes=230&opens=05:00", "is not a time of day"),
        ("airport=FRA&closes=23:00&opens=05:00&registration=D-AAAA", "a single aircraft"),
        ("airport=XXA&closes=23:00&opens=05:00", "has no time zone"),
        ("airport=FRA&registration=D-AAAA, D-BBBB", "is not one registration"),
    ] {
        let page = add(&admin, typed).shows(&[error]);
        let kept = page.submission("Add", "").1;
        assert!(typed.split('&').all(|it| kept.contains(it)), "{kept}");
    }
    assert_eq!(asked(&server, ROWS), "LCY||||");
}

#[test]
fn a_changed_or_foreign_view_is_not_overwritten() {
    let (server, admin) = shuttle();
    let own_rule =
        "CREATE VIEW house_rule_closures AS SELECT NULL::uuid AS leg_id, 'own' AS message";
    asked(&server, own_rule);
    let stale = admin.open(PATH);
    add(&admin, "airport=LCY");
    let refused = submit(&admin, &stale, "Add", "airport=FRA").shows(&["has changed", "LCY"]);
    assert_eq!(asked(&server, ROWS), "LCY||||");
    submit(&admin, &refused, "Add", "");
    assert_eq!(asked(&server, ROWS), "FRA||||\nLCY||||");
    assert_eq!(asked(&server, BREACHES), "own|1");

    // A restored dump stays editable, but not with a condition that all rows happen to meet.
    let definition = asked(&server, "SELECT pg_get_viewdef('planning_closures')");
    let replace = |more: &str| {
        let query = definition.trim_end_matches(';');
        asked(&server, &format!("CREATE OR REPLACE VIEW planning_closures AS {query} {more}"));
    };
    replace("WHERE current_date > '2000-01-01'");
    admin.open(PATH).shows(&["written in SQL"]);
    replace("");
    let stale = admin.open(PATH);
    let foreign = "CREATE OR REPLACE VIEW planning_closures (airport, closes, opens, aircraft_type, registration)
        AS SELECT code, time '23:00', time '05:00', NULL::text, NULL::text FROM airports";
    asked(&server, foreign);
    submit(&admin, &stale, "Add", "airport=HAM").shows(&["has changed"]);
    admin.open(PATH).shows(&["written in SQL", "MUC 23:00 05:00"]).lacks("Add").lacks("Edit");
    assert_eq!(asked(&server, "SELECT count(closes) FROM planning_closures"), "2");

    asked(
        &server,
        "DROP VIEW planning_closures CASCADE; CREATE VIEW planning_closures AS SELECT 1",
    );
    admin.open(PATH).shows(&["cannot be read", "airport"]).lacks("Add");
}

#[test]
#[ignore = "slow"]
fn one_of_two_simultaneous_saves_through_two_nodes_is_rejected() {
    let cluster = Cluster::start_with_shards(3, 3);
    let admins = [1, 2].map(|node| Client::with_key(cluster.node(node), "rotabase"));
    for round in 0..5 {
        let forms = [0, 1].map(|at| {
            let typed = format!("airport=LCY&registration=D-A{round}{at}");
            (&admins[at], admins[at].open(PATH).submission("Add", &typed).1)
        });
        let pages = std::thread::scope(|scope| {
            let saves =
                forms.map(|(admin, form)| scope.spawn(move || admin.submit_form(PATH, &form)));
            saves.map(|it| it.join().unwrap())
        });

        for node in [1, 2] {
            eventually("the node has one more closure", || {
                let count = asked(cluster.node(node), "SELECT count(*) FROM planning_closures");
                if count == (round + 1).to_string() { Ok(()) } else { Err(count) }
            });
        }
        let rows = asked(cluster.node(1), ROWS);
        for (at, page) in pages.into_iter().enumerate() {
            let is_stored = rows.contains(&format!("D-A{round}{at}"));
            page.shows(&[if is_stored { "Saved" } else { "has changed" }]);
        }
    }
}

#[test]
fn the_manual_has_the_house_rule_that_the_tab_creates() {
    let read = |path| std::fs::read_to_string(in_repository(path)).unwrap();
    let rule = read("console/src/pages/data/closures/house_rule.sql");
    assert!(read("docs/reference/restrictions.md").contains(&rule));
}
