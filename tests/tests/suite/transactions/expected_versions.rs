//! Concurrent appends to a stream at an expected version. The transcripts test the forms of that condition.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::uuid;
use rotabase_tests::server::Server;

/// Returns an INSERT of a leg that requires version 2 of its rotation. Legs of different flights never overlap.
fn append(rotation: &str, flight: usize) -> String {
    let departure = format!("timestamptz '2026-03-01Z' + {flight} * interval '2 hours'");
    format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport,
             arrival_airport, departure_time, arrival_time)
         SELECT id, 'LH', {flight}, '2026-03-01', 'FRA', 'MUC', {departure}, {departure} + '1 hour'
         FROM rotations WHERE id = '{rotation}' AND version = 2"
    )
}

async fn race_appends(servers: [&Server; 2]) {
    let clients = join_all(servers.map(TestClient::to)).await;
    for round in 0..20 {
        let id = uuid(round);
        let create = format!("INSERT INTO rotations (id) VALUES ('{id}')");
        let rename = format!("UPDATE rotations SET name = 'second' WHERE id = '{id}'");
        clients[0].run_all(&[&create, &rename]).await;

        let appends = clients.iter().zip(1..).map(async |(client, flight)| {
            client.0.execute(&append(&id, flight), &[]).await.unwrap()
        });
        let mut counts = join_all(appends).await;
        counts.sort_unstable();

        assert_eq!(counts, [0, 1], "round {round}");
        let stored = format!("SELECT version, legs FROM rotations WHERE id = '{id}'");
        assert_eq!(clients[0].one(&stored).await, "3|1");
    }
}

#[tokio::test]
async fn one_of_two_appends_wins_on_a_single_node() {
    for server in [Server::start(), Server::start_sharded()] {
        race_appends([&server; 2]).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn one_of_two_appends_wins_in_a_cluster() {
    let cluster = Cluster::start_with_shards(3, 1);
    race_appends([cluster.node(1), cluster.node(2)]).await;
}
