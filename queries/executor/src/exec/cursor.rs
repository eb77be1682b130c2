//! The executor's entry point: a cursor that returns the result of a query in batches.

use std::fmt;
use std::sync::Arc;

use rotabase_projection::readers::without_readers;
use rotabase_values::error::Result;

use super::build::builder;
use crate::exec::calls::Placement;
use crate::exec::environment::{Env, ExecState};
use crate::exec::explain::Analysis;
use crate::exec::operators::BoxOperator;
use crate::exec::{Batch, ExecContext, Reservation};
use crate::plan::{Plan, PlanNode, references, size, walk};

/// The maximum depth of a plan that runs [briefly](Cursor::run_briefly), which must fit the stack of any thread.
const BRIEF_DEPTH_MAX: usize = 48;

/// A running query. It only advances when [`Cursor::next`] is called.
pub struct Cursor {
    statement: Arc<ExecState>,
    root: BoxOperator,
    plan: Arc<Plan>,
    finished: bool,
}

impl Cursor {
    /// Builds the operators for an optimised plan ([`crate::optimize::optimize`]), without reading any rows.
    pub fn open(plan: Arc<Plan>, context: ExecContext) -> Result<Self> {
        Self::open_with(plan, ExecState::new(context), None)
    }

    /// Like [`Cursor::open`], for a [quick](crate::plan::is_quick_to_compute) plan on a thread that serves other
    /// sessions. They move to another thread before a costly call.
    pub fn open_on_worker(plan: Arc<Plan>, context: ExecContext) -> Result<Self> {
        Self::open_with(plan, Arc::new(ExecState::unshared(context, Placement::Shared)), None)
    }

    /// Returns whether a plan may be passed to [`Cursor::run_briefly`]: it is shallow, has no side effects, and reads
    /// only [stored relations](crate::relation::Relation::is_stored).
    pub fn can_run_briefly(plan: &Plan) -> bool {
        let is_computed =
            |it: &PlanNode| matches!(it, PlanNode::Scan { relation, .. } if !relation.is_stored());
        !walk::any_node(plan, is_computed)
            && references::is_repeatable_plan(plan)
            && !size::is_deeper_than(plan, BRIEF_DEPTH_MAX)
    }

    /// Opens a cursor and passes it to `read`, on a thread that must not block. The operators call `is_late` whenever
    /// they check for cancellation. Returns `None` once it returns `true`, or if the calls are too costly.
    /// The caller must then run the plan again on another thread.
    pub fn run_briefly<T>(
        plan: Arc<Plan>,
        context: ExecContext,
        is_late: impl FnMut() -> bool + Send + 'static,
        read: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Option<Result<T>> {
        let cancel = context.eval.cancel.clone();
        let statement = Arc::new(ExecState::unshared(context, Placement::Brief));
        let run = || read(&mut Self::open_with(plan, Arc::clone(&statement), None)?);
        let result = cancel.within(is_late, || without_readers(run));
        result.filter(|_| !statement.worker.is_exceeded())
    }

    /// Builds the operators. With `analysis`, they record their rows, loops and time for `EXPLAIN ANALYZE`.
    pub(super) fn open_with(
        plan: Arc<Plan>,
        statement: Arc<ExecState>,
        analysis: Option<&mut Analysis>,
    ) -> Result<Self> {
        let root = builder(&statement, analysis).operator(&plan)?;
        Ok(Self { statement, root, plan, finished: false })
    }

    /// Returns the next batch, which is never empty, or `None` at the end of the result.
    #[expect(
        clippy::should_implement_trait,
        reason = "returns a Result of batches, unlike Iterator::next"
    )]
    pub fn next(&mut self) -> Result<Option<Batch>> {
        self.next_rows(crate::exec::BATCH_ROWS)
    }

    /// Like [`Cursor::next`], with a hint that the caller needs only about `rows` rows.
    pub fn next_rows(&mut self, rows: usize) -> Result<Option<Batch>> {
        if self.finished {
            return Ok(None);
        }
        self.statement.context.eval.cancel.check()?;
        let result = self.root.next(Env::new(&self.statement).with_row_hint(rows));
        self.finished = !matches!(result, Ok(Some(_)));
        result
    }

    /// Returns an empty reservation against the query's memory budget, with which a test competes with the operators.
    pub fn reservation(&self) -> Reservation {
        self.statement.reservation()
    }

    /// Returns the plan being executed.
    pub fn plan(&self) -> &Arc<Plan> {
        &self.plan
    }
}

impl fmt::Debug for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cursor")
            .field("columns", &self.plan.columns)
            .field("finished", &self.finished)
            .finish_non_exhaustive()
    }
}
