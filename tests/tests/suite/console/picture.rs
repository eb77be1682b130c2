//! Takes the screenshots of the README and the guides. `scripts/pictures.sh` stores them.

use rotabase_tests::browser::{Browser, key};
use rotabase_tests::cluster::Cluster;
use rotabase_tests::files::{in_repository, read};
use rotabase_tests::server::Server;
use serde_json::json;

use super::previews::{open_with, preview};
use super::{BOARD, DAY, asked, enter, enter_as, leg, look, open_page};

/// Two days of the long-haul fleet.
const VIEW: &str = "from=2026-11-02T18:00&hour=28&filter=type:359";

/// Selects the leg with a ground time violation in Delhi.
const LEG: &str = "SELECT id FROM legs WHERE flight_number = 145 AND departure_airport = 'DEL'
    AND day_of_origin = '2026-11-03'";

/// The width of every picture in pixels.
const WIDTH: u32 = 1280;

/// The maximum file size, so that a page loads quickly on a phone.
const BYTES_MAX: usize = 200_000;

/// Returns the width and height from a PNG header.
fn size(picture: &[u8]) -> (u32, u32) {
    let number = |at: usize| u32::from_be_bytes(picture[at..at + 4].try_into().expect("4 bytes"));
    (number(16), number(20))
}

/// Gives the browser the size of a picture and the light colour scheme.
fn framed(browser: Browser, height: u32) -> Browser {
    browser.resize(WIDTH, height);
    let light = json!({ "features": [{ "name": "prefers-color-scheme", "value": "light" }] });
    browser.devtools("Emulation.setEmulatedMedia", &light);
    browser
}

/// Takes a screenshot, and checks the size of the manual's picture `name`. If `UPDATE_PICTURES` names a directory,
/// writes the screenshot there first.
fn capture(browser: &Browser, name: &str) {
    let picture = browser.picture();
    if let Ok(directory) = std::env::var("UPDATE_PICTURES") {
        std::fs::write(in_repository(&directory).join(name), &picture).expect("it is written");
    }
    let shown = std::fs::read(in_repository("docs").join(name)).expect("the manual's picture");
    assert_eq!(size(&shown), size(&picture), "{name}");
    assert!(shown.len() < BYTES_MAX, "{name} has {} bytes", shown.len());
}

/// Runs the first statement of a guide with each of these beginnings, so that a picture shows the guide's own example.
fn run_examples(server: &Server, guide: &str, beginnings: &[&str]) {
    let page = read(&in_repository(guide));
    let statement = |beginning: &&str| {
        let example = page.split("rotabase=# ").find(|it| it.starts_with(beginning));
        example.and_then(|it| it.split_inclusive(";\n").next()).expect("the guide's statement")
    };
    asked(server, &beginnings.iter().map(statement).collect::<String>());
}

fn two_airplanes() -> Server {
    let server = Server::start();
    asked(&server, &read(&in_repository("docs/examples/two-airplanes.sql")));
    server
}

#[test]
#[ignore = "slow"]
fn the_readme_shows_the_board() {
    let server = Server::demo(DAY, &[]);
    let leg = asked(&server, LEG);
    let browser = framed(enter_as(&server, "anna", ""), 740);
    look(&server, &browser, &format!("{VIEW}&leg={leg}"));
    browser.wait(&format!("{BOARD}.picked.has('{leg}')"));
    browser.wait(&format!("{BOARD}.drawn().marks.some(it => it.kind === 'ground_time')"));
    // Wait until the leg's card shows the change that caused the violation.
    browser.wait_for_text("gate at DEL closes earlier");
    browser.run(&format!("return {BOARD}.settled()"));
    capture(&browser, "board.png");
}

#[test]
#[ignore = "slow"]
fn the_console_guide_shows_a_series_being_retimed() {
    let server = Server::demo(DAY, &[]);
    let leg = leg(&server, "flight_number = 230 AND day_of_origin = '2026-11-03'");
    let browser = framed(enter_as(&server, "anna", ""), 640);
    look(&server, &browser, "from=2026-11-03T00:00");
    browser.keys("/RB230 3nov");
    browser.wait("document.querySelector('#found:not([hidden]) li')?.innerText.includes('RB230')");
    browser.chord(&[], key::ENTER);
    browser.wait(&format!("{BOARD}.picked.has('{leg}')"));
    open_with(&browser, "t");
    browser.keys("+10");
    browser.chord(&[], key::TAB);
    browser.keys("1-5");
    preview(&browser, "legs retimed");
    capture(&browser, "retime.png");
}

#[test]
#[ignore = "slow"]
fn the_routing_guide_shows_the_fixes_for_a_tyre_change() {
    let server = two_airplanes();
    run_examples(&server, "docs/guide/routing.md", &["INSERT INTO maintenance_periods"]);
    let browser = framed(enter(&server), 460);
    let leg = leg(&server, "flight_number = 1");
    look(&server, &browser, &format!("from=2026-11-03T06:30&hour=74&leg={leg}"));
    browser.wait_for_text("Delay RB1/03NOV26 FRA-MUC by 1:00");
    browser.run("document.querySelector('.fixes').scrollIntoView({ block: 'end' })");
    browser.run(&format!("return {BOARD}.settled()"));
    capture(&browser, "routing.png");
}

#[test]
#[ignore = "slow"]
fn the_scenario_guide_shows_the_review() {
    let server = two_airplanes();
    run_examples(&server, "docs/guide/scenarios.md", &["CALL create_scenario", "SET", "UPDATE"]);
    let browser = framed(enter(&server), 410);
    open_page(&server, &browser, "/scenario:one_airplane/?from=2026-11-03T00:00");
    browser.press("Review and merge");
    browser.wait_for_text("from D-RBCB to D-RBCA");
    capture(&browser, "scenario.png");
}

#[test]
#[ignore = "slow"]
fn the_sheet_guide_shows_the_preview_of_its_timetable() {
    let server = Server::start();
    run_examples(&server, "docs/guide/sheets.md", &["INSERT INTO airports"]);
    let browser = framed(enter(&server), 960);
    browser.press("Data");
    browser.wait("document.querySelector('.drop:not([hidden])')");
    let file = in_repository("docs/examples/timetable.csv").canonicalize().expect("the example");
    browser.choose("input[type=file]", &file);
    browser.click("#outcome:not([inert]) .question input[value*='local']");
    // The preview is in local time, so it has the file's STD only after that answer.
    browser.wait("document.querySelector('#outcome:not([inert]) .series-changes').innerText.includes('08:00')");
    // Closing this section brings the list of flights into view.
    browser.press("Columns");
    capture(&browser, "import.png");
}

#[test]
#[ignore = "slow"]
fn the_cluster_guide_shows_three_nodes() {
    let cluster = Cluster::start_with_shards(3, 1);
    let browser = framed(enter(cluster.node(1)), 640);
    browser.press("Cluster");
    browser.wait_for_text("3 nodes, and every shard has a leader");
    // A fast server shows the page before it has taken the samples of its charts.
    browser.wait("document.querySelector('.chart polyline').points.length > 1");
    capture(&browser, "cluster.png");
}
