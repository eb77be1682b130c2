//! Builds the plan nodes that rewrites insert.

use std::sync::Arc;

use rotabase_values::{Datum, PgType};

use crate::plan::{Expr, JoinKind, OutputColumn, Plan, PlanNode, SortKey, references, walk};

/// Wraps a plan in a filter, unless `conditions` is empty.
pub(super) fn filter(plan: Plan, conditions: Vec<Expr>) -> Plan {
    let Some(predicate) = walk::conjunction(conditions) else { return plan };
    plan.wrap(|input| PlanNode::Filter { input, predicate })
}

/// Wraps a plan in `LIMIT count`.
pub(crate) fn limit(plan: Plan, count: Expr) -> Plan {
    plan.wrap(|input| PlanNode::Limit { input, limit: Some(count), offset: None, ties: None })
}

/// Returns a `bigint` constant.
pub(crate) fn bigint(number: i64) -> Expr {
    Expr::Literal(Datum::Int8(number), PgType::Int8)
}

/// Returns a nameless output column for each type.
pub(crate) fn unnamed(types: impl IntoIterator<Item = PgType>) -> Arc<[OutputColumn]> {
    types.into_iter().map(|ty| OutputColumn::computed("?column?", ty)).collect()
}

/// Whether `expressions` are the columns of `input` in their order, so that a projection would change nothing.
pub(super) fn is_identity(expressions: &[Expr], input: &Plan) -> bool {
    expressions.iter().map(Expr::column).eq((0..input.columns.len()).map(Some))
}

/// Sorts a plan.
pub(super) fn sort(plan: Plan, keys: Vec<SortKey>) -> Plan {
    plan.wrap(|input| PlanNode::Sort { input, keys })
}

/// Joins two plans.
pub(super) fn join(
    left: Plan,
    right: Plan,
    kind: JoinKind,
    on: Option<Expr>,
    lateral: bool,
) -> Plan {
    let columns = match kind {
        JoinKind::Semi | JoinKind::Anti => Arc::clone(&left.columns),
        _ => left.columns.iter().chain(right.columns.iter()).cloned().collect(),
    };
    let (left, right) = (Box::new(left), Box::new(right));
    Plan { node: PlanNode::Join { left, right, kind, on, lateral }, columns }
}

/// Exchanges the inputs of an inner or outer join that is not lateral, keeping the order of its output columns. `kind`
/// is the type of the new join.
pub(super) fn swap_inputs(plan: Plan, kind: JoinKind) -> Plan {
    let PlanNode::Join { left, right, mut on, .. } = plan.node else { return plan };
    let (left_width, right_width) = (left.columns.len(), right.columns.len());
    if let Some(on) = &mut on {
        references::renumber(on, &|column| {
            column.checked_sub(left_width).unwrap_or(column + right_width)
        });
    }
    let swapped = join(*right, *left, kind, on, false);
    let mut expressions = swapped.row();
    expressions.rotate_left(right_width);
    swapped.project(expressions, plan.columns)
}
