//! Parses the dates and periods of messages, which may lack a year or an end.

use rotabase_engine::schedule::DayOfOrigin;

use super::error::{Cause, MessageErrorKind};
use super::instruction::DatePeriod;
use crate::expansion::{PERIOD_DAYS_MAX, Period};
use crate::value;

/// How many days before the day of sending a date without a year may lie.
const YEARLESS_PAST_DAYS: i32 = 30;

/// How many days before the day of sending a date without a month may lie. The sender may be in another time zone.
const MONTHLESS_PAST_DAYS: i32 = 1;

/// The information that completes the dates of messages.
#[derive(Clone, Copy, Debug, Default)]
pub struct MessageOptions {
    /// The day on which the messages were sent. It determines missing years and months.
    pub sent_on: Option<DayOfOrigin>,
    /// The last date of an open-ended period that adds dates.
    pub horizon: Option<DayOfOrigin>,
}

/// Returns whether a word starts like a date: digits followed by three letters.
pub(super) fn resembles_date(word: &str) -> bool {
    let letters = word.trim_start_matches(|it: char| it.is_ascii_digit());
    letters.len() < word.len()
        && letters.bytes().take(3).filter(u8::is_ascii_uppercase).count() == 3
}

/// Returns whether a fortnightly period has other dates if weeks start on Monday instead of on its first date.
pub(crate) fn depends_on_week_start(period: &Period) -> bool {
    let weekly = Period { fortnightly: false, ..*period };
    let Some(first) = weekly.dates().next().filter(|_| period.fortnightly) else { return false };
    let monday = first - i32::from(DayOfOrigin(first).weekday());
    !weekly.dates().filter(|date| (date - monday) / 7 % 2 == 0).eq(period.dates())
}

impl MessageOptions {
    fn day_of_sending(&self, word: &str) -> Result<i32, Cause> {
        let missing = || Cause(MessageErrorKind::NeedsSentOn, format!("date {word} has no year"));
        self.sent_on.map(|day| day.0).ok_or_else(missing)
    }

    /// Parses `02NOV26`, `02NOV` or an open date. A date without a year is the first such date from `earliest`.
    fn limit(&self, word: &str, earliest: Option<i32>) -> Result<Option<i32>, Cause> {
        let invalid = || Cause::invalid("date", word, "a date such as 02NOV26");
        if matches!(word, "00XXX00" | "00XXX") {
            return Ok(None);
        }
        let [d1, d2, m1, m2, m3] = *word.as_bytes() else {
            let date = word.as_bytes().try_into().ok().and_then(value::date);
            return date.map(Some).ok_or_else(invalid);
        };
        // The year 2000 has every day and month.
        let sample = value::date([d1, d2, m1, m2, m3, b'0', b'0']).ok_or_else(invalid)?;
        let (_, month, day) = DayOfOrigin(sample).calendar();
        let sent_on = self.day_of_sending(word)?;
        let earliest = earliest.unwrap_or(sent_on.saturating_sub(YEARLESS_PAST_DAYS));
        let is_named = |it: (i64, u8, u8)| (it.1, it.2) == (month, day);
        next_date(earliest, is_named).map(Some).ok_or_else(invalid)
    }

    /// Parses the date of an ASM's flight, which may also be only a day of the month.
    pub(super) fn flight_date(&self, word: &str) -> Result<i32, Cause> {
        let invalid = || Cause::invalid("date", word, "a date such as 02NOV26");
        if word.len() != 2 {
            return self.limit(word, None)?.ok_or_else(invalid);
        }
        let day = value::digits(word.as_bytes()).filter(|day| (1..=31).contains(day));
        let day = day.ok_or_else(invalid)?;
        let earliest = self.day_of_sending(word)?.saturating_sub(MONTHLESS_PAST_DAYS);
        next_date(earliest, |it| u32::from(it.2) == day).ok_or_else(invalid)
    }

    /// Parses a first date, a last date and days of operation. `adds_dates` requires both ends to be known.
    pub(super) fn period(&self, words: &[&str], adds_dates: bool) -> Result<DatePeriod, Cause> {
        let [from, to, days] = *words else {
            let expected = "a first date, a last date and days, such as 02NOV26 29NOV26 135";
            return Err(Cause::invalid("period", &words.join(" "), expected));
        };
        let mut period = self.range(from, Some(to))?;
        (period.days, period.fortnightly) = days_of_operation(days)?;
        if period.from.is_none() && (adds_dates || period.fortnightly) {
            return Err(Cause::syntax("the period needs a first date"));
        }
        if adds_dates && period.to.is_none() {
            let missing = || Cause(MessageErrorKind::NeedsHorizon, "the period has no end".into());
            period.to = Some(self.horizon.ok_or_else(missing)?.0);
        }
        check_length(&period)?;
        let Some(from) = period.from else { return Ok(period) };
        let closed = period.closed(from, from + 28);
        if closed.dates().next().is_none() {
            return Err(Cause::syntax("none of the days of operation occurs in the period"));
        }
        if depends_on_week_start(&closed) {
            return Err(Cause::unconfirmed(
                "a /W2 period whose first week spans two calendar weeks",
            ));
        }
        Ok(period)
    }

    /// Parses a first and an optional last date into a period of all days.
    pub(super) fn range(&self, from: &str, to: Option<&str>) -> Result<DatePeriod, Cause> {
        let from = self.limit(from, None)?;
        let to = to.map(|to| self.limit(to, from)).transpose()?.flatten();
        let period = DatePeriod { from, to, ..DatePeriod::single(0) };
        check_length(&period).map(|()| period)
    }
}

fn check_length(period: &DatePeriod) -> Result<(), Cause> {
    let Some((from, to)) = period.from.zip(period.to) else { return Ok(()) };
    if to < from {
        return Err(Cause::syntax("the period ends before it starts"));
    }
    if to.saturating_sub(from) >= PERIOD_DAYS_MAX {
        return Err(Cause::syntax(format!("the period is longer than {PERIOD_DAYS_MAX} days")));
    }
    Ok(())
}

/// Returns the first date within a year from `earliest` whose year, month and day satisfy `is_named`.
fn next_date(earliest: i32, is_named: impl Fn((i64, u8, u8)) -> bool) -> Option<i32> {
    let mut dates = earliest..earliest.saturating_add(366);
    dates
        .find(|it| is_named(DayOfOrigin(*it).calendar()))
        .filter(|it| value::date_text(*it).is_some())
}

/// Parses days such as `135` or `1/W2` into a bit set and whether they are fortnightly.
fn days_of_operation(word: &str) -> Result<(u8, bool), Cause> {
    let invalid =
        || Cause::invalid("days of operation", word, "digits from 1 to 7, then /W2 or nothing");
    let (digits, fortnightly) = match word.split_once('/') {
        None => (word, false),
        Some((digits, "W2")) => (digits, true),
        Some(_) => return Err(invalid()),
    };
    let mut days = 0_u8;
    for digit in digits.bytes() {
        if !(b'1'..=b'7').contains(&digit) || days >> (digit - b'1') & 1 == 1 {
            return Err(invalid());
        }
        days |= 1 << (digit - b'1');
    }
    if days == 0 { Err(invalid()) } else { Ok((days, fortnightly)) }
}

/// Formats a period as in `02NOV26 29NOV26 135`.
pub(super) fn period_line(period: &Period) -> String {
    let days = String::from_utf8_lossy(&value::days_text(period.days)).replace(' ', "");
    let rate = if period.fortnightly { "/W2" } else { "" };
    format!("{} {} {days}{rate}", value::date_name(period.from), value::date_name(period.to))
}
