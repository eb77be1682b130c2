//! Compiles an [`Expr`] into a [`Compiled`] expression, folding constants and hashing long constant lists.

use std::borrow::Cow;
use std::collections::BTreeMap;

use rotabase_values::compare::compare;
use rotabase_values::error::{Result, SqlError, bail, error};
use rotabase_values::functions::{ScalarFunction, Volatility, registry};
use rotabase_values::{Datum, PgType};

use crate::exec::environment::{Env, ExecState};
use crate::exec::expression::comparison::{Comparison, comparison};
use crate::exec::expression::repeated_array::RepeatedArray;
use crate::exec::expression::{
    Compiled, CompiledCall, CompiledComparison, CompiledQuantified, CompiledSet, SubqueryValue,
    missing_parameter,
};
use crate::exec::row_table::RowTable;
use crate::plan::{Call, Expr, Subquery};

/// The maximum nesting depth of plans and expressions. Deeper nesting fails with 54001. The value keeps unoptimised
/// builds within [`crate::exec::EXEC_STACK_BYTES`].
pub(crate) const NESTING_MAX: usize = 1500;

/// The minimum length at which a list of constants is turned into a hash set.
const SET_ITEMS_MIN: usize = 8;

/// The caller of the compiler, which supplies the statement and compiles subqueries.
pub(crate) trait Host {
    /// Returns the statement if the expression is compiled for a single execution. Its parameters then become
    /// constants.
    fn statement(&self) -> Option<&ExecState>;
    /// Compiles a subquery.
    fn subquery(&mut self, subquery: &Subquery, depth: usize) -> Result<SubqueryValue>;
}

/// Compiles an expression at nesting level `depth`.
pub(crate) fn compile(expr: &Expr, host: &mut dyn Host, depth: usize) -> Result<Compiled> {
    if depth > NESTING_MAX {
        return Err(too_complex());
    }
    if let Some(statement) = host.statement() {
        statement.context.eval.cancel.check()?;
    }
    let depth = depth + 1;
    let boxed = |expr: &Expr, host: &mut dyn Host| compile(expr, host, depth).map(Box::new);
    Ok(match expr {
        Expr::Literal(value, _) => Compiled::Constant(value.clone()),
        Expr::Parameter(number, _) => parameter(*number, host)?,
        Expr::Column(column, _) => Compiled::Column(*column),
        Expr::Outer { depth, column, .. } => Compiled::Outer { depth: *depth, column: *column },
        Expr::Call(it) => call(it, host, depth)?,
        Expr::And(inputs) => junction(inputs, false, host, depth)?,
        Expr::Or(inputs) => junction(inputs, true, host, depth)?,
        Expr::Not(input) => Compiled::Not(boxed(input, host)?),
        Expr::IsNull(input) => Compiled::IsNull { input: boxed(input, host)?, negated: false },
        Expr::IsNotNull(input) => Compiled::IsNull { input: boxed(input, host)?, negated: true },
        Expr::IsBool { input, value, negated } => {
            Compiled::IsBool { input: boxed(input, host)?, value: *value, negated: *negated }
        }
        Expr::IsDistinct { left, right, negated } => Compiled::IsDistinct {
            left: boxed(&comparable(left), host)?,
            right: boxed(&comparable(right), host)?,
            negated: *negated,
        },
        Expr::Case { branches, otherwise, .. } => {
            let branches = branches.iter().map(|(condition, result)| {
                Ok((compile(condition, host, depth)?, compile(result, host, depth)?))
            });
            Compiled::Case {
                branches: branches.collect::<Result<_>>()?,
                otherwise: boxed(otherwise, host)?,
            }
        }
        Expr::Coalesce(inputs, _) => Compiled::Coalesce(all(inputs, host, depth)?),
        Expr::Extreme { inputs, greatest, ty } => Compiled::Extreme {
            inputs: all(inputs, host, depth)?,
            greatest: *greatest,
            order: compare(*ty),
        },
        Expr::Array { elements, ty } => array(elements, *ty, host, depth)?,
        Expr::Subscript { array, indexes, .. } => {
            Compiled::Subscript { array: boxed(array, host)?, indexes: all(indexes, host, depth)? }
        }
        Expr::Slice { array, bounds, .. } => slice(array, bounds, host, depth)?,
        Expr::Row(fields) => {
            let fields = fields.iter().map(|field| Ok((field.ty(), compile(field, host, depth)?)));
            Compiled::Row(fields.collect::<Result<_>>()?)
        }
        Expr::Field { record, field, .. } => {
            Compiled::Field { record: boxed(record, host)?, field: *field }
        }
        Expr::Quantified { left, operator, array, all } => {
            quantified(left, operator, array, *all, host, depth)?
        }
        Expr::InList { input, items, negated } => in_list(input, items, *negated, host, depth)?,
        Expr::Subquery(subquery) => Compiled::Subquery(Box::new(host.subquery(subquery, depth)?)),
        Expr::Let { operands, body } => {
            Compiled::Let { operands: all(operands, host, depth)?, body: boxed(body, host)? }
        }
        Expr::Operand(number, _) => Compiled::Operand(*number),
        Expr::Grouping(_) => bail!(INTERNAL_ERROR, "GROUPING was not resolved before execution"),
    })
}

/// Makes an expression's values comparable as keys. A `character` value is cast to `text`, which strips its
/// insignificant trailing spaces.
pub(crate) fn comparable(expr: &Expr) -> Cow<'_, Expr> {
    let cast = || registry::cast(PgType::Bpchar, PgType::Text)?.function;
    match (expr.ty() == PgType::Bpchar).then(cast).flatten() {
        cast @ Some(_) => Cow::Owned(expr.clone().converted(cast)),
        None => Cow::Borrowed(expr),
    }
}

/// Returns the error for nesting too deep for [`crate::exec::EXEC_STACK_BYTES`].
pub(crate) fn too_complex() -> SqlError {
    error!(STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
        .with_hint("Nest expressions and subqueries less deeply.")
}

fn all(expressions: &[Expr], host: &mut dyn Host, depth: usize) -> Result<Box<[Compiled]>> {
    expressions.iter().map(|expr| compile(expr, host, depth)).collect()
}

fn parameter(number: usize, host: &dyn Host) -> Result<Compiled> {
    let Some(statement) = host.statement() else { return Ok(Compiled::Parameter(number)) };
    let value =
        statement.context.parameters.get(number).ok_or_else(|| missing_parameter(number))?;
    Ok(Compiled::Constant(value.clone()))
}

fn call(call: &Call, host: &mut dyn Host, depth: usize) -> Result<Compiled> {
    let arguments = all(&call.arguments, host, depth)?;
    let foldable = call.function.volatility != Volatility::Volatile
        && arguments.iter().all(|argument| argument.constant().is_some());
    let compiled = match comparison(call.function) {
        Some(comparison) if call.function.strict => {
            let [left, right] = <[Compiled; 2]>::try_from(arguments.into_vec())
                .map_err(|_| SqlError::internal("a comparison takes two arguments"))?;
            Compiled::Compare(Box::new(CompiledComparison { comparison, left, right }))
        }
        _ => Compiled::Call(Box::new(CompiledCall {
            function: call.function,
            arguments,
            position: call.position,
        })),
    };
    Ok(if foldable { fold(compiled, host) } else { compiled })
}

/// Folds an expression with constant arguments into a constant. The expression is kept if the host has no statement. It
/// is also kept if evaluation fails, because execution may never reach it.
fn fold(compiled: Compiled, host: &dyn Host) -> Compiled {
    let Some(statement) = host.statement() else { return compiled };
    let folded = compiled.eval(&[], &Env::new(statement)).map(std::borrow::Cow::into_owned);
    folded.map_or(compiled, Compiled::Constant)
}

fn junction(
    inputs: &[Expr],
    decisive: bool,
    host: &mut dyn Host,
    depth: usize,
) -> Result<Compiled> {
    let mut kept = Vec::with_capacity(inputs.len());
    for input in inputs {
        let input = compile(input, host, depth)?;
        match input {
            Compiled::Constant(Datum::Bool(value)) if value != decisive => {}
            Compiled::Constant(Datum::Bool(_)) if kept.is_empty() => return Ok(input),
            _ => kept.push(input),
        }
    }
    if let Some(statement) = host.statement()
        && kept.len() >= SET_ITEMS_MIN
    {
        kept = hash_comparisons(kept, decisive, statement)?;
    }
    Ok(match kept.len() {
        0 => Compiled::Constant(Datum::Bool(!decisive)),
        1 => kept.remove(0),
        _ if decisive => Compiled::Or(kept.into()),
        _ => Compiled::And(kept.into()),
    })
}

/// Replaces `x = 1 OR x = 2 OR ..` by one lookup in a set, and likewise `x <> 1 AND x <> 2 AND ..`, for each column
/// with at least [`SET_ITEMS_MIN`] such comparisons. The lookup takes the position of the first comparison of its
/// column.
fn hash_comparisons(
    inputs: Vec<Compiled>,
    is_disjunction: bool,
    statement: &ExecState,
) -> Result<Vec<Compiled>> {
    let wanted = if is_disjunction { Comparison::Equal } else { Comparison::NotEqual };
    let mut by_column: BTreeMap<usize, Vec<Datum>> = BTreeMap::new();
    for (column, constant) in inputs.iter().filter_map(|it| column_and_constant(it, wanted)) {
        by_column.entry(column).or_default().push(constant.clone());
    }
    by_column.retain(|_, constants| constants.len() >= SET_ITEMS_MIN);
    let mut kept = Vec::new();
    for input in inputs {
        let column = column_and_constant(&input, wanted).map(|(column, _)| column);
        match column.and_then(|column| Some((column, by_column.get_mut(&column)?))) {
            Some((_, constants)) if constants.is_empty() => {}
            Some((column, constants)) => {
                let constants = std::mem::take(constants);
                kept.push(set(Compiled::Column(column), &constants, !is_disjunction, statement)?);
            }
            None => kept.push(input),
        }
    }
    Ok(kept)
}

/// Returns the column number and the constant if `input` compares a column with a constant using the operator `wanted`.
fn column_and_constant(input: &Compiled, wanted: Comparison) -> Option<(usize, &Datum)> {
    match input {
        Compiled::Compare(it) if it.comparison == wanted => {
            let forward = it.left.column().zip(it.right.constant());
            forward.or_else(|| it.right.column().zip(it.left.constant()))
        }
        _ => None,
    }
}

fn array(elements: &[Expr], ty: PgType, host: &mut dyn Host, depth: usize) -> Result<Compiled> {
    let nested = elements.first().is_some_and(|first| first.ty().element().is_some());
    let element =
        ty.element().ok_or_else(|| SqlError::internal(format!("{ty:?} is not an array type")))?;
    let elements = all(elements, host, depth)?;
    let foldable = elements.iter().all(|element| element.constant().is_some());
    let compiled = Compiled::Array { elements, element, nested };
    Ok(if foldable { fold(compiled, host) } else { compiled })
}

fn slice(
    array: &Expr,
    bounds: &[(Option<Expr>, Option<Expr>)],
    host: &mut dyn Host,
    depth: usize,
) -> Result<Compiled> {
    let array = Box::new(compile(array, host, depth)?);
    let mut bound = |it: &Option<Expr>| it.as_ref().map(|it| compile(it, host, depth)).transpose();
    let bounds = bounds.iter().map(|(lower, upper)| Ok((bound(lower)?, bound(upper)?)));
    Ok(Compiled::Slice { array, bounds: bounds.collect::<Result<_>>()? })
}

fn quantified(
    left: &Expr,
    operator: &'static ScalarFunction,
    array: &Expr,
    all: bool,
    host: &mut dyn Host,
    depth: usize,
) -> Result<Compiled> {
    use Comparison::{Equal, NotEqual};
    let left = compile(left, host, depth)?;
    let array = compile(array, host, depth)?;
    let comparison = if operator.strict { comparison(operator) } else { None };
    // `= ANY` and `<> ALL` of a constant array are `IN` and `NOT IN`.
    let negated = match (comparison, all) {
        (Some(Equal), false) => Some(false),
        (Some(NotEqual), true) => Some(true),
        _ => None,
    };
    if let (Some(negated), Some(Datum::Array(constants)), Some(statement)) =
        (negated, array.constant(), host.statement())
        && constants.elements.len() >= SET_ITEMS_MIN
    {
        return set(left, &constants.elements, negated, statement);
    }
    Ok(Compiled::Quantified(Box::new(CompiledQuantified {
        left,
        operator,
        comparison,
        array,
        all,
        repeated: negated.map(|_| RepeatedArray::default()),
    })))
}

fn in_list(
    input: &Expr,
    items: &[Expr],
    negated: bool,
    host: &mut dyn Host,
    depth: usize,
) -> Result<Compiled> {
    let input = compile(&comparable(input), host, depth)?;
    let items = items.iter().map(|item| compile(&comparable(item), host, depth));
    let items = items.collect::<Result<Box<[Compiled]>>>()?;
    if let Some(statement) = host.statement()
        && items.len() >= SET_ITEMS_MIN
        && let Some(constants) =
            items.iter().map(|item| item.constant().cloned()).collect::<Option<Vec<_>>>()
    {
        return set(input, &constants, negated, statement);
    }
    Ok(Compiled::InList { input: Box::new(input), items, negated })
}

fn set(
    input: Compiled,
    constants: &[Datum],
    negated: bool,
    statement: &ExecState,
) -> Result<Compiled> {
    let mut set = RowTable::new(1, statement);
    let mut has_null = false;
    for constant in constants {
        if constant.is_null() {
            has_null = true;
        } else {
            set.insert(std::slice::from_ref(constant))?;
        }
    }
    Ok(Compiled::InSet(Box::new(CompiledSet { input, set, has_null, negated })))
}
