//! Tests of `repair_routing`. The solver's crate compares its plans with brute force.

use rotabase_tests::disruption::{Disruption, VIOLATIONS_AND_OPEN_LEGS};
use rotabase_tests::server::Server;

use super::TestClient;

#[tokio::test]
async fn a_preview_equals_the_outcome_and_a_second_repair_changes_nothing() {
    const ROUTING: &str = "SELECT id, registration FROM airplane_legs ORDER BY id";
    let (server, instance) =
        (Server::start_sharded(), Disruption { seed: 3, airplanes: 12, days: 2, breakdowns: 3 });
    server.psql(&instance.schedule()).expect_success();
    let client = TestClient::to(&server).await;
    assert_eq!(client.one(VIOLATIONS_AND_OPEN_LEGS).await, "0|0");
    let before = client.rows(ROUTING).await;
    client.run(&format!("BEGIN; {} {}", instance.breakdowns(), instance.repair())).await;
    let previewed = client.rows(ROUTING).await;
    assert_ne!(previewed, before);
    client.run(&format!("ROLLBACK; {}", instance.breakdowns())).await;
    for _ in 0..2 {
        client.run(&instance.repair()).await;
        assert_eq!(client.rows(ROUTING).await, previewed);
    }
    assert_eq!(client.one("SELECT count(*) FROM schedule_violations").await, "0");
}
