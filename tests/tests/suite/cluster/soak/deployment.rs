//! The servers and tasks of a soak test. Every wait checks all of them, and a failure keeps the logs and the data.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_tests::binary::is_development_build;
use rotabase_tests::cluster::Cluster;
use rotabase_tests::command::text;
use rotabase_tests::http::ask;
use rotabase_tests::server::DEADLINE;
use tokio::runtime::Runtime;
use tokio::task::{AbortHandle, JoinSet};

use super::operations::{back_up, rotabase, wait_for_vote, watch_health};
use super::state::{FOUNDERS, JOINED, REPLICA, RESTORED, State, server_name};
use super::workload::Workload;

/// Each server's `memory_limit_bytes`.
const MEMORY_LIMIT: u64 = 512 << 20;

/// The texts that no line of a log may contain.
const FORBIDDEN: [&str; 5] =
    ["panic", "XX000", "XX001", "beside an undecided one", "repeats or skips a version"];

/// The number of warnings and errors that a failure prints for each server.
const LOG_LINES_MAX: usize = 10;

/// Returns the arguments that give a development build the longest election timeouts. On a busy host, its nodes would
/// otherwise keep losing their leaders under this load.
fn raft_timing() -> &'static [&'static str] {
    if is_development_build() { &["--set", "peer_round_trip_ms=200"] } else { &[] }
}

/// The checks of one server.
struct Monitor {
    /// The task that polls `/healthz`, until the server gets SIGTERM.
    health: Option<AbortHandle>,
    checked_log_bytes: usize,
    peak_memory: u64,
}

pub(super) struct Deployment {
    pub(super) state: Arc<State>,
    pub(super) workload: Workload,
    began: Instant,
    monitors: BTreeMap<usize, Monitor>,
    // The tasks end before the servers are killed, and the runtime then finds no request that blocks.
    tasks: JoinSet<()>,
    health_checks: JoinSet<()>,
    cluster: Cluster,
    runtime: Runtime,
}

impl Deployment {
    /// Starts three nodes and a replica.
    pub(super) fn start(workload: Workload) -> Self {
        let mut cluster = workload.shape.cluster();
        cluster.set_variable("TOKIO_WORKER_THREADS", &workload.workers.to_string());
        cluster.set_variable("ROTABASE_MEMORY_LIMIT_BYTES", &MEMORY_LIMIT.to_string());
        cluster.set_variable("RUST_BACKTRACE", "1");
        let mut deployment = Self {
            state: Arc::new(State::new(workload.shape.rotations)),
            workload,
            began: Instant::now(),
            monitors: BTreeMap::new(),
            tasks: JoinSet::new(),
            health_checks: JoinSet::new(),
            cluster,
            runtime: Runtime::new().unwrap(),
        };
        for number in FOUNDERS {
            deployment.cluster.add_with(raft_timing());
            deployment.admit(number, DEADLINE);
        }
        deployment.cluster.wait_for_voters(&FOUNDERS);
        let upstreams = FOUNDERS.map(|number| deployment.cluster.node(number).address()).join(",");
        deployment.launch(REPLICA, &["--replica-of", &upstreams], DEADLINE);
        deployment
    }

    pub(super) fn data(&self, number: usize) -> PathBuf {
        self.cluster.directory().join(server_name(number))
    }

    pub(super) fn backup(&self) -> PathBuf {
        self.cluster.directory().join("backup")
    }

    /// Adds a node, and waits until it votes. A single shard keeps its three voters.
    pub(super) fn join(&mut self, timeout: Duration) {
        self.cluster.add_with(raft_timing());
        self.admit(JOINED, timeout);
        if self.workload.shape.shards > 1 {
            let voting = wait_for_vote(self.cluster.node(JOINED).conninfo());
            self.complete("the new node votes", timeout, voting);
        }
    }

    /// Completes the backup, and starts a server from it.
    pub(super) fn restore(&mut self, timeout: Duration) {
        let (backup, data) = (self.backup(), self.data(RESTORED));
        let source = self.cluster.node(FOUNDERS[0]).conninfo();
        self.complete("the backup is restored", timeout, async move {
            back_up(&source, &backup).await;
            rotabase(&["restore", "--from", text(&backup), "--data", text(&data)], timeout).await;
        });
        self.launch(RESTORED, &[], timeout);
    }

    /// Starts a server that is not a member of the cluster.
    fn launch(&mut self, number: usize, arguments: &[&str], timeout: Duration) {
        let server = self.cluster.launch(&self.data(number), arguments);
        self.cluster.adopt(number, server);
        self.admit(number, timeout);
    }

    /// Monitors a new server, and offers it to the clients once it is ready.
    fn admit(&mut self, number: usize, timeout: Duration) {
        let (name, port) = (server_name(number), self.cluster.node(number).http);
        let watching = watch_health(name.clone(), port);
        let health = Some(self.health_checks.spawn_on(watching, self.runtime.handle()));
        self.monitors.insert(number, Monitor { health, checked_log_bytes: 0, peak_memory: 0 });
        self.wait_until(&format!("{name} is ready"), timeout, |_| {
            ask(port, "GET", "/readyz", &[], &[]).status == 200
        });
        self.state.add_server(number, self.cluster.node(number).conninfo());
    }

    /// Sends SIGTERM to the servers, which must exit with status 0.
    pub(super) fn terminate(&mut self, numbers: &[usize]) {
        for &number in numbers {
            let health = self.monitors.get_mut(&number).unwrap().health.take().unwrap();
            health.abort();
            self.cluster.node(number).signal("-TERM");
        }
        for &number in numbers {
            let event = format!("{} exits after SIGTERM", server_name(number));
            self.wait_until(&event, DEADLINE, |it| {
                it.cluster.node_mut(number).exit_status().is_some()
            });
        }
    }

    /// Asserts that all servers have run with the workload's number of runtime workers.
    pub(super) fn assert_workers(&self) {
        let workers = self.workload.workers;
        let line = format!("applied TOKIO_WORKER_THREADS workers={workers}\n");
        for &number in self.monitors.keys() {
            let name = server_name(number);
            assert!(self.cluster.node(number).log().contains(&line), "{name} did not log {line}");
        }
    }

    /// Starts a task whose panic fails the test.
    pub(super) fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) -> AbortHandle {
        self.tasks.spawn_on(task, self.runtime.handle())
    }

    /// Runs a task to its end.
    pub(super) fn complete(
        &mut self,
        event: &str,
        timeout: Duration,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let task = self.spawn(task);
        self.wait_until(event, timeout, |_| task.is_finished());
    }

    pub(super) fn wait_for_tasks(&mut self, event: &str) {
        self.wait_until(event, Duration::MAX, |it| it.tasks.is_empty());
    }

    /// Checks the servers and tasks until `event` has happened, and prints its time.
    pub(super) fn wait_until(
        &mut self,
        event: &str,
        timeout: Duration,
        mut has_happened: impl FnMut(&mut Self) -> bool,
    ) {
        let began = Instant::now();
        loop {
            let is_done = has_happened(self);
            self.check();
            if is_done {
                return println!("{:8.1?}: {event}", self.began.elapsed());
            }
            assert!(began.elapsed() < timeout, "not within {timeout:?}: {event}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    fn check(&mut self) {
        for (&number, monitor) in &mut self.monitors {
            let (name, server) = (server_name(number), self.cluster.node_mut(number));
            let log = server.log();
            for line in log[monitor.checked_log_bytes..].lines() {
                assert!(!FORBIDDEN.iter().any(|it| line.contains(it)), "{name} logged: {line}");
            }
            monitor.checked_log_bytes = log.len();
            if let Some(status) = server.exit_status() {
                assert!(monitor.health.is_none() && status.success(), "{name} ended with {status}");
            } else if let Some(peak) = server.peak_memory() {
                monitor.peak_memory = peak;
                assert!(peak <= MEMORY_LIMIT, "{name} has used {peak} of {MEMORY_LIMIT} bytes");
            }
        }
        for tasks in [&mut self.health_checks, &mut self.tasks] {
            while let Some(result) = tasks.try_join_next() {
                if let Err(error) = result {
                    assert!(error.is_cancelled(), "{error}");
                }
            }
        }
    }

    /// Saves each server's log, and its threads' stacks if gdb is available. Prints the last warnings and errors.
    fn keep_evidence(&mut self) {
        self.tasks.abort_all();
        self.health_checks.abort_all();
        self.cluster.keep_directory();
        for &number in self.monitors.keys() {
            let log = self.cluster.node(number).log();
            let is_problem = |line: &&str| line.contains(" WARN ") || line.contains(" ERROR ");
            let problems: Vec<&str> = log.lines().filter(is_problem).collect();
            let last = &problems[problems.len().saturating_sub(LOG_LINES_MAX)..];
            println!("--- {}\n{}", server_name(number), last.join("\n"));
            let _ = std::fs::write(self.data(number).with_extension("log"), &log);
        }
        for &number in self.monitors.keys() {
            let server = self.cluster.node_mut(number);
            let mut gdb = Command::new("gdb");
            gdb.args(["-batch", "-ex", "thread apply all bt 60", "-p", &server.pid().to_string()]);
            if server.exit_status().is_none()
                && let Ok(output) = gdb.env_remove("DEBUGINFOD_URLS").output()
            {
                let _ = std::fs::write(self.data(number).with_extension("stacks"), output.stdout);
            }
        }
        println!("logs, stacks and data are in {}", self.cluster.directory().display());
    }
}

impl Drop for Deployment {
    fn drop(&mut self) {
        let has_failed = std::thread::panicking();
        print!("{}", self.state.report(has_failed));
        for (&number, monitor) in &self.monitors {
            println!("{}: peak memory {} MiB", server_name(number), monitor.peak_memory >> 20);
        }
        if has_failed {
            self.keep_evidence();
        }
    }
}
