//! Logarithms, exponentials and integer powers in decimal fixed point.
//!
//! A call can take seconds at thousands of digits, so every loop polls for cancellation.

use num_bigint::BigInt;
use num_traits::{One, ToPrimitive, Zero};

use super::arithmetic::divide_rounded;
use super::{digits_of, power_of_ten};
use crate::context::Cancel;
use crate::error::Result;

/// Converts a coefficient to fixed point with `wanted` decimal places.
pub(super) fn fixed(coefficient: &BigInt, scale: u32, wanted: u32) -> BigInt {
    if wanted >= scale {
        coefficient * power_of_ten(wanted - scale)
    } else {
        divide_rounded(coefficient, &power_of_ten(scale - wanted))
    }
}

/// `atanh(1/n)` in fixed point.
fn atanh_of_inverse(n: u32, one: &BigInt, cancel: &Cancel) -> Result<BigInt> {
    let square = BigInt::from(n) * n;
    let mut power = one / n;
    let mut sum = power.clone();
    let mut divisor = 3_u32;
    while !power.is_zero() {
        cancel.check()?;
        power /= &square;
        sum += &power / divisor;
        divisor += 2;
    }
    Ok(sum)
}

/// `ln(10)` in fixed point.
fn ln_of_ten(places: u32, cancel: &Cancel) -> Result<BigInt> {
    let one = power_of_ten(places + 5);
    let sum = atanh_of_inverse(31, &one, cancel)? * 46
        + atanh_of_inverse(49, &one, cancel)? * 34
        + atanh_of_inverse(161, &one, cancel)? * 20;
    Ok(sum / 100_000)
}

/// The square root of a fixed-point number.
fn fixed_root(value: &BigInt, one: &BigInt) -> BigInt {
    BigInt::from((value * one).magnitude().sqrt())
}

/// Returns `ln` of a positive number in fixed point with `places` decimal places.
pub(super) fn fixed_ln(
    coefficient: &BigInt,
    scale: u32,
    places: u32,
    cancel: &Cancel,
) -> Result<BigInt> {
    const ROOTS: u32 = 8;
    let digits = i64::try_from(digits_of(coefficient)).unwrap_or(i64::MAX);
    let mut exponent = digits - i64::from(scale) - 1;
    let working = places + 8;
    let one = power_of_ten(working);
    // Normalise the mantissa to between 1 and 10, but leave numbers from 0.1 to 1 unscaled.
    if exponent == -1 {
        exponent = 0;
    }
    let shift = i64::from(working) - i64::from(scale) - exponent;
    let power = power_of_ten(u32::try_from(shift.unsigned_abs()).unwrap_or(0));
    let mut mantissa = if shift >= 0 { coefficient * power } else { coefficient / power };
    for _ in 0..ROOTS {
        cancel.check()?;
        mantissa = fixed_root(&mantissa, &one);
    }
    let ratio = (&mantissa - &one) * &one / (&mantissa + &one);
    let square = &ratio * &ratio / &one;
    let (mut power, mut sum, mut divisor) = (ratio.clone(), ratio, 3_u32);
    while !power.is_zero() {
        cancel.check()?;
        power = power * &square / &one;
        sum += &power / divisor;
        divisor += 2;
    }
    let mut logarithm = sum * 2_u32 * (1_u32 << ROOTS);
    if exponent != 0 {
        logarithm += ln_of_ten(working + 8, cancel)? * exponent / power_of_ten(8);
    }
    Ok(logarithm / power_of_ten(8))
}

/// Computes `e^x` for a fixed-point `x`. Returns a coefficient of about `places` digits and a decimal exponent.
pub(super) fn fixed_exp(x: &BigInt, places: u32, cancel: &Cancel) -> Result<(BigInt, i64)> {
    const HALVINGS: u32 = 10;
    let ten = ln_of_ten(places, cancel)?;
    let exponent = num_integer::Integer::div_floor(x, &ten);
    let rest = x - &exponent * &ten;
    let one = power_of_ten(places);
    let small = rest >> HALVINGS;
    let (mut term, mut sum, mut n) = (one.clone(), one.clone(), 1_u32);
    while !term.is_zero() {
        cancel.check()?;
        term = term * &small / &one / n;
        sum += &term;
        n += 1;
    }
    for _ in 0..HALVINGS {
        cancel.check()?;
        sum = &sum * &sum / &one;
    }
    Ok((sum, exponent.to_i64().unwrap_or(i64::MAX) - i64::from(places)))
}

/// Computes a power as a coefficient, truncated to about `digits` digits, and a decimal exponent.
pub(super) fn power_truncated(
    base: &BigInt,
    scale: u32,
    exponent: u32,
    digits: i64,
    cancel: &Cancel,
) -> Result<(BigInt, i64)> {
    let limit = u64::try_from(digits).unwrap_or(u64::MAX);
    let reduce = |value: BigInt, power: i64| -> (BigInt, i64) {
        // Counting decimal digits is slow, so take a lower bound from the bit length.
        let excess = (value.bits() * 30_102 / 100_000).saturating_sub(limit);
        if excess == 0 {
            return (value, power);
        }
        let dropped = u32::try_from(excess).unwrap_or(0);
        (value / power_of_ten(dropped), power + i64::from(dropped))
    };
    let (mut square, mut square_power) = (base.clone(), -i64::from(scale));
    let (mut result, mut power) = (BigInt::one(), 0);
    let mut rest = exponent;
    while rest > 0 {
        cancel.check()?;
        if rest & 1 == 1 {
            (result, power) = reduce(result * &square, power + square_power);
        }
        rest >>= 1;
        if rest > 0 {
            (square, square_power) = reduce(&square * &square, square_power * 2);
        }
    }
    Ok((result, power))
}
