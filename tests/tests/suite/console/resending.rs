//! Tests that a change is stored exactly once, although its response is lost or its browser leaves.

use std::io::Write as _;
use std::net::TcpStream;

use rotabase_tests::browser::key;
use rotabase_tests::server::Server;
use serde_json::json;

use super::forms::shuttle;
use super::{Client, DAY, FORM, asked, bar, demo_as, look, said, with_board};

const FLIGHT: &str = "FROM legs WHERE flight_number = 870 AND day_of_origin = '2026-11-03'";

fn departure(server: &Server) -> String {
    asked(server, &format!("SELECT to_char(departure_time, 'HH24:MI') {FLIGHT}"))
}

#[test]
#[ignore = "slow"]
fn a_season_is_retimed_once_though_the_answer_is_lost() {
    let (server, browser) = demo_as("anna");
    let leg = asked(&server, &format!("SELECT id {FLIGHT}"));
    look(&server, &browser, "from=2026-11-03T00:00");
    browser.run(
        "const send = window.fetch;
         window.fetch = async (path, request) => {
            const answer = await send(path, request);
            if (path !== '/api/change' || JSON.parse(request.body).preview) return answer;
            window.fetch = send;
            throw new TypeError('the connection is lost');
         }",
    );
    browser.click_at(bar(&browser, &leg).middle());
    browser.keys("t");
    browser.wait("document.querySelector('dialog[open]')");
    browser.keys(&format!("+10{}1-5{}", key::TAB, key::ENTER));
    said(&browser, "· saved");
    assert_eq!(departure(&server), "10:10");
    browser.chord(&[key::CONTROL], 'z');
    said(&browser, "undone");
    assert_eq!(departure(&server), "10:00");
}

#[test]
#[ignore = "slow"]
fn failed_reads_are_repeated_and_keep_the_outcome_of_a_save() {
    const LEG: &str =
        "SELECT id FROM legs WHERE flight_number = 100 AND day_of_origin = '2026-11-02'";
    let (server, browser) = with_board(shuttle().0, "from=2026-11-02T00:00");
    let leg = asked(&server, LEG);
    browser.click_at(bar(&browser, &leg).middle());
    browser.keys("t");
    browser.wait("document.querySelector('dialog[open]')");
    browser.keys("+5");
    browser.wait_for_text("06:05");

    browser.run(
        "window.send = window.fetch;
         window.fetch = (path, request) => path === '/api/change'
            ? window.send(path, request) : Promise.resolve(new Response('', { status: 502 }))",
    );
    browser.keys(&key::ENTER.to_string());
    browser.wait_for_text("The board may be out of date");
    said(&browser, "· saved");

    browser.run("window.fetch = window.send");
    browser.wait("document.querySelector('#board .outdated:empty')");
    browser.wait("document.querySelector('#board .card').innerText.includes('06:05')");
    said(&browser, "· saved");
}

#[test]
fn concurrent_duplicates_of_a_change_are_stored_once() {
    let server = Server::demo(DAY, &[]);
    let anna = Client::with_key(&server, "anna");
    let sql = format!(
        "UPDATE legs SET departure_time = departure_time + interval '5 minutes' WHERE id = (SELECT id {FLIGHT})"
    );
    let send = |key: &str| {
        let answer =
            anna.post("/api/change", &json!({ "key": key, "statements": [{ "sql": sql }] }));
        assert_eq!(answer.status, 200, "{}", answer.body);
        answer.json()["change"].as_str().expect("the id of a change").to_owned()
    };
    let ids = std::thread::scope(|scope| {
        [(); 6].map(|()| scope.spawn(|| send("one"))).map(|it| it.join().unwrap())
    });
    assert_eq!(departure(&server), "10:05");
    assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
    assert_ne!(send("two"), ids[0]);
    assert_eq!(departure(&server), "10:10");
}

#[test]
fn a_repeat_of_a_request_that_changed_nothing_is_not_reported_as_saved() {
    let (server, client) = shuttle();
    let sql = "DELETE FROM airplanes WHERE registration = 'D-LATE'";
    let change = json!({ "key": "change", "statements": [{ "sql": sql }] });
    let first = client.post("/api/change", &change);
    assert!(first.status == 200 && first.json()["change"].is_null(), "{}", first.body);

    asked(&server, "INSERT INTO airplanes (registration) VALUES ('D-LATE')");
    let repeat = client.post("/api/change", &change);
    assert!(repeat.body.contains("nothing was stored"), "{}", repeat.body);
    assert_eq!(asked(&server, "SELECT count(*) FROM airplanes WHERE registration = 'D-LATE'"), "1");
}

/// Sends a POST request, and returns its connection without reading the response.
fn start_post(client: &Client, path: &str, body: &str) -> TcpStream {
    let kind = if body.starts_with('{') { "application/json" } else { FORM.1 };
    let request = format!(
        "POST {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nSec-Fetch-Site: same-origin\r\nCookie: {}\r\n\
         Content-Type: {kind}\r\nContent-Length: {}\r\n\r\n{body}",
        client.cookie,
        body.len()
    );
    let mut socket = TcpStream::connect(("127.0.0.1", client.port)).unwrap();
    socket.write_all(request.as_bytes()).unwrap();
    socket
}

#[test]
fn a_disconnect_cancels_a_preview_but_not_a_save() {
    const SLEEPING: &str = "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query LIKE 'SELECT pg_sleep%'";
    let (server, client) = shuttle();
    for (is_preview, seconds, legs) in [(true, 600, "28"), (false, 2, "0")] {
        let sleep = format!("SELECT pg_sleep({seconds})");
        let statements = ["SET LOCAL statement_timeout = 0", &sleep, "DELETE FROM legs"]
            .map(|sql| json!({ "sql": sql }));
        let change = json!({ "statements": statements, "preview": is_preview });
        let connection = start_post(&client, "/api/change", &change.to_string());
        server.wait_for_output(SLEEPING, "1");
        drop(connection);
        server.wait_for_output(SLEEPING, "0");
        server.wait_for_output("SELECT count(*) FROM legs", legs);
    }
}

#[test]
fn imports_merges_and_undos_finish_without_their_browser() {
    let (server, client) = shuttle();
    for (path, aircraft, fleet) in [("/data/load", "D-CCCC", "3"), ("/api/load", "D-DDDD", "4")] {
        let file = format!("Registration,Type\n{aircraft},320\n");
        drop(start_post(&client, &format!("{path}?format=auto"), &file));
        server.wait_for_output("SELECT count(*) FROM airplanes", fleet);
    }
    asked(&server, "CALL create_scenario('cut')");
    let confirm = |path: &str, fact: &str, legs: &str| {
        let preview = client.open(path);
        assert!(preview.0.body.contains(fact), "{}", preview.0.body);
        drop(start_post(&client, path, &preview.confirmation()));
        server.wait_for_output("SELECT count(*) FROM legs", legs);
    };
    asked(&server, "SET rotabase.scenario = 'cut'; DELETE FROM legs");
    let version = asked(&server, "SELECT version FROM scenarios");
    let merge = format!("/scenario:cut/scenario/merge?version={version}");
    confirm(&merge, "<li class=\"loss\">28 legs cancelled", "0");
    let change = asked(&server, "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1");
    confirm(&format!("/changes/{change}/undo"), "28 legs added", "28");
}

#[test]
fn a_save_that_fails_without_its_browser_is_reported_until_dismissed() {
    let (server, client) = shuttle();
    let change = |sql: &str| json!({ "title": "Retime", "statements": [{ "sql": "SELECT pg_sleep(0.2)" }, { "sql": sql, "rows": 1 }] });
    assert_eq!(client.post("/api/change", &change("SELECT 1 / 0")).status, 400);
    let id = asked(&server, "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1");
    let outdated = "the schedule changed after the preview";
    for (path, body, title, reason) in [
        ("/api/change", change("SELECT 1 / 0").to_string(), "Retime", "division by zero"),
        ("/api/change", change("DELETE FROM legs").to_string(), "Retime", outdated),
        (&format!("/changes/{id}/undo"), "seen=0".to_owned(), "Your change on the page", outdated),
        (
            "/data/load?format=auto&file=fleet.csv&seen=0",
            "Registration,Type\nD-CCCC,320\n".to_owned(),
            "Import of fleet.csv",
            outdated,
        ),
    ] {
        client.open("/flights").lacks("not saved");
        drop(start_post(&client, path, &body));
        let id = (0..400)
            .find_map(|_| {
                std::thread::sleep(std::time::Duration::from_millis(50));
                Some(
                    client
                        .get("/unsaved")
                        .body
                        .split_once("data-dismiss=\"")?
                        .1
                        .split_once('"')?
                        .0
                        .to_owned(),
                )
            })
            .expect(path);
        client.open("/flights").shows(&[title, "not saved", reason]);
        assert_eq!(client.post(&format!("/unsaved/{id}"), &json!({})).status, 204);
    }
}
