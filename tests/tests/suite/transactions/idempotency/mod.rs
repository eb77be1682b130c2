//! Idempotency keys: a retry never applies a change twice.

mod blind_retries;
mod durability;
mod statements;

use rotabase_tests::client::TestClient;

const CONSTRAINT: &str = "changes_idempotency_key";

fn set_key(key: &str) -> String {
    format!("SET rotabase.idempotency_key = '{key}'")
}

fn is_duplicate(error: &tokio_postgres::Error) -> bool {
    error.as_db_error().and_then(|error| error.constraint()) == Some(CONSTRAINT)
}

async fn shown_key(client: &TestClient) -> String {
    client.one("SHOW rotabase.idempotency_key").await
}

/// Asserts that `sql` fails because its key is used. Returns the detail.
async fn assert_duplicate(client: &TestClient, sql: &str) -> String {
    let error = client.refused(sql, "23505").await;
    assert_eq!(error.constraint(), Some(CONSTRAINT), "{sql}: {error:?}");
    error.detail().expect("a detail").to_owned()
}
