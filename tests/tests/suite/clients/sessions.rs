//! Tests of concurrent sessions on one node: advisory locks, cancelling and terminating, and shared plans.

use rotabase_tests::client::sqlstate;
use rotabase_tests::server::Server;
use tokio_postgres::Client;

async fn value<T: for<'a> tokio_postgres::types::FromSql<'a>>(client: &Client, sql: &str) -> T {
    client.query_one(sql, &[]).await.unwrap().get(0)
}

/// Waits until some session is blocked on a lock.
async fn until_blocked(client: &Client) {
    while value::<i64>(client, "SELECT count(*) FROM pg_locks WHERE NOT granted").await == 0 {
        tokio::task::yield_now().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_advisory_lock_is_waited_for_until_its_session_ends() {
    let server = Server::start();
    let (first, second, third) =
        (server.connect().await, server.connect().await, server.connect().await);
    first.batch_execute("SELECT pg_advisory_lock(7)").await.unwrap();
    assert!(!value::<bool>(&second, "SELECT pg_try_advisory_lock(7)").await);
    let pid: i32 = value(&second, "SELECT pg_backend_pid()").await;
    let waiting = tokio::spawn(async move {
        second.batch_execute("SELECT pg_advisory_lock(7)").await.unwrap();
        second
    });
    until_blocked(&third).await;
    let holder: i32 = value(&first, "SELECT pg_backend_pid()").await;
    let blocking: Vec<i32> = value(&third, &format!("SELECT pg_blocking_pids({pid})")).await;
    assert_eq!(blocking, [holder]);
    drop(first);
    let second = waiting.await.unwrap();
    assert!(value::<bool>(&second, "SELECT pg_advisory_unlock(7)").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_for_a_lock_ends_with_a_timeout_a_cancel_and_a_deadlock() {
    let server = Server::start();
    let (first, second) = (server.connect().await, server.connect().await);
    first.batch_execute("SELECT pg_advisory_lock(1)").await.unwrap();
    let error = second
        .batch_execute("SET lock_timeout = '1ms'; SELECT pg_advisory_lock(1)")
        .await
        .unwrap_err();
    assert_eq!(sqlstate(&error), "55P03");
    second.batch_execute("RESET lock_timeout; SELECT pg_advisory_lock(2)").await.unwrap();
    let pid: i32 = value(&second, "SELECT pg_backend_pid()").await;
    let waiting = tokio::spawn(async move {
        let error = second.batch_execute("SELECT pg_advisory_lock(1)").await.unwrap_err();
        (sqlstate(&error).to_owned(), second)
    });
    until_blocked(&first).await;
    let error = first.batch_execute("SELECT pg_advisory_lock(2)").await.unwrap_err();
    assert_eq!(sqlstate(&error), "40P01");
    assert!(value::<bool>(&first, &format!("SELECT pg_cancel_backend({pid})")).await);
    assert_eq!(waiting.await.unwrap().0, "57014");
}

#[tokio::test]
async fn a_deadlock_with_a_row_lock_fails_the_wait_for_the_advisory_lock() {
    let server = Server::start();
    let (first, second) = (server.connect().await, server.connect().await);
    let lock_row = "SELECT FROM airports FOR UPDATE";
    first.batch_execute("INSERT INTO airports (code) VALUES ('FRA')").await.unwrap();
    first.batch_execute(&format!("SET lock_timeout = '20s'; BEGIN; {lock_row}")).await.unwrap();
    second.batch_execute("BEGIN; SELECT pg_advisory_xact_lock(1)").await.unwrap();

    let victim = async {
        let error = first.batch_execute("SELECT pg_advisory_xact_lock(1)").await.unwrap_err();
        first.batch_execute("ROLLBACK").await.unwrap();
        error
    };
    let (error, locked) = tokio::join!(victim, second.batch_execute(lock_row));
    assert_eq!(sqlstate(&error), "40P01");
    locked.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pg_terminate_backend_ends_another_session() {
    let server = Server::start();
    let (first, second) = (server.connect().await, server.connect().await);
    let pid: i32 = value(&second, "SELECT pg_backend_pid()").await;
    assert!(value::<bool>(&first, &format!("SELECT pg_terminate_backend({pid})")).await);
    let error = loop {
        if let Err(error) = second.batch_execute("SELECT 1").await {
            break error;
        }
    };
    assert!(second.is_closed() || sqlstate(&error) == "57P01", "{error}");
    while value::<i64>(&first, "SELECT count(*) FROM pg_stat_activity").await > 1 {
        tokio::task::yield_now().await;
    }
}

/// Sessions that prepare the same text share its plan, unless their settings change how it binds.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shared_plans_respect_session_settings() {
    const TEXT: &str = "SELECT (date '01/02/2026' - date '2026-01-01')::bigint, \
                        extract(epoch FROM timestamptz '2026-01-01 00:00')::bigint - 1767225600, \
                        (SELECT count(*) FROM known)";
    let server = Server::start();
    let owner = server.connect().await;
    owner
        .batch_execute("CREATE VIEW known AS SELECT 1 AS n")
        .await
        .expect("a view of the schema that all sessions search");
    let mut kept = Vec::new();
    for (settings, expected) in [
        ("", (1, 0, 1)),
        ("SET datestyle = 'ISO, DMY'", (31, 0, 1)),
        ("SET timezone = 'Asia/Tokyo'", (1, -9 * 3600, 1)),
        ("SET datestyle = 'ISO, MDY'", (1, 0, 1)),
    ] {
        let client = server.connect().await;
        client.batch_execute(settings).await.unwrap();
        let prepared = client.prepare(TEXT).await.unwrap();
        kept.push((client, prepared, expected));
    }
    let check = async |views: i64| {
        for (client, prepared, expected) in &kept {
            let row = client.query_one(prepared, &[]).await.unwrap();
            let found: (i64, i64, i64) = (row.get(0), row.get(1), row.get(2));
            assert_eq!(found, (expected.0, expected.1, views));
        }
    };
    check(1).await;
    owner
        .batch_execute("CREATE OR REPLACE VIEW known AS SELECT 1 AS n UNION ALL SELECT 2")
        .await
        .unwrap();
    check(2).await;
}
