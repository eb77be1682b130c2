//! A filter with uncorrelated subqueries, such as `arrival_time - departure_time > (SELECT avg(..) FROM ..)`.
//!
//! A reader thread must not run a subquery, which may itself wait for the reader threads. The statement's thread
//! therefore runs the subqueries when the scan opens, and compiles the filter with their results as constants.

use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::builder::{Builder, DeferredBuilder};
use crate::exec::columnar::filter::Filter;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::plan::references::{is_row_local, is_shallow};
use crate::plan::{Expr, Subquery, SubqueryKind, references, walk};

/// A filter that is compiled once the results of its subqueries are known.
pub(super) struct DeferredFilter {
    condition: Expr,
    /// The subqueries of `condition`, from left to right.
    subqueries: Vec<Compiled>,
    builder: DeferredBuilder,
}

impl DeferredFilter {
    /// Returns `None` unless each subquery has one value for the whole statement, and the conjuncts otherwise depend
    /// only on the row.
    pub(super) fn new(builder: &mut Builder<'_>, conjuncts: &[&Expr]) -> Result<Option<Self>> {
        let (mut subqueries, mut are_constant) = (Vec::new(), true);
        for conjunct in conjuncts.iter().copied() {
            walk::visit(conjunct, 0, &mut |expr, _| {
                if let Expr::Subquery(subquery) = expr {
                    are_constant = are_constant && is_shallow(expr) && is_constant(subquery);
                    subqueries.push(expr);
                }
            });
        }
        if !are_constant {
            return Ok(None);
        }
        let condition = Expr::And(conjuncts.iter().copied().cloned().collect());
        if !is_row_local(&with_results(&condition, Vec::new())) {
            return Ok(None);
        }
        let subqueries = subqueries.into_iter().map(|it| builder.expression(it));
        let subqueries = subqueries.collect::<Result<_>>()?;
        Ok(Some(Self { condition, subqueries, builder: builder.deferred() }))
    }

    /// Returns the columns that the filter references.
    pub(super) fn columns(&self) -> Vec<usize> {
        references::columns(&self.condition).into_iter().collect()
    }

    /// Runs the subqueries and compiles the filter for rows of `width` columns. Returns `None` if a subquery fails. The
    /// row-based scan then raises the error, but only if a row reaches that subquery.
    pub(super) fn compile(&self, width: usize, env: &Env<'_>) -> Result<Option<Filter>> {
        let mut results = Vec::with_capacity(self.subqueries.len());
        for subquery in &self.subqueries {
            let Ok(result) = subquery.eval(&[], env) else { return env.check().map(|()| None) };
            results.push(result.into_owned());
        }
        let condition = with_results(&self.condition, results);
        Filter::compile(&mut self.builder.builder(), Some(&condition), width)
    }
}

/// Returns whether a subquery yields the same single value for all rows and all runs of its scan.
fn is_constant(subquery: &Subquery) -> bool {
    !matches!(subquery.kind, SubqueryKind::Quantified { .. })
        && references::outer_references(&subquery.plan).is_empty()
        && references::ctes_read(&subquery.plan).is_empty()
        && references::is_repeatable_plan(&subquery.plan)
}

/// Replaces the subqueries of a condition with `results`, from left to right. A missing result is null.
fn with_results(condition: &Expr, results: Vec<Datum>) -> Expr {
    let (mut condition, mut results) = (condition.clone(), results.into_iter());
    walk::transform(&mut condition, 0, &mut |expr, _| {
        if let Expr::Subquery(subquery) = expr {
            *expr = Expr::Literal(results.next().unwrap_or(Datum::Null), subquery.ty);
        }
    });
    condition
}
