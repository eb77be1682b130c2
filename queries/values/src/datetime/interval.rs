//! Parses intervals in the PostgreSQL, SQL standard and ISO 8601 formats.
//!
//! Every format denotes a sum of amounts, each with a unit. The formats differ in how an amount gets its unit: from a
//! word, from a designator letter or from its position.
//!
//! Matches "Interval Input" in PostgreSQL's manual (section 8.5.4).

use smallvec::SmallVec;

use super::error::ParseError;
use super::number::{fraction, fraction_value, integer};
use super::parts::{DateField, Kind, split};
use super::style::IntervalStyle;
use super::token::{Unit, unit};
use super::{DAY, HOUR, MINUTE, SECOND};
use crate::Interval;
use crate::error::{Result, SqlError, error};
use crate::float_casts::{to_f64, truncated};
use crate::typmod::IntervalFields;

type ParseResult<T = ()> = std::result::Result<T, ParseError>;

const ZERO: Interval = Interval { months: 0, days: 0, microseconds: 0 };

/// Parses an interval. `fields` determines the unit of a number that has none. In the `sql_standard` style, a leading
/// minus applies to all fields if no other field has a sign.
pub fn read(text: &str, fields: IntervalFields, style: IntervalStyle) -> Result<Interval> {
    let sum = match read_iso(text) {
        Err(ParseError::Format) => {
            split(text).and_then(|parts| total(&items(&parts, fields, style), fields))
        }
        iso => iso,
    };
    sum.map_err(|error| match error {
        ParseError::Field => ParseError::Interval.report("interval", text),
        other => other.report("interval", text),
    })
}

/// Fails with 22007 for a last number without a unit, as in `45` or `1h30`, unless it is zero. [`read`] takes it for
/// seconds, but the durations of a schedule are usually meant as minutes.
pub fn require_unit(text: &str) -> Result<()> {
    let trimmed = text.trim();
    let (before, number) =
        trimmed.split_at(trimmed.trim_end_matches(|it| matches!(it, '0'..='9' | '.')).len());
    // In `00:45`, `1-6` and `P0001-06`, the position gives the unit.
    let is_positional = before.starts_with('P')
        || before.ends_with(':')
        || before.strip_suffix('-').is_some_and(|it| it.ends_with(|it: char| it.is_ascii_digit()));
    if !is_positional && number.parse().is_ok_and(f64::is_normal) {
        return Err(error!(INVALID_DATETIME_FORMAT, "duration \"{text}\" has no unit")
            .with_hint("Write minutes as 00:45, or as 45 minutes."));
    }
    Ok(())
}

/// Returns the "interval out of range" error.
pub(crate) fn out_of_range() -> SqlError {
    error!(DATETIME_FIELD_OVERFLOW, "interval out of range")
}

/// A decimal number. Its two parts never have opposite signs.
#[derive(Clone, Copy)]
struct Amount {
    whole: i64,
    fraction: f64,
}

impl Amount {
    fn whole(whole: i64) -> Self {
        Self { whole, fraction: 0.0 }
    }
}

/// The length of a unit.
#[derive(Clone, Copy)]
enum Length {
    Years(i64),
    Month,
    Days(i64),
    Microseconds(i64),
}

/// The number of units that an interval can have.
const UNIT_COUNT: usize = 12;

/// Returns a unit's rank, counted from the shortest, and its length. Other units, such as `quarter`, are a syntax error.
fn measure(unit: Unit) -> ParseResult<(usize, Length)> {
    Ok(match unit {
        Unit::Microsecond => (0, Length::Microseconds(1)),
        Unit::Millisecond => (1, Length::Microseconds(1000)),
        Unit::Second => (2, Length::Microseconds(SECOND)),
        Unit::Minute => (3, Length::Microseconds(MINUTE)),
        Unit::Hour => (4, Length::Microseconds(HOUR)),
        Unit::Day => (5, Length::Days(1)),
        Unit::Week => (6, Length::Days(7)),
        Unit::Month => (7, Length::Month),
        Unit::Year => (8, Length::Years(1)),
        Unit::Decade => (9, Length::Years(10)),
        Unit::Century => (10, Length::Years(100)),
        Unit::Millennium => (11, Length::Years(1000)),
        _ => return Err(ParseError::Format),
    })
}

impl Length {
    /// Multiplies the length by an integer. Returns `None` on overflow.
    fn times(self, count: i64) -> Option<Interval> {
        let narrow = |size: i64| i32::try_from(count.checked_mul(size)?).ok();
        Some(match self {
            Self::Years(years) => Interval { months: narrow(years * 12)?, ..ZERO },
            Self::Month => Interval { months: narrow(1)?, ..ZERO },
            Self::Days(days) => Interval { days: narrow(days)?, ..ZERO },
            Self::Microseconds(size) => Interval { microseconds: count.checked_mul(size)?, ..ZERO },
        })
    }

    /// Multiplies the length by a number from -1 to 1. A part of a year rounds to whole months. A part of a month or a
    /// week becomes days and time, at 30 days a month and 24 hours a day.
    fn part(self, fraction: f64) -> Option<Interval> {
        match self {
            Self::Years(years) => {
                Self::Month.times(truncated((fraction * to_f64(years) * 12.0).round_ties_even()))
            }
            Self::Month => Self::Days(30).part(fraction),
            Self::Days(1) => Self::Microseconds(DAY).part(fraction),
            Self::Days(days) => {
                let days = fraction * to_f64(days);
                plus(Self::Days(1).times(truncated(days))?, Self::Days(1).part(days.fract())?)
            }
            Self::Microseconds(size) => {
                // Ties round toward zero.
                let exact = fraction * to_f64(size);
                Self::Microseconds(1).times(truncated((exact.abs() - 0.5).ceil().copysign(exact)))
            }
        }
    }
}

/// Adds field by field. Returns `None` on overflow.
pub(super) fn plus(left: Interval, right: Interval) -> Option<Interval> {
    Some(Interval {
        months: left.months.checked_add(right.months)?,
        days: left.days.checked_add(right.days)?,
        microseconds: left.microseconds.checked_add(right.microseconds)?,
    })
}

/// Adds an amount of a unit to `sum`.
fn add(sum: &mut Interval, amount: Amount, unit: Unit) -> ParseResult {
    let (_, length) = measure(unit)?;
    let mut result = length.times(amount.whole).and_then(|whole| plus(*sum, whole));
    if amount.fraction != 0.0 {
        result = result.and_then(|result| plus(result, length.part(amount.fraction)?));
    }

    *sum = result.ok_or(ParseError::Field)?;
    Ok(())
}

/// The meaning of one field of the PostgreSQL and SQL standard formats, regardless of its neighbours.
enum Item {
    /// `1.5`, whose unit depends on the items after it.
    Number(Amount),
    /// `1-6`, in months.
    YearsAndMonths(i64),
    /// `4:05:06`, in microseconds.
    Clock(i64),
    /// `days`.
    Unit(Unit),
    /// `ago`.
    Ago,
    /// A field without a meaning.
    Invalid(ParseError),
}

/// Classifies the fields, and distributes the leading minus of the `sql_standard` style over them.
fn items(parts: &[DateField], fields: IntervalFields, style: IntervalStyle) -> SmallVec<Item, 8> {
    let mut items: SmallVec<_, _> =
        parts.iter().map(|part| Item::parse(part, fields).unwrap_or_else(Item::Invalid)).collect();

    if style == IntervalStyle::SqlStandard
        && let [first, rest @ ..] = parts
        && first.text.starts_with('-')
        && !rest.iter().any(|part| part.text.starts_with(['-', '+']))
    {
        items[1..].iter_mut().for_each(Item::negate);
    }
    items
}

impl Item {
    fn parse(part: &DateField, fields: IntervalFields) -> ParseResult<Self> {
        let text = part.text.as_str();
        let sign = if text.starts_with('-') { -1 } else { 1 };
        match part.kind {
            Kind::Word if text == "ago" => Ok(Self::Ago),
            Kind::Word | Kind::Special => unit(text).map(Self::Unit).ok_or(ParseError::Format),
            Kind::Number | Kind::Date => Self::numeric(text, sign),
            Kind::Time => clock(text, fields).map(Self::Clock),
            Kind::Zone => clock(&text[1..], fields)
                .map(|time| Self::Clock(sign * time))
                .or_else(|_| Self::numeric(text, sign)),
        }
    }

    /// Parses `1`, `1.5`, `.5` or `1-6`. `sign` is that of `text`, and also applies to its second part.
    fn numeric(text: &str, sign: i64) -> ParseResult<Self> {
        let suffix = skip_digits(text.strip_prefix(['+', '-']).unwrap_or(text));
        let whole: i64 = match &text[..text.len() - suffix.len()] {
            "" => 0,
            digits => digits.parse().map_err(|_| ParseError::Field)?,
        };

        match suffix.split_at_checked(1) {
            None => Ok(Self::Number(Amount::whole(whole))),
            Some((".", digits)) if skip_digits(digits).is_empty() => {
                Ok(Self::Number(Amount { whole, fraction: to_f64(sign) * fraction_value(suffix) }))
            }
            Some(("-", months)) => {
                let months = integer(months)?;
                let total = match (months.value, months.rest) {
                    (0..12, "") => i128::from(whole) * 12 + i128::from(sign * months.value),
                    (0..12, _) => return Err(ParseError::Format),
                    _ => return Err(ParseError::Field),
                };
                i64::try_from(total).map(Self::YearsAndMonths).map_err(|_| ParseError::Field)
            }
            Some(_) => Err(ParseError::Format),
        }
    }

    /// Negates an item that was written without a sign.
    fn negate(&mut self) {
        match self {
            Self::Number(it) => *it = Amount { whole: -it.whole, fraction: -it.fraction },
            Self::YearsAndMonths(value) | Self::Clock(value) => *value = -*value,
            Self::Unit(_) | Self::Ago | Self::Invalid(_) => {}
        }
    }
}

fn skip_digits(text: &str) -> &str {
    &text[text.bytes().take_while(u8::is_ascii_digit).count()..]
}

/// Parses `hh:mm`, `hh:mm:ss.fff` or `mm:ss.fff` into microseconds. The hours may exceed 24.
fn clock(text: &str, fields: IntervalFields) -> ParseResult<i64> {
    let (first, rest) = text.split_once(':').ok_or(ParseError::Format)?;
    let first: i64 = first.parse().map_err(|_| ParseError::Field)?;
    let second = integer(rest)?;
    let third = second.rest.strip_prefix(':').map(integer).transpose()?;
    let decimals = third.as_ref().unwrap_or(&second).rest;
    let microseconds = if decimals.is_empty() { 0 } else { fraction(decimals)? };

    let groups = match third {
        Some(third) => [first, second.value, third.value],
        None if decimals.is_empty() && !fields.is_minute_to_second() => [first, second.value, 0],
        None => [0, first, second.value],
    };
    let [hours, minutes @ 0..60, seconds @ 0..=60] = groups else { return Err(ParseError::Field) };

    let within_hour = minutes * MINUTE + seconds * SECOND + microseconds;
    hours.checked_mul(HOUR).and_then(|it| it.checked_add(within_hour)).ok_or(ParseError::Field)
}

/// Returns the unit of a number, given the items after it.
fn unit_before(following: &[Item], fields: IntervalFields) -> Unit {
    match following {
        [] | [Item::Invalid(_), ..] => fields.rightmost(),
        [Item::Unit(unit), ..] => *unit,
        [Item::Ago, ..] => Unit::Second,
        [Item::Clock(_), ..] => Unit::Day,
        [Item::YearsAndMonths(_), ..] => Unit::Month,
        // `1 2 hours` is a day and two hours. Any other pair of numbers repeats a unit.
        [Item::Number(_), rest @ ..] => match unit_before(rest, fields) {
            Unit::Hour => Unit::Day,
            unit => unit,
        },
    }
}

/// Sums the items. There must be at least one amount, and at most one for each unit.
///
/// The order of the sum is visible to clients: of several errors the rightmost is reported, and a clock time replaces
/// the hours that a fraction on its right contributes, so `1:00 1.5 days` is a day and one hour.
fn total(items: &[Item], fields: IntervalFields) -> ParseResult<Interval> {
    let mut sum = ZERO;
    let mut is_taken = [false; UNIT_COUNT];
    for (index, item) in items.iter().enumerate().rev() {
        let (shortest, longest) = match item {
            Item::Unit(_) | Item::Ago => continue,
            Item::Invalid(error) => return Err(error.clone()),
            Item::Clock(time) => {
                sum.microseconds = *time;
                (Unit::Microsecond, Unit::Hour)
            }
            Item::YearsAndMonths(months) => {
                add(&mut sum, Amount::whole(*months), Unit::Month)?;
                (Unit::Month, Unit::Month)
            }
            Item::Number(amount) => {
                let unit = unit_before(&items[index + 1..], fields);
                add(&mut sum, *amount, unit)?;
                let has_subseconds = unit == Unit::Second && amount.fraction != 0.0;
                (if has_subseconds { Unit::Microsecond } else { unit }, unit)
            }
        };

        let covered = &mut is_taken[measure(shortest)?.0..=measure(longest)?.0];
        if covered.contains(&true) {
            return Err(ParseError::Format);
        }
        covered.fill(true);
    }

    if !is_taken.contains(&true) {
        return Err(ParseError::Format);
    }
    if items.iter().any(|item| matches!(item, Item::Ago)) {
        return super::negate(sum).map_err(|_| ParseError::Field);
    }
    Ok(sum)
}

/// The notation of the date section or the time section of an ISO 8601 interval. A section has one of three forms:
/// designated (`1Y2M3D`), separated (`0001-02-03`) or packed (`00010203`).
struct IsoSection {
    designators: &'static [(char, Unit)],
    /// The units of the separated and packed forms.
    positions: [Unit; 3],
    separator: char,
    packed_digits: usize,
    /// The characters that may follow the separated and packed forms.
    followers: &'static [char],
}

const ISO_DATE: IsoSection = IsoSection {
    designators: &[('Y', Unit::Year), ('M', Unit::Month), ('W', Unit::Week), ('D', Unit::Day)],
    positions: [Unit::Year, Unit::Month, Unit::Day],
    separator: '-',
    packed_digits: 8,
    followers: &['T'],
};

const ISO_TIME: IsoSection = IsoSection {
    designators: &[('H', Unit::Hour), ('M', Unit::Minute), ('S', Unit::Second)],
    positions: [Unit::Hour, Unit::Minute, Unit::Second],
    separator: ':',
    packed_digits: 6,
    followers: &[],
};

/// Parses `P`, a date section, and any number of time sections that each start with `T`.
fn read_iso(text: &str) -> ParseResult<Interval> {
    let body = text.strip_prefix('P').filter(|body| !body.is_empty()).ok_or(ParseError::Format)?;

    let mut sum = ZERO;
    let notations = std::iter::once(&ISO_DATE).chain(std::iter::repeat(&ISO_TIME));
    for (section, notation) in body.split_inclusive('T').zip(notations) {
        notation.add_to(&mut sum, section)?;
    }
    Ok(sum)
}

impl IsoSection {
    /// Adds the amounts of a section to `sum`. `text` includes the `T` of the next section, if there is one.
    fn add_to(&self, sum: &mut Interval, text: &str) -> ParseResult {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let digits = unsigned.len() - skip_digits(unsigned).len();
        let after_number = unsigned.trim_start_matches(is_decimal);
        let is_one_number = self.ends_at(after_number) && text != "T";

        if is_one_number && digits == self.packed_digits {
            self.add_packed(sum, text)
        } else if is_one_number || after_number.starts_with(self.separator) {
            self.add_separated(sum, text)
        } else {
            self.add_designated(sum, text)
        }
    }

    fn ends_at(&self, rest: &str) -> bool {
        rest.is_empty() || rest.starts_with(self.followers)
    }

    fn add_designated(&self, sum: &mut Interval, mut text: &str) -> ParseResult {
        while !matches!(text, "" | "T") {
            let (amount, rest) = iso_number(text)?;
            let designator = self.designators.iter().find(|(letter, _)| rest.starts_with(*letter));
            let (_, unit) = designator.ok_or(ParseError::Format)?;

            add(sum, amount, *unit)?;
            text = &rest[1..];
        }
        Ok(())
    }

    fn add_separated(&self, sum: &mut Interval, mut text: &str) -> ParseResult {
        for unit in self.positions {
            let (amount, rest) = iso_number(text)?;
            add(sum, amount, unit)?;

            if self.ends_at(rest) {
                return Ok(());
            }
            text = rest.strip_prefix(self.separator).ok_or(ParseError::Format)?;
        }
        Err(ParseError::Format)
    }

    fn add_packed(&self, sum: &mut Interval, text: &str) -> ParseResult {
        let (Amount { whole, fraction }, _) = iso_number(text)?;
        let amounts = [
            Amount::whole(whole / 10_000),
            Amount::whole(whole / 100 % 100),
            Amount { whole: whole % 100, fraction },
        ];
        std::iter::zip(amounts, self.positions).try_for_each(|(it, unit)| add(sum, it, unit))
    }
}

fn is_decimal(character: char) -> bool {
    character.is_ascii_digit() || character == '.'
}

/// Parses a leading decimal number with an optional minus. Returns it and the remaining input.
fn iso_number(text: &str) -> ParseResult<(Amount, &str)> {
    /// A float holds every integer up to this magnitude exactly.
    const MAGNITUDE_MAX: f64 = 1e15;

    let rest = text.strip_prefix('-').unwrap_or(text).trim_start_matches(is_decimal);
    let value: f64 = text[..text.len() - rest.len()].parse().map_err(|_| ParseError::Format)?;
    if value.abs() > MAGNITUDE_MAX {
        return Err(ParseError::Field);
    }
    Ok((Amount { whole: truncated(value), fraction: value.fract() }, rest))
}
