//! The `numeric` type: exact decimals with PostgreSQL's rules for the scale of results.
//!
//! A finite value is an integer coefficient and a display scale. Results are rounded half away from zero.
//! [`arithmetic`] implements the basic operations, and [`transcendental`] implements roots, logarithms and powers.
//! [`result_scale`] chooses the scale of inexact results.

mod arithmetic;
mod convert;
mod result_scale;
mod series;
mod transcendental;

use std::cmp::Ordering;
use std::sync::Arc;

use num_bigint::{BigInt, Sign};
use num_traits::{Signed, ToPrimitive, Zero};
pub use transcendental::factorial;

use super::text::number::write_u64;
use super::text::{invalid_syntax, is_space, trim};
use super::{Datum, Numeric, PgType};
use crate::error::{Result, SqlError, error};

/// The maximum number of decimal places.
pub const SCALE_MAX: u32 = 16_383;

/// The maximum number of digits before the decimal point.
pub const WHOLE_DIGITS_MAX: u64 = 131_072;

impl From<Numeric> for Datum {
    fn from(value: Numeric) -> Self {
        Self::Numeric(Arc::new(value))
    }
}

impl From<i64> for Numeric {
    fn from(value: i64) -> Self {
        Self::Finite { coefficient: BigInt::from(value), scale: 0 }
    }
}

impl From<i128> for Numeric {
    fn from(value: i128) -> Self {
        Self::Finite { coefficient: BigInt::from(value), scale: 0 }
    }
}

impl Numeric {
    /// Creates the value `coefficient * 10^-scale`.
    pub fn new(coefficient: impl Into<BigInt>, scale: u32) -> Self {
        Self::Finite { coefficient: coefficient.into(), scale }
    }

    /// Returns zero with scale 0.
    pub fn zero() -> Self {
        Self::new(0, 0)
    }

    /// Whether the value is zero.
    pub fn is_zero(&self) -> bool {
        matches!(self, Self::Finite { coefficient, .. } if coefficient.is_zero())
    }

    /// Whether the value is NaN.
    pub fn is_nan(&self) -> bool {
        matches!(self, Self::NaN)
    }

    /// Returns the sign as -1, 0 or 1. NaN gives 1.
    pub fn signum(&self) -> i32 {
        match self {
            Self::Finite { coefficient, .. } => match coefficient.sign() {
                Sign::Minus => -1,
                Sign::NoSign => 0,
                Sign::Plus => 1,
            },
            Self::NaN | Self::Infinity => 1,
            Self::NegativeInfinity => -1,
        }
    }

    /// Returns the display scale, or 0 for NaN and the infinities.
    pub fn scale(&self) -> u32 {
        match self {
            Self::Finite { scale, .. } => *scale,
            _ => 0,
        }
    }
}

/// `10^exponent`.
pub(crate) fn power_of_ten(exponent: u32) -> BigInt {
    match 10_u64.checked_pow(exponent) {
        Some(small) => BigInt::from(small),
        None => BigInt::from(10).pow(exponent),
    }
}

/// Returns `coefficient * 10^exponent` if it fits in 128 bits. Most values do, and their arithmetic needs no allocation.
#[inline]
pub(crate) fn small(coefficient: &BigInt, exponent: u32) -> Option<i128> {
    let coefficient = coefficient.to_i128()?;
    if exponent == 0 { Some(coefficient) } else { coefficient.checked_mul(small_power(exponent)?) }
}

/// Returns `10^exponent` if it fits in 128 bits.
#[inline]
pub(crate) fn small_power(exponent: u32) -> Option<i128> {
    const POWERS: [i128; 39] = {
        let (mut powers, mut at) = ([1; 39], 1);
        while at < powers.len() {
            powers[at] = powers[at - 1] * 10;
            at += 1;
        }
        powers
    };
    POWERS.get(usize::try_from(exponent).ok()?).copied()
}

/// Returns the number of decimal digits, or 0 for zero.
pub(crate) fn digits_of(coefficient: &BigInt) -> u64 {
    if let Some(small) = coefficient.magnitude().to_u128() {
        return small.checked_ilog10().map_or(0, |log| u64::from(log) + 1);
    }
    u64::try_from(coefficient.magnitude().to_str_radix(10).len()).unwrap_or(u64::MAX)
}

/// Returns the "value overflows numeric format" error.
pub(crate) fn overflow() -> SqlError {
    error!(NUMERIC_VALUE_OUT_OF_RANGE, "value overflows numeric format")
}

/// Builds a value, or fails if it exceeds the limits of `numeric`.
pub(crate) fn checked(coefficient: BigInt, scale: u32) -> Result<Numeric> {
    // Counting digits is slow, and a coefficient of up to 400,000 bits cannot have too many.
    if scale > SCALE_MAX
        || (coefficient.bits() > 400_000
            && digits_of(&coefficient) > WHOLE_DIGITS_MAX + u64::from(scale))
    {
        return Err(overflow());
    }
    Ok(Numeric::Finite { coefficient, scale })
}

/// Compares two values. NaN equals itself and is greater than any other value.
pub fn compare(left: &Numeric, right: &Numeric) -> Ordering {
    let rank = |it: &Numeric| match it {
        Numeric::NegativeInfinity => 0,
        Numeric::Finite { .. } => 1,
        Numeric::Infinity => 2,
        Numeric::NaN => 3,
    };
    let (
        Numeric::Finite { coefficient: a, scale: s },
        Numeric::Finite { coefficient: b, scale: t },
    ) = (left, right)
    else {
        return rank(left).cmp(&rank(right));
    };
    if s == t || a.sign() != b.sign() {
        return a.cmp(b);
    }
    let scale = *s.max(t);
    if let (Some(a), Some(b)) = (small(a, scale - s), small(b, scale - t)) {
        return a.cmp(&b);
    }
    if s < t { (a * power_of_ten(t - s)).cmp(b) } else { a.cmp(&(b * power_of_ten(s - t))) }
}

/// Hashes a value so that equal values have equal hashes, regardless of scale.
pub fn hash(value: &Numeric, state: &mut impl std::hash::Hasher) {
    let Numeric::Finite { coefficient, scale } = value else {
        return state.write_i32(match value {
            Numeric::NaN => 2,
            other => other.signum(),
        });
    };
    let (mut coefficient, mut scale) = (coefficient.clone(), *scale);
    if let (Some(mut small), true) = (coefficient.to_i128(), scale > 0) {
        while scale > 0 && small % 10 == 0 {
            small /= 10;
            scale -= 1;
        }
        coefficient = BigInt::from(small);
    } else {
        // Each division reads the whole coefficient, so remove as many zeros at once as one word holds.
        while scale >= 19 && (&coefficient % 10_u64.pow(19)).is_zero() {
            coefficient /= 10_u64.pow(19);
            scale -= 19;
        }
        while scale > 0 && (&coefficient % 10_u32).is_zero() {
            coefficient /= 10_u32;
            scale -= 1;
        }
    }
    state.write_u32(if coefficient.is_zero() { 0 } else { scale });
    match coefficient.to_i64() {
        Some(small) => state.write_i64(small),
        None => state.write(&coefficient.to_signed_bytes_le()),
    }
}

/// Parses a `numeric` from text.
pub fn read(text: &str) -> Result<Numeric> {
    let word = trim(text);
    match word.to_ascii_lowercase().as_str() {
        "nan" => Ok(Numeric::NaN),
        "inf" | "+inf" | "infinity" | "+infinity" => Ok(Numeric::Infinity),
        "-inf" | "-infinity" => Ok(Numeric::NegativeInfinity),
        _ => parse(word).ok_or_else(|| invalid_syntax(PgType::Numeric, text))?,
    }
}

/// Parses a trimmed, finite number. Returns `None` on invalid syntax and an error on overflow.
fn parse(word: &str) -> Option<Result<Numeric>> {
    debug_assert!(!word.bytes().next().is_some_and(is_space));
    let (negative, unsigned) = match word.as_bytes() {
        [b'-', ..] => (true, &word[1..]),
        [b'+', ..] => (false, &word[1..]),
        _ => (false, word),
    };
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if whole.len() + fraction.len() == 0 || !digits(whole) || !digits(fraction) {
        return None;
    }
    let magnitude = exponent.strip_prefix(['-', '+']).unwrap_or(exponent);
    if magnitude.is_empty() || !digits(magnitude) {
        return None;
    }
    let Ok(exponent) = exponent.parse::<i32>() else { return Some(Err(overflow())) };
    Some(assemble(negative, whole, fraction, exponent.into()))
}

fn assemble(negative: bool, whole: &str, fraction: &str, exponent: i64) -> Result<Numeric> {
    // Converting digits takes quadratic time, so first reject more of them than any exponent can make valid.
    let significant = whole.bytes().chain(fraction.bytes()).skip_while(|digit| *digit == b'0');
    if u64::try_from(significant.count())
        .is_ok_and(|it| it > WHOLE_DIGITS_MAX + u64::from(SCALE_MAX))
    {
        return Err(overflow());
    }

    let short = whole.len() + fraction.len() <= 18;
    let mut coefficient = if short {
        let digits = whole.bytes().chain(fraction.bytes());
        BigInt::from(digits.fold(0_i64, |value, digit| value * 10 + i64::from(digit - b'0')))
    } else {
        BigInt::parse_bytes([whole, fraction].concat().as_bytes(), 10).unwrap_or_default()
    };
    if negative {
        coefficient = -coefficient;
    }
    let places = i64::try_from(fraction.len()).unwrap_or(i64::MAX).saturating_sub(exponent);
    if exponent.abs() >= i64::from(i32::MAX / 2) {
        return Err(overflow());
    }
    if places < 0 {
        let zeros = u32::try_from(-places).unwrap_or(u32::MAX);
        if coefficient.is_zero() {
            return Ok(Numeric::zero());
        }
        if u64::from(zeros) + digits_of(&coefficient) > WHOLE_DIGITS_MAX {
            return Err(overflow());
        }
        return Ok(Numeric::new(coefficient * power_of_ten(zeros), 0));
    }
    let scale = u32::try_from(places).unwrap_or(u32::MAX);
    if scale > SCALE_MAX
        || digits_of(&coefficient).saturating_sub(u64::from(scale)) > WHOLE_DIGITS_MAX
    {
        return Err(overflow());
    }
    Ok(Numeric::new(coefficient, scale))
}

/// Writes a `numeric`.
pub fn write(value: &Numeric, out: &mut Vec<u8>) {
    let (coefficient, scale) = match value {
        Numeric::Finite { coefficient, scale } => (coefficient, *scale),
        Numeric::NaN => return out.extend_from_slice(b"NaN"),
        Numeric::Infinity => return out.extend_from_slice(b"Infinity"),
        Numeric::NegativeInfinity => return out.extend_from_slice(b"-Infinity"),
    };
    if coefficient.is_negative() {
        out.push(b'-');
    }
    let start = out.len();
    match coefficient.magnitude().to_u64() {
        Some(small) => write_u64(small, out),
        None => out.extend_from_slice(coefficient.magnitude().to_str_radix(10).as_bytes()),
    }
    let scale = usize::try_from(scale).unwrap_or(usize::MAX);
    if scale == 0 {
        return;
    }
    // At least one digit precedes the decimal point.
    let zeros = (scale + 1).saturating_sub(out.len() - start);
    if zeros > 0 {
        out.splice(start..start, std::iter::repeat_n(b'0', zeros));
    }
    out.insert(out.len() - scale, b'.');
}

impl std::fmt::Display for Numeric {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mut out = Vec::new();
        write(self, &mut out);
        f.write_str(&String::from_utf8_lossy(&out))
    }
}
