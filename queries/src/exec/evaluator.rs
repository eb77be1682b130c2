//! Evaluates expressions outside a plan, such as the per-row expressions of write statements.

use std::sync::Arc;

use crate::error::Result;
use crate::exec::ExecContext;
use crate::exec::build::builder;
use crate::exec::environment::{Env, Statement};
use crate::exec::expression::{Compiled, eval_all};
use crate::plan::{Expr, Plan};
use crate::types::Datum;

/// A list of expressions, compiled once and evaluated for many rows.
#[derive(Debug)]
pub struct Evaluator {
    statement: Arc<Statement>,
    expressions: Vec<Compiled>,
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
        let statement = Statement::new(context.clone());
        let mut builder = builder(&statement, None);
        crate::exec::operators::cte::bring_into_scope(&mut builder, ctes)?;
        let expressions = builder.expressions(expressions)?;
        Ok(Self { statement, expressions })
    }

    /// Evaluates each expression over `row` and appends the results to `out`.
    pub fn evaluate(&self, row: &[Datum], out: &mut Vec<Datum>) -> Result<()> {
        eval_all(&self.expressions, row, &Env::new(&self.statement), out)
    }
}

/// Evaluates one expression over one row. Use [`Evaluator`] for many rows.
pub fn evaluate(expr: &Expr, row: &[Datum], context: &ExecContext) -> Result<Datum> {
    let mut out = Vec::with_capacity(1);
    Evaluator::new(std::slice::from_ref(expr), context)?.evaluate(row, &mut out)?;
    Ok(out.pop().unwrap_or_default())
}
