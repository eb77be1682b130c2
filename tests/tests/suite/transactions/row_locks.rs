//! Tests of row locks. A statement waits for a locked row and then continues with its latest version.

use std::time::{Duration, Instant};

use futures::future::{join_all, try_join_all};
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::{R1, R2, leg, two_clients};
use rotabase_tests::server::{DEADLINE, Server};
use tokio_postgres::Client;

use crate::suite::cluster::freshness::leader_and_learner;

/// The time that a lock is held to show that a statement waits.
const A_WHILE: Duration = Duration::from_millis(300);

const RAISE: &str = "UPDATE airports SET minimum_ground_time = minimum_ground_time + interval '1 minute' WHERE code = 'FRA'";

/// Asserts that `sql` on `other` blocks until `one` ends its transaction with `end`.
async fn waits_for(one: &TestClient, end: &str, other: &TestClient, sql: &str) {
    let began = Instant::now();
    let (waited, ()) = tokio::join!(
        async {
            other.run(sql).await;
            began.elapsed()
        },
        async {
            tokio::time::sleep(A_WHILE).await;
            one.run(end).await;
        },
    );
    assert!(waited >= A_WHILE, "{sql} did not wait: {waited:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn row_lock_blocks_only_the_locked_row() {
    let (_server, one, other) = two_clients().await;
    one.run(&leg(Some(R1), 2, 10, "MUC", "FRA")).await;
    for end in ["COMMIT", "ROLLBACK"] {
        one.run_all(&["BEGIN", "SELECT * FROM airports WHERE code = 'FRA' FOR UPDATE"]).await;
        // Plain reads and changes to other rows do not wait.
        other.run("SELECT * FROM airports").await;
        other.run("UPDATE airports SET minimum_ground_time = '1 hour' WHERE code = 'MUC'").await;
        one.run(RAISE).await;
        waits_for(&one, end, &other, RAISE).await;
    }
    let found = "SELECT minimum_ground_time FROM airports WHERE code = 'FRA'";
    assert_eq!(one.one(found).await, "00:03:00");
    // Other legs of the same rotation are not locked.
    one.run_all(&["BEGIN", "SELECT * FROM legs WHERE flight_number = 1 FOR UPDATE"]).await;
    other.run("UPDATE legs SET leg_sequence = 7 WHERE flight_number = 2").await;
    waits_for(&one, "ROLLBACK", &other, "DELETE FROM legs WHERE flight_number = 1").await;
    // Shared locks are compatible with each other.
    one.run_all(&["BEGIN", "SELECT * FROM airplanes FOR SHARE"]).await;
    other.run_all(&["BEGIN", "SELECT * FROM airplanes FOR KEY SHARE", "COMMIT"]).await;
    waits_for(&one, "COMMIT", &other, "SELECT * FROM airplanes FOR UPDATE").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nowait_skip_locked_and_lock_timeout_avoid_waiting() {
    let (server, one, other) = two_clients().await;
    one.run_all(&["BEGIN", "SELECT * FROM airports WHERE code = 'FRA' FOR UPDATE"]).await;
    let error = other.refused("SELECT * FROM airports FOR UPDATE NOWAIT", "55P03").await;
    assert_eq!(error.message(), "could not obtain lock on row in relation \"airports\"");
    let skipping = "SELECT code FROM airports ORDER BY code LIMIT 1 FOR UPDATE SKIP LOCKED";
    assert_eq!(other.one(skipping).await, "MUC");
    other.run("SET lock_timeout = '100ms'").await;
    for sql in ["SELECT * FROM airports FOR UPDATE", RAISE] {
        let error = other.refused(sql, "55P03").await;
        assert_eq!(error.message(), "canceling statement due to lock timeout");
    }
    // Disconnecting releases a client's locks.
    drop(one);
    let third = TestClient::to(&server).await;
    third.run("SET statement_timeout = '10s'").await;
    third.run(RAISE).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deadlock_aborts_exactly_one_transaction() {
    let (_server, one, other) = two_clients().await;
    let lock = |code: &str| format!("SELECT * FROM airports WHERE code = '{code}' FOR UPDATE");
    one.run_all(&["BEGIN", &lock("FRA")]).await;
    other.run_all(&["BEGIN", &lock("MUC")]).await;
    let second = async |talk: &TestClient, code: &str| {
        let locked = talk.0.batch_execute(&lock(code)).await;
        talk.run("ROLLBACK").await;
        locked.err().map(|error| error.code().map(|code| code.code().to_owned()))
    };
    let (first, second) = tokio::join!(second(&one, "MUC"), second(&other, "FRA"));
    let told: Vec<_> = [first, second].into_iter().flatten().collect();
    assert_eq!(told, [Some("40P01".to_owned())]);
}

/// Assigns unassigned airplanes one by one, like a job queue worker. Returns how many it assigned.
async fn work(client: &Client, rotation: &str) -> Result<u64, tokio_postgres::Error> {
    let next = "SELECT registration FROM airplanes WHERE rotation_id IS NULL ORDER BY registration LIMIT 1 FOR UPDATE SKIP LOCKED";
    let mut done = 0;
    loop {
        client.batch_execute("BEGIN").await?;
        let Some(row) = client.query_opt(next, &[]).await? else {
            client.batch_execute("COMMIT").await?;
            return Ok(done);
        };
        let registration: String = row.get(0);
        let take = format!(
            "UPDATE airplanes SET rotation_id = '{rotation}' WHERE registration = '{registration}'; COMMIT"
        );
        client.batch_execute(&take).await?;
        done += 1;
    }
}

/// Increments a counter ten times with SELECT FOR UPDATE followed by UPDATE.
async fn raise(client: &Client) -> Result<(), tokio_postgres::Error> {
    for _ in 0..10 {
        client.batch_execute("BEGIN").await?;
        let look = "SELECT extract(minutes FROM minimum_ground_time)::int8 FROM airports WHERE code = 'MUC' FOR UPDATE";
        let now: i64 = client.query_one(look, &[]).await?.get(0);
        let write = format!(
            "UPDATE airports SET minimum_ground_time = interval '{} minutes' WHERE code = 'MUC'; COMMIT",
            now + 1
        );
        client.batch_execute(&write).await?;
    }
    Ok(())
}

async fn careful_programs_never_fail(clients: &[Client]) {
    let airplanes =
        "INSERT INTO airplanes (registration) SELECT 'D-J' || n FROM generate_series(100, 129) n";
    let rotations = format!("INSERT INTO rotations (id) VALUES ('{R1}'), ('{R2}')");
    let airports = "INSERT INTO airports (code) VALUES ('MUC')";
    clients[0].batch_execute(&format!("{airplanes}; {rotations}; {airports}")).await.unwrap();
    let done = try_join_all(clients.iter().map(|client| work(client, R1))).await.unwrap();
    assert_eq!(done.iter().sum::<u64>(), 30, "{done:?}");
    try_join_all(clients.iter().map(raise)).await.unwrap();
    clients[0].batch_execute("SET rotabase.consistency = 'strong'").await.unwrap();
    let found = "SELECT extract(minutes FROM minimum_ground_time)::int8 FROM airports";
    let found: i64 = clients[0].query_one(found, &[]).await.unwrap().get(0);
    assert_eq!(found, 40);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn locking_clients_never_conflict_on_one_node() {
    let server = Server::start();
    careful_programs_never_fail(&join_all((0..4).map(|_| server.connect())).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn locking_clients_never_conflict_on_three_nodes() {
    let cluster = Cluster::start_with_shards(3, 4);
    let clients = join_all([1, 2, 3, 1].map(|node| cluster.node(node).connect())).await;
    careful_programs_never_fail(&clients).await;
}

/// Six sessions edit one leg. They wait for each other, so none may fail.
async fn sessions_take_turns(servers: [&Server; 3]) {
    const ROUNDS: usize = 10;
    let sessions = join_all(servers.into_iter().chain(servers).map(TestClient::to)).await;
    let rotations = format!("INSERT INTO rotations (id) VALUES ('{R1}'), ('{R2}')");
    sessions[0].run_all(&[&rotations, &leg(Some(R1), 1, 8, "FRA", "MUC")]).await;
    let the_leg = format!("WHERE id = '{}'", sessions[0].one("SELECT id FROM legs").await);

    let lock = format!("SELECT * FROM legs {the_leg} FOR UPDATE");
    let swap = format!(
        "UPDATE legs SET rotation_id = (CASE rotation_id WHEN '{R1}' THEN '{R2}' ELSE '{R1}' END)::uuid {the_leg}"
    );
    let query_string = format!("SELECT set_config('rotabase.note', 'swap', true); {swap}");
    for statements in [&[query_string.as_str(), &swap][..], &["BEGIN", &lock, &swap, "COMMIT"]] {
        let statements = statements.repeat(ROUNDS);
        join_all(sessions.iter().map(|session| session.run_all(&statements))).await;
    }

    let upsert = "INSERT INTO airports (code) VALUES ('VIE')
        ON CONFLICT (code) DO UPDATE SET revision = airports.revision + 1; SELECT 1";
    join_all(sessions.iter().map(|session| session.run(upsert))).await;

    let revision = TestClient::strong(servers[0]).await.one("SELECT revision FROM legs").await;
    assert_eq!(revision, (1 + 3 * ROUNDS * sessions.len()).to_string());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn sessions_take_turns_with_a_moving_leg_on_one_node() {
    for server in [Server::start(), Server::start_sharded()] {
        sessions_take_turns([&server; 3]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn sessions_take_turns_with_a_moving_leg_on_three_nodes() {
    let cluster = Cluster::start_with_shards(3, 3);
    sessions_take_turns([1, 2, 3].map(|node| cluster.node(node))).await;
}

#[tokio::test]
async fn locks_return_to_a_restarted_leader() {
    let mut cluster = leader_and_learner(&[]);
    cluster.node(2).retry("INSERT INTO airports (code) VALUES ('FRA')");
    let holder = TestClient::to(cluster.node(2)).await;
    holder.run_all(&["BEGIN", "SELECT * FROM airports FOR UPDATE"]).await;

    cluster.kill(1);
    cluster.restart(1);
    let rival = TestClient::to(cluster.node(1)).await;
    rival.run("SET lock_timeout = '100ms'").await;

    // An UPDATE that comes before the holder's request takes no lock, so it cannot displace the holder.
    let locked = async {
        while rival.attempt(RAISE).await != "55P03" {
            tokio::time::sleep(A_WHILE).await;
        }
    };
    tokio::time::timeout(DEADLINE, locked).await.expect("the holder locks its row again");

    holder.run("ROLLBACK").await;
    rival.run_all(&["SET lock_timeout = '30s'", RAISE]).await;
}
