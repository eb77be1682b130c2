//! Compiled expressions and their row-by-row evaluation.
//!
//! Compared with [`crate::plan::Expr`], a [`Compiled`] expression has parameters and statement-level constants folded
//! in, compares built-in types without a function call, hashes constant lists, and holds subqueries as operator trees.
//! Column values are borrowed, so comparing a column allocates nothing.

mod array;
pub(crate) mod comparison;
mod compile;
mod operands;
pub(crate) mod record;
mod repeated_array;
pub(crate) mod subquery;

use std::borrow::Cow;

use comparison::Comparison;
pub(crate) use compile::{Host, NESTING_MAX, comparable, compile, too_complex};
use repeated_array::RepeatedArray;
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::functions::{CompareFn, ScalarFunction};
use rotabase_values::{Datum, PgType};
use smallvec::SmallVec;
pub(crate) use subquery::SubqueryValue;

use crate::exec::environment::Env;
use crate::exec::key::{compare, equal};
use crate::exec::row_table::RowTable;

/// The longest list whose evaluation over one row does not check for cancellation.
const UNCHECKED_ITEMS_MAX: usize = 16;

/// An expression ready to be evaluated.
#[derive(Debug)]
pub(crate) enum Compiled {
    Constant(Datum),
    /// A parameter reference, used if the expression is compiled once for many executions.
    Parameter(usize),
    Column(usize),
    Outer {
        depth: usize,
        column: usize,
    },
    Call(Box<CompiledCall>),
    Compare(Box<CompiledComparison>),
    And(Box<[Compiled]>),
    Or(Box<[Compiled]>),
    Not(Box<Compiled>),
    IsNull {
        input: Box<Compiled>,
        negated: bool,
    },
    IsBool {
        input: Box<Compiled>,
        value: bool,
        negated: bool,
    },
    IsDistinct {
        left: Box<Compiled>,
        right: Box<Compiled>,
        negated: bool,
    },
    Case {
        branches: Box<[(Compiled, Compiled)]>,
        otherwise: Box<Compiled>,
    },
    Coalesce(Box<[Compiled]>),
    Extreme {
        inputs: Box<[Compiled]>,
        greatest: bool,
        order: CompareFn,
    },
    Array {
        elements: Box<[Compiled]>,
        element: PgType,
        nested: bool,
    },
    Subscript {
        array: Box<Compiled>,
        indexes: Box<[Compiled]>,
    },
    Slice {
        array: Box<Compiled>,
        bounds: Box<[(Option<Compiled>, Option<Compiled>)]>,
    },
    Row(Box<[(PgType, Compiled)]>),
    Field {
        record: Box<Compiled>,
        field: usize,
    },
    Quantified(Box<CompiledQuantified>),
    InList {
        input: Box<Compiled>,
        items: Box<[Compiled]>,
        negated: bool,
    },
    /// `[NOT] IN` with a list of constants that is held in a hash set.
    InSet(Box<CompiledSet>),
    Subquery(Box<SubqueryValue>),
    Let {
        operands: Box<[Compiled]>,
        body: Box<Compiled>,
    },
    Operand(usize),
}

/// A function call, made through the function's entry in the registry.
#[derive(Debug)]
pub(crate) struct CompiledCall {
    function: &'static ScalarFunction,
    arguments: Box<[Compiled]>,
    position: Option<usize>,
}

/// A comparison in the default order of the operands' type, evaluated without a function call.
#[derive(Debug)]
pub(crate) struct CompiledComparison {
    pub(crate) comparison: Comparison,
    pub(crate) left: Compiled,
    pub(crate) right: Compiled,
}

/// `left op ANY/ALL (array)`.
#[derive(Debug)]
pub(crate) struct CompiledQuantified {
    left: Compiled,
    operator: &'static ScalarFunction,
    comparison: Option<Comparison>,
    array: Compiled,
    all: bool,
    /// For `= ANY` and `<> ALL`, the hash set of an array that many rows share.
    repeated: Option<RepeatedArray>,
}

/// `input [NOT] IN (constants)`, evaluated by a lookup in a hash set of the non-null constants.
#[derive(Debug)]
pub(crate) struct CompiledSet {
    input: Compiled,
    set: RowTable,
    has_null: bool,
    negated: bool,
}

impl Compiled {
    /// Evaluates the expression over a row.
    #[inline]
    pub(crate) fn eval<'a>(&'a self, row: &'a [Datum], env: &Env<'a>) -> Result<Cow<'a, Datum>> {
        match self.leaf(row) {
            Some(value) => Ok(Cow::Borrowed(value)),
            None => self.compute(row, env),
        }
    }

    /// Returns the value of a column or a constant. Most operands are leaves, and this path has no call and no error.
    #[inline]
    fn leaf<'a>(&'a self, row: &'a [Datum]) -> Option<&'a Datum> {
        match self {
            Self::Column(column) => Some(&row[*column]),
            Self::Constant(value) => Some(value),
            _ => None,
        }
    }

    fn compute<'a>(&'a self, row: &'a [Datum], env: &Env<'a>) -> Result<Cow<'a, Datum>> {
        match self {
            Self::Column(column) => Ok(Cow::Borrowed(&row[*column])),
            Self::Constant(value) => Ok(Cow::Borrowed(value)),
            Self::Outer { depth, column } => env.outer(*depth, *column).map(Cow::Borrowed),
            Self::Parameter(number) => parameter(env, *number).map(Cow::Borrowed),
            Self::Call(call) => call.eval(row, env).map(Cow::Owned),
            Self::Coalesce(inputs) => {
                check_before_list(inputs, env)?;
                for input in inputs {
                    let value = input.eval(row, env)?;
                    if !value.is_null() {
                        return Ok(value);
                    }
                }
                Ok(Cow::Owned(Datum::Null))
            }
            Self::Case { branches, otherwise } => {
                check_before_list(branches, env)?;
                for (condition, result) in branches {
                    if condition.test(row, env)? == Some(true) {
                        return result.eval(row, env);
                    }
                }
                otherwise.eval(row, env)
            }
            Self::Extreme { inputs, greatest, order } => {
                extreme(inputs, *greatest, *order, row, env)
            }
            Self::Array { elements, element, nested } => {
                array::construct(elements, *element, *nested, row, env).map(Cow::Owned)
            }
            Self::Subscript { array, indexes } => {
                array::subscript(array, indexes, row, env).map(Cow::Owned)
            }
            Self::Slice { array, bounds } => array::slice(array, bounds, row, env).map(Cow::Owned),
            Self::Row(fields) => record::construct(fields, row, env).map(Cow::Owned),
            Self::Field { record, field } => {
                let record = record.eval(row, env)?;
                let Datum::Record(fields) = &*record else { return Ok(Cow::Owned(Datum::Null)) };
                Ok(Cow::Owned(fields.get(*field).map_or(Datum::Null, |(_, value)| value.clone())))
            }
            Self::Subquery(subquery) => subquery.eval(row, env),
            Self::Let { operands, body } => {
                operands::eval_body(operands, body, row, env).map(Cow::Owned)
            }
            Self::Operand(number) => operands::operand(env, *number).map(Cow::Borrowed),
            _ => Ok(Cow::Owned(self.test(row, env)?.map_or(Datum::Null, Datum::Bool))),
        }
    }

    /// Evaluates a boolean expression over a row. `None` represents SQL null.
    pub(crate) fn test(&self, row: &[Datum], env: &Env<'_>) -> Result<Option<bool>> {
        match self {
            Self::Compare(it) => it.test(row, env),
            Self::And(inputs) => junction(inputs, false, row, env),
            Self::Or(inputs) => junction(inputs, true, row, env),
            Self::Not(input) => Ok(input.test(row, env)?.map(|value| !value)),
            Self::IsNull { input, negated } => Ok(Some(is_null(&*input.eval(row, env)?, *negated))),
            Self::IsBool { input, value, negated } => {
                Ok(Some((input.test(row, env)? == Some(*value)) != *negated))
            }
            Self::IsDistinct { left, right, negated } => {
                let (left, right) = (left.eval(row, env)?, right.eval(row, env)?);
                Ok(Some(equal(&left, &right) == *negated))
            }
            Self::Quantified(it) => it.test(row, env),
            Self::InList { input, items, negated } => in_list(input, items, *negated, row, env),
            Self::InSet(it) => it.test(row, env),
            _ => match &*self.eval(row, env)? {
                Datum::Bool(value) => Ok(Some(*value)),
                Datum::Null => Ok(None),
                _ => Err(SqlError::internal("a condition is not of type boolean")),
            },
        }
    }

    /// Returns the value if the expression is a constant.
    pub(crate) fn constant(&self) -> Option<&Datum> {
        match self {
            Self::Constant(value) => Some(value),
            _ => None,
        }
    }

    /// Returns whether a condition is the constant false or null.
    pub(crate) fn is_never_true(&self) -> bool {
        self.constant().is_some_and(|value| !matches!(value, Datum::Bool(true)))
    }

    /// Returns the column number if the expression is a plain column reference.
    pub(crate) fn column(&self) -> Option<usize> {
        match self {
            Self::Column(column) => Some(*column),
            _ => None,
        }
    }
}

/// Evaluates several expressions over one row, appending their values.
pub(crate) fn eval_all(
    expressions: &[Compiled],
    row: &[Datum],
    env: &Env<'_>,
    out: &mut Vec<Datum>,
) -> Result<()> {
    for expression in expressions {
        match expression.leaf(row) {
            Some(value) => out.push(value.clone()),
            None => out.push(expression.compute(row, env)?.into_owned()),
        }
    }
    Ok(())
}

impl CompiledCall {
    fn eval(&self, row: &[Datum], env: &Env<'_>) -> Result<Datum> {
        if let [argument] = &*self.arguments {
            let value = argument.eval(row, env)?;
            return self.apply(std::slice::from_ref(&*value), env);
        }
        if let [first, second] = &*self.arguments {
            let values = [first.eval(row, env)?.into_owned(), second.eval(row, env)?.into_owned()];
            return self.apply(&values, env);
        }
        let mut values: SmallVec<Datum, 4> = SmallVec::with_capacity(self.arguments.len());
        for argument in &self.arguments {
            values.push(argument.eval(row, env)?.into_owned());
        }
        self.apply(&values, env)
    }

    fn apply(&self, values: &[Datum], env: &Env<'_>) -> Result<Datum> {
        if self.function.strict && values.iter().any(Datum::is_null) {
            return Ok(Datum::Null);
        }
        env.statement.call(self.function, values).map_err(|it| it.at(self.position))
    }
}

impl CompiledComparison {
    #[inline]
    fn test(&self, row: &[Datum], env: &Env<'_>) -> Result<Option<bool>> {
        if let (Some(left), Some(right)) = (self.left.leaf(row), self.right.leaf(row)) {
            return Ok(self.apply(left, right));
        }
        Ok(self.apply(&*self.left.eval(row, env)?, &*self.right.eval(row, env)?))
    }

    #[inline]
    fn apply(&self, left: &Datum, right: &Datum) -> Option<bool> {
        (!left.is_null() && !right.is_null()).then(|| self.comparison.holds(compare(left, right)))
    }
}

impl CompiledQuantified {
    fn test(&self, row: &[Datum], env: &Env<'_>) -> Result<Option<bool>> {
        let array = self.array.eval(row, env)?;
        let Datum::Array(array) = &*array else { return Ok(None) };
        let left = self.left.eval(row, env)?;
        match self.repeated.as_ref().and_then(|it| it.contains(array, &left, env)) {
            Some(Datum::Bool(found)) => return Ok(Some(found != self.all)),
            Some(_) => return Ok(None),
            None => {}
        }
        check_before_list(&array.elements, env)?;
        let mut unknown = false;
        for element in &array.elements {
            match apply_operator(self.operator, self.comparison, &left, element, env)? {
                None => unknown = true,
                Some(value) if value != self.all => return Ok(Some(value)),
                Some(_) => {}
            }
        }
        Ok(if unknown { None } else { Some(self.all) })
    }
}

/// Applies a comparison operator to two values. `None` represents SQL null.
pub(crate) fn apply_operator(
    operator: &'static ScalarFunction,
    comparison: Option<Comparison>,
    left: &Datum,
    right: &Datum,
    env: &Env<'_>,
) -> Result<Option<bool>> {
    if operator.strict && (left.is_null() || right.is_null()) {
        return Ok(None);
    }
    if let Some(comparison) = comparison {
        return Ok(Some(comparison.holds(compare(left, right))));
    }
    match env.statement.call(operator, &[left.clone(), right.clone()])? {
        Datum::Bool(value) => Ok(Some(value)),
        Datum::Null => Ok(None),
        _ => Err(SqlError::internal("a comparison operator returned a non-boolean value")),
    }
}

impl CompiledSet {
    fn test(&self, row: &[Datum], env: &Env<'_>) -> Result<Option<bool>> {
        let value = self.input.eval(row, env)?;
        if value.is_null() {
            return Ok(if self.set.len() == 0 && !self.has_null {
                Some(self.negated)
            } else {
                None
            });
        }
        if self.set.find(std::slice::from_ref(&*value)).is_some() {
            return Ok(Some(!self.negated));
        }
        Ok(if self.has_null { None } else { Some(self.negated) })
    }
}

/// Checks for cancellation before a long list. Operators check only between batches, which is too seldom if each row
/// evaluates thousands of items.
#[inline]
fn check_before_list<T>(items: &[T], env: &Env<'_>) -> Result<()> {
    if items.len() > UNCHECKED_ITEMS_MAX { env.check() } else { Ok(()) }
}

/// Evaluates `AND` or `OR`. `decisive` is the value that short-circuits: false for `AND`, true for `OR`.
fn junction(
    inputs: &[Compiled],
    decisive: bool,
    row: &[Datum],
    env: &Env<'_>,
) -> Result<Option<bool>> {
    check_before_list(inputs, env)?;
    let mut unknown = false;
    for input in inputs {
        match input.test(row, env)? {
            Some(value) if value == decisive => return Ok(Some(decisive)),
            Some(_) => {}
            None => unknown = true,
        }
    }
    Ok(if unknown { None } else { Some(!decisive) })
}

fn in_list(
    input: &Compiled,
    items: &[Compiled],
    negated: bool,
    row: &[Datum],
    env: &Env<'_>,
) -> Result<Option<bool>> {
    let value = input.eval(row, env)?;
    if value.is_null() {
        return Ok(None);
    }
    check_before_list(items, env)?;
    let mut unknown = false;
    for item in items {
        let item = item.eval(row, env)?;
        if item.is_null() {
            unknown = true;
        } else if equal(&value, &item) {
            return Ok(Some(!negated));
        }
    }
    Ok(if unknown { None } else { Some(negated) })
}

fn extreme<'a>(
    inputs: &'a [Compiled],
    greatest: bool,
    compare: CompareFn,
    row: &'a [Datum],
    env: &Env<'a>,
) -> Result<Cow<'a, Datum>> {
    check_before_list(inputs, env)?;
    let mut best: Option<Cow<'a, Datum>> = None;
    for input in inputs {
        let value = input.eval(row, env)?;
        if value.is_null() {
            continue;
        }
        let better = best.as_ref().is_none_or(|best| {
            let order = compare(&value, best);
            if greatest { order.is_gt() } else { order.is_lt() }
        });
        if better {
            best = Some(value);
        }
    }
    Ok(best.unwrap_or(Cow::Owned(Datum::Null)))
}

/// Evaluates `IS [NOT] NULL`. For a record, the test must hold for every field.
fn is_null(value: &Datum, negated: bool) -> bool {
    match value {
        Datum::Record(fields) => fields.iter().all(|(_, field)| field.is_null() != negated),
        _ => value.is_null() != negated,
    }
}

fn parameter<'a>(env: &Env<'a>, number: usize) -> Result<&'a Datum> {
    env.statement.context.parameters.get(number).ok_or_else(|| missing_parameter(number))
}

fn missing_parameter(number: usize) -> SqlError {
    error!(UNDEFINED_PARAMETER, "there is no parameter ${}", number + 1)
}
