//! A closed-loop load generator on tokio-postgres that records the latency of each step.
//!
//! Unlike pgbench, it can pipeline separate transactions on one connection and run multi-step scenarios. Like pgbench,
//! it shares the host's CPU with the server.

use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio_postgres::{Client, NoTls};

/// The measurements of one run.
#[derive(Debug, Default)]
pub(crate) struct Load {
    /// The duration of each step, in seconds.
    latencies: Vec<f64>,
    legs: u32,
    seconds: f64,
}

impl Load {
    /// Returns the steps per second.
    pub(crate) fn rate(&self) -> f64 {
        f64::from(u32::try_from(self.latencies.len()).expect("fewer than 2^32 steps"))
            / self.seconds
    }

    /// Returns the number of completed steps.
    pub(crate) fn steps(&self) -> usize {
        self.latencies.len()
    }

    /// Returns the number of acknowledged legs.
    pub(crate) fn legs(&self) -> i64 {
        i64::from(self.legs)
    }

    /// Returns a percentile of the step latency, in milliseconds.
    pub(crate) fn percentile(&self, percent: usize) -> f64 {
        percentile(self.latencies.clone(), percent)
    }
}

/// Returns a percentile of `seconds`, in milliseconds.
pub(crate) fn percentile(mut seconds: Vec<f64>, percent: usize) -> f64 {
    seconds.sort_by(f64::total_cmp);
    let place = (seconds.len() * percent / 100).min(seconds.len().saturating_sub(1));
    seconds.get(place).copied().unwrap_or_default() * 1000.0
}

/// Opens a connection on the current runtime.
pub(crate) async fn connect(conninfo: &str) -> Client {
    let (client, connection) =
        tokio_postgres::connect(conninfo, NoTls).await.expect("a connection");
    tokio::spawn(connection);
    client
}

/// One simulated client, with its connection, deadline and measurements.
#[derive(Clone)]
pub(crate) struct Worker {
    pub(crate) client: Arc<Client>,
    pub(crate) number: u32,
    /// The number of acknowledged legs.
    pub(crate) legs: u32,
    until: Instant,
    latencies: Vec<f64>,
}

impl Worker {
    /// Whether there is time for another step.
    pub(crate) fn goes_on(&self) -> bool {
        Instant::now() < self.until
    }

    /// Runs a step and records its latency.
    pub(crate) async fn step<T>(&mut self, step: impl Future<Output = T>) -> T {
        let start = Instant::now();
        let answer = step.await;
        self.latencies.push(start.elapsed().as_secs_f64());
        answer
    }
}

/// Runs a query that returns one `bigint`.
pub(crate) fn number(conninfo: &str, query: &str) -> i64 {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        connect(conninfo).await.query_one(query, &[]).await.expect("a number").get(0)
    })
}

/// Runs `work` for `seconds` on `connections` connections spread over `servers`, with `at_once` concurrent workers per
/// connection.
pub(crate) fn run<W, F>(
    servers: &[String],
    (connections, at_once): (u32, u32),
    seconds: u32,
    work: W,
) -> Load
where
    W: Fn(Worker) -> F,
    F: Future<Output = Worker> + Send + 'static,
{
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let mut clients = Vec::new();
        for conninfo in servers.iter().cycle().take(usize::try_from(connections).expect("few")) {
            clients.push(Arc::new(connect(conninfo).await));
        }
        let start = Instant::now();
        let until = start + Duration::from_secs(u64::from(seconds));
        let workers = (0..connections * at_once).map(|number| {
            let client = Arc::clone(&clients[usize::try_from(number % connections).expect("few")]);
            tokio::spawn(work(Worker { client, number, legs: 0, until, latencies: Vec::new() }))
        });
        let workers: Vec<_> = workers.collect();
        let mut load = Load::default();
        for worker in workers {
            let worker = worker.await.expect("a worker ends");
            load.latencies.extend(worker.latencies);
            load.legs += worker.legs;
        }
        load.seconds = start.elapsed().as_secs_f64();
        load
    })
}
