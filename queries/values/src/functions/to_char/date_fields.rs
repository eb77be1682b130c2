//! The values that `to_date` and `to_timestamp` have read, and the date and time that they denote together. The rules
//! match the usage notes in section 9.8 of PostgreSQL's manual.

use super::keyword::Field;
use crate::datetime::calendar::{self, Civil, EPOCH_JULIAN};
use crate::datetime::{HOUR, MINUTE, SECOND};
use crate::error::{Result, bail, error};

/// The maximum hours in a UTC offset.
const ZONE_HOURS_MAX: i64 = 15;

/// A quantity that the input can specify. Several keywords can specify the same one, as `MM` and `Mon` do.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    /// 1 for BC.
    Era,
    Century,
    Year,
    Month,
    Week,
    WeekOfMonth,
    Julian,
    DayOfYear,
    Day,
    /// 1 for Sunday.
    Weekday,
    /// 1 for PM.
    Meridiem,
    Hour,
    Minute,
    Second,
    SecondOfDay,
    Millisecond,
    Microsecond,
    ZoneHour,
    ZoneMinute,
}

/// The value of a field.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    /// The number in the input, such as 24 for the year 2024.
    pub(super) written: i32,
    /// The quantity that the number denotes.
    pub(super) value: i32,
}

/// The fields read from the input.
#[derive(Default)]
pub(super) struct Fields {
    /// At most one value for each unit. A value of 0 counts as unspecified.
    values: Vec<(Unit, i32)>,
    /// The keywords that the input has reached, in order.
    keywords: Vec<Field>,
    /// Whether the keywords denote an ISO 8601 week date, or `None` if none of them determines that.
    iso_week: Option<bool>,
    /// Whether the UTC offset is negative.
    pub(super) is_west: bool,
}

impl Fields {
    /// Registers a keyword before its value is read. Fails if it belongs to another calendar than an earlier one.
    pub(super) fn begin(&mut self, field: Field) -> Result<()> {
        if let Some(iso) = field.is_iso_week()
            && *self.iso_week.get_or_insert(iso) != iso
        {
            return Err(error!(INVALID_DATETIME_FORMAT, "invalid combination of date conventions")
                .with_hint(
                    "Do not mix Gregorian and ISO week date conventions in a formatting template.",
                ));
        }

        self.keywords.push(field);
        Ok(())
    }

    /// Stores the value of the keyword `name`. If the unit has a value already, the input must repeat it literally.
    pub(super) fn store(&mut self, unit: Unit, reading: Reading, name: &str) -> Result<()> {
        if self.get(unit).is_some_and(|known| known != i64::from(reading.written)) {
            return Err(error!(
                INVALID_DATETIME_FORMAT,
                "conflicting values for \"{name}\" field in formatting string"
            )
            .with_detail("This value contradicts a previous setting for the same field type."));
        }

        self.values.retain(|(it, _)| *it != unit);
        self.values.push((unit, reading.value));
        Ok(())
    }

    /// Returns the microseconds since midnight, or `None` if a component is out of range.
    pub(super) fn time(&self) -> Result<Option<i64>> {
        let of_day = self.or_zero(Unit::SecondOfDay);
        let hour = self.on_24_hour_clock(self.get(Unit::Hour).unwrap_or(of_day / 3600))?;
        let fraction = self.or_zero(Unit::Millisecond) * 1000 + self.or_zero(Unit::Microsecond);

        // Each component has a value, an upper bound and a length in microseconds.
        let components = [
            (hour, 24, HOUR),
            (self.get(Unit::Minute).unwrap_or(of_day / 60 % 60), 60, MINUTE),
            (self.get(Unit::Second).unwrap_or(of_day % 60), 60, SECOND),
            (fraction, SECOND, 1),
        ];
        let lengths =
            components.map(|(value, end, unit)| (0..end).contains(&value).then(|| value * unit));
        Ok(lengths.into_iter().sum())
    }

    /// Returns the date, or `None` if its month or day is out of range.
    ///
    /// The month and day of the month take precedence over a week date or Julian day. The day of the year applies
    /// unless both are greater than 1.
    pub(super) fn date(&self) -> Result<Option<Civil>> {
        let first_day = |week| (week - 1) * 7 + 1;
        let base = self.base_date();
        let day = self.get(Unit::WeekOfMonth).map(first_day).or(self.get(Unit::Day));
        let month = self.get(Unit::Month).unwrap_or(base.month);
        let mut date = Civil { year: base.year, month, day: day.unwrap_or(base.day) };

        let week = if self.is_iso() { None } else { self.get(Unit::Week) };
        if let Some(day_of_year) = week.map(first_day).or(self.get(Unit::DayOfYear))
            && date.month.min(date.day) <= 1
        {
            date = self.with_day_of_year(date, day_of_year)?;
        }

        // Without a year, any month accepts 31 days.
        let has_year = self.year().or(self.get(Unit::Julian)).is_some();
        let length = if has_year { calendar::month_days(date.year, date.month) } else { 31 };
        Ok(((1..=12).contains(&date.month) && (1..=length).contains(&date.day)).then_some(date))
    }

    /// Returns the seconds east of UTC, if the input `text` has an offset.
    pub(super) fn offset(&self, text: &str) -> Result<Option<i64>> {
        if !self.keywords.iter().any(|it| matches!(it, Field::ZoneHour | Field::ZoneMinute)) {
            return Ok(None);
        }

        let (hours @ 0..=ZONE_HOURS_MAX, minutes @ 0..60) =
            (self.or_zero(Unit::ZoneHour), self.or_zero(Unit::ZoneMinute))
        else {
            bail!(
                INVALID_TIME_ZONE_DISPLACEMENT_VALUE,
                "time zone displacement out of range: \"{text}\""
            );
        };
        let seconds = hours * 3600 + minutes * 60;
        Ok(Some(if self.is_west { -seconds } else { seconds }))
    }

    /// Returns the decimal places of the last `FF1` to `FF6` keyword.
    pub(super) fn precision(&self) -> Option<i32> {
        self.keywords.iter().rev().find_map(|field| match field {
            Field::Fraction(places) => i32::try_from(*places).ok(),
            _ => None,
        })
    }

    fn get(&self, unit: Unit) -> Option<i64> {
        Some(self.or_zero(unit)).filter(|it| *it != 0)
    }

    fn or_zero(&self, unit: Unit) -> i64 {
        self.values.iter().find(|(it, _)| *it == unit).map_or(0, |(_, value)| i64::from(*value))
    }

    fn is_iso(&self) -> bool {
        self.iso_week == Some(true)
    }

    fn on_24_hour_clock(&self, hour: i64) -> Result<i64> {
        if !self.keywords.iter().any(|it| matches!(it, Field::Hour12 | Field::Meridiem { .. })) {
            return Ok(hour);
        }
        if !(1..=12).contains(&hour) {
            return Err(error!(
                INVALID_DATETIME_FORMAT,
                "hour \"{hour}\" is invalid for the 12-hour clock"
            )
            .with_hint("Use the 24-hour clock, or give an hour between 1 and 12."));
        }

        Ok(hour % 12 + self.or_zero(Unit::Meridiem) * 12)
    }

    /// Returns the year, where 0 is 1 BC, or `None` if the input has neither a year nor a century.
    fn year(&self) -> Option<i64> {
        let direction = if self.get(Unit::Era).is_some() { -1 } else { 1 };
        let century = self.get(Unit::Century).map(|it| it * direction);

        // The years of a century count from 1 to 100, away from the start of the era.
        let of_century = match self.get(Unit::Year) {
            Some(year) if century.is_none() || self.year_digits() > 2 => {
                let year = year * direction;
                return Some(if year < 0 { year + 1 } else { year });
            }
            Some(year) if year % 100 == 0 => 100,
            Some(year) => year % 100,
            // A century alone denotes its earliest year.
            None if century? < 0 => 100,
            None => 1,
        };
        let century = century?;
        let count = (century.abs() - 1) * 100 + of_century;
        Some(if century < 0 { 1 - count } else { count })
    }

    /// Returns the number of digits in the last keyword for a year.
    fn year_digits(&self) -> u32 {
        let last = self.keywords.iter().rev().find_map(|field| match field {
            Field::Year(digits) | Field::IsoYear(digits) => Some(*digits),
            Field::YearComma => Some(4),
            _ => None,
        });
        last.unwrap_or(0)
    }

    /// Returns the ISO week date, or else the Julian day, or else January 1. The default year is 1 BC.
    fn base_date(&self) -> Civil {
        let date = match self.get(Unit::Julian) {
            Some(julian) => calendar::civil(julian - EPOCH_JULIAN),
            None => Civil { year: self.year().unwrap_or(0), month: 1, day: 1 },
        };
        let (Some(week), true) = (self.get(Unit::Week), self.is_iso()) else { return date };

        let since_monday = self.get(Unit::Weekday).map_or(0, |it| if it < 2 { 6 } else { it - 2 });
        calendar::civil(calendar::iso_week_start(date.year, week) + since_monday)
    }

    /// Completes a date from the day of its year. A Gregorian date keeps a month or day that is greater than 1.
    fn with_day_of_year(&self, date: Civil, day_of_year: i64) -> Result<Civil> {
        let year = date.year;
        if year == 0 && self.get(Unit::Era).is_none() {
            bail!(INVALID_DATETIME_FORMAT, "cannot calculate day of year without year information");
        }
        if self.is_iso() {
            return Ok(calendar::civil(calendar::iso_week_start(year, 1) + day_of_year - 1));
        }

        // A day before the year belongs to January, and a day after it to a thirteenth month.
        let days = calendar::days(year, 1, day_of_year);
        let found = calendar::civil(days);
        let month = (found.month + (found.year - year) * 12).clamp(1, 13);
        let day = days - calendar::days(year, month, 0);

        let keep = |given: i64, derived: i64| if given > 1 { given } else { derived };
        Ok(Civil { year, month: keep(date.month, month), day: keep(date.day, day) })
    }
}
