//! Parses dates and times as planners and spreadsheets write them. Times are microseconds since 2000-01-01.

use rotabase_queries::exec::Settings;
use rotabase_queries::types::datetime::{DAY, HOUR, MINUTE, SECOND, calendar};
use rotabase_queries::types::{Datum, PgType, text};

use super::findings::quoted;
use super::values::{decimal, is_digits, minutes_of_days, whole_number};

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

/// The numbers that are read as a spreadsheet's serial dates, which are the years 1954 to 2119.
const SERIAL_DATES: std::ops::Range<f64> = 20_000.0..80_000.0;

/// The greatest distance from 2000 that is accepted, so that adding days cannot overflow.
const TIME_MAX: i64 = i64::MAX / 2;

/// The content of a cell with a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    /// A time of day, and the number of days after the row's date if the cell states it.
    Clock(i64, Option<i64>),
    /// A date and a time without a UTC offset.
    Dated(i64),
    /// A date and a time with a UTC offset, in UTC.
    Instant(i64),
}

/// Reads the dates and times of one sheet, and learns their order of day and month.
#[derive(Debug, Default)]
pub(super) struct TimeReader {
    /// Whether the day precedes the month, once that is known.
    pub(super) day_first: Option<bool>,
    /// The first date that was read while the order was unknown, if the order matters for it.
    pub(super) undecided: Option<String>,
    /// Whether serial dates count from 1904 instead of 1900.
    pub(super) counts_from_1904: bool,
    /// Whether the last time was rounded or had several possible meanings.
    pub(super) has_guessed: bool,
    settings: Settings,
}

/// Returns whether a date has the name of its month, or begins with a whole year. PostgreSQL would guess the order of
/// other dates, and would read `today`.
fn has_clear_month(text: &str) -> bool {
    let first =
        text.split(|it: char| !it.is_ascii_digit()).find(|it| !it.is_empty()).unwrap_or_default();
    let has_year = first.len() == 4 || (first.len() == 8 && first.starts_with("20"));
    has_year || MONTHS.iter().any(|month| text.to_ascii_lowercase().contains(month))
}

impl TimeReader {
    /// Parses a date, and returns its midnight. A time in the cell is dropped, which counts as a guess.
    pub(super) fn date(&mut self, text: &str) -> Result<i64, String> {
        let Ok(Moment::Dated(time)) = self.moment(text) else {
            return Err(format!("{} is not a date", quoted(text)));
        };
        self.has_guessed = time.rem_euclid(DAY) != 0;
        Ok(time - time.rem_euclid(DAY))
    }

    pub(super) fn moment(&mut self, text: &str) -> Result<Moment, String> {
        self.has_guessed = false;
        self.parse(text).or_else(|| self.other_timestamp(text)).ok_or_else(|| {
            format!("{} is not a time such as 08:05 or 2026-11-23 08:05", quoted(text))
        })
    }

    fn parse(&mut self, text: &str) -> Option<Moment> {
        if let Some(days) = decimal(text).filter(|days| SERIAL_DATES.contains(days)) {
            let epoch = if self.counts_from_1904 {
                calendar::days(1904, 1, 1)
            } else {
                calendar::days(1899, 12, 30)
            };
            return Some(Moment::Dated(epoch * DAY + minutes_of_days(days)? * MINUTE));
        }
        let Some(colon) = text.find(':') else {
            return self
                .clock_with_days(text)
                .or_else(|| self.calendar_date(text).map(Moment::Dated));
        };
        let (date, clock) =
            text.split_at(text[..colon].trim_end_matches(|it: char| it.is_ascii_digit()).len());
        if date.is_empty() {
            return self.clock_with_days(clock);
        }
        let date = self.calendar_date(date.trim_end_matches(['T', ' ', ',']))?;
        if let Some((time, "")) = self.clock(clock) {
            return Some(Moment::Dated(date + time));
        }
        self.has_guessed = false;
        self.typed(PgType::TimestampTz, &format!("{} {clock}", self.date_text(date)))
            .map(Moment::Instant)
    }

    /// Parses the other forms that PostgreSQL accepts, such as `20261123T140500Z`, if their month is unambiguous.
    fn other_timestamp(&mut self, text: &str) -> Option<Moment> {
        self.has_guessed = false;
        let time = self.typed(PgType::TimestampTz, text).filter(|_| has_clear_month(text))?;
        // Only a time without a zone accepts one.
        let has_zone = self.typed(PgType::TimestampTz, &format!("{text} +01")).is_none();
        Some(if has_zone { Moment::Instant(time) } else { Moment::Dated(time) })
    }

    /// Parses a time of day with an optional number of days, such as `01:30+1`.
    fn clock_with_days(&mut self, text: &str) -> Option<Moment> {
        let (time, rest) = self.clock(text)?;
        let days = rest.trim_matches(['(', ')']).replace('−', "-").replace(' ', "");
        match days.as_bytes() {
            [] => Some(Moment::Clock(time % DAY, (time >= DAY).then_some(time / DAY))),
            [b'+' | b'-', _] => Some(Moment::Clock(time, Some(days.parse().ok()?))),
            _ => None,
        }
    }

    /// Parses the time of day at the start of `text`, and returns the rest.
    fn clock<'t>(&mut self, text: &'t str) -> Option<(i64, &'t str)> {
        let rest = text.trim_start_matches(|it: char| it.is_ascii_digit() || ":.,h".contains(it));
        let own = &text[..text.len() - rest.len()];
        let own = if own.ends_with(".00") { own } else { whole_number(own) };
        let number = |digits: &str, limit: i64| {
            digits.parse::<i64>().ok().filter(|it| is_digits(digits) && *it < limit)
        };
        let of_parts = |hours: &str, minutes: &str| {
            Some(
                number(hours, 72)? * HOUR
                    + number(minutes, 60).filter(|_| minutes.len() == 2)? * MINUTE,
            )
        };
        let mut time = match own.splitn(3, [':', 'h']).collect::<Vec<_>>()[..] {
            [hours, minutes] => of_parts(hours, minutes)?,
            [hours, minutes, seconds] => {
                let seconds = decimal(seconds).filter(|it| *it < 60.0)?;
                let exact = of_parts(hours, minutes)?
                    + format!("{:.0}", seconds * 1e6).parse::<i64>().ok()?;
                // Times that a spreadsheet has filled down drift by milliseconds.
                let rounded = (exact + MINUTE / 2) / MINUTE * MINUTE;
                let is_drift = (rounded - exact).abs() <= SECOND / 2;
                self.has_guessed = is_drift && (rounded - exact).abs() > SECOND / 20;
                if is_drift { rounded } else { exact }
            }
            _ if is_digits(own) && own.len() <= 4 => {
                self.has_guessed = own.len() < 3 && own != "0";
                let padded = format!("{own:0>4}");
                of_parts(&padded[..2], &padded[2..]).filter(|time| *time <= DAY)?
            }
            _ => match own.split_once(['.', ','])? {
                ("0", _) => minutes_of_days(decimal(own)?)? * MINUTE,
                // A departure plus a block time can exceed a day.
                ("1", fraction) if fraction.len() > 2 => minutes_of_days(decimal(own)?)? * MINUTE,
                (hours, minutes) => of_parts(hours, minutes).filter(|time| *time <= DAY)?,
            },
        };
        let mut rest = rest.trim();
        let half = rest
            .get(..2)
            .and_then(|it| ["am", "pm"].iter().position(|half| it.eq_ignore_ascii_case(half)));
        if let Some(half) = half {
            time = Some(time).filter(|it| (HOUR..13 * HOUR).contains(it))? % (12 * HOUR)
                + if half == 1 { 12 * HOUR } else { 0 };
            rest = rest[2..].trim();
        }
        Some((time, rest))
    }

    fn calendar_date(&mut self, text: &str) -> Option<i64> {
        let numbers: Vec<&str> =
            text.split(|it: char| !it.is_ascii_digit()).filter(|it| !it.is_empty()).collect();
        match numbers[..] {
            [first, second, year] if first.len() <= 2 && !has_clear_month(text) => {
                let (first, second): (i64, i64) = (first.parse().ok()?, second.parse().ok()?);
                if first > 12 || second > 12 {
                    self.day_first.get_or_insert(first > 12);
                } else if first != second && self.day_first.is_none() {
                    self.undecided.get_or_insert_with(|| text.to_owned());
                }
                let (day, month) =
                    if self.day_first == Some(false) { (second, first) } else { (first, second) };
                let century = match year.len() {
                    2 => "20",
                    4 => "",
                    _ => return None,
                };
                self.typed(PgType::Date, &format!("{century}{year}-{month:02}-{day:02}"))
            }
            // A date would drop a time that follows it.
            _ => self
                .typed(PgType::TimestampTz, text)
                .filter(|time| time % DAY == 0 && has_clear_month(text) && numbers.len() <= 3),
        }
    }

    /// Parses a date or a timestamp as PostgreSQL does.
    fn typed(&self, ty: PgType, text: &str) -> Option<i64> {
        let time =
            match text::read(ty, text, &text::ReadContext { settings: &self.settings, now: 0 })
                .ok()?
            {
                Datum::Date(day) => i64::from(day).checked_mul(DAY)?,
                Datum::TimestampTz(time) => time,
                _ => return None,
            };
        (-TIME_MAX..TIME_MAX).contains(&time).then_some(time)
    }

    pub(super) fn date_text(&self, time: i64) -> String {
        let day = i32::try_from(time.div_euclid(DAY)).unwrap_or_default();
        text::to_string(&Datum::Date(day), PgType::Date, &self.settings)
    }

    /// Formats a time in UTC, with its offset.
    pub(super) fn time_text(&self, time: i64) -> String {
        text::to_string(&Datum::TimestampTz(time), PgType::TimestampTz, &self.settings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(reader: &mut TimeReader, text: &str) -> String {
        match reader.moment(text) {
            Ok(Moment::Clock(time, days)) => format!(
                "{}{}",
                &reader.time_text(time)[11..19],
                days.map(|it| format!(" {it}")).unwrap_or_default()
            ),
            Ok(Moment::Dated(time)) => reader.time_text(time).replace("+00", ""),
            Ok(Moment::Instant(time)) => reader.time_text(time),
            Err(_) => String::new(),
        }
    }

    #[test]
    fn times_have_many_forms() {
        for (texts, expected) in [
            (
                &[
                    "8:05",
                    "0805",
                    "805",
                    "805.0",
                    "8.05",
                    "8h05",
                    "8:05 AM",
                    "08:04:59.995",
                    "0.336805556",
                ][..],
                "08:05:00",
            ),
            (&["1:30+1", "0130 +1", "01:30 (+1)", "25:30:00", "1.0625"], "01:30:00 1"),
            (&["12:10 am", "00.10", "10"], "00:10:00"),
            (
                &[
                    "2026-11-23 14:05",
                    "2026-11-23T14:05",
                    "23.11.2026 14:05",
                    "11/23/26 2:05 PM",
                    "46349.586805",
                    "23NOV26 14:05",
                    "23NOV26 1405",
                    "2026-11-23 1405",
                    "20261123T1405",
                ],
                "2026-11-23 14:05:00",
            ),
            (
                &[
                    "2026-11-23 15:05+01",
                    "23/11/2026 14:05Z",
                    "20261123T140500Z",
                    "Mon Nov 23 14:05:00 2026 UTC",
                ],
                "2026-11-23 14:05:00+00",
            ),
            (
                &["46349", "20261123", "Mon 23 Nov 2026", "23-Nov-26", "2026-11-22 23:59:59.995"],
                "2026-11-23 00:00:00",
            ),
            (
                &[
                    "8:5",
                    "8.3",
                    "0860",
                    "now",
                    "today 08:00",
                    "231126",
                    "02.11.2026 0800",
                    "08:05 LT",
                    "31.02.2026",
                    "-1:00",
                    "13:00 pm",
                    "infinity",
                ],
                "",
            ),
        ] {
            for text in texts {
                assert_eq!(read(&mut TimeReader::default(), text), expected, "{text}");
            }
        }
    }

    #[test]
    fn first_day_above_twelve_decides_the_order() {
        let mut reader = TimeReader::default();
        read(&mut reader, "02/02/2026");
        assert_eq!(reader.undecided, None);
        read(&mut reader, "02/11/2026");
        assert_eq!((reader.undecided.as_deref(), reader.day_first), (Some("02/11/2026"), None));
        read(&mut reader, "02/13/2026");
        assert_eq!(read(&mut reader, "02/11/2026"), "2026-02-11 00:00:00");
        assert_eq!(read(&mut reader, "13/02/2026"), "");
    }
}
