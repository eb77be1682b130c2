//! The row numbers of a join's right side, grouped by equality key and sorted by range key. The row-based and the
//! columnar join share this index.
//!
//! Binary search finds the rows within the bounds of the first range key. A tree of maxima then skips the rows that
//! fail the bound of the second. Interval overlap therefore costs logarithmic time per match, even for long
//! intervals.

use std::ops::Range;

use rotabase_projection::column::{NO_ROW, index};
use rotabase_values::error::Result;

use crate::exec::environment::Env;

/// The binary logarithm of the number of children per node in the tree of maxima.
const FAN_OUT_BITS: usize = 4;

/// The keys of the rows, collected in row order before they are indexed.
#[derive(Debug, Default)]
pub(crate) struct RowKeys {
    /// The bucket of each row, or [`NO_ROW`] if the row cannot match.
    pub(crate) buckets: Vec<u32>,
    /// The position of each row on the first and on the second range key. A list is empty if there is no such key.
    pub(crate) positions: [Vec<i64>; 2],
}

/// The inclusive limits that one left row sets on the positions of right rows.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// The limits on the first range key.
    pub(crate) low: i64,
    pub(crate) high: i64,
    /// The lower limit on the second range key.
    pub(crate) floor: i64,
}

impl Limits {
    /// The limits that admit all rows.
    pub(crate) const NONE: Self = Self { low: i64::MIN, high: i64::MAX, floor: i64::MIN };
}

/// The remaining candidates for one left row.
#[derive(Clone, Debug, Default)]
pub(crate) struct Candidates {
    slots: Range<usize>,
    floor: i64,
}

/// Row numbers in the order of bucket, first range key and row number. A *slot* is an index into that order.
#[derive(Debug, Default)]
pub(crate) struct Buckets {
    /// The first slot of each bucket, followed by the number of slots.
    starts: Vec<u32>,
    rows: Vec<u32>,
    /// The position of each slot on the first range key.
    sorted: Vec<i64>,
    /// Level 0 holds the position of each slot on the second range key. Each further level holds the maxima of groups
    /// of entries of the previous one.
    maxima: Vec<Vec<i64>>,
}

impl Buckets {
    /// Returns the peak memory per row in bytes, including [`RowKeys`], for an index with `ranges` range keys.
    pub(crate) fn row_bytes(ranges: usize) -> usize {
        8 + 32 * ranges
    }

    /// Indexes rows whose bucket numbers are below `count`. There must be fewer than 2^32 rows.
    pub(crate) fn new(keys: &RowKeys, count: usize, env: &Env<'_>) -> Result<Self> {
        let mut starts = vec![0_u32; count + 1];
        for bucket in keys.buckets.iter().filter(|bucket| **bucket != NO_ROW) {
            starts[index(*bucket) + 1] += 1;
        }
        for bucket in 0..count {
            starts[bucket + 1] += starts[bucket];
        }
        let mut rows = vec![0; index(starts[count])];
        let mut free = starts.clone();
        for (bucket, row) in keys.buckets.iter().zip(0..).filter(|(it, _)| **it != NO_ROW) {
            let slot = &mut free[index(*bucket)];
            rows[index(*slot)] = row;
            *slot += 1;
        }
        let mut buckets = Self { starts, rows, ..Self::default() };
        let [first, second] = &keys.positions;
        if !first.is_empty() {
            buckets.sort(first, env)?;
        }
        if !second.is_empty() {
            buckets.maxima = maxima(buckets.rows.iter().map(|row| second[index(*row)]).collect());
        }
        Ok(buckets)
    }

    fn sort(&mut self, positions: &[i64], env: &Env<'_>) -> Result<()> {
        self.sorted.reserve_exact(self.rows.len());
        let mut entries: Vec<(i64, u32)> = Vec::new();
        for bounds in self.starts.windows(2) {
            env.check()?;
            let rows = &mut self.rows[index(bounds[0])..index(bounds[1])];
            entries.clear();
            entries.extend(rows.iter().map(|row| (positions[index(*row)], *row)));
            entries.sort_unstable();
            for (slot, (position, row)) in rows.iter_mut().zip(&entries) {
                *slot = *row;
                self.sorted.push(*position);
            }
        }
        Ok(())
    }

    /// Returns the number of rows in the largest bucket.
    pub(crate) fn largest(&self) -> usize {
        self.starts.windows(2).map(|bounds| index(bounds[1] - bounds[0])).max().unwrap_or(0)
    }

    /// Returns the first row of a bucket that is not empty, or [`NO_ROW`] for the bucket [`NO_ROW`].
    #[inline]
    pub(crate) fn first(&self, bucket: u32) -> u32 {
        if bucket == NO_ROW { NO_ROW } else { self.rows[index(self.starts[index(bucket)])] }
    }

    /// Returns the rows of a bucket that may lie within the limits.
    #[inline]
    pub(crate) fn find(&self, bucket: usize, limits: Limits) -> Candidates {
        let mut slots = index(self.starts[bucket])..index(self.starts[bucket + 1]);
        if !self.sorted.is_empty() {
            slots.start += self.sorted[slots.clone()].partition_point(|it| *it < limits.low);
            slots.end =
                slots.start + self.sorted[slots.clone()].partition_point(|it| *it <= limits.high);
        }
        Candidates { slots, floor: limits.floor }
    }

    /// Removes the next row within the limits from `candidates` and returns its number.
    #[inline]
    pub(crate) fn next(&self, candidates: &mut Candidates) -> Option<u32> {
        if !self.maxima.is_empty() {
            self.skip_below_floor(candidates);
        }
        candidates.slots.next().map(|slot| self.rows[slot])
    }

    fn skip_below_floor(&self, Candidates { slots, floor }: &mut Candidates) {
        let mut level = 0;
        while slots.start < slots.end {
            let shift = level * FAN_OUT_BITS;
            if self.maxima[level][slots.start >> shift] >= *floor {
                let Some(below) = level.checked_sub(1) else { return };
                level = below;
                continue;
            }
            slots.start = ((slots.start >> shift) + 1) << shift;
            let aligned = index(slots.start.trailing_zeros()) / FAN_OUT_BITS;
            level = aligned.min(self.maxima.len() - 1);
        }
    }
}

/// Returns the levels of the tree of maxima over `leaves`.
fn maxima(leaves: Vec<i64>) -> Vec<Vec<i64>> {
    let mut levels = vec![leaves];
    while let Some(last) = levels.last().filter(|last| last.len() > 1) {
        let groups = last.chunks(1 << FAN_OUT_BITS);
        let level = groups.map(|group| group.iter().copied().max().unwrap_or(i64::MIN)).collect();
        levels.push(level);
    }
    levels
}
