//! Search conditions, and their translation into code ranges of one segment.

use std::ops::Range;
use std::sync::Arc;

use rotabase_values::compare::Comparison;
use smallvec::SmallVec;

use super::column::{PackedColumn, Scalar, contains};
use super::segment::Segment;

/// A condition on the rows of a table.
#[derive(Clone, Debug)]
pub enum Predicate {
    /// A test of the column at this position.
    Column(usize, Test),
    /// A disjunction of conjunctions.
    Any(Vec<Vec<Predicate>>),
}

/// A condition on one column.
#[derive(Clone, Debug)]
pub enum Test {
    /// The column compares with a value in this way. Null never does.
    Compare(Comparison, Scalar),
    /// The column equals one of the values.
    In(Vec<Scalar>),
    /// The value is null.
    IsNull,
    /// The value is not null.
    IsNotNull,
}

/// Ascending, non-empty ranges with gaps between them.
pub(super) type Ranges = SmallVec<Range<u32>, 2>;

/// The codes that a filter allows for one column.
#[derive(Clone, Debug)]
pub(super) struct Constraint {
    pub(super) column: usize,
    pub(super) ranges: Ranges,
    /// The number of codes in the ranges.
    pub(super) codes: u32,
    /// The number of rows that have one of the codes, including deleted rows.
    pub(super) rows: u32,
}

/// A conjunction of conditions on the rows of one segment.
#[derive(Clone, Debug, Default)]
pub(super) struct Filter {
    /// At most one constraint per column, the most selective first. Each rejects at least one row.
    pub(super) constraints: SmallVec<Constraint, 3>,
    /// The disjunctions that the constraints do not fully express.
    pub(super) disjunctions: Vec<Arc<[Filter]>>,
}

impl Test {
    fn ranges(&self, column: &PackedColumn) -> Ranges {
        let null = column.null_code();
        let one = |range: Range<u32>| Ranges::from_iter((!range.is_empty()).then_some(range));
        match self {
            Self::IsNull => one(null..column.cardinality()),
            Self::IsNotNull => one(0..null),
            Self::In(values) => union(values.iter().map(|it| column.codes_of(*it)).collect()),
            Self::Compare(comparison, value) => {
                let equal = column.codes_of(*value);
                match comparison {
                    Comparison::Equal => one(equal),
                    Comparison::NotEqual => union([0..equal.start, equal.end..null].into()),
                    Comparison::Less => one(0..equal.start),
                    Comparison::LessOrEqual => one(0..equal.end),
                    Comparison::Greater => one(equal.end..null),
                    Comparison::GreaterOrEqual => one(equal.start..null),
                }
            }
        }
    }
}

/// Sorts ranges and joins those that touch.
fn union(mut ranges: Ranges) -> Ranges {
    ranges.retain(|range| range.start < range.end);
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, kept| {
        let touches = next.start <= kept.end;
        if touches {
            kept.end = kept.end.max(next.end);
        }
        touches
    });
    ranges
}

fn intersection(left: &[Range<u32>], right: &[Range<u32>]) -> Ranges {
    let (few, many) = if left.len() <= right.len() { (left, right) } else { (right, left) };
    let mut both = Ranges::new();
    for range in few {
        let rest = &many[many.partition_point(|it| it.end <= range.start)..];
        for other in rest.iter().take_while(|it| it.start < range.end) {
            both.push(other.start.max(range.start)..other.end.min(range.end));
        }
    }
    both
}

impl Filter {
    /// Translates a conjunction. Returns `None` if the dictionaries show that no row matches.
    pub(super) fn new(segment: &Segment, predicates: &[Predicate]) -> Option<Self> {
        let mut filter = Self::default();
        for predicate in predicates {
            match predicate {
                Predicate::Column(column, test) => {
                    filter.restrict(segment, *column, &test.ranges(segment.column(*column)))?;
                }
                Predicate::Any(branches) => {
                    let branches = branches.iter().filter_map(|it| Self::new(segment, it));
                    filter.add_disjunction(segment, branches.collect())?;
                }
            }
        }
        filter.constraints.sort_unstable_by_key(|it| it.rows);
        Some(filter)
    }

    /// Returns this filter with the disjunction at position `replaced` narrowed to one of its branches.
    pub(super) fn with_branch(
        &self,
        segment: &Segment,
        replaced: usize,
        branch: &Self,
    ) -> Option<Self> {
        let mut filter = branch.clone();
        for constraint in &self.constraints {
            filter.restrict(segment, constraint.column, &constraint.ranges)?;
        }
        let others = self.disjunctions.iter().enumerate().filter(|(at, _)| *at != replaced);
        filter.disjunctions.extend(others.map(|(_, other)| Arc::clone(other)));
        filter.constraints.sort_unstable_by_key(|it| it.rows);
        Some(filter)
    }

    /// Adds a constraint. Returns `None` if no code of the column remains.
    fn restrict(&mut self, segment: &Segment, column: usize, ranges: &[Range<u32>]) -> Option<()> {
        let ranges = match self.constraints.iter().position(|it| it.column == column) {
            Some(known) => intersection(&self.constraints.swap_remove(known).ranges, ranges),
            None => ranges.iter().cloned().collect(),
        };
        let mut codes = 0;
        let mut rows = 0;
        for range in &ranges {
            let positions = segment.column(column).positions(range);
            codes += range.end - range.start;
            rows += positions.end - positions.start;
        }
        if rows < segment.rows() {
            self.constraints.push(Constraint { column, ranges, codes, rows });
        }
        (rows > 0).then_some(())
    }

    /// Adds a disjunction, and a constraint for each column that all its branches constrain. Returns `None` if no row
    /// can match.
    fn add_disjunction(&mut self, segment: &Segment, branches: Vec<Self>) -> Option<()> {
        let first = branches.first()?;
        let mut shared = 0;
        for column in first.constraints.iter().map(|it| it.column) {
            let each = branches.iter().map(|branch| branch.constraint(column));
            if let Some(each) = each.collect::<Option<Vec<_>>>() {
                let ranges = each.iter().flat_map(|it| it.ranges.iter().cloned());
                self.restrict(segment, column, &union(ranges.collect()))?;
                shared += 1;
            }
        }
        let has_only = |constraints: usize, branch: &Self| {
            branch.constraints.len() == constraints && branch.disjunctions.is_empty()
        };
        let is_expressed = branches.iter().any(|branch| has_only(0, branch))
            || (shared == 1 && branches.iter().all(|branch| has_only(1, branch)));
        if branches.len() == 1 {
            self.disjunctions.extend(first.disjunctions.iter().cloned());
        } else if !is_expressed {
            self.disjunctions.push(branches.into());
        }
        Some(())
    }

    /// Returns the constraint on a column.
    #[inline]
    pub(super) fn constraint(&self, column: usize) -> Option<&Constraint> {
        self.constraints.iter().find(|it| it.column == column)
    }

    /// Returns whether all matching rows have the same value in a column.
    pub(super) fn fixes(&self, segment: &Segment, column: usize) -> bool {
        self.constraint(column).map_or(segment.column(column).cardinality(), |it| it.codes) <= 1
    }

    /// Estimates the share of rows that match, assuming that the columns are independent.
    pub(super) fn selectivity(&self, segment: &Segment) -> f64 {
        let of_column = |it: &Constraint| f64::from(it.rows) / f64::from(segment.rows());
        let constrained: f64 = self.constraints.iter().map(of_column).product();
        // The constraints include those that each disjunction implies, so the two estimates overlap.
        let of_any =
            |branches: &Arc<[Self]>| branches.iter().map(|it| it.selectivity(segment)).sum::<f64>();
        self.disjunctions.iter().map(of_any).fold(constrained, f64::min)
    }

    /// Keeps the rows that match. They are known to satisfy the constraints on the columns in `checked`.
    pub(super) fn retain(&self, segment: &Segment, checked: &[usize], rows: &mut Vec<u32>) {
        for constraint in self.constraints.iter().filter(|it| !checked.contains(&it.column)) {
            segment.column(constraint.column).retain(&constraint.ranges, rows);
        }
        for branches in &self.disjunctions {
            rows.retain(|row| branches.iter().any(|branch| branch.matches(segment, *row)));
        }
    }

    fn matches(&self, segment: &Segment, row: u32) -> bool {
        let allows = |it: &Constraint| contains(&it.ranges, segment.column(it.column).code(row));
        let any = |branches: &Arc<[Self]>| branches.iter().any(|it| it.matches(segment, row));
        self.constraints.iter().all(allows) && self.disjunctions.iter().all(any)
    }
}
