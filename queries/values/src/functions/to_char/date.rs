//! `to_char` for timestamps and intervals, with the template patterns in section 9.8 of PostgreSQL's manual.
//!
//! Reports format many values with a few templates, so parsed templates are cached and fields are written directly to
//! the output.

use std::cell::RefCell;
use std::fmt::Write as _;
use std::rc::Rc;

use jiff::tz::TimeZone;

use super::keyword::{Field, LetterCase, Node, Ordinal, parse};
use crate::PgType::{self, Text, Timestamp, TimestampTz};
use crate::context::EvalContext;
use crate::datetime::arithmetic::is_finite;
use crate::datetime::calendar::{self, EPOCH_JULIAN};
use crate::datetime::{DAY, HOUR, MINUTE, Resolution, SECOND, zone};
use crate::error::{Result, error};
use crate::functions::define::{cheap, f};
use crate::functions::limit::template_bytes;
use crate::functions::{Arguments, FunctionTable, ScalarFunction};
use crate::{Datum, Interval};

pub(in crate::functions) static TABLE: FunctionTable = FunctionTable::scalars(FUNCTIONS);

pub(super) const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

pub(super) const DAYS: [&str; 7] =
    ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];

pub(super) const ROMAN: [&str; 12] =
    ["I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"];

/// The maximum number of parsed templates cached per thread.
const TEMPLATES_MAX: usize = 16;
/// The maximum length of a cached template, in bytes.
const TEMPLATE_BYTES_MAX: usize = 256;

thread_local! {
    static TEMPLATES: RefCell<Vec<(String, Rc<[Part]>)>> = const { RefCell::new(Vec::new()) };
}

/// An element of a template that is parsed for output.
#[derive(Debug)]
enum Part {
    /// Literal text.
    Text(String),
    Field(Format),
}

/// A template field and its modifiers.
#[derive(Clone, Copy, Debug)]
struct Format {
    field: Field,
    letters: LetterCase,
    fill: bool,
    translate: bool,
    ordinal: Option<Ordinal>,
}

/// A time zone and its offset at the UTC timestamp `moment`.
#[derive(Clone, Copy)]
struct Zone<'a> {
    time_zone: &'a TimeZone,
    moment: i64,
    /// Seconds east of UTC.
    offset: i64,
}

/// A timestamp or interval, broken down into components.
struct MomentParts<'a> {
    year: i64,
    month: i64,
    day: i64,
    day_of_year: i64,
    hour: i64,
    minute: i64,
    second: i64,
    microsecond: i64,
    /// Days since 2000-01-01, or `None` for an interval.
    days: Option<i64>,
    zone: Option<Zone<'a>>,
}

impl<'a> MomentParts<'a> {
    fn of_timestamp(local: i64, zone: Option<Zone<'a>>) -> Self {
        let (days, time) = (local.div_euclid(DAY), local.rem_euclid(DAY));
        let civil = calendar::civil(days);
        Self {
            year: civil.year,
            month: civil.month,
            day: civil.day,
            day_of_year: days - calendar::days(civil.year, 1, 1) + 1,
            hour: time / HOUR,
            minute: time / MINUTE % 60,
            second: time / SECOND % 60,
            microsecond: time % SECOND,
            days: Some(days),
            zone,
        }
    }

    fn of_interval(it: Interval) -> Self {
        let (months, days, time) = (i64::from(it.months), i64::from(it.days), it.microseconds);
        Self {
            year: months / 12,
            month: months % 12,
            day: days,
            day_of_year: months * 30 + days,
            hour: time / HOUR,
            minute: time / MINUTE % 60,
            second: time / SECOND % 60,
            microsecond: time % SECOND,
            days: None,
            zone: None,
        }
    }

    /// Converts a year to its displayed number. Year 0 is displayed as 1 (BC).
    fn shown_year(&self, year: i64) -> i64 {
        if self.days.is_some() && year <= 0 { 1 - year } else { year }
    }

    fn weekday(&self) -> i64 {
        self.days.map_or(0, calendar::weekday)
    }

    /// Returns the days since 2000-01-01, or an error for an interval, which has no calendar date.
    fn calendar_days(&self) -> Result<i64> {
        self.days.ok_or_else(|| {
            error!(INVALID_DATETIME_FORMAT, "invalid format specification for an interval value")
                .with_hint("Intervals are not tied to specific calendar dates.")
        })
    }
}

/// Writes an ASCII word in the letter case of the template keyword.
fn word(out: &mut String, word: &str, letters: LetterCase) {
    match letters {
        LetterCase::Upper => out.extend(word.chars().map(|it| it.to_ascii_uppercase())),
        LetterCase::Capital => out.push_str(word),
        LetterCase::Lower => out.extend(word.chars().map(|it| it.to_ascii_lowercase())),
    }
}

/// Returns the ordinal suffix for a number: `st`, `nd`, `rd` or `th`.
pub(super) fn ending(number: &str, ordinal: Ordinal) -> &'static str {
    let digits: Vec<u8> = number.bytes().filter(u8::is_ascii_digit).collect();
    let teen = digits.len() > 1 && digits[digits.len() - 2] == b'1';
    let lower = match digits.last() {
        Some(b'1') if !teen => "st",
        Some(b'2') if !teen => "nd",
        Some(b'3') if !teen => "rd",
        _ => "th",
    };
    match (ordinal, lower) {
        (Ordinal::Lower, ending) => ending,
        (Ordinal::Upper, "st") => "ST",
        (Ordinal::Upper, "nd") => "ND",
        (Ordinal::Upper, "rd") => "RD",
        (Ordinal::Upper, _) => "TH",
    }
}

/// Writes a number, zero-padded to `width` digits in addition to any sign. `fill` (`FM`) suppresses the padding.
fn zeros(out: &mut String, value: i64, width: usize, fill: bool) {
    plain_zeros(out, value, width + usize::from(value < 0), fill);
}

/// Like `zeros`, but the sign counts toward `width`.
fn plain_zeros(out: &mut String, value: i64, width: usize, fill: bool) {
    let width = if fill { 1 } else { width };
    match u8::try_from(value) {
        // Most fields have two digits.
        Ok(value @ 0..=99) if width <= 2 => {
            if value >= 10 || width == 2 {
                out.push(char::from(b'0' + value / 10));
            }
            out.push(char::from(b'0' + value % 10));
        }
        _ => {
            let mut digits = [b'0'; 20];
            let (mut rest, mut start) = (value.unsigned_abs(), digits.len());
            while rest > 0 || start == digits.len() {
                start -= 1;
                digits[start] = b'0' + u8::try_from(rest % 10).unwrap_or(0);
                rest /= 10;
            }
            if value < 0 {
                out.push('-');
            }
            let length = digits.len() - start + usize::from(value < 0);
            out.extend(std::iter::repeat_n('0', width.saturating_sub(length)));
            out.extend(digits[start..].iter().map(|digit| char::from(*digit)));
        }
    }
}

/// Writes a day or month name, padded with spaces to `width` if `pad` is set.
fn name(out: &mut String, text: &str, letters: LetterCase, pad: bool, width: usize) {
    word(out, text, letters);
    if pad {
        out.extend(std::iter::repeat_n(' ', width.saturating_sub(text.len())));
    }
}

fn indexed<'a>(names: &[&'a str], index: i64) -> &'a str {
    usize::try_from(index).ok().and_then(|it| names.get(it)).copied().unwrap_or("")
}

/// Writes one field.
fn field(out: &mut String, parts: &MomentParts<'_>, format: &Format) -> Result<()> {
    let Format { letters, fill, translate, .. } = *format;
    let pad = !fill && !translate;
    match format.field {
        Field::Meridiem { dots } => {
            let afternoon = parts.hour.rem_euclid(24) >= 12;
            let text = match (afternoon, dots) {
                (true, true) => "P.M.",
                (true, false) => "PM",
                (false, true) => "A.M.",
                (false, false) => "AM",
            };
            word(out, text, letters);
        }
        Field::Hour12 => {
            let hour = parts.hour % 12;
            zeros(out, if hour == 0 { 12 } else { hour }, 2, fill);
        }
        Field::Hour24 => zeros(out, parts.hour, 2, fill),
        Field::Minute => zeros(out, parts.minute, 2, fill),
        Field::Second => zeros(out, parts.second, 2, fill),
        Field::Fraction(places) => {
            let width = usize::try_from(places).unwrap_or(0);
            plain_zeros(out, parts.microsecond / 10_i64.pow(6 - places), width, false);
        }
        Field::Millisecond => plain_zeros(out, parts.microsecond / 1000, 3, false),
        Field::Microsecond => plain_zeros(out, parts.microsecond, 6, false),
        Field::SecondOfDay => {
            zeros(out, parts.hour * 3600 + parts.minute * 60 + parts.second, 1, true);
        }
        Field::Zone | Field::ZoneHour | Field::ZoneMinute | Field::Offset => {
            zone_field(out, parts, format)?;
        }
        Field::Exact => {}
        Field::DayOfMonth => plain_zeros(out, parts.day, 2, fill),
        Field::DayOfYear => plain_zeros(out, parts.day_of_year, 3, fill),
        Field::Month => zeros(out, parts.month, 2, fill),
        Field::MonthName | Field::MonthShort => {
            parts.calendar_days()?;
            let text = indexed(&MONTHS, parts.month - 1);
            match format.field {
                Field::MonthName => name(out, text, letters, pad, 9),
                _ => word(out, text.get(..3).unwrap_or(text), letters),
            }
        }
        Field::Roman => {
            let month = parts.month;
            if parts.days.is_none() && month == 0 && parts.year == 0 {
                return Ok(());
            }
            // The negative months of an interval count back from December.
            let index = match month {
                1.. => month - 1,
                0 if parts.year < 0 => 0,
                0 => 11,
                _ => 12 + month,
            };
            name(out, indexed(&ROMAN, index), letters, !fill, 4);
        }
        _ => calendar_field(out, parts, format)?,
    }
    Ok(())
}

fn zone_field(out: &mut String, parts: &MomentParts<'_>, format: &Format) -> Result<()> {
    parts.calendar_days()?;
    let offset = parts.zone.map_or(0, |zone| zone.offset);
    let sign = if offset < 0 { '-' } else { '+' };
    let (hours, minutes) = (offset.abs() / 3600, offset.abs() / 60 % 60);
    match format.field {
        Field::Zone => {
            let Some(zone) = parts.zone else { return Ok(()) };
            let (abbreviation, _) = zone::abbreviation_at(zone.time_zone, zone.moment);
            match format.letters {
                LetterCase::Lower => out.push_str(&abbreviation.to_lowercase()),
                _ => out.push_str(&abbreviation),
            }
        }
        Field::ZoneHour => {
            out.push(sign);
            zeros(out, hours, 2, false);
        }
        Field::ZoneMinute => zeros(out, minutes, 2, false),
        _ => {
            out.push(sign);
            zeros(out, hours, 2, format.fill);
            if minutes != 0 {
                out.push(':');
                zeros(out, minutes, 2, false);
            }
        }
    }
    Ok(())
}

fn calendar_field(out: &mut String, parts: &MomentParts<'_>, format: &Format) -> Result<()> {
    let Format { letters, fill, translate, .. } = *format;
    match format.field {
        Field::Era { dots } => {
            parts.calendar_days()?;
            let text = match (parts.year <= 0, dots) {
                (true, true) => "B.C.",
                (true, false) => "BC",
                (false, true) => "A.D.",
                (false, false) => "AD",
            };
            word(out, text, letters);
        }
        Field::Day | Field::DayShort => {
            parts.calendar_days()?;
            let text = indexed(&DAYS, parts.weekday());
            match format.field {
                Field::Day => name(out, text, letters, !fill && !translate, 9),
                _ => word(out, text.get(..3).unwrap_or(text), letters),
            }
        }
        Field::DayOfWeek => {
            parts.calendar_days()?;
            zeros(out, parts.weekday() + 1, 1, true);
        }
        Field::IsoDay => {
            parts.calendar_days()?;
            zeros(out, if parts.weekday() == 0 { 7 } else { parts.weekday() }, 1, true);
        }
        Field::IsoDayOfYear => {
            let days = parts.calendar_days()?;
            let (year, _) = calendar::iso_week(days);
            zeros(out, days - calendar::iso_week_start(year, 1) + 1, 3, fill);
        }
        Field::Week => plain_zeros(out, (parts.day_of_year - 1) / 7 + 1, 2, fill),
        Field::IsoWeek => zeros(out, calendar::iso_week(parts.calendar_days()?).1, 2, fill),
        Field::WeekOfMonth => zeros(out, (parts.day - 1) / 7 + 1, 1, true),
        Field::Quarter if parts.month == 0 => {}
        Field::Quarter => zeros(out, (parts.month - 1) / 3 + 1, 1, true),
        Field::Century => {
            let century = match parts.days {
                None => parts.year / 100,
                Some(_) if parts.year > 0 => (parts.year - 1) / 100 + 1,
                Some(_) => parts.year / 100 - 1,
            };
            zeros(out, century, 2, fill);
        }
        Field::YearComma => {
            let year = parts.shown_year(parts.year);
            let thousands = year / 1000;
            let _ = write!(out, "{thousands},{:03}", year - thousands * 1000);
        }
        Field::Year(digits) => year(out, parts.shown_year(parts.year), digits, fill),
        Field::IsoYear(digits) => {
            let iso = calendar::iso_week(parts.calendar_days()?).0;
            year(out, parts.shown_year(iso), digits, fill);
        }
        Field::Julian => zeros(out, parts.days.unwrap_or(0) + EPOCH_JULIAN, 1, true),
        _ => {}
    }
    Ok(())
}

fn year(out: &mut String, year: i64, digits: u32, fill: bool) {
    let shown = if digits == 4 { year } else { year % 10_i64.pow(digits) };
    zeros(out, shown, usize::try_from(digits).unwrap_or(4), fill);
}

/// Whether the suffix `TH` has an effect on a field.
fn takes_ordinal(field: Field) -> bool {
    !matches!(
        field,
        Field::Meridiem { .. }
            | Field::Era { .. }
            | Field::Zone
            | Field::ZoneHour
            | Field::ZoneMinute
            | Field::Offset
            | Field::Exact
            | Field::MonthName
            | Field::MonthShort
            | Field::Day
            | Field::DayShort
            | Field::Roman
    )
}

/// Parses a template, or returns it from the thread's cache.
fn split(template: &str) -> Result<Rc<[Part]>> {
    let known = TEMPLATES.with_borrow(|templates| {
        let found = templates.iter().find(|(text, _)| text == template);
        found.map(|(_, parts)| Rc::clone(parts))
    });
    if let Some(parts) = known {
        return Ok(parts);
    }
    let mut parts: Vec<Part> = Vec::new();
    for node in parse(template)? {
        match (node, parts.last_mut()) {
            (Node::Character { character, .. }, Some(Part::Text(text))) => text.push(character),
            (Node::Character { character, .. }, _) => parts.push(Part::Text(character.into())),
            (Node::Field { field, letters, fill, translate, ordinal, .. }, _) => {
                let ordinal = ordinal.filter(|_| takes_ordinal(field));
                parts.push(Part::Field(Format { field, letters, fill, translate, ordinal }));
            }
        }
    }
    let parts: Rc<[Part]> = Rc::from(parts);
    if template.len() <= TEMPLATE_BYTES_MAX {
        TEMPLATES.with_borrow_mut(|templates| {
            if templates.len() == TEMPLATES_MAX {
                templates.remove(0);
            }
            templates.push((template.to_owned(), Rc::clone(&parts)));
        });
    }
    Ok(parts)
}

fn write(parts: &MomentParts<'_>, template: &str) -> Result<String> {
    let mut out = String::with_capacity(template.len() + 8);
    for part in split(template)?.iter() {
        match part {
            Part::Text(text) => out.push_str(text),
            Part::Field(format) => {
                let start = out.len();
                field(&mut out, parts, format)?;
                if let Some(ordinal) = format.ordinal.filter(|_| out.len() > start) {
                    let ending = ending(&out[start..], ordinal);
                    out.push_str(ending);
                }
            }
        }
    }
    Ok(out)
}

/// Returns the part of a timestamp that a template shows, or `None` if it shows seconds or the zone's abbreviation.
pub(in crate::functions) fn resolution(template: &str) -> Option<Resolution> {
    let mut resolution = Resolution { unit: DAY, has_date: false };
    for part in split(template).ok()?.iter() {
        let Part::Field(format) = part else { continue };
        match format.field {
            Field::Second
            | Field::SecondOfDay
            | Field::Millisecond
            | Field::Microsecond
            | Field::Fraction(_)
            | Field::Zone => return None,
            Field::Minute => resolution.unit = MINUTE,
            Field::Hour12 | Field::Hour24 | Field::Meridiem { .. } => {
                resolution.unit = resolution.unit.min(HOUR);
            }
            _ => resolution.has_date = true,
        }
    }
    Some(resolution)
}

/// Formats a local timestamp with a template.
pub(crate) fn timestamp(local: i64, template: &str) -> Result<String> {
    write(&MomentParts::of_timestamp(local, None), template)
}

fn to_char(context: &EvalContext, arguments: &[Datum]) -> Result<Datum> {
    let template = arguments.text(1)?;
    if template.is_empty() {
        return Ok(Datum::Null);
    }
    let parts = match arguments[0] {
        Datum::Timestamp(it) | Datum::TimestampTz(it) if !is_finite(it) => return Ok(Datum::Null),
        Datum::Timestamp(it) => MomentParts::of_timestamp(it, None),
        Datum::TimestampTz(it) => {
            let time_zone = &context.settings.time_zone;
            let offset = zone::offset_at(time_zone, it);
            let zone = Zone { time_zone, moment: it, offset };
            MomentParts::of_timestamp(it + offset * SECOND, Some(zone))
        }
        _ => MomentParts::of_interval(arguments.interval(0)?),
    };
    write(&parts, template).map(Datum::from)
}

#[rustfmt::skip]
static FUNCTIONS: &[ScalarFunction] = &cheap([
    f(2049, "to_char", &[Timestamp, Text], Text, to_char).stable().enlarging(template_bytes),
    f(1770, "to_char", &[TimestampTz, Text], Text, to_char).stable().enlarging(template_bytes),
    f(1768, "to_char", &[PgType::Interval, Text], Text, to_char).stable().enlarging(template_bytes),
]);
