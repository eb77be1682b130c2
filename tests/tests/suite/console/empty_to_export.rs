//! A planner goes from an empty database to a valid, exported schedule without SQL. psql only reads the results.

use std::path::Path;

use rotabase_tests::browser::{Browser, key};
use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

use super::files::{contents, import};
use super::import_page::choose;
use super::{BOARD, Client, asked, download_into, enter};

/// The round trips from the hub: destination, days of operation, departure and block time in minutes.
const ROUND_TRIPS: [(&str, &str, u32, u32); 8] = [
    ("FCO", "12345  ", 420, 80),
    ("DUS", "1 3 5 7", 450, 95),
    ("HAM", " 2 4 6 ", 450, 110),
    ("OLB", "     67", 480, 85),
    ("BER", "1234567", 780, 100),
    ("CRV", "1 3 5  ", 800, 120),
    ("ANR", "   4  7", 1080, 105),
    ("FCO", "12345 7", 1110, 80),
];

/// The legs in eight weeks: two per round trip, with 32 round trips per week.
const LEGS: &str = "512";

/// Returns the season of a regional airline with one hub and one aircraft type. It needs two aircraft.
pub(super) fn regional_season() -> String {
    let (first, last) = ("02NOV26", "27DEC26");
    let mut records = Vec::new();
    for (flight, (destination, days, departure, block)) in (1900..).step_by(2).zip(ROUND_TRIPS) {
        let outbound = Record {
            flight,
            variation: 1,
            sequence: 1,
            period: (first, last, days),
            airports: ("BZO", destination),
            minutes: (departure, departure + block),
            aircraft_type: "DH4",
        };
        let back = departure + block + 35;
        let inbound = Record {
            flight: flight + 1,
            airports: (destination, "BZO"),
            minutes: (back, back + block),
            ..outbound.clone()
        };
        records.extend([outbound, inbound]);
    }
    ssim::file("X1", first, last, &records)
}

pub(super) fn open(browser: &Browser, path: &str) {
    browser.click(&format!("nav a[href='{path}']"));
    browser.wait(&format!("location.pathname === '{path}' && document.readyState === 'complete'"));
}

/// Presses the export button for a file, and returns the downloaded content.
pub(super) fn download(browser: &Browser, directory: &Path, name: &str) -> Vec<u8> {
    if !name.starts_with("schedule.") {
        browser.run("document.querySelector('#export #tables').open = true");
    }
    browser.click(&format!("#export [formaction$='/{name}']"));
    if name == "schedule.ssim" {
        // The schedules of these tests have no seats.
        browser.wait_for_text("without seats");
        browser.click("main a.button.main");
    }
    // The browser gives the file its name once it is complete.
    eventually(name, || {
        std::fs::read(directory.join(name))
            .ok()
            .filter(|it| !it.is_empty())
            .ok_or_else(|| browser.text())
    })
}

#[test]
#[ignore = "slow"]
fn planner_goes_from_an_empty_database_to_a_valid_export() {
    let server = Server::start();
    let (browser, directory) = (enter(&server), tempfile::tempdir().unwrap());
    download_into(&browser, directory.path());

    open(&browser, "/data");
    choose(&browser, &directory, "winter.ssim", regional_season());
    browser.wait_for_text(&format!("{LEGS} new"));
    browser.fill("[data-code=BZO] .zone", "Europe/Rome");
    browser.fill(".default-minutes", "30");
    browser.press("Register 8 airports");
    browser.wait_for_text("8 airports saved.");
    browser.click("#decision:not([hidden]) #accept");
    browser.wait(&format!(
        "location.search.startsWith('?from=2026-11-02') && {BOARD}.drawn().legs.length"
    ));

    open(&browser, "/data");
    open(&browser, "/data/airplanes");
    for registration in ["I-RBAA", "I-RBAB"] {
        for (name, value) in [
            ("registration", registration),
            ("aircraft_type", "DH4"),
            ("minimum_ground_time", "35"),
        ] {
            browser.fill(&format!("input[name={name}]"), value);
        }
        browser.press("Add");
        browser.wait(&format!("document.readyState === 'complete' && document.querySelector('tbody').innerText.includes('{registration}')"));
    }

    open(&browser, "/");
    browser.press("Plan season");
    browser.wait(&format!(
        "document.querySelector('dialog[open] output .effects').innerText.includes('{LEGS} legs')"
    ));
    browser.chord(&[], key::ENTER);
    super::said(&browser, "· saved");
    let state = "SELECT (SELECT count(*) FROM airplane_legs), (SELECT count(*) FROM open_legs),
        (SELECT count(*) FROM unregistered_airports), (SELECT count(*) FROM schedule_violations)";
    assert_eq!(asked(&server, state), format!("{LEGS}|0|0|0"));
    open(&browser, "/violations");
    browser.wait("document.querySelector('main .success')");

    open(&browser, "/data");
    let workbook = download(&browser, directory.path(), "schedule.xlsx");
    let schedule = download(&browser, directory.path(), "schedule.ssim");
    let [restored, partner] = [workbook, schedule].map(|file| {
        let target = Server::start();
        import(&Client::with_key(&target, "rotabase"), &file);
        target
    });
    assert_eq!(contents(&restored), contents(&server));
    let flights = "SELECT flight_number, departure_airport, arrival_airport, departure_time, arrival_time FROM legs ORDER BY 1, 4";
    assert_eq!(asked(&partner, flights), asked(&server, flights));
}
