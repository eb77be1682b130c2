//! The text formats of integers, floats and `oid`.

use std::str::FromStr;

use num_bigint::BigUint;

use super::{invalid_syntax, split_digits, trim};
use crate::PgType;
use crate::error::{Result, bail, error};

/// Parses a decimal integer with an optional sign and surrounding whitespace. `ty` names the type in errors.
///
/// Invalid syntax fails with 22P02, and a value that does not fit in `T` fails with 22003.
pub(crate) fn read_int<T: TryFrom<i64>>(text: &str, ty: PgType) -> Result<T> {
    let parse = |word: &str| T::try_from(word.parse().ok()?).ok();
    parse(text).or_else(|| parse(trim(text))).ok_or_else(|| {
        let word = trim(text);
        let (digits, junk) = split_digits(word.strip_prefix(['-', '+']).unwrap_or(word));

        // A leading number that does not fit is reported before any text that follows it.
        if digits.is_empty() || parse(&word[..word.len() - junk.len()]).is_some() {
            return invalid_syntax(ty, text);
        }
        error!(NUMERIC_VALUE_OUT_OF_RANGE, "value \"{text}\" is out of range for type {ty}")
    })
}

/// Parses an `oid` or `xid`. A negative number wraps around modulo 2^32, as in C.
pub(crate) fn read_oid(text: &str, ty: PgType) -> Result<u32> {
    let digits = trim(text);
    let unsigned = digits.strip_prefix(['-', '+']).unwrap_or(digits);
    if unsigned.is_empty() || !unsigned.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(invalid_syntax(ty, text));
    }
    let value: Option<i64> = digits.parse().ok();
    let narrow =
        |it: i64| u32::try_from(it).ok().or_else(|| i32::try_from(it).ok().map(i32::cast_unsigned));
    value.and_then(narrow).ok_or_else(|| {
        error!(NUMERIC_VALUE_OUT_OF_RANGE, "value \"{text}\" is out of range for type {ty}")
    })
}

/// Parses an `xid8` like C's `strtoull`, stopping at the first non-digit.
pub(super) fn read_xid8(text: &str) -> i64 {
    let digits: String = trim(text).chars().take_while(char::is_ascii_digit).collect();
    digits.parse::<u64>().unwrap_or(0).cast_signed()
}

/// Writes an integer.
pub(crate) fn write_int(value: i64, out: &mut Vec<u8>) {
    if value < 0 {
        out.push(b'-');
    }
    write_u64(value.unsigned_abs(), out);
}

/// Writes an unsigned integer.
pub(crate) fn write_u64(mut value: u64, out: &mut Vec<u8>) {
    let mut buffer = [0; 20];
    let mut start = buffer.len();
    loop {
        start -= 1;
        buffer[start] = b'0' + u8::try_from(value % 10).expect("a digit");
        value /= 10;
        if value == 0 {
            break;
        }
    }
    out.extend_from_slice(&buffer[start..]);
}

fn has_digit_but_zero(text: &str) -> bool {
    let mantissa = text.split(['e', 'E']).next().unwrap_or("");
    mantissa.bytes().any(|byte| (b'1'..=b'9').contains(&byte))
}

fn is_infinity_word(text: &str) -> bool {
    text.bytes().any(|byte| matches!(byte, b'i' | b'I'))
}

/// Parses a decimal float, NaN or infinity. `ty` names the type in errors.
fn read_float<T: FromStr + Into<f64> + Copy>(text: &str, ty: PgType) -> Result<T> {
    let word = trim(text);
    // `parse` would keep the sign in the bits of the NaN.
    let word = if word.eq_ignore_ascii_case("-nan") { "NaN" } else { word };
    let value: T = word.parse().map_err(|_| invalid_syntax(ty, text))?;
    let wide: f64 = value.into();
    let overflow = wide.is_infinite() && !is_infinity_word(word);
    let underflow = wide == 0.0 && has_digit_but_zero(word);
    if overflow || underflow {
        bail!(NUMERIC_VALUE_OUT_OF_RANGE, "\"{word}\" is out of range for type {ty}");
    }
    Ok(value)
}

/// Reads a `float8`.
pub(crate) fn read_float8(text: &str) -> Result<f64> {
    read_float(text, PgType::Float8)
}

/// Reads a `float4`.
pub(crate) fn read_float4(text: &str) -> Result<f32> {
    read_float(text, PgType::Float4)
}

/// Writes a `float8` with the shortest digits that round-trip, or with `15 + extra_float_digits` digits if that setting
/// is below 1.
pub(crate) fn write_float8(value: f64, extra_float_digits: i32, out: &mut Vec<u8>) {
    if write_special(value, out) {
        return;
    }
    if extra_float_digits < 1 {
        return write_general(value, 15 + extra_float_digits, out);
    }
    let mut text = format!("{value:e}");
    if is_midpoint(value, &text) {
        // PostgreSQL's shortest form excludes a decimal that lies exactly between two floats.
        text = (1..17)
            .map(|digits| format!("{value:.digits$e}"))
            .find(|it| it.parse() == Ok(value) && !is_midpoint(value, it))
            .unwrap_or(text);
    }
    write_scientific(&text, 15, out);
}

/// Writes a `float4`, see [`write_float8`].
pub(crate) fn write_float4(value: f32, extra_float_digits: i32, out: &mut Vec<u8>) {
    if write_special(f64::from(value), out) {
        return;
    }
    if extra_float_digits < 1 {
        return write_general(f64::from(value), 6 + extra_float_digits, out);
    }
    write_scientific(&format!("{value:e}"), 6, out);
}

fn write_special(value: f64, out: &mut Vec<u8>) -> bool {
    let text: &[u8] = if value.is_nan() {
        b"NaN"
    } else if value.is_infinite() {
        if value > 0.0 { b"Infinity" } else { b"-Infinity" }
    } else {
        return false;
    };
    out.extend_from_slice(text);
    true
}

/// Whether the decimal `text` lies exactly halfway between `value` and an adjacent float. This happens only for
/// integers from 2^53 upward.
fn is_midpoint(value: f64, text: &str) -> bool {
    const LEAST: f64 = 9_007_199_254_740_992.0;
    let magnitude = value.abs();
    if !(LEAST..1e40).contains(&magnitude) {
        return false;
    }
    let Some((mantissa, exponent)) = text.trim_start_matches('-').split_once('e') else {
        return false;
    };
    let digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
    let (Ok(whole), Ok(exponent)) = (digits.parse::<BigUint>(), exponent.parse::<u32>()) else {
        return false;
    };
    let Some(zeros) = (exponent + 1).checked_sub(u32::try_from(digits.len()).unwrap_or(u32::MAX))
    else {
        return false;
    };
    let decimal = whole * BigUint::from(10_u32).pow(zeros);
    let exact = integer_of(magnitude);
    let neighbours =
        [magnitude.to_bits() - 1, magnitude.to_bits() + 1].map(f64::from_bits).map(integer_of);
    neighbours.iter().any(|it| it + &exact == &decimal * 2_u32)
}

fn integer_of(value: f64) -> BigUint {
    let bits = value.to_bits();
    let mantissa = bits & ((1 << 52) - 1) | 1 << 52;
    let exponent = (bits >> 52 & 0x7ff).saturating_sub(1075);
    BigUint::from(mantissa) << exponent
}

/// Rewrites Rust's `{:e}` output as C would print it, in fixed notation for exponents in `-4..fixed_below`.
fn write_scientific(text: &str, fixed_below: i32, out: &mut Vec<u8>) {
    let (mantissa, exponent) = text.split_once('e').expect("`{:e}` has an exponent");
    let exponent: i32 = exponent.parse().expect("an exponent is a number");
    let negative = mantissa.starts_with('-');
    let digits: Vec<u8> = mantissa.bytes().filter(u8::is_ascii_digit).collect();
    if negative {
        out.push(b'-');
    }
    if (-4..fixed_below).contains(&exponent) {
        return write_fixed(&digits, exponent, out);
    }
    out.push(digits[0]);
    if digits.len() > 1 {
        out.push(b'.');
        out.extend_from_slice(&digits[1..]);
    }
    out.push(b'e');
    out.push(if exponent < 0 { b'-' } else { b'+' });
    if exponent.unsigned_abs() < 10 {
        out.push(b'0');
    }
    write_u64(u64::from(exponent.unsigned_abs()), out);
}

fn write_fixed(digits: &[u8], exponent: i32, out: &mut Vec<u8>) {
    let Ok(whole @ 1..) = usize::try_from(exponent + 1) else {
        out.extend_from_slice(b"0.");
        out.resize(out.len() + usize::try_from(-1 - exponent).unwrap_or(0), b'0');
        out.extend_from_slice(digits);
        return;
    };
    if whole >= digits.len() {
        out.extend_from_slice(digits);
        out.resize(out.len() + whole - digits.len(), b'0');
    } else {
        out.extend_from_slice(&digits[..whole]);
        out.push(b'.');
        out.extend_from_slice(&digits[whole..]);
    }
}

/// Writes as PostgreSQL's `%.{digits}g` does.
pub(crate) fn write_general(value: f64, digits: i32, out: &mut Vec<u8>) {
    if write_special(value, out) {
        return;
    }
    let digits = digits.max(1);
    let places = usize::try_from(digits - 1).unwrap_or(0);
    let text = format!("{value:.places$e}");
    let (mantissa, exponent) = text.split_once('e').expect("`{:e}` has an exponent");
    let mantissa = if mantissa.contains('.') {
        mantissa.trim_end_matches('0').trim_end_matches('.')
    } else {
        mantissa
    };
    write_scientific(&format!("{mantissa}e{exponent}"), digits, out);
}
