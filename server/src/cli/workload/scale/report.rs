//! The results of the measurements, as a table and as JSON.

use std::fmt;

use serde::Serialize;

pub(super) const HEADER: &str = "replicas  capacity/s  speedup  offered/s   reads/s   \
    p50 ms   p95 ms   p99 ms  failed   lag ms  writes/s";

pub(super) const WRITE_HEADER: &str = "nodes  offered/s  writes/s   p50 ms   p75 ms   \
    p95 ms   p99 ms   max ms  failed   lag ms";

/// The measurements of one run, without its warm-up.
#[derive(Debug, Default, Serialize)]
pub(super) struct RunResult {
    /// The start of the measurement, in seconds since 1970.
    pub(super) started_at: f64,
    pub(super) offered_per_second: Option<f64>,
    pub(super) reads_per_second: f64,
    pub(super) writes_per_second: f64,
    pub(super) p50_ms: Option<f64>,
    pub(super) p95_ms: Option<f64>,
    pub(super) p99_ms: Option<f64>,
    /// The requests that returned an error, a wrong number of rows, or no response in time.
    pub(super) failures: u32,
    pub(super) first_error: Option<String>,
    /// The highest lag that any replica reported.
    pub(super) lag_ms: Option<f64>,
    pub(super) driver_saturated: bool,
}

/// The two runs on one number of replicas.
#[derive(Debug, Serialize)]
pub(super) struct Step {
    pub(super) replicas: usize,
    /// The capacity relative to that of one replica.
    pub(super) speedup: f64,
    pub(super) capacity: RunResult,
    pub(super) paced: RunResult,
}

impl Step {
    /// Returns the main reason to distrust the step.
    pub(super) fn warning(&self) -> Option<String> {
        let error = self.capacity.first_error.as_deref().or(self.paced.first_error.as_deref());
        let is_saturated = self.capacity.driver_saturated || self.paced.driver_saturated;
        warning(error, is_saturated, "this step understates the replicas")
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { replicas, speedup, capacity, paced } = self;
        let [p50, p95, p99, lag] =
            [paced.p50_ms, paced.p95_ms, paced.p99_ms, paced.lag_ms].map(milliseconds);

        write!(
            f,
            "{replicas:8} {:11.0} {speedup:8.2} {:10.0} {:9.0} \
             {p50:>8} {p95:>8} {p99:>8} {:7} {lag:>8} {:9.0}",
            capacity.reads_per_second,
            paced.offered_per_second.unwrap_or_default(),
            paced.reads_per_second,
            capacity.failures.saturating_add(paced.failures),
            paced.writes_per_second,
        )
    }
}

/// The measurements of the run with `--nodes`, without its warm-up.
#[derive(Debug, Serialize)]
pub(super) struct WriteResult {
    pub(super) nodes: usize,
    pub(super) offered_per_second: u32,
    pub(super) writes_per_second: f64,
    pub(super) p50_ms: Option<f64>,
    pub(super) p75_ms: Option<f64>,
    pub(super) p95_ms: Option<f64>,
    pub(super) p99_ms: Option<f64>,
    pub(super) max_ms: Option<f64>,
    /// The statements that returned an error, or no response in time.
    pub(super) failures: u32,
    #[serde(skip)]
    pub(super) first_error: Option<String>,
    /// The highest lag that the primary reported.
    pub(super) lag_ms: Option<f64>,
    pub(super) driver_saturated: bool,
}

impl WriteResult {
    pub(super) fn warning(&self) -> Option<String> {
        let effect = "this run understates the nodes";
        warning(self.first_error.as_deref(), self.driver_saturated, effect)
    }
}

impl fmt::Display for WriteResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { nodes, offered_per_second, writes_per_second, failures, .. } = self;
        write!(f, "{nodes:5} {offered_per_second:10} {writes_per_second:9.0}")?;
        for latency in [self.p50_ms, self.p75_ms, self.p95_ms, self.p99_ms, self.max_ms] {
            write!(f, " {:>8}", milliseconds(latency))?;
        }
        write!(f, " {failures:7} {:>8}", milliseconds(self.lag_ms))
    }
}

fn milliseconds(value: Option<f64>) -> String {
    value.map_or_else(|| "-".to_owned(), |it| format!("{it:.2}"))
}

/// Describes a failed request, or else a saturated driver. If a request failed, a faster driver is not the remedy.
fn warning(error: Option<&str>, is_saturated: bool, effect: &str) -> Option<String> {
    if let Some(error) = error {
        return Some(format!("a request failed: {error}"));
    }
    is_saturated.then(|| {
        format!("the load driver was saturated, so {effect}; run it on a host with more free cores")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_with_a_failed_request_does_not_blame_the_driver() {
        let capacity = RunResult { driver_saturated: true, ..RunResult::default() };
        let mut step = Step { replicas: 1, speedup: 1.0, capacity, paced: RunResult::default() };
        assert!(step.warning().is_some_and(|it| it.contains("driver was saturated")));

        step.paced.first_error = Some("connection lost".to_owned());
        assert_eq!(step.warning().as_deref(), Some("a request failed: connection lost"));
    }
}
