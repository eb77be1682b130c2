//! Tests a data directory that an operator moves or deletes while a server has it open.

use std::fs;
use std::path::Path;

use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::eventually;
use rotabase_tests::files::with_extension;
use rotabase_tests::server::Server;

const MOVED: &str = "was moved or deleted";

/// Starts a server, and stores a rotation and a view with the given name.
fn start_named(data: &Path, name: &str) -> Server {
    let server = Server::start_on(data, &[]);
    server.run(&format!(
        "INSERT INTO rotations (name) VALUES ('{name}'); CREATE VIEW {name} AS SELECT name FROM rotations;"
    ));
    server
}

#[test]
fn moved_database_and_its_successor_both_open() {
    let root = tempfile::tempdir().unwrap();
    let (data, aside) = (root.path().join("data"), root.path().join("aside"));
    let mut former = start_named(&data, "former");
    // The pause keeps the server from noticing the move before it has begun to close.
    former.hold(true);
    fs::rename(&data, &aside).unwrap();
    let mut successor = start_named(&data, "successor");
    former.signal("-TERM");
    former.hold(false);
    former.terminate();
    assert!(data.join("http.port").exists());
    assert!(successor.terminate().success());
    for (directory, name) in [(aside, "former"), (data, "successor")] {
        let server = Server::start_on(&directory, &[]);
        assert_eq!(server.run(&format!("SELECT * FROM {name}")).trim(), name);
    }
}

#[tokio::test]
async fn no_change_is_acknowledged_after_a_deletion() {
    for change in ["INSERT INTO airports (code) VALUES ('FRA')", "CREATE ROLE planner"] {
        let mut server = Server::start();
        let client = TestClient::to(&server).await;
        server.hold(true);
        eventually("the directory is deleted", || {
            fs::remove_dir_all(server.data()).map_err(|error| error.to_string())
        });
        fs::create_dir(server.data()).unwrap();
        server.hold(false);
        assert!(client.0.batch_execute(change).await.is_err(), "{change}");
        server.wait_for_log(MOVED);
        server.terminate();
        assert_eq!(fs::read_dir(server.data()).unwrap().count(), 0, "{change}");
    }
}

#[test]
fn idle_server_notices_a_deleted_lock_file() {
    let mut server = Server::start();
    fs::remove_file(server.data().join("log/LOCK")).unwrap();
    let log = server.wait_for_log(MOVED);
    assert!(log.contains(&*server.data().join("log").to_string_lossy()), "{log}");
    assert!(!server.terminate().success());
}

/// A script that rotates log files can take RocksDB's write-ahead log for one.
#[test]
fn deleted_or_truncated_write_ahead_log_is_replaced() {
    for truncates in [false, true] {
        let root = tempfile::tempdir().unwrap();
        let mut server = start_named(root.path(), "kept");
        for file in with_extension(&root.path().join("log"), "log") {
            if truncates { fs::write(file, "") } else { fs::remove_file(file) }.unwrap();
        }
        server.run("INSERT INTO rotations (name) VALUES ('meanwhile')");
        server.wait_for_log("a file of the write-ahead log was deleted");
        server.run("INSERT INTO rotations (name) VALUES ('later')");
        server.kill();
        let server = Server::start_on(root.path(), &[]);
        assert_eq!(server.run("SELECT * FROM kept ORDER BY name"), "kept\nlater\nmeanwhile\n");
    }
}

#[test]
fn directory_without_its_log_is_refused_until_the_log_returns() {
    let root = tempfile::tempdir().unwrap();
    let (data, aside) = (root.path().join("data"), root.path().join("aside"));
    assert!(start_named(&data, "kept").terminate().success());
    fs::rename(data.join("log"), &aside).unwrap();
    let Err(refusal) = Server::try_start_on(&data, &[]) else { panic!("the server started") };
    assert!(refusal.contains("log\" is missing"), "{refusal}");
    fs::rename(&aside, data.join("log")).unwrap();
    assert_eq!(Server::start_on(&data, &[]).rows("SELECT * FROM kept"), "kept");
}
