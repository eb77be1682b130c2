//! Tests members whose disks hang, alone or all together.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rotabase_tests::binary::binary;
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::command::{self, text};
use rotabase_tests::server::Server;
use rotabase_tests::tool;

/// An `LD_PRELOAD` library that blocks each write to a file and each sync while the file `HANG` exists.
const HANGING_DISK: &str = r#"
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void hang(int file) {
    struct stat status;
    if (fstat(file, &status) != 0 || !(S_ISREG(status.st_mode) || S_ISDIR(status.st_mode))) return;
    while (access(getenv("HANG"), F_OK) == 0) usleep(50000);
}

ssize_t write(int file, const void *bytes, size_t count) { hang(file); return syscall(SYS_write, file, bytes, count); }
int fsync(int file) { hang(file); return syscall(SYS_fsync, file); }
int fdatasync(int file) { hang(file); return syscall(SYS_fdatasync, file); }
"#;

const WAITING: &str = "a write has waited 10 seconds for its sync";
const EXCLUDED: &str = "closing the peer connections";
const RETURNED: &str = "the delayed sync has returned";

const CODES: &str = "SELECT code FROM airports ORDER BY code";
const SHOW_READ_ONLY: &str = "SHOW transaction_read_only";

/// Compiles [`HANGING_DISK`] into a directory.
fn compile_library(directory: &Path) -> PathBuf {
    let library = directory.join("hang.so");
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-xc", "-", "-o"]).arg(&library);
    tool::run(&mut compiler, HANGING_DISK).expect_success();
    library
}

/// Starts three members with one shard, which node 1 leads.
fn start() -> Cluster {
    let mut cluster = Cluster::start(0);
    command::init(&cluster.data(1), 1);

    let library = compile_library(cluster.directory());
    cluster.set_variable("LD_PRELOAD", text(&library));

    for node in 1..=3 {
        cluster.set_variable("HANG", text(&cluster.data(node).with_extension("hang")));
        cluster.add();
    }
    cluster.wait_for_voters(&[1, 2, 3]);
    eventually("node 1 leads", || {
        let transfer = cluster.command(1, &["transfer-leader", "0", "1"]);
        (cluster.shards(1)[0].0 == "1").then_some(()).ok_or(transfer.err)
    });

    insert(cluster.node(1), "FRA");
    (1..=3).for_each(|node| cluster.node(node).wait_for_output(CODES, "FRA"));
    cluster
}

fn set_hanging(cluster: &Cluster, node: usize, hangs: bool) {
    let file = cluster.data(node).with_extension("hang");
    if hangs { fs::write(file, "") } else { fs::remove_file(file) }.unwrap();
}

fn insertion(code: &str) -> String {
    format!("INSERT INTO airports (code) VALUES ('{code}') ON CONFLICT DO NOTHING")
}

fn insert(server: &Server, code: &str) {
    server.retry(&insertion(code));
}

/// Starts an INSERT that may wait for a disk, and may fail.
fn start_insert(server: &Server, code: &str) -> Child {
    let mut psql = Command::new("psql");
    psql.args(["-X", &server.conninfo(), "-c", &insertion(code)]);
    psql.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
}

/// Returns whether a client that needs a writable node accepts this one.
fn is_writable(server: &Server) -> bool {
    let conninfo = format!("{} target_session_attrs=read-write", server.conninfo());
    tool::run(Command::new("psql").args(["-X", &conninfo, "-c", ""]), "").success
}

fn wait_for_readiness(server: &Server, expected: &str) {
    eventually(expected, || {
        let (status, body) = server.http("/readyz");
        let response = format!("{status} {body}");
        response.contains(expected).then_some(()).ok_or(response)
    });
}

fn wait_for_sync_wait(server: &Server, seconds: f64) {
    eventually("the write waits", || {
        let waited = server.metric("rotabase_sync_wait_seconds");
        (waited >= seconds).then_some(()).ok_or(waited.to_string())
    });
}

#[track_caller]
fn assert_not_logged(cluster: &Cluster, nodes: &[usize], message: &str) {
    for node in nodes {
        let log = cluster.node(*node).log();
        assert!(!log.contains(message), "node {node}:\n{log}");
    }
}

#[test]
#[ignore = "slow"]
fn leader_with_a_hung_disk_is_replaced_and_returns_with_its_disk() {
    let cluster = start();
    let leader = cluster.node(1);
    set_hanging(&cluster, 1, true);
    let mut waiting = start_insert(leader, "MUC");

    leader.wait_for_log(WAITING);
    leader.wait_for_log(EXCLUDED);
    wait_for_readiness(leader, "disk hangs");
    eventually("it is read-only", || (!is_writable(leader)).then_some(()).ok_or(leader.log()));
    let shown = tool::run(Command::new("psql").args(["-XAt", &leader.conninfo()]), SHOW_READ_ONLY);
    assert_eq!(shown.expect_success(), "on\n");
    assert!(leader.http("/healthz").0.contains("200"));
    assert!(leader.metric(r#"rotabase_member_excluded{reason="hung_disk"}"#) > 0.0);

    let warnings = cluster.wait_for_warning(1, "disk hangs");
    assert!(warnings.contains("rejoins when its disk responds"), "{warnings}");
    assert_eq!(warnings.lines().count(), 1, "{warnings}");

    insert(cluster.node(2), "HAM");
    assert_ne!(cluster.shards(2)[0].0, "1");
    assert!(is_writable(cluster.node(2)));

    set_hanging(&cluster, 1, false);
    leader.wait_for_log(RETURNED);
    waiting.wait().unwrap();
    wait_for_readiness(leader, "200");
    eventually("it is writable", || is_writable(leader).then_some(()).ok_or(leader.log()));
    insert(leader, "MUC");
    (1..=3).for_each(|node| cluster.node(node).wait_for_output(CODES, "FRA\nHAM\nMUC"));
    assert_not_logged(&cluster, &[2, 3], WAITING);
}

#[test]
#[ignore = "slow"]
fn last_follower_of_a_hung_leader_is_unready_until_a_quorum_returns() {
    let mut cluster = start();
    cluster.kill(3);
    set_hanging(&cluster, 1, true);
    let mut waiting = start_insert(cluster.node(2), "MUC");

    cluster.node(1).wait_for_log(EXCLUDED);
    wait_for_readiness(cluster.node(2), "has no leader");
    cluster.node(2).wait_for_log("disk hangs");

    cluster.restart(3);
    insert(cluster.node(2), "HAM");
    waiting.wait().unwrap();
}

#[test]
#[ignore = "slow"]
fn members_stay_connected_while_all_disks_hang() {
    let cluster = start();
    (1..=3).for_each(|node| set_hanging(&cluster, node, true));
    let mut waiting = start_insert(cluster.node(1), "MUC");

    for node in (1..=3).map(|node| cluster.node(node)) {
        node.wait_for_log(WAITING);
        wait_for_sync_wait(node, 15.0);
        assert!(is_writable(node), "{}", node.log());

        let read = format!("{CODES}; SELECT count(*) FROM rotabase.nodes WHERE connected");
        let read = tool::run(Command::new("psql").args(["-XAt", &node.conninfo()]), &read);
        assert_eq!(read.expect_success(), "FRA\n3\n");
    }

    (1..=3).for_each(|node| set_hanging(&cluster, node, false));
    waiting.wait().unwrap();
    insert(cluster.node(2), "HAM");
    for node in 1..=3 {
        cluster.node(node).wait_for_log(RETURNED);
    }
    assert_not_logged(&cluster, &[1, 2, 3], EXCLUDED);
}

#[test]
#[ignore = "slow"]
fn short_hang_around_a_long_pause_of_the_process_stops_nothing() {
    let cluster = start();
    let leader = cluster.node(1);
    set_hanging(&cluster, 1, true);
    let mut waiting = start_insert(leader, "MUC");
    wait_for_sync_wait(leader, 0.5);

    leader.hold(true);
    std::thread::sleep(Duration::from_secs(12));
    leader.hold(false);
    wait_for_sync_wait(leader, 3.0);

    set_hanging(&cluster, 1, false);
    waiting.wait().unwrap();
    insert(leader, "HAM");
    assert_not_logged(&cluster, &[1, 2, 3], WAITING);
}

#[test]
fn statement_timeout_ends_the_wait_of_a_key_behind_a_hung_sync() {
    let directory = tempfile::tempdir().unwrap();
    let hang = directory.path().join("hang");
    let mut program = Command::new(binary());
    program.env("LD_PRELOAD", compile_library(directory.path())).env("HANG", &hang);
    let data = directory.path().join("data");
    let server = Server::try_launch(program, "127.0.0.1", 0, &data, &[]).unwrap();
    insert(&server, "FRA");
    // The next INSERT reads the projections, whose first write must therefore end before the disk hangs.
    server.wait_for_output(CODES, "FRA");

    // With two entries in flight, the leader starts on no further statement.
    fs::write(&hang, "").unwrap();
    let inserts = ["MUC", "HAM"].map(|code| {
        let before = server.metric("rotabase_log_entries_total");
        let psql = start_insert(&server, code);
        eventually("the entry is in flight", || {
            let entries = server.metric("rotabase_log_entries_total");
            (entries > before).then_some(()).ok_or(entries.to_string())
        });
        psql
    });

    let script = "SET rotabase.idempotency_key = 'k';\nSET statement_timeout = 500;\n\
        DELETE FROM airports WHERE code = 'VIE';";
    let error = server.psql(script).err;
    fs::remove_file(hang).unwrap();
    for mut psql in inserts {
        psql.wait().unwrap();
    }
    assert!(error.contains("canceling statement due to statement timeout"), "{error}");
}
