//! A node's hybrid logical clock, which timestamps log entries.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rotabase_engine::env::{Clock, Timestamp};
use rotabase_engine::planted::{self, Bug};

use crate::cluster::fitness::LeaderFitness;
#[cfg(test)]
use crate::node::CLOCK_OFFSET_DEFAULT;
use crate::node::NodeConfig;

/// Issues timestamps close to the wall clock. They increase strictly, unless the wall clock falls behind the latest one
/// by more than the tolerated offset.
///
/// A timestamp that is ahead of the wall clock by more than that offset came from a wrong clock. It is not adopted, or
/// all later timestamps would inherit the error. An event that must still follow it, because it belongs to the same
/// aggregate, uses [`HybridClock::tick_after`].
#[derive(Debug)]
pub(crate) struct HybridClock {
    wall: Arc<dyn Clock>,
    /// On a cluster member, the check of the wall clock against the peers' clocks.
    fitness: Option<Arc<LeaderFitness>>,
    /// The maximum tolerated clock offset, in timestamp units.
    reach: u64,
    last: AtomicU64,
    /// The highest timestamp observed or used as an id, however far ahead.
    met: AtomicU64,
}

impl HybridClock {
    /// Creates a clock for a node without peers.
    #[cfg(test)]
    pub(crate) fn new(wall: Arc<dyn Clock>) -> Self {
        Self::with(wall, CLOCK_OFFSET_DEFAULT, None)
    }

    /// Creates the clock for a node's configuration.
    pub(crate) fn of(config: &NodeConfig, wall: Arc<dyn Clock>) -> Self {
        Self::with(wall, config.clock_offset_max, config.fitness.clone())
    }

    fn with(
        wall: Arc<dyn Clock>,
        offset_max: Duration,
        fitness: Option<Arc<LeaderFitness>>,
    ) -> Self {
        let offset_max = i64::try_from(offset_max.as_micros()).unwrap_or(i64::MAX);
        let reach = Timestamp::from_microseconds(offset_max).0;
        Self { wall, fitness, reach, last: AtomicU64::new(0), met: AtomicU64::new(0) }
    }

    pub(crate) fn now_microseconds(&self) -> i64 {
        let now = self.wall.now_microseconds();
        self.fitness.as_ref().map_or(now, |fitness| fitness.steady(now))
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_microseconds(self.now_microseconds())
    }

    /// Returns a timestamp later than all issued and adopted ones. If the latest of those is ahead of the wall clock by
    /// more than the tolerated offset, restarts from the wall clock instead.
    pub(crate) fn tick(&self) -> Timestamp {
        let now = self.now();
        if planted::has(Bug::ClockGoesBack) {
            return now;
        }
        let next = |last| {
            let is_wrong = last > now.0.saturating_add(self.reach);
            if is_wrong { now } else { Timestamp(last).tick(now) }
        };
        let before = self
            .last
            .fetch_update(Ordering::AcqRel, Ordering::Acquire, |last| Some(next(last).0))
            .expect("the update closure always returns a value");
        next(before)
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
            .fetch_update(Ordering::AcqRel, Ordering::Acquire, next)
            .expect("the update closure always returns a value");
        Timestamp(before).tick(now)
    }

    /// Adopts a timestamp from a log, so that new timestamps are later. Returns `false` if it is too far ahead to
    /// adopt.
    pub(crate) fn observe(&self, timestamp: Timestamp) -> bool {
        if timestamp.0 <= self.last.load(Ordering::Acquire) {
            return true;
        }
        self.met.fetch_max(timestamp.0, Ordering::AcqRel);
        let is_near = timestamp.0 <= self.now().0.saturating_add(self.reach);
        if is_near {
            self.last.fetch_max(timestamp.0, Ordering::AcqRel);
        }
        is_near
    }

    /// Returns the last timestamp that was issued or adopted.
    pub(crate) fn latest(&self) -> Timestamp {
        Timestamp(self.last.load(Ordering::Acquire))
    }

    /// Adopts a timestamp from another node's message, unless it is too far ahead.
    pub(crate) fn adopt(&self, timestamp: Timestamp) {
        if self.is_ahead(timestamp) && timestamp.0 <= self.now().0.saturating_add(self.reach) {
            self.last.fetch_max(timestamp.0, Ordering::AcqRel);
        }
    }

    /// Returns whether a timestamp is later than the last one issued or adopted.
    pub(crate) fn is_ahead(&self, timestamp: Timestamp) -> bool {
        timestamp.0 > self.last.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::AtomicI64;

    const DAY: i64 = 86_400_000_000;

    #[derive(Debug, Default)]
    struct Wall(AtomicI64);

    impl Clock for Wall {
        fn now_microseconds(&self) -> i64 {
            self.0.load(Ordering::Relaxed)
        }
    }

    #[test]
    fn timestamps_only_grow_even_when_the_wall_clock_jumps_back() {
        let wall = Arc::new(Wall::default());
        let clock = HybridClock::new(Arc::<Wall>::clone(&wall));
        let mut last = Timestamp::default();
        for now in [5, 5, 5, 9, 2, 2, 30] {
            wall.0.store(now, Ordering::Relaxed);
            let next = clock.tick();
            assert!(next > last && next >= Timestamp::from_microseconds(now));
            last = next;
        }
        clock.observe(Timestamp(last.0 + 1000));
        assert!(clock.tick().0 > last.0 + 1000);
    }

    #[test]
    fn timestamp_beyond_the_tolerated_offset_is_not_adopted() {
        let wall = Arc::new(Wall::default());
        let clock = HybridClock::new(Arc::<Wall>::clone(&wall));
        let at = |microseconds| {
            wall.0.store(microseconds, Ordering::Relaxed);
            Timestamp::from_microseconds(microseconds)
        };
        let (now, ahead) = (at(DAY), Timestamp::from_microseconds(700 * DAY));
        assert!(clock.observe(now) && !clock.observe(ahead));
        let next = clock.tick();
        assert!(next > now && next < Timestamp::from_microseconds(DAY + 1000), "{next:?}");
        assert!(clock.is_ahead(ahead) && !clock.is_ahead(next));
        let after = clock.tick_after(ahead);
        assert!(after > ahead, "later timestamps still increase");
        assert!(clock.tick() < ahead, "and nothing else");
        let names = [clock.name(), clock.name()];
        assert!(names[0] > ahead && names[1] > names[0], "it may name something: {names:?}");
        // The wall clock jumps ahead and is then corrected.
        let wrong = at(400 * DAY);
        assert!(clock.tick() >= wrong);
        let right = at(DAY + 5);
        let next = clock.tick();
        assert!(next >= right && next < Timestamp::from_microseconds(DAY + 1000), "{next:?}");
        assert!(clock.name() > names[1], "no name is given twice");
    }
}
