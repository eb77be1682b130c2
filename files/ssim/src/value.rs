//! Parses and formats the field types of SSIM: dates, times, UTC variations, days of operation and flight numbers.

use rotabase_calendar::MONTH_CODES;
use rotabase_engine::schedule::DayOfOrigin;

/// The value of a date field that means "no limit".
pub const OPEN_DATE: [u8; 7] = *b"00XXX00";

/// The start or end of a period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// `00XXX00`: the limit is that of the carrier record.
    Open,
    /// A date, in days since 2000-01-01.
    Day(i32),
}

/// The time mode of a carrier block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TimeMode {
    /// Times and dates are local to each station.
    Local,
    /// Times, dates and days of operation are in UTC.
    Utc,
}

/// Parses a field that consists only of digits.
pub(super) fn digits(bytes: &[u8]) -> Option<u32> {
    bytes.iter().try_fold(0, |number: u32, byte| {
        let digit = byte.is_ascii_digit().then(|| u32::from(byte - b'0'))?;
        number.checked_mul(10)?.checked_add(digit)
    })
}

/// Parses a date such as `29MAR26` into days since 2000-01-01. The years 70 to 99 mean 1970 to 1999.
pub fn date(bytes: [u8; 7]) -> Option<i32> {
    let [d1, d2, m1, m2, m3, y1, y2] = bytes;
    let day = u8::try_from(digits(&[d1, d2])?).ok()?;
    let month = MONTH_CODES.iter().position(|month| *month == [m1, m2, m3])?;
    let year = i32::try_from(digits(&[y1, y2])?).ok()?;
    let year = if year < 70 { 2000 + year } else { 1900 + year };
    DayOfOrigin::from_calendar(year, u8::try_from(month + 1).ok()?, day).map(|it| it.0)
}

/// Parses a date or `00XXX00`.
pub fn limit(bytes: [u8; 7]) -> Option<Limit> {
    if bytes == OPEN_DATE { Some(Limit::Open) } else { date(bytes).map(Limit::Day) }
}

/// Formats a date. Returns `None` outside the years 1970 to 2069.
pub fn date_text(day: i32) -> Option<[u8; 7]> {
    let (year, month, day) = DayOfOrigin(day).calendar();
    if !(1970..2070).contains(&year) {
        return None;
    }
    let [m1, m2, m3] = MONTH_CODES[usize::from(month) - 1];
    let [d1, d2] = two_digits(u32::from(day));
    let [y1, y2] = two_digits(u32::try_from(year % 100).ok()?);
    Some([d1, d2, m1, m2, m3, y1, y2])
}

/// Like [`date_text`], but falls back on the ISO format.
pub(super) fn date_name(day: i32) -> String {
    let text = date_text(day).map(|it| String::from_utf8_lossy(&it).into_owned());
    text.unwrap_or_else(|| DayOfOrigin(day).to_string())
}

/// Formats the two lowest digits of a number.
pub(super) fn two_digits(number: u32) -> [u8; 2] {
    let digit = |it: u32| b'0' + u8::try_from(it % 10).expect("a digit");
    [digit(number / 10), digit(number)]
}

/// Parses a time from `0000` to `2359` into minutes of the day.
pub fn time(bytes: [u8; 4]) -> Option<i32> {
    let [h1, h2, m1, m2] = bytes;
    let (hour, minute) = (digits(&[h1, h2])?, digits(&[m1, m2])?);
    (hour < 24 && minute < 60)
        .then(|| i32::try_from(hour * 60 + minute).expect("minutes of a day are not negative"))
}

/// Like [`time`], but also accepts `2400`.
pub fn arrival_time(bytes: [u8; 4]) -> Option<i32> {
    if bytes == *b"2400" { Some(1440) } else { time(bytes) }
}

/// Formats up to 1440 minutes of the day as `HHMM`.
pub fn time_text(minutes: u32) -> [u8; 4] {
    let ([h1, h2], [m1, m2]) = (two_digits(minutes / 60), two_digits(minutes % 60));
    [h1, h2, m1, m2]
}

/// Parses a UTC variation from `-1200` to `+1400` into minutes.
pub fn variation(bytes: [u8; 5]) -> Option<i32> {
    let [sign, h1, h2, m1, m2] = bytes;
    let (hours, minutes) = (digits(&[h1, h2])?, digits(&[m1, m2])?);
    if minutes > 59 {
        return None;
    }
    let size = i32::try_from(hours * 60 + minutes).ok()?;
    let signed = match sign {
        b'+' => size,
        b'-' => -size,
        _ => return None,
    };
    (-720..=840).contains(&signed).then_some(signed)
}

/// Formats a UTC variation. Returns `None` outside `-1200` to `+1400`.
pub fn variation_text(minutes: i32) -> Option<[u8; 5]> {
    if !(-720..=840).contains(&minutes) {
        return None;
    }
    let [h1, h2, m1, m2] = time_text(minutes.unsigned_abs());
    Some([if minutes < 0 { b'-' } else { b'+' }, h1, h2, m1, m2])
}

/// Parses days of operation such as `1 3 5 7` into a bit set, with Monday as the lowest bit. Returns `None` if a digit
/// is out of position or no day is set.
pub fn days(bytes: [u8; 7]) -> Option<u8> {
    let mut days = 0;
    for (index, byte) in (0..7_u8).zip(bytes) {
        if byte == b'1' + index {
            days |= 1 << index;
        } else if byte != b' ' {
            return None;
        }
    }
    (days != 0).then_some(days)
}

/// Parses days of operation with misplaced digits or filler characters. Returns `None` for ambiguous input: `0010000`
/// could mean Wednesday or Monday.
pub(super) fn loose_days(bytes: [u8; 7]) -> Option<u8> {
    let mut days = 0;
    for byte in bytes {
        match byte {
            b'1'..=b'7' if days >> (byte - b'1') & 1 == 0 => days |= 1 << (byte - b'1'),
            b' ' | b'0' | b'.' | b'-' | b'_' => {}
            _ => return None,
        }
    }
    let could_be_a_mark = days == 1 && bytes[0] != b'1';
    (days != 0 && !could_be_a_mark).then_some(days)
}

/// Formats a bit set as days of operation.
pub fn days_text(days: u8) -> [u8; 7] {
    [0, 1, 2, 3, 4, 5, 6].map(|index| if days >> index & 1 == 1 { b'1' + index } else { b' ' })
}

/// Shifts each day of operation by `by` days.
pub fn days_moved(days: u8, by: i32) -> u8 {
    let by = by.rem_euclid(7);
    (days << by | days >> (7 - by)) & 0x7f
}

/// Parses a right-aligned flight number of 1 to 4 digits, padded with blanks or zeros.
pub fn flight_number(bytes: [u8; 4]) -> Option<u32> {
    let blanks = bytes.iter().take_while(|byte| **byte == b' ').count();
    digits(&bytes[blanks..]).filter(|number| blanks < 4 && *number > 0)
}

/// Parses a positive number that may have blanks on either side.
pub(super) fn loose_number(bytes: &[u8]) -> Option<u32> {
    let bytes = bytes.trim_ascii();
    digits(bytes).filter(|number| *number > 0)
}

/// Parses a date variation into days. `A` is the previous day.
pub(super) fn date_variation(byte: u8) -> Option<i32> {
    match byte {
        b'0'..=b'7' => Some(i32::from(byte - b'0')),
        b'A' => Some(-1),
        _ => None,
    }
}

/// Formats a date variation. Returns `None` outside -1 to 7 days.
pub(super) fn date_variation_text(days: i32) -> Option<u8> {
    match days {
        -1 => Some(b'A'),
        0..=7 => u8::try_from(days).ok().map(|days| b'0' + days),
        _ => None,
    }
}
