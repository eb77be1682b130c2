//! Parses the numbers and numeric offsets in date and time input.

use super::DAY;
use super::error::ParseError;
use crate::float_casts::truncated;

/// A parsed number and the remaining input.
pub(super) struct Scanned<'a> {
    pub(super) value: i64,
    pub(super) rest: &'a str,
}

/// Parses a leading 32-bit integer, like C's `strtol`.
pub(super) fn integer(text: &str) -> Result<Scanned<'_>, ParseError> {
    let sign = usize::from(text.starts_with(['+', '-']));
    let digits = text[sign..].bytes().take_while(u8::is_ascii_digit).count();
    if digits == 0 {
        return Err(ParseError::Format);
    }
    let (number, rest) = text.split_at(sign + digits);
    let value = number.parse::<i32>().map_err(|_| ParseError::Field)?;
    Ok(Scanned { value: i64::from(value), rest })
}

/// Parses the fractional seconds `.ddd` and rounds them to microseconds.
pub(super) fn fraction(text: &str) -> Result<i64, ParseError> {
    let digits = text.strip_prefix('.').ok_or(ParseError::Format)?;
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(ParseError::Format);
    }
    Ok(truncated((fraction_value(text) * 1e6).round_ties_even()))
}

/// Parses `.ddd` as a float. A bare `.` is 0.
pub(super) fn fraction_value(text: &str) -> f64 {
    text.parse().unwrap_or(0.0)
}

/// Parses `.ddd` as a fraction of a day and returns microseconds.
pub(super) fn part_of_day(text: &str) -> Result<i64, ParseError> {
    if !text[1..].bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(ParseError::Format);
    }
    #[expect(
        clippy::as_conversions,
        clippy::cast_precision_loss,
        reason = "a day has fewer microseconds than 2^53"
    )]
    let microseconds = fraction_value(text) * DAY as f64;
    Ok(truncated(microseconds.trunc()))
}

/// Like [`integer`], but a missing number is 0.
fn integer_or_zero(text: &str) -> Result<Scanned<'_>, ParseError> {
    match integer(text) {
        Err(ParseError::Format) => Ok(Scanned { value: 0, rest: text }),
        other => other,
    }
}

/// Parses `+hh`, `+hhmm`, `+hh:mm` or `+hh:mm:ss` into seconds east of UTC.
pub(super) fn decode_zone(text: &str) -> Result<i64, ParseError> {
    let negative = match text.as_bytes().first() {
        Some(b'-') => true,
        Some(b'+') => false,
        _ => return Err(ParseError::Format),
    };
    let overflow = |error| match error {
        ParseError::Field => ParseError::Displacement,
        other => other,
    };
    let Scanned { value: mut hours, mut rest } = integer(&text[1..]).map_err(overflow)?;
    let (mut minutes, mut seconds) = (0, 0);
    if let Some(after) = rest.strip_prefix(':') {
        Scanned { value: minutes, rest } = integer_or_zero(after).map_err(overflow)?;
        if let Some(after) = rest.strip_prefix(':') {
            Scanned { value: seconds, rest } = integer_or_zero(after).map_err(overflow)?;
        }
    } else if rest.is_empty() && text.len() > 3 {
        (hours, minutes) = (hours / 100, hours % 100);
    }
    if !(0..=15).contains(&hours) || !(0..60).contains(&minutes) || !(0..60).contains(&seconds) {
        return Err(ParseError::Displacement);
    }
    if !rest.is_empty() {
        return Err(ParseError::Format);
    }
    let east = (hours * 60 + minutes) * 60 + seconds;
    Ok(if negative { -east } else { east })
}
