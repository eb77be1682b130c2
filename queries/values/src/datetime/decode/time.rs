//! The time of day of an input, collected component by component.

use super::{ParseResult, digits_at, fill, split_fraction};
use crate::datetime::error::ParseError;
use crate::datetime::number::{fraction, integer};
use crate::datetime::{DAY, HOUR, MINUTE, SECOND};

/// The time components that the input has specified so far. None is negative.
#[derive(Debug, Default)]
pub(super) struct PartialTime {
    pub(super) hour: Option<i64>,
    pub(super) minute: Option<i64>,
    pub(super) second: Option<i64>,
    /// The fraction of the second. Unlike the other components, a later one replaces an earlier one.
    pub(super) microsecond: i64,
    /// Whether the second is a labelled integer, as in `s06`, which does not complete a time.
    pub(super) lacks_fraction: bool,
}

impl PartialTime {
    /// Parses `hh:mm`, `hh:mm:ss`, `hh:mm:ss.fff` or `mm:ss.fff`. The hour can have any value.
    pub(super) fn with_colons(text: &str) -> ParseResult<Self> {
        let (whole, decimals) = split_fraction(text);
        let mut pieces = whole.split(':');
        let mut next = || pieces.next().map(|it| integer(it).map(|it| it.value)).transpose();
        let (hour, minute, second) = match (next()?, next()?, next()?, decimals) {
            (hour, minute, None, None) => (hour, minute, Some(0)),
            (minute, second, None, Some(_)) => (Some(0), minute, second),
            (hour, minute, second, _) => (hour, minute, second),
        };
        if pieces.next().is_some() {
            return Err(ParseError::Format);
        }

        let microsecond = decimals.map_or(Ok(0), fraction)?;
        let time = Self { hour, minute, second, microsecond, lacks_fraction: false };
        time.check_minute_and_second()?;
        Ok(time)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.hour.or(self.minute).or(self.second).is_none()
    }

    pub(super) fn is_complete(&self) -> bool {
        self.hour.and(self.minute).and(self.second).is_some() && !self.lacks_fraction
    }

    /// Replaces an empty time with `time`.
    pub(super) fn set(&mut self, time: Self) -> ParseResult {
        if !self.is_empty() {
            return Err(ParseError::Format);
        }
        *self = time;
        Ok(())
    }

    /// Sets the whole time from microseconds since midnight.
    pub(super) fn set_microseconds(&mut self, time: i64) -> ParseResult {
        self.microsecond = time % SECOND;
        self.set_whole(time / HOUR, time % HOUR / MINUTE, time % MINUTE / SECOND)
    }

    /// Sets the time from `hhmm` or `hhmmss`, with an optional fraction of a second.
    pub(super) fn set_packed(&mut self, text: &str) -> ParseResult {
        let (whole, decimals) = split_fraction(text);
        if !matches!(whole.len(), 4 | 6) {
            return Err(ParseError::Format);
        }
        if let Some(decimals) = decimals {
            self.microsecond = fraction(decimals)?;
        }
        self.set_whole(digits_at(whole, 0, 2), digits_at(whole, 2, 2), digits_at(whole, 4, 2))
    }

    /// Sets every component except the fraction.
    pub(super) fn set_whole(&mut self, hour: i64, minute: i64, second: i64) -> ParseResult {
        fill(&mut self.hour, hour)?;
        fill(&mut self.minute, minute)?;
        fill(&mut self.second, second)
    }

    /// Returns the microseconds that `AM` or `PM` adds to the time. Its half of the day starts at `first_hour`.
    pub(super) fn half_day_shift(&self, first_hour: i64) -> ParseResult<i64> {
        match self.hour {
            Some(13..) => Err(ParseError::Field),
            Some(12) => Ok((first_hour - 12) * HOUR),
            _ => Ok(first_hour * HOUR),
        }
    }

    /// Checks that the time is valid, and no later than `24:00:00` after adding `shift` microseconds.
    pub(super) fn check_within_day(&self, shift: i64) -> ParseResult {
        self.check_minute_and_second()?;
        if self.microseconds() + shift > DAY { Err(ParseError::Field) } else { Ok(()) }
    }

    /// Returns the microseconds since midnight. Missing components are 0.
    pub(super) fn microseconds(&self) -> i64 {
        let scaled = |value: Option<i64>, unit| value.unwrap_or(0) * unit;
        scaled(self.hour, HOUR)
            + scaled(self.minute, MINUTE)
            + scaled(self.second, SECOND)
            + self.microsecond
    }

    /// Second 60 is accepted as a leap second.
    fn check_minute_and_second(&self) -> ParseResult {
        match (self.minute, self.second) {
            (Some(60..), _) | (_, Some(61..)) => Err(ParseError::Field),
            _ => Ok(()),
        }
    }
}
