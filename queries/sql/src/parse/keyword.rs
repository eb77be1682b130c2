//! Classifies words by their keyword category in PostgreSQL's grammar.

use std::sync::LazyLock;

use rotabase_executor::names::{self, Keyword};
use rustc_hash::FxHashMap;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

static KEYWORDS: LazyLock<FxHashMap<&'static str, Keyword>> =
    LazyLock::new(|| names::keywords().map(|it| (it.word, it)).collect());

/// Whether a word, in lower case, can be a column's or a table's name (`ColId`).
pub(super) fn is_name(word: &str) -> bool {
    KEYWORDS.get(word).is_none_or(|it| matches!(it.category, b'U' | b'C'))
}

/// Whether a word can be the label of a column without `AS` (`BareColLabel`).
pub(super) fn is_bare_label(word: &str) -> bool {
    KEYWORDS.get(word).is_none_or(|it| it.bare_label)
}

/// Whether a word is a PostgreSQL keyword of any category.
pub(super) fn is_keyword(word: &str) -> bool {
    KEYWORDS.contains_key(word)
}

/// Whether an unquoted word ends a select list by starting a clause or a set operation.
pub(super) fn ends_list(word: &str) -> bool {
    matches!(
        word,
        "from"
            | "where"
            | "group"
            | "having"
            | "window"
            | "order"
            | "limit"
            | "offset"
            | "fetch"
            | "for"
            | "union"
            | "intersect"
            | "except"
    )
}

/// Returns the lower-case text of a token if it is an unquoted word.
pub(crate) fn word_of(token: &TokenWithSpan) -> Option<&str> {
    match &token.token {
        Token::Word(Word { value, quote_style: None, .. }) => Some(value),
        _ => None,
    }
}
