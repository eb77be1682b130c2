//! The JSON lexer.
//!
//! Accepts the tokens of RFC 8259, with the restrictions on Unicode escapes from "JSON Types" in PostgreSQL's manual
//! (section 8.14). Errors have PostgreSQL's messages, details and context.

use std::ops::Range;

use crate::error::{Result, SqlError, SqlState, error};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Token {
    ObjectStart,
    ObjectEnd,
    ArrayStart,
    ArrayEnd,
    Comma,
    Colon,
    String,
    Number,
    True,
    False,
    Null,
    End,
}

/// A JSON lexer. After [`Lexer::advance`], `token` is the current token and `start..end` is its byte range.
pub(super) struct Lexer<'a> {
    pub(super) text: &'a str,
    pub(super) token: Token,
    pub(super) start: usize,
    pub(super) end: usize,
    /// The unescaped contents of the last string. Only filled if `resolve` is set.
    pub(super) string: String,
    /// Whether to unescape strings, which also detects invalid surrogates and NUL characters.
    pub(super) resolve: bool,
    /// Whether `\u0000` is accepted in a string.
    pub(super) allows_nul: bool,
}

impl<'a> Lexer<'a> {
    pub(super) fn new(text: &'a str, resolve: bool) -> Self {
        let string = String::new();
        Self { text, token: Token::End, start: 0, end: 0, string, resolve, allows_nul: false }
    }

    /// Advances to the next token.
    pub(super) fn advance(&mut self) -> Result<()> {
        self.consume_while(|byte| matches!(byte, b' ' | b'\t' | b'\n' | b'\r'));
        self.start = self.end;

        self.token = match self.unread().first() {
            None => Token::End,
            Some(b'{') => self.punctuation(Token::ObjectStart),
            Some(b'}') => self.punctuation(Token::ObjectEnd),
            Some(b'[') => self.punctuation(Token::ArrayStart),
            Some(b']') => self.punctuation(Token::ArrayEnd),
            Some(b',') => self.punctuation(Token::Comma),
            Some(b':') => self.punctuation(Token::Colon),
            Some(b'"') => self.quoted()?,
            Some(_) => self.unquoted()?,
        };
        Ok(())
    }

    /// Returns the input after the current token. Scanning extends the token, so an error shows all that was consumed.
    fn unread(&self) -> &'a [u8] {
        &self.text.as_bytes()[self.end..]
    }

    fn consume_while(&mut self, mut test: impl FnMut(u8) -> bool) -> usize {
        let (bytes, start) = (self.text.as_bytes(), self.end);
        let mut end = start;
        while end < bytes.len() && test(bytes[end]) {
            end += 1;
        }
        self.end = end;
        end - start
    }

    /// Consumes one character. The end of the input makes the token invalid.
    fn consume_char(&mut self) -> Result<char> {
        let character = self.text[self.end..].chars().next().ok_or_else(|| self.invalid_token())?;
        self.end += character.len_utf8();
        Ok(character)
    }

    fn punctuation(&mut self, token: Token) -> Token {
        self.end += 1;
        token
    }

    /// Scans a number or a keyword. The token is the longest text that can start a number, followed by any word
    /// characters, so `12ab` and `nulls` are each one invalid token.
    fn unquoted(&mut self) -> Result<Token> {
        let mut number = NumberPrefix::Empty;
        self.consume_while(|byte| number.followed_by(byte).map(|next| number = next).is_some());
        let word_length = self
            .consume_while(|byte| byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii());
        if word_length == 0 && number.is_complete() {
            return Ok(Token::Number);
        }

        match self.token_text() {
            "true" => Ok(Token::True),
            "false" => Ok(Token::False),
            "null" => Ok(Token::Null),
            "" => self.consume_char().and_then(|_| Err(self.invalid_token())),
            _ => Err(self.invalid_token()),
        }
    }

    fn quoted(&mut self) -> Result<Token> {
        self.string.clear();
        self.end += 1;

        loop {
            let plain_start = self.end;
            self.consume_while(|byte| !matches!(byte, b'"' | b'\\' | ..b' '));
            if self.resolve {
                self.string.push_str(&self.text[plain_start..self.end]);
            }

            let character = match self.element()? {
                Element::Quote => return Ok(Token::String),
                Element::Plain(character) => character,
                Element::Escape(letter) => self.unescape(letter)?,
                Element::CodeUnit(unit) if self.resolve => self.decode(unit)?,
                Element::CodeUnit(_) => continue,
            };
            if self.resolve {
                self.string.push(character);
            }
        }
    }

    /// Consumes the next element of a string.
    #[inline]
    fn element(&mut self) -> Result<Element> {
        match self.unread() {
            [b'"', ..] => {
                self.end += 1;
                Ok(Element::Quote)
            }
            [b'\\', b'u', ..] => {
                self.end += 2;
                self.code_unit().map(Element::CodeUnit)
            }
            [b'\\', ..] => {
                self.end += 1;
                self.consume_char().map(Element::Escape)
            }
            [control @ ..b' ', ..] => {
                Err(self.error(format!("Character with value 0x{control:02x} must be escaped.")))
            }
            _ => self.consume_char().map(Element::Plain),
        }
    }

    fn code_unit(&mut self) -> Result<u32> {
        (0..4).try_fold(0, |unit, _| match self.consume_char()?.to_digit(16) {
            Some(digit) => Ok(unit * 16 + digit),
            None => Err(self.error("\"\\u\" must be followed by four hexadecimal digits.")),
        })
    }

    fn unescape(&self, letter: char) -> Result<char> {
        match ESCAPES.iter().find(|(known, _)| *known == letter) {
            Some((_, character)) => Ok(*character),
            None => Err(self.error(format!("Escape sequence \"\\{letter}\" is invalid."))),
        }
    }

    /// Returns the character that starts with a UTF-16 code unit. After a high surrogate, consumes the low surrogate.
    fn decode(&mut self, unit: u32) -> Result<char> {
        if unit == 0 && !self.allows_nul {
            return Err(SqlError {
                state: SqlState::UNTRANSLATABLE_CHARACTER,
                message: "unsupported Unicode escape sequence".to_owned(),
                ..self.error("\\u0000 cannot be converted to text.")
            });
        }
        if !HIGH_SURROGATES.contains(&unit) {
            return char::from_u32(unit).ok_or_else(|| self.unpaired_surrogate());
        }

        let high_end = self.end;
        match self.element()? {
            Element::CodeUnit(low) if LOW_SURROGATES.contains(&low) => {
                Ok(char::from_u32(join_surrogates(unit, low))
                    .unwrap_or(char::REPLACEMENT_CHARACTER))
            }
            Element::CodeUnit(other) if HIGH_SURROGATES.contains(&other) => {
                Err(self.error("Unicode high surrogate must not follow a high surrogate."))
            }
            Element::Escape(_) => {
                // The context ends at the backslash.
                self.end = high_end + 1;
                Err(self.unpaired_surrogate())
            }
            Element::CodeUnit(_) | Element::Plain(_) | Element::Quote => {
                Err(self.unpaired_surrogate())
            }
        }
    }

    fn unpaired_surrogate(&self) -> SqlError {
        self.error(UNPAIRED_SURROGATE)
    }

    /// Returns the source text of the current token.
    pub(super) fn token_text(&self) -> &'a str {
        &self.text[self.start..self.end]
    }

    fn invalid_token(&self) -> SqlError {
        self.error(format!("Token \"{}\" is invalid.", self.token_text()))
    }

    /// Returns a syntax error at the current token.
    pub(super) fn error(&self, detail: impl Into<String>) -> SqlError {
        let error = error!(INVALID_TEXT_REPRESENTATION, "invalid input syntax for type json");
        SqlError { context: Some(self.context()), ..error.with_detail(detail) }
    }

    /// Returns the error context: the line up to the end of the current token, with an ellipsis for each omitted end.
    fn context(&self) -> String {
        const EXCERPT_BYTES_MAX: usize = 49;
        const ELLIPSIS: &str = "...";

        let before = &self.text[..self.start];
        let number = before.matches('\n').count() + 1;
        let line = &self.text[before.rfind('\n').map_or(0, |newline| newline + 1)..self.end];

        // Omit the start of a long line only if that saves more than the ellipsis takes.
        let cut = (line.len().saturating_sub(EXCERPT_BYTES_MAX)..line.len())
            .find(|at| line.is_char_boundary(*at));
        let (opening, excerpt) = match cut {
            Some(cut) if cut > ELLIPSIS.len() => (ELLIPSIS, &line[cut..]),
            _ => ("", line),
        };
        let closing = match (self.token, self.unread()) {
            (Token::End, _) | (_, [] | [b'\n' | b'\r', ..]) => "",
            _ => ELLIPSIS,
        };
        format!("JSON data, line {number}: {opening}{excerpt}{closing}")
    }
}

/// The smallest syntactic unit of a string.
enum Element {
    /// The closing quote.
    Quote,
    /// An unescaped character.
    Plain(char),
    /// A backslash and a character other than `u`, which may or may not be in [`ESCAPES`].
    Escape(char),
    /// `\u` and four hexadecimal digits.
    CodeUnit(u32),
}

/// The letters that may follow a backslash, with the characters that they denote.
const ESCAPES: [(char, char); 8] = [
    ('"', '"'),
    ('\\', '\\'),
    ('n', '\n'),
    ('r', '\r'),
    ('t', '\t'),
    ('/', '/'),
    ('b', '\u{8}'),
    ('f', '\u{c}'),
];

pub(crate) const HIGH_SURROGATES: Range<u32> = 0xd800..0xdc00;
pub(crate) const LOW_SURROGATES: Range<u32> = 0xdc00..0xe000;

/// The detail of the error for half of a surrogate pair.
pub(crate) const UNPAIRED_SURROGATE: &str = "Unicode low surrogate must follow a high surrogate.";

/// Returns the code point that a high and a low surrogate encode.
pub(crate) fn join_surrogates(high: u32, low: u32) -> u32 {
    0x10000 + (high - HIGH_SURROGATES.start) * 0x400 + (low - LOW_SURROGATES.start)
}

/// A state of the automaton for `-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?[0-9]+)?`, named after the last part read.
#[derive(Clone, Copy)]
enum NumberPrefix {
    Empty,
    Minus,
    Zero,
    Integer,
    Point,
    Fraction,
    E,
    ExponentSign,
    Exponent,
}

impl NumberPrefix {
    fn followed_by(self, byte: u8) -> Option<Self> {
        Some(match (self, byte) {
            (Self::Empty, b'-') => Self::Minus,
            (Self::Empty | Self::Minus, b'0') => Self::Zero,
            (Self::Empty | Self::Minus | Self::Integer, b'0'..=b'9') => Self::Integer,
            (Self::Zero | Self::Integer, b'.') => Self::Point,
            (Self::Point | Self::Fraction, b'0'..=b'9') => Self::Fraction,
            (Self::Zero | Self::Integer | Self::Fraction, b'e' | b'E') => Self::E,
            (Self::E, b'+' | b'-') => Self::ExponentSign,
            (Self::E | Self::ExponentSign | Self::Exponent, b'0'..=b'9') => Self::Exponent,
            _ => return None,
        })
    }

    fn is_complete(self) -> bool {
        matches!(self, Self::Zero | Self::Integer | Self::Fraction | Self::Exponent)
    }
}
