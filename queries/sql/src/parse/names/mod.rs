//! Finds the keywords in a query or a write that are used as identifiers.
//!
//! PostgreSQL accepts nearly any keyword as an identifier where the grammar is unambiguous: `AS table`, `l.only`,
//! `SELECT 1 at`. `sqlparser` instead uses keyword lists that cover all its dialects. This pass therefore scans the
//! tokens first, tracks the current clause at each bracket level, and reports the words that must be quoted before
//! `sqlparser` sees them.

mod clause;
mod expression;

use rotabase_values::error::{Result, SqlError};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

use super::keyword::{is_keyword, is_name, word_of};
use super::position::Positions;
use super::token_cursor::syntax_error;

/// Returns the ascending offsets of the keywords that are used as identifiers. Ordinary identifiers need no quoting and
/// are omitted.
pub(super) fn names(tokens: &[TokenWithSpan], positions: &Positions) -> Result<Vec<usize>> {
    let mut walk = NameScanner {
        tokens,
        positions,
        at: 0,
        levels: vec![Level::new(Clause::Start)],
        names: vec![],
    };
    while walk.at < tokens.len() {
        walk.step()?;
    }
    Ok(walk.names)
}

/// The syntactic context of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Clause {
    /// The start of a query or a write.
    Start,
    /// The names and the queries of `WITH`.
    With,
    /// The names and the definitions of `WINDOW`.
    Windows,
    /// A select list or a `RETURNING` list.
    Targets,
    /// Tables and joins.
    From,
    /// A join condition, which more tables may follow.
    On,
    /// The expression of `FOR SYSTEM_TIME AS OF`, which an alias and more tables may follow.
    Instant,
    /// The table of an INSERT and its columns.
    Into,
    /// The column of a `SET` assignment. `Value` is its right-hand side.
    Set,
    Value,
    /// All other expressions.
    Expressions,
    /// A comma-separated list of names.
    Names,
    /// A column definition list: names with types.
    Definitions,
    /// The definition of a window before its frame.
    Window,
    /// A context with only keywords.
    Words,
}

/// The scanner's state at one bracket level.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is an independent scanner state")]
struct Level {
    clause: Clause,
    /// Whether an operand, or a table in `FROM`, has just ended.
    operand: bool,
    /// Whether the preceding table already has an alias.
    aliased: bool,
    /// Whether a query or a write started at this level, so that `FROM` introduces tables.
    query: bool,
    /// Whether the current table is the target of an UPDATE or DELETE. `set` is then a keyword, not an alias.
    changes: bool,
    /// The number of open `CASE` expressions.
    cases: usize,
    /// Whether the brackets as a whole are an operand.
    is_operand: bool,
}

impl Level {
    fn new(clause: Clause) -> Self {
        Self {
            clause,
            operand: false,
            aliased: false,
            query: false,
            changes: false,
            cases: 0,
            is_operand: true,
        }
    }

    /// Switches to another clause.
    fn enter_clause(&mut self, clause: Clause) {
        (self.clause, self.operand, self.aliased) = (clause, false, false);
    }
}

struct NameScanner<'a> {
    tokens: &'a [TokenWithSpan],
    positions: &'a Positions,
    at: usize,
    /// The top level, followed by one level per open bracket.
    levels: Vec<Level>,
    names: Vec<usize>,
}

impl<'a> NameScanner<'a> {
    fn token(&self, ahead: usize) -> Option<&'a Token> {
        self.tokens.get(self.at + ahead).map(|it| &it.token)
    }

    /// Returns the token at offset `ahead` if it is an unquoted word.
    fn word(&self, ahead: usize) -> Option<&'a str> {
        self.tokens.get(self.at + ahead).and_then(word_of)
    }

    /// Returns the token `back` positions earlier if it is an unquoted word.
    fn word_before(&self, back: usize) -> Option<&'a str> {
        self.at.checked_sub(back).and_then(|at| self.tokens.get(at)).and_then(word_of)
    }

    fn top(&mut self) -> &mut Level {
        if self.levels.is_empty() {
            // There are more closing than opening brackets. The parser reports that error later.
            self.levels.push(Level::new(Clause::Words));
        }
        self.levels.last_mut().expect("one was just pushed")
    }

    fn step(&mut self) -> Result<()> {
        match &self.tokens[self.at].token {
            Token::Word(Word { value, quote_style: None, .. }) => return self.on_word(value),
            Token::Word(_) => self.on_name(),
            Token::LParen | Token::LBracket => {
                let level = self.opened();
                self.levels.push(level);
            }
            Token::RParen | Token::RBracket => {
                let closed = self.levels.pop();
                self.top().operand = closed.is_none_or(|it| it.is_operand);
            }
            Token::Period => {
                // The token after a dot is a name, an asterisk or an operator.
                self.at += 1;
                if self.word(0).is_some() {
                    self.mark();
                }
                self.top().operand = true;
            }
            Token::Comma => {
                let level = self.top();
                (level.operand, level.aliased) = (false, false);
                level.clause = match level.clause {
                    Clause::On | Clause::Instant => Clause::From,
                    Clause::Value => Clause::Set,
                    other => other,
                };
            }
            Token::DoubleColon => {
                self.at += 1;
                self.skip_type();
                self.top().operand = true;
                return Ok(());
            }
            Token::Eq if self.top().clause == Clause::Set => self.top().enter_clause(Clause::Value),
            Token::Mul if !self.top().operand => self.top().operand = true,
            token => {
                let value =
                    is_string(token) || matches!(token, Token::Number(..) | Token::Placeholder(_));
                self.top().operand = value;
            }
        }
        self.at += 1;
        Ok(())
    }

    /// Handles a quoted identifier.
    fn on_name(&mut self) {
        let level = self.top();
        level.aliased |= level.operand;
        level.operand = true;
    }

    fn on_word(&mut self, word: &'a str) -> Result<()> {
        match self.top().clause {
            Clause::Start => self.begin(word)?,
            Clause::With | Clause::Windows => self.with_word(word)?,
            Clause::From => self.table_word(word)?,
            Clause::Into => self.target_word(word)?,
            Clause::Names | Clause::Set => self.name()?,
            Clause::Definitions => {
                if !self.top().operand {
                    self.name()?;
                }
            }
            Clause::Words => self.plain_word(word),
            Clause::Targets
            | Clause::Value
            | Clause::On
            | Clause::Instant
            | Clause::Expressions
            | Clause::Window => {
                self.expression_word(word)?;
            }
        }
        self.at += 1;
        Ok(())
    }

    /// Records the current word as an identifier, if it is a keyword of PostgreSQL or `sqlparser`.
    fn mark(&mut self) {
        let Some(TokenWithSpan { token: Token::Word(word), .. }) = self.tokens.get(self.at) else {
            return;
        };
        if word.quote_style.is_none()
            && (word.keyword != Keyword::NoKeyword || is_keyword(&word.value))
        {
            self.names.push(self.at);
        }
    }

    /// Handles a word that must be a column or table name. Fails if the word is reserved.
    fn name(&mut self) -> Result<()> {
        if self.word(0).is_some_and(|word| !is_name(word)) {
            return Err(self.error());
        }
        self.mark();
        self.top().operand = true;
        Ok(())
    }

    /// Returns a syntax error at the current token.
    fn error(&self) -> SqlError {
        syntax_error(self.tokens.get(self.at), self.positions)
    }

    /// Returns the initial state for the bracket that opens at the current token.
    fn opened(&mut self) -> Level {
        let begins = matches!(self.word(1), Some("select" | "table"))
            || self.word(1) == Some("with") && self.token(2) != Some(&Token::RParen)
            || self.word(1) == Some("values") && self.token(2) == Some(&Token::LParen);
        let before = self.word_before(1);
        // Distinguishes `name (column, ..)` from `(..) (SELECT ..)`.
        let named = self.at.checked_sub(1).is_some_and(|at| self.tokens[at].token != Token::RParen);
        let typed = matches!(self.token(2), Some(Token::Word(_)));
        let Level { clause, operand, aliased, .. } = *self.top();
        let (clause, is_operand) = match clause {
            Clause::With if matches!(before, Some("as" | "materialized")) => (Clause::Start, true),
            Clause::Windows if before == Some("as") => (Clause::Window, true),
            Clause::With | Clause::Windows if named => (Clause::Names, true),
            Clause::From if before == Some("using") && !begins => (Clause::Names, true),
            Clause::From if operand && (aliased || before == Some("as")) => {
                (if typed { Clause::Definitions } else { Clause::Names }, true)
            }
            _ if begins => (Clause::Start, true),
            Clause::Into | Clause::Set => (Clause::Names, true),
            Clause::From if !operand => (Clause::From, true),
            Clause::Start | Clause::With => (Clause::Start, true),
            _ if before == Some("over") => (Clause::Window, true),
            _ => {
                let distinct = before == Some("on") && self.word_before(2) == Some("distinct");
                (Clause::Expressions, !distinct && before != Some("operator"))
            }
        };
        Level { is_operand, ..Level::new(clause) }
    }
}

/// Whether a token is a string constant.
pub(super) fn is_string(token: &Token) -> bool {
    matches!(
        token,
        Token::SingleQuotedString(_)
            | Token::EscapedStringLiteral(_)
            | Token::UnicodeStringLiteral(_)
            | Token::DollarQuotedString(_)
            | Token::NationalStringLiteral(_)
            | Token::HexStringLiteral(_)
    )
}
