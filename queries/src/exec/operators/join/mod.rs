//! Row-based joins. Equi-joins use a hash join. Lateral joins and all others use a nested loop.

mod hash;
mod nested;

use crate::error::Result;
use crate::exec::builder::Builder;
use crate::exec::expression::comparable;
use crate::exec::expression::comparison::{Comparison, comparison};
use crate::exec::operators::BoxOperator;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, ScanAccess, references, walk};

/// A join condition, split into equi-join keys and a residual predicate.
#[derive(Debug, Default)]
pub(crate) struct JoinCondition {
    /// The key expressions over the left row.
    pub(crate) left_keys: Vec<Expr>,
    /// The key expressions over the right row. Each must equal the left key at the same position.
    pub(crate) right_keys: Vec<Expr>,
    /// The remaining conjuncts, over the concatenated row.
    pub(crate) residual: Vec<Expr>,
}

impl JoinCondition {
    /// Splits the condition `on` into equalities between the two sides and the remaining conjuncts. The first
    /// `left_width` columns belong to the left side.
    pub(crate) fn split(on: Option<&Expr>, left_width: usize) -> Self {
        let mut condition = Self::default();
        for conjunct in on.cloned().map(walk::conjuncts).unwrap_or_default() {
            match equality(&conjunct, left_width) {
                Some((left, right)) => {
                    condition.left_keys.push(left);
                    condition.right_keys.push(right);
                }
                None => condition.residual.push(conjunct),
            }
        }
        condition
    }
}

/// Returns the left and right operands if `conjunct` equates a non-volatile expression over the left input with one
/// over the right input. The right one is renumbered to refer to the right row alone.
fn equality(conjunct: &Expr, left_width: usize) -> Option<(Expr, Expr)> {
    let Expr::Call(call) = conjunct else { return None };
    if comparison(call.function) != Some(Comparison::Equal) {
        return None;
    }
    let [first, second] = &*call.arguments else { return None };
    let of_left =
        |expr: &Expr| references::columns(expr).last().is_some_and(|last| *last < left_width);
    let of_right =
        |expr: &Expr| references::columns(expr).first().is_some_and(|first| *first >= left_width);
    let (left, right) = if of_left(first) && of_right(second) {
        (first, second)
    } else if of_left(second) && of_right(first) {
        (second, first)
    } else {
        return None;
    };
    if !references::is_repeatable(left) || !references::is_repeatable(right) {
        return None;
    }
    let mut right = right.clone();
    references::renumber(&mut right, &|column| column - left_width);
    Some((comparable(left).into_owned(), comparable(&right).into_owned()))
}

/// Builds a join.
pub(crate) fn build(
    builder: &mut Builder<'_>,
    left: &Plan,
    right: &Plan,
    kind: JoinKind,
    on: Option<&Expr>,
    lateral: bool,
) -> Result<BoxOperator> {
    let widths = (left.columns.len(), right.columns.len());
    if lateral {
        let left = builder.operator(left)?;
        let right = builder.correlated_operator(right)?;
        return nested::build(builder, left, right, widths, kind, on, true);
    }
    let condition = JoinCondition::split(on, widths.0);
    // A transaction that tracks its reads must record the left side's key lookups even if the right side is empty.
    let always_probes = builder.statement().tracks_rows() && looks_up_keys(left);
    let left = builder.operator(left)?;
    if condition.left_keys.is_empty() {
        let right = builder.operator(right)?;
        return nested::build(builder, left, right, widths, kind, on, false);
    }
    let right = builder.share(right)?;
    hash::build(builder, (left, right), widths, kind, condition, always_probes)
}

/// Returns whether a plan looks up its rows by index key.
fn looks_up_keys(plan: &Plan) -> bool {
    match &plan.node {
        PlanNode::Scan { access, .. } => match access {
            ScanAccess::Index { prefix, .. } => !prefix.is_empty(),
            ScanAccess::IndexAny { .. } => true,
            ScanAccess::Full | ScanAccess::Count => false,
        },
        PlanNode::Project { input, .. } | PlanNode::Filter { input, .. } => looks_up_keys(input),
        _ => false,
    }
}
