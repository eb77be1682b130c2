//! Errors from parsing dates, times and intervals.

use crate::error::{SqlError, error};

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
        let error = match &self {
            Self::Format => {
                error!(INVALID_DATETIME_FORMAT, "invalid input syntax for type {ty}: \"{text}\"")
            }
            Self::Field | Self::MonthOrDay => {
                error!(DATETIME_FIELD_OVERFLOW, "date/time field value out of range: \"{text}\"")
            }
            Self::Interval => {
                error!(INTERVAL_FIELD_OVERFLOW, "interval field value out of range: \"{text}\"")
            }
            Self::Displacement => error!(
                INVALID_TIME_ZONE_DISPLACEMENT_VALUE,
                "time zone displacement out of range: \"{text}\""
            ),
            Self::UnknownZone(name) => {
                error!(INVALID_PARAMETER_VALUE, "time zone \"{name}\" not recognized")
            }
        };
        match self {
            Self::MonthOrDay => {
                error.with_hint("Perhaps you need a different \"datestyle\" setting.")
            }
            _ => error,
        }
    }
}
