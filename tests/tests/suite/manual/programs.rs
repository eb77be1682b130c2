//! Checks the complete programs that the manual prints.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;
use rotabase_tests::tool;

use super::page::{Page, root};

#[test]
fn embedding_page_prints_the_compiled_example() {
    let example = std::fs::read_to_string(root().join("database/examples/embedded.rs")).unwrap();
    let printed = Page::read("docs/guide/embedding.md").code("rust");
    assert!(printed.starts_with("use ") && printed.contains("fn main"), "{printed}");
    assert!(example.trim_end().ends_with(&printed), "the page differs from the example");
}

/// Runs the consumer until it has printed one event and saved a new position. Returns the printed line.
fn consume_one(server: &Server, directory: &Path) -> String {
    let position = || std::fs::read_to_string(directory.join("position.txt")).ok();
    let before = position();
    let mut python = Command::new("timeout");
    python.arg("60").arg(tool::python()).args(["consumer.py", &server.conninfo()]);
    let mut consumer = python.current_dir(directory).stdout(Stdio::piped()).spawn().unwrap();
    let mut output = BufReader::new(consumer.stdout.take().unwrap());
    let mut line = String::new();
    output.read_line(&mut line).unwrap();
    eventually("the consumer saves its position", || {
        if position() == before { Err("unchanged".to_owned()) } else { Ok(()) }
    });
    // `timeout` forwards SIGTERM to Python.
    tool::run(Command::new("kill").arg(consumer.id().to_string()), "").expect_success();
    consumer.wait().unwrap();
    line
}

#[test]
fn consumer_resumes_after_its_saved_position() {
    let (server, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let program = Page::read("docs/guide/integration.md").code("python");
    std::fs::write(directory.path().join("consumer.py"), program).unwrap();
    for code in ["FRA", "MUC"] {
        server.psql(&format!("INSERT INTO airports (code) VALUES ('{code}');")).expect_success();
        let line = consume_one(&server, directory.path());
        assert!(line.starts_with(&format!("AirportRegistered {code} ")), "{line}");
    }
}
