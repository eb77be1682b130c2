//! Ranges of days, to which readers limit their work.

use rotabase_engine::schedule::{BlockTime, UtcTime};

const DAY_MICROSECONDS: i64 = 86_400_000_000;

/// The distances at which [`Days::neighbours`] searches, in days.
const SEARCH_DISTANCES: [i32; 4] = [2, 32, 512, i32::MAX];

/// An inclusive range of days since 2000-01-01.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Days {
    /// The first day.
    pub first: i32,
    /// The last day.
    pub last: i32,
}

impl Days {
    /// All days.
    pub const ALL: Self = Self { first: i32::MIN, last: i32::MAX };

    /// Returns the UTC dates from one time to another.
    pub fn between(from: UtcTime, to: UtcTime) -> Self {
        let day = |time: UtcTime| {
            i32::try_from(time.0.div_euclid(DAY_MICROSECONDS)).expect("the quotient has 28 bits")
        };
        Self { first: day(from), last: day(to) }
    }

    pub(crate) fn of(time: BlockTime) -> Self {
        Self::between(time.departure(), time.arrival())
    }

    /// Returns the start of the first day and the end of the last one, in UTC.
    pub fn times(self) -> (UtcTime, UtcTime) {
        let start = |day: i64| UtcTime(day.saturating_mul(DAY_MICROSECONDS));
        (start(self.first.into()), start(i64::from(self.last) + 1))
    }

    /// Returns the smallest range that includes both.
    #[must_use]
    pub fn hull(self, other: Self) -> Self {
        Self { first: self.first.min(other.first), last: self.last.max(other.last) }
    }

    /// Adds `days` at both ends.
    #[must_use]
    pub fn widened(self, days: i32) -> Self {
        Self { first: self.first.saturating_sub(days), last: self.last.saturating_add(days) }
    }

    pub(crate) fn overlaps(self, other: Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }

    /// Finds a nearby day before this range on which a rotation starts, and one after it. `None` means that there is no
    /// such day. `rotations` must return the days of at least those rotations that overlap its argument.
    pub(crate) fn neighbours<E>(
        self,
        mut rotations: impl FnMut(Self) -> Result<Vec<Self>, E>,
    ) -> Result<[Option<i32>; 2], E> {
        let mut earlier = None;
        let mut later = None;
        for wide in SEARCH_DISTANCES.map(|distance| self.widened(distance)) {
            if earlier.is_none() {
                let found = rotations(Self { first: wide.first, last: self.first })?;
                earlier = found.iter().map(|it| it.first).filter(|day| *day < self.first).max();
            }
            if later.is_none() {
                let found = rotations(Self { first: self.last, last: wide.last })?;
                later = found.iter().map(|it| it.first).filter(|day| *day > self.last).min();
            }
        }
        Ok([earlier, later])
    }

    /// Replaces each end for which there is a neighbour.
    pub(crate) fn with_ends(self, [first, last]: [Option<i32>; 2]) -> Self {
        Self { first: first.unwrap_or(self.first), last: last.unwrap_or(self.last) }
    }
}
