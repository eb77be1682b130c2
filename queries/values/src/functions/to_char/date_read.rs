//! Reads date and time fields from text, as the usage notes in section 9.8 of PostgreSQL's manual describe.
//!
//! A template alternates between gaps, which are runs of literal characters, and fields. `rule` gives the notation of
//! each field and the unit that it specifies.

use super::date::{DAYS, MONTHS, ROMAN};
use super::date_fields::{Fields, Reading, Unit};
use super::keyword::{Field, Node, is_separator, is_space};
use super::tokens::take_character;
use crate::error::{Result, SqlError, error};

/// The way in which a field is written.
#[derive(Clone, Copy)]
enum Notation {
    /// An integer of this width, and its meaning.
    Integer(usize, Scale),
    /// A sign and two digits.
    Signed,
    /// Thousands, a comma, and up to three digits.
    Grouped,
    /// One of `words`, cut to `length` bytes. The first word is the number `first`.
    Word { words: &'static [&'static str], length: usize, first: i32, scale: Scale },
    /// No input.
    Empty,
    /// A field for output only.
    Unsupported,
}

/// The relation between a number in the input and the value of its unit.
#[derive(Clone, Copy)]
enum Scale {
    Same,
    /// Decimal places, in a unit that has this many.
    Places(usize),
    /// A year that is completed to the one nearest to 2020, if it has fewer than four characters.
    ShortYear,
    /// A day of the week that counts Monday as 1, and Sunday as 0 or 7.
    FromMonday,
}

/// The extent of an integer in the input.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// Exactly the width of its field, because more digits follow.
    Fixed,
    /// All adjacent digits.
    Free,
}

/// Returns the unit that a field specifies, and its notation. `name` is the keyword as written.
fn rule(field: Field, name: &str) -> (Option<Unit>, Notation) {
    let digits = |width| Notation::Integer(width, Scale::Same);
    let list =
        |words, first| Notation::Word { words, length: usize::MAX, first, scale: Scale::Same };
    let days = |length| Notation::Word { words: &DAYS, length, first: 0, scale: Scale::FromMonday };
    let months = |length| Notation::Word { words: &MONTHS, length, first: 1, scale: Scale::Same };

    let (unit, notation) = match field {
        Field::Era { dots: false } => (Unit::Era, list(&["AD", "BC"], 0)),
        Field::Era { dots: true } => (Unit::Era, list(&["A.D.", "B.C."], 0)),
        Field::Century => (Unit::Century, digits(2)),
        Field::Year(4..) | Field::IsoYear(4..) => (Unit::Year, digits(4)),
        Field::Year(_) | Field::IsoYear(_) => {
            (Unit::Year, Notation::Integer(name.len(), Scale::ShortYear))
        }
        Field::YearComma => (Unit::Year, Notation::Grouped),
        Field::Month => (Unit::Month, digits(2)),
        Field::MonthName => (Unit::Month, months(usize::MAX)),
        Field::MonthShort => (Unit::Month, months(3)),
        Field::Roman => (Unit::Month, list(&ROMAN, 1)),
        Field::Week | Field::IsoWeek => (Unit::Week, digits(2)),
        Field::WeekOfMonth => (Unit::WeekOfMonth, digits(1)),
        Field::Julian => (Unit::Julian, digits(1)),
        Field::DayOfYear | Field::IsoDayOfYear => (Unit::DayOfYear, digits(3)),
        Field::DayOfMonth => (Unit::Day, digits(2)),
        Field::DayOfWeek => (Unit::Weekday, digits(1)),
        Field::IsoDay => (Unit::Weekday, Notation::Integer(1, Scale::FromMonday)),
        Field::Day => (Unit::Weekday, days(usize::MAX)),
        Field::DayShort => (Unit::Weekday, days(3)),
        Field::Meridiem { dots: false } => (Unit::Meridiem, list(&["AM", "PM"], 0)),
        Field::Meridiem { dots: true } => (Unit::Meridiem, list(&["A.M.", "P.M."], 0)),
        Field::Hour12 | Field::Hour24 => (Unit::Hour, digits(2)),
        Field::Minute => (Unit::Minute, digits(2)),
        Field::Second => (Unit::Second, digits(2)),
        Field::SecondOfDay => (Unit::SecondOfDay, digits(name.len())),
        Field::Millisecond => (Unit::Millisecond, Notation::Integer(3, Scale::Places(3))),
        Field::Microsecond => (Unit::Microsecond, Notation::Integer(6, Scale::Places(6))),
        Field::Fraction(places) => {
            let width = usize::try_from(places).unwrap_or(6);
            (Unit::Microsecond, Notation::Integer(width, Scale::Places(6)))
        }
        Field::ZoneHour => (Unit::ZoneHour, Notation::Signed),
        Field::ZoneMinute => (Unit::ZoneMinute, digits(2)),
        // A quarter does not identify a day, so it is read and ignored.
        Field::Quarter => return (None, digits(1)),
        Field::Exact => return (None, Notation::Empty),
        Field::Zone | Field::Offset => return (None, Notation::Unsupported),
    };
    (Some(unit), notation)
}

/// Reads fields until the text or the template ends.
pub(super) fn read_fields(text: &str, template: &[Node<'_>]) -> Result<Fields> {
    let mut fields = Fields::default();
    let mut input = Input { text, rest: text, exact: false, surplus: 0 };
    let mut gap_start = 0;
    for (index, node) in template.iter().enumerate() {
        let Node::Field { field, name, fill, ordinal, .. } = *node else { continue };
        if index > 0 {
            input.cross_gap(&template[gap_start..index]);
        }
        if input.rest.is_empty() {
            break;
        }

        gap_start = index + 1;
        input.exact |= field == Field::Exact;
        if !input.exact {
            input.surplus += input.skip_spaces();
        }

        fields.begin(field)?;
        let adjoins_digits = template.get(index + 1).is_some_and(Node::is_digits);
        let extent =
            if adjoins_digits && !fill && ordinal.is_none() { Extent::Fixed } else { Extent::Free };
        let (unit, notation) = rule(field, name);
        if matches!(notation, Notation::Signed) {
            fields.is_west = input.take_sign() == '-';
        }
        let reading = input.take(notation, extent, name)?;
        if let Some(unit) = unit {
            fields.store(unit, reading, name)?;
        }

        if ordinal.is_some() && !matches!(notation, Notation::Word { .. }) {
            input.skip_characters("th".len());
        }
    }
    Ok(fields)
}

/// The text being read.
struct Input<'a> {
    text: &'a str,
    /// The unread end of `text`.
    rest: &'a str,
    /// Whether `FX` is in effect, with which each template character consumes exactly one input character.
    exact: bool,
    /// The number of characters by which the input of the last gap without `FX` was longer than its template.
    surplus: isize,
}

impl Input<'_> {
    /// Skips the input for the literal characters between two fields.
    ///
    /// Source: `DCH_from_char` in PostgreSQL's `formatting.c`, for the count of surplus characters here and in
    /// `take_sign`.
    fn cross_gap(&mut self, gap: &[Node<'_>]) {
        if self.exact {
            return self.skip_characters(gap.len());
        }

        let separates = |character| is_separator(character) || is_space(character);
        self.surplus = self.skip_spaces();
        for node in gap {
            // A separator matches only a separator. Other text matches any character, even a space that was skipped.
            let consumes = match *node {
                Node::Character { character, quoted: false } if separates(character) => {
                    self.rest.starts_with(separates)
                }
                _ => self.surplus <= 0,
            };
            if consumes {
                self.skip_characters(1);
            } else {
                self.surplus -= 1;
            }
        }
    }

    /// Consumes the sign of a UTC offset. The gap before it may have consumed a minus sign as a separator.
    fn take_sign(&mut self) -> char {
        if self.rest.starts_with(['+', '-', ' ']) {
            return take_character(&mut self.rest).unwrap_or('+');
        }

        let before = &self.text[..self.text.len() - self.rest.len()];
        if self.surplus > 0 && before.ends_with('-') { '-' } else { '+' }
    }

    /// Consumes the value of the keyword `name`, without the sign of `Notation::Signed`.
    fn take(&mut self, notation: Notation, extent: Extent, name: &str) -> Result<Reading> {
        let available = self.rest.len();
        let (written, scale) = match notation {
            Notation::Integer(width, scale) => (self.take_integer(width, extent, name)?, scale),
            Notation::Signed => (self.take_integer(2, extent, name)?, Scale::Same),
            Notation::Grouped => (self.take_grouped(name)?, Scale::Same),
            Notation::Word { words, length, first, scale } => {
                (first + self.take_word(words, length, name)?, scale)
            }
            Notation::Empty => (0, Scale::Same),
            Notation::Unsupported => {
                let message = format!("formatting field \"{name}\" is only supported in to_char");
                return Err(SqlError::unsupported(message));
            }
        };
        Ok(Reading { written, value: scale.apply(written, available - self.rest.len()) })
    }

    fn take_integer(&mut self, width: usize, extent: Extent, name: &str) -> Result<i32> {
        const HINT: &str =
            "If your source string is not fixed-width, try using the \"FM\" modifier.";

        let is_padded = self.skip_spaces() > 0;
        let rest = self.rest;
        let window = (0..=width).rev().find_map(|end| rest.get(..end)).unwrap_or("");
        let numeral =
            leading_integer(rest, if extent == Extent::Fixed { width } else { rest.len() });
        self.rest = &rest[numeral.len()..];

        let requires =
            |shortfall: String| format!("Field requires {width} characters, but only {shortfall}.");
        match (extent, numeral.len()) {
            (Extent::Fixed, _) if rest.len() < width => Err(error!(
                INVALID_DATETIME_FORMAT,
                "source string too short for \"{name}\" formatting field"
            )
            .with_detail(requires(format!("{} remain", rest.len())))
            .with_hint(HINT)),
            (Extent::Fixed, 0) if is_padded => Ok(0),
            (_, 0) => Err(invalid_value(window, name).with_detail("Value must be an integer.")),
            (Extent::Fixed, length) if length < width => Err(invalid_value(window, name)
                .with_detail(requires(format!("{length} could be parsed")))
                .with_hint(HINT)),
            _ => numeral.parse().map_err(|_| out_of_range(name)),
        }
    }

    fn take_grouped(&mut self, name: &str) -> Result<i32> {
        let parts = self.rest.split_once(',').and_then(|(before, after)| {
            let thousands: i64 = before.trim_start_matches(is_space).parse().ok()?;
            let after = after.trim_start_matches(is_space);
            let units = leading_integer(after, 3);
            let year = i128::from(thousands) * 1000 + units.parse::<i128>().ok()?;
            Some((year, &after[units.len()..]))
        });
        let (year, rest) = parts
            .ok_or_else(|| error!(INVALID_DATETIME_FORMAT, "invalid input string for \"Y,YYY\""))?;

        self.rest = rest;
        i32::try_from(year).map_err(|_| out_of_range(name))
    }

    /// Consumes the longest of `words` that is next, in any letter case, and returns its index.
    fn take_word(&mut self, words: &[&str], length: usize, name: &str) -> Result<i32> {
        let rest = self.rest;
        let matches = words.iter().zip(0..).filter_map(|(word, index)| {
            let word = word.get(..length).unwrap_or(word);
            rest.get(..word.len())?.eq_ignore_ascii_case(word).then_some((word.len(), index))
        });
        let (end, index) = matches.max().ok_or_else(|| {
            invalid_value(rest.split(is_space).next().unwrap_or(""), name).with_detail(
                "The given value did not match any of the allowed values for this field.",
            )
        })?;

        self.rest = &rest[end..];
        Ok(index)
    }

    /// Skips white space, and returns its length.
    fn skip_spaces(&mut self) -> isize {
        let available = self.rest.len();
        self.rest = self.rest.trim_start_matches(is_space);
        (available - self.rest.len()).cast_signed()
    }

    fn skip_characters(&mut self, count: usize) {
        for _ in 0..count {
            take_character(&mut self.rest);
        }
    }
}

impl Scale {
    /// Converts a number that occupies `length` bytes of the input, including leading spaces.
    fn apply(self, number: i32, length: usize) -> i32 {
        match (self, number) {
            (Self::Places(places), _) => {
                (length..places).fold(number, |it, _| it.saturating_mul(10))
            }
            (Self::ShortYear, 70..100) if length < 4 => number + 1900,
            (Self::ShortYear, 520..) if length < 4 => number + 1000,
            (Self::ShortYear, _) if length < 4 => number + 2000,
            (Self::FromMonday, 7..) => 1,
            (Self::FromMonday, _) => number + 1,
            (Self::Same | Self::ShortYear, _) => number,
        }
    }
}

/// Returns the optional sign and the digits within the first `limit` bytes of `text`, or nothing without digits.
fn leading_integer(text: &str, limit: usize) -> &str {
    let sign = usize::from(text.starts_with(['+', '-']));
    let digits = text.bytes().take(limit).skip(sign).take_while(u8::is_ascii_digit).count();
    if digits == 0 { "" } else { &text[..sign + digits] }
}

fn invalid_value(value: &str, name: &str) -> SqlError {
    error!(INVALID_DATETIME_FORMAT, "invalid value \"{value}\" for \"{name}\"")
}

fn out_of_range(name: &str) -> SqlError {
    error!(DATETIME_FIELD_OVERFLOW, "value for \"{name}\" in source string is out of range")
        .with_detail(format!("Value must be in the range {} to {}.", i32::MIN, i32::MAX))
}
