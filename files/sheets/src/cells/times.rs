//! Parses times of day and timestamps.

use jiff::tz::TimeZone;
use rotabase_values::datetime::{
    DAY, HOUR, MINUTE, SECOND, TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY, calendar, zone,
};
use rotabase_values::{Datum, PgType};

use super::dates::{Calendar, SERIAL_DATES, date_text, month};
use super::notation::{Notations, Reading, likely_if, notation};
use super::words::Unit;
use super::{
    clock_text, decimals, digits, dotted, has_leading_zero, hhmm, is_digits, is_round, offsets,
    rounded, scaled, sql_value, whole_number,
};
use crate::options::TimeMode;

/// The latest time that counts from a row's date.
const CLOCK_MAX: i64 = 72 * HOUR;

/// The clock in which a time is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TimeBase {
    /// The local time of the airport.
    Local,
    /// A fixed offset from UTC, which is 0 for UTC itself.
    Offset(i64),
    /// One time zone for all airports.
    Zone(TimeZone),
}

impl TimeBase {
    /// Parses `utc`, `local`, an offset such as `+07:00`, or the name of a time zone.
    pub(crate) fn find(name: &str) -> Option<Self> {
        let named = || zone::find(&zone::database_name(name)?).map(Self::Zone);
        Self::of_suffix(name).or_else(|| offsets::explicit(name).map(Self::Offset)).or_else(named)
    }

    fn of_suffix(suffix: &str) -> Option<Self> {
        match suffix.to_ascii_lowercase().as_str() {
            "z" | "utc" | "gmt" => Some(Self::Offset(0)),
            "l" | "lt" | "local" => Some(Self::Local),
            _ => None,
        }
    }

    /// Returns the value for `time_mode` in a layout.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Local => "local".to_owned(),
            Self::Offset(0) => "utc".to_owned(),
            Self::Offset(offset) => offsets::offset_text(*offset),
            Self::Zone(zone) => zone.iana_name().unwrap_or_default().to_owned(),
        }
    }

    /// Completes "the times are in …".
    pub(crate) fn title(&self) -> String {
        match self {
            Self::Local => "local time".to_owned(),
            Self::Offset(0) => "UTC".to_owned(),
            Self::Offset(_) => format!("UTC{}", self.name()),
            Self::Zone(_) => self.name(),
        }
    }

    pub(crate) fn of_mode(mode: TimeMode) -> Self {
        if mode == TimeMode::Local { Self::Local } else { UTC }
    }
}

/// The content of a cell with a time, a date or both.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Moment {
    pub(crate) date: Option<i64>,
    /// The time of day.
    pub(crate) clock: Option<i64>,
    /// The number of days after the row's date, as in `01:30+1`.
    pub(crate) days: Option<i64>,
    /// The clock, as in `08:05Z`.
    pub(crate) base: Option<TimeBase>,
}

impl Moment {
    fn dated(time: i64, base: Option<TimeBase>) -> Self {
        let (date, clock) = (time.div_euclid(DAY), time.rem_euclid(DAY));
        Self { date: Some(date), clock: Some(clock), days: None, base }
    }

    /// Returns the time in the cell's clock. A time of day counts from `date`.
    pub(crate) fn written(&self, date: i64) -> i64 {
        (self.date.unwrap_or(date) + self.days.unwrap_or(0)) * DAY + self.clock.unwrap_or(0)
    }
}

pub(crate) static TIMES: Notations<Moment> = Notations {
    expected: "a time such as 08:05 or 2026-11-23 08:05",
    plain: moment,
    all: &[
        notation("hhmm", "hours and minutes", Some(Unit::Hhmm), |text, _| {
            bare(text, |it| {
                likely_if(
                    !it.ends_with(".00"),
                    hhmm(it).filter(|time| *time <= DAY && whole_number(it).len() <= 4)?,
                )
            })
        }),
        notation("dotted", "hours.minutes", Some(Unit::Hours), |text, _| {
            bare(text, |it| likely_if(true, dotted(it).filter(|time| *time <= DAY)?))
        }),
        notation("day_fraction", "fractions of a day", None, |text, _| {
            bare(text, |it| {
                let time =
                    scaled(it, DAY).filter(|time| *time < 2 * DAY && !has_leading_zero(it))?;
                likely_if(decimals(it) > 2 || is_round(time) && time < DAY, rounded(time))
            })
        }),
        notation("minutes", "minutes since midnight", Some(Unit::Minutes), |text, _| {
            bare(text, |it| {
                let time = digits(whole_number(it)).filter(|_| !has_leading_zero(it))? * MINUTE;
                // Arrivals after midnight can count on.
                likely_if(
                    time < DAY + 6 * HOUR && !it.ends_with(".00"),
                    Some(time).filter(|time| *time < CLOCK_MAX)?,
                )
            })
        }),
        notation("hours", "decimal hours", Some(Unit::Hours), |text, _| {
            bare(text, |it| {
                let time = scaled(it, HOUR).filter(|time| {
                    *time < 2 * DAY && it.split(['.', ',']).next().is_some_and(|it| it.len() <= 2)
                })?;
                likely_if(decimals(it) == 1 || is_round(time), rounded(time))
            })
        }),
    ],
    customary: 3,
    show: |moment| match moment.date {
        Some(date) => date_text(date),
        None => clock_text(moment.written(0)),
    },
};

/// Reads the number at the start of a time such as `0805` or `130+1` with `read`.
fn bare(text: &str, read: fn(&str) -> Option<Reading<i64>>) -> Option<Reading<Moment>> {
    let rest = text.trim_start_matches(|it: char| it.is_ascii_digit() || ".,".contains(it));
    let Reading { value, is_likely } = read(&text[..text.len() - rest.len()])?;
    likely_if(is_likely, time_of_day(value, rest)?)
}

/// Parses a cell whose meaning does not depend on the notation of its column.
pub(crate) fn moment(text: &str, calendar: &Calendar) -> Option<Moment> {
    if let Some((time, rest)) = clock(text) {
        return time_of_day(time, rest);
    }
    if let Some(date) = calendar.date(text) {
        return Some(Moment { date: Some(date), ..Moment::default() });
    }
    if let Some(time) = scaled(text, DAY).filter(|time| SERIAL_DATES.contains(&(time / DAY))) {
        return Some(Moment::dated(calendar.serial_epoch() * DAY + rounded(time), None));
    }
    let unix = whole_number(text);
    if is_digits(unix) && unix.starts_with('1') && matches!(unix.len(), 10 | 13) {
        let time = unix.get(..10)?.parse::<i64>().ok()? * SECOND - calendar::UNIX_DAYS * DAY;
        return Some(Moment::dated(time, Some(TimeBase::Offset(0))));
    }
    timestamp(text, calendar).or_else(|| other_timestamp(text))
}

/// Parses a date that is followed by a time.
fn timestamp(text: &str, calendar: &Calendar) -> Option<Moment> {
    let (date, time, rest) = text.match_indices([' ', 'T']).take(6).find_map(|(at, _)| {
        let after = text[at + 1..].trim_start();
        let (number, rest) =
            after.split_at(after.find(|it: char| !it.is_ascii_digit()).unwrap_or(after.len()));
        let compact = || match number.len() {
            4 => Some((hhmm(number)?, rest)),
            6 => Some((
                hhmm(&number[..4])? + digits(&number[4..]).filter(|it| *it < 60)? * SECOND,
                rest,
            )),
            _ => None,
        };
        // `07.06.27 - 08.06.27` is a period. Scheduled times have no seconds.
        let with_points = || {
            dotted_clock(after).filter(|(time, _)| {
                text[..at].trim_end_matches([',', ' ']).ends_with(char::is_numeric)
                    && (time % MINUTE == 0 || calendar.dates(text).is_none())
            })
        };
        let (time, rest) = clock(after).or_else(compact).or_else(with_points)?;
        Some((calendar.date(text[..at].trim_end_matches([',', ' ']))?, time, rest.trim()))
    })?;
    let base = match rest {
        "" => None,
        _ => Some(
            TimeBase::of_suffix(rest)
                .or_else(|| offsets::after_timestamp(rest).map(TimeBase::Offset))?,
        ),
    };
    // Spreadsheets and pandas put a time without a date on the first day of their calendar.
    if date < calendar::days(1900, 3, 1) || date == -calendar::UNIX_DAYS {
        return Some(Moment { base, ..time_of_day(time, "")? });
    }
    (time <= DAY).then_some(Moment::dated(date * DAY + time, base))
}

/// Parses the other forms that PostgreSQL accepts, such as `Mon Nov 23 14:05:00 2026 UTC`, if their month is unambiguous.
fn other_timestamp(text: &str) -> Option<Moment> {
    let has_year = text.split(|it: char| !it.is_ascii_digit()).any(|it| it.len() == 4);
    let has_month = text.split(|it: char| !it.is_alphabetic()).any(|it| month(it).is_some());
    let begins_with_year = text.get(..4).is_some_and(is_digits);
    if !text.contains(':') || !has_year || !(has_month || begins_with_year) {
        return None;
    }
    let is_plausible = |time: i64| (1900..=9999).contains(&calendar::civil(time / DAY).year);
    let read = |text: &str| match sql_value(PgType::TimestampTz, text) {
        Some(Datum::TimestampTz(time)) if is_plausible(time) => Some(time),
        _ => None,
    };
    // Only a time without a zone accepts one.
    Some(Moment::dated(read(text)?, read(&format!("{text} +01")).is_none().then_some(UTC)))
}

/// Parses a time such as `8:05`, `8h05` or `8 pm` at the start of `text`, and returns the rest.
fn clock(text: &str) -> Option<(i64, &str)> {
    let rest = text.trim_start_matches(|it: char| it.is_ascii_digit() || ":.,hH".contains(it));
    let own = &text[..text.len() - rest.len()];
    let rest = rest.trim_start();
    let half = ["am", "a.m.", "pm", "p.m."]
        .iter()
        .enumerate()
        .find(|(_, it)| rest.get(..it.len()).is_some_and(|half| it.eq_ignore_ascii_case(half)));
    let mut parts = own.splitn(3, [':', 'h', 'H']);
    let time = match (parts.next()?, parts.next(), parts.next()) {
        (hours, Some(minutes), seconds) => {
            let minutes = digits(minutes).filter(|it| *it < 60 && minutes.len() == 2)?;
            let seconds = seconds
                .filter(|it| !it.is_empty())
                .map_or(Some(0), |it| scaled(it, SECOND).filter(|it| *it < MINUTE))?;
            let exact = digits(hours).filter(|it| *it < CLOCK_MAX / HOUR)? * HOUR
                + minutes * MINUTE
                + seconds;
            // Times that a spreadsheet has filled down drift by milliseconds, so half a second is rounded away.
            if (rounded(exact) - exact).abs() <= SECOND / 2 { rounded(exact) } else { exact }
        }
        (number, None, _) if half.is_some() => dotted(number).or_else(|| hhmm(number))?,
        _ => return None,
    };
    let Some((half, name)) = half else { return Some((time, rest)) };
    let time = Some(time).filter(|it| (HOUR..13 * HOUR).contains(it))? % (12 * HOUR);
    Some((time + if half > 1 { 12 * HOUR } else { 0 }, &rest[name.len()..]))
}

/// Parses a time such as `08.05` or `08.05.00` at the start of `text`, and returns the rest.
fn dotted_clock(text: &str) -> Option<(i64, &str)> {
    let rest = text.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
    let with_colons = text[..text.len() - rest.len()].replacen('.', ":", 2) + rest;
    let (time, rest) = clock(&with_colons)?;
    Some((time, &text[text.len() - rest.len()..]))
}

/// Returns whether the time in a timestamp is written with points, as in `2027-06-07 08.05.00`.
pub(crate) fn has_dotted_clock(text: &str) -> bool {
    text.match_indices([' ', 'T']).any(|(at, _)| {
        let after = &text[at + 1..];
        text[..at].trim_end_matches([',', ' ']).ends_with(char::is_numeric)
            && clock(after).is_none()
            && dotted_clock(after).is_some()
    })
}

/// Completes a time of day with the `rest` of its cell: a clock such as `Z`, and a number of days such as `+1`.
fn time_of_day(time: i64, rest: &str) -> Option<Moment> {
    let mut moment = Moment {
        clock: Some(time % DAY),
        days: (time >= DAY).then_some(time / DAY),
        ..Moment::default()
    };
    if rest.is_empty() {
        return Some(moment);
    }
    let rest = rest.replace(['(', ')', ' '], "").replace('−', "-");
    if let Some(offset) = offsets::explicit(&rest) {
        return Some(Moment { base: Some(TimeBase::Offset(offset)), ..moment });
    }
    let rest = rest.strip_suffix(['d', 'D']).unwrap_or(&rest);
    let days = rest.trim_matches(|it: char| it.is_ascii_alphabetic());
    let suffix = rest.replacen(days, "", 1);
    if !suffix.is_empty() {
        moment.base = Some(TimeBase::of_suffix(&suffix)?);
    }
    match days.as_bytes() {
        [] => {}
        [b'+' | b'-', _] => {
            moment.days = Some(moment.days.unwrap_or(0) + days.parse::<i64>().ok()?);
        }
        _ => return None,
    }
    Some(moment)
}

/// The clock of times that are written without one, which is UTC until the user has answered.
pub(crate) const UTC: TimeBase = TimeBase::Offset(0);

/// Parses a date, and drops any time of day after it.
pub(crate) fn date(text: &str, calendar: &Calendar) -> Option<i64> {
    moment(text, calendar)?.date
}

/// Parses `infinity` and `-infinity`. The date of the result is that timestamp.
pub(crate) fn infinite(text: &str) -> Option<Moment> {
    let date = match text {
        "infinity" => TIMESTAMP_INFINITY,
        "-infinity" => TIMESTAMP_MINUS_INFINITY,
        _ => return None,
    };
    Some(Moment { date: Some(date), clock: Some(0), days: None, base: Some(UTC) })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(moment: &Moment) -> String {
        let (date, days) = (moment.date.map(date_text), moment.days.map(|it| format!("{it:+}")));
        let parts =
            [date, moment.clock.map(clock_text), days, moment.base.as_ref().map(TimeBase::name)];
        parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn plain_times_have_many_forms() {
        for (texts, expected) in [
            (
                &["8:05", "8h05", "8:05 AM", "08:04:59.995", "8.05am", "1900-01-01 08:05:00"][..],
                "08:05",
            ),
            (&["1:30+1", "01:30 (+1)", "25:30:00", "01:30+1d"], "01:30 +1"),
            (&["12:10 am"], "00:10"),
            (&["08:05Z", "08:05 UTC", "08:05+00:00"], "08:05 utc"),
            (
                &[
                    "2026-11-23 14:05",
                    "2026-11-23T14:05",
                    "23.11.2026 14:05",
                    "23/11/26 2:05 PM",
                    "46349.586805",
                    "23NOV26 1405",
                    "20261123T1405",
                ],
                "2026-11-23 14:05",
            ),
            (
                &[
                    "23/11/2026 14:05Z",
                    "20261123T140500Z",
                    "Mon Nov 23 14:05:00 2026 UTC",
                    "2026-11-23 14:05:00+00",
                    "1795442700",
                ],
                "2026-11-23 14:05 utc",
            ),
            (&["2026-11-23 15:05+01", "2026-11-23T15:05:00.000+0100"], "2026-11-23 15:05 +01:00"),
            (&["2026-11-22 23:59:59.995"], "2026-11-23 00:00"),
            (
                &[
                    "8:5",
                    "0805",
                    "now",
                    "today 08:00",
                    "-1:00",
                    "13:00 pm",
                    "infinity",
                    "08:05 CET",
                    "08:00-09:00x",
                ],
                "",
            ),
        ] {
            for text in texts {
                assert_eq!(
                    moment(text, &Calendar::default()).as_ref().map_or_default(shown),
                    expected,
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn all_cells_decide_the_notation_of_bare_numbers() {
        for (cells, unit, expected) in [
            (&["0805", "930"][..], None, "hhmm"),
            (&["805", "2215", "5"], None, "hhmm"),
            (&["540", "605"], None, "hhmm or minutes"),
            (&["540", "605"], Some(Unit::Minutes), "minutes"),
            (&["540", "675"], None, "minutes"),
            (&["0.45", "23.35"], None, "dotted"),
            (&["8.25", "9.5"], None, "dotted or hours"),
            (&["8.75", "9.5"], None, "hours"),
            (&["0.340277778", "0.5"], None, "day_fraction"),
            (&["2215", "1275"], None, "minutes or hhmm"),
        ] {
            let shortlist = TIMES.weigh(cells, unit, &Calendar::default());
            let names: Vec<&str> = shortlist.candidates.iter().map(|it| it.name).collect();
            assert_eq!(names.join(" or "), expected, "{cells:?}");
            assert_eq!(shortlist.example.is_some(), names.len() > 1, "{cells:?}");
        }
    }
}
