//! Transaction guards, and futures that are dropped.

use futures::FutureExt as _;
use rotabase_database::{Database, SqlState};

use crate::{ADD_AIRPORT, airports, connect, until, until_sleeping};

#[tokio::test]
async fn only_committed_transactions_are_stored() {
    let db = Database::temporary().await.unwrap();
    let (mut conn, other) = (db.connect().unwrap(), db.connect().unwrap());
    let tx = conn.transaction().await.unwrap();
    tx.execute(ADD_AIRPORT, &[&"AAA"]).await.unwrap();
    drop(tx);
    let tx = conn.transaction().await.unwrap();
    tx.execute(ADD_AIRPORT, &[&"BBB"]).await.unwrap();
    tx.rollback().await.unwrap();
    let tx = conn.transaction().await.unwrap();
    tx.execute(ADD_AIRPORT, &[&"CCC"]).await.unwrap();
    assert_eq!(airports(&tx).await, ["CCC"]);
    assert!(airports(&other).await.is_empty());
    tx.commit().await.unwrap();
    assert_eq!(airports(&other).await, ["CCC"]);
}

#[tokio::test]
async fn dropped_transaction_releases_its_locks_without_another_call() {
    let db = Database::temporary().await.unwrap();
    let (mut conn, other) = (db.connect().unwrap(), db.connect().unwrap());
    let tx = conn.transaction().await.unwrap();
    tx.batch_execute("SELECT pg_advisory_xact_lock(1)").await.unwrap();
    until(&other, "SELECT NOT pg_try_advisory_xact_lock(1)").await;
    drop(tx);
    until(&other, "SELECT pg_try_advisory_xact_lock(1)").await;
}

#[tokio::test]
async fn commit_after_a_failed_statement_is_an_error() {
    let mut conn = connect().await;
    for failing in ["SELECT $1::int4 / 0", "SELECT missing, $1::int4"] {
        let tx = conn.transaction().await.unwrap();
        tx.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
        tx.execute(failing, &[&1]).await.unwrap_err();
        assert_eq!(tx.commit().await.unwrap_err().state, SqlState::IN_FAILED_SQL_TRANSACTION);
        assert!(airports(&conn).await.is_empty());
    }
}

#[tokio::test]
async fn nested_transactions_are_savepoints() {
    let mut conn = connect().await;
    let mut tx = conn.transaction().await.unwrap();
    tx.execute(ADD_AIRPORT, &[&"AAA"]).await.unwrap();
    let mut dropped = tx.transaction().await.unwrap();
    let inner = dropped.transaction().await.unwrap();
    inner.execute(ADD_AIRPORT, &[&"BBB"]).await.unwrap();
    inner.commit().await.unwrap();
    dropped.batch_execute("SELECT 1 / 0").await.unwrap_err();
    drop(dropped);
    let kept = tx.transaction().await.unwrap();
    kept.execute(ADD_AIRPORT, &[&"CCC"]).await.unwrap();
    kept.commit().await.unwrap();
    tx.commit().await.unwrap();
    assert_eq!(airports(&conn).await, ["AAA", "CCC"]);
}

#[tokio::test]
async fn conflicting_commit_fails_with_40001() {
    let db = Database::temporary().await.unwrap();
    let (mut conn, other) = (db.connect().unwrap(), db.connect().unwrap());
    conn.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    let tx = conn.transaction().await.unwrap();
    tx.batch_execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE").await.unwrap();
    assert_eq!(airports(&tx).await, ["FRA"]);
    tx.execute(ADD_AIRPORT, &[&"HAM"]).await.unwrap();
    other.batch_execute("DELETE FROM airports").await.unwrap();
    assert_eq!(tx.commit().await.unwrap_err().state, SqlState::SERIALIZATION_FAILURE);
    assert!(airports(&conn).await.is_empty());
}

/// The runtime has one thread, so a wait that blocked it would keep the holder from committing.
#[tokio::test(flavor = "current_thread")]
async fn writer_waits_for_a_holder_on_the_same_thread() {
    const RAISE: &str =
        "UPDATE airports SET minimum_ground_time = minimum_ground_time + '1 minute'";
    let db = Database::temporary().await.unwrap();
    let [mut holder, mut waiter, observer] = [(); 3].map(|()| db.connect().unwrap());
    holder.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    let holding = holder.transaction().await.unwrap();
    holding.execute(RAISE, &[]).await.unwrap();

    let waiting = async {
        let tx = waiter.transaction().await.unwrap();
        assert_eq!(tx.execute(RAISE, &[]).await.unwrap(), 1);
        tx.commit().await.unwrap();
    };
    let releasing = async {
        let waits = "SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
        until(&observer, waits).await;
        holding.commit().await.unwrap();
    };
    tokio::join!(waiting, releasing);

    until(&observer, "SELECT minimum_ground_time = '47 minutes' FROM airports").await;
}

#[tokio::test]
async fn dropped_future_cancels_and_rolls_back_its_statements() {
    let db = Database::temporary().await.unwrap();
    let (conn, other) = (db.connect().unwrap(), db.connect().unwrap());
    let script = format!("{}; SELECT pg_sleep(3600)", ADD_AIRPORT.replace("$1", "'FRA'"));
    tokio::select! {
        result = conn.batch_execute(&script) => panic!("the script ended with {result:?}"),
        () = until_sleeping(&other) => {}
    }
    until(&conn, "SELECT true").await;
    assert!(airports(&conn).await.is_empty());
}

#[tokio::test]
async fn futures_dropped_after_one_poll_leave_no_transaction_open() {
    let db = Database::temporary().await.unwrap();
    let (mut conn, other) = (db.connect().unwrap(), db.connect().unwrap());
    let insert = ADD_AIRPORT.replace("$1", "'BAD'");
    for _ in 0..200 {
        drop(conn.transaction().now_or_never());
        let tx = conn.transaction().await.unwrap();
        drop(tx.batch_execute(&insert).now_or_never());
    }
    conn.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    assert_eq!(airports(&other).await, ["FRA"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn futures_can_be_spawned() {
    let db = Database::temporary().await.unwrap();
    let tasks = ["AAA", "BBB"].map(|code| {
        let db = db.clone();
        tokio::spawn(async move {
            let mut conn = db.connect()?;
            let mut tx = conn.transaction().await?;
            tx.execute(ADD_AIRPORT, &[&code]).await?;
            tx.copy_in("COPY rotations (name) FROM STDIN", code.as_bytes()).await?;
            tx.stream("SELECT 1", &[]).await?.next().await;
            tx.commit().await
        })
    });
    for task in tasks {
        task.await.unwrap().unwrap();
    }
    assert_eq!(airports(&db.connect().unwrap()).await, ["AAA", "BBB"]);
}

#[tokio::test]
async fn idempotency_key_without_a_change_has_its_own_error() {
    let conn = connect().await;
    let set_key = "SET rotabase.idempotency_key = 'once'";
    conn.batch_execute(set_key).await.unwrap();
    conn.batch_execute("DELETE FROM airports WHERE code = 'FRA'").await.unwrap();

    conn.batch_execute(set_key).await.unwrap();
    let error = conn.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap_err();
    assert_eq!(error.state.0, "55000");
    assert_eq!(error.constraint.as_deref(), Some("idempotency_key_without_change"));
}

#[tokio::test]
async fn idempotency_key_rejects_a_repeated_transaction() {
    let mut conn = connect().await;
    for (code, constraint) in [("FRA", None), ("MUC", Some("changes_idempotency_key"))] {
        let tx = conn.transaction().await.unwrap();
        tx.execute(ADD_AIRPORT, &[&code]).await.unwrap();
        tx.batch_execute("SET LOCAL rotabase.idempotency_key = 'once'").await.unwrap();
        let error = tx.commit().await.err();
        assert_eq!(error.map(|error| error.constraint.unwrap()).as_deref(), constraint);
    }
    assert_eq!(airports(&conn).await, ["FRA"]);
}
