//! Decides when a subscription may run its query again.
//!
//! The query runs without parallel scans, so its duration is an upper bound of its processor time.

use std::time::Duration;

use tokio::time::Instant;

/// A subscription works for at most one part in this many of the time.
const TIME_PER_WORK: u32 = 10;

/// The work that needs no pause after an idle period, so that a few changes in a row all arrive at once.
const BURST_WORK_MAX: Duration = Duration::from_millis(50);

/// An estimate of a round's work outside the query: its read barrier, and the switches between threads.
const ROUND_OVERHEAD: Duration = Duration::from_millis(1);

/// Like [`TIME_PER_WORK`], for *idle runs*, which no log entry has caused. They find the changes that come from the clock
/// or from the state of the node.
const IDLE_TIME_PER_WORK: u32 = 50;

/// The bounds of the time from a run until an idle run is due. That run starts after the next heartbeat.
const IDLE_INTERVAL_MIN: Duration = Duration::from_millis(500);
const IDLE_INTERVAL_MAX: Duration = Duration::from_secs(30);

/// The processor budget of one subscription, as a leaky bucket.
#[derive(Debug)]
pub(super) struct RunPacing {
    /// The time at which the work so far amounts to the permitted share.
    drained_at: Instant,
    idle_run_at: Instant,
}

impl RunPacing {
    pub(super) fn new(now: Instant) -> Self {
        Self { drained_at: now, idle_run_at: now }
    }

    /// Records a run that has just ended.
    pub(super) fn record_run(&mut self, duration: Duration, now: Instant) {
        self.charge(duration + ROUND_OVERHEAD, now);
        self.schedule_idle_run(duration, now);
    }

    /// Deducts work that has just ended from the budget.
    pub(super) fn charge(&mut self, work: Duration, now: Instant) {
        self.drained_at = (self.drained_at + work).max(now) + work * (TIME_PER_WORK - 1);
    }

    /// Sets the time of the next idle run, after a run of this duration.
    pub(super) fn schedule_idle_run(&mut self, duration: Duration, now: Instant) {
        let interval = duration * IDLE_TIME_PER_WORK;
        self.idle_run_at = now + interval.clamp(IDLE_INTERVAL_MIN, IDLE_INTERVAL_MAX);
    }

    pub(super) fn is_idle_run_due(&self, now: Instant) -> bool {
        now >= self.idle_run_at
    }

    /// Returns the time that must pass before the next run.
    pub(super) fn pause(&self, now: Instant) -> Duration {
        self.drained_at.saturating_duration_since(now + BURST_WORK_MAX * TIME_PER_WORK)
    }
}
