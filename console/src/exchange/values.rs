//! Parses values as planners write them in cells: flights, durations and days of operation.

use super::findings::quoted;

const WEEKDAYS: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
const EVERY_DAY: u8 = 0x7f;

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Removes a fraction of zeros from a whole number, as in `145.0`.
pub(super) fn whole_number(text: &str) -> &str {
    let is_whole = |(whole, zeros): &(&str, &str)| {
        is_digits(whole.trim_start_matches('-')) && matches!(*zeros, "0" | "00")
    };
    text.split_once(['.', ',']).filter(is_whole).map_or(text, |(whole, _)| whole)
}

/// Parses an unsigned number with a decimal point or comma.
pub(super) fn decimal(text: &str) -> Option<f64> {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit() || b".,".contains(&byte));
    text.replace(',', ".").parse().ok().filter(|_| is_plain)
}

/// Converts a spreadsheet's number of days to a whole number of minutes.
pub(super) fn minutes_of_days(days: f64) -> Option<i64> {
    format!("{:.0}", days * 1440.0).parse().ok()
}

/// The parts of a flight such as `X1100`, `X1 100` or `100A`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Flight<'t> {
    pub(super) carrier: Option<&'t str>,
    pub(super) number: &'t str,
    pub(super) suffix: &'t str,
}

pub(super) fn flight(text: &str) -> Option<Flight<'_>> {
    fn numbered<'t>(carrier: Option<&'t str>, rest: &'t str) -> Option<Flight<'t>> {
        let number = rest.strip_suffix(|it: char| it.is_ascii_alphabetic()).unwrap_or(rest);
        is_digits(number.trim()).then(|| Flight {
            carrier,
            number: number.trim(),
            suffix: &rest[number.len()..],
        })
    }
    let text = whole_number(text);
    numbered(None, text).or_else(|| {
        let separated = text.find([' ', '\u{a0}', '-']).filter(|at| matches!(at, 2 | 3));
        let length =
            separated.unwrap_or(2 + usize::from(text.as_bytes().get(2)?.is_ascii_alphabetic()));
        let (carrier, rest) = text
            .split_at_checked(length)
            .filter(|it| it.0.bytes().all(|it| it.is_ascii_alphanumeric()))?;
        numbered(Some(carrier), rest.strip_prefix('-').unwrap_or(rest))
    })
}

/// Rewrites a duration as an interval that COPY reads as a planner means it. Also returns whether that is a guess.
pub(super) fn duration(text: &str) -> (String, bool) {
    let clock = |hours: &str, minutes: &str| format!("{}:{minutes:0>2}", hours.trim());
    match (decimal(text), text.split_once(['h', 'H'])) {
        // A spreadsheet stores a time as a fraction of a day.
        (Some(days), _) if days > 0.0 && days < 1.0 => {
            (format!("{} minutes", minutes_of_days(days).unwrap_or(0)), true)
        }
        (Some(_), _) if text.len() == 4 && text.starts_with('0') && is_digits(text) => {
            (clock(&text[..2], &text[2..]), false)
        }
        (Some(minutes), _) => (format!("{minutes} minutes"), minutes.fract() > 0.0),
        (_, Some((hours, minutes))) if is_digits(hours.trim()) && is_digits(minutes.trim()) => {
            (clock(hours, minutes.trim()), false)
        }
        _ => match text.strip_prefix('-').and_then(decimal) {
            Some(minutes) => (format!("-{minutes} minutes"), false),
            // `45:00` is 45 hours.
            None => (
                text.to_owned(),
                text.split_once(':')
                    .and_then(|it| decimal(it.0))
                    .is_some_and(|hours| hours >= 24.0),
            ),
        },
    }
}

/// Parses days of operation into a bit set, with Monday as the lowest bit. Examples are `1.3.5..`, `135`, `1-5`, `X67`,
/// `M.W.F..`, `Mon, Wed`, `Mon-Fri` and `daily`.
pub(super) fn days_of_operation(text: &str) -> Result<u8, String> {
    let lower = whole_number(text).to_lowercase().replace('–', "-");
    let days = match lower.strip_prefix('x').filter(|it| is_digits(it)) {
        Some(except) => listed_days(except).map(|days| EVERY_DAY & !days),
        None if matches!(lower.as_str(), "daily" | "d" | "dly") => Some(EVERY_DAY),
        // Ones and zeros mark the days. Fewer than seven have lost their leading zeros, or mean something else.
        None if lower.len() > 1 && lower.bytes().all(|it| b"01".contains(&it)) => {
            u8::from_str_radix(&lower.chars().rev().collect::<String>(), 2)
                .ok()
                .filter(|_| lower.len() == WEEKDAYS.len())
        }
        None => positional_days(&lower).or_else(|| listed_days(&lower)),
    };
    days.filter(|days| *days != 0)
        .ok_or_else(|| format!("{} is not a list of days such as 1.3.5.. or Mon-Fri", quoted(text)))
}

/// Parses seven characters, each of which is its day's digit or initial, or a placeholder.
fn positional_days(text: &str) -> Option<u8> {
    let mut days = 0;
    for (day, (character, name)) in (0..).zip(text.bytes().zip(WEEKDAYS)) {
        if character == b'1' + day || character == b'x' || name.as_bytes()[0] == character {
            days |= 1 << day;
        } else if !b".-_ 0".contains(&character) {
            return None;
        }
    }
    Some(days).filter(|_| text.len() == WEEKDAYS.len())
}

/// Parses digits or names of days, and ranges of them.
fn listed_days(text: &str) -> Option<u8> {
    let day = |word: &str| match word.as_bytes() {
        [digit @ b'1'..=b'7'] => Some(usize::from(digit - b'1')),
        _ => WEEKDAYS.iter().position(|name| word.len() >= 2 && name.starts_with(word)),
    };
    let mut days = 0;
    for part in
        text.replace(" - ", "-").split([',', ';', '/', '.', ' ', '_']).filter(|it| !it.is_empty())
    {
        match part.split_once('-').and_then(|(first, last)| day(first).zip(day(last))) {
            Some((first, last)) => {
                (0..=(last + 7 - first) % 7).for_each(|later| days |= 1 << ((first + later) % 7));
            }
            None if is_digits(part) => {
                for digit in part.split_inclusive(|_| true).filter(|it| *it != "0") {
                    days |= 1 << day(digit)?;
                }
            }
            None => days |= 1 << day(part)?,
        }
    }
    Some(days)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flights_are_split_into_their_parts() {
        for (text, parts) in [
            ("145.0", "|145|"),
            ("100A", "|100|A"),
            ("X1100", "X1|100|"),
            ("x1 100d", "x1|100|d"),
            ("9W-12", "9W|12|"),
            ("DLH0400", "DLH|0400|"),
            ("U2\u{a0}8", "U2|8|"),
            ("LH", ""),
            ("1,102", ""),
            ("LH 4 0 0", ""),
            ("Zürich", ""),
        ] {
            let found = flight(text).map(|it| {
                format!("{}|{}|{}", it.carrier.unwrap_or_default(), it.number, it.suffix)
            });
            assert_eq!(found.unwrap_or_default(), parts, "{text}");
        }
    }

    #[test]
    fn durations_are_minutes_or_fractions_of_a_day() {
        for (text, interval) in [
            ("45", "45 minutes"),
            ("0,03125", "45 minutes"),
            ("1h30", "1:30"),
            ("0130", "01:30"),
            ("1h", "1h"),
            ("0", "0 minutes"),
        ] {
            assert_eq!(duration(text).0, interval);
        }
    }

    #[test]
    fn days_of_operation_have_many_forms() {
        for text in [
            "1.3.5..",
            "135",
            "1 3 5",
            "1-3-5--",
            "1030500",
            "M.W.F..",
            "Mon, Wed, Fri",
            "X2467",
            "135.0",
            "x-x-x--",
            "1010100",
        ] {
            assert_eq!(days_of_operation(text), Ok(0b001_0101), "{text}");
        }
        for (text, days) in [
            ("1-5", 0b001_1111),
            ("Mon - Fri", 0b001_1111),
            ("Sat-Mon", 0b110_0001),
            ("Daily", 0x7f),
        ] {
            assert_eq!(days_of_operation(text), Ok(days), "{text}");
        }
        for text in ["8", "weekly", "0", "1-3-5", ".......", "11"] {
            assert!(days_of_operation(text).is_err(), "{text}");
        }
    }
}
