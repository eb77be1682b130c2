//! Changes the shard count through the library.

use std::path::Path;

use rotabase_database::backup::{Backup, Location, RestoreOptions, restore_with_shards};
use rotabase_database::internal::backup::take_offline;
use rotabase_database::{Database, SqlState};
use uuid::Uuid;

use crate::{ADD_AIRPORT, airports};

/// Backs up the database `old` in `directory`, and returns the options that restore it beside it.
async fn back_up(directory: &Path) -> (Backup, RestoreOptions) {
    let [old, backup, data] = ["old", "backup", "new"].map(|it| directory.join(it));
    let location = Location::open(backup.to_str().unwrap(), Vec::new()).unwrap();
    take_offline(&old, None, &location).await.unwrap();

    (Backup::open(location, None).await.unwrap(), RestoreOptions::new(data))
}

#[tokio::test]
async fn empty_database_takes_only_a_valid_shard_count() {
    let directory = tempfile::tempdir().unwrap();
    Database::open(directory.path().join("old")).await.unwrap().close().await;
    let (backup, options) = back_up(directory.path()).await;

    for shards in [0, 1025] {
        let error = restore_with_shards(&backup, &options, shards, |_| ()).await.unwrap_err();
        assert_eq!(error.state, SqlState::INVALID_PARAMETER_VALUE);
        assert!(!options.data.exists());
    }

    restore_with_shards(&backup, &options, 3, |_| ()).await.unwrap();
    let database = Database::open(&options.data).await.unwrap();
    assert_eq!(database.node().shards(), 3);
    database.connect().unwrap().execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    database.close().await;
}

#[tokio::test]
async fn pending_change_of_views_finds_its_transaction_in_the_new_logs() {
    let directory = tempfile::tempdir().unwrap();
    let old = directory.path().join("old");
    let database = Database::open(&old).await.unwrap();
    let connection = database.connect().unwrap();
    connection.execute("CREATE VIEW dropped AS SELECT 1", &[]).await.unwrap();
    for code in ["FRA", "JFK", "MUC"] {
        connection.execute(ADD_AIRPORT, &[&code]).await.unwrap();
    }
    let last = "SELECT transaction_id FROM airport_history WHERE code = 'MUC'";
    let change: Uuid = connection.query_one(last, &[]).await.unwrap().get(0);
    drop(connection);
    database.close().await;

    // A crash during the COMMIT of the last change leaves this record. Its positions hide the change in the new logs.
    let file = old.join("catalog.json");
    let mut catalog: serde_json::Value =
        serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
    catalog.as_object_mut().unwrap().remove("checksum");
    catalog["pending"] = serde_json::json!([{
        "transaction": change.to_string(), "after": "0:4194303,1:4194303", "since": 0,
        "roles": {}, "views": { "dropped": null },
    }]);
    std::fs::write(&file, catalog.to_string()).unwrap();

    let (backup, options) = back_up(directory.path()).await;
    restore_with_shards(&backup, &options, 2, |_| ()).await.unwrap();
    let database = Database::open(&options.data).await.unwrap();
    let connection = database.connect().unwrap();
    assert_eq!(airports(&connection).await, ["FRA", "JFK", "MUC"]);
    let error = connection.query("SELECT * FROM dropped", &[]).await.unwrap_err();
    assert_eq!(error.state, SqlState::UNDEFINED_TABLE);
    database.close().await;
}

#[tokio::test]
async fn unfinished_restore_does_not_open_as_an_empty_database() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::create_dir(directory.path().join("restoring")).unwrap();

    let error = Database::open(directory.path()).await.unwrap_err();
    assert_eq!(error.state, SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE);
    assert!(!directory.path().join("log").exists());
}
