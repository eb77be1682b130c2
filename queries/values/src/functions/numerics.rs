//! Functions on `numeric`: arithmetic, rounding, roots, powers and casts.

use num_bigint::BigInt;
use num_traits::Signed;

use super::define::f;
use super::integers::out_of_range;
use super::{Arguments, FunctionTable, ScalarFunction};
use crate::PgType::*;
use crate::error::{Result, SqlError, SqlState, division_by_zero, error};
use crate::numeric::{SCALE_MAX, compare, factorial, power_of_ten};
use crate::typmod::precision_and_scale;
use crate::{Datum, Numeric};

pub(super) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// Rounds a value to the scale in `typmod`, and fails if it exceeds the precision.
pub(super) fn fit(value: &Numeric, typmod: i32) -> Result<Numeric> {
    let Some((precision, scale)) = precision_and_scale(typmod) else { return Ok(value.clone()) };
    let overflow = |detail: String| {
        Err(error!(NUMERIC_VALUE_OUT_OF_RANGE, "numeric field overflow").with_detail(detail))
    };
    match value {
        Numeric::NaN => return Ok(Numeric::NaN),
        Numeric::Infinity | Numeric::NegativeInfinity => {
            return overflow(format!(
                "A field with precision {precision}, scale {scale} cannot hold an infinite value."
            ));
        }
        Numeric::Finite { .. } => {}
    }
    let rounded = value.round(i64::from(scale));
    let whole = precision - scale;
    let limit_holds = match &rounded {
        Numeric::Finite { coefficient, scale } => {
            coefficient.abs() < power_of_ten(scale.saturating_add_signed(whole))
        }
        _ => true,
    };
    if !limit_holds {
        let bound = if whole == 0 { "1".to_owned() } else { format!("10^{whole}") };
        return overflow(format!(
            "A field with precision {precision}, scale {scale} must round to an absolute value less than {bound}."
        ));
    }
    Ok(rounded)
}

/// Returns the number of the equal-width bucket that contains the operand.
fn width_bucket(arguments: &[Datum]) -> Result<Datum> {
    let invalid =
        |message: &str| SqlError::new(SqlState::INVALID_ARGUMENT_FOR_WIDTH_BUCKET, message);
    let (operand, low, high) =
        (arguments.numeric(0)?, arguments.numeric(1)?, arguments.numeric(2)?);
    let count = arguments.int4(3)?;
    if count <= 0 {
        return Err(invalid("count must be greater than zero"));
    }
    if operand.is_nan() || low.is_nan() || high.is_nan() {
        return Err(invalid("operand, lower bound, and upper bound cannot be NaN"));
    }
    if !matches!((low, high), (Numeric::Finite { .. }, Numeric::Finite { .. })) {
        return Err(invalid("lower and upper bounds must be finite"));
    }
    let order = compare(low, high);
    if order.is_eq() {
        return Err(invalid("lower bound cannot equal upper bound"));
    }
    let outside = |bound: &Numeric| compare(operand, bound);
    let found = if outside(low) == order {
        0
    } else if outside(high) != order {
        i64::from(count) + 1
    } else {
        let share = operand.sub(low)?.mul(&Numeric::from(i64::from(count)))?;
        share.div_trunc(&high.sub(low)?)?.to_integer(Int8)? + 1
    };
    i32::try_from(found).map(Datum::Int4).map_err(|_| out_of_range(Int4))
}

fn n(value: Result<Numeric>) -> Result<Datum> {
    value.map(Datum::from)
}

fn ten() -> Numeric {
    Numeric::new(BigInt::from(10), 0)
}

fn checked_div(a: &Numeric, b: &Numeric) -> Result<Datum> {
    if b.is_zero() && !a.is_nan() { Err(division_by_zero()) } else { n(a.div(b)) }
}

fn scale(value: &Numeric, places: u32) -> Datum {
    match value {
        Numeric::Finite { .. } => Datum::Int4(i32::try_from(places).unwrap_or(i32::MAX)),
        _ => Datum::Null,
    }
}

/// Returns the number of decimal places that `round` and `trunc` use for the scale argument `value`.
fn places(value: i32) -> i64 {
    i64::from(value).min(SCALE_MAX.into())
}

/// Whether `round` or `trunc` needs only a small power of ten.
fn has_few_places(arguments: &[Datum]) -> bool {
    !matches!(arguments, [_, Datum::Int4(places)] if places.unsigned_abs() > 100)
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &[
    f(1724, "numeric_add", &[Numeric, Numeric], Numeric, |_, a| n(a.numeric(0)?.add(a.numeric(1)?))).cheap(),
    f(1725, "numeric_sub", &[Numeric, Numeric], Numeric, |_, a| n(a.numeric(0)?.sub(a.numeric(1)?))).cheap(),
    f(1726, "numeric_mul", &[Numeric, Numeric], Numeric, |_, a| n(a.numeric(0)?.mul(a.numeric(1)?))).cheap(),
    f(1727, "numeric_div", &[Numeric, Numeric], Numeric, |_, a| checked_div(a.numeric(0)?, a.numeric(1)?)).cheap(),
    f(1729, "numeric_mod", &[Numeric, Numeric], Numeric, |_, a| n(a.numeric(0)?.rem(a.numeric(1)?))).cheap(),
    f(1728, "mod", &[Numeric, Numeric], Numeric, |_, a| n(a.numeric(0)?.rem(a.numeric(1)?))).cheap(),
    f(1980, "numeric_div_trunc", &[Numeric, Numeric], Numeric, |_, a| n(a.numeric(0)?.div_trunc(a.numeric(1)?))).cheap(),
    f(1973, "div", &[Numeric, Numeric], Numeric, |_, a| n(a.numeric(0)?.div_trunc(a.numeric(1)?))).cheap(),
    f(1771, "numeric_uminus", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.neg()))).cheap(),
    f(1915, "numeric_uplus", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.clone()))).cheap(),
    f(1704, "numeric_abs", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.abs()))).cheap(),
    f(1705, "abs", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.abs()))).cheap(),
    f(1706, "sign", &[Numeric], Numeric, |_, a| Ok(Datum::from(if a.numeric(0)?.is_nan() { Numeric::NaN } else { Numeric::from(i64::from(a.numeric(0)?.signum())) }))).cheap(),
    f(1707, "round", &[Numeric, Int4], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.round(places(a.int4(1)?))))).cheap_if(has_few_places),
    f(1708, "round", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.round(0)))).cheap_if(has_few_places),
    f(1709, "trunc", &[Numeric, Int4], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.trunc(places(a.int4(1)?))))).cheap_if(has_few_places),
    f(1710, "trunc", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.trunc(0)))).cheap_if(has_few_places),
    f(1711, "ceil", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.ceil()))).cheap(),
    f(2167, "ceiling", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.ceil()))).cheap(),
    f(1712, "floor", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.floor()))).cheap(),
    f(1731, "numeric_sqrt", &[Numeric], Numeric, |_, a| n(a.numeric(0)?.sqrt())),
    f(1730, "sqrt", &[Numeric], Numeric, |_, a| n(a.numeric(0)?.sqrt())),
    f(1733, "numeric_exp", &[Numeric], Numeric, |c, a| n(a.numeric(0)?.exp(&c.cancel))),
    f(1732, "exp", &[Numeric], Numeric, |c, a| n(a.numeric(0)?.exp(&c.cancel))),
    f(1735, "numeric_ln", &[Numeric], Numeric, |c, a| n(a.numeric(0)?.ln(&c.cancel))),
    f(1734, "ln", &[Numeric], Numeric, |c, a| n(a.numeric(0)?.ln(&c.cancel))),
    f(1737, "numeric_log", &[Numeric, Numeric], Numeric, |c, a| n(a.numeric(0)?.log(a.numeric(1)?, &c.cancel))),
    f(1736, "log", &[Numeric, Numeric], Numeric, |c, a| n(a.numeric(0)?.log(a.numeric(1)?, &c.cancel))),
    f(1741, "log", &[Numeric], Numeric, |c, a| n(ten().log(a.numeric(0)?, &c.cancel))),
    f(1481, "log10", &[Numeric], Numeric, |c, a| n(ten().log(a.numeric(0)?, &c.cancel))),
    f(1739, "numeric_power", &[Numeric, Numeric], Numeric, |c, a| n(a.numeric(0)?.power(a.numeric(1)?, &c.cancel))),
    f(2169, "power", &[Numeric, Numeric], Numeric, |c, a| n(a.numeric(0)?.power(a.numeric(1)?, &c.cancel))),
    f(1738, "pow", &[Numeric, Numeric], Numeric, |c, a| n(a.numeric(0)?.power(a.numeric(1)?, &c.cancel))),
    f(1376, "factorial", &[Int8], Numeric, |c, a| n(factorial(a.int8(0)?, &c.cancel))),
    f(5048, "gcd", &[Numeric, Numeric], Numeric, |c, a| n(a.numeric(0)?.gcd(a.numeric(1)?, &c.cancel))),
    f(5049, "lcm", &[Numeric, Numeric], Numeric, |c, a| n(a.numeric(0)?.lcm(a.numeric(1)?, &c.cancel))),
    f(3281, "scale", &[Numeric], Int4, |_, a| Ok(scale(a.numeric(0)?, a.numeric(0)?.scale()))).cheap(),
    f(5042, "min_scale", &[Numeric], Int4, |_, a| Ok(scale(a.numeric(0)?, a.numeric(0)?.scale_min()))).cheap(),
    f(5043, "trim_scale", &[Numeric], Numeric, |_, a| Ok(Datum::from(a.numeric(0)?.trimmed()))).cheap(),
    f(1764, "numeric_inc", &[Numeric], Numeric, |_, a| n(a.numeric(0)?.add(&Numeric::from(1_i64)))).cheap(),
    f(2170, "width_bucket", &[Numeric, Numeric, Numeric, Int4], Int4, |_, a| width_bucket(a)).cheap(),
    f(1767, "numeric_larger", &[Numeric, Numeric], Numeric, |_, a| Ok(a[usize::from(compare(a.numeric(0)?, a.numeric(1)?).is_lt())].clone())).cheap(),
    f(1766, "numeric_smaller", &[Numeric, Numeric], Numeric, |_, a| Ok(a[usize::from(compare(a.numeric(0)?, a.numeric(1)?).is_gt())].clone())).cheap(),
    f(1703, "numeric", &[Numeric, Int4], Numeric, |_, a| n(fit(a.numeric(0)?, a.int4(1)?))).cheap(),
    f(1782, "numeric", &[Int2], Numeric, |_, a| Ok(Datum::from(Numeric::from(i64::from(a.int2(0)?))))).cheap(),
    f(1740, "numeric", &[Int4], Numeric, |_, a| Ok(Datum::from(Numeric::from(i64::from(a.int4(0)?))))).cheap(),
    f(1781, "numeric", &[Int8], Numeric, |_, a| Ok(Datum::from(Numeric::from(a.int8(0)?)))).cheap(),
    f(1783, "int2", &[Numeric], Int2, |_, a| Ok(Datum::Int2(i16::try_from(a.numeric(0)?.to_integer( Int2)?).unwrap_or(0)))).cheap(),
    f(1744, "int4", &[Numeric], Int4, |_, a| Ok(Datum::Int4(i32::try_from(a.numeric(0)?.to_integer( Int4)?).unwrap_or(0)))).cheap(),
    f(1779, "int8", &[Numeric], Int8, |_, a| Ok(Datum::Int8(a.numeric(0)?.to_integer( Int8)?))).cheap(),
];
