//! A cast to `jsonb` draws on the pool once for its result.

use rotabase_tests::server::DEADLINE;

use super::Limited;

#[tokio::test]
async fn a_parsed_value_is_reserved_once() {
    let limited = Limited::start().await;
    // The value has 73 MB. The pool has 268 MB, and a reservation takes twice the size.
    let sql = "SELECT ('[' || repeat('1e131071,', 560) || '1]')::jsonb IS NULL";
    assert_eq!(limited.run(sql, DEADLINE).await.as_deref(), Ok("f"));
}
