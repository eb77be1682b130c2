//! Sorts and picks rows before the select list is computed.
//!
//! As in PostgreSQL, volatile and set-returning calls run after `ORDER BY` and `DISTINCT ON`, unless they are keys. They
//! then run in the sorted order, and only for the rows that are returned.

use rotabase_executor::plan::references::is_repeatable;
use rotabase_executor::plan::{Expr, OutputColumn, Plan, PlanNode, SortKey};

use super::sorted;
use super::target::Target;
use crate::bind::expression::call::has_placeholder;
use crate::bind::scope::SETS;

/// Whether some targets are computed after the sort by `order` and after `DISTINCT ON` the targets `on`.
pub(super) fn postpones_targets(targets: &[Target], on: &[usize], order: &[SortKey]) -> bool {
    if order.is_empty() {
        return false;
    }
    let returns_set = |target: &Target| has_placeholder(&target.expr, SETS..);
    let keys: Vec<usize> =
        order.iter().filter_map(|key| key.expression.column()).chain(on.iter().copied()).collect();
    let is_postponed = |(place, target): (usize, &Target)| {
        (!on.is_empty() && returns_set(target))
            || (!is_repeatable(&target.expr) && !keys.contains(&place))
    };
    targets.iter().enumerate().any(is_postponed)
        && !keys.iter().any(|place| returns_set(&targets[*place]))
}

/// Sorts the rows and keeps the first row for each distinct combination of values in the columns `on`. Also returns the
/// sort keys: `order`, followed by any columns of `on` that it lacks.
pub(super) fn first_rows(
    plan: Plan,
    on: &[usize],
    mut order: Vec<SortKey>,
) -> (Plan, Vec<SortKey>) {
    let column = |place: &usize| Expr::Column(*place, plan.columns[*place].ty);
    for place in on {
        if !order.iter().any(|key| key.expression.column() == Some(*place)) {
            order.push(SortKey::ascending(column(place)));
        }
    }
    let on = Some(on.iter().map(column).collect());
    (sorted(plan, order.clone()).wrap(|input| PlanNode::Distinct { input, on }), order)
}

/// Applies `ORDER BY` and `DISTINCT ON`, if `on` is not empty, before the select list is computed. The keys are appended
/// to the input row and their targets are changed to refer to those columns, so that each key is evaluated once.
pub(super) fn ordered_input_rows(
    plan: Plan,
    targets: &mut [Target],
    on: &[usize],
    order: &[SortKey],
) -> Plan {
    let mut columns: Vec<OutputColumn> = plan.columns.to_vec();
    let mut expressions = plan.row();
    let mut moved = vec![0; targets.len()];
    for (place, target) in targets.iter_mut().enumerate() {
        if on.contains(&place) || order.iter().any(|key| key.expression.column() == Some(place)) {
            moved[place] = columns.len();
            columns.push(target.column());
            let column = Expr::Column(moved[place], target.expr.ty());
            expressions.push(std::mem::replace(&mut target.expr, column));
        }
    }
    let keyed = plan.project(expressions, columns);
    let on: Vec<usize> = on.iter().map(|place| moved[*place]).collect();
    let key = |key: &SortKey| {
        Some(SortKey { expression: targets[key.expression.column()?].expr.clone(), ..key.clone() })
    };
    let order = order.iter().filter_map(key).collect();
    if on.is_empty() { sorted(keyed, order) } else { first_rows(keyed, &on, order).0 }
}
