//! The part of the identifier scan that handles words in expressions and column labels in select lists.

use rotabase_values::error::Result;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

use super::clause::is_join;
use super::{Clause, NameScanner, is_string};
use crate::parse::keyword::{ends_list, is_bare_label, is_keyword, is_name};

impl<'a> NameScanner<'a> {
    /// Handles a word in or between expressions.
    pub(super) fn expression_word(&mut self, word: &'a str) -> Result<()> {
        if self.top().operand {
            return self.word_after_operand(word);
        }
        let clause = self.top().clause;
        match word {
            "distinct" if self.word(1) == Some("on") => {}
            "case" | "distinct" | "not" if self.ends_target() => {
                self.at += 1;
                return Err(self.error());
            }
            "case" => self.top().cases += 1,
            "end" if self.top().cases > 0 => self.end_case(),
            "grouping" if self.word(1) == Some("sets") => self.at += 1,
            "current" if self.word(1) == Some("of") => self.at += 1,
            "partition" if clause == Clause::Window && self.is_opened() => {
                self.at += 1;
                if self.word(0) != Some("by") {
                    return Err(self.error());
                }
            }
            "rows" | "range" | "groups" if clause == Clause::Window && self.is_opened() => {
                self.top().enter_clause(Clause::Words);
            }
            // `leading` is a column of `rotabase.shards`. PostgreSQL would require quotes.
            "leading" if !self.is_opened() => self.operand(),
            "do" | "end" | "returning" => return Err(self.error()),
            _ if self.word_before(1) == Some("by") && !is_name(word) && is_clause(word) => {
                return Err(self.error());
            }
            "null" | "true" | "false" | "default" | "user" | "current_catalog" | "current_date"
            | "current_role" | "current_schema" | "current_time" | "current_timestamp"
            | "current_user" | "localtime" | "localtimestamp" | "session_user" => {
                self.top().operand = true;
            }
            _ if is_name(word) => self.operand(),
            _ if self.clause(word) || self.may_begin(word) => {}
            _ => return Err(self.error()),
        }
        Ok(())
    }

    /// Whether the previous token is an opening parenthesis.
    fn is_opened(&self) -> bool {
        self.at.checked_sub(1).is_some_and(|at| self.tokens[at].token == Token::LParen)
    }

    /// Whether a reserved word may appear where an operand is expected.
    fn may_begin(&self, word: &str) -> bool {
        let (before, opened) = (self.word_before(1), self.is_opened());
        // Functions and constructs with call syntax may have reserved names.
        self.token(1) == Some(&Token::LParen)
            || match word {
                "all" => opened || matches!(before, Some("select" | "limit")),
                "array" => self.token(1) == Some(&Token::LBracket),
                "both" | "leading" | "trailing" => opened,
                "distinct" => opened || before == Some("select"),
                "from" => opened || matches!(before, Some("both" | "leading" | "trailing")),
                "on" => before == Some("distinct"),
                "asymmetric" | "symmetric" => before == Some("between"),
                "to" => before == Some("similar"),
                "when" => before == Some("case"),
                "not" | "variadic" => true,
                _ => false,
            }
    }

    /// Handles a word that starts an operand: a column, a function name, or the type of a typed literal.
    fn operand(&mut self) {
        let field = self.word_before(2) == Some("extract") && self.word(1) == Some("from");
        match self.token(1) {
            Some(Token::LParen) => {
                if self.is_foreign_call() {
                    self.mark();
                }
            }
            Some(token) if is_string(token) => return,
            _ if field => {}
            _ => {
                let start = self.at;
                self.skip_type();
                // `timestamp with time zone '..'` is a typed literal, not a column.
                let is_type = self.at > start + 1 && self.token(0).is_some_and(is_string);
                if is_type {
                    self.at -= 1;
                    return;
                }
                self.at = start;
                self.mark();
            }
        }
        self.top().operand = true;
    }

    /// Whether the current word is special syntax in another dialect, such as `TRY_CAST`, but an ordinary function name
    /// in PostgreSQL.
    fn is_foreign_call(&self) -> bool {
        let Some(TokenWithSpan { token: Token::Word(Word { value, keyword, .. }), .. }) =
            self.tokens.get(self.at)
        else {
            return false;
        };
        let foreign = [
            Keyword::CONVERT,
            Keyword::TRY_CONVERT,
            Keyword::TRY_CAST,
            Keyword::SAFE_CAST,
            Keyword::STRUCT,
        ];
        foreign.contains(keyword) && !is_keyword(value)
    }

    /// Skips a type name, which may have several words, as `double precision` does.
    pub(super) fn skip_type(&mut self) {
        let first = self.word(0);
        self.at += 1;
        if matches!(
            (first, self.word(0)),
            (Some("double"), Some("precision"))
                | (Some("bit" | "char" | "character" | "nchar"), Some("varying"))
        ) {
            self.at += 1;
        } else if matches!(first, Some("time" | "timestamp"))
            && matches!(self.word(0), Some("with" | "without"))
            && self.word(1) == Some("time")
        {
            self.at += 3;
        }
    }

    fn end_case(&mut self) {
        let level = self.top();
        (level.cases, level.operand) = (level.cases.saturating_sub(1), true);
    }

    /// Handles a word after an operand: a column label, an operator or the start of the next clause.
    fn word_after_operand(&mut self, word: &'a str) -> Result<()> {
        let clause = self.top().clause;
        if clause == Clause::Targets && self.top().cases == 0 {
            if word == "as" {
                self.at += 1;
                self.mark();
                return Ok(());
            }
            let ordered = word == "within" && self.word(1) == Some("group");
            if !ordered && self.ends_target() && self.label(word)? {
                return Ok(());
            }
        }
        if clause == Clause::Instant && word != "at" && !self.is_unit(word) {
            // The `AS OF` expression has ended. The table's alias, a join or another clause follows.
            (self.top().clause, self.top().operand) = (Clause::From, true);
            return self.table_word(word);
        }
        match word {
            "end" => self.end_case(),
            // The type of a cast.
            "as" => {
                self.at += 1;
                self.skip_type();
                self.at -= 1;
            }
            "is" => {
                self.at += usize::from(self.word(1) == Some("not"));
                let distinct = self.word(1) == Some("distinct") && self.word(2) == Some("from");
                self.at += if distinct { 2 } else { 1 };
                self.top().operand = !distinct;
            }
            "not" => {
                self.at += 1;
                self.top().operand = false;
            }
            "at" if self.word(1) == Some("time") => {
                self.at += 2;
                self.top().operand = false;
            }
            // The `WITH TIME ZONE` after a precision, as in `time(3) with time zone`.
            "with" | "without" if self.word(1) == Some("time") => self.at += 2,
            "collate" | "over" => {
                if self.word(1).is_some() {
                    self.at += 1;
                    self.mark();
                }
            }
            "within" => self.at += usize::from(self.word(1) == Some("group")),
            "rows" | "range" | "groups" if clause == Clause::Window => {
                self.top().enter_clause(Clause::Words);
            }
            "on" if clause == Clause::On => self.top().operand = false,
            _ if clause == Clause::On && is_join(word) => self.top().enter_clause(Clause::From),
            // Skip the operator of `ORDER BY .. USING`, or the last field of an interval.
            "using" | "to" if self.token(1) != Some(&Token::LParen) => self.at += 1,
            "similar" => {
                self.at += usize::from(self.word(1) == Some("to"));
                self.top().operand = false;
            }
            "and" | "or" | "in" | "like" | "ilike" | "between" | "overlaps" | "escape" | "when"
            | "then" | "else" | "placing" => self.top().operand = false,
            _ => {
                // `FROM` and `FOR` also separate the arguments of calls such as `SUBSTRING`.
                if !self.clause(word) && matches!(word, "from" | "for") {
                    self.top().operand = false;
                }
            }
        }
        Ok(())
    }

    /// Whether the current word is the last token of a select-list entry.
    fn ends_target(&self) -> bool {
        match self.token(1) {
            None | Some(Token::Comma | Token::RParen | Token::SemiColon) => true,
            Some(Token::Word(Word { value, quote_style: None, .. })) => {
                ends_list(value) || matches!(value.as_str(), "into" | "returning" | "on")
            }
            _ => false,
        }
    }

    /// Handles the last word of a select-list entry, and returns whether it is a column label. It is not if it ends an
    /// interval or is `ISNULL` or `NOTNULL`.
    fn label(&mut self, word: &str) -> Result<bool> {
        if is_bare_label(word) {
            self.mark();
            return Ok(true);
        }
        if self.is_unit(word) || matches!(word, "isnull" | "notnull") {
            return Ok(false);
        }
        Err(self.error())
    }

    /// Whether the current word is a field of the preceding interval, such as `day`.
    fn is_unit(&self, word: &str) -> bool {
        let before = |back| self.at.checked_sub(back).and_then(|at| self.tokens.get(at));
        let is_interval = self.word_before(2) == Some("interval")
            || before(2).is_some_and(|it| it.token == Token::RParen);
        matches!(word, "year" | "month" | "day" | "hour" | "minute" | "second")
            && (is_interval && before(1).is_some_and(|it| is_string(&it.token))
                || matches!(self.word_before(1), Some("to" | "interval")))
    }
}

/// Whether a word starts a clause, and so cannot directly follow `BY`.
fn is_clause(word: &str) -> bool {
    matches!(word, "except" | "fetch" | "for" | "intersect" | "limit" | "offset" | "union")
}
