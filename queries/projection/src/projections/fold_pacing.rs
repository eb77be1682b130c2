//! Decides how long the projection thread delays its next step, so that it applies several commits in one batch. A
//! *step* here is one round of the follower: it reads the available log entries and applies them.
//!
//! The decision depends on the size of recent steps and on reader activity. It measures time by the timestamps of the
//! applied events, so it needs no clock. The delay is an upper bound: a waiting reader ends it early (see `waiters`).

use std::time::Duration;

use rotabase_engine::env::Timestamp;

/// The delay under load. One batch of hundreds of commits costs a fraction of hundreds of single-commit batches. A
/// reader that accepts stale data may lag by this much; a reader that waits ends the delay.
pub(super) const LINGER: Duration = Duration::from_millis(4);

/// The longer delay that replaces [`LINGER`] once no statement has read for a while.
pub(super) const LINGER_UNREAD: Duration = Duration::from_millis(100);

/// Delays start when the running count of applied log entries reaches this number. The count is halved after each step.
/// A single client that waits for each commit stays below this number, so only [`UNASKED_MIN`] can delay its steps.
const ENTRIES_MIN: u64 = 4;

/// The number of consecutive steps without a waiting reader after which even a slow writer's commits are batched. Each
/// step would otherwise compete for a core with the client's next command. The first waiting reader resets the count,
/// so at most one read per this many steps finds its step delayed.
const UNASKED_MIN: u32 = 16;

/// The number of consecutive steps without any read after which [`LINGER_UNREAD`] applies: about a quarter of a second.
const UNREAD_MIN: u32 = 64;

/// Slow steps need not reach [`UNREAD_MIN`]. This many suffice if their events span [`UNREAD_MICROSECONDS_MIN`]. Steps
/// are slow on a busy node, and on a learner that receives its entries in rounds.
const UNREAD_SLOW_MIN: u32 = 8;
const UNREAD_MICROSECONDS_MIN: i64 = 250_000;

/// No delay follows a step with this many events, because new commits have accumulated while it ran.
const LONG_EVENTS: u64 = 1 << 15;

/// The recent commit rate and reader activity.
#[derive(Debug, Default)]
pub(super) struct FoldPacing {
    entries: u64,
    asked: u64,
    unasked: u32,
    unread: u32,
    /// The time of the newest event at the first of the unread steps, in microseconds.
    unread_since: i64,
}

impl FoldPacing {
    /// Returns the delay before the next step, given the entries and events that the last step applied, and the time of
    /// the newest event. `asked` is the cumulative number of statements that had to wait. `read` is whether any
    /// statement has read since the last step.
    pub(super) fn linger_after(
        &mut self,
        (entries, events): (u64, u64),
        newest: Timestamp,
        asked: u64,
        read: bool,
    ) -> Duration {
        self.entries = self.entries / 2 + entries;
        let nobody = std::mem::replace(&mut self.asked, asked) == asked;
        self.unasked = if nobody { self.unasked.saturating_add(1) } else { 0 };
        self.unread = if nobody && !read { self.unread.saturating_add(1) } else { 0 };
        if self.unread <= 1 {
            self.unread_since = newest.microseconds();
        }
        let is_long = newest.microseconds() - self.unread_since >= UNREAD_MICROSECONDS_MIN;
        let is_slow = self.entries < ENTRIES_MIN && self.unasked < UNASKED_MIN;
        if is_slow || events >= LONG_EVENTS {
            Duration::ZERO
        } else if self.unread < if is_long { UNREAD_SLOW_MIN } else { UNREAD_MIN } {
            LINGER
        } else {
            LINGER_UNREAD
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(0);

    #[test]
    fn frequent_commits_are_batched() {
        let mut pace = FoldPacing::default();
        assert_eq!(pace.linger_after((2, 2), NOW, 0, true), Duration::ZERO);
        assert_eq!(pace.linger_after((3, 3), NOW, 1, true), LINGER);
        assert_eq!(pace.linger_after((8, 8), NOW, 2, true), LINGER);
        assert_eq!(pace.linger_after((0, 0), NOW, 3, true), LINGER);
        assert_eq!(pace.linger_after((0, 0), NOW, 4, true), Duration::ZERO);
    }

    #[test]
    fn write_only_client_is_batched_until_a_reader_waits() {
        let mut pace = FoldPacing::default();
        let lingers =
            (0..UNASKED_MIN).filter(|_| !pace.linger_after((1, 1), NOW, 7, true).is_zero()).count();
        // The first step saw seven new waiters, so it does not count.
        assert_eq!(lingers, 0);
        assert_eq!(pace.linger_after((1, 1), NOW, 7, true), LINGER);
        assert_eq!(pace.linger_after((1, 1), NOW, 8, true), Duration::ZERO);
        assert_eq!(pace.linger_after((1, 1), NOW, 8, true), Duration::ZERO);
    }

    #[test]
    fn bulk_load_is_applied_without_delay() {
        let mut pace = FoldPacing::default();
        assert_eq!(pace.linger_after((50, 200), NOW, 7, false), LINGER);
        assert_eq!(pace.linger_after((50, LONG_EVENTS), NOW, 7, false), Duration::ZERO);
    }

    #[test]
    fn delay_is_longer_without_readers() {
        let mut pace = FoldPacing::default();
        for _ in 0..UNREAD_MIN {
            assert_eq!(pace.linger_after((50, 50), NOW, 7, false), LINGER);
        }
        assert_eq!(pace.linger_after((50, 50), NOW, 7, false), LINGER_UNREAD);
        assert_eq!(pace.linger_after((50, 50), NOW, 7, true), LINGER);
        assert_eq!(pace.linger_after((50, 50), NOW, 7, false), LINGER);
    }

    #[test]
    fn slow_steps_reach_the_longer_delay_by_time() {
        let mut pace = FoldPacing::default();
        let mut step = |number: u32, read| {
            let newest = Timestamp::from_microseconds(i64::from(number) * 50_000);
            pace.linger_after((50, 500), newest, 0, read)
        };
        for number in 1..UNREAD_SLOW_MIN {
            assert_eq!(step(number, false), LINGER);
        }
        assert_eq!(step(UNREAD_SLOW_MIN, false), LINGER_UNREAD);
        assert_eq!(step(UNREAD_SLOW_MIN + 1, true), LINGER);
        assert_eq!(step(UNREAD_SLOW_MIN + 2, false), LINGER);
    }
}
