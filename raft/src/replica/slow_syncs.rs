//! Logs the syncs that are slow enough to delay elections.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The duration from which a sync is slow. It includes the wait for the previous sync.
const SLOW_SYNC: Duration = Duration::from_millis(250);

/// The minimum interval between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

/// Limits the warnings about slow syncs for all replicas that share a log.
#[derive(Debug, Default)]
pub(crate) struct SlowSyncs {
    last_warning: Mutex<Option<Instant>>,
}

impl SlowSyncs {
    /// Records that a write which was submitted at `started` has become durable.
    pub(super) fn note(&self, started: Instant) {
        let duration = started.elapsed();
        if duration < SLOW_SYNC {
            return;
        }

        let mut last_warning = self.last_warning.lock();
        if last_warning.is_none_or(|last| last.elapsed() >= WARNING_INTERVAL) {
            *last_warning = Some(started + duration);
            tracing::warn!(
                milliseconds = duration.as_millis(),
                "slow sync of the log: the disk delays writes and elections"
            );
        }
    }
}
