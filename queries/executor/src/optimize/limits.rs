//! Moves `ORDER BY .. LIMIT` toward the scans, so that projections and joins handle only the rows that are returned.

use std::sync::Arc;

use rotabase_values::functions::bounds::ROWS_CONSUMED;

use super::estimate::row_count;
use super::predicate::call;
use super::shape;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, SetOperationKind, SortKey, references, walk};

/// How many joins and unions one limit is pushed through.
const PUSH_DEPTH_MAX: usize = 32;

/// Applies the rewrite to every limit of a plan, including those of its subqueries.
pub(super) fn push_down(plan: &mut Plan) {
    walk::each_plan_mut(plan, &mut |plan| {
        // A scan can return its first rows in order only if the sort is directly above it.
        if let PlanNode::Limit { input, ties: Some(_), .. } = &mut plan.node {
            return postpone_projection(input);
        }
        let PlanNode::Limit { input, limit: Some(limit), offset, ties: None } = &mut plan.node
        else {
            return;
        };
        if let Some(ConsumedRows { count, .. }) = ConsumedRows::of(limit, offset.as_ref()) {
            limit_sort(input, &count, PUSH_DEPTH_MAX);
        }
    });
}

/// Rewrites a plan of which at most `count` rows are read, if it is a sort.
fn limit_sort(plan: &mut Plan, count: &Expr, depth: usize) {
    postpone_projection(plan);
    let (input, keys) = match &mut plan.node {
        PlanNode::Project { input, .. } => return limit_sort(input, count, depth),
        PlanNode::Sort { input, keys } if depth > 0 => (input, keys),
        _ => return,
    };
    let columns = keys.iter().map(|key| references::column_at(&key.expression, 0));
    let Some(columns) = columns.collect::<Option<Vec<_>>>() else { return };
    let keep_first_rows = |input: &mut Plan| {
        let mut sorted =
            shape::wrap(shape::take(input), |input| PlanNode::Sort { input, keys: keys.clone() });
        limit_sort(&mut sorted, count, depth - 1);
        *input = shape::limit(sorted, count.clone());
    };
    match &mut input.node {
        // Each left row yields at least one row, so the first rows of the join come from the first left rows.
        PlanNode::Join { left, right, kind: JoinKind::Left, on, .. }
            if columns.iter().all(|(column, _)| *column < left.columns.len())
                && on.iter().all(references::is_repeatable)
                && references::is_repeatable_plan(right) =>
        {
            keep_first_rows(left);
        }
        PlanNode::SetOperation { kind: SetOperationKind::Union, all: true, left, right } => {
            keep_first_rows(left);
            keep_first_rows(right);
        }
        _ => {}
    }
}

/// Exchanges a sort with the projection below it, if the projection passes the keys through and is not volatile.
fn postpone_projection(plan: &mut Plan) {
    let PlanNode::Sort { input, keys } = &mut plan.node else { return };
    let PlanNode::Project { input: below, expressions } = &mut input.node else { return };
    let key = |key: &SortKey| {
        let expression = expressions.get(references::column_at(&key.expression, 0)?.0)?;
        matches!(expression, Expr::Column(..))
            .then(|| SortKey { expression: expression.clone(), ..*key })
    };
    let Some(keys) = keys.iter().map(key).collect::<Option<Vec<_>>>() else { return };
    if expressions.iter().all(references::is_repeatable) {
        let sorted = shape::wrap(shape::take(below), |input| PlanNode::Sort { input, keys });
        *plan = shape::project(sorted, std::mem::take(expressions), Arc::clone(&plan.columns));
    }
}

/// The first rows that a `LIMIT` reads from its input, including those that its `OFFSET` skips.
pub(super) struct ConsumedRows {
    /// The number of rows, as an `int8`.
    pub(super) count: Expr,
    /// The estimated value of `count`.
    pub(super) estimate: f64,
}

impl ConsumedRows {
    /// Returns `None` if the limit or the offset depends on a row.
    pub(super) fn of(limit: &Expr, offset: Option<&Expr>) -> Option<Self> {
        if !std::iter::once(limit).chain(offset).all(references::is_row_independent) {
            return None;
        }
        let count = match offset {
            Some(offset) => call(&ROWS_CONSUMED, vec![limit.clone(), offset.clone()]),
            None => limit.clone(),
        };
        Some(Self { count, estimate: row_count(limit) + offset.map_or(0.0, row_count) })
    }
}
