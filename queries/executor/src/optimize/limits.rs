//! Moves `ORDER BY .. LIMIT` toward the scans, so that projections and joins handle only the rows that are returned.

use std::sync::Arc;

use rotabase_values::functions::bounds::ROWS_CONSUMED;

use super::estimate::row_count;
use super::lateral::LOOKUP_NODES_MAX;
use super::predicate::call;
use super::{constants, ordered_join, shape};
use crate::budget::PlanningBudget;
use crate::plan::{
    Expr, JoinKind, Plan, PlanNode, SetOperationKind, SortKey, references, size, walk,
};

/// How many joins and unions one limit is pushed through.
const PUSH_DEPTH_MAX: usize = 32;

/// Applies the rewrite to every limit of a plan, including those of its subqueries.
pub(super) fn push_down(plan: &mut Plan, budget: &PlanningBudget) {
    walk::each_plan_mut(plan, &mut |plan| {
        // A scan can return its first rows in order only if the sort is directly above it.
        if let PlanNode::Limit { input, ties: Some(_), .. } = &mut plan.node {
            return postpone_projection(input);
        }
        let PlanNode::Limit { input, limit: Some(limit), offset, ties: None } = &mut plan.node
        else {
            return;
        };
        if let Some(rows) = ConsumedRows::of(limit, offset.as_ref()) {
            limit_sort(input, &rows, PUSH_DEPTH_MAX, budget);
        }
    });
}

/// Rewrites a plan of which only the first `rows` are read, if it is a sort.
fn limit_sort(plan: &mut Plan, rows: &ConsumedRows, depth: usize, budget: &PlanningBudget) {
    postpone_projection(plan);
    let (input, keys) = match &mut plan.node {
        PlanNode::Project { input, .. } => return limit_sort(input, rows, depth, budget),
        PlanNode::Distinct { input, on: Some(_) } => return postpone_projection(input),
        PlanNode::Sort { input, keys } if depth > 0 => (input, keys),
        _ => return,
    };
    if matches!(
        input.node,
        PlanNode::Join { .. } | PlanNode::Filter { .. } | PlanNode::Project { .. }
    ) && let Some(branches) = split_union(input, keys, budget)
        && branches.iter().any(|it| gains_from_order(it, keys, rows.estimate, budget))
    {
        let [left, right] = branches.map(Box::new);
        input.node =
            PlanNode::SetOperation { kind: SetOperationKind::Union, all: true, left, right };
    }
    let columns = keys.iter().map(|key| key.expression.column());
    let Some(columns) = columns.collect::<Option<Vec<_>>>() else { return };
    let keep_first_rows = |input: &mut Plan| {
        let mut sorted = sorted(input.take(), keys);
        limit_sort(&mut sorted, rows, depth - 1, budget);
        *input = shape::limit(sorted, rows.count.clone());
    };
    match &mut input.node {
        // Each left row yields at least one row, so the first rows of the join come from the first left rows.
        PlanNode::Join { left, right, kind: JoinKind::Left, on, .. }
            if columns.iter().all(|column| *column < left.columns.len())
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

/// Sorts a plan by those `keys` that are not constant in it, as the label of a union's branch is.
fn sorted(plan: Plan, keys: &[SortKey]) -> Plan {
    let mut sorted = shape::sort(plan, keys.to_vec());
    constants::drop_sort_keys(&mut sorted);
    sorted
}

/// If the first key comes from a `UNION ALL` in `plan`, returns a copy of the plan for each branch of the union.
/// Together, the copies return the rows of the plan.
fn split_union(plan: &mut Plan, keys: &[SortKey], budget: &PlanningBudget) -> Option<[Plan; 2]> {
    let key = &keys.first()?.expression;
    union_of(plan, key)?;
    let nodes = size::of_plan(plan);
    if nodes > LOOKUP_NODES_MAX
        || !references::is_repeatable_plan(plan)
        || !budget.allows_copy(nodes * 2)
    {
        return None;
    }
    let with_branch = |is_left: bool| {
        let mut copy = plan.clone();
        let union = union_of(&mut copy, key)?;
        let PlanNode::SetOperation { left, right, .. } = union.take().node else {
            return None;
        };
        *union = *if is_left { left } else { right };
        Some(copy)
    };
    Some([with_branch(true)?, with_branch(false)?])
}

/// Returns the `UNION ALL` that supplies the column `key`, if the nodes above it process each of its rows separately.
fn union_of<'p>(plan: &'p mut Plan, key: &Expr) -> Option<&'p mut Plan> {
    let (column, ty) = references::column_at(key, 0)?;
    if matches!(plan.node, PlanNode::SetOperation { kind: SetOperationKind::Union, all: true, .. })
    {
        return Some(plan);
    }
    match &mut plan.node {
        PlanNode::Project { input, expressions } => union_of(input, &expressions[column]),
        PlanNode::Filter { input, .. } => union_of(input, key),
        PlanNode::Join { left, right, kind, .. } => {
            match (column.checked_sub(left.columns.len()), kind) {
                (Some(at), JoinKind::Inner) => union_of(right, &Expr::Column(at, ty)),
                (Some(_), _) | (None, JoinKind::Right | JoinKind::Full) => None,
                (None, _) => union_of(left, key),
            }
        }
        _ => None,
    }
}

/// Whether the first `wanted` rows of a plan, or of one branch of its union, are cheaper to read in order than to sort.
fn gains_from_order(plan: &Plan, keys: &[SortKey], wanted: f64, budget: &PlanningBudget) -> bool {
    if let Some(branches) = split_union(&mut plan.clone(), keys, budget) {
        return branches.iter().any(|it| gains_from_order(it, keys, wanted, budget));
    }
    let mut sorted = sorted(plan.clone(), keys);
    postpone_projection(&mut sorted);
    ordered_join::pays_off(&mut sorted, wanted, budget)
}

/// Exchanges a sort with the projection below it, if the projection passes the keys through and is not volatile.
fn postpone_projection(plan: &mut Plan) {
    let PlanNode::Sort { input, keys } = &mut plan.node else { return };
    let PlanNode::Project { input: below, expressions } = &mut input.node else { return };
    let key = |key: &SortKey| {
        let expression = expressions.get(key.expression.column()?)?;
        expression.column().map(|_| SortKey { expression: expression.clone(), ..*key })
    };
    let Some(keys) = keys.iter().map(key).collect::<Option<Vec<_>>>() else { return };
    if expressions.iter().all(references::is_repeatable) {
        let sorted = shape::sort(below.take(), keys);
        *plan = sorted.project(std::mem::take(expressions), Arc::clone(&plan.columns));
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
