//! A transaction of many single INSERTs follows the commits of another writer in the same rotation.

use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::{R1, leg, shift};
use rotabase_tests::server::Server;

const ROUNDS: usize = 60;

const FLIGHTS: &str = "SELECT flight_number FROM legs ORDER BY departure_time";

/// Inserts a leg whose flight number is its hour.
fn insert(hour: usize) -> String {
    leg(Some(R1), hour, hour, "FRA", "MUC")
}

/// Leaves `own` in a transaction with the odd hours, while `other` has committed the even ones.
async fn interleave(server: &Server) -> (TestClient, TestClient) {
    let (own, other) = (TestClient::strong(server).await, TestClient::strong(server).await);
    other.run(&format!("INSERT INTO rotations (id) VALUES ('{R1}')")).await;
    own.run("BEGIN").await;
    for round in 1..=ROUNDS {
        own.run(&insert(2 * round - 1)).await;
        other.run(&insert(2 * round)).await;
    }
    (own, other)
}

#[tokio::test]
async fn both_writers_keep_their_legs_across_a_rollback_to_a_savepoint() {
    let server = Server::start();
    let (own, other) = interleave(&server).await;
    let end = 2 * ROUNDS;

    // The other writer takes an hour that the rollback frees, and frees hour 2.
    own.run_all(&["SAVEPOINT s", &insert(end + 1), &insert(end + 3)]).await;
    other.run(&insert(end + 2)).await;
    own.run_all(&[&insert(end + 4), "ROLLBACK TO s"]).await;
    other.run_all(&[&insert(end + 1), "DELETE FROM legs WHERE flight_number = 2"]).await;
    own.run_all(&[&insert(2), &insert(end + 3)]).await;

    let expected: Vec<_> = (1..=end + 3).map(|it| it.to_string()).collect();
    let summary = "SELECT legs, version FROM rotations";
    let events = format!("{}|{}", end + 3, end + 6);
    assert_eq!(
        (own.rows(FLIGHTS).await, own.one(summary).await),
        (expected.clone(), events.clone())
    );
    own.run("COMMIT").await;
    assert_eq!((other.rows(FLIGHTS).await, other.one(summary).await), (expected, events));
}

#[tokio::test]
async fn an_insert_overlaps_the_legs_that_the_other_writer_has_added_or_moved() {
    let server = Server::start();
    let (own, other) = interleave(&server).await;
    other.run(&shift(60 * 1000, "flight_number = 2")).await;
    own.run_all(&[&insert(2), "SAVEPOINT s"]).await;

    for taken in [1, 4, 2 * ROUNDS, 1002] {
        own.refused(&insert(taken), "23P01").await;
        own.run("ROLLBACK TO s").await;
    }
    own.run("COMMIT").await;
    assert_eq!(other.rows(FLIGHTS).await.len(), 2 * ROUNDS + 1);
}

#[tokio::test]
async fn a_concurrent_overlap_with_an_early_insert_fails_the_transaction() {
    for next in [insert(1000), "COMMIT".to_owned()] {
        let server = Server::start();
        let (own, other) = interleave(&server).await;
        other.run(&insert(3)).await;

        own.refused(&format!("{next}; COMMIT"), "23P01").await;
        assert_eq!(other.rows(FLIGHTS).await.len(), ROUNDS + 1);
    }
}
