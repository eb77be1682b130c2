//! Parses the numbers and numeric offsets in date and time input.
//!
//! Offsets match the table "Time Zone Input" in PostgreSQL's manual.

use super::DAY;
use super::error::ParseError;
use crate::float_casts::truncated;

/// A parsed number and the remaining input.
pub(super) struct Scanned<'a> {
    pub(super) value: i64,
    pub(super) rest: &'a str,
}

/// Parses a leading 32-bit integer with an optional sign.
pub(super) fn integer(text: &str) -> Result<Scanned<'_>, ParseError> {
    let sign = usize::from(matches!(text.as_bytes(), [b'+' | b'-', ..]));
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

/// A component of a UTC offset.
struct OffsetUnit {
    seconds: i64,
    max: i64,
}

const HOURS: OffsetUnit = OffsetUnit { seconds: 3600, max: 15 };
const MINUTES: OffsetUnit = OffsetUnit { seconds: 60, max: 59 };
const SECONDS: OffsetUnit = OffsetUnit { seconds: 1, max: 59 };

impl OffsetUnit {
    fn times(&self, count: i64) -> Result<i64, ParseError> {
        let fits = (0..=self.max).contains(&count);
        if fits { Ok(count * self.seconds) } else { Err(ParseError::Displacement) }
    }

    /// Parses a count of this unit into seconds. An empty text is 0. The range is checked before trailing characters.
    fn parse(&self, text: &str) -> Result<i64, ParseError> {
        match integer(text) {
            Ok(Scanned { value, rest: "" }) => self.times(value),
            Ok(Scanned { value, .. }) => self.times(value).and(Err(ParseError::Format)),
            Err(ParseError::Field) => Err(ParseError::Displacement),
            Err(_) if text.is_empty() => Ok(0),
            Err(error) => Err(error),
        }
    }
}

/// Parses `+hh`, `+hhmm`, `+hh:mm` or `+hh:mm:ss` into seconds east of UTC.
pub(super) fn decode_zone(text: &str) -> Result<i64, ParseError> {
    let magnitude = text.strip_prefix(['+', '-']).ok_or(ParseError::Format)?;
    let seconds = match (magnitude.as_bytes(), magnitude.parse::<i64>()) {
        ([] | [b':', ..], _) => return Err(ParseError::Format),
        ([_, _, _, ..], Ok(packed)) => HOURS.times(packed / 100)? + MINUTES.times(packed % 100)?,
        _ => {
            let pieces = magnitude.splitn(3, ':').zip([HOURS, MINUTES, SECONDS]);
            pieces.map(|(piece, unit)| unit.parse(piece)).sum::<Result<i64, _>>()?
        }
    };
    Ok(if text.starts_with('-') { -seconds } else { seconds })
}
