//! Detects a leader whose log entries no longer commit, so that its shard counts as leaderless.
//!
//! A leader task normally learns of a lost quorum when openraft rejects its next proposal. With a full window, it makes
//! no next proposal. A stalled disk causes no rejection at all, because the heartbeats continue.
//!
//! A stall keeps new writes out of the task's queue, and ends the waits of the queued ones. The task itself keeps
//! waiting, so the entries that it has proposed still commit if the quorum recovers.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use rotabase_engine::domain::Domain;

use super::Shard;

/// How long an entry may stay uncommitted while no quorum responds.
const ISOLATED_WAIT_MAX: Duration = Duration::from_secs(1);

/// How long an entry may stay uncommitted otherwise. It is long enough for a slow sync.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// The result of the periodic checks of one shard.
#[derive(Debug, Default)]
pub(crate) struct StallWatch {
    oldest: Mutex<Option<Uncommitted>>,
    is_stalled: AtomicBool,
}

/// A leader's oldest uncommitted entry.
#[derive(Clone, Copy, Debug)]
struct Uncommitted {
    index: u64,
    /// The sum of the intervals between its checks. Unlike the elapsed time, it omits a pause of this process.
    waited: Duration,
}

impl<D: Domain> Shard<D> {
    /// Returns the result of the last [`Self::check_stall`].
    pub(crate) fn is_stalled(&self) -> bool {
        self.stall.is_stalled.load(Ordering::Acquire)
    }

    /// Returns whether this node leads the shard and has not stalled, so that a write may wait for it.
    pub(crate) fn makes_progress(&self) -> bool {
        self.leads() && !self.is_stalled()
    }

    /// Checks the commit progress. The node calls it once per `interval`.
    pub(crate) fn check_stall(&self, interval: Duration) {
        let mut oldest = self.stall.oldest.lock();
        *oldest = self.first_uncommitted().map(|index| match *oldest {
            Some(it) if it.index == index => Uncommitted { index, waited: it.waited + interval },
            _ => Uncommitted { index, waited: Duration::ZERO },
        });

        let is_stalled = oldest.is_some_and(|it| {
            it.waited >= WAIT_MAX || (it.waited >= ISOLATED_WAIT_MAX && self.has_lost_quorum())
        });
        let was_stalled = self.stall.is_stalled.swap(is_stalled, Ordering::AcqRel);
        if is_stalled && !was_stalled {
            tracing::warn!(
                shard = self.id.0,
                "no quorum stores the log entries: check the voters' disks and connections"
            );
        }
    }

    /// Returns the index of the first uncommitted entry, if this node leads a shard that has other voters.
    fn first_uncommitted(&self) -> Option<u64> {
        if !self.leads() || !self.others_vote() {
            return None;
        }

        let metrics = self.group.raft()?.metrics();
        let metrics = metrics.borrow_watched();
        let next = metrics.local_committed?.index + 1;
        (next <= metrics.last_log_index?).then_some(next)
    }
}
