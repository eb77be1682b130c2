//! Counts the elections that a node starts because it has lost a leader, and logs a warning if they repeat.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The time within which elections count as one *round*. One failure causes an election in every shard that a node led.
const ROUND: Duration = Duration::from_secs(3);

/// The time without an election after which the next one is no repetition.
const CALM: Duration = Duration::from_mins(5);

/// The number of consecutive rounds from which a warning is logged.
const WARNING_ROUNDS: u64 = 3;

/// The minimum interval between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);

/// The rounds of elections of all replicas of a node.
#[derive(Debug, Default)]
pub(crate) struct ElectionRounds(Mutex<Rounds>);

#[derive(Debug, Default)]
struct Rounds {
    total: u64,
    consecutive: u64,
    last_round: Option<Instant>,
    last_warning: Option<Instant>,
}

impl ElectionRounds {
    /// Records that a replica requests a vote without a leadership transfer.
    pub(crate) fn note_campaign(&self) {
        let is_warning_due = self.0.lock().note(tokio::time::Instant::now());
        if is_warning_due {
            tracing::warn!(
                "elections repeat: if the nodes are short of CPU time or far apart, raise \
                 peer_round_trip_ms on every node"
            );
        }
    }

    pub(crate) fn total(&self) -> u64 {
        self.0.lock().total
    }
}

impl Rounds {
    /// Records a campaign, and returns whether a warning is due.
    fn note(&mut self, now: Instant) -> bool {
        let is_within = |last: Option<Instant>, time| last.is_some_and(|last| now < last + time);
        if is_within(self.last_round, ROUND) {
            return false;
        }

        self.total += 1;
        self.consecutive = if is_within(self.last_round, CALM) { self.consecutive + 1 } else { 1 };
        self.last_round = Some(now);

        let is_due =
            self.consecutive >= WARNING_ROUNDS && !is_within(self.last_warning, WARNING_INTERVAL);
        if is_due {
            self.last_warning = Some(now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_repeated_rounds_cause_warnings() {
        let (start, mut rounds) = (tokio::time::Instant::now(), Rounds::default());
        let mut seconds = vec![0, 0, 1, 2, 10, 400, 405, 410, 415, 470, 900];
        seconds.retain(|second| rounds.note(start + Duration::from_secs(*second)));

        assert_eq!(seconds, [410, 470]);
        assert_eq!(rounds.total, 8);
    }
}
