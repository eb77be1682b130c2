//! Tests of the console's jobs around maintenance, fixes and repairs.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;

use super::editing::enter_values;
use super::files::{assert_rejected, export, import, upload};
use super::previews::{await_saving, open_with, preview, select};
use super::{BOARD, asked, bar, empty, line, look, minute, with_board};
use crate::suite::planning::routing::{ANY_TURNS, schedule};

const VIEW: &str = "from=2026-11-02T00:00";

const TAILS: &str = "SELECT string_agg(flight_number || right(registration, 1), ' ' ORDER BY flight_number) FROM airplane_legs";

const PERIODS: &str = "SELECT registration, airport, starts_at::time, ends_at::time, description FROM maintenance_periods";

/// A period that overlaps the first leg of `D-A`.
const BREAKDOWN: &str = "INSERT INTO maintenance_periods (registration, starts_at, ends_at)
    VALUES ('D-A', '2026-11-02 07:00Z', '2026-11-02 09:00Z');";

fn board_with(more: &str) -> (Server, Browser) {
    let server = Server::start();
    server.psql(&(schedule() + ANY_TURNS + more)).expect_success();
    with_board(server, VIEW)
}

/// Sets a time input of the open dialog, whose keyboard input depends on the browser's locale.
fn set_time(browser: &Browser, name: &str, time: &str) {
    browser.run(&format!(
        "const input = document.querySelector('dialog[open] [name={name}]'); input.value = '{time}';
         input.dispatchEvent(new Event('input', {{ bubbles: true }}))"
    ));
}

fn save(browser: &Browser) {
    await_saving(browser, || browser.click("dialog[open] button[type=submit]"));
}

#[test]
#[ignore = "slow"]
fn planner_creates_drags_and_deletes_a_period() {
    let (server, browser) = board_with("");
    let leg = select(&server, &browser, 1);
    open_with(&browser, "k");
    set_time(&browser, "start", "2026-11-02T02:00");
    set_time(&browser, "end", "2026-11-02T06:00");
    browser.fill("dialog[open] [name=airport]", "muc");
    browser.fill("dialog[open] [name=description]", "A check");
    preview(&browser, "1 new maintenance conflict");
    save(&browser);
    assert_eq!(asked(&server, PERIODS), "D-A|MUC|02:00:00|06:00:00|A check");
    browser.wait(&format!(
        "{BOARD}.drawn().marks.some(it => it.kind === 'maintenance' && it.leg === '{leg}')"
    ));
    let (eight, hour) = (bar(&browser, &leg).x, 60.0 * minute(&browser));
    let at = |hours: f64, airplane: &str| (eight + (hours - 8.0) * hour, line(&browser, airplane));
    for (from, to, expected) in [
        (at(4.0, "D-A"), at(5.0, "D-A"), "D-A|MUC|03:00:00|07:00:00|A check"),
        (at(6.9, "D-A"), at(5.9, "D-A"), "D-A|MUC|03:00:00|06:00:00|A check"),
        (at(4.0, "D-A"), at(4.0, "D-B"), "D-B|MUC|03:00:00|06:00:00|A check"),
    ] {
        browser.grab(&[from, to]);
        await_saving(&browser, || browser.drop());
        assert_eq!(asked(&server, PERIODS), expected);
    }
    asked(&server, "UPDATE maintenance_periods SET ends_at = 'infinity'");
    browser.wait(&format!("{BOARD}.schedule.periods.get('D-B')[0].end === Infinity"));
    browser.grab(&[at(11.0, "D-B"), at(12.0, "D-B")]);
    await_saving(&browser, || browser.drop());
    assert_eq!(
        asked(&server, "SELECT starts_at::time, ends_at FROM maintenance_periods"),
        "04:00:00|infinity"
    );
    browser.click_at(at(5.0, "D-B"));
    await_saving(&browser, || browser.press("Delete period"));
    assert_eq!(asked(&server, PERIODS), "");
}

#[test]
#[ignore = "slow"]
fn fixes_are_previewed_and_applied_on_the_board_and_the_violations_page() {
    let (server, browser) = board_with(BREAKDOWN);
    select(&server, &browser, 1);
    let place =
        browser.wait("document.querySelector('.fixes button')?.getBoundingClientRect().toJSON()");
    browser.point((place["x"].as_f64().unwrap() + 9.0, place["y"].as_f64().unwrap() + 9.0));
    browser.wait_for_text(
        "Preview: 2 departed legs affected · 2 legs change aircraft (D-A → D-B) · 1 maintenance conflict resolved",
    );
    assert_eq!(asked(&server, TAILS), "1A 2A 3A 4A 5B 6B");
    await_saving(&browser, || browser.click(".fixes button.is-shown"));
    assert_eq!(asked(&server, TAILS), "1B 2B 3A 4A 5B 6B");
    await_saving(&browser, || browser.press("Undo"));
    browser.click("nav a[href='/violations']");
    browser.press("Show fixes");
    browser.wait_for_text("Delay RB1/02NOV26 FRA-MUC by 1:00");
    browser.wait_for_text("Unassign RB1/02NOV26 FRA-MUC and RB2/02NOV26 MUC-FRA");
    browser.press("Apply");
    browser.wait_for_text("Saved: 2 legs change aircraft (D-A → D-B)");
    assert_eq!(asked(&server, "SELECT count(*) FROM schedule_violations"), "0");
}

#[test]
#[ignore = "slow"]
fn taking_an_aircraft_out_of_service_saves_the_period_and_the_repair_as_one_change() {
    let (server, browser) = board_with("");
    let changes = asked(&server, "SELECT count(*) + 1 FROM changes");
    select(&server, &browser, 1);
    browser.press("More");
    browser.press("Take out of service");
    browser.wait("document.querySelector('dialog[open]')");
    preview(&browser, "1 maintenance period added");
    preview(&browser, "2 legs retimed (largest shift +2:30)");
    enter_values(&browser, &[("max_delay", "60")]);
    browser.wait_for_text("A longer delay may leave fewer legs unassigned");
    set_time(&browser, "end", "2026-11-02T12:00");

    // A confirmation before the preview would save legs and aircraft that the planner has not seen.
    browser.run(
        "const form = document.querySelector('dialog[open] form');
         form.dispatchEvent(new Event('input')); form.requestSubmit()",
    );
    preview(&browser, "2 departed legs affected · 2 legs change aircraft");
    let button = "return document.querySelector('dialog[open] [type=submit]')?.textContent";
    assert_eq!(browser.run(button), "Save");
    assert_eq!(asked(&server, PERIODS), "");
    save(&browser);
    assert_eq!(asked(&server, PERIODS), "D-A||08:00:00|12:00:00|Out of service");
    assert_eq!(asked(&server, TAILS), "1B 2B 3A 4A 5B 6B");
    assert_eq!(asked(&server, "SELECT count(*) FROM changes"), changes);
}

#[test]
#[ignore = "slow"]
fn taking_an_aircraft_out_of_service_delays_flights_and_offers_a_ferry_flight() {
    // D-B is away. Its short turn is not a consequence of the breakdown.
    let (server, browser) = board_with(
        "UPDATE legs SET departure_airport = 'LHR' WHERE flight_number = 5;
         UPDATE legs SET arrival_airport = 'LHR', departure_time = '2026-11-02 14:05Z' \
         WHERE flight_number = 6;
         UPDATE airplanes SET minimum_ground_time = '30 minutes';
         UPDATE legs SET departure_time = departure_time + interval '5 days', \
             arrival_time = arrival_time + interval '5 days' WHERE flight_number = 4;
         INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at) \
         VALUES ('D-A', 'HAM', '2026-11-02 21:45Z', '2026-11-02 23:00Z');",
    );
    select(&server, &browser, 3);
    open_with(&browser, "a");
    set_time(&browser, "end", "2026-11-02T14:20");
    browser.wait_for_text("Delays of 0:20 in total");
    set_time(&browser, "end", "2026-11-02T20:00");
    preview(&browser, "1 leg left unassigned");
    let headings = "[...document.querySelectorAll('dialog[open] .details h3')].map(it => it.textContent).join()";
    assert_eq!(browser.wait(headings), "Departed legs that become unassigned,Needed ferry flights");
    await_saving(&browser, || browser.press("Save and add"));
    preview(&browser, "1 ferry flight added");
    save(&browser);
    let ferry = "SELECT registration, departure_airport, arrival_airport, departure_time FROM airplane_legs WHERE flight_number > 9000";
    // Before the check, there is no time for a full turn after the breakdown, which needs none.
    assert_eq!(asked(&server, ferry), "D-A|FRA|HAM|2026-11-02 20:00:00+00");
    assert_eq!(asked(&server, "SELECT kind FROM schedule_violations"), "ground_time");
}

#[test]
#[ignore = "slow"]
fn departed_legs_change_only_if_the_planner_asks_for_the_past() {
    let (server, browser) = board_with("");
    asked(
        &server,
        "UPDATE legs SET departure_time = departure_time + shift, arrival_time = arrival_time + shift
         FROM (SELECT date_trunc('minute', now()) - timestamptz '2026-11-02 10:30Z' AS shift) s;
         UPDATE legs SET rotation_id = NULL WHERE flight_number IN (1, 2, 5, 6);",
    );
    let hours_from_now = |hours: i32| {
        asked(
            &server,
            &format!("SELECT to_char(now() + interval '{hours} hours', 'YYYY-MM-DD\"T\"HH24:00')"),
        )
    };
    look(&server, &browser, &format!("from={}", hours_from_now(-6)));
    open_with(&browser, "b");
    assert!(!preview(&browser, "2 legs assigned").contains("departed"));
    browser.wait_for_text("2 unassigned legs are outside this period, in the past");
    set_time(&browser, "start", &hours_from_now(-6));
    assert!(preview(&browser, "4 legs assigned").starts_with("2 departed legs affected"));
}

#[test]
#[ignore = "slow"]
fn planning_a_period_above_the_limit_of_a_repair_is_one_change() {
    // 500 airplanes times 600 legs exceed the limit of one window.
    let (server, browser) = board_with(
        "INSERT INTO airplanes (registration, aircraft_type) SELECT 'N' || g, '320' \
         FROM generate_series(1, 498) g;
         INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
             arrival_airport, departure_time, arrival_time, aircraft_type)
         SELECT 'RB', 10 + g % 2, at::date, (ARRAY['FRA', 'MUC'])[1 + g % 2], \
             (ARRAY['MUC', 'FRA'])[1 + g % 2], at, at + interval '1 hour', '320'
         FROM generate_series(0, 599) g, LATERAL (SELECT timestamptz '2026-11-02 19:00Z' + g / 2 \
             * interval '1 day' + g % 2 * interval '2 hours' AS at) t;",
    );
    let changes = asked(&server, "SELECT count(*) + 1 FROM changes");
    browser.press("Plan season");
    enter_values(&browser, &[("start", "2026-11-02 00:00")]);
    preview(&browser, "600 legs assigned");
    save(&browser);
    assert_eq!(
        asked(
            &server,
            "SELECT (SELECT count(*) FROM open_legs), (SELECT count(*) FROM schedule_violations)"
        ),
        "0|0"
    );
    assert_eq!(asked(&server, "SELECT count(*) FROM changes"), changes);
}

#[test]
#[ignore = "slow"]
fn plan_season_ignores_the_selection_and_reads_linked_days_in_local_time() {
    let (server, browser) = board_with(
        "UPDATE airports SET time_zone = 'Europe/Berlin';
         UPDATE legs SET rotation_id = NULL WHERE flight_number IN (3, 4);",
    );
    browser.press("Local time");
    select(&server, &browser, 3);
    browser.press("Plan season");
    let end = "document.querySelector('dialog[open] [name=end]')";
    browser.wait(&format!("{end}?.value === ''"));

    look(&server, &browser, &format!("{VIEW}&do=season&period=2026-11-02/2026-11-02"));
    assert_eq!(browser.wait(&format!("{end}?.value")), "2026-11-03 00:00");
}

#[test]
fn rules_are_edited_from_the_airports_page() {
    let (server, client) = empty();
    server.psql(&schedule()).expect_success();
    let rules = client.open("/data/airports").link("find=MUC");
    let form = "do=insert&airport=muc&aircraft_type=320&minimum_ground_time=90";
    let save = |form: &str| {
        client.submit_form(
            &rules,
            &format!("{}&{form}", client.submit_form(&rules, form).confirmation()),
        )
    };
    save(form).shows(&["Saved: rule for 320 at MUC added"]);
    assert_eq!(asked(&server, "SELECT required_by FROM ground_time_violations"), "aircraft_type");
    save("do=update&key=MUC+320&revision=1&minimum_ground_time=0:50")
        .shows(&["minimum ground time set to 0:50"]);
    client.open("/data/airports/delete?key=MUC").shows(&["1 ground time rule would be deleted"]);
    let delete = "/data/ground_time_rules/delete?key=MUC+320";
    client.submit_form(delete, &client.open(delete).confirmation());
    assert_eq!(asked(&server, "SELECT count(*) FROM ground_time_rules"), "0");
}

#[test]
fn workbooks_and_csv_files_carry_periods_and_rules() {
    const ROWS: &str = "SELECT * FROM maintenance_periods; SELECT * FROM ground_time_rules;";
    let (source, client) = empty();
    let rule = "INSERT INTO ground_time_rules VALUES ('FRA', '320', '50 minutes');
        INSERT INTO maintenance_periods (registration, starts_at, ends_at) VALUES ('D-A', '-infinity', 'infinity');";
    source.psql(&format!("{}{BREAKDOWN}{rule}", schedule())).expect_success();
    let (target, importer) = empty();
    for file in [
        "schedule.xlsx",
        "schedule.xlsx?time_mode=local",
        "maintenance_periods.csv",
        "ground_time_rules.csv",
    ] {
        import(&importer, &export(&client, file).bytes);
        assert_eq!(asked(&target, ROWS), asked(&source, ROWS), "{file}");
    }
    import(
        &importer,
        b"Tail;Station;From (UTC);Until (UTC);Check\nD-B;FRA;20.11.2026 22:00;21.11.2026 04:30;A check\n",
    );
    assert_eq!(
        asked(&target, &format!("{PERIODS} WHERE registration = 'D-B'")),
        "D-B|FRA|22:00:00|04:30:00|A check"
    );
    let local = upload(
        &importer,
        "",
        b"Tail,Start (local),End (local)\nD-B,2026-11-20 22:00,2026-11-21 04:30\n",
    );
    assert_rejected(&local, "22007", "in local time needs an airport");
}

#[test]
#[ignore = "slow"]
fn preview_of_a_repair_names_the_assumed_station_of_a_spare() {
    let (server, browser) = board_with("DELETE FROM legs WHERE flight_number IN (5, 6);");
    select(&server, &browser, 1);
    open_with(&browser, "a");
    browser.wait_for_text("D-B has no legs, and is assumed to be at FRA.");
}

#[test]
#[ignore = "slow"]
fn preview_of_a_repair_names_an_idle_aircraft_at_another_station() {
    let (server, browser) = board_with(
        "DELETE FROM legs WHERE flight_number IN (5, 6);
         INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
             VALUES ('D-B', 'VIE', '2020-01-01Z', '2020-01-02Z');",
    );
    select(&server, &browser, 1);
    open_with(&browser, "a");
    browser.wait_for_text("D-B is at VIE, and could fly RB");
}

#[test]
#[ignore = "slow"]
fn spares_of_the_demo_have_a_position() {
    let spares =
        "SELECT DISTINCT airport FROM airplanes LEFT JOIN maintenance_periods USING (registration)
        WHERE registration NOT IN (SELECT registration FROM airplane_rotations)";
    assert_eq!(asked(&Server::demo("2026-11-02", &[]), spares), "FRA");
}
