//! The JSON parser. It validates text, builds a tree, or produces a sequence of [`Event`]s.
//!
//! It does not recurse, so the depth of a document does not affect the stack.

use std::mem::take;

use smallvec::SmallVec;

use super::depth::too_deep;
use super::lex::{Lexer, Token};
use super::{DEPTH_MAX, Number, object};
use crate::Jsonb;
use crate::context::Meter;
use crate::error::{Result, SqlError};
use crate::functions::limit::too_long;
use crate::size::{FIELD_BYTES, json_node_bytes};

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
pub(crate) fn check(text: &str, meter: &mut Meter<'_>) -> Result<()> {
    Parser { lexer: Lexer::new(text, false) }.run(meter, |_, _, _| Ok(()))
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

/// Parses text into a `jsonb` value, outside a statement.
pub fn read(text: &str) -> Result<Jsonb> {
    read_metered(text, &mut Meter::for_input(text.len()))
}

/// Parses text into a `jsonb` value, whose size `meter` counts.
pub(crate) fn read_metered(text: &str, meter: &mut Meter<'_>) -> Result<Jsonb> {
    check_parts(text)?;
    Parser { lexer: Lexer::new(text, true) }.tree(meter)
}

/// Parses JSON that Rotabase wrote, such as an event payload or a spilled value. It accepts NUL characters and any number
/// of values, because the limits on input must not make existing data unreadable.
pub fn read_stored(text: &str) -> Result<Jsonb> {
    let lexer = Lexer { allows_nul: true, ..Lexer::new(text, true) };
    Parser { lexer }.tree(&mut Meter::unlimited())
}

/// Parses text, and passes its events to `emit` in document order. `emit` counts the memory that it keeps.
pub(crate) fn events(
    text: &str,
    meter: &mut Meter<'_>,
    mut emit: impl FnMut(Event, &mut Meter<'_>) -> Result<()>,
) -> Result<()> {
    check_parts(text)?;
    let parser = Parser { lexer: Lexer::new(text, true) };
    parser.run(meter, |event, _, meter| emit(event, meter))
}

/// An array or object of a tree whose end is not yet parsed.
enum Container {
    Array(Vec<Jsonb>),
    /// The last field has a placeholder until its value is complete.
    Object(Vec<(String, Jsonb)>),
}

/// Converts the lexer's current token, which must be a scalar.
fn scalar(lexer: &mut Lexer<'_>) -> Result<Jsonb> {
    Ok(match lexer.token {
        Token::String => Jsonb::String(take(&mut lexer.string)),
        Token::Number => Jsonb::Number(Number::read_json(lexer.token_text())?),
        Token::True => Jsonb::Bool(true),
        Token::False => Jsonb::Bool(false),
        _ => Jsonb::Null,
    })
}

struct Parser<'a> {
    lexer: Lexer<'a>,
}

impl Parser<'_> {
    fn tree(self, meter: &mut Meter<'_>) -> Result<Jsonb> {
        let mut open: SmallVec<Container, 8> = SmallVec::new();
        let mut root = Jsonb::Null;

        self.run(meter, |event, lexer, meter| {
            let value = match event {
                Event::Start { object, .. } => {
                    open.push(if object {
                        Container::Object(Vec::new())
                    } else {
                        Container::Array(Vec::new())
                    });
                    return Ok(());
                }
                Event::Key(key) => {
                    meter.count(FIELD_BYTES + key.len())?;
                    if let Some(Container::Object(fields)) = open.last_mut() {
                        fields.push((key, Jsonb::Null));
                    }
                    return Ok(());
                }
                Event::Scalar { .. } => scalar(lexer)?,
                Event::End(_) => match open.pop() {
                    Some(Container::Array(items)) => Jsonb::Array(items),
                    Some(Container::Object(fields)) => object(fields),
                    None => return Ok(()),
                },
            };

            meter.count(json_node_bytes(&value))?;
            match open.last_mut() {
                Some(Container::Array(items)) => items.push(value),
                Some(Container::Object(fields)) => {
                    if let Some((_, placeholder)) = fields.last_mut() {
                        *placeholder = value;
                    }
                }
                None => root = value,
            }
            Ok(())
        })?;
        Ok(root)
    }

    /// Parses the whole text. For a scalar, `emit` receives the lexer at its token.
    fn run(
        mut self,
        meter: &mut Meter<'_>,
        mut emit: impl FnMut(Event, &mut Lexer<'_>, &mut Meter<'_>) -> Result<()>,
    ) -> Result<()> {
        // Whether each enclosing container is an object.
        let mut open: SmallVec<bool, 16> = SmallVec::new();
        self.lexer.advance()?;

        loop {
            meter.step()?;
            let event = self.start_of_value()?;
            let mut is_first = false;
            if let Event::Start { object, .. } = event {
                if open.len() == DEPTH_MAX {
                    return Err(too_deep());
                }
                open.push(object);
                is_first = true;
            }
            emit(event, &mut self.lexer, meter)?;
            self.lexer.advance()?;

            // Close the containers that end before the next value.
            loop {
                let Some(&is_object) = open.last() else { return self.finish() };
                if is_object && self.member(is_first)? {
                    emit(Event::Key(self.key()?), &mut self.lexer, meter)?;
                    break;
                }
                if !is_object && self.item(is_first)? {
                    break;
                }

                open.pop();
                is_first = false;
                emit(Event::End(self.lexer.end), &mut self.lexer, meter)?;
                self.lexer.advance()?;
            }
        }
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

    /// Returns the event of the current token, which must be the first of a value.
    #[inline]
    fn start_of_value(&self) -> Result<Event> {
        let Lexer { token, start, end, .. } = self.lexer;
        match token {
            Token::ObjectStart => Ok(Event::Start { object: true, at: start }),
            Token::ArrayStart => Ok(Event::Start { object: false, at: start }),
            Token::String | Token::Number | Token::True | Token::False | Token::Null => {
                Ok(Event::Scalar { start, end })
            }
            _ => Err(self.expected("JSON value")),
        }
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
        let key = take(&mut self.lexer.string);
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
}
