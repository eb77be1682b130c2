//! Tests the key that the nodes of a cluster share.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use rotabase_tests::cluster::free_port;
use rotabase_tests::command::{back_up, init, restore, rotabase, text};
use rotabase_tests::files::{contents, read};
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool::{self, ProgramOutput};

const MEMBERS: &str = "SELECT count(*) FROM rotabase.nodes";

fn loopback_address() -> String {
    format!("127.0.0.1:{}", free_port())
}

/// Returns an address that reaches only this host, but that the server takes for a host name beyond loopback.
fn named_address() -> String {
    format!("127.1:{}", free_port())
}

/// Runs `rotabase cluster` in `directory`.
fn cluster(directory: &Path, arguments: &[&str]) -> ProgramOutput {
    tool::run(Command::new(binary()).current_dir(directory).arg("cluster").args(arguments), "")
}

#[track_caller]
fn assert_names(text: &str, cause: &str) {
    assert!(text.contains(cause), "no {cause:?} in {text}");
}

#[test]
#[ignore = "slow"]
fn nodes_beyond_loopback_need_the_key_but_replicas_and_backups_do_not() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let (seed, key) = (named_address(), path("first/cluster.key"));
    init(&path("first"), 1);
    assert_eq!(key.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    let first = Server::start_on(&path("first"), &["--peer", &seed, "--log-level", "debug"]);
    first.run("ALTER ROLE rotabase PASSWORD 'secret'; INSERT INTO airports (code) VALUES ('FRA');");
    let first = first.reached_at("127.0.0.1", " password=secret");

    let joining = ["--peer", &named_address(), "--join", &seed];
    let error = Server::try_start_on(&path("second"), &joining).unwrap_err();
    assert_names(&error, "needs a cluster key");
    assert!(!path("second").exists());
    assert_names(&cluster(directory.path(), &["status", "--peer", &seed]).err, "--cluster-key");

    let with_key = [&joining[..], &["--cluster-key", text(&key)]].concat();
    let second = Server::start_on(&path("second"), &with_key);
    let second = second.reached_at("127.0.0.1", " password=secret");
    second.wait_for_output("SELECT code FROM airports", "FRA");
    assert!(!path("second/cluster.key").exists());
    for source in [["--data", "first"], ["--cluster-key", "first/cluster.key"]] {
        let arguments = [&["voters", "1", "--peer", &seed][..], &source].concat();
        cluster(directory.path(), &arguments).expect_success();
    }

    let following = ["--replica-of", &first.address(), "--replica-password", "secret"];
    let replica = Server::start_with(&following).reached_at("127.0.0.1", " password=secret");
    replica.wait_for_output("SELECT code FROM airports", "FRA");
    back_up(&first, &path("backup")).expect_success();

    let secret = read(&key).trim().to_owned();
    let stored = contents(&path("backup")).into_values();
    let shown = [first.log(), second.log(), second.run("TABLE rotabase.settings")];
    for text in stored.map(|it| String::from_utf8_lossy(&it).into_owned()).chain(shown) {
        assert!(!text.contains(&secret));
    }

    // A restored database bootstraps a cluster with a key of its own.
    restore(&path("backup"), &path("restored"), &[]).expect_success();
    let address = named_address();
    let _restored = Server::start_on(&path("restored"), &["--peer", &address]);
    assert_ne!(read(&path("restored/cluster.key")).trim(), secret);
    cluster(directory.path(), &["status", "--peer", &address, "--data", "restored"])
        .expect_success();
}

#[test]
fn both_sides_name_a_wrong_or_missing_key() {
    let directory = tempfile::tempdir().unwrap();
    let other = directory.path().join("other.key");
    fs::write(&other, "the key of another cluster, also long enough\n").unwrap();
    let (own, other) = (["--set", "cluster_key=cluster.key"], ["--cluster-key", text(&other)]);

    for (of_seed, of_guest, seed_logs, guest_prints) in [
        (&own[..], &other[..], "has another cluster key", "has another cluster key"),
        (&own, &[], "has no cluster key", "requires a cluster key"),
        (&[], &other, "this node has neither", "has no cluster key"),
    ] {
        let address = loopback_address();
        let seed = Server::init_and_start(1, &[&["--peer", &address], of_seed].concat());

        let joining = [&["--peer", "127.0.0.1:0", "--join", &address], of_guest].concat();
        let error = Server::try_start_on(&directory.path().join("new"), &joining).unwrap_err();
        assert!(error.starts_with("exit status: 1"), "{error}");
        assert_names(error.lines().last().unwrap(), guest_prints);
        let status = rotabase(&[&["cluster", "status", "--peer", &address], of_guest].concat());
        assert_names(&status.err, guest_prints);

        seed.wait_for_log(seed_logs);
        assert_eq!(seed.rows(MEMBERS), "1");
    }
}

#[test]
fn short_key_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("short.key"), format!("{}\n", "k".repeat(31))).unwrap();
    let arguments = ["status", "--peer", "127.0.0.1:0", "--cluster-key", "short.key"];
    assert_names(&cluster(directory.path(), &arguments).err, "at least 32 characters");
}

#[test]
fn keyless_node_refuses_joins_and_changes_once_the_superuser_has_a_password() {
    let (directory, address) = (tempfile::tempdir().unwrap(), loopback_address());
    let seed = Server::init_and_start(1, &["--peer", &address]);
    let other = loopback_address();
    let second = Server::start_with(&["--peer", &other, "--join", &address]);
    let run = |arguments: &[&str]| cluster(directory.path(), arguments);
    run(&["voters", "1", "--peer", &other]).expect_success();

    seed.run("ALTER ROLE rotabase PASSWORD 'secret'");
    let joining = ["--peer", "127.0.0.1:0", "--join", &other];
    let error = Server::try_start_on(&directory.path().join("third"), &joining).unwrap_err();
    assert_names(&error, "need a cluster key");
    second.wait_for_log("need a cluster key");
    assert_names(&run(&["remove", "2", "--peer", &address]).err, "need a cluster key");
    run(&["status", "--peer", &address]).expect_success();

    let seed = seed.reached_at("127.0.0.1", " password=secret");
    assert_eq!(seed.rows(MEMBERS), "2");
    seed.run("ALTER ROLE rotabase PASSWORD NULL");
    run(&["voters", "1", "--peer", &other]).expect_success();
}

#[test]
#[ignore = "needs root"]
fn keyless_node_serves_only_its_own_operating_system_user() {
    let address = loopback_address();
    let _node = Server::init_and_start(1, &["--peer", &address]);

    // The node responds to the first byte of a TLS handshake with its name.
    let port = address.replace(':', "/");
    let script = format!(r"exec 3<>/dev/tcp/{port}; printf '\x16' >&3; cat <&3");
    for (user, response) in [(0, "rotabase"), (65_534, "")] {
        let output = Command::new("bash").args(["-c", &script]).uid(user).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), response, "user {user}");
    }
}
