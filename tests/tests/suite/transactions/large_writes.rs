//! Tests that large writes leave the runtime's workers to other sessions.
//!
//! Delays are measured as a share of the server's CPU time, so they do not depend on the host's speed.

use std::path::Path;
use std::pin::pin;
use std::process::Command;
use std::time::Duration;

use futures::future::join_all;
use rotabase_tests::binary::binary;
use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;

/// The pause between two probes.
const PAUSE: Duration = Duration::from_millis(5);

/// A delay of this many ticks can come from the scheduler of a loaded host.
const NOISE_TICKS: u64 = 15;

/// Returns the CPU time that the server has used, in clock ticks.
fn cpu_ticks(server: &Server) -> u64 {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", server.pid())).unwrap();
    let fields = stat.rsplit(')').next().unwrap().split_whitespace();
    fields.skip(11).take(2).map(|ticks| ticks.parse::<u64>().unwrap()).sum()
}

/// Runs `sql` in two sessions, where it must end with `state`. Checks that a third session gets responses meanwhile.
async fn check_responsive(server: &Server, sql: &str, state: &str) {
    let probe = TestClient::to(server).await;
    let writers = [TestClient::to(server).await, TestClient::to(server).await];
    let (start, mut delayed) = (cpu_ticks(server), 0);
    let write = async |writer: &TestClient| assert_eq!(writer.attempt(sql).await, state);
    let mut writing = pin!(join_all(writers.iter().map(write)));
    while tokio::time::timeout(PAUSE, &mut writing).await.is_err() {
        let before = cpu_ticks(server);
        // An empty query needs a worker, but does not wait for the projections.
        probe.run("").await;
        delayed = delayed.max(cpu_ticks(server) - before);
    }
    let total = cpu_ticks(server) - start;
    assert!(
        delayed <= NOISE_TICKS.max(total / 4),
        "{sql:.30} kept the workers busy for {delayed} of {total} ticks"
    );
}

fn start(data: &Path) -> Server {
    let mut program = Command::new(binary());
    program.env("TOKIO_WORKER_THREADS", "1");
    Server::try_launch(program, "127.0.0.1", 0, data, &[]).unwrap()
}

/// Returns an INSERT of legs, the last of which arrives at `last_airport`.
fn insert(legs: usize, last_airport: &str) -> String {
    format!(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT 'RB', n % 50 + 1, date '2026-01-01' + n / 50, 'FRA', CASE WHEN n = {legs} THEN {last_airport} ELSE 'MUC' END,
                '2026-01-01 08:00Z', '2026-01-01 09:00Z'
         FROM generate_series(1, {legs}) n"
    )
}

#[tokio::test]
async fn a_large_insert_does_not_stall_other_sessions() {
    let data = tempfile::tempdir().unwrap();
    // The last row fails, so building the commands is most of the work.
    check_responsive(&start(data.path()), &insert(40_000, "NULL"), "23502").await;
}

#[tokio::test]
async fn a_large_update_does_not_stall_other_sessions() {
    let data = tempfile::tempdir().unwrap();
    let server = start(data.path());
    server.run(&insert(15_000, "'HAM'"));
    assert_eq!(server.rows("SELECT count(*) FROM legs").trim(), "15000");
    let update = "UPDATE legs SET arrival_airport = nullif(arrival_airport, 'HAM')";
    check_responsive(&server, update, "23502").await;
}

#[tokio::test]
#[ignore = "slow"]
async fn a_long_script_does_not_stall_other_sessions() {
    let data = tempfile::tempdir().unwrap();
    check_responsive(&start(data.path()), &"SELECT 1;".repeat(3000), "00000").await;
}
