//! Kills nodes while they create their stores, and starts them again.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rotabase_test_size::sized;
use rotabase_tests::cluster::{Cluster, free_port};
use rotabase_tests::command::{self, text};
use rotabase_tests::interruption::{Interrupter, KILL};
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

const INSERT: &str = "INSERT INTO airports (code) VALUES ('FRA')";
const CODES: &str = "SELECT code FROM airports";

/// Kills first starts on new directories, each at a later storage operation, and passes each directory to `restart`.
/// The last start is the control, which is only killed once it serves clients.
fn kill_first_starts(
    mut arguments: impl FnMut(&Path) -> Vec<String>,
    mut restart: impl FnMut(&Path, &[&str]),
) {
    let interrupter = Interrupter::build();
    for operation in (0..).step_by(sized(29, 1)) {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        let arguments = arguments(&data);
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();

        let mut program = Command::new(binary());
        interrupter.arm(&mut program, operation, KILL);
        let failure = Server::try_launch(program, "127.0.0.1", 0, &data, &arguments).err();
        assert!(failure.is_none() || interrupter.has_fired(), "{failure:?}");

        {
            println!("killed at operation {operation}");
        }
        restart(&data, &arguments);
        assert!(!data.join("CREATING").exists());
        if failure.is_none() {
            assert!(operation > 0, "no start was interrupted");
            return;
        }
    }
}

fn new_peer() -> Vec<String> {
    vec!["--peer".to_owned(), format!("127.0.0.1:{}", free_port())]
}

/// Returns a directory whose first start was killed as soon as RocksDB had created its log.
fn with_unfinished_log(directory: &Path, arguments: impl Fn() -> Vec<String>) -> PathBuf {
    let interrupter = Interrupter::build();
    let mut attempts = (0..).map(|operation| {
        let (data, mut program) = (directory.join(operation.to_string()), Command::new(binary()));
        interrupter.arm(&mut program, operation, KILL);
        tool::run(program.args(arguments()).arg("--data").arg(&data), "");
        assert!(interrupter.has_fired());
        data
    });
    attempts.find(|data| data.join("log/CURRENT").exists()).unwrap()
}

#[test]
#[ignore = "slow"]
fn first_node_starts_after_an_interrupted_creation() {
    let initialised = |data: &Path| {
        command::init(data, 1);
        new_peer()
    };
    kill_first_starts(initialised, |data, arguments| {
        let server = Server::start_on(data, arguments);
        server.retry(&format!("{INSERT} ON CONFLICT DO NOTHING"));
        assert_eq!(server.rows(CODES), "FRA");
    });
}

#[test]
#[ignore = "slow"]
fn interrupted_join_completes_and_never_bootstraps() {
    let cluster = Cluster::start_with_shards(1, 1);
    let seed = cluster.node(1);
    cluster.command(1, &["voters", "1"]).expect_success();
    seed.run(INSERT);

    let joining =
        |_: &Path| [new_peer(), vec!["--join".to_owned(), cluster.peer(1).to_owned()]].concat();
    kill_first_starts(joining, |data, arguments| {
        // The first pod of the Helm chart restarts without `--join`.
        let others = "SELECT node FROM rotabase.nodes WHERE NOT this_node";
        let is_admitted = !seed.rows(others).is_empty();
        let server = Server::start_on(data, if is_admitted { &arguments[..2] } else { arguments });
        server.wait_for_output(CODES, "FRA");

        let node = server.rows("SELECT node FROM rotabase.nodes WHERE this_node");
        assert_eq!(seed.rows(others), node);
        drop(server);
        cluster.command(1, &["remove", &node]).expect_success();
    });
}

#[test]
fn interrupted_replica_completes_and_never_becomes_writable() {
    let upstream = Server::start();
    upstream.run(INSERT);

    let following = |_: &Path| vec!["--replica-of".to_owned(), upstream.address()];
    kill_first_starts(following, |data, arguments| {
        if data.join("log/CURRENT").exists() {
            let error = Server::try_start_on(data, &[]).unwrap_err();
            assert!(error.contains("belongs to a read replica"), "{error}");
        }
        Server::start_on(data, arguments).wait_for_output(CODES, "FRA");
    });
}

#[test]
fn interrupted_init_keeps_its_shard_count_and_its_password() {
    let directory = tempfile::tempdir().unwrap();
    let password = directory.path().join("password");
    fs::write(&password, "secret\n").unwrap();
    let shards = "SELECT count(*) FROM rotabase.shards";

    let init = ["init", "--shards", "3"];
    let data = with_unfinished_log(&directory.path().join("plain"), || init.map(Into::into).into());
    assert_eq!(Server::start_on(&data, &[]).rows(shards), "3");

    let init = ["init", "--shards", "3", "--password-file", text(&password)];
    let data = with_unfinished_log(&directory.path().join("safe"), || init.map(Into::into).into());
    let error = Server::try_start_on(&data, &[]).unwrap_err();
    assert!(error.contains("Run the same `rotabase init` command again"), "{error}");

    command::offline(&init, &data).expect_success();
    assert!(command::offline(&init, &data).err.contains("already holds a database"));
    let server = Server::start_on(&data, &[]).reached_at("127.0.0.1", " password=wrong");
    assert!(server.psql(shards).err.contains("password authentication failed"));
    assert_eq!(server.reached_at("127.0.0.1", " password=secret").rows(shards), "3");
}

#[test]
fn outdated_marker_changes_no_database() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let mut server = Server::start_on(&data, &[]);
    server.run(INSERT);
    let log = server.wait_for_log("created a new database");
    let cluster = &log.split_once(", cluster ").unwrap().1[..36];
    server.kill();

    let marker = |store| format!(r#"{{"store":{store},"cluster":"{cluster}","shards":1}}"#);
    for content in [marker(r#"{"full_node":2}"#), marker(r#""replica""#), String::new()] {
        fs::write(data.join("CREATING"), &content).unwrap();
        let server = Server::start_on(&data, &[]);
        assert_eq!(server.rows(CODES), "FRA");
        if !content.is_empty() {
            server.wait_for_log("completing the interrupted creation");
        }
        assert!(!data.join("CREATING").exists());
    }
}

#[test]
fn log_without_an_identity_or_a_marker_is_not_taken_for_a_new_one() {
    let directory = tempfile::tempdir().unwrap();
    let data = with_unfinished_log(directory.path(), || vec!["init".to_owned()]);
    fs::remove_file(data.join("CREATING")).unwrap();

    let error = Server::try_start_on(&data, &[]).unwrap_err();
    assert!(error.contains("does not hold a Rotabase database"), "{error}");
}
