//! Evaluates the values in conditions at planning time, for estimates only. A plan never contains the results.

use std::sync::{Arc, LazyLock};

use rotabase_projection::statistics::{float, seconds};
use rotabase_values::context::{Cancel, EvalContext, Settings, Sources};
use rotabase_values::datetime::DAY;
use rotabase_values::functions::Volatility;
use rotabase_values::{Datum, PgType};

use crate::optimize::predicate::is_temporal;
use crate::plan::{Call, Expr, SetCall};

/// The deepest expression that is evaluated.
const DEPTH_MAX: usize = 32;

/// The clock and random source of [`CONTEXT`]. They are never used, because volatile functions are not evaluated.
#[derive(Debug)]
struct NoSources;

impl Sources for NoSources {
    fn now_microseconds(&self) -> i64 {
        0
    }

    fn random(&self) -> u64 {
        0
    }
}

/// The work of a call that the planner makes, which it cannot cancel. That allows arguments of up to 1 kB.
const STEPS_MAX: usize = 1024;

/// A session with default settings. The real time zone would move a bound by hours at most.
static CONTEXT: LazyLock<EvalContext> = LazyLock::new(|| EvalContext {
    settings: Arc::new(Settings::default()),
    transaction_time: 0,
    statement_time: 0,
    sources: Arc::new(NoSources),
    cancel: Cancel::default(),
});

/// Returns the value of an expression that consists of constants and cheap functions.
pub(in crate::optimize) fn constant(expr: &Expr) -> Option<Datum> {
    evaluate(expr, None, DEPTH_MAX)
}

/// Like [`constant`], but assumes `guess` for parameters, outer columns, subqueries and the current time. Evaluating
/// both bounds of a range with one guess reveals the width of a range such as `$1 .. $1 + '1 day'`.
pub(super) fn assuming(expr: &Expr, guess: &Datum) -> Option<Datum> {
    evaluate(expr, Some(guess), DEPTH_MAX)
}

fn evaluate(expr: &Expr, guess: Option<&Datum>, depth: usize) -> Option<Datum> {
    let call = match expr {
        Expr::Literal(value, _) => return Some(value.clone()).filter(|it| !it.is_null()),
        Expr::Call(call) if is_cheap(call) => call,
        _ => return converted(guess?, expr.ty()),
    };
    let depth = depth.checked_sub(1)?;
    let arguments = call.arguments.iter().map(|argument| evaluate(argument, guess, depth));
    let arguments = arguments.collect::<Option<Vec<_>>>()?;
    if call.function.cost.steps(&arguments) > STEPS_MAX {
        return None;
    }
    (call.function.call)(&CONTEXT, &arguments).ok().filter(|it| !it.is_null())
}

/// Whether a call is date or integer arithmetic that depends on neither the current time nor the catalog.
fn is_cheap(call: &Call) -> bool {
    let is_time = |ty: PgType| is_temporal(ty) || matches!(ty, PgType::Interval | PgType::Time);
    let is_number = |ty| matches!(ty, PgType::Int2 | PgType::Int4 | PgType::Int8 | PgType::Float8);
    let mut types = call.arguments.iter().map(Expr::ty);
    match call.function.volatility {
        Volatility::Volatile => false,
        Volatility::Stable => is_time(call.ty) && types.any(is_time),
        Volatility::Immutable => {
            is_time(call.ty) || (is_number(call.ty) && types.all(|it| is_number(it) || is_time(it)))
        }
    }
}

fn converted(guess: &Datum, ty: PgType) -> Option<Datum> {
    let microseconds = match (guess, ty) {
        (Datum::Int4(_), PgType::Int4) | (Datum::Int8(_), PgType::Int8) => {
            return Some(guess.clone());
        }
        (Datum::Date(days), _) => i64::from(*days).checked_mul(DAY)?,
        (Datum::TimestampTz(time), _) => *time,
        _ => return None,
    };
    Some(match ty {
        PgType::Date => Datum::Date(i32::try_from(microseconds.div_euclid(DAY)).ok()?),
        PgType::Timestamp => Datum::Timestamp(microseconds),
        PgType::TimestampTz => Datum::TimestampTz(microseconds),
        _ => return None,
    })
}

/// Returns the number of elements of an array expression, if it is evident.
pub(super) fn array_length(array: &Expr) -> Option<f64> {
    match array {
        Expr::Literal(Datum::Array(array), _) => Some(float(array.elements.len())),
        Expr::Array { elements, .. } => Some(float(elements.len())),
        // A call that returns an array is most likely a cast.
        Expr::Call(call) => array_length(call.arguments.first()?),
        _ => None,
    }
}

/// Returns an integer or a time as a number. A time is in seconds.
pub(in crate::optimize) fn number(value: &Datum) -> Option<f64> {
    Some(match value {
        Datum::Int4(number) => f64::from(*number),
        Datum::Int8(number) => seconds(*number) * 1e6,
        Datum::Timestamp(time) | Datum::TimestampTz(time) => seconds(*time),
        Datum::Interval(it) => {
            (f64::from(it.months) * 30.0 + f64::from(it.days)) * seconds(DAY)
                + seconds(it.microseconds)
        }
        _ => return None,
    })
}

/// Returns the number of rows of `unnest` or `generate_series`, if the arguments show it.
pub(super) fn set_rows(call: &SetCall) -> Option<f64> {
    let value = |expr: &Expr| number(&assuming(expr, &Datum::TimestampTz(0))?);
    match (call.function.name, &*call.arguments) {
        ("unnest", [array]) => array_length(array),
        ("generate_series", [first, last, step @ ..]) => {
            let step = step.first().map_or(Some(1.0), value)?;
            let is_comparable = constant(first).is_some() == constant(last).is_some();
            let steps = (value(last)? - value(first)?) / step;
            (is_comparable && steps.is_finite() && steps > 0.0).then_some(steps.floor() + 1.0)
        }
        _ => None,
    }
}
