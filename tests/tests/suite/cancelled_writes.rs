//! Tests that a cancelled write either succeeds or stores nothing.

use std::time::Instant;

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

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
            tokio::time::sleep(duration * step / STEPS).await;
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
