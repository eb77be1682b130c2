//! Valid PostgreSQL syntax that the parser rejects. A syntax error at such a construct becomes 0A000.
//!
//! Each construct is a pattern of elements between spaces:
//!
//! | element | matches |
//! | --- | --- |
//! | `a/b` | one of these words or symbols |
//! | `a?` | the element or nothing |
//! | `NAME`, `STRING`, `SYMBOL` | any word, any string constant, any operator |
//! | `GROUP`, `QUERY` | a pair of parentheses with its content; the same if the content is a query |
//! | `...` | any tokens and groups within the current parentheses |
//! | `^a` | the element, which must contain the position of the syntax error |

use rotabase_values::error::{SqlError, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::keyword::word_of;
use super::position::Positions;
use crate::topics::UPSERTS;

/// How many tokens before and after a syntax error are searched.
const WINDOW_TOKENS: usize = 512;

/// Patterns, with the name of the feature and a hint.
#[rustfmt::skip]
const CONSTRUCTS: &[(&str, &str, Option<&str>)] = &[
    ("xmlelement/xmlexists/xmlforest/xmlparse/xmlpi/xmlroot/xmlserialize/xmltable ^GROUP", "XML", None),
    ("is not? ^document", "IS DOCUMENT", None),
    ("is not? nfc/nfd/nfkc/nfkd ^normalized", "IS NORMALIZED", None),
    ("^collation for GROUP", "COLLATION FOR", None),
    ("STRING ^uescape STRING", "UESCAPE", Some("Use a backslash as the escape character.")),
    ("STRING uescape ^STRING", "UESCAPE", Some("Use a backslash as the escape character.")),
    ("u ^& NAME", "a name with Unicode escapes", Some("Write the characters in double quotes.")),
    ("national ^character/char", "NATIONAL CHARACTER", Some("Use CHARACTER.")),
    (":: NAME GROUP? ^array", "ARRAY after the type of a :: cast", Some("Write [] after the type.")),
    ("as/:: setof ^NAME", "SETOF in a cast", None),
    ("operator ^GROUP", "OPERATOR() as a prefix operator", Some("Write the operator without a schema.")),
    ("substring ( ... for ... ^from", "FOR before FROM in SUBSTRING", Some("Write FROM before FOR.")),
    ("like/ilike all ^QUERY", "LIKE ALL with a subquery", Some("Use ARRAY(subquery).")),
    ("( QUERY ^union/intersect/except/order/limit/offset/fetch", "a subquery expression that begins with a parenthesized query", Some("Select from the query in FROM.")),
    ("tablesample NAME GROUP ^repeatable", "TABLESAMPLE", None),
    ("from/join/update/table NAME .? NAME? ^*", "* after a table name", Some("Omit it: tables have no descendants.")),
    ("only ( NAME .? NAME? ^)", "ONLY with parentheses", Some("Omit ONLY: tables have no descendants.")),
    ("from/join/lateral ^current_date/current_time/current_timestamp/localtime/localtimestamp/current_user/current_role/session_user/user/current_catalog/current_schema", "an SQL value function in FROM", Some("Call it in a subquery.")),
    ("from ... , ^current_date/current_time/current_timestamp/localtime/localtimestamp/current_user/current_role/session_user/user/current_catalog/current_schema", "an SQL value function in FROM", Some("Call it in a subquery.")),
    ("from/join/lateral extract/overlay/position/substring/trim ^GROUP", "a function with keyword arguments in FROM", Some("Call it in a subquery.")),
    ("rows from ( ... GROUP as ^(", "a column definition list in ROWS FROM", None),
    ("( ... NAME NAME GROUP? ^collate", "COLLATE in a column definition list", None),
    ("join NAME/QUERY as? NAME? cross/natural join ... ^on/using", "CROSS or NATURAL JOIN nested without parentheses", Some("Put the inner join in parentheses.")),
    ("for ^read only", "FOR READ ONLY", Some("Omit it: it has no effect.")),
    ("for no? key? update/share ... ^fetch", "FETCH after a locking clause", Some("Write the locking clause last.")),
    ("where current ^of NAME", "WHERE CURRENT OF", Some("Identify the row by its primary key.")),
    ("on conflict ( ... ^(/collate", "an index expression in ON CONFLICT", Some("List the columns of the key.")),
    ("on conflict ( ... NAME ^NAME", "an operator class in ON CONFLICT", Some("List the columns of the key.")),
    ("insert into NAME .? NAME? ( ... NAME ^[", "assignment to an element of a column", None),
    ("set ... NAME ^[", "assignment to an element of a column", None),
    ("^with local/cascaded? check option", "WITH CHECK OPTION", None),
    ("explain ... ^merge into", "MERGE", Some(UPSERTS)),
    ("as ^merge into", "MERGE", Some(UPSERTS)),
    ("create or? replace? ^constraint trigger", "CREATE TRIGGER", None),
    ("create/alter/drop or? replace? trusted? ^procedural language", "a procedural language", None),
    ("create ^or replace trusted? procedural language", "a procedural language", None),
    ("create/alter/drop ^foreign data wrapper", "a foreign-data wrapper", None),
    ("alter ^large object", "ALTER LARGE OBJECT", None),
];

/// Replaces a syntax error with "feature not supported" (SQLSTATE 0A000) if it occurs at one of the [`CONSTRUCTS`],
/// which PostgreSQL accepts.
pub(super) fn reclassify(
    error: SqlError,
    tokens: &[TokenWithSpan],
    positions: &Positions,
) -> SqlError {
    let Some(matcher) = Matcher::around(&error, tokens, positions) else { return error };
    for (pattern, feature, hint) in CONSTRUCTS {
        if matcher.finds(pattern) {
            let message = format!("{feature} is not supported");
            let hint = hint.map(str::to_owned);
            return SqlError { hint, ..SqlError::unsupported(message) }.at(error.position);
        }
    }
    error
}

/// Matches patterns against the tokens around a syntax error.
pub(super) struct Matcher<'a> {
    tokens: &'a [TokenWithSpan],
    /// The offset of the token with the syntax error.
    error: usize,
}

impl<'a> Matcher<'a> {
    /// Returns `None` unless `error` is a syntax error with a position.
    pub(super) fn around(
        error: &SqlError,
        tokens: &'a [TokenWithSpan],
        positions: &Positions,
    ) -> Option<Self> {
        if error.state != SqlState::SYNTAX_ERROR || error.position.is_none() {
            return None;
        }

        let at = tokens.partition_point(|it| positions.character(it.span.start) < error.position);
        let first = at.saturating_sub(WINDOW_TOKENS);
        let tokens = &tokens[first..tokens.len().min(at + WINDOW_TOKENS)];
        Some(Self { tokens, error: at - first })
    }

    /// Whether a match of `pattern` starts at or before the error.
    pub(super) fn finds(&self, pattern: &str) -> bool {
        let elements: Vec<&str> = pattern.split(' ').collect();
        (0..=self.error).any(|start| self.matches(&elements, start))
    }

    /// Whether the pattern elements match the tokens that start at offset `at`.
    fn matches(&self, elements: &[&str], at: usize) -> bool {
        let Some((element, rest)) = elements.split_first() else { return true };
        if *element == "..." {
            let mut starts = std::iter::successors(Some(at), |at| self.skip(*at));
            return starts.any(|start| self.matches(rest, start));
        }
        let (is_optional, has_error) = (element.ends_with('?'), element.starts_with('^'));
        let mut choices = element.trim_start_matches('^').trim_end_matches('?').split('/');
        let end = choices.find_map(|choice| self.end_of(choice, at));
        let end = end.filter(|end| !has_error || (at..*end).contains(&self.error));
        end.is_some_and(|end| self.matches(rest, end)) || is_optional && self.matches(rest, at)
    }

    /// Matches one alternative of an element at offset `at`, and returns the offset after it.
    fn end_of(&self, choice: &str, at: usize) -> Option<usize> {
        let spanned = self.tokens.get(at)?;
        let is_match = match (choice, &spanned.token) {
            ("GROUP", Token::LParen) => return self.skip(at),
            ("QUERY", Token::LParen) => return self.skip(at).filter(|_| self.begins_query(at)),
            (_, Token::Word(_)) => choice == "NAME" || word_of(spanned) == Some(choice),
            (_, Token::SingleQuotedString(_) | Token::UnicodeStringLiteral(_)) => {
                choice == "STRING"
            }
            ("SYMBOL", Token::Comma | Token::LParen | Token::RParen | Token::Number(..)) => false,
            ("SYMBOL", _) => true,
            (_, token) => !choice.starts_with(char::is_alphabetic) && token.to_string() == choice,
        };
        is_match.then_some(at + 1)
    }

    /// Returns the offset after the token or parenthesised group at `at`, or `None` at the end of the enclosing group.
    fn skip(&self, at: usize) -> Option<usize> {
        let mut depth = 0_usize;
        for (offset, token) in self.tokens.iter().enumerate().skip(at) {
            match token.token {
                Token::LParen => depth += 1,
                Token::RParen => depth = depth.checked_sub(1)?,
                _ => {}
            }
            if depth == 0 {
                return Some(offset + 1);
            }
        }
        None
    }

    fn begins_query(&self, at: usize) -> bool {
        let first = self.tokens[at..].iter().find(|it| it.token != Token::LParen);
        matches!(first.and_then(word_of), Some("select" | "values" | "with" | "table"))
    }
}
