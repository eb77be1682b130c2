//! Replaces the sort of a join under a `LIMIT` with a sort of the one scan that supplies the keys.
//!
//! Cached columns return a scan's rows in any order without reading all of them. Lookups keep the order of their outer
//! rows, so the join can stop at the limit.

use std::sync::Arc;

use super::estimate::{self, OuterRows, lateral_conditions};
use super::lateral::{LOOKUP_NODES_MAX, Side};
use super::{pushdown, shape};
use crate::budget::PlanningBudget;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, SortKey, references, size, walk};

/// The lookups must be this many times cheaper than the sort, because the matching rows may all come late in the order.
const GAIN_MIN: f64 = 4.0;

/// Returns a plan that produces the rows of a sorted join in order, if its first `wanted` rows are much cheaper.
pub(super) fn in_order(sort: &Plan, wanted: f64, budget: &PlanningBudget) -> Option<Plan> {
    let PlanNode::Sort { input, keys } = &sort.node else { return None };
    let nodes = size::of_plan(input);
    if !matches!(input.node, PlanNode::Join { .. } | PlanNode::Filter { .. })
        || nodes > LOOKUP_NODES_MAX
        || !references::is_repeatable_plan(input)
        || !budget.allows_copy(nodes)
    {
        return None;
    }
    let ordered = ordered((**input).clone(), keys.clone(), budget)?;
    let cost = estimate::of(&ordered, OuterRows::NONE).cost_of(wanted);
    (cost * GAIN_MIN < estimate::of(sort, OuterRows::NONE).cost).then_some(ordered)
}

/// Moves a sort down to a scan of cached columns, and turns each join on the way into lookups.
fn ordered(plan: Plan, mut keys: Vec<SortKey>, budget: &PlanningBudget) -> Option<Plan> {
    let columns = keys.iter().map(|key| Some(references::column_at(&key.expression, 0)?.0));
    let columns: Vec<usize> = columns.collect::<Option<_>>()?;
    match &plan.node {
        PlanNode::Scan { relation, columns, .. } if relation.keeps_columns(columns) => {
            return Some(shape::wrap(plan, |input| PlanNode::Sort { input, keys }));
        }
        PlanNode::Join { left, kind: JoinKind::Inner, lateral: false, .. }
            if !columns.is_empty()
                && columns.iter().all(|column| *column >= left.columns.len()) =>
        {
            return ordered(shape::swap_inputs(plan, JoinKind::Inner), keys, budget);
        }
        _ => {}
    }
    let outputs = Arc::clone(&plan.columns);
    match plan.node {
        PlanNode::Project { input, expressions } => {
            for (key, column) in keys.iter_mut().zip(columns) {
                key.expression = expressions[column].clone();
            }
            Some(shape::project(ordered(*input, keys, budget)?, expressions, outputs))
        }
        PlanNode::Filter { input, predicate } => {
            Some(shape::filter(ordered(*input, keys, budget)?, vec![predicate]))
        }
        PlanNode::Join { left, mut right, kind, mut on, lateral }
            if !matches!(kind, JoinKind::Right | JoinKind::Full)
                && columns.iter().all(|column| *column < left.columns.len()) =>
        {
            let width = left.columns.len();
            let left = ordered(*left, keys, budget)?;
            if !lateral {
                let conditions: Vec<Expr> = on.take().map(walk::conjuncts).unwrap_or_default();
                let conditions = lateral_conditions(&conditions, &|it| Side::right_of(width, it));
                references::add_levels(&mut right, 1);
                *right = pushdown::push(*right, conditions, budget);
            }
            Some(Plan { node: shape::join(left, *right, kind, on, true).node, columns: outputs })
        }
        _ => None,
    }
}
