//! Tests that the Retime form saves exactly the times of its preview.

use rotabase_tests::browser::key;

use super::asked;
use super::previews::{State, await_saving, open_with, preview, select, small_schedule};

const FOLLOWING: &str = "dialog[open] .body > label.tick:nth-last-of-type(2)";
const PROPAGATE: &str = "dialog[open] .body > label.tick:last-of-type";

#[test]
#[ignore = "slow"]
fn retiming_shows_a_new_preview_after_a_concurrent_move() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 154);
    let series = format!("+20{}1-5", key::TAB);
    // The input, the option, the flight that another user moves by 3 minutes, and that flight's final STD.
    for (input, option, flight, std) in [
        (series.as_str(), None, 154, "06:23"),
        ("+5", None, 154, "06:31"),
        ("+10", Some(FOLLOWING), 155, "13:43"),
        ("+30", Some(PROPAGATE), 154, "07:14"),
    ] {
        open_with(&browser, "t");
        browser.keys(input);
        if let Some(option) = option {
            browser.click(option);
        }
        preview(&browser, "retimed");
        let leg = format!("flight_number = {flight} AND day_of_origin = '2026-10-19'");
        let shift = format!(
            "UPDATE legs SET departure_time = departure_time + interval '3 minutes',
                arrival_time = arrival_time + interval '3 minutes' WHERE {leg}"
        );
        asked(&server, &shift);
        let before = State::of(&server);
        browser.click("dialog[open] button[type=submit]");
        browser.wait_for_text("the schedule changed after the preview");
        assert_eq!(State::of(&server), before, "{input}");
        browser.wait(&format!(
            "[...document.querySelectorAll('dialog[open] .preview[aria-busy=false] ins')]
                .some(it => it.textContent === '{std}')"
        ));
        await_saving(&browser, || browser.click("dialog[open] button[type=submit]"));
        let saved = format!("SELECT to_char(departure_time, 'HH24:MI') FROM legs WHERE {leg}");
        assert_eq!(asked(&server, &saved), std, "{input}");
    }
}
