//! The question and the conflicts of a schedule's next version, in the import form and through its routes.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};
use tempfile::TempDir;

use super::complete_sheets::sheet;
use super::files::{assert_rejected, export, import, upload, upload_without_update};
use super::import_page::choose;
use super::sheets::workbook;
use super::{asked, empty, enter, keep_picture, open_page};

const LEGS: &str = "SELECT flight_number, to_char(arrival_time, 'MI') FROM legs ORDER BY 1";

/// The import form of a server.
struct Form<'s> {
    server: &'s Server,
    browser: Browser,
    directory: TempDir,
}

impl<'s> Form<'s> {
    fn new(server: &'s Server) -> Self {
        Self { server, browser: enter(server), directory: tempfile::tempdir().unwrap() }
    }

    /// Previews a file on a fresh page.
    fn preview(&self, content: impl AsRef<[u8]>) {
        open_page(self.server, &self.browser, "/data");
        choose(&self.browser, &self.directory, "file", content);
        self.browser.wait("document.querySelector('#outcome:not([inert]) [data-state]')");
    }

    /// Clicks a radio button, and waits for the preview that has it selected.
    fn select(&self, radio: &str) {
        self.browser.click(&format!("#outcome:not([inert]) {radio}"));
        self.browser.wait(&format!(
            "document.querySelector('#outcome:not([inert]) [data-state=tried] {radio}:checked')"
        ));
    }

    fn import(&self) {
        self.browser.click("#decision:not([hidden]) #accept:enabled");
        self.browser
            .wait("location.pathname === '/' || document.querySelector('[data-state=loaded]')");
    }
}

#[test]
#[ignore = "slow"]
fn the_next_version_keeps_edits_and_cancels_only_after_an_answer() {
    let (server, client) = empty();
    let form = Form::new(&server);
    import(&client, sheet(&[7]).replace("11-07", "11-02").as_bytes());
    form.preview(sheet(&[1, 2, 3, 4]));
    assert!(!form.browser.text().contains("whole schedule"));
    form.import();
    asked(&server, "UPDATE legs SET arrival_time = '2027-11-01 08:10Z' WHERE flight_number = 1");

    form.preview(sheet(&[1, 3]));
    form.browser.wait_for_text("Complete schedule: cancels 1 leg that the file omits.");
    form.browser.wait_for_text("Part of the next version: keeps 1 leg that the file omits.");
    form.browser.wait(
        "document.querySelector('#accept').disabled && !document.querySelector('#version :checked')",
    );
    keep_picture(&form.browser, "version");
    form.select("[data-parameter=complete]");
    form.select("[data-parameter=partial]");
    form.import();
    assert_eq!(asked(&server, LEGS), "1|10\n2|00\n3|00\n4|00\n7|00");

    form.preview(sheet(&[1, 3]));
    form.select("[data-parameter=complete]");
    form.browser.wait_for_text("RB2: 1 leg, Tue 2 Nov 2027");
    keep_picture(&form.browser, "complete-schedule");
    form.import();
    assert_eq!(asked(&server, LEGS), "1|10\n3|00\n4|00\n7|00");
}

#[test]
#[ignore = "slow"]
fn conflicts_preselect_keep_and_are_decided_singly_or_together() {
    let (server, client) = empty();
    assert_eq!(upload(&client, "partial=true", sheet(&[1, 2, 3, 4, 5]).as_bytes()).status, 200);
    asked(
        &server,
        "UPDATE legs SET flight_number = flight_number + 10 WHERE flight_number IN (2, 3, 4)",
    );
    let form = Form::new(&server);

    form.preview(sheet(&[1, 5]));
    form.select("[data-parameter=complete]");
    let checked =
        "[...document.querySelectorAll('.conflicts :checked')].map(it => it.value).join()";
    assert_eq!(form.browser.wait(checked), "keep,keep,keep,keep");
    keep_picture(&form.browser, "conflicts");

    form.select("[name=conflicts][value=accept]");
    assert_eq!(form.browser.wait(checked), "accept,accept,accept,accept");
    form.select("[name=conflict-1][value=keep]");
    assert_eq!(form.browser.wait(checked), "accept,keep,accept");
    form.import();
    assert_eq!(asked(&server, LEGS), "1|00\n5|00\n13|00");
}

#[test]
#[ignore = "slow"]
fn the_form_offers_the_period_of_a_timetable_and_replaces_an_ssim_schedule() {
    const HEADINGS: &str = "Flight,From,To,STD (UTC),STA (UTC),Period,Days";
    const WEEKDAYS: &str = "RB1,FRA,MUC,08:00,09:00,2027-11-01/2027-11-14,12345..";
    let (server, _client) = empty();
    let form = Form::new(&server);
    form.preview(format!(
        "{HEADINGS}\n{WEEKDAYS}\nRB2,FRA,HAM,08:00,09:00,2027-11-01/2027-11-14,7"
    ));
    form.import();
    form.preview(format!("{HEADINGS}\n{WEEKDAYS}"));
    form.browser.wait_for_text("Mon 1 Nov – Sun 14 Nov 2027");
    form.select("[data-parameter=complete]");
    form.import();
    assert_eq!(asked(&server, "SELECT count(*), max(flight_number) FROM legs"), "10|1");

    let on = |days| {
        let record = Record {
            flight: 100,
            variation: 1,
            sequence: 1,
            period: ("02NOV26", "08NOV26", days),
            airports: ("FRA", "MUC"),
            minutes: (480, 540),
            aircraft_type: "320",
        };
        ssim::file("XY", "02NOV26", "08NOV26", &[record])
    };
    form.preview(on("1      "));
    form.import();
    form.preview(on(" 2     "));
    form.select("[data-parameter=replace]");
    form.import();
    assert_eq!(asked(&server, "SELECT day_of_origin FROM legs WHERE carrier = 'XY'"), "2026-11-03");
}

#[test]
#[ignore = "slow"]
fn a_workbook_updates_its_fleet_and_only_its_flights_get_the_question() {
    let (server, client) = empty();
    let version = |aircraft_type: &str, flights: &[u32]| {
        let fleet = format!("Registration,Type\nD-RBAA,{aircraft_type}");
        workbook(&[("Fleet", &fleet, &[]), ("Flights", &sheet(flights), &[])])
    };
    let form = Form::new(&server);
    form.preview(version("320", &[1, 2, 3]));
    form.import();
    form.preview(version("321", &[1, 3]));
    form.select("[data-parameter=complete]");
    form.import();
    assert_eq!(
        asked(&server, "SELECT aircraft_type, (SELECT count(*) FROM legs) FROM airplanes"),
        "321|2"
    );

    // An export counts as edits.
    let file = export(&client, "schedule.xlsx").bytes;
    form.preview(super::edited_workbooks::with_cell(&file, 1, "MUC", "HAM"));
    keep_picture(&form.browser, "edited-workbook");
    form.import();
    assert_eq!(asked(&server, "SELECT arrival_airport FROM legs ORDER BY 1"), "HAM\nMUC");
}

#[test]
fn the_routes_take_answers_and_refuse_a_baseline() {
    let (server, client) = empty();
    let load = |query: &str, flights: &[u32]| {
        upload(
            &client,
            &format!("complete=2027-11-01/2027-11-07&{query}"),
            sheet(flights).as_bytes(),
        )
    };
    assert_eq!(load("", &[1, 2, 3, 4]).status, 200);
    asked(
        &server,
        "UPDATE legs SET flight_number = flight_number + 10 WHERE flight_number IN (2, 3)",
    );

    let refusal = load("accept=RB2", &[1, 4]);
    assert_rejected(&refusal, "55000", "conflict");
    assert_eq!(refusal.json()["cause"]["conflicts"][1]["decision"], serde_json::Value::Null);
    assert_eq!(load("accept=RB2&keep=all", &[1, 4]).status, 200);
    assert_eq!(asked(&server, LEGS), "1|00\n4|00\n13|00");
    assert_rejected(&load("baseline=2027-11-01/2027-11-07", &[1]), "22023", "baseline");
}

#[test]
fn replace_does_not_turn_the_next_version_of_a_sheet_into_edits() {
    let (_server, client) = empty();
    let load = |file: &str| upload_without_update(&client, "replace=true", file.as_bytes());
    assert_eq!(load(&sheet(&[1, 2])).status, 200);
    assert_rejected(&load(&sheet(&[1, 2]).replace("09:00", "09:10")), "22P04", "changes 2");
}
