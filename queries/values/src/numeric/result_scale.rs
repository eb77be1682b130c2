//! The number of decimal places of an inexact result.
//!
//! A result gets about 16 significant digits, at least the scale of its operands, and at most 1,000 places. Its size is
//! estimated from the operands, so the number of significant digits varies: `1 / 3.0` has 20, and `4 / 3.0` has 17. The
//! estimates are therefore visible, and each rule here is fitted to the results of PostgreSQL 15.
//!
//! Several rules split a number into *groups* of four digits, counted from the decimal point: 12345.6 is `1|2345.6000`.

use num_bigint::BigInt;
use num_traits::{Signed, ToPrimitive, Zero};

use super::{digits_of, power_of_ten, small_power};
use crate::Numeric::{self, Finite};
use crate::float_casts::{to_f64, truncated};

/// The scale of a result between 1 and 10.
pub(super) const USUAL: u32 = 16;

/// The maximum scale of an inexact result.
const LARGEST: u32 = 1000;

/// The number of digits in a group.
const GROUP_DIGITS: i64 = 4;

/// Returns the scale of a result whose first digit is expected at `10^magnitude`.
fn for_magnitude(magnitude: i64, operand_scale: u32) -> u32 {
    let wanted = i64::from(USUAL).saturating_sub(magnitude).max(i64::from(operand_scale));
    u32::try_from(wanted).map_or(LARGEST, |it| it.min(LARGEST))
}

/// Returns the scale of `dividend / divisor`.
///
/// Only the first group of each operand counts. The quotient is expected to start at the difference of their positions
/// if the dividend's group is the greater one, and otherwise one group lower. Thus `4 / 3` has 16 places, and `3 / 3`
/// has 20.
pub(super) fn of_quotient(dividend: &Numeric, divisor: &Numeric) -> u32 {
    let (above, below) = (Leading::of(dividend, 1), Leading::of(divisor, 1));
    let lowered = if above.digits > below.digits { 0 } else { GROUP_DIGITS };
    for_magnitude(above.exponent - below.exponent - lowered, dividend.scale().max(divisor.scale()))
}

/// Returns the scale of a square root. It is 15 from 1 to 9999, and falls by 2 with each further group.
pub(super) fn of_root(radicand: &Numeric) -> u32 {
    for_magnitude(Leading::of(radicand, 1).exponent / 2 + 1, radicand.scale())
}

/// Returns the scale of `ln(argument)`.
pub(super) fn of_ln(argument: &Numeric) -> u32 {
    for_magnitude(ln_magnitude(argument), argument.scale())
}

/// Returns the scale of `log(base, argument)`, which is the quotient of two natural logarithms.
pub(super) fn of_log(base: &Numeric, argument: &Numeric) -> u32 {
    for_magnitude(ln_magnitude(argument) - ln_magnitude(base), base.scale().max(argument.scale()))
}

/// Returns the scale of a result near `e^logarithm`. Its decimal logarithm is truncated toward zero, so all results
/// between 0.1 and 10 have 16 places.
pub(super) fn of_exponential(logarithm: f64, operand_scale: u32) -> u32 {
    /// The scale changes where `log10(e)`, rounded to 15 digits, puts the powers of ten. This is visible in
    /// `exp(ln(0.001))`.
    #[expect(clippy::approx_constant, reason = "the exact constant gives other scales")]
    const DIGITS_PER_UNIT: f64 = 0.434_294_481_903_252;
    for_magnitude(truncated(logarithm * DIGITS_PER_UNIT), operand_scale)
}

/// Returns the scale of a power whose exponent is a 32-bit integer. Neither the size of the result nor the scale of
/// the exponent affects it, so `10.0 ^ -20` is zero.
pub(super) fn of_integer_power(base: &Numeric) -> u32 {
    for_magnitude(0, base.scale())
}

/// Estimates the power of ten of the first digit of `ln(value)`, for a positive value.
///
/// From 0.9 to 1.1, it is that of the distance from 1, or 0 for 1 itself. Elsewhere it is the decimal logarithm of the
/// result's size, truncated toward zero. Only the first two groups of the value count there: `ln(22026.9)` exceeds 10,
/// but has the scale of `ln(22026)`, which does not.
pub(super) fn ln_magnitude(value: &Numeric) -> i64 {
    let Finite { coefficient, scale } = value else { return 0 };
    let one = power_of_ten(*scale);
    let distance = (coefficient - &one).abs();
    if &distance * 10_u32 <= one {
        return magnitude(&distance, *scale);
    }
    truncated(Leading::of(value, 2).ln().abs().log10())
}

/// Returns the power of ten of the first digit of `coefficient * 10^-scale`, or 0 for zero.
pub(super) fn magnitude(coefficient: &BigInt, scale: u32) -> i64 {
    if coefficient.is_zero() {
        return 0;
    }
    i64::try_from(digits_of(coefficient)).unwrap_or(i64::MAX) - i64::from(scale) - 1
}

/// The absolute value of a number, truncated to its first groups: `digits * 10^exponent`.
pub(super) struct Leading {
    digits: i64,
    exponent: i64,
}

impl Leading {
    /// Keeps up to four `groups`, starting with the first that is not zero. Zero starts at the group of the units.
    pub(super) fn of(value: &Numeric, groups: i64) -> Self {
        let Finite { coefficient, scale } = value else { return Self { digits: 0, exponent: 0 } };
        let first = magnitude(coefficient, *scale).div_euclid(GROUP_DIGITS);
        let exponent = (first - groups + 1) * GROUP_DIGITS;

        let excess = exponent + i64::from(*scale);
        let shift = u32::try_from(excess.unsigned_abs()).unwrap_or(0);
        let digits = match (coefficient.to_i128(), small_power(shift)) {
            (Some(small), Some(power)) if excess < 0 => (small * power).to_i64(),
            (Some(small), Some(power)) => (small / power).to_i64(),
            _ => (coefficient / power_of_ten(shift)).to_i64(),
        };
        Self { digits: digits.map_or(0, i64::abs), exponent }
    }

    /// Returns the natural logarithm.
    pub(super) fn ln(&self) -> f64 {
        to_f64(self.digits).ln() + to_f64(self.exponent) * std::f64::consts::LN_10
    }
}
