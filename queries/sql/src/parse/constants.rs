//! Rejects the malformed constants that the parser would accept.
//!
//! `sqlparser` reads `1_000` as the number 1 with the alias `_000`, and `'LH' 'BA'` as one string with an alias. Earlier
//! releases have stored views with such aliases, so the text of a stored view is not checked.

use rotabase_values::error::{Result, SqlError, syntax};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::keyword::{is_keyword, word_of};
use super::names::is_string;
use super::position::Positions;
use super::token_cursor::syntax_error_at;

/// Fails at the first malformed constant.
pub(super) fn check(tokens: &[TokenWithSpan], positions: &Positions) -> Result<()> {
    for (at, token) in tokens.iter().enumerate() {
        if matches!(&token.token, Token::UnicodeStringLiteral(text) if text.contains('\0')) {
            return Err(
                syntax("invalid Unicode escape value").at(positions.character(token.span.start))
            );
        }
        if let Some(next) = tokens.get(at + 1).filter(|next| is_accidental_alias(token, next)) {
            return Err(alias_error(token, next, positions));
        }
    }
    Ok(())
}

/// Whether `next` looks like a part of `constant`, but would be read as its alias. A keyword may touch a number, as in
/// `x=1AND y=2`, because that is unambiguous.
pub(crate) fn is_accidental_alias(constant: &TokenWithSpan, next: &TokenWithSpan) -> bool {
    let touching_word = || word_of(next).filter(|_| constant.span.end == next.span.start);
    match &constant.token {
        Token::Number(..) => touching_word().is_some_and(|word| !is_keyword(word)),
        Token::Placeholder(_) => touching_word().is_some(),
        token => is_string(token) && matches!(next.token, Token::SingleQuotedString(_)),
    }
}

fn alias_error(constant: &TokenWithSpan, next: &TokenWithSpan, positions: &Positions) -> SqlError {
    let (kind, hint) = match constant.token {
        Token::Number(..) => (
            "numeric literal",
            "Write a decimal number without separators or units, and put a space before an alias.",
        ),
        Token::Placeholder(_) => ("parameter", "Put a space after the parameter."),
        _ => {
            return syntax_error_at(next, positions)
                .with_hint("Separate the strings with a comma, or join them with ||.");
        }
    };

    let text = positions.slice(constant.span.union(&next.span));
    syntax(format!("trailing junk after {kind} at or near \"{text}\""))
        .with_hint(hint)
        .at(positions.character(constant.span.start))
}
