//! The cost estimates that `EXPLAIN` displays, in PostgreSQL's unit, where one sequential page read costs 1.
//!
//! They follow PostgreSQL's formulas where those apply, so that users can compare plans. The optimiser is rule-based
//! and does not use them.

use crate::optimize::estimate;
use crate::plan::{Expr, Plan, PlanNode, ScanAccess};
use rotabase_values::float_casts::from_count;

/// The estimated cost and output size of a plan node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Estimate {
    /// The cost before the first row is returned.
    pub(super) startup: f64,
    /// The cost of returning all rows.
    pub(super) total: f64,
    /// The number of rows.
    pub(super) rows: f64,
    /// The row width in bytes.
    pub(super) width: u32,
}

/// The CPU cost per row. The next two constants are the costs per index entry and per operator call.
const ROW: f64 = 0.01;
const INDEX_ROW: f64 = 0.005;
const OPERATOR: f64 = 0.0025;
/// The cost of a random page read.
const RANDOM_PAGE: f64 = 4.0;
const PAGE_BYTES: f64 = 8192.0;
/// The assumed width of a variable-length value, in bytes.
const VARYING_WIDTH: u32 = 32;
/// The assumed number of iterations of a recursive union.
const RECURSION_ROUNDS: f64 = 10.0;

impl Estimate {
    /// Estimates a node from the estimates of its inputs, given in input order.
    pub(super) fn of(plan: &Plan, inputs: &[Self]) -> Self {
        let rows = estimate::rows(plan).round();
        let (startup, total) = costs(plan, rows, inputs);
        Self { startup, total, rows, width: width(plan) }
    }
}

/// Returns the estimated row width of a plan, in bytes.
fn width(plan: &Plan) -> u32 {
    let of_column = |column: &crate::plan::OutputColumn| {
        u32::try_from(column.ty.row().length).unwrap_or(VARYING_WIDTH)
    };
    plan.columns.iter().map(of_column).sum()
}

/// Returns the startup cost and total cost of a node.
fn costs(plan: &Plan, rows: f64, inputs: &[Estimate]) -> (f64, f64) {
    let [first, second] = [0, 1].map(|at| inputs.get(at).copied().unwrap_or_default());
    match &plan.node {
        PlanNode::Scan { relation, access, filter, .. } => {
            let filters = conditions(filter.as_ref());
            match access {
                ScanAccess::Full => {
                    let all = estimate::total(&**relation);
                    let pages = (all * f64::from(width(plan)) / PAGE_BYTES).ceil();
                    (0.0, pages + all * (ROW + filters * OPERATOR))
                }
                ScanAccess::Count => (0.0, ROW),
                ScanAccess::Index { .. } | ScanAccess::IndexAny { .. } => {
                    // Rows that are adjacent in the index share pages.
                    let pages = 1.0 + rows * f64::from(width(plan).max(1)) / PAGE_BYTES;
                    let each = INDEX_ROW + ROW + filters * OPERATOR;
                    (0.28, 0.28 + 2.0 * RANDOM_PAGE * pages + rows * each)
                }
            }
        }
        PlanNode::Values(values) if values.len() == 1 => (0.0, ROW),
        PlanNode::Values(_) => (0.0, rows * (ROW + OPERATOR)),
        PlanNode::Project { expressions, .. } => {
            let computed =
                expressions.iter().filter(|it| !matches!(it, Expr::Column(..) | Expr::Literal(..)));
            (first.startup, first.total + rows * OPERATOR * from_count(computed.count()))
        }
        PlanNode::ProjectSet { .. } => (first.startup, first.total + rows * ROW),
        PlanNode::Filter { predicate, .. } => {
            let filters = conditions(Some(predicate));
            (first.startup, first.total + first.rows * filters * OPERATOR)
        }
        PlanNode::Join { on, lateral, .. } => join(first, second, rows, on.as_ref(), *lateral),
        PlanNode::Aggregate { .. } | PlanNode::Distinct { .. } => {
            let start = first.total + first.rows * OPERATOR;
            (start, start + rows * ROW)
        }
        PlanNode::Window { sorted_keys: Some(_), .. } => (first.startup, first.total + rows * ROW),
        PlanNode::Window { calls, .. } => {
            (sorted(first), sorted(first) + rows * (ROW + from_count(calls.len()) * OPERATOR))
        }
        PlanNode::Sort { .. } => (sorted(first), sorted(first) + rows * OPERATOR),
        PlanNode::Limit { .. } => {
            let part = if first.rows > 0.0 { (rows / first.rows).min(1.0) } else { 1.0 };
            (first.startup, first.startup + (first.total - first.startup) * part)
        }
        PlanNode::SetOperation { all, .. } => {
            let total: f64 = inputs.iter().map(|input| input.total).sum();
            let read: f64 = inputs.iter().map(|input| input.rows).sum();
            if *all {
                (first.startup, total + rows * OPERATOR)
            } else {
                (total + read * ROW, total + (read + rows) * ROW)
            }
        }
        PlanNode::With { .. } => {
            let body = inputs.last().copied().unwrap_or_default();
            let before: f64 = inputs.iter().rev().skip(1).map(|input| input.total).sum();
            (body.startup + before, body.total + before)
        }
        PlanNode::CteScan { .. } => (0.0, rows * 2.0 * ROW),
        PlanNode::RecursiveUnion { .. } => {
            (first.startup, first.total + RECURSION_ROUNDS * second.total + rows * ROW)
        }
        PlanNode::FunctionScan { .. } => (0.0, rows * ROW),
    }
}

fn join(
    left: Estimate,
    right: Estimate,
    rows: f64,
    on: Option<&Expr>,
    lateral: bool,
) -> (f64, f64) {
    if lateral {
        return (left.startup, left.total + left.rows * right.total + rows * ROW);
    }
    let hashed = on.is_some_and(estimate::has_equality);
    let start = left.startup + right.total;
    if hashed {
        (start, left.total + right.total + (left.rows + right.rows) * OPERATOR + rows * ROW)
    } else {
        let compared = left.rows * right.rows * conditions(on).max(1.0) * OPERATOR;
        (start, left.total + right.total + compared + rows * ROW)
    }
}

/// Returns the cost of producing and sorting the input.
fn sorted(input: Estimate) -> f64 {
    input.total + 2.0 * OPERATOR * input.rows * input.rows.max(2.0).log2()
}

fn conditions(condition: Option<&Expr>) -> f64 {
    match condition {
        None => 0.0,
        Some(Expr::And(items)) => from_count(items.len()),
        Some(_) => 1.0,
    }
}
