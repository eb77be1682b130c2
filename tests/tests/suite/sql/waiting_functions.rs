//! Functions that wait for a lock or a time must not delay other sessions. Debug builds also assert that they run on a
//! thread that may block.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::two_clients;
use rotabase_tests::server::Server;

#[tokio::test]
async fn waiting_function_works_in_every_clause() {
    let (_server, client, _) = two_clients().await;
    let wait = "concat(pg_sleep(0.001), pg_advisory_xact_lock(1))";
    for sql in [
        "SELECT {} FROM airports WHERE code = 'FRA'",
        "SELECT code FROM airports WHERE code = 'FRA' || {}",
        "SELECT code FROM airports WHERE code = 'FRA' LIMIT length({})",
        "SELECT count(*), {} FROM legs",
        "SELECT code FROM airports FOR SYSTEM_TIME AS OF (now()::text || {})::timestamptz",
        "SELECT {} FROM airports WHERE code = 'FRA' FOR UPDATE",
        "INSERT INTO rotations (name) VALUES ('a' || {})",
        "INSERT INTO rotations (name) VALUES ('b') RETURNING {}",
        "INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT (code) DO UPDATE SET time_zone = 'UTC' || {} WHERE {} = ''",
        "UPDATE airports SET time_zone = 'UTC' || {} WHERE code = 'MUC'",
        "DELETE FROM airports WHERE code = 'MUC' AND version = length({})",
        "CALL chain_open_legs('XX' || {})",
        "PREPARE p (text) AS SELECT $1; EXECUTE p ({}); DEALLOCATE p",
    ] {
        // Repeated statements take the paths for quick plans.
        for _ in 0..3 {
            client.run(&sql.replace("{}", wait)).await;
        }
    }
}

#[tokio::test]
async fn holder_of_a_lock_works_while_more_sessions_wait_than_queries_can_run() {
    let server = Server::start();
    let holder = TestClient::to(&server).await;
    let lock = "SELECT pg_advisory_xact_lock(hashtext(code)) FROM airports WHERE code = 'FRA'";
    holder.run_all(&["INSERT INTO airports (code) VALUES ('FRA')", "BEGIN", lock]).await;
    let waiters = join_all((0..140).map(|_| TestClient::to(&server))).await;
    let hold = async {
        while holder.one("SELECT count(*) FROM pg_locks WHERE NOT granted").await != "140" {}
        let newcomer = TestClient::to(&server).await;
        newcomer.run("SET statement_timeout = 50").await;
        newcomer.refused(lock, "57014").await;
        holder.run("COMMIT").await;
    };
    tokio::join!(join_all(waiters.iter().map(|waiter| waiter.run(lock))), hold);
}
