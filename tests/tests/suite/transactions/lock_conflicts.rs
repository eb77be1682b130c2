//! Row locks combined with plain writes, deadlocks and leader changes.

use std::time::Duration;

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::Server;

use super::REPEATABLE;

/// Long enough for a statement that does not wait to end.
pub(super) const PAUSE: Duration = Duration::from_millis(400);

const CODES: [&str; 3] = ["FRA", "MUC", "HAM"];

const AIRPORTS: &str = "INSERT INTO airports (code, minimum_ground_time)
    SELECT unnest(ARRAY['FRA', 'MUC', 'HAM']), interval '30 minutes'";

const MINUTES: &str =
    "SELECT extract(minutes FROM minimum_ground_time) FROM airports WHERE code = 'FRA'";

fn lock(code: &str) -> String {
    format!("SELECT FROM airports WHERE code = '{code}' FOR UPDATE")
}

fn raise(code: &str, minutes: u32) -> String {
    format!(
        "UPDATE airports SET minimum_ground_time = minimum_ground_time + interval '{minutes} minutes'
         WHERE code = '{code}'"
    )
}

/// The leader of the only shard of a cluster.
fn leader(cluster: &Cluster, asked: usize) -> usize {
    eventually("the shard has a leader", || {
        let shards = cluster.shards(asked);
        shards[0].0.parse().map_err(|_| format!("{shards:?}"))
    })
}

/// Each session locks one airport, writes the next one and commits. Exactly one of them has to get 40P01.
async fn commit_in_a_cycle(sessions: &[TestClient]) {
    for (talk, code) in sessions.iter().zip(CODES) {
        talk.run_all(&[REPEATABLE, &lock(code)]).await;
    }
    for (number, talk) in sessions.iter().enumerate() {
        talk.run(&raise(CODES[(number + 1) % sessions.len()], 1)).await;
    }
    let mut states = join_all(sessions.iter().map(|talk| talk.attempt("COMMIT"))).await;
    states.sort();
    let mut expected = vec!["00000"; sessions.len() - 1];
    expected.push("40P01");
    assert_eq!(states, expected);
}

/// One side of the cycle waits in COMMIT and the other one in `FOR UPDATE`. The victim sends no ROLLBACK.
async fn commit_against_a_lock(one: &TestClient, other: &TestClient) {
    one.run_all(&[REPEATABLE, &lock("FRA")]).await;
    other.run_all(&[REPEATABLE, &lock("MUC")]).await;
    one.run(&raise("MUC", 1)).await;
    let second = lock("FRA");
    let mut states: [String; 2] =
        tokio::join!(one.attempt("COMMIT"), other.attempt(&second)).into();
    states.sort();
    assert_eq!(states, ["00000", "40P01"]);
    other.run("ROLLBACK").await;
}

async fn deadlocks_are_detected(servers: [&Server; 3]) {
    let sessions = join_all(servers.map(TestClient::strong)).await;
    sessions[0].run(AIRPORTS).await;
    commit_in_a_cycle(&sessions[..2]).await;
    commit_in_a_cycle(&sessions).await;
    commit_against_a_lock(&sessions[0], &sessions[1]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deadlocks_at_commit_are_detected_on_one_node() {
    for server in [Server::start(), Server::start_sharded()] {
        deadlocks_are_detected([&server; 3]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn deadlocks_at_commit_are_detected_across_nodes() {
    let cluster = Cluster::start_with_shards(3, 3);
    deadlocks_are_detected([1, 2, 3].map(|node| cluster.node(node))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lock_timeout_ends_a_commit_that_waits_for_a_row() {
    let server = Server::start();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    one.run_all(&[AIRPORTS, "BEGIN", &lock("FRA")]).await;
    other.run_all(&["SET lock_timeout = '100ms'", REPEATABLE, &raise("FRA", 1)]).await;
    other.refused("COMMIT", "55P03").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiters_keep_waiting_during_a_leader_transfer() {
    let cluster = Cluster::start_with_shards(3, 1);
    let sessions = join_all([1, 2, 3].map(|node| TestClient::strong(cluster.node(node)))).await;
    let (holder, locker, writer) = (&sessions[0], &sessions[1], &sessions[2]);
    holder.run_all(&[AIRPORTS, "BEGIN", &lock("FRA")]).await;
    let locking = async {
        locker.run_all(&["BEGIN", &lock("FRA"), &raise("FRA", 5), "COMMIT"]).await;
    };
    let update = raise("FRA", 10);
    let holding = async {
        for _ in 0..2 {
            tokio::time::sleep(PAUSE).await;
            let next = (leader(&cluster, 1) % 3 + 1).to_string();
            cluster.command(1, &["transfer-leader", "0", &next]).expect_success();
            tokio::time::sleep(3 * PAUSE).await;
        }
        assert_eq!(holder.one(MINUTES).await, "30", "a waiter has passed the lock");
        holder.run_all(&[&raise("FRA", 1), "COMMIT"]).await;
    };
    tokio::join!(locking, writer.run(&update), holding);
    assert_eq!(holder.one(MINUTES).await, "46");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transaction_that_has_lost_its_lock_cannot_overwrite_an_update() {
    let cluster = Cluster::start_with_shards(3, 1);
    let first = leader(&cluster, 1);
    let (second, third) = (first % 3 + 1, (first + 1) % 3 + 1);
    let (holder, writer) = (
        TestClient::strong(cluster.node(third)).await,
        TestClient::strong(cluster.node(second)).await,
    );
    holder.run_all(&[AIRPORTS, "BEGIN"]).await;
    assert_eq!(holder.one(&format!("{MINUTES} FOR UPDATE")).await, "30");
    // While the holder's node is stopped, it cannot lock the row at the next leader.
    cluster.node(third).signal("-STOP");
    cluster.command(first, &["transfer-leader", "0", &second.to_string()]).expect_success();
    writer.run(&raise("FRA", 10)).await;
    cluster.node(third).signal("-CONT");
    assert_eq!(holder.one(MINUTES).await, "40");
    holder.run("UPDATE airports SET minimum_ground_time = '31 minutes' WHERE code = 'FRA'").await;
    holder.refused("COMMIT", "40001").await;
    assert_eq!(writer.one(MINUTES).await, "40");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_update_of_an_airplanes_rotation_conflicts_after_a_lost_lock() {
    let cluster = Cluster::start_with_shards(3, 1);
    let first = leader(&cluster, 1);
    let (second, third) = (first % 3 + 1, (first + 1) % 3 + 1);
    let writer = TestClient::strong(cluster.node(second)).await;
    writer.run("INSERT INTO rotations (name) VALUES ('own'), ('other')").await;
    let assign = |airplane: usize, rotation: &str| {
        format!(
            "UPDATE airplanes SET rotation_id = (SELECT id FROM rotations WHERE name = '{rotation}')
             WHERE registration = 'D-RB{airplane}'"
        )
    };

    // Each case has the writer's rotation, and the holder's next statement.
    let query = "TABLE airplanes";
    let cases = [("own", "COMMIT"), ("other", "COMMIT"), ("own", query), ("other", query)];
    let mut holders = Vec::new();
    for airplane in 0..cases.len() {
        let insert = format!("INSERT INTO airplanes (registration) VALUES ('D-RB{airplane}')");
        let holder = TestClient::strong(cluster.node(third)).await;
        holder.run_all(&[&insert, "BEGIN", &assign(airplane, "own")]).await;
        holders.push(holder);
    }

    cluster.node(third).signal("-STOP");
    cluster.command(first, &["transfer-leader", "0", &second.to_string()]).expect_success();
    for (airplane, (rotation, _)) in cases.iter().enumerate() {
        writer.run(&assign(airplane, rotation)).await;
    }
    cluster.node(third).signal("-CONT");

    for (holder, (_, statement)) in holders.iter().zip(cases) {
        holder.refused(statement, "40001").await;
    }
    assert_eq!(writer.one("SELECT count(*) FROM airplane_rotations").await, "4");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_planned_assignment_conflicts_after_a_lost_lock() {
    let cluster = Cluster::start_with_shards(3, 1);
    let first = leader(&cluster, 1);
    let (second, third) = (first % 3 + 1, (first + 1) % 3 + 1);
    let writer = TestClient::strong(cluster.node(second)).await;
    let schedule = [
        AIRPORTS,
        "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-RBA', '320')",
        "INSERT INTO rotations (name) VALUES ('open')",
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, aircraft_type,
             departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT id, 'RB', 1, '2027-05-02', '320', 'FRA', 'MUC', '2027-05-02 08:00Z',
             '2027-05-02 09:00Z' FROM rotations",
    ];
    writer.run_all(&schedule).await;

    let assign = "CALL assign_open_rotations()";
    let holder = TestClient::strong(cluster.node(third)).await;
    holder.run_all(&["BEGIN", assign]).await;

    cluster.node(third).signal("-STOP");
    cluster.command(first, &["transfer-leader", "0", &second.to_string()]).expect_success();
    writer.run(assign).await;
    cluster.node(third).signal("-CONT");

    holder.refused("COMMIT", "40001").await;
    assert_eq!(writer.one("SELECT count(*) FROM airplane_rotations").await, "1");
}
