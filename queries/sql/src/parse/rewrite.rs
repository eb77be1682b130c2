//! Rewrites PostgreSQL syntax that `sqlparser` cannot parse into tokens that it can.
//!
//! | written | parsed as |
//! | --- | --- |
//! | `TABLE t` | `SELECT * FROM t` |
//! | `ROWS FROM (f(..), g(..))` | a function named [`ROWS_FROM`] |
//! | `TRIM(LEADING FROM x)` | `TRIM(LEADING x)` |
//! | `TRIM(LEADING x, y)` | `ltrim(x, y)` |
//! | `BETWEEN ASYMMETRIC`, `LIKE SOME` | `BETWEEN`, `LIKE ANY` |
//! | `SUBSTRING(x SIMILAR y ESCAPE z)` | `SUBSTRING(x, y, z)` |
//! | `json_to_record(..) AS (a int)` | `json_to_record(..) AS json_to_record(a int)` |
//! | `ONLY t` | `t`: there is no inheritance |
//! | `IN (VALUES ..)`, `ANY (VALUES ..)` | `IN (SELECT * FROM (VALUES ..) AS ..)` |
//! | `IN ((SELECT ..), ..)` | `IN ("list item" (SELECT ..), ..)`, with the prefix [`LIST_ITEM`] |
//! | `OVER (.. EXCLUDE TIES)` | `OVER ("exclude ties" ..)`, a window name that starts with [`EXCLUDE`] |
//! | `BETWEEN 'x'::interval PRECEDING` | `BETWEEN ('x'::interval) PRECEDING` |
//! | `x.*`, `(x).*` | `x."*"`, `(x)."*"`, a field named [`ALL_FIELDS`] |
//! | `FOR NO KEY UPDATE OF a, b` | `FOR UPDATE OF a FOR UPDATE OF b` |
//! | `SELECT WHERE ..` | `SELECT "nothing" WHERE ..`, a placeholder column named [`NOTHING`] |
//!
//! Names that encode syntax are quoted with [`MARK`], so they cannot collide with the user's names.

use rotabase_values::error::{Result, SqlError};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Span, Token, TokenWithSpan, Word};

use super::keyword::{ends_list, word_of};
use super::position::Positions;

/// The quote character of generated names that encode syntax. `sqlparser` can print it, and PostgreSQL identifiers are
/// never quoted with it.
pub(crate) const MARK: char = '`';
/// The function name that encodes `ROWS FROM`.
pub(crate) const ROWS_FROM: &str = "rows from";
/// The prefix of a window name that encodes a frame exclusion. It is followed by the exclusion, a space and the base
/// window's name.
pub(crate) const EXCLUDE: &str = "exclude ";
/// The maximum length in tokens of a window frame offset that starts with a string literal.
const FRAME_OFFSET_TOKENS_MAX: usize = 64;
/// The placeholder column that encodes an empty select list.
pub(crate) const NOTHING: &str = "nothing";
/// The prefix of an `IN` list that begins with a subquery. Without it, `sqlparser` expects only that subquery.
pub(super) const LIST_ITEM: &str = "list item";
/// The field name that encodes the `*` of `x.*`.
pub(crate) const ALL_FIELDS: &str = "*";

/// Rewrites the tokens of a query or a write. `names` holds the sorted offsets of the keywords that are used as
/// identifiers, which get quoted.
pub(crate) fn rewrite(
    tokens: &[TokenWithSpan],
    names: &[usize],
    positions: &Positions,
) -> Result<Vec<TokenWithSpan>> {
    let mut rewriter = Rewriter {
        tokens,
        names,
        at: 0,
        out: Vec::with_capacity(tokens.len() + 8),
        closers: Vec::new(),
        similar: Vec::new(),
        closed: None,
    };
    while rewriter.at < tokens.len() {
        rewriter.step(positions)?;
    }
    Ok(rewriter.out)
}

struct Rewriter<'a> {
    tokens: &'a [TokenWithSpan],
    /// The offsets of the remaining keywords that are used as identifiers.
    names: &'a [usize],
    at: usize,
    out: Vec<TokenWithSpan>,
    /// For each open bracket, its offset in `out` and whether it encloses a rewritten `VALUES`.
    closers: Vec<(usize, bool)>,
    /// The offset in `out` of the opening bracket that was closed most recently.
    closed: Option<usize>,
    /// The offsets in `out` of the open brackets of `SUBSTRING` calls with `SIMILAR`.
    similar: Vec<usize>,
}

impl Rewriter<'_> {
    fn word(&self, ahead: usize) -> Option<&str> {
        let place = self.at + ahead;
        word_of(self.tokens.get(place)?).filter(|_| self.names.binary_search(&place).is_err())
    }

    fn previous(&self) -> Option<&str> {
        self.out.last().and_then(word_of)
    }

    fn is_paren(&self, ahead: usize) -> bool {
        self.tokens.get(self.at + ahead).is_some_and(|it| it.token == Token::LParen)
    }

    fn push(&mut self, token: Token) {
        let span = self.tokens[self.at].span;
        self.out.push(TokenWithSpan { token, span });
    }

    /// Copies the next token to the output, or rewrites the construct that starts with it.
    fn step(&mut self, positions: &Positions) -> Result<()> {
        match &self.tokens[self.at].token {
            Token::LParen | Token::LBracket => self.open(),
            Token::RParen | Token::RBracket => self.close(),
            Token::Mul if self.out.last().is_some_and(|it| it.token == Token::Period) => {
                self.push(marked(ALL_FIELDS.to_owned()));
                self.at += 1;
            }
            Token::SingleQuotedString(_) => match self.frame_offset() {
                Some(length) => {
                    self.push(Token::LParen);
                    self.copy(length);
                    self.at -= 1;
                    self.push(Token::RParen);
                    self.at += 1;
                }
                None => self.copy(1),
            },
            Token::Word(word) if word.quote_style.is_none() => return self.keyword(positions),
            _ => self.copy(1),
        }
        Ok(())
    }

    /// Returns the length in tokens of the frame offset that starts with the current string literal, if there is one.
    /// `sqlparser` would parse that literal as an interval.
    fn frame_offset(&self) -> Option<usize> {
        if !matches!(self.previous(), Some("between" | "and" | "rows" | "range" | "groups")) {
            return None;
        }
        let mut depth = 0_usize;
        for ahead in 1..FRAME_OFFSET_TOKENS_MAX {
            match &self.tokens.get(self.at + ahead)?.token {
                Token::LParen => depth += 1,
                Token::RParen => depth = depth.checked_sub(1)?,
                Token::Comma | Token::SemiColon if depth == 0 => return None,
                _ if depth == 0 && matches!(self.word(ahead), Some("preceding" | "following")) => {
                    return Some(ahead);
                }
                _ => {}
            }
        }
        None
    }

    fn copy(&mut self, count: usize) {
        let start = self.out.len();
        self.out.extend_from_slice(&self.tokens[self.at..self.at + count]);
        while let Some((name, rest)) = self.names.split_first()
            && *name < self.at + count
        {
            if let Some(TokenWithSpan { token: Token::Word(word), .. }) =
                name.checked_sub(self.at).and_then(|ahead| self.out.get_mut(start + ahead))
            {
                (word.quote_style, word.keyword) = (Some('"'), Keyword::NoKeyword);
            }
            self.names = rest;
        }
        self.at += count;
    }

    fn open(&mut self) {
        let values = self.word(1) == Some("values")
            && matches!(self.previous(), Some("in" | "any" | "some" | "all" | "exists" | "array"));
        let is_list = self.previous() == Some("in") && self.begins_list_with_query();
        self.closers.push((self.out.len(), values));
        self.copy(1);
        if is_list {
            self.push(marked(LIST_ITEM.to_owned()));
        }
        if values {
            for token in [keyword("select"), Token::Mul, keyword("from"), Token::LParen] {
                self.push(token);
            }
        }
    }

    /// Whether the current parenthesis begins with a parenthesized query, and is not itself a query.
    fn begins_list_with_query(&self) -> bool {
        let continues_query = |next: &TokenWithSpan| {
            next.token == Token::RParen
                || matches!(
                    word_of(next),
                    Some(
                        "union"
                            | "intersect"
                            | "except"
                            | "order"
                            | "limit"
                            | "offset"
                            | "fetch"
                            | "for"
                    )
                )
        };
        let depth = (1..self.tokens.len()).take_while(|ahead| self.is_paren(*ahead)).count();
        depth > 0
            && matches!(self.word(depth + 1), Some("select" | "values" | "with" | "table"))
            && after_parentheses(&self.tokens[self.at + 1..]).is_some_and(|it| !continues_query(it))
    }

    fn close(&mut self) {
        let closer = self.closers.pop();
        self.closed = closer.map(|it| it.0);
        if let Some((_, true)) = closer {
            self.push(Token::RParen);
            self.push(keyword("as"));
            self.push(Token::Word(Word {
                value: "*VALUES*".to_owned(),
                quote_style: Some('"'),
                keyword: Keyword::NoKeyword,
            }));
        }
        self.copy(1);
    }

    /// Whether the output ends with the `INTO TEMP` of a SELECT, after which `TABLE` is optional.
    fn follows_select_into(&self) -> bool {
        let [.., before, into, temp] = self.out.as_slice() else { return false };
        word_of(before) != Some("insert")
            && word_of(into) == Some("into")
            && matches!(word_of(temp), Some("temp" | "temporary"))
    }

    fn keyword(&mut self, positions: &Positions) -> Result<()> {
        match self.word(0).unwrap_or_default() {
            "table" if self.follows_select_into() => self.at += 1,
            "table" => {
                for token in [keyword("select"), Token::Mul, keyword("from")] {
                    self.push(token);
                }
                self.at += 1;
            }
            "select" => {
                self.copy(1);
                self.at += usize::from(self.word(0) == Some("all"));
                if self.ends_list() {
                    let span = self.out.last().map_or(Span::empty(), |select| select.span);
                    self.out.push(TokenWithSpan { token: marked(NOTHING.to_owned()), span });
                }
            }
            "rows" if self.word(1) == Some("from") && self.is_paren(2) => {
                self.push(marked(ROWS_FROM.to_owned()));
                self.at += 2;
            }
            // TRIM(LEADING FROM x) trims spaces, and so does TRIM(FROM x).
            "from" if self.begins_trim() => self.at += 1,
            "similar" if self.word(1) != Some("to") && self.begins_similar() => {
                self.similar.extend(self.closers.last().map(|it| it.0));
                self.push(Token::Comma);
                self.at += 1;
            }
            "escape" if self.ends_similar() => {
                self.similar.pop();
                self.push(Token::Comma);
                self.at += 1;
            }
            // A column definition list without an alias: the function's name is the alias.
            "as" if self.defines_columns() => {
                self.copy(1);
                let closed = self.closed.and_then(|at| self.out.get(at.checked_sub(1)?));
                self.out.extend(closed.cloned());
            }
            "only" if !matches!(self.previous(), Some("row" | "rows")) => self.at += 1,
            "asymmetric" if self.previous() == Some("between") => self.at += 1,
            "some" if matches!(self.previous(), Some("like" | "ilike")) => {
                self.push(keyword("any"));
                self.at += 1;
            }
            "trim" if self.is_one_sided_trim_of_list() => {
                let name = if self.word(2) == Some("leading") { "ltrim" } else { "rtrim" };
                self.push(marked(name.to_owned()));
                self.at += 1;
                self.open();
                self.at += 1 + usize::from(self.word(1) == Some("from"));
            }
            "exclude" => self.exclusion(),
            "for" => match self.lock() {
                Some((strength, words)) => self.locking(strength, words),
                None => self.copy(1),
            },
            "overriding"
                if matches!(self.word(1), Some("system" | "user"))
                    && self.word(2) == Some("value") =>
            {
                let position = positions.character(self.tokens[self.at].span.start);
                return Err(SqlError::unsupported("OVERRIDING is not supported").at(position));
            }
            _ => self.copy(1),
        }
        Ok(())
    }

    /// Whether the select list is empty: the current token starts a clause or ends the query.
    fn ends_list(&self) -> bool {
        match self.tokens.get(self.at).map(|it| &it.token) {
            None | Some(Token::RParen) => true,
            Some(Token::Word(_)) => self.word(0).is_some_and(ends_list),
            _ => false,
        }
    }

    /// Whether an `AS` comes between a function's arguments and a bracket with column definitions.
    fn defines_columns(&self) -> bool {
        let closed = self.out.last().is_some_and(|it| it.token == Token::RParen);
        let name = self.closed.and_then(|at| self.out.get(at.checked_sub(1)?)).and_then(word_of);
        let query = ["select", "values", "with", "table", "insert", "update", "delete", "merge"];
        closed
            && name.is_some_and(|name| name.starts_with("json"))
            && self.is_paren(1)
            && self.word(2).is_some_and(|word| !query.contains(&word))
    }

    /// Whether the current token is directly inside the parentheses of a `SUBSTRING`.
    fn begins_similar(&self) -> bool {
        let open = self.closers.last().and_then(|it| it.0.checked_sub(1));
        open.and_then(|at| self.out.get(at)).and_then(word_of) == Some("substring")
    }

    /// Whether the current `ESCAPE` belongs to a `SIMILAR` in the same parentheses.
    fn ends_similar(&self) -> bool {
        self.similar.last().is_some_and(|it| Some(*it) == self.closers.last().map(|it| it.0))
    }

    /// Whether `TRIM(LEADING x, y)` or `TRIM(TRAILING FROM x, y)` begins here. `sqlparser` would trim both sides.
    fn is_one_sided_trim_of_list(&self) -> bool {
        if !self.is_paren(1) || !matches!(self.word(2), Some("leading" | "trailing")) {
            return false;
        }
        let mut depth = 0_usize;
        for token in &self.tokens[self.at + 3..] {
            match token.token {
                Token::Comma if depth == 0 => return true,
                Token::RParen | Token::RBracket if depth == 0 => break,
                Token::RParen | Token::RBracket => depth -= 1,
                Token::LParen | Token::LBracket => depth += 1,
                _ => {}
            }
        }
        false
    }

    /// Whether the current `FROM` is in a `TRIM` that omits the characters to trim.
    fn begins_trim(&self) -> bool {
        let word_before = |back: usize| {
            self.out.len().checked_sub(back).and_then(|at| self.out.get(at)).and_then(word_of)
        };
        let opened = self.out.last().is_some_and(|it| it.token == Token::LParen);
        opened && word_before(2) == Some("trim")
            || matches!(word_before(1), Some("leading" | "trailing" | "both"))
                && word_before(3) == Some("trim")
    }

    /// Recognises a locking clause at the current token. Returns the strength that it maps to, "update" or "share", and
    /// its length in words.
    fn lock(&self) -> Option<(&'static str, usize)> {
        match (self.word(1)?, self.word(2), self.word(3)) {
            ("update", ..) => Some(("update", 2)),
            ("share", ..) => Some(("share", 2)),
            ("no", Some("key"), Some("update")) => Some(("update", 4)),
            ("key", Some("share"), _) => Some(("share", 3)),
            _ => None,
        }
    }

    /// Rewrites a locking clause, splitting `OF a, b` into one clause per table.
    fn locking(&mut self, strength: &str, words: usize) {
        self.push(keyword("for"));
        self.push(keyword(strength));
        self.at += words;
        if self.word(0) != Some("of") {
            return;
        }
        self.copy(1);
        while let Some(TokenWithSpan { token, .. }) = self.tokens.get(self.at) {
            match token {
                Token::Comma => {
                    for word in ["for", strength, "of"] {
                        self.push(keyword(word));
                    }
                    self.at += 1;
                }
                Token::Period => self.copy(1),
                Token::Word(_)
                    if !matches!(self.word(0), Some("nowait" | "skip" | "for" | "limit")) =>
                {
                    self.copy(1);
                }
                _ => return,
            }
        }
    }

    /// Encodes a frame's `EXCLUDE` option in the name of its window.
    fn exclusion(&mut self) {
        let (words, count) = match (self.word(1), self.word(2)) {
            (Some("current"), Some("row")) => ("current", 3),
            (Some("no"), Some("others")) => ("no", 3),
            (Some("group"), _) => ("group", 2),
            (Some("ties"), _) => ("ties", 2),
            _ => return self.copy(1),
        };
        let Some(&(open, _)) = self.closers.last() else { return self.copy(1) };
        let base = match self.out.get(open + 1).map(|it| (word_of(it), &it.token)) {
            Some((Some("partition" | "order" | "rows" | "range" | "groups"), _)) => None,
            Some((_, Token::Word(name))) => Some(name.value.clone()),
            _ => None,
        };
        let name = format!("{EXCLUDE}{words} {}", base.as_deref().unwrap_or_default());
        let span = self.tokens[self.at].span;
        let token = TokenWithSpan { token: marked(name), span };
        if base.is_some() {
            self.out[open + 1] = token;
        } else {
            self.out.insert(open + 1, token);
        }
        self.at += count;
    }
}

/// Returns the token after the parentheses with which `tokens` begin.
pub(super) fn after_parentheses(tokens: &[TokenWithSpan]) -> Option<&TokenWithSpan> {
    let mut depth = 0_isize;
    let end = tokens.iter().position(|it| {
        depth += isize::from(it.token == Token::LParen) - isize::from(it.token == Token::RParen);
        depth == 0
    })?;
    tokens.get(end + 1)
}

fn keyword(word: &str) -> Token {
    Token::make_keyword(word)
}

pub(super) fn marked(value: String) -> Token {
    Token::Word(Word { value, quote_style: Some(MARK), keyword: Keyword::NoKeyword })
}
