//! Tests of the safeguards that keep what-if writes from reaching the plan after a rollback or behind a pooler.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use rotabase_tests::files::{in_repository, read};
use rotabase_tests::pooler::Pooler;
use rotabase_tests::server::{DEADLINE, Server};
use rotabase_tests::tool::{self, ProgramOutput};

use super::routing::schedule;

const SET: &str = "SET rotabase.scenario = 'a';";

fn with_scenario() -> Server {
    let server = Server::start();
    server.run(&(schedule() + "CALL create_scenario('a');"));
    server
}

fn psql(conninfo: &str, script: &str) -> ProgramOutput {
    tool::run(Command::new("psql").args(["-XqAt", conninfo]), script)
}

#[test]
fn writes_fail_after_a_rollback_reverts_a_set_of_the_scenario() {
    let server = with_scenario();
    let to_plan = Some("scenario \"a\", but now uses the plan.");
    let keyed = "SET rotabase.idempotency_key = 'k'; INSERT INTO rotations (name) VALUES ('r');";
    server.run(keyed);
    for (script, expected) in [
        (format!("BEGIN; {SET} SELECT FROM legs; ROLLBACK;"), to_plan),
        (format!("BEGIN; {SET} SELECT 1/0; COMMIT;"), to_plan),
        (format!("BEGIN; {SET} ROLLBACK AND CHAIN;"), to_plan),
        (format!("BEGIN; SAVEPOINT s; {SET} ROLLBACK TO s;"), to_plan),
        (format!("BEGIN; {SET} SET LOCAL rotabase.scenario = ''; ROLLBACK;"), to_plan),
        (format!("{SET} {keyed}").replacen(';', " \\;", 2), to_plan),
        ("SET rotabase.scenario = 'a' \\; SELECT 1/0;".to_owned(), to_plan),
        (
            "BEGIN; SELECT set_config('rotabase.scenario', 'a', false); ROLLBACK;".to_owned(),
            to_plan,
        ),
        (
            format!("{SET} BEGIN; RESET ALL; ROLLBACK;"),
            Some("the plan, but now uses scenario \"a\"."),
        ),
        (format!("{SET} BEGIN; {SET} ROLLBACK;"), None),
        (format!("BEGIN; {SET} SAVEPOINT s; ROLLBACK TO s; COMMIT;"), None),
        ("BEGIN; SET LOCAL rotabase.scenario = 'a'; ROLLBACK;".to_owned(), None),
        ("BEGIN; SAVEPOINT s; SET LOCAL rotabase.scenario = 'a'; ROLLBACK TO s;".to_owned(), None),
    ] {
        let printed =
            psql(&server.conninfo(), &format!("{script} DELETE FROM legs WHERE false;")).err;
        let detail = "DETAIL:  The session had selected ";
        let found = printed.lines().find_map(|line| Some(line.split_once(detail)?.1));
        assert_eq!(found, expected, "{script}: {printed}");
    }
}

/// Sends a message, and returns the last value of `rotabase.scenario` that the server reports before it is ready.
fn reported(stream: &mut TcpStream, tag: &[u8], body: &[u8]) -> Option<String> {
    let length = u32::try_from(body.len() + 4).unwrap().to_be_bytes();
    stream.write_all(&[tag, &length, body].concat()).unwrap();
    let mut value = None;
    loop {
        let mut head = [0; 5];
        stream.read_exact(&mut head).unwrap();
        let [tag, length @ ..] = head;
        let mut body = vec![0; usize::try_from(u32::from_be_bytes(length)).unwrap() - 4];
        stream.read_exact(&mut body).unwrap();
        match (tag, body.strip_prefix(b"rotabase.scenario\0")) {
            (b'Z', _) => return value,
            (b'S', Some([text @ .., 0])) => value = String::from_utf8(text.to_vec()).ok(),
            _ => {}
        }
    }
}

#[test]
fn the_scenario_is_reported_as_a_parameter_status() {
    let server = Server::start();
    let mut stream = TcpStream::connect(server.address()).unwrap();
    stream.set_read_timeout(Some(DEADLINE)).unwrap();
    let startup = b"\0\x03\0\0user\0rotabase\0options\0-c rotabase.scenario=start\0\0";
    assert_eq!(reported(&mut stream, b"", startup).as_deref(), Some("start"));
    for (sql, expected) in [
        ("BEGIN; SET rotabase.scenario = 'a'", Some("a")),
        ("SELECT 1", None),
        ("ROLLBACK", Some("start")),
        ("BEGIN; SET LOCAL rotabase.scenario = ''", Some("")),
        ("COMMIT", Some("start")),
    ] {
        let value = reported(&mut stream, b"Q", format!("{sql}\0").as_bytes());
        assert_eq!(value.as_deref(), expected, "{sql}");
    }
}

/// Returns the first code block in `language` of the guide's section on keeping writes out of the plan.
fn documented(language: &str) -> String {
    let page = read(&in_repository("docs/guide/scenarios.md"));
    let section = page.split_once("## Keep writes out of the plan").unwrap().1;
    let block = section.split_once(&format!("```{language}\n")).unwrap().1;
    block.split_once("```").unwrap().0.to_owned()
}

#[test]
fn the_documented_pgbouncer_configuration_keeps_clients_apart() {
    let server = with_scenario();
    server.run(&(documented("sql") + "CALL create_scenario('summer');"));
    let config = documented("ini").replace("7432", &server.port.to_string());
    // Each pool has one connection, which all its clients share.
    let settings = "auth_type = scram-sha-256\nauth_user = rotabase\ndefault_pool_size = 1\n";
    server.run("CREATE ROLE planner LOGIN SUPERUSER PASSWORD 'change me';");
    let pooler = Pooler::start_with_config(&(config + settings));
    let run = |role: &str, script: &str| {
        psql(&format!("{} user={role} password='change me'", pooler.conninfo()), script)
    };
    let (count, local) =
        ("SELECT count(*) FROM legs;", "BEGIN; SET LOCAL rotabase.scenario = 'a';");
    let delete = |number: u32| format!("DELETE FROM legs WHERE flight_number <= {number};");

    assert_eq!(run("planner", &format!("{local} {} {count} COMMIT;", delete(1))).out, "5\n");
    assert_eq!(run("planner", count).out, "6\n");
    let script = format!("BEGIN; {count} ROLLBACK; DISCARD ALL; {} {count}", delete(2));
    assert_eq!(run("analyst", &script).out, "6\n4\n");
    assert_eq!(run("analyst", &format!("{local} {count} COMMIT; {count}")).out, "5\n4\n");
    // A plain SET reaches no other client, and the role still cannot write the plan.
    run("planner", SET);
    assert_eq!(run("planner", count).out, "6\n");
    let refused =
        run("analyst", &format!("BEGIN; SET LOCAL rotabase.scenario = ''; {}", delete(6)));
    assert!(refused.err.contains("permission denied"), "{refused:?}");
    assert_eq!(server.run(count), "6\n");
}
