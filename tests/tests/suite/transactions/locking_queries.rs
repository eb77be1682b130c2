//! Concurrent workers with `FOR UPDATE` in a subquery. The transcript `locking_queries` tests the other positions.

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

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
