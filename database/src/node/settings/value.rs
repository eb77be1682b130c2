//! Validates setting values and converts them to the canonical form that `SHOW` prints.

use rotabase_queries::catalog::setting_unit::{ParseSettingError, SettingUnit, read_integer};
use rotabase_queries::error::{Result, SqlError, SqlState, invalid};
use rotabase_queries::exec::Settings;
use rotabase_queries::subscription::PositionToken;
use rotabase_queries::types::datetime::{DateStyle, zone};
use rotabase_queries::types::{Datum, Encoding, PgType, text};

use super::table::{IDEMPOTENCY_KEY, SERVER_SCHEMA, Setting, SettingKind, display_name};
use crate::node::sqlstate::sentence;

/// The maximum length of an idempotency key.
const KEY_BYTES_MAX: usize = 200;

/// Returns the error for an invalid value of `setting`.
pub(crate) fn bad_value(setting: &Setting, value: &str) -> SqlError {
    let message =
        format!("invalid value for parameter \"{}\": \"{value}\"", display_name(setting.name));
    let error = SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message);
    match setting.kind {
        SettingKind::Word(words) => {
            error.with_hint(format!("Available values: {}.", words.join(", ")))
        }
        _ => error,
    }
}

fn key_too_long(bytes: usize) -> SqlError {
    invalid(format!("value for parameter \"{IDEMPOTENCY_KEY}\" is too long"))
        .with_detail(format!("The key has {bytes} bytes, and the limit is {KEY_BYTES_MAX}."))
        .with_hint("Use a shorter key, such as a UUID or a hash.")
}

/// Validates a value and returns its canonical form. Timestamps pass through unchanged, because the session parses
/// them.
pub(crate) fn normalise(setting: &Setting, value: &str, settings: &Settings) -> Result<String> {
    let bad = || bad_value(setting, value);

    match setting.kind {
        SettingKind::Text if setting.name == IDEMPOTENCY_KEY && value.len() > KEY_BYTES_MAX => {
            Err(key_too_long(value.len()))
        }
        SettingKind::Text | SettingKind::List | SettingKind::Instant => Ok(value.to_owned()),
        SettingKind::TimeZone => time_zone_name(value).ok_or_else(bad),
        SettingKind::DateStyle => DateStyle::parse(value, settings.date_style)
            .map(DateStyle::name)
            .map_err(|detail| bad().with_detail(detail)),
        SettingKind::Position => {
            value.parse::<PositionToken>().map(|_| value.to_owned()).map_err(|_| bad())
        }
        SettingKind::Fixed if value == setting.default => Ok(value.to_owned()),
        SettingKind::Fixed => {
            let message = format!("parameter \"{}\" cannot be changed", display_name(setting.name));
            Err(SqlError::new(SqlState::CANT_CHANGE_RUNTIME_PARAM, message))
        }
        SettingKind::Bool => boolean(value).map(str::to_owned).ok_or_else(|| {
            invalid(format!(
                "parameter \"{}\" requires a Boolean value",
                display_name(setting.name)
            ))
        }),
        SettingKind::Int(least, most) => integer(setting, value, None, (least, most)),
        SettingKind::Milliseconds(least) => {
            integer(setting, value, Some(SettingUnit::Milliseconds), (least, i64::from(i32::MAX)))
        }
        SettingKind::Kilobytes(least) => {
            integer(setting, value, Some(SettingUnit::Kilobytes), (least, i64::from(i32::MAX)))
        }
        SettingKind::Real => {
            let number: f64 = value.trim().parse().map_err(|_| bad())?;
            if (0.0..=f64::MAX).contains(&number) {
                return Ok(number.to_string());
            }

            let name = display_name(setting.name);
            Err(invalid(format!(
                "{number} is outside the valid range for parameter \"{name}\" (0 .. 1.79769e+308)"
            )))
        }
        SettingKind::Encoding => {
            let encoding = Encoding::find(value).ok_or_else(bad)?;
            encoding.check_convertible().map_err(|error| {
                let detail = sentence(&error.message);
                SqlError { state: error.state, ..bad().with_detail(detail) }
            })?;
            Ok(encoding.name().to_owned())
        }
        SettingKind::Word(words) => {
            let lower = value.to_ascii_lowercase();
            let word = match boolean(&lower) {
                Some(word) if words.contains(&word) => word,
                _ => &lower,
            };
            if words.contains(&word) { Ok(word.to_owned()) } else { Err(bad()) }
        }
    }
}

/// Parses any unambiguous prefix of PostgreSQL's Boolean words as `on` or `off`.
fn boolean(value: &str) -> Option<&'static str> {
    let value = value.to_ascii_lowercase();
    let begins = |word: &str, least: usize| value.len() >= least && word.starts_with(&value);
    if value == "1" || begins("true", 1) || begins("yes", 1) || begins("on", 2) {
        Some("on")
    } else if value == "0" || begins("false", 1) || begins("no", 1) || begins("off", 2) {
        Some("off")
    } else {
        None
    }
}

fn integer(
    setting: &Setting,
    value: &str,
    unit: Option<SettingUnit>,
    (least, most): (i64, i64),
) -> Result<String> {
    let number = read_integer(value, unit).map_err(|unreadable: ParseSettingError| {
        let error = bad_value(setting, value);
        match unreadable.hint() {
            Some(hint) => error.with_hint(hint),
            None => error,
        }
    })?;
    if (least..=most).contains(&number) {
        // The special values 0 and -1 are shown without a unit.
        return Ok(match unit {
            Some(unit) if number > 0 => unit.show(number),
            _ => number.to_string(),
        });
    }
    let name = display_name(setting.name);
    let unit = unit.map_or_default(|unit| format!(" {}", unit.name()));
    Err(invalid(format!(
        "{number}{unit} is outside the valid range for parameter \"{name}\" ({least} .. {most})"
    )))
}

/// Returns the canonical name of a time zone. An offset in hours east of UTC or an interval becomes a POSIX name. Other
/// names take the spelling of the IANA database.
fn time_zone_name(value: &str) -> Option<String> {
    let trimmed = value.trim();
    let interval = trimmed.get(..8).filter(|it| it.eq_ignore_ascii_case("interval"));
    let seconds = if interval.is_some() {
        let text = trimmed[8..].trim().strip_prefix('\'')?.split('\'').next()?;
        match text::read(
            PgType::Interval,
            text,
            &text::ReadContext { settings: &Settings::default(), now: 0 },
        ) {
            Ok(Datum::Interval(it)) if it.months == 0 && it.days == 0 => {
                Some(it.microseconds / 1_000_000)
            }
            _ => return None,
        }
    } else {
        let hours: Option<f64> = trimmed.parse().ok().filter(|it: &f64| it.abs() <= 25.0);
        // At most 25 hours in seconds always fits in the integer.
        hours.and_then(|hours| format!("{:.0}", (hours * 3600.0).trunc()).parse().ok())
    };

    let Some(seconds) = seconds else {
        let zone = zone::find(value)?;
        return Some(zone.iana_name().unwrap_or(value).to_owned());
    };
    Some(posix_zone_name(seconds))
}

/// Returns the POSIX name of the zone that is `seconds` east of UTC.
fn posix_zone_name(seconds: i64) -> String {
    let mut magnitude = format!("{:02}", seconds.abs() / 3600);
    for part in [seconds.abs() / 60 % 60, seconds.abs() % 60] {
        if part != 0 || seconds % 60 != 0 {
            magnitude = format!("{magnitude}:{part:02}");
        }
    }

    // POSIX counts offsets west of UTC, so the offset has the opposite sign of the abbreviation.
    let shown = if seconds < 0 { '-' } else { '+' };
    let counted = if seconds < 0 { '+' } else { '-' };
    format!("<{shown}{magnitude}>{counted}{magnitude}")
}

/// Splits a `search_path` into schemas and expands `"$user"`. The user `rotabase` has no schema of its own, because the
/// schema of that name belongs to the server.
pub(crate) fn search_path(value: &str, user: &str) -> Vec<String> {
    value
        .split(',')
        .map(|part| if part.contains('"') { part.to_owned() } else { part.to_ascii_lowercase() })
        .map(|part| part.trim().trim_matches(|quote| quote == '"' || quote == '\'').to_owned())
        .filter(|part| !part.is_empty() && (part != "$user" || user != SERVER_SCHEMA))
        .map(|part| if part == "$user" { user.to_owned() } else { part })
        .collect()
}
