//! A server whose address space is so small that the stacks of its threads compete with its heap.

use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;

use super::{Limited, outcome};

const CAP: &str = "--as=1073741824";

const CLIENTS: usize = 8;

#[tokio::test]
async fn the_default_limits_fit_in_the_address_space() {
    let limited = Limited::start_with(CAP, 0).await;
    let clients = join_all((0..CLIENTS).map(|_| limited.server.connect())).await;

    for sql in [
        "SELECT regexp_match('a', repeat('(a)', 90000) || pg_backend_pid())",
        "SELECT array_agg(repeat('x', 200000) || g) IS NULL FROM generate_series(1, 5000) g",
        "SELECT string_agg(repeat('x', 200000), '') IS NULL FROM generate_series(1, 5000)",
    ] {
        let outcomes = join_all(clients.iter().map(|client| outcome(client, sql))).await;
        assert!(outcomes.iter().all(|it| it == "null" || it == "53200"), "{sql}: {outcomes:?}");
    }

    // The largest value that the pool admits must fit beside the space of the freed small ones.
    for megabytes in (5..=130).rev().step_by(5) {
        let sql = format!("SELECT repeat('x', {megabytes}000000) IS NULL");
        let outcome = outcome(&limited.caller, &sql).await;
        assert!(outcome == "f" || (outcome == "53200" && megabytes > 5), "{sql}: {outcome}");
    }
}

#[tokio::test]
async fn sessions_that_wait_for_a_lock_leave_a_thread_to_its_holder() {
    let limited = Limited::start_with(CAP, 0).await;
    let clients = join_all((0..CLIENTS).map(|_| limited.server.connect())).await;
    assert_eq!(outcome(&limited.caller, "SELECT pg_try_advisory_lock(1)").await, "t");

    let wait = |client| outcome(client, "SELECT pg_advisory_xact_lock(1)");
    let mut waiters: FuturesUnordered<_> = clients.iter().map(wait).collect();
    assert_eq!(waiters.next().await.as_deref(), Some("53400"));

    assert_eq!(outcome(&limited.caller, "SELECT pg_advisory_unlock(1)").await, "t");
    assert!(waiters.collect::<Vec<_>>().await.iter().any(String::is_empty));
}

#[tokio::test]
async fn a_memory_limit_that_cannot_fit_is_reported() {
    let limited = Limited::start_with(CAP, 500 << 20).await;
    assert!(limited.server.log().contains("does not fit in the address space"));
}
