//! The `sqlparser` dialect, which corrects its PostgreSQL grammar where that differs from PostgreSQL 15.
//!
//! The dialect delegates to [`PostgreSqlDialect`] and reports the same `TypeId`, so the parser's PostgreSQL-specific
//! branches apply. It differs as follows:
//!
//! - `FOR SYSTEM_TIME AS OF` is parsed.
//! - Chains of `AND` or `OR` become balanced trees, regardless of their length.
//! - Operators have PostgreSQL's precedence, and comparisons do not chain.
//! - Parsing stops on cancellation and after too much backtracking.
//! - `COLLATE` may follow any operand, and `interval(3)` may precede a literal.
//! - `type 'literal'` is parsed.
//! - `BETWEEN SYMMETRIC` and `VARIADIC` become [`Expr::Named`] with the reserved names [`SYMMETRIC`] and [`VARIADIC`].

use std::any::TypeId;
use std::cell::Cell;

use rotabase_values::context::Cancel;
use sqlparser::ast::{
    BinaryOperator, DataType, Expr, Ident, ObjectName, TypedString, UnaryOperator,
};
use sqlparser::dialect::{Dialect, PostgreSqlDialect, Precedence};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, Word};

use super::clauses::WITH_TIES;
use super::limits::separates_expressions;
use super::operand::parse_simple_operand;
use super::rewrite::{LIST_ITEM, MARK};

/// The name of the wrapper around the first bound of a `BETWEEN SYMMETRIC`.
pub(crate) const SYMMETRIC: &str = "between symmetric";
/// The name of the wrapper around an argument given as `VARIADIC`.
pub(crate) const VARIADIC: &str = "variadic argument";

/// PostgreSQL 15's dialect with Rotabase's extensions.
#[derive(Debug)]
pub(crate) struct RotabaseDialect {
    /// How many more operands and operators the parser may read, counting those that it reads again after backtracking.
    steps_left: Cell<usize>,
    cancel: Option<Cancel>,
}

impl RotabaseDialect {
    /// Creates a dialect for one parser run of at most `steps` steps.
    pub(crate) fn limited(steps: usize, cancel: Option<Cancel>) -> Self {
        Self { steps_left: Cell::new(steps), cancel }
    }

    /// Whether the step limit or a cancellation stopped the parser. Its result must then be discarded, because it may
    /// have treated the stop as a failed alternative.
    pub(crate) fn has_stopped(&self) -> bool {
        self.steps_left.get() == 0
    }

    /// Counts one step. Once no step is left or the statement is cancelled, fails with `RecursionLimitExceeded`, the
    /// only error from which `sqlparser` does not backtrack.
    fn step(&self) -> Result<(), ParserError> {
        let is_cancelled = self.cancel.as_ref().is_some_and(|cancel| cancel.check().is_err());
        self.steps_left.set(if is_cancelled { 0 } else { self.steps_left.get().saturating_sub(1) });
        if self.has_stopped() { Err(ParserError::RecursionLimitExceeded) } else { Ok(()) }
    }
}

const POSTGRES: PostgreSqlDialect = PostgreSqlDialect {};
/// The precedence of the operand of a unary sign, which is higher than that of `COLLATE`.
const SIGN_PRECEDENCE: u8 = 120;
/// The precedence of "any other operator" in PostgreSQL's precedence table.
const OTHER_PRECEDENCE: u8 = 70;

macro_rules! as_postgres {
    ($($method:ident),* $(,)?) => {
        $(fn $method(&self) -> bool {
            POSTGRES.$method()
        })*
    };
}

impl Dialect for RotabaseDialect {
    fn dialect(&self) -> TypeId {
        TypeId::of::<PostgreSqlDialect>()
    }

    fn supports_table_versioning(&self) -> bool {
        true
    }

    fn supports_named_fn_args_with_assignment_operator(&self) -> bool {
        true
    }

    fn identifier_quote_style(&self, identifier: &str) -> Option<char> {
        POSTGRES.identifier_quote_style(identifier)
    }

    fn is_delimited_identifier_start(&self, ch: char) -> bool {
        POSTGRES.is_delimited_identifier_start(ch)
    }

    fn is_identifier_start(&self, ch: char) -> bool {
        POSTGRES.is_identifier_start(ch)
    }

    fn is_identifier_part(&self, ch: char) -> bool {
        POSTGRES.is_identifier_part(ch)
    }

    fn is_interval_qualifier(&self, kw: Keyword) -> bool {
        POSTGRES.is_interval_qualifier(kw)
    }

    fn is_reserved_for_identifier(&self, kw: Keyword) -> bool {
        POSTGRES.is_reserved_for_identifier(kw)
    }

    /// Keywords that are used as aliases have already been quoted ([`super::names`]).
    fn is_table_factor_alias(&self, explicit: bool, kw: &Keyword, _: &mut Parser) -> bool {
        explicit || *kw == Keyword::NoKeyword
    }

    fn is_select_item_alias(&self, explicit: bool, kw: &Keyword, _: &mut Parser) -> bool {
        explicit || *kw == Keyword::NoKeyword
    }

    fn prec_value(&self, prec: Precedence) -> u8 {
        POSTGRES.prec_value(prec)
    }

    as_postgres! {
        supports_filter_during_aggregation, supports_group_by_expr,
        supports_alter_user_as_alter_role, allow_extract_custom, allow_extract_single_quotes,
        supports_create_index_with_clause, supports_explain_with_utility_options, supports_listen_notify,
        supports_exclude_constraint, supports_factorial_operator, supports_bitwise_shift_operators,
        supports_comment_on, supports_load_extension, supports_named_fn_args_with_colon_operator,
        supports_named_fn_args_with_expr_name, supports_empty_projections,
        supports_array_typedef_with_brackets, supports_geometric_types,
        supports_order_by_using_operator, supports_set_names, supports_alter_column_type_using,
        supports_left_associative_joins_without_parens, supports_notnull_operator, supports_interval_options,
        supports_insert_table_alias, supports_create_table_like_parenthesized, supports_comma_separated_trim,
        supports_xml_expressions, supports_aliased_function_args, supports_cte_materialization,
        supports_comparison_in_between_low_bound, supports_tilde_like_match_operator,
    }

    fn get_next_precedence(&self, parser: &Parser) -> Option<Result<u8, ParserError>> {
        match &parser.peek_token_ref().token {
            // Most operands end here, so skip the search through all operators.
            Token::Comma | Token::RParen | Token::EOF => Some(Ok(0)),
            // These have the generic operator precedence. `sqlparser` would rank them with comparisons or with `^`.
            Token::Tilde
            | Token::TildeAsterisk
            | Token::ExclamationMarkTilde
            | Token::ExclamationMarkTildeAsterisk
            | Token::DoubleTilde
            | Token::DoubleTildeAsterisk
            | Token::ExclamationMarkDoubleTilde
            | Token::ExclamationMarkDoubleTildeAsterisk
            | Token::ShiftLeft
            | Token::ShiftRight
            | Token::Sharp
            | Token::Ampersand
            | Token::Pipe => Some(Ok(OTHER_PRECEDENCE)),
            Token::Word(word) if word.keyword == Keyword::OPERATOR => Some(Ok(OTHER_PRECEDENCE)),
            // These words are operators in other dialects, but identifiers in PostgreSQL.
            Token::Word(word)
                if matches!(
                    word.keyword,
                    Keyword::XOR
                        | Keyword::DIV
                        | Keyword::RLIKE
                        | Keyword::REGEXP
                        | Keyword::MATCH
                        | Keyword::MEMBER
                ) =>
            {
                Some(Ok(0))
            }
            Token::Word(word) if word.quote_style.is_none() && word.value == "isnull" => {
                Some(Ok(POSTGRES.prec_value(Precedence::Is)))
            }
            Token::ExclamationMark | Token::Assignment | Token::DoubleEq | Token::Spaceship => {
                Some(Ok(0))
            }
            _ => POSTGRES.get_next_precedence(parser),
        }
    }

    fn parse_prefix(&self, parser: &mut Parser) -> Option<Result<Expr, ParserError>> {
        if let Err(error) = self.step() {
            return Some(Err(error));
        }
        match &parser.peek_token_ref().token {
            Token::Word(word)
                if separates_expressions(word.keyword) || word.keyword == Keyword::END =>
            {
                Some(parser.expected_ref("an expression", parser.peek_token_ref()))
            }
            Token::Word(word) if word.quote_style == Some(MARK) && word.value == LIST_ITEM => {
                parser.next_token();
                Some(parser.parse_prefix())
            }
            Token::Word(word) if word.quote_style == Some(MARK) && word.value == WITH_TIES => {
                parser.next_token();
                Some(parser.parse_prefix().map(|count| named(count, WITH_TIES)))
            }
            Token::Word(word) if word.keyword == Keyword::NOT && !converts_not_exists(parser) => {
                Some(parse_unary(parser, UnaryOperator::Not))
            }
            Token::Minus => Some(parse_unary(parser, UnaryOperator::Minus)),
            Token::Plus => Some(parse_unary(parser, UnaryOperator::Plus)),
            Token::Tilde => Some(parse_unary(parser, UnaryOperator::BitwiseNot)),
            Token::AtSign => Some(parse_unary(parser, UnaryOperator::PGAbs)),
            Token::PGSquareRoot => Some(parse_unary(parser, UnaryOperator::PGSquareRoot)),
            Token::PGCubeRoot => Some(parse_unary(parser, UnaryOperator::PGCubeRoot)),
            Token::Word(word) if word.quote_style.is_none() && word.value == "variadic" => {
                parser.next_token();
                Some(parser.parse_expr().map(|expr| named(expr, VARIADIC)))
            }
            Token::Word(word) if word.quote_style.is_none() && word.value == "symmetric" => {
                parser.next_token();
                let precedence = POSTGRES.prec_value(Precedence::Between);
                Some(parser.parse_subexpr(precedence).map(|expr| named(expr, SYMMETRIC)))
            }
            Token::Word(word)
                if word.keyword == Keyword::INTERVAL
                    && word.quote_style.is_none()
                    && parser.peek_nth_token_ref(1).token == Token::LParen =>
            {
                Some(parse_interval_with_places(parser))
            }
            Token::Word(word)
                if is_type_name(word) && is_string(&parser.peek_nth_token_ref(1).token) =>
            {
                Some(parse_typed_string(parser))
            }
            _ => parse_simple_operand(parser).map(Ok),
        }
    }

    fn parse_infix(
        &self,
        parser: &mut Parser,
        expr: &Expr,
        precedence: u8,
    ) -> Option<Result<Expr, ParserError>> {
        if let Err(error) = self.step() {
            return Some(Err(error));
        }
        match &parser.peek_token_ref().token {
            Token::Word(word) if word.keyword == Keyword::AND => {
                Some(parse_chain(parser, expr, Keyword::AND, &BinaryOperator::And, precedence))
            }
            Token::Word(word) if word.keyword == Keyword::OR => {
                Some(parse_chain(parser, expr, Keyword::OR, &BinaryOperator::Or, precedence))
            }
            Token::Word(word) if word.keyword == Keyword::COLLATE => {
                parser.next_token();
                let collation = parser.parse_object_name(false);
                let collate = |collation| Expr::Collate { expr: Box::new(expr.clone()), collation };
                Some(collation.map(collate))
            }
            Token::Word(word) if word.quote_style.is_none() && word.value == "isnull" => {
                parser.next_token();
                Some(Ok(Expr::IsNull(Box::new(expr.clone()))))
            }
            Token::Word(word) if word.keyword == Keyword::OPERATOR => {
                Some(parse_named_operator(parser, expr, precedence))
            }
            token if is_other_operator(token) && quantifier(parser, 1).is_some() => {
                let name = parser.next_token().token.to_string();
                let op = BinaryOperator::PGCustomBinaryOperator(vec![name]);
                Some(parse_quantified(parser, expr, op, precedence))
            }
            Token::Eq | Token::Neq | Token::Lt | Token::LtEq | Token::Gt | Token::GtEq
                if is_comparison(expr) =>
            {
                Some(parser.expected_ref("no second comparison", parser.peek_token_ref()))
            }
            _ => None,
        }
    }
}

fn named(expr: Expr, name: &str) -> Expr {
    Expr::Named { expr: Box::new(expr), name: Ident::new(name) }
}

/// Whether the next tokens are `NOT EXISTS (..)` followed by `::` or `||`. `sqlparser` reads `NOT EXISTS (..)` as one
/// operand. That is kept only here, where PostgreSQL's precedence would reject the query of a stored view.
fn converts_not_exists(parser: &Parser) -> bool {
    let mut tokens = (parser.index() + 1..).map(|at| &parser.token_at(at).token);
    if !matches!(tokens.next(), Some(Token::Word(word)) if word.keyword == Keyword::EXISTS) {
        return false;
    }

    let mut depth = 0_isize;
    let mut from_end = tokens.skip_while(|token| {
        depth += isize::from(**token == Token::LParen) - isize::from(**token == Token::RParen);
        depth > 0 && **token != Token::EOF
    });
    matches!(from_end.nth(1), Some(Token::DoubleColon | Token::StringConcat))
}

fn is_comparison(expr: &Expr) -> bool {
    use BinaryOperator::{Eq, Gt, GtEq, Lt, LtEq, NotEq};
    matches!(expr, Expr::BinaryOp { op: Eq | NotEq | Lt | LtEq | Gt | GtEq, .. })
}

fn is_string(token: &Token) -> bool {
    matches!(
        token,
        Token::SingleQuotedString(_)
            | Token::EscapedStringLiteral(_)
            | Token::UnicodeStringLiteral(_)
            | Token::DollarQuotedString(_)
    )
}

/// Whether a word before a string names the string's type. Types with a grammar of their own are left to the parser.
fn is_type_name(word: &Word) -> bool {
    word.quote_style.is_some()
        || matches!(
            word.keyword,
            Keyword::NoKeyword
                | Keyword::NAME
                | Keyword::REGCLASS
                | Keyword::TEXT
                | Keyword::UUID
                | Keyword::BOOL
                | Keyword::BYTEA
                | Keyword::JSON
                | Keyword::JSONB
                | Keyword::INT2
                | Keyword::INT4
                | Keyword::INT8
                | Keyword::FLOAT4
                | Keyword::FLOAT8
        )
}

/// Parses `type 'literal'` for a single-word type name.
fn parse_typed_string(parser: &mut Parser) -> Result<Expr, ParserError> {
    let name = parser.parse_identifier()?;
    let value = parser.parse_value()?;
    let data_type = DataType::Custom(ObjectName::from(vec![name]), vec![]);
    Ok(Expr::TypedString(TypedString { data_type, value, uses_odbc_syntax: false }))
}

/// Parses `interval(3) '..'`.
fn parse_interval_with_places(parser: &mut Parser) -> Result<Expr, ParserError> {
    parser.next_token();
    let precision = parser.parse_optional_precision()?;
    let value = parser.parse_value()?;
    let data_type = DataType::Interval { fields: None, precision };
    Ok(Expr::TypedString(TypedString { data_type, value, uses_odbc_syntax: false }))
}

fn parse_unary(parser: &mut Parser, op: UnaryOperator) -> Result<Expr, ParserError> {
    let precedence = match op {
        // A sign binds tighter than `^`, `*` and `AT TIME ZONE`.
        UnaryOperator::Minus | UnaryOperator::Plus => SIGN_PRECEDENCE,
        UnaryOperator::Not => POSTGRES.prec_value(Precedence::UnaryNot),
        _ => OTHER_PRECEDENCE,
    };
    parser.next_token();
    Ok(Expr::UnaryOp { op, expr: Box::new(parser.parse_subexpr(precedence)?) })
}

/// Parses an infix operator of the form `OPERATOR(pg_catalog.=)` and its right operand.
fn parse_named_operator(
    parser: &mut Parser,
    expr: &Expr,
    precedence: u8,
) -> Result<Expr, ParserError> {
    parser.next_token();
    parser.expect_token(&Token::LParen)?;
    let mut parts = Vec::new();
    loop {
        parts.push(match parser.next_token().token {
            Token::Word(word) => word.value,
            other => other.to_string(),
        });
        if !parser.consume_token(&Token::Period) {
            break;
        }
    }
    parser.expect_token(&Token::RParen)?;
    let op = BinaryOperator::PGCustomBinaryOperator(parts);
    if quantifier(parser, 0).is_some() {
        return parse_quantified(parser, expr, op, precedence);
    }
    let right = Box::new(parser.parse_subexpr(precedence)?);
    Ok(Expr::BinaryOp { left: Box::new(expr.clone()), op, right })
}

/// Returns the `ANY`, `SOME` or `ALL` keyword at offset `ahead`, if a parenthesis follows it.
fn quantifier(parser: &Parser, ahead: usize) -> Option<Keyword> {
    let Token::Word(word) = &parser.peek_nth_token_ref(ahead).token else { return None };
    let opens = parser.peek_nth_token_ref(ahead + 1).token == Token::LParen;
    Some(word.keyword)
        .filter(|it| opens && matches!(it, Keyword::ANY | Keyword::SOME | Keyword::ALL))
}

/// Parses `ANY (..)` or `ALL (..)` after an operator.
fn parse_quantified(
    parser: &mut Parser,
    expr: &Expr,
    compare_op: BinaryOperator,
    precedence: u8,
) -> Result<Expr, ParserError> {
    let all = quantifier(parser, 0) == Some(Keyword::ALL);
    parser.next_token();
    let (left, right) = (Box::new(expr.clone()), Box::new(parser.parse_subexpr(precedence)?));
    Ok(if all {
        Expr::AllOp { left, compare_op, right }
    } else {
        Expr::AnyOp { left, compare_op, right, is_some: false }
    })
}

/// Whether a token is an operator after which `sqlparser` does not accept `ANY` or `ALL`.
fn is_other_operator(token: &Token) -> bool {
    matches!(
        token,
        Token::Plus
            | Token::Minus
            | Token::Mul
            | Token::Div
            | Token::Mod
            | Token::Caret
            | Token::StringConcat
            | Token::Pipe
            | Token::Ampersand
            | Token::Sharp
            | Token::ShiftLeft
            | Token::ShiftRight
            | Token::Overlap
            | Token::CaretAt
            | Token::Arrow
            | Token::LongArrow
            | Token::HashArrow
            | Token::HashLongArrow
            | Token::AtArrow
            | Token::ArrowAt
            | Token::HashMinus
            | Token::AtQuestion
            | Token::AtAt
            | Token::Question
            | Token::QuestionAnd
            | Token::QuestionPipe
            | Token::CustomBinaryOperator(_)
    )
}

/// Parses a chain of `AND` or `OR` into a balanced tree. Both operators are associative, and a left-deep tree for a
/// long chain would overflow the stack when it is traversed or dropped.
fn parse_chain(
    parser: &mut Parser,
    first: &Expr,
    keyword: Keyword,
    op: &BinaryOperator,
    precedence: u8,
) -> Result<Expr, ParserError> {
    let mut operands = vec![first.clone()];
    while parser.parse_keyword(keyword) {
        operands.push(parser.parse_subexpr(precedence)?);
    }
    let pair = |left, right| Expr::BinaryOp {
        left: Box::new(left),
        op: op.clone(),
        right: Box::new(right),
    };
    Ok(reduce_balanced(operands, pair).expect("the list has at least one operand"))
}

/// Like [`Iterator::reduce`], but builds a balanced tree.
pub(crate) fn reduce_balanced<T>(mut items: Vec<T>, pair: impl Fn(T, T) -> T) -> Option<T> {
    while items.len() > 1 {
        let mut rest = items.into_iter();
        items = Vec::with_capacity(rest.len().div_ceil(2));
        while let Some(left) = rest.next() {
            items.push(match rest.next() {
                Some(right) => pair(left, right),
                None => left,
            });
        }
    }
    items.pop()
}
