//! Transactions whose snapshot is outdated. Most run on a member that receives no entries, where a read barrier
//! ends in a timeout.

use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::{leg, shift, uuid};
use rotabase_tests::server::Server;

use super::REPEATABLE;
use crate::suite::cluster::freshness::{fill_learners_disk, leader_and_learner};

/// Makes node 2 miss all later writes. Its first `session` read after a restart needs a barrier, so that happens here.
fn stop_learners_log(cluster: &mut Cluster) {
    fill_learners_disk(cluster);
    cluster.node(2).retry("SET rotabase.consistency = session; SELECT FROM airports");
}

/// Starts a cluster with flights 1 to 3 in one rotation, at 08:00, 10:00 and 12:00. Node 2 misses all later writes.
/// Also returns a condition on the id of flight 2.
fn cluster_with_flights() -> (Cluster, String) {
    let mut cluster = leader_and_learner(&[]);
    let rotation = uuid(1);
    cluster.node(1).run(&format!("INSERT INTO rotations (id) VALUES ('{rotation}')"));
    for flight in 1..=3 {
        cluster.node(1).run(&leg(Some(&rotation), flight, 6 + 2 * flight, "FRA", "MUC"));
    }
    let id = cluster.node(1).run("SELECT id FROM legs WHERE flight_number = 2");
    cluster.node(2).retry("SET rotabase.consistency = strong; SELECT count(*) FROM legs");

    stop_learners_log(&mut cluster);
    (cluster, format!("id = '{}'", id.trim()))
}

/// Like [`cluster_with_flights`], and runs the statement `missed` on node 1.
fn cluster_that_missed(missed: &str) -> (Cluster, String) {
    let (cluster, by_id) = cluster_with_flights();
    cluster.node(1).run(missed);
    (cluster, by_id)
}

/// Opens a session on node 2 whose queries accept that node's rows.
async fn lagging_session(cluster: &Cluster) -> TestClient {
    let session = TestClient::to(cluster.node(2)).await;
    session.run("SET rotabase.consistency = session").await;
    session
}

async fn begin_with(cluster: &Cluster, begin: &str, first: &str) -> TestClient {
    let session = lagging_session(cluster).await;
    session.run_all(&[begin, first]).await;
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
    let session = begin_with(&cluster, "BEGIN", &format!("SELECT * FROM legs WHERE {by_id}")).await;
    assert_takes_barrier(session, &shift(240, &by_id)).await;
}

/// No commit would check these results, which the node's outdated rows would give.
#[tokio::test]
async fn write_that_fails_or_skips_a_key_takes_a_barrier() {
    let airport = |code: &str| format!("INSERT INTO airports (code) VALUES ('{code}')");
    let mut cluster = leader_and_learner(&[]);
    let overlapping = leg(Some(&uuid(1)), 1, 8, "FRA", "MUC");
    let rotation = |number: u8| format!("INSERT INTO rotations (id) VALUES ('{}')", uuid(number));
    cluster.node(1).run(&format!("{}; {}; {overlapping}", airport("FRA"), rotation(1)));
    stop_learners_log(&mut cluster);
    cluster.node(1).run(&format!(
        "DELETE FROM legs; DELETE FROM airports; {}; {}",
        airport("HAM"),
        rotation(2)
    ));

    for sql in [
        "UPDATE airports SET minimum_ground_time = '1 hour' WHERE code = 'HAM'",
        "DELETE FROM airports WHERE code = 'HAM'",
        "UPDATE airports SET minimum_ground_time = '1 hour' WHERE code = 'FRA' AND revision = 2",
        "UPDATE rotations SET name = 'all'",
        &format!("UPDATE rotations SET name = 'both' WHERE id IN ('{}', '{}')", uuid(1), uuid(2)),
        &airport("FRA"),
        &format!("{} ON CONFLICT DO NOTHING", airport("FRA")),
        &overlapping,
        &leg(Some(&uuid(2)), 2, 8, "FRA", "MUC"),
    ] {
        assert_takes_barrier(lagging_session(&cluster).await, &format!("BEGIN; {sql}")).await;
    }

    // An INSERT that succeeds needs no barrier, because COMMIT checks its key.
    let session = TestClient::to(cluster.node(2)).await;
    session.run_all(&["BEGIN", &airport("HAM")]).await;
    assert_ne!(session.attempt("COMMIT").await, "00000");
}

/// Node 2 is paused during each write of node 1, so its next statement races with that entry.
#[tokio::test]
async fn write_by_key_reports_the_result_on_current_rows() {
    let cluster = leader_and_learner(&[]);
    let (other, session) = (TestClient::to(cluster.node(1)).await, lagging_session(&cluster).await);
    other.run(&format!("INSERT INTO rotations (id) VALUES ('{}')", uuid(0))).await;
    let insert = leg(Some(&uuid(0)), 1, 8, "FRA", "MUC");

    for (round, begin) in ["BEGIN", ""].into_iter().cycle().take(6).enumerate() {
        let id = uuid(1 + round);
        let create = format!("INSERT INTO rotations (id) VALUES ('{id}')");
        let rename = format!("UPDATE rotations SET name = 'new' WHERE id = '{id}'");

        for (missed, sql) in [(create.as_str(), &rename), ("DELETE FROM legs", &insert)] {
            session.run(begin).await;
            cluster.node(2).hold(true);
            other.run(missed).await;
            let resume = async { cluster.node(2).hold(false) };
            let sql = format!("{sql} RETURNING 1");
            assert_eq!(tokio::join!(session.one(&sql), resume).0, "1", "{begin}; {sql}");
            session.run("COMMIT").await;
        }
    }
}

/// Only the checked path takes a barrier.
#[tokio::test]
async fn commit_takes_the_checked_path_only_if_a_read_leg_has_changed() {
    let rotation = uuid(1);
    let (cluster, by_id) = cluster_with_flights();
    let unchanged = format!("SELECT * FROM legs WHERE {by_id}");

    // All statements come first, because a later snapshot would wait for the missed writes.
    let mut sessions = Vec::new();
    for (query, is_fast) in [
        (unchanged.as_str(), true),
        ("SELECT * FROM legs WHERE flight_number <= 2", false),
        ("SELECT * FROM legs WHERE flight_number >= 2", false),
        (&format!("{unchanged}; SELECT name FROM rotations"), false),
    ] {
        for owner in [Some(rotation.as_str()), None] {
            let number = 20 + sessions.len();
            let session = begin_with(&cluster, REPEATABLE, query).await;
            session.run(&leg(owner, number, number, "FRA", "MUC")).await;
            sessions.push((session, is_fast));
        }
    }

    cluster.node(1).run(&format!(
        "{}; {}; UPDATE legs SET rotation_id = NULL WHERE flight_number = 3",
        shift(5, "flight_number = 1"),
        shift(-5, "flight_number = 1"),
    ));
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
    stop_learners_log(&mut cluster);

    let few =
        begin_with(&cluster, REPEATABLE, "SELECT * FROM legs WHERE day_of_origin < '2026-04-01'")
            .await;
    let all = begin_with(&cluster, REPEATABLE, "SELECT * FROM legs").await;
    few.run(&leg(None, 2, 8, "FRA", "MUC")).await;
    all.run(&leg(None, 3, 8, "FRA", "MUC")).await;

    cluster.node(1).run(&shift(5, "day_of_origin = date '2026-03-01' + 300"));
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
        assert_takes_barrier(begin_with(&cluster, "BEGIN", &showing).await, "COMMIT").await;
    }

    let second = leg(Some(&uuid(1)), 5, 22, "MUC", "FRA");
    begin_with(&cluster, "BEGIN", "SELECT 1").await.run_all(&[&insert, &second, "COMMIT"]).await;
    assert_eq!(cluster.node(1).run("SELECT count(*) FROM legs").trim(), "4");
}

#[tokio::test]
async fn statement_after_a_concurrent_overlap_fails_until_a_rollback_removes_it() {
    let server = Server::start();
    let (one, other) = (TestClient::to(&server).await, TestClient::to(&server).await);
    let rotation = uuid(1);
    let insert = |flight, hour| leg(Some(&rotation), flight, hour, "FRA", "MUC");
    other.run(&format!("INSERT INTO rotations (id) VALUES ('{rotation}')")).await;

    one.run_all(&["BEGIN", &insert(1, 6), "SAVEPOINT early", &insert(2, 8)]).await;
    other.run_all(&[&insert(3, 8), &insert(4, 12)]).await;
    let delete = "DELETE FROM legs WHERE flight_number = 4";
    one.refused(delete, "23P01").await;

    one.run_all(&["ROLLBACK TO early", delete, "COMMIT"]).await;
    assert_eq!(other.rows("SELECT flight_number FROM legs ORDER BY 1").await, ["1", "3"]);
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
    stop_learners_log(&mut cluster);
    cluster.node(1).run("UPDATE airplane_rotations SET registration = 'D-AIZB'");

    let update = format!(
        "UPDATE airplane_rotations SET registration = 'D-AIZA' \
         WHERE registration = 'D-AIZA' AND rotation_id = '{}'",
        uuid(1)
    );
    assert_takes_barrier(lagging_session(&cluster).await, &update).await;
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
    one.run_all(&[REPEATABLE, &format!("UPDATE airplanes SET rotation_id = '{}'", uuid(1))]).await;
    other.run(&second).await;
    one.run("DELETE FROM airports").await;
    one.refused("COMMIT", "40001").await;
}

/// Checks that the next statement fails with `state` after `cause` has invalidated a transaction's `write`.
async fn check_invalidated(write: &str, cause: &str, state: &str) {
    let (_server, one, other) = airplane_and_rotations().await;
    one.run_all(&["BEGIN", write]).await;
    other.run_all(&["SET lock_timeout = '20s'", cause]).await;
    one.refused("DELETE FROM airports", state).await;
}

#[tokio::test]
async fn statement_fails_after_an_assigned_airplane_was_deleted() {
    check_invalidated(&assign(&uuid(1)), "DELETE FROM airplanes", "23503").await;
}

#[tokio::test]
async fn statement_fails_after_a_deleted_rotation_has_gained_a_leg() {
    let insert = leg(Some(&uuid(1)), 1, 6, "FRA", "MUC");
    check_invalidated("DELETE FROM rotations", &insert, "40001").await;
}
