//! The console's forms and previews take no row locks.

use rotabase_tests::client::TestClient;
use serde_json::json;

use super::{Client, asked, empty};

#[tokio::test]
async fn a_preview_waits_for_no_row_lock() {
    let (server, _) = empty();
    asked(&server, "INSERT INTO airports (code) VALUES ('FRA'); CREATE ROLE anna LOGIN SUPERUSER");
    let client = Client::with_key(&server, "anna");
    let holder = TestClient::to(&server).await;
    holder.run("BEGIN; SELECT FROM airports FOR UPDATE").await;

    let sql = "UPDATE airports SET minimum_ground_time = '1 hour'";
    let preview =
        client.post("/api/change", &json!({"statements": [{"sql": sql}], "preview": true}));
    assert_eq!(preview.status, 200, "{}", preview.body);
}
