//! The rows of a table in one snapshot, as a list of segments.

use std::sync::Arc;

use super::column::{gallop, number};
use super::filter::{Filter, Predicate};
use super::segment::{Deleted, Segment};
use crate::layout::column::{Column, index};

/// The maximum number of indexes per segment.
const INDEXES_MAX: usize = 24;

/// The maximum number of indexes that a background merge builds in advance.
const INHERITED_INDEXES_MAX: usize = 8;

/// A segment is merged with the later ones once their rows and its deleted rows amount to this fraction of its size.
const MERGE_DIVISOR: u32 = 16;

/// A segment with at most this many rows is merged with any later change.
const SMALL_SEGMENT_ROWS: u32 = if cfg!(test) { 2 } else { 128 };

/// The rows of a table in one snapshot, held in memory. See the [module documentation](super).
///
/// A *row number* of a view counts through all its segments, including their deleted rows.
#[derive(Debug)]
pub struct View {
    /// At least one part, the oldest first.
    pub(super) parts: Vec<Part>,
    /// The limit for the memory of rows and indexes, in bytes.
    bytes_max: usize,
    /// The number of indexes that each segment may keep within that limit.
    pub(super) index_capacity: usize,
}

/// A segment as a view sees it.
#[derive(Clone, Debug)]
pub(super) struct Part {
    pub(super) segment: Arc<Segment>,
    pub(super) deleted: Arc<Deleted>,
    /// The view's number for the segment's first row.
    pub(super) first: u32,
}

/// Rows of a view, arranged for decoding column by column.
#[derive(Debug)]
pub struct Selection<'v> {
    /// The rows of each segment that has any.
    groups: Vec<(&'v Segment, Vec<u32>)>,
    /// The position of each requested row in the concatenated groups, unless the groups are in the requested order.
    positions: Option<Vec<u32>>,
}

impl Part {
    fn new(segment: Segment) -> Self {
        Self { segment: Arc::new(segment), deleted: Arc::default(), first: 0 }
    }

    fn live_rows(&self) -> u32 {
        self.segment.rows() - self.deleted.count()
    }

    fn bytes(&self) -> usize {
        self.segment.bytes() + self.deleted.bytes()
    }
}

impl View {
    /// Creates a view of one segment. Indexes may use the part of `bytes_max` that the rows leave free.
    pub(crate) fn new(segment: Segment, bytes_max: usize) -> Self {
        Self::of(vec![Part::new(segment)], bytes_max)
    }

    fn of(mut parts: Vec<Part>, bytes_max: usize) -> Self {
        if parts.iter().any(|part| part.live_rows() > 0) {
            parts.retain(|part| part.live_rows() > 0);
        } else {
            parts.drain(..parts.len() - 1);
        }
        let mut rows = 0;
        for part in &mut parts {
            part.first = rows;
            rows += part.segment.rows();
        }
        let free = bytes_max.saturating_sub(parts.iter().map(Part::bytes).sum());
        let index_capacity = (free / (index(rows.max(1)) * size_of::<u32>())).min(INDEXES_MAX);
        Self { parts, bytes_max, index_capacity }
    }

    /// Returns this view with `rows` in place of the rows with the ascending `keys`. A key that `rows` lacks is deleted.
    pub(crate) fn with_changes(&self, keys: &[u128], rows: Segment) -> Self {
        let mut parts = self.parts.clone();
        for Part { segment, deleted, .. } in &mut parts {
            let stored = segment.keys();
            let mut row = 0;
            for key in keys {
                row += gallop(&stored[row..], |it| it < key);
                if stored.get(row) == Some(key) && !deleted.contains(number(row)) {
                    Arc::make_mut(deleted).insert(number(row), segment);
                }
            }
        }
        parts.push(Part::new(rows));
        Self::of(parts, self.bytes_max)
    }

    /// Returns the first segment that is due to be merged with all later ones, if they have at most `rows_max` rows.
    fn first_to_merge(&self, rows_max: u32) -> Option<usize> {
        let mut later = 0_u32;
        let mut first = None;
        for (position, part) in self.parts.iter().enumerate().rev() {
            let rows = part.segment.rows();
            let changed = later + part.deleted.count();
            if later + rows > rows_max {
                break;
            }
            if changed > 0 && (rows <= SMALL_SEGMENT_ROWS || changed >= rows / MERGE_DIVISOR) {
                first = Some(position);
            }
            later += part.live_rows();
        }
        first
    }

    /// Returns whether any segments are due to be merged.
    pub(crate) fn needs_merge(&self) -> bool {
        self.first_to_merge(u32::MAX).is_some()
    }

    /// Merges the segments that are due, up to `rows_max` rows. Returns `None` if there are none.
    pub(crate) fn merged(&self, rows_max: u32) -> Option<Self> {
        let (kept, merged) = self.parts.split_at(self.first_to_merge(rows_max)?);
        let inputs: Vec<_> = merged.iter().map(|part| (&*part.segment, &*part.deleted)).collect();
        let parts = kept.iter().cloned().chain([Part::new(Segment::merge(&inputs))]);
        Some(Self::of(parts.collect(), self.bytes_max))
    }

    /// Builds the most recently used indexes of `earlier` for the oldest segment, if a merge has replaced that.
    pub(crate) fn inherit_indexes(&self, earlier: &Self) {
        let segment = &self.parts[0].segment;
        let replaced = &earlier.parts[0].segment;
        if Arc::ptr_eq(segment, replaced) {
            return;
        }
        let count = self.index_capacity.min(INHERITED_INDEXES_MAX);
        for key in replaced.indexes.keys().into_iter().take(count).rev() {
            segment.indexes.add(key, self.index_capacity, || segment.build_index(key));
        }
    }

    /// Returns the number of segments.
    pub(crate) fn segments(&self) -> usize {
        self.parts.len()
    }

    /// Evicts the indexes that exceed the memory limit. Returns whether the rows themselves fit.
    pub(crate) fn fit(&self) -> bool {
        self.parts.iter().for_each(|part| part.segment.indexes.truncate(self.index_capacity));
        self.parts.iter().map(Part::bytes).sum::<usize>() <= self.bytes_max
    }

    /// Returns the memory use of rows and indexes in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.parts.iter().map(|part| part.bytes() + part.segment.indexes.bytes()).sum()
    }

    /// Estimates the number of rows that satisfy all `predicates`.
    pub fn estimate(&self, predicates: &[Predicate]) -> f64 {
        let of_part = |part: &Part| {
            let filter = Filter::new(&part.segment, predicates).filter(|_| part.live_rows() > 0)?;
            Some(f64::from(part.live_rows()) * filter.selectivity(&part.segment))
        };
        self.parts.iter().filter_map(of_part).sum()
    }

    /// Returns the position of a row's segment, the segment, and the row's number within it.
    #[inline]
    pub fn locate(&self, row: u32) -> (usize, &Segment, u32) {
        let position = self.parts[1..].iter().take_while(|part| part.first <= row).count();
        let part = &self.parts[position];
        (position, &part.segment, row - part.first)
    }

    /// Prepares `rows` for decoding.
    pub fn select(&self, rows: &[u32]) -> Selection<'_> {
        let oldest = &*self.parts[0].segment;
        if self.parts.len() == 1 || rows.iter().all(|row| *row < oldest.rows()) {
            return Selection { groups: vec![(oldest, rows.to_vec())], positions: None };
        }

        let mut groups: Vec<_> = self.parts.iter().map(|it| (&*it.segment, Vec::new())).collect();
        let mut is_grouped = true;
        let mut previous = 0;
        for row in rows {
            let (position, _, row) = self.locate(*row);
            is_grouped &= previous <= position;
            previous = position;
            groups[position].1.push(row);
        }

        // If grouping by segment has reordered the rows, record where each one went.
        let positions = (!is_grouped).then(|| {
            let mut total = 0;
            let start = |(_, rows): &(&Segment, Vec<u32>)| {
                total += number(rows.len());
                total - number(rows.len())
            };
            let mut next: Vec<u32> = groups.iter().map(start).collect();
            let position = |row: &u32| {
                let next = &mut next[self.locate(*row).0];
                *next += 1;
                *next - 1
            };
            rows.iter().map(position).collect()
        });

        groups.retain(|(_, rows)| !rows.is_empty());
        Selection { groups, positions }
    }
}

impl Selection<'_> {
    /// Decodes a stored column.
    pub fn column(&self, column: usize) -> Column {
        let decode = |(segment, rows): &(&Segment, Vec<u32>)| segment.column(column).decode(rows);
        let mut all = decode(&self.groups[0]);
        self.groups[1..].iter().for_each(|group| all.append(&decode(group)));
        match &self.positions {
            Some(positions) => all.select(positions),
            None => all,
        }
    }
}
