//! One run: sends requests to some servers, either as fast as they respond or on a fixed schedule.
//!
//! A scheduled request's latency counts from its scheduled start, so it includes the wait for a free connection.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use rotabase_database::internal::backup::Client;
use rotabase_queries::error::{Result, SqlError};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};

use super::latencies::Latencies;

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

/// A connection that sends the requests of a run, one at a time.
pub(super) trait Requester: Send + 'static {
    fn client(&self) -> &Client;

    /// Sends the next request, and returns the reason if it fails.
    fn request(&mut self) -> impl Future<Output = Result<(), String>> + Send;
}

/// The measurements of a run. The rate, the lag and the saturation are set when it ends.
#[derive(Default)]
pub(super) struct Outcome {
    /// The requests that completed in the measured time.
    completed: u32,
    pub(super) completed_per_second: f64,
    /// The latencies of the requests that started in the measured time.
    pub(super) latencies: Latencies,
    pub(super) failures: u32,
    pub(super) first_error: Option<String>,
    /// The highest lag that any monitor reported.
    pub(super) lag_ms: Option<f64>,
    pub(super) driver_saturated: bool,
}

/// The state that the connections of a run share.
pub(super) struct Run {
    pub(super) measured: Range<Instant>,
    schedule: Option<Schedule>,
    tally: Mutex<Outcome>,
}

impl Run {
    /// Starts the warm-up. Each server is offered `rate` requests per second, or else as many as it completes.
    pub(super) fn start(duration: Duration, rate: Option<f64>, servers: usize) -> Arc<Self> {
        let start = Instant::now();
        let warm = start + duration.mul_f64(WARM_UP_SHARE);
        let schedule = rate.map(|rate| Schedule::new(start, rate, servers));
        Arc::new(Self { measured: warm..warm + duration, schedule, tally: Mutex::default() })
    }

    /// Sends requests over the `clients` connections of each server until the run ends, and samples the monitors' lag.
    pub(super) async fn drive(
        self: &Arc<Self>,
        connections: Vec<Result<Vec<impl Requester>>>,
        clients: usize,
        monitors: &[Client],
    ) -> Outcome {
        let (start, busy_before) = (Instant::now(), busy_time());
        let mut tasks = JoinSet::new();
        for (server, opened) in connections.into_iter().enumerate() {
            match opened {
                Ok(requesters) => {
                    for requester in requesters {
                        tasks.spawn(send_requests(Arc::clone(self), server, requester));
                    }
                }
                Err(error) => {
                    tasks.spawn(fail_requests(Arc::clone(self), server, error));
                }
            }
        }

        // On one of the runtime's threads, the pacer would delay the exit after a signal.
        let paced = Arc::clone(self);
        let (finished, pacer) = oneshot::channel();
        std::thread::spawn(move || {
            finished.send(paced.schedule.as_ref().map(|it| it.pace(paced.measured.end, clients)))
        });

        let requesting = async {
            tasks.join_all().await;
            busy_time().saturating_sub(busy_before).div_duration_f64(start.elapsed())
        };
        let lags = join_all(monitors.iter().map(|it| highest_lag(it, self.measured.end)));
        let (busy_share, lags) = tokio::join!(requesting, lags);
        let lateness = pacer.await.ok().flatten();

        let tally = std::mem::take(&mut *self.tally.lock());
        let seconds = (self.measured.end - self.measured.start).as_secs_f64();
        Outcome {
            completed_per_second: f64::from(tally.completed) / seconds,
            lag_ms: lags.into_iter().flatten().max().map(|lag| lag.as_secs_f64() * 1000.0),
            driver_saturated: busy_share > BUSY_SHARE_MAX || lateness > Some(LATENESS_MAX),
            ..tally
        }
    }

    fn record_success(&self, start: Instant) {
        let now = Instant::now();
        let mut tally = self.tally.lock();
        tally.completed = tally.completed.saturating_add(self.measured.contains(&now).into());
        if self.measured.contains(&start) {
            tally.latencies.record(now - start);
        }
    }

    fn record_failure(&self, client: &Client, error: &str) {
        self.tally.lock().add_failure(|| format!("{error} on \"{}\"", client.conninfo()));
    }
}

pub(super) fn number(count: usize) -> f64 {
    f64::from(u32::try_from(count).unwrap_or(u32::MAX))
}

/// Returns the mean time for which the runtime's workers have been busy.
fn busy_time() -> Duration {
    let metrics = Handle::current().metrics();
    let times = (0..metrics.num_workers()).map(|worker| metrics.worker_total_busy_duration(worker));
    times.sum::<Duration>().div_f64(number(metrics.num_workers()))
}

/// Samples a server's lag until `end`. The requesters report a server that fails.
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

/// Sends requests over one connection until the run ends.
async fn send_requests(run: Arc<Run>, server: usize, mut requester: impl Requester) {
    let deadline = run.measured.end + DRAIN_TIMEOUT;
    loop {
        let start = match &run.schedule {
            Some(schedule) => schedule.next(server).await,
            None => Instant::now(),
        };
        if start >= run.measured.end {
            return;
        }
        if Instant::now() >= deadline {
            run.record_failure(requester.client(), "no connection became free in time");
            continue;
        }

        let error = match timeout_at(deadline, requester.request()).await {
            Ok(Ok(())) => {
                run.record_success(start);
                continue;
            }
            Ok(Err(error)) => error,
            Err(_) => "a query did not complete in time".to_owned(),
        };

        run.record_failure(requester.client(), &error);
        if run.schedule.is_none() {
            sleep(ERROR_PAUSE).await;
        }
    }
}

/// Records a failed connection to a server, and a failure for each request that is scheduled for it.
async fn fail_requests(run: Arc<Run>, server: usize, error: SqlError) {
    let describe = || match &error.detail {
        Some(detail) => format!("{}: {detail}", error.message),
        None => error.message.clone(),
    };
    run.tally.lock().add_failure(describe);

    let Some(schedule) = &run.schedule else { return };
    while schedule.next(server).await < run.measured.end {
        run.tally.lock().add_failure(describe);
    }
}

impl Outcome {
    fn add_failure(&mut self, describe: impl FnOnce() -> String) {
        self.failures = self.failures.saturating_add(1);
        self.first_error.get_or_insert_with(describe);
    }
}

/// Evenly spaced start times, which go to the servers in turn.
struct Schedule {
    start: Instant,
    /// The requests per second of each server.
    rate: f64,
    /// For each server, a permit per request that is due, and the number of the next request.
    queues: Vec<(Semaphore, AtomicU32)>,
}

impl Schedule {
    fn new(start: Instant, rate: f64, servers: usize) -> Self {
        let queues = (0..servers).map(|_| (Semaphore::new(0), AtomicU32::new(0))).collect();
        Self { start, rate, queues }
    }

    fn time_of(&self, request: u32, server: usize) -> Instant {
        let phase = number(server) / number(self.queues.len());
        self.start + Duration::from_secs_f64((f64::from(request) + phase) / self.rate)
    }

    /// Waits until a request of a server is due, and returns its scheduled start.
    async fn next(&self, server: usize) -> Instant {
        let (due, next) = &self.queues[server];
        due.acquire().await.expect("the semaphore is never closed").forget();
        self.time_of(next.fetch_add(1, Ordering::Relaxed), server)
    }

    /// Releases the requests before `end` at their times, and returns the mean lateness. It blocks, because Tokio's
    /// timers round up to milliseconds, which can exceed a request's latency.
    fn pace(&self, end: Instant, clients: usize) -> Duration {
        let (mut lateness, mut released) = (Duration::ZERO, 0);
        'requests: for request in 0..u32::MAX {
            for (server, (due, _)) in self.queues.iter().enumerate() {
                let time = self.time_of(request, server);
                if time >= end {
                    break 'requests;
                }

                std::thread::sleep(time.saturating_duration_since(Instant::now()));
                due.add_permits(1);
                (lateness, released) = (lateness + time.elapsed(), released + 1);
            }
        }

        // A requester stops when it takes a request beyond the end.
        for (due, _) in &self.queues {
            due.add_permits(clients);
        }
        lateness.div_f64(number(released).max(1.0))
    }
}
