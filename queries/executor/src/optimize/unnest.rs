//! Subquery unnesting: turns `EXISTS`, `NOT EXISTS` and `IN` predicates into semi and anti joins where the result is
//! the same.
//!
//! `NOT IN` is not unnested, because a null in the subquery makes it unknown, which an anti join cannot express.
//! Neither is a subquery that has outer references anywhere but in its top-level predicates.

use super::predicate::call;
use crate::budget::PlanningBudget;
use crate::exec::expression::comparison::is_hashable_equality;
use crate::optimize::copying::Replacements;
use crate::optimize::{constants, ctid, shape, simplify};
use crate::plan::{Expr, JoinKind, Plan, PlanNode, Subquery, SubqueryKind, references, walk};

/// The most conditions of one filter that become joins. Each makes the plan one level deeper.
const UNNESTED_CONDITIONS_MAX: usize = 64;

/// Simplifies all conditions of a plan, and unnests the subqueries in its filters. Filters inside subqueries are handled
/// when those are rewritten.
pub(super) fn unnest(mut plan: Plan, budget: &PlanningBudget) -> Plan {
    walk::inputs_mut(&mut plan.node, &mut |input, _| *input = unnest(input.take(), budget));
    walk::expressions_mut(&mut plan.node, &mut constants::fold_cases);
    if let PlanNode::Join { on, .. } = &mut plan.node {
        *on = on.take().map(simplify::sorted_conjuncts).and_then(walk::conjunction);
    }
    let PlanNode::Filter { input, predicate } = plan.node else { return plan };
    let mut input = *input;
    let (mut kept, mut unnested) = (Vec::new(), 0);
    for condition in simplify::sorted_conjuncts(predicate) {
        if unnested < UNNESTED_CONDITIONS_MAX
            && !budget.is_interrupted()
            && let Some((kind, subquery)) = join_of(&condition)
            && let Some((right, on)) = pulled_up(subquery, input.columns.len(), budget)
        {
            drop(condition);
            let right = unnest(right, budget);
            let on = on.map(simplify::sorted_conjuncts).and_then(walk::conjunction);
            input = shape::join(input, right, kind, on, false);
            unnested += 1;
        } else {
            kept.push(condition);
        }
    }
    Plan { node: shape::filter(input, kept).node, columns: plan.columns }
}

/// Returns the kind of join that a predicate may become, and its subquery.
fn join_of(condition: &Expr) -> Option<(JoinKind, &Subquery)> {
    match condition {
        Expr::Subquery(subquery) => Some((JoinKind::Semi, subquery)),
        Expr::Not(inner) if let Expr::Subquery(subquery) = &**inner => {
            matches!(subquery.kind, SubqueryKind::Exists).then_some((JoinKind::Anti, subquery))
        }
        _ => None,
    }
}

/// Decorrelates a subquery. Returns its plan without the correlated predicates, and a join condition made of those
/// predicates and, for `IN`, the equalities with the subquery's output. Returns `None` if the subquery cannot or should
/// not become a join.
fn pulled_up(
    subquery: &Subquery,
    left_width: usize,
    budget: &PlanningBudget,
) -> Option<(Plan, Option<Expr>)> {
    let mut on = Vec::new();
    let (plan, operands, operators) = match &subquery.kind {
        // Evaluating an uncorrelated `EXISTS` once is cheaper than a join.
        SubqueryKind::Exists if !subquery.correlated => return None,
        SubqueryKind::Exists => (without_outputs(&subquery.plan), &[][..], &[][..]),
        SubqueryKind::Quantified { left, operators, all: false } => {
            let repeatable = left
                .iter()
                .all(|left| references::is_repeatable(left) && !references::has_subquery(left));
            if !repeatable {
                return None;
            }
            (subquery.plan.clone(), &**left, &**operators)
        }
        _ => return None,
    };
    if !references::is_repeatable_plan(&plan) {
        return None;
    }
    let (mut plan, conditions, picked) = split(plan, budget)?;
    if references::outer_references(&plan).iter().any(|(depth, _)| *depth == 1) {
        return None;
    }
    references::remove_lateral_level(&mut plan);
    for mut condition in conditions {
        lift_condition(&mut condition, left_width);
        on.push(condition);
    }
    for (place, (left, operator)) in operands.iter().zip(operators).enumerate() {
        if !is_hashable_equality(operator) {
            return None;
        }
        let mut right = picked.get(place)?.clone();
        lift_condition(&mut right, left_width);
        on.push(ctid::joined_by_key(call(operator, vec![left.clone(), right])));
    }
    Some((plan, walk::conjunction(on)))
}

/// Strips the top-level projections, sorts and `DISTINCT`s, which do not affect `EXISTS`.
fn without_outputs(plan: &Plan) -> Plan {
    match &plan.node {
        PlanNode::Project { input, .. }
        | PlanNode::Sort { input, .. }
        | PlanNode::Distinct { input, .. } => without_outputs(input),
        _ => plan.clone(),
    }
}

/// Removes the correlated predicates and projections from the top of a plan. Returns the remaining plan, the
/// predicates, and the original output columns as expressions over it. Returns `None` if a projection contains a
/// subquery or the expressions would grow too much.
fn split(mut plan: Plan, budget: &PlanningBudget) -> Option<(Plan, Vec<Expr>, Vec<Expr>)> {
    match plan.node {
        PlanNode::Filter { input, predicate } => {
            let (below, mut conditions, picked) = split(*input, budget)?;
            conditions.extend(substituted(simplify::sorted_conjuncts(predicate), &picked, budget)?);
            let (correlated, own): (Vec<Expr>, Vec<Expr>) =
                conditions.into_iter().partition(references::uses_enclosing_row);
            Some((shape::filter(below, own), correlated, picked))
        }
        PlanNode::Project { input, expressions } => {
            let (below, conditions, picked) = split(*input, budget)?;
            if expressions.iter().any(references::has_subquery) {
                return None;
            }
            Some((below, conditions, substituted(expressions, &picked, budget)?))
        }
        PlanNode::Scan { ref mut filter, .. } => {
            let conditions = filter.take().map_or_default(walk::conjuncts);
            let (correlated, own) =
                conditions.into_iter().partition(references::uses_enclosing_row);
            *filter = walk::conjunction(own);
            let picked = plan.row();
            Some((plan, correlated, picked))
        }
        _ => {
            let picked = plan.row();
            Some((plan, Vec::new(), picked))
        }
    }
}

/// Inlines `columns` into the expressions. Returns `None` if any expression would grow too much.
fn substituted(
    expressions: Vec<Expr>,
    columns: &[Expr],
    budget: &PlanningBudget,
) -> Option<Vec<Expr>> {
    let (replaced, rest) = Replacements::new(columns.iter().map(Some)).split(expressions, budget);
    rest.is_empty().then_some(replaced)
}

/// Rewrites a subquery's predicate as a join condition: outer references become left columns, and its own columns
/// become right columns.
fn lift_condition(condition: &mut Expr, left_width: usize) {
    walk::transform(condition, 0, &mut |expr, level| match expr {
        Expr::Column(column, _) if level == 0 => *column += left_width,
        Expr::Outer { depth, column, ty } if *depth == level + 1 => {
            *expr = match level {
                0 => Expr::Column(*column, *ty),
                _ => Expr::Outer { depth: level, column: *column, ty: *ty },
            };
        }
        Expr::Outer { depth, column, .. } if level > 0 && *depth == level => *column += left_width,
        Expr::Outer { depth, .. } if *depth > level + 1 => *depth -= 1,
        _ => {}
    });
}
