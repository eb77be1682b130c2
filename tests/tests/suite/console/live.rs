//! Tests that an open board follows changes to the database.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;
use serde_json::json;

use super::{BOARD, asked, enter, look};

/// D-RBCA flies to Munich in one rotation and back in another; D-RBCB flies to Hamburg, and D-RBCC nothing.
const SCHEDULE: &str = "INSERT INTO airports (code, minimum_ground_time) VALUES ('MUC', '45 minutes');
    INSERT INTO airplanes (registration) VALUES ('D-RBCA'), ('D-RBCB'), ('D-RBCC');
    INSERT INTO rotations (name) VALUES ('Out'), ('Back'), ('North'), ('Spare');
    INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-RBCA', 'Out'), ('D-RBCA', 'Back'), ('D-RBCB', 'North'), ('D-RBCC', 'Spare');
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
      SELECT id, 'RB', number, '2026-11-03', origin, destination, departs, departs + interval '1 hour'
      FROM rotations JOIN (VALUES ('Out', 1, 'FRA', 'MUC', timestamptz '2026-11-03 06:00Z'), ('Back', 2, 'MUC', 'FRA', '2026-11-03 08:00Z'),
        ('North', 3, 'FRA', 'HAM', '2026-11-03 06:00Z')) AS leg (name, number, origin, destination, departs) USING (name);";

const VIEW: &str = "from=2026-11-03T00:00";

fn board() -> (Server, Browser) {
    let server = Server::start();
    asked(&server, SCHEDULE);
    let browser = enter(&server);
    look(&server, &browser, VIEW);
    browser.wait_for_text("live");
    (server, browser)
}

fn wait_for_marks(browser: &Browser, kinds: &str) {
    browser.wait(&format!("{BOARD}.drawn().marks.map(it => it.kind).join(' ') === '{kinds}'"));
}

fn wait_for_flight(browser: &Browser, number: u16) {
    browser
        .wait(&format!("{BOARD}.drawn().legs.some(it => {BOARD}.leg(it.id).number === {number})"));
}

#[test]
#[ignore = "slow"]
fn marks_follow_changes_of_other_rotations() {
    let (server, browser) = board();
    asked(&server, "UPDATE legs SET departure_time = '2026-11-03 07:10Z' WHERE flight_number = 2");
    wait_for_marks(&browser, "ground_time");
    asked(&server, "UPDATE legs SET departure_time = '2026-11-03 08:00Z' WHERE flight_number = 2");
    wait_for_marks(&browser, "");
    asked(&server, "UPDATE legs SET flight_number = 1 WHERE flight_number = 3");
    wait_for_marks(&browser, "designator designator");
    asked(&server, "UPDATE legs SET flight_number = 3 WHERE arrival_airport = 'HAM'");
    wait_for_marks(&browser, "");
}

#[test]
#[ignore = "slow"]
fn marks_and_their_number_follow_the_minimum_of_an_airport() {
    let (server, browser) = board();
    let link =
        "document.querySelector('nav a[href=\"/violations\"]').innerText.replace(/\\s/g, '')";
    asked(&server, "UPDATE airports SET minimum_ground_time = '90 minutes'");
    wait_for_marks(&browser, "ground_time");
    browser.wait(&format!("{link} === 'Violations1'"));
    asked(&server, "UPDATE airports SET minimum_ground_time = '30 minutes'");
    wait_for_marks(&browser, "");
    browser.wait(&format!("{link} === 'Violations'"));
}

#[test]
#[ignore = "slow"]
fn lines_follow_their_rotations() {
    let (server, browser) = board();
    let lines = format!("{BOARD}.lines.map(it => it.rotations[0].name).join(' ')");
    assert_eq!(browser.wait(&lines), "Out North");
    let give = "UPDATE legs SET rotation_id = (SELECT id FROM rotations WHERE name = 'Spare') WHERE flight_number = 2";
    asked(&server, give);
    browser.wait(&format!("{lines} === 'Out North Spare'"));
    wait_for_flight(&browser, 2);
    asked(&server, "UPDATE rotations SET name = 'Hamburg' WHERE name = 'North'");
    browser.wait(&format!("{lines} === 'Out Hamburg Spare'"));
}

#[test]
#[ignore = "slow"]
fn stale_response_does_not_hide_a_newer_change() {
    let (server, browser) = board();
    browser.run(&format!(
        "const send = window.fetch, board = {BOARD}, refresh = board.refresh.bind(board);
         const noted = new Promise(done => board.refresh = note => (setTimeout(done), refresh(note)));
         window.fetch = async (path, request) => {{
            const answer = await send(path, request);
            if (path === '/api/legs' && !JSON.parse(request.body).open) await (window.isHeld = true, noted);
            return answer;
         }};
         void refresh()"
    ));
    browser.wait("window.isHeld");
    asked(&server, "UPDATE legs SET flight_number = 4 WHERE flight_number = 3");
    wait_for_flight(&browser, 4);
}

#[test]
#[ignore = "slow"]
fn changes_before_the_websocket_connects_are_shown() {
    let (server, browser) = board();
    let source = "const Socket = WebSocket;
        window.WebSocket = class {
            listeners = [];
            constructor(address) {
                window.connect = () => {
                    const socket = new Socket(address);
                    for (const listener of this.listeners) socket.addEventListener(...listener);
                };
            }
            addEventListener(...listener) { this.listeners.push(listener); }
        }";
    browser.devtools("Page.addScriptToEvaluateOnNewDocument", &json!({ "source": source }));
    look(&server, &browser, VIEW);
    let other = enter(&server);
    look(&server, &other, VIEW);
    asked(&server, "UPDATE legs SET flight_number = 4 WHERE flight_number = 3");
    // Once the other board shows the change, this board has missed its notification.
    wait_for_flight(&other, 4);
    browser.run("connect()");
    wait_for_flight(&browser, 4);
}
