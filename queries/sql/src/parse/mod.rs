//! The SQL parser. It splits a text into statements at semicolons and dispatches each on its first keyword.
//!
//! `sqlparser` parses queries, INSERT, UPDATE, DELETE and all expressions. The other statements are short and specific
//! to PostgreSQL, so hand-written parsers in the submodules read them from the same tokens.

mod alter_view;
mod call;
pub(crate) mod clauses;
pub(crate) mod constants;
mod copy;
mod cursor;
mod definition;
pub(crate) mod dialect;
mod dialect_hints;
mod explain;
mod grammar;
pub(crate) mod keyword;
pub(crate) mod lex;
pub(crate) mod limits;
mod lock;
mod names;
pub(crate) mod operand;
pub(crate) mod position;
pub(crate) mod rewrite;
mod role;
pub(crate) mod scan;
mod setting;
mod temporary_table;
pub(crate) mod token_cursor;
mod transaction;
mod truncate;
mod unsupported;
mod view;

use std::sync::Arc;

use clauses::rewrite_clauses;
use dialect::RotabaseDialect;
use grammar::check;
use lex::{check_length, lex};
use limits::too_complex;
use names::names;
use position::Positions;
use rewrite::rewrite;
use rotabase_executor::budget::PlanningBudget;
use rotabase_values::error::{Result, SqlError};
use sqlparser::ast;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};
use token_cursor::{TokenCursor, syntax_error, syntax_error_at};

use super::statement::{Node, ParsedStatement, Source};
use crate::utility::Utility;

/// The recursion limit of `sqlparser`. One level of parentheses takes one to three recursion steps.
const RECURSION_MAX: usize = 400;

/// The parser steps allowed per token. A statement gets [`SPARE_STEPS`] more. Without backtracking, a token takes at
/// most one step. But `sqlparser` reads `position(x, y)` twice, first as `POSITION(x IN y)`, and each level of nesting
/// doubles the work.
const STEPS_PER_TOKEN: usize = 4;
const SPARE_STEPS: usize = 50_000;

/// Parses a text into statements. As in PostgreSQL, a syntax error in any statement fails the whole text.
///
/// Empty statements are omitted. A text without any statement yields one empty statement.
pub fn parse(text: &str) -> Result<Vec<ParsedStatement>> {
    parse_within(text, &PlanningBudget::default())
}

/// Like [`parse_within`], for a client's text. Its statements keep the budget's memory for as long as they exist.
pub fn parse_retained(text: &str, budget: &PlanningBudget) -> Result<Vec<ParsedStatement>> {
    let mut statements = parse_within(text, budget)?;
    let memory = budget.take_memory().map(Arc::new);
    for statement in &mut statements {
        statement.source.memory.clone_from(&memory);
    }
    Ok(statements)
}

/// Like [`parse`], with the caller's budget.
pub fn parse_within(text: &str, budget: &PlanningBudget) -> Result<Vec<ParsedStatement>> {
    check_length(text, budget)?;
    let text: Arc<str> = Arc::from(text);
    let lexed = lex(&text, budget)?;
    constants::check(&lexed.tokens, &lexed.positions)?;
    let mut statements = Vec::new();
    for tokens in lexed.tokens.split(|token| token.token == Token::SemiColon) {
        let (Some(first), Some(last)) = (tokens.first(), tokens.last()) else { continue };
        let range = lexed.positions.byte(first.span.start)..lexed.positions.byte(last.span.end);
        let source = Source {
            text: Arc::clone(&text),
            range,
            positions: Arc::clone(&lexed.positions),
            memory: None,
        };
        budget.check_interrupt()?;
        let cursor = TokenCursor::new(tokens, &lexed.positions, budget);
        let node = parse_statement(cursor.clone(), &source)
            .map_err(|error| unsupported::reclassify(error, tokens, &lexed.positions))
            .map_err(|error| dialect_hints::explain(error, tokens, &lexed.positions))?;
        let database_qualified = match node {
            Node::Utility(
                Utility::Grant(_)
                | Utility::DropView { .. }
                | Utility::Nothing(_)
                | Utility::SetConstraints { .. },
            ) => cursor.three_part_names(),
            _ => Vec::new(),
        };
        let query_id = scan::normal_form::query_id(tokens);
        statements.push(ParsedStatement { node, source, database_qualified, query_id });
    }
    if statements.is_empty() {
        let source = Source { text, range: 0..0, positions: lexed.positions, memory: None };
        statements.push(ParsedStatement::new(Node::Empty, source, 0));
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
            parse_tree(&cursor).map(temporary_table::select_into)
        }
        "copy" => copy::copy(&mut cursor, source),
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
        "lock" => lock::lock(&mut cursor),
        "grant" | "revoke" => role::grant(&mut cursor).map(Node::Utility),
        "create" | "alter" | "drop" => definition(&mut cursor, source),
        "comment" => alter_view::comment(&mut cursor),
        "truncate" => truncate::truncate(&mut cursor),
        "call" => call::call(&mut cursor),
        "checkpoint" | "vacuum" | "analyze" | "analyse" => {
            setting::maintenance(&mut cursor).map(Node::Utility)
        }
        _ => Err(view::unsupported_statement(&cursor)),
    }
}

/// Dispatches `CREATE`, `ALTER` and `DROP`. Views, roles and a database's session defaults have their own parsers.
/// `CREATE` and `DROP` of other objects are parsed only far enough to check whether the object exists, and any other
/// `ALTER` is rejected.
fn definition(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<Node> {
    let second = cursor.word_nth(1).unwrap_or_default();
    let verb = cursor.word().unwrap_or_default();
    match (verb, second) {
        (_, "role" | "user" | "group") if cursor.word_nth(2) != Some("mapping") => {
            role::role(cursor).map(Node::Utility)
        }
        ("alter", "database") => match role::database_defaults(cursor)? {
            Some(utility) => Ok(Node::Utility(utility)),
            None => Err(view::unsupported_statement(cursor)),
        },
        ("create", _) if temporary_table::is_next(cursor) => {
            temporary_table::create_table(cursor, source)
        }
        ("create", "view" | "or" | "recursive" | "temp" | "temporary" | "local" | "global") => {
            view::create_view(cursor, source)
        }
        ("alter", "view" | "table") => alter_view::alter_view(cursor),
        ("drop", "view") => view::drop_view(cursor).map(Node::Utility),
        ("create" | "drop", _) => definition::definition(cursor),
        _ => Err(view::unsupported_statement(cursor)),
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
    if !cursor.starts_query() {
        return Err(cursor.error());
    }
    let tokens = prepared(cursor)?;
    with_parser(tokens, cursor, |parser: &mut Parser<'_>| parser.parse_query())
}

/// Parses the cursor's remaining tokens as a comma-separated list of expressions.
pub(crate) fn parse_expressions(cursor: &TokenCursor<'_>) -> Result<Vec<ast::Expr>> {
    let (tokens, positions) = (rewrite_clauses(cursor)?, cursor.positions());
    let tokens = rewrite(&tokens, &names(&tokens, positions)?, positions)?;
    with_parser(tokens, cursor, |parser| parser.parse_comma_separated(Parser::parse_expr))
}

/// Parses all of the cursor's tokens as a type.
pub(crate) fn parse_type(cursor: &TokenCursor<'_>) -> Result<ast::DataType> {
    with_parser(cursor.rest().to_vec(), cursor, |parser: &mut Parser<'_>| parser.parse_data_type())
}

/// Runs `parse` on `tokens`, the rewritten form of the cursor's tokens, within the step limit. Fails if any token is
/// left over.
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
            "The statement nests too many constructs that require parser backtracking.",
        ));
    }
    let parsed = parsed.map_err(|error| parser_error(&error, &parser, positions))?;
    match parser.peek_token_ref() {
        TokenWithSpan { token: Token::EOF, .. } => Ok(parsed),
        token => Err(syntax_error_at(token, positions)),
    }
}

/// Converts a `sqlparser` error into PostgreSQL's syntax error at the same token.
fn parser_error(error: &ParserError, parser: &Parser<'_>, positions: &Arc<Positions>) -> SqlError {
    let message = match error {
        ParserError::RecursionLimitExceeded => {
            return too_complex("The statement nests too deeply.");
        }
        ParserError::TokenizerError(message) | ParserError::ParserError(message) => message,
    };
    // The token at the error's location may already be consumed.
    let mut tokens = (0..).map(|n| parser.token_at(n)).take_while(|it| it.token != Token::EOF);
    let located = location(message)
        .and_then(|at| tokens.find(|it| (it.span.start.line, it.span.start.column) == at));
    let next = Some(parser.peek_token_ref())
        .filter(|it| it.token != Token::EOF && !message.contains("found: EOF"));
    syntax_error(located.or(next), positions)
}

/// Extracts the line and column from a `sqlparser` message that ends like ` at Line: 1, Column: 8`.
fn location(message: &str) -> Option<(u64, u64)> {
    let (_, place) = message.rsplit_once(" at Line: ")?;
    let (line, column) = place.split_once(", Column: ")?;
    Some((line.parse().ok()?, column.parse().ok()?))
}
