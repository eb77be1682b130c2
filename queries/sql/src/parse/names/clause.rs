//! The part of the identifier scan that tracks clauses and handles words in `WITH`, `FROM` and `INSERT INTO`.

use rotabase_values::error::Result;
use sqlparser::tokenizer::Token;

use super::{Clause, NameScanner};

/// Whether a word is `JOIN` or one of the keywords that precede it.
pub(super) fn is_join(word: &str) -> bool {
    matches!(word, "join" | "inner" | "left" | "right" | "full" | "outer" | "cross" | "natural")
}

/// Whether a word specifies a join type, such as `LEFT`.
fn is_kind(word: &str) -> bool {
    word != "join" && is_join(word)
}

impl<'a> NameScanner<'a> {
    /// Handles a word at which a query, a write or an expression may start.
    pub(super) fn begin(&mut self, word: &'a str) -> Result<()> {
        if self.top().operand && self.clause(word) {
            return Ok(());
        }
        let clause = match word {
            "select" => Clause::Targets,
            "values" => Clause::Expressions,
            "with" => {
                // `recursive` can also be the name of the first CTE. In that case, do not skip it as a keyword.
                let names = self.word(2) == Some("as") || self.token(2) == Some(&Token::LParen);
                self.at += usize::from(self.word(1) == Some("recursive") && !names);
                Clause::With
            }
            "insert" => {
                self.at += usize::from(self.word(1) == Some("into"));
                Clause::Into
            }
            "table" | "update" => Clause::From,
            "delete" => {
                self.at += usize::from(self.word(1) == Some("from"));
                Clause::From
            }
            _ => {
                self.top().clause = Clause::Expressions;
                return self.expression_word(word);
            }
        };
        let level = self.top();
        level.enter_clause(clause);
        (level.query, level.changes) = (true, matches!(word, "update" | "delete"));
        Ok(())
    }

    /// Switches to the clause that `word` starts. Returns false if it starts none.
    pub(super) fn clause(&mut self, word: &str) -> bool {
        let query = self.top().query;
        let clause = match word {
            "from" if query => Clause::From,
            "where" | "having" | "limit" | "offset" => Clause::Expressions,
            "group" | "order" => {
                self.at += usize::from(self.word(1) == Some("by"));
                // `ORDER BY` also occurs in window definitions and aggregate calls.
                if self.top().clause == Clause::Window {
                    Clause::Window
                } else {
                    Clause::Expressions
                }
            }
            "union" | "intersect" | "except" => {
                self.at += usize::from(matches!(self.word(1), Some("all" | "distinct")));
                Clause::Start
            }
            "window" => Clause::Windows,
            "returning" => Clause::Targets,
            "on" if self.word(1) == Some("conflict") => Clause::Words,
            "do" | "fetch" => Clause::Words,
            "for" | "into" if query => Clause::Words,
            _ => return false,
        };
        self.top().enter_clause(clause);
        true
    }

    /// Handles a word in a context with only keywords, where it may start a new clause.
    pub(super) fn plain_word(&mut self, word: &str) {
        if word == "set" {
            self.top().enter_clause(Clause::Set);
        } else {
            self.clause(word);
        }
    }

    /// Handles a word in a `WITH` or `WINDOW` clause.
    pub(super) fn with_word(&mut self, word: &'a str) -> Result<()> {
        if !self.top().operand {
            return self.name();
        }
        match word {
            "as" | "not" | "materialized" => {}
            "select" | "values" | "table" | "insert" | "update" | "delete" => self.begin(word)?,
            _ => {
                self.clause(word);
            }
        }
        Ok(())
    }

    /// Handles a word between `INSERT INTO` and the source rows.
    pub(super) fn target_word(&mut self, word: &'a str) -> Result<()> {
        if !self.top().operand {
            return self.name();
        }
        match word {
            "as" => {
                self.at += 1;
                self.name()?;
            }
            "select" | "values" | "with" | "table" => self.begin(word)?,
            "overriding" => self.at += 2,
            _ => self.top().enter_clause(Clause::Words),
        }
        Ok(())
    }

    /// Handles a word in a list of tables and joins.
    pub(super) fn table_word(&mut self, word: &'a str) -> Result<()> {
        if !self.top().operand {
            return self.table_name(word);
        }
        match word {
            "as" => {
                if self.word(1).is_some() {
                    self.at += 1;
                    self.name()?;
                }
                self.top().aliased = true;
            }
            "set" if self.top().changes => {
                self.top().enter_clause(Clause::Set);
                self.top().changes = false;
            }
            "on" if self.word(1) != Some("conflict") => self.top().enter_clause(Clause::On),
            // `USING` introduces either the columns of a join or the other tables of a DELETE.
            "using" => {
                let columns = self.token(1) == Some(&Token::LParen)
                    && !matches!(self.word(2), Some("select" | "values" | "with" | "table"));
                if !columns {
                    self.top().enter_clause(Clause::From);
                    self.top().changes = false;
                }
            }
            "with" if self.word(1) == Some("ordinality") => self.at += 1,
            "for" if self.word(1) == Some("system_time") => {
                self.at += 3;
                self.top().enter_clause(Clause::Instant);
            }
            "tablesample" => self.at += 1,
            _ if is_join(word) => self.top().enter_clause(Clause::From),
            _ if self.clause(word) || self.top().aliased => {}
            _ => {
                self.name()?;
                self.top().aliased = true;
            }
        }
        Ok(())
    }

    /// Handles the first word of a table reference.
    fn table_name(&mut self, word: &str) -> Result<()> {
        let called = self.token(1) == Some(&Token::LParen);
        match word {
            "lateral" | "only" => {}
            "rows" if self.word(1) == Some("from") => self.at += 1,
            // `JOIN` or `OUTER` after the join type is neither a table nor a function, even before a parenthesis.
            _ if is_join(word) && self.word_before(1).is_some_and(is_kind) => {}
            _ if called => self.top().operand = true,
            _ => self.name()?,
        }
        Ok(())
    }
}
