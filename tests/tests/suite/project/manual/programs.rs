//! Checks the complete programs that the manual prints.

use std::path::Path;
use std::process::Command;

use rotabase_tests::cluster::eventually;
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

use super::page::{Page, root};

#[test]
fn embedding_page_prints_the_compiled_example() {
    let example = std::fs::read_to_string(root().join("database/examples/embedded.rs")).unwrap();
    let printed = Page::read("docs/guide/embedding.md").code("rust");
    assert!(printed.starts_with("use ") && printed.contains("fn main"), "{printed}");
    assert!(example.trim_end().ends_with(&printed), "the page differs from the example");
}

/// Runs the consumer until its mirror has the given flight numbers.
fn consume_until(server: &Server, directory: &Path, flights: &str) {
    const PRINT_FLIGHTS: &str = "import json, sqlite3; \
        rows = sqlite3.connect('mirror.db').execute('SELECT leg FROM legs'); \
        print(*sorted(json.loads(leg)['flight_number'] for leg, in rows))";
    let mut python = Command::new("timeout");
    python.arg("120").arg(tool::python()).args(["consumer.py", &server.conninfo()]);
    let mut consumer = python.current_dir(directory).spawn().unwrap();
    eventually("the mirror has the flights", || {
        let mut python = Command::new(tool::python());
        let printed = tool::run(python.args(["-c", PRINT_FLIGHTS]).current_dir(directory), "");
        if printed.out.trim() == flights { Ok(()) } else { Err(format!("{printed:?}")) }
    });
    // `timeout` forwards SIGTERM to Python.
    tool::run(Command::new("kill").arg(consumer.id().to_string()), "").expect_success();
    consumer.wait().unwrap();
}

fn insert_flight(server: &Server, number: u32) {
    let sql = format!(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) \
         VALUES ('XX', {number}, '2027-03-01', 'FRA', 'MUC', '2027-03-01 06:00Z', '2027-03-01 07:00Z');"
    );
    server.psql(&sql).expect_success();
}

#[test]
fn consumer_resumes_after_its_checkpoint_and_restarts_after_a_restore() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let directory = directory.path();
    let program = Page::read("docs/guide/integration.md").code("python");
    std::fs::write(directory.join("consumer.py"), program).unwrap();
    let rotabase = |arguments: &[&str]| {
        tool::run(Command::new(binary()).args(arguments).current_dir(directory), "")
            .expect_success();
    };
    insert_flight(&server, 1);
    consume_until(&server, directory, "1");
    rotabase(&["backup", "--from", &server.conninfo(), "--to", "backup"]);
    insert_flight(&server, 2);
    server.psql("DELETE FROM legs WHERE flight_number = 1;").expect_success();
    consume_until(&server, directory, "2");

    rotabase(&["restore", "--from", "backup", "--data", "restored"]);
    let restored = Server::start_on(&directory.join("restored"), &[]);
    insert_flight(&restored, 3);
    consume_until(&restored, directory, "1 3");
}
