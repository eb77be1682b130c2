//! The keywords of date and time templates, and the template parser.

use crate::error::Result;
use crate::functions::limit::check_template;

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

/// Matches a keyword at the start of `text`. Returns its field, letter case and length.
fn keyword(text: &str) -> Option<(Field, LetterCase, usize)> {
    let named = |field: Field| {
        matches!(field, Field::Day | Field::DayShort | Field::MonthName | Field::MonthShort)
    };
    for (word, field) in KEYWORDS {
        let Some(found) = text.get(..word.len()) else { continue };
        if found == *word {
            return Some((*field, LetterCase::Upper, word.len()));
        }
        if *found == word.to_ascii_lowercase() {
            return Some((*field, LetterCase::Lower, word.len()));
        }
        let capital =
            || found.starts_with(&word[..1]) && found[1..] == word[1..].to_ascii_lowercase();
        if named(*field) && capital() {
            return Some((*field, LetterCase::Capital, word.len()));
        }
    }
    None
}

/// Parses a template into nodes (`parse_format`).
pub(super) fn parse(template: &str) -> Result<Vec<Node<'_>>> {
    check_template(template)?;
    let mut nodes = Vec::new();
    let mut rest = template;
    while !rest.is_empty() {
        let (mut fill, mut translate) = (false, false);
        if let Some(after) = rest.strip_prefix("FM").or_else(|| rest.strip_prefix("fm")) {
            (fill, rest) = (true, after);
        } else if let Some(after) = rest.strip_prefix("TM").or_else(|| rest.strip_prefix("tm")) {
            (translate, rest) = (true, after);
        }
        if let Some((field, letters, length)) = keyword(rest) {
            let (name, after) = rest.split_at(length);
            rest = after;
            let mut ordinal = None;
            if let Some(after) = rest.strip_prefix("TH") {
                (ordinal, rest) = (Some(Ordinal::Upper), after);
            } else if let Some(after) = rest.strip_prefix("th") {
                (ordinal, rest) = (Some(Ordinal::Lower), after);
            } else if let Some(after) = rest.strip_prefix("SP") {
                rest = after;
            }
            nodes.push(Node::Field { field, name, letters, fill, translate, ordinal });
            continue;
        }
        rest = characters(rest, &mut nodes);
    }
    Ok(nodes)
}

/// Consumes a quoted string or one literal character, and returns the rest of the template.
fn characters<'a>(text: &'a str, nodes: &mut Vec<Node<'a>>) -> &'a str {
    let mut rest = text.chars();
    match rest.next() {
        Some('"') => loop {
            match rest.next() {
                None | Some('"') => break,
                Some('\\') => nodes.extend(
                    rest.next().map(|character| Node::Character { character, quoted: true }),
                ),
                Some(character) => nodes.push(Node::Character { character, quoted: true }),
            }
        },
        // Outside of quotes a backslash only escapes a quote.
        Some('\\') if rest.as_str().starts_with('"') => {
            rest.next();
            nodes.push(Node::Character { character: '"', quoted: false });
        }
        Some(character) => nodes.push(Node::Character { character, quoted: false }),
        None => {}
    }
    rest.as_str()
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

/// Whether C's `isspace` holds.
pub(super) fn is_space(character: char) -> bool {
    character.is_ascii_whitespace() || character == '\u{b}'
}
