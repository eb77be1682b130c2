//! `to_char` for numbers. The template selects a notation: Roman, scientific or decimal. This module converts the value
//! to that notation, and `number_layout` places the result into the template.

use super::number_layout::{Decimal, ROMAN_WIDTH, write_decimal, write_roman};
use super::number_template::{NumberKeyword, NumberTemplate};
use crate::PgType::{self, Float4, Float8, Int4, Int8, Numeric as NumericType, Text};
use crate::context::EvalContext;
use crate::error::Result;
use crate::functions::define::{cheap, f};
use crate::functions::integers::out_of_range;
use crate::functions::limit::template_bytes;
use crate::functions::{Arguments, FunctionTable, ScalarFunction};
use crate::numeric::{WHOLE_DIGITS_MAX, digits_of, overflow, power_of_ten};
use crate::{Datum, Numeric};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

/// The maximum number of decimal places to round a `numeric` to.
const PLACES_MAX: usize = 2000;

/// The symbols of Roman numerals, in descending order of value.
#[rustfmt::skip]
const ROMAN_SYMBOLS: [(i64, &str); 13] = [
    (1000, "M"), (900, "CM"), (500, "D"), (400, "CD"), (100, "C"), (90, "XC"), (50, "L"), (40, "XL"),
    (10, "X"), (9, "IX"), (5, "V"), (4, "IV"), (1, "I"),
];

/// The value to format.
#[derive(Clone, Copy)]
enum Number<'a> {
    Int4(i32),
    Int8(i64),
    /// A float whose type has `precision` significant digits.
    Float {
        value: f64,
        precision: usize,
    },
    Numeric(&'a Numeric),
}

impl Number<'_> {
    /// Returns the Roman numeral of the nearest integer, or `#` characters if that is not between 1 and 3999.
    fn roman(self) -> Result<String> {
        let integer = match self {
            Self::Int4(value) => Some(value),
            Self::Int8(value) => Some(i32::try_from(value).map_err(|_| out_of_range(Int4))?),
            Self::Float { value, .. } => value.round_ties_even().to_string().parse().ok(),
            Self::Numeric(value) => i32::try_from(value.round(0).to_integer(Int4)?).ok(),
        };
        let Some(mut rest @ 1..4000) = integer.map(i64::from) else {
            return Ok("#".repeat(ROMAN_WIDTH));
        };

        let mut numeral = String::new();
        for (value, symbol) in ROMAN_SYMBOLS {
            while rest >= value {
                numeral.push_str(symbol);
                rest -= value;
            }
        }
        Ok(numeral)
    }

    /// Returns the output for `EEEE`, such as ` 4.86e-04`. NaN and infinity have `#` for every character but the point.
    fn scientific(self, template: &NumberTemplate) -> Result<String> {
        let places = template.fraction;
        let parts = match self {
            Self::Int4(value) => float_mantissa(f64::from(value), places),
            Self::Int8(value) => numeric_mantissa(&Numeric::from(value), places)?,
            Self::Float { value, .. } => float_mantissa(value, places),
            Self::Numeric(value) => numeric_mantissa(value, places)?,
        };
        let Some((mantissa, exponent)) = parts else {
            let after_point = "#".repeat(places + "e+00".len());
            return Ok(format!(" {}.{after_point}", "#".repeat(template.whole)));
        };

        let blank = if mantissa.starts_with('-') { "" } else { " " };
        Ok(format!("{blank}{mantissa}e{exponent:+03}"))
    }

    /// Multiplies the number as `V` requires, and rounds it to the template's decimal places.
    fn decimal(self, template: &NumberTemplate) -> Result<Decimal> {
        let shift = u32::try_from(template.shift).unwrap_or(u32::MAX);
        let places = template.fraction;
        let text = match self {
            Self::Int4(value) => {
                let shifted = 10_i32.checked_pow(shift).and_then(|it| it.checked_mul(value));
                integer_text(shifted.map(i64::from), Int4, places)?
            }
            Self::Int8(value) => {
                let shifted = 10_i64.checked_pow(shift).and_then(|it| it.checked_mul(value));
                integer_text(shifted, Int8, places)?
            }
            Self::Float { value, precision } => {
                let factor = 10_f64.powi(i32::try_from(shift).unwrap_or(i32::MAX));
                return Ok(float_decimal(value * factor, precision, places));
            }
            Self::Numeric(value) => numeric_text(value, shift, places)?,
        };
        Ok(Decimal { text, places })
    }
}

/// Returns the rounded mantissa and the exponent of a float, or `None` if it is not finite.
fn float_mantissa(value: f64, places: usize) -> Option<(String, i64)> {
    /// A float has at most 767 significant digits, and `format!` panics for a precision above 65,535.
    const PLACES_MAX: usize = 767;

    let exact = places.min(PLACES_MAX);
    let text = format!("{value:.exact$e}");
    let (mantissa, exponent) = text.split_once('e')?;
    Some((mantissa.to_owned() + &"0".repeat(places - exact), exponent.parse().ok()?))
}

/// Like `float_mantissa`, but the exponent is determined before rounding, so the mantissa can be 10.
fn numeric_mantissa(value: &Numeric, places: usize) -> Result<Option<(String, i64)>> {
    let Numeric::Finite { coefficient, scale } = value else { return Ok(None) };
    let digits = i64::try_from(digits_of(coefficient)).unwrap_or(i64::MAX);
    let exponent = if digits == 0 { 0 } else { digits - 1 - i64::from(*scale) };

    let distance = u32::try_from(exponent.abs()).map_err(|_| overflow())?;
    let mantissa = if exponent < 0 {
        value.mul(&Numeric::new(power_of_ten(distance), 0))?
    } else {
        Numeric::Finite { coefficient: coefficient.clone(), scale: scale + distance }
    };
    let rounded = mantissa.round(i64::try_from(places).unwrap_or(i64::MAX));
    Ok(Some((rounded.to_string(), exponent)))
}

/// Formats an integer with a zero for each decimal place. `None` is an integer that has overflowed `of_type`.
fn integer_text(value: Option<i64>, of_type: PgType, places: usize) -> Result<String> {
    let value = value.ok_or_else(|| out_of_range(of_type))?;
    let point = if places == 0 { "" } else { "." };
    Ok(format!("{value}{point}{}", "0".repeat(places)))
}

/// Rounds a float to `places` decimal places, or to fewer if those would exceed `precision` digits in all.
fn float_decimal(value: f64, precision: usize, places: usize) -> Decimal {
    let text = |value: f64, places: usize| match value {
        f64::INFINITY => "Infinity".to_owned(),
        f64::NEG_INFINITY => "-Infinity".to_owned(),
        _ => format!("{value:.places$}"),
    };
    let places = places.min(precision.saturating_sub(text(value.abs(), 0).len()));
    Decimal { text: text(value, places), places }
}

fn numeric_text(value: &Numeric, shift: u32, places: usize) -> Result<String> {
    if u64::from(shift) > WHOLE_DIGITS_MAX {
        return Err(overflow());
    }

    let places = i64::try_from(places.min(PLACES_MAX)).unwrap_or(0);
    let rounded = match shift {
        0 => value.round(places),
        _ => value.mul(&Numeric::new(power_of_ten(shift), 0))?.round(places),
    };
    Ok(rounded.to_string())
}

fn to_char(context: &EvalContext, a: &[Datum]) -> Result<Datum> {
    let template = NumberTemplate::parse(a.text(1)?, &context.settings)?;
    let number = match a[0] {
        Datum::Int4(value) => Number::Int4(value),
        Datum::Int8(value) => Number::Int8(value),
        Datum::Float4(value) => Number::Float { value: f64::from(value), precision: 6 },
        Datum::Float8(value) => Number::Float { value, precision: 15 },
        _ => Number::Numeric(a.numeric(0)?),
    };

    let text = if template.has(NumberKeyword::Roman) {
        write_roman(&template, &number.roman()?)
    } else if template.has(NumberKeyword::Exponent) {
        number.scientific(&template)?
    } else {
        write_decimal(&template, &number.decimal(&template)?)?
    };
    Ok(text.into())
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(1772, "to_char", &[NumericType, Text], Text, to_char).stable().enlarging(template_bytes),
    f(1773, "to_char", &[Int4, Text], Text, to_char).stable().enlarging(template_bytes),
    f(1774, "to_char", &[Int8, Text], Text, to_char).stable().enlarging(template_bytes),
    f(1775, "to_char", &[Float4, Text], Text, to_char).stable().enlarging(template_bytes),
    f(1776, "to_char", &[Float8, Text], Text, to_char).stable().enlarging(template_bytes),
    f(1777, "to_number", &[Text, Text], NumericType, super::number_read::to_number).stable().enlarging(template_bytes),
]);
