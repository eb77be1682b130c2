//! A panic in the background work of an embedded database poisons that database only.

use std::path::Path;
use std::sync::Arc;

use rotabase_database::internal::cluster::PeerOptions;
use rotabase_database::{Database, DatabaseConfig, Error, SqlState};
use rotabase_raft::net::Plain;
use tokio::time::timeout;

use crate::{ADD_AIRPORT, DEADLINE, airports, connect, until_sleeping};

fn plant(data: &Path, name: &str) {
    std::fs::write(data.join("planted-panic"), name).unwrap();
}

#[track_caller]
fn assert_poisoned(error: &Error, cause: &str) {
    assert_eq!(error.state, SqlState::IO_ERROR, "{error:?}");
    assert!(error.detail.as_ref().is_some_and(|it| it.contains(cause)), "{error:?}");
}

/// Plants a panic while statements wait, and checks their errors, a second database and the reopened one.
async fn poison_and_reopen(planted: &str, cause: &str, peer: Option<PeerOptions>) {
    let (directory, other) = (tempfile::tempdir().unwrap(), connect().await);
    let config = DatabaseConfig { peer, ..DatabaseConfig::new(directory.path()) };
    plant(directory.path(), "");
    Database::open(directory.path()).await.unwrap().close().await;
    let db = Database::open_with(config.clone()).await.unwrap();
    let (conn, mut listener) = (db.connect().unwrap(), db.connect().unwrap());
    let mut session = db.session("rotabase").unwrap();
    conn.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    conn.batch_execute("SET application_name = 'faulty'").await.unwrap();
    let writing = async {
        until_sleeping(&conn).await;
        plant(directory.path(), planted);
        let mut acknowledged = 0;
        while conn.batch_execute("INSERT INTO rotations (name) VALUES ('one')").await.is_ok() {
            acknowledged += 1;
            let Ok(rows) = conn.query("TABLE rotations", &[]).await else { break };
            assert_eq!(rows.len(), acknowledged, "no read continues after a failed batch");
        }
        acknowledged
    };
    let sleeping = session.run_text("SELECT pg_sleep(1000)", &[], usize::MAX);
    let all = Box::pin(async { tokio::join!(writing, sleeping, listener.notification()) });
    let (acknowledged, slept, notified) = timeout(DEADLINE, all).await.unwrap();
    assert!(db.is_poisoned() && slept.is_err());
    assert_poisoned(&notified.unwrap_err(), cause);
    assert_poisoned(&conn.query("TABLE airports", &[]).await.unwrap_err(), cause);
    other.execute(ADD_AIRPORT, &[&"MUC"]).await.unwrap();
    assert_eq!(airports(&other).await, ["MUC"]);
    drop(session);
    timeout(DEADLINE, db.close()).await.unwrap();

    plant(directory.path(), "");
    let conn = Database::open_with(config).await.unwrap().connect().unwrap();
    assert_eq!(airports(&conn).await, ["FRA"]);
    assert!(conn.query("TABLE rotations", &[]).await.unwrap().len() >= acknowledged);
}

#[tokio::test]
async fn an_entry_that_cannot_be_applied_is_named() {
    for planted in ["fold of faulty", "index of faulty"] {
        poison_and_reopen(planted, "could not apply change ", None).await;
    }
}

#[tokio::test]
async fn a_panic_in_an_inline_step_poisons_the_database() {
    poison_and_reopen("inline projection step", "inline projection step", None).await;
}

#[tokio::test]
async fn a_panic_in_the_leader_poisons_the_database() {
    poison_and_reopen("LeaderTask", "LeaderTask", None).await;
}

#[tokio::test]
async fn a_panic_in_the_log_writer_poisons_the_database() {
    poison_and_reopen("log sync", "log-writer", None).await;
}

#[tokio::test]
async fn a_panic_in_raft_poisons_a_cluster_member() {
    let address = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let (address, security) = (address.to_string(), Arc::new(Plain));
    let peer = PeerOptions { address, join: None, security, new_key: None };
    poison_and_reopen("openraft", "openraft", Some(peer)).await;
}

#[tokio::test]
async fn a_panic_during_the_open_is_an_error_and_frees_the_directory() {
    let directory = tempfile::tempdir().unwrap();
    plant(directory.path(), "SoleVoter");
    assert_poisoned(&Database::open(directory.path()).await.unwrap_err(), "SoleVoter");
    plant(directory.path(), "");
    Database::open(directory.path()).await.unwrap().close().await;
}
