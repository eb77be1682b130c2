//! From text to statements: splits at semicolons and gives each statement to the parser that knows it.
//!
//! `sqlparser` parses what has expressions in it: queries, INSERT, UPDATE and DELETE. Everything else is small and
//! full of PostgreSQL's own words, and is parsed by modules of its own over the same tokens.

mod call;
pub(crate) mod clauses;
mod copy;
mod cursor;
mod definition;
pub(crate) mod dialect;
mod explain;
mod grammar;
mod keyword;
pub(crate) mod lex;
pub(crate) mod limits;
mod lock;
mod names;
pub(crate) mod position;
pub(crate) mod rewrite;
mod role;
mod setting;
pub(crate) mod token_cursor;
pub(crate) mod tokenize;
mod transaction;
mod truncate;
mod unsupported;
mod view;

use std::sync::Arc;

use sqlparser::ast;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::statement::{Node, Source, Statement};
use crate::budget::PlanningBudget;
use crate::error::{Result, SqlError};
use clauses::rewrite_clauses;
use dialect::RotabaseDialect;
use grammar::check;
use lex::{check_length, lex};
use limits::too_complex;
use names::names;
use position::Positions;
use rewrite::rewrite;
use token_cursor::{TokenCursor, syntax_error_at, syntax_error_at_end};

/// How deep the grammar may recurse; a level of parentheses takes one to three steps.
const RECURSION_MAX: usize = 400;

/// The parser steps that a statement may take: this many for each token, plus [`SPARE_STEPS`]. Without backtracking a token
/// takes at most one. `sqlparser` reads `position(x, y)` twice, first as `POSITION(x IN y)`. Nesting doubles that.
const STEPS_PER_TOKEN: usize = 4;
const SPARE_STEPS: usize = 50_000;

/// Parses a text into its statements. An error anywhere is an error of the whole, as in PostgreSQL.
///
/// Empty statements are left out; a text without any gives one empty statement.
pub fn parse(text: &str) -> Result<Vec<Statement>> {
    parse_within(text, &PlanningBudget::default())
}

/// Like [`parse`], with the caller's budget.
pub fn parse_within(text: &str, budget: &PlanningBudget) -> Result<Vec<Statement>> {
    check_length(text, budget)?;
    let text: Arc<str> = Arc::from(text);
    let lexed = lex(&text, budget)?;
    let mut statements = Vec::new();
    for tokens in lexed.tokens.split(|token| token.token == Token::SemiColon) {
        let (Some(first), Some(last)) = (tokens.first(), tokens.last()) else { continue };
        let range = lexed.positions.byte(first.span.start)..lexed.positions.byte(last.span.end);
        let source =
            Source { text: Arc::clone(&text), range, positions: Arc::clone(&lexed.positions) };
        budget.check_interrupt()?;
        let node = parse_statement(TokenCursor::new(tokens, &lexed.positions, budget), &source)
            .map_err(|error| unsupported::reclassify(error, tokens, &lexed.positions))?;
        statements.push(Statement { node, source });
    }
    if statements.is_empty() {
        let source = Source { text, range: 0..0, positions: lexed.positions };
        statements.push(Statement { node: Node::Empty, source });
    }
    Ok(statements)
}

/// Parses one statement from all of the cursor's tokens.
pub(crate) fn parse_statement(mut cursor: TokenCursor<'_>, source: &Source) -> Result<Node> {
    let Some(word) = cursor.word() else {
        return match cursor.peek() {
            Some(Token::LParen) => parse_tree(&cursor),
            _ => Err(cursor.error()),
        };
    };
    match word {
        "select" | "values" | "with" | "table" | "insert" | "update" | "delete" => {
            parse_tree(&cursor)
        }
        "copy" => copy::copy(&mut cursor),
        "subscribe" => copy::subscribe(&mut cursor).map(|node| Node::Subscribe(Box::new(node))),
        "explain" => explain::explain(&mut cursor, source),
        "begin" | "start" | "commit" | "end" | "rollback" | "abort" | "savepoint" | "release" => {
            transaction::transaction(&mut cursor).map(Node::Utility)
        }
        "set" | "reset" | "show" | "discard" => setting::setting(&mut cursor).map(Node::Utility),
        "declare" => cursor::declare(&mut cursor),
        "fetch" | "move" | "close" => cursor::cursor_statement(&mut cursor).map(Node::Utility),
        "prepare" => cursor::prepare(&mut cursor, source),
        "execute" => cursor::execute(&mut cursor, source),
        "deallocate" => cursor::deallocate(&mut cursor).map(Node::Utility),
        "listen" | "unlisten" | "notify" => setting::notification(&mut cursor).map(Node::Utility),
        "lock" => lock::lock(&mut cursor).map(Node::Utility),
        "grant" | "revoke" => role::grant(&mut cursor).map(Node::Utility),
        "create" | "alter" | "drop" => definition(&mut cursor, source),
        "truncate" => truncate::truncate(&mut cursor),
        "call" => call::call(&mut cursor),
        "checkpoint" | "vacuum" | "analyze" | "analyse" => {
            setting::maintenance(&mut cursor).map(Node::Utility)
        }
        _ => Err(view::refused(&cursor)),
    }
}

/// `CREATE`, `ALTER` and `DROP` of views and roles; of all else it can be said whether it is there.
fn definition(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<Node> {
    let second = cursor.word_nth(1).unwrap_or_default();
    let verb = cursor.word().unwrap_or_default();
    match (verb, second) {
        (_, "role" | "user" | "group") if cursor.word_nth(2) != Some("mapping") => {
            role::role(cursor).map(Node::Utility)
        }
        ("alter", "database") => match role::database_defaults(cursor)? {
            Some(utility) => Ok(Node::Utility(utility)),
            None => Err(view::refused(cursor)),
        },
        ("create", "view" | "or" | "recursive") => view::create_view(cursor, source),
        ("drop", "view") => view::drop_view(cursor).map(Node::Utility),
        ("create" | "drop", _) => definition::definition(cursor),
        _ => Err(view::refused(cursor)),
    }
}

/// Parses a query, an INSERT, an UPDATE or a DELETE.
pub(crate) fn parse_tree(cursor: &TokenCursor<'_>) -> Result<Node> {
    let tokens = prepared(cursor)?;
    with_parser(tokens, cursor, |parser| {
        Ok(match parser.parse_statement()? {
            ast::Statement::Query(query) => Some(Node::Query(query)),
            ast::Statement::Insert(insert) => Some(Node::Insert(Box::new(insert))),
            ast::Statement::Update(update) => Some(Node::Update(Box::new(update))),
            ast::Statement::Delete(delete) => Some(Node::Delete(Box::new(delete))),
            _ => None,
        })
    })?
    .ok_or_else(|| cursor.error())
}

/// Checks the remaining tokens and rewrites them for `sqlparser`.
fn prepared(cursor: &TokenCursor<'_>) -> Result<Vec<TokenWithSpan>> {
    let positions = cursor.positions();
    let tokens = rewrite_clauses(cursor)?;
    let names = names(&tokens, positions)?;
    check(&tokens, &names, positions)?;
    rewrite(&tokens, &names, positions)
}

/// Parses a query.
pub(crate) fn parse_query(cursor: &TokenCursor<'_>) -> Result<Box<ast::Query>> {
    match cursor.word() {
        Some("select" | "values" | "with" | "table") => {}
        None if cursor.peek() == Some(&Token::LParen) => {}
        _ => return Err(cursor.error()),
    }
    let tokens = prepared(cursor)?;
    with_parser(tokens, cursor, |parser: &mut Parser<'_>| parser.parse_query())
}

/// Parses all of the cursor's tokens as expressions between commas.
pub(crate) fn parse_expressions(cursor: &TokenCursor<'_>) -> Result<Vec<ast::Expr>> {
    let (tokens, positions) = (rewrite_clauses(cursor)?, cursor.positions());
    let tokens = rewrite(&tokens, &names(&tokens, positions)?, positions)?;
    with_parser(tokens, cursor, |parser| parser.parse_comma_separated(Parser::parse_expr))
}

/// Parses all of the cursor's tokens as a type.
pub(crate) fn parse_type(cursor: &TokenCursor<'_>) -> Result<ast::DataType> {
    with_parser(cursor.rest().to_vec(), cursor, |parser: &mut Parser<'_>| parser.parse_data_type())
}

/// Runs a parser over all of the tokens, which are the rewritten tokens of the cursor.
fn with_parser<T>(
    tokens: Vec<TokenWithSpan>,
    cursor: &TokenCursor<'_>,
    parse: impl FnOnce(&mut Parser<'_>) -> Result<T, ParserError>,
) -> Result<T> {
    let (positions, budget) = (cursor.positions(), cursor.budget());
    let steps = budget.cap_work(tokens.len() * STEPS_PER_TOKEN + SPARE_STEPS);
    let dialect = RotabaseDialect::limited(steps, budget.cancel());
    let mut parser = Parser::new(&dialect)
        .with_recursion_limit(RECURSION_MAX)
        .with_tokens_with_locations(tokens);
    let parsed = parse(&mut parser);
    if dialect.has_stopped() {
        budget.note_work(steps);
        budget.check_interrupt()?;
        return Err(too_complex(
            "The statement nests too many constructs that the parser has to read twice.",
        ));
    }
    let parsed = parsed.map_err(|error| parser_error(&error, &parser, positions))?;
    match parser.peek_token_ref() {
        TokenWithSpan { token: Token::EOF, .. } => Ok(parsed),
        token => Err(syntax_error_at(token, positions)),
    }
}

/// What PostgreSQL says where `sqlparser` stopped.
fn parser_error(error: &ParserError, parser: &Parser<'_>, positions: &Arc<Positions>) -> SqlError {
    let message = match error {
        ParserError::RecursionLimitExceeded => {
            return too_complex("The statement nests too deeply.");
        }
        ParserError::TokenizerError(message) | ParserError::ParserError(message) => message,
    };
    if let Some((line, column)) = location(message) {
        let at = |token: &&TokenWithSpan| {
            token.span.start.line == line && token.span.start.column == column
        };
        if let Some(token) = find_token(parser, at) {
            return syntax_error_at(&token, positions);
        }
    }
    if message.contains("found: EOF") {
        return syntax_error_at_end(positions);
    }
    match parser.peek_token_ref() {
        TokenWithSpan { token: Token::EOF, .. } => syntax_error_at_end(positions),
        token => syntax_error_at(token, positions),
    }
}

/// The place that a message of `sqlparser` ends with: ` at Line: 1, Column: 8`.
fn location(message: &str) -> Option<(u64, u64)> {
    let (_, place) = message.rsplit_once(" at Line: ")?;
    let (line, column) = place.split_once(", Column: ")?;
    Some((line.parse().ok()?, column.parse().ok()?))
}

/// Finds a token among all of the parser's.
fn find_token(
    parser: &Parser<'_>,
    wanted: impl Fn(&&TokenWithSpan) -> bool,
) -> Option<TokenWithSpan> {
    let tokens = (0..).map(|n| parser.token_at(n)).take_while(|it| it.token != Token::EOF);
    tokens.into_iter().find(|token| wanted(token)).cloned()
}
