//! A cursor over a statement's tokens, on which the hand-written statement parsers are built.

use std::sync::Arc;

use rotabase_executor::budget::PlanningBudget;
use rotabase_values::error::{Result, SqlError, error};
use sqlparser::ast::{Ident, ObjectName};
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

use super::keyword::word_of;
use super::position::Positions;

/// A read position in a statement's tokens.
#[derive(Clone, Debug)]
pub(crate) struct TokenCursor<'a> {
    tokens: &'a [TokenWithSpan],
    at: usize,
    positions: &'a Arc<Positions>,
    budget: &'a PlanningBudget,
}

impl<'a> TokenCursor<'a> {
    pub(crate) fn new(
        tokens: &'a [TokenWithSpan],
        positions: &'a Arc<Positions>,
        budget: &'a PlanningBudget,
    ) -> Self {
        Self { tokens, at: 0, positions, budget }
    }

    /// A cursor over other tokens of the same text.
    pub(crate) fn over(&self, tokens: &'a [TokenWithSpan]) -> Self {
        Self { tokens, at: 0, ..*self }
    }

    pub(crate) fn budget(&self) -> &'a PlanningBudget {
        self.budget
    }

    pub(crate) fn positions(&self) -> &'a Arc<Positions> {
        self.positions
    }

    /// Returns the tokens that are not consumed yet.
    pub(crate) fn rest(&self) -> &'a [TokenWithSpan] {
        &self.tokens[self.at..]
    }

    pub(crate) fn at_end(&self) -> bool {
        self.at >= self.tokens.len()
    }

    pub(crate) fn peek(&self) -> Option<&'a Token> {
        self.peek_nth(0)
    }

    pub(crate) fn peek_nth(&self, n: usize) -> Option<&'a Token> {
        self.tokens.get(self.at + n).map(|token| &token.token)
    }

    /// Returns the byte offset of the next token.
    pub(crate) fn byte(&self) -> usize {
        let next = self.tokens.get(self.at);
        next.map_or(self.positions.text().len(), |token| self.positions.byte(token.span.start))
    }

    /// Returns the 1-based character position of the next token.
    pub(crate) fn position(&self) -> Option<usize> {
        self.tokens.get(self.at).and_then(|token| self.positions.character(token.span.start))
    }

    pub(crate) fn advance(&mut self) {
        self.at += 1;
    }

    /// Returns the next token, in lower case, if it is an unquoted word.
    pub(crate) fn word(&self) -> Option<&'a str> {
        self.word_nth(0)
    }

    /// Like [`Self::word`], but looks `n` tokens ahead.
    pub(crate) fn word_nth(&self, n: usize) -> Option<&'a str> {
        self.tokens.get(self.at + n).and_then(word_of)
    }

    pub(crate) fn is_word(&self, word: &str) -> bool {
        self.word() == Some(word)
    }

    /// Consumes the next token if it is `word`. Returns whether it did.
    pub(crate) fn take(&mut self, word: &str) -> bool {
        let found = self.is_word(word);
        self.at += usize::from(found);
        found
    }

    /// Consumes a sequence of words if all of them match. Returns whether it did.
    pub(crate) fn take_all(&mut self, words: &[&str]) -> bool {
        let found = words.iter().enumerate().all(|(n, word)| self.word_nth(n) == Some(word));
        self.at += if found { words.len() } else { 0 };
        found
    }

    /// Consumes and returns the next token if it is one of `words`.
    pub(crate) fn take_one_of<'w>(&mut self, words: &[&'w str]) -> Option<&'w str> {
        words.iter().copied().find(|word| self.take(word))
    }

    pub(crate) fn expect(&mut self, word: &str) -> Result<()> {
        if self.take(word) { Ok(()) } else { Err(self.error()) }
    }

    /// Consumes and returns the next token, which must be an unquoted word.
    pub(crate) fn expect_word(&mut self) -> Result<&'a str> {
        let word = self.word().ok_or_else(|| self.error())?;
        self.at += 1;
        Ok(word)
    }

    pub(crate) fn take_token(&mut self, token: &Token) -> bool {
        let found = self.peek() == Some(token);
        self.at += usize::from(found);
        found
    }

    pub(crate) fn expect_token(&mut self, token: &Token) -> Result<()> {
        if self.take_token(token) { Ok(()) } else { Err(self.error()) }
    }

    /// Fails unless all tokens are consumed.
    pub(crate) fn expect_end(&self) -> Result<()> {
        if self.at_end() { Ok(()) } else { Err(self.error()) }
    }

    /// Parses an identifier: a quoted name, or a word that is not in [`RESERVED`].
    pub(crate) fn name(&mut self) -> Result<String> {
        Ok(self.ident()?.value)
    }

    /// Like [`Self::name`], but keeps the identifier's span and quoting.
    pub(crate) fn ident(&mut self) -> Result<Ident> {
        match self.tokens.get(self.at) {
            Some(TokenWithSpan { token: Token::Word(word), span }) if !is_reserved(word) => {
                self.at += 1;
                Ok(Ident { value: word.value.clone(), quote_style: word.quote_style, span: *span })
            }
            _ => Err(self.error()),
        }
    }

    /// Parses a name that may be qualified.
    pub(crate) fn object_name(&mut self) -> Result<ObjectName> {
        let mut parts = vec![self.ident()?];
        while self.take_token(&Token::Period) {
            parts.push(self.ident()?);
        }
        Ok(ObjectName::from(parts))
    }

    /// Parses a name with an optional schema, and returns both as strings. A database in front of the schema is
    /// skipped, and the binder checks it.
    pub(crate) fn qualified_name(&mut self) -> Result<(Option<String>, String)> {
        let (mut schema, mut name) = (None, self.name()?);
        for _ in 0..2 {
            if self.take_token(&Token::Period) {
                schema = Some(std::mem::replace(&mut name, self.name()?));
            }
        }
        Ok((schema, name))
    }

    /// Returns all names of three or more parts, such as `database.schema.table`, among the remaining tokens.
    pub(crate) fn three_part_names(mut self) -> Vec<Vec<Ident>> {
        let mut names = Vec::new();
        while !self.at_end() {
            let is_qualified = [1, 3].iter().all(|n| self.peek_nth(*n) == Some(&Token::Period));
            if is_qualified && let Ok(ObjectName(parts)) = self.clone().object_name() {
                names.push(parts.iter().filter_map(|part| part.as_ident().cloned()).collect());
            }
            self.advance();
        }
        names
    }

    /// Parses a non-empty, comma-separated list.
    pub(crate) fn list<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<T>,
    ) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.take_token(&Token::Comma) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Parses a list of column names in parentheses. Returns no names if no parenthesis follows.
    pub(crate) fn column_list(&mut self) -> Result<Vec<Ident>> {
        if !self.take_token(&Token::LParen) {
            return Ok(Vec::new());
        }
        let columns = self.list(Self::ident)?;
        self.expect_token(&Token::RParen)?;
        Ok(columns)
    }

    /// Consumes the tokens before the next comma or closing parenthesis that is outside further parentheses, and
    /// returns them.
    pub(crate) fn list_item(&mut self) -> Result<&'a [TokenWithSpan]> {
        let (start, mut depth) = (self.at, 0_usize);
        loop {
            match self.peek() {
                None => return Err(self.error()),
                Some(Token::Comma | Token::RParen) if depth == 0 => {
                    return Ok(&self.tokens[start..self.at]);
                }
                Some(Token::LParen) => depth += 1,
                Some(Token::RParen) => depth -= 1,
                Some(_) => {}
            }
            self.at += 1;
        }
    }

    /// Whether a query starts at the next token.
    pub(crate) fn starts_query(&self) -> bool {
        matches!(self.word(), Some("select" | "values" | "with" | "table"))
            || self.peek() == Some(&Token::LParen)
    }

    /// Whether a query, an INSERT, an UPDATE or a DELETE starts at the next token.
    pub(crate) fn starts_query_or_write(&self) -> bool {
        self.starts_query() || matches!(self.word(), Some("insert" | "update" | "delete"))
    }

    /// Parses a string literal.
    pub(crate) fn string(&mut self) -> Result<String> {
        let value = match self.peek() {
            Some(
                Token::SingleQuotedString(value)
                | Token::EscapedStringLiteral(value)
                | Token::UnicodeStringLiteral(value),
            ) => value.clone(),
            Some(Token::DollarQuotedString(value)) => value.value.clone(),
            _ => return Err(self.error()),
        };
        self.at += 1;
        Ok(value)
    }

    /// Parses an integer with an optional sign. Consumes nothing on failure.
    pub(crate) fn integer(&mut self) -> Result<i64> {
        let start = self.at;
        let negative = self.take_token(&Token::Minus);
        if !negative {
            self.take_token(&Token::Plus);
        }
        let value = match self.peek() {
            Some(Token::Number(digits, _)) => digits.parse::<i64>().ok(),
            _ => None,
        };
        let Some(value) = value else {
            let error = self.error();
            self.at = start;
            return Err(error);
        };
        self.at += 1;
        Ok(if negative { -value } else { value })
    }

    /// Returns a syntax error at the next token.
    pub(crate) fn error(&self) -> SqlError {
        syntax_error(self.tokens.get(self.at), self.positions)
    }

    /// Returns a "feature not supported" error at the next token.
    pub(crate) fn unsupported(&self, message: impl Into<String>) -> SqlError {
        SqlError::unsupported(message).at(self.position())
    }
}

/// The reserved words that delimit parts of the statements that this cursor parses. PostgreSQL's other reserved words
/// stay valid as names, for example of cursors and roles, because they are unambiguous there.
const RESERVED: [&str; 30] = [
    "all", "and", "as", "create", "default", "false", "fetch", "for", "from", "grant", "group",
    "having", "in", "into", "limit", "not", "null", "offset", "on", "or", "order", "select",
    "table", "to", "true", "union", "user", "using", "where", "with",
];

/// Whether a word is unquoted and reserved, and so cannot be a name.
fn is_reserved(word: &Word) -> bool {
    word.quote_style.is_none() && RESERVED.contains(&word.value.as_str())
}

/// Returns the syntax error at a token, or else at the end of the input.
pub(crate) fn syntax_error(token: Option<&TokenWithSpan>, positions: &Positions) -> SqlError {
    token.map_or_else(|| syntax_error_at_end(positions), |it| syntax_error_at(it, positions))
}

/// Returns the error `syntax error at or near "x"`.
pub(crate) fn syntax_error_at(token: &TokenWithSpan, positions: &Positions) -> SqlError {
    let text = positions.slice(token.span);
    error!(SYNTAX_ERROR, "syntax error at or near \"{text}\"")
        .at(positions.character(token.span.start))
}

/// Returns the error `syntax error at end of input`.
pub(crate) fn syntax_error_at_end(positions: &Positions) -> SqlError {
    error!(SYNTAX_ERROR, "syntax error at end of input").at(Some(positions.end()))
}
