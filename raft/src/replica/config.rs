//! The only place that builds openraft's `Config`.

use std::sync::Arc;
use std::time::Duration;

use openraft::{Config, SnapshotPolicy};
use rotabase_engine::threshold::Threshold;

/// A profile of Raft heartbeat and election timeouts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Timing {
    /// For disks whose syncs take well under 100 ms: a lost leader is replaced within a second.
    #[default]
    Fast,
    /// The timeouts of [`Self::Fast`], scaled for a network with this round-trip time in milliseconds.
    RoundTrip(u16),
}

/// The round-trip time in milliseconds up to which [`Timing::RoundTrip`] equals [`Timing::Fast`].
pub const ROUND_TRIP_DEFAULT_MS: u16 = 10;

/// The longest supported round-trip time in milliseconds. Beyond it, TCP and TLS handshakes exceed the connect timeout.
pub const ROUND_TRIP_MAX_MS: u16 = 200;

/// The maximum number of entries in a replication request: a busy shard's entries of a pacing round. The log reader
/// limits the bytes per request.
const REQUEST_ENTRIES_MAX: Threshold<u64> = Threshold::new(512, 2);

/// The maximum number of entries that openraft merges into one append to the local log.
const APPEND_ENTRIES_MAX: Threshold<u64> = Threshold::new(64, 1);

/// The maximum number of calls that wait for openraft's core task.
const QUEUED_CALLS_MAX: Threshold<u64> = Threshold::new(1024, 4);

impl Timing {
    /// The time that a round trip may take beyond that of a local network.
    pub(crate) fn extra_round_trip(self) -> Duration {
        Duration::from_millis(self.extra_round_trip_ms())
    }

    fn extra_round_trip_ms(self) -> u64 {
        match self {
            Self::Fast => 0,
            Self::RoundTrip(milliseconds) => {
                u64::from(milliseconds.saturating_sub(ROUND_TRIP_DEFAULT_MS))
            }
        }
    }
}

/// Builds openraft's configuration.
///
/// Leader restore stays off, so a restarted leader starts as a follower
/// ("Elections" in `docs/internals/replication.md`).
pub fn raft_config(timing: Timing) -> Arc<Config> {
    // openraft keeps one heartbeat in flight, so the interval covers a round trip and the batching delay in both
    // directions.
    let heartbeat = 100 + 2 * timing.extra_round_trip_ms();

    let config = Config {
        cluster_name: "rotabase".to_owned(),
        heartbeat_interval: heartbeat,
        heartbeat_min_interval: Some(heartbeat * 3 / 2),
        election_timeout_min: heartbeat * 3,
        election_timeout_max: heartbeat * 9 / 2,
        quorum_loss_probe_interval: Some(heartbeat * 10),
        enable_pre_vote: Some(true),
        enable_leader_restore: Some(false),
        allow_log_reversion: None,
        // The log is the data: it is never compacted into a snapshot and never purged.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        max_payload_entries: REQUEST_ENTRIES_MAX.get(),
        max_append_entries: Some(APPEND_ENTRIES_MAX.get()),
        replication_lag_threshold: 100,
        api_channel_size: Some(QUEUED_CALLS_MAX.get()),
        backoff: Some("50ms,100ms,200ms..1s".to_owned()),
        ..Config::default()
    };

    let config = config.validate().expect("the constant configuration is valid");
    assert_eq!(config.enable_leader_restore, Some(false), "leader restore must stay off");
    Arc::new(config)
}

/// Returns the length of a leader's lease, for which openraft uses the longest election timeout.
pub(crate) fn leader_lease(config: &Config) -> Duration {
    Duration::from_millis(config.election_timeout_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_timing_is_valid_and_never_restores_a_leader() {
        for timing in (0..=ROUND_TRIP_MAX_MS).map(Timing::RoundTrip).chain([Timing::Fast]) {
            let config = raft_config(timing);
            assert_eq!(config.enable_leader_restore, Some(false));
            assert_eq!(config.enable_pre_vote, Some(true));
            assert_eq!(config.snapshot_policy, SnapshotPolicy::Never);
        }
    }
}
