//! An unavailable log archive affects only the operations that need archived entries.

use std::path::Path;
use std::process::Command;

use rotabase_tests::cluster::{Cluster, eventually, free_port};
use rotabase_tests::server::{Server, binary};
use rotabase_tests::{command, tool};

const HISTORY: &str = "SELECT * FROM events;";
const UPDATE_ARCHIVED: &str = "UPDATE rotations SET name = name || '.';";

/// Creates a single-node database with a rotation whose events are all in `archive`.
fn create_archived(data: &Path, archive: &Path) {
    let mut server = Server::start_on(data, &[]);
    server.run("INSERT INTO rotations (name) VALUES ('old');");
    for code in ["FRA", "MUC", "HAM"] {
        server.run(&format!("INSERT INTO airports (code) VALUES ('{code}');"));
    }
    assert!(server.terminate().success());
    let setting = format!("log_archive={}", archive.display());
    let mut server = Server::start_on(data, &["--set", &setting, "--set", "log_keep=0 days"]);
    server.wait_for_output("SELECT bytes > 0 FROM rotabase.storage WHERE part = 'archive';", "t\n");
    // A clean stop waits until the archiver has removed the local entries.
    assert!(server.terminate().success());
}

/// Inserts an airport, retrying across leader changes.
fn insert_airport(server: &Server, code: &str) {
    eventually("the insert succeeds", || {
        let printed = server.psql(&format!("INSERT INTO airports (code) VALUES ('{code}');"));
        (printed.success || printed.err.contains("already exists")).then_some(()).ok_or(printed.err)
    });
}

#[test]
fn a_node_starts_and_accepts_writes_while_s3_is_down() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    create_archived(&data, &directory.path().join("archive"));
    let mut program = Command::new(binary());
    program.env("AWS_ENDPOINT_URL", format!("http://127.0.0.1:{}", free_port())).envs([
        ("AWS_ACCESS_KEY_ID", "test"),
        ("AWS_SECRET_ACCESS_KEY", "test"),
        ("AWS_REGION", "us-east-1"),
        ("AWS_ALLOW_HTTP", "true"),
    ]);
    let arguments = ["--set", "log_archive=s3://plan/archive"];
    let server = Server::try_launch(program, "127.0.0.1", 0, &data, &arguments).unwrap();
    for script in [HISTORY, UPDATE_ARCHIVED] {
        let printed = server.psql(script);
        assert!(printed.err.contains("log archive is unavailable"), "{printed:?}");
    }
    insert_airport(&server, "BER");
    server.wait_for_output("SELECT count(*) FROM airports;", "4\n");
    assert!(server.http("/healthz").0.contains("200"));
}

#[test]
#[ignore = "slow"]
fn voters_survive_an_archive_outage_and_new_nodes_catch_up_after_it() {
    let directory = tempfile::tempdir().unwrap();
    let (archive, hidden) = (directory.path().join("archive"), directory.path().join("hidden"));
    let setting = format!("log_archive={}", archive.display());
    let mut cluster = Cluster::start_with(0, &["--set", &setting]);
    create_archived(&cluster.data(1), &archive);
    let begin_outage = || std::fs::rename(&archive, &hidden).unwrap();
    // A starting node creates an empty directory, which the rename replaces.
    let end_outage = || std::fs::rename(&hidden, &archive).unwrap();

    begin_outage();
    for _ in 1..=3 {
        cluster.add();
    }
    cluster.node(1).wait_for_log("waiting for the log archive");
    insert_airport(cluster.node(1), "BER");
    end_outage();
    cluster.wait_for_voters(&[1, 2, 3]);
    cluster.node(3).wait_for_output("SELECT count(*) FROM airports;", "4\n");

    // After the restart, node 1 has no archived entry in memory. As the new leader, it probes the followers' logs with
    // entries that it has archived.
    cluster.stop(1);
    begin_outage();
    cluster.restart(1);
    eventually("node 1 leads and cannot load the rotation", || {
        cluster.command(1, &["transfer-leader", "0", "1"]);
        let printed = cluster.node(1).psql(UPDATE_ARCHIVED);
        printed.err.contains("log archive is unavailable").then_some(()).ok_or(printed.err)
    });
    insert_airport(cluster.node(1), "CGN");
    assert!(cluster.node(1).http("/healthz").0.contains("200"));
    end_outage();
    cluster.node(1).retry(HISTORY);
}

#[tokio::test]
async fn a_member_that_cannot_catch_up_reports_read_only_until_it_has() {
    const READ_ONLY: &str = "default_transaction_read_only";
    let directory = tempfile::tempdir().unwrap();
    let (archive, hidden) = (directory.path().join("archive"), directory.path().join("hidden"));
    let setting = format!("log_archive={}", archive.display());
    let mut cluster = Cluster::start_with(0, &["--set", &setting]);
    create_archived(&cluster.data(1), &archive);
    std::fs::rename(&archive, &hidden).unwrap();
    cluster.add();
    cluster.add();

    let behind = cluster.node(2);
    behind.wait_for_output("SHOW transaction_read_only;", "on\n");
    let (pooled, mut connection) =
        tokio_postgres::connect(&behind.conninfo(), tokio_postgres::NoTls).await.unwrap();
    assert_eq!(connection.parameter(READ_ONLY), Some("on"));

    std::fs::rename(&hidden, &archive).unwrap();
    behind.wait_for_output("SHOW transaction_read_only;", "off\n");
    behind.wait_for_output("SELECT count(*) FROM airports;", "3\n");
    let write = "RESET ALL; BEGIN; INSERT INTO airports (code) VALUES ('BER'); COMMIT";
    tokio::select! {
        written = pooled.batch_execute(write) => written.unwrap(),
        ended = &mut connection => panic!("{ended:?}"),
    }
    assert_eq!(connection.parameter(READ_ONLY), Some("off"));
}

#[test]
fn lost_projections_are_rebuilt_once_the_archive_is_back() {
    let directory = tempfile::tempdir().unwrap();
    let [data, archive, hidden] =
        ["data", "archive", "hidden"].map(|name| directory.path().join(name));
    create_archived(&data, &archive);
    std::fs::rename(&archive, &hidden).unwrap();
    let mut rebuild = Command::new(binary());
    rebuild.args(["rebuild", "--data"]).arg(&data).env("ROTABASE_LOG_ARCHIVE", &archive);
    let printed = tool::run(&mut rebuild, "");
    assert!(!printed.success && printed.err.contains("log archive is unavailable"), "{printed:?}");
    std::fs::remove_dir_all(data.join("projections")).unwrap();
    let arguments = ["--set", &format!("log_archive={}", archive.display())];
    let start = || {
        let server = Server::start_on(&data, &arguments);
        server.wait_for_log("the projections are waiting for the log archive");
        server
    };
    assert!(start().terminate().success());
    let server = start();
    assert!(server.http("/healthz").0.contains("200"));
    std::fs::rename(&hidden, &archive).unwrap();
    server.wait_for_output("SELECT count(*) FROM airports;", "3\n");
}

/// Runs a server until it has archived all events so far.
fn archive_all(data: &Path, setting: &str) {
    let mut server = Server::start_on(data, &["--set", setting, "--set", "log_keep=0 days"]);
    server.wait_for_log("moved log entries to the archive");
    assert!(server.terminate().success());
}

#[test]
fn replicas_and_backups_resume_an_idle_shard_without_the_archive() {
    let directory = tempfile::tempdir().unwrap();
    let [data, replica, backup, archive] =
        ["data", "replica", "backup", "archive"].map(|name| directory.path().join(name));
    let follow =
        |primary: &Server| Server::start_on(&replica, &["--replica-of", &primary.address()]);

    let mut primary = Server::start_on(&data, &[]);
    insert_airport(&primary, "FRA");
    insert_airport(&primary, "MUC");
    command::back_up(&primary, &backup).expect_success();
    assert!(follow(&primary).terminate().success());
    assert!(primary.terminate().success());

    let setting = format!("log_archive={}", archive.display());
    archive_all(&data, &setting);
    std::fs::remove_dir_all(&archive).unwrap();

    let primary = Server::start_on(&data, &["--set", &setting]);
    assert!(primary.psql(HISTORY).err.contains("log archive is unavailable"));
    insert_airport(&primary, "HAM");
    assert_eq!(follow(&primary).run("SELECT count(*) FROM airports;"), "3\n");
    command::back_up(&primary, &backup).expect_success();
}
