//! The sort operator. It sorts in memory, keeps only the top rows under a `LIMIT`, and switches to an external merge
//! sort if the rows do not fit in memory.

use rotabase_projection::column::index;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::{Env, ExecState};
use crate::exec::key::compare_rows;
use crate::exec::operators::sort_buffer::{RowOrder, SortBuffer};
use crate::exec::operators::{BoxOperator, Operator, Output};
use crate::exec::spill::{Runs, can_spill};
use crate::plan::{Plan, SortKey};

/// How many rows beyond twice its limit a top-N sort collects before it discards the surplus.
const SURPLUS_ROWS: usize = 1024;

struct Sort {
    input: BoxOperator,
    width: usize,
    order: RowOrder,
    sorter: Sorter,
    /// The maximum number of rows that the parent will read.
    bound: Option<usize>,
    /// Whether the parent also reads the rows that tie with the last one within `bound`.
    keeps_ties: bool,
    output: Option<Sorted>,
}

/// Collects rows for sorting, and spills sorted runs to disk when memory is full.
pub(crate) struct Sorter {
    width: usize,
    pub(crate) buffer: SortBuffer,
    runs: Option<Runs>,
}

/// The sorted output of a [`Sorter`].
pub(crate) enum Sorted {
    /// The order of the rows in the sorter's buffer, and the next position to return.
    Memory { rows: Vec<u32>, next: usize },
    /// Sorted runs on disk, merged as they are read.
    Disk(Runs),
}

impl Sorter {
    /// Creates an empty sorter for rows of `width` columns.
    pub(crate) fn new(width: usize, statement: &ExecState) -> Self {
        Self { width, buffer: SortBuffer::new(width, statement), runs: None }
    }

    /// Adds a row. If it does not fit in memory, the buffered rows are first spilled as a sorted run, and the row is
    /// then added regardless of the budget. Without a spill directory, such a row fails with 53200.
    pub(crate) fn push(&mut self, row: &[Datum], order: &RowOrder, env: &Env<'_>) -> Result<()> {
        if !can_spill(env, 0) {
            return self.buffer.push(row, order, env);
        }
        if self.buffer.try_push(row, order, env)? {
            return Ok(());
        }
        if self.buffer.len() > 0 {
            self.spill(order, env)?;
        }
        self.buffer.force(row, order, env)
    }

    /// Ends the input and returns the sorted output.
    pub(crate) fn finish(&mut self, order: &RowOrder, env: &Env<'_>) -> Result<Sorted> {
        if self.runs.is_some() {
            self.spill(order, env)?;
        }
        let Some(mut runs) = self.runs.take() else {
            return Ok(Sorted::Memory { rows: self.buffer.sorted(order)?, next: 0 });
        };
        runs.finish(env)?;
        Ok(Sorted::Disk(runs))
    }

    /// Appends the next row in sort order to `out`. Returns `false` at the end.
    pub(crate) fn next_row(
        &mut self,
        sorted: &mut Sorted,
        order: &RowOrder,
        out: &mut Vec<Datum>,
    ) -> Result<bool> {
        match sorted {
            Sorted::Disk(runs) => runs.next_row(order, out),
            Sorted::Memory { rows, next } => {
                let Some(row) = rows.get(*next) else { return Ok(false) };
                out.extend(self.buffer.take_row(index(*row)));
                *next += 1;
                Ok(true)
            }
        }
    }

    /// Discards all rows, in memory and on disk.
    pub(crate) fn clear(&mut self) {
        self.buffer.clear();
        self.runs = None;
    }

    fn spill(&mut self, order: &RowOrder, env: &Env<'_>) -> Result<()> {
        let rows = self.buffer.sorted(order)?;
        let runs = self.runs.get_or_insert_with(|| Runs::new(self.width, env));
        runs.add(&mut self.buffer, &rows, order, env)
    }
}

/// Builds a sort.
pub(crate) fn build(
    builder: &mut Builder<'_>,
    plan: &Plan,
    keys: &[SortKey],
) -> Result<BoxOperator> {
    let width = plan.columns.len();
    let input = builder.operator(plan)?;
    let (expressions, directions) = builder.sort_keys(keys)?;
    let sorter = Sorter::new(width, builder.statement());
    Ok(Box::new(Sort {
        input,
        width,
        order: RowOrder::new(expressions, directions),
        sorter,
        bound: None,
        keeps_ties: false,
        output: None,
    }))
}

impl Sort {
    fn gather(&mut self, env: Env<'_>) -> Result<Sorted> {
        let env = env.with_full_batches();
        // The key of the last row that the most recent `cut` kept. Later rows cannot be within the limit, and are
        // skipped. So are equal rows, unless ties are kept.
        let mut worst: Option<Vec<Datum>> = None;
        let mut key = Vec::new();
        let mut kept = 0;
        while let Some(batch) = self.input.next(env)? {
            env.check()?;
            for row in batch.iter() {
                if let Some(worst) = &worst {
                    key.clear();
                    self.order.key_of(row, &env, &mut key)?;
                    let order = compare_rows(self.order.directions(), &key, worst);
                    if order.is_gt() || (order.is_eq() && !self.keeps_ties) {
                        continue;
                    }
                }
                self.sorter.push(row, &self.order, &env)?;
                if let Some(bound) = self.bound
                    && self.sorter.buffer.len()
                        >= bound.max(kept).saturating_mul(2).saturating_add(SURPLUS_ROWS)
                {
                    worst = self.cut(bound)?;
                    kept = self.sorter.buffer.len();
                }
            }
        }
        self.sorter.finish(&self.order, &env)
    }

    /// Keeps only the `bound` buffered rows that sort first, with their ties if those are wanted. Returns the key of
    /// the last one, if any.
    fn cut(&mut self, bound: usize) -> Result<Option<Vec<Datum>>> {
        let mut rows = self.sorter.buffer.sorted(&self.order)?;
        let tied = match bound.checked_sub(1).and_then(|last| rows.get(last..)) {
            Some([last, rest @ ..]) if self.keeps_ties => {
                let (buffer, keys) = (&self.sorter.buffer, self.order.directions().len());
                rest.partition_point(|row| {
                    buffer.same_key(&self.order, 0..keys, index(*last), index(*row))
                })
            }
            _ => 0,
        };
        rows.truncate(bound + tied);
        self.sorter.buffer.keep(&rows, &self.order)?;
        let Some(last) = rows.len().checked_sub(1) else { return Ok(None) };
        let keys = 0..self.order.directions().len();
        Ok(Some(keys.map(|key| self.sorter.buffer.key(&self.order, last, key).clone()).collect()))
    }
}

impl Operator for Sort {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        if self.output.is_none() {
            if self.bound == Some(0) {
                return Ok(None);
            }
            self.output = Some(self.gather(env)?);
        }
        let mut output = Output::new(self.width, &env);
        if let Some(sorted) = &mut self.output {
            // Only rows read from disk allocate memory, so only they count toward the batch size.
            let is_on_disk = matches!(sorted, Sorted::Disk(_));
            while !output.is_full() && self.sorter.next_row(sorted, &self.order, output.values())? {
                if is_on_disk { output.finish_new_row() } else { output.finish_row() }
            }
        }
        Ok(output.finish())
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.sorter.clear();
        self.output = None;
        self.bound = None;
    }

    fn bound(&mut self, rows: usize) {
        (self.bound, self.keeps_ties) = (Some(rows), false);
    }

    fn bound_with_ties(&mut self, rows: usize, keys: usize) {
        if keys == self.order.directions().len() {
            (self.bound, self.keeps_ties) = (Some(rows), true);
        }
    }
}
