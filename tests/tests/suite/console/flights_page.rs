//! Tests of the Flights page. Its links open the forms of the board.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;

use super::editing::enter_values;
use super::forms::{shuttle, shuttle_on};
use super::previews::{State, numbers_in, preview};
use super::{Client, FORM, asked, enter, open_page, post};

/// Saves the open form, whose preview must contain `wanted`, and waits until Flights confirms it. Returns the numbers
/// of changed legs, new violations and resolved violations.
fn save_and_return(server: &Server, browser: &Browser, wanted: &str) -> [usize; 3] {
    let summary = preview(browser, wanted);
    let before = State::of(server);
    browser.click("dialog[open] button[type=submit]");
    browser.wait("location.pathname === '/flights' && document.querySelector('.success') !== null");
    let outcome = before.changes_to(&State::of(server));
    assert_eq!(numbers_in(&summary), outcome, "{summary}");
    outcome
}

#[test]
#[ignore = "slow"]
fn periods_days_and_times_follow_the_time_mode() {
    let (server, mut client) = shuttle();
    // RB100 departs on Mondays and Tuesdays at 00:30 local time.
    asked(
        &server,
        "DELETE FROM legs WHERE flight_number = 100 AND extract(isodow FROM day_of_origin) > 2;
         UPDATE legs SET departure_time = departure_time - interval '6:30' WHERE flight_number = 100",
    );
    let page = "/flights?from=2026-11-10";
    client
        .open("/flights")
        .shows(&["RB100 Sun 1 Nov – Mon 9 Nov 2026 1.....7 FRA–MUC 23:30Z 00:30 local 07:00Z+1"]);
    client.open(page).shows(&["RB101"]).lacks("RB100");

    let headers = [("Cookie", client.cookie.as_str()), FORM];
    let chosen = post(client.port, "/times", &headers, &format!("times=local&next={page}"));
    assert_eq!(chosen.header("location"), Some(page));
    let cookie = chosen.header("set-cookie").unwrap().split(';').next().unwrap();
    client.cookie = format!("{}; {cookie}", client.cookie);
    client
        .open(page)
        .shows(&["RB100 Mon 2 Nov – Tue 10 Nov 2026 12..... FRA–MUC 00:30 23:30Z 08:00 07:00Z"]);

    // The form shows the same weekdays as the page.
    let browser = enter(&server);
    open_page(&server, &browser, "/flights?flight=100");
    browser.press("Edit");
    preview(&browser, "Change a field");
    browser.click("dialog[open] [name=day7]");
    browser.click("dialog[open] [name=day3]");
    save_and_return(&server, &browser, "2 legs cancelled");
    let days = "SELECT to_char(day_of_origin, 'Dy DD') FROM legs WHERE flight_number = 100 ORDER BY departure_time";
    assert_eq!(asked(&server, days), "Tue 03\nThu 05\nTue 10");
    browser.press("Edit");
    preview(&browser, "Change a field");
    browser.press("Close");
    browser.wait("location.pathname + location.search === '/flights?flight=100'");
}

#[test]
fn flights_are_listed_filtered_and_sorted_by_series() {
    let (server, client) = shuttle();
    asked(
        &server,
        "DELETE FROM legs WHERE flight_number = 101 AND extract(isodow FROM day_of_origin) NOT IN (1, 3, 5)",
    );
    client.open("/flights").shows(&[
        "RB100 Mon 2 Nov – Sun 15 Nov 2026 1234567 FRA–MUC 06:00Z 07:00 local 07:00Z 08:00 local 1:00 320 J 14",
        "RB101 Mon 2 Nov – Fri 13 Nov 2026 1.3.5.. MUC–FRA",
    ]);
    for filter in [
        "flight=rb100",
        "flight=100",
        "from=2026-11-14",
        "flight=RB&airport=muc&type=320&from=2026-11-14",
    ] {
        client.open(&format!("/flights?{filter}")).shows(&["RB100"]).lacks("RB101");
    }
    client.open("/flights?airport=HAM").shows(&["No flights match the filter."]);
    client.open("/flights?from=2026-02-30").shows(&["Period from is not a valid date"]);
    for column in [
        "flight", "period", "days", "route", "std", "sta", "block", "type", "service", "legs",
        "unknown",
    ] {
        client.open(&format!("/flights?sort=-{column}")).shows(&["RB100", "RB101"]);
    }
    let text = client.open("/flights?sort=-std").text();
    assert!(text.find("RB101") < text.find("RB100"), "{text}");

    asked(&server, "CREATE ROLE guest LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO guest");
    Client::with_key(&server, "guest")
        .open("/flights")
        .shows(&["RB100"])
        .lacks("Edit")
        .lacks("New flight");
}

#[test]
fn flights_page_preloads_the_modules_that_its_scripts_import() {
    let (_server, client) = shuttle();
    let page = client.get("/flights").body;
    let scripts = page.split("<script type=\"module\" src=\"").skip(1);
    let mut imports = 0;
    for script in scripts.filter_map(|rest| rest.split('"').next()) {
        for line in client.get(script).body.lines().filter(|line| line.contains(" from '.")) {
            let name = line.rsplit('/').next().unwrap().trim_end_matches("';");
            let mut preloads = page.split("rel=\"modulepreload\" href=\"").skip(1);
            assert!(preloads.any(|rest| rest.split('"').next().unwrap().ends_with(name)), "{name}");
            imports += 1;
        }
    }
    assert!(imports > 0, "{page}");
    assert_eq!(client.get("/flights/edit?leg=none").status, 404);
}

#[test]
#[ignore = "slow"]
fn an_edit_from_the_flights_page_keeps_the_change_of_a_colleague() {
    const STATE: &str = "SELECT departure_time::time, service_type, count(*) FROM legs WHERE flight_number = 100 GROUP BY 1, 2";
    const RETIME: &str = "UPDATE legs SET departure_time = departure_time - interval '20 minutes' WHERE flight_number = 100";
    let (server, _) = shuttle_on(Server::start_sharded());
    // The page lists the series in two rows.
    asked(&server, "UPDATE legs SET itinerary_variation = 2 WHERE day_of_origin > '2026-11-04'");
    let browser = enter(&server);
    browser.press("Flights");
    browser.press("Edit");
    preview(&browser, "Change a field");
    browser.wait_for_text("These are 14 legs, from several rows of Flights.");
    browser.click("dialog[open] [value=days]");
    browser.wait("document.querySelector('dialog[open] [name=period_to]').value === '2026-11-04'");
    browser.click("dialog[open] [value=series]");
    asked(&server, RETIME);
    enter_values(&browser, &[("service_type", "C")]);
    assert_eq!(save_and_return(&server, &browser, "14 legs edited"), [14, 0, 0]);
    assert_eq!(asked(&server, STATE), "05:40:00|C|14");

    // A change of the same field is a conflict. The STD is local, as on the page.
    browser.press("Local time");
    browser.wait_for_text("times are local");
    browser.press("Edit");
    preview(&browser, "Change a field");
    asked(&server, RETIME);
    enter_values(&browser, &[("std", "06:30")]);
    browser.wait_for_text("Another user has changed the STD since you opened this form");
    save_and_return(&server, &browser, "14 legs retimed (largest shift +0:10)");
    assert_eq!(asked(&server, STATE), "05:30:00|C|14");
}

#[test]
#[ignore = "slow"]
fn a_series_is_copied_and_cancelled_from_the_flights_page() {
    let (server, _) = shuttle();
    let browser = enter(&server);
    browser.press("Flights");
    browser.press("Copy");
    preview(&browser, "14 legs added");
    enter_values(&browser, &[("flight", "RB102A"), ("period_to", "2026-11-29"), ("rate", "2")]);
    assert_eq!(
        save_and_return(&server, &browser, "14 legs added (unassigned) · no new"),
        [14, 0, 0]
    );
    let weeks = "SELECT DISTINCT extract(week FROM day_of_origin) FROM open_legs WHERE suffix = 'A' ORDER BY 1";
    assert_eq!(asked(&server, weeks), "45\n47");

    browser.press("Cancel flights");
    preview(&browser, "14 legs cancelled");
    for weekend in ["day6", "day7"] {
        browser.click(&format!("dialog[open] [name={weekend}]"));
    }
    assert_eq!(save_and_return(&server, &browser, "10 legs cancelled"), [10, 9, 0]);
}
