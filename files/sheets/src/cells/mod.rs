//! Holds cells in a [`Grid`], and parses their text. Times and durations are microseconds, and dates are days since
//! 2000-01-01.

mod aircraft_types;
pub(crate) mod codes;
mod dates;
mod day_names;
mod days;
mod durations;
mod grid;
mod notation;
pub(crate) mod offsets;
mod times;
mod words;

pub use aircraft_types::iata_code;
pub(crate) use aircraft_types::{is_known_type, without_winglets};
pub(crate) use dates::{Calendar, date_text, has_order, mentions_date, month, weekday};
pub(crate) use days::{
    DAYS, EVERY_DAY, LANGUAGES, Mark, day_named, days_text, has_only_names, in_timetable,
    is_doubtful, is_mark, mark, names_days,
};
pub use durations::parse_ground_time;
pub(crate) use durations::{BLOCK_TIMES, GROUND_TIMES};
pub(crate) use grid::{COLUMNS_MAX, Cell, CellKind, Grid, GridColumn, index};
pub(crate) use notation::{MIXED, Notation, Notations};
use rotabase_values::context::Settings;
use rotabase_values::datetime::{HOUR, MINUTE};
use rotabase_values::{Datum, PgType, text};
pub(crate) use times::{Moment, TIMES, TimeBase, UTC, date, has_dotted_clock, infinite, moment};
pub(crate) use words::{Meaning, Stage, Unit, folded, has_word};

pub(crate) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns whether a text is a quantity such as `-12`, `1,5` or `85%`.
pub(crate) fn is_number(text: &str) -> bool {
    let text = text.trim_start_matches(['+', '-']).trim_end_matches('%');
    text.splitn(2, ['.', ',']).all(is_digits)
}

/// Returns whether a text can mean yes or no.
pub(crate) fn is_flag(text: &str) -> bool {
    let others = ["*", "ja", "nein", "oui", "non", "si", "ok"];
    boolean(text).is_some() || others.iter().any(|it| it.eq_ignore_ascii_case(text))
}

/// Removes a fraction of zeros from a whole number, as in `145.0`.
pub(crate) fn whole_number(text: &str) -> &str {
    let is_whole = |(whole, zeros): &(&str, &str)| {
        is_digits(whole.trim_start_matches(['-', '+'])) && matches!(*zeros, "0" | "00")
    };
    text.split_once(['.', ',']).filter(is_whole).map_or(text, |(whole, _)| whole)
}

/// Parses a truth value as PostgreSQL and spreadsheets write it, or a tick.
pub(crate) fn boolean(text: &str) -> Option<bool> {
    match whole_number(text).to_lowercase().as_str() {
        "t" | "true" | "y" | "yes" | "1" | "x" | "✓" | "wahr" | "vrai" | "verdadero" => {
            Some(true)
        }
        "f" | "false" | "n" | "no" | "0" | "falsch" | "faux" | "falso" => Some(false),
        _ => None,
    }
}

/// Parses a value as PostgreSQL does with its default settings.
fn sql_value(pg_type: PgType, text: &str) -> Option<Datum> {
    text::read(pg_type, text, &text::ReadContext { settings: &Settings::default(), now: 0 }).ok()
}

/// Parses up to nine digits.
fn digits(text: &str) -> Option<i64> {
    text.parse().ok().filter(|_| is_digits(text) && text.len() <= 9)
}

/// Multiplies an unsigned number with a decimal point or comma by `unit`.
fn scaled(text: &str, unit: i64) -> Option<i64> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, "0"));
    let fraction = fraction.get(..fraction.len().min(15)).filter(|_| is_digits(fraction))?;
    let denominator = 10_i128.pow(u32::try_from(fraction.len()).ok()?);
    let part = i128::from(unit) * fraction.parse::<i128>().ok()? / denominator;
    digits(whole)?.checked_mul(unit)?.checked_add(i64::try_from(part).ok()?)
}

/// Returns the number of digits after the decimal point or comma.
fn decimals(text: &str) -> usize {
    text.split_once(['.', ',']).map_or(0, |(_, fraction)| fraction.len())
}

fn has_leading_zero(text: &str) -> bool {
    matches!(text.as_bytes(), [b'0', b'0'..=b'9', ..])
}

/// Rounds a time to the minute.
fn rounded(time: i64) -> i64 {
    (time + MINUTE / 2).div_euclid(MINUTE) * MINUTE
}

/// Returns whether a time is within rounding of a multiple of five minutes, as nearly all scheduled times are.
fn is_round(time: i64) -> bool {
    (time + MINUTE / 4).rem_euclid(5 * MINUTE) < MINUTE / 2
}

/// Parses hours and minutes without a separator, such as `0805` or `805`.
fn hhmm(text: &str) -> Option<i64> {
    let number = digits(whole_number(text)).filter(|it| it % 100 < 60)?;
    Some(number / 100 * HOUR + number % 100 * MINUTE)
}

/// Parses hours and minutes with a point, such as `8.05`. A spreadsheet shortens `8.30` to `8.3`, and `8.00` to `8`.
fn dotted(text: &str) -> Option<i64> {
    let (hours, minutes) = text.split_once(['.', ',']).unwrap_or((text, "0"));
    let minutes =
        digits(minutes).filter(|_| minutes.len() <= 2)? * if minutes.len() == 1 { 10 } else { 1 };
    Some(digits(hours).filter(|_| hours.len() <= 2 && minutes < 60)? * HOUR + minutes * MINUTE)
}

/// Formats a time of day or a duration as `8:05`.
pub(crate) fn clock_text(time: i64) -> String {
    format!(
        "{}{:02}:{:02}",
        if time < 0 { "-" } else { "" },
        (time / HOUR).abs(),
        (time % HOUR).abs() / MINUTE
    )
}

/// Returns whether a cell has a null marker, as in exports of R, pandas and databases.
pub(crate) fn is_placeholder(text: &str) -> bool {
    ["-", "--", "–", "?", "na", "n/a", "nan", "nat", "null", "none", "\\n"]
        .iter()
        .any(|it| it.eq_ignore_ascii_case(text))
}
