//! The verdict functions on large inputs, under a memory limit and a timeout.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

use super::{effects, verdicts};

/// Inserts `legs` legs from FRA to MUC, one every two hours, spread over `rotations` rotations in order.
async fn insert_schedule(session: &TestClient, rotations: u64, legs: u64) -> String {
    let rotation = |number: &str| format!("lpad(({number})::text, 32, '0')::uuid");
    let ids = format!("SELECT {} FROM generate_series(1, {rotations}) n", rotation("n"));
    session.run(&format!("INSERT INTO rotations (id) {ids}")).await;
    let rotation = rotation(&format!("1 + n / {}", legs / rotations));
    let insert = format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, \
           arrival_airport, departure_time, arrival_time) \
         SELECT {rotation}, 'RB', 1 + n % 12, date '2026-01-01' + n / 12, 'FRA', 'MUC', \
           timestamptz '2026-01-01Z' + n * interval '2 hours', \
           timestamptz '2026-01-01 01:00Z' + n * interval '2 hours' \
         FROM generate_series(0, {legs} - 1) n"
    );
    session.change(&insert).await
}

#[tokio::test]
async fn causes_for_an_airplane_with_thousands_of_rotations() {
    let server = Server::start_with(&["--set", "work_bytes=16777216"]);
    let session = TestClient::to(&server).await;
    insert_schedule(&session, 2000, 2000).await;
    session.run("INSERT INTO airplanes (registration) VALUES ('D-A')").await;
    let assign = "INSERT INTO airplane_rotations (registration, rotation_id) SELECT 'D-A', id FROM rotations";
    let change = session.change(assign).await;
    let causes = "SELECT kind, change_id, count(*) FROM violation_causes() GROUP BY 1, 2";
    assert_eq!(session.rows(causes).await, [format!("continuity|{change}|1999")]);
    assert_eq!(effects(&session, &change).await, ["appeared|continuity|1999"]);
}

/// The limit is small enough that every step works in several batches.
#[tokio::test]
#[ignore = "slow"]
async fn effects_of_a_large_delete() {
    let server = Server::start_with(&["--set", "work_bytes=16777216"]);
    let session = TestClient::to(&server).await;
    let insert = insert_schedule(&session, 2000, 12_000).await;
    let causes = "SELECT change_id, count(*) FROM violation_causes() GROUP BY 1";
    assert_eq!(session.rows(causes).await, [format!("{insert}|10000")]);
    let renumber = session.change("UPDATE legs SET flight_number = 1").await;
    let delete = session.change("DELETE FROM legs").await;
    assert_eq!(effects(&session, &insert).await, ["appeared|continuity|10000"]);
    assert_eq!(effects(&session, &renumber).await, ["appeared|designator|12000"]);
    let ended = ["ended|continuity|10000", "ended|designator|12000"];
    assert_eq!(effects(&session, &delete).await, ended);
}

#[tokio::test]
async fn calls_in_one_statement_share_its_memory_limit() {
    let server = Server::start_with(&["--set", "work_bytes=4194304"]);
    let session = TestClient::to(&server).await;
    let change = insert_schedule(&session, 20, 3000).await;
    // Each call keeps its result while the calls nested in it run.
    let nested = |depth: usize| {
        (0..depth).fold("true".to_owned(), |inner, level| {
            let argument = if level + 1 == depth {
                format!("'{change}'")
            } else {
                format!("CASE WHEN v{}.kind <> '' THEN '{change}'::uuid END", level + 1)
            };
            format!("(SELECT {inner} FROM violations_of_change({argument}) v{level} LIMIT 1)")
        })
    };
    assert_eq!(session.one(&format!("SELECT {}", nested(2))).await, "t");
    session.refused(&format!("SELECT {}", nested(10)), "53200").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn verdict_functions_obey_the_memory_limit_and_the_timeout() {
    let mut server = Server::start();
    let change = insert_schedule(&TestClient::to(&server).await, 1, 20_000).await;
    let query = format!("SELECT count(*) FROM violations_of_change('{change}')");
    let queries = [&query, "SELECT count(*) FROM violation_causes()"];
    let session = TestClient::to(&server).await;
    session.run("SET statement_timeout = 2").await;
    for query in queries.into_iter().chain(["SELECT count(*) FROM leg_history"]) {
        session.refused(query, "57014").await;
    }
    server.terminate();
    let small = Server::start_on(server.data(), &["--set", "work_bytes=1048576"]);
    let session = TestClient::to(&small).await;
    for query in queries {
        session.refused(query, "53200").await;
    }
    // A change is stored even if its verdict exceeds the limit.
    session.run("SET rotabase.verdict = on").await;
    session.run("INSERT INTO airports (code, minimum_ground_time) VALUES ('MUC', '2 hours')").await;
    let notices = verdicts(&session);
    assert!(matches!(&*notices, [warning] if warning.contains("out of memory")), "{notices:?}");
    assert_eq!(session.one("SELECT count(*) FROM ground_time_violations").await, "19999");
}
