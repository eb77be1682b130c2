//! `UNION`, `INTERSECT` and `EXCEPT`, with and without `ALL`.
//!
//! `UNION` concatenates its inputs and removes duplicates unless it has `ALL`. The others count the right rows in a
//! hash table and probe it with the left rows. Once the table is full, new rows of both sides are spilled into hash
//! partitions, so that equal rows meet in the same pair of partitions.

use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::operators::{BoxOperator, Operator, Output, distinct, values};
use crate::exec::row_table::RowTable;
use crate::exec::spill::{SpillPartition, SpillPartitioner, can_spill};
use crate::optimize::is_empty;
use crate::plan::{Expr, Plan, SetOperationKind};

/// Returns the rows of the left input, followed by those of the right input.
struct Append {
    left: BoxOperator,
    right: BoxOperator,
    left_ended: bool,
}

struct HashSetOperation {
    /// True for `INTERSECT`, false for `EXCEPT`.
    intersects: bool,
    all: bool,
    left: Side,
    right: Side,
    right_read: bool,
    /// The distinct right rows.
    rows: RowTable,
    /// For each distinct right row, the number of its occurrences that are still unmatched. Without `ALL`, the first
    /// match uses them all.
    counts: Vec<usize>,
    /// The left rows without a match that have already been returned. Only used by `EXCEPT` without `ALL`.
    unmatched: RowTable,
    depth: usize,
    /// A stack of spilled (left, right) partition pairs that remain to be processed.
    waiting: Vec<(Option<SpillPartition>, Option<SpillPartition>)>,
}

/// One input of a set operation, with its spilled rows.
struct Side {
    input: BoxOperator,
    /// The spilled partition being read in place of `input`. It is `None` while `input` is read, and `Some(None)` if
    /// this side has no rows in the current pair of partitions.
    #[expect(
        clippy::option_option,
        reason = "distinguishes an unopened partition from an empty one"
    )]
    part: Option<Option<SpillPartition>>,
    aside: Option<SpillPartitioner>,
}

/// Builds a set operation.
pub(crate) fn build(
    builder: &mut Builder<'_>,
    kind: SetOperationKind,
    all: bool,
    left: &Plan,
    right: &Plan,
) -> Result<BoxOperator> {
    let columns = &left.columns;
    let left = branch(builder, left)?;
    let right = branch(builder, right)?;
    if kind == SetOperationKind::Union {
        let append: BoxOperator = Box::new(Append { left, right, left_ended: false });
        let statement = builder.statement();
        return Ok(if all { append } else { distinct::over(append, columns, statement) });
    }
    Ok(Box::new(HashSetOperation {
        intersects: kind == SetOperationKind::Intersect,
        all,
        left: Side::new(left),
        right: Side::new(right),
        right_read: false,
        rows: RowTable::of_types(columns.iter().map(|it| it.ty), builder.statement()),
        counts: Vec::new(),
        unmatched: RowTable::of_types(columns.iter().map(|it| it.ty), builder.statement()),
        depth: 0,
        waiting: Vec::new(),
    }))
}

/// Builds one input. It never runs if a condition such as `'label' = $1` rejects all its rows in this execution.
fn branch(builder: &mut Builder<'_>, plan: &Plan) -> Result<BoxOperator> {
    // The input itself reports an error in the condition, if a row reaches it.
    let mut rejects = |condition: &Expr| {
        let compiled = builder.expression(condition);
        let truth = compiled.and_then(|it| it.test(&[], &Env::new(builder.statement())));
        matches!(truth, Ok(None | Some(false)))
    };

    if is_empty(plan, &mut rejects) {
        return values::build(builder, &[], plan.columns.len());
    }
    builder.operator(plan)
}

impl Operator for Append {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        env.check()?;
        if !self.left_ended {
            if let Some(batch) = self.left.next(env)? {
                return Ok(Some(batch));
            }
            self.left_ended = true;
        }
        self.right.next(env)
    }

    fn rewind(&mut self) {
        self.left.rewind();
        self.right.rewind();
        self.left_ended = false;
    }
}

impl Side {
    fn new(input: BoxOperator) -> Self {
        Self { input, part: None, aside: None }
    }

    fn next(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        match &mut self.part {
            None => self.input.next(env.with_full_batches()),
            Some(Some(part)) => part.reader.next(env),
            Some(None) => Ok(None),
        }
    }

    fn spill_row(&mut self, row: &[Datum], hash: u64, depth: usize, env: &Env<'_>) -> Result<()> {
        let aside = self.aside.get_or_insert_with(|| SpillPartitioner::new(row.len(), depth));
        aside.push(hash, row, env)
    }

    /// Finishes and returns the spilled partitions. The list is empty if no row was spilled.
    fn parts(&mut self) -> Result<Vec<Option<SpillPartition>>> {
        self.aside.take().map_or_else(|| Ok(Vec::new()), SpillPartitioner::finish)
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.part = None;
        self.aside = None;
    }
}

impl HashSetOperation {
    fn read_right(&mut self, env: &Env<'_>) -> Result<()> {
        let spills = can_spill(env, self.depth);
        while let Some(batch) = self.right.next(env)? {
            env.check()?;
            for row in batch.iter() {
                let Some((number, new)) = self.rows.admit(row, spills)? else {
                    self.right.spill_row(row, self.rows.hash(row), self.depth, env)?;
                    continue;
                };
                if new {
                    self.counts.push(0);
                }
                self.counts[number] += 1;
            }
        }
        self.right_read = true;
        Ok(())
    }

    /// Returns whether a left row should be output now. A spilled row returns `false` and is examined later.
    fn keeps(&mut self, row: &[Datum], env: &Env<'_>) -> Result<bool> {
        if let Some(number) = self.rows.find(row) {
            if self.all {
                let matched = self.counts[number] > 0;
                self.counts[number] -= usize::from(matched);
                return Ok(matched == self.intersects);
            }
            return Ok(self.intersects && std::mem::take(&mut self.counts[number]) > 0);
        }
        if self.right.aside.is_some() {
            self.left.spill_row(row, self.rows.hash(row), self.depth, env)?;
            return Ok(false);
        }
        if self.intersects || self.all {
            return Ok(!self.intersects);
        }
        if let Some((_, new)) = self.unmatched.admit(row, can_spill(env, self.depth))? {
            return Ok(new);
        }
        self.left.spill_row(row, self.rows.hash(row), self.depth, env)?;
        Ok(false)
    }

    /// Switches to the next pair of spilled partitions. Returns `false` if none remains.
    fn advance(&mut self) -> Result<bool> {
        let (mut left, mut right) = (self.left.parts()?, self.right.parts()?);
        let count = left.len().max(right.len());
        left.resize_with(count, || None);
        right.resize_with(count, || None);
        self.waiting.extend(left.into_iter().zip(right).rev());
        while let Some((left, right)) = self.waiting.pop() {
            let Some(part) = left else { continue };
            if self.intersects && right.is_none() {
                continue;
            }
            self.depth = part.depth;
            self.left.part = Some(Some(part));
            self.right.part = Some(right);
            self.clear_table();
            return Ok(true);
        }
        Ok(false)
    }

    fn clear_table(&mut self) {
        self.right_read = false;
        self.rows.clear();
        self.counts.clear();
        self.unmatched.clear();
    }
}

impl Operator for HashSetOperation {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        loop {
            if !self.right_read {
                self.read_right(&env)?;
            }
            while let Some(batch) = self.left.next(&env)? {
                env.check()?;
                let mut output = Output::new(batch.width, &env);
                for row in batch.iter() {
                    if self.keeps(row, &env)? {
                        output.push(row);
                    }
                }
                if let Some(batch) = output.finish() {
                    return Ok(Some(batch));
                }
            }
            if !self.advance()? {
                return Ok(None);
            }
        }
    }

    fn rewind(&mut self) {
        self.left.rewind();
        self.right.rewind();
        self.depth = 0;
        self.waiting.clear();
        self.clear_table();
    }
}
