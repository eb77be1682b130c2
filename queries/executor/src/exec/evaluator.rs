//! Evaluates expressions outside a plan, such as the per-row expressions of write statements.

use std::sync::Arc;

use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::ExecContext;
use crate::exec::build::builder;
use crate::exec::calls::Placement;
use crate::exec::environment::{Env, ExecState};
use crate::exec::expression::{Compiled, eval_all};
use crate::plan::{Expr, Plan, is_quick_expression};

/// A list of expressions, compiled once and evaluated for many rows. It can be used on any thread.
#[derive(Debug)]
pub struct Evaluator {
    statement: Arc<ExecState>,
    expressions: Vec<Compiled>,
    is_quick: bool,
}

impl Evaluator {
    /// Compiles expressions that all refer to the same input row.
    pub fn new(expressions: &[Expr], context: &ExecContext) -> Result<Self> {
        Self::with_ctes(expressions, &[], context)
    }

    /// Like [`Evaluator::new`], with the given numbered CTEs in scope.
    pub fn with_ctes(
        expressions: &[Expr],
        ctes: &[(usize, Arc<Plan>)],
        context: &ExecContext,
    ) -> Result<Self> {
        let is_quick = expressions.iter().all(is_quick_expression);
        let placement = if is_quick { Placement::Shared } else { Placement::Blocking };
        let statement = Arc::new(ExecState::unshared(context.clone(), placement));
        let mut builder = builder(&statement, None);
        crate::exec::operators::cte::bring_into_scope(&mut builder, ctes)?;
        let expressions = builder.expressions(expressions)?;
        Ok(Self { statement, expressions, is_quick })
    }

    /// Evaluates each expression over `row` and appends the results to `out`.
    pub fn evaluate(&self, row: &[Datum], out: &mut Vec<Datum>) -> Result<()> {
        self.statement.worker.begin_row();
        self.scope(|| eval_all(&self.expressions, row, &Env::new(&self.statement), out))
    }

    /// Returns whether the first expression, which is a condition, is true for `row`.
    pub fn holds(&self, row: &[Datum]) -> Result<bool> {
        let mut result = Vec::with_capacity(1);
        self.evaluate(row, &mut result)?;
        Ok(matches!(result.first(), Some(Datum::Bool(true))))
    }

    /// Runs `work`, which evaluates the expressions, without blocking other sessions. One scope for many rows is cheaper
    /// than one for each.
    pub fn scope(&self, mut work: impl FnMut() -> Result<()>) -> Result<()> {
        let Some(threads) = self.statement.context.resources.threads.filter(|_| !self.is_quick)
        else {
            return work();
        };
        let mut result = Ok(());
        threads.run_blocking(&mut || result = work());
        result
    }
}

/// Evaluates one expression over one row. Use [`Evaluator`] for many rows.
pub fn evaluate(expr: &Expr, row: &[Datum], context: &ExecContext) -> Result<Datum> {
    let mut out = Vec::with_capacity(1);
    Evaluator::new(std::slice::from_ref(expr), context)?.evaluate(row, &mut out)?;
    Ok(out.pop().unwrap_or_default())
}
