//! The `jsonpath` type, which implements the SQL/JSON path language.
//!
//! A value is stored as canonical text and parsed on use, through a small per-thread cache ([`path`]). [`parse`] builds
//! the syntax tree, [`write`](mod@write) produces the canonical text, and [`eval`] evaluates a path against a document.

pub(crate) mod eval;
mod lex;
mod parse;
mod write;

use std::cell::RefCell;
use std::rc::Rc;

use super::regex::Options;
use crate::context::Meter;
use crate::error::Result;
use crate::json::Number;

/// The maximum number of parsed paths cached per thread.
const CACHE_SIZE: usize = 32;

/// The maximum total length of the paths cached per thread, in bytes. A parsed path is dozens of times larger.
const CACHE_TEXT_BYTES_MAX: usize = 64 << 10;

thread_local! {
    static CACHE: RefCell<Vec<(String, Rc<Path>)>> = const { RefCell::new(Vec::new()) };
}

/// A parsed path.
#[derive(Debug)]
pub(crate) struct Path {
    /// Whether the path is in strict mode, where structural mismatches such as missing keys are errors.
    strict: bool,
    root: Node,
}

/// An expression or a predicate.
#[derive(Debug)]
enum Node {
    Root,
    Current,
    Last,
    Null,
    Boolean(bool),
    Number(Number),
    Text(String),
    Variable(String),
    Steps(Box<Node>, Vec<Accessor>),
    Binary(Binary, Box<Node>, Box<Node>),
    Sign { negative: bool, inner: Box<Node> },
    Not(Box<Node>),
    IsUnknown(Box<Node>),
    Exists(Box<Node>),
    StartsWith(Box<Node>, Box<Node>),
    LikeRegex { value: Box<Node>, pattern: String, flags: String, options: Options },
}

/// An accessor, filter or method that maps an item to further items.
#[derive(Debug)]
enum Accessor {
    Key(String),
    AnyKey,
    AnyElement,
    Subscript(Vec<(Node, Option<Node>)>),
    /// `.**{first to last}`: the descendants within a range of depths. `None` is the keyword `last`.
    AnyLevel {
        first: Option<u32>,
        last: Option<u32>,
    },
    Filter(Box<Node>),
    Method(Method),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Method {
    Type,
    Size,
    Double,
    Ceiling,
    Floor,
    Abs,
    KeyValue,
}

impl Method {
    fn named(name: &str) -> Option<Self> {
        [
            Self::Type,
            Self::Size,
            Self::Double,
            Self::Ceiling,
            Self::Floor,
            Self::Abs,
            Self::KeyValue,
        ]
        .into_iter()
        .find(|it| it.name().eq_ignore_ascii_case(name))
    }

    fn name(self) -> &'static str {
        match self {
            Self::Type => "type",
            Self::Size => "size",
            Self::Double => "double",
            Self::Ceiling => "ceiling",
            Self::Floor => "floor",
            Self::Abs => "abs",
            Self::KeyValue => "keyvalue",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Binary {
    Or,
    And,
    Equal,
    NotEqual,
    Less,
    LessEqual,
    Greater,
    GreaterEqual,
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
}

impl Binary {
    /// The precedence of unary plus and minus.
    const UNARY: u8 = 5;
    /// The precedence of a node without an operator, which binds tightest.
    const NONE: u8 = 6;

    fn priority(self) -> u8 {
        match self {
            Self::Or => 0,
            Self::And => 1,
            Self::Equal
            | Self::NotEqual
            | Self::Less
            | Self::LessEqual
            | Self::Greater
            | Self::GreaterEqual => 2,
            Self::Add | Self::Subtract => 3,
            Self::Multiply | Self::Divide | Self::Modulo => 4,
        }
    }

    fn is_predicate(self) -> bool {
        self.priority() <= 2
    }

    fn text(self) -> &'static str {
        match self {
            Self::Or => "||",
            Self::And => "&&",
            Self::Equal => "==",
            Self::NotEqual => "!=",
            Self::Less => "<",
            Self::LessEqual => "<=",
            Self::Greater => ">",
            Self::GreaterEqual => ">=",
            Self::Add => "+",
            Self::Subtract => "-",
            Self::Multiply => "*",
            Self::Divide => "/",
            Self::Modulo => "%",
        }
    }
}

/// Validates a path and returns its canonical text.
pub(crate) fn read(text: &str, meter: &mut Meter<'_>) -> Result<String> {
    Ok(write::write(&parse::parse(text, meter)?))
}

/// Parses a path's canonical text, or returns it from the thread's cache.
pub(crate) fn path(text: &str, meter: &mut Meter<'_>) -> Result<Rc<Path>> {
    let found = CACHE
        .with_borrow(|cache| cache.iter().rev().find(|it| it.0 == text).map(|it| Rc::clone(&it.1)));
    if let Some(found) = found {
        return Ok(found);
    }

    let parsed = Rc::new(parse::parse(text, meter)?);
    let Some(free_bytes) = CACHE_TEXT_BYTES_MAX.checked_sub(text.len()) else { return Ok(parsed) };

    CACHE.with_borrow_mut(|cache| {
        while cache.len() == CACHE_SIZE
            || cache.iter().map(|it| it.0.len()).sum::<usize>() > free_bytes
        {
            cache.remove(0);
        }
        cache.push((text.to_owned(), Rc::clone(&parsed)));
    });
    Ok(parsed)
}
