//! Reads the matching rows of one segment in the requested order, a block at a time.

use std::collections::VecDeque;
use std::ops::Range;

use rotabase_values::context::Cancel;
use rotabase_values::error::Result;
use smallvec::SmallVec;

use super::column::{compact, number};
use super::filter::Filter;
use super::indexes::{IndexKey, IndexRows};
use super::order::{Order, OrderKey, take_first};
use super::path::{Building, Goal, Path, Presorted};
use super::segment::{Deleted, KEY, SEGMENT_ROWS, Segment};
use crate::layout::column::index;

/// Reads the rows that one path leads to, and filters them.
#[derive(Debug)]
struct Walk {
    filter: Filter,
    index: Option<(IndexKey, IndexRows)>,
    /// The unread positions in the index, or row numbers without one, in ascending order.
    spans: VecDeque<Range<u32>>,
    /// The columns whose constraints the spans enforce.
    checked: SmallVec<usize, 2>,
}

/// A search of one segment in progress.
#[derive(Debug)]
pub(super) struct Cursor {
    /// One walk, or one for each branch of a disjunction.
    walks: Vec<Walk>,
    order: Order,
    presorted: Presorted,
    /// The number of rows to examine or sort next. It grows with each block.
    step: usize,
    /// Matches that follow those in `ready`, in no order.
    unsorted: Vec<u32>,
    ready: Vec<u32>,
    /// The number of rows in `ready` that were consumed.
    consumed: usize,
    /// The estimated number of matches.
    pub(super) matches: f64,
    /// The estimated time of the search in nanoseconds.
    pub(super) cost: f64,
    /// The number of rows examined so far.
    pub(super) examined: usize,
}

/// Appends the rows in `rows` that match `filter`, ignoring its constraint on the key. `out` must be empty.
pub(super) fn scan(segment: &Segment, filter: &Filter, rows: Range<u32>, out: &mut Vec<u32>) {
    match filter.constraints.iter().find(|it| it.column != KEY) {
        Some(first) if first.ranges.len() == 1 => {
            segment.column(first.column).select(rows, &first.ranges[0], out);
            filter.retain(segment, &[KEY, first.column], out);
        }
        _ => {
            out.extend(rows);
            filter.retain(segment, &[KEY], out);
        }
    }
}

impl Walk {
    fn new(segment: &Segment, filter: Filter, path: Path) -> Self {
        let leading = path.index.as_ref().map_or(KEY, |(key, _)| key.first);
        let column = segment.column(leading);
        let all = 0..column.cardinality();
        let ranges = filter.constraint(leading).map_or(std::slice::from_ref(&all), |it| &it.ranges);

        let mut checked: SmallVec<usize, 2> = SmallVec::from([leading]);
        let mut spans = VecDeque::new();
        if let Some((key, rows)) = &path.index
            && let Some(second) = filter.constraint(key.second).filter(|_| path.estimate.seeks)
        {
            checked.push(key.second);
            let codes = segment.column(key.second);
            for code in ranges.iter().cloned().flatten() {
                let Range { mut start, end } = column.positions(&(code..code + 1));
                let seek = |from: u32, code: u32| {
                    let rest = &rows[index(from)..index(end)];
                    from + number(rest.partition_point(|row| codes.code(*row) < code))
                };

                for range in &second.ranges {
                    let from = if range.start == 0 { start } else { seek(start, range.start) };
                    let is_open = range.end == codes.cardinality();
                    start = if is_open { end } else { seek(from, range.end) };
                    spans.extend((from < start).then_some(from..start));
                }
            }
        } else {
            spans.extend(ranges.iter().map(|range| column.positions(range)));
        }
        Self { filter, index: path.index, spans, checked }
    }

    /// Removes up to `count` positions from the first span, or from the last one if `backward` is set.
    fn take(&mut self, count: usize, backward: bool) -> Option<Range<u32>> {
        let span = if backward { self.spans.pop_back() } else { self.spans.pop_front() }?;
        if span.len() <= count {
            return Some(span);
        }
        Some(if backward {
            let start = span.end - number(count);
            self.spans.push_back(span.start..start);
            start..span.end
        } else {
            let end = span.start + number(count);
            self.spans.push_front(end..span.end);
            span.start..end
        })
    }

    /// Examines about `count` rows, and stores the matches in the empty `out` in the order of the walk. Includes all
    /// further rows that equal the last one in the columns of `group`. Returns the number of rows examined.
    fn read(
        &mut self,
        segment: &Segment,
        (count, backward): (usize, bool),
        group: &[OrderKey],
        out: &mut Vec<u32>,
    ) -> usize {
        let Some((_, rows)) = self.index.clone() else {
            let Some(span) = self.take(count, backward) else { return 0 };
            scan(segment, &self.filter, span.clone(), out);
            if backward {
                out.reverse();
            }
            return span.len();
        };

        let at = |span: &Range<u32>| &rows[index(span.start)..index(span.end)];
        while out.len() < count
            && let Some(span) = self.take(count - out.len(), backward)
        {
            if backward {
                out.extend(at(&span).iter().rev());
            } else {
                out.extend_from_slice(at(&span));
            }
        }

        if !group.is_empty()
            && let Some(last) = out.last().copied()
        {
            let mut columns = group.iter().map(|key| segment.column(key.column));
            let first = columns.next();
            let second = columns.next();
            let is_tied =
                |row: &&u32| first.iter().chain(&second).all(|it| it.code(**row) == it.code(last));
            while let Some(span) = if backward { self.spans.back() } else { self.spans.front() } {
                let tied = if backward {
                    at(span).iter().rev().take_while(is_tied).count()
                } else {
                    at(span).iter().take_while(is_tied).count()
                };
                if tied == 0 {
                    break;
                }
                let Some(span) = self.take(tied, backward) else { break };
                out.extend_from_slice(at(&span));
            }
        }

        let examined = out.len();
        self.filter.retain(segment, &self.checked, out);
        examined
    }
}

impl Cursor {
    /// Plans the search. The caller expects to read `wanted` rows. Returns `None` if the search needs an index that it
    /// may not build.
    pub(super) fn new(
        segment: &Segment,
        filter: Filter,
        order: &[OrderKey],
        wanted: Option<u32>,
        building: Building,
    ) -> Option<Self> {
        let varies = |key: &OrderKey| key.column == KEY || !filter.fixes(segment, key.column);
        let order: Order = order.iter().copied().filter(varies).collect();
        let goal = Goal::new(segment, &filter, &order, wanted);
        let matches = goal.matches;
        let path = goal.existing_path();

        let mut walks = Vec::new();
        let mut cost = 0.0;
        let mut presorted = Presorted::No;
        if let Some(position) = goal.disjunction_to_split(&path) {
            for branch in filter.disjunctions[position].iter() {
                let Some(filter) = filter.with_branch(segment, position, branch) else { continue };
                let goal = Goal::new(segment, &filter, &[], None);
                let path = goal.improve(goal.existing_path(), building)?;
                cost += path.estimate.cost;
                walks.push(Walk::new(segment, filter, path));
            }
        } else {
            let path = goal.improve(path, building)?;
            (cost, presorted) = (path.estimate.cost, path.estimate.presorted);
            walks.push(Walk::new(segment, filter, path));
        }

        Some(Self {
            walks,
            order,
            presorted,
            step: wanted.map_or(usize::MAX, index).max(1),
            unsorted: Vec::new(),
            ready: Vec::new(),
            consumed: 0,
            matches,
            cost,
            examined: 0,
        })
    }

    /// Returns the index of each walk, or `None` for a walk in key order.
    pub(super) fn indexes(&self) -> impl Iterator<Item = Option<IndexKey>> {
        self.walks.iter().map(|walk| walk.index.as_ref().map(|(key, _)| *key))
    }

    /// Returns whether all matches are collected before the first is returned.
    pub(super) fn collects(&self) -> bool {
        self.presorted == Presorted::No
    }

    /// Returns the next matches that [`Cursor::fill`] has found.
    #[inline]
    pub(super) fn ready(&self) -> &[u32] {
        &self.ready[self.consumed..]
    }

    /// Removes the first `count` rows from [`Cursor::ready`].
    #[inline]
    pub(super) fn consume(&mut self, count: usize) {
        self.consumed += count;
    }

    /// Searches until [`Cursor::ready`] is not empty or no match remains.
    pub(super) fn fill(
        &mut self,
        segment: &Segment,
        deleted: &Deleted,
        cancel: &Cancel,
    ) -> Result<()> {
        while self.ready().is_empty() {
            self.ready.clear();
            self.consumed = 0;
            if self.unsorted.is_empty() {
                if self.walks.iter().all(|walk| walk.spans.is_empty()) {
                    break;
                }
                self.read(segment, deleted, cancel)?;
            }
            if self.presorted == Presorted::Fully || self.order.is_empty() {
                std::mem::swap(&mut self.ready, &mut self.unsorted);
            } else if !self.unsorted.is_empty() {
                take_first(segment, &self.order, self.step, &mut self.unsorted, &mut self.ready);
            }
            self.step = self.step.saturating_mul(if self.unsorted.is_empty() { 2 } else { 16 });
        }
        Ok(())
    }

    /// Reads the next block of matches into `unsorted`, or all matches if the path provides no order.
    fn read(&mut self, segment: &Segment, deleted: &Deleted, cancel: &Cancel) -> Result<()> {
        cancel.check()?;
        let rows = &mut self.unsorted;
        if self.presorted == Presorted::No {
            let mut block = Vec::new();
            for walk in &mut self.walks {
                while !walk.spans.is_empty() {
                    cancel.check()?;
                    self.examined += walk.read(segment, (SEGMENT_ROWS, false), &[], &mut block);
                    rows.append(&mut block);
                }
            }

            // A row can match several branches of a disjunction.
            if self.walks.len() > 1 {
                rows.sort_unstable();
                rows.dedup();
            }
        } else {
            let backward = self.order.first().is_some_and(|key| key.descending);
            let group = match self.presorted {
                Presorted::Groups(keys) => &self.order[..keys],
                Presorted::No | Presorted::Fully => &[],
            };
            let step = (self.step.min(SEGMENT_ROWS), backward);
            self.examined += self.walks[0].read(segment, step, group, rows);
        }

        if deleted.count() > 0 {
            compact(rows, |row| !deleted.contains(row));
        }
        Ok(())
    }
}
