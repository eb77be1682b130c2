//! The projection operator, which evaluates a list of expressions for each row.

use std::collections::BTreeSet;

use rotabase_values::error::Result;
use rotabase_values::size::heap_bytes;

use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::operators::{BoxOperator, Operator};
use crate::exec::{BATCH_BYTES_MAX, Batch};
use crate::plan::{Expr, Plan, references};

struct Project {
    input: BoxOperator,
    expressions: Vec<Compiled>,
    /// The input columns, if all expressions are distinct column references. Their values are then moved instead of
    /// cloned.
    moved: Option<Vec<usize>>,
    /// The output positions of computed variable-length values. Only their sizes count toward [`BATCH_BYTES_MAX`].
    long: Vec<usize>,
    /// Whether an expression is volatile. Its side effects must be limited to the rows that the parent asks for.
    is_volatile: bool,
    /// An input batch and its first unprocessed row, if the previous output batch reached its size limit.
    rest: Option<(Batch, usize)>,
}

/// Builds a projection.
pub(crate) fn build(
    builder: &mut Builder<'_>,
    input: &Plan,
    expressions: &[Expr],
) -> Result<BoxOperator> {
    let input = builder.operator(input)?;
    let may_be_long = |expr: &Expr| !matches!(expr, Expr::Column(..)) && expr.ty().row().length < 0;
    let long = (0..).zip(expressions).filter(|(_, expr)| may_be_long(expr));
    let long = long.map(|(place, _)| place).collect();
    let is_volatile = !expressions.iter().all(references::is_repeatable);
    let expressions = builder.expressions(expressions)?;
    let moved = expressions.iter().map(Compiled::column).collect::<Option<Vec<_>>>();
    let moved =
        moved.filter(|columns| columns.iter().collect::<BTreeSet<_>>().len() == columns.len());
    Ok(Box::new(Project { input, expressions, moved, long, is_volatile, rest: None }))
}

impl Operator for Project {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let (mut batch, first) = match self.rest.take() {
            Some(rest) => rest,
            None => match self.input.next(env)? {
                Some(batch) => (batch, 0),
                None => return Ok(None),
            },
        };
        let width = self.expressions.len();
        let end = if self.is_volatile { batch.rows.min(first + env.rows) } else { batch.rows };
        let mut values = Vec::with_capacity(width * (end - first));
        let (mut next, mut bytes) = (first, 0);
        while next < end && bytes < BATCH_BYTES_MAX {
            let row = &mut batch.values[next * batch.width..(next + 1) * batch.width];
            match &self.moved {
                Some(columns) => {
                    values.extend(columns.iter().map(|column| std::mem::take(&mut row[*column])));
                }
                None => eval_all(&self.expressions, row, &env, &mut values)?,
            }
            let row = (next - first) * width;
            bytes += self.long.iter().map(|place| heap_bytes(&values[row + place])).sum::<usize>();
            next += 1;
        }
        let rows = next - first;
        if next < batch.rows {
            self.rest = Some((batch, next));
        }
        Ok(Some(Batch { width, rows, values }))
    }

    fn rewind(&mut self) {
        self.rest = None;
        self.input.rewind();
    }

    fn bound(&mut self, rows: usize) {
        self.input.bound(rows);
    }

    fn bound_with_ties(&mut self, rows: usize, keys: usize) {
        self.input.bound_with_ties(rows, keys);
    }

    fn ignore_order(&mut self) {
        self.input.ignore_order();
    }
}
