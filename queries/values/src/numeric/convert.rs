//! Conversions between `numeric` and the integer and float types.

use num_traits::ToPrimitive;

use crate::error::{Result, bail, error};
use crate::{Numeric, PgType};

impl Numeric {
    /// Rounds half away from zero and checks that the result fits the integer type `ty`.
    pub fn to_integer(&self, ty: PgType) -> Result<i64> {
        let Self::Finite { coefficient, .. } = self.round(0) else {
            let what = if self.is_nan() { "NaN" } else { "infinity" };
            bail!(FEATURE_NOT_SUPPORTED, "cannot convert {what} to {ty}");
        };
        let value = coefficient.to_i64().filter(|value| match ty {
            PgType::Int2 => i16::try_from(*value).is_ok(),
            PgType::Int4 => i32::try_from(*value).is_ok(),
            _ => true,
        });
        value.ok_or_else(|| error!(NUMERIC_VALUE_OUT_OF_RANGE, "{ty} out of range"))
    }

    /// Converts to the nearest `float8`, or fails if the value is out of range.
    pub fn to_float8(&self) -> Result<f64> {
        match self {
            Self::NaN => Ok(f64::NAN),
            Self::Infinity => Ok(f64::INFINITY),
            Self::NegativeInfinity => Ok(f64::NEG_INFINITY),
            Self::Finite { coefficient, scale } => {
                // Both operands are exact as floats, so the quotient is correctly rounded.
                let exact = |it: &i64| it.unsigned_abs() < 1 << f64::MANTISSA_DIGITS;
                let power = 10_i64.checked_pow(*scale).filter(exact).and_then(|it| it.to_f64());
                match (coefficient.to_i64().filter(exact).and_then(|it| it.to_f64()), power) {
                    (Some(coefficient), Some(power)) => Ok(coefficient / power),
                    _ => crate::text::number::read_float8(&self.to_string()),
                }
            }
        }
    }

    /// Converts to the nearest `float8`. A value that is out of range becomes an infinity.
    pub fn to_float8_lossy(&self) -> f64 {
        self.to_float8()
            .unwrap_or_else(|_| if self.signum() < 0 { f64::NEG_INFINITY } else { f64::INFINITY })
    }

    /// Converts to the nearest `float4`, or fails if the value is out of range.
    pub fn to_float4(&self) -> Result<f32> {
        match self {
            Self::NaN => Ok(f32::NAN),
            Self::Infinity => Ok(f32::INFINITY),
            Self::NegativeInfinity => Ok(f32::NEG_INFINITY),
            Self::Finite { .. } => crate::text::number::read_float4(&self.to_string()),
        }
    }

    /// Converts a `float8`, rounded to its 15 reliable digits.
    pub fn from_float8(value: f64) -> Result<Self> {
        Self::from_digits(value, 15)
    }

    /// Converts a `float4`, rounded to its 6 reliable digits.
    pub fn from_float4(value: f32) -> Result<Self> {
        Self::from_digits(f64::from(value), 6)
    }

    fn from_digits(value: f64, digits: i32) -> Result<Self> {
        if value.is_nan() {
            return Ok(Self::NaN);
        }
        if value.is_infinite() {
            return Ok(if value > 0.0 { Self::Infinity } else { Self::NegativeInfinity });
        }
        let mut text = Vec::new();
        crate::text::number::write_general(value, digits, &mut text);
        super::read(&String::from_utf8_lossy(&text))
    }
}
