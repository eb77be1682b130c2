//! Resolves constant conditions, and removes constant sort keys, which would hide the order of a column from its scan.
//!
//! Applications select an order with `ORDER BY CASE WHEN 'a' = 'a' THEN x END, CASE WHEN 'a' = 'b' THEN y END`.

use super::predicate::{is_constant_per_execution, is_fixed};
use super::simplify;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, references, walk};

/// Resolves the leading constant conditions of each `CASE` in an expression, without entering subqueries.
pub(super) fn fold_cases(expr: &mut Expr) {
    walk::parts_mut(expr, &mut fold_cases);
    let Expr::Case { branches, otherwise, ty } = expr else { return };
    let mut undecided = branches.iter().map(|(condition, result)| (truth(condition), result));
    let result = match undecided.find(|(truth, _)| *truth != Some(false)) {
        Some((Some(_), result)) => result,
        Some((None, _)) => return,
        None => otherwise,
    };
    // A result of a binary-compatible type needs the `CASE` as its label.
    if result.ty() == *ty {
        *expr = result.clone();
    }
}

/// Returns whether a condition is true, if it only compares constants.
fn truth(condition: &Expr) -> Option<bool> {
    if !references::is_row_independent(condition) {
        return None;
    }
    match &*simplify::conjuncts(condition.clone()) {
        [] => Some(true),
        [Expr::Literal(..)] => Some(false),
        _ => None,
    }
}

/// Whether a plan has no rows because of a conjunct that is constant within an execution, such as the test of a label in
/// one branch of a union. `rejects` returns whether such a conjunct is known to be false or null.
pub(crate) fn is_empty(plan: &Plan, rejects: &mut dyn FnMut(&Expr) -> bool) -> bool {
    if let PlanNode::Scan { filter: Some(predicate), .. } | PlanNode::Filter { predicate, .. } =
        &plan.node
        && walk::conjuncts_of(predicate)
            .into_iter()
            .any(|it| is_constant_per_execution(it) && rejects(it))
    {
        return true;
    }

    match &plan.node {
        PlanNode::Join { left, right, kind: JoinKind::Inner | JoinKind::Semi, .. } => {
            is_empty(left, rejects) || is_empty(right, rejects)
        }
        PlanNode::Aggregate { input, grouping_sets, .. } => {
            grouping_sets.iter().all(|set| !set.is_empty()) && is_empty(input, rejects)
        }
        PlanNode::With { body: input, .. }
        | PlanNode::Join { left: input, kind: JoinKind::Left | JoinKind::Anti, .. } => {
            is_empty(input, rejects)
        }
        node => node.input().is_some_and(|input| is_empty(input, rejects)),
    }
}

/// If `plan` is a sort or a limit with ties, removes its constant keys. A sort without other keys is removed.
pub(super) fn drop_sort_keys(plan: &mut Plan) {
    let (PlanNode::Sort { input, keys } | PlanNode::Limit { input, ties: Some(keys), .. }) =
        &mut plan.node
    else {
        return;
    };
    keys.retain(|key| !is_constant(input, &key.expression));
    if keys.is_empty()
        && let PlanNode::Sort { input, .. } = &mut plan.node
    {
        plan.node = input.take().node;
    }
}

/// Whether an expression has one value for all rows of a plan.
fn is_constant(plan: &Plan, expr: &Expr) -> bool {
    let Some((column, ty)) = references::column_at(expr, 0) else { return is_fixed(expr) };
    match &plan.node {
        PlanNode::Project { input, expressions } => is_constant(input, &expressions[column]),
        PlanNode::Aggregate { input, group, grouping_sets, .. } if grouping_sets.len() == 1 => {
            group.get(column).is_some_and(|key| is_constant(input, key))
        }
        PlanNode::Filter { input, .. }
        | PlanNode::Sort { input, .. }
        | PlanNode::Limit { input, .. }
        | PlanNode::Distinct { input, .. }
        | PlanNode::Window { input, .. } => {
            column < input.columns.len() && is_constant(input, expr)
        }
        PlanNode::Join { left, right, kind, lateral, .. } => {
            match column.checked_sub(left.columns.len()) {
                None => {
                    !matches!(kind, JoinKind::Right | JoinKind::Full) && is_constant(left, expr)
                }
                Some(at) => {
                    *kind == JoinKind::Inner
                        && !lateral
                        && is_constant(right, &Expr::Column(at, ty))
                }
            }
        }
        _ => false,
    }
}
