//! Searches of a whole view: one cursor per segment, merged in the requested order.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use rotabase_values::context::Cancel;
use rotabase_values::error::Result;

use super::column::{compact, gallop, number};
use super::cursor::{Cursor, scan};
use super::filter::{Filter, Predicate};
use super::order::{Order, compare};
use super::path::Building;
use super::segment::{KEY, SEGMENT_ROWS};
use super::view::{Part, View};
use crate::layout::column::{Piece, index};

/// The size of the largest segment that a brief search may index.
const BRIEF_INDEX_ROWS_MAX: u32 = 1 << 12;

/// The rows to find.
#[derive(Clone, Debug, Default)]
pub struct Query {
    /// The conditions, all of which must hold.
    pub predicates: Vec<Predicate>,
    /// The order of the result.
    pub order: Order,
    /// The number of rows that the caller expects to read, if not all. It may read more.
    pub wanted: Option<usize>,
    /// Whether the caller's thread must not be blocked by building a large index.
    pub is_brief: bool,
}

/// A search in progress.
#[derive(Debug)]
pub struct Matches {
    order: Order,
    /// The cursor of each segment that may have matches, with the segment's position.
    cursors: Vec<(usize, Cursor)>,
}

impl Matches {
    /// Plans a search. Returns `None` if the query is brief and an index is due.
    pub fn new(view: &View, query: &Query) -> Option<Self> {
        let rows_max = if query.is_brief { BRIEF_INDEX_ROWS_MAX } else { u32::MAX };
        let building = Building { capacity: view.index_capacity, rows_max };
        let wanted = query.wanted.and_then(|wanted| u32::try_from(wanted).ok());
        let mut cursors = Vec::with_capacity(view.parts.len());
        for (position, Part { segment, .. }) in view.parts.iter().enumerate() {
            if segment.rows() > 0
                && let Some(filter) = Filter::new(segment, &query.predicates)
            {
                let cursor = Cursor::new(segment, filter, &query.order, wanted, building)?;
                cursors.push((position, cursor));
            }
        }
        Some(Self { order: query.order.clone(), cursors })
    }

    fn cursors(&self) -> impl Iterator<Item = &Cursor> {
        self.cursors.iter().map(|(_, cursor)| cursor)
    }

    /// Returns the estimated number of matches that are held in memory at once.
    pub fn collected(&self) -> f64 {
        self.cursors().filter(|cursor| cursor.collects()).map(|cursor| cursor.matches).sum()
    }

    /// Returns the estimated time to find the wanted rows, in nanoseconds.
    pub fn cost(&self) -> f64 {
        self.cursors().map(|cursor| cursor.cost).sum()
    }

    /// Returns the number of rows examined since the last call.
    pub fn take_examined(&mut self) -> usize {
        self.cursors.iter_mut().map(|(_, cursor)| std::mem::take(&mut cursor.examined)).sum()
    }

    /// Returns the columns of each index that the search of the oldest matching segment uses.
    pub fn indexes(&self) -> impl Iterator<Item = Vec<usize>> {
        let keys = self.cursors().take(1).flat_map(Cursor::indexes).flatten();
        keys.map(|key| [key.first, key.second].into_iter().filter(|it| *it != KEY).collect())
    }

    /// Appends the numbers of the next `count` matches to `out`, or of fewer at the end. `view` must be the view that
    /// the search was planned for.
    pub fn next(
        &mut self,
        view: &View,
        mut count: usize,
        cancel: &Cancel,
        out: &mut Vec<u32>,
    ) -> Result<()> {
        while count > 0 {
            for (position, cursor) in &mut self.cursors {
                let part = &view.parts[*position];
                cursor.fill(&part.segment, &part.deleted, cancel)?;
                if self.order.is_empty() && !cursor.ready().is_empty() {
                    break;
                }
            }
            let Some((first, rows)) = self.next_run(view, count) else { break };
            let (position, cursor) = &mut self.cursors[first];
            let offset = view.parts[*position].first;
            out.extend(cursor.ready()[..rows].iter().map(|row| row + offset));
            cursor.consume(rows);
            count -= rows;
        }
        Ok(())
    }

    /// Returns the cursor with the next row, and the number of its rows, up to `count`, that precede all others.
    fn next_run(&self, view: &View, count: usize) -> Option<(usize, usize)> {
        let row = |cursor: usize, row: u32| (&*view.parts[self.cursors[cursor].0].segment, row);
        let precedes = |left, right| compare(&self.order, left, right).is_lt();
        let mut heads = (self.cursors().enumerate())
            .filter_map(|(at, cursor)| Some((at, row(at, *cursor.ready().first()?))));
        let mut first = heads.next()?;
        let mut second = None;
        for head in heads.filter(|_| !self.order.is_empty()) {
            if precedes(head.1, first.1) {
                second = Some(std::mem::replace(&mut first, head).1);
            } else if second.is_none_or(|second| precedes(head.1, second)) {
                second = Some(head.1);
            }
        }
        let ready = self.cursors[first.0].1.ready();
        let ready = &ready[..ready.len().min(count)];
        let Some(second) = second else { return Some((first.0, ready.len())) };
        let is_before = |it: &u32| precedes(row(first.0, *it), second);
        Some((first.0, 1 + gallop(&ready[1..], is_before)))
    }
}

/// A search without indexes, whose key ranges many threads can read concurrently.
#[derive(Debug)]
pub struct Sweep {
    view: Arc<View>,
    /// The filter of each segment, or `None` if the segment has no match.
    filters: Vec<Option<Filter>>,
    /// Whether rows must be returned in key order.
    is_ordered: bool,
}

impl Sweep {
    /// Prepares a sweep for the rows that satisfy all `predicates`.
    pub fn new(view: &Arc<View>, predicates: &[Predicate], is_ordered: bool) -> Self {
        let filters = view.parts.iter().map(|it| Filter::new(&it.segment, predicates)).collect();
        Self { view: Arc::clone(view), filters, is_ordered }
    }

    /// Splits the key space into ranges with at most [`SEGMENT_ROWS`] rows of each segment.
    pub fn pieces(&self) -> VecDeque<Piece> {
        let keys = self.view.parts.iter().map(|part| part.segment.keys());
        let cuts = keys.flat_map(|keys| keys.iter().step_by(SEGMENT_ROWS).skip(1).copied());
        let starts: BTreeSet<u128> = cuts.chain([0]).collect();
        let ends = starts.iter().skip(1).copied().map(Some).chain([None]);
        starts.iter().zip(ends).map(|(from, to)| Piece { from: *from, to }).collect()
    }

    /// Returns the numbers of the matches in a key range, and the number of rows examined.
    pub fn read(&self, piece: Piece) -> (Vec<u32>, usize) {
        let mut all = Vec::new();
        let mut examined = 0;
        for (part, filter) in self.view.parts.iter().zip(&self.filters) {
            let Some(filter) = filter else { continue };

            let segment = &*part.segment;
            let keys = part.segment.keys();
            let position = |key: u128| number(keys.partition_point(|it| *it < key));
            let span = position(piece.from)..piece.to.map_or(segment.rows(), position);
            examined += span.len();

            let mut rows = Vec::with_capacity(span.len());
            scan(segment, filter, span.clone(), &mut rows);
            if let Some(constraint) = filter.constraint(KEY) {
                segment.column(KEY).retain(&constraint.ranges, &mut rows);
            }
            if part.deleted.may_overlap(&span) {
                compact(&mut rows, |row| !part.deleted.contains(row));
            }

            if part.first > 0 {
                for row in &mut rows {
                    *row += part.first;
                }
            }

            all = match all.is_empty() {
                true => rows,
                false if self.is_ordered => self.merge(&all, &rows),
                false => [all, rows].concat(),
            };
        }

        (all, examined)
    }

    /// Merges two lists of rows that are in key order. It is fastest if `few` is the shorter one.
    fn merge(&self, mut many: &[u32], few: &[u32]) -> Vec<u32> {
        let key = |row: u32| {
            let (_, segment, row) = self.view.locate(row);
            segment.keys()[index(row)]
        };
        let mut all = Vec::with_capacity(many.len() + few.len());
        for row in few {
            let inserted = key(*row);
            let (before, after) = many.split_at(gallop(many, |it| key(*it) < inserted));
            all.extend_from_slice(before);
            all.push(*row);
            many = after;
        }
        all.extend_from_slice(many);
        all
    }
}
