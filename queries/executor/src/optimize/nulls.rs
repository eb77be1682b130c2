//! Detects null-rejecting predicates, which cannot be true if all columns of one join input are null. They allow outer
//! joins to become inner joins.

use crate::plan::{Expr, references};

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
