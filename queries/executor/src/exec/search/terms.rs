//! Recognises the conditions that a search of a packed table can evaluate: comparisons of a column with a value that
//! does not depend on the row, boolean columns, lists, null tests, row comparisons, and any `AND` or `OR` of those.

use rotabase_projection::packed::{Predicate, Scalar, Test};
use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::exec::expression::comparison::{Comparison, comparison};
use crate::plan::{Expr, references, walk};

/// The maximum nesting depth of a searchable condition.
const DEPTH_MAX: usize = 8;

/// The maximum number of branches of a searchable `OR`. A search checks for cancellation only between blocks of rows.
const BRANCHES_MAX: usize = 4096;

/// A condition whose values are expressions of type `V`.
#[derive(Clone, Debug)]
pub(crate) enum Term<V> {
    Compare(usize, Comparison, V),
    /// Equality with one of the values, or with an element of one that is an array.
    In(usize, Vec<V>),
    /// A boolean column, or its negation.
    Is(usize, bool),
    IsNull(usize),
    IsNotNull(usize),
    /// A disjunction of conjunctions.
    Any(Vec<Vec<Term<V>>>),
}

/// The context of a condition.
#[derive(Clone, Copy)]
struct Scope<'e, 'c> {
    /// Maps a position in the scan's row to the table's column, if that is searchable.
    column: &'c dyn Fn(usize) -> Option<usize>,
    /// The operands of the enclosing [`Expr::Let`].
    operands: &'e [Expr],
    depth: usize,
}

/// Converts a condition to an equivalent conjunction of terms, if possible. `column` maps a position in the scan's row
/// to the table's column, if that is searchable.
pub(crate) fn recognise<'e>(
    condition: &'e Expr,
    column: &dyn Fn(usize) -> Option<usize>,
) -> Option<Vec<Term<&'e Expr>>> {
    Scope { column, operands: &[], depth: 0 }.terms(condition)
}

impl<'e> Scope<'e, '_> {
    fn terms(self, condition: &'e Expr) -> Option<Vec<Term<&'e Expr>>> {
        let inner = Self { depth: self.depth + 1, ..self };
        let term = match condition {
            _ if self.depth > DEPTH_MAX => return None,
            Expr::And(all) => {
                let each = all.iter().map(|it| inner.terms(it)).collect::<Option<Vec<_>>>()?;
                return Some(each.into_iter().flatten().collect());
            }
            Expr::Let { operands, body } if self.operands.is_empty() => {
                return Self { operands, ..inner }.terms(body);
            }
            Expr::Or(any) if any.len() <= BRANCHES_MAX => {
                Term::Any(any.iter().map(|it| inner.terms(it)).collect::<Option<_>>()?)
            }
            Expr::Case { branches, otherwise, .. } if branches.len() <= DEPTH_MAX => {
                inner.row_comparison(branches, otherwise)?
            }
            Expr::Column(..) => Term::Is(self.column(condition)?, true),
            Expr::Not(input) => Term::Is(self.column(input)?, false),
            Expr::IsNull(input) => Term::IsNull(self.column(input)?),
            Expr::IsNotNull(input) => Term::IsNotNull(self.column(input)?),
            Expr::InList { input, items, negated: false } => {
                let items = items.iter().map(|item| self.value(item));
                Term::In(self.column(input)?, items.collect::<Option<_>>()?)
            }
            Expr::Quantified { left, operator, array, all: false }
                if operator.strict && comparison(operator) == Some(Comparison::Equal) =>
            {
                Term::In(self.column(left)?, vec![self.value(array)?])
            }
            Expr::Call(call) if call.function.strict => {
                let comparison = comparison(call.function)?;
                let [left, right] = &*call.arguments else { return None };
                match self.column(left) {
                    Some(column) => Term::Compare(column, comparison, self.value(right)?),
                    None => {
                        Term::Compare(self.column(right)?, comparison.commuted(), self.value(left)?)
                    }
                }
            }
            _ => return None,
        };
        Some(vec![term])
    }

    /// Converts `CASE WHEN (a = x) IS NOT TRUE THEN a > x ELSE b > y END`, to which the binder expands
    /// `(a, b) > (x, y)`, to `a > x OR (a = x AND b > y)`.
    fn row_comparison(
        self,
        branches: &'e [(Expr, Expr)],
        otherwise: &'e Expr,
    ) -> Option<Term<&'e Expr>> {
        let (mut any, mut equal) = (Vec::new(), Vec::new());
        for (condition, decision) in branches {
            let Expr::IsBool { input, value: true, negated: true } = condition else { return None };
            let (tie, decision) = (self.terms(input)?, self.terms(decision)?);
            // The rewrite is valid only if the decision cannot hold in a tie.
            let (
                [Term::Compare(column, Comparison::Equal, value)],
                [Term::Compare(other, Comparison::Less | Comparison::Greater, bound)],
            ) = (&*tie, &*decision)
            else {
                return None;
            };
            if column != other || !is_same_value(value, bound) {
                return None;
            }
            any.push([equal.clone(), decision].concat());
            equal.extend(tie);
        }
        any.push([equal, self.terms(otherwise)?].concat());
        Some(Term::Any(any))
    }

    fn resolve(self, expr: &'e Expr) -> &'e Expr {
        match expr {
            Expr::Operand(number, _) => self.operands.get(*number).unwrap_or(expr),
            _ => expr,
        }
    }

    fn column(self, expr: &'e Expr) -> Option<usize> {
        (self.column)(self.resolve(expr).column()?)
    }

    /// Returns an expression if it has one value for the whole scan and can be evaluated outside the condition.
    fn value(self, expr: &'e Expr) -> Option<&'e Expr> {
        let expr = self.resolve(expr);
        let has_operand = !self.operands.is_empty()
            && walk::any_expression(expr, |it| matches!(it, Expr::Operand(..)));
        let is_fixed = !references::uses_row(expr) && references::is_repeatable(expr);
        (is_fixed && !has_operand && references::is_shallow(expr)).then_some(expr)
    }
}

/// Returns whether two row-independent expressions are known to have the same value.
fn is_same_value(left: &Expr, right: &Expr) -> bool {
    match (left, right) {
        (Expr::Literal(left, _), Expr::Literal(right, _)) => {
            Scalar::of(left).is_some() && Scalar::of(left) == Scalar::of(right)
        }
        (Expr::Parameter(left, _), Expr::Parameter(right, _)) => left == right,
        (Expr::Outer { depth, column, .. }, Expr::Outer { depth: other, column: its, .. }) => {
            (depth, column) == (other, its)
        }
        _ => std::ptr::eq(left, right),
    }
}

impl Term<&Expr> {
    /// Compiles the values.
    pub(super) fn compile(
        &self,
        compile: &mut dyn FnMut(&Expr) -> Result<Compiled>,
    ) -> Result<Term<Compiled>> {
        Ok(match self {
            Self::Compare(column, comparison, value) => {
                Term::Compare(*column, *comparison, compile(value)?)
            }
            Self::In(column, values) => {
                Term::In(*column, values.iter().map(|it| compile(it)).collect::<Result<_>>()?)
            }
            Self::Is(column, value) => Term::Is(*column, *value),
            Self::IsNull(column) => Term::IsNull(*column),
            Self::IsNotNull(column) => Term::IsNotNull(*column),
            Self::Any(branches) => {
                let branch =
                    |terms: &Vec<Self>| terms.iter().map(|it| it.compile(compile)).collect();
                Term::Any(branches.iter().map(branch).collect::<Result<_>>()?)
            }
        })
    }
}

impl Term<Compiled> {
    /// Evaluates the values. Returns `None` if that fails: the scan must then evaluate its filter row by row, which
    /// raises the error only if a row reaches it.
    pub(super) fn predicate(&self, env: &Env<'_>) -> Option<Predicate> {
        let (column, test) = match self {
            Self::Compare(column, comparison, value) => {
                (column, compared(*comparison, &*value.eval(&[], env).ok()?)?)
            }
            Self::In(column, values) => {
                let mut scalars = Vec::with_capacity(values.len());
                for value in values {
                    let value = value.eval(&[], env).ok()?;
                    let elements = match &*value {
                        Datum::Array(array) => array.elements.as_slice(),
                        value => std::slice::from_ref(value),
                    };
                    for element in elements.iter().filter(|it| !it.is_null()) {
                        scalars.push(Scalar::of(element)?);
                    }
                }
                (column, Test::In(scalars))
            }
            Self::Is(column, value) => (column, compared(Comparison::Equal, &Datum::Bool(*value))?),
            Self::IsNull(column) => (column, Test::IsNull),
            Self::IsNotNull(column) => (column, Test::IsNotNull),
            Self::Any(branches) => {
                let branch = |terms: &Vec<Self>| terms.iter().map(|it| it.predicate(env)).collect();
                return Some(Predicate::Any(branches.iter().map(branch).collect::<Option<_>>()?));
            }
        };
        Some(Predicate::Column(*column, test))
    }
}

/// Returns the test for a comparison with `value`, or `None` if no packed column has the value's type.
pub(super) fn compared(comparison: Comparison, value: &Datum) -> Option<Test> {
    Some(match value {
        Datum::Null => Test::In(Vec::new()),
        value => Test::Compare(comparison, Scalar::of(value)?),
    })
}
