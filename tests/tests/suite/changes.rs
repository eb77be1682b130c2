//! Tests of the `changes` relation, which has one row per committed transaction with its author, time and note.

use rotabase_tests::server::{self, Server};
use tokio_postgres::{Client, SimpleQueryMessage};

/// Runs SQL and returns its rows, with the values separated by spaces.
async fn rows(client: &Client, sql: &str) -> Vec<String> {
    let messages = client.simple_query(sql).await.unwrap_or_else(|error| panic!("{sql}: {error}"));
    let row = |message: &SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => {
            let values = (0..row.len()).map(|at| row.get(at).unwrap_or("null"));
            Some(values.collect::<Vec<_>>().join(" "))
        }
        _ => None,
    };
    messages.iter().filter_map(row).collect()
}

const TOUCHED: &str = "SELECT legs, rotations, airplanes, airports, note FROM changes";

/// Returns SQL that inserts hourly legs into a rotation, with flight numbers `first` to `last`.
fn legs(rotation: &str, first: u32, last: u32) -> String {
    format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
         departure_time, arrival_time) SELECT '{rotation}', 'RB', n, '2026-11-02', 'FRA', 'DEL', \
         timestamptz '2026-11-02Z' + n * interval '1 hour', timestamptz '2026-11-02Z' + n * interval '1 hour' + interval '55 minutes' \
         FROM generate_series({first}, {last}) n"
    )
}

const ROTATION: &str = "00000000-0000-4000-8000-000000000001";

#[tokio::test]
async fn each_committed_transaction_is_one_change() {
    let server = Server::start();
    let client = server.connect().await;
    let rotation = format!("INSERT INTO rotations (id) VALUES ('{ROTATION}')");
    for sql in [
        "SET rotabase.note = 'new airport'",
        "INSERT INTO airports (code) VALUES ('FRA'), ('DEL')",
        "SET rotabase.note = ''",
        &rotation,
        &legs(ROTATION, 1, 20),
        // Neither a statement that affects no rows nor a rolled-back transaction is a change.
        "UPDATE legs SET aircraft_type = '320' WHERE flight_number = 99",
        "BEGIN; DELETE FROM legs; ROLLBACK",
        "BEGIN; SET LOCAL rotabase.note = 'slot'; UPDATE legs SET aircraft_type = '320' WHERE flight_number < 4; \
         DELETE FROM legs WHERE flight_number = 3; INSERT INTO airplanes (registration) VALUES ('D-RBAA'); COMMIT",
    ] {
        client.batch_execute(sql).await.unwrap();
    }
    let expected = ["3 1 1 0 slot", "20 1 0 0 null", "0 1 0 0 null", "0 0 0 2 new airport"];
    assert_eq!(rows(&client, &format!("{TOUCHED} ORDER BY changed_at DESC")).await, expected);
    assert_eq!(
        rows(&client, &format!("{TOUCHED} ORDER BY changed_at DESC LIMIT 2")).await,
        expected[..2]
    );
    assert_eq!(rows(&client, "SELECT count(*) FROM rotabase.changes").await, ["4"]);
    // A change's id is the transaction id in histories and events.
    let named = "SELECT c.legs, c.note, c.changed_at = h.changed_at FROM changes c \
        JOIN (SELECT DISTINCT transaction_id, changed_at FROM leg_history WHERE event_type = 'LegRemoved') h ON h.transaction_id = c.id";
    assert_eq!(rows(&client, named).await, ["3 slot t"]);
    let events = "SELECT count(*) FROM events WHERE NOT EXISTS (SELECT FROM changes c WHERE c.id::text = metadata ->> 'transaction')";
    assert_eq!(rows(&client, events).await, ["0"]);
    assert_eq!(rows(&client, "SELECT * FROM changes WHERE id = gen_random_uuid()").await, [""; 0]);
    let since =
        "SELECT count(*) FROM changes WHERE changed_at > (SELECT min(changed_at) FROM changes)";
    assert_eq!(rows(&client, since).await, ["3"]);
}

#[tokio::test]
async fn large_and_slow_changes_are_found_by_id() {
    let server = Server::start();
    let client = server.connect().await;
    client
        .batch_execute(&format!("INSERT INTO rotations (id) VALUES ('{ROTATION}')"))
        .await
        .unwrap();
    client.batch_execute(&legs(ROTATION, 1, 6000)).await.unwrap();
    // Each leg moves from its rotation to its flight.
    client.batch_execute("UPDATE legs SET rotation_id = NULL").await.unwrap();
    let moved = "SELECT c.legs, c.rotations FROM changes c WHERE id = \
        (SELECT transaction_id FROM leg_history WHERE event_type = 'OpenLegScheduled' LIMIT 1)";
    assert_eq!(rows(&client, moved).await, ["6000 1"]);
    assert_eq!(
        rows(&client, "SELECT legs FROM changes ORDER BY changed_at DESC").await,
        ["6000", "6000", "0"]
    );

    // A change that commits long after its id was generated is still found by id.
    let late = "WITH waited AS (SELECT pg_sleep(0.7)) INSERT INTO airports (code) SELECT 'FRA' FROM waited";
    client.batch_execute(late).await.unwrap();
    let id = "SELECT airports FROM changes WHERE id = (SELECT transaction_id FROM airport_history)";
    assert_eq!(rows(&client, id).await, ["1"]);
}

#[tokio::test]
async fn changes_span_shards_support_time_travel_and_survive_restart() {
    let data = tempfile::tempdir().unwrap();
    server::make_sharded(data.path());
    let server = Server::start_on(data.path(), &[]);
    let client = server.connect().await;
    for number in 1..=8 {
        let id = format!("00000000-0000-4000-8000-{number:012}");
        let rotation = format!("INSERT INTO rotations (id) VALUES ('{id}')");
        client.batch_execute(&rotation).await.unwrap();
        client.batch_execute(&legs(&id, number, number)).await.unwrap();
    }
    // This change spans all shards.
    client.batch_execute("UPDATE legs SET rotation_id = NULL").await.unwrap();
    let all = "SELECT id, changed_at, legs, rotations FROM changes ORDER BY changed_at";
    let before = rows(&client, all).await;
    assert_eq!(before.len(), 17);
    assert!(before[16].ends_with(" 8 8"), "{}", before[16]);
    let tenth = "SELECT changed_at FROM changes ORDER BY 1 OFFSET 9 LIMIT 1";
    let tenth = rows(&client, tenth).await.remove(0);
    let past = format!("SELECT count(*) FROM changes FOR SYSTEM_TIME AS OF '{tenth}'");
    assert_eq!(rows(&client, &past).await, ["10"]);
    drop(server);
    let server = Server::start_on(data.path(), &[]);
    assert_eq!(rows(&server.connect().await, all).await, before);
}
