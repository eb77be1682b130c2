//! Subquery unnesting: turns `EXISTS`, `NOT EXISTS` and `IN` predicates into semi and anti joins where the result is
//! the same.
//!
//! `NOT IN` is not unnested, because a null in the subquery makes it unknown, which an anti join cannot express.
//! Neither is a subquery that has outer references anywhere but in its top-level predicates.

use std::sync::Arc;

use rotabase_values::PgType;

use crate::budget::PlanningBudget;
use crate::exec::expression::comparison::is_hashable_equality;
use crate::optimize::copying::Replacements;
use crate::optimize::{constants, ctid, shape, simplify};
use crate::plan::{Call, Expr, JoinKind, Plan, PlanNode, Subquery, SubqueryKind, references, walk};

/// The most conditions of one filter that become joins. Each makes the plan one level deeper.
const UNNESTED_CONDITIONS_MAX: usize = 64;

/// Simplifies all conditions of a plan, and unnests the subqueries in its filters. Filters inside subqueries are handled
/// when those are rewritten.
pub(super) fn unnest(mut plan: Plan, budget: &PlanningBudget) -> Plan {
    walk::inputs_mut(&mut plan.node, &mut |input, _| *input = unnest(shape::take(input), budget));
    walk::expressions_mut(&mut plan.node, &mut constants::fold_cases);
    if let PlanNode::Join { on, .. } = &mut plan.node {
        *on = on.take().map(simplify::sorted_conjuncts).and_then(walk::conjunction);
    }
    let PlanNode::Filter { input, predicate } = plan.node else { return plan };
    let mut input = *input;
    let (mut kept, mut unnested) = (Vec::new(), 0);
    for condition in simplify::sorted_conjuncts(predicate) {
        if unnested == UNNESTED_CONDITIONS_MAX || budget.is_interrupted() {
            kept.push(condition);
            continue;
        }
        match joined(input, condition, budget) {
            Ok(joined) => (input, unnested) = (joined, unnested + 1),
            Err(back) => {
                let (unchanged, condition) = *back;
                input = unchanged;
                kept.push(condition);
            }
        }
    }
    match walk::conjunction(kept) {
        Some(predicate) => Plan {
            node: PlanNode::Filter { input: Box::new(input), predicate },
            columns: plan.columns,
        },
        None => Plan { node: input.node, columns: plan.columns },
    }
}

/// Turns a subquery predicate into a join with `input`. If that is not possible, returns both arguments in `Err`.
fn joined(
    input: Plan,
    condition: Expr,
    budget: &PlanningBudget,
) -> Result<Plan, Box<(Plan, Expr)>> {
    let (kind, subquery) = match &condition {
        Expr::Subquery(subquery) => (JoinKind::Semi, subquery),
        Expr::Not(inner) => match &**inner {
            Expr::Subquery(subquery) if matches!(subquery.kind, SubqueryKind::Exists) => {
                (JoinKind::Anti, subquery)
            }
            _ => return Err(Box::new((input, condition))),
        },
        _ => return Err(Box::new((input, condition))),
    };
    let Some((right, on)) = pulled_up(subquery, input.columns.len(), budget) else {
        return Err(Box::new((input, condition)));
    };
    let columns = Arc::clone(&input.columns);
    drop(condition);
    let (right, on) =
        (unnest(right, budget), on.map(simplify::sorted_conjuncts).and_then(walk::conjunction));
    let node =
        PlanNode::Join { left: Box::new(input), right: Box::new(right), kind, on, lateral: false };
    Ok(Plan { node, columns })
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
    let (plan, outputs) = match &subquery.kind {
        // Evaluating an uncorrelated `EXISTS` once is cheaper than a join.
        SubqueryKind::Exists if !subquery.correlated => return None,
        SubqueryKind::Exists => (without_outputs(&subquery.plan), None),
        SubqueryKind::Quantified { left, operators, all: false } => {
            let repeatable = left
                .iter()
                .all(|left| references::is_repeatable(left) && !references::has_subquery(left));
            if !repeatable {
                return None;
            }
            let outputs: Vec<(Expr, &'static _)> =
                left.iter().cloned().zip(operators.iter().copied()).collect();
            (subquery.plan.clone(), Some(outputs))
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
    lift_plan(&mut plan);
    for mut condition in conditions {
        lift_condition(&mut condition, left_width);
        on.push(condition);
    }
    for (place, (left, operator)) in outputs.unwrap_or_default().into_iter().enumerate() {
        if !is_hashable_equality(operator) {
            return None;
        }
        let mut right = picked.get(place)?.clone();
        lift_condition(&mut right, left_width);
        on.push(ctid::joined_by_key(Expr::Call(Call {
            function: operator,
            arguments: vec![left, right],
            ty: PgType::Bool,
            position: None,
        })));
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
fn split(plan: Plan, budget: &PlanningBudget) -> Option<(Plan, Vec<Expr>, Vec<Expr>)> {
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
        PlanNode::Scan { relation, columns, access, filter, alias, defers_reads } => {
            let conditions = filter.map_or_default(walk::conjuncts);
            let (correlated, own): (Vec<Expr>, Vec<Expr>) =
                conditions.into_iter().partition(references::uses_enclosing_row);
            let filter = walk::conjunction(own);
            let node = PlanNode::Scan { relation, columns, access, filter, alias, defers_reads };
            let plan = Plan { node, columns: plan.columns };
            let picked = shape::columns_of(&plan);
            Some((plan, correlated, picked))
        }
        node => {
            let plan = Plan { node, columns: plan.columns };
            let picked = shape::columns_of(&plan);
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

/// Adjusts the outer references of a subquery's plan that becomes a join input, and so has one enclosing query fewer.
fn lift_plan(plan: &mut Plan) {
    walk::transform_plan(plan, 0, &mut |expr, level| {
        if let Expr::Outer { depth, .. } = expr
            && *depth > level + 1
        {
            *depth -= 1;
        }
    });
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
