//! The nested loop join. The right input is materialised in memory. In a lateral join, it is instead re-executed with
//! each left row as its outer row.

use crate::error::Result;
use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::{Env, Outer};
use crate::exec::expression::Compiled;
use crate::exec::memory::Reservation;
use crate::exec::operators::join::hash::join_row;
use crate::exec::operators::{BoxOperator, Operator, Output};
use crate::plan::{Expr, JoinKind};
use crate::types::Datum;
use crate::types::size::bytes_of;

struct NestedLoop {
    kind: JoinKind,
    left: BoxOperator,
    left_width: usize,
    right: Right,
    on: Option<Compiled>,
    batch: Batch,
    row: usize,
    /// Whether the current left row has matched.
    found: bool,
    left_ended: bool,
    /// The next right row to check for a missing match, in right and full joins.
    unmatched: usize,
}

struct Right {
    operator: BoxOperator,
    width: usize,
    lateral: bool,
    /// All right rows, or the current batch of a lateral input.
    rows: Batch,
    next: usize,
    /// Whether a lateral input has been started for the current left row, or a regular input has been materialised.
    begun: bool,
    /// Whether each materialised row has matched.
    matched: Vec<bool>,
    memory: Reservation,
}

/// Builds a nested loop.
pub(super) fn build(
    builder: &mut Builder<'_>,
    left: BoxOperator,
    right: BoxOperator,
    (left_width, right_width): (usize, usize),
    kind: JoinKind,
    on: Option<&Expr>,
    lateral: bool,
) -> Result<BoxOperator> {
    let right = Right {
        operator: right,
        width: right_width,
        lateral,
        rows: Batch::default(),
        next: 0,
        begun: false,
        matched: Vec::new(),
        memory: builder.statement().reservation(),
    };
    let on = builder.optional(on)?;
    Ok(Box::new(NestedLoop {
        kind,
        left,
        left_width,
        right,
        on,
        batch: Batch::default(),
        row: 0,
        found: false,
        left_ended: false,
        unmatched: 0,
    }))
}

impl Right {
    /// Resets to the first right row, for the next left row.
    fn restart(&mut self) {
        self.next = 0;
        if self.lateral {
            self.begun = false;
            self.rows = Batch::default();
        }
    }

    /// Returns the index in `rows` of the next right row to test against `left`, or `None` at the end.
    fn advance(&mut self, left: &[Datum], env: &Env<'_>) -> Result<Option<usize>> {
        if self.next == self.rows.rows {
            if self.lateral {
                let outer = Outer { row: left, parent: env.outers };
                if !self.begun {
                    self.operator.rewind();
                    self.begun = true;
                }
                env.check()?;
                let Some(rows) = self.operator.next(env.inside(&outer))? else { return Ok(None) };
                self.rows = rows;
                self.next = 0;
            } else if self.begun {
                return Ok(None);
            } else {
                self.read_all(env)?;
                if self.rows.rows == 0 {
                    return Ok(None);
                }
            }
        }
        self.next += 1;
        Ok(Some(self.next - 1))
    }

    fn read_all(&mut self, env: &Env<'_>) -> Result<()> {
        self.begun = true;
        self.rows = Batch { width: self.width, rows: 0, values: Vec::new() };
        while let Some(mut batch) = self.operator.next(env.with_full_batches())? {
            env.check()?;
            self.memory.grow(bytes_of(&batch.values))?;
            self.rows.values.append(&mut batch.values);
            self.rows.rows += batch.rows;
        }
        self.matched = vec![false; self.rows.rows];
        Ok(())
    }

    fn row(&self, number: usize) -> &[Datum] {
        &self.rows.values[number * self.width..(number + 1) * self.width]
    }
}

impl NestedLoop {
    /// Joins left rows until the output is full. Returns `false` at the end of the left input.
    fn run(&mut self, env: &Env<'_>, output: &mut Output) -> Result<bool> {
        while !output.is_full() {
            if self.row >= self.batch.rows {
                env.check()?;
                let Some(batch) = self.left.next(*env)? else { return Ok(false) };
                self.batch = batch;
                self.row = 0;
            }
            let left =
                &self.batch.values[self.row * self.left_width..(self.row + 1) * self.left_width];
            let Some(number) = self.right.advance(left, env)? else {
                if !self.found
                    && matches!(self.kind, JoinKind::Left | JoinKind::Full | JoinKind::Anti)
                {
                    output.values().extend_from_slice(left);
                    if self.kind != JoinKind::Anti {
                        output.values().extend(std::iter::repeat_n(Datum::Null, self.right.width));
                    }
                    output.finish_row();
                }
                self.next_left();
                continue;
            };
            if number == 0 {
                env.check()?;
            }
            if join_row(left, self.right.row(number), self.on.as_ref(), self.kind, env, output)? {
                self.found = true;
                if let Some(matched) = self.right.matched.get_mut(number) {
                    *matched = true;
                }
                if matches!(self.kind, JoinKind::Semi | JoinKind::Anti) {
                    self.next_left();
                }
            }
        }
        Ok(true)
    }

    fn next_left(&mut self) {
        self.row += 1;
        self.found = false;
        self.right.restart();
    }

    fn put_unmatched(&mut self, env: &Env<'_>, output: &mut Output) -> Result<()> {
        if !self.right.begun {
            self.right.read_all(env)?;
        }
        while !output.is_full() && self.unmatched < self.right.rows.rows {
            if !self.right.matched[self.unmatched] {
                output.values().extend(std::iter::repeat_n(Datum::Null, self.left_width));
                output.values().extend_from_slice(self.right.row(self.unmatched));
                output.finish_row();
            }
            self.unmatched += 1;
        }
        Ok(())
    }
}

impl Operator for NestedLoop {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let left_only = matches!(self.kind, JoinKind::Semi | JoinKind::Anti);
        let width = self.left_width + if left_only { 0 } else { self.right.width };
        let mut output = Output::new(width, &env);
        if !self.left_ended {
            self.left_ended = !self.run(&env, &mut output)?;
        }
        if self.left_ended && matches!(self.kind, JoinKind::Right | JoinKind::Full) {
            self.put_unmatched(&env, &mut output)?;
        }
        Ok(output.finish())
    }

    fn rewind(&mut self) {
        self.left.rewind();
        self.right.operator.rewind();
        self.right.rows = Batch::default();
        self.right.next = 0;
        self.right.begun = false;
        self.right.matched = Vec::new();
        self.right.memory.clear();
        self.batch = Batch::default();
        self.row = 0;
        self.found = false;
        self.left_ended = false;
        self.unmatched = 0;
    }
}
