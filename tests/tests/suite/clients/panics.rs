//! A panic in background work ends the server. Only a build with debug assertions can plant one, so on other builds these
//! tests check that the request has no effect.

use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::command::{init, offline, restore, text};
use rotabase_tests::server::{Server, binary};

const ABORTED: &str = "background work panicked; exiting";

static CAN_PANIC: LazyLock<bool> =
    LazyLock::new(|| Server::start().rows("SHOW debug_assertions") == "on");

fn plant(data: &Path, name: &str) {
    std::fs::write(data.join("planted-panic"), name).unwrap();
}

/// Starts a server that leaves no core dump.
fn start(data: &Path, arguments: &[&str]) -> Result<Server, String> {
    let mut shell = Command::new("sh");
    shell.args(["-c", "ulimit -c 0; exec \"$0\" \"$@\""]).arg(binary());
    Server::try_launch(shell, "127.0.0.1", 0, data, arguments)
}

/// Repeats `sql` until the server has aborted, and returns the log line with the cause.
fn cause_of_abort(started: Result<Server, String>, sql: &str) -> String {
    let log = started.map_or_else(std::convert::identity, |mut server| {
        let status = eventually("the server exits", || {
            let output = server.psql(sql);
            server.exit_status().ok_or(output.err)
        });
        assert!(!status.success());
        server.wait_for_log(ABORTED)
    });
    log.lines().find(|line| line.contains(ABORTED)).expect(&log).to_owned()
}

fn expect_abort(started: Result<Server, String>, name: &str, sql: &str) {
    if *CAN_PANIC {
        let cause = cause_of_abort(started, sql);
        assert!(cause.contains(name), "{name}: {cause}");
    } else {
        started.unwrap().retry(sql);
    }
}

#[test]
#[ignore = "slow"]
fn a_panic_in_a_running_node_ends_it_and_loses_no_write() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path();
    init(data, 2);
    let write =
        "INSERT INTO rotations (name) SELECT 'other' FROM generate_series(1, 8); TABLE rotations;";
    let cases = [
        ("projections", "projections"),
        ("inline projection step", "inline projection step"),
        ("LeaderTask", "LeaderTask"),
        ("log sync", "log-writer"),
        ("transactions::write", "transactions::write"),
        ("DatabaseHealth", "DatabaseHealth"),
        ("server::accept", "server::accept"),
    ];
    for (planted, origin) in cases {
        plant(data, "");
        let server = start(data, &[]).unwrap();
        server.run("INSERT INTO rotations (name) VALUES ('kept')");
        plant(data, planted);
        expect_abort(Ok(server), origin, &write.repeat(4));
    }
    plant(data, "");
    let kept = start(data, &[]).unwrap().rows("SELECT count(*) FROM rotations WHERE name = 'kept'");
    assert_eq!(kept, cases.len().to_string());
}

#[test]
#[ignore = "slow"]
fn a_panic_in_a_task_of_a_cluster_member_ends_it() {
    let directory = tempfile::tempdir().unwrap();
    init(directory.path(), 1);
    let peer = format!("127.0.0.1:{}", free_port());
    let arguments = ["--peer", &peer, "--set", "log_archive=archive"];
    for name in [
        "catalog::follow",
        "archive::run",
        "resolve_orphans",
        "openraft",
        "LeaderTask<rotabase_raft::cluster::control::Control>",
        "host::accept",
        "disk-and-clock",
    ] {
        plant(directory.path(), name);
        expect_abort(start(directory.path(), &arguments), name, "SELECT 1");
    }
}

#[test]
fn a_panic_in_the_follower_ends_only_the_replica() {
    let (primary, directory) = (Server::start(), tempfile::tempdir().unwrap());
    let arguments = ["--replica-of", &primary.address()];
    drop(start(directory.path(), &arguments).unwrap());
    plant(directory.path(), "replica::follow");
    expect_abort(start(directory.path(), &arguments), "replica::follow", "SELECT 1");
    primary.run("INSERT INTO airports (code) VALUES ('FRA')");
}

/// Stores a change between two others, makes the projections panic on it at each start, and follows the manual's procedure.
fn restore_before_faulty_change(arguments: &[&str]) {
    let directory = tempfile::tempdir().unwrap();
    let [data, rescue, restored] =
        ["data", "rescue", "restored"].map(|it| directory.path().join(it));
    init(&data, 2);
    let mut server = start(&data, arguments).unwrap();
    server.retry("CREATE VIEW names AS SELECT name, count(*) FROM rotations GROUP BY 1");
    for name in ["before", "before", "faulty", "after"] {
        server.run(&format!(
            "SET application_name = '{name}';
             INSERT INTO rotations (name) SELECT '{name}' FROM generate_series(1, 40)"
        ));
    }
    let faulty = server.rows(
        "SELECT DISTINCT transaction_id, changed_at::timestamp, changed_at::timestamp - interval \
             '1 microsecond'
         FROM rotation_history WHERE after ->> 'name' = 'faulty'",
    );
    let [id, time, before] = faulty.split('|').collect::<Vec<_>>()[..] else { panic!("{faulty}") };
    let back_up = || offline(&["backup", "--to", text(&rescue)], &data);
    assert!(back_up().err.contains("in use"));
    server.kill();

    // Without projections, the next start applies all four changes in one batch.
    std::fs::remove_dir_all(data.join("projections")).unwrap();
    let (planted, until) = ("fold of faulty", format!("{before}Z"));
    plant(&data, planted);
    for expected in
        [format!("could not apply change {id} of {time}Z"), format!("--until '{until}'")]
    {
        expect_abort(start(&data, arguments), &expected, "TABLE names");
    }

    back_up().expect_success();
    assert!(back_up().err.contains("already holds a backup"));
    restore(&rescue, &restored, &["--until", &until]).expect_success();
    plant(&restored, planted);
    let server = start(&restored, &[]).unwrap();
    assert_eq!(
        server.rows("INSERT INTO rotations (name) VALUES ('before'); TABLE names"),
        "before|81"
    );
}

#[test]
fn a_node_without_a_backup_returns_to_the_time_before_a_faulty_change() {
    restore_before_faulty_change(&[]);
}

#[test]
fn a_member_without_a_backup_returns_to_the_time_before_a_faulty_change() {
    restore_before_faulty_change(&["--peer", &format!("127.0.0.1:{}", free_port())]);
}
