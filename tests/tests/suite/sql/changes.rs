//! Tests of the `changes` relation, which has one row per committed transaction with its author, time and note.

use rotabase_tests::client::rows;
use rotabase_tests::server::{self, Server};

/// Returns SQL that inserts hourly legs into a rotation, with flight numbers `first` to `last`.
fn legs(rotation: &str, first: u32, last: u32) -> String {
    format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
         departure_time, arrival_time) SELECT '{rotation}', 'RB', n, '2026-11-02', 'FRA', 'DEL', \
         timestamptz '2026-11-02Z' + n * interval '1 hour', timestamptz '2026-11-02Z' + n * interval '1 hour' + interval '55 minutes' \
         FROM generate_series({first}, {last}) n"
    )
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
    let before = rows(&client, all, "null").await;
    assert_eq!(before.len(), 17);
    assert!(before[16].ends_with("|8|8"), "{}", before[16]);
    let tenth = "SELECT changed_at FROM changes ORDER BY 1 OFFSET 9 LIMIT 1";
    let tenth = rows(&client, tenth, "null").await.remove(0);
    let past = format!("SELECT count(*) FROM changes FOR SYSTEM_TIME AS OF '{tenth}'");
    assert_eq!(rows(&client, &past, "null").await, ["10"]);
    drop(server);
    let server = Server::start_on(data.path(), &[]);
    assert_eq!(rows(&server.connect().await, all, "null").await, before);
}
