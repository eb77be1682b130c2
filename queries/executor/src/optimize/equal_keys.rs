//! Replaces the sort keys of an inner join with equal cached columns, so that one scan can supply the order.

use super::predicate::Compared;
use super::pushdown;
use crate::budget::PlanningBudget;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, SortKey, references, walk};

/// If `plan` is an inner join, replaces each key that its condition equates with a cached column by that column.
pub(super) fn prefer_cached(plan: &mut Plan, keys: &mut [SortKey], budget: &PlanningBudget) {
    for key in keys {
        let Some(equal) = equal_cached_column(plan, &key.expression) else { continue };
        if key.nulls_first {
            reject_nulls(plan, &equal, budget);
        }
        key.expression = equal;
    }
}

/// Returns a cached column that equals `key` in all rows of a join, unless `key` is cached itself.
fn equal_cached_column(join: &Plan, key: &Expr) -> Option<Expr> {
    let PlanNode::Join { kind: JoinKind::Inner, on: Some(on), lateral: false, .. } = &join.node
    else {
        return None;
    };
    let (column, ty) = references::column_at(key, 0)?;
    if is_cached(join, key) {
        return None;
    }
    let equalities = walk::conjuncts_of(on).into_iter().filter_map(Compared::equality);
    let equality = equalities.flat_map(Compared::both_ways).find(|it| {
        references::column_at(it.left, 0) == Some((column, ty))
            && it.right.ty() == ty
            && is_cached(join, it.right)
    })?;
    Some(equality.right.clone())
}

/// Whether an expression over the rows of a plan is a column that comes from a scan of cached columns.
fn is_cached(plan: &Plan, expression: &Expr) -> bool {
    let Some((column, ty)) = references::column_at(expression, 0) else { return false };
    match &plan.node {
        PlanNode::Scan { relation, columns, .. } => relation.keeps_columns(columns),
        PlanNode::Project { input, expressions } => is_cached(input, &expressions[column]),
        PlanNode::Filter { input, .. } => is_cached(input, expression),
        PlanNode::Join { left, right, .. } => match column.checked_sub(left.columns.len()) {
            Some(column) => is_cached(right, &Expr::Column(column, ty)),
            None => is_cached(left, expression),
        },
        _ => false,
    }
}

/// Removes the rows with a null in `column` from the join input that supplies it. They have no match, and an ordered
/// scan would otherwise return all of them before the first row that has one.
fn reject_nulls(join: &mut Plan, column: &Expr, budget: &PlanningBudget) {
    let PlanNode::Join { left, right, .. } = &mut join.node else { return };
    let Some((column, ty)) = references::column_at(column, 0) else { return };
    let (input, column) = match column.checked_sub(left.columns.len()) {
        Some(column) => (&mut **right, column),
        None => (&mut **left, column),
    };
    let condition = Expr::IsNotNull(Box::new(Expr::Column(column, ty)));
    *input = pushdown::push(input.take(), vec![condition], budget);
}
