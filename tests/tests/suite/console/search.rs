//! Tests the search for the changes of a flight or an aircraft, and for a cancelled date.

use rotabase_tests::browser::key;

use super::forms::shuttle;
use super::{BOARD, Client, asked, said, with_board};

const CANCEL: &str = "DELETE FROM legs WHERE flight_number = 100 AND day_of_origin = '2026-11-03'";

#[test]
fn changes_are_found_by_flight_aircraft_and_reason() {
    let (server, client) = shuttle();
    let changes = [
        (
            "hangar",
            "INSERT INTO maintenance_periods (registration, starts_at, ends_at)
                VALUES ('D-AAAA', '2026-12-01Z', '2026-12-02Z')",
        ),
        ("strike", CANCEL),
        (
            "lease",
            "DELETE FROM airplane_rotations;
            INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-BBBB', 'Shuttle')",
        ),
        ("callsign", "UPDATE legs SET flight_number = 7 WHERE flight_number = 101"),
    ];
    for (note, sql) in changes {
        asked(&server, &format!("SET rotabase.note = '{note}'; {sql}"));
    }

    for (text, notes) in [
        ("rb+0100", "strike"),
        ("RB101", "callsign"),
        ("RB7", "callsign"),
        ("RB100A", ""),
        ("RB100+3nov", "strike"),
        ("RB100/03NOV26", "strike"),
        ("rb+100+2026-11-03", "strike"),
        ("RB100+13nov", ""),
        ("D-AAAA", "hangar strike lease"),
        ("dbbbb", "lease callsign"),
        ("stri", "strike"),
        ("%C3%A4+%27", ""),
    ] {
        let page = client.open(&format!("/changes?find={text}")).shows(&["Every saved"]).text();
        let found: Vec<_> = changes.iter().map(|it| it.0).filter(|it| page.contains(it)).collect();
        assert_eq!(found.join(" "), notes, "{text}");
    }

    let path = "/api/cancellation?flight=RB100&day=2026-11-03";
    assert_eq!(client.get(path).json()["by"], "rotabase");
    assert!(client.get(&path.replace("-03", "-04")).json().is_null());
    asked(&server, "CREATE ROLE guest LOGIN");
    assert_eq!(Client::with_key(&server, "guest").get(path).status, 403);
}

#[test]
#[ignore = "slow"]
fn find_reports_a_missing_date_instead_of_selecting_another() {
    let (server, browser) = with_board(shuttle().0, "from=2026-11-02T00:00");
    asked(&server, CANCEL);
    for (text, message) in
        [("100 17nov", "does not operate"), ("RB100 3nov", "cancelled by rotabase")]
    {
        browser.keys(&format!("/{text}{}", key::ENTER));
        said(&browser, message);
        assert_eq!(browser.run(&format!("return {BOARD}.picked.size")), 0);
    }

    browser.press("View change");
    browser.wait_for_text("Undo this change");
}

#[test]
#[ignore = "slow"]
fn find_does_not_report_a_lost_request_as_a_missing_flight() {
    let (server, browser) = with_board(shuttle().0, "from=2026-11-02T00:00");
    asked(&server, CANCEL);
    browser.run(
        "const send = window.fetch;
         window.fetch = (path, request) => path.startsWith(window.lost)
            ? Promise.reject(new TypeError('the connection is lost')) : send(path, request)",
    );

    for path in ["/api/cancellation", "/api/sql"] {
        browser.run(&format!("window.lost = '{path}'"));
        browser.keys(&format!("/RB100 3nov{}", key::ENTER));
        browser.wait_for_text("The search for flights failed");

        browser.run("window.lost = 'nothing'");
        browser.keys(&key::ENTER.to_string());
        browser.wait("document.querySelector('#found').hidden");
        said(&browser, "cancelled by rotabase");
    }
}
