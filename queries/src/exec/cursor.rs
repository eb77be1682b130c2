//! The executor's entry point: a cursor that returns the result of a query in batches.

use std::fmt;
use std::sync::Arc;

use super::build::builder;
use crate::error::Result;
use crate::exec::environment::{Env, Statement};
use crate::exec::explain::Analysis;
use crate::exec::operators::BoxOperator;
use crate::exec::{Batch, ExecContext};
use crate::plan::Plan;

/// A running query. It only advances when [`Cursor::next`] is called.
pub struct Cursor {
    statement: Arc<Statement>,
    root: BoxOperator,
    plan: Arc<Plan>,
    finished: bool,
}

impl Cursor {
    /// Builds the operators for an optimised plan ([`crate::optimize::optimize`]), without reading any rows.
    pub fn open(plan: Arc<Plan>, context: ExecContext) -> Result<Self> {
        Self::open_with(plan, context, None)
    }

    /// Like [`Cursor::open`], but records each operator's rows, loops and time for `EXPLAIN ANALYZE`.
    pub(crate) fn open_analyzed(
        plan: Arc<Plan>,
        context: ExecContext,
        analysis: &mut Analysis,
    ) -> Result<Self> {
        Self::open_with(plan, context, Some(analysis))
    }

    fn open_with(
        plan: Arc<Plan>,
        context: ExecContext,
        analysis: Option<&mut Analysis>,
    ) -> Result<Self> {
        let statement = Statement::new(context);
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
