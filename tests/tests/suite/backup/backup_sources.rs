//! `rotabase backup` with several hosts or from any node of a restored database, and archive locations that are mistyped.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use rotabase_tests::cluster::Cluster;
use rotabase_tests::command::{rotabase, text};
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool::{self, ProgramOutput};

/// Backs up from a connection string that lists `hosts` in this order.
fn back_up(hosts: &[&Server], to: &Path) -> ProgramOutput {
    let ports: Vec<String> = hosts.iter().map(|server| server.port.to_string()).collect();
    let source =
        format!("host={} port={}", vec!["127.0.0.1"; hosts.len()].join(","), ports.join(","));
    rotabase(&["backup", "--from", &source, "--to", text(to)])
}

#[test]
fn a_backup_skips_a_write_node() {
    let mut cluster = Cluster::start_with_shards(1, 1);
    let writer = cluster.add_with(&["--node-type", "write"]);
    let (full, writer) = (cluster.node(1), cluster.node(writer));
    let directory = tempfile::tempdir().unwrap();
    back_up(&[writer, full], directory.path()).expect_success();
    let refused = back_up(&[writer, writer], directory.path());
    assert!(!refused.success && refused.err.contains("Connect to a full node"), "{refused:?}");
}

#[test]
fn joined_nodes_and_replicas_of_a_restored_database_back_up_to_its_location() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let original = Server::start();
    original.run("INSERT INTO airports (code) VALUES ('FRA');");
    for location in ["joined", "replica"] {
        back_up(&[&original], &path(location)).expect_success();
    }
    let unrelated = Server::start();
    back_up(&[&unrelated], &path("unrelated")).expect_success();
    drop((original, unrelated));

    let mut cluster = Cluster::start(0);
    let mut restore = Command::new(binary());
    restore.args(["restore", "--from"]).arg(path("joined")).arg("--data").arg(cluster.data(1));
    tool::run(&mut restore, "").expect_success();
    let mut single = Server::start_on(&cluster.data(1), &[]);
    let replica = Server::start_with(&["--replica-of", &single.address()]);
    back_up(&[&replica], &path("replica")).expect_success();
    assert!(single.terminate().success());

    cluster.add();
    cluster.node(1).run("CREATE ROLE planner;");
    let joined = cluster.add();
    back_up(&[cluster.node(joined)], &path("joined")).expect_success();
    let refused = back_up(&[cluster.node(joined)], &path("unrelated"));
    assert!(!refused.success && refused.err.contains("another database"), "{refused:?}");
}

#[test]
#[ignore = "slow"]
fn a_backup_skips_a_host_that_does_not_respond() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = Server::start();
    let address = server.address();
    let ports = (silent.local_addr().unwrap().port(), address.rsplit_once(':').unwrap().1);
    let source = format!("host=127.0.0.1,127.0.0.1 port={},{} connect_timeout=2", ports.0, ports.1);
    let directory = tempfile::tempdir().unwrap();
    let mut backup = Command::new(binary());
    backup.args(["backup", "--from", &source, "--to"]).arg(directory.path());
    tool::run(&mut backup, "").expect_success();
}

#[test]
fn a_mistyped_archive_url_is_not_taken_for_a_directory() {
    for name in ["s3:/plan/archive", "s3:plan", "memory:", "~/archive"] {
        let directory = tempfile::tempdir().unwrap();
        let started =
            Server::try_start_on(directory.path(), &["--set", &format!("log_archive={name}")]);
        let log = started.expect_err("the server rejects the setting");
        assert!(log.contains("log_archive must be a URL"), "{log}");
    }
}
