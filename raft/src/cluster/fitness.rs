//! Tracks whether a node is fit to lead, based on its clock and disk space relative to its peers.
//!
//! Members poll each other about once a second ([`super::health_poll`]). A node whose clock a majority contradicts
//! *yields*: in every shard that has another voter, it stops deciding commands and transfers its leadership. A node
//! with a full disk also transfers its leaderships if a peer has free space.
//!
//! A jump of the wall clock by more than the tolerated offset is ignored until it has been compared with the peers.
//! Until then, time continues from the last trusted reading, using the monotonic clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::env::Clock;

/// This node's clock and disk health relative to its peers. The control node and the data node share it.
#[derive(Debug)]
pub struct LeaderFitness {
    wall: Arc<dyn Clock>,
    /// The maximum tolerated clock offset, in microseconds.
    offset_max: i64,
    /// The last trusted wall clock reading, and the monotonic time at which it was taken.
    believed: Mutex<(i64, tokio::time::Instant)>,
    /// The last wall clock reading that was not ignored as a jump. A reading close to it needs no check against
    /// `believed`.
    seen: AtomicI64,
    /// How far the wall clock is ahead of the peers' clocks, in microseconds.
    offset: AtomicI64,
    yields: AtomicBool,
    others_have_room: AtomicBool,
    others_are_full: AtomicBool,
}

/// A member's report of its clock and disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HealthReport {
    /// The member's wall clock reading, in microseconds since 2000.
    pub now_microseconds: i64,
    /// Whether the member's disk is full.
    pub is_full: bool,
}

impl LeaderFitness {
    /// Creates the state for a node whose clock may differ from its peers' by up to `offset_max`.
    pub fn new(wall: Arc<dyn Clock>, offset_max: Duration) -> Arc<Self> {
        let now = wall.now_microseconds();
        Arc::new(Self {
            wall,
            offset_max: i64::try_from(offset_max.as_micros()).unwrap_or(i64::MAX),
            believed: Mutex::new((now, tokio::time::Instant::now())),
            seen: AtomicI64::new(now),
            offset: AtomicI64::new(0),
            yields: AtomicBool::new(false),
            others_have_room: AtomicBool::new(false),
            others_are_full: AtomicBool::new(false),
        })
    }

    /// Returns the wall clock reading `now`. After an unconfirmed jump, returns the time extrapolated from the last
    /// trusted reading instead.
    pub(crate) fn steady(&self, now: i64) -> i64 {
        if now.abs_diff(self.seen.load(Ordering::Relaxed)) <= self.offset_max.unsigned_abs() {
            self.seen.store(now, Ordering::Relaxed);
            return now;
        }
        // Either the clock jumped, or it was not read for a long time.
        let mut believed = self.believed.lock();
        let (before, then) = *believed;
        let expected = before.saturating_add(microseconds(then.elapsed()));
        if now.abs_diff(expected) > self.offset_max.unsigned_abs() {
            return expected;
        }
        *believed = (now, tokio::time::Instant::now());
        self.seen.store(now, Ordering::Relaxed);
        now
    }

    /// Returns the raw wall clock reading, even if it is untrusted.
    pub(super) fn wall_microseconds(&self) -> i64 {
        self.wall.now_microseconds()
    }

    /// Makes the node yield until its clock has been compared with its peers', or until the poll stops waiting for
    /// them.
    pub(super) fn wait_for_others(&self) {
        self.yields.store(true, Ordering::Release);
    }

    /// Records the peers' clock offsets and whether their disks are full. If this changes whether the node yields,
    /// returns the new value.
    pub(super) fn compare(&self, others: &[(i64, bool)]) -> Option<bool> {
        let any = |is_full| others.iter().any(|(_, it)| *it == is_full);
        self.others_have_room.store(any(false), Ordering::Release);
        self.others_are_full.store(any(true), Ordering::Release);
        let mut ahead: Vec<i64> = others.iter().map(|(ahead, _)| *ahead).collect();
        ahead.sort_unstable();
        let opposing = self.most_agree_without(&ahead);
        let median = ahead.get(ahead.len() / 2).copied().unwrap_or(0);
        self.offset.store(opposing.unwrap_or(median).saturating_neg(), Ordering::Release);
        if opposing.is_none() {
            let now = self.wall_microseconds();
            *self.believed.lock() = (now, tokio::time::Instant::now());
            self.seen.store(now, Ordering::Relaxed);
        }
        let is_wrong = opposing.is_some();
        (self.yields.swap(is_wrong, Ordering::AcqRel) != is_wrong).then_some(is_wrong)
    }

    /// Returns the offset of a group of peers that agree with each other, contradict the local clock and form a
    /// majority of all compared nodes. `ahead` must be sorted.
    fn most_agree_without(&self, ahead: &[i64]) -> Option<i64> {
        let groups = ahead.windows(ahead.len().div_ceil(2) + 1);
        let agree = |group: &&[i64]| {
            let (first, last) = (group[0], group[group.len() - 1]);
            last.abs_diff(first) <= self.offset_max.unsigned_abs()
        };
        let opposes = |group: &&[i64]| {
            group.iter().all(|it| it.unsigned_abs() > self.offset_max.unsigned_abs())
        };
        groups.filter(agree).find(opposes).map(|group| group[group.len() / 2])
    }

    /// Returns the maximum tolerated clock offset.
    pub(super) fn offset_max(&self) -> Duration {
        Duration::from_micros(self.offset_max.unsigned_abs())
    }

    /// Returns whether two clock readings differ by more than the tolerated offset.
    pub(super) fn differ(&self, one: i64, other: i64) -> bool {
        one.abs_diff(other) > self.offset_max.unsigned_abs()
    }

    /// Returns whether this node declines to lead, because its clock is wrong or not yet verified.
    pub fn yields(&self) -> bool {
        self.yields.load(Ordering::Acquire)
    }

    /// Returns how far the local clock is ahead of the peers' clocks, in microseconds.
    pub fn offset_microseconds(&self) -> i64 {
        self.offset.load(Ordering::Acquire)
    }

    /// Returns whether any peer has free disk space.
    pub(crate) fn others_have_room(&self) -> bool {
        self.others_have_room.load(Ordering::Acquire)
    }

    /// Returns whether any peer's disk is full.
    pub(crate) fn others_are_full(&self) -> bool {
        self.others_are_full.load(Ordering::Acquire)
    }
}

fn microseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_micros()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000_000;
    const YEAR: i64 = 365 * 24 * HOUR;

    #[derive(Debug, Default)]
    struct Wall(AtomicI64);

    impl Clock for Wall {
        fn now_microseconds(&self) -> i64 {
            self.0.load(Ordering::Relaxed)
        }
    }

    fn fitness() -> (Arc<Wall>, Arc<LeaderFitness>) {
        let wall = Arc::new(Wall(AtomicI64::new(YEAR)));
        let fitness = LeaderFitness::new(Arc::<Wall>::clone(&wall), Duration::from_secs(60));
        (wall, fitness)
    }

    #[test]
    fn node_yields_if_a_majority_contradicts_its_clock() {
        let wrong = |others: &[i64]| {
            let (_, fitness) = fitness();
            let others: Vec<_> = others.iter().map(|ahead| (*ahead, false)).collect();
            fitness.compare(&others).unwrap_or(false)
        };
        assert!(!wrong(&[]) && !wrong(&[0, 0]) && !wrong(&[30_000_000, -30_000_000]));
        assert!(wrong(&[YEAR, YEAR + 5]) && wrong(&[-YEAR, -YEAR]));
        assert!(!wrong(&[YEAR, 0]), "the other one is wrong");
        assert!(!wrong(&[YEAR]), "two nodes cannot determine which clock is wrong");
        assert!(!wrong(&[YEAR, -YEAR]), "no two clocks agree");
        assert!(wrong(&[YEAR, YEAR, YEAR, 0]), "three of five");
        assert!(!wrong(&[YEAR, YEAR, 0, 0]), "two of five");
    }

    #[test]
    fn clock_jump_is_accepted_only_after_peers_confirm_it() {
        let (wall, fitness) = fitness();
        let now = |microseconds| {
            wall.0.store(microseconds, Ordering::Relaxed);
            fitness.steady(microseconds)
        };
        assert_eq!(now(YEAR + 1_000_000), YEAR + 1_000_000);
        assert!(now(3 * YEAR) < YEAR + HOUR, "the clock continues from its previous value");
        assert_eq!(fitness.compare(&[(-2 * YEAR, false), (-2 * YEAR, true)]), Some(true));
        assert!(fitness.yields() && fitness.others_have_room() && fitness.others_are_full());
        assert!(fitness.offset_microseconds() == 2 * YEAR && now(3 * YEAR) < YEAR + HOUR);
        assert_eq!(now(YEAR + 2_000_000), YEAR + 2_000_000, "it has come right");
        assert_eq!(fitness.compare(&[(0, false), (0, false)]), Some(false));
        assert!(!fitness.yields());
        now(3 * YEAR);
        assert_eq!(fitness.compare(&[(0, false), (0, false)]), None, "it was wrong before");
        assert_eq!(now(3 * YEAR), 3 * YEAR);
    }
}
