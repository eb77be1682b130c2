//! References between tables hold for every pair of a writer and a deleter, in both commit orders.

use std::time::Duration;

use futures::future::maybe_done;
use rotabase_tests::client::{TestClient, state};
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::R1;
use rotabase_tests::server::Server;

use super::REPEATABLE;
use super::lock_conflicts::PAUSE;

const LEVELS: [&str; 3] = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"];

/// The time after which a statement is assumed to wait for the other transaction.
const BLOCKED_AFTER: Duration = Duration::from_millis(100);

const DANGLING: &str = "SELECT
    (SELECT count(*) FROM airplane_rotations WHERE rotation_id NOT IN (SELECT id FROM rotations)),
    (SELECT count(*) FROM airplane_rotations WHERE registration NOT IN (SELECT registration FROM airplanes)),
    (SELECT count(*) FROM airplanes WHERE rotation_id IS NOT NULL AND rotation_id NOT IN (SELECT id FROM rotations)),
    (SELECT count(*) FROM legs WHERE rotation_id IS NOT NULL AND rotation_id NOT IN (SELECT id FROM rotations))";

const LEG_COLUMNS: &str =
    "carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
    departure_time, arrival_time, aircraft_type";

/// The statements that add a reference. `{R}` is the rotation, and a line break starts the input of a COPY.
const WRITERS: [&str; 12] = [
    "INSERT INTO airplane_rotations (registration, rotation_id) VALUES ('D-AIZA', '{R}')",
    "INSERT INTO airplanes (registration, rotation_id) VALUES ('D-AIZB', '{R}')",
    "UPDATE airplanes SET rotation_id = '{R}'",
    "INSERT INTO airplanes (registration) VALUES ('D-AIZA') ON CONFLICT (registration) DO UPDATE SET rotation_id = '{R}'",
    "COPY airplane_rotations (registration, rotation) FROM STDIN (FORMAT csv)\nD-AIZA,R1",
    "COPY airplanes (registration, rotation_id) FROM STDIN (FORMAT csv)\nD-AIZB,{R}",
    "COPY airplanes (registration, rotation_id) FROM STDIN (FORMAT csv, ON_CONFLICT update)\nD-AIZA,{R}",
    "CALL assign_open_rotations()",
    "CALL undo('{UNASSIGNED}')",
    "INSERT INTO legs (rotation_id, {COLUMNS}) SELECT '{R}', {COLUMNS} FROM legs WHERE flight_number = 2",
    "UPDATE legs SET rotation_id = '{R}' WHERE flight_number = 2",
    "COPY leg_rotations FROM STDIN (FORMAT csv)\nR1,LH,2,,FRA,2026-03-01",
];

/// The statements that delete a referenced row.
const DELETERS: [&str; 4] = [
    "DELETE FROM rotations",
    "TRUNCATE rotations CASCADE",
    "CALL undo('{CREATED}')",
    "DELETE FROM airplanes",
];

/// An airplane without a rotation, a rotation with one leg, and an open leg.
struct Schedule {
    /// The change that created the rotation and its leg.
    created: String,
    /// A change that took the rotation from the airplane.
    unassigned: String,
}

impl Schedule {
    async fn reset(talk: &TestClient) -> Self {
        let leg = |rotation: &str, number: u32| {
            format!(
                "INSERT INTO legs (rotation_id, {LEG_COLUMNS}) VALUES ({rotation}, 'LH', {number}, '2026-03-01', 'FRA',
                 'FRA', '2026-03-01 0{number}:00Z', '2026-03-01 0{number}:30Z', '320')"
            )
        };
        let last = "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1";
        talk.run("DELETE FROM airplanes; DELETE FROM legs; DELETE FROM rotations").await;
        let airplane =
            "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-AIZA', '320')";
        talk.run(&format!("{airplane}; {}", leg("NULL", 2))).await;
        let rotation = format!("INSERT INTO rotations (id, name) VALUES ('{R1}', 'R1')");
        talk.run(&format!("{rotation}; {}", leg(&format!("'{R1}'"), 1))).await;
        let created = talk.one(last).await;
        talk.run(&WRITERS[0].replace("{R}", R1)).await;
        talk.run("DELETE FROM airplane_rotations").await;
        Self { created, unassigned: talk.one(last).await }
    }

    /// Runs one of [`WRITERS`] or [`DELETERS`], and returns its SQLSTATE.
    async fn run(&self, talk: &TestClient, template: &str) -> String {
        let text = template.replace("{R}", R1).replace("{CREATED}", &self.created);
        let text = text.replace("{UNASSIGNED}", &self.unassigned);
        match text.split_once('\n') {
            Some((copy, input)) => state(talk.copy(copy, input).await),
            None => talk.attempt(&text.replace("{COLUMNS}", LEG_COLUMNS)).await,
        }
    }
}

/// Runs two statements in overlapping transactions, and commits them in this order.
async fn overlap([one, other]: [&TestClient; 2], statements: [&str; 2], level: &str) {
    let case = format!("{level}: {statements:?}");
    let schedule = Schedule::reset(one).await;
    let begin = format!("BEGIN ISOLATION LEVEL {level}");
    one.run(&begin).await;
    assert_eq!(schedule.run(one, statements[0]).await, "00000", "{case}");
    other.run(&begin).await;

    if level == "READ COMMITTED" {
        // The second statement may wait for the first transaction, whose COMMIT may in turn wait for the second's locks.
        let mut second = std::pin::pin!(maybe_done(schedule.run(other, statements[1])));
        let _ = tokio::time::timeout(BLOCKED_AFTER, &mut second).await;
        let (first, last) = tokio::join!(one.attempt("COMMIT"), async {
            second.as_mut().await;
            other.attempt("COMMIT").await
        });

        let states = [first, second.take_output().unwrap(), last];
        let permitted = ["00000", "40001", "40P01", "23503", "55000"];
        assert!(states.iter().all(|it| permitted.contains(&&**it)), "{case}: {states:?}");
    } else {
        assert_eq!(schedule.run(other, statements[1]).await, "00000", "{case}");
        one.run("COMMIT").await;
        let second = other.attempt("COMMIT").await;
        assert!(["00000", "40001"].contains(&second.as_str()), "{case}: {second}");
    }
    assert_eq!(one.one(DANGLING).await, "0|0|0|0", "{case}");
}

async fn transactions_keep_references(servers: [&Server; 2], levels: &[&str], writers: &[&str]) {
    let (one, other) = (TestClient::strong(servers[0]).await, TestClient::strong(servers[1]).await);
    for level in levels {
        for writer in writers {
            for deleter in DELETERS {
                overlap([&one, &other], [writer, deleter], level).await;
                overlap([&one, &other], [deleter, writer], level).await;
            }
        }
    }
}

async fn single_statements_keep_references(servers: [&Server; 2], writers: &[&str]) {
    let (one, other) = (TestClient::strong(servers[0]).await, TestClient::strong(servers[1]).await);
    for writer in writers {
        for deleter in DELETERS {
            let schedule = Schedule::reset(&one).await;
            let states = tokio::join!(schedule.run(&one, writer), schedule.run(&other, deleter));
            assert_eq!(one.one(DANGLING).await, "0|0|0|0", "{writer}, {deleter}: {states:?}");
        }
    }
    // The DELETE has taken its snapshot when the assignment commits.
    let schedule = Schedule::reset(&one).await;
    let assigning = async {
        tokio::time::sleep(PAUSE).await;
        schedule.run(&one, WRITERS[0]).await
    };
    let slow = "DELETE FROM rotations WHERE pg_sleep(1.5) IS NOT NULL";
    tokio::join!(other.run(slow), assigning);
    assert_eq!(one.one("SELECT count(*) FROM rotations").await, "0");
    assert_eq!(one.one(DANGLING).await, "0|0|0|0");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn references_hold_on_one_shard() {
    let server = Server::start();
    single_statements_keep_references([&server; 2], &WRITERS).await;
    transactions_keep_references([&server; 2], &LEVELS, &WRITERS).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn references_hold_on_sixteen_shards() {
    let server = Server::start_with_shards(16);
    single_statements_keep_references([&server; 2], &WRITERS).await;
    transactions_keep_references([&server; 2], &LEVELS, &WRITERS).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn references_hold_on_a_cluster() {
    let cluster = Cluster::start_with_shards(3, 3);
    let servers = [cluster.node(1), cluster.node(2)];
    let writers = [WRITERS[0], WRITERS[1], WRITERS[10]];
    single_statements_keep_references(servers, &writers).await;
    transactions_keep_references(servers, &LEVELS, &writers).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_a_rotation_cascades_to_an_assignment_of_the_same_statement() {
    let server = Server::start_sharded();
    let talk = TestClient::strong(&server).await;
    for writer in &WRITERS[..3] {
        let both = format!("WITH assigned AS ({writer}) DELETE FROM rotations");
        for text in [both.clone(), format!("BEGIN; {both}; COMMIT")] {
            let schedule = Schedule::reset(&talk).await;
            assert_eq!(schedule.run(&talk, &text).await, "00000", "{text}");
            assert_eq!(talk.one("SELECT count(*) FROM airplane_rotations").await, "0", "{text}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_an_assigned_rotation_skips_rows_that_are_deleted_concurrently() {
    let server = Server::start();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    let slow = "DELETE FROM rotations WHERE pg_sleep(1.5) IS NOT NULL";

    for (has_legs, table) in [(true, "airplanes"), (false, "rotations")] {
        Schedule::reset(&one).await;
        one.run(&WRITERS[0].replace("{R}", R1)).await;
        if !has_legs {
            one.run("DELETE FROM legs").await;
        }

        let deleting = async {
            tokio::time::sleep(PAUSE).await;
            one.run(&format!("DELETE FROM {table}")).await;
        };
        let (state, ()) = tokio::join!(other.attempt(slow), deleting);

        assert_eq!(state, "00000", "after a DELETE of {table}");
        assert_eq!(one.one("SELECT count(*) FROM rotations").await, "0");
    }
}

#[tokio::test]
async fn a_concurrent_assignment_does_not_join_the_rotation_that_a_transaction_has_set() {
    let server = Server::start();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    let assigned = "SELECT rotation FROM airplane_rotations";
    let set = |name: &str| {
        format!(
            "UPDATE airplanes SET rotation_id = (SELECT id FROM rotations WHERE name = '{name}')"
        )
    };
    one.run("INSERT INTO airplanes (registration) VALUES ('D-AIZA')").await;
    one.run("INSERT INTO rotations (name) VALUES ('a'), ('b'), ('c')").await;

    one.run_all(&[REPEATABLE, &set("a")]).await;
    other.run(&set("b")).await;

    assert_eq!(one.rows(assigned).await, ["a"]);
    one.run(&set("c")).await;
    one.refused("COMMIT", "40001").await;
    assert_eq!(one.rows(assigned).await, ["b"]);
}
