//! Statements that run again after a concurrent write, instead of failing.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::{R1, leg, two_clients, uuid};
use rotabase_tests::server::Server;

const AIRPORTS: &str = "INSERT INTO airports (code) VALUES ('FRA'), ('MUC')";

const MINUTES: &str =
    "SELECT extract(epoch FROM minimum_ground_time)::int / 60 FROM airports ORDER BY code";

fn raise(code: &str) -> String {
    format!(
        "UPDATE airports SET minimum_ground_time = minimum_ground_time + '1 minute' WHERE code = '{code}'"
    )
}

/// Runs `waiting`, and once it waits for a lock of `holder`, runs `releasing` there. Returns the rows of `waiting`.
pub(super) async fn run_behind(
    (waiter, waiting): (&TestClient, &str),
    (holder, releasing): (&TestClient, &[&str]),
) -> Vec<String> {
    let process = waiter.one("SELECT pg_backend_pid()").await;
    tokio::join!(waiter.rows(waiting), run_when_blocking(holder, &process, releasing)).0
}

pub(super) async fn run_when_blocking(holder: &TestClient, process: &str, statements: &[&str]) {
    let is_blocking = format!("SELECT pg_backend_pid() = ANY (pg_blocking_pids({process}))");
    while holder.one(&is_blocking).await != "t" {
        tokio::time::sleep(std::time::Duration::from_millis(5)).await;
    }
    holder.run_all(statements).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn writes_in_opposite_orders_never_fail_in_autocommit() {
    let server = Server::start_sharded();
    let clients = join_all((0..8).map(|_| TestClient::to(&server))).await;
    clients[0].run(AIRPORTS).await;

    let orders = [["FRA", "MUC"], ["MUC", "FRA"]].into_iter().cycle();
    join_all(clients.iter().zip(orders).enumerate().map(|(number, (talk, codes))| async move {
        let [first, second] = codes.map(raise);
        let both = format!("WITH a AS ({first}) {second}");
        talk.run("SET default_transaction_isolation = 'repeatable read'").await;
        for round in 0..10 {
            let key = format!("SET rotabase.idempotency_key = '{number} {round}'");
            talk.run_all(&[&key, &both, &key]).await;
            talk.refused(&both, "23505").await;
        }
    }))
    .await;

    assert_eq!(clients[0].rows(MINUTES).await, ["80", "80"]);
}

#[tokio::test]
async fn a_deleted_rotation_can_gain_legs_and_airplanes_meanwhile() {
    let server = Server::start_sharded();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    let id = uuid(1);
    let create = format!("INSERT INTO rotations (id) VALUES ('{id}')");
    other.run_all(&[AIRPORTS, &create, "SELECT pg_advisory_lock(1)"]).await;

    let both = format!(
        "WITH a AS ({} RETURNING pg_advisory_xact_lock(1)) DELETE FROM rotations",
        raise("FRA")
    );
    let fill = format!(
        "INSERT INTO airplanes (registration, rotation_id) VALUES ('A', '{id}');
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport,
            arrival_airport, departure_time, arrival_time)
         VALUES ('{id}', 'LH', 1, '2026-03-01', 'FRA', 'MUC', '2026-03-01 01:00Z', '2026-03-01 02:00Z')"
    );
    run_behind((&one, &both), (&other, &[&fill, "SELECT pg_advisory_unlock(1)"])).await;

    assert_eq!(one.rows(MINUTES).await, ["1", "0"]);
    assert_eq!(one.one("SELECT count(*) FROM open_legs").await, "1");
    assert_eq!(one.one("SELECT count(*) FROM airplane_rotations").await, "0");
}

#[tokio::test]
async fn a_query_string_waits_for_the_rows_of_a_with() {
    let server = Server::start_sharded();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    one.run_all(&[AIRPORTS, "CREATE TEMP TABLE runs (n int)"]).await;
    other.run_all(&["BEGIN", "SELECT FROM airports FOR UPDATE", &raise("FRA")]).await;

    let string = format!(
        "INSERT INTO runs VALUES (1);
         WITH r AS (INSERT INTO runs VALUES (2)), a AS ({}) {}; SELECT n FROM runs ORDER BY n",
        raise("FRA"),
        raise("MUC")
    );
    let runs = run_behind((&one, &string), (&other, &["COMMIT"])).await;

    assert_eq!(runs, ["1", "2"]);
    assert_eq!(one.rows(MINUTES).await, ["2", "1"]);
}

#[tokio::test]
async fn only_the_last_run_affects_the_session() {
    let server = Server::start();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    one.run_all(&[AIRPORTS, "SET my.flag = 'unset'"]).await;

    // The first run warns of the unit, and then either sets the flag or fails.
    for (revision, returned) in
        [(1, "set_config('my.flag', 'set', false)"), (2, "1 / (revision - 3)")]
    {
        other.run_all(&["BEGIN", "SELECT FROM airports FOR UPDATE", &raise("FRA")]).await;
        let string = format!(
            "UPDATE airports SET minimum_ground_time = '30 seconds'
             WHERE code = 'FRA' AND revision = {revision} RETURNING {returned}; SHOW my.flag"
        );

        assert_eq!(run_behind((&one, &string), (&other, &["COMMIT"])).await, ["unset"]);
        assert_eq!(one.notices(), []);
    }
}

#[tokio::test]
async fn a_with_waits_for_its_rows_before_it_reports_a_violation() {
    let server = Server::start_sharded();
    let (one, other) = (TestClient::strong(&server).await, TestClient::strong(&server).await);
    one.run_all(&[AIRPORTS, "INSERT INTO airplanes (registration) VALUES ('A')"]).await;

    for (number, locked, rest) in
        [(1, "airports", ""), (2, "airplanes", ""), (3, "airports", "; SELECT WHERE false")]
    {
        let id = uuid(number);
        let create = format!("INSERT INTO rotations (id) VALUES ('{id}')");
        other.run_all(&["BEGIN", &format!("SELECT FROM {locked} FOR UPDATE"), &create]).await;
        let both = format!(
            "WITH a AS (UPDATE {locked} SET revision = revision + 1)
             INSERT INTO airplanes (registration, rotation_id) VALUES ('B{number}', '{id}'){rest}"
        );
        run_behind((&one, &both), (&other, &["COMMIT"])).await;
    }

    assert_eq!(one.one("SELECT count(*) FROM airplane_rotations").await, "3");
}

#[tokio::test]
async fn a_random_key_does_not_repeat_an_upsert_for_each_concurrent_write() {
    let server = Server::start();
    let clients = join_all((0..3).map(|_| TestClient::strong(&server))).await;
    clients[0].run("INSERT INTO rotations (name) VALUES ('R')").await;
    clients[1].run("SELECT pg_advisory_lock(1)").await;
    clients[2].run("SELECT pg_advisory_lock(2)").await;
    let process = clients[0].one("SELECT pg_backend_pid()").await;

    // Each run waits for the lock of the revision that it has read, whose holder then changes the rotation.
    let upsert = "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin,
            departure_airport, arrival_airport, departure_time, arrival_time)
        SELECT gen_random_uuid(), id, 'LH', revision, '2026-03-01', 'FRA', 'MUC',
            '2026-03-01 01:00Z', '2026-03-01 02:00Z' FROM rotations
        ON CONFLICT (id) DO UPDATE SET flight_number = 9
        RETURNING pg_advisory_xact_lock(flight_number); SELECT";
    let change = ["UPDATE rotations SET name = name || 'x'", "SELECT pg_advisory_unlock_all()"];
    let changes = clients[1..].iter().map(|holder| run_when_blocking(holder, &process, &change));
    tokio::join!(clients[0].run(upsert), join_all(changes));

    assert_eq!(clients[0].one("SELECT flight_number FROM legs").await, "2");
}

/// Each run of the UPDATE stops at the advisory lock of the newest leg, and the rotation then gains another one.
#[tokio::test]
async fn steady_inserts_do_not_repeat_a_statement_for_ever() {
    let (_server, one, other) = two_clients().await;
    one.run("SET lock_timeout = '20s'; BEGIN").await;
    other.run("SELECT pg_advisory_lock(n) FROM generate_series(1, 3) n").await;

    let inserts = async {
        for flight in 1..=2 {
            let waiting =
                format!("SELECT count(*) FROM pg_locks WHERE objid = {flight} AND NOT granted");
            while other.one(&waiting).await == "0" {
                tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            }
            other.run(&leg(Some(R1), flight + 1, 10 + flight, "FRA", "MUC")).await;
            other.run(&format!("SELECT pg_advisory_unlock({flight})")).await;
        }
    };
    let update =
        "UPDATE legs SET aircraft_type = '321' RETURNING pg_advisory_xact_lock(flight_number)";
    tokio::join!(one.run(update), inserts);

    assert_eq!(one.one("COMMIT; SELECT count(aircraft_type) FROM legs").await, "2");
}

#[tokio::test]
async fn a_delete_cascades_to_the_assignment_of_the_former_lock_holder() {
    let (_server, one, other) = two_clients().await;
    let assign = format!("INSERT INTO airplane_rotations VALUES ('D-AIZA', '{R1}')");
    other.run_all(&["BEGIN; SELECT FROM rotations FOR UPDATE", &assign]).await;

    one.run("BEGIN").await;
    run_behind((&one, "DELETE FROM rotations; COMMIT"), (&other, &["COMMIT"])).await;
    assert_eq!(one.one("SELECT count(*) FROM airplane_rotations").await, "0");
}
