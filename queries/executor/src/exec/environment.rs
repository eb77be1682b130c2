//! The runtime environment of operators and expressions: per-statement state and the rows of outer queries.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use rotabase_projection::memory::{Budget, DiskBudget, DiskShare, Reservation};
use rotabase_values::Datum;
use rotabase_values::context::EvalContext;
use rotabase_values::error::{Result, SqlError};

use crate::exec::calls::{Placement, WorkerBudget};
use crate::exec::large_values::LargeValues;
use crate::exec::{BATCH_ROWS, ExecContext};

/// The state shared by all operators of a running statement.
#[derive(Debug)]
pub(crate) struct ExecState {
    /// The settings, snapshot and parameters.
    pub(crate) context: ExecContext,
    /// The memory budget. It is created lazily, because most statements look up one row and reserve nothing.
    budget: OnceLock<Arc<Budget>>,
    /// The disk budget, also created lazily.
    disk: OnceLock<Arc<DiskBudget>>,
    /// Tracks the large values that the statement's expressions have computed.
    pub(crate) large_values: LargeValues,
    /// Limits the calls on a thread that serves other sessions.
    pub(crate) worker: WorkerBudget,
    /// A counter that advances with each iteration of a recursive CTE, and whenever a CTE that depends on outer rows or
    /// on a working table is reset. Cached results of subqueries that read such a CTE expire when it changes.
    pub(crate) round: AtomicU64,
    rows_read: AtomicUsize,
}

impl ExecState {
    /// Creates the shared state for a new statement on a thread that may block.
    pub(crate) fn new(context: ExecContext) -> Arc<Self> {
        Arc::new(Self::unshared(context, Placement::Blocking))
    }

    /// Creates the state without an `Arc`, for execution without an operator tree.
    pub(crate) fn unshared(context: ExecContext, placement: Placement) -> Self {
        let (budget, disk) = (OnceLock::new(), OnceLock::new());
        Self {
            context,
            budget,
            disk,
            large_values: LargeValues::default(),
            worker: WorkerBudget::new(placement),
            round: AtomicU64::new(0),
            rows_read: AtomicUsize::new(0),
        }
    }

    /// Returns the number of rows and events that scan operators have read before any filter, apart from packed rows.
    pub(crate) fn rows_read(&self) -> usize {
        self.rows_read.load(Ordering::Relaxed)
    }

    /// Adds to [`ExecState::rows_read`].
    pub(crate) fn note_rows_read(&self, rows: usize) {
        self.rows_read.fetch_add(rows, Ordering::Relaxed);
    }

    /// Returns whether the transaction tracks the individual rows and keys that it reads, as opposed to predicates or
    /// nothing.
    pub(crate) fn tracks_rows(&self) -> bool {
        self.context.reads.as_ref().is_some_and(|reads| !reads.keeps_conditions())
    }

    /// Returns an empty share of the disk budget.
    pub(crate) fn disk_share(&self) -> DiskShare {
        let resources = &self.context.resources;
        let budget = || DiskBudget::new(resources.spill_bytes_max, resources.spill_reserve.clone());
        DiskShare::new(self.disk.get_or_init(budget))
    }

    /// Returns an empty reservation against the memory budget.
    pub(crate) fn reservation(&self) -> Reservation {
        Reservation::new(self.budget.get_or_init(|| self.context.resources.new_budget()))
    }

    /// Counts a computed value toward the statement's [large values](LargeValues::admit).
    #[inline]
    pub(crate) fn admit(&self, value: &Datum) -> Result<()> {
        self.large_values.admit(value, &self.context.resources.memory_pool)
    }
}

/// The current row of an outer query, linked to the rows of the queries that enclose it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outer<'a> {
    pub(crate) row: &'a [Datum],
    /// The row of the next enclosing query.
    pub(crate) parent: Option<&'a Outer<'a>>,
}

/// The operands that the body of a [`crate::plan::Expr::Let`] refers to.
pub(crate) trait Operands: std::fmt::Debug + Sync {
    /// Returns the value of operand `number`.
    fn value(&self, number: usize) -> Result<&Datum>;
}

/// The environment passed to each call of an operator or expression.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Env<'a> {
    pub(crate) statement: &'a ExecState,
    /// The outer rows, innermost first.
    pub(crate) outers: Option<&'a Outer<'a>>,
    /// A hint for the number of rows that the caller needs, from 1 to [`BATCH_ROWS`]. An operator may return more rows,
    /// and the caller may ask for more later.
    pub(crate) rows: usize,
    /// The operands of the innermost `Let` expression being evaluated, if any.
    pub(crate) operands: Option<&'a dyn Operands>,
}

impl<'a> Env<'a> {
    /// Creates the environment of the outermost query.
    pub(crate) fn new(statement: &'a ExecState) -> Self {
        Self { statement, outers: None, rows: BATCH_ROWS, operands: None }
    }

    /// Returns a copy with the row hint set to `rows`, clamped to the range from 1 to [`BATCH_ROWS`].
    pub(crate) fn with_row_hint(self, rows: usize) -> Self {
        Self { rows: rows.clamp(1, BATCH_ROWS), ..self }
    }

    /// Returns a copy that requests full batches, for operators that always consume their whole input.
    pub(crate) fn with_full_batches(self) -> Self {
        Self { rows: BATCH_ROWS, ..self }
    }

    /// Returns the environment for a subquery or lateral join input whose outer row is `outer`.
    pub(crate) fn inside<'b>(&self, outer: &'b Outer<'b>) -> Env<'b>
    where
        'a: 'b,
    {
        Env { statement: self.statement, outers: Some(outer), rows: BATCH_ROWS, operands: None }
    }

    /// Returns the environment of the query `levels` levels out.
    pub(crate) fn outside(mut self, levels: usize) -> Self {
        for _ in 0..levels {
            self.outers = self.outers.and_then(|outer| outer.parent);
        }
        self
    }

    /// Returns a column of the outer row at `depth`, where 1 is the innermost.
    pub(crate) fn outer(&self, depth: usize, column: usize) -> Result<&'a Datum> {
        let mut outer = self.outers;
        for _ in 1..depth {
            outer = outer.and_then(|it| it.parent);
        }
        outer.and_then(|it| it.row.get(column)).ok_or_else(|| {
            SqlError::internal(format!(
                "column {column} does not exist in the outer row at depth {depth}"
            ))
        })
    }

    /// Returns the context passed to SQL functions.
    pub(crate) fn eval(&self) -> &'a EvalContext {
        &self.statement.context.eval
    }

    /// Returns whether the transaction records read predicates, as SERIALIZABLE does.
    pub(crate) fn keeps_conditions(&self) -> bool {
        self.statement.context.reads.as_ref().is_some_and(|reads| reads.keeps_conditions())
    }

    /// Returns the result of `work`, and its duration in microseconds.
    pub(crate) fn timed<T>(&self, work: impl FnOnce() -> T) -> (T, i64) {
        let clock = &self.statement.context.resources.clock;
        let start = clock.now_microseconds();
        let result = work();
        (result, clock.now_microseconds().saturating_sub(start))
    }

    /// Fails once the statement has been cancelled.
    pub(crate) fn check(&self) -> Result<()> {
        self.statement.context.eval.cancel.check()
    }
}
