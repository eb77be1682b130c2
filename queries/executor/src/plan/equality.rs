//! Structural equality of expressions. The binder matches `GROUP BY`, `ORDER BY` and `DISTINCT ON` items with the
//! select list, and the optimiser finds repeated conditions.

use rotabase_values::Datum;

use super::{Expr, SetCall, walk};

/// Whether two expressions over the same row are structurally equal. The types of column references are ignored,
/// because they only relabel the same value.
pub fn same(left: &Expr, right: &Expr) -> bool {
    same_with_aliases(left, right, &|_, _| false)
}

/// Like [`same`], but two different columns, or two different `GROUPING` calls, are also equal if `are_aliases` accepts
/// them.
pub fn same_with_aliases(
    left: &Expr,
    right: &Expr,
    are_aliases: &dyn Fn(&Expr, &Expr) -> bool,
) -> bool {
    let same = |left, right| same_with_aliases(left, right, are_aliases);
    let same_all = |left, right| same_lists(left, right, are_aliases);

    match (left, right) {
        (Expr::Column(a, _), Expr::Column(b, _)) => a == b || are_aliases(left, right),
        (Expr::Grouping(a), Expr::Grouping(b)) => a == b || are_aliases(left, right),
        (Expr::Parameter(a, _), Expr::Parameter(b, _)) => a == b,
        (Expr::Outer { depth: a, column: b, .. }, Expr::Outer { depth: c, column: d, .. }) => {
            (a, b) == (c, d)
        }
        (Expr::Literal(a, ty), Expr::Literal(b, other)) => ty == other && same_value(a, b),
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
        (Expr::Subquery(a), Expr::Subquery(b)) => {
            a.ty == b.ty && format!("{a:?}") == format!("{b:?}")
        }
        _ if same_attributes(left, right) => {
            let (mut left_parts, mut right_parts) = (Vec::new(), Vec::new());
            walk::parts(left, &mut |part| left_parts.push(part));
            walk::parts(right, &mut |part| right_parts.push(part));
            left_parts.len() == right_parts.len()
                && left_parts.into_iter().zip(right_parts).all(|(left, right)| same(left, right))
        }
        _ => false,
    }
}

/// Whether two set-returning calls have the same function and the same arguments.
pub fn same_set_call(left: &SetCall, right: &SetCall) -> bool {
    std::ptr::eq(left.function, right.function)
        && same_lists(&left.arguments, &right.arguments, &|_, _| false)
}

/// Whether two expressions are of the same kind and have equal attributes, ignoring their children. Covers the kinds
/// that [`same`] does not compare directly.
fn same_attributes(left: &Expr, right: &Expr) -> bool {
    use Expr as E;
    match (left, right) {
        (E::Case { ty: a, .. }, E::Case { ty: b, .. })
        | (E::Array { ty: a, .. }, E::Array { ty: b, .. })
        | (E::Subscript { ty: a, .. }, E::Subscript { ty: b, .. }) => a == b,
        (E::IsDistinct { negated: a, .. }, E::IsDistinct { negated: b, .. })
        | (E::InList { negated: a, .. }, E::InList { negated: b, .. })
        | (E::Extreme { greatest: a, .. }, E::Extreme { greatest: b, .. }) => a == b,
        (E::Field { field: a, .. }, E::Field { field: b, .. })
        | (E::Operand(a, _), E::Operand(b, _)) => a == b,
        (E::IsBool { value: a, negated: b, .. }, E::IsBool { value: c, negated: d, .. }) => {
            (a, b) == (c, d)
        }
        (E::Quantified { operator: a, all: b, .. }, E::Quantified { operator: c, all: d, .. }) => {
            std::ptr::eq(*a, *c) && b == d
        }
        (E::Slice { bounds: a, .. }, E::Slice { bounds: b, .. }) => {
            let given = |it: &(Option<Expr>, Option<Expr>)| (it.0.is_some(), it.1.is_some());
            a.iter().map(given).eq(b.iter().map(given))
        }
        (E::Let { .. }, E::Let { .. }) => true,
        _ => false,
    }
}

/// Whether two constants are identical, which is stricter than equal: `1.0` is not `1.00`.
fn same_value(left: &Datum, right: &Datum) -> bool {
    match (left, right) {
        (Datum::Int4(a), Datum::Int4(b)) | (Datum::Date(a), Datum::Date(b)) => a == b,
        (Datum::TimestampTz(a), Datum::TimestampTz(b)) => a == b,
        (Datum::Uuid(a), Datum::Uuid(b)) => a == b,
        (Datum::Text(a), Datum::Text(b)) => a == b,
        _ => format!("{left:?}") == format!("{right:?}"),
    }
}

fn same_lists(left: &[Expr], right: &[Expr], are_aliases: &dyn Fn(&Expr, &Expr) -> bool) -> bool {
    left.len() == right.len()
        && left.iter().zip(right).all(|(left, right)| same_with_aliases(left, right, are_aliases))
}
