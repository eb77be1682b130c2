//! The keywords of date and time templates and their modifiers, as section 9.8 of PostgreSQL's manual lists them.

use super::tokens::{Token, tokens};
use crate::error::Result;

/// The field that a keyword denotes, regardless of its letter case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Field {
    Era { dots: bool },
    Meridiem { dots: bool },
    Century,
    Day,
    DayShort,
    DayOfYear,
    DayOfMonth,
    DayOfWeek,
    Fraction(u32),
    Exact,
    Hour24,
    Hour12,
    IsoDayOfYear,
    IsoDay,
    IsoWeek,
    IsoYear(u32),
    Julian,
    Minute,
    Month,
    MonthName,
    MonthShort,
    Millisecond,
    Offset,
    Quarter,
    Roman,
    SecondOfDay,
    Second,
    ZoneHour,
    ZoneMinute,
    Zone,
    Microsecond,
    Week,
    WeekOfMonth,
    YearComma,
    Year(u32),
}

/// The letter case of a keyword, which selects the case of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LetterCase {
    Upper,
    Capital,
    Lower,
}

/// An ordinal suffix: `TH` or `th`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ordinal {
    Upper,
    Lower,
}

/// A part of a template.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Node<'a> {
    Field {
        field: Field,
        /// The keyword as written in the template.
        name: &'a str,
        letters: LetterCase,
        /// `FM`: no padding.
        fill: bool,
        /// `TM`: use the session's language, which is always English.
        translate: bool,
        ordinal: Option<Ordinal>,
    },
    /// A literal character. `quoted` is set if it was inside double quotes.
    Character { character: char, quoted: bool },
}

/// The keywords, each listed before its prefixes.
const KEYWORDS: &[(&str, Field)] = &[
    ("A.D.", Field::Era { dots: true }),
    ("A.M.", Field::Meridiem { dots: true }),
    ("AD", Field::Era { dots: false }),
    ("AM", Field::Meridiem { dots: false }),
    ("B.C.", Field::Era { dots: true }),
    ("BC", Field::Era { dots: false }),
    ("CC", Field::Century),
    ("DAY", Field::Day),
    ("DDD", Field::DayOfYear),
    ("DD", Field::DayOfMonth),
    ("DY", Field::DayShort),
    ("D", Field::DayOfWeek),
    ("FF1", Field::Fraction(1)),
    ("FF2", Field::Fraction(2)),
    ("FF3", Field::Fraction(3)),
    ("FF4", Field::Fraction(4)),
    ("FF5", Field::Fraction(5)),
    ("FF6", Field::Fraction(6)),
    ("FX", Field::Exact),
    ("HH24", Field::Hour24),
    ("HH12", Field::Hour12),
    ("HH", Field::Hour12),
    ("IDDD", Field::IsoDayOfYear),
    ("ID", Field::IsoDay),
    ("IW", Field::IsoWeek),
    ("IYYY", Field::IsoYear(4)),
    ("IYY", Field::IsoYear(3)),
    ("IY", Field::IsoYear(2)),
    ("I", Field::IsoYear(1)),
    ("J", Field::Julian),
    ("MI", Field::Minute),
    ("MM", Field::Month),
    ("MONTH", Field::MonthName),
    ("MON", Field::MonthShort),
    ("MS", Field::Millisecond),
    ("OF", Field::Offset),
    ("P.M.", Field::Meridiem { dots: true }),
    ("PM", Field::Meridiem { dots: false }),
    ("Q", Field::Quarter),
    ("RM", Field::Roman),
    ("SSSSS", Field::SecondOfDay),
    ("SSSS", Field::SecondOfDay),
    ("SS", Field::Second),
    ("TZH", Field::ZoneHour),
    ("TZM", Field::ZoneMinute),
    ("TZ", Field::Zone),
    ("US", Field::Microsecond),
    ("WW", Field::Week),
    ("W", Field::WeekOfMonth),
    ("Y,YYY", Field::YearComma),
    ("YYYY", Field::Year(4)),
    ("YYY", Field::Year(3)),
    ("YY", Field::Year(2)),
    ("Y", Field::Year(1)),
];

/// The modifiers that may precede a keyword. A keyword has at most one.
const PREFIXES: &[&str] = &["FM", "fm", "TM", "tm"];

/// The modifiers that may follow a keyword. `SP` has no effect.
const SUFFIXES: &[&str] = &["TH", "th", "SP"];

/// Parses a template into nodes.
pub(super) fn parse(template: &str) -> Result<Vec<Node<'_>>> {
    let nodes = tokens(template, take_field)?.filter_map(|token| match token {
        Token::Keyword(node) => Some(node),
        Token::Character { character, quoted } => Some(Node::Character { character, quoted }),
        Token::LoneEscape => None,
    });
    Ok(nodes.collect())
}

/// Consumes a keyword and its modifiers. A prefix is consumed even if no keyword follows it.
fn take_field<'a>(rest: &mut &'a str) -> Option<Node<'a>> {
    let prefix = take_modifier(rest, PREFIXES);
    let (field, letters, (name, after)) = KEYWORDS.iter().find_map(|&(word, field)| {
        let letters = LetterCase::of(rest, word)?;
        let allowed = letters != LetterCase::Capital || field.is_name();
        allowed.then_some((field, letters, rest.split_at(word.len())))
    })?;
    *rest = after;

    let ordinal = match take_modifier(rest, SUFFIXES) {
        "TH" => Some(Ordinal::Upper),
        "th" => Some(Ordinal::Lower),
        _ => None,
    };
    let fill = prefix.eq_ignore_ascii_case("FM");
    let translate = prefix.eq_ignore_ascii_case("TM");
    Some(Node::Field { field, name, letters, fill, translate, ordinal })
}

/// Consumes one of `modifiers` and returns it, or returns the empty string.
fn take_modifier(rest: &mut &str, modifiers: &[&'static str]) -> &'static str {
    let found = modifiers.iter().copied().find(|it| rest.starts_with(it)).unwrap_or("");
    *rest = &rest[found.len()..];
    found
}

impl LetterCase {
    /// Returns the case in which `text` begins with the upper-case `word`, or `None` if it does not or mixes cases.
    pub(super) fn of(text: &str, word: &str) -> Option<Self> {
        let found = text.as_bytes().get(..word.len())?;
        if found == word.as_bytes() {
            return Some(Self::Upper);
        }
        if !found.eq_ignore_ascii_case(word.as_bytes()) {
            return None;
        }

        match found.iter().rposition(u8::is_ascii_uppercase) {
            None => Some(Self::Lower),
            Some(0) => Some(Self::Capital),
            Some(_) => None,
        }
    }
}

impl Node<'_> {
    /// Whether the node matches digits, which forces a number directly before it to have a fixed width.
    pub(super) fn is_digits(&self) -> bool {
        match self {
            Self::Character { character, .. } => character.is_ascii_digit(),
            Self::Field { field, .. } => !matches!(
                field,
                Field::Era { .. }
                    | Field::Meridiem { .. }
                    | Field::Day
                    | Field::DayShort
                    | Field::Exact
                    | Field::MonthName
                    | Field::MonthShort
                    | Field::Offset
                    | Field::Roman
                    | Field::ZoneHour
                    | Field::Zone
            ),
        }
    }
}

impl Field {
    /// Whether the field is the name of a day or month. Only these keywords can be capitalized, as in `Day`.
    fn is_name(self) -> bool {
        matches!(self, Self::Day | Self::DayShort | Self::MonthName | Self::MonthShort)
    }

    /// Returns `Some(true)` for an ISO 8601 week date field, `Some(false)` for a Gregorian one, and `None` for a field
    /// that works with both.
    pub(super) fn is_iso_week(self) -> Option<bool> {
        match self {
            Self::IsoDayOfYear | Self::IsoDay | Self::IsoWeek | Self::IsoYear(_) => Some(true),
            Self::DayOfYear
            | Self::DayOfMonth
            | Self::DayOfWeek
            | Self::Month
            | Self::MonthName
            | Self::MonthShort
            | Self::Roman
            | Self::Week
            | Self::WeekOfMonth
            | Self::YearComma
            | Self::Year(_) => Some(false),
            _ => None,
        }
    }
}

/// Whether a character is a field separator: printable ASCII other than a space, letter or digit.
pub(super) fn is_separator(character: char) -> bool {
    character.is_ascii_graphic() && !character.is_ascii_alphanumeric()
}

/// Whether a character is ASCII white space, including the vertical tab.
pub(super) fn is_space(character: char) -> bool {
    character.is_ascii_whitespace() || character == '\u{b}'
}
