//! Tests a join condition on pairs of rows, and writes the output rows of a join.

use std::collections::BTreeSet;

use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::exec::operators::Output;
use crate::plan::{Expr, JoinKind, references};

/// The conjuncts of a join condition. Only the columns that they read are copied for a test.
pub(crate) struct PairFilter {
    /// Each conjunct, and whether a range search decides it.
    conjuncts: Vec<(Compiled, bool)>,
    /// Whether a range search decides all conjuncts.
    are_all_bounds: bool,
    left_width: usize,
    left_columns: Vec<usize>,
    right_columns: Vec<usize>,
    /// The concatenated row. Columns that no conjunct reads stay null.
    row: Vec<Datum>,
    /// Whether `row` holds the current left row.
    has_left: bool,
}

impl PairFilter {
    /// Compiles conjuncts over a left and a right row of the given widths.
    pub(crate) fn new<'e>(
        builder: &mut Builder<'_>,
        conjuncts: impl Iterator<Item = (&'e Expr, bool)>,
        (left_width, right_width): (usize, usize),
    ) -> Result<Self> {
        let (mut compiled, mut columns) = (Vec::new(), BTreeSet::new());
        for (conjunct, is_bound) in conjuncts {
            references::collect_columns(conjunct, &mut columns);
            compiled.push((builder.expression(conjunct)?, is_bound));
        }
        let (left_columns, right_columns) = columns.into_iter().partition(|it| *it < left_width);
        let width = if compiled.is_empty() { 0 } else { left_width + right_width };
        Ok(Self {
            are_all_bounds: compiled.iter().all(|(_, is_bound)| *is_bound),
            conjuncts: compiled,
            left_width,
            left_columns,
            right_columns,
            row: vec![Datum::Null; width],
            has_left: false,
        })
    }

    /// Whether there are no conjuncts.
    pub(crate) fn is_empty(&self) -> bool {
        self.conjuncts.is_empty()
    }

    /// Declares that the next test has another left row.
    #[inline]
    pub(crate) fn start(&mut self) {
        self.has_left = false;
    }

    /// Returns whether a pair matches. If `is_within_bounds` is set, skips the conjuncts that a range search decides.
    #[inline]
    pub(crate) fn holds(
        &mut self,
        left: &[Datum],
        right: &[Datum],
        is_within_bounds: bool,
        env: &Env<'_>,
    ) -> Result<bool> {
        if self.are_all_bounds && is_within_bounds {
            return Ok(true);
        }
        env.check()?;
        if !std::mem::replace(&mut self.has_left, true) {
            for column in &self.left_columns {
                self.row[*column].clone_from(&left[*column]);
            }
        }
        for column in &self.right_columns {
            self.row[*column].clone_from(&right[*column - self.left_width]);
        }
        for (conjunct, is_bound) in &self.conjuncts {
            if !(*is_bound && is_within_bounds) && conjunct.test(&self.row, env)? != Some(true) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The layout of a join's output rows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub(super) kind: JoinKind,
    pub(super) left_width: usize,
    pub(super) right_width: usize,
    /// Whether the right columns come first, because the inputs of an inner join have been exchanged.
    pub(super) is_swapped: bool,
}

impl Layout {
    /// Whether only the existence of a match matters, so that the output has no right columns.
    pub(super) fn is_existential(self) -> bool {
        matches!(self.kind, JoinKind::Semi | JoinKind::Anti)
    }

    /// Whether left rows without a match are returned.
    pub(super) fn keeps_left(self) -> bool {
        matches!(self.kind, JoinKind::Left | JoinKind::Full | JoinKind::Anti)
    }

    /// Whether right rows without a match are returned.
    pub(super) fn keeps_right(self) -> bool {
        matches!(self.kind, JoinKind::Right | JoinKind::Full)
    }

    /// The number of output columns.
    pub(super) fn width(self) -> usize {
        self.left_width + if self.is_existential() { 0 } else { self.right_width }
    }

    /// Writes the output row for a match, if there is one.
    #[inline]
    pub(super) fn put_match(self, left: &[Datum], right: &[Datum], output: &mut Output) {
        match self.kind {
            JoinKind::Anti => {}
            JoinKind::Semi => output.push(left),
            _ => {
                let (first, second) = if self.is_swapped { (right, left) } else { (left, right) };
                output.values().extend_from_slice(first);
                output.push(second);
            }
        }
    }

    /// Writes the output row for a left row without a match, if there is one.
    #[inline]
    pub(super) fn put_unmatched(self, left: &[Datum], output: &mut Output) {
        if self.keeps_left() {
            output.values().extend_from_slice(left);
            let nulls = self.width() - self.left_width;
            output.values().extend(std::iter::repeat_n(Datum::Null, nulls));
            output.finish_row();
        }
    }
}
