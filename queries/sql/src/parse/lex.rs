//! The lexer. In one pass over the tokens, it checks the [limits](super::limits), folds identifiers to lower case, and
//! joins string literals that continue on the next line.

use std::ops::ControlFlow;
use std::sync::Arc;

use rotabase_executor::budget::PlanningBudget;
use rotabase_values::error::{Result, SqlError, error};
use sqlparser::tokenizer::{
    Location, Span, Token, TokenWithSpan, TokenizerError, Whitespace, Word,
};

use super::limits::TokenLimits;
use super::position::Positions;
use super::scan::Scanner;
use super::tokenize::each_token;

/// The maximum length in bytes of a query string, which may contain several statements.
pub const STATEMENT_BYTES_MAX: usize = 16 << 20;
/// The maximum length in bytes of an identifier. Longer ones are truncated.
pub const NAME_BYTES_MAX: usize = 63;

/// The maximum text length, in bytes, for which token memory is preallocated. A longer text may consist of one large
/// string literal.
const EXPECTED_BYTES_MAX: usize = 64 << 10;

/// The number of copies of a long literal: in the text, its token, the syntax tree and the plan.
const TEXT_COPIES: usize = 4;

/// The tokens of a text, without whitespace and comments.
#[derive(Debug)]
pub(crate) struct Lexed {
    pub(crate) tokens: Vec<TokenWithSpan>,
    pub(crate) positions: Arc<Positions>,
}

/// Fails for a text that is too long. Call it before copying the text.
pub(crate) fn check_length(text: &str, budget: &PlanningBudget) -> Result<()> {
    if text.len() > STATEMENT_BYTES_MAX {
        return Err(error!(STATEMENT_TOO_COMPLEX, "statement is too long")
            .with_detail(format!("A statement may have {STATEMENT_BYTES_MAX} bytes."))
            .with_hint("Load large amounts of data with COPY."));
    }
    budget.note_work(text.len());
    budget.check_interrupt()
}

/// Splits a text into tokens and checks the limits.
pub(crate) fn lex(text: &Arc<str>, budget: &PlanningBudget) -> Result<Lexed> {
    let positions = Arc::new(Positions::new(text));
    let tokens = match lex_common(&positions, budget)? {
        Some(tokens) => tokens,
        None => lex_any(&positions, budget)?,
    };
    Ok(Lexed { tokens, positions })
}

/// Lexes a text with the fast tokenizer. Returns `None` if the text has an uncommon token.
fn lex_common(
    positions: &Positions,
    budget: &PlanningBudget,
) -> Result<Option<Vec<TokenWithSpan>>> {
    let mut lexer = Lexer::new(positions.text());
    for token in Scanner::new(positions.text()) {
        let Ok(token) = token else { return Ok(None) };
        lexer.check(budget)?;
        lexer.take(token, positions)?;
    }
    lexer.finish(budget).map(Some)
}

/// Lexes a text with `sqlparser`'s tokenizer.
fn lex_any(positions: &Positions, budget: &PlanningBudget) -> Result<Vec<TokenWithSpan>> {
    let mut lexer = Lexer::new(positions.text());
    let mut end = Location::new(1, 1);
    let failed = each_token(positions.text(), |token| {
        end = token.span.end;
        match lexer.check(budget).and_then(|()| lexer.take(token, positions)) {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => ControlFlow::Break(error),
        }
    });
    match failed.map_err(|error| unterminated(&error, end, positions))? {
        Some(error) => Err(error),
        None => lexer.finish(budget),
    }
}

/// Converts a tokenizer error into PostgreSQL's message for an unterminated token. The previous token ends at `after`.
fn unterminated(error: &TokenizerError, after: Location, positions: &Positions) -> SqlError {
    let start = positions.byte(after);
    let rest = &positions.text()[start..];
    let trimmed = rest.trim_start();
    let start = start + (rest.len() - trimmed.len());
    let what = if trimmed.starts_with("/*") {
        "unterminated /* comment"
    } else if trimmed.starts_with('"') || trimmed.starts_with("U&\"") {
        "unterminated quoted identifier"
    } else if trimmed.starts_with('$') {
        "unterminated dollar-quoted string"
    } else if error.message.to_ascii_lowercase().contains("unterminated") {
        "unterminated quoted string"
    } else {
        "syntax error"
    };
    error!(SYNTAX_ERROR, "{what} at or near \"{trimmed}\"")
        .at(Some(positions.character_of_byte(start)))
}

/// Collects the tokens of a text and checks them against the limits.
struct Lexer {
    /// The memory for the copies of the text.
    text_bytes: usize,
    tokens: Vec<TokenWithSpan>,
    limits: TokenLimits,
    after_newline: bool,
}

impl Lexer {
    fn new(text: &str) -> Self {
        let tokens = Vec::with_capacity(text.len().min(EXPECTED_BYTES_MAX) / 4);
        let text_bytes = text.len() * TEXT_COPIES;
        Self { tokens, text_bytes, limits: TokenLimits::default(), after_newline: false }
    }

    /// Fails if the statement is interrupted, or if the node has no memory for the tokens so far.
    fn check(&self, budget: &PlanningBudget) -> Result<()> {
        budget.reserve(self.text_bytes + self.tokens.capacity() * size_of::<TokenWithSpan>())?;
        budget.check_interrupt()
    }

    /// Returns the tokens, once the node has memory for their syntax trees.
    fn finish(self, budget: &PlanningBudget) -> Result<Vec<TokenWithSpan>> {
        budget.reserve(self.text_bytes + self.limits.bytes()).map(|()| self.tokens)
    }

    /// Drops spaces and comments, folds names and joins strings that are continued on another line.
    fn take(&mut self, mut token: TokenWithSpan, positions: &Positions) -> Result<()> {
        match &mut token.token {
            Token::Whitespace(space) => {
                self.after_newline |=
                    matches!(space, Whitespace::Newline | Whitespace::SingleLineComment { .. });
                return Ok(());
            }
            Token::Word(word) => fold_word(word, token.span, positions)?,
            Token::SingleQuotedString(more) if self.after_newline => {
                if let Some(TokenWithSpan { token: Token::SingleQuotedString(string), span }) =
                    self.tokens.last_mut()
                {
                    string.push_str(more);
                    span.end = token.span.end;
                    return Ok(());
                }
            }
            _ => {}
        }
        self.after_newline = false;
        let counted = self.limits.count(&token.token);
        counted.map_err(|error| error.at(positions.character(token.span.start)))?;
        self.tokens.push(token);
        Ok(())
    }
}

fn fold_word(word: &mut Word, span: Span, positions: &Positions) -> Result<()> {
    if word.quote_style.is_none() {
        word.value.make_ascii_lowercase();
    } else if word.value.is_empty() {
        return Err(error!(SYNTAX_ERROR, "zero-length delimited identifier at or near \"\"\"\"")
            .at(positions.character(span.start)));
    }
    if word.value.len() > NAME_BYTES_MAX {
        let end = word.value.floor_char_boundary(NAME_BYTES_MAX);
        word.value.truncate(end);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether the fast tokenizer reads a text. If so, asserts that `sqlparser`'s tokenizer agrees.
    fn is_common(text: &str) -> bool {
        let (positions, budget) = (Positions::new(&Arc::from(text)), PlanningBudget::default());
        let Some(found) = lex_common(&positions, &budget).transpose() else { return false };
        assert_eq!(found, lex_any(&positions, &budget), "{text:?}");
        true
    }

    #[test]
    fn the_fast_tokenizer_reads_the_statements_of_drivers() {
        assert!(is_common(
            "SELECT \"legs\".\"id\", l.*, count(*) AS n, -1.5 * $1, a[1]->>'k' FROM legs l\r\n\tWHERE x IN \
             ('it''s'::uuid, 'Z\u{fc}rich\n', 'a'\n'b') AND y >= 2 AND z != 3 % 2;"
        ));
    }

    #[test]
    fn both_tokenizers_agree_on_every_sequence_of_three_fragments() {
        let spaced = "select Id a_1 a$ _x e E b N u x L \u{e9} 0 12 1. .5 1e5 $1 $ $$ $a ' '' 'a' '\u{e9}' \" \"a\" \"\" . , ( ) \
                      [ ] ; : :: = < > + - * / % | || ! & ~ @ # ^ ? ` \\ -> <= -- /* */";
        let fragments: Vec<&str> = spaced.split(' ').chain([" ", "\n", "\r", "\t", "\0"]).collect();
        let mut common = 0;
        for first in &fragments {
            for second in &fragments {
                for third in &fragments {
                    common += usize::from(is_common(&[*first, *second, *third].concat()));
                }
            }
        }
        assert!(common > 30_000, "only {common} texts were compared");
    }
}
