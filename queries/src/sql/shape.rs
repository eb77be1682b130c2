//! The shape of a statement text: the text without the contents of its string and integer literals.
//!
//! The scan runs for every statement, so it knows nothing of comments, quoted identifiers or escape strings, and may
//! report a literal inside them. That is harmless, because a [`Template`](super::Template) lets a literal vary only if
//! the binder has bound a constant at exactly that place.

use std::ops::Range;

/// The maximum length in bytes of a text that has a shape.
pub const SHAPE_BYTES_MAX: usize = 8 << 10;

/// The first words of the statements that can have a template.
const VERBS: [&str; 5] = ["select", "insert", "update", "delete", "with"];

/// The first byte of the key of a [verbatim](Shape::verbatim) shape. It does not occur in UTF-8.
const VERBATIM: u8 = 0xff;

/// A statement text, split into its literals and the rest.
#[derive(Debug)]
pub struct Shape {
    key: Vec<u8>,
    /// The byte range of each literal in the text, including a string's quotes.
    pub(super) literals: Vec<Range<usize>>,
}

impl Shape {
    /// Returns the shape of a text, unless the text is too long or starts with neither a query nor a write.
    pub fn of(text: &str) -> Option<Self> {
        let bytes = has_shape(text).then_some(text.as_bytes())?;
        let (mut key, mut literals) = (Vec::with_capacity(bytes.len()), Vec::new());
        let (mut at, mut copied) = (0, 0);
        while let Some(skipped) =
            bytes[at..].iter().position(|it| matches!(it, b'\'' | b'0'..=b'9'))
        {
            let start = at + skipped;
            let is_string = bytes[start] == b'\'';
            at = if is_string { end_of_string(bytes, start)? } else { end_of_digits(bytes, start) };
            if is_string || is_integer(bytes, start..at) {
                key.extend_from_slice(&bytes[copied..start]);
                key.extend_from_slice(if is_string { b"''" } else { b"0" });
                literals.push(start..at);
                copied = at;
            }
        }
        key.extend_from_slice(&bytes[copied..]);
        Some(Self { key, literals })
    }

    /// Like [`Self::of`], but returns a shape without literals, which no other text has.
    pub fn verbatim(text: &str) -> Option<Self> {
        let key = || [&[VERBATIM], text.as_bytes()].concat();
        has_shape(text).then(|| Self { key: key(), literals: Vec::new() })
    }

    /// Returns bytes that identify the shape, such as the text with `''` for each string and `0` for each integer.
    pub fn key(&self) -> &[u8] {
        &self.key
    }
}

fn has_shape(text: &str) -> bool {
    let starts_with = |verb: &&str| {
        let start = text.trim_ascii_start().as_bytes().get(..verb.len());
        start.is_some_and(|start| start.eq_ignore_ascii_case(verb.as_bytes()))
    };
    text.len() <= SHAPE_BYTES_MAX && VERBS.iter().any(starts_with)
}

fn end_of_string(bytes: &[u8], start: usize) -> Option<usize> {
    let mut end = start;
    while bytes.get(end) == Some(&b'\'') {
        end += memchr::memchr(b'\'', &bytes[end + 1..])? + 2;
    }
    Some(end)
}

fn end_of_digits(bytes: &[u8], start: usize) -> usize {
    start + bytes[start..].iter().take_while(|byte| byte.is_ascii_digit()).count()
}

/// Whether a run of digits is a whole token, and not a part of a name, a parameter or a decimal number.
fn is_integer(bytes: &[u8], digits: Range<usize>) -> bool {
    let before = digits.start.checked_sub(1).and_then(|at| bytes.get(at));
    let joins =
        |byte: &u8| byte.is_ascii_alphabetic() || matches!(byte, b'_' | b'$' | b'.' | 0x80..);
    !before.is_some_and(joins) && !bytes.get(digits.end).is_some_and(joins)
}

/// Returns the value of a string literal that is written with its quotes, or `None` for an integer literal.
pub(super) fn string_value(written: &str) -> Option<std::borrow::Cow<'_, str>> {
    let inner = written.strip_prefix('\'')?.strip_suffix('\'')?;
    Some(if inner.contains('\'') { inner.replace("''", "'").into() } else { inner.into() })
}
