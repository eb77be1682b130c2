//! Tests of "Plan season".

use rotabase_tests::browser::Browser;
use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;

use super::editing::enter_values;
use super::empty_to_export::regional_season;
use super::forms::shuttle;
use super::import_page::choose;
use super::previews::{preview, save_as_previewed};
use super::{BOARD, asked, enter, keep_picture, open_page, said};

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
fn three_files_become_a_planned_season_in_five_steps() {
    // Both aircraft are needed on Monday mornings, so the check costs one round trip.
    const CHECK: &str =
        "Registration,Start,End,Airport\nI-RBAA,2026-11-09 00:00Z,2026-11-09 11:00Z,BZO\n";
    let server = Server::start();
    let browser = enter(&server);
    let directory = tempfile::tempdir().unwrap();
    let import = |name, content: &str| {
        choose(&browser, &directory, name, content);
        browser.wait("document.querySelector('[data-state=tried]')");
        browser.click("#decision:not([hidden]) #accept");
        browser.wait("document.querySelector('[data-state=loaded], #board')");
    };

    // The board first has a link of the same name for browsers without JavaScript, and then removes it.
    browser.wait("document.querySelector('.empty a')");
    browser.press("Import a schedule");
    import("winter.ssim", &regional_season());
    browser.press("Import a fleet list");
    import("fleet.csv", "Registration,Type\nI-RBAA,DH4\nI-RBAB,DH4\n");
    import("checks.csv", CHECK);
    browser.press("Plan season");

    assert_eq!(table(&browser, "Unassigned legs", 2), "All aircraft busy|2");
    let hours = table(&browser, "Block hours", 4);
    keep_picture(&browser, "season");
    save_as_previewed(&server, &browser, "510 legs assigned to");

    let stored = "SELECT registration, 'DH4', sum(legs), to_char(sum(block_time), 'FMHH24:MI')
        FROM block_hours GROUP BY 1 ORDER BY 1";
    assert_eq!(hours, asked(&server, stored));
    said(&browser, "2 legs stay unassigned");
    assert_eq!(browser.run(&format!("return {BOARD}.parts.status.dataset.tone")), "warning");
}

#[test]
fn a_schedule_without_a_fleet_is_planned_on_placeholders() {
    let (server, browser) = board_after(
        "UPDATE legs SET rotation_id = NULL; DELETE FROM airplanes; DELETE FROM rotations",
    );
    browser.press("Plan with placeholder aircraft");
    save_as_previewed(&server, &browser, "28 legs assigned to");

    let fleet = "SELECT registration, aircraft_type FROM airplanes";
    assert_eq!(asked(&server, fleet), "TBD-1|320");
}

#[test]
#[ignore = "slow"]
fn rotations_can_be_assigned_whole_instead_of_dissolved() {
    let (server, browser) = board_after(
        "DELETE FROM airplane_rotations; UPDATE legs SET rotation_id = NULL WHERE day_of_origin = '2026-11-15'",
    );
    open_page(&server, &browser, "/?do=allocate");
    assert_eq!(table(&browser, "Dissolved rotations", 1), "Shuttle");
    browser.wait(&format!("{BOARD}.layout.titles.pool === '0 unassigned'"));

    browser.press("Assign them whole first");
    save_as_previewed(&server, &browser, "28 legs assigned to");
    assert_eq!(asked(&server, "SELECT legs FROM rotations WHERE name = 'Shuttle'"), "26");
}

#[test]
#[ignore = "slow"]
fn types_and_days_restrict_the_planned_legs() {
    let (server, browser) = board_after("UPDATE legs SET rotation_id = NULL");
    open_page(&server, &browser, "/?do=build");
    for (field, prompt) in [
        (("types", "3'20"), "Enter aircraft types"),
        (("types", "359"), "No leg of these types"),
        (("types", "359, 320"), "28 legs assigned to"),
        (("period_from", "2026-11-04"), "24 legs assigned to"),
        (("period_to", "2026-11-03"), "ends before it starts"),
    ] {
        enter_values(&browser, &[field]);
        preview(&browser, prompt);
    }

    enter_values(&browser, &[("period_to", "2026-11-05")]);
    save_as_previewed(&server, &browser, "4 legs assigned to");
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

    start_and_cancel("Plan season", "Computing the plan for 28 legs: ");
    browser.press("Plan season");
    preview(&browser, "28 legs assigned to");
    start_and_cancel("Save", "Saving the plan for 28 legs: ");
    browser.wait_for_text("Cancelled. Nothing was saved.");

    assert_eq!(asked(&server, "SELECT count(*) FROM airplane_legs"), "0");
    save_as_previewed(&server, &browser, "28 legs assigned to");
}
