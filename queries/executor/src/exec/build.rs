//! Builds the operator tree of a plan by mapping each plan node to its operator.

use std::sync::Arc;

use rotabase_values::error::Result;

use super::builder::Builder;
use super::columnar::columnar_operator;
use super::environment::ExecState;
use super::explain::Analysis;
use super::joined_reads;
use super::operators::{
    BoxOperator, aggregate, cte, distinct, filter, function_scan, join, limit, project,
    project_set, rescan, scan, set_operation, sort, values, window,
};
use crate::plan::{Plan, PlanNode};

/// Returns the operator builder for a statement.
pub(crate) fn builder<'b>(
    statement: &Arc<ExecState>,
    analysis: Option<&'b mut Analysis>,
) -> Builder<'b> {
    Builder::new(statement, operator, analysis)
}

fn operator(builder: &mut Builder<'_>, plan: &Plan) -> Result<BoxOperator> {
    if joined_reads::records_returned_rows(builder, plan) {
        joined_reads::build(builder, plan)
    } else if builder.is_rescanned() {
        rescan::build(builder, plan, plain_operator)
    } else {
        plain_operator(builder, plan)
    }
}

/// Builds an operator that computes its rows again in each run.
fn plain_operator(builder: &mut Builder<'_>, plan: &Plan) -> Result<BoxOperator> {
    let row_operator = row_operator(builder, plan)?;
    columnar_operator(builder, plan, row_operator)
}

/// Builds the row-based operator for a plan node.
fn row_operator(builder: &mut Builder<'_>, plan: &Plan) -> Result<BoxOperator> {
    let width = plan.columns.len();
    match &plan.node {
        PlanNode::Scan { .. } => scan::build(builder, plan),
        PlanNode::Values(rows) => values::build(builder, rows, width),
        PlanNode::Project { input, expressions } => project::build(builder, input, expressions),
        PlanNode::ProjectSet { input, items } => project_set::build(builder, input, items),
        PlanNode::Filter { input, predicate } => filter::build(builder, input, predicate),
        PlanNode::Join { left, right, kind, on, lateral } => {
            join::build(builder, left, right, *kind, on.as_ref(), *lateral)
        }
        PlanNode::Aggregate { input, group, grouping_sets, aggregates } => {
            aggregate::build(builder, input, group, grouping_sets, aggregates)
        }
        PlanNode::Window { input, calls, sorted_keys } => {
            window::build(builder, input, calls, *sorted_keys)
        }
        PlanNode::Sort { input, keys } => sort::build(builder, input, keys),
        PlanNode::Limit { input, limit, offset, ties } => {
            limit::build(builder, input, limit.as_ref(), offset.as_ref(), ties.as_deref())
        }
        PlanNode::Distinct { input, on } => distinct::build(builder, input, on.as_deref()),
        PlanNode::SetOperation { kind, all, left, right } => {
            set_operation::build(builder, *kind, *all, left, right)
        }
        PlanNode::With { ctes, body } => cte::build_with(builder, ctes, body),
        PlanNode::CteScan { cte, name, .. } => cte::build_scan(builder, *cte, name, width),
        PlanNode::RecursiveUnion { cte, start, step, distinct } => {
            cte::build_recursive(builder, *cte, start, step, *distinct)
        }
        PlanNode::FunctionScan { calls, ordinality } => {
            function_scan::build(builder, calls, *ordinality)
        }
    }
}
