//! The comparison operators of every type.

use std::cmp::Ordering;
use std::sync::LazyLock;

use super::bounds::{COMPARED_INSTANT, End, TIMES_OF_DATE};
use super::define::{Implementation, comparison, f};
use super::tables::comparisons::{self, ComparisonRow};
use super::{Arguments, FunctionTable, OperandOrder, ScalarFunction, registry};
use crate::PgType::{self, *};
use crate::compare::Comparison::{self, *};
use crate::compare::{any, array_values, is_comparable, is_ordered, padded, records};
use crate::context::EvalContext;
use crate::datetime::{DAY, TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY, zone};
use crate::error::{Result, SqlError, SqlState, error};
use crate::{ArrayValue, Datum};

pub(super) static TABLE: LazyLock<FunctionTable> =
    LazyLock::new(|| FunctionTable::scalars(&FUNCTIONS));

/// A comparison in the default order that replaces one in another order, so that its operands can be hashed and sorted.
#[derive(Clone, Copy, Debug)]
pub struct KeyComparison {
    /// The function that compares the converted operands.
    pub function: &'static ScalarFunction,
    /// The function that converts each operand, if it needs one. It accepts every value.
    pub conversions: [Option<&'static ScalarFunction>; 2],
}

impl KeyComparison {
    /// Returns the replacement of a comparison function, if it needs and has one.
    pub fn of(function: &ScalarFunction) -> Option<Self> {
        let (operator, order) = function.comparison?;
        let conversion: &'static ScalarFunction = match order {
            OperandOrder::Default | OperandOrder::Custom => return None,
            OperandOrder::Unpadded => registry::cast(Bpchar, Text)?.function?,
            OperandOrder::Datetime if function.arguments.contains(&TimestampTz) => {
                &COMPARED_INSTANT
            }
            OperandOrder::Datetime => TIMES_OF_DATE.at(End::Lower),
        };

        let (key, wanted) = (conversion.result, Some((operator, OperandOrder::Default)));
        let [left, right] = function.arguments else { return None };
        Some(Self {
            function: FUNCTIONS
                .iter()
                .find(|it| it.comparison == wanted && it.arguments == [key, key])?,
            conversions: [left, right].map(|ty| (*ty != key).then_some(conversion)),
        })
    }
}

/// Fails if `function` compares arrays of the type `ty`, and their elements lack that comparison. The binder must check
/// this, because a comparison in the default order runs without a call.
pub fn check_array_comparison(function: &ScalarFunction, ty: PgType) -> Result<()> {
    match (function.comparison, ty.element()) {
        (Some((operator, _)), Some(element)) => check_type(element, operator),
        _ => Ok(()),
    }
}

fn operands(arguments: &[Datum]) -> Result<(&Datum, &Datum)> {
    match arguments {
        [left, right] => Ok((left, right)),
        _ => Err(SqlError::internal("a comparison has two arguments")),
    }
}

/// Compares two arguments in the default order.
pub(super) fn by_default(_: &EvalContext, arguments: &[Datum], _: Comparison) -> Result<Ordering> {
    operands(arguments).map(|(left, right)| any(left, right))
}

fn of_characters(_: &EvalContext, arguments: &[Datum], _: Comparison) -> Result<Ordering> {
    operands(arguments).map(|(left, right)| padded(left, right))
}

/// Compares any two of `date`, `timestamp` and `timestamptz`. Local values use the session's time zone.
fn mixed(context: &EvalContext, arguments: &[Datum], _: Comparison) -> Result<Ordering> {
    let (left, right) = operands(arguments)?;
    let with_zone = matches!(left, Datum::TimestampTz(_)) || matches!(right, Datum::TimestampTz(_));
    let moment = |value: &Datum| {
        let local = match value {
            Datum::Date(i32::MIN) => return TIMESTAMP_MINUS_INFINITY,
            Datum::Date(i32::MAX) => return TIMESTAMP_INFINITY,
            Datum::TimestampTz(it) => return *it,
            Datum::Date(days) => i64::from(*days).saturating_mul(DAY).min(TIMESTAMP_INFINITY - 1),
            Datum::Timestamp(it) => *it,
            _ => return 0,
        };
        let finite = local != TIMESTAMP_INFINITY && local != TIMESTAMP_MINUS_INFINITY;
        if with_zone && finite { zone::to_utc(&context.settings.time_zone, local) } else { local }
    };
    Ok(moment(left).cmp(&moment(right)))
}

/// Returns the error for a type that lacks an equality operator or a comparison function.
pub(crate) fn no_operator(ty: PgType, what: &str) -> SqlError {
    error!(UNDEFINED_FUNCTION, "could not identify {what} for type {ty}")
}

/// Fails if the type lacks the equality or ordering that `operator` needs.
fn check_type(ty: PgType, operator: Comparison) -> Result<()> {
    let equality = matches!(operator, Equal | NotEqual);
    if equality && !is_comparable(ty) {
        return Err(no_operator(ty, "an equality operator"));
    }
    if !equality && !is_ordered(ty) {
        return Err(no_operator(ty, "a comparison function"));
    }
    Ok(())
}

fn of_records(_: &EvalContext, arguments: &[Datum], operator: Comparison) -> Result<Ordering> {
    let (left, right) = (arguments.record(0)?, arguments.record(1)?);
    let mismatch = |message: String| SqlError::new(SqlState::DATATYPE_MISMATCH, message);
    for (place, ((a, _), (b, _))) in left.iter().zip(right).enumerate() {
        if a != b && !(a.category() == b'S' && b.category() == b'S') {
            let message = format!(
                "cannot compare dissimilar column types {a} and {b} at record column {}",
                place + 1
            );
            return Err(mismatch(message));
        }
        check_type(*a, operator)?;
    }
    if left.len() != right.len() {
        return Err(mismatch(
            "cannot compare record types with different numbers of columns".to_owned(),
        ));
    }
    Ok(records(left, right))
}

fn of_arrays(_: &EvalContext, arguments: &[Datum], operator: Comparison) -> Result<Ordering> {
    let (left, right): (&ArrayValue, &ArrayValue) = (arguments.array(0)?, arguments.array(1)?);
    check_type(left.element, operator)?;
    Ok(array_values(left, right))
}

fn xid_integer(arguments: &[Datum], test: fn(Ordering) -> bool) -> Result<Datum> {
    Ok(Datum::Bool(test(arguments.oid(0)?.cmp(&arguments.int4(1)?.cast_unsigned()))))
}

/// Returns the [`Implementation`] of a [`Comparison`]. Each is a separate function, so that `$order` is inlined.
macro_rules! implementation {
    ($comparison:expr, $order:path) => {
        match $comparison {
            Equal => |c, a| Ok(Datum::Bool($order(c, a, Equal)?.is_eq())),
            NotEqual => |c, a| Ok(Datum::Bool($order(c, a, NotEqual)?.is_ne())),
            Less => |c, a| Ok(Datum::Bool($order(c, a, Less)?.is_lt())),
            LessOrEqual => |c, a| Ok(Datum::Bool($order(c, a, LessOrEqual)?.is_le())),
            Greater => |c, a| Ok(Datum::Bool($order(c, a, Greater)?.is_gt())),
            GreaterOrEqual => |c, a| Ok(Datum::Bool($order(c, a, GreaterOrEqual)?.is_ge())),
        }
    };
}

/// Defines the function of a comparison operator. The types of the operands determine the order.
fn function_of(row: &ComparisonRow) -> ScalarFunction {
    let comparison = row.comparison;
    let (order, call): (OperandOrder, Implementation) = match *row.arguments {
        [Bpchar, _] => (OperandOrder::Unpadded, implementation!(comparison, of_characters)),
        [AnyArray, _] => (OperandOrder::Default, implementation!(comparison, of_arrays)),
        [Record, _] => (OperandOrder::Custom, implementation!(comparison, of_records)),
        [left @ (Date | Timestamp | TimestampTz), right] if left != right => {
            (OperandOrder::Datetime, implementation!(comparison, mixed))
        }
        _ => (OperandOrder::Default, implementation!(comparison, by_default)),
    };
    let function = ScalarFunction {
        comparison: Some((comparison, order)),
        ..f(row.function_oid, row.operator.function, row.arguments, Bool, call)
    };
    let reads_time_zone = order == OperandOrder::Datetime && row.arguments.contains(&TimestampTz);
    if reads_time_zone { function.stable() } else { function }
}

/// The functions, sorted by the OIDs of their operators.
static FUNCTIONS: LazyLock<Vec<ScalarFunction>> = LazyLock::new(|| {
    let mut functions = vec![
        (352, comparison!(68, "xideq", Xid Equal Xid)),
        (353, f(1319, "xideqint4", &[Xid, Int4], Bool, |_, a| xid_integer(a, Ordering::is_eq))),
        (3315, comparison!(3308, "xidneq", Xid NotEqual Xid)),
        (3316, f(3309, "xidneqint4", &[Xid, Int4], Bool, |_, a| xid_integer(a, Ordering::is_ne))),
    ];
    functions.extend(comparisons::ROWS.iter().map(|row| (row.operator.oid, function_of(row))));
    functions.sort_by_key(|(operator, _)| *operator);
    functions.into_iter().map(|(_, function)| function.cheap()).collect()
});
