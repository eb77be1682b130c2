//! Parses the request parameters of imports and exports, and converts them to SQL.

use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_sheets::TimeMode;

pub(super) fn malformed(message: String) -> SqlError {
    SqlError::new(SqlState::PROTOCOL_VIOLATION, message)
}

/// Parses the request parameter `time_mode`, which may be empty.
pub(super) fn parse_time_mode(text: &str) -> Result<Option<TimeMode>> {
    let unknown = || malformed(format!("unknown time mode \"{text}\": use utc or local"));
    (!text.is_empty()).then(|| TimeMode::find(text).ok_or_else(unknown)).transpose()
}

/// Returns text as an SQL string literal.
pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Returns a request parameter as an SQL date literal, or `None` if it is empty.
pub(super) fn date_literal(name: &str, value: &str) -> Result<Option<String>> {
    let expected = |(at, byte): (usize, u8)| {
        if at == 4 || at == 7 { byte == b'-' } else { byte.is_ascii_digit() }
    };
    match value.len() {
        0 => Ok(None),
        10 if value.bytes().enumerate().all(expected) => Ok(Some(format!("'{value}'"))),
        _ => Err(error!(INVALID_DATETIME_FORMAT, "invalid date for {name}: \"{value}\"")
            .with_hint("Write the date as 2027-03-27.")),
    }
}
