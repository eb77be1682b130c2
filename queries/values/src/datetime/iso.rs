//! The fast paths for dates and timestamps in ISO format, whose meaning does not depend on `DateStyle`.
//!
//! Each returns the general parser's result or `None`. The general parser handles all other input, and reports all errors.

use super::{DAY, HOUR, MINUTE, SECOND, calendar};

/// The largest number of hours in a UTC offset.
const OFFSET_HOURS_MAX: i64 = 15;

/// A local date and time with its UTC offset.
pub(super) struct IsoTimestamp {
    /// Microseconds since 2000-01-01.
    pub(super) local: i64,
    /// Seconds east of UTC, if the text has an offset.
    pub(super) offset: Option<i64>,
}

/// Parses `YYYY-MM-DD` into days since 2000-01-01.
pub(super) fn date(text: &[u8]) -> Option<i32> {
    let [_, _, _, _, b'-', _, _, b'-', _, _] = text else { return None };
    let (year, month, day) = (number(&text[..4])?, number(&text[5..7])?, number(&text[8..])?);

    let is_date = year > 0
        && (1..=12).contains(&month)
        && (1..=calendar::month_days(year, month)).contains(&day);
    is_date.then(|| i32::try_from(calendar::days(year, month, day)).ok()).flatten()
}

/// Parses `YYYY-MM-DD hh:mm[:ss]` with an optional offset. A `T` may replace the space.
pub(super) fn timestamp(text: &[u8]) -> Option<IsoTimestamp> {
    let (day, [b' ' | b'T', rest @ ..]) = text.split_at_checked(10)? else { return None };
    let (hour, [b':', rest @ ..]) = two_digits(rest, 23)? else { return None };
    let (minute, rest) = two_digits(rest, 59)?;
    let (second, rest) = optional_sixtieths(rest)?;

    let offset = match rest {
        [] => None,
        [b'Z'] => Some(0),
        [b'+', rest @ ..] => Some(offset_seconds(rest)?),
        [b'-', rest @ ..] => Some(-offset_seconds(rest)?),
        _ => return None,
    };

    let local = i64::from(date(day)?) * DAY + hour * HOUR + minute * MINUTE + second * SECOND;
    Some(IsoTimestamp { local, offset })
}

/// Parses `hh[:mm]`.
fn offset_seconds(text: &[u8]) -> Option<i64> {
    let (hours, rest) = two_digits(text, OFFSET_HOURS_MAX)?;
    let (minutes, rest) = optional_sixtieths(rest)?;
    rest.is_empty().then_some((hours * 60 + minutes) * 60)
}

/// Parses a leading `:mm` or `:ss`, which defaults to 0, and returns the remaining text.
fn optional_sixtieths(text: &[u8]) -> Option<(i64, &[u8])> {
    text.strip_prefix(b":").map_or(Some((0, text)), |rest| two_digits(rest, 59))
}

/// Parses two leading digits up to `maximum`, and returns the remaining text.
fn two_digits(text: &[u8], maximum: i64) -> Option<(i64, &[u8])> {
    let (digits, rest) = text.split_at_checked(2)?;
    Some((number(digits).filter(|it| *it <= maximum)?, rest))
}

fn number(digits: &[u8]) -> Option<i64> {
    let digit = |byte: &u8| byte.is_ascii_digit().then(|| i64::from(byte - b'0'));
    digits.iter().try_fold(0, |number, byte| Some(10 * number + digit(byte)?))
}
