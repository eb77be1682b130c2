//! Runs the examples of the application guide that need a client besides the page's psql session.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use rotabase_tests::server::Server;
use rotabase_tests::tool;

use super::page::{Page, root};

const GUIDE: &str = "docs/guide/applications.md";

/// Starts a server, and runs the guide's `sql` blocks except the last one, which breaks the rule. Returns that block.
fn prepare(page: &Page) -> (Server, String) {
    let blocks = page.code_blocks().into_iter().filter(|block| block.language == "sql");
    let mut scripts: Vec<String> = blocks.map(|block| page.lines[block.lines].join("\n")).collect();
    let breach = scripts.pop().unwrap();
    let server = Server::start();
    server.run(&format!("\\cd '{}'\n{}", root().display(), scripts.join("\n")));
    (server, breach)
}

#[test]
fn conflicting_requests_are_each_stored_once() {
    let page = Page::read(GUIDE);
    let (server, _) = prepare(&page);
    let transcript = page.code("console").replace("127.0.0.1:7432", &server.address());
    for run in transcript.split("$ python3 retimer.py ").skip(1) {
        let (uri, shown) = run.split_once('\n').unwrap();
        let printed = tool::run(
            Command::new(tool::python_with_drivers()).args(["-", uri]),
            &page.code("python"),
        );
        assert_eq!(printed.expect_success().trim(), shown.trim());
    }
    let departure = server.rows("SELECT departure_time::time FROM legs WHERE flight_number = 4;");
    assert_eq!(departure.trim(), "16:05:00");
}

#[test]
fn the_subscriber_prints_a_new_breach() {
    let page = Page::read(GUIDE);
    let (server, breach) = prepare(&page);
    let command = page.code("sh").replace("7432", &server.port.to_string());
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("timeout 120 {command} -X")]).stdout(Stdio::piped());
    let mut subscriber = shell.spawn().unwrap();
    let lines = BufReader::new(subscriber.stdout.take().unwrap()).lines();
    let mut rows = lines.map(Result::unwrap).filter(|row| !row.starts_with("heartbeat,"));
    let mut printed = vec![rows.next().expect("the snapshot's commit")];
    server.run(&breach);
    let leg = server.run("SELECT leg_id FROM house_rule_range;");
    printed.extend(rows.take(2));
    // psql exits when it loses its connection.
    drop(server);
    subscriber.wait().unwrap();
    assert_eq!(printed.join("\n").replace(leg.trim(), "…"), page.code("csv"));
}
