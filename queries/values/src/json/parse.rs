//! The JSON parser. It validates text, builds a tree, or produces a sequence of [`Event`]s.

use super::lex::{Lexer, Token};
use super::{DEPTH_MAX, Number, number, object};
use crate::error::{Result, SqlError, error};
use crate::functions::limit::too_long;
use crate::{Jsonb, numeric};

/// A syntactic element of JSON text. Positions are byte offsets.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Event {
    /// `{` or `[`.
    Start {
        /// Whether the container is an object.
        object: bool,
        /// The offset of the opening bracket.
        at: usize,
    },
    /// `}` or `]`, with the offset just after it.
    End(usize),
    /// An object's key.
    Key(String),
    /// A string, number, boolean or null.
    Scalar {
        /// The start offset of the scalar's text.
        start: usize,
        /// The exclusive end offset.
        end: usize,
    },
}

/// Validates JSON text without building a tree.
pub fn check(text: &str) -> Result<()> {
    let mut parser = Parser { lexer: Lexer::new(text, false), depth: 0 };
    parser.whole(&mut |_| {})
}

/// The maximum number of values in a parsed document. A value can take as little as two bytes of text, but needs far
/// more memory once parsed.
const PARTS_MAX: usize = 1 << 24;

/// Rejects text that may contain more than `PARTS_MAX` values.
fn check_parts(text: &str) -> Result<()> {
    let parts = || text.bytes().filter(|byte| matches!(byte, b',' | b'[' | b'{')).count();
    if text.len() <= PARTS_MAX || parts() <= PARTS_MAX {
        return Ok(());
    }
    Err(too_long().with_detail(format!("JSON may have {PARTS_MAX} values.")))
}

/// Parses text into a `jsonb` value.
pub fn read(text: &str) -> Result<Jsonb> {
    check_parts(text)?;
    read_tree(Lexer::new(text, true))
}

/// Parses JSON that Rotabase wrote, such as an event payload or a spilled value. It accepts NUL characters and any number
/// of values, because the limits on input must not make existing data unreadable.
pub fn read_stored(text: &str) -> Result<Jsonb> {
    read_tree(Lexer { allows_nul: true, ..Lexer::new(text, true) })
}

fn read_tree(lexer: Lexer<'_>) -> Result<Jsonb> {
    let mut parser = Parser { lexer, depth: 0 };
    parser.lexer.advance()?;
    let value = parser.tree()?;
    parser.finish()?;
    Ok(value)
}

/// The longest number token that skips the range check of `numeric`.
const PLAIN_NUMBER_BYTES_MAX: usize = 64;

/// Converts a valid number token. Without an exponent, and except for negative zero, it is already in `numeric`'s format.
fn read_number(token: &str) -> Result<Jsonb> {
    let is_plain = token.len() <= PLAIN_NUMBER_BYTES_MAX
        && !token.starts_with("-0")
        && !token.bytes().any(|byte| matches!(byte, b'e' | b'E'));
    Ok(if is_plain { Jsonb::Number(Number(token.into())) } else { number(&numeric::read(token)?) })
}

/// Parses text into its events, in document order.
pub(crate) fn events(text: &str) -> Result<Vec<Event>> {
    check_parts(text)?;
    let mut found = Vec::new();
    let mut parser = Parser { lexer: Lexer::new(text, true), depth: 0 };
    parser.whole(&mut |event| found.push(event))?;
    Ok(found)
}

struct Parser<'a> {
    lexer: Lexer<'a>,
    depth: usize,
}

impl Parser<'_> {
    fn whole(&mut self, emit: &mut dyn FnMut(Event)) -> Result<()> {
        self.lexer.advance()?;
        self.value(emit)?;
        self.finish()
    }

    fn finish(&mut self) -> Result<()> {
        if self.lexer.token == Token::End { Ok(()) } else { Err(self.expected("end of input")) }
    }

    fn expected(&self, what: &str) -> SqlError {
        if self.lexer.token == Token::End {
            return self.lexer.error("The input string ended unexpectedly.");
        }
        self.lexer.error(format!("Expected {what}, but found \"{}\".", self.lexer.token_text()))
    }

    fn enter(&mut self) -> Result<()> {
        self.depth += 1;
        if self.depth <= DEPTH_MAX {
            return Ok(());
        }
        Err(error!(STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
            .with_detail(format!("JSON may be nested {DEPTH_MAX} levels deep.")))
    }

    fn value(&mut self, emit: &mut dyn FnMut(Event)) -> Result<()> {
        let (start, end) = (self.lexer.start, self.lexer.end);
        match self.lexer.token {
            Token::ObjectStart => {
                self.enter()?;
                emit(Event::Start { object: true, at: start });
                self.lexer.advance()?;
                let mut first = true;
                while self.member(first)? {
                    emit(Event::Key(self.key()?));
                    self.value(emit)?;
                    first = false;
                }
                self.leave(emit)
            }
            Token::ArrayStart => {
                self.enter()?;
                emit(Event::Start { object: false, at: start });
                self.lexer.advance()?;
                let mut first = true;
                while self.item(first)? {
                    self.value(emit)?;
                    first = false;
                }
                self.leave(emit)
            }
            Token::String | Token::Number | Token::True | Token::False | Token::Null => {
                emit(Event::Scalar { start, end });
                self.lexer.advance()
            }
            _ => Err(self.expected("JSON value")),
        }
    }

    fn leave(&mut self, emit: &mut dyn FnMut(Event)) -> Result<()> {
        emit(Event::End(self.lexer.end));
        self.depth -= 1;
        self.lexer.advance()
    }

    /// Advances to the next key and returns true, or stops at the `}` and returns false.
    fn member(&mut self, first: bool) -> Result<bool> {
        match (self.lexer.token, first) {
            (Token::ObjectEnd, _) => Ok(false),
            (Token::String, true) => Ok(true),
            (_, true) => Err(self.expected("string or \"}\"")),
            (Token::Comma, false) => {
                self.lexer.advance()?;
                if self.lexer.token == Token::String {
                    Ok(true)
                } else {
                    Err(self.expected("string"))
                }
            }
            (_, false) => Err(self.expected("\",\" or \"}\"")),
        }
    }

    /// Consumes a key and its colon, and returns the key.
    fn key(&mut self) -> Result<String> {
        let key = std::mem::take(&mut self.lexer.string);
        self.lexer.advance()?;
        if self.lexer.token != Token::Colon {
            return Err(self.expected("\":\""));
        }
        self.lexer.advance()?;
        Ok(key)
    }

    /// Advances to the next element and returns true, or stops at the `]` and returns false.
    fn item(&mut self, first: bool) -> Result<bool> {
        match (self.lexer.token, first) {
            (Token::ArrayEnd, _) => Ok(false),
            (_, true) => Ok(true),
            (Token::Comma, false) => self.lexer.advance().map(|()| true),
            (_, false) => Err(self.expected("\",\" or \"]\"")),
        }
    }

    fn tree(&mut self) -> Result<Jsonb> {
        let value = match self.lexer.token {
            Token::ObjectStart => {
                self.enter()?;
                self.lexer.advance()?;
                let mut fields = Vec::new();
                while self.member(fields.is_empty())? {
                    let key = self.key()?;
                    fields.push((key, self.tree()?));
                }
                self.depth -= 1;
                object(fields)
            }
            Token::ArrayStart => {
                self.enter()?;
                self.lexer.advance()?;
                let mut items = Vec::new();
                while self.item(items.is_empty())? {
                    items.push(self.tree()?);
                }
                self.depth -= 1;
                Jsonb::Array(items)
            }
            Token::String => Jsonb::String(std::mem::take(&mut self.lexer.string)),
            Token::Number => read_number(self.lexer.token_text())?,
            Token::True => Jsonb::Bool(true),
            Token::False => Jsonb::Bool(false),
            Token::Null => Jsonb::Null,
            _ => return Err(self.expected("JSON value")),
        };
        self.lexer.advance()?;
        Ok(value)
    }
}
