//! A fast tokenizer for the texts that drivers and ORMs send.
//!
//! It reads bytes, where `sqlparser`'s tokenizer makes several dynamic calls per character. It returns the same tokens
//! and locations, but only for the common forms. The caller passes a text with any other token, such as a comment or an
//! escape string, to [`super::tokenize`].

use std::sync::LazyLock;

use rustc_hash::FxHashMap;
use sqlparser::keywords::{ALL_KEYWORDS, Keyword};
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan, Whitespace, Word};

/// The keywords of `sqlparser`, in lower case.
static KEYWORDS: LazyLock<FxHashMap<String, Keyword>> = LazyLock::new(|| {
    let entry = |word: &&str| match Token::make_keyword(word) {
        Token::Word(Word { keyword, .. }) => Some((word.to_ascii_lowercase(), keyword)),
        _ => None,
    };
    ALL_KEYWORDS.iter().filter_map(entry).collect()
});

/// The text has a token that only `sqlparser`'s tokenizer can read, or an invalid one.
#[derive(Debug)]
pub(super) struct UncommonToken;

/// An iterator over the tokens of a text. It omits spaces and tabs, and folds unquoted words to lower case.
#[derive(Debug)]
pub(super) struct Scanner<'t> {
    rest: &'t str,
    location: Location,
}

impl<'t> Scanner<'t> {
    pub(super) fn new(text: &'t str) -> Self {
        Self { rest: text, location: Location::new(1, 1) }
    }

    /// Consumes `bytes` bytes that are ASCII and contain no line feed.
    fn advance_in_line(&mut self, bytes: usize) {
        self.location.column += columns(bytes);
        self.rest = &self.rest[bytes..];
    }

    fn advance(&mut self, bytes: usize) {
        let (passed, rest) = self.rest.split_at(bytes);
        let mut last_line = passed;
        for end in memchr::memchr_iter(b'\n', passed.as_bytes()) {
            self.location = Location::new(self.location.line + 1, 1);
            last_line = &passed[end + 1..];
        }
        self.location.column += columns(last_line.chars().count());
        self.rest = rest;
    }
}

impl Iterator for Scanner<'_> {
    type Item = Result<TokenWithSpan, UncommonToken>;

    fn next(&mut self) -> Option<Self::Item> {
        self.advance_in_line(run(self.rest, |byte| matches!(byte, b' ' | b'\t')));
        let (first, start) = (*self.rest.as_bytes().first()?, self.location);
        let Some((token, bytes)) = first_token(first, self.rest) else {
            return Some(Err(UncommonToken));
        };
        if matches!(first, b'\'' | b'"' | b'\n') {
            self.advance(bytes);
        } else {
            self.advance_in_line(bytes);
        }
        Some(Ok(TokenWithSpan { token, span: Span::new(start, self.location) }))
    }
}

fn columns(characters: usize) -> u64 {
    u64::try_from(characters).unwrap_or(u64::MAX)
}

/// Returns the number of leading bytes that satisfy `is_part`.
fn run(text: &str, is_part: impl Fn(u8) -> bool) -> usize {
    text.bytes().position(|byte| !is_part(byte)).unwrap_or(text.len())
}

/// Returns the first token of a text that starts with the byte `first`, and the token's length in bytes.
fn first_token(first: u8, text: &str) -> Option<(Token, usize)> {
    let second = text.as_bytes().get(1);
    let token = match first {
        b'a'..=b'z' | b'A'..=b'Z' | b'_' => return word(text),
        b'0'..=b'9' => return number(text),
        b'$' => return parameter(text),
        b'\'' => {
            let (value, bytes) = quoted(text, first)?;
            return Some((Token::SingleQuotedString(value), bytes));
        }
        b'"' => {
            let (value, bytes) = quoted(text, first)?;
            let word = Word { value, quote_style: Some('"'), keyword: Keyword::NoKeyword };
            return Some((Token::Word(word), bytes));
        }
        b':' if second == Some(&b':') => return Some((Token::DoubleColon, 2)),
        b'.' if !matches!(second, Some(b'0'..=b'9' | b'_')) => Token::Period,
        b'\n' | b'\r' => Token::Whitespace(Whitespace::Newline),
        b',' => Token::Comma,
        b'(' => Token::LParen,
        b')' => Token::RParen,
        b'[' => Token::LBracket,
        b']' => Token::RBracket,
        b';' => Token::SemiColon,
        _ => return operator(text),
    };
    Some((token, 1))
}

fn is_word_part(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'$')
}

fn word(text: &str) -> Option<(Token, usize)> {
    let bytes = run(text, is_word_part);
    // The word may continue, or be the prefix of a string such as `E'..'` or `U&'..'`.
    if matches!(text.as_bytes().get(bytes), Some(b'\'' | b'"' | b'&' | 0x80..)) {
        return None;
    }
    let value = text[..bytes].to_ascii_lowercase();
    let keyword = KEYWORDS.get(&value).copied().unwrap_or(Keyword::NoKeyword);
    Some((Token::Word(Word { value, quote_style: None, keyword }), bytes))
}

/// Returns the end of the digits that start at the offset `start`, unless a letter or a second dot follows them.
fn end_of_digits(text: &str, start: usize, allows_fraction: bool) -> Option<usize> {
    let end = start + run(&text[start..], |byte| byte.is_ascii_digit());
    match text.as_bytes().get(end) {
        Some(b'.') if allows_fraction => end_of_digits(text, end + 1, false),
        Some(next) if is_word_part(*next) || matches!(next, b'.' | 0x80..) => None,
        _ => Some(end),
    }
}

fn number(text: &str) -> Option<(Token, usize)> {
    let bytes = end_of_digits(text, 0, true)?;
    Some((Token::Number(text[..bytes].to_owned(), false), bytes))
}

fn parameter(text: &str) -> Option<(Token, usize)> {
    let bytes = end_of_digits(text, 1, false).filter(|bytes| *bytes > 1)?;
    Some((Token::Placeholder(text[..bytes].to_owned()), bytes))
}

/// Returns the contents of a string or a quoted identifier, and its length with the quotes.
fn quoted(text: &str, quote: u8) -> Option<(String, usize)> {
    let (mut value, mut start) = (String::new(), 1);
    loop {
        let end = start + memchr::memchr(quote, &text.as_bytes()[start..])?;
        if text.as_bytes().get(end + 1) != Some(&quote) {
            value.push_str(&text[start..end]);
            return Some((value, end + 1));
        }
        // A doubled quote is an escaped quote.
        value.push_str(&text[start..=end]);
        start = end + 2;
    }
}

fn operator(text: &str) -> Option<(Token, usize)> {
    let bytes = run(text, |byte| b"=<>+-*/|!%~@#^&`?".contains(&byte));
    let token = match &text[..bytes] {
        "=" => Token::Eq,
        "<>" | "!=" => Token::Neq,
        "<" => Token::Lt,
        "<=" => Token::LtEq,
        ">" => Token::Gt,
        ">=" => Token::GtEq,
        "+" => Token::Plus,
        "-" => Token::Minus,
        "*" => Token::Mul,
        "/" => Token::Div,
        "%" => Token::Mod,
        "||" => Token::StringConcat,
        "->" => Token::Arrow,
        "->>" => Token::LongArrow,
        _ => return None,
    };
    Some((token, bytes))
}
