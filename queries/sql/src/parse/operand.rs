//! Parses the most frequent operands: literals, parameters and column names.
//!
//! `sqlparser` first tries to read each operand as a type name, and formats an error message when that fails. This
//! module returns the same syntax nodes without that attempt.

use sqlparser::ast::{Expr, Value};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

/// Parses a literal, a parameter or the first name of a column reference. Consumes nothing and returns `None` for any
/// other operand.
pub fn parse_simple_operand(parser: &mut Parser) -> Option<Expr> {
    let TokenWithSpan { token, span } = parser.peek_token_ref();
    let literal = |value: Value| Expr::Value(value.with_span(*span));
    let operand = match token {
        Token::Number(digits, is_long) => literal(Value::Number(digits.clone(), *is_long)),
        Token::SingleQuotedString(text) => literal(Value::SingleQuotedString(text.clone())),
        Token::Placeholder(name) => literal(Value::Placeholder(name.clone())),
        Token::Word(word) if word.keyword == Keyword::NULL && ends_operand(parser, 1) => {
            literal(Value::Null)
        }
        Token::Word(word) if word.keyword == Keyword::NoKeyword && is_column(parser) => {
            Expr::Identifier(word.to_ident(*span))
        }
        _ => return None,
    };
    parser.advance_token();
    Some(operand)
}

/// Whether the next tokens are `name` or `name.name`, and neither a function nor the type of a literal.
fn is_column(parser: &Parser) -> bool {
    let is_qualified = parser.peek_nth_token_ref(1).token == Token::Period
        && matches!(parser.peek_nth_token_ref(2).token, Token::Word(_));
    ends_operand(parser, if is_qualified { 3 } else { 1 })
}

/// Whether the token at offset `ahead` cannot continue a call, a type name or a typed literal.
fn ends_operand(parser: &Parser, ahead: usize) -> bool {
    match &parser.peek_nth_token_ref(ahead).token {
        Token::Word(Word { keyword, .. }) => *keyword != Keyword::ARRAY,
        Token::Comma | Token::RParen | Token::EOF | Token::DoubleColon => true,
        Token::Eq | Token::Neq | Token::Lt | Token::LtEq | Token::Gt | Token::GtEq => true,
        Token::Plus | Token::Minus | Token::Mul | Token::Div | Token::StringConcat => true,
        _ => false,
    }
}
