//! `rotabase demo` with several nodes and read replicas.

use std::process::Command;

use rotabase_tests::cluster::eventually;
use rotabase_tests::command::rotabase;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{self, ProgramOutput};

const DAY: &str = "2026-11-02";

/// Starts a demo cluster, with Raft timeouts for a loaded host.
fn start(nodes: &str) -> Server {
    let demo = Server::demo(
        DAY,
        &["--nodes", nodes, "--replicas", "1", "--set", "peer_round_trip_ms=200"],
    );
    last_line(&demo, "Ctrl-C");
    demo
}

/// Waits for a printed line that contains `text`, and returns the last one.
fn last_line(demo: &Server, text: &str) -> String {
    eventually(text, || {
        let printed = demo.printed();
        printed.lines().rfind(|line| line.contains(text)).map(str::to_owned).ok_or(printed)
    })
}

fn shell(command: &str) -> ProgramOutput {
    tool::run(Command::new("sh").args(["-c", command]), "")
}

/// The psql command and the process id that the demo printed for a server.
struct PrintedServer {
    psql: String,
    pid: String,
}

impl PrintedServer {
    fn of(demo: &Server, name: &str) -> Self {
        let label = format!("# {name}, pid ");
        let line = last_line(demo, &label);
        let (psql, pid) = line.split_once(&label).expect("the line has the label");
        Self { psql: psql.to_owned(), pid: pid.to_owned() }
    }

    fn query(&self, sql: &str) -> ProgramOutput {
        shell(&format!("{} -XqAtc \"{sql}\"", self.psql))
    }

    fn wait_for(&self, sql: &str, expected: &str) {
        eventually(sql, || {
            let ProgramOutput { out, err, success } = self.query(sql);
            (success && out.trim() == expected).then_some(()).ok_or(out + &err)
        });
    }

    /// An orphan that has exited stays a zombie in a container without an init process.
    fn is_running(&self) -> bool {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid));
        status.is_ok_and(|it| !it.contains("(zombie)"))
    }
}

#[test]
#[ignore = "slow"]
fn a_killed_node_fails_over_and_restarts() {
    let mut demo = start("3");
    let servers =
        ["node 1", "node 2", "node 3", "replica 1"].map(|name| PrintedServer::of(&demo, name));
    let contents = "SET ROLE guest; SELECT count(*), (SELECT count(*) FROM changes) FROM legs";
    let expected = servers[0].query(contents).expect_success();
    assert!(!expected.starts_with("0|"), "the first node has the schedule");
    for server in &servers[1..] {
        assert_eq!(server.query(contents).expect_success(), expected);
    }
    let [first, second, third, replica] = &servers;
    third.wait_for("SELECT node FROM rotabase.nodes WHERE this_node", "3");
    replica.wait_for("SELECT pg_is_in_recovery()", "t");

    shell(&format!("kill -9 {}", first.pid)).expect_success();
    second.wait_for("SELECT count(*) FROM rotabase.shards WHERE leader <> 1", "1");
    second.wait_for("INSERT INTO airports (code) VALUES ('ZZZ') ON CONFLICT DO NOTHING", "");
    let inserted = "SELECT code FROM airports WHERE code = 'ZZZ'";
    replica.wait_for(inserted, "ZZZ");
    for script in ["pgbench.sql", "validate.sql"] {
        let pgbench = last_line(&demo, script).replace("-T 30", "-t 2");
        assert!(shell(&pgbench).expect_success().contains("processed: 8/8"));
    }
    second.wait_for(
        "SELECT count(*) > 0 FROM legs WHERE date_part('minute', arrival_time)::int % 5 = 4",
        "t",
    );

    let notice = last_line(&demo, "node 1 stopped");
    shell(notice.split_once("Restart it with: ").unwrap().1).expect_success();
    first.wait_for(inserted, "ZZZ");
    let restarted = eventually("the new process id is printed", || {
        Some(PrintedServer::of(&demo, "node 1"))
            .filter(PrintedServer::is_running)
            .ok_or_else(|| demo.printed())
    });

    assert!(demo.terminate().success());
    assert!(!servers.iter().chain([&restarted]).any(PrintedServer::is_running));
    assert_eq!(std::fs::read_dir(demo.data()).unwrap().count(), 0);
}

#[test]
#[ignore = "slow"]
fn children_end_after_the_demo_is_killed() {
    let mut demo = start("1");
    let servers = ["node 1", "replica 1"].map(|name| PrintedServer::of(&demo, name));
    assert!(servers.iter().all(PrintedServer::is_running));
    demo.kill();
    for server in servers {
        eventually("the child exits", || {
            (!server.is_running()).then_some(()).ok_or_else(|| server.pid.clone())
        });
    }
}

#[test]
#[ignore = "slow"]
fn printed_commands_use_every_replica() {
    let demo = Server::demo(DAY, &["--replicas", "2"]);

    let pgbench = last_line(&demo, "validate.sql").replace("-T 30", "-t 2");
    assert_eq!(shell(&pgbench).expect_success().matches("processed: 8/8").count(), 2);

    let scale =
        last_line(&demo, "workload scale").replace("--seconds 3", "--seconds 1 --clients 2");
    assert_eq!(shell(&scale).expect_success().lines().count(), 3, "a header and two steps");
}

/// Checks that a demo on an occupied port fails with `cause`.
fn assert_start_fails(flags: &str, cause: &str) {
    let occupied = std::net::TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = occupied.local_addr().expect("the socket is bound");
    let line = format!("demo --listen {address} --http 127.0.0.1:0 {flags}");
    let output = rotabase(&line.split(' ').collect::<Vec<_>>());
    assert!(!output.success && output.err.contains(cause), "{flags}: {}", output.err);
}

#[test]
fn invalid_sizes_and_settings_are_rejected() {
    assert_start_fails("--nodes 0", "1..=24");
    assert_start_fails("--replicas 13", "0..=12");
    assert_start_fails("--nodes 3 --set node_type=write", "setting node_type cannot be used");
}

#[test]
#[ignore = "slow"]
fn a_failed_start_quotes_the_log_of_the_node() {
    assert_start_fails("--nodes 3", "could not listen on");
}
