//! The steps of a transaction that need a read barrier. They run on a member that receives no entries, where a barrier
//! ends in a timeout.

use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::{leg, shift, uuid};

use super::freshness::{fill_learners_disk, leader_and_learner};

/// Starts a cluster with flights 1 to 3 in one rotation, at 08:00, 10:00 and 12:00. Node 2 misses the statement `missed`.
/// Also returns a condition on the id of flight 2.
fn cluster_that_missed(missed: &str) -> (Cluster, String) {
    let mut cluster = leader_and_learner(&[]);
    let rotation = uuid(1);
    cluster.node(1).run(&format!("INSERT INTO rotations (id) VALUES ('{rotation}')"));
    for flight in 1..=3 {
        cluster.node(1).run(&leg(Some(&rotation), flight, 6 + 2 * flight, "FRA", "MUC"));
    }
    let id = cluster.node(1).run("SELECT id FROM legs WHERE flight_number = 2");
    cluster.node(2).retry("SET rotabase.consistency = strong; SELECT count(*) FROM legs");

    fill_learners_disk(&mut cluster);
    cluster.node(1).run(missed);
    (cluster, format!("id = '{}'", id.trim()))
}

async fn begin_with(cluster: &Cluster, first: &str) -> TestClient {
    let session = TestClient::to(cluster.node(2)).await;
    session.run_all(&["BEGIN", first]).await;
    session
}

async fn assert_takes_barrier(session: TestClient, sql: &str) {
    session.run("SET statement_timeout = '200ms'").await;
    let state = session.attempt(sql).await;
    assert!(["57014", "57P03"].contains(&state.as_str()), "{sql} returned {state}");
}

#[tokio::test]
async fn only_an_accepted_change_of_a_known_leg_skips_the_barrier() {
    let (cluster, by_id) = cluster_that_missed("DELETE FROM legs WHERE flight_number = 3");
    let read = format!("SELECT * FROM legs WHERE {by_id}");
    let edit = shift(5, &by_id);

    for first in [
        format!("SELECT departure_time FROM legs WHERE {by_id}"),
        "SELECT * FROM legs WHERE flight_number = 1".to_owned(),
        format!("{read}; SAVEPOINT edit"),
        format!("{read}; SET rotabase.consistency = strong"),
    ] {
        assert_takes_barrier(begin_with(&cluster, &first).await, &edit).await;
    }
    for write in [
        shift(120, &by_id),
        format!("{edit} AND revision = 2"),
        format!("{edit} AND 1 / (revision - 1) = 1"),
        format!("{edit} AND version = 4"),
        format!("{edit} AND version < 5"),
        format!("{edit} RETURNING version"),
        format!("{edit} RETURNING (SELECT count(*) FROM legs)"),
        format!("UPDATE legs SET leg_sequence = version WHERE {by_id}"),
        format!("UPDATE legs SET rotation_id = NULL WHERE {by_id}"),
    ] {
        assert_takes_barrier(begin_with(&cluster, &read).await, &write).await;
    }

    begin_with(&cluster, &read).await.run_all(&[&edit, &edit, "COMMIT"]).await;
    let revision = cluster.node(1).run(&format!("SELECT revision FROM legs WHERE {by_id}"));
    assert_eq!(revision.trim(), "3");
}

#[tokio::test]
async fn change_of_an_outdated_known_leg_does_not_commit() {
    let missed = "UPDATE legs SET aircraft_type = '320' WHERE flight_number = 2";
    let (cluster, by_id) = cluster_that_missed(missed);
    let read = format!("SET rotabase.validate_reads = off; SELECT * FROM legs WHERE {by_id}");

    for write in [shift(5, &by_id), shift(0, &by_id), format!("DELETE FROM legs WHERE {by_id}")] {
        let session = begin_with(&cluster, &read).await;
        session.run(&write).await;
        assert_takes_barrier(session, "COMMIT").await;
    }
    let stored = format!("SELECT aircraft_type || revision FROM legs WHERE {by_id}");
    assert_eq!(cluster.node(1).run(&stored).trim(), "3202");
}

#[tokio::test]
async fn commit_looks_up_only_generated_ids_that_the_client_can_know() {
    let (cluster, _) = cluster_that_missed("DELETE FROM legs WHERE flight_number = 3");
    let insert = leg(Some(&uuid(1)), 4, 20, "FRA", "MUC");

    for showing in [
        format!("{insert} RETURNING id"),
        format!("{insert}; SELECT id FROM legs"),
        format!("{insert}; SAVEPOINT retry; ROLLBACK TO retry"),
    ] {
        assert_takes_barrier(begin_with(&cluster, &showing).await, "COMMIT").await;
    }

    let second = leg(Some(&uuid(1)), 5, 22, "MUC", "FRA");
    begin_with(&cluster, "SELECT 1").await.run_all(&[&insert, &second, "COMMIT"]).await;
    assert_eq!(cluster.node(1).run("SELECT count(*) FROM legs").trim(), "4");
}
