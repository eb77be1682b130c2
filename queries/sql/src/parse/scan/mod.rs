//! The tokenizer. It splits a text by PostgreSQL's lexical rules into the tokens of `sqlparser`, whose own tokenizer
//! ends operators and strings elsewhere, and cannot be interrupted.

mod escapes;
pub(crate) mod normal_form;
mod operator;
mod string;

use std::sync::LazyLock;

use rotabase_values::error::{Result, SqlError, syntax};
use rustc_hash::FxHashMap;
use sqlparser::keywords::{ALL_KEYWORDS, Keyword};
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan, Word};

use super::position::Positions;

/// The keywords of `sqlparser`, in lower case.
static KEYWORDS: LazyLock<FxHashMap<String, Keyword>> = LazyLock::new(|| {
    let entry = |word: &&str| match Token::make_keyword(word) {
        Token::Word(Word { keyword, .. }) => Some((word.to_ascii_lowercase(), keyword)),
        _ => None,
    };
    ALL_KEYWORDS.iter().filter_map(entry).collect()
});

/// An iterator over the tokens of a text, which ends after an error. It omits whitespace and comments, and folds
/// unquoted words to lower case.
#[derive(Debug)]
pub(crate) struct Scanner<'t> {
    positions: &'t Positions,
    rest: &'t str,
    location: Location,
}

impl<'t> Scanner<'t> {
    pub(crate) fn new(positions: &'t Positions) -> Self {
        Self { positions, rest: positions.text(), location: Location::new(1, 1) }
    }

    fn advance(&mut self, bytes: usize) {
        let (passed, rest) = self.rest.split_at(bytes);
        for byte in passed.bytes() {
            match byte {
                b'\n' => self.location = Location::new(self.location.line + 1, 1),
                // These bytes continue a character.
                0x80..0xc0 => {}
                _ => self.location.column += 1,
            }
        }
        self.rest = rest;
    }
}

impl Iterator for Scanner<'_> {
    type Item = Result<TokenWithSpan>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance(gap(self.rest).bytes);
        if self.rest.is_empty() {
            return None;
        }

        let start = self.location;
        Some(match first_token(self.rest) {
            Ok((token, bytes)) => {
                self.advance(bytes);
                Ok(TokenWithSpan { token, span: Span::new(start, self.location) })
            }
            Err(error) => {
                self.rest = "";
                Err(error.at(self.positions.character(start)))
            }
        })
    }
}

/// The whitespace and comments between two tokens.
#[derive(Default)]
struct Gap {
    bytes: usize,
    /// Whether a line ends outside a block comment.
    has_newline: bool,
}

/// Measures the gap at the start of a text. It ends before an unterminated comment.
fn gap(text: &str) -> Gap {
    let mut gap = Gap::default();
    loop {
        gap.bytes += match &text.as_bytes()[gap.bytes..] {
            [b' ' | b'\t' | 0x0b | 0x0c, ..] => 1,
            [b'\n' | b'\r', ..] => {
                gap.has_newline = true;
                1
            }
            rest @ [b'-', b'-', ..] => memchr::memchr2(b'\n', b'\r', rest).unwrap_or(rest.len()),
            rest @ [b'/', b'*', ..] if let Some(bytes) = block_comment(rest) => bytes,
            _ => return gap,
        };
    }
}

/// Returns the comments at the start of `rest`, the text after a statement. Those after its semicolon count only if no
/// statement follows.
pub(crate) fn trailing_comments(rest: &str) -> &str {
    let (comments, after) = rest.split_at(gap(rest).bytes);
    match after.strip_prefix(';').map(str::trim_ascii_end) {
        Some(last) if !last.is_empty() && gap(last).bytes == last.len() => rest.trim_ascii_end(),
        _ => comments.trim_ascii_end(),
    }
}

/// Returns the length of the block comment at the start of a text, unless it is unterminated. Such comments nest.
fn block_comment(text: &[u8]) -> Option<usize> {
    let (mut depth, mut at) = (1_usize, 2);
    while depth > 0 {
        (depth, at) = match text.get(at..at + 2)? {
            b"/*" => (depth + 1, at + 2),
            b"*/" => (depth - 1, at + 2),
            _ => (depth, at + 1),
        };
    }
    Some(at)
}

/// Returns the token at the start of a text, and its length in bytes.
fn first_token(text: &str) -> Result<(Token, usize)> {
    let token = match text.as_bytes() {
        [b'\'', ..] => return string::constant(text, 0),
        [b'e' | b'E' | b'n' | b'N' | b'b' | b'B' | b'x' | b'X', b'\'', ..] => {
            return string::constant(text, 1);
        }
        [b'u' | b'U', b'&', b'\'', ..] => return string::constant(text, 2),
        [b'"', ..] => return string::identifier(text),
        [b'a'..=b'z' | b'A'..=b'Z' | b'_' | 0x80.., ..] => return Ok(word(text)),
        [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => return Ok(number(text)),
        [b'$', ..] => return dollar(text),
        [b'/', b'*', ..] => return Err(unterminated("/* comment", text)),
        [b':', b':', ..] => return Ok((Token::DoubleColon, 2)),
        [b':', b'=', ..] => return Ok((Token::Assignment, 2)),
        [b':', ..] => Token::Colon,
        [b'.', ..] => Token::Period,
        [b',', ..] => Token::Comma,
        [b';', ..] => Token::SemiColon,
        [b'(', ..] => Token::LParen,
        [b')', ..] => Token::RParen,
        [b'[', ..] => Token::LBracket,
        [b']', ..] => Token::RBracket,
        [b'{', ..] => Token::LBrace,
        [b'}', ..] => Token::RBrace,
        [b'\\', ..] => Token::Backslash,
        [first, ..] if operator::is_part(*first) => return Ok(operator::first(text)),
        [first, ..] => Token::Char(char::from(*first)),
        [] => return Ok((Token::EOF, 0)),
    };
    Ok((token, 1))
}

fn unterminated(what: &str, text: &str) -> SqlError {
    syntax(format!("unterminated {what} at or near \"{text}\""))
}

/// Returns the offset of the first byte from `start` on that does not satisfy `is_part`.
fn end_of(text: &str, start: usize, is_part: impl Fn(&u8) -> bool) -> usize {
    start + text.as_bytes()[start..].iter().take_while(|byte| is_part(byte)).count()
}

fn is_word_part(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$' | 0x80..)
}

fn word(text: &str) -> (Token, usize) {
    let bytes = end_of(text, 0, |byte| is_word_part(*byte));
    let value = text[..bytes].to_ascii_lowercase();
    let keyword = KEYWORDS.get(&value).copied().unwrap_or(Keyword::NoKeyword);
    (Token::Word(Word { value, quote_style: None, keyword }), bytes)
}

fn number(text: &str) -> (Token, usize) {
    let digits_from = |start| end_of(text, start, u8::is_ascii_digit);
    let mut end = digits_from(0);
    if text[end..].starts_with('.') {
        end = digits_from(end + 1);
    }
    if let [b'e' | b'E', b'0'..=b'9', ..] | [b'e' | b'E', b'+' | b'-', b'0'..=b'9', ..] =
        text.as_bytes()[end..]
    {
        end = digits_from(end + 2);
    }

    // Stored views can have the suffix of `1L`, which has no effect.
    let has_suffix = text[end..].starts_with('L');
    (Token::Number(text[..end].to_owned(), has_suffix), end + usize::from(has_suffix))
}

/// Reads a dollar-quoted string or a parameter.
fn dollar(text: &str) -> Result<(Token, usize)> {
    let end_of_tag = end_of(text, 1, |byte| is_word_part(*byte) && *byte != b'$');
    if text[end_of_tag..].starts_with('$') {
        return string::dollar_quoted(text, &text[..=end_of_tag]);
    }

    Ok(match end_of(text, 1, u8::is_ascii_digit) {
        1 => (Token::Char('$'), 1),
        end => (Token::Placeholder(text[..end].to_owned()), end),
    })
}
