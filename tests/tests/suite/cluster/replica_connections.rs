//! Read replicas whose upstream is down, restored or requires TLS, and clients without TLS at a peer port.

use std::process::Command;

use rotabase_tests::cluster::{eventually, free_port};
use rotabase_tests::server::{Server, binary};
use rotabase_tests::{certificates, command, tool};

const INSERT: &str = "INSERT INTO airports (code) VALUES ('FRA');";
const STORED: &str = "SET rotabase.consistency = session; SELECT code FROM airports ORDER BY code;";

#[test]
fn a_replica_that_restarts_without_its_upstream_serves_its_data() {
    let directory = tempfile::tempdir().unwrap();
    let (upstream, data) = (directory.path().join("primary"), directory.path().join("replica"));
    let mut primary = Server::try_start_at(free_port(), &upstream, &[]).unwrap();
    primary.run(INSERT);
    let arguments = ["--replica-of", &primary.address()];
    let mut replica = Server::start_on(&data, &arguments);
    primary.kill();
    assert!(replica.terminate().success());

    let replica = Server::start_on(&data, &arguments);
    assert_eq!(replica.run(STORED), "SET\nFRA\n");
    assert!(replica.http("/readyz").0.contains("200"));
    assert!(replica.http("/readyz?max_lag=3600").0.contains("200"), "the lag is known");
    assert!(replica.http("/readyz?max_lag=1ms").0.contains("503"));
    assert!(replica.http("/metrics").1.contains("rotabase_replica_connected 0"));

    let primary = Server::try_start_at(primary.port, &upstream, &[]).unwrap();
    primary.run("INSERT INTO airports (code) VALUES ('MUC');");
    replica.wait_for_output(STORED, "SET\nFRA\nMUC\n");
}

#[test]
fn replica_of_a_restored_primary_rejects_strong_reads_and_is_not_ready() {
    check_replica_of_restored_primary(1);
}

#[test]
fn replica_with_more_shards_than_its_restored_primary_is_not_ready() {
    check_replica_of_restored_primary(4);
}

/// Restores a primary that has `shards` as one with a single shard, at the same address.
fn check_replica_of_restored_primary(shards: u16) {
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name);
    command::init(&path("primary"), shards);
    let mut primary = Server::try_start_at(free_port(), &path("primary"), &[]).unwrap();
    primary.run(INSERT);
    command::back_up(&primary, &path("backup")).expect_success();
    primary.run(&"INSERT INTO rotations (name) VALUES ('lost');\n".repeat(20));
    let replica = Server::start_on(&path("replica"), &["--replica-of", &primary.address()]);
    let strong = "SELECT count(*) FROM rotations;";
    assert_eq!(replica.run(strong), "20\n");

    primary.kill();
    command::restore(&path("backup"), &path("restored"), &["--shards", "1"]).expect_success();
    let _restored = Server::try_start_at(primary.port, &path("restored"), &[]).unwrap();

    let read = replica.psql_with(&["-v", "VERBOSITY=verbose"], strong);
    assert!(read.err.contains("57P03"), "{read:?}");
    eventually("the replica is not ready", || {
        let (status, body) = replica.http("/readyz");
        (status.contains("503") && body.contains("another cluster")).then_some(()).ok_or(body)
    });
}

#[test]
fn a_replica_follows_an_upstream_that_requires_tls() {
    let directory = tempfile::tempdir().unwrap();
    certificates::make(directory.path(), "ours", "server");
    certificates::make(directory.path(), "others", "stranger");
    let file = |name: &str| directory.path().join(name).display().to_string();
    let certificate = format!("tls_certificate={}", file("server.crt"));
    let key = format!("tls_key={}", file("server.key"));
    let primary =
        Server::start_with(&["--set", &certificate, "--set", &key, "--set", "tls_required=true"]);
    primary.run(INSERT);
    let (address, data) = (primary.address(), directory.path().join("replica"));
    let (ours, others) = (file("ours.crt"), file("others.crt"));
    for more in [&[][..], &["--replica-ca", &ours]] {
        let replica = Server::start_on(&data, &[&["--replica-of", &address], more].concat());
        // A strong read contacts the upstream.
        assert_eq!(replica.run("SELECT code FROM airports;"), "FRA\n");
    }
    Server::start_on(&data, &["--replica-of", &address, "--replica-ca", &others])
        .wait_for_log("UnknownIssuer");
    let plain = Server::start();
    Server::start_on(&data, &["--replica-of", &plain.address(), "--replica-ca", &ours])
        .wait_for_log("--replica-ca requires TLS");
}

#[test]
fn a_client_without_tls_at_a_peer_port_gets_the_settings_to_add() {
    let directory = tempfile::tempdir().unwrap();
    certificates::make(directory.path(), "ours", "node");
    let peer = format!("127.0.0.1:{}", free_port());
    let settings = certificates::arguments(directory.path(), "node", "ours");
    let arguments: Vec<&str> =
        settings.iter().map(String::as_str).chain(["--peer", &peer]).collect();
    let _node = Server::init_and_start(1, &arguments);
    let mut status = Command::new(binary());
    status.current_dir(directory.path()).args(["cluster", "status", "--peer", &peer]);
    let printed = tool::run(&mut status, "");
    assert!(!printed.success && printed.err.contains("set peer_certificate"), "{printed:?}");
}
