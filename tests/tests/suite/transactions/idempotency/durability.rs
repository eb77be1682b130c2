//! Keys outlast restarts, rebuilds and restores, and expire after their retention.

use std::path::Path;

use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::eventually;
use rotabase_tests::command::rotabase;
use rotabase_tests::server::{Server, make_sharded};

use super::{assert_duplicate, set_key};

/// Returns a keyed statement for one shard, and one for several shards.
fn changes() -> [String; 2] {
    [1, 50].map(|rows| {
        let key = set_key(&format!("rows-{rows}"));
        format!("{key}; INSERT INTO rotations (name) SELECT 'R' || generate_series(1, {rows})")
    })
}

/// Starts a server on `data`, and asserts that it rejects the keys of [`changes`].
async fn assert_keys_are_known(data: &Path) {
    let mut server = Server::start_on(data, &[]);
    let client = TestClient::to(&server).await;
    for sql in changes() {
        assert_duplicate(&client, &sql).await;
    }
    assert_eq!(client.one("SELECT count(*) FROM rotations").await, "51");
    server.terminate();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_survive_a_crash_a_rebuild_and_a_restore() {
    let directory = tempfile::tempdir().unwrap();
    let [data, backup, restored] =
        ["data", "backup", "restored"].map(|it| directory.path().join(it));
    let [data_arg, backup_arg, restored_arg] =
        [&data, &backup, &restored].map(|it| it.to_str().unwrap());
    make_sharded(&data);
    let mut server = Server::start_on(&data, &[]);
    let client = TestClient::to(&server).await;
    for sql in changes() {
        client.run(&sql).await;
    }
    rotabase(&["backup", "--from", &server.conninfo(), "--to", backup_arg]).expect_success();
    server.kill();
    assert_keys_are_known(&data).await;
    rotabase(&["verify", "--data", data_arg]).expect_success();
    rotabase(&["rebuild", "--data", data_arg]).expect_success();
    assert_keys_are_known(&data).await;
    rotabase(&["restore", "--from", backup_arg, "--data", restored_arg]).expect_success();
    assert_keys_are_known(&restored).await;
}

#[test]
fn key_can_be_reused_after_its_retention() {
    let server = Server::start_with(&["--set", "idempotency_key_retention=1 second"]);
    let script = format!("{}; INSERT INTO rotations (name) VALUES ('R');", set_key("short"));
    for _ in 0..2 {
        eventually("the key is free", || {
            let printed = server.psql(&script);
            if printed.err.is_empty() { Ok(()) } else { Err(printed.err) }
        });
    }
    let apart = "SELECT count(*), max(changed_at) - min(changed_at) > '1 second' FROM changes;";
    assert_eq!(server.run(apart).trim(), "2|t");
}
