//! Parses dates and periods.

use rotabase_values::datetime::calendar;
pub(crate) use rotabase_values::datetime::calendar::days_since_monday as weekday;

use super::days::is_name_of;
use super::words::folded;
use super::{digits, is_digits, is_number, whole_number};
use crate::options::DateOrder;

/// The beginnings of the names of each month, in English and five other languages.
const MONTHS: [&str; 12] = [
    "jan ene gen",
    "feb fev",
    "mar mrz",
    "apr abr avr",
    "may mai mag",
    "jun giu juin",
    "jul lug juil",
    "aug ago aou",
    "sep set",
    "oct okt out ott",
    "nov",
    "dec dez dic",
];

/// The words in a date that have no meaning.
const FILLERS: [&str; 9] = ["st", "nd", "rd", "th", "of", "de", "年", "月", "日"];

/// The numbers that are read as a spreadsheet's serial dates, which are the years 1954 to 2119.
pub(super) const SERIAL_DATES: std::ops::Range<i64> = 20_000..80_000;

/// The facts that complete a date.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Calendar {
    pub(crate) order: DateOrder,
    /// Whether serial dates count from 1904 instead of 1900.
    pub(crate) counts_from_1904: bool,
    /// Whether `2027-07-06` means 7 June, because a spreadsheet has converted it in the wrong order.
    pub(crate) swaps_iso_dates: bool,
    /// The first and the last day of the option `PERIOD`, which gives a year to the dates without one.
    pub(crate) period: Option<(i64, i64)>,
}

/// Splits a text into runs of digits and runs of letters.
fn parts(text: &str) -> impl Iterator<Item = &str> {
    let mut rest = text;
    std::iter::from_fn(move || {
        rest = rest.trim_start_matches(|it: char| !it.is_alphanumeric());
        let is_digit = rest.chars().next()?.is_ascii_digit();
        let end = rest.find(|it: char| !it.is_alphanumeric() || it.is_ascii_digit() != is_digit);
        let part;
        (part, rest) = rest.split_at(end.unwrap_or(rest.len()));
        Some(part)
    })
}

/// Returns the number of the month with a name.
pub(crate) fn month(name: &str) -> Option<i64> {
    let name = folded(name);
    let is_named =
        |names: &str| name.len() <= 10 && names.split(' ').any(|it| name.starts_with(it));
    (1..).zip(MONTHS).find(|(_, names)| is_named(names)).map(|(month, _)| month)
}

/// Returns whether a text begins with a date such as `02/11/26`, whose meaning depends on the order.
pub(crate) fn has_order(text: &str) -> bool {
    let text = text.trim_start_matches(|it: char| !it.is_ascii_digit());
    let end =
        text.find(|it: char| !it.is_ascii_digit() && !"./- ".contains(it)).unwrap_or(text.len());
    let mut numbers = parts(&text[..end]);
    numbers.next().is_some_and(|first| first.len() <= 2) && numbers.count() >= 2
}

/// Returns whether a text such as "until 14 June" or `10.06.-15.06.` has a date anywhere.
pub(crate) fn mentions_date(text: &str) -> bool {
    const ENGLISH: &str =
        "january february march april may june july august september october november december";
    if !text.contains(|it: char| it.is_ascii_digit()) {
        return false;
    }

    // `month` alone would also accept "2 junior", "1 set" and "gate 5 may change".
    let is_month = |word: &str| {
        let is_english = || ENGLISH.split(' ').any(|it| it.starts_with(&word.to_lowercase()));
        let is_short = word.len() <= 4 && word.starts_with(char::is_uppercase);
        word != "may" && month(word).is_some() && (is_short || is_english())
    };
    let is_day = |word: &str| word.len() <= 2 && matches!(digits(word), Some(1..=31));
    let words: Vec<&str> = parts(text).filter(|it| !FILLERS.contains(it)).collect();
    let is_named = |day, name| is_day(day) && is_month(name);

    let is_numeric = |run: &str| {
        let year = if run.ends_with('.') && parts(run).count() == 2 { "2000" } else { "" };
        let reads = |order| Calendar::default().with(order).date(&format!("{run}{year}")).is_some();
        run.len() > 3 && !is_number(run) && (reads(DateOrder::Dmy) || reads(DateOrder::Mdy))
    };
    let mut runs = text.split(|it: char| !it.is_ascii_digit() && !"./-".contains(it));
    words.array_windows().any(|&[one, next]| is_named(one, next) || is_named(next, one))
        || runs.any(|run| {
            is_numeric(run) || ['-', '/'].iter().any(|sign| run.split(*sign).any(is_numeric))
        })
}

pub(crate) fn date_text(day: i64) -> String {
    let calendar::Civil { year, month, day } = calendar::civil(day);
    format!("{year:04}-{month:02}-{day:02}")
}

impl Calendar {
    pub(crate) fn with(&self, order: DateOrder) -> Self {
        Self { order, ..*self }
    }

    pub(super) fn serial_epoch(&self) -> i64 {
        if self.counts_from_1904 {
            calendar::days(1904, 1, 1)
        } else {
            calendar::days(1899, 12, 30)
        }
    }

    /// Returns the date with these parts. Without a year, it is the only such date in the period.
    pub(crate) fn day(&self, year: Option<i64>, month: i64, day: i64) -> Option<i64> {
        let in_year = |year: i64| {
            let is_valid = (1899..=9999).contains(&year) && (1..=12).contains(&month);
            (is_valid && (1..=calendar::month_days(year, month)).contains(&day))
                .then(|| calendar::days(year, month, day))
        };
        match year {
            Some(year @ 0..70) => in_year(2000 + year),
            Some(year @ 70..100) => in_year(1900 + year),
            Some(year) => in_year(year),
            None => {
                let (first, last) = self.period?;
                let years = calendar::civil(first).year..=calendar::civil(last).year;
                let mut days = years.filter_map(in_year).filter(|day| (first..=last).contains(day));
                days.next().filter(|_| days.next().is_none())
            }
        }
    }

    /// Parses a date without a time. The name of a weekday in it must be right.
    pub(crate) fn date(&self, text: &str) -> Option<i64> {
        let text = whole_number(text);
        if let Some(number) = digits(text) {
            return match text.len() {
                8 => self.day(Some(number / 10_000), number / 100 % 100, number % 100),
                _ => SERIAL_DATES.contains(&number).then(|| self.serial_epoch() + number),
            };
        }
        let (mut numbers, mut names) = (Vec::with_capacity(3), Vec::new());
        for part in parts(text)
            .filter(|part| !FILLERS.iter().any(|it| it.eq_ignore_ascii_case(part)))
            .take(6)
        {
            if is_digits(part) { numbers.push(part) } else { names.push(part) }
        }
        let year = |text: &str| digits(text).filter(|_| matches!(text.len(), 2 | 4)).map(Some);
        let named = if numbers.len() < 3 { Some(month(names.pop()?)?) } else { None };
        let (year, month, day) = match (numbers.as_slice(), named, self.order) {
            ([first, day, month], None, _)
                if self.swaps_iso_dates && first.len() == 4 && digits(month)? <= 12 =>
            {
                (year(first)?, digits(month)?, day)
            }
            ([first, month, day], None, order)
                if first.len() == 4 || order == DateOrder::Ymd && day.len() <= 2 =>
            {
                (year(first)?, digits(month)?, day)
            }
            ([day, month, last], None, DateOrder::Dmy)
            | ([month, day, last], None, DateOrder::Mdy) => (year(last)?, digits(month)?, day),
            ([first, day], Some(month), _) if first.len() == 4 => (year(first)?, month, day),
            ([day, last], Some(month), _) => (year(last)?, month, day),
            ([day], Some(month), _) => (None, month, day),
            _ => return None,
        };
        let day = self.day(year, month, digits(day).filter(|_| day.len() <= 2)?)?;
        (!text.contains(':') && names.iter().all(|name| is_name_of(name, weekday(day))))
            .then_some(day)
    }

    /// Parses two dates in one text, such as `02NOV26-29NOV26` or `2026-11-02/2026-11-29`.
    pub(crate) fn dates(&self, text: &str) -> Option<(i64, i64)> {
        let text = text.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(text);
        let separators = text.match_indices(|it: char| "-–—/.,~ ".contains(it)).take(12);
        separators.filter(|_| !text.contains(['[', '(', ')'])).find_map(|(at, separator)| {
            let last = text[at + separator.len()..].trim_start_matches(['-', '–', '.', ' ']);
            let last = ["to ", "until ", "bis "]
                .iter()
                .find_map(|it| last.strip_prefix(it))
                .unwrap_or(last);
            self.date(text[..at].trim()).zip(self.date(last))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_have_many_forms() {
        let calendar = Calendar::default();
        let read = |text| calendar.date(text).map_or_default(date_text);
        for text in [
            "2026-11-23",
            "46349",
            "20261123",
            "Mon 23 Nov 2026",
            "23-Nov-26",
            "23NOV26",
            "23.11.26",
            "November 23rd, 2026",
            "2026年11月23日",
        ] {
            assert_eq!(read(text), "2026-11-23", "{text}");
        }
        for text in [
            "Tue 23 Nov 2026",
            "31.02.2026",
            "today",
            "231126",
            "23 Nov",
            "8.30",
            "11/23/2026",
            "1.3.5..",
        ] {
            assert_eq!(read(text), "", "{text}");
        }
    }

    #[test]
    fn dates_are_found_among_other_words() {
        for text in ["No ops 12JUN", "from June 3rd", "ab 1. Juli", "ends 2027-06-12.", "1.6.-5.6."]
        {
            assert!(mentions_date(text), "{text}");
        }
        for text in ["2 junior crew", "gate 5 may change", "open 24/7", "1.3.5..", "order 46349"] {
            assert!(!mentions_date(text), "{text}");
        }
    }

    #[test]
    fn period_gives_the_year_and_has_many_forms() {
        let period = Calendar::default().dates("2026-10-25/2027-03-27");
        for text in [
            "25OCT26-27MAR27",
            "25.10.2026 - 27.03.2027",
            "2026-10-25 to 2027-03-27",
            "[2026-10-25,2027-03-27]",
            "2026-10-25..2027-03-27",
        ] {
            assert_eq!(Calendar::default().dates(text), period, "{text}");
        }
        let calendar = Calendar { period, ..Calendar::default() };
        assert_eq!(calendar.date("14JAN").map(date_text).as_deref(), Some("2027-01-14"));
        assert_eq!(calendar.date("14JUL"), None);
    }
}
