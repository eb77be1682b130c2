//! Parses CALL.

use rotabase_values::error::Result;
use sqlparser::ast::{Expr, FunctionArguments};

use super::parse_expressions;
use super::token_cursor::{TokenCursor, syntax_error_at_end};
use crate::statement::Node;

/// Parses `CALL name(arguments)`. The part after the keyword is parsed as a function call.
pub(crate) fn call(cursor: &mut TokenCursor<'_>) -> Result<Node> {
    cursor.expect("call")?;
    if cursor.word().is_none() && cursor.peek().is_none() {
        return Err(cursor.error());
    }
    let mut expressions = parse_expressions(cursor)?;
    let function = match (expressions.pop(), expressions.is_empty()) {
        (Some(Expr::Function(function)), true) => function,
        // The arguments are missing.
        (Some(Expr::Identifier(_) | Expr::CompoundIdentifier(_)), true) => {
            return Err(syntax_error_at_end(cursor.positions()));
        }
        _ => return Err(cursor.error()),
    };
    let is_plain = function.over.is_none()
        && function.filter.is_none()
        && function.within_group.is_empty()
        && function.null_treatment.is_none()
        && matches!(function.args, FunctionArguments::List(_));
    if is_plain { Ok(Node::Call(Box::new(function))) } else { Err(cursor.error()) }
}
