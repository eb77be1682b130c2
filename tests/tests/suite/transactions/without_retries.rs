//! Clients that read a leg and then change it in one of the safe ways need no retry, and lose no update.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::{R1, leg};
use rotabase_tests::server::Server;

const CLIENTS: usize = 8;

/// The increments of each client.
const ROUNDS: usize = 4;

#[derive(Clone, Copy, Debug)]
enum Way {
    Relative,
    ForUpdate,
    Revision,
}

/// Raises the flight number of the leg `id` by one, in a transaction that has first read the whole row.
async fn increment(client: &TestClient, id: &str, way: Way) {
    let the_leg = format!("WHERE id = '{id}'");
    let read = format!("SELECT flight_number + 1, revision FROM legs {the_leg}");
    let write = async |value: &str, guard: &str| {
        let sql = format!("UPDATE legs SET flight_number = {value} {the_leg} {guard} RETURNING 1");
        client.rows(&sql).await.len()
    };
    client.run_all(&["BEGIN", &format!("SELECT * FROM legs {the_leg}")]).await;

    match way {
        Way::Relative => assert_eq!(write("flight_number + 1", "").await, 1),
        Way::ForUpdate => {
            let row = client
                .one(&format!("SELECT flight_number + 1, * FROM legs {the_leg} FOR UPDATE"))
                .await;
            assert_eq!(write(row.split_once('|').unwrap().0, "").await, 1);
        }
        Way::Revision => loop {
            let row = client.one(&read).await;
            let (next, revision) = row.split_once('|').unwrap();
            if write(next, &format!("AND revision = {revision}")).await == 1 {
                break;
            }
        },
    }
    assert_eq!(client.attempt("COMMIT").await, "00000", "{way:?}");
}

async fn increment_concurrently(servers: &[&Server]) {
    let clients = join_all(servers.iter().cycle().take(CLIENTS).map(|it| TestClient::to(it))).await;
    clients[0].run(&format!("INSERT INTO rotations (id) VALUES ('{R1}')")).await;
    let id = clients[0].one(&(leg(Some(R1), 1, 8, "FRA", "MUC") + " RETURNING id")).await;

    let mut expected = 1;
    for way in [Way::Relative, Way::ForUpdate, Way::Revision] {
        join_all(clients.iter().map(async |client| {
            for _ in 0..ROUNDS {
                increment(client, &id, way).await;
            }
        }))
        .await;

        expected += CLIENTS * ROUNDS;
        let stored = clients[0].one("SELECT flight_number FROM legs").await;
        assert_eq!(stored, expected.to_string(), "{way:?}");
    }
}

#[tokio::test]
async fn increments_never_fail_on_a_single_node() {
    for server in [Server::start(), Server::start_sharded()] {
        increment_concurrently(&[&server]).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn increments_never_fail_in_a_cluster() {
    let cluster = Cluster::start_with_shards(3, 1);
    increment_concurrently(&[1, 2, 3].map(|node| cluster.node(node))).await;
}
