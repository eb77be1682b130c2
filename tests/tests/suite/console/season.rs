//! Tests of "Plan season", and of the pages that lead to it.

use rotabase_tests::browser::Browser;
use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;

use super::editing::enter_values;
use super::empty_to_export::regional_season;
use super::forms::shuttle;
use super::import_page::choose;
use super::previews::{await_saving, preview, save_as_previewed};
use super::{BOARD, Client, asked, enter, enter_as, keep_picture, open_page, said};

/// Opens the board on the shuttle's schedule after some statements.
fn board_after(statements: &str) -> (Server, Browser) {
    let (server, _) = shuttle();
    asked(&server, statements);
    let browser = enter(&server);
    browser.wait(&format!("{BOARD}.findings.isRead"));
    (server, browser)
}

/// Returns the first `columns` of a table of the preview, in psql's format.
fn table(browser: &Browser, name: &str, columns: usize) -> String {
    let rows = browser.wait(&format!(
        "[...document.querySelectorAll('dialog[open] [aria-label^=\"{name}\"] tbody tr')]
            .map(row => [...row.cells].slice(0, {columns}).map(it => it.textContent).join('|'))
            .join('\\n')"
    ));
    rows.as_str().unwrap().to_owned()
}

#[test]
#[ignore = "slow"]
fn three_files_become_a_planned_season_in_five_steps() {
    // Both aircraft are needed on Monday mornings, so the check costs one round trip.
    const CHECK: &str =
        "Registration,Start,End,Airport\nI-RBAA,2026-11-09 00:00Z,2026-11-09 11:00Z,BZO\n";
    const IS_REGISTER_UNCOVERED: &str =
        "const box = it => document.querySelector(it).getBoundingClientRect();
        return box('.register').bottom <= box('#decision').top";
    let server = Server::start();
    let browser = enter(&server);
    browser.resize(1440, 900);
    let directory = tempfile::tempdir().unwrap();
    let import = |name, content: &str| {
        choose(&browser, &directory, name, content);
        browser.wait("document.querySelector('[data-state=tried]')");
        if name == "winter.ssim" {
            assert_eq!(browser.run(IS_REGISTER_UNCOVERED), true);
            browser.fill(".default-minutes", "30");
        }
        browser.click("#decision:not([hidden]) #accept");
        browser.wait("document.querySelector('[data-state=loaded], #board')");
    };

    // The board first has a link of the same name for browsers without JavaScript, and then removes it.
    browser.wait("document.querySelector('.empty a')");
    browser.press("Import a schedule");
    import("winter.ssim", &regional_season());
    assert_eq!(asked(&server, "SELECT DISTINCT minimum_ground_time FROM airports"), "00:30:00");
    browser.press("Import a fleet list");
    import("fleet.csv", "Registration,Type\nI-RBAA,DH4\nI-RBAB,DH4\n");
    import("checks.csv", CHECK);
    browser.press("Plan season");

    assert_eq!(table(&browser, "Unassigned legs", 2), "All aircraft busy|2");
    let hours = table(&browser, "Block hours", 4);
    keep_picture(&browser, "season");
    save_as_previewed(&server, &browser, "510 legs assigned");

    let stored = "SELECT 'DH4', count(*), string_agg(DISTINCT hours, ' – ' ORDER BY hours), 'None'
        FROM (SELECT to_char(sum(block_time), 'FMHH24:MI') AS hours FROM block_hours GROUP BY registration) h";
    assert_eq!(hours, asked(&server, stored));
    said(&browser, "2 legs stay unassigned");
    assert_eq!(browser.run(&format!("return {BOARD}.parts.status.dataset.tone")), "warning");
}

#[test]
#[ignore = "slow"]
fn a_typed_ground_time_applies_to_a_file_in_a_new_scenario() {
    let (server, browser) = board_after("SELECT 1");
    let directory = tempfile::tempdir().unwrap();
    browser.press("Data");
    choose(&browser, &directory, "winter.ssim", regional_season());
    browser.wait("document.querySelector('[data-state=tried]')");

    browser.fill(".default-minutes", "30");
    browser.click("#decision:not([hidden]) #try");
    browser.wait_for_text("Merge into the plan");

    let minimum = "SELECT minimum_ground_time FROM airports WHERE code = 'BZO'";
    assert_eq!(asked(&server, minimum), "00:30:00");
    assert_eq!(asked(&server, "SELECT count(*) FROM legs"), "28");
}

#[test]
#[ignore = "slow"]
fn a_late_check_is_previewed_with_its_lost_legs_and_ferry_flights() {
    let (server, browser) = board_after(
        "INSERT INTO airports (code, minimum_ground_time) VALUES ('HAM', '0:45');
        INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
            VALUES ('D-AAAA', 'HAM', '2026-11-04 00:00Z', '2026-11-04 20:00Z')",
    );
    browser.press("Plan season");

    let summary = preview(&browser, "2 ferry flights added (2:30 block hours)");
    browser.wait_for_text("This plan changes the past");
    let losses = "2 legs lose their aircraft · 1 hand-built rotation changes · 2 legs stay";
    assert!(summary.contains(losses), "{summary}");
    assert_eq!(
        table(&browser, "Legs that lose", 3),
        "RB100|FRA–MUC|Wed 4 Nov 06:00\nRB101|MUC–FRA|Wed 4 Nov 08:00"
    );
    let rotations = table(&browser, "Hand-built rotations", 3);
    assert!(rotations.starts_with("Shuttle|D-AAAA|2 legs unassigned"), "{rotations}");
    let left_edge = browser.run(&format!("return new Date({BOARD}.span[0] / 1000).toISOString()"));
    assert!(left_edge.as_str().unwrap().starts_with("2026-11-04T05"), "{left_edge}");
    keep_picture(&browser, "late-check");
    assert_eq!(table(&browser, "New ferry flights", 2), "RB9001|FRA–HAM\nRB9001|HAM–FRA");
    await_saving(&browser, || browser.press("Save"));
    assert_eq!(asked(&server, "SELECT count(*) FROM schedule_violations"), "0");
    browser.press("Changes");
    browser.wait_for_text("Season planned: ");

    // The card follows the plan.
    browser.click("#unassigned");
    browser.press("RB100");
    browser.wait("document.querySelector('.unassigned-reason').innerText === 'All aircraft busy'");
    asked(&server, "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-CCCC', '320')");
    browser.wait("document.querySelector('.unassigned-reason').innerText === 'Not planned'");
}

#[test]
#[ignore = "slow"]
fn a_role_that_cannot_cancel_legs_plans_without_ferry_flights() {
    let (server, _) = shuttle();
    asked(
        &server,
        "UPDATE legs SET rotation_id = NULL; CREATE ROLE ben LOGIN;
        GRANT ALL ON ALL TABLES IN SCHEMA public TO ben; REVOKE DELETE ON legs FROM ben",
    );
    let browser = enter_as(&server, "ben", "");
    open_page(&server, &browser, "/?do=season");

    browser.wait_for_text("Ferry flights need the right to add and cancel legs");
    save_as_previewed(&server, &browser, "28 legs assigned");
}

#[test]
fn unassigned_legs_are_listed_by_flight_although_a_view_hides_their_relation() {
    let (server, client) = shuttle();
    client.open("/unassigned").shows(&["Every leg that needs an aircraft has one."]);

    asked(
        &server,
        "UPDATE legs SET rotation_id = NULL, aircraft_type = 'E90' WHERE day_of_origin > '2026-11-09';
        UPDATE legs SET aircraft_type = 'BUS' WHERE aircraft_type = 'E90' AND flight_number = 101;
        CREATE VIEW unassigned_legs AS SELECT 1",
    );
    let page = client.open("/unassigned?sort=-legs");
    page.shows(&[
        "Unassigned 6",
        "RB100 FRA–MUC 06:00 E90 6 Tue 10 Nov, Wed 11 Nov",
        "and 2 more until Sun 15 Nov 2026",
        "No aircraft of this type Add an aircraft",
        "Retime",
    ])
    .lacks("RB101");
}

/// Unassigns RB100 and RB101 for maintenance on 4, 5 and 12 November, and without a cause on 10 November.
const TWO_CHECKS: &str = "UPDATE legs SET rotation_id = NULL WHERE extract(day FROM day_of_origin) IN (4, 5, 12);
    INSERT INTO maintenance_periods (registration, starts_at, ends_at, description)
    VALUES ('D-AAAA', '2026-11-04Z', '2026-11-06Z', 'C check'), ('D-AAAA', '2026-11-12Z', '2026-11-13Z', NULL),
        ('D-AAAA', '2026-11-08 20:00Z', '2026-11-09Z', 'Wash'), ('D-BBBB', '-infinity', 'infinity', 'Stored');
    UPDATE legs SET rotation_id = NULL WHERE day_of_origin = '2026-11-10'";

#[test]
fn unassigned_legs_name_the_maintenance_of_their_type_and_time() {
    let (server, client) = shuttle();
    asked(&server, TWO_CHECKS);
    client
        .open("/unassigned")
        .shows(&[
            "D-AAAA is in maintenance during 2 of these legs: C check, Wed 4 Nov 00:00",
            "during 1 of these legs: Thu 12 Nov 00:00 – Fri 13 Nov 00:00 UTC Move the maintenance",
            "planning again can assign more legs",
        ])
        .lacks("Wash")
        .lacks("Stored");

    asked(
        &server,
        "CREATE ROLE ben LOGIN; GRANT SELECT ON legs, rotations, airplanes, airports TO ben",
    );
    Client::with_key(&server, "ben")
        .open("/unassigned")
        .shows(&["RB100", "not named"])
        .lacks("C check");
}

#[test]
#[ignore = "slow"]
fn a_row_of_unassigned_legs_is_retimed_and_cancelled_as_one_change() {
    const RETIMED: &str =
        "SELECT string_agg(to_char(day_of_origin, 'DD'), ' ' ORDER BY day_of_origin)
        FROM legs WHERE extract(minute FROM departure_time) = 10";
    let (server, browser) = board_after(TWO_CHECKS);
    browser.click("#unassigned");
    browser.press("C check");
    browser.wait("document.querySelector('dialog[open] [name=description]').value === 'C check'");

    open_page(&server, &browser, "/unassigned");
    let link = browser.wait("document.querySelector('a.bad').getAttribute('href')");
    browser.press("Retime");
    browser.fill("dialog[open] [name=time]", "0610");
    preview(&browser, "3 legs retimed");
    browser.click("dialog[open] button[type=submit]");
    browser.wait_for_text("Saved: RB100 retimed +0:10, 3 days");
    assert_eq!(asked(&server, RETIMED), "04 05 12");

    asked(&server, "DELETE FROM legs WHERE day_of_origin = '2026-11-05'");
    open_page(&server, &browser, link.as_str().unwrap());
    said(&browser, "These unassigned legs have changed");

    browser.click("#unassigned");
    browser.click("a.bad");
    preview(&browser, "2 legs cancelled");
    browser.press("Confirm cancellation");
    browser.wait_for_text("Saved: RB100 cancelled, 2 days");
    assert_eq!(asked(&server, RETIMED), "");
}

#[test]
fn reviews_count_ferry_flights_apart_and_fold_generated_rotations() {
    let (server, client) = shuttle();
    asked(
        &server,
        "UPDATE legs SET rotation_id = NULL; DELETE FROM airplane_rotations; DELETE FROM rotations;
        UPDATE legs SET service_type = 'P' WHERE day_of_origin = '2026-11-04';
        CALL create_scenario('x'); SET rotabase.scenario = 'x';
        DELETE FROM legs WHERE service_type = 'P'; CALL plan_season()",
    );

    let page = client.open("/scenario:x/changes");
    let page = page.shows(&["Plan 26 26:00 2 2:00", "Scenario 26 26:00 0 0:00"]).lacks("cancelled");
    let text = page.text();
    let (listed, _) = text.split_once("Generated rotations").expect(&text);
    assert!(!listed.contains("rotation"), "{text}");
    client.open(&page.link("/merge")).shows(&["2 ferry flights removed"]).lacks("cancelled");

    asked(&server, "CALL merge_scenario('x')");
    client.open("/changes").shows(&["2 ferry flights removed on Wed 4 Nov"]).lacks("cancelled");
}

#[test]
fn the_remedy_names_the_nearest_ferry_flight_of_the_type_and_route() {
    let (server, client) = shuttle();
    asked(
        &server,
        "UPDATE legs SET service_type = 'P' WHERE day_of_origin = '2026-11-04';
        INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                departure_time, arrival_time, aircraft_type)
            SELECT 'RB', flight, '2026-11-04', 'FRA', destination, departs, departs + interval '1 hour', kind
            FROM (VALUES (1, 'MUC', '320', timestamptz '2026-11-04 05:30Z'), (2, 'HAM', '320', '2026-11-04 05:30Z'),
                (3, 'MUC', 'E90', '2026-11-04 05:30Z'), (4, 'MUC', '320', '2026-11-04 08:01Z'))
                AS leg (flight, destination, kind, departs)",
    );

    let page = client
        .open("/unassigned")
        .shows(&[
            "Ferry flight RB100 flies this route at 06:00",
            "retime the leg by +0:30",
            "Change the flight's time or type",
        ])
        .lacks("lan the season");
    assert_eq!(page.text().matches("flies this route").count(), 1);
}

#[test]
fn departed_legs_of_a_running_season_do_not_ask_for_a_plan() {
    let (server, client) = shuttle();
    asked(&server, "UPDATE legs SET rotation_id = NULL WHERE day_of_origin = '2026-11-04'");
    client.open("/data/maintenance_periods").shows(&["No aircraft is assigned to 2 legs."]);

    asked(
        &server,
        "UPDATE legs SET day_of_origin = day_of_origin + 20000, departure_time = departure_time + '20000 days',
            arrival_time = arrival_time + '20000 days' WHERE day_of_origin = '2026-11-15'",
    );
    client.open("/data/maintenance_periods").lacks("No aircraft is assigned");
    client
        .open("/unassigned")
        .shows(&["Assign the aircraft that flew it"])
        .lacks("Plan the season");
}

#[test]
fn maintenance_is_edited_under_data_and_a_conflict_offers_to_plan() {
    const TAB: &str = "/data/maintenance_periods";
    let (server, client) = shuttle();
    let period = |start: &str| {
        format!("registration=d-aaaa&airport=fra&starts_at={start}&ends_at=2026-11-04+20:00")
    };

    for start in ["04/11/2026+12:00", "2026-11-04"] {
        client
            .submit_form(TAB, &format!("do=insert&{}", period(start)))
            .shows(&["not a valid date and time"]);
    }
    client
        .submit_form(TAB, &format!("do=insert&{}", period("2026-11-04+21:00")))
        .shows(&["The maintenance period must end after it starts."])
        .lacks("T21:00");
    let page = client.submit_form(TAB, &format!("do=insert&{}", period("2026-11-04+12:00")));
    page.shows(&["D-AAAA Wed 4 Nov 2026 12:00 Wed 4 Nov 2026 20:00 FRA"]).lacks("Plan season");

    let key = asked(&server, "SELECT registration || '+' || id FROM maintenance_periods");
    let edit = format!("do=update&key={key}&revision=1&{}", period("2026-11-04+05:00"));
    let page = client.submit_form(TAB, &edit);
    assert_eq!(asked(&server, "SELECT count(*) FROM schedule_violations"), "0");
    client
        .submit_form(TAB, &format!("{}&{edit}", page.confirmation()))
        .shows(&["The routing has 2 violations.", "Plan season"]);

    let delete = format!("{TAB}/delete?key={key}");
    client.submit_form(&delete, &client.open(&delete).confirmation());
    assert_eq!(asked(&server, "SELECT count(*) FROM maintenance_periods"), "0");
}

#[test]
#[ignore = "slow"]
fn a_schedule_without_a_fleet_is_planned_on_placeholders() {
    let (server, browser) = board_after(
        "UPDATE legs SET rotation_id = NULL; DELETE FROM airplanes; DELETE FROM rotations",
    );
    browser.press("Plan with placeholder aircraft");
    save_as_previewed(&server, &browser, "28 legs assigned");

    let fleet = "SELECT registration, aircraft_type FROM airplanes";
    assert_eq!(asked(&server, fleet), "TBD-1|320");
}

#[test]
#[ignore = "slow"]
fn rotations_can_be_assigned_whole_instead_of_dissolved() {
    let (server, browser) = board_after(
        "DELETE FROM airplane_rotations; UPDATE legs SET rotation_id = NULL WHERE day_of_origin = '2026-11-15'",
    );
    open_page(&server, &browser, "/?do=season");
    assert_eq!(table(&browser, "Hand-built rotations", 1), "Shuttle");
    browser.wait(&format!("{BOARD}.layout.titles.pool === '0 unassigned'"));

    browser.press("Assign them whole first");
    save_as_previewed(&server, &browser, "28 legs assigned");
    assert_eq!(asked(&server, "SELECT legs FROM rotations WHERE name = 'Shuttle'"), "26");
}

#[test]
#[ignore = "slow"]
fn types_and_days_restrict_the_planned_legs() {
    let (server, browser) = board_after("UPDATE legs SET rotation_id = NULL");
    open_page(&server, &browser, "/?do=season");
    for (field, prompt) in [
        (("types", "3'20"), "Enter aircraft types"),
        (("types", "359"), "Nothing changes"),
        (("types", "359, 320"), "28 legs assigned"),
        (("start", "2026-11-04 00:00"), "24 legs assigned"),
        (("end", "2026-11-03 00:00"), "ends before it starts"),
    ] {
        enter_values(&browser, &[field]);
        preview(&browser, prompt);
    }

    enter_values(&browser, &[("end", "2026-11-06 00:00")]);
    browser.wait_for_text("24 unassigned legs are outside this period.");
    browser.press("Include all");
    preview(&browser, "28 legs assigned");

    open_page(&server, &browser, "/?do=season&period=2026-11-04/2026-11-05");
    save_as_previewed(&server, &browser, "4 legs assigned");
}

#[test]
#[ignore = "slow"]
fn cancel_stops_the_preview_and_the_save_on_the_server() {
    const SLOW_DOWN_NEXT_CHANGE: &str = "const original = fetch;
        window.fetch = (url, options) => {
            if (!String(url).endsWith('api/change')) return original(url, options);
            window.fetch = original;
            const body = JSON.parse(options.body);
            body.statements.push({ sql: 'SELECT pg_sleep(500)' });
            return original(url, { ...options, body: JSON.stringify(body) });
        };";
    const SLEEPING: &str = "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT pg_sleep%'";
    let (server, browser) = board_after("UPDATE legs SET rotation_id = NULL");
    let await_sleeping = |wanted: &str| {
        eventually("the number of running statements", || {
            let found = asked(&server, SLEEPING);
            if found == wanted { Ok(()) } else { Err(found) }
        });
    };
    let start_and_cancel = |button, progress| {
        browser.run(SLOW_DOWN_NEXT_CHANGE);
        browser.press(button);
        browser.wait_for_text(progress);
        await_sleeping("1");
        browser.press("Cancel");
        await_sleeping("0");
    };

    start_and_cancel("Plan season", "Computing the plan: ");
    browser.press("Plan season");
    preview(&browser, "28 legs assigned");
    start_and_cancel("Save", "Saving the plan: ");
    browser.wait_for_text("Cancelled. Nothing was saved.");

    assert_eq!(asked(&server, "SELECT count(*) FROM airplane_legs"), "0");
    save_as_previewed(&server, &browser, "28 legs assigned");
}
