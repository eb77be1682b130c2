//! Tests of the console with concurrent planners, read-only users and unavailable servers.

use rotabase_tests::browser::Browser;
use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;

use super::{BOARD, Bar, asked, bar, demo_as, enter, enter_as, leg, look, minute, open_page, said};

const VIEW: &str = "from=2026-11-03T00:00&filter=type:359";
const LEG: &str = "flight_number = 870 AND day_of_origin = '2026-11-03'";

fn departure(server: &Server, leg: &str) -> String {
    asked(
        server,
        &format!("SELECT to_char(departure_time, 'HH24:MI') FROM legs WHERE id = '{leg}'"),
    )
}

/// Drags a leg by `minutes` without dropping it.
fn lift(browser: &Browser, Bar { x, y, width, height }: Bar, minutes: f64) {
    let (x, y) = (x + width / 2.0, y + height / 2.0);
    let by = minutes * minute(browser);
    browser.grab(&[(x, y), (x + by / 2.0, y), (x + by, y)]);
}

#[test]
#[ignore = "slow"]
fn two_planners_drag_the_same_leg() {
    let (server, anna) = demo_as("anna");
    let ben = enter_as(&server, "ben", "");
    let leg = leg(&server, LEG);
    for browser in [&anna, &ben] {
        look(&server, browser, VIEW);
    }
    let before = bar(&anna, &leg);
    lift(&anna, before, 60.0);
    lift(&ben, bar(&ben, &leg), 30.0);
    ben.drop();
    said(&ben, "· saved");
    assert_eq!(departure(&server, &leg), "10:30");
    // Anna's drop conflicts with Ben's change instead of overwriting it.
    anna.drop();
    anna.wait_for_text("ben moved RB870 to 10:30");
    assert_eq!(departure(&server, &leg), "10:30");
    anna.press("Use mine");
    said(&anna, "· saved");
    assert_eq!(departure(&server, &leg), "11:00");
    // Ben's board updates without a reload.
    let place = format!("{BOARD}.drawn().legs.find(it => it.id === '{leg}').x");
    let wanted = before.x + 60.0 * minute(&ben);
    ben.wait(&format!("Math.abs({place} - {wanted}) < 1"));
}

#[test]
#[ignore = "slow"]
fn guests_cannot_move_legs() {
    let (server, browser) = demo_as("guest");
    look(&server, &browser, VIEW);
    let leg = leg(&server, LEG);
    let before = bar(&browser, &leg);
    lift(&browser, before, 60.0);
    browser.drop();
    said(&browser, "guest can view legs but cannot change them");
    assert_eq!((bar(&browser, &leg), departure(&server, &leg)), (before, "10:00".to_owned()));
}

#[test]
#[ignore = "slow"]
fn a_change_waits_for_a_server_that_does_not_answer() {
    let (mut server, browser) = demo_as("anna");
    look(&server, &browser, VIEW);
    let leg = leg(&server, LEG);
    server.hold(true);
    lift(&browser, bar(&browser, &leg), 30.0);
    browser.drop();
    std::thread::sleep(std::time::Duration::from_millis(500));
    server.hold(false);
    said(&browser, "· saved");
    assert_eq!(departure(&server, &leg), "10:30");
    // If the server is down, the page reports it and the board stays visible.
    server.kill();
    browser.wait_for_text("no connection");
    let before = bar(&browser, &leg);
    lift(&browser, before, 30.0);
    browser.drop();
    said(&browser, "not confirmed yet");
}

#[test]
#[ignore = "slow"]
fn replica_shows_the_board_and_names_its_primary() {
    let primary = Server::demo(super::DAY, &[]);
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    eventually("the schedule has come over", || {
        let legs = replica.psql("SELECT count(*) FROM legs").out;
        if legs.len() > 4 { Ok(()) } else { Err(legs) }
    });
    let browser = enter(&replica);
    look(&replica, &browser, VIEW);
    lift(&browser, bar(&browser, &leg(&primary, LEG)), 30.0);
    browser.drop();
    said(&browser, "read replica");
    said(&browser, &primary.port.to_string());
    assert_eq!(departure(&primary, &leg(&primary, LEG)), "10:00");
    // Changes on the primary appear on the replica's board.
    let id = leg(&primary, LEG);
    let before = bar(&browser, &id);
    let change = format!(
        "UPDATE legs SET departure_time = departure_time + interval '1 hour' WHERE id = '{id}'"
    );
    primary.psql(&change).expect_success();
    let place = format!("{BOARD}.drawn().legs.find(it => it.id === '{id}').x");
    browser.wait(&format!("{place} > {}", before.x + 10.0));
}

#[test]
fn empty_schedule_suggests_an_import() {
    let server = Server::start();
    let browser = enter(&server);
    browser.wait_for_text("SSIM");
}

#[test]
#[ignore = "slow"]
fn a_schedule_that_was_just_loaded_is_seen_at_once() {
    let server = Server::start();
    let legs = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
        VALUES ('RB', 1, '2030-05-01', 'FRA', 'JFK', '2030-05-01 10:00Z', '2030-05-01 18:00Z')";
    server.psql(legs).expect_success();
    let browser = enter(&server);
    browser.wait_for_text("No leg has an aircraft yet");
    browser.wait(&format!("{BOARD}.drawn().legs.length === 1"));
    // A view beyond the schedule links back to the nearest day with legs.
    open_page(&server, &browser, "/?from=2031-01-01T00:00");
    browser.press("Wed 1 May 2030");
    browser.wait(&format!("{BOARD}.drawn().legs.length === 1"));
}
