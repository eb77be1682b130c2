//! Tests of shortcuts that are pressed before the previous command has ended.

use rotabase_tests::browser::{Browser, key};

use super::previews::{await_saving, select, small_schedule, tone};
use super::{BOARD, asked};

/// Holds the page's requests back until `window.respond()` is called.
fn hold_requests(browser: &Browser) {
    browser.run(
        "const [send, held] = [window.fetch, Promise.withResolvers()];
        window.respond = held.resolve;
        window.fetch = (...request) => held.promise.then(() => send(...request))",
    );
}

#[test]
#[ignore = "slow"]
fn a_ferry_flight_that_is_requested_twice_is_reported_as_saved() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 200);
    browser.run("return import(document.querySelector('script[src*=\"frame.js\"]').src.replace('pages/frame', 'plan/dialogs/index')).then(() => null)");
    browser.run(&format!(
        "const {{ changes }} = {BOARD}.planning, make = changes.make.bind(changes);
        window.saves = 0;
        changes.make = change => (window.saves++, make(change))"
    ));
    hold_requests(&browser);
    browser.keys("yy");
    await_saving(&browser, || drop(browser.run("window.respond()")));

    assert_eq!(browser.run("return window.saves"), 1);
    assert_eq!(tone(&browser), "success");
    assert_eq!(asked(&server, "SELECT count(*) FROM legs WHERE service_type = 'P'"), "1");
}

#[test]
#[ignore = "slow"]
fn a_shortcut_during_find_applies_to_the_leg_that_is_found() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 200);
    hold_requests(&browser);
    browser.keys(&format!("/RB155 30oct{}t", key::ENTER));
    browser.run("window.respond()");

    let form = browser.wait("document.querySelector('dialog.planning[open]').innerText");
    let form = form.as_str().unwrap();
    assert!(form.contains("RB155") && !form.contains("RB200"), "{form}");
}
