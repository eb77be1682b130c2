//! Produces the README's screenshot of the board, from the demo on a fixed date.

use std::path::Path;

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;
use serde_json::json;

use super::{BOARD, DAY, asked, log_in, look};

/// Two days of the long-haul fleet.
const VIEW: &str = "from=2026-11-02T18:00&hour=28&filter=type:359";

/// Selects the leg with a ground time violation in Delhi.
const LEG: &str = "SELECT id FROM legs WHERE flight_number = 145 AND departure_airport = 'DEL'
    AND day_of_origin = '2026-11-03'";

const SIZE: (u32, u32) = (1280, 740);

/// The maximum file size, so that the README loads quickly on a phone.
const BYTES_MAX: usize = 200_000;

/// Returns the width and height from a PNG header.
fn size(picture: &[u8]) -> (u32, u32) {
    let number = |at: usize| u32::from_be_bytes(picture[at..at + 4].try_into().expect("4 bytes"));
    (number(16), number(20))
}

/// Set `UPDATE_PICTURES=docs` to write the screenshot to that directory.
#[test]
fn the_readme_shows_the_board() {
    let server = Server::demo(DAY, &[]);
    let leg = asked(&server, LEG);
    let browser = Browser::start_sized(SIZE.0, SIZE.1);
    let light = json!({ "features": [{ "name": "prefers-color-scheme", "value": "light" }] });
    browser.devtools("Emulation.setEmulatedMedia", &light);
    browser.open(&server.console().0);
    log_in(&browser, "anna", "");
    browser.wait("document.querySelector('#board')");
    look(&server, &browser, &format!("{VIEW}&leg={leg}"));
    browser.wait(&format!("{BOARD}.picked.has('{leg}')"));
    browser.wait(&format!("{BOARD}.drawn().marks.some(it => it.kind === 'ground_time')"));
    // Wait until the leg's card shows the change that caused the violation.
    browser.wait_for_text("gate at DEL closes earlier");
    browser.run(&format!("return {BOARD}.settled()"));
    let picture = browser.picture();
    assert_eq!(size(&picture), SIZE);
    let root = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable");
    let root = Path::new(&root).join("..");
    if let Some(folder) = std::env::var_os("UPDATE_PICTURES") {
        std::fs::write(root.join(folder).join("board.png"), &picture).expect("it is written");
    }
    let shown = std::fs::read(root.join("docs/board.png")).expect("the README's picture");
    assert_eq!(size(&shown), SIZE);
    assert!(shown.len() < BYTES_MAX, "{} bytes", shown.len());
}
