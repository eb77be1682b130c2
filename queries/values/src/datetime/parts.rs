//! Splits a text into the fields that dates, times and intervals are decoded from.
//!
//! A field is the longest text that the automaton in [`State`] can consume. Matches the first step of "Date/Time Input
//! Interpretation" in PostgreSQL's manual.

use super::error::ParseError;
use super::token;
use crate::text::is_space;

/// The lexical class of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Digits, perhaps with a fraction.
    Number,
    /// A date or a time zone name that contains separators.
    Date,
    /// Digits with colons.
    Time,
    /// A sign and digits.
    Zone,
    /// Letters.
    Word,
    /// A sign and letters.
    Special,
}

/// A lower-cased field of the input, with its lexical class.
#[derive(Clone, Debug)]
pub(super) struct DateField {
    pub(super) text: String,
    pub(super) kind: Kind,
}

/// The maximum number of fields.
const PARTS_MAX: usize = 25;

/// The maximum total length of the fields in bytes, counting one extra byte for each field.
const BYTES_MAX: usize = 153;

/// Splits date, time or interval input into fields. Whitespace and punctuation between them are ignored.
pub(super) fn split(text: &str) -> Result<Vec<DateField>, ParseError> {
    let lower = text.to_ascii_lowercase();
    let mut rest = lower.as_str();
    let mut parts = Vec::new();
    let mut bytes = 0;

    while let Some(start) = rest.bytes().position(|byte| !is_gap(byte)) {
        rest = &rest[start..];
        let (length, state) = State::run(rest);
        let kind = state.kind().ok_or(ParseError::Format)?;
        let mut text = rest[..length].to_owned();
        if matches!(kind, Kind::Zone | Kind::Special) {
            text.retain(|it| it.is_ascii_graphic());
        }

        bytes += text.len() + 1;
        if parts.len() == PARTS_MAX || bytes > BYTES_MAX {
            return Err(ParseError::Format);
        }
        parts.push(DateField { text, kind });
        rest = &rest[length..];
    }
    Ok(parts)
}

fn is_gap(byte: u8) -> bool {
    is_space(byte) || (byte.is_ascii_punctuation() && !matches!(byte, b'+' | b'-' | b'.'))
}

/// The shape of a field so far. A date keeps its first separator, because a different one ends the field.
#[derive(Clone, Copy, Debug)]
enum State {
    Start,
    /// `1999`.
    Digits,
    /// `.5`.
    Fraction,
    /// `04:05`.
    Clock,
    /// `1999-`.
    OpenDate(u8),
    /// `1999-01` or `1.5`.
    TwoNumbers(u8),
    /// `1999-01-08`.
    NumericDate(u8),
    /// `1999-jan-08`.
    MixedDate(u8),
    /// `january`.
    Letters,
    /// `jan-08-1999`, `america/new_york` or `est5edt`.
    Name,
    /// `-`, and any whitespace after it.
    Sign,
    /// `-08:00`.
    SignedNumber,
    /// `-infinity`.
    SignedWord,
}

impl State {
    /// Consumes a prefix of a lower-case text. Returns its length and the final state.
    fn run(text: &str) -> (usize, Self) {
        let mut state = Self::Start;
        for (length, byte) in text.bytes().enumerate() {
            match state.next(byte, || token::find(&text[..length]).is_some()) {
                Some(next) => state = next,
                None => return (length, state),
            }
        }
        (text.len(), state)
    }

    /// The transition table. `is_keyword` tests the consumed text, so that `j2451187` is two fields and `est5edt` one.
    fn next(self, byte: u8, is_keyword: impl Fn() -> bool) -> Option<Self> {
        use State::*;

        Some(match (self, byte) {
            (Start | Digits, b'0'..=b'9') => Digits,
            (Start, b'.') | (Fraction, b'0'..=b'9') => Fraction,
            (Digits, b':') | (Clock, b'0'..=b'9' | b':' | b'.') => Clock,

            (Digits, b'-' | b'/' | b'.') => OpenDate(byte),
            (OpenDate(mark) | TwoNumbers(mark), b'0'..=b'9') => TwoNumbers(mark),
            (TwoNumbers(mark) | NumericDate(mark), _) if byte == mark => NumericDate(mark),
            (OpenDate(mark) | MixedDate(mark), _) if byte == mark => MixedDate(mark),
            (OpenDate(mark), b'a'..=b'z') => MixedDate(mark),
            (NumericDate(_), b'0'..=b'9') | (MixedDate(_), b'0'..=b'9' | b'a'..=b'z') => self,

            (Start | Letters, b'a'..=b'z') => Letters,
            (Letters, b'-' | b'/' | b'.') => Name,
            (Letters, b'+' | b'0'..=b'9') if !is_keyword() => Name,
            (Name, b'0'..=b'9' | b'a'..=b'z' | b'+' | b'-' | b'/' | b'_' | b'.' | b':') => Name,

            (Start, b'+' | b'-') => Sign,
            (Sign, _) if is_space(byte) => Sign,
            (Sign, b'0'..=b'9') | (SignedNumber, b'0'..=b'9' | b':' | b'.' | b'-') => SignedNumber,
            (Sign | SignedWord, b'a'..=b'z') => SignedWord,

            _ => return None,
        })
    }

    /// Returns the class of a field that ends in this state, or `None` if no field can end here.
    fn kind(self) -> Option<Kind> {
        use State::*;

        match self {
            Start | Sign => None,
            Digits | Fraction | TwoNumbers(b'.') => Some(Kind::Number),
            OpenDate(_) | TwoNumbers(_) | NumericDate(_) | MixedDate(_) | Name => Some(Kind::Date),
            Clock => Some(Kind::Time),
            Letters => Some(Kind::Word),
            SignedNumber => Some(Kind::Zone),
            SignedWord => Some(Kind::Special),
        }
    }
}
