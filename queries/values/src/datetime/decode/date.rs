//! The date of an input, collected component by component.

use super::{ParseResult, digits_at, fill};
use crate::datetime::calendar;
use crate::datetime::error::ParseError;
use crate::datetime::style::DateOrder;

/// The date components that the input has specified so far. Each can be specified once.
#[derive(Debug, Default)]
pub(super) struct PartialDate {
    year: Option<Year>,
    month: Option<i64>,
    day: Option<i64>,
    /// Replaces the month and the day, as in `1999.008`.
    day_of_year: Option<i64>,
}

/// A year as it was written.
#[derive(Clone, Copy, Debug)]
pub(super) enum Year {
    /// One or two digits. Without `BC`, they denote a year from 1970 to 2069.
    Short(i64),
    /// A year of the input's era.
    Full(i64),
    /// The year of a Julian day, which ignores the era. Year 0 is 1 BC.
    Astronomical(i64),
}

/// The era that `AD` or `BC` selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Era {
    Ad,
    Bc,
}

/// How the month was written. A name leaves the order of the year and the day open.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum MonthStyle {
    #[default]
    Number,
    Name,
}

/// How much of a date is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Empty,
    Partial,
    Complete,
}

/// A valid date, as a number of days after the first of a month.
#[derive(Clone, Copy, Debug)]
pub(super) struct Date {
    year: i64,
    month: i64,
    later_days: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Component {
    Year,
    Month,
    Day,
}

/// An order in which the components of a date can be written.
type Layout = [Component; 3];

const YMD: Layout = [Component::Year, Component::Month, Component::Day];
const MDY: Layout = [Component::Month, Component::Day, Component::Year];
const DMY: Layout = [Component::Day, Component::Month, Component::Year];
const MYD: Layout = [Component::Month, Component::Year, Component::Day];

impl PartialDate {
    pub(super) fn progress(&self) -> Progress {
        match self.known() {
            0 => Progress::Empty,
            3 => Progress::Complete,
            _ => Progress::Partial,
        }
    }

    pub(super) fn has_month(&self) -> bool {
        self.has(Component::Month)
    }

    pub(super) fn has_month_and_day(&self) -> bool {
        self.has(Component::Month) && self.has(Component::Day)
    }

    pub(super) fn set_year(&mut self, year: Year) -> ParseResult {
        fill(&mut self.year, year)
    }

    pub(super) fn set_month(&mut self, month: i64) -> ParseResult {
        self.reject_day_of_year()?;
        fill(&mut self.month, month)
    }

    pub(super) fn set_day(&mut self, day: i64) -> ParseResult {
        self.reject_day_of_year()?;
        fill(&mut self.day, day)
    }

    /// Sets the whole date from a number of days since 2000-01-01.
    pub(super) fn set_days(&mut self, days: i64, year: fn(i64) -> Year) -> ParseResult {
        let civil = calendar::civil(days);
        self.set(year(civil.year), civil.month, civil.day)
    }

    /// Sets the whole date from six or more digits, as in `990108` and `19990108`.
    pub(super) fn set_packed(&mut self, text: &str) -> ParseResult {
        let width = text.len().saturating_sub(4);
        let year = Year::written(digits_at(text, 0, width), width);
        self.set(year, digits_at(text, width, 2), digits_at(text, width + 2, 2))
    }

    /// Turns a numeric month into the day if it can be one, as the `8` in `8 January`.
    pub(super) fn vacate_month(&mut self) {
        if self.day.is_none() {
            self.day = self.month.take_if(|month| (1..=31).contains(month));
        }
    }

    /// Assigns a number of `width` characters to the component that is due.
    pub(super) fn push(
        &mut self,
        value: i64,
        width: usize,
        month_style: MonthStyle,
        order: DateOrder,
    ) -> ParseResult {
        let is_wide = width > 2;
        let is_named = month_style == MonthStyle::Name;
        let preferred = match order {
            DateOrder::Mdy if !is_wide => MDY,
            DateOrder::Dmy if !is_wide => DMY,
            _ if is_named => MYD,
            _ => YMD,
        };

        match (self.due(preferred).ok_or(ParseError::Format)?, self.year) {
            (Component::Year, _) => self.year = Some(Year::written(value, width)),
            (Component::Month, Some(_)) if width == 3 && (1..=366).contains(&value) => {
                self.day_of_year = Some(value);
            }
            (Component::Month, _) => self.month = Some(value),
            // `08-Jan-1999` is in 1999 even if `DateStyle` puts the year first.
            (Component::Day, Some(Year::Short(day))) if is_named && is_wide => {
                self.year = Some(Year::Full(value));
                self.day = Some(day);
            }
            (Component::Day, _) => self.day = Some(value),
        }
        Ok(())
    }

    /// Checks the range of every known component. Returns the date if it is complete.
    pub(super) fn resolve(&self, era: Era) -> ParseResult<Option<Date>> {
        let year = self.year.map(|year| year.astronomical(era)).transpose()?;

        let exceeds = |value: Option<i64>, max| value.is_some_and(|it| it < 1 || it > max);
        if exceeds(self.month, 12) || exceeds(self.day, 31) {
            return Err(ParseError::MonthOrDay);
        }

        match (year, self.month.zip(self.day), self.day_of_year) {
            (Some(year), _, Some(day)) => Ok(Some(Date { year, month: 1, later_days: day - 1 })),
            (Some(year), Some((month, day)), _) if day <= calendar::month_days(year, month) => {
                Ok(Some(Date { year, month, later_days: day - 1 }))
            }
            (Some(_), Some(_), _) => Err(ParseError::Field),
            _ => Ok(None),
        }
    }

    /// Returns the next component of the first layout that starts with exactly the known components.
    fn due(&self, preferred: Layout) -> Option<Component> {
        let known = self.known();
        let fits = |layout: &Layout| layout[..known].iter().all(|it| self.has(*it));
        [preferred, YMD, MDY, DMY].into_iter().find(fits)?.get(known).copied()
    }

    fn known(&self) -> usize {
        let count = |component| usize::from(self.has(component));
        count(Component::Year) + count(Component::Month) + count(Component::Day)
    }

    fn has(&self, component: Component) -> bool {
        match component {
            Component::Year => self.year.is_some(),
            Component::Month => self.month.is_some() || self.day_of_year.is_some(),
            Component::Day => self.day.is_some() || self.day_of_year.is_some(),
        }
    }

    fn set(&mut self, year: Year, month: i64, day: i64) -> ParseResult {
        self.set_year(year)?;
        self.set_month(month)?;
        self.set_day(day)
    }

    fn reject_day_of_year(&self) -> ParseResult {
        if self.day_of_year.is_some() { Err(ParseError::Format) } else { Ok(()) }
    }
}

impl Year {
    fn written(value: i64, width: usize) -> Self {
        if width <= 2 { Self::Short(value) } else { Self::Full(value) }
    }

    /// Returns the year in the numbering in which 1 BC is 0. Neither era has a year 0 of its own.
    fn astronomical(self, era: Era) -> ParseResult<i64> {
        match (self, era) {
            (Self::Astronomical(year), _) | (Self::Full(year @ 1..), Era::Ad) => Ok(year),
            (Self::Short(year), Era::Ad) => Ok(1970 + (year + 30) % 100),
            (Self::Short(year @ 1..) | Self::Full(year @ 1..), Era::Bc) => Ok(1 - year),
            _ => Err(ParseError::Field),
        }
    }
}

impl Date {
    /// Returns the number of days since 2000-01-01.
    pub(super) fn days(self) -> i64 {
        // A packed date can have a year whose days would overflow. It stays out of range for every type.
        let year = self.year.clamp(i32::MIN.into(), i32::MAX.into());
        calendar::days(year, self.month, 1) + self.later_days
    }
}

/// Splits a date such as `1999-jan-08` into runs of digits and runs of letters.
///
/// The character after a run is its separator, even if it is a letter or a digit. Further punctuation is allowed
/// before a run, but not at the end.
pub(super) fn runs(text: &str) -> ParseResult<Vec<&str>> {
    let mut previous: Option<char> = None;
    let is_separator = |next: char| {
        let continues = next.is_ascii_alphanumeric()
            && previous.is_none_or(|it| it.is_ascii_digit() == next.is_ascii_digit());
        previous = continues.then_some(next);
        !continues
    };

    let mut runs: Vec<&str> = text.split(is_separator).collect();
    if runs.ends_with(&["", ""]) {
        return Err(ParseError::Format);
    }
    runs.retain(|run| !run.is_empty());
    Ok(runs)
}
