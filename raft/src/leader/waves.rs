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
//!
//! Clients in read barriers are a round trip away from their next statement. A database with one shard does not wait for
//! them, and proposes independently. With more shards, a wave also saves syncs and frames, so it still waits.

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

/// The number of concurrent read barriers that shows clients' activity. A single one can be the node's proof of freshness.
const CLIENT_BARRIERS: usize = 2;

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
    /// No wave forms, and the shard decides on its own.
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

/// Counts a read barrier until it is dropped.
#[derive(Debug)]
pub(crate) struct InBarrier<'w>(&'w Waves);

impl Drop for InBarrier<'_> {
    fn drop(&mut self) {
        self.0.state.lock().barriers -= 1;
    }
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
    /// The number of read barriers that wait for a proof of leadership, if the database has one shard.
    barriers: usize,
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
            barriers: 0,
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
        let is_light = peak < self.statements_min && before == ShardState::Idle;
        if is_light || state.barriers >= CLIENT_BARRIERS {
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

    /// Counts a read barrier of a database with one shard, and wakes the leader if it should no longer wait.
    pub(crate) fn enter_barrier(&self) -> Option<InBarrier<'_>> {
        let [wake] = self.wakes.as_slice() else { return None };
        let mut state = self.state.lock();
        state.barriers += 1;

        if state.barriers >= CLIENT_BARRIERS && state.waiting > 0 {
            wake.notify_one();
        }
        Some(InBarrier(self))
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

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_single_shard_stops_waiting_for_clients_in_barriers() {
        for shards in [1, 2] {
            let waves = Waves::new((0..shards).map(|_| Arc::default()).collect(), 8);
            for _ in 0..LATENCY_SAMPLES {
                waves.turn(ShardId(0), 16);
                let ticket = waves.proposed(16);
                tokio::time::sleep(Duration::from_millis(5)).await;
                waves.ended(ticket);
            }
            let is_waiting = || matches!(waves.turn(ShardId(0), 4), Turn::Wait(_));

            let _first = waves.enter_barrier();
            assert!(is_waiting());

            let second = waves.enter_barrier();
            assert_eq!(waves.wakes[0].notified().now_or_never().is_some(), shards == 1);
            assert_eq!(is_waiting(), shards > 1);

            drop(second);
            assert!(is_waiting());
        }
    }
}
