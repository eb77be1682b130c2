//! The probe phase of the columnar join: finds the pairs of a left chunk's rows and right rows that match.

use std::sync::Arc;

use rotabase_projection::column::{Column, NO_ROW, index};
use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::builder::Builder;
use crate::exec::columnar::flow::Chunk;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::exec::operators::join::buckets::{Buckets, Candidates, Limits};
use crate::exec::operators::join::condition::{JoinCondition, Role, Search};
use crate::exec::operators::join::range::Ranges;
use crate::plan::{JoinKind, references};

/// The maximum number of rows in a joined chunk. A left chunk with more matches is joined in several steps.
pub(super) const JOINED_ROWS_MAX: usize = 1 << 14;

/// The parts of a join condition that are evaluated row by row: the range keys and the remaining conjuncts.
#[derive(Debug)]
pub(super) struct RowConditions {
    pub(super) ranges: Ranges,
    /// Each conjunct, and whether the range search decides it.
    conjuncts: Vec<(Compiled, bool)>,
    /// The left and the right columns that the conjuncts read, as positions in the concatenated row.
    pub(super) left_columns: Vec<usize>,
    pub(super) right_columns: Vec<usize>,
    left_width: usize,
}

/// The indexed right side of a join.
pub(super) struct RightSide {
    pub(super) kind: JoinKind,
    pub(super) buckets: Buckets,
    pub(super) columns: Vec<Arc<Column>>,
    pub(super) conditions: Arc<RowConditions>,
}

/// A left chunk and the progress of joining it.
pub(super) struct ChunkProbe {
    pub(super) chunk: Chunk,
    /// The bucket of each selected row, or [`NO_ROW`].
    buckets: Vec<u32>,
    /// The position of the current row in the selection vector.
    next: usize,
    /// The search for the current row, if it has started.
    search: Option<RowSearch>,
    /// The concatenated row, with only the columns that the conjuncts read.
    row: Vec<Datum>,
}

struct RowSearch {
    candidates: Candidates,
    /// Whether the candidates are known to satisfy the exact range bounds.
    is_within_bounds: bool,
    found: bool,
}

/// The row numbers of joined rows. The right one is [`NO_ROW`] for an unmatched left row.
#[derive(Default)]
pub(super) struct Pairs {
    pub(super) left: Vec<u32>,
    pub(super) right: Vec<u32>,
}

impl RowConditions {
    /// Compiles the range keys of `search` and the conjuncts of `condition`.
    pub(super) fn new(
        builder: &mut Builder<'_>,
        condition: &JoinCondition,
        search: &Search,
        left_width: usize,
    ) -> Result<Self> {
        let (mut conjuncts, mut columns) = (Vec::new(), std::collections::BTreeSet::new());
        for (conjunct, role) in &condition.conjuncts {
            references::collect_columns(conjunct, &mut columns);
            conjuncts.push((builder.expression(conjunct)?, *role == Role::Range { exact: true }));
        }
        let (left_columns, right_columns) = columns.into_iter().partition(|it| *it < left_width);
        let ranges = Ranges::new(builder, &search.ranges)?;
        Ok(Self { ranges, conjuncts, left_columns, right_columns, left_width })
    }

    /// Whether equal keys alone decide a match.
    pub(super) fn is_empty(&self) -> bool {
        self.conjuncts.is_empty()
    }
}

impl ChunkProbe {
    /// Starts joining a chunk whose selected rows belong to `buckets`.
    pub(super) fn new(chunk: Chunk, buckets: Vec<u32>, right: &RightSide) -> Self {
        let RowConditions { left_width, right_columns, .. } = &*right.conditions;
        let row = vec![Datum::Null; right_columns.last().map_or(*left_width, |last| last + 1)];
        Self { chunk, buckets, next: 0, search: None, row }
    }

    /// Whether all rows have been joined.
    pub(super) fn is_finished(&self) -> bool {
        self.next == self.buckets.len()
    }

    /// Returns the next output rows, at most `rows_max`.
    pub(super) fn pairs(
        &mut self,
        of: &RightSide,
        rows_max: usize,
        env: &Env<'_>,
    ) -> Result<Pairs> {
        let is_existential = matches!(of.kind, JoinKind::Semi | JoinKind::Anti);
        let mut pairs = Pairs::default();
        while !self.is_finished() && pairs.left.len() < rows_max {
            let left = self.chunk.rows[self.next];
            let mut search = self.search.take().unwrap_or_else(|| self.start(of, env));
            while pairs.left.len() < rows_max
                && !(is_existential && search.found)
                && let Some(right) = of.buckets.next(&mut search.candidates)
            {
                if self.holds(of, right, search.is_within_bounds, env)? {
                    search.found = true;
                    if !is_existential {
                        pairs.push(left, right);
                    }
                }
            }
            if pairs.left.len() == rows_max {
                self.search = Some(search);
                break;
            }
            let is_returned = match of.kind {
                JoinKind::Semi => search.found,
                JoinKind::Left | JoinKind::Anti => !search.found,
                _ => false,
            };
            if is_returned {
                pairs.push(left, NO_ROW);
            }
            self.next += 1;
        }
        Ok(pairs)
    }

    /// Starts the search for the current row.
    #[inline]
    fn start(&mut self, of: &RightSide, env: &Env<'_>) -> RowSearch {
        let search =
            |candidates, is_within_bounds| RowSearch { candidates, is_within_bounds, found: false };
        let bucket = self.buckets[self.next];
        if bucket == NO_ROW {
            return search(Candidates::default(), true);
        }
        let row = index(self.chunk.rows[self.next]);
        for column in &of.conditions.left_columns {
            self.row[*column] = self.chunk.columns[*column].datum(row);
        }
        match of.conditions.ranges.limits(&self.row, env) {
            Ok(Some(limits)) => search(of.buckets.find(index(bucket), limits), true),
            Ok(None) => search(Candidates::default(), true),
            Err(_) => search(of.buckets.find(index(bucket), Limits::NONE), false),
        }
    }

    /// Tests the conjuncts on the current row and a right row.
    #[inline]
    fn holds(
        &mut self,
        of: &RightSide,
        right: u32,
        is_within: bool,
        env: &Env<'_>,
    ) -> Result<bool> {
        let RowConditions { conjuncts, right_columns, left_width, .. } = &*of.conditions;
        let mut undecided =
            conjuncts.iter().filter(|(_, is_bound)| !(*is_bound && is_within)).peekable();
        if undecided.peek().is_none() {
            return Ok(true);
        }
        env.check()?;
        for column in right_columns {
            self.row[*column] = of.columns[column - left_width].datum(index(right));
        }
        for (conjunct, _) in undecided {
            if conjunct.test(&self.row, env)? != Some(true) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Pairs {
    #[inline]
    fn push(&mut self, left: u32, right: u32) {
        self.left.push(left);
        self.right.push(right);
    }
}
