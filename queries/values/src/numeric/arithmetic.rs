//! Basic `numeric` arithmetic. Results are exact, or rounded to a scale derived from the operands.

use num_bigint::BigInt;
use num_integer::Integer;
use num_traits::{Signed, ToPrimitive, Zero};

use super::{SCALE_MAX, checked, digits_of, power_of_ten, result_scale, small};
use crate::Numeric::{self, Finite, Infinity, NaN, NegativeInfinity};
use crate::context::Cancel;
use crate::error::{Result, division_by_zero};

/// Rescales a coefficient to a larger or equal scale.
fn raise(coefficient: &BigInt, from: u32, to: u32) -> BigInt {
    if from == to { coefficient.clone() } else { coefficient * power_of_ten(to - from) }
}

/// `numerator / denominator`, rounded half away from zero.
pub(crate) fn divide_rounded(numerator: &BigInt, denominator: &BigInt) -> BigInt {
    if let (Some(numerator), Some(denominator)) = (numerator.to_i128(), denominator.to_i128())
        && let Some(quotient) = divide_small_rounded(numerator, denominator)
    {
        return quotient.into();
    }
    let (quotient, remainder) = numerator.div_rem(denominator);
    if (remainder.abs() << 1_u32) >= denominator.abs() {
        let up = if numerator.is_negative() == denominator.is_negative() { 1 } else { -1 };
        quotient + up
    } else {
        quotient
    }
}

/// Like [`divide_rounded`]. Returns `None` on overflow.
fn divide_small_rounded(numerator: i128, denominator: i128) -> Option<i128> {
    let quotient = numerator.checked_div(denominator)?;
    let remainder = (numerator - quotient * denominator).unsigned_abs();
    let is_rounded_up = remainder >= denominator.unsigned_abs() - remainder;
    quotient.checked_add(i128::from(is_rounded_up) * numerator.signum() * denominator.signum())
}

/// Returns the infinity with the given sign.
fn infinity(sign: i32) -> Numeric {
    if sign < 0 { NegativeInfinity } else { Infinity }
}

impl Numeric {
    /// `self + other`.
    pub fn add(&self, other: &Self) -> Result<Self> {
        match (self, other) {
            (Finite { coefficient: a, scale: s }, Finite { coefficient: b, scale: t }) => {
                let scale = *s.max(t);
                if let (Some(a), Some(b)) = (small(a, scale - s), small(b, scale - t))
                    && let Some(sum) = a.checked_add(b)
                {
                    return checked(sum.into(), scale);
                }
                checked(raise(a, *s, scale) + raise(b, *t, scale), scale)
            }
            (NaN, _) | (_, NaN) | (Infinity, NegativeInfinity) | (NegativeInfinity, Infinity) => {
                Ok(NaN)
            }
            (Infinity | NegativeInfinity, _) => Ok(self.clone()),
            (_, other) => Ok(other.clone()),
        }
    }

    /// `self - other`.
    pub fn sub(&self, other: &Self) -> Result<Self> {
        self.add(&other.neg())
    }

    /// `self * other`.
    pub fn mul(&self, other: &Self) -> Result<Self> {
        match (self, other) {
            (Finite { coefficient: a, scale: s }, Finite { coefficient: b, scale: t })
                if s + t <= SCALE_MAX =>
            {
                checked(a * b, s + t)
            }
            (Finite { coefficient: a, scale: s }, Finite { coefficient: b, scale: t }) => {
                let product = Self::new(a * b, s + t);
                let Finite { coefficient, scale } = product.round(i64::from(SCALE_MAX)) else {
                    return Ok(NaN);
                };
                checked(coefficient, scale)
            }
            (NaN, _) | (_, NaN) => Ok(NaN),
            _ => match self.signum() * other.signum() {
                0 => Ok(NaN),
                sign => Ok(infinity(sign)),
            },
        }
    }

    /// `self / other`, with at least 16 significant digits and at least the scale of each operand.
    pub fn div(&self, other: &Self) -> Result<Self> {
        let scale = match (self, other) {
            (Finite { .. }, Finite { .. }) => result_scale::of_quotient(self, other),
            _ => 0,
        };
        self.div_to_scale(other, scale)
    }

    /// `self / other`, rounded to a scale.
    pub(crate) fn div_to_scale(&self, other: &Self, scale: u32) -> Result<Self> {
        match (self, other) {
            (NaN, _) | (_, NaN) => Ok(NaN),
            (Finite { .. } | Infinity | NegativeInfinity, Finite { coefficient, .. })
                if coefficient.is_zero() =>
            {
                Err(division_by_zero())
            }
            (Finite { coefficient: a, scale: s }, Finite { coefficient: b, scale: t }) => {
                // a/10^s / (b/10^t) * 10^scale
                let exponent = i64::from(*t) + i64::from(scale) - i64::from(*s);
                let shift = u32::try_from(exponent.unsigned_abs()).unwrap_or(0);
                let (of_a, of_b) = if exponent >= 0 { (shift, 0) } else { (0, shift) };
                if let (Some(a), Some(b)) = (small(a, of_a), small(b, of_b))
                    && let Some(quotient) = divide_small_rounded(a, b)
                {
                    return checked(quotient.into(), scale);
                }
                let shift = power_of_ten(shift);
                let quotient = if exponent >= 0 {
                    divide_rounded(&(a * shift), b)
                } else {
                    divide_rounded(a, &(b * shift))
                };
                checked(quotient, scale)
            }
            (Finite { .. }, _) => Ok(Self::zero()),
            (_, Finite { .. }) => Ok(infinity(self.signum() * other.signum())),
            _ => Ok(NaN),
        }
    }

    /// Returns the quotient, truncated to an integer.
    pub fn div_trunc(&self, other: &Self) -> Result<Self> {
        match (self, other) {
            (Finite { coefficient: a, scale: s }, Finite { coefficient: b, scale: t })
                if !b.is_zero() =>
            {
                let scale = *s.max(t);
                checked(raise(a, *s, scale) / raise(b, *t, scale), 0)
            }
            _ => self.div_to_scale(other, 0),
        }
    }

    /// Returns the remainder of truncating division.
    pub fn rem(&self, other: &Self) -> Result<Self> {
        match (self, other) {
            (NaN, _) | (_, NaN) => Ok(NaN),
            (_, Finite { coefficient, .. }) if coefficient.is_zero() => Err(division_by_zero()),
            (Finite { coefficient: a, scale: s }, Finite { coefficient: b, scale: t }) => {
                let scale = *s.max(t);
                checked(raise(a, *s, scale) % raise(b, *t, scale), scale)
            }
            (Finite { .. }, _) => Ok(self.clone()),
            _ => Ok(NaN),
        }
    }

    /// `-self`.
    #[must_use]
    pub fn neg(&self) -> Self {
        match self {
            Finite { coefficient, scale } => Self::new(-coefficient, *scale),
            NaN => NaN,
            Infinity => NegativeInfinity,
            NegativeInfinity => Infinity,
        }
    }

    /// The absolute value.
    #[must_use]
    pub fn abs(&self) -> Self {
        if self.signum() < 0 { self.neg() } else { self.clone() }
    }

    /// Rounds half away from zero to `places` decimal places. Negative `places` round to tens, hundreds and so on.
    #[must_use]
    pub fn round(&self, places: i64) -> Self {
        self.at_places(places, divide_rounded)
    }

    /// Truncates to `places` decimal places. Negative `places` truncate to tens, hundreds and so on.
    #[must_use]
    pub fn trunc(&self, places: i64) -> Self {
        self.at_places(places, |a, b| a / b)
    }

    /// Returns the largest integer that is less than or equal to the value.
    #[must_use]
    pub fn floor(&self) -> Self {
        self.at_places(0, BigInt::div_floor)
    }

    /// Returns the smallest integer that is greater than or equal to the value.
    #[must_use]
    pub fn ceil(&self) -> Self {
        self.at_places(0, |a, b| -(-a).div_floor(b))
    }

    fn at_places(&self, places: i64, divide: impl Fn(&BigInt, &BigInt) -> BigInt) -> Self {
        let Finite { coefficient, scale } = self else { return self.clone() };
        let excess = i64::from(*scale) - places;
        let shown = u32::try_from(places.max(0)).unwrap_or(0);
        let Ok(excess @ 1..) = u32::try_from(excess) else {
            return Self::new(raise(coefficient, *scale, shown.max(*scale)), shown.max(*scale));
        };
        // Dropping far more places than there are digits gives zero, without computing a large power of ten.
        if u64::from(excess) > digits_of(coefficient) + 1 && places < 0 {
            return Self::zero();
        }
        let quotient = divide(coefficient, &power_of_ten(excess));
        if places < 0 {
            return Self::new(quotient * power_of_ten(u32::try_from(-places).unwrap_or(0)), 0);
        }
        Self::new(quotient, shown)
    }

    /// Returns the value with exactly `places` decimal places, rounding if necessary.
    #[must_use]
    pub fn with_scale(&self, places: u32) -> Self {
        self.round(i64::from(places))
    }

    /// Returns the smallest scale that represents the value exactly.
    pub fn scale_min(&self) -> u32 {
        let Finite { coefficient, scale } = self.trimmed() else { return 0 };
        if coefficient.is_zero() { 0 } else { scale }
    }

    /// Returns the value without trailing fractional zeros.
    #[must_use]
    pub fn trimmed(&self) -> Self {
        let Finite { coefficient, scale } = self else { return self.clone() };
        let (mut coefficient, mut scale) = (coefficient.clone(), *scale);
        while scale > 0 {
            let (quotient, remainder) = coefficient.div_rem(&BigInt::from(10));
            if !remainder.is_zero() {
                break;
            }
            (coefficient, scale) = (quotient, scale - 1);
        }
        Self::new(coefficient, scale)
    }

    /// The greatest common divisor.
    pub(crate) fn gcd(&self, other: &Self, cancel: &Cancel) -> Result<Self> {
        match (self, other) {
            (Finite { coefficient: a, scale: s }, Finite { coefficient: b, scale: t }) => {
                let scale = *s.max(t);
                Ok(Self::new(gcd(&raise(a, *s, scale), &raise(b, *t, scale), cancel)?, scale))
            }
            _ => Ok(NaN),
        }
    }

    /// The least common multiple.
    pub(crate) fn lcm(&self, other: &Self, cancel: &Cancel) -> Result<Self> {
        match (self, other) {
            (Finite { coefficient: a, scale: s }, Finite { coefficient: b, scale: t }) => {
                let scale = *s.max(t);
                let (a, b) = (raise(a, *s, scale), raise(b, *t, scale));
                if a.is_zero() || b.is_zero() {
                    return checked(BigInt::zero(), scale);
                }
                checked((&a / gcd(&a, &b, cancel)? * b).abs(), scale)
            }
            _ => Ok(NaN),
        }
    }
}

/// Euclid's algorithm, which takes seconds for the largest operands.
fn gcd(a: &BigInt, b: &BigInt, cancel: &Cancel) -> Result<BigInt> {
    let (mut a, mut b) = (a.abs(), b.abs());
    while !b.is_zero() {
        cancel.check()?;
        a %= &b;
        std::mem::swap(&mut a, &mut b);
    }
    Ok(a)
}
