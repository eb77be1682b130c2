//! Chooses how to search one segment: in key order or through an index. Costs are estimated nanoseconds.

use smallvec::SmallVec;

use super::column::number;
use super::filter::{Constraint, Filter};
use super::indexes::{IndexKey, IndexRows};
use super::order::OrderKey;
use super::segment::{KEY, Segment};

/// The cost of testing one row with vector instructions.
const VECTOR_ROW: f64 = 0.25;
/// The cost of testing or copying one row individually.
const ROW: f64 = 2.0;
/// The cost of testing one row against one branch of a disjunction.
const BRANCH_ROW: f64 = 5.0;
/// The cost of finding a range of an index's second column.
const SEEK: f64 = 200.0;
/// The cost per row of a full sort, and of selecting a few first rows.
const SORT_ROW: f64 = 15.0;
const SELECT_ROW: f64 = 5.0;
/// A path that costs less than this is not worth another index.
const NEGLIGIBLE: f64 = 1000.0;
/// The factor by which a filtered scan may take longer to reach its first rows, because columns are correlated.
const CORRELATION: f64 = 4.0;
/// The maximum number of constraints that are considered for a new index.
const CANDIDATES_MAX: usize = 4;

/// How much of the requested order a path provides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presorted {
    /// All matches must be collected and sorted.
    No,
    /// The rows are ordered by this many leading keys. Rows that are equal in those must be sorted.
    Groups(usize),
    Fully,
}

/// A way to find the rows of a segment.
#[derive(Clone, Debug)]
pub(super) struct Path {
    /// The index, or `None` to read in key order.
    pub(super) index: Option<(IndexKey, IndexRows)>,
    pub(super) estimate: Estimate,
}

/// The properties of a path.
#[derive(Clone, Copy, Debug)]
pub(super) struct Estimate {
    pub(super) cost: f64,
    /// Whether to find the constraint on the index's second column by binary search.
    pub(super) seeks: bool,
    pub(super) presorted: Presorted,
}

/// The limits on building indexes during one search.
#[derive(Clone, Copy, Debug)]
pub(super) struct Building {
    /// The number of indexes that each segment may keep.
    pub(super) capacity: usize,
    /// The size of the largest segment that the search may index.
    pub(super) rows_max: u32,
}

/// A search of one segment.
pub(super) struct Goal<'a> {
    segment: &'a Segment,
    filter: &'a Filter,
    /// The requested order without the columns that the filter fixes.
    order: &'a [OrderKey],
    /// The estimated number of matching rows.
    pub(super) matches: f64,
    /// The share of the matches that the caller will read.
    share: f64,
}

impl<'a> Goal<'a> {
    pub(super) fn new(
        segment: &'a Segment,
        filter: &'a Filter,
        order: &'a [OrderKey],
        wanted: Option<u32>,
    ) -> Self {
        let matches = f64::from(segment.rows()) * filter.selectivity(segment);
        let share = wanted.map_or(1.0, |wanted| (f64::from(wanted) / matches.max(1.0)).min(1.0));
        Self { segment, filter, order, matches, share }
    }

    /// Returns the cheapest path that needs no new index.
    pub(super) fn existing_path(&self) -> Path {
        let sequential = self.sequential();
        let cost = |key: IndexKey| {
            let leads = self.order.first().is_some_and(|it| it.column == key.first);
            let constrains = |column| self.filter.constraint(column).is_some();
            if leads || constrains(key.first) { self.indexed(key).cost } else { f64::INFINITY }
        };
        let index = self.segment.indexes.cheapest(sequential.cost, cost);
        Path { estimate: index.as_ref().map_or(sequential, |(key, _)| self.indexed(*key)), index }
    }

    /// Replaces `path` by one through a new index if that index is due. Returns `None` if the index is due but the
    /// search may not build it.
    pub(super) fn improve(&self, path: Path, building: Building) -> Option<Path> {
        let cost = path.estimate.cost;
        if cost < NEGLIGIBLE {
            return Some(path);
        }
        let segment = self.segment;
        let indexes = &self.segment.indexes;
        let Some((key, estimate)) = self.best_index().filter(|(_, it)| it.cost * 2.0 < cost) else {
            return Some(path);
        };
        if !indexes.is_due(key, cost - estimate.cost, segment.rows(), building.capacity) {
            return Some(path);
        }
        (segment.rows() <= building.rows_max).then(|| {
            let rows = indexes.add(key, building.capacity, || segment.build_index(key));
            Path { index: Some((key, rows)), estimate }
        })
    }

    /// Returns the cost of `path`, or that of a new index if it is cheaper.
    fn best_cost(&self, path: &Path) -> f64 {
        self.best_index().map_or(path.estimate.cost, |(_, it)| it.cost.min(path.estimate.cost))
    }

    /// Returns the best of all indexes on the constrained and the leading ordered columns.
    fn best_index(&self) -> Option<(IndexKey, Estimate)> {
        let constrained = self.filter.constraints.iter().take(CANDIDATES_MAX).map(|it| it.column);
        let ordered = self.order.iter().take(2).map(|key| key.column);
        let columns: SmallVec<usize, 8> =
            constrained.chain(ordered).filter(|column| *column != KEY).collect();
        let mut best: Option<(IndexKey, Estimate)> = None;
        for first in columns.iter().copied() {
            for second in [KEY].into_iter().chain(columns.iter().copied()).filter(|it| *it != first)
            {
                let key = IndexKey { first, second };
                let estimate = self.indexed(key);
                // Among similar indexes, prefer the earlier one, which is simpler or starts with an equality.
                let rank = |key: IndexKey, it: &Estimate| {
                    it.cost * if self.filter.fixes(self.segment, key.first) { 0.9 } else { 1.0 }
                };
                if best.is_none_or(|(known, it)| rank(key, &estimate) < rank(known, &it) * 0.95) {
                    best = Some((key, estimate));
                }
            }
        }
        best
    }

    fn sequential(&self) -> Estimate {
        let rows = self.filter.constraint(KEY).map_or(self.segment.rows(), |it| it.rows);
        let (test, passing) = match self.filter.constraints.iter().find(|it| it.column != KEY) {
            Some(first) if first.ranges.len() == 1 => (VECTOR_ROW, self.share_of(first)),
            Some(first) => (ROW, self.share_of(first)),
            None => (0.0, 1.0),
        };
        let presorted = self.presorted(&[KEY]);
        let per_row = test + passing * (ROW + self.branch_cost());
        let cost = self.cost(f64::from(rows), per_row, presorted, 0.0);
        Estimate { cost, seeks: false, presorted }
    }

    fn indexed(&self, key: IndexKey) -> Estimate {
        let cardinality = |column| f64::from(self.segment.column(column).cardinality());
        let first = self.filter.constraint(key.first);
        let mut rows = f64::from(first.map_or(self.segment.rows(), |it| it.rows));
        let mut checked = usize::from(first.is_some());
        let mut setup = SEEK;
        let mut seeks = false;
        if let Some(second) = self.filter.constraint(key.second) {
            let codes = first.map_or(cardinality(key.first), |it| f64::from(it.codes));
            let seeking = SEEK * codes * f64::from(number(second.ranges.len()));
            let remaining = rows * self.share_of(second);
            if seeking < (rows - remaining) * 2.0 * ROW {
                (setup, seeks, rows, checked) = (seeking, true, remaining, checked + 1);
            }
        }
        let tests = if self.filter.constraints.len() > checked { ROW } else { 0.0 };
        let presorted = self.presorted(&[key.first, key.second, KEY]);
        let group = match presorted {
            Presorted::Groups(keys) => {
                self.order[..keys].iter().fold(rows, |rows, key| rows / cardinality(key.column))
            }
            Presorted::No | Presorted::Fully => 0.0,
        };
        let per_row = 1.5 * ROW + tests + self.branch_cost();
        Estimate { cost: setup + self.cost(rows, per_row, presorted, group), seeks, presorted }
    }

    /// Returns the cost of a path over `rows` rows, which are read in sorted groups of `group` rows.
    fn cost(&self, rows: f64, per_row: f64, presorted: Presorted, group: f64) -> f64 {
        let caution = if self.matches * 1.1 < rows { CORRELATION } else { 1.0 };
        let share = (self.share * caution + group / rows.max(1.0)).min(1.0);
        let sorting = if self.share < 0.25 { SELECT_ROW } else { SORT_ROW };
        match presorted {
            Presorted::No => rows * per_row + self.matches * sorting,
            Presorted::Groups(_) => share * (rows * per_row + self.matches * SELECT_ROW),
            Presorted::Fully => share * rows * per_row,
        }
    }

    /// Compares the requested order with that of an index on `columns`, which end with the key.
    fn presorted(&self, columns: &[usize]) -> Presorted {
        let Some(first) = self.order.first() else { return Presorted::Fully };
        let varying = |it: &&usize| **it == KEY || !self.filter.fixes(self.segment, **it);
        let agrees = |(column, key): &(&usize, &OrderKey)| {
            **column == key.column
                && key.descending == first.descending
                && key.follows_codes(self.segment.column(key.column))
        };
        match columns.iter().filter(varying).zip(self.order).take_while(agrees).count() {
            0 => Presorted::No,
            keys if keys == self.order.len() => Presorted::Fully,
            keys => Presorted::Groups(keys),
        }
    }

    fn share_of(&self, constraint: &Constraint) -> f64 {
        f64::from(constraint.rows) / f64::from(self.segment.rows())
    }

    fn branch_cost(&self) -> f64 {
        let branches = self.filter.disjunctions.iter().map(|branches| branches.len()).sum();
        BRANCH_ROW * f64::from(number(branches))
    }

    /// Returns the position of a disjunction whose branches are cheaper to search separately than with one path.
    pub(super) fn disjunction_to_split(&self, path: &Path) -> Option<usize> {
        let rows = f64::from(self.segment.rows());
        // An index on the two most selective columns of a branch finds about this many rows.
        let found = |branch: &Filter| {
            let own = |it: &&Constraint| branch.constraint(it.column).is_none();
            let all = branch.constraints.iter().chain(self.filter.constraints.iter().filter(own));
            let mut shares: SmallVec<f64, 8> = all.map(|it| self.share_of(it)).collect();
            shares.sort_unstable_by(f64::total_cmp);
            rows * shares.iter().take(2).product::<f64>()
        };
        let each = self.filter.disjunctions.iter().map(|branches| {
            branches.iter().map(|branch| NEGLIGIBLE + found(branch) * (ROW + SORT_ROW)).sum::<f64>()
        });
        let best = each.enumerate().min_by(|left, right| left.1.total_cmp(&right.1));
        best.filter(|(_, cost)| *cost < self.best_cost(path)).map(|(position, _)| position)
    }
}
