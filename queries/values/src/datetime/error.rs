//! Errors from parsing dates, times and intervals.

use crate::error::{SqlError, SqlState};

/// The reason why date or time input was rejected.
#[derive(Clone, Debug)]
pub(super) enum ParseError {
    /// The syntax is invalid.
    Format,
    /// A field is out of range.
    Field,
    /// The month or day is out of range, possibly because of the field order in `DateStyle`.
    MonthOrDay,
    /// An interval's field is too large.
    Interval,
    /// An offset from UTC is too large.
    Displacement,
    /// The time zone name is unknown.
    UnknownZone(String),
}

impl ParseError {
    /// Converts to the error that the client receives.
    pub(super) fn report(self, ty: &str, text: &str) -> SqlError {
        let (state, message) = match &self {
            Self::Format => (
                SqlState::INVALID_DATETIME_FORMAT,
                format!("invalid input syntax for type {ty}: \"{text}\""),
            ),
            Self::Field | Self::MonthOrDay => (
                SqlState::DATETIME_FIELD_OVERFLOW,
                format!("date/time field value out of range: \"{text}\""),
            ),
            Self::Interval => (
                SqlState::INTERVAL_FIELD_OVERFLOW,
                format!("interval field value out of range: \"{text}\""),
            ),
            Self::Displacement => (
                SqlState::INVALID_TIME_ZONE_DISPLACEMENT_VALUE,
                format!("time zone displacement out of range: \"{text}\""),
            ),
            Self::UnknownZone(name) => {
                (SqlState::INVALID_PARAMETER_VALUE, format!("time zone \"{name}\" not recognized"))
            }
        };
        let error = SqlError::new(state, message);
        match self {
            Self::MonthOrDay => {
                error.with_hint("Perhaps you need a different \"datestyle\" setting.")
            }
            _ => error,
        }
    }
}
