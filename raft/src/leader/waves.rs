//! Makes the leaders of a node's replicated shards propose together, in waves, while the node is under load.
//!
//! An entry costs every replica the same messages, write and sync, regardless of its size. The entries of one wave
//! share frames and syncs, and each is larger than it would be if its shard proposed as early as possible.
//!
//! The node estimates its concurrent statements as the peak of those in flight and those waiting. A wave leaves when
//! most of that number are waiting. Clients that wait for their responses soon reach it. If the load falls instead, a
//! deadline of a few commit latencies releases the wave, and the estimate starts again.
//!
//! Below [`PacingConfig::wave_statements`](crate::PacingConfig::wave_statements), shards propose independently. Only the
//! last two waves count as in flight, so a shard that has lost its quorum does not delay the others for long.
//! [`super::batching`] has the same role for shards without other replicas.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::position::ShardId;
use tokio::sync::Notify;
use tokio::time::Instant;

/// The fraction of the concurrent statements that a wave waits for, as numerator and denominator.
const WAVE_SHARE: (usize, usize) = (3, 4);

/// The longest interval between two waves, in commit latencies.
const INTERVAL_LATENCIES: u32 = 4;

/// The longest interval between two waves, however slow commits are.
const INTERVAL_MAX: Duration = Duration::from_millis(100);

/// The number of commits over which the commit latency is averaged.
const LATENCY_SAMPLES: u32 = 8;

/// Decides when the leaders of a node's replicated shards may propose.
#[derive(Debug)]
pub(crate) struct Waves {
    /// The wakeup signal of each leader task, indexed by shard.
    wakes: Vec<Arc<Notify>>,
    /// The number of concurrent statements from which waves form.
    statements_min: usize,
    state: Mutex<State>,
}

/// The response to a leader that wants to propose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Turn {
    /// The load is light, and the shard decides on its own.
    Independent,
    /// The shard's wave has been released.
    Now,
    /// The shard is woken when its wave is released. It must ask again at the given time.
    Wait(Instant),
}

/// Identifies statements that count as in flight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticket {
    wave: u64,
    statements: usize,
    proposed: Instant,
}

#[derive(Debug)]
struct State {
    /// The number of the last released wave.
    wave: u64,
    released: Instant,
    /// The statements in flight of the last wave and of the one before it.
    in_flight: [usize; 2],
    /// The peak of concurrent statements since the last wave, and between the two before.
    peaks: [usize; 2],
    /// The number of statements that wait for the next wave, across all shards.
    waiting: usize,
    shards: Vec<ShardState>,
    /// The moving average of the commit latency.
    latency: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ShardState {
    Idle,
    Waiting(usize),
    Released,
}

impl Waves {
    pub(crate) fn new(wakes: Vec<Arc<Notify>>, statements_min: usize) -> Self {
        let state = State {
            wave: 0,
            released: tokio::time::Instant::now(),
            in_flight: [0; 2],
            peaks: [0; 2],
            waiting: 0,
            shards: vec![ShardState::Idle; wakes.len()],
            latency: Duration::ZERO,
        };
        Self { wakes, statements_min, state: Mutex::new(state) }
    }

    /// Returns whether a shard's leader may propose its `statements` now.
    pub(crate) fn turn(&self, shard: ShardId, statements: usize) -> Turn {
        let mut state = self.state.lock();
        let before = state.withdraw(shard);
        if before == ShardState::Released {
            return Turn::Now;
        }
        let peak = state.peaks[0].max(state.peaks[1]);
        if peak < self.statements_min && before == ShardState::Idle {
            return Turn::Independent;
        }
        let waiting = state.waiting + statements;
        let concurrent = peak.max(waiting + state.in_flight[0] + state.in_flight[1]);
        let now = tokio::time::Instant::now();
        let deadline = state.released + (state.latency * INTERVAL_LATENCIES).min(INTERVAL_MAX);
        let is_complete = waiting * WAVE_SHARE.1 >= concurrent * WAVE_SHARE.0;
        if !is_complete && now < deadline {
            state.waiting = waiting;
            state.shards[usize::from(shard.0)] = ShardState::Waiting(statements);
            return Turn::Wait(deadline);
        }
        // If no statement arrived before the deadline, the load that set the peak has ended.
        let has_paused = !is_complete && state.waiting == 0 && before == ShardState::Idle;
        state.peaks = [0, if has_paused { 0 } else { state.peaks[0].max(waiting) }];
        self.release(&mut state, now);
        Turn::Now
    }

    /// Withdraws a shard's waiting statements, because it proposes them on its own or no longer leads.
    pub(crate) fn leave(&self, shard: ShardId) {
        self.state.lock().withdraw(shard);
    }

    /// Counts statements as in flight until [`Waves::ended`] gets the ticket.
    pub(crate) fn proposed(&self, statements: usize) -> Ticket {
        let mut state = self.state.lock();
        state.in_flight[0] += statements;
        Ticket { wave: state.wave, statements, proposed: tokio::time::Instant::now() }
    }

    /// Counts a proposal's statements as no longer in flight, after success or failure.
    pub(crate) fn ended(&self, ticket: Ticket) {
        let latency = ticket.proposed.elapsed().min(INTERVAL_MAX);
        let mut state = self.state.lock();
        state.latency = (state.latency * (LATENCY_SAMPLES - 1) + latency) / LATENCY_SAMPLES;
        let concurrent = state.waiting + state.in_flight[0] + state.in_flight[1];
        state.peaks[0] = state.peaks[0].max(concurrent);
        let age = usize::try_from(state.wave - ticket.wave).unwrap_or(usize::MAX);
        if let Some(in_flight) = state.in_flight.get_mut(age) {
            *in_flight -= ticket.statements;
        }
    }

    /// Starts the next wave, and wakes the leaders that wait for it.
    fn release(&self, state: &mut State, now: Instant) {
        for (shard, wake) in state.shards.iter_mut().zip(&self.wakes) {
            if let ShardState::Waiting(_) = shard {
                *shard = ShardState::Released;
                wake.notify_one();
            }
        }
        state.wave += 1;
        state.released = now;
        state.in_flight = [0, state.in_flight[0]];
        state.waiting = 0;
    }
}

impl State {
    /// Returns a shard's state and resets it.
    fn withdraw(&mut self, shard: ShardId) -> ShardState {
        let before = std::mem::replace(&mut self.shards[usize::from(shard.0)], ShardState::Idle);
        if let ShardState::Waiting(statements) = before {
            self.waiting -= statements;
        }
        before
    }
}
