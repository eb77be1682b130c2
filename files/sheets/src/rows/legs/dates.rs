//! Reads the dates of a row of legs: one date, a date in several columns, a period, or the days that the user gives.

use rotabase_ssim::PERIOD_DAYS_MAX;
use rotabase_values::error::{Remedy, Result, SqlState};

use super::weekdays::Weekdays;
use crate::cells::{
    Calendar, Moment, date, date_text, folded, moment, month, weekday, whole_number,
};
use crate::columns::{Parsed, Sheet};
use crate::error::bad_file;
use crate::options::layout::ColumnLayout;
use crate::report::{Answer, Choice, Effect};
use crate::tables::ColumnId;

/// The notation of a period that ends on the day on which it begins.
const ONE_DAY: &str = "one_day";

/// The first day of the year 2099. A period that ends later has no end.
const OPEN_END: i64 = 36_160;

const DATE: &str = "a date such as 2026-11-23";

/// The end of a period.
#[derive(Clone, Copy)]
enum End {
    Day(i64),
    Open,
}

pub(super) struct Dates<'s> {
    sheet: &'s Sheet<'s>,
    pub(super) day: Parsed<'s, Moment>,
    /// The year, the month and the day of the month.
    pub(super) parts: [Parsed<'s, i64>; 3],
    /// The beginning of each period, and its end if the same cell has it.
    first: Parsed<'s, (i64, Option<i64>)>,
    last: Parsed<'s, End>,
    weeks: Parsed<'s, i64>,
    pub(super) weekdays: Weekdays<'s>,
    /// The last day of open-ended periods.
    horizon: Option<i64>,
    /// Whether the dates are the user's `DATE` or `PERIOD`.
    is_given: bool,
}

impl<'s> Dates<'s> {
    /// `departures` can have dates themselves.
    pub(super) fn read(
        sheet: &'s Sheet<'s>,
        departures: &Parsed<'_, Moment>,
        horizon: Option<i64>,
    ) -> Result<Self> {
        let calendar = &sheet.calendar;
        let number = |text: &str| whole_number(text).parse::<i64>().ok();
        let end = |text: &str| match date(text, calendar) {
            Some(day) if day < OPEN_END => Some(End::Day(day)),
            day => (day.is_some() || matches!(folded(text).as_str(), "00xxx00" | "open" | "ufn"))
                .then_some(End::Open),
        };
        let period = |text: &str| {
            date(text, calendar)
                .map(|day| (day, None))
                .or_else(|| calendar.dates(text).map(|(first, last)| (first, Some(last))))
        };
        let has_own = [ColumnId::DayOfOrigin, ColumnId::Day, ColumnId::PeriodFrom]
            .iter()
            .any(|id| sheet.has(*id));
        let is_given = !has_own && !departures.values.iter().flatten().any(|it| it.date.is_some());
        let dates = Self {
            sheet,
            day: sheet.parse(ColumnId::DayOfOrigin, DATE, |text| {
                moment(text, calendar).filter(|it| it.date.is_some())
            }),
            parts: [ColumnId::Year, ColumnId::Month, ColumnId::Day].map(|id| {
                sheet.parse(id, "a part of a date", |it| {
                    number(it).or_else(|| month(it).filter(|_| id == ColumnId::Month))
                })
            }),
            first: sheet.parse(ColumnId::PeriodFrom, DATE, period),
            last: sheet.parse(ColumnId::PeriodTo, DATE, end),
            weeks: sheet.parse(ColumnId::FrequencyRate, "a number of weeks from 1 to 52", |it| {
                number(it).filter(|it| (1..=52).contains(it))
            }),
            weekdays: Weekdays::read(sheet, is_given || sheet.has(ColumnId::PeriodFrom))?,
            horizon: horizon.or(calendar.period.map(|(_, last)| last)),
            is_given,
        };
        dates.check_days(departures);
        dates.check_ends();
        dates.check_clocks(departures);
        Ok(dates)
    }

    /// Asks for the days or the year of a sheet without them.
    fn check_days(&self, departures: &Parsed<'_, Moment>) {
        let sheet = self.sheet;
        // Unreadable times may have dates, and cause errors of their own.
        let has_times = departures.values.iter().any(Option::is_some);
        let any_year = Calendar { period: Some((0, 365)), ..sheet.calendar };
        let mut dated = [self.day.field, self.first.field, self.last.field].into_iter().flatten();
        let no_year = Calendar { period: None, ..sheet.calendar };
        let lacks_year = |text| date(text, &no_year).is_none() && date(text, &any_year).is_some();
        let yearless = dated.find(|field| field.texts().any(|it| lacks_year(it.text())));
        let has_years = self.parts[0].field.is_some() || self.day.field.is_some();
        let yearless = yearless.or(self.parts[2].field.filter(|_| !has_years));
        let ask = |text: String, choice: &str| {
            let choices = vec![Choice::new(choice, Answer::Days)];
            sheet.ask_as(SqlState::INVALID_DATETIME_FORMAT, text, choices);
        };
        match (sheet.calendar.period, yearless, sheet.field(ColumnId::DepartureTime)) {
            (None, _, Some(field)) if self.is_given && has_times => {
                ask(
                    format!("the times in {} have no date", field.name()),
                    "The flights operate on one day, or on their days within a period",
                );
            }
            (None, Some(field), _) => ask(
                format!("the dates in {} have no year", field.name()),
                "The dates are within a period of up to a year",
            ),
            (Some((first, last)), ..) if self.is_given || yearless.is_some() => {
                let is_daily = self.is_given && first < last && self.weekdays.are_assumed(sheet);
                sheet.findings.borrow_mut().given_days =
                    if is_daily { Effect::Daily } else { Effect::Dates };
                sheet.state_reading(match (date_text(first), date_text(last)) {
                    (first, last) if first == last => format!("The day is {first}."),
                    (first, last) => format!("The days are between {first} and {last}."),
                });
            }
            (Some(_), ..) if self.open_period().is_some() => {
                sheet.findings.borrow_mut().given_days = Effect::Dates;
            }
            _ => {}
        }
    }

    /// Asks about a date with another time than its departure, which may be midnight in another time zone.
    fn check_clocks(&self, departures: &Parsed<'_, Moment>) {
        let sheet = self.sheet;
        let Some(field) = self.day.field.filter(|it| it.choices.column.is_none()) else { return };
        let has_own_clock = |row: &&usize| {
            let clock = self.day.valid(**row).and_then(|it| it.clock).filter(|it| *it != 0);
            clock.is_some() && clock != departures.valid(**row).and_then(|it| it.clock)
        };
        if let Some(row) = sheet.rows.iter().find(has_own_clock) {
            let text = format!(
                "the dates in {} have times, such as {}",
                field.name(),
                sheet.example(field, *row)
            );
            let choice = "Read the dates as written, without their times";
            sheet.ask(text, vec![sheet.choice_to_confirm(choice, &[field])]);
        }
    }

    /// Returns the first row whose period has no end.
    fn open_period(&self) -> Option<usize> {
        let is_open = |row: &usize| {
            self.first.valid(*row).is_some_and(|(_, last)| last.is_none())
                && matches!(self.last.get(*row), Ok(None | Some(End::Open)))
        };
        self.sheet.rows.iter().copied().find(is_open)
    }

    fn is_one_day(&self) -> bool {
        let is_chosen =
            self.first.field.is_some_and(|it| it.choices.notation.as_deref() == Some(ONE_DAY));
        self.last.field.is_none() && (is_chosen || self.horizon.is_none())
    }

    fn check_ends(&self) {
        let sheet = self.sheet;
        let (Some(row), Some(field)) = (self.open_period(), self.first.field) else { return };
        if let Some(horizon) = self.horizon.filter(|_| !self.is_one_day()) {
            return sheet
                .state_reading(format!("Periods without an end run to {}.", date_text(horizon)));
        }
        if field.choices.notation.as_deref() == Some(ONE_DAY) && self.last.field.is_none() {
            return;
        }
        let example = sheet.example(field, row);
        let one_day = self.is_one_day().then(|| {
            let text = format!("The period that begins with {example} has only that day");
            sheet.choice_for(text, &[field], &ColumnLayout::of_notation(ONE_DAY))
        });
        let horizon = format!("The period that begins with {example} runs to a last day");
        let choices = one_day.into_iter().chain([Choice::new(horizon, Answer::Horizon)]).collect();
        let text = format!("the periods that begin in {} have no end", field.name());
        sheet.ask_as(SqlState::INVALID_DATETIME_FORMAT, text, choices);
    }

    /// Returns the date that the year, the month and the day of a row give, if the sheet has these columns.
    pub(super) fn of_parts(&self, row: usize) -> Result<Option<i64>> {
        let [year, month, day] = &self.parts;
        if month.field.is_none() || day.field.is_none() {
            return Ok(None);
        }
        let year = year.field.map(|_| year.required(row)).transpose()?.copied();
        let date = self.sheet.calendar.day(year, *month.required(row)?, *day.required(row)?);
        date.map(Some).ok_or_else(|| {
            day.invalid(
                row,
                if year.is_some() {
                    "the month has no such day"
                } else {
                    "the period does not have this day exactly once"
                },
            )
        })
    }

    /// Replaces `dates` with those of a row. A single `None` means the date in the departure's cell.
    /// `shown` converts a date of the period to the clock of the weekdays. Returns that period, if the row has one.
    pub(super) fn of(
        &self,
        row: usize,
        shown: impl Fn(i64) -> i64,
        dates: &mut Vec<Option<i64>>,
    ) -> Result<Option<(i64, i64)>> {
        dates.clear();
        let (first, last) = if self.first.field.is_some() {
            let (first, own_last) = *self.first.required(row)?;
            let last = match self.last.get(row)? {
                Some(End::Day(last)) => Some(*last),
                _ if self.is_one_day() => own_last.or(Some(first)),
                _ => own_last.filter(|last| *last < OPEN_END).or(self.horizon),
            };
            (first, last.ok_or_else(|| self.first.invalid(row, "the period has no end"))?)
        } else if let Some(period) = self.sheet.calendar.period.filter(|_| self.is_given) {
            match self.last.get(row)? {
                Some(End::Day(last)) => (period.0, period.1.min(*last)),
                _ => period,
            }
        } else if self.day.field.is_some() {
            dates.push(self.day.required(row)?.date);
            return Ok(None);
        } else {
            dates.push(self.of_parts(row)?);
            return Ok(None);
        };
        let (days, weeks) = (self.weekdays.of(row)?, self.weeks.get(row)?.copied().unwrap_or(1));
        if !(0..i64::from(PERIOD_DAYS_MAX)).contains(&(last - first)) {
            return Err(self.first.invalid(
                row,
                &format!("the period must run forward for less than {PERIOD_DAYS_MAX} days"),
            ));
        }
        let weekly = (first..=last).filter(|day| days >> weekday(shown(*day)) & 1 == 1);
        dates.extend(weekly.clone().filter(|day| (day - first) / 7 % weeks == 0).map(Some));
        // An export counts its weeks as this reader does.
        if weeks > 1
            && !self.sheet.has(ColumnId::ExportStamp)
            && let Some(monday) = weekly.clone().next().map(|it| it - weekday(it))
            && weekly.filter(|day| (day - monday) / 7 % weeks == 0).map(Some).ne(dates.clone())
        {
            let error = bad_file(format!(
                "{}: the dates depend on whether weeks begin on Monday or with the period",
                self.weeks.place(row)
            ));
            let hint = "Begin the period on a Monday, or give each weekday its own row. \
                ON_ERROR ignore skips such rows.";
            return Err(error.with_hint(hint).with_remedy(Remedy::SkipErrors));
        }
        if dates.is_empty() && !self.is_given {
            let place = self.first.place(row);
            return Err(bad_file(format!(
                "{place}: none of the days of operation occurs in the period"
            )));
        }
        if dates.is_empty() {
            self.sheet.ignore(|| {
                format!("line {} (no flight on the given days)", self.sheet.grid.lines[row])
            });
        }
        Ok(Some((first, last)))
    }
}
