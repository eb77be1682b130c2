//! Detects null-rejecting predicates, which cannot be true if all columns of one join input are null. They allow outer
//! joins to become inner joins.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::plan::{Expr, JoinKind, Plan, PlanNode, references};

/// Returns the simpler join kind that results if `conditions` reject an outer join's null-extended rows. `position`
/// locates a column of the conditions in the join's row.
pub(super) fn strengthened(
    kind: JoinKind,
    left_width: usize,
    conditions: &[Expr],
    position: &dyn Fn(usize) -> Option<usize>,
) -> JoinKind {
    let rejects = |of_side: &dyn Fn(usize) -> bool| {
        conditions.iter().any(|condition| rejects_nulls(condition, of_side))
    };
    let rejects_left = || rejects(&|column| position(column).is_some_and(|at| at < left_width));
    let rejects_right = || rejects(&|column| position(column).is_some_and(|at| at >= left_width));

    match kind {
        JoinKind::Left if rejects_right() => JoinKind::Inner,
        JoinKind::Right if rejects_left() => JoinKind::Inner,
        JoinKind::Full => match (rejects_left(), rejects_right()) {
            (true, true) => JoinKind::Inner,
            (true, false) => JoinKind::Left,
            (false, true) => JoinKind::Right,
            (false, false) => JoinKind::Full,
        },
        kind => kind,
    }
}

/// Simplifies the outer joins in `left`, the left input of an inner join whose rows must satisfy `conditions`.
pub(super) fn strengthen_joins(left: &mut Plan, conditions: &[Expr]) {
    let width = left.columns.len();
    let columns = conditions.iter().flat_map(references::columns).filter(|it| *it < width);
    let positions: BTreeMap<usize, usize> = columns.map(|it| (it, it)).collect();
    strengthen_at(left, conditions, &positions);
}

/// `positions` maps columns of `conditions` to the outputs of `plan` that supply them.
///
/// The removal of rows from an input of a join adds no null-extended rows: conditions that reject nulls in some columns
/// of that input also reject nulls in all of them, so the join has been simplified first.
fn strengthen_at(plan: &mut Plan, conditions: &[Expr], positions: &BTreeMap<usize, usize>) {
    if positions.is_empty() {
        return;
    }

    let width = plan.columns.len();
    let within = |side: Range<usize>| -> BTreeMap<usize, usize> {
        let inside = positions.iter().filter(|(_, at)| side.contains(*at));
        inside.map(|(column, at)| (*column, *at - side.start)).collect()
    };

    match &mut plan.node {
        PlanNode::Join { left, right, kind, .. } => {
            let middle = left.columns.len();
            *kind = strengthened(*kind, middle, conditions, &|it| positions.get(&it).copied());
            strengthen_at(left, conditions, &within(0..middle));
            strengthen_at(right, conditions, &within(middle..width));
        }
        PlanNode::Project { input, expressions } => {
            let mut below = BTreeMap::new();
            for (column, at) in positions {
                if let Expr::Column(source, _) = &expressions[*at] {
                    below.insert(*column, *source);
                }
            }
            strengthen_at(input, conditions, &below);
        }
        PlanNode::Filter { input, .. } => strengthen_at(input, conditions, positions),
        _ => {}
    }
}

/// Returns `true` if a predicate provably cannot be true when all columns selected by `of_side` are null. The check is
/// conservative, so `false` proves nothing.
pub(super) fn rejects_nulls(condition: &Expr, of_side: &dyn Fn(usize) -> bool) -> bool {
    match condition {
        Expr::And(inputs) => inputs.iter().any(|input| rejects_nulls(input, of_side)),
        Expr::Or(inputs) => inputs.iter().all(|input| rejects_nulls(input, of_side)),
        Expr::IsNotNull(input)
        | Expr::IsBool { input, negated: false, .. }
        | Expr::InList { input, .. }
        | Expr::Not(input) => is_null(input, of_side),
        Expr::Quantified { left, operator, all: false, .. } => {
            operator.strict && is_null(left, of_side)
        }
        _ => is_null(condition, of_side),
    }
}

/// Returns `true` if an expression is provably null when all columns selected by `of_side` are null.
pub(super) fn is_null(expr: &Expr, of_side: &dyn Fn(usize) -> bool) -> bool {
    match expr {
        Expr::Column(column, _) => of_side(*column),
        Expr::Call(call) => {
            call.function.strict && call.arguments.iter().any(|argument| is_null(argument, of_side))
        }
        Expr::Not(input) => is_null(input, of_side),
        Expr::Coalesce(inputs, _) => {
            !inputs.is_empty() && inputs.iter().all(|input| is_null(input, of_side))
        }
        Expr::Literal(value, _) => value.is_null(),
        _ => false,
    }
}

/// Whether `of_side` selects every column that a condition refers to. This holds for a condition without columns.
pub(super) fn is_of(condition: &Expr, of_side: &dyn Fn(usize) -> bool) -> bool {
    references::columns(condition).into_iter().all(of_side)
}
