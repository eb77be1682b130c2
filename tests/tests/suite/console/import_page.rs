//! Tests of the import form in a browser.

use rotabase_tests::browser::Browser;
use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};
use serde_json::json;
use tempfile::TempDir;

use super::{Client, asked, download_into, enter};

/// Selects a file with this content in the import form.
pub(super) fn choose(
    browser: &Browser,
    directory: &TempDir,
    name: &str,
    content: impl AsRef<[u8]>,
) {
    let file = directory.path().join(name);
    std::fs::write(&file, content).unwrap();
    browser.wait("document.querySelector('.drop:not([hidden])')");
    browser.choose("input[type=file]", &file);
}

/// Returns a file in which RB100 flies on Mondays and Wednesdays, without an end date.
fn open_ended(departure: u32) -> String {
    let record = Record {
        flight: 100,
        variation: 1,
        sequence: 1,
        period: ("02NOV26", "00XXX00", "1 3    "),
        airports: ("FRA", "MUC"),
        minutes: (departure, departure + 60),
        aircraft_type: "320",
    };
    ssim::file("RB", "02NOV26", "00XXX00", &[record])
}

fn set_horizon(browser: &Browser) {
    browser.wait_for_text("under \"Horizon\"");
    browser.wait("document.querySelector('[name=horizon]').checkVisibility()");
    browser.run(
        "const field = document.querySelector('[name=horizon]');
        field.value = '2026-11-29';
        field.dispatchEvent(new Event('change', { bubbles: true }))",
    );
}

/// Waits for a preview, and returns its series.
fn series(browser: &Browser) -> Vec<String> {
    let rows = browser.wait(
        "document.querySelector('#decision:not([hidden])') &&
            [...document.querySelectorAll('.series-changes tbody tr')].map(row => \
            [...row.cells].map(it => it.textContent).join('|'))",
    );
    rows.as_array().unwrap().iter().map(|row| row.as_str().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "slow"]
fn open_ended_file_is_previewed_by_series_and_its_airports_are_registered() {
    let server = Server::start();
    let (browser, directory) = (enter(&server), tempfile::tempdir().unwrap());
    browser.press("Data");
    choose(&browser, &directory, "first.ssim", open_ended(480));
    set_horizon(&browser);
    let row = |change: &str, times: &str| {
        format!("RB100|FRA–MUC|{change}|Mon 2 Nov – Wed 25 Nov 2026|1.3....|{times}|320|J|8")
    };
    assert_eq!(series(&browser), [row("Added", "08:00|09:00")]);

    browser.fill("[data-code=FRA] .zone", "Europe/Atlantis");
    let suggestion = "document.querySelector('#time-zones [value=\"Europe/Berlin\"]').text";
    assert_eq!(browser.wait(suggestion), json!("Berlin, UTC+01:00, as in the schedule"));
    browser.press("Register 2 airports");
    browser.wait(
        "document.querySelector('.missing-airports .error').innerText.includes('Europe/Atlantis')",
    );
    browser.fill("[data-code=FRA] .zone", "Europe/Berlin");
    browser.fill("[data-code=FRA] .minutes", "45");
    browser.fill("[data-code=MUC] .zone", "");
    browser.fill(".default-minutes", "30");
    browser.press("Register 2 airports");
    browser.wait_for_text("2 airports saved.");
    let airports = "SELECT code, minimum_ground_time, time_zone FROM airports ORDER BY 1";
    assert_eq!(asked(&server, airports), "FRA|00:45:00|Europe/Berlin\nMUC|00:30:00|");
    assert_eq!(asked(&server, "SELECT count(*) FROM legs"), "0");
    browser.click("#decision:not([hidden]) #accept");
    browser
        .wait("location.pathname === '/' && location.search.startsWith('?from=2026-11-02T00:00')");
    let stored = "SELECT period_from, period_to, days_of_operation, std, legs FROM flight_series";
    assert_eq!(asked(&server, stored), "2026-11-02|2026-11-25|1.3....|08:00:00|8");

    browser.press("Data");
    asked(&server, "DELETE FROM airports");
    let file = open_ended(490);
    let (truncated, _) = file.split_once("\n5").unwrap();
    choose(&browser, &directory, "second.ssim", format!("{truncated}\n"));
    set_horizon(&browser);
    browser.wait_for_text("trailer");
    browser.click("#version [data-parameter=partial]");
    browser.wait("document.querySelector('[data-state=tried]')");
    assert!(!browser.text().contains("Register 2 airports"), "no airport gains legs");
    assert_eq!(series(&browser), [row("Current", "08:00|09:00"), row("New", "08:10|09:10")]);
    browser.click("#accept");
    browser.wait_for_text("The file was imported");
    assert_eq!(asked(&server, stored), "2026-11-02|2026-11-25|1.3....|08:10:00|8");
}

#[test]
#[ignore = "slow"]
fn messages_ask_for_missing_time_zones_and_are_previewed() {
    let server = Server::start();
    asked(&server, "INSERT INTO airports (code, minimum_ground_time) VALUES ('XXA', '45 minutes')");
    let (browser, directory) = (enter(&server), tempfile::tempdir().unwrap());
    browser.press("Data");
    let message = "QD FRAXXRB\r\n.MUCXXRB 011200\r\nSSM\r\nLT\r\nNEW\r\nRB100\r\n02NOV26 15NOV26 13\r\nJ 320 Y\r\nXXA0800 XXB0900\r\n";
    choose(&browser, &directory, "new.txt", message);
    browser.fill("[data-code=XXA] .zone", "Europe/Berlin");
    browser.fill("[data-code=XXB] .zone", "Europe/Berlin");
    browser.press("Save time zones");
    assert_eq!(
        series(&browser),
        ["RB100|XXA–XXB|Added|Mon 2 Nov – Wed 11 Nov 2026|1.3....|08:00|09:00|320|J|4"]
    );
    browser.click("#accept");
    browser.wait("location.pathname === '/'");
    let stored = "SELECT count(*), min(departure_time), (SELECT max(minimum_ground_time) FROM airports) FROM legs";
    assert_eq!(asked(&server, stored), "4|2026-11-02 07:00:00+00|00:45:00");

    let client = Client::with_key(&server, "rotabase");
    for (time_mode, departure) in [("utc", "XXA07000700"), ("local", "XXA08000800")] {
        let file = client
            .get(&format!("/data/export/schedule.ssim?time_mode={time_mode}&carrier=RB"))
            .body;
        assert!(file.contains(departure), "{file}");
    }
}

#[test]
#[ignore = "slow"]
fn unknown_headings_are_mapped_and_the_preview_counts_changed_rows() {
    let server = Server::start();
    asked(
        &server,
        "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-RBAA', '320'), ('D-RBAB', '320')",
    );
    let (browser, directory) = (enter(&server), tempfile::tempdir().unwrap());
    browser.press("Data");
    choose(
        &browser,
        &directory,
        "fleet.csv",
        "Reg;Muster;Sitze\nD-RBAA;320;180\nD-RBAB;321;200\nD-RBAC;319;140\n",
    );
    browser.wait("document.querySelector('.asked [data-heading=Muster]')");
    browser.run(
        "const choice = document.querySelector('[data-maps=\"0.1\"]');
        choice.value = 'aircraft_type';
        choice.dispatchEvent(new Event('change', { bubbles: true }))",
    );
    browser.wait("[...document.querySelectorAll('.figures li')].map(it => it.textContent).join() === '3 rows,1 new,1 changed,1 unchanged'");
    browser.click("#decision:not([hidden]) #accept");
    browser.wait_for_text("The file was imported");
    assert_eq!(
        asked(
            &server,
            "SELECT string_agg(aircraft_type, ' ' ORDER BY registration) FROM airplanes"
        ),
        "320 321 319"
    );
}

#[test]
#[ignore = "slow"]
fn downloads_omit_unwritable_legs_on_request_and_messages_continue_the_previous_download() {
    let server = Server::start();
    let insert = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type)
        SELECT 'RB', number, '2026-11-02', 'FRA', 'MUC', '2026-11-02 08:00Z', '2026-11-02 09:00Z', type FROM (VALUES (1, 'DH8D'), (2, '320')) v (number, type)";
    asked(&server, insert);
    let (browser, directory) = (enter(&server), tempfile::tempdir().unwrap());
    download_into(&browser, directory.path());
    let download = |name: &str, text: &str| {
        browser.click(&format!("#export [formaction$='/{name}']"));
        browser.wait_for_text(text);
        if text.contains("type") {
            browser.press("Download without these legs");
            browser.wait("document.querySelector('a.main')");
        }
        browser.press("Download");
        let path = directory.path().join(name);
        let file = eventually(name, || {
            std::fs::read_to_string(&path)
                .ok()
                .filter(|it| !it.is_empty())
                .ok_or_else(|| browser.text())
        });
        std::fs::remove_file(path).unwrap();
        browser.press("Back");
        file
    };
    browser.press("Data");
    assert!(
        download("schedule.ssim", "its aircraft type does not have three characters")
            .contains("RB    2")
    );
    browser.fill("[name=since]", "2020-01-01 00:00");
    assert!(download("schedule.ssm", "its aircraft type").contains("NEW\nRB002"));
    asked(&server, "DELETE FROM legs WHERE flight_number = 2");
    assert_eq!(
        download("schedule.ssm", "change 1 leg"),
        "SSM\nUTC\nCNL\nRB002\n02NOV26 02NOV26 1\n"
    );
}
