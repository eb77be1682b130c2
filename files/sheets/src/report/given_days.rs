//! The options `DATE` and `PERIOD`, and their effect on all sheets of a file.

use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::wording::date;

use super::findings::{listed, quoted};
use super::{Answer, Choice, Question};
use crate::cells::Calendar;
use crate::options::layout::{DAYS_PLACEHOLDER, Layout};
use crate::options::{DateOrder, Options};

/// Parses an option with a date or a period. Without `DATE_ORDER`, its dates must have one meaning.
pub fn given_days(option: &str, text: &str, options: &Options) -> Result<(i64, i64)> {
    let read = |order| {
        let calendar = Calendar::default().with(options.date_order.unwrap_or(order));
        calendar.date(text.trim()).map(|day| (day, day)).or_else(|| calendar.dates(text.trim()))
    };
    let days = match (read(DateOrder::Dmy), read(DateOrder::Mdy)) {
        (Some(one), Some(other)) => (one == other).then_some(one),
        (one, other) => one.or(other),
    };
    days.filter(|(first, last)| {
        (0..i64::from(rotabase_ssim::PERIOD_DAYS_MAX)).contains(&(last - first))
    })
    .ok_or_else(|| {
        error!(INVALID_DATETIME_FORMAT, "invalid {option}: \"{text}\"")
            .with_hint("Write a date as 2027-01-14, and a period as 2027-01-11/2027-01-17.")
    })
}

/// The effect of the given days on one sheet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Effect {
    #[default]
    None,
    /// They give dates, a year or the end of open periods.
    Dates,
    /// Nothing names weekdays, so the flights operate on each of several days.
    Daily,
}

/// The effects of the given days on the sheets that have been read.
#[derive(Default)]
pub(crate) struct PeriodUse<'g> {
    is_used: bool,
    daily_sheets: Vec<&'g str>,
}

impl<'g> PeriodUse<'g> {
    pub(crate) fn add(&mut self, sheet: Option<&'g str>, effect: Effect) {
        self.is_used |= effect != Effect::None;
        self.daily_sheets.extend(sheet.filter(|_| effect == Effect::Daily));
    }

    /// Asks for the days of several undated sheets, each of which may be one day's flights.
    pub(crate) fn question(&self) -> Option<Question> {
        let layout = |days: &str| {
            let own = Layout { days: Some(days.to_owned()), ..Layout::default() };
            let sheets = self.daily_sheets.iter().map(|it| ((*it).to_owned(), own.clone()));
            Box::new(Layout { sheets: sheets.collect(), ..Layout::default() })
        };
        let own_days = Answer::LayoutLike(layout(DAYS_PLACEHOLDER));
        let daily = Answer::Layout(layout("daily"));
        let choices = vec![
            Choice::new("Fill in the days of each sheet, as in Mon-Fri", own_days),
            Choice::new("The flights of all these sheets operate daily", daily),
        ];

        let names = listed(self.daily_sheets.iter().map(|it| quoted(it)));
        let text = format!("the sheets {names} have neither dates nor days of operation");
        (self.daily_sheets.len() > 1).then(|| Question::new(None, text, choices))
    }

    /// Refuses `given` days that have no effect, unless they include the file's `own` dates.
    pub(crate) fn error(
        &self,
        given: Option<(i64, i64)>,
        own: Option<(i32, i32)>,
    ) -> Option<SqlError> {
        let ((from, to), (first, last)) = given.zip(own).filter(|_| !self.is_used)?;
        (i64::from(first) < from || i64::from(last) > to).then(|| {
            error!(
                INVALID_PARAMETER_VALUE,
                "the given date or period does not apply to a file with its own dates"
            )
            .with_detail(format!("The file has flights from {} to {}.", date(first), date(last)))
            .with_hint("Omit the date or period, or change the dates in the file.")
        })
    }
}
