//! A change of roles that commits together with rows stays atomic and valid while its COMMIT waits.

use std::time::Duration;

use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::Cluster;
use tokio::time::{Instant, sleep};

use super::REPEATABLE;

/// Waits until the catalog has a pending change, or has none. Discarding one takes up to two minutes.
async fn wait_for_pending(cluster: &Cluster, is_wanted: bool) {
    let (file, started) = (cluster.data(1).join("catalog.json"), Instant::now());
    while std::fs::read_to_string(&file).unwrap().contains("\"pending\"") != is_wanted {
        assert!(started.elapsed() < Duration::from_secs(150), "pending is not {is_wanted}");
        sleep(Duration::from_millis(50)).await;
    }
}

/// Runs `meanwhile` while the COMMIT of a GRANT and an UPDATE waits for a row lock. Returns the COMMIT's SQLSTATE.
async fn delayed_commit(cluster: &Cluster, meanwhile: impl Future<Output = ()>) -> String {
    let node = cluster.node(1);
    let (writer, locker) = (TestClient::to(node).await, TestClient::to(node).await);
    writer
        .run("CREATE ROLE planners; CREATE ROLE anna; INSERT INTO airports (code) VALUES ('AAA')")
        .await;
    writer
        .run_all(&[REPEATABLE, "GRANT planners TO anna; UPDATE airports SET time_zone = 'UTC'"])
        .await;
    locker.run("BEGIN; SELECT code FROM airports FOR UPDATE NOWAIT").await;
    let release = async {
        wait_for_pending(cluster, true).await;
        meanwhile.await;
        locker.run("ROLLBACK").await;
    };
    tokio::join!(writer.attempt("COMMIT"), release).0
}

#[tokio::test]
async fn role_that_a_committing_transaction_grants_cannot_be_dropped() {
    let cluster = Cluster::start(1);
    let other = TestClient::to(cluster.node(1)).await;
    let dropping = async {
        other.refused("DROP ROLE planners", "40001").await;
        other.run_all(&["CREATE ROLE unrelated", "DROP ROLE unrelated"]).await;
    };
    assert_eq!(delayed_commit(&cluster, dropping).await, "00000");
}

#[tokio::test]
#[ignore = "slow"]
async fn commit_fails_after_its_grant_was_discarded() {
    let cluster = Cluster::start(1);
    assert_eq!(delayed_commit(&cluster, wait_for_pending(&cluster, false)).await, "40001");
    let reader = TestClient::strong(cluster.node(1)).await;
    assert_eq!(reader.one("SELECT count(time_zone) FROM airports").await, "0");
    reader.run("SELECT * FROM changes; SELECT * FROM events").await;
}
