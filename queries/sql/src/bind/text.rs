//! Finds the positions of syntax elements in the statement text, for error reports. Positions are 1-based character
//! offsets.

use std::sync::Arc;

use rotabase_values::error::{SqlError, syntax};
use sqlparser::ast::{self, Spanned};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan};

use crate::parse::position::Positions;
use crate::parse::scan::Scanner;
use crate::parse::token_cursor::syntax_error;

/// The text being bound. It is absent inside a view, because positions must refer to text that the client sent.
#[derive(Clone, Debug, Default)]
pub(crate) struct StatementText {
    positions: Option<Arc<Positions>>,
}

impl StatementText {
    /// Creates a locator for the text that `positions` indexes.
    pub(crate) fn of(positions: &Arc<Positions>) -> Self {
        Self { positions: Some(Arc::clone(positions)) }
    }

    /// Converts a line and column into a position.
    pub(crate) fn at(&self, location: Location) -> Option<usize> {
        self.positions.as_ref()?.character(location)
    }

    /// Returns the position of an identifier.
    pub(crate) fn at_ident(&self, ident: &ast::Ident) -> Option<usize> {
        self.at(ident.span.start)
    }

    /// Returns the start position of an expression.
    pub(crate) fn at_expr(&self, expr: &ast::Expr) -> Option<usize> {
        self.at(expr.span().start)
    }

    /// Returns the start position of a qualified name.
    pub(crate) fn at_name(&self, name: &ast::ObjectName) -> Option<usize> {
        self.at(name.span().start)
    }

    /// Returns the position of the first token after `left` that has one of the operator's `spellings`. This tokenises
    /// the text again, so call it only for an error.
    pub(crate) fn at_operator(&self, left: &ast::Expr, spellings: &[&str]) -> Option<usize> {
        let positions = self.positions.as_ref()?;
        let start = left.span().end;
        if start.line == 0 {
            return None;
        }
        let found = first_token(positions, start, |token| {
            spellings.iter().any(|spelling| is_spelled(token, spelling))
        });
        positions.character(found?.span.start)
    }

    /// Returns a syntax error at the first token after `end`.
    pub(crate) fn syntax_error_after(&self, end: Location) -> SqlError {
        let Some(positions) = &self.positions else { return syntax("syntax error") };
        syntax_error(first_token(positions, end, |_| true).as_ref(), positions)
    }

    /// Returns the position of the prefix operator before `operand`.
    pub(crate) fn at_prefix(&self, operand: &ast::Expr, spelling: &str) -> Option<usize> {
        self.at_before(operand.span().start, spelling)
    }

    /// Returns the position of the last token with this spelling before `end`. This tokenises the text again, so call
    /// it only for an error.
    pub(crate) fn at_before(&self, end: Location, spelling: &str) -> Option<usize> {
        let positions = self.positions.as_ref()?;
        let before = Scanner::new(positions).flatten().take_while(|it| it.span.start < end);
        positions.character(before.filter(|it| is_spelled(&it.token, spelling)).last()?.span.start)
    }
}

/// Returns the first token at or after `start` that satisfies `is_wanted`.
fn first_token(
    positions: &Positions,
    start: Location,
    is_wanted: impl Fn(&Token) -> bool,
) -> Option<TokenWithSpan> {
    Scanner::new(positions).flatten().find(|it| it.span.start >= start && is_wanted(&it.token))
}

fn is_spelled(token: &Token, spelling: &str) -> bool {
    token.to_string().eq_ignore_ascii_case(spelling)
}
