//! A node's estimate of the current time, which does not follow a wall clock that is probably wrong.
//!
//! The estimate normally equals the wall clock. It is *detached*, and continues on the monotonic clock, after the wall
//! clock jumps back or a later timestamp is seen. Only evidence that the later time was wrong moves the estimate back:
//!
//! - In a cluster, most clocks agree with the wall clock. A jump ahead also waits for this confirmation.
//! - Without peers, the wall clock returns to its course from before a jump ahead.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::env::Clock;
use tokio::time::Instant;

/// The estimate of the current time. All times are microseconds since 2000.
#[derive(Debug)]
pub(crate) struct SteadyClock {
    wall: Arc<dyn Clock>,
    /// The largest difference between two times that is not a jump.
    offset_max: u64,
    /// The last accepted wall clock reading. A reading close to it needs no lock.
    accepted: AtomicI64,
    /// Whether the estimate differs from the wall clock. It changes only while `state` is locked.
    is_detached: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    estimate: Anchor,
    peers: Peers,
    /// The course of the wall clock before its last jump ahead, and the time to which it jumped.
    jump: Option<(Anchor, i64)>,
    /// Timestamps from this time on are known to come from a wrong clock, until the wall clock reaches it.
    wrong_from: i64,
}

/// The evidence that other nodes have given about the local wall clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Peers {
    /// There is no other clock to compare with.
    Absent,
    Undecided,
    /// Most clocks have agreed with the local one since the node started.
    Confirmed,
}

/// A time, and the monotonic time at which it was current.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Anchor(pub(crate) i64, pub(crate) Instant);

impl Anchor {
    fn at(time: i64) -> Self {
        Self(time, tokio::time::Instant::now())
    }

    pub(crate) fn extrapolated(self, slowdown: u32) -> i64 {
        let elapsed = (self.1.elapsed() / slowdown).as_micros();
        self.0.saturating_add(i64::try_from(elapsed).unwrap_or(i64::MAX))
    }
}

impl SteadyClock {
    pub(crate) fn new(wall: Arc<dyn Clock>, offset_max: Duration) -> Arc<Self> {
        let now = wall.now_microseconds();
        let (estimate, peers) = (Anchor::at(now), Peers::Absent);
        Arc::new(Self {
            wall,
            offset_max: u64::try_from(offset_max.as_micros()).unwrap_or(u64::MAX),
            accepted: AtomicI64::new(now),
            is_detached: AtomicBool::new(false),
            state: Mutex::new(State { estimate, peers, jump: None, wrong_from: i64::MAX }),
        })
    }

    /// Returns the raw wall clock reading.
    pub(crate) fn wall(&self) -> i64 {
        self.wall.now_microseconds()
    }

    /// Returns the maximum tolerated clock offset.
    pub(crate) fn offset_max(&self) -> Duration {
        Duration::from_micros(self.offset_max)
    }

    /// Returns whether two times differ by more than the tolerated offset.
    pub(crate) fn differ(&self, one: i64, other: i64) -> bool {
        one.abs_diff(other) > self.offset_max
    }

    /// Returns the estimate of the current time.
    pub(crate) fn now(&self) -> i64 {
        let wall = self.wall();
        let is_steady = !self.differ(wall, self.accepted.load(Ordering::Relaxed));
        if is_steady && !self.is_detached.load(Ordering::Acquire) {
            self.accepted.store(wall, Ordering::Relaxed);
            return wall;
        }

        let mut state = self.state.lock();
        let is_detached = self.is_detached.load(Ordering::Acquire);
        let is_single_node = state.peers == Peers::Absent;
        // Without peers, the wall clock may well be right. Half speed lets it catch up with the estimate.
        let expected =
            state.estimate.extrapolated(if is_detached && is_single_node { 2 } else { 1 });

        let undone = state.jump.take_if(|(before, jumped_to)| {
            // The clock may have been a little slow before it jumped.
            let course = before.extrapolated(1);
            let slack = jumped_to.saturating_sub(before.0) / 100;
            !self.differ(wall, wall.clamp(course, course.saturating_add(slack)))
        });
        if let Some((_, jumped_to)) = undone {
            let is_pending = wall < state.wrong_from;
            state.wrong_from = if is_pending { state.wrong_from.min(jumped_to) } else { jumped_to };
        } else if self.differ(wall, expected) {
            if wall < expected || !is_single_node {
                if !is_detached {
                    self.detach(&mut state, expected);
                }
                return expected;
            }
            state.jump = (!is_detached).then_some((state.estimate, wall));
        }

        self.attach(&mut state, wall);
        wall
    }

    /// Returns how much time has certainly passed since `time`. A jump ahead since then does not count, and nothing
    /// counts in a cluster until most clocks have agreed with the local one.
    pub(crate) fn certain_age(&self, time: i64) -> Duration {
        let now = self.now();
        let state = self.state.lock();
        let reached = match state.jump {
            _ if state.peers == Peers::Undecided => time,
            Some((before, jumped_to)) if time < jumped_to => before.extrapolated(1),
            _ => now,
        };
        Duration::from_micros(u64::try_from(reached.saturating_sub(time)).unwrap_or(0))
    }

    /// Moves the estimate to a timestamp that is far ahead of it. Returns `false` if that timestamp is known to be wrong.
    pub(crate) fn follow(&self, time: i64) -> bool {
        let mut state = self.state.lock();
        let is_distrusted = time >= state.wrong_from && self.wall() < state.wrong_from;
        let is_wrong = is_distrusted || state.peers == Peers::Confirmed;
        if !is_wrong && time > state.estimate.0 {
            self.detach(&mut state, time);
        }
        !is_wrong
    }

    /// Records that the timestamps from `time` on come from a wrong clock.
    pub(crate) fn distrust_from(&self, time: i64) {
        self.state.lock().wrong_from = time;
    }

    /// Records whether there are other clocks to compare with.
    pub(crate) fn set_has_peers(&self, has_peers: bool) {
        let mut state = self.state.lock();
        if !has_peers {
            state.peers = Peers::Absent;
        } else if state.peers == Peers::Absent {
            (state.peers, state.jump) = (Peers::Undecided, None);
        }
    }

    /// Accepts `wall`, a reading of the wall clock with which most clocks of the cluster agree.
    pub(crate) fn confirm(&self, wall: i64) {
        let mut state = self.state.lock();
        (state.peers, state.jump) = (Peers::Confirmed, None);
        self.attach(&mut state, wall);
    }

    fn attach(&self, state: &mut State, wall: i64) {
        state.estimate = Anchor::at(wall);
        self.accepted.store(wall, Ordering::Relaxed);
        self.is_detached.store(false, Ordering::Release);
    }

    fn detach(&self, state: &mut State, time: i64) {
        state.estimate = Anchor::at(time);
        self.is_detached.store(true, Ordering::Release);
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::hybrid_clock::HybridClock;

    pub(crate) const HOUR: i64 = 3_600_000_000;
    pub(crate) const YEAR: i64 = 365 * 24 * HOUR;

    /// A wall clock that changes only when it is set.
    #[derive(Debug, Default)]
    pub(crate) struct Wall(AtomicI64);

    impl Wall {
        pub(crate) fn at(time: i64) -> Arc<Self> {
            Arc::new(Self(AtomicI64::new(time)))
        }

        pub(crate) fn set(&self, time: i64) {
            self.0.store(time, Ordering::Relaxed);
        }
    }

    /// Returns a hybrid clock whose wall clock stays at zero.
    pub(crate) fn stopped_clock() -> Arc<HybridClock> {
        Arc::new(HybridClock::new(Wall::at(0)))
    }

    impl Clock for Wall {
        fn now_microseconds(&self) -> i64 {
            self.0.load(Ordering::Relaxed)
        }
    }

    fn clock() -> (Arc<Wall>, Arc<SteadyClock>) {
        let wall = Wall::at(YEAR);
        (Arc::clone(&wall), SteadyClock::new(wall, Duration::from_secs(60)))
    }

    #[tokio::test(start_paused = true)]
    async fn wall_clock_that_was_set_back_catches_up_with_the_estimate() {
        let (wall, clock) = clock();
        for (hours, estimate) in
            [(0, YEAR), (1, YEAR + HOUR / 2), (2, YEAR + HOUR), (3, YEAR + 2 * HOUR)]
        {
            wall.set(YEAR - HOUR + hours * HOUR);
            assert_eq!(clock.now(), estimate, "after {hours} hours");
            tokio::time::sleep(Duration::from_secs(3600)).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn jump_ahead_counts_as_wrong_once_it_is_undone() {
        let (wall, clock) = clock();
        for time in [3 * YEAR, YEAR] {
            wall.set(time);
            assert_eq!(clock.now(), time);
        }
        assert!(!clock.follow(3 * YEAR));
        assert!(clock.follow(2 * YEAR) && clock.now() == 2 * YEAR);
    }

    #[tokio::test(start_paused = true)]
    async fn unconfirmed_clock_adds_nothing_to_an_age() {
        let (hour, (wall, clock)) = (Duration::from_secs(3600), clock());
        wall.set(2 * YEAR);
        assert_eq!(clock.certain_age(YEAR - HOUR), hour);
        clock.set_has_peers(true);
        assert_eq!(clock.certain_age(2 * YEAR - HOUR), Duration::ZERO);
        clock.confirm(2 * YEAR);
        assert_eq!(clock.certain_age(2 * YEAR - HOUR), hour);
    }

    #[tokio::test(start_paused = true)]
    async fn only_confirmation_by_peers_overrules_a_later_timestamp() {
        let (_, clock) = clock();
        clock.set_has_peers(true);
        assert!(clock.follow(2 * YEAR) && clock.now() == 2 * YEAR);
        clock.confirm(YEAR);
        assert!(!clock.follow(2 * YEAR) && clock.now() == YEAR);
    }
}
