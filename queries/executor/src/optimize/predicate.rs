//! Recognises and builds the comparisons that the rewrites work with.

use rotabase_values::functions::bounds::End;
use rotabase_values::functions::{ScalarFunction, registry};
use rotabase_values::{Datum, PgType};

use crate::exec::expression::comparison::{Comparison, comparison};
use crate::plan::{Call, Expr, references, walk};

/// A built-in comparison of two operands in the default order of their type.
#[derive(Clone, Copy)]
pub(super) struct Compared<'e> {
    pub(super) left: &'e Expr,
    pub(super) comparison: Comparison,
    pub(super) right: &'e Expr,
}

impl<'e> Compared<'e> {
    pub(super) fn of(condition: &'e Expr) -> Option<Self> {
        let Expr::Call(call) = condition else { return None };
        let [left, right] = &*call.arguments else { return None };
        Some(Self { left, comparison: comparison(call.function)?, right })
    }

    /// Like [`Compared::of`], for equalities only.
    pub(super) fn equality(condition: &'e Expr) -> Option<Self> {
        Self::of(condition).filter(|it| it.comparison == Comparison::Equal)
    }

    /// Returns the comparison as it is and with swapped operands.
    pub(super) fn both_ways(self) -> [Self; 2] {
        [self, Self { left: self.right, comparison: self.comparison.commuted(), right: self.left }]
    }
}

/// A sargable condition: a test of one column against values that do not depend on the row.
#[derive(Clone, Copy)]
pub(super) struct Restriction<'e> {
    pub(super) column: usize,
    pub(super) ty: PgType,
    pub(super) test: Test<'e>,
}

/// The test of a [`Restriction`].
#[derive(Clone, Copy)]
pub(super) enum Test<'e> {
    Compared(Comparison, &'e Expr),
    /// `IN` with a list.
    OneOf(&'e [Expr]),
    /// `= ANY` with an array.
    AnyOf(&'e Expr),
}

impl<'e> Restriction<'e> {
    /// Recognises a restriction whose values have the type of its column.
    pub(super) fn of(condition: &'e Expr) -> Option<Self> {
        let (column, test) = match condition {
            Expr::Call(_) => {
                let mut ways = Compared::of(condition)?.both_ways().into_iter();
                let it = ways.find(|it| matches!(it.left, Expr::Column(..)))?;
                let is_valid = it.right.ty() == it.left.ty() && is_fixed(it.right);
                (it.left, is_valid.then_some(Test::Compared(it.comparison, it.right))?)
            }
            Expr::InList { input, items, negated: false } if items.iter().all(is_fixed) => {
                (&**input, Test::OneOf(items))
            }
            Expr::Quantified { left, operator, array, all: false }
                if comparison(operator) == Some(Comparison::Equal)
                    && array.ty().element() == Some(left.ty())
                    && is_fixed(array) =>
            {
                (&**left, Test::AnyOf(array))
            }
            _ => return None,
        };
        let Expr::Column(column, ty) = column else { return None };
        Some(Self { column: *column, ty: *ty, test })
    }

    /// Returns the value that bounds the column at one end, if the test is a comparison that has one.
    pub(super) fn bound(&self, end: End) -> Option<&'e Expr> {
        match self.test {
            Test::Compared(comparison, value) if ends(comparison).contains(&end) => Some(value),
            _ => None,
        }
    }
}

/// Returns the ends at which a comparison bounds its left operand.
pub(super) fn ends(comparison: Comparison) -> &'static [End] {
    match comparison {
        Comparison::Equal => &[End::Lower, End::Upper],
        Comparison::NotEqual => &[],
        Comparison::Greater | Comparison::GreaterOrEqual => &[End::Lower],
        Comparison::Less | Comparison::LessOrEqual => &[End::Upper],
    }
}

/// Whether a comparison is `<` or `>`.
pub(super) fn is_strict(comparison: Comparison) -> bool {
    matches!(comparison, Comparison::Less | Comparison::Greater)
}

/// Whether an expression has one value for all rows of its input.
pub(super) fn is_fixed(expr: &Expr) -> bool {
    matches!(expr, Expr::Literal(..) | Expr::Parameter(..))
        || (!references::uses_row(expr) && references::is_repeatable(expr))
}

/// Whether an expression has one value in each execution of a statement, and needs no subquery for it.
pub(super) fn is_constant_per_execution(expr: &Expr) -> bool {
    let needs_rows =
        |it: &Expr| matches!(it, Expr::Column(..) | Expr::Outer { .. } | Expr::Subquery(_));
    !walk::any_expression(expr, needs_rows) && references::is_repeatable(expr)
}

/// Whether a condition only compares columns, constants and parameters, so that it cannot raise an error.
pub(super) fn never_fails(condition: &Expr) -> bool {
    let mut is_safe = match condition {
        Expr::Call(Call { function: operator, .. }) | Expr::Quantified { operator, .. } => {
            comparison(operator).is_some()
        }
        Expr::And(_) | Expr::Or(_) | Expr::Not(_) | Expr::IsNull(_) | Expr::IsNotNull(_) => true,
        Expr::IsBool { .. } | Expr::IsDistinct { .. } | Expr::InList { .. } => true,
        _ => references::is_leaf(condition),
    };
    walk::parts(condition, &mut |part| is_safe = is_safe && never_fails(part));
    is_safe
}

/// Whether a type is `date`, `timestamp` or `timestamptz`.
pub(super) fn is_temporal(ty: PgType) -> bool {
    matches!(ty, PgType::Date | PgType::Timestamp | PgType::TimestampTz)
}

/// Returns the function that compares two types, if there is one.
pub(super) fn operator(
    left: PgType,
    comparison: Comparison,
    right: PgType,
) -> Option<&'static ScalarFunction> {
    let symbol = match comparison {
        Comparison::Equal => "=",
        Comparison::NotEqual => "<>",
        Comparison::Less => "<",
        Comparison::LessOrEqual => "<=",
        Comparison::Greater => ">",
        Comparison::GreaterOrEqual => ">=",
    };
    let mut functions = registry::operators_named(symbol).iter().map(|it| it.function);
    functions.find(|function| function.arguments == [left, right])
}

/// Builds a comparison. Returns `None` if no operator has the types of the operands.
pub(super) fn compare(left: Expr, comparison: Comparison, right: Expr) -> Option<Expr> {
    let function = operator(left.ty(), comparison, right.ty())?;
    Some(call(function, vec![left, right]))
}

/// Builds `left >= bound` or `left <= bound`.
pub(super) fn bounded(left: Expr, end: End, bound: Expr) -> Option<Expr> {
    compare(left, end.pick(Comparison::GreaterOrEqual, Comparison::LessOrEqual), bound)
}

/// Builds a call of a function whose result type is not polymorphic.
pub(super) fn call(function: &'static ScalarFunction, arguments: Vec<Expr>) -> Expr {
    Expr::call(function, arguments, function.result)
}

/// Builds a cast. Returns `None` unless the types are equal or one function converts between them.
pub(super) fn cast(value: Expr, ty: PgType) -> Option<Expr> {
    if value.ty() == ty {
        return Some(value);
    }
    Some(call(registry::cast(value.ty(), ty)?.function?, vec![value]))
}

/// Builds a boolean constant.
pub(super) fn truth(value: bool) -> Expr {
    Expr::Literal(Datum::Bool(value), PgType::Bool)
}

/// Returns the conjuncts of a condition that has no nested `AND`.
pub(super) fn flat_conjuncts(condition: Option<&Expr>) -> &[Expr] {
    match condition {
        None => &[],
        Some(Expr::And(conjuncts)) => conjuncts,
        Some(one) => std::slice::from_ref(one),
    }
}
