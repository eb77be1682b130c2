//! Finds the end of an operator, and its token.

use sqlparser::tokenizer::Token;

/// The maximum length of an operator. It bounds the bytes that are read again for each sign of `+-+-..`.
const OPERATOR_BYTES_MAX: usize = 63;

/// The characters of the operators in standard SQL.
const STANDARD: &[u8] = b"+-*/<>=";

/// Whether a byte can occur in an operator.
pub(super) fn is_part(byte: u8) -> bool {
    STANDARD.contains(&byte) || b"~!@#%^&|`?".contains(&byte)
}

/// Returns the operator at the start of a text, and its length.
pub(super) fn first(text: &str) -> (Token, usize) {
    let is_end = |at: &usize| match &text.as_bytes()[*at..] {
        [] | [b'-', b'-', ..] | [b'/', b'*', ..] => true,
        [byte, ..] => !is_part(*byte),
    };
    let mut name = &text[..(1..OPERATOR_BYTES_MAX).find(is_end).unwrap_or(OPERATOR_BYTES_MAX)];

    // Signs after standard characters belong to the operand, as in `x>-1`.
    if name.bytes().all(|byte| STANDARD.contains(&byte)) {
        name = &name[..name.trim_end_matches(['+', '-']).len().max(1)];
    }

    let with_length = |name: &str| Some((known(name)?, name.len()));
    with_length(name)
        .or_else(|| with_length(leading_operator(name)?))
        .unwrap_or_else(|| (Token::CustomBinaryOperator(name.to_owned()), name.len()))
}

/// Returns the first of two operators that a stored view can have without a space, as in `x!=-1` and `t.*=u.*`.
/// PostgreSQL reads one operator there, which does not exist.
fn leading_operator(name: &str) -> Option<&'static str> {
    let starts_operand = |rest: &str| {
        !rest.contains(['<', '=', '>'])
            && ["+", "-", "~", "@", "|/", "||/"].iter().any(|it| rest.starts_with(it))
    };
    let mut leading = ["+", "/", "^", "=", "=>", "!=", "<", "<=", "@"].into_iter();
    leading
        .find(|it| name.strip_prefix(it).is_some_and(starts_operand))
        .or_else(|| name.starts_with('*').then_some("*"))
}

/// Returns the token of an operator that has a place of its own in the grammar.
fn known(name: &str) -> Option<Token> {
    Some(match name {
        "=" => Token::Eq,
        "<>" | "!=" => Token::Neq,
        "<" => Token::Lt,
        "<=" => Token::LtEq,
        ">" => Token::Gt,
        ">=" => Token::GtEq,
        "+" => Token::Plus,
        "-" => Token::Minus,
        "*" => Token::Mul,
        "/" => Token::Div,
        "%" => Token::Mod,
        "^" => Token::Caret,
        "||" => Token::StringConcat,
        "=>" => Token::RArrow,
        "->" => Token::Arrow,
        "->>" => Token::LongArrow,
        "#>" => Token::HashArrow,
        "#>>" => Token::HashLongArrow,
        "#-" => Token::HashMinus,
        "@>" => Token::AtArrow,
        "<@" => Token::ArrowAt,
        "@?" => Token::AtQuestion,
        "@@" => Token::AtAt,
        "?" => Token::Question,
        "?&" => Token::QuestionAnd,
        "?|" => Token::QuestionPipe,
        "&" => Token::Ampersand,
        "|" => Token::Pipe,
        "#" => Token::Sharp,
        "<<" => Token::ShiftLeft,
        ">>" => Token::ShiftRight,
        "&&" => Token::Overlap,
        "^@" => Token::CaretAt,
        "@" => Token::AtSign,
        "|/" => Token::PGSquareRoot,
        "||/" => Token::PGCubeRoot,
        "~" => Token::Tilde,
        "~*" => Token::TildeAsterisk,
        "!~" => Token::ExclamationMarkTilde,
        "!~*" => Token::ExclamationMarkTildeAsterisk,
        "~~" => Token::DoubleTilde,
        "~~*" => Token::DoubleTildeAsterisk,
        "!~~" => Token::ExclamationMarkDoubleTilde,
        "!~~*" => Token::ExclamationMarkDoubleTildeAsterisk,
        "!" => Token::ExclamationMark,
        "!!" => Token::DoubleExclamationMark,
        "==" => Token::DoubleEq,
        "<=>" => Token::Spaceship,
        "@-@" => Token::AtDashAt,
        "?-" => Token::QuestionMarkDash,
        _ => return None,
    })
}
