//! Rejects syntax that `sqlparser` accepts but PostgreSQL does not, mainly reserved words in place of an operand or a
//! name.

use rotabase_values::error::Result;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::keyword::word_of;
use super::position::Positions;
use super::token_cursor::{syntax_error, syntax_error_at};

/// Checks the tokens of a query or a write. `names` holds the sorted offsets of the keywords that are used as
/// identifiers.
pub(crate) fn check(
    tokens: &[TokenWithSpan],
    names: &[usize],
    positions: &Positions,
) -> Result<()> {
    match tokens.first().and_then(word_of) {
        Some("insert") => expect(tokens.get(1), "into", positions)?,
        Some("delete") => expect(tokens.get(1), "from", positions)?,
        _ => {}
    }
    let mut before: Option<&TokenWithSpan> = None;
    for (place, token) in tokens.iter().enumerate() {
        let word = word_of(token);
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
                expect(tokens.get(place + 1), "by", positions)?;
            }
        }
        // No operand follows the `UPDATE` of a locking clause.
        let locks =
            word == Some("update") && matches!(before.and_then(word_of), Some("for" | "key"));
        before = (!locks).then_some(token);
    }
    Ok(())
}

/// Fails unless a token is the word `wanted`.
fn expect(token: Option<&TokenWithSpan>, wanted: &str, positions: &Positions) -> Result<()> {
    if token.and_then(word_of) == Some(wanted) {
        Ok(())
    } else {
        Err(syntax_error(token, positions))
    }
}

/// Whether the previous token requires a value, a name or a subquery to follow.
fn wants_operand(before: Option<&TokenWithSpan>) -> bool {
    match before.map(|it| &it.token) {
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
        _ => matches!(
            before.and_then(word_of),
            Some("from" | "where" | "join" | "having" | "and" | "or" | "into" | "update")
        ),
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
