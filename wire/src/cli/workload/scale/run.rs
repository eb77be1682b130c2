//! One run: sends the validation queries to some replicas, either as fast as they respond or on a fixed schedule.
//!
//! A scheduled request's latency counts from its scheduled start, so it includes the wait for a free connection.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use futures::future::join_all;
use parking_lot::Mutex;
use rotabase_database::unstable::ClientStatement;
use rotabase_queries::error::{Result, SqlError};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::checks::VIEWS;
use super::latencies::Latencies;
use super::report::RunResult;
use super::writer::Writer;
use crate::backup::Client;
use crate::cli::workload::connect;

/// The warm-up before a run, as a share of its duration.
const WARM_UP_SHARE: f64 = 0.2;

/// The time after the end of a run at which its remaining requests fail.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after an error in a run without a schedule. A broken connection would otherwise occupy the driver.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

const LAG_INTERVAL: Duration = Duration::from_millis(500);
const LAG_QUERY: &str =
    "SELECT (extract(epoch FROM max(lag)) * 1000000)::int8 FROM rotabase.projections";

/// The driver is saturated if its workers are busy for this share of the time, or if it is this late on average.
const BUSY_SHARE_MAX: f64 = 0.8;
const LATENESS_MAX: Duration = Duration::from_millis(1);

/// The settings of all runs.
pub(super) struct Driver<'a> {
    pub(super) duration: Duration,
    pub(super) clients: usize,
    pub(super) consistency: &'a str,
    /// The number of rows that each of the [`VIEWS`] must return.
    pub(super) rows: [usize; 3],
    pub(super) writer: Option<Writer>,
}

impl Driver<'_> {
    /// Offers each replica `rate` requests per second, or else as many as it completes.
    pub(super) async fn run(&self, replicas: &[String], rate: Option<f64>) -> Result<RunResult> {
        let connections = join_all(replicas.iter().map(|it| self.open(it))).await;

        let (start, busy_before) = (Instant::now(), busy_time());
        let warm_up = self.duration.mul_f64(WARM_UP_SHARE);
        let started_at = (UNIX_EPOCH.elapsed().unwrap_or_default() + warm_up).as_secs_f64();
        let run = Arc::new(Run {
            measured: start + warm_up..start + warm_up + self.duration,
            schedule: rate.map(|rate| Schedule::new(start, rate, replicas.len())),
            tally: Mutex::default(),
        });

        let (mut tasks, mut monitors) = (JoinSet::new(), Vec::new());
        for (replica, opened) in connections.into_iter().enumerate() {
            match opened {
                Ok((readers, monitor)) => {
                    monitors.push(monitor);
                    for reader in readers {
                        tasks.spawn(reader.read(Arc::clone(&run), replica));
                    }
                }
                Err(error) => {
                    tasks.spawn(fail_requests(Arc::clone(&run), replica, error));
                }
            }
        }

        // On one of the runtime's threads, the pacer would delay the exit after a signal.
        let (paced, clients) = (Arc::clone(&run), self.clients);
        let (finished, pacer) = oneshot::channel();
        std::thread::spawn(move || {
            finished.send(paced.schedule.as_ref().map(|it| it.pace(paced.measured.end, clients)))
        });

        let reading = async {
            tasks.join_all().await;
            busy_time().saturating_sub(busy_before).div_duration_f64(start.elapsed())
        };
        let lags = join_all(monitors.iter().map(|it| highest_lag(it, run.measured.end)));
        let (busy_share, lags, written) = tokio::join!(reading, lags, self.write(&run.measured));
        let lateness = pacer.await.ok().flatten();

        let (tally, seconds) = (run.tally.lock(), self.duration.as_secs_f64());
        Ok(RunResult {
            started_at,
            offered_per_second: rate.map(|rate| rate * number(replicas.len())),
            reads_per_second: f64::from(tally.reads) / seconds,
            writes_per_second: f64::from(written?) / seconds,
            p50_ms: tally.latencies.percentile(50),
            p95_ms: tally.latencies.percentile(95),
            p99_ms: tally.latencies.percentile(99),
            failures: tally.failures,
            first_error: tally.first_error.clone(),
            lag_ms: lags.into_iter().flatten().max().map(|lag| lag.as_secs_f64() * 1000.0),
            driver_saturated: busy_share > BUSY_SHARE_MAX || lateness > Some(LATENESS_MAX),
        })
    }

    /// Opens a replica's readers, and the connection that samples its lag.
    async fn open(&self, conninfo: &str) -> Result<(Vec<Reader>, Client)> {
        let mut readers = Vec::new();
        for _ in 0..self.clients {
            let client = connect(conninfo, self.consistency).await?;
            let mut queries = Vec::new();
            for (view, rows) in VIEWS.iter().zip(self.rows) {
                let sql = format!("SELECT * FROM {view}");
                queries.push((ClientStatement::prepare(&client, &sql).await?, rows));
            }
            readers.push(Reader { client, queries });
        }
        Ok((readers, connect(conninfo, "eventual").await?))
    }

    async fn write(&self, measured: &Range<Instant>) -> Result<u32> {
        match &self.writer {
            Some(writer) => writer.run(measured).await,
            None => Ok(0),
        }
    }
}

fn number(count: usize) -> f64 {
    f64::from(u32::try_from(count).unwrap_or(u32::MAX))
}

/// Returns the mean time for which the runtime's workers have been busy.
fn busy_time() -> Duration {
    let metrics = Handle::current().metrics();
    let times = (0..metrics.num_workers()).map(|worker| metrics.worker_total_busy_duration(worker));
    times.sum::<Duration>().div_f64(number(metrics.num_workers()))
}

/// Samples a replica's lag until `end`. The readers report a replica that fails.
async fn highest_lag(monitor: &Client, end: Instant) -> Option<Duration> {
    let mut highest = None;
    while Instant::now() < end {
        if let Ok(Ok(lag)) = timeout_at(end + DRAIN_TIMEOUT, monitor.query_integer(LAG_QUERY)).await
        {
            highest = highest.max(u64::try_from(lag).ok().map(Duration::from_micros));
        }
        sleep(LAG_INTERVAL).await;
    }
    highest
}

/// Records a failed connection to a replica, and a failure for each request that is scheduled for it.
async fn fail_requests(run: Arc<Run>, replica: usize, error: SqlError) {
    let describe = || match &error.detail {
        Some(detail) => format!("{}: {detail}", error.message),
        None => error.message.clone(),
    };
    run.tally.lock().add_failure(describe);

    let Some(schedule) = &run.schedule else { return };
    while schedule.next(replica).await < run.measured.end {
        run.tally.lock().add_failure(describe);
    }
}

/// The state that the readers of a run share.
struct Run {
    measured: Range<Instant>,
    schedule: Option<Schedule>,
    tally: Mutex<Tally>,
}

#[derive(Default)]
struct Tally {
    /// The requests that completed in the measured time.
    reads: u32,
    /// The latencies of those that started in it.
    latencies: Latencies,
    failures: u32,
    first_error: Option<String>,
}

impl Tally {
    fn add_failure(&mut self, describe: impl FnOnce() -> String) {
        self.failures = self.failures.saturating_add(1);
        self.first_error.get_or_insert_with(describe);
    }
}

impl Run {
    fn record_success(&self, start: Instant) {
        let now = Instant::now();
        let mut tally = self.tally.lock();
        tally.reads = tally.reads.saturating_add(self.measured.contains(&now).into());
        if self.measured.contains(&start) {
            tally.latencies.record(now - start);
        }
    }

    fn record_failure(&self, client: &Client, error: &str) {
        self.tally.lock().add_failure(|| format!("{error} on \"{}\"", client.conninfo()));
    }
}

/// Evenly spaced start times, which go to the replicas in turn.
struct Schedule {
    start: Instant,
    /// The requests per second of each replica.
    rate: f64,
    /// For each replica, a permit per request that is due, and the number of the next request.
    queues: Vec<(Semaphore, AtomicU32)>,
}

impl Schedule {
    fn new(start: Instant, rate: f64, replicas: usize) -> Self {
        let queues = (0..replicas).map(|_| (Semaphore::new(0), AtomicU32::new(0))).collect();
        Self { start, rate, queues }
    }

    fn time_of(&self, request: u32, replica: usize) -> Instant {
        let phase = number(replica) / number(self.queues.len());
        self.start + Duration::from_secs_f64((f64::from(request) + phase) / self.rate)
    }

    /// Waits until a request of a replica is due, and returns its scheduled start.
    async fn next(&self, replica: usize) -> Instant {
        let (due, next) = &self.queues[replica];
        due.acquire().await.expect("the semaphore is never closed").forget();
        self.time_of(next.fetch_add(1, Ordering::Relaxed), replica)
    }

    /// Releases the requests before `end` at their times, and returns the mean lateness. It blocks, because Tokio's
    /// timers round up to milliseconds, which can exceed a request's latency.
    fn pace(&self, end: Instant, clients: usize) -> Duration {
        let (mut lateness, mut released) = (Duration::ZERO, 0);
        'requests: for request in 0..u32::MAX {
            for (replica, (due, _)) in self.queues.iter().enumerate() {
                let time = self.time_of(request, replica);
                if time >= end {
                    break 'requests;
                }

                std::thread::sleep(time.saturating_duration_since(Instant::now()));
                due.add_permits(1);
                (lateness, released) = (lateness + time.elapsed(), released + 1);
            }
        }

        // A reader stops when it takes a request beyond the end.
        for (due, _) in &self.queues {
            due.add_permits(clients);
        }
        lateness.div_f64(number(released).max(1.0))
    }
}

/// A connection to a replica, with each query and the number of its rows.
struct Reader {
    client: Client,
    queries: Vec<(ClientStatement, usize)>,
}

impl Reader {
    async fn read(self, run: Arc<Run>, replica: usize) {
        let deadline = run.measured.end + DRAIN_TIMEOUT;
        for (query, expected) in self.queries.iter().cycle() {
            let start = match &run.schedule {
                Some(schedule) => schedule.next(replica).await,
                None => Instant::now(),
            };
            if start >= run.measured.end {
                return;
            }
            if Instant::now() >= deadline {
                run.record_failure(&self.client, "no connection became free in time");
                continue;
            }

            let error = match timeout_at(deadline, query.run(&self.client, &[])).await {
                Ok(Ok(rows)) if usize::try_from(rows) == Ok(*expected) => {
                    run.record_success(start);
                    continue;
                }
                Ok(Ok(rows)) => format!("a query returned {rows} rows instead of {expected}"),
                Ok(Err(error)) => error.message,
                Err(_) => "a query did not complete in time".to_owned(),
            };

            run.record_failure(&self.client, &error);
            if run.schedule.is_none() {
                sleep(ERROR_PAUSE).await;
            }
        }
    }
}
