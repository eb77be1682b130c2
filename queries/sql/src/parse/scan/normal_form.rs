//! The normal form of a statement, which omits its literals, comments and layout. `pg_stat_statements` groups by it.

use std::fmt::Write as _;
use std::hash::{Hash as _, Hasher as _};

use rustc_hash::FxHasher;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::{first_token, gap};

/// The length in bytes beyond which a text without literals is truncated.
const TEXT_BYTES_MAX: usize = 4 << 10;

/// The first words of the statements that name a savepoint or a cursor.
const NAMING_COMMANDS: [&str; 7] =
    ["savepoint", "release", "rollback", "declare", "fetch", "move", "close"];

/// Recognises the literals among consecutive tokens. The numbered name of a savepoint or a cursor counts as one, because
/// frameworks generate a new name for each use.
#[derive(Default)]
struct Literals {
    /// Whether a number is the position of a column, as in `ORDER BY 2 DESC, 1`.
    in_positions: bool,
    /// Whether a name is that of a savepoint or a cursor. `None` before a statement's first token.
    in_naming_command: Option<bool>,
}

impl Literals {
    fn is_next(&mut self, token: &Token) -> bool {
        self.in_positions = match token {
            Token::Word(word) if matches!(word.keyword, Keyword::ASC | Keyword::DESC) => {
                self.in_positions
            }
            Token::Word(word) => word.keyword == Keyword::BY,
            Token::Number(..) | Token::Comma => self.in_positions,
            _ => false,
        };

        self.in_naming_command = match (self.in_naming_command, token) {
            (_, Token::SemiColon) => None,
            (None, Token::Word(word)) => {
                Some(NAMING_COMMANDS.iter().any(|it| word.value.eq_ignore_ascii_case(it)))
            }
            (Some(true), Token::Word(word)) => Some(word.keyword != Keyword::FOR),
            (current, _) => current.or(Some(false)),
        };

        match token {
            Token::Word(word) if self.in_naming_command == Some(true) => {
                word.value.contains(|it: char| it.is_ascii_digit())
            }
            Token::Number(..) => !self.in_positions,
            Token::SingleQuotedString(_)
            | Token::EscapedStringLiteral(_)
            | Token::UnicodeStringLiteral(_)
            | Token::NationalStringLiteral(_)
            | Token::SingleQuotedByteStringLiteral(_)
            | Token::HexStringLiteral(_)
            | Token::DollarQuotedString(_) => true,
            _ => false,
        }
    }
}

/// Hashes the tokens of a statement. All literals and parameters count as equal.
pub(crate) fn query_id(tokens: &[TokenWithSpan]) -> i64 {
    let (mut hasher, mut literals) = (FxHasher::default(), Literals::default());
    for TokenWithSpan { token, .. } in tokens {
        let is_value = literals.is_next(token) || matches!(token, Token::Placeholder(_));
        (!is_value).then_some(token).hash(&mut hasher);
    }
    hasher.finish().cast_signed()
}

/// Replaces the literals of a text with further parameters, and its comments and line breaks with spaces. The result
/// ends with `...` at an invalid token, or if it is too long.
pub fn without_literals(text: &str) -> String {
    // A literal has no text, because its number depends on the parameters after it.
    let mut parts: Vec<(&str, Option<&str>)> = Vec::new();
    let (mut literals, mut last_parameter, mut length) = (Literals::default(), 0_u64, 0);
    let (mut rest, mut separator) = (&text[gap(text).bytes..], "");

    while !rest.is_empty()
        && let Ok((token, bytes)) = first_token(rest)
    {
        let written = (!literals.is_next(&token)).then_some(&rest[..bytes]);
        length += separator.len() + written.unwrap_or("$999").len();
        if length > TEXT_BYTES_MAX {
            break;
        }
        if let Token::Placeholder(name) = &token {
            last_parameter = last_parameter.max(name[1..].parse::<u32>().map_or(0, u64::from));
        }
        parts.push((separator, written));

        let skipped = gap(&rest[bytes..]).bytes;
        separator = if skipped > 0 { " " } else { "" };
        rest = &rest[bytes + skipped..];
    }

    let mut normal = String::new();
    for (separator, written) in parts {
        normal.push_str(separator);
        if let Some(written) = written {
            normal.push_str(written);
        } else {
            last_parameter += 1;
            let _ = write!(normal, "${last_parameter}");
        }
    }
    if !rest.is_empty() {
        normal.push_str(" ...");
    }
    normal
}
