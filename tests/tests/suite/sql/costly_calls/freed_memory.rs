//! The memory of a failed statement does not count against the next one.

use rotabase_tests::server::DEADLINE;

use super::Limited;

#[tokio::test]
async fn a_large_value_fits_after_many_small_ones_were_freed() {
    let limited = Limited::start().await;
    let small = "SELECT cardinality(array_agg(repeat('x', 200000) || g)) \
                 FROM generate_series(1, 5000) g";
    assert_eq!(limited.run(small, DEADLINE).await.as_deref(), Ok("53200"));

    let large = "SELECT length(repeat('x', 100000000))";
    assert_eq!(limited.run(large, DEADLINE).await.as_deref(), Ok("100000000"));
}
