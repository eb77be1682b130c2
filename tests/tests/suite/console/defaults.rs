//! Tests of the defaults of the board and its forms.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;

use super::editing::enter_values;
use super::forms::shuttle;
use super::previews::{await_saving, first_leg, open_with, preview, select, tone};
use super::{BOARD, Client, asked, bar, enter, keep_picture, line, look, said, with_board};

const VIEW: &str = "from=2026-11-02T00:00";

fn board_after(sql: &str) -> (Server, Browser) {
    let (server, _) = shuttle();
    asked(&server, sql);
    with_board(server, VIEW)
}

fn save(browser: &Browser) {
    await_saving(browser, || browser.click("dialog[open] button[type=submit]"));
}

#[test]
#[ignore = "slow"]
fn a_breakdown_shows_the_spare_and_suggests_its_type() {
    let (server, browser) = with_board(shuttle().0, VIEW);
    let wait_for_lines = |count: usize| browser.wait(&format!("{BOARD}.lines.length === {count}"));
    wait_for_lines(1);
    select(&server, &browser, 100);
    open_with(&browser, "a");
    browser.wait_for_text("Aircraft of another type may fly the unassigned legs");
    wait_for_lines(2);
    keep_picture(&browser, "breakdown");
    browser.press("Close");
    wait_for_lines(1);

    open_with(&browser, "a");
    browser.click("dialog[open] [name=type][value='359']");
    preview(&browser, "legs change aircraft");
    assert!(!browser.text().contains("another type may"), "{}", browser.text());
    save(&browser);
    assert_eq!(asked(&server, "SELECT count(*) FROM open_legs"), "0");
    let first = "SELECT registration FROM airplane_legs ORDER BY departure_time LIMIT 1";
    assert_eq!(asked(&server, first), "D-BBBB");
}

#[test]
#[ignore = "slow"]
fn a_breakdown_suggests_no_type_that_cannot_help() {
    let grounded = "INSERT INTO maintenance_periods (registration, starts_at, ends_at)
        VALUES ('D-BBBB', '2026-11-01Z', '2026-12-01Z')";
    let (server, browser) = board_after(grounded);
    browser.run(&format!(
        "const {{ changes }} = {BOARD}.planning, count = changes.legsLeftBy.bind(changes);
        changes.legsLeftBy = (...input) => count(...input).finally(() => setTimeout(() => window.isTried = true))"
    ));
    select(&server, &browser, 100);
    open_with(&browser, "a");
    preview(&browser, "left unassigned");
    browser.wait("window.isTried");
    assert!(!browser.text().contains("another type"), "{}", browser.text());
}

#[test]
#[ignore = "slow"]
fn the_move_form_suggests_no_banned_aircraft() {
    let ban = "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-CCCC', '320'), ('D-DDDD', '320');
        CREATE VIEW planning_closures (airport, closes, opens, aircraft_type, registration) AS
            VALUES ('muc', NULL::time, NULL::time, NULL::text, 'd-cccc'), ('MUC', '23:00', '05:00', NULL, NULL)";
    let (server, browser) = board_after(ban);
    select(&server, &browser, 100);
    open_with(&browser, "m");
    let offers = browser.wait("document.querySelector('.offers:has(button)').textContent");
    assert_eq!(offers, "Available:D-DDDD");
}

#[test]
#[ignore = "slow"]
fn a_new_leg_offers_a_minimum_ground_time_for_a_new_airport() {
    let (server, browser) = with_board(shuttle().0, VIEW);
    open_with(&browser, "i");
    browser.click("dialog[open] [name=return]");
    let route = [("flight", "RB300"), ("from", "FRA"), ("to", "VIE"), ("aircraft_type", "320")];
    enter_values(&browser, &route);
    enter_values(&browser, &[("std", "1300Z"), ("sta", "1410Z"), ("aircraft", "any aircraft")]);
    enter_values(&browser, &[("minimum_VIE", "45")]);
    preview(&browser, "2 legs added");
    save(&browser);

    let turn = "SELECT ground_time, minimum_ground_time, time_zone FROM ground_times
        JOIN airports ON code = airport WHERE code = 'VIE'";
    assert_eq!(asked(&server, turn), "00:45:00|00:45:00|Europe/Vienna");
}

#[test]
#[ignore = "slow"]
fn a_swap_ends_on_the_first_day_that_causes_no_violation() {
    // D-BBBB flies four hours after D-AAAA, but spends the first night at MUC.
    let late = "INSERT INTO rotations (name) VALUES ('Late');
        INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-BBBB', 'Late');
        INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport,
                arrival_airport, departure_time, arrival_time)
            SELECT (SELECT id FROM rotations WHERE name = 'Late'), carrier, flight_number + 100, day_of_origin,
                departure_airport, arrival_airport, departure_time + '4 hours', arrival_time + '4 hours'
            FROM legs WHERE departure_time NOT BETWEEN '2026-11-02 07:00Z' AND '2026-11-03 07:00Z'";
    let (server, browser) = board_after(late);
    let open = || {
        let [one, two] = [100, 200].map(|it| first_leg(&server, it));
        look(&server, &browser, &format!("{VIEW}&leg={one}&leg={two}"));
        browser.wait(&format!("{BOARD}.picked.size === 2"));
        open_with(&browser, "x");
        preview(&browser, "legs change aircraft");
        browser.run("return document.querySelector('dialog[open] [name=until]').value")
    };
    assert_eq!(open(), "2026-11-03");
    preview(&browser, "6 legs change aircraft");

    // After the second day, D-AAAA would have only 30 minutes between RB201 and its own RB100.
    asked(
        &server,
        "UPDATE airplanes SET minimum_ground_time = '50 minutes';
        UPDATE legs SET arrival_time = '2026-11-04 05:30Z' WHERE flight_number = 201 AND day_of_origin = '2026-11-03'",
    );
    assert_eq!(open(), "2026-11-04");

    asked(&server, "UPDATE legs SET arrival_airport = 'HAM' WHERE flight_number = 201");
    assert_eq!(open(), "");
}

#[test]
#[ignore = "slow"]
fn plan_season_offers_a_minimum_ground_time_if_a_station_lacks_one() {
    const NOTICE: &str = "There is no minimum ground time for type 320 at FRA.";
    let (server, browser) = board_after("UPDATE legs SET rotation_id = NULL");
    open_with(&browser, "b");
    preview(&browser, "28 legs assigned");
    assert!(!browser.text().contains(NOTICE));

    asked(&server, "UPDATE airports SET minimum_ground_time = '0' WHERE code = 'FRA'");
    look(&server, &browser, VIEW);
    open_with(&browser, "b");
    browser.wait_for_text(NOTICE);
    browser.wait_for_text("urns at FRA have no minimum ground time");

    // The turn at MUC takes an hour, so the plan must obey the new minimum.
    enter_values(&browser, &[("minimum", "90")]);
    preview(&browser, "unassigned in the period");
    keep_picture(&browser, "minimum");
    save(&browser);
    let minimums = "SELECT aircraft_type, minimum_ground_time FROM airplanes ORDER BY 1";
    assert_eq!(asked(&server, minimums), "320|01:30:00\n359|00:00:00");
    assert_eq!(asked(&server, "SELECT count(*) FROM ground_time_violations"), "0");
}

#[test]
#[ignore = "slow"]
fn the_board_starts_in_the_time_zone_of_all_stations_until_the_user_chooses() {
    let (server, _) = shuttle();
    let browser = enter(&server);
    let zone = |is_new_user: bool| {
        if is_new_user {
            browser.run("document.cookie = 'rotabase_times=; Path=/; Max-Age=0'");
        }
        look(&server, &browser, VIEW);
        browser.wait(&format!("{BOARD}.canPrint"));
        browser.run("return document.querySelector('select.zone').value")
    };

    // The unregistered ZRH has the same clock as Berlin, and LHR another one.
    asked(&server, "UPDATE legs SET arrival_airport = 'LHR' WHERE flight_number = 101");
    assert_eq!(zone(true), "UTC");
    asked(&server, "UPDATE legs SET arrival_airport = 'ZRH' WHERE flight_number = 101");
    assert_eq!(zone(false), "Europe/Berlin");
    keep_picture(&browser, "local");
    super::open_page(&server, &browser, "/data/maintenance_periods");
    browser.wait_for_text("Times are in Europe/Berlin");

    zone(false);
    browser.press("Local time");
    assert_eq!(zone(false), "UTC");
}

#[test]
fn data_uses_the_time_zone_of_the_board_and_a_program_uses_utc() {
    const TAB: &str = "/data/maintenance_periods";
    const STORED: &str = "SELECT starts_at, ends_at FROM maintenance_periods ORDER BY 1";
    let (server, program) = shuttle();
    let in_zone = |zone: &str| Client {
        port: program.port,
        cookie: format!("{}; rotabase_times=local; rotabase_zone={zone}", program.cookie),
    };
    let user = in_zone("Europe/Berlin");

    // The period starts in the first of the two hours from 02:00.
    let typed = "registration=D-BBBB&starts_at=2026-10-25+00:30Z&ends_at=2026-10-25T09:00";
    let page = user.submit_form(TAB, &user.open(TAB).submission("Add", typed).1);
    let page = page.shows(&["Times are in Europe/Berlin", "2026 02:30 Sun 25 Oct 2026 09:00"]);
    assert_eq!(asked(&server, STORED), "2026-10-25 00:30:00+00|2026-10-25 08:00:00+00");

    let form = user.open(&page.link("edit=")).submission("Save", "ends_at=2026-10-25+10:00").1;
    assert!(form.contains("&starts_at=2026-10-25 02:30&"), "{form}");
    user.submit_form(TAB, &form);
    assert_eq!(asked(&server, STORED), "2026-10-25 00:30:00+00|2026-10-25 09:00:00+00");

    for (start, refusal) in [
        (
            "2026-10-25+02:15",
            "02:15+02:00 for the time before the clocks go back, or 2026-10-25 02:15+01:00",
        ),
        ("2026-03-29+02:30", "does not exist in Europe/Berlin"),
    ] {
        let typed = format!("starts_at={start}");
        let form = user.open(&page.link("edit=")).submission("Save", &typed).1;
        user.submit_form(TAB, &form).shows(&[refusal]);
    }
    assert!(asked(&server, STORED).starts_with("2026-10-25 00:30:00+00"));

    // The form reads the format of its table, but not with a wrong weekday.
    for (start, outcome) in [
        ("Sun+24+Oct+2026+08:00", "is not a valid date and time"),
        ("Sat+24+Oct+2026", "is not a valid date and time"),
        ("4+oct+2026+8:00", "Sun 4 Oct 2026 08:00"),
        ("Sat+24+Oct+2026+08:00", "Sat 24 Oct 2026 08:00"),
    ] {
        let form = user.open(&page.link("edit=")).submission("Save", &format!("starts_at={start}"));
        user.submit_form(TAB, &form.1).shows(&[outcome]);
    }
    assert!(asked(&server, STORED).starts_with("2026-10-24 06:00:00+00"));

    // Only the form's own field selects a zone.
    let fields = "do=insert&registration=D-BBBB&starts_at=2026-12-01+10:00&ends_at=infinity";
    user.submit_form(TAB, fields);
    assert!(asked(&server, STORED).ends_with("2026-12-01 10:00:00+00|infinity"));
    for client in [&program, &in_zone("Mars/Base")] {
        client.open(TAB).shows(&["Start (UTC)", "Tue 1 Dec 2026 10:00"]).lacks("Times are in");
    }
}

#[test]
#[ignore = "slow"]
fn a_ferry_flight_takes_the_time_that_plan_season_would_give_it() {
    let (server, browser) = board_after(
        "DELETE FROM legs WHERE flight_number = 101 AND day_of_origin = '2026-11-02';
        UPDATE legs SET arrival_airport = 'ATH' WHERE day_of_origin = '2026-11-02';
        UPDATE legs SET departure_airport = 'LIS' WHERE departure_time = '2026-11-03 06:00Z'",
    );
    let expected = asked(&server, "SELECT * FROM ferry_time('ATH', 'LIS', '320')");
    assert_ne!(expected, "01:00:00");
    select(&server, &browser, 100);
    await_saving(&browser, || browser.keys("y"));
    said(&browser, "(estimated)");
    let ferry = "SELECT arrival_time - departure_time FROM legs WHERE service_type = 'P'";
    assert_eq!(asked(&server, ferry), expected);
}

#[test]
#[ignore = "slow"]
fn a_saved_drag_warns_of_a_new_breach_of_a_ban() {
    const CLOSURES: &str = "/data/closures";
    let (server, admin) = shuttle();
    let form = admin.open(CLOSURES).submission("Add", "airport=MUC&registration=D-BBBB").1;
    admin.submit_form(CLOSURES, &form).shows(&["Saved"]);
    asked(
        &server,
        "UPDATE airplanes SET aircraft_type = '320';
        DELETE FROM legs WHERE departure_time > '2026-11-02 07:00Z'",
    );
    let (server, browser) = with_board(server, VIEW);
    browser.run(&format!("{BOARD}.unfold()"));

    let from = bar(&browser, &first_leg(&server, 100)).middle();
    browser.grab(&[from, (from.0, line(&browser, "D-BBBB"))]);
    await_saving(&browser, || browser.drop());
    said(&browser, "new breach of a closure: D-BBBB is banned from MUC");
    assert_eq!(tone(&browser), "warning");

    await_saving(&browser, || browser.press("Undo"));
    assert_eq!(tone(&browser), "success");
}
