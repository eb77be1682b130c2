//! Rejects syntax that `sqlparser` accepts but PostgreSQL does not, mainly reserved words in place of an operand or a
//! name.

use rotabase_values::error::Result;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

use super::position::Positions;
use super::token_cursor::{syntax_error_at, syntax_error_at_end};

/// Checks the tokens of a query or a write. `names` holds the sorted offsets of the keywords that are used as
/// identifiers.
pub(crate) fn check(
    tokens: &[TokenWithSpan],
    names: &[usize],
    positions: &Positions,
) -> Result<()> {
    check_start(tokens, positions)?;
    let mut before: Option<&Token> = None;
    for (place, token) in tokens.iter().enumerate() {
        let word = word_of(&token.token);
        if names.binary_search(&place).is_ok() {
            before = None;
            continue;
        }
        if let Some(word) = word {
            if wants_operand(before) && is_clause(word) {
                return Err(syntax_error_at(token, positions));
            }
            let within = matches!(before.and_then(word_of), Some("within" | "exclude"));
            if matches!(word, "order" | "group") && !within {
                match tokens.get(place + 1) {
                    None => return Err(syntax_error_at_end(positions)),
                    Some(next) if word_of(&next.token) != Some("by") => {
                        return Err(syntax_error_at(next, positions));
                    }
                    Some(_) => {}
                }
            }
        }
        // No operand follows the `UPDATE` of a locking clause.
        let locks =
            word == Some("update") && matches!(before.and_then(word_of), Some("for" | "key"));
        before = (!locks).then_some(&token.token);
    }
    Ok(())
}

/// Checks that `INTO` follows `INSERT` and that `FROM` follows `DELETE`.
fn check_start(tokens: &[TokenWithSpan], positions: &Positions) -> Result<()> {
    let wanted = match tokens.first().and_then(|token| word_of(&token.token)) {
        Some("insert") => "into",
        Some("delete") => "from",
        _ => return Ok(()),
    };
    match tokens.get(1) {
        None => Err(syntax_error_at_end(positions)),
        Some(token) if word_of(&token.token) != Some(wanted) => {
            Err(syntax_error_at(token, positions))
        }
        Some(_) => Ok(()),
    }
}

fn word_of(token: &Token) -> Option<&str> {
    match token {
        Token::Word(Word { value, quote_style: None, .. }) => Some(value),
        _ => None,
    }
}

/// Whether the previous token requires a value, a name or a subquery to follow.
fn wants_operand(before: Option<&Token>) -> bool {
    match before {
        Some(
            Token::Comma
            | Token::Plus
            | Token::Minus
            | Token::Div
            | Token::Eq
            | Token::Neq
            | Token::Lt
            | Token::Gt
            | Token::LtEq
            | Token::GtEq
            | Token::StringConcat,
        ) => true,
        Some(token) => {
            matches!(
                word_of(token),
                Some("from" | "where" | "join" | "having" | "and" | "or" | "into" | "update")
            )
        }
        None => false,
    }
}

/// Whether a word can only start a clause or separate operands, and so never starts an operand.
fn is_clause(word: &str) -> bool {
    matches!(
        word,
        "from"
            | "where"
            | "group"
            | "having"
            | "order"
            | "limit"
            | "offset"
            | "fetch"
            | "union"
            | "except"
            | "intersect"
            | "on"
            | "using"
            | "and"
            | "or"
            | "when"
            | "then"
            | "else"
            | "end"
            | "as"
            | "into"
            | "for"
            | "returning"
    )
}
