//! Moves the shards' leaders to a node that coordinates most of the cluster's writes.
//!
//! That node then forwards no statements, and the entries of all shards leave in one wave, which shares frames and
//! syncs. A full node applies every event, so it knows its share of the writes without asking its peers. It requests
//! the leaderships, and stops balancing them. No other node has a leadership to balance, so none needs to agree.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::threshold::Threshold;
use tokio::time::Instant;

use super::transfer_backoff::TransferReason;
use super::voter_placement::Voters;
use crate::node::Node;
use crate::node_type::NodeType;
use crate::shard::Shard;

/// The node's share of the applied events from which it attracts the leaders, as numerator and denominator.
const DOMINANT_SHARE: (u64, u64) = (3, 4);

/// The most events of a write that counts as load. Larger writes fill their entries, and gain from spread leaders.
const SMALL_WRITE_EVENTS_MAX: Threshold<u64> = Threshold::new(64, 1);

/// The most time of one lock request that counts as load. A longer one waits for a client instead of a leader.
const LOCKING_TIME_MAX: Duration = Duration::from_millis(100);

/// How long the load must last before the node requests leaderships.
const SUSTAINED: Duration = Duration::from_millis(750);

/// The load must also last this many times as long as its writes take. Writes that queue for one aggregate commit in
/// runs from the same node, so a shorter period can miss the waiting clients of the other nodes.
const SUSTAINED_WRITES: u32 = 8;

/// How long the node keeps its leaderships after the load, so that bursts do not move them back and forth.
const KEEP: Duration = Duration::from_secs(10);

/// The interval between two attempts to get the missing leaderships.
const RETRY: Duration = Duration::from_secs(2);

/// How long a node balances its leaderships after a restart or a transfer.
const PAUSE: Duration = Duration::from_secs(30);

/// The time within which the node must apply all committed entries. A transfer to a slower node would block writes.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(200);

/// Measures the writes that a node coordinates, and decides whether it should lead all shards.
#[derive(Debug, Default)]
pub(crate) struct LeaderAffinity {
    busy_microseconds: AtomicU64,
    own_writes: AtomicU64,
    own_events: AtomicU64,
    state: Mutex<State>,
}

/// The cumulative counters at one point in time.
#[derive(Clone, Copy, Debug)]
struct Sample {
    time: Instant,
    /// The total duration of the node's writes and their locking. Its growth per second is their mean concurrency.
    busy: Duration,
    own_writes: u64,
    own_events: u64,
    applied_events: u64,
    /// Whether a large statement is in flight. It would have to start again under a new leader.
    has_large_write: bool,
}

impl Sample {
    /// Returns whether the time since `start` is long enough to show each node's share of the writes.
    fn is_sustained_since(&self, start: &Self) -> bool {
        let writes = u32::try_from(self.own_writes - start.own_writes).unwrap_or(u32::MAX);
        let mean_duration = self.busy.saturating_sub(start.busy) / writes.max(1);
        self.time.duration_since(start.time) >= SUSTAINED.max(mean_duration * SUSTAINED_WRITES)
    }
}

#[derive(Debug, Default)]
struct State {
    last: Option<Sample>,
    /// The start of the current run of intervals in which the node was busy and dominant.
    dominant_since: Option<Sample>,
    keep_until: Option<Instant>,
    next_request: Option<Instant>,
    paused_until: Option<Instant>,
}

/// A node's next step for its leaderships.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Balance,
    Keep,
    Request,
}

impl LeaderAffinity {
    /// Records a write that this node coordinated from `started` until now.
    pub(crate) fn note_write(&self, started: Instant, events: u64) {
        if events > SMALL_WRITE_EVENTS_MAX.get() {
            return;
        }
        self.note_busy(started.elapsed());
        self.own_writes.fetch_add(1, Ordering::Relaxed);
        self.own_events.fetch_add(events, Ordering::Relaxed);
    }

    /// Records a request for row locks, or the barrier after it. A locking transaction spends more time in those than in its
    /// commit, and local leaders shorten them too.
    pub(crate) fn note_locking(&self, started: Instant) {
        self.note_busy(started.elapsed().min(LOCKING_TIME_MAX));
    }

    fn note_busy(&self, time: Duration) {
        let microseconds = u64::try_from(time.as_micros()).unwrap_or(0);
        self.busy_microseconds.fetch_add(microseconds, Ordering::Relaxed);
    }

    /// Makes the node balance its leaderships for [`PAUSE`], even under load.
    pub(crate) fn pause(&self) {
        self.state.lock().pause(tokio::time::Instant::now());
    }

    /// Like [`Self::pause`], but only if the node keeps its leaderships or is paused. It then does not undo a requested
    /// transfer, and shares with a new peer. A new cluster need not wait.
    pub(crate) fn pause_if_keeping(&self) {
        let mut state = self.state.lock();
        let now = tokio::time::Instant::now();
        if state.keep_until.is_some() || state.is_paused(now) {
            state.pause(now);
        }
    }

    fn action(&self, applied_events: u64, has_large_write: bool, concurrency_min: u32) -> Action {
        let sample = Sample {
            time: tokio::time::Instant::now(),
            busy: Duration::from_micros(self.busy_microseconds.load(Ordering::Relaxed)),
            own_writes: self.own_writes.load(Ordering::Relaxed),
            own_events: self.own_events.load(Ordering::Relaxed),
            applied_events,
            has_large_write,
        };
        self.state.lock().advance(sample, concurrency_min)
    }
}

impl State {
    fn pause(&mut self, now: Instant) {
        (self.keep_until, self.paused_until) = (None, Some(now + PAUSE));
    }

    fn is_paused(&self, now: Instant) -> bool {
        self.paused_until.is_some_and(|until| now < until)
    }

    fn advance(&mut self, sample: Sample, concurrency_min: u32) -> Action {
        let now = sample.time;
        let before = self.last.replace(sample).unwrap_or(sample);
        let is_busy = sample.busy.saturating_sub(before.busy)
            >= now.duration_since(before.time).saturating_mul(concurrency_min);
        let own = sample.own_events - before.own_events;
        let applied = sample.applied_events - before.applied_events;
        let is_dominant = own > 0 && own * DOMINANT_SHARE.1 >= applied * DOMINANT_SHARE.0;
        self.dominant_since =
            (is_busy && is_dominant).then(|| self.dominant_since.unwrap_or(before));
        if sample.has_large_write || self.is_paused(now) {
            // The node neither starts nor stops keeping its leaderships.
        } else if self.dominant_since.is_some_and(|since| sample.is_sustained_since(&since)) {
            self.keep_until = Some(now + KEEP);
            if self.next_request.is_none_or(|next| now >= next) {
                self.next_request = Some(now + RETRY);
                return Action::Request;
            }
        } else {
            self.keep_until.take_if(|until| now >= *until);
        }
        if self.keep_until.is_some() { Action::Keep } else { Action::Balance }
    }
}

/// Requests the leaderships of the shards in which this node is a target voter, if it has most of the writes. Returns
/// whether the node keeps its leaderships instead of balancing them.
pub(super) async fn attract<D: Domain>(node: &Node<D>, voters: &[Voters]) -> bool {
    let inner = &node.inner;
    if inner.node_type != NodeType::Full {
        return false;
    }

    // Clients spend part of their time outside the server, so half the size of a wave is enough.
    let concurrency_min = inner.config.pacing.wave_statements.div_ceil(2);
    let concurrency_min = u32::try_from(concurrency_min).unwrap_or(u32::MAX);
    let has_large_write = inner.shards.iter().any(|shard| {
        shard.applied.lock().prepared.values().any(|attempt| attempt.prepares.len() > 1)
    });
    let action =
        inner.affinity.action(inner.feed.applied_events(), has_large_write, concurrency_min);
    if action != Action::Request {
        return action == Action::Keep;
    }

    let here = inner.config.node_address.id;
    let is_wanted = |shard: &Shard<D>| {
        let is_target = voters.get(usize::from(shard.id.0)).is_some_and(|it| it.contains(&here));
        is_target
            && shard.leader_elsewhere().is_some()
            && !shard.yields()
            && !shard.log.store.is_full()
    };
    let wanted: Vec<_> = inner.shards.iter().filter(|it| is_wanted(it)).map(|it| it.id).collect();

    if let Some(first) = wanted.first()
        && inner.transfers.allows(here, TransferReason::Load)
        && node.catch_up_within(CATCH_UP_TIMEOUT).await.is_ok()
    {
        inner.transfers.note_transfer(&inner.shard_status(*first), here);
        tracing::info!(shards = wanted.len(), "requesting leaderships for this node's writes");
        let requests = join_all(wanted.iter().map(|shard| node.transfer_leader(*shard, here)));
        // The next attempt repeats the requests that fail.
        let _ = tokio::time::timeout(RETRY, requests).await;
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTERVAL: Duration = Duration::from_millis(250);
    const CONCURRENCY_MIN: u32 = 4;

    /// A node whose load a test describes interval by interval.
    struct Load {
        affinity: LeaderAffinity,
        applied: u64,
        has_large_write: bool,
    }

    impl Load {
        fn new() -> Self {
            let affinity = LeaderAffinity::default();
            assert_eq!(affinity.action(0, false, CONCURRENCY_MIN), Action::Balance);
            Self { affinity, applied: 0, has_large_write: false }
        }

        /// Lets `clients` write ten events each per interval, and other nodes `others`. Returns the intervals' actions.
        async fn run(&mut self, duration: Duration, clients: u64, others: u64) -> Vec<Action> {
            let mut actions = Vec::new();
            for _ in 0..duration.as_millis() / INTERVAL.as_millis() {
                for _ in 0..10 {
                    let started = tokio::time::Instant::now();
                    tokio::time::advance(INTERVAL / 10).await;
                    (0..clients).for_each(|_| self.affinity.note_write(started, 1));
                }
                self.applied += 10 * clients + others;
                let (applied, is_large) = (self.applied, self.has_large_write);
                actions.push(self.affinity.action(applied, is_large, CONCURRENCY_MIN));
            }
            actions
        }
    }

    #[tokio::test(start_paused = true)]
    async fn sustained_load_attracts_the_leaders_until_well_after_it_ends() {
        use Action::*;
        let mut load = Load::new();
        assert_eq!(load.run(4 * INTERVAL, 8, 20).await, [Balance, Balance, Request, Keep]);
        let repeated = load.run(RETRY, 8, 20).await;
        assert_eq!(repeated.iter().filter(|it| **it == Request).count(), 1);
        let idle = load.run(KEEP, 0, 0).await;
        assert_eq!(idle.iter().position(|it| *it != Keep), Some(idle.len() - 1));
        assert_eq!(idle.last(), Some(&Balance));
    }

    #[tokio::test(start_paused = true)]
    async fn light_shared_or_brief_load_moves_no_leader() {
        let mut load = Load::new();
        let mut actions = load.run(KEEP, 3, 0).await;
        actions.extend(load.run(KEEP, 8, 40).await);
        for _ in 0..10 {
            actions.extend(load.run(2 * INTERVAL, 8, 0).await);
            actions.extend(load.run(INTERVAL, 0, 0).await);
        }
        assert!(actions.iter().all(|it| *it == Action::Balance), "{actions:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn clients_of_all_nodes_in_one_queue_move_no_leader() {
        assert!(!queue_attracts_leaders(22).await);
        assert!(queue_attracts_leaders(64).await);
    }

    /// Lets 64 clients commit in turn, four per interval. The first `own_clients` use this node.
    async fn queue_attracts_leaders(own_clients: usize) -> bool {
        let affinity = Load::new().affinity;
        let mut started = [tokio::time::Instant::now(); 64];

        for (applied, client) in (1..1000_u64).zip((0..64).cycle()) {
            tokio::time::advance(INTERVAL / 4).await;
            if client < own_clients {
                affinity.note_write(started[client], 1);
                started[client] = tokio::time::Instant::now();
            }
            if client % 4 == 3
                && affinity.action(applied, false, CONCURRENCY_MIN) == Action::Request
            {
                return true;
            }
        }
        false
    }

    #[tokio::test(start_paused = true)]
    async fn large_writes_move_no_leader() {
        let affinity = Load::new().affinity;
        let started = tokio::time::Instant::now();
        tokio::time::advance(KEEP).await;
        (0..8).for_each(|_| affinity.note_write(started, SMALL_WRITE_EVENTS_MAX.get() + 1));
        let applied = 8 * (SMALL_WRITE_EVENTS_MAX.get() + 1);
        assert_eq!(affinity.action(applied, false, CONCURRENCY_MIN), Action::Balance);
    }

    #[tokio::test(start_paused = true)]
    async fn leaders_neither_gather_nor_spread_during_a_large_statement() {
        let mut load = Load::new();
        load.has_large_write = true;
        assert!(load.run(KEEP, 8, 0).await.iter().all(|it| *it == Action::Balance));
        load.has_large_write = false;
        assert_eq!(load.run(INTERVAL, 8, 0).await, [Action::Request]);
        load.has_large_write = true;
        assert!(load.run(2 * KEEP, 0, 0).await.iter().all(|it| *it == Action::Keep));
        load.has_large_write = false;
        assert_eq!(load.run(INTERVAL, 0, 0).await, [Action::Balance]);
    }

    #[tokio::test(start_paused = true)]
    async fn conditional_pause_affects_only_a_node_that_keeps_its_leaderships() {
        let mut load = Load::new();
        load.affinity.pause_if_keeping();
        assert_eq!(load.run(SUSTAINED, 8, 0).await.last(), Some(&Action::Request));
        load.affinity.pause_if_keeping();
        assert_eq!(load.run(KEEP, 8, 0).await.last(), Some(&Action::Balance));
        // A second transfer extends the pause.
        load.affinity.pause_if_keeping();
        let actions = load.run(PAUSE, 8, 0).await;
        assert_eq!(actions.iter().position(|it| *it != Action::Balance), Some(actions.len() - 1));
        assert_eq!(actions.last(), Some(&Action::Request));
    }
}
