//! The memory, reads and steps of a job must not grow faster than the job. Each test counts them at two sizes.

use std::process::Command;

use rotabase_tests::client::TestClient;
use rotabase_tests::server::{Server, binary};

#[tokio::test]
async fn pending_views_and_savepoints_retain_no_catalogs() {
    // With huge pages, the first allocations of each further thread would raise the peak by megabytes.
    let mut program = Command::new(binary());
    program.env("MIMALLOC_ALLOW_THP", "0");
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let server = Server::try_launch(program, "127.0.0.1", 0, &data, &[]).unwrap();
    let client = TestClient::to(&server).await;
    client.run("BEGIN").await;

    let mut peaks = Vec::new();
    for views in [0..50, 50..250] {
        for view in views {
            client.run(&format!("SAVEPOINT s; CREATE VIEW v{view} AS SELECT 1 AS one")).await;
        }
        peaks.push(server.peak_memory().unwrap());
    }
    assert!(peaks[1] < peaks[0] + (12 << 20), "{peaks:?}");

    client.run("ROLLBACK TO s; COMMIT").await;
    assert_eq!(client.one("SELECT count(*) FROM pg_views WHERE viewname ~ '^v[0-9]'").await, "249");
}

/// Returns the number of bytes that the server has read from files.
fn bytes_read(server: &Server) -> u64 {
    let counters = std::fs::read_to_string(format!("/proc/{}/io", server.pid())).unwrap();
    counters.lines().find_map(|line| line.strip_prefix("rchar: ")).unwrap().parse().unwrap()
}

#[tokio::test]
async fn new_legs_of_many_flights_read_the_log_once() {
    let insert = |first: u32, last: u32, day: u32| {
        format!(
            "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                departure_time, arrival_time)
             SELECT 'RB', n, '2026-11-{day}', 'FRA', 'MUC', '2026-11-{day} 08:00Z', '2026-11-{day} 09:00Z'
             FROM generate_series({first}, {last}) n"
        )
    };
    let mut loader = Server::start();
    for day in 1..=6 {
        loader.run(&insert(1, 1500, day));
    }
    loader.terminate();

    // Neither cache can hold the entries of all days.
    let caches = ["--set", "aggregate_cache_bytes=1048576", "--set", "storage_cache_bytes=1048576"];
    let server = Server::start_on(loader.data(), &caches);
    let client = TestClient::to(&server).await;
    assert_eq!(client.one("SELECT count(*) FROM legs").await, "9000");

    let mut reads = Vec::new();
    for (first, last) in [(1, 5), (6, 55)] {
        let before = bytes_read(&server);
        client.run(&insert(first, last, 7)).await;
        reads.push(bytes_read(&server) - before);
    }
    assert!(reads[1] < 3 * reads[0], "{reads:?}");
}

#[tokio::test]
async fn a_lateral_aggregate_runs_only_for_the_rows_of_a_narrow_range_join() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client
        .run("CREATE TEMP TABLE picks AS SELECT 4 * g AS id, 2 AS n FROM generate_series(1, 200) g")
        .await;
    let subquery = "SELECT count(*) AS c FROM generate_series(1, m.size) g WHERE g < m.id";

    for rows in [1000, 4000] {
        let many = format!("SELECT g AS id, 3 AS size FROM generate_series(1, {rows}) g");
        client.run(&format!("DROP TABLE IF EXISTS many; CREATE TEMP TABLE many AS {many}")).await;

        for join in [
            "picks p JOIN many m ON m.id BETWEEN p.id AND p.id + 1",
            "many m JOIN picks p ON m.id >= p.id AND m.id < p.id + 2",
            "picks p JOIN many m ON p.id BETWEEN m.id - 1 AND m.id",
        ] {
            let query =
                format!("SELECT count(*) FROM {join}, LATERAL ({subquery}) x WHERE x.c > p.n");
            assert_eq!(client.one(&query).await, "400", "{query}");

            let plan = client.rows(&format!("EXPLAIN ANALYZE {query}")).await;
            let scan = plan.iter().find(|line| line.contains("Function Scan")).unwrap();
            assert!(scan.ends_with("loops=400)"), "{query}\n{}", plan.join("\n"));
        }
    }
}
