//! Roots, logarithms and powers of `numeric`, computed in fixed point with guard digits.
//!
//! Matches "Mathematical Functions and Operators" in PostgreSQL's manual (section 9.3).

use std::cmp::Ordering;
use std::f64::consts::{LN_10, LOG10_E};

use num_bigint::{BigInt, BigUint};
use num_traits::{One, ToPrimitive};

use super::arithmetic::divide_rounded;
use super::result_scale::{self, Leading, ln_magnitude, magnitude};
use super::series::{fixed, fixed_exp, fixed_ln, power_truncated};
use super::{WHOLE_DIGITS_MAX, checked, overflow, power_of_ten};
use crate::Numeric::{self, Finite, Infinity, NaN, NegativeInfinity};
use crate::context::Cancel;
use crate::error::{Result, SqlError, SqlState, bail, division_by_zero};
use crate::float_casts::truncated;

/// The number of digits that are computed beyond the scale of a result.
const GUARD_DIGITS: u32 = 32;

/// The number of guard digits that the rounding errors of a series cannot reach.
const RELIABLE_GUARD_DIGITS: u32 = 20;

/// `exp`, and a power whose exponent is not a 32-bit integer, overflow if the natural logarithm of the result reaches
/// this value. The result would have 2,606 digits.
const LOGARITHM_LIMIT: f64 = 6000.0;

/// Returns the number of places to compute for a result of `scale`, if a later step multiplies errors by `10^loss`.
fn working_places(scale: u32, loss: i64) -> u32 {
    scale + GUARD_DIGITS + u32::try_from(loss).unwrap_or(0)
}

/// Whether a result near `10^magnitude` certainly rounds to zero at `scale`.
fn vanishes(magnitude: i64, scale: u32) -> bool {
    magnitude < -i64::from(scale) - 2
}

/// Rounds the result of a series, `coefficient * 10^exponent`, to a scale. The unreliable digits are rounded off first,
/// so that an exact tie such as `0.25 ^ 11.5` rounds away from zero. The series had `extra` further guard digits.
fn round_series(coefficient: &BigInt, exponent: i64, scale: u32, extra: u32) -> Result<Numeric> {
    Ok(assemble(coefficient, exponent, scale + extra + RELIABLE_GUARD_DIGITS)?.with_scale(scale))
}

/// Returns `e^x`, rounded to `scale`. `estimate` is near `x`, and `x` computes it to a given number of places.
///
/// With a tiny `x`, the result is `1 + x + x²/2`, and `x` alone can be a tie. Further guard digits let the square decide.
fn exponential(
    estimate: f64,
    x: impl FnOnce(u32) -> Result<BigInt>,
    scale: u32,
    cancel: &Cancel,
) -> Result<Numeric> {
    let magnitude = truncated(estimate * LOG10_E);
    if vanishes(magnitude, scale) {
        return Ok(Numeric::new(0, scale));
    }
    // The estimate only limits the work. Near the limit, the precise value decides.
    if estimate > LOGARITHM_LIMIT + 1.0 {
        return Err(overflow());
    }

    let extra = if estimate.abs() < 1e-9 { scale } else { 0 };
    let places = working_places(scale + extra, magnitude);
    let x = x(places)?;
    if estimate > LOGARITHM_LIMIT - 1.0 && approximate(&x, places) >= LOGARITHM_LIMIT {
        return Err(overflow());
    }

    let (coefficient, exponent) = fixed_exp(&x, places, cancel)?;
    round_series(&coefficient, exponent, scale, extra)
}

/// Converts a fixed-point logarithm to a float. A huge value becomes infinite, and a tiny one zero.
fn approximate(coefficient: &BigInt, scale: u32) -> f64 {
    let kept = scale.min(GUARD_DIGITS);
    Numeric::new(fixed(coefficient, scale, kept), kept).to_float8_lossy()
}

/// `coefficient * 10^exponent` rounded to a scale.
fn assemble(coefficient: &BigInt, exponent: i64, scale: u32) -> Result<Numeric> {
    let shift = exponent + i64::from(scale);
    let power = power_of_ten(u32::try_from(shift.unsigned_abs()).map_err(|_| overflow())?);
    checked(
        if shift >= 0 { coefficient * power } else { divide_rounded(coefficient, &power) },
        scale,
    )
}

impl Numeric {
    /// Returns the square root. A negative number is an error.
    pub fn sqrt(&self) -> Result<Self> {
        if self.signum() < 0 {
            bail!(
                INVALID_ARGUMENT_FOR_POWER_FUNCTION,
                "cannot take square root of a negative number"
            );
        }
        self.sqrt_to(result_scale::of_root(self))
    }

    /// Returns the square root of a finite, non-negative number, rounded to `shown` decimal places.
    pub(crate) fn sqrt_to(&self, shown: u32) -> Result<Self> {
        let Finite { coefficient, scale } = self else { return Ok(self.clone()) };
        // Compute one extra digit for rounding. The radicand needs twice as many places as the root.
        let radicand = fixed(coefficient, *scale, (shown + 1) * 2);
        let root = BigInt::from(radicand.magnitude().sqrt());
        checked(divide_rounded(&root, &BigInt::from(10)), shown)
    }

    /// Returns `e^self`. It overflows from 6000 upward, and a result that is too small for 1,000 places is zero.
    pub(crate) fn exp(&self, cancel: &Cancel) -> Result<Self> {
        match self {
            NaN | Infinity => Ok(self.clone()),
            NegativeInfinity => Ok(Self::zero()),
            Finite { coefficient, scale } => {
                let estimate = approximate(coefficient, *scale);
                let shown = result_scale::of_exponential(estimate, *scale);
                exponential(
                    estimate,
                    |places| Ok(fixed(coefficient, *scale, places)),
                    shown,
                    cancel,
                )
            }
        }
    }

    /// Returns the natural logarithm. Zero and negative numbers are errors.
    pub(crate) fn ln(&self, cancel: &Cancel) -> Result<Self> {
        let Finite { coefficient, scale } = self.logarithmic()? else { return Ok(self.clone()) };
        let shown = result_scale::of_ln(self);
        let places = working_places(shown, 0);
        assemble(&fixed_ln(coefficient, *scale, places, cancel)?, -i64::from(places), shown)
    }

    /// Returns the logarithm of `other` to the base `self`.
    ///
    /// If either is NaN, so is the result. Otherwise both must be positive. An infinite base gives 0, an infinite
    /// argument gives infinity, and both together give NaN. With a finite argument, the base 1 is a division by zero.
    pub(crate) fn log(&self, other: &Self, cancel: &Cancel) -> Result<Self> {
        if self.is_nan() || other.is_nan() {
            return Ok(NaN);
        }
        let (base, base_scale, argument, argument_scale) =
            match (self.logarithmic()?, other.logarithmic()?) {
                (Finite { coefficient: a, scale: s }, Finite { coefficient: b, scale: t }) => {
                    (a, *s, b, *t)
                }
                (Finite { .. }, _) => return Ok(Infinity),
                (_, Finite { .. }) => return Ok(Self::zero()),
                _ => return Ok(NaN),
            };
        if self.cmp_one().is_eq() {
            return Err(division_by_zero());
        }

        // The error of `p / q` is that of `p` divided by `q`, plus that of `q` multiplied by `p / q²`.
        let shown = result_scale::of_log(self, other);
        let (above, below) = (ln_magnitude(other), ln_magnitude(self));
        let dividend_places = working_places(shown, -below);
        let divisor_places = working_places(shown, (above - 2 * below).max(-below));
        let dividend = fixed_ln(argument, argument_scale, dividend_places, cancel)?;
        let divisor = fixed_ln(base, base_scale, divisor_places, cancel)?;

        let places = working_places(shown, 0);
        let quotient = fixed(&dividend, dividend_places, divisor_places + places) / divisor;
        round_series(&quotient, -i64::from(places), shown, 0)
    }

    /// Returns the value, or an error if it is zero or negative.
    fn logarithmic(&self) -> Result<&Self> {
        match self {
            Self::NaN => Ok(self),
            _ if self.signum() < 0 => {
                bail!(INVALID_ARGUMENT_FOR_LOG, "cannot take logarithm of a negative number")
            }
            _ if self.is_zero() => bail!(INVALID_ARGUMENT_FOR_LOG, "cannot take logarithm of zero"),
            _ => Ok(self),
        }
    }

    /// `self ^ other`.
    pub(crate) fn power(&self, other: &Self, cancel: &Cancel) -> Result<Self> {
        let exponent = Exponent::of(other);
        let undefined =
            |why| Err(SqlError::new(SqlState::INVALID_ARGUMENT_FOR_POWER_FUNCTION, why));
        let is_negative = self.signum() < 0;
        let signed = |size: Self| if is_negative && exponent.is_odd() { size.neg() } else { size };

        match (self, &exponent) {
            (NaN, _) if other.is_zero() => Ok(Self::from(1_i64)),
            (_, Exponent::NaN) if self.cmp_one().is_eq() => Ok(Self::from(1_i64)),
            (NaN, _) | (_, Exponent::NaN) => Ok(NaN),
            _ if self.is_zero() && other.signum() < 0 => {
                undefined("zero raised to a negative power is undefined")
            }
            (_, Exponent::Fractional) if is_negative => {
                undefined("a negative number raised to a non-integer power yields a complex result")
            }
            (Infinity | NegativeInfinity, _) | (_, Exponent::Infinite) => {
                Ok(signed(self.abs().power_limit(other)))
            }
            (_, Exponent::Integer { small: Some(count), .. }) => {
                self.abs().power_by_squaring(*count, cancel).map(signed)
            }
            _ => self.abs().power_by_logarithm(other, cancel).map(signed),
        }
    }

    fn cmp_one(&self) -> Ordering {
        super::compare(self, &Self::from(1_i64))
    }

    /// Raises a non-negative number to a power, where either is infinite. The result is `e^(other * ln(self))`, so only
    /// the signs of the two factors matter.
    fn power_limit(&self, other: &Self) -> Self {
        match (self.cmp_one(), other.signum().cmp(&0)) {
            (Ordering::Equal, _) | (_, Ordering::Equal) => Self::from(1_i64),
            (logarithm, exponent) if logarithm == exponent => Infinity,
            _ => Self::zero(),
        }
    }

    /// Raises a finite, non-negative number to an integer power. The result can have as many digits as any `numeric`.
    fn power_by_squaring(&self, count: i32, cancel: &Cancel) -> Result<Self> {
        let Finite { coefficient, scale } = self else { return Ok(NaN) };
        let shown = result_scale::of_integer_power(self);
        if self.is_zero() {
            return Ok(Self::from(i64::from(count == 0)).with_scale(shown));
        }

        let magnitude = truncated(Leading::of(self, 4).ln() / LN_10 * f64::from(count));
        if vanishes(magnitude, shown) {
            return Ok(Self::new(0, shown));
        }
        if u64::try_from(magnitude).is_ok_and(|it| it > WHOLE_DIGITS_MAX) {
            return Err(overflow());
        }

        let digits = i64::from(working_places(shown, magnitude));
        let (power, exponent) =
            power_truncated(coefficient, *scale, count.unsigned_abs(), digits, cancel)?;
        if count >= 0 {
            return assemble(&power, exponent, shown);
        }
        let shift = u32::try_from(i64::from(shown) - exponent).unwrap_or(0);
        checked(divide_rounded(&power_of_ten(shift), &power), shown)
    }

    /// Raises a finite, non-negative number to a finite power, as `e^(other * ln(self))`. Any positive power of zero
    /// has 16 places.
    fn power_by_logarithm(&self, other: &Self, cancel: &Cancel) -> Result<Self> {
        let (Finite { coefficient: base, scale: s }, Finite { coefficient: factor, scale: t }) =
            (self, other)
        else {
            return Ok(NaN);
        };
        if self.is_zero() {
            return Ok(Self::new(0, result_scale::USUAL));
        }
        if self.cmp_one().is_eq() {
            return Ok(self.with_scale(result_scale::of_exponential(0.0, *s.max(t))));
        }

        // The scale follows from an estimate, in which `ln(self)` and the product are both rounded at the eighth place
        // after the logarithm's magnitude. Thus `100 ^ 0.5` counts as just above 10, and `10 ^ 1.000000001` as below.
        let rough = u32::try_from(8 - ln_magnitude(self)).unwrap_or(0);
        let precise = working_places(rough, 0);
        let logarithm = fixed(&fixed_ln(base, *s, precise, cancel)?, precise, rough);
        let estimate = approximate(&fixed(&(logarithm * factor), rough + t, rough), rough);
        let shown = result_scale::of_exponential(estimate, *s.max(t));

        let product = |places: u32| {
            let precise = places + u32::try_from(magnitude(factor, *t) + 1).unwrap_or(0);
            Ok(fixed(&(fixed_ln(base, *s, precise, cancel)? * factor), precise + t, places))
        };
        exponential(estimate, product, shown, cancel)
    }
}

/// The class of an exponent, which decides whether a power is defined, and its sign.
enum Exponent {
    /// `small` is the value, if it fits in 32 bits.
    Integer {
        is_odd: bool,
        small: Option<i32>,
    },
    Fractional,
    Infinite,
    NaN,
}

impl Exponent {
    fn of(value: &Numeric) -> Self {
        let whole = value.trunc(0);
        match &whole {
            NaN => Self::NaN,
            Infinity | NegativeInfinity => Self::Infinite,
            Finite { .. } if super::compare(&whole, value).is_ne() => Self::Fractional,
            Finite { coefficient, .. } => {
                Self::Integer { is_odd: coefficient.bit(0), small: coefficient.to_i32() }
            }
        }
    }

    fn is_odd(&self) -> bool {
        match self {
            Self::Integer { is_odd, .. } => *is_odd,
            Self::Fractional | Self::Infinite | Self::NaN => false,
        }
    }
}

/// Returns the factorial of `n`.
pub fn factorial(n: i64, cancel: &Cancel) -> Result<Numeric> {
    /// The largest argument that PostgreSQL accepts.
    const LARGEST: i64 = 32_177;
    if n < 0 {
        bail!(NUMERIC_VALUE_OUT_OF_RANGE, "factorial of a negative number is undefined");
    }
    if n > LARGEST {
        return Err(overflow());
    }

    let mut product = BigUint::one();
    for factor in 2..=n.unsigned_abs() {
        cancel.check()?;
        product *= factor;
    }
    Ok(Numeric::new(BigInt::from(product), 0))
}
