//! Tests that a change is stored only once when the console resends it after a lost response.

use rotabase_tests::browser::key;
use rotabase_tests::server::Server;
use serde_json::json;

use super::{Client, DAY, asked, bar, demo_as, look, said};

const FLIGHT: &str = "FROM legs WHERE flight_number = 870 AND day_of_origin = '2026-11-03'";

fn departure(server: &Server) -> String {
    asked(server, &format!("SELECT to_char(departure_time, 'HH24:MI') {FLIGHT}"))
}

#[test]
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
