//! `DISTINCT`, which hashes rows and returns the first occurrence of each, and `DISTINCT ON`, which returns the first
//! row of each run of equal keys in sorted input.
//!
//! Once the hash table is full, new rows are spilled into hash partitions, which are processed one at a time after the
//! input ends.

use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::{Env, ExecState};
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::key::equal;
use crate::exec::operators::{BoxOperator, Operator, Output};
use crate::exec::row_table::RowTable;
use crate::exec::spill::{SpillPartition, SpillPartitioner, can_spill};
use crate::plan::{Expr, OutputColumn, Plan};

struct Distinct {
    input: BoxOperator,
    seen: RowTable,
    /// The spilled partition being read in place of the input.
    part: Option<SpillPartition>,
    /// The rows spilled from the current input or partition.
    aside: Option<SpillPartitioner>,
    /// A stack of spilled partitions that remain to be processed.
    waiting: Vec<SpillPartition>,
}

/// `DISTINCT ON` over input that is sorted by its keys.
struct DistinctOn {
    input: BoxOperator,
    on: Vec<Compiled>,
    last: Option<Vec<Datum>>,
}

/// Builds a `DISTINCT` operator, or `DISTINCT ON` if `on` is given.
pub(crate) fn build(
    builder: &mut Builder<'_>,
    input: &Plan,
    on: Option<&[Expr]>,
) -> Result<BoxOperator> {
    let columns = &input.columns;
    let input = builder.operator(input)?;
    match on {
        Some(on) => Ok(Box::new(DistinctOn { input, on: builder.keys(on)?, last: None })),
        None => Ok(over(input, columns, builder.statement())),
    }
}

/// Wraps an operator to remove its duplicate rows.
pub(super) fn over(
    input: BoxOperator,
    columns: &[OutputColumn],
    statement: &ExecState,
) -> BoxOperator {
    let seen = RowTable::of_types(columns.iter().map(|it| it.ty), statement);
    Box::new(Distinct { input, seen, part: None, aside: None, waiting: Vec::new() })
}

impl Distinct {
    /// Records a row as seen and returns whether it should be output now. Returns `false` for a duplicate, and for a
    /// row that is spilled to be examined later.
    fn is_new(&mut self, row: &[Datum], env: &Env<'_>) -> Result<bool> {
        let depth = self.part.as_ref().map_or(0, |part| part.depth);
        if let Some((_, new)) = self.seen.admit(row, can_spill(env, depth))? {
            return Ok(new);
        }
        let aside = self.aside.get_or_insert_with(|| SpillPartitioner::new(row.len(), depth));
        aside.push(self.seen.hash(row), row, env)?;
        Ok(false)
    }

    /// Switches to the next spilled partition. Returns `false` if none remains.
    fn advance(&mut self) -> Result<bool> {
        if let Some(aside) = self.aside.take() {
            self.waiting.extend(aside.finish()?.into_iter().rev().flatten());
        }
        self.part = self.waiting.pop();
        if self.part.is_some() {
            self.seen.clear();
        }
        Ok(self.part.is_some())
    }
}

impl Operator for Distinct {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let mut requested = env.rows;
        loop {
            env.check()?;
            let batch = match &mut self.part {
                Some(part) => part.reader.next(&env)?,
                None => self.input.next(env.with_row_hint(requested))?,
            };
            requested = requested.saturating_mul(2);
            let Some(batch) = batch else {
                if self.advance()? {
                    continue;
                }
                return Ok(None);
            };
            let mut output = Output::new(batch.width, &env);
            for row in batch.iter() {
                if self.is_new(row, &env)? {
                    output.push(row);
                }
            }
            if let Some(batch) = output.finish() {
                return Ok(Some(batch));
            }
        }
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.seen.clear();
        self.part = None;
        self.aside = None;
        self.waiting.clear();
    }
}

impl Operator for DistinctOn {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let mut key = Vec::with_capacity(self.on.len());
        let mut requested = env.rows;
        while let Some(batch) = self.input.next(env.with_row_hint(requested))? {
            env.check()?;
            // A key can repeat many times, so each batch without a new key doubles the next request.
            requested = requested.saturating_mul(2);
            let mut output = Output::new(batch.width, &env);
            for row in batch.iter() {
                key.clear();
                eval_all(&self.on, row, &env, &mut key)?;
                let same = |last: &Vec<Datum>| last.iter().zip(&key).all(|(l, r)| equal(l, r));
                if !self.last.as_ref().is_some_and(same) {
                    output.push(row);
                    self.last = Some(std::mem::take(&mut key));
                }
            }
            if let Some(batch) = output.finish() {
                return Ok(Some(batch));
            }
        }
        Ok(None)
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.last = None;
    }
}
