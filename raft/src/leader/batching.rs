//! Coordinates the leaders of a node's shards so that they propose their batches together.
//!
//! An entry has a fixed cost, and an entry proposed alone needs its own write and sync. New statements therefore
//! accumulate while others are in flight. They are released when none is in flight, or when as many have accumulated as
//! are in flight, so that one batch is decided while the other is being written. On an idle node, a statement is
//! proposed immediately.
//!
//! This applies only to shards with a single replica, because they all wait for the node's one log writer. Replicated
//! shards use [`super::waves`]. No shard waits for a large statement, which has entries in flight for
//! its whole duration.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::position::ShardId;
use tokio::sync::Notify;

use super::waves::Waves;

/// Decides when the leaders of a node's shards may propose their batches.
#[derive(Debug)]
pub(crate) struct Batching {
    /// The wakeup signal of each leader task, indexed by shard.
    wakes: Vec<Arc<Notify>>,
    counts: Mutex<Counts>,
    /// The coordination of the shards that have other replicas.
    pub(crate) waves: Waves,
}

#[derive(Debug)]
struct Counts {
    /// The number of statements in flight.
    in_flight: usize,
    /// The number of statements waiting to be proposed, across all shards.
    gathered: usize,
    shards: Vec<BatchState>,
}

/// The state of a shard's next batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BatchState {
    /// The leader has not asked to propose since its last batch.
    None,
    /// The leader is waiting with this number of statements.
    Waiting(usize),
    /// The leader may propose.
    Released,
}

impl Batching {
    #[cfg(test)]
    pub(crate) fn new(shards: u16) -> Self {
        Self::with_waves(shards, usize::MAX)
    }

    /// Creates the state of a node whose replicated shards form waves from `wave_statements` concurrent statements.
    pub(crate) fn with_waves(shards: u16, wave_statements: usize) -> Self {
        let wakes: Vec<Arc<Notify>> = (0..shards).map(|_| Arc::default()).collect();
        let waves = Waves::new(wakes.clone(), wave_statements);
        let shards = vec![BatchState::None; usize::from(shards)];
        let counts = Mutex::new(Counts { in_flight: 0, gathered: 0, shards });
        Self { wakes, counts, waves }
    }

    /// Returns the signal that wakes a shard's leader task.
    pub(crate) fn wake(&self, shard: ShardId) -> &Arc<Notify> {
        &self.wakes[usize::from(shard.0)]
    }

    /// Returns whether a shard's leader may propose a batch of this size now. If not, the leader is woken when it may.
    pub(crate) fn may_propose(&self, shard: ShardId, statements: usize) -> bool {
        let mut counts = self.counts.lock();
        if counts.take(shard) == BatchState::Released {
            return true;
        }
        if counts.in_flight > 0 && counts.gathered + statements < counts.in_flight {
            counts.gathered += statements;
            counts.shards[usize::from(shard.0)] = BatchState::Waiting(statements);
            return false;
        }
        self.release(&mut counts);
        true
    }

    /// Counts statements as in flight.
    pub(crate) fn proposed(&self, statements: usize) {
        self.counts.lock().in_flight += statements;
    }

    /// Counts statements as no longer in flight, after success or failure.
    pub(crate) fn ended(&self, statements: usize) {
        let mut counts = self.counts.lock();
        assert!(statements <= counts.in_flight, "a statement completes only once");
        counts.in_flight -= statements;
        if counts.in_flight == 0 {
            self.release(&mut counts);
        }
    }

    /// Withdraws a shard's waiting batch, because its leader no longer takes part in batching.
    pub(crate) fn leave(&self, shard: ShardId) {
        self.counts.lock().take(shard);
    }

    /// Wakes all waiting leaders and allows them to propose.
    fn release(&self, counts: &mut Counts) {
        for (state, wake) in counts.shards.iter_mut().zip(&self.wakes) {
            if let BatchState::Waiting(_) = state {
                *state = BatchState::Released;
                wake.notify_one();
            }
        }
        counts.gathered = 0;
    }
}

impl Counts {
    /// Returns a shard's batch state and resets it.
    fn take(&mut self, shard: ShardId) -> BatchState {
        let state = std::mem::replace(&mut self.shards[usize::from(shard.0)], BatchState::None);
        if let BatchState::Waiting(statements) = state {
            assert!(statements <= self.gathered, "waiting statements are counted as gathered");
            self.gathered -= statements;
        }
        state
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    fn is_woken(batching: &Batching, shard: ShardId) -> bool {
        batching.wake(shard).notified().now_or_never().is_some()
    }

    #[test]
    fn idle_node_proposes_immediately() {
        let batching = Batching::new(2);
        assert!(batching.may_propose(ShardId(0), 1));
    }

    #[test]
    fn waiting_batches_are_released_when_nothing_is_in_flight() {
        let batching = Batching::new(3);
        batching.proposed(3);
        assert!(!batching.may_propose(ShardId(0), 1));
        assert!(!batching.may_propose(ShardId(1), 1));
        batching.ended(1);
        assert!(!is_woken(&batching, ShardId(0)) && !is_woken(&batching, ShardId(1)));
        batching.ended(2);
        assert!(is_woken(&batching, ShardId(0)) && is_woken(&batching, ShardId(1)));
        assert!(!is_woken(&batching, ShardId(2)), "it has nothing");
        batching.proposed(1);
        assert!(batching.may_propose(ShardId(0), 1), "it was released before the other proposed");
        assert!(!batching.may_propose(ShardId(2), 1) || batching.may_propose(ShardId(1), 1));
    }

    #[test]
    fn batches_are_released_when_they_match_the_in_flight_count() {
        let batching = Batching::new(3);
        batching.proposed(4);
        assert!(!batching.may_propose(ShardId(0), 2));
        assert!(
            !batching.may_propose(ShardId(0), 3),
            "a shard's earlier statements are counted only once"
        );
        assert!(batching.may_propose(ShardId(1), 1));
        assert!(is_woken(&batching, ShardId(0)));
        batching.proposed(1);
        assert!(batching.may_propose(ShardId(0), 5));
    }

    #[test]
    fn withdrawn_batch_is_not_counted() {
        let batching = Batching::new(2);
        batching.proposed(2);
        assert!(!batching.may_propose(ShardId(0), 1));
        batching.leave(ShardId(0));
        assert!(!batching.may_propose(ShardId(1), 1));
        batching.ended(2);
        assert!(!is_woken(&batching, ShardId(0)) && is_woken(&batching, ShardId(1)));
    }
}
