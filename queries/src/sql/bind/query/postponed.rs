//! `DISTINCT ON` in a query with `ORDER BY` and set-returning functions.
//!
//! If no key contains a set-returning call, PostgreSQL picks the rows first and runs the calls on the picked rows.

use std::sync::Arc;

use super::sorted;
use super::target::Target;
use crate::plan::{Expr, OutputColumn, Plan, PlanNode, SortKey};
use crate::sql::bind::expression::call::has_placeholder;
use crate::sql::bind::scope::SETS;

/// Whether the set-returning calls among the targets run after `DISTINCT ON`.
pub(super) fn postpones_sets(targets: &[Target], on: &[usize], order: &[SortKey]) -> bool {
    let returns_set = |target: &Target| has_placeholder(&target.expr, SETS..);
    let ordered = order.iter().filter_map(target_of);
    !order.is_empty()
        && targets.iter().any(returns_set)
        && !ordered.chain(on.iter().copied()).any(|place| returns_set(&targets[place]))
}

/// Sorts the rows and keeps the first row for each distinct combination of values in the columns `on`. Also returns the
/// sort keys: `order`, followed by any columns of `on` that it lacks.
pub(super) fn first_rows(
    plan: Plan,
    on: &[usize],
    mut order: Vec<SortKey>,
) -> (Plan, Vec<SortKey>) {
    let columns = Arc::clone(&plan.columns);
    let column = |place: usize| Expr::Column(place, columns[place].ty);
    for place in on {
        if !order.iter().any(|key| target_of(key) == Some(*place)) {
            order.push(SortKey {
                expression: column(*place),
                descending: false,
                nulls_first: false,
            });
        }
    }
    let on = Some(on.iter().map(|place| column(*place)).collect());
    let input = Box::new(sorted(plan, order.clone()));
    (Plan { node: PlanNode::Distinct { input, on }, columns }, order)
}

/// Applies `DISTINCT ON` before the select list is computed. The keys are appended to the input row and their targets
/// are changed to refer to those columns, so that each key is evaluated once.
pub(super) fn first_input_rows(
    plan: Plan,
    targets: &mut [Target],
    on: &[usize],
    order: &[SortKey],
) -> Plan {
    let mut columns: Vec<OutputColumn> = plan.columns.to_vec();
    let mut expressions: Vec<Expr> =
        columns.iter().enumerate().map(|(place, it)| Expr::Column(place, it.ty)).collect();
    let mut moved = vec![0; targets.len()];
    for (place, target) in targets.iter_mut().enumerate() {
        if on.contains(&place) || order.iter().any(|key| target_of(key) == Some(place)) {
            moved[place] = columns.len();
            columns.push(target.column());
            let column = Expr::Column(moved[place], target.expr.ty());
            expressions.push(std::mem::replace(&mut target.expr, column));
        }
    }
    let keyed = Plan::new(PlanNode::Project { input: Box::new(plan), expressions }, columns);
    let on: Vec<usize> = on.iter().map(|place| moved[*place]).collect();
    let key = |key: &SortKey| {
        Some(SortKey { expression: targets[target_of(key)?].expr.clone(), ..key.clone() })
    };
    first_rows(keyed, &on, order.iter().filter_map(key).collect()).0
}

fn target_of(key: &SortKey) -> Option<usize> {
    match key.expression {
        Expr::Column(place, _) => Some(place),
        _ => None,
    }
}
