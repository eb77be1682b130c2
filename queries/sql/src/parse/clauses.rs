//! Rewrites the clauses that `sqlparser` has no syntax tree for into clauses that it has one for.
//!
//! | written | parsed as |
//! | --- | --- |
//! | `q AS (..) SEARCH DEPTH FIRST BY a, b SET s` | `q AS (..), "depth first" (a, b, s) AS (VALUES (0))` |
//! | `q AS (..) CYCLE a SET m TO x DEFAULT y USING p` | `q AS (..), "cycle" (a, m, p) AS (VALUES (x, y))` |
//! | `GROUP BY DISTINCT a` | `GROUP BY "distinct", a` |
//! | `GROUP BY ALL a` | `GROUP BY a` |
//! | `GROUPING SETS (GROUPING SETS (..))` | `GROUPING SETS ("grouping sets"(..))` |
//! | `GROUPING SETS (())` | `GROUPING SETS (rollup())`, which can be nested |
//! | `ROLLUP ((a)::date)`, also in `CUBE` and `GROUPING SETS` | `ROLLUP (((a)::date))` |
//! | `FETCH FIRST (x) ROWS ONLY` | `LIMIT ((x))` |
//! | `FETCH FIRST (x) ROWS WITH TIES` | `LIMIT "with ties" ((x))` |
//!
//! The quoted names carry [`MARK`](super::rewrite::MARK). This pass runs before names are classified.

use std::borrow::Cow;

use rotabase_values::error::Result;
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use super::keyword::{is_name, word_of};
use super::rewrite::{after_parentheses, marked};
use super::token_cursor::TokenCursor;

/// The name of the pseudo-CTE that encodes `SEARCH BREADTH FIRST`.
pub(crate) const BREADTH_FIRST: &str = "breadth first";
/// The name of the pseudo-CTE that encodes `SEARCH DEPTH FIRST`.
const DEPTH_FIRST: &str = "depth first";
/// The name of the pseudo-CTE that encodes `CYCLE`.
pub(crate) const CYCLE: &str = "cycle";
/// The marker that represents `DISTINCT` as the first item of a `GROUP BY`.
pub(crate) const DISTINCT_SETS: &str = "distinct";
/// The function that represents a nested `GROUPING SETS`.
pub(crate) const NESTED_SETS: &str = "grouping sets";
/// The prefix of a `LIMIT` expression that represents `WITH TIES`.
pub(crate) const WITH_TIES: &str = "with ties";

/// The construct that an open parenthesis belongs to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Parenthesis {
    /// The body of a CTE: the parenthesis follows `AS` or `MATERIALIZED`.
    WithQuery,
    GroupingSets,
    RollupOrCube,
    /// An added parenthesis, which ends with the grouping item that it encloses.
    GroupingItem,
    /// An added parenthesis around the count of `FETCH FIRST`, with its offset in the output.
    RowCount(usize),
    Other,
}

struct Rewriter<'a> {
    cursor: TokenCursor<'a>,
    out: Vec<TokenWithSpan>,
    open: Vec<Parenthesis>,
}

/// Rewrites the clauses that `sqlparser` cannot represent, such as `SEARCH` and `CYCLE`, in the tokens of a query or a
/// writing statement. Borrows the tokens unchanged if they contain no keyword of such a clause.
pub(super) fn rewrite_clauses<'a>(cursor: &TokenCursor<'a>) -> Result<Cow<'a, [TokenWithSpan]>> {
    let tokens = cursor.rest();
    let mut words = tokens.iter().filter_map(word_of);
    if !words.any(|word| matches!(word, "search" | "cycle" | "group" | "fetch")) {
        return Ok(Cow::Borrowed(tokens));
    }
    let cursor = cursor.over(tokens);
    let mut rewriter = Rewriter { cursor, out: Vec::with_capacity(tokens.len()), open: Vec::new() };
    while !rewriter.cursor.at_end() {
        rewriter.step()?;
    }
    Ok(Cow::Owned(rewriter.out))
}

impl Rewriter<'_> {
    fn step(&mut self) -> Result<()> {
        match (self.cursor.peek(), self.cursor.word(), self.cursor.word_nth(1)) {
            (Some(Token::Comma | Token::RParen), ..)
                if self.open.last() == Some(&Parenthesis::GroupingItem) =>
            {
                self.open.pop();
                self.push(Token::RParen, self.span());
            }
            (Some(Token::LParen | Token::LBracket), ..) => {
                if self.is_empty_set() {
                    self.push(word("rollup"), self.span());
                } else if self.begins_longer_item() {
                    self.open.push(Parenthesis::GroupingItem);
                    self.push(Token::LParen, self.span());
                }
                self.open.push(match self.out.last().and_then(word_of) {
                    Some("as" | "materialized") => Parenthesis::WithQuery,
                    Some("rollup" | "cube") => Parenthesis::RollupOrCube,
                    _ => Parenthesis::Other,
                });
                self.copy(1);
            }
            (Some(Token::RParen | Token::RBracket), ..) => {
                self.copy(1);
                if self.open.pop() == Some(Parenthesis::WithQuery) {
                    self.search()?;
                    self.cycle()?;
                }
            }
            (_, Some("group"), Some("by")) => self.group_by(),
            (_, Some("grouping"), Some("sets"))
                if self.cursor.peek_nth(2) == Some(&Token::LParen) =>
            {
                if self.open.last() == Some(&Parenthesis::GroupingSets) {
                    self.push(marked(NESTED_SETS.to_owned()), self.span());
                    self.cursor.take_all(&["grouping", "sets"]);
                } else {
                    self.copy(2);
                }
                self.copy(1);
                self.open.push(Parenthesis::GroupingSets);
            }
            (_, Some("fetch"), Some("first" | "next")) if self.has_computed_count() => {
                self.push(word("limit"), self.span());
                self.cursor.advance();
                self.cursor.advance();
                self.open.push(Parenthesis::RowCount(self.out.len()));
                self.push(Token::LParen, self.span());
            }
            (_, Some("row" | "rows"), _)
                if let Some(&Parenthesis::RowCount(start)) = self.open.last() =>
            {
                self.end_row_count(start)?;
            }
            _ => self.copy(1),
        }
        Ok(())
    }

    /// Whether a grouping item begins with this parenthesis and continues after its end. `sqlparser` would take the
    /// parentheses for the whole item.
    fn begins_longer_item(&self) -> bool {
        matches!(self.open.last(), Some(Parenthesis::GroupingSets | Parenthesis::RollupOrCube))
            && self.out.last().is_some_and(|it| matches!(it.token, Token::LParen | Token::Comma))
            && after_parentheses(self.cursor.rest())
                .is_some_and(|it| !matches!(it.token, Token::RParen | Token::Comma))
    }

    fn span(&self) -> Span {
        self.cursor.rest().first().map_or(Span::empty(), |token| token.span)
    }

    fn push(&mut self, token: Token, span: Span) {
        self.out.push(TokenWithSpan { token, span });
    }

    fn copy(&mut self, count: usize) {
        for _ in 0..count {
            self.out.extend(self.cursor.rest().first().cloned());
            self.cursor.advance();
        }
    }

    /// Whether the token at an offset from the cursor can be the name of a column.
    fn is_name(&self, ahead: usize) -> bool {
        matches!(self.cursor.peek_nth(ahead), Some(Token::Word(_)))
            && self.cursor.word_nth(ahead).is_none_or(is_name)
    }

    fn copy_name(&mut self) -> Result<()> {
        if !self.is_name(0) {
            return Err(self.cursor.error());
        }
        self.copy(1);
        Ok(())
    }

    /// Whether the cursor is at the `()` of a list of grouping sets.
    fn is_empty_set(&self) -> bool {
        self.open.last() == Some(&Parenthesis::GroupingSets)
            && self.cursor.peek_nth(1) == Some(&Token::RParen)
            && self.out.last().is_some_and(|it| matches!(it.token, Token::LParen | Token::Comma))
    }

    /// Whether the cursor is at a `FETCH FIRST` whose count is more than the constant or parameter that `sqlparser`
    /// accepts.
    fn has_computed_count(&self) -> bool {
        let is_column = self.out.last().is_some_and(|it| it.token == Token::Period);
        !is_column
            && !matches!(self.cursor.word_nth(2), Some("row" | "rows" | "null"))
            && matches!(
                self.cursor.peek_nth(2),
                Some(Token::LParen | Token::Plus | Token::Minus | Token::Word(_))
            )
    }

    /// Consumes `ROWS ONLY` or `ROWS WITH TIES` after the count that begins at the output offset `start`.
    fn end_row_count(&mut self, start: usize) -> Result<()> {
        self.open.pop();
        self.push(Token::RParen, self.span());
        self.cursor.advance();

        if self.cursor.take_all(&["with", "ties"]) {
            let span = self.out[start].span;
            self.out.insert(start, TokenWithSpan { token: marked(WITH_TIES.to_owned()), span });
            return Ok(());
        }
        self.cursor.expect("only")
    }

    fn group_by(&mut self) {
        self.copy(2);
        let span = self.span();
        if self.cursor.take("distinct") {
            self.push(marked(DISTINCT_SETS.to_owned()), span);
            self.push(Token::Comma, span);
        } else {
            self.cursor.take("all");
        }
    }

    fn search(&mut self) -> Result<()> {
        let span = self.span();
        if !self.cursor.take("search") {
            return Ok(());
        }
        let name = match self.cursor.take_one_of(&["depth", "breadth"]) {
            Some("depth") => DEPTH_FIRST,
            Some(_) => BREADTH_FIRST,
            None => return Err(self.cursor.error()),
        };
        self.cursor.expect("first")?;
        self.cursor.expect("by")?;
        self.column_list(name, span)?;
        let unused = TokenWithSpan { token: Token::Number("0".to_owned(), false), span };
        self.finish_query(vec![unused], span);
        Ok(())
    }

    fn cycle(&mut self) -> Result<()> {
        let span = self.span();
        if !self.cursor.take("cycle") {
            return Ok(());
        }
        self.column_list(CYCLE, span)?;
        let spanned = |token| TokenWithSpan { token, span };
        let mut marks = Vec::new();
        if self.cursor.take("to") {
            self.take_constant("default", &mut marks)?;
            marks.push(spanned(Token::Comma));
            self.take_constant("using", &mut marks)?;
        } else {
            marks.extend([word("true"), Token::Comma, word("false")].map(spanned));
            self.cursor.expect("using")?;
        }
        self.push(Token::Comma, span);
        self.copy_name()?;
        self.finish_query(marks, span);
        Ok(())
    }

    /// Turns `a, b SET c` into `, "name" (a, b, c`.
    fn column_list(&mut self, name: &str, span: Span) -> Result<()> {
        for token in [Token::Comma, marked(name.to_owned()), Token::LParen] {
            self.push(token, span);
        }
        self.copy_name()?;
        while self.cursor.peek() == Some(&Token::Comma) {
            self.copy(1);
            self.copy_name()?;
        }
        self.cursor.expect("set")?;
        self.push(Token::Comma, span);
        self.copy_name()
    }

    /// Moves the tokens before the word `end` to `into`, and consumes that word.
    fn take_constant(&mut self, end: &str, into: &mut Vec<TokenWithSpan>) -> Result<()> {
        while !self.cursor.take(end) {
            let Some(token) = self.cursor.rest().first() else { return Err(self.cursor.error()) };
            into.push(token.clone());
            self.cursor.advance();
        }
        Ok(())
    }

    /// Appends `) AS (VALUES (values))`.
    fn finish_query(&mut self, values: Vec<TokenWithSpan>, span: Span) {
        for token in [Token::RParen, word("as"), Token::LParen, word("values"), Token::LParen] {
            self.push(token, span);
        }
        self.out.extend(values);
        self.push(Token::RParen, span);
        self.push(Token::RParen, span);
    }
}

/// An unquoted word in lower case, as the lexer produces it.
fn word(text: &str) -> Token {
    Token::make_word(text, None)
}
