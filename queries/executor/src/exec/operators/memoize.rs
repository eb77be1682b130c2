//! Caches the rows of a plan that runs many times, by the outer values that the plan references.
//!
//! If the parent stops a run early, the input stays where it is. A later run with the same outer values replays the
//! recorded rows, and then resumes the input. The cache is optional: a result that does not fit is computed again.

use std::ops::Range;

use rotabase_projection::memory::Reservation;
use rotabase_values::Datum;
use rotabase_values::error::Result;
use rotabase_values::size::bytes_of;

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::{Env, ExecState};
use crate::exec::expression::subquery::memo_key;
use crate::exec::key::equal;
use crate::exec::operators::{BoxOperator, Operator};
use crate::exec::row_table::RowTable;
use crate::plan::{Plan, PlanNode, references, walk};

/// One cache holds at most the statement's memory budget divided by this number.
const BUDGET_DIVISOR: usize = 16;

/// The same for a plan that reads an expensive relation.
const EXPENSIVE_BUDGET_DIVISOR: usize = 4;

/// The overhead of a cached result in bytes, apart from its key and its rows.
const ENTRY_BYTES: usize = 48;

struct Memoize {
    input: BoxOperator,
    width: usize,
    /// The referenced outer columns, as (depth, column).
    references: Vec<(usize, usize)>,
    /// Whether the parent reads only the first row, which then counts as the complete result.
    needs_one_row: bool,
    /// The key of the current run.
    key: Vec<Datum>,
    /// The key of the last run that was stopped early, while the input can still resume it.
    suspended: Option<Vec<Datum>>,
    is_expensive: bool,
    keys: RowTable,
    /// For each of `keys`, the numbers of its rows.
    results: Vec<Range<usize>>,
    /// The rows of all results, followed by those that the current run has recorded.
    values: Vec<Datum>,
    rows: usize,
    bytes: usize,
    /// The number of runs that the cache has answered since it was cleared.
    hits: usize,
    /// Whether caching has been given up, because the cache filled with results that were rarely reused.
    is_disabled: bool,
    memory: Reservation,
    run: Run,
}

enum Run {
    Start,
    /// The input is running, and its rows are being recorded.
    Recording,
    /// The input is running, and its rows are not recorded.
    Passing,
    /// The given cached rows remain to be returned.
    Replaying(Range<usize>),
    /// The given rows of a suspended run remain to be returned. The input then continues.
    Resuming(Range<usize>),
}

/// Caches the rows of a correlated plan by its outer values. Returns `operator` unchanged if its rows can differ for
/// equal outer values, or if it reads no table and is therefore as cheap as a lookup.
pub(crate) fn by_outer_rows(
    builder: &Builder<'_>,
    plan: &Plan,
    operator: BoxOperator,
    needs_one_row: bool,
) -> BoxOperator {
    let reads_table =
        walk::any_node(plan, |it| matches!(it, PlanNode::Scan { .. } | PlanNode::CteScan { .. }));
    if !reads_table || !references::is_repeatable_plan(plan) || builder.reads_working_table(plan) {
        return operator;
    }
    let references = references::outer_references(plan).into_iter().collect();
    let memoize = Memoize::new(operator, plan, references, builder.statement());
    Box::new(Memoize { needs_one_row, ..memoize })
}

/// Caches the rows of a plan that returns the same rows in each run.
pub(crate) fn invariant(plan: &Plan, operator: BoxOperator, statement: &ExecState) -> BoxOperator {
    Box::new(Memoize::new(operator, plan, Vec::new(), statement))
}

impl Memoize {
    fn new(
        input: BoxOperator,
        plan: &Plan,
        references: Vec<(usize, usize)>,
        statement: &ExecState,
    ) -> Self {
        Self {
            input,
            width: plan.columns.len(),
            keys: RowTable::new(references.len(), statement),
            references,
            needs_one_row: false,
            key: Vec::new(),
            suspended: None,
            is_expensive: references::reads_expensive(plan),
            results: Vec::new(),
            values: Vec::new(),
            rows: 0,
            bytes: 0,
            hits: 0,
            is_disabled: false,
            memory: statement.reservation(),
            run: Run::Start,
        }
    }

    /// The number of rows that belong to complete results.
    fn complete_rows(&self) -> usize {
        self.results.last().map_or(0, |last| last.end)
    }

    fn start(&mut self, env: &Env<'_>) -> Result<Run> {
        if self.is_disabled {
            self.input.rewind();
            return Ok(Run::Passing);
        }
        self.key.clear();
        for (depth, column) in &self.references {
            self.key.push(memo_key(env.outer(*depth, *column)?));
        }
        if let Some(number) = self.keys.find(&self.key) {
            self.hits += 1;
            return Ok(Run::Replaying(self.results[number].clone()));
        }
        let is_same = |key: Vec<Datum>| key.iter().zip(&self.key).all(|(a, b)| equal(a, b));
        if self.suspended.take().is_some_and(is_same) {
            return Ok(Run::Resuming(self.complete_rows()..self.rows));
        }

        // The bytes of an abandoned run stay counted, so a parent that keeps stopping early disables the cache.
        self.rows = self.complete_rows();
        self.values.truncate(self.rows * self.width);
        self.input.rewind();
        Ok(if self.reserve(bytes_of(&self.key) + ENTRY_BYTES) {
            Run::Recording
        } else {
            Run::Passing
        })
    }

    /// Reserves memory, or clears the cache and returns `false` if it is full.
    fn reserve(&mut self, bytes: usize) -> bool {
        self.bytes += bytes;
        let divisor = if self.is_expensive { EXPENSIVE_BUDGET_DIVISOR } else { BUDGET_DIVISOR };
        if self.bytes <= self.memory.budget_bytes() / divisor
            && self.memory.try_grow_spillable(bytes)
        {
            return true;
        }
        self.is_disabled = self.hits * 4 <= self.results.len();
        self.keys.clear();
        (self.results, self.values) = (Vec::new(), Vec::new());
        (self.rows, self.bytes, self.hits) = (0, 0, 0);
        self.memory.clear();
        false
    }

    fn record(&mut self, batch: Option<&Batch>) -> Result<()> {
        if let Some(batch) = batch {
            let rows = if self.needs_one_row { 1 } else { batch.rows };
            let values = &batch.values[..rows * self.width];
            if !self.reserve(bytes_of(values)) {
                self.run = Run::Passing;
                return Ok(());
            }
            self.values.extend_from_slice(values);
            self.rows += rows;
        }
        if batch.is_none() || self.needs_one_row {
            self.keys.insert_unreserved(&self.key)?;
            self.results.push(self.complete_rows()..self.rows);
            self.run = Run::Replaying(0..0);
        }
        Ok(())
    }
}

impl Operator for Memoize {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        if matches!(self.run, Run::Start) {
            self.run = self.start(&env)?;
        }
        if matches!(&self.run, Run::Resuming(rest) if rest.start == rest.end) {
            self.run = Run::Recording;
        }
        if let Run::Replaying(rest) | Run::Resuming(rest) = &mut self.run {
            let (width, rows) = (self.width, rest.len().min(env.rows));
            let values = self.values[rest.start * width..][..rows * width].to_vec();
            rest.start += rows;
            return Ok((rows > 0).then_some(Batch { width, rows, values }));
        }

        // An input that has failed cannot be resumed.
        let batch = self.input.next(env).inspect_err(|_| self.run = Run::Passing)?;
        if matches!(self.run, Run::Recording) {
            self.record(batch.as_ref())?;
        }
        Ok(batch)
    }

    fn rewind(&mut self) {
        if matches!(self.run, Run::Recording | Run::Resuming(_)) {
            self.suspended = Some(std::mem::take(&mut self.key));
        }
        self.run = Run::Start;
    }

    /// A bounded input may omit rows, so its result is not cached. An expensive input gains more from the cache.
    fn bound(&mut self, rows: usize) {
        if self.is_expensive && !self.is_disabled {
            return;
        }

        self.suspended = None;
        self.input.rewind();
        self.input.bound(rows);
        self.run = Run::Passing;
    }
}
