//! Expressions that are written alike: what is grouped or ordered by is found again in what a query gives.

use crate::plan::{Expr, SetCall};

/// Whether two expressions over the same row are written alike. Types of columns do not count: they only say how the
/// value is seen.
pub(crate) fn same(left: &Expr, right: &Expr) -> bool {
    match (left, right) {
        (Expr::Column(a, _), Expr::Column(b, _))
        | (Expr::Parameter(a, _), Expr::Parameter(b, _)) => a == b,
        (Expr::Outer { depth: a, column: b, .. }, Expr::Outer { depth: c, column: d, .. }) => {
            (a, b) == (c, d)
        }
        (Expr::Literal(a, ty), Expr::Literal(b, other)) => {
            ty == other && format!("{a:?}") == format!("{b:?}")
        }
        (Expr::Call(a), Expr::Call(b)) => {
            std::ptr::eq(a.function, b.function)
                && a.ty == b.ty
                && same_all(&a.arguments, &b.arguments)
        }
        (Expr::And(a), Expr::And(b))
        | (Expr::Or(a), Expr::Or(b))
        | (Expr::Row(a), Expr::Row(b))
        | (Expr::Coalesce(a, _), Expr::Coalesce(b, _)) => same_all(a, b),
        (Expr::Not(a), Expr::Not(b))
        | (Expr::IsNull(a), Expr::IsNull(b))
        | (Expr::IsNotNull(a), Expr::IsNotNull(b)) => same(a, b),
        // Rarer forms: their text is the same only if they are.
        (a, b) if std::mem::discriminant(a) == std::mem::discriminant(b) => {
            format!("{a:?}") == format!("{b:?}")
        }
        _ => false,
    }
}

/// Whether two set-returning calls have the same function and the same arguments.
pub(crate) fn same_set_call(left: &SetCall, right: &SetCall) -> bool {
    std::ptr::eq(left.function, right.function) && same_all(&left.arguments, &right.arguments)
}

fn same_all(left: &[Expr], right: &[Expr]) -> bool {
    left.len() == right.len() && left.iter().zip(right).all(|(left, right)| same(left, right))
}
