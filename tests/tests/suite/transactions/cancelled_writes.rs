//! Tests that a cancelled write either succeeds or stores nothing.

use std::time::{Duration, Instant};

use futures::future::join_all;
use rotabase_tests::client::{TestClient, state};
use rotabase_tests::cluster::Cluster;
use rotabase_tests::server::Server;
use tokio::time::{sleep, timeout};

use super::reservation::{Reservation, SLEEP};

/// The number of points in a statement's duration at which it is cancelled.
const STEPS: u32 = 16;

/// Cancels an INSERT, with this text around it, at many points. Compares each outcome with the stored rows.
async fn check_outcomes(prefix: &str, suffix: &str) {
    let server = Server::start_sharded();
    let (writer, observer) = (TestClient::to(&server).await, TestClient::strong(&server).await);
    let cancel = writer.one("SELECT 'SELECT pg_cancel_backend(' || pg_backend_pid() || ')'").await;
    let insert = |name: u32| {
        format!(
            "{prefix} INSERT INTO rotations (name) SELECT '{name}' FROM generate_series(1, 100) {suffix}"
        )
    };
    let began = Instant::now();
    writer.run(&insert(STEPS)).await;
    let duration = began.elapsed();
    for step in 0..STEPS {
        let sql = insert(step);
        let (state, ()) = tokio::join!(writer.attempt(&sql), async {
            sleep(duration * step / STEPS).await;
            observer.run(&cancel).await;
        });
        let count = format!("SELECT count(*) FROM rotations WHERE name = '{step}'");
        let rows = observer.one(&count).await;
        let outcome = (state.as_str(), rows.as_str());
        assert!(matches!(outcome, ("00000", "100") | ("57014", "0")), "{sql}: {outcome:?}");
    }
}

#[tokio::test]
async fn returning_reports_the_real_outcome() {
    check_outcomes("", "RETURNING id").await;
}

#[tokio::test]
async fn explain_analyze_reports_the_real_outcome() {
    check_outcomes("EXPLAIN ANALYZE", "").await;
}

const ROTATION: &str = "'00000000-0000-4000-8000-000000000001'";

/// The pause before each cancel request, in which a write usually reaches its queue.
const PAUSE: Duration = Duration::from_millis(100);

/// Less than the time after which a queued write gives up by itself.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(25);

/// Returns an INSERT of a leg into [`ROTATION`], with one more column.
fn add_leg(column: &str, value: &str) -> String {
    format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, \
         arrival_airport, departure_time, arrival_time, {column}) VALUES ({ROTATION}, 'LH', 1, \
         '2027-03-01', 'FRA', 'MUC', '2027-03-01 06:00Z', '2027-03-01 07:00Z', {value})"
    )
}

/// Cancels the statements of session `pid` until `write` ends.
async fn cancelled<T>(observer: &TestClient, pid: &str, write: impl Future<Output = T>) -> T {
    let mut write = std::pin::pin!(timeout(WITHDRAWAL_TIMEOUT, write));
    loop {
        if let Ok(ended) = timeout(PAUSE, &mut write).await {
            return ended.expect("the cancellation ends the wait");
        }
        observer.run(&format!("SELECT pg_cancel_backend({pid})")).await;
    }
}

/// Cancels each kind of write to [`ROTATION`], which another statement has reserved.
async fn cancel_waiting_writes(server: &Server) {
    let (writer, observer) = (TestClient::to(server).await, TestClient::to(server).await);
    let pid = writer.one("SELECT pg_backend_pid()").await;
    let insert = add_leg("service_type", "'J'");
    let many_shards = format!(
        "INSERT INTO rotations (id) SELECT gen_random_uuid() FROM generate_series(1, 20) \
         UNION ALL SELECT {ROTATION}::uuid ON CONFLICT DO NOTHING"
    );

    for sql in [
        insert.clone(),
        add_leg("id", "gen_random_uuid()"),
        many_shards,
        format!("{insert} RETURNING id::text"),
        format!("SET LOCAL rotabase.idempotency_key = 'k'; {insert}"),
    ] {
        assert_eq!(cancelled(&observer, &pid, writer.attempt(&sql)).await, "57014", "{sql}");
    }

    writer.run_all(&["BEGIN", &insert]).await;
    assert_eq!(cancelled(&observer, &pid, writer.attempt("COMMIT")).await, "57014");

    let prepared = writer.0.prepare(&insert).await.unwrap();
    let pipelined = join_all((0..3).map(|_| writer.0.execute(&prepared, &[])));
    for result in cancelled(&observer, &pid, pipelined).await {
        assert_eq!(state(result), "57014");
    }
}

async fn check_withdrawals(servers: &[&Server]) {
    let holder = TestClient::to(servers[0]).await;
    holder.run(&format!("INSERT INTO rotations (id) VALUES ({ROTATION})")).await;

    let reserve = format!("WITH u AS (UPDATE rotations SET name = 'held') SELECT {SLEEP}");
    let reservation = Reservation::take(servers[0], reserve, ROTATION.trim_matches('\'')).await;
    for server in servers {
        cancel_waiting_writes(server).await;
    }
    reservation.cancel().await;

    // This leg follows the cancelled ones in the queue, and would overlap each of them.
    holder.run(&add_leg("service_type", "'C'")).await;
    assert_eq!(holder.one("SELECT count(*) FROM rotations").await, "1");
}

#[tokio::test]
async fn a_waiting_write_is_withdrawn() {
    check_withdrawals(&[&Server::start_sharded()]).await;
}

#[tokio::test]
async fn a_waiting_write_is_withdrawn_from_a_remote_leader() {
    // At least one of the nodes does not lead the shard.
    let cluster = Cluster::start_with_shards(3, 1);
    check_withdrawals(&[cluster.node(1), cluster.node(2)]).await;
}
