//! A node's hybrid logical clock, which timestamps log entries.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rotabase_engine::env::{Clock, Timestamp};
use rotabase_engine::planted::{self, Bug};

#[cfg(test)]
use crate::node::CLOCK_OFFSET_DEFAULT;
use crate::node::NodeConfig;
use crate::steady_clock::SteadyClock;

/// Issues timestamps close to the node's estimate of the time. They are later than all timestamps that the node has seen,
/// except those that are known to come from a clock which was ahead ([`SteadyClock`]).
///
/// An event that must still follow such a timestamp, because it belongs to the same aggregate, uses
/// [`HybridClock::tick_after`].
#[derive(Debug)]
pub(crate) struct HybridClock {
    steady: Arc<SteadyClock>,
    /// The maximum tolerated clock offset, in timestamp units.
    reach: u64,
    /// Whether a timestamp that is further ahead moves the estimate of the time.
    follows: bool,
    last: AtomicU64,
    /// The highest timestamp observed or used as an id, however far ahead.
    met: AtomicU64,
}

impl HybridClock {
    /// Creates a clock for a node without peers.
    #[cfg(test)]
    pub(crate) fn new(wall: Arc<dyn Clock>) -> Self {
        Self::with(SteadyClock::new(wall, CLOCK_OFFSET_DEFAULT))
    }

    /// Creates the clock for a node's configuration. The nodes of a cluster member share one estimate of the time.
    pub(crate) fn of(config: &NodeConfig, wall: Arc<dyn Clock>) -> Self {
        let shared = config.fitness.as_ref().map(|fitness| Arc::clone(fitness.clock()));
        Self::with(shared.unwrap_or_else(|| SteadyClock::new(wall, config.clock_offset_max)))
    }

    fn with(steady: Arc<SteadyClock>) -> Self {
        let offset_max = i64::try_from(steady.offset_max().as_micros()).unwrap_or(i64::MAX);
        let reach = Timestamp::from_microseconds(offset_max).0;
        Self { steady, reach, follows: true, last: AtomicU64::new(0), met: AtomicU64::new(0) }
    }

    /// Makes the clock ignore timestamps that are far ahead. This suits a read replica, which issues none.
    pub(crate) fn without_following(self) -> Self {
        Self { follows: false, ..self }
    }

    pub(crate) fn steady(&self) -> &SteadyClock {
        &self.steady
    }

    pub(crate) fn now_microseconds(&self) -> i64 {
        self.steady.now()
    }

    /// Returns the current time, after moving it up to `seen` if that is far ahead and not known to be wrong.
    fn now_after(&self, seen: Timestamp) -> Timestamp {
        let now = Timestamp::from_microseconds(self.steady.now());
        let is_far = seen.0 > now.0.saturating_add(self.reach);
        if is_far && self.follows && self.steady.follow(seen.microseconds()) { seen } else { now }
    }

    /// Returns a timestamp later than all issued and adopted ones. If the latest of those has turned out to be wrong,
    /// restarts from the current time instead.
    pub(crate) fn tick(&self) -> Timestamp {
        if planted::has(Bug::ClockGoesBack) {
            return Timestamp::from_microseconds(self.steady.wall());
        }
        let mut last = self.latest();
        loop {
            let now = self.now_after(last);
            let next = if last.0 > now.0.saturating_add(self.reach) { now } else { last.tick(now) };
            match self.last.compare_exchange(last.0, next.0, Ordering::AcqRel, Ordering::Acquire) {
                Ok(_) => return next,
                Err(changed) => last = Timestamp(changed),
            }
        }
    }

    /// Returns a new timestamp that is also later than `before`, however far ahead that is.
    pub(crate) fn tick_after(&self, before: Timestamp) -> Timestamp {
        self.tick().max(Timestamp(before.0.saturating_add(1)))
    }

    /// Returns a timestamp for use in an id. It is unique within this run of the node, and later than all timestamps
    /// observed in the logs.
    pub(crate) fn name(&self) -> Timestamp {
        let now = self.tick();
        let next = |met| Some(Timestamp(met).tick(now).0);
        let before = self
            .met
            .try_update(Ordering::AcqRel, Ordering::Acquire, next)
            .expect("the update closure always returns a value");
        Timestamp(before).tick(now)
    }

    /// Adopts a timestamp from a log, so that new timestamps are later. Returns `false` if it is known to be wrong.
    pub(crate) fn observe(&self, timestamp: Timestamp) -> bool {
        if self.is_ahead(timestamp) {
            self.met.fetch_max(timestamp.0, Ordering::AcqRel);
        }
        self.adopt(timestamp)
    }

    /// Returns the last timestamp that was issued or adopted.
    pub(crate) fn latest(&self) -> Timestamp {
        Timestamp(self.last.load(Ordering::Acquire))
    }

    /// Adopts a timestamp from another node's message. Returns `false` if it is known to be wrong.
    pub(crate) fn adopt(&self, timestamp: Timestamp) -> bool {
        if !self.is_ahead(timestamp) {
            return true;
        }
        let is_near = timestamp.0 <= self.now_after(timestamp).0.saturating_add(self.reach);
        if is_near {
            self.last.fetch_max(timestamp.0, Ordering::AcqRel);
        }
        is_near
    }

    /// Returns whether a timestamp is later than the last one issued or adopted.
    pub(crate) fn is_ahead(&self, timestamp: Timestamp) -> bool {
        timestamp.0 > self.last.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steady_clock::tests::Wall;

    const DAY: i64 = 86_400_000_000;

    #[test]
    fn timestamps_only_grow_even_when_the_wall_clock_jumps_back() {
        let wall = Arc::new(Wall::default());
        let clock = HybridClock::new(Arc::<Wall>::clone(&wall));
        let mut last = Timestamp::default();
        for now in [5, 5, 5, 9, 2, 2, 30] {
            wall.set(now);
            let next = clock.tick();
            assert!(next > last && next >= Timestamp::from_microseconds(now));
            last = next;
        }
        clock.observe(Timestamp(last.0 + 1000));
        assert!(clock.tick().0 > last.0 + 1000);
    }

    #[test]
    fn timestamp_that_contradicts_a_confirmed_clock_is_not_adopted() {
        let wall = Arc::new(Wall::default());
        let clock = HybridClock::new(Arc::<Wall>::clone(&wall));
        let at = |microseconds| {
            wall.set(microseconds);
            Timestamp::from_microseconds(microseconds)
        };
        let (now, ahead) = (at(DAY), Timestamp::from_microseconds(700 * DAY));
        clock.steady.confirm(DAY);
        assert!(clock.observe(now) && !clock.observe(ahead));
        let next = clock.tick();
        assert!(next > now && next < Timestamp::from_microseconds(DAY + 1000), "{next:?}");
        assert!(clock.is_ahead(ahead) && !clock.is_ahead(next));
        let after = clock.tick_after(ahead);
        assert!(after > ahead, "later timestamps still increase");
        assert!(clock.tick() < ahead, "and nothing else");
        let names = [clock.name(), clock.name()];
        assert!(names[0] > ahead && names[1] > names[0], "it may name something: {names:?}");
        // Most wall clocks jump ahead and are then corrected.
        let wrong = at(400 * DAY);
        clock.steady.confirm(400 * DAY);
        assert!(clock.tick() >= wrong);
        let right = at(DAY + 5);
        clock.steady.confirm(DAY + 5);
        let next = clock.tick();
        assert!(next >= right && next < Timestamp::from_microseconds(DAY + 1000), "{next:?}");
        assert!(clock.name() > names[1], "no name is given twice");
    }
}
