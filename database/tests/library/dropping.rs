//! Dropped statements, commits and streams never lose a write silently.

use futures::FutureExt as _;
use rotabase_database::{Database, SqlState};

use crate::{ADD_AIRPORT, airports, connect, until};

const ENDLESS: &str = "SELECT a FROM generate_series(1, 100000) a, generate_series(1, 100000) b";

#[tokio::test]
async fn dropped_statement_runs_or_fails_its_transaction() {
    let mut conn = connect().await;
    for round in 0..60 {
        let mut tx = conn.transaction().await.unwrap();
        // The rollback of an earlier savepoint must not clear the failure.
        drop(tx.transaction().await.unwrap());
        let insert = ADD_AIRPORT.replace("$1", "'FRA'");
        let copy = "COPY airports (code) FROM STDIN";
        match round % 4 {
            0 => drop(tx.execute(ADD_AIRPORT, &[&"FRA"]).now_or_never()),
            1 => drop(tx.batch_execute(&insert).now_or_never()),
            2 => drop(tx.stream(insert.as_str(), &[]).now_or_never()),
            _ => drop(tx.copy_in(copy, "FRA\n".as_bytes()).now_or_never()),
        }

        let is_committed = tx.commit().await.is_ok();
        let stored = conn.execute("DELETE FROM airports", &[]).await.unwrap();
        assert_eq!(stored, u64::from(is_committed), "round {round}");
    }
}

#[tokio::test]
async fn dropped_statement_fails_no_outer_or_later_transaction() {
    let mut conn = connect().await;
    for _ in 0..50 {
        drop(conn.batch_execute("SELECT 1").now_or_never());
        let mut tx = conn.transaction().await.unwrap();
        let nested = tx.transaction().await.unwrap();
        drop(nested.execute(ADD_AIRPORT, &[&"FRA"]).now_or_never());
        drop(nested);
        tx.commit().await.unwrap();
    }
    assert!(airports(&conn).await.is_empty());
}

#[tokio::test]
async fn dropped_commit_stops_waiting_for_a_row_lock() {
    let db = Database::temporary().await.unwrap();
    let [mut conn, holder, observer] = [(); 3].map(|()| db.connect().unwrap());
    holder.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    let tx = conn.transaction().await.unwrap();
    tx.batch_execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ").await.unwrap();
    assert_eq!(tx.execute("DELETE FROM airports", &[]).await.unwrap(), 1);
    holder.batch_execute("BEGIN; SELECT * FROM airports FOR UPDATE").await.unwrap();

    let commits = "SELECT count(*) = 1 FROM pg_stat_activity WHERE query = 'COMMIT'";
    tokio::select! {
        result = tx.commit() => panic!("the commit ended with {result:?}"),
        () = until(&observer, commits) => {}
    }
    until(&conn, "SELECT true").await;

    holder.batch_execute("ROLLBACK").await.unwrap();
    assert_eq!(airports(&conn).await, ["FRA"]);
}

#[tokio::test]
async fn dropped_stream_commits_its_earlier_statements() {
    let mut conn = connect().await;
    let insert = |code: &str| format!("INSERT INTO airports (code) VALUES ('{code}')");

    drop(conn.stream(format!("{}; {ENDLESS}", insert("AAA")).as_str(), &[]).await.unwrap());
    drop(conn.copy_out(&format!("{}; COPY ({ENDLESS}) TO STDOUT", insert("BBB"))).await.unwrap());
    assert_eq!(airports(&conn).await, ["AAA", "BBB"]);
}

#[tokio::test]
async fn dropped_stream_warns_if_its_commit_fails() {
    let db = Database::temporary().await.unwrap();
    let (mut conn, other) = (db.connect().unwrap(), db.connect().unwrap());
    other.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    conn.batch_execute("SET default_transaction_isolation = serializable").await.unwrap();

    let script = format!("TABLE airports; INSERT INTO airports (code) VALUES ('MUC'); {ENDLESS}");
    let rows = conn.stream(script.as_str(), &[]).await.unwrap();
    other.batch_execute("DELETE FROM airports").await.unwrap();
    drop(rows);

    assert!(airports(&conn).await.is_empty());
    assert_eq!(conn.take_notices().pop().unwrap().error.state, SqlState::SERIALIZATION_FAILURE);
}
