//! Transactions whose snapshot is outdated. Most run on a member that receives no entries, where a read barrier
//! ends in a timeout.

use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::{leg, shift, uuid};
use rotabase_tests::server::Server;

use crate::suite::cluster::freshness::{fill_learners_disk, leader_and_learner};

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
async fn update_of_a_read_leg_does_not_miss_an_acknowledged_overlap() {
    let (cluster, by_id) = cluster_that_missed(&leg(Some(&uuid(1)), 4, 14, "FRA", "MUC"));
    let session = begin_with(&cluster, &format!("SELECT * FROM legs WHERE {by_id}")).await;
    assert_takes_barrier(session, &shift(240, &by_id)).await;
}

/// Only the checked path takes a barrier.
#[tokio::test]
async fn commit_takes_the_checked_path_only_if_a_read_leg_has_changed() {
    let rotation = uuid(1);
    let (cluster, by_id) = cluster_that_missed(&format!(
        "{}; {}; UPDATE legs SET rotation_id = NULL WHERE flight_number = 3",
        shift(5, "flight_number = 1"),
        shift(-5, "flight_number = 1"),
    ));
    let unchanged = format!("SELECT * FROM legs WHERE {by_id}");

    // All statements come first, because later ones would wait for the node's own commits.
    let mut sessions = Vec::new();
    for (query, is_fast) in [
        (unchanged.as_str(), true),
        ("SELECT * FROM legs WHERE flight_number <= 2", false),
        ("SELECT * FROM legs WHERE flight_number >= 2", false),
        (&format!("{unchanged}; SELECT name FROM rotations"), false),
    ] {
        for owner in [Some(rotation.as_str()), None] {
            let number = 20 + sessions.len();
            let session = begin_with(&cluster, query).await;
            session.run(&leg(owner, number, number, "FRA", "MUC")).await;
            sessions.push((session, is_fast));
        }
    }

    for (session, is_fast) in sessions {
        if is_fast {
            session.run("COMMIT").await;
        } else {
            assert_takes_barrier(session, "COMMIT").await;
        }
    }
    assert_eq!(cluster.node(1).run("SELECT count(*) FROM legs").trim(), "5");
}

#[tokio::test]
async fn commit_validates_open_legs_by_value_unless_it_has_read_too_many() {
    let mut cluster = leader_and_learner(&[]);
    cluster.node(1).run(
        "INSERT INTO legs (id, carrier, flight_number, leg_sequence, day_of_origin, departure_airport,
            arrival_airport, departure_time, arrival_time)
        SELECT lpad(n::text, 32, '0')::uuid, 'LH', 1, 1, date '2026-03-01' + n, 'FRA', 'MUC',
            timestamptz '2026-03-01 08:00Z' + n * interval '1 day',
            timestamptz '2026-03-01 09:00Z' + n * interval '1 day'
        FROM generate_series(1, 300) n",
    );
    cluster.node(2).retry("SET rotabase.consistency = strong; SELECT count(*) FROM legs");
    fill_learners_disk(&mut cluster);
    cluster.node(1).run(&shift(5, "day_of_origin = date '2026-03-01' + 300"));

    let few = begin_with(&cluster, "SELECT * FROM legs WHERE day_of_origin < '2026-04-01'").await;
    let all = begin_with(&cluster, "SELECT * FROM legs").await;
    few.run(&leg(None, 2, 8, "FRA", "MUC")).await;
    all.run(&leg(None, 3, 8, "FRA", "MUC")).await;

    few.run("COMMIT").await;
    assert_takes_barrier(all, "COMMIT").await;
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

#[tokio::test]
async fn statement_on_a_snapshot_that_an_overlap_held_back_does_not_commit() {
    let server = Server::start();
    let (one, other) = (TestClient::to(&server).await, TestClient::to(&server).await);
    let rotation = uuid(1);
    let insert = |flight, hour| leg(Some(&rotation), flight, hour, "FRA", "MUC");
    other.run(&format!("INSERT INTO rotations (id) VALUES ('{rotation}')")).await;

    for rolls_back in [false, true] {
        other.run("DELETE FROM legs").await;
        one.run_all(&["BEGIN", &insert(1, 6), "SAVEPOINT early", &insert(2, 8)]).await;
        other.run_all(&[&insert(3, 8), &insert(4, 12)]).await;
        one.run("DELETE FROM legs WHERE flight_number = 4").await;
        other.run("DELETE FROM legs WHERE flight_number = 3").await;

        if rolls_back {
            one.run_all(&["ROLLBACK TO early", "COMMIT"]).await;
        } else {
            one.refused("COMMIT", "40001").await;
        }
    }
    assert_eq!(other.rows("SELECT flight_number FROM legs ORDER BY 1").await, ["1", "4"]);
}

#[tokio::test]
async fn update_that_keeps_an_assignment_does_not_miss_its_move() {
    let mut cluster = leader_and_learner(&[]);
    cluster.node(1).run(&format!(
        "{REGISTER}, ('D-AIZB'); INSERT INTO rotations (id) VALUES ('{}'); {}",
        uuid(1),
        assign(&uuid(1)),
    ));
    cluster.node(2).retry("SET rotabase.consistency = strong; SELECT count(*) FROM airplanes");
    fill_learners_disk(&mut cluster);
    cluster.node(1).run("UPDATE airplane_rotations SET registration = 'D-AIZB'");

    let update = format!(
        "UPDATE airplane_rotations SET registration = 'D-AIZA' \
         WHERE registration = 'D-AIZA' AND rotation_id = '{}'",
        uuid(1)
    );
    assert_takes_barrier(TestClient::to(cluster.node(2)).await, &update).await;
}

const REGISTER: &str = "INSERT INTO airplanes (registration) VALUES ('D-AIZA')";

/// Starts a server with an airplane and the empty rotations 1 to 3.
async fn airplane_and_rotations() -> (Server, TestClient, TestClient) {
    let server = Server::start();
    let (one, other) = (TestClient::to(&server).await, TestClient::to(&server).await);
    other.run(REGISTER).await;
    for id in [1, 2, 3].map(uuid) {
        other.run(&format!("INSERT INTO rotations (id) VALUES ('{id}')")).await;
    }
    (server, one, other)
}

fn assign(rotation: &str) -> String {
    format!(
        "INSERT INTO airplane_rotations (registration, rotation_id) VALUES ('D-AIZA', '{rotation}')"
    )
}

#[tokio::test]
async fn snapshot_advances_past_other_assignments_of_the_airplane() {
    let (_server, one, other) = airplane_and_rotations().await;
    let [first, second, third] = [1, 2, 3].map(|number| assign(&uuid(number)));
    let both = format!("{second}; {third}");
    let clear = "DELETE FROM airplane_rotations";
    let count = "SELECT count(*) FROM airplane_rotations";

    let cases: [(&str, &str, &str); 3] =
        [(clear, &second, "2"), (clear, &both, "3"), (&second, clear, "1")];
    for (earlier, concurrent, assigned) in cases {
        other.run_all(&[clear, earlier]).await;
        one.run_all(&["BEGIN", &first]).await;
        other.run_all(&[concurrent, "INSERT INTO airports (code) VALUES ('VIE')"]).await;

        // The rollback makes the transaction rebuild the airplane's state from its events.
        one.run_all(&["SAVEPOINT own", clear, "ROLLBACK TO own"]).await;
        one.run_all(&[clear, "ROLLBACK TO own", "DELETE FROM airports", "COMMIT"]).await;
        assert_eq!(other.one("SELECT count(*) FROM airports").await, "0", "{concurrent}");
        assert_eq!(other.one(count).await, assigned);
    }

    // Setting `rotation_id` writes the airplane's own row, so it still conflicts.
    other.run(clear).await;
    one.run_all(&["BEGIN", &format!("UPDATE airplanes SET rotation_id = '{}'", uuid(1))]).await;
    other.run(&second).await;
    one.run("DELETE FROM airports").await;
    one.refused("COMMIT", "40001").await;
}

/// Checks that `write` does not commit if `cause` has held its snapshot back, even after `remedy`.
async fn check_held_back(write: &str, cause: &str, remedy: &str) {
    let (_server, one, other) = airplane_and_rotations().await;
    one.run_all(&["BEGIN", write]).await;
    other.run_all(&[cause, "INSERT INTO airports (code) VALUES ('VIE')"]).await;
    one.run("DELETE FROM airports").await;
    other.run(remedy).await;
    one.refused("COMMIT", "40001").await;
}

#[tokio::test]
async fn assignment_to_a_briefly_missing_airplane_does_not_commit() {
    check_held_back(&assign(&uuid(1)), "DELETE FROM airplanes", REGISTER).await;
}

#[tokio::test]
async fn deletion_of_a_briefly_used_rotation_does_not_commit() {
    let insert = leg(Some(&uuid(1)), 1, 6, "FRA", "MUC");
    check_held_back("DELETE FROM rotations", &insert, "DELETE FROM legs").await;
}
