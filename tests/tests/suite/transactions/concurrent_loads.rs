//! COPY and procedures beside concurrent writers: outside a transaction they are recomputed, as UPDATE is.

use std::fmt::Write as _;

use futures::TryStreamExt as _;
use futures::future::join_all;
use rotabase_test_size::sized;
use rotabase_tests::client::{TestClient, state};
use rotabase_tests::cluster::Cluster;
use rotabase_tests::schedule::{R1, R2, leg, two_clients};
use rotabase_tests::server::Server;

use super::REPEATABLE;
use super::lock_conflicts::PAUSE;

const LEG_ROTATIONS: &str = "COPY leg_rotations FROM STDIN (FORMAT csv)";

/// One open leg for each of 40 flights, two hours apart.
const LEGS: &str = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
        departure_time, arrival_time)
    SELECT 'LH', n, t::date, 'FRA', 'MUC', t, t + interval '1 hour'
    FROM generate_series(1, 40) n, LATERAL (SELECT timestamptz '2026-03-01Z' + n * interval '2 hours') at (t)";

/// The line of `leg_rotations` that puts a leg of [`LEGS`] into a rotation.
fn line(rotation: &str, number: usize) -> String {
    format!("{rotation},LH,{number},,FRA,2026-03-0{}\n", 1 + number / 12)
}

async fn concurrent_loads_succeed(sessions: &[TestClient]) {
    let first = &sessions[0];
    first.run(LEGS).await;
    let export = first.0.copy_out("COPY ssim TO STDOUT").await.unwrap();
    let file = String::from_utf8(export.try_collect::<Vec<_>>().await.unwrap().concat()).unwrap();
    for round in 0..sized(1, 3) {
        first.run("TRUNCATE legs; DELETE FROM rotations").await;
        let loads = sessions.iter().map(|talk| talk.copy("COPY ssim FROM STDIN", &file));
        let states: Vec<String> = join_all(loads).await.into_iter().map(state).collect();
        assert!(states.iter().all(|it| it == "00000"), "round {round}: {states:?}");
        assert_eq!(first.one("SELECT count(*) FROM legs").await, "40");

        // Each session puts other legs into the same new rotation.
        let assign = async |(number, talk): (usize, &TestClient)| {
            let mut input = String::new();
            for leg in (1..=40).filter(|leg| leg % sessions.len() == number) {
                write!(input, "{}", line(["New 1", "new1"][number % 2], leg)).unwrap();
            }
            talk.copy(LEG_ROTATIONS, &input).await.unwrap();
        };
        join_all(sessions.iter().enumerate().map(assign)).await;
        assert_eq!(first.one("SELECT legs FROM rotations").await, "40");
    }
    let id = first.one("SELECT id FROM legs WHERE flight_number = 1").await;
    let call = format!("CALL delay_leg('{id}', '1 hour')");
    let delay = async |talk: &TestClient| {
        for _ in 0..5 {
            talk.run(&call).await;
        }
    };
    join_all(sessions.iter().map(delay)).await;
    let hours = "SELECT extract(hours FROM departure_time - '2026-03-01 02:00Z') FROM legs WHERE flight_number = 1";
    assert_eq!(first.one(hours).await, (5 * sessions.len()).to_string());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_loads_and_delays_succeed_on_one_node() {
    let sharded = Server::start_with_shards(16);
    for server in [Server::start(), sharded] {
        concurrent_loads_succeed(&join_all((0..4).map(|_| TestClient::strong(&server))).await)
            .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn concurrent_loads_and_delays_succeed_on_a_cluster() {
    let cluster = Cluster::start_with_shards(3, 3);
    concurrent_loads_succeed(
        &join_all([1, 2, 3].map(|it| TestClient::strong(cluster.node(it)))).await,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn long_loads_in_opposite_orders_do_not_deadlock() {
    const ROWS: usize = 40_000;
    let server = Server::start();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    let mut ids: Vec<String> =
        (0..ROWS).map(|it| format!("00000000-0000-4000-8000-{it:012}")).collect();
    let ascending = ids.join("\n");
    ids.reverse();
    let descending = ids.join("\n");
    let copy = "COPY rotations (id) FROM STDIN (ON_CONFLICT ignore)";
    let (first, second) = tokio::join!(one.copy(copy, &ascending), other.copy(copy, &descending));
    assert_eq!(usize::try_from(first.unwrap() + second.unwrap()), Ok(ROWS));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_transactions_cannot_both_create_a_named_rotation() {
    let server = Server::start_sharded();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    one.run(LEGS).await;
    // A renamed rotation frees its name.
    for round in 0..4 {
        for (talk, number) in [(&one, 1), (&other, 2)] {
            talk.run(REPEATABLE).await;
            talk.copy(LEG_ROTATIONS, &line("N", 2 * round + number)).await.unwrap();
        }
        one.run("COMMIT").await;
        assert_eq!(other.attempt("COMMIT").await, "40001");
        assert_eq!(
            one.one("UPDATE rotations SET name = 'old' WHERE name = 'N' RETURNING legs").await,
            "1"
        );
    }
    assert_eq!(one.one("SELECT count(*) FROM rotations").await, "4");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_and_procedures_wait_for_locked_rows() {
    let (_server, one, other) = two_clients().await;
    let id = one.one("SELECT id FROM legs").await;
    let change = async || {
        tokio::time::sleep(PAUSE).await;
        one.run("UPDATE legs SET arrival_time = arrival_time + interval '1 minute'; COMMIT").await;
    };
    let call = format!("CALL delay_leg('{id}', '1 hour')");
    one.run("BEGIN; SELECT FROM legs FOR UPDATE").await;
    tokio::join!(other.run(&call), change());
    one.run("BEGIN; SELECT FROM legs FOR UPDATE").await;
    let (copied, ()) = tokio::join!(other.copy(LEG_ROTATIONS, "R2,LH,1,,FRA,2026-03-01"), change());
    assert_eq!(copied.unwrap(), 1);
    let found = one.one("SELECT rotation_id, arrival_time FROM legs").await;
    assert_eq!(found, format!("{R2}|2026-03-01 10:01:00+00"));
    one.run("BEGIN; SELECT FROM legs FOR UPDATE").await;
    other.run("SET lock_timeout = '100ms'").await;
    other.refused(&call, "55P03").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leg_rotations_checks_overlaps_at_the_end_of_the_file() {
    let (_server, one, _) = two_clients().await;
    one.run(&leg(Some(R2), 2, 8, "FRA", "MUC")).await;
    let assigned = "SELECT rotation_id FROM legs ORDER BY flight_number";
    one.copy(LEG_ROTATIONS, &[line("R2", 1), line("R1", 2)].concat()).await.unwrap();
    assert_eq!(one.rows(assigned).await, [R2, R1]);
    one.run("BEGIN").await;
    one.copy(LEG_ROTATIONS, &[line("R1", 1), line("R2", 2)].concat()).await.unwrap();
    one.run("COMMIT").await;
    assert_eq!(one.rows(assigned).await, [R1, R2]);
    let overlap = one.copy(LEG_ROTATIONS, &[line("R2", 2), line("R2", 1)].concat()).await;
    let error = overlap.unwrap_err();
    let error = error.as_db_error().unwrap();
    assert_eq!((error.code().code(), error.where_()), ("23P01", Some("COPY, line 2")));
    assert_eq!(one.rows(assigned).await, [R1, R2]);
}

#[test]
fn an_updating_copy_keeps_concurrent_changes_to_other_columns() {
    let rounds = sized(40, 150);
    let server = Server::start_sharded();
    server.run("INSERT INTO airplanes (registration) VALUES ('D-A')");
    let copy = |round| {
        format!(
            "COPY airplanes (registration, aircraft_type) FROM STDIN (ON_CONFLICT update);\nD-A\t{}\n\\.\n",
            100 + round
        )
    };
    let increment =
        "UPDATE airplanes SET minimum_ground_time = minimum_ground_time + interval '1 minute';\n";
    let scripts: [String; 2] =
        [(0..rounds).map(copy).collect(), (0..rounds).map(|_| increment).collect()];
    std::thread::scope(|scope| {
        for script in &scripts {
            scope.spawn(|| server.run(script));
        }
    });
    let stored = server.run("SELECT aircraft_type, minimum_ground_time FROM airplanes");
    assert_eq!(stored.trim(), sized("139|00:40:00", "249|02:30:00"));
}
