//! Tests concurrent changes to the same rows. The final state must match the row counts that clients received.

use futures::future::{join_all, try_join_all};
use rotabase_test_size::sized;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::{R1, R2, leg};
use rotabase_tests::server::Server;
use tokio_postgres::Client;
use tokio_postgres::types::ToSql;

/// The initial airports and airplanes.
const SCHEDULE: &str = "
    INSERT INTO airports (code) VALUES ('FRA'), ('MUC'), ('HAM'), ('CGN'), ('TXL'), ('STR');
    INSERT INTO airplanes (registration) VALUES ('D-AIZA'), ('D-AIZB');";

/// Pairs of a statement that all clients run, and a query that derives the total number of changed rows from the final
/// state.
const COUNTED: &[(&str, &str)] = &[
    (
        "UPDATE airports SET minimum_ground_time = minimum_ground_time + interval '1 minute' \
         WHERE code = 'FRA'",
        "SELECT extract(minutes FROM minimum_ground_time)::int8 FROM airports WHERE code = 'FRA'",
    ),
    (
        "UPDATE airports SET minimum_ground_time = minimum_ground_time + interval '1 minute' \
         WHERE code IN ('MUC', 'HAM')",
        "SELECT sum(extract(minutes FROM minimum_ground_time))::int8 FROM airports \
         WHERE code IN ('MUC', 'HAM')",
    ),
    (
        "INSERT INTO airports VALUES ('NUE', '1 minute') ON CONFLICT (code) DO UPDATE
            SET minimum_ground_time = airports.minimum_ground_time + excluded.minimum_ground_time",
        "SELECT extract(minutes FROM minimum_ground_time)::int8 FROM airports WHERE code = 'NUE'",
    ),
    (
        "INSERT INTO airplanes (registration, minimum_ground_time) \
            VALUES ('D-AIZN', '1 minute'), ('D-AIZO', '1 minute')
            ON CONFLICT (registration) DO UPDATE \
            SET minimum_ground_time = airplanes.minimum_ground_time + interval '1 minute'",
        "SELECT sum(extract(minutes FROM minimum_ground_time))::int8 FROM airplanes \
         WHERE registration IN ('D-AIZN', 'D-AIZO')",
    ),
    (
        "UPDATE airplanes SET minimum_ground_time = minimum_ground_time + interval '1 minute' \
         WHERE registration = 'D-AIZA'",
        "SELECT extract(minutes FROM minimum_ground_time)::int8 FROM airplanes \
         WHERE registration = 'D-AIZA'",
    ),
    (
        "UPDATE rotations SET name = name || '.' \
         WHERE id = '00000000-0000-4000-8000-000000000001'",
        "SELECT length(name) - 2 FROM rotations WHERE id = '00000000-0000-4000-8000-000000000001'",
    ),
    (
        "UPDATE legs SET leg_sequence = leg_sequence + 1, departure_time = departure_time + \
         interval '1 second' WHERE flight_number = 1",
        "SELECT leg_sequence - 1 FROM legs WHERE flight_number = 1",
    ),
    (
        "UPDATE legs SET leg_sequence = leg_sequence + 1 WHERE flight_number IN (2, 3)",
        "SELECT sum(leg_sequence - 1)::int8 FROM legs WHERE flight_number IN (2, 3)",
    ),
    // A computed RETURNING value makes the statement decide before it commits.
    (
        "UPDATE airports SET minimum_ground_time = minimum_ground_time + interval '1 minute' \
            WHERE code = 'CGN'
            RETURNING extract(minutes FROM minimum_ground_time)::int8 / 1",
        "SELECT extract(minutes FROM minimum_ground_time)::int8 FROM airports WHERE code = 'CGN'",
    ),
    (
        "WITH one AS (UPDATE airports SET minimum_ground_time = minimum_ground_time + interval \
            '1 minute' WHERE code = 'TXL'
            RETURNING minimum_ground_time)
         UPDATE airplanes SET minimum_ground_time = one.minimum_ground_time FROM one \
         WHERE registration = 'D-AIZB'",
        "SELECT extract(minutes FROM a.minimum_ground_time)::int8 FROM airports a \
            JOIN airplanes p USING (minimum_ground_time)
            WHERE code = 'TXL' AND registration = 'D-AIZB'",
    ),
    // Only one execution of each of the following statements may succeed.
    (
        "UPDATE airports SET minimum_ground_time = '7 minutes' WHERE code = 'STR' \
         AND minimum_ground_time = '0'",
        "SELECT count(*) FROM airports WHERE code = 'STR' AND minimum_ground_time = '7 minutes'",
    ),
    (
        "DELETE FROM legs WHERE flight_number = 4",
        "SELECT 1 - count(*) FROM legs WHERE flight_number = 4",
    ),
    (
        "UPDATE legs SET rotation_id = '00000000-0000-4000-8000-000000000002' \
            WHERE flight_number = 5
            AND rotation_id = '00000000-0000-4000-8000-000000000001'",
        "SELECT count(*) FROM legs WHERE flight_number = 5 \
         AND rotation_id = '00000000-0000-4000-8000-000000000002'",
    ),
];

async fn one(client: &Client, query: &str) -> i64 {
    client.batch_execute("SET rotabase.consistency = 'strong'").await.unwrap();
    let row = client.query_one(&format!("SELECT ({query})::int8"), &[]).await.unwrap();
    row.get::<_, Option<i64>>(0).unwrap_or(-1)
}

async fn fill(client: &Client) {
    let rotations =
        format!("INSERT INTO rotations (id, name) VALUES ('{R1}', 'R1'), ('{R2}', 'R2')");
    let legs = [
        leg(Some(R1), 1, 1, "FRA", "MUC"),
        leg(Some(R1), 2, 3, "MUC", "FRA"),
        leg(None, 3, 5, "FRA", "MUC"),
        leg(Some(R2), 4, 7, "FRA", "MUC"),
        leg(Some(R1), 5, 9, "FRA", "MUC"),
    ];
    client.batch_execute(&format!("{SCHEDULE} {rotations}; {}", legs.join("; "))).await.unwrap();
}

/// Runs a statement several times, and returns the sum of its row counts.
async fn run(client: &Client, statement: &str) -> Result<u64, tokio_postgres::Error> {
    let mut changed = 0;
    for _ in 0..sized(4, 12) {
        changed += client.execute(statement, &[]).await?;
    }
    Ok(changed)
}

/// Runs a statement on all clients concurrently and returns the sum of the reported row counts.
async fn race(clients: &[Client], statement: &str) -> i64 {
    let changed = try_join_all(clients.iter().map(|client| run(client, statement))).await;
    let changed = changed.unwrap_or_else(|error| panic!("{statement}: {error:?}"));
    i64::try_from(changed.iter().sum::<u64>()).unwrap()
}

async fn nothing_is_lost(clients: &[Client]) {
    fill(&clients[0]).await;
    for (statement, found) in COUNTED {
        let told = race(clients, statement).await;
        assert!(told > 0, "{statement}");
        assert_eq!(one(&clients[0], found).await, told, "{statement}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_update_is_lost_on_one_node() {
    let server = Server::start();
    nothing_is_lost(&join_all((0..4).map(|_| server.connect())).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn no_update_is_lost_on_one_node_with_shards() {
    let server = Server::start_sharded();
    nothing_is_lost(&join_all((0..4).map(|_| server.connect())).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn no_update_is_lost_on_three_nodes() {
    let cluster = Cluster::start_with_shards(3, 4);
    nothing_is_lost(&join_all([1, 2, 3, 1].map(|node| cluster.node(node).connect())).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_one_concurrent_conditional_update_succeeds() {
    let server = Server::start();
    let clients = join_all((0..2).map(|_| server.connect())).await;
    fill(&clients[0]).await;
    let take =
        "UPDATE airplanes SET rotation_id = $1 WHERE registration = $2 AND rotation_id IS NULL";
    let rotations: [uuid::Uuid; 2] = [R1.parse().unwrap(), R2.parse().unwrap()];
    for number in 0..30 {
        let registration = format!("D-R{number:03}");
        let insert = "INSERT INTO airplanes (registration) VALUES ($1)";
        clients[0].execute(insert, &[&registration]).await.unwrap();
        let (first, second): ([&(dyn ToSql + Sync); 2], [&(dyn ToSql + Sync); 2]) =
            ([&rotations[0], &registration], [&rotations[1], &registration]);
        let (one, other) =
            tokio::join!(clients[0].execute(take, &first), clients[1].execute(take, &second));
        assert_eq!(one.unwrap() + other.unwrap(), 1, "{registration}");
    }
}

/// Increments a counter four times and returns the resulting values.
async fn take_turns(client: &Client) -> Result<Vec<i64>, tokio_postgres::Error> {
    let raise = "UPDATE airports SET minimum_ground_time = minimum_ground_time + interval '1 second' WHERE code = 'FRA'
        RETURNING extract(epoch FROM minimum_ground_time)::int8";
    let mut seen = Vec::new();
    for _ in 0..4 {
        seen.push(client.query_one(raise, &[]).await?.get::<_, i64>(0));
    }
    Ok(seen)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn contended_row_is_updated_fairly() {
    let server = Server::start();
    let clients = join_all((0..64).map(|_| server.connect())).await;
    fill(&clients[0]).await;
    let mut seen = try_join_all(clients.iter().map(take_turns)).await.unwrap();
    // The queue is fair: a client waits for only a few turns of each other client.
    for turns in &seen {
        let gaps: Vec<i64> = turns.windows(2).map(|two| two[1] - two[0]).collect();
        assert!(gaps.iter().all(|gap| *gap <= 3 * 64), "{turns:?}");
    }
    let mut all: Vec<i64> = seen.drain(..).flatten().collect();
    all.sort_unstable();
    assert_eq!(all, (1..=4 * 64).collect::<Vec<i64>>());
}
