//! A member or replica whose log is corrupt, and whose other nodes may be lost.

use std::path::{Path, PathBuf};
use std::process::Command;

use rotabase_tests::cluster::{Cluster, free_port};
use rotabase_tests::command::{init, offline, verify};
use rotabase_tests::files::copy_directory;
use rotabase_tests::server::Server;
use rotabase_tests::tool::{self, postgres_program};

use super::recovery::cluster_with_torn_member;
use super::repairs::{LOADED, corrupt_at, insert, retry};

const ROWS: &str = "2400\n";

/// Reads every entry of the log.
const EVENTS: &str = "SELECT count(*) FROM events WHERE payload::text LIKE '%loaded%';";

/// Fills several blocks of the log.
fn load(server: &Server) {
    retry(server, LOADED);
    server.run(&insert("loaded", 150).repeat(16));
}

/// Creates the only member of a loaded cluster in `parent`, and returns its directory.
fn stopped_member(parent: &Path, shards: u16) -> PathBuf {
    let data = parent.join("member");
    init(&data, shards);
    let mut member = Server::start_on(&data, &["--peer", &format!("127.0.0.1:{}", free_port())]);
    load(&member);
    assert_eq!(retry(&member, LOADED), ROWS);
    assert!(member.terminate().success());
    data
}

fn stopped_replica(data: &Path, primary: &Server) {
    let mut replica = Server::start_on(data, &["--replica-of", &primary.address()]);
    replica.wait_for_output(LOADED, ROWS.trim());
    assert!(replica.terminate().success());
}

/// Checks that both a dry run and a salvage fail, name the `limit`, and begin no conversion.
fn refuse_salvage(data: &Path, limit: &str) {
    for arguments in [&["recover", "--salvage"][..], &["recover", "--salvage", "--yes"]] {
        let printed = offline(arguments, data);
        let explains = printed.err.contains(limit) && printed.err.contains("keep this directory");
        assert!(!printed.success && explains, "{printed:?}");
        assert!(data.join("cluster").exists() && !data.join("RECOVERING").exists());
    }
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
#[ignore = "slow"]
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
    assert_eq!(retry(cluster.node(3), EVENTS), ROWS);
}

#[test]
#[ignore = "slow"]
fn a_corrupt_replica_keeps_its_data_while_its_upstream_is_lost() {
    let (directory, mut primary) = (tempfile::tempdir().unwrap(), Server::start());
    let (data, upstream) = (directory.path().join("replica"), primary.address());
    load(&primary);
    stopped_replica(&data, &primary);
    primary.kill();
    corrupt_at(&data.join("log"), "log", 3);

    let mut replica = Server::start_on(&data, &["--replica-of", &upstream]);
    replica.psql(&format!("SET rotabase.consistency = eventual; {EVENTS}"));
    let log = replica.wait_for_log("waiting for log entries from an upstream");
    assert!(!log.contains("log repaired") && replica.terminate().success(), "{log}");

    refuse("promote", &data);
    salvage("promote", &data);
}

#[test]
#[ignore = "slow"]
fn a_replica_repairs_its_log_only_from_its_own_database() {
    // With one shard, intact entries follow the corrupt block. With 16, the block has the end of a shard.
    for shards in [1, 16] {
        let directory = tempfile::tempdir().unwrap();
        let [primary, foreign] = [shards; 2].map(Server::start_with_shards);
        let data = directory.path().join("replica");
        load(&primary);
        load(&foreign);
        stopped_replica(&data, &primary);
        corrupt_at(&data.join("log"), "log", 3);
        assert!(!offline(&["promote", "--yes"], &data).success);

        let upstreams = format!("{},{}", foreign.address(), primary.address());
        let mut replica = Server::start_on(&data, &["--replica-of", &upstreams]);
        let log = replica.wait_for_log("log repaired");
        assert!(log.contains("another cluster") && !log.contains("rebuilding"), "{log}");
        assert_eq!(retry(&replica, EVENTS), ROWS);
        assert!(replica.terminate().success());
        verify(&data);
    }
}

#[test]
#[ignore = "slow"]
fn a_corrupt_first_block_is_salvaged() {
    let directory = tempfile::tempdir().unwrap();
    let data = stopped_member(directory.path(), 1);
    corrupt_at(&data.join("log"), "log", 0);
    salvage("recover", &data);

    let failed = Server::start_on(&data, &[]).psql("UPDATE rotations SET name = name || 'x';");
    assert!(failed.err.contains("HINT:  If a file is corrupt"), "{failed:?}");
}

#[test]
#[ignore = "slow"]
fn a_corrupt_log_with_several_shards_is_salvaged() {
    let directory = tempfile::tempdir().unwrap();
    let data = stopped_member(directory.path(), 2);
    corrupt_at(&data.join("log"), "log", 1);
    salvage("recover", &data);
}

#[test]
fn a_salvage_is_refused_if_the_tables_need_the_corrupt_entries() {
    let directory = tempfile::tempdir().unwrap();
    let data = stopped_member(directory.path(), 1);
    corrupt_at(&data.join("log"), "log", 3);
    std::fs::remove_dir_all(data.join("projections")).unwrap();
    refuse_salvage(&data, "built from corrupt data");
}

#[test]
fn a_salvage_is_refused_if_the_log_does_not_open() {
    let directory = tempfile::tempdir().unwrap();
    // Each shard is smaller than a block, so every block has the last entry of one.
    let data = stopped_member(directory.path(), 16);
    corrupt_at(&data.join("log"), "log", 3);
    refuse_salvage(&data, "the last entry of each shard");
}

#[test]
#[ignore = "slow"]
fn a_salvage_is_refused_if_a_transaction_is_torn() {
    let cluster = cluster_with_torn_member(&insert("loaded", 500).repeat(16));
    corrupt_at(&cluster.data(3).join("log"), "log", 1);
    refuse_salvage(&cluster.data(3), "torn transaction");
}

#[test]
fn recover_reports_that_it_truncates_the_write_ahead_log() {
    let directory = tempfile::tempdir().unwrap();
    let data = stopped_member(directory.path(), 1);
    let files = std::fs::read_dir(data.join("log")).unwrap().map(|it| it.unwrap().path());
    let newest = files.filter(|it| it.extension().is_some_and(|it| it == "log")).max().unwrap();
    let torn = [std::fs::read(&newest).unwrap(), vec![0xff; 100]].concat();
    std::fs::write(&newest, torn).unwrap();

    let report = offline(&["recover"], &data);
    assert!(report.out.contains("truncated 100 bytes"), "{report:?}");
}

#[test]
fn verify_fails_for_projections_that_do_not_open() {
    let directory = tempfile::tempdir().unwrap();
    let data = stopped_member(directory.path(), 1);
    let stores = std::fs::read_dir(data.join("projections")).unwrap().map(|it| it.unwrap().path());
    let store = stores.filter(|it| it.join("CURRENT").exists()).max().unwrap();
    corrupt_at(&store, "", 0);

    let report = offline(&["verify"], &data);
    assert!(!report.success && report.out.contains("projections: Corruption"), "{report:?}");
    assert!(report.out.contains(data.join("projections").to_str().unwrap()), "{report:?}");
}
