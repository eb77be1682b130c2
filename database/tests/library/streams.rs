//! Row streams, event subscriptions and notifications.

use futures::{StreamExt as _, TryStreamExt as _};
use rotabase_database::{Database, DatabaseConfig, Event, SqlState};

use crate::{ADD_AIRPORT, airports, connect};

#[tokio::test]
async fn stream_returns_all_rows_and_then_its_error() {
    let mut conn = connect().await;
    let rows = conn.stream("SELECT generate_series(1, $1::int4) AS n", &[&5000]).await.unwrap();
    assert_eq!(rows.columns()[0].name(), "n");
    let numbers: Vec<i32> = rows.map_ok(|row| row.get::<_, i32>("n")).try_collect().await.unwrap();
    assert_eq!(numbers, (1..=5000).collect::<Vec<_>>());

    let failing = "SELECT 1 / (20000 - g) FROM generate_series(1, 20000) g";
    let mut results: Vec<_> = conn.stream(failing, &[]).await.unwrap().collect().await;
    assert_eq!(results.pop().unwrap().unwrap_err().state, SqlState::DIVISION_BY_ZERO);
    assert!(!results.is_empty() && results.iter().all(Result::is_ok));
}

#[tokio::test]
async fn dropping_an_unfinished_stream_keeps_the_transaction() {
    let mut conn = connect().await;
    let mut tx = conn.transaction().await.unwrap();
    tx.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    let endless = "SELECT a FROM generate_series(1, 100000) a, generate_series(1, 100000) b";
    tx.stream(endless, &[]).await.unwrap().next().await.unwrap().unwrap();
    tx.commit().await.unwrap();
    conn.stream(endless, &[]).await.unwrap().next().await.unwrap().unwrap();
    assert_eq!(airports(&conn).await, ["FRA"]);
}

#[tokio::test]
async fn subscription_resumes_after_its_token_without_gaps_or_repeats() {
    let directory = tempfile::tempdir().unwrap();
    let config = DatabaseConfig { shards: Some(3), ..DatabaseConfig::new(directory.path()) };
    let db = Database::open_with(config).await.unwrap();
    let conn = db.connect().unwrap();
    let (mut token, mut codes) = (None, Vec::new());
    for code in ["AAA", "AAB", "AAC", "AAD", "AAE", "AAF"] {
        conn.execute(ADD_AIRPORT, &[&code]).await.unwrap();
        let (events, next) = db.events(token.as_deref()).await.unwrap().next_batch().await.unwrap();
        codes.extend(events.into_iter().map(|event| event.aggregate_id));
        token = Some(next);
    }
    assert_eq!(codes, airports(&conn).await);

    let mut events = db.events(token.as_deref()).await.unwrap();
    conn.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    let live: Vec<Event> = events.by_ref().take(1).try_collect().await.unwrap();
    assert_eq!((&*live[0].aggregate_id, &*live[0].event_type), ("FRA", "AirportRegistered"));
    assert_eq!(live[0].payload["minimum_ground_time"], "00:45:00");
    assert_eq!(live[0].metadata["user"], "rotabase");

    let invalid = db.events(Some("it's")).await.unwrap_err();
    assert_eq!(invalid.state, SqlState::INVALID_PARAMETER_VALUE);
    db.close().await;
    assert_eq!(events.next().await.unwrap().unwrap_err().state, SqlState::ADMIN_SHUTDOWN);
    assert!(events.next().await.is_none());
}

#[tokio::test]
async fn listener_receives_notifications_in_order() {
    let db = Database::temporary().await.unwrap();
    let (mut listener, sender) = (db.connect().unwrap(), db.connect().unwrap());
    listener.batch_execute("LISTEN plans").await.unwrap();
    let notify = sender.batch_execute("NOTIFY plans, 'one'; NOTIFY plans, 'two'");
    let (first, sent) = tokio::join!(listener.notification(), notify);
    sent.unwrap();
    assert_eq!(first.unwrap().payload, "one");
    assert_eq!(listener.notification().await.unwrap().payload, "two");
}

#[tokio::test]
async fn copy_schedule_reads_a_workbook() {
    let mut conn = connect().await;
    let workbook: &[u8] = include_bytes!("../../../tests/data/sheets/hidden-row.xlsx");
    let copy = r#"COPY schedule FROM STDIN (LAYOUT '{"hidden_rows": false}')"#;
    assert_eq!(conn.copy_in(copy, workbook).await.unwrap(), 3);
    assert_eq!(airports(&conn).await, ["XXA"]);
}

#[tokio::test]
async fn subscription_to_a_view_ends_when_its_stream_is_dropped() {
    let db = Database::temporary().await.unwrap();
    let (mut conn, writer) = (db.connect().unwrap(), db.connect().unwrap());
    conn.batch_execute("CREATE VIEW codes AS SELECT code FROM airports").await.unwrap();
    let mut rows = conn.copy_out("COPY (SUBSCRIBE TO codes) TO STDOUT (FORMAT csv)").await.unwrap();
    writer.execute(ADD_AIRPORT, &[&"FRA"]).await.unwrap();
    let mut text = String::new();
    while !text.contains("commit") {
        text += std::str::from_utf8(&rows.next().await.unwrap().unwrap()).unwrap();
    }
    assert_eq!(text.replace("heartbeat,\n", ""), "insert,FRA\ncommit,\n");
    drop(rows);
    assert_eq!(airports(&conn).await, ["FRA"]);
}
