//! Delays a replica's next campaign after failed elections and slow syncs.
//!
//! openraft's timeouts are fixed, but an election needs four syncs in a row: the candidate and a voter each save the
//! vote, and each then saves its success. On a slow disk, the next campaign would always interrupt them.

use std::time::Duration;

use tokio::time::Instant;

use super::type_config::{LeaderId, Vote};

/// The delay after the first failed election. It doubles with each further one.
const DELAY_MIN: Duration = Duration::from_millis(400);

/// The longest delay that failures alone cause.
const DELAY_MAX: Duration = Duration::from_secs(3);

/// The longest delay that a slow sync causes.
const SYNC_DELAY_MAX: Duration = Duration::from_secs(10);

/// The number of sequential syncs in an election.
const ELECTION_SYNCS: u32 = 4;

/// A replica's record of the elections since its shard last had a working leader.
#[derive(Debug, Default)]
pub(super) struct ElectionBackoff {
    /// The latest candidate, until it commits an entry.
    candidate: Option<LeaderId>,
    failures: u32,
    delayed_until: Option<Instant>,
}

impl ElectionBackoff {
    /// Records a vote whose sync took `sync` and ended `now`. If the vote shows that an election has failed, returns the
    /// number of failures in a row.
    pub(super) fn note_vote(&mut self, vote: &Vote, sync: Duration, now: Instant) -> Option<u32> {
        let earlier = self.candidate.replace(vote.leader_id);
        let has_failed = earlier.is_some_and(|earlier| earlier.term < vote.leader_id.term);
        self.failures = self.failures.saturating_add(u32::from(has_failed));

        let for_failures = match self.failures {
            0 => Duration::ZERO,
            failures => DELAY_MIN.saturating_mul(2_u32.saturating_pow(failures - 1)).min(DELAY_MAX),
        };
        self.delayed_until = Some(now + for_failures + (sync * ELECTION_SYNCS).min(SYNC_DELAY_MAX));
        has_failed.then_some(self.failures)
    }

    /// Records that `leader` has committed an entry, which ends the delay if it won the latest election.
    pub(super) fn note_commit(&mut self, leader: LeaderId) {
        if self.candidate == Some(leader) {
            *self = Self::default();
        }
    }

    pub(super) fn may_campaign(&self, now: Instant) -> bool {
        self.delayed_until.is_none_or(|until| now >= until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::type_config::ReplicaId;

    fn vote(term: u64) -> Vote {
        Vote { leader_id: LeaderId { term, node_id: ReplicaId(1) }, committed: false }
    }

    #[test]
    fn delay_grows_with_failures_and_slow_syncs_until_a_leader_commits() {
        let now = tokio::time::Instant::now();
        let mut backoff = ElectionBackoff::default();
        let delays =
            [(1, 0), (2, 0), (2, 0), (3, 0), (4, 0), (5, 0), (6, 300)].map(|(term, sync)| {
                backoff.note_vote(&vote(term), Duration::from_millis(sync), now);
                (backoff.delayed_until.unwrap() - now).as_millis()
            });
        assert_eq!(delays, [0, 400, 400, 800, 1600, 3000, 4200]);

        backoff.note_commit(vote(5).leader_id);
        assert!(!backoff.may_campaign(now));
        backoff.note_commit(vote(6).leader_id);
        assert_eq!(backoff.note_vote(&vote(7), Duration::ZERO, now), None);
        assert!(backoff.may_campaign(now));
    }
}
