//! Parses block times and ground times.

use rotabase_values::datetime::{DAY, HOUR, MINUTE, SECOND};
use rotabase_values::error::{Result, error};
use rotabase_values::{Datum, Interval, PgType};

use super::dates::Calendar;
use super::notation::{Notation, Notations, Reading, likely_if, notation};
use super::words::Unit;
use super::{
    clock_text, decimals, digits, dotted, has_leading_zero, hhmm, is_digits, is_round, rounded,
    scaled, sql_value, whole_number,
};

/// The shortest likely block time. A smaller number counts hours.
const BLOCK_TIME_MIN: i64 = 10 * MINUTE;

const DAY_FRACTION: Notation<i64> =
    notation("day_fraction", "fractions of a day", None, |text, _| {
        let time = scaled(text, DAY).filter(|time| *time < DAY)?;
        likely_if(decimals(text) > 2 || time == 0, rounded(time))
    });

pub(crate) static BLOCK_TIMES: Notations<i64> = Notations {
    expected: "a block time such as 1:05 or 65 min",
    plain: duration,
    all: &[
        notation("minutes", "minutes", Some(Unit::Minutes), |text, _| {
            let time = rounded(minutes(text)?.value);
            likely_if(time < DAY && is_digits(whole_number(text)), time)
        }),
        notation("hhmm", "hours and minutes", Some(Unit::Hhmm), |text, _| {
            likely_if(true, hhmm(text).filter(|it| *it < 3 * DAY)?)
        }),
        DAY_FRACTION,
        notation("hours", "decimal hours", Some(Unit::Hours), |text, _| {
            let time = scaled(text, HOUR).filter(|time| *time < DAY && !has_leading_zero(text))?;
            likely_if(time >= BLOCK_TIME_MIN, rounded(time))
        }),
        notation("dotted", "hours.minutes", Some(Unit::Hours), |text, _| {
            let time = dotted(text).filter(|time| *time < DAY)?;
            likely_if(is_round(time), time)
        }),
        notation("seconds", "seconds", Some(Unit::Seconds), |text, _| {
            let time = digits(whole_number(text)).filter(|_| !has_leading_zero(text))? * SECOND;
            likely_if(time >= BLOCK_TIME_MIN && time % MINUTE == 0, time)
        }),
    ],
    customary: 3,
    show: |time| clock_text(*time),
};

/// A whole number means minutes, unless its heading has another unit.
pub(crate) static GROUND_TIMES: Notations<i64> = Notations {
    expected: "a ground time such as 45 or 0:45",
    plain: duration,
    all: &[
        notation("minutes", "minutes", Some(Unit::Minutes), |text, _| minutes(text)),
        notation("hhmm", "hours and minutes", Some(Unit::Hhmm), |text, _| {
            likely_if(has_leading_zero(text) || text == "0", hhmm(text)?)
        }),
        DAY_FRACTION,
        notation("hours", "decimal hours", Some(Unit::Hours), |text, _| {
            let time = scaled(text, HOUR).filter(|time| *time <= DAY && !has_leading_zero(text))?;
            likely_if(is_round(time) && (1..5 * HOUR).contains(&time), rounded(time))
        }),
        notation("dotted", "hours.minutes", Some(Unit::Hours), |text, _| {
            let time = dotted(text).filter(|time| *time <= DAY)?;
            likely_if(is_round(time) && (1..5 * HOUR).contains(&time), time)
        }),
        notation("seconds", "seconds", Some(Unit::Seconds), |text, _| {
            likely_if(false, digits(whole_number(text))? * SECOND)
        }),
    ],
    customary: 3,
    show: |time| clock_text(*time),
};

fn minutes(text: &str) -> Option<Reading<i64>> {
    let time = scaled(text, MINUTE)
        .filter(|time| !(1..MINUTE).contains(time) && !has_leading_zero(text))?;
    likely_if(time % MINUTE == 0, time)
}

/// Parses a single ground time, as typed into a form, and returns its microseconds. Fails if a sheet with this value
/// would raise a question, except that a whole number always counts minutes.
pub fn parse_ground_time(text: &str) -> Result<i64> {
    let (text, calendar) = (text.trim(), &Calendar::default());
    let invalid = || error!(INVALID_DATETIME_FORMAT, "invalid ground time \"{text}\"");
    let hint = "Write hours and minutes as 1:30, or minutes as 90.";
    if let Some(time) = duration(text, calendar) {
        return Ok(time);
    }

    let shortlist = GROUND_TIMES.weigh(&[text], is_digits(text).then_some(Unit::Minutes), calendar);
    let readings = shortlist.candidates.iter().filter_map(|it| (it.read)(text, calendar));
    let times: Vec<i64> = readings.map(|it| it.value).collect();
    let error = match times[..] {
        [time] if shortlist.example.is_none() => return Ok(time),
        [] | [_] => invalid(),
        _ => {
            let times: Vec<String> = times.into_iter().map(clock_text).collect();
            error!(INVALID_DATETIME_FORMAT, "ground time \"{text}\" is ambiguous")
                .with_detail(format!("It can mean {}.", times.join(" or ")))
        }
    };
    Err(error.with_hint(hint))
}

/// Parses a duration with units or colons, such as `1h30`, `1 hour 30`, `90 min`, `90'`, `1:30` or `PT1H30M`.
fn duration(text: &str, _: &Calendar) -> Option<i64> {
    if let Some((hours, minutes)) = text.split_once(['h', 'H', ':'])
        && let Some((hours, minutes)) = digits(hours.trim()).zip(digits(minutes.trim()))
    {
        return (hours < 100_000 && minutes < 60).then(|| hours * HOUR + minutes * MINUTE);
    }
    if let Some(minutes) = text.strip_suffix(['\'', '’', '′']) {
        return digits(minutes.trim())?.checked_mul(MINUTE);
    }

    // PostgreSQL would read a bare number as seconds.
    if !text.contains(|it: char| it == ':' || it.is_alphabetic()) {
        return None;
    }

    // A last number without a unit has the next smaller one.
    let head = text.trim_end_matches(|it: char| it.is_ascii_digit());
    if head.len() == text.len() || text.contains(':') {
        return interval(text);
    }
    let last_unit = head.trim_end().rsplit(|it: char| !it.is_alphabetic()).next()?;
    let unit = match last_unit.to_ascii_lowercase().as_str() {
        "h" | "hr" | "hrs" | "hour" | "hours" => MINUTE,
        "m" | "min" | "mins" | "minute" | "minutes" => SECOND,
        _ => return None,
    };
    let number = digits(&text[head.len()..]).filter(|it| *it < 60 && !head.contains('-'))?;
    interval(head.trim_end())?.checked_add(number * unit)
}

/// Parses an interval of PostgreSQL that has no months.
fn interval(text: &str) -> Option<i64> {
    match sql_value(PgType::Interval, text) {
        Some(Datum::Interval(Interval { months: 0, days, microseconds })) => {
            i64::from(days).checked_mul(DAY)?.checked_add(microseconds)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(notations: &Notations<i64>, cells: &[&str]) -> String {
        let shortlist = notations.weigh(cells, None, &Calendar::default());
        let value = |name| notations.read_as(name, cells[0], &Calendar::default()).map(clock_text);
        shortlist.candidates.iter().filter_map(|it| value(it.name)).collect::<Vec<_>>().join(" or ")
    }

    #[test]
    fn bare_numbers_are_read_by_column() {
        assert_eq!(read(&GROUND_TIMES, &["120", "45", "0"]), "02:00");
        assert_eq!(read(&GROUND_TIMES, &["0,03125"]), "00:45");
        assert_eq!(read(&GROUND_TIMES, &["0130"]), "01:30");
        assert_eq!(read(&GROUND_TIMES, &["1.5"]), "01:30 or 01:50");
        assert_eq!(read(&BLOCK_TIMES, &["130", "95"]), "02:10");
        assert_eq!(read(&BLOCK_TIMES, &["130", "45"]), "02:10 or 01:30");
        assert_eq!(read(&BLOCK_TIMES, &["1.75", "2"]), "01:45");
    }

    #[test]
    fn durations_with_units_are_plain() {
        for text in ["1h30", "1:30", "90 min", "1h 30m", "PT1H30M", "01:30:00"] {
            assert_eq!(duration(text, &Calendar::default()), Some(90 * MINUTE), "{text}");
        }
        assert_eq!(duration("90", &Calendar::default()), None);
    }
}
