//! The operator's tasks in a soak test: health checks, backups and the comparison of the servers.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use rotabase_tests::client::{cells, connect, sqlstate};
use rotabase_tests::command::text;
use rotabase_tests::http::try_ask;
use rotabase_tests::server::{DEADLINE, binary};
use tokio::time::{sleep, timeout};
use tokio_postgres::Client;

use super::script::Script;
use super::state::{Phase, State, server_name};

/// The time without a response after which `/healthz` counts as stalled. It allows for a busy host.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(15);

/// The number of differing rows that a failure prints for each side.
const DIFFERENCES_MAX: usize = 10;

/// Polls `/healthz`, and panics unless it returns 200 in time.
pub(super) async fn watch_health(name: String, port: u16) {
    loop {
        let request =
            tokio::task::spawn_blocking(move || try_ask(port, "GET", "/healthz", &[], &[]));
        let response = timeout(HEALTH_TIMEOUT, request).await;
        let Ok(response) = response else {
            panic!("{name}: /healthz has stalled for {HEALTH_TIMEOUT:?}");
        };
        // The request is cancelled if the runtime stops.
        let Ok(response) = response else { return };
        let response = response.unwrap_or_else(|error| panic!("{name}: /healthz: {error}"));
        assert_eq!(response.status, 200, "{name}: /healthz: {}", response.body);
        sleep(Duration::from_millis(250)).await;
    }
}

/// Runs `rotabase`, which must succeed within `limit`. Retries while a shard has no leader.
pub(super) async fn rotabase(arguments: &[&str], limit: Duration) {
    let (deadline, mut errors) = (tokio::time::Instant::now() + limit, String::new());
    loop {
        let mut command = tokio::process::Command::new(binary());
        let running = command.args(arguments).kill_on_drop(true).output();
        let Ok(output) = tokio::time::timeout_at(deadline, running).await else {
            panic!("{arguments:?} has not succeeded in {limit:?}: {errors}");
        };
        let output = output.unwrap();
        errors = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!errors.contains("panic"), "{arguments:?}: {errors}");
        if output.status.success() {
            return;
        }
        assert!(errors.contains("57P03"), "{arguments:?}: {errors}");
        sleep(Duration::from_millis(200)).await;
    }
}

pub(super) async fn back_up(conninfo: &str, to: &Path) {
    rotabase(&["backup", "--from", conninfo, "--to", text(to)], 3 * DEADLINE).await;
}

/// Extends one backup from each server in turn, at least once, until the load ends.
pub(super) async fn back_up_repeatedly(state: Arc<State>, to: PathBuf, interval: Duration) {
    for turn in 0_usize.. {
        state.pause(interval.max(Duration::from_secs(2))).await;
        if turn > 0 && state.phase() == Phase::Idle {
            return println!("{turn} backups");
        }
        let conninfo = state.servers().values().rev().cycle().nth(turn).unwrap().clone();
        back_up(&conninfo, &to).await;
    }
}

/// Waits until a node votes in some shard.
pub(super) async fn wait_for_vote(conninfo: String) {
    let client = connect(&conninfo).await;
    let sql = "SELECT node FROM rotabase.nodes WHERE this_node AND shards_voted > 0";
    while rows(&client, sql).await.is_empty() {
        sleep(Duration::from_millis(250)).await;
    }
}

/// Waits until the sessions of the disconnected clients have ended, so that no further write can commit.
pub(super) async fn wait_for_sessions_to_end(state: Arc<State>) {
    let sql = "SELECT pid, state, query FROM pg_stat_activity WHERE application_name = 'soak'";
    for (number, conninfo) in state.servers() {
        let (client, began) = (connect(&conninfo).await, Instant::now());
        loop {
            let sessions = rows(&client, sql).await;
            if sessions.is_empty() {
                break;
            }
            let name = server_name(number);
            assert!(began.elapsed() < DEADLINE, "{name} keeps closed sessions: {sessions:#?}");
            sleep(Duration::from_millis(50)).await;
        }
    }
}

/// Asserts that the queries of `compare.sql` return the same rows on all servers.
pub(super) async fn compare(state: Arc<State>) {
    let (mut names, mut clients) = (Vec::new(), Vec::new());
    for (number, conninfo) in state.servers() {
        names.push(server_name(number));
        clients
            .push(connect(&format!("{conninfo} options='-c rotabase.consistency=strong'")).await);
    }
    for query in Script::named("compare").statements {
        let began = Instant::now();
        loop {
            let results = join_all(clients.iter().map(|client| rows(client, &query.sql))).await;
            assert!(!query.needs_rows || !results[0].is_empty(), "no rows: {}", query.sql);
            let Some(other) = results.iter().position(|it| *it != results[0]) else { break };
            let describe = |one: usize, other: usize| {
                let shared: BTreeSet<_> = results[other].iter().collect();
                let own = results[one].iter().filter(|row| !shared.contains(row));
                let own: Vec<_> = own.take(DIFFERENCES_MAX).collect();
                format!("{} has {} rows, including {own:#?}", names[one], results[one].len())
            };
            // A node installs roles and views in the background.
            assert!(
                began.elapsed() < DEADLINE / 2,
                "the servers differ in {}{}\n{}",
                query.sql,
                describe(0, other),
                describe(other, 0)
            );
            sleep(Duration::from_millis(500)).await;
        }
    }
}

/// Returns the sorted rows of a query. Retries while a shard has no leader.
async fn rows(client: &Client, sql: &str) -> Vec<String> {
    loop {
        match cells(client, sql, "NULL").await {
            Ok(rows) => {
                let mut rows: Vec<String> = rows.iter().map(|row| row.join("|")).collect();
                rows.sort();
                return rows;
            }
            Err(error) => assert_eq!(sqlstate(&error), "57P03", "{sql}: {error:?}"),
        }
        sleep(Duration::from_millis(200)).await;
    }
}
