//! Estimates the rows and the cost of plans, from table sizes and column statistics.
//!
//! The estimate of a plan assumes the best access path for each scan and the best method for each join, whether or not
//! they have been chosen yet.

mod columns;
pub(super) mod cost;
mod join;
mod scan;
mod selectivity;
pub(super) mod values;

pub(super) use columns::ColumnEstimate;
use columns::UNKNOWN_DISTINCT;
pub(crate) use columns::total;
pub(super) use join::{JoinEstimate, fan_out, lateral_conditions, lookups_cost, scan_lookup};
use rotabase_projection::statistics::float;
pub(super) use scan::{Estimate, Scan};
pub(super) use selectivity::OuterRows;
use selectivity::restrict;

use super::lateral::Side;
use super::neighbours::NeighbourLookup;
use super::predicate::{Compared, flat_conjuncts};
use crate::plan::{
    Expr, JoinKind, Plan, PlanNode, ScanAccess, SetOperationKind, references, rule_boundary, walk,
};

/// The assumed row count of functions and other inputs of unknown size.
const UNKNOWN_ROWS: f64 = 100.0;

/// The assumed growth of the row count through a recursive query or a set-returning function in a select list.
const EXPANSION: f64 = 10.0;

/// The largest estimate of rows or cost, which keeps products over many joins finite.
pub(super) const ESTIMATE_MAX: f64 = 1e100;

/// Estimates the number of rows that a plan returns. The result is at least 1.
pub(crate) fn rows(plan: &Plan) -> f64 {
    of(plan, OuterRows::NONE).rows.max(1.0)
}

/// Returns whether a predicate contains an equality anywhere.
pub(crate) fn has_equality(condition: &Expr) -> bool {
    walk::any_expression(condition, |it| Compared::equality(it).is_some())
}

/// Estimates one execution of a plan.
pub(super) fn of(plan: &Plan, outer: OuterRows<'_>) -> Estimate {
    let unknown = |rows: f64| Estimate {
        rows,
        startup: 0.0,
        cost: rows * cost::EVALUATION,
        columns: vec![ColumnEstimate::default(); plan.columns.len()],
    };
    match &plan.node {
        PlanNode::Scan { access: ScanAccess::Count, .. } => unknown(1.0),
        PlanNode::Scan { relation, columns, access, filter, .. } => {
            let (scan, filter) = (Scan { relation, columns }, flat_conjuncts(filter.as_ref()));
            match access {
                ScanAccess::Full => scan.estimate(filter, outer),
                _ => {
                    scan.estimate(&[scan.conditions_of(access).as_slice(), filter].concat(), outer)
                }
            }
        }
        PlanNode::Values(rows) => unknown(float(rows.len())),
        PlanNode::CteScan { rows, .. } => unknown(rows.unwrap_or(UNKNOWN_ROWS)),
        PlanNode::With { body, .. } => {
            let input = rule_boundary::enclosed(&plan.node).unwrap_or(body);
            above(plan, of(input, outer), outer)
        }
        PlanNode::FunctionScan { calls, .. } => {
            let rows = calls.iter().map(|call| values::set_rows(call).unwrap_or(UNKNOWN_ROWS));
            unknown(rows.fold(0.0, f64::max))
        }
        PlanNode::Project { input, .. }
        | PlanNode::ProjectSet { input, .. }
        | PlanNode::Filter { input, .. }
        | PlanNode::Join { left: input, .. }
        | PlanNode::Aggregate { input, .. }
        | PlanNode::Window { input, .. }
        | PlanNode::Sort { input, .. }
        | PlanNode::Limit { input, .. }
        | PlanNode::Distinct { input, .. }
        | PlanNode::SetOperation { left: input, .. }
        | PlanNode::RecursiveUnion { start: input, .. } => above(plan, of(input, outer), outer),
    }
}

/// Like [`of`], given the estimate of the plan's only or left input.
pub(super) fn above(plan: &Plan, mut it: Estimate, outer: OuterRows<'_>) -> Estimate {
    match &plan.node {
        PlanNode::Project { expressions, .. } => {
            it.cost += it.rows * evaluation_cost(expressions);
            it.columns = expressions.iter().map(|expr| column_of(expr, &it)).collect();
        }
        PlanNode::Filter { predicate, .. } => {
            it.cost += it.rows * evaluation_cost([predicate]);
            it.rows *=
                restrict(&mut it.columns, it.rows.max(1.0), walk::conjuncts_of(predicate), outer)
                    .all;
        }
        PlanNode::Join { left, right, kind, on, lateral } => {
            it = joined(it, (left, right), *kind, on.as_ref(), *lateral, outer);
        }
        PlanNode::Aggregate { group, .. } => it = distinct_values(it, group),
        PlanNode::Distinct { on: None, .. } => it = grouped(it),
        PlanNode::Distinct { on: Some(keys), .. } => {
            let columns = keys.iter().map(|expr| column_of(expr, &it)).collect();
            it.rows = grouped(Estimate { columns, ..it }).rows.min(it.rows);
        }
        PlanNode::Sort { input, .. } if has_cached_columns(input) => {}
        PlanNode::Window { sorted_keys: Some(_), .. } => it.cost += cost::sort(it.rows),
        PlanNode::Window { .. } | PlanNode::Sort { .. } => {
            it.cost += cost::sort(it.rows);
            it.startup = it.cost;
        }
        PlanNode::Limit { limit: Some(limit), offset, .. } => {
            it.cost = it.cost_of(row_count(limit) + offset.as_ref().map_or(0.0, row_count));
            it.rows = it.rows.min(row_count(limit));
        }
        PlanNode::SetOperation { kind, right, .. } => {
            let right = of(right, outer);
            it.cost += right.cost + (it.rows + right.rows) * cost::EVALUATION;
            it.rows =
                if *kind == SetOperationKind::Union { it.rows + right.rows } else { it.rows / 2.0 };
            it.columns.clear();
        }
        PlanNode::ProjectSet { .. } | PlanNode::RecursiveUnion { .. } => {
            it.rows *= EXPANSION;
            it.cost += it.rows * cost::EVALUATION;
            it.columns.clear();
        }
        _ => {}
    }
    it.columns.resize(plan.columns.len(), ColumnEstimate::default());
    Estimate { rows: it.rows.min(ESTIMATE_MAX), cost: it.cost.min(ESTIMATE_MAX), ..it }
}

/// Whether a plan is a scan of cached columns, which can return its rows in any order without a sort.
pub(super) fn has_cached_columns(plan: &Plan) -> bool {
    matches!(&plan.node, PlanNode::Scan { relation, columns, .. } if relation.keeps_columns(columns))
}

/// Returns the value of a `LIMIT` or an `OFFSET`, or a guess if it is not constant.
pub(super) fn row_count(count: &Expr) -> f64 {
    values::constant(count)
        .and_then(|it| values::number(&it))
        .map_or(UNKNOWN_ROWS, |it| it.max(0.0))
}

fn evaluation_cost<'e>(expressions: impl IntoIterator<Item = &'e Expr>) -> f64 {
    let mut sum = 0.0;
    for expr in expressions.into_iter().filter(|expr| !references::is_leaf(expr)) {
        sum += cost::EVALUATION;
        // A subquery in a `CASE` or a `COALESCE` is a fallback for few rows.
        if !matches!(expr, Expr::Case { .. } | Expr::Coalesce(..)) {
            walk::visit_subqueries(expr, &mut |it| {
                sum += f64::from(it.correlated) * cost::SUBQUERY;
            });
        }
    }
    sum
}

fn column_of(expr: &Expr, input: &Estimate) -> ColumnEstimate {
    let column = references::column_at(expr, 0).and_then(|(column, _)| input.columns.get(column));
    column.cloned().unwrap_or_default()
}

/// Estimates the distinct values of `keys` among some rows.
pub(super) fn distinct_values(input: Estimate, keys: &[Expr]) -> Estimate {
    grouped(Estimate { columns: keys.iter().map(|key| column_of(key, &input)).collect(), ..input })
}

/// Estimates the grouping of rows by all their columns.
fn grouped(mut it: Estimate) -> Estimate {
    let distinct = |column: &ColumnEstimate| {
        if column.is_known() { column.distinct(it.rows) } else { UNKNOWN_DISTINCT }
    };
    let groups = it.columns.iter().map(distinct).product::<f64>().min(it.rows).max(1.0);
    if let [key] = &mut *it.columns {
        key.values = Some(groups);
    }
    it.cost += it.rows * cost::HASH_PROBE + groups * cost::HASH_INSERT;
    Estimate { rows: groups, startup: it.cost, ..it }
}

fn joined(
    mut it: Estimate,
    (left, right): (&Plan, &Plan),
    kind: JoinKind,
    on: Option<&Expr>,
    lateral: bool,
    outer: OuterRows<'_>,
) -> Estimate {
    let width = left.columns.len();
    let conditions = on.map_or_default(walk::conjuncts_of);
    let conditions = lateral_conditions(conditions, &|column| Side::right_of(width, column));
    let inner = of(right, if lateral { it.as_outer() } else { outer });
    let join = JoinEstimate::new(it.as_outer(), &inner, &conditions);
    let (startup, cost) = if lateral {
        let neighbours = NeighbourLookup::of(left, right).map(|it| it.scan());
        let cost = match neighbours {
            Some(scan) => neighbour_costs(&it, &scan, outer).into_iter().fold(f64::MAX, f64::min),
            None => lookups_cost(kind, it.rows, &inner),
        };
        (0.0, cost)
    } else {
        let lookup = scan_lookup(it.as_outer(), right, &conditions);
        match lookup.map(|lookup| lookups_cost(kind, it.rows, &lookup)) {
            Some(cost) if cost < join.hash_cost(it.rows) => (0.0, cost),
            _ => (join.build, join.hash_cost(it.rows)),
        }
    };
    it.rows *= fan_out(kind, join.matches);
    if matches!(kind, JoinKind::Right | JoinKind::Full) {
        it.rows = it.rows.max(inner.rows);
    }
    it.columns.extend(inner.columns);
    let null_extended = match kind {
        JoinKind::Left => width..it.columns.len(),
        JoinKind::Right => 0..width,
        JoinKind::Full => 0..it.columns.len(),
        JoinKind::Inner | JoinKind::Semi | JoinKind::Anti => 0..0,
    };
    it.columns[null_extended].iter_mut().for_each(|column| column.is_null_extended = true);
    Estimate { startup: it.startup + startup, cost: it.cost + startup.max(cost), ..it }
}

/// Returns the costs of finding a neighbour for each of the `left` rows: by index lookups, and by a window function
/// over `partitions`.
pub(super) fn neighbour_costs(
    left: &Estimate,
    partitions: &Plan,
    outer: OuterRows<'_>,
) -> [f64; 2] {
    let partitions = of(partitions, outer);
    let window = partitions.cost + cost::sort(partitions.rows) - left.cost;
    [left.rows * (cost::INDEX_SEEK + cost::INDEX_ROW), window.max(0.0)]
}
