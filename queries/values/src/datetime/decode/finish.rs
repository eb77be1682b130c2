//! Validates and combines the components after all fields have been decoded.

use super::{Clock, Decoded, Decoder, Offset, ParseResult, field};
use crate::datetime::error::ParseError;
use crate::datetime::token::SpecialValue;
use crate::datetime::{DAY, calendar, zone};

impl Decoder<'_> {
    /// Resolves BC years, two-digit years and the day of the year, and validates the date (`ValidateDate`).
    fn validate(&mut self) -> ParseResult {
        let clock = &mut self.clock;
        if self.given & field::YEAR != 0 && !self.julian {
            if self.before_christ {
                if clock.year <= 0 {
                    return Err(ParseError::Field);
                }
                clock.year = 1 - clock.year;
            } else if self.two_digits {
                clock.year += match clock.year {
                    ..70 => 2000,
                    70..100 => 1900,
                    _ => 0,
                };
            } else if clock.year <= 0 {
                return Err(ParseError::Field);
            }
        }
        if self.given & field::DAY_OF_YEAR != 0 {
            clock.set_days(calendar::days(clock.year, 1, 1) + clock.day_of_year - 1);
        }
        let month = self.given & field::MONTH != 0 && !(1..=12).contains(&clock.month);
        let day = self.given & field::DAY != 0 && !(1..=31).contains(&clock.day);
        if month || day {
            return Err(ParseError::MonthOrDay);
        }
        if self.given & field::DATE == field::DATE
            && clock.day > calendar::month_days(clock.year, clock.month)
        {
            return Err(ParseError::Field);
        }
        Ok(())
    }

    fn twelve_hours(&mut self) -> ParseResult {
        let Some(afternoon) = self.afternoon else { return Ok(()) };
        if self.clock.hour > 12 {
            return Err(ParseError::Field);
        }
        self.clock.hour = self.clock.hour % 12 + if afternoon { 12 } else { 0 };
        Ok(())
    }

    /// Returns the offset in seconds east of UTC at the local time `clock`.
    fn offset_of(&self, clock: &Clock) -> ParseResult<i64> {
        if matches!(self.offset, Offset::Session | Offset::Zone(_))
            && self.given & field::DAYLIGHT != 0
        {
            return Err(ParseError::Format);
        }
        let local = clock.days().saturating_mul(DAY).saturating_add(clock.time());
        Ok(match &self.offset {
            Offset::Session => zone::offset_of_local(&self.context.settings.time_zone, local),
            Offset::Zone(zone) => zone::offset_of_local(zone, local),
            Offset::Abbreviation(zone, name) => zone::offset_of_abbreviation(zone, name, local),
            Offset::Fixed(seconds) => seconds + self.daylight_seconds,
        })
    }

    /// Completes the decoding of a date or timestamp.
    pub(super) fn finish(mut self) -> ParseResult<Decoded> {
        match self.named {
            Some(SpecialValue::Epoch) => return Ok(Decoded::Epoch),
            Some(SpecialValue::Infinity) => return Ok(Decoded::Infinity),
            Some(SpecialValue::MinusInfinity) => return Ok(Decoded::MinusInfinity),
            _ => {}
        }
        self.validate()?;
        self.twelve_hours()?;
        if !self.has(field::DATE) {
            return Err(ParseError::Format);
        }
        let offset = self.offset_of(&self.clock)?;
        Ok(Decoded::Moment(self.clock, offset))
    }

    /// Completes the decoding of a time. Without a date, the current date determines the UTC offset.
    pub(super) fn finish_time(mut self) -> ParseResult<Decoded> {
        self.validate()?;
        self.twelve_hours()?;
        if self.clock.time_overflows() {
            return Err(ParseError::Field);
        }
        if !self.has(field::TIME) {
            return Err(ParseError::Format);
        }
        let mut clock = self.clock;
        if !self.has(field::DATE) {
            if self.given & field::DATE != 0 {
                return Err(ParseError::Format);
            }
            if let Offset::Zone(zone) = &self.offset
                && !zone::is_fixed(zone)
            {
                return Err(ParseError::Format);
            }
            let local = zone::to_local(&self.context.settings.time_zone, self.context.now);
            clock.set_days(local.div_euclid(DAY));
        }
        let offset = self.offset_of(&clock)?;
        Ok(Decoded::Moment(clock, offset))
    }
}
