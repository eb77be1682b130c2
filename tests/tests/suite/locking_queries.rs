//! `FOR UPDATE` in subqueries, views, `WITH` queries, cursors and `COPY … TO`.

use futures::TryStreamExt as _;
use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::two_clients;
use rotabase_tests::server::Server;

/// The airports and airplanes that no other transaction has locked.
async fn unlocked(talk: &TestClient) -> String {
    let mut keys = talk.rows("SELECT code FROM airports ORDER BY 1 FOR UPDATE SKIP LOCKED").await;
    keys.extend(talk.rows("SELECT registration FROM airplanes FOR UPDATE SKIP LOCKED").await);
    keys.join(" ")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nested_locking_clauses_lock_their_rows() {
    let (_server, one, other) = two_clients().await;
    let fra = "SELECT code FROM airports WHERE code = 'FRA'";
    one.run(&format!("CREATE VIEW plain AS {fra}; CREATE VIEW locking AS {fra} FOR UPDATE")).await;
    for sql in [
        format!("SELECT * FROM ({fra} FOR UPDATE) a"),
        format!("SELECT * FROM ({fra}) a FOR UPDATE"),
        format!("SELECT ({fra} FOR SHARE)"),
        format!("SELECT code FROM airports WHERE code IN ({fra} FOR UPDATE)"),
        format!("WITH a AS ({fra} FOR UPDATE) SELECT * FROM a"),
        format!("WITH a AS ({fra}) SELECT code FROM airports JOIN a USING (code) FOR UPDATE"),
        format!("WITH a AS ({fra}) SELECT (SELECT code FROM airports NATURAL JOIN a FOR UPDATE)"),
        format!("DECLARE c CURSOR FOR {fra} FOR UPDATE; FETCH c"),
        format!("INSERT INTO rotations (name) SELECT * FROM ({fra} FOR UPDATE) a RETURNING name"),
        format!("UPDATE rotations SET name = ({fra} FOR UPDATE) WHERE name = 'R1' RETURNING name"),
        format!("WITH a AS ({fra} FOR UPDATE), d AS (DELETE FROM legs USING a) SELECT * FROM a"),
        "SELECT * FROM plain FOR UPDATE".to_owned(),
        "SELECT * FROM locking".to_owned(),
        "SELECT * FROM locking FOR UPDATE".to_owned(),
        "SELECT code FROM plain JOIN airplanes p ON p.registration < code FOR UPDATE OF plain"
            .to_owned(),
        "SELECT * FROM (SELECT code FROM airports ORDER BY 1 LIMIT 1 FOR UPDATE) a".to_owned(),
    ] {
        one.run("BEGIN").await;
        assert_eq!(one.one(&sql).await, "FRA", "{sql}");
        assert_eq!(unlocked(&other).await, "MUC D-AIZA", "{sql}");
        one.run("ROLLBACK").await;
    }
    one.run("BEGIN").await;
    let copy = one.0.copy_out(&format!("COPY ({fra} FOR UPDATE) TO STDOUT")).await.unwrap();
    assert_eq!(copy.try_collect::<Vec<_>>().await.unwrap().concat(), b"FRA\n");
    assert_eq!(unlocked(&other).await, "MUC D-AIZA");
    one.run("SELECT FROM plain LEFT JOIN airplanes ON registration < code FOR UPDATE").await;
    assert_eq!(unlocked(&other).await, "MUC");
    other.refused("SELECT (SELECT code FROM plain FOR UPDATE NOWAIT)", "55P03").await;
    one.run("ROLLBACK").await;
    // Outside a transaction, the locks end with the statement.
    one.run("SELECT * FROM locking").await;
    assert_eq!(unlocked(&other).await, "FRA MUC D-AIZA");
    assert!(!one.one("EXPLAIN ANALYZE SELECT * FROM locking").await.contains("lock_rows"));
    one.refused("BEGIN READ ONLY; SELECT * FROM locking", "25006").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queue_in_one_statement_gives_each_job_to_one_worker() {
    let server = Server::start_sharded();
    let workers = join_all((0..4).map(|_| TestClient::strong(&server))).await;
    let jobs =
        "INSERT INTO airplanes (registration) SELECT 'D-J' || n FROM generate_series(100, 139) n";
    workers[0].run(jobs).await;
    let claim = "UPDATE airplanes SET aircraft_type = $1 WHERE registration = (
        SELECT registration FROM airplanes WHERE aircraft_type IS DISTINCT FROM $1
        ORDER BY registration LIMIT 1 FOR UPDATE SKIP LOCKED)";
    let work = async |talk: &TestClient| {
        let mut claimed = 0;
        while talk.0.execute(claim, &[&"320"]).await.unwrap() == 1 {
            claimed += 1;
        }
        claimed
    };
    // A locked job is skipped, not waited for.
    let holder = TestClient::strong(&server).await;
    holder.run("BEGIN; SELECT FROM airplanes WHERE registration = 'D-J100' FOR UPDATE").await;
    let claimed = join_all(workers.iter().map(work)).await;
    assert_eq!(claimed.iter().sum::<u32>(), 39, "{claimed:?}");
}
