//! `recover` and `promote` on a directory whose log is corrupt.

use std::path::Path;
use std::process::Command;

use rotabase_tests::cluster::{Cluster, free_port};
use rotabase_tests::command::{init, offline};
use rotabase_tests::files::copy_directory;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{self, postgres_program};

use super::repairs::{LOADED, corrupt_at, insert, retry};

const ROWS: &str = "2400\n";

/// Fills several blocks of the log.
fn load(server: &Server) {
    retry(server, LOADED);
    server.run(&insert("loaded", 150).repeat(16));
}

/// Checks that both a dry run and a conversion refuse a corrupt log. Returns the last error.
fn refuse(command: &str, data: &Path) -> String {
    let [_, error] = [&[command][..], &[command, "--yes"]].map(|arguments| {
        let printed = offline(arguments, data);
        let advises = printed.err.contains("another node, or restore a backup");
        assert!(!printed.success && printed.err.contains("is corrupt") && advises, "{printed:?}");
        printed.err
    });
    error
}

fn salvage(command: &str, data: &Path) {
    let planned = offline(&[command, "--salvage"], data);
    assert!(planned.out.contains("log is corrupt") && planned.err.contains("--yes"), "{planned:?}");

    let report = offline(&[command, "--salvage", "--yes"], data).expect_success();
    assert!(report.contains("pg_dump -a -T changes") && !report.contains("add nodes"), "{report}");

    let (salvaged, new) = (Server::start_on(data, &[]), Server::start());
    let mut dump = Command::new(postgres_program("pg_dump"));
    dump.args(["-a", "-T", "changes", &salvaged.conninfo()]);
    new.run(&tool::run(&mut dump, "").expect_success());
    assert_eq!(new.run(LOADED), ROWS);
}

#[test]
fn a_refused_member_can_still_be_repaired_or_salvaged() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    load(cluster.node(1));
    assert_eq!(retry(cluster.node(3), LOADED), ROWS);
    cluster.stop(3);

    let (data, copy) = (cluster.data(3), cluster.directory().join("copy"));
    std::fs::write(data.join("DAMAGED"), "").unwrap();
    corrupt_at(&data.join("log"), "log", 3);
    assert!(refuse("recover", &data).contains("add --salvage"));
    copy_directory(&data, &copy);
    salvage("recover", &copy);

    cluster.restart(3);
    cluster.node(3).wait_for_log("log repaired");
    assert_eq!(retry(cluster.node(3), "SELECT count(payload) FROM events;"), ROWS);
}

#[test]
fn a_corrupt_replica_is_promoted_only_to_salvage_it() {
    let (directory, primary) = (tempfile::tempdir().unwrap(), Server::start());
    let data = directory.path().join("replica");
    load(&primary);
    let mut replica = Server::start_on(&data, &["--replica-of", &primary.address()]);
    replica.wait_for_output(LOADED, ROWS.trim());
    assert!(replica.terminate().success());

    corrupt_at(&data.join("log"), "log", 3);
    refuse("promote", &data);
    salvage("promote", &data);
}

#[test]
fn a_corrupt_log_with_several_shards_cannot_be_salvaged() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("member");
    init(&data, 2);
    let mut member = Server::start_on(&data, &["--peer", &format!("127.0.0.1:{}", free_port())]);
    load(&member);
    assert!(member.terminate().success());

    corrupt_at(&data.join("log"), "log", 1);
    assert!(!refuse("recover", &data).contains("add --salvage"));
    let refused = offline(&["recover", "--salvage", "--yes"], &data);
    assert!(!refused.success && refused.err.contains("several shards"), "{refused:?}");
}
