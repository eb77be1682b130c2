//! Cardinality estimation from table sizes and fixed selectivities. It is only accurate enough to distinguish a key
//! lookup from a large scan.

use crate::exec::expression::comparison::{Comparison, comparison};
use crate::plan::{Expr, JoinKind, Plan, PlanNode, ScanAccess, SetOperationKind, references, walk};
use crate::relation::{Relation, RelationSchema};
use crate::types::Datum;

/// The assumed row count of CTEs, functions and other inputs of unknown size.
const UNKNOWN_ROWS: f64 = 100.0;
/// The selectivity of an equality for which no index gives an estimate.
const EQUALITY_SELECTIVITY: f64 = 0.1;
/// The selectivity of a predicate that is not an equality, and of each bound of an index range.
const DEFAULT_SELECTIVITY: f64 = 0.33;
/// The selectivity of equalities on the leading columns of an index, unless they form a complete unique key.
const NON_UNIQUE_KEY_SELECTIVITY: f64 = 0.001;

/// Estimates the number of rows that a plan returns. The result is at least 1.
pub(crate) fn rows(plan: &Plan) -> f64 {
    let estimate = match &plan.node {
        PlanNode::Scan { relation, columns, access, filter, .. } => {
            let all = total(&**relation);
            let found = match access {
                ScanAccess::Full => all,
                ScanAccess::Count => 1.0,
                ScanAccess::IndexAny { index, lower, upper, .. } => {
                    10.0 * keyed(&**relation, *index, 1)
                        * bounded([lower.is_some(), upper.is_some()])
                }
                ScanAccess::Index { index, prefix, lower, upper, .. } => {
                    keyed(&**relation, *index, prefix.len())
                        * bounded([lower.is_some(), upper.is_some()])
                }
            };
            filter
                .iter()
                .fold(found, |found, filter| filtered(found, filter, Some((&**relation, columns))))
        }
        PlanNode::Values(rows) => count(rows.len()),
        PlanNode::Project { input, .. }
        | PlanNode::Window { input, .. }
        | PlanNode::Sort { input, .. } => rows(input),
        PlanNode::ProjectSet { input, .. } => rows(input) * 10.0,
        PlanNode::Filter { input, predicate } => filtered(rows(input), predicate, None),
        PlanNode::Join { left, right, kind, on, lateral } => {
            // Estimate each side only once. Estimating it twice would double the work with each nested join.
            let (left, right) = ((&**left, rows(left)), (&**right, rows(right)));
            let joined = join(left.1, right.1, *kind, on.as_ref(), *lateral);
            match (kind, on) {
                (JoinKind::Inner, Some(on)) => joined.min(matched(left, right, on)),
                _ => joined,
            }
        }
        PlanNode::Aggregate { input, group, .. } if !group.is_empty() => {
            (rows(input) * 0.1).max(1.0)
        }
        PlanNode::Aggregate { .. } => 1.0,
        PlanNode::Limit { input, limit, .. } => match limit {
            Some(limit) => rows(input).min(literal(limit).unwrap_or(UNKNOWN_ROWS)),
            None => rows(input),
        },
        PlanNode::Distinct { input, .. } => rows(input) * 0.5,
        PlanNode::SetOperation { kind, left, right, .. } => match kind {
            SetOperationKind::Union => rows(left) + rows(right),
            SetOperationKind::Intersect | SetOperationKind::Except => rows(left) * 0.5,
        },
        PlanNode::With { body, .. } => rows(body),
        PlanNode::CteScan { .. } | PlanNode::FunctionScan { .. } => UNKNOWN_ROWS,
        PlanNode::RecursiveUnion { start, .. } => rows(start) * 10.0,
    };
    estimate.max(1.0)
}

/// Returns the selectivity of an index range that has a lower bound, an upper bound, both or neither.
fn bounded([has_lower, has_upper]: [bool; 2]) -> f64 {
    DEFAULT_SELECTIVITY.powi(i32::from(has_lower) + i32::from(has_upper))
}

/// Returns the value of an integer literal. It looks through any call with one argument, assuming that the call is a
/// cast.
fn literal(expr: &Expr) -> Option<f64> {
    match expr {
        Expr::Literal(Datum::Int8(number), _) => Some(count(usize::try_from(*number).ok()?)),
        Expr::Literal(Datum::Int4(number), _) => Some(f64::from(*number)),
        Expr::Call(call) if call.arguments.len() == 1 => literal(&call.arguments[0]),
        _ => None,
    }
}

/// Estimates the rows of a join from the row counts of its inputs.
pub(super) fn join(left: f64, right: f64, kind: JoinKind, on: Option<&Expr>, lateral: bool) -> f64 {
    let equal = on.is_some_and(has_equality);
    match kind {
        JoinKind::Semi | JoinKind::Anti => left * 0.5,
        _ if equal => left.max(right),
        _ if on.is_some() => left * right * DEFAULT_SELECTIVITY,
        _ if lateral => left * right.min(10.0),
        _ => left * right,
    }
}

/// Estimates the rows of an inner join whose condition covers a unique key of a scanned input. Each row of the other
/// input then has at most one match, scaled by the selectivity of the keyed input's filter. Returns infinity if there
/// is no such key. Each input comes with its estimated row count.
fn matched((left, left_rows): (&Plan, f64), (right, right_rows): (&Plan, f64), on: &Expr) -> f64 {
    let width = left.columns.len();
    let equal: Vec<(usize, usize)> = walk::conjuncts_of(on)
        .into_iter()
        .filter(|condition| is_equality(condition))
        .filter_map(|condition| match condition {
            Expr::Call(call) => match &*call.arguments {
                [Expr::Column(one, _), Expr::Column(other, _)] => Some((*one, *other)),
                _ => None,
            },
            _ => None,
        })
        .map(|(one, other)| (one.min(other), one.max(other)))
        .filter(|(one, other)| *one < width && *other >= width)
        .collect();
    let part_found = |side: &Plan, keys: Vec<usize>| {
        let PlanNode::Scan { relation, columns, .. } = &side.node else { return None };
        let keys: Vec<usize> = keys.iter().filter_map(|key| columns.get(*key).copied()).collect();
        let mut unique = relation.schema().indexes.iter().filter(|index| index.unique);
        let is_named = unique.any(|index| index.columns.iter().all(|it| keys.contains(it)));
        is_named.then(|| (rows(side) / total(&**relation)).min(1.0))
    };
    let of_right = part_found(right, equal.iter().map(|(_, right)| right - width).collect());
    let of_left = part_found(left, equal.iter().map(|(left, _)| *left).collect());
    let of_right = of_right.map_or(f64::INFINITY, |part| left_rows * part);
    of_left.map_or(f64::INFINITY, |part| right_rows * part).min(of_right)
}

/// Returns whether a predicate contains an equality anywhere.
pub(crate) fn has_equality(condition: &Expr) -> bool {
    let mut found = false;
    walk::visit(condition, 0, &mut |expr, _| found |= is_equality(expr));
    found
}

/// Returns the estimated row count of a relation, which is at least 1.
pub(crate) fn total(relation: &dyn Relation) -> f64 {
    count(usize::try_from(relation.estimate()).unwrap_or(usize::MAX)).max(1.0)
}

/// Estimates the rows that match given values for the first `prefix` columns of an index.
pub(super) fn keyed(relation: &dyn Relation, index: usize, prefix: usize) -> f64 {
    let all = total(relation);
    let Some(index) = relation.schema().indexes.get(index) else { return all };
    match prefix {
        0 => all,
        _ if index.unique && prefix >= index.columns.len() => 1.0,
        _ => (all * NON_UNIQUE_KEY_SELECTIVITY).clamp(1.0, all),
    }
}

/// Estimates the rows that pass a predicate. For a scan's filter, `scan` lets the estimate use the relation's indexes.
fn filtered(rows: f64, condition: &Expr, scan: Option<(&dyn Relation, &[usize])>) -> f64 {
    let conjuncts = walk::conjuncts_of(condition);
    let keys: Vec<usize> = conjuncts.iter().copied().filter_map(compared_column).collect();
    if let Some((relation, columns)) = scan {
        let keys: Vec<usize> = keys.iter().filter_map(|key| columns.get(*key).copied()).collect();
        if let Some((index, prefix)) = best_index(relation.schema(), &keys) {
            return keyed(relation, index, prefix).min(rows);
        }
    }
    conjuncts.iter().fold(rows, |rows, conjunct| {
        rows * if is_equality(conjunct) { EQUALITY_SELECTIVITY } else { DEFAULT_SELECTIVITY }
    })
}

/// Returns the best index for equalities on the columns `keys`, with the length of its matched prefix. A complete
/// unique key wins, then the longest prefix.
pub(super) fn best_index(schema: &RelationSchema, keys: &[usize]) -> Option<(usize, usize)> {
    let prefixes = schema.indexes.iter().enumerate().map(|(place, index)| {
        let prefix = index.columns.iter().take_while(|column| keys.contains(column)).count();
        (place, prefix, index.unique && prefix == index.columns.len())
    });
    prefixes
        .filter(|(_, prefix, _)| *prefix > 0)
        .max_by_key(|(place, prefix, whole)| (*whole, *prefix, std::cmp::Reverse(*place)))
        .map(|(place, prefix, _)| (place, prefix))
}

/// Returns the column that `conjunct` equates with a row-independent value, if any.
fn compared_column(conjunct: &Expr) -> Option<usize> {
    let Expr::Call(call) = conjunct else { return None };
    if !is_equality(conjunct) {
        return None;
    }
    match &*call.arguments {
        [Expr::Column(column, _), other] | [other, Expr::Column(column, _)] => {
            references::columns(other).is_empty().then_some(*column)
        }
        _ => None,
    }
}

/// Returns whether an expression is a built-in equality comparison.
pub(super) fn is_equality(expr: &Expr) -> bool {
    matches!(expr, Expr::Call(call) if comparison(call.function) == Some(Comparison::Equal))
}

#[expect(
    clippy::as_conversions,
    clippy::cast_precision_loss,
    reason = "an estimate needs no exact digits"
)]
fn count(count: usize) -> f64 {
    count as f64
}
