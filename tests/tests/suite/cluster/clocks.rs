//! Tests with wall clocks that are off by weeks or years.

use std::path::{Path, PathBuf};
use std::process::Command;

use rotabase_tests::cluster::free_port;
use rotabase_tests::command::init;
use rotabase_tests::server::{self, Server};
use rotabase_tests::tool;
use tempfile::TempDir;

const YEARS: i64 = 2 * 365 * 86_400;
const MONTH: i64 = 30 * 86_400;

/// An `LD_PRELOAD` library that shifts the wall clock by the number of seconds stored in a file.
const SHIFT: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

static long seconds(void) {
    static volatile long *shift;
    if (!shift) {
        int file = open(getenv("CLOCK_SHIFT"), O_RDONLY);
        shift = mmap(0, sizeof(long), PROT_READ, MAP_SHARED, file, 0);
    }
    return *shift;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, now);
    if (clock == CLOCK_REALTIME) now->tv_sec += seconds();
    return result;
}
"#;

/// Starts servers whose wall clocks the test controls.
struct Clocks(TempDir);

impl Clocks {
    fn new() -> Self {
        let clocks = Self(tempfile::tempdir().unwrap());
        let source = clocks.0.path().join("shift.c");
        std::fs::write(&source, SHIFT).unwrap();
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o"]).arg(clocks.library()).arg(&source).arg("-ldl");
        assert!(compiler.status().expect("a C compiler is installed").success());
        clocks
    }

    fn library(&self) -> PathBuf {
        self.0.path().join("shift.so")
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn set(&self, name: &str, seconds: i64) {
        use std::io::{Seek as _, Write as _};
        let path = self.path(&format!("{name}.clock"));
        let mut file =
            std::fs::File::options().create(true).write(true).truncate(false).open(path).unwrap();
        file.rewind().unwrap();
        file.write_all(&seconds.to_ne_bytes()).unwrap();
    }

    /// Starts a server with a clock of its own.
    fn launch(&self, name: &str, arguments: &[&str]) -> Result<Server, String> {
        let mut program = Command::new(server::binary());
        program.env("LD_PRELOAD", self.library());
        program.env("CLOCK_SHIFT", self.path(&format!("{name}.clock")));
        Server::try_launch(program, "127.0.0.1", 0, &self.path(name), arguments)
    }
}

const NEWEST: &str = "SELECT abs(extract(epoch FROM clock_timestamp() - max(recorded_at))) < 60 FROM events \
    WHERE aggregate_id = ";

#[test]
fn timestamps_recover_after_the_clock_is_corrected() {
    let clocks = Clocks::new();
    clocks.set("alone", 0);
    let mut server = clocks.launch("alone", &[]).unwrap();
    server.run("INSERT INTO airports (code) VALUES ('FRA'), ('MUC');");
    let before = server.rows("SELECT clock_timestamp();");
    clocks.set("alone", YEARS);
    server.run("UPDATE airports SET minimum_ground_time = '30 minutes' WHERE code = 'FRA';");
    for restarted in [false, true] {
        clocks.set("alone", 0);
        if restarted {
            server.kill();
            server = clocks.launch("alone", &[]).unwrap();
        }
        let code = if restarted { "JFK" } else { "CDG" };
        server.run(&format!("INSERT INTO airports (code) VALUES ('{code}');"));
        assert_eq!(server.rows(&format!("{NEWEST}'{code}';")), "t");
        let as_of = |instant: &str| {
            let sql = format!(
                "SELECT count(*) FROM airports FOR SYSTEM_TIME AS OF {instant} WHERE code = '{code}';"
            );
            server.rows(&sql)
        };
        assert_eq!(as_of("now()"), "1", "the latest change is visible as of now()");
        assert_eq!(as_of(&format!("'{before}'")), "0", "and was not before");
        // An aggregate changed under the wrong clock keeps future timestamps, because its timestamps never decrease.
        server.run("UPDATE airports SET minimum_ground_time = '40 minutes' WHERE code = 'FRA';");
        assert_eq!(server.rows(&format!("{NEWEST}'FRA';")), "f");
        assert_eq!(
            server.rows(
                "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT minimum_ground_time FROM airports \
                 WHERE code = 'FRA'; COMMIT;"
            ),
            "00:40:00"
        );
        server.run("UPDATE airports SET minimum_ground_time = '50 minutes' WHERE code = 'MUC';");
        assert_eq!(server.rows(&format!("{NEWEST}'MUC';")), "t");
    }
}

/// The replica's clock jumps ahead, so that its outage appears to last ten minutes.
#[test]
fn as_of_fails_for_a_time_that_a_replica_has_missed() {
    let clocks = Clocks::new();
    clocks.set("replica", 0);
    let primary = Server::start();
    let relay = Server::start_with(&["--replica-of", &primary.address()]);
    let replica = clocks.launch("replica", &["--replica-of", &relay.address()]).unwrap();
    drop(relay);
    let written =
        primary.rows("INSERT INTO airports (code) VALUES ('FRA');\nSELECT clock_timestamp();");
    clocks.set("replica", 600);
    let as_of = |earlier: &str| {
        replica.psql(&format!(
            "SET rotabase.consistency = session;
             SELECT count(*) FROM airports FOR SYSTEM_TIME AS OF (timestamptz '{written}' - interval '{earlier}');"
        ))
    };
    let missed = as_of("0");
    assert!(missed.err.contains("no upstream with its history has confirmed"), "{missed:?}");
    assert_eq!(as_of("1 hour").expect_success(), "SET\n0\n", "earlier times need no upstream");
}

#[test]
#[ignore = "slow"]
fn node_with_wrong_clock_cannot_join_or_lead() {
    let clocks = Clocks::new();
    let peers: Vec<String> = (0..4).map(|_| format!("127.0.0.1:{}", free_port())).collect();
    init(&clocks.path("node0"), 16);
    let mut nodes = Vec::new();
    for number in 0..3 {
        let name = format!("node{number}");
        clocks.set(&name, 0);
        let mut arguments = vec!["--peer", &peers[number]];
        if number > 0 {
            arguments.extend(["--join", &peers[0]]);
        }
        nodes.push(clocks.launch(&name, &arguments).unwrap());
    }
    clocks.set("late", YEARS);
    let refused = clocks.launch("late", &["--peer", &peers[3], "--join", &peers[0]]).unwrap_err();
    assert!(refused.contains("this node's clock reads 20"), "{refused}");
    let leaders =
        "SELECT string_agg(DISTINCT leader::text, ',' ORDER BY leader::text) FROM rotabase.shards;";
    let expect = |server: &Server, expected: &str| {
        server.wait_for_output(leaders, expected);
    };
    expect(&nodes[0], "1,2,3");
    clocks.set("node1", YEARS);
    expect(&nodes[0], "1,3");
    let (status, body) = nodes[1].http("/readyz");
    assert!(status.contains("503") && body.contains("clock"), "{status} {body}");
    // The node still accepts statements and forwards them to the leaders.
    nodes[1].run("INSERT INTO airports (code) VALUES ('FRA');");
    assert_eq!(nodes[0].rows(&format!("{NEWEST}'FRA';")), "t");
    clocks.set("node1", 0);
    expect(&nodes[0], "1,2,3");
    assert!(Path::new(nodes[0].data()).exists());
}

/// Creates a rotation in each statement, and asserts that none is visible as of the earlier time `before`.
fn assert_not_backdated(server: &Server, before: &str) {
    let insert = "INSERT INTO rotations (name) VALUES ('later');".repeat(16);
    server.retry(&insert);
    let earlier = format!("SELECT count(*) FROM events WHERE recorded_at < '{before}';");
    assert_eq!(server.rows(&earlier), "0");
}

#[test]
fn single_node_with_a_slow_clock_does_not_backdate() {
    let clocks = Clocks::new();
    clocks.set("alone", 0);
    let mut server = clocks.launch("alone", &[]).unwrap();
    server.run("INSERT INTO airports (code) VALUES ('FRA');");
    let first = server.rows("SELECT recorded_at FROM events;");
    clocks.set("alone", -MONTH);
    assert_not_backdated(&server, &first);
    server.kill();
    assert_not_backdated(&clocks.launch("alone", &[]).unwrap(), &first);
}

#[test]
#[ignore = "slow"]
fn slow_clock_does_not_backdate_or_lead_while_a_node_is_down() {
    let clocks = Clocks::new();
    let peers: Vec<String> = (0..3).map(|_| format!("127.0.0.1:{}", free_port())).collect();
    let launch = |number: usize| {
        let mut arguments = vec!["--peer", &peers[number], "--set", "peer_round_trip_ms=60"];
        arguments.extend(["--join", &peers[0]].into_iter().filter(|_| number > 0));
        clocks.launch(&format!("node{number}"), &arguments).unwrap()
    };
    (0..3).for_each(|number| clocks.set(&format!("node{number}"), 0));
    init(&clocks.path("node0"), 4);
    let [right, mut slow, mut down] = [0, 1, 2].map(launch);
    let expect_leaders = |expected: &str| {
        let leaders = "SELECT string_agg(DISTINCT leader::text, ',') FROM rotabase.shards HAVING count(leader) = 4;";
        right.wait_for_output(leaders, expected);
    };
    expect_leaders("1,2,3");
    let before = right.rows("SELECT clock_timestamp();");
    down.kill();
    clocks.set("node1", -MONTH);
    for restarts in [false, true] {
        if restarts {
            slow.kill();
            slow = launch(1);
        }
        assert_not_backdated(&slow, &before);
        expect_leaders("1");
        let (status, body) = slow.http("/readyz");
        assert!(status.contains("503") && body.contains("clock"), "{status} {body}");
    }
    let mut backup = Command::new(server::binary());
    backup.args(["backup", "--from", &right.conninfo(), "--to"]).arg(clocks.path("backup"));
    tool::run(&mut backup, "").expect_success();
}
