//! The lateral join: a nested loop that runs its right input again with each left row as the outer row.

use rotabase_values::error::Result;

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::{Env, Outer};
use crate::exec::joined_reads::CarriedKeys;
use crate::exec::operators::join::pair::{Layout, PairFilter};
use crate::exec::operators::{BoxOperator, Operator, Output, memoize};
use crate::plan::{Expr, Plan, references};

struct LateralJoin {
    layout: Layout,
    left: BoxOperator,
    right: BoxOperator,
    /// The keys in the right rows that each match adds to the read set.
    right_keys: CarriedKeys,
    filter: PairFilter,
    /// The current left batch and the number of the current row in it.
    lefts: Batch,
    left_row: usize,
    left_ended: bool,
    /// The current right batch and the number of its next row.
    rights: Batch,
    right_row: usize,
    /// Whether the right input has been started for the current left row.
    begun: bool,
    /// Whether the current left row has matched.
    found: bool,
}

/// Builds a lateral join. The binder rejects lateral right and full joins.
pub(super) fn build(
    builder: &mut Builder<'_>,
    left: &Plan,
    right: &Plan,
    layout: Layout,
    on: Option<&Expr>,
    right_keys: CarriedKeys,
) -> Result<BoxOperator> {
    let runs_once = references::is_key_lookup(left) && !builder.is_rescanned();
    let left = builder.operator(left)?;
    let mut operator = builder.correlated_operator(right)?;
    if layout.is_existential() {
        operator.ignore_order();
    }
    let needs_one_row = layout.is_existential() && on.is_none();
    let right = if runs_once {
        operator
    } else {
        memoize::by_outer_rows(builder, right, operator, needs_one_row)
    };
    let widths = (layout.left_width, layout.right_width);
    Ok(Box::new(LateralJoin {
        layout,
        left,
        right,
        right_keys,
        filter: PairFilter::new(builder, on.into_iter().map(|on| (on, false)), widths)?,
        lefts: Batch::default(),
        left_row: 0,
        left_ended: false,
        rights: Batch::default(),
        right_row: 0,
        begun: false,
        found: false,
    }))
}

impl LateralJoin {
    /// Joins the current left row until the output is full. Returns whether the row is finished.
    fn join_row(&mut self, env: &Env<'_>, output: &mut Output) -> Result<bool> {
        let Layout { left_width, right_width, .. } = self.layout;
        let left = &self.lefts.values[self.left_row * left_width..][..left_width];
        let outer = Outer { row: left, parent: env.outers };
        let mut inside = env.inside(&outer);
        if self.layout.is_existential() && self.filter.is_empty() {
            inside = inside.with_row_hint(1);
        }
        if !std::mem::replace(&mut self.begun, true) {
            self.right.rewind();
            self.filter.start();
            (self.right_row, self.found) = (self.rights.rows, false);
        }
        while !output.is_full() {
            if self.right_row == self.rights.rows {
                env.check()?;
                let Some(rights) = self.right.next(inside)? else {
                    if !self.found {
                        self.layout.put_unmatched(left, output);
                    }
                    return Ok(true);
                };
                (self.rights, self.right_row) = (rights, 0);
            }
            let right = &self.rights.values[self.right_row * right_width..][..right_width];
            self.right_row += 1;
            if self.filter.is_empty() || self.filter.holds(left, right, false, env)? {
                self.found = true;
                self.layout.put_match(left, right, output);
                if self.layout.is_existential() {
                    self.right_keys.record(right, right_width, env)?;
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

impl Operator for LateralJoin {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let mut output = Output::new(self.layout.width(), &env);
        while !output.is_full() && !self.left_ended {
            if self.left_row == self.lefts.rows {
                env.check()?;
                let lefts = self.left.next(env)?;
                self.left_ended = lefts.is_none();
                (self.lefts, self.left_row) = (lefts.unwrap_or_default(), 0);
            } else if self.join_row(&env, &mut output)? {
                self.left_row += 1;
                self.begun = false;
            }
        }
        Ok(output.finish())
    }

    fn rewind(&mut self) {
        self.left.rewind();
        (self.lefts, self.left_row) = (Batch::default(), 0);
        (self.left_ended, self.begun) = (false, false);
    }
}
