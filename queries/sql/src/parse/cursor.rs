//! Parses the statements for cursors (`DECLARE`, `FETCH`, `MOVE`, `CLOSE`) and for prepared statements (`PREPARE`,
//! `EXECUTE`, `DEALLOCATE`).

use std::sync::Arc;

use rotabase_values::error::{Result, bail};
use sqlparser::tokenizer::Token;

use super::token_cursor::TokenCursor;
use super::{parse_expressions, parse_query, parse_statement, parse_type};
use crate::statement::{Arguments, DeclareNode, Node, ParsedStatement, Source};
use crate::utility::{Fetch, FetchDirection, Utility};

/// Parses `DECLARE name [BINARY] [INSENSITIVE] [[NO] SCROLL] CURSOR [WITH|WITHOUT HOLD] FOR query`.
pub(crate) fn declare(cursor: &mut TokenCursor<'_>) -> Result<Node> {
    cursor.expect("declare")?;
    let name = cursor.name()?;
    let (mut binary, mut scroll, mut sensitive) = (false, None, None);
    loop {
        if cursor.take("binary") {
            binary = true;
        } else if cursor.take_all(&["no", "scroll"]) {
            once(&mut scroll, false, "SCROLL and NO SCROLL")?;
        } else if cursor.take("scroll") {
            once(&mut scroll, true, "SCROLL and NO SCROLL")?;
        } else if cursor.take("insensitive") {
            // Every cursor reads a single snapshot, so all cursors are insensitive.
            once(&mut sensitive, false, "ASENSITIVE and INSENSITIVE")?;
        } else if cursor.take("asensitive") {
            once(&mut sensitive, true, "ASENSITIVE and INSENSITIVE")?;
        } else {
            break;
        }
    }
    cursor.expect("cursor")?;
    let clause = cursor.take_one_of(&["with", "without"]);
    if clause.is_some() {
        cursor.expect("hold")?;
    }
    let hold = clause == Some("with");
    cursor.expect("for")?;
    let query = parse_query(cursor)?;
    let insensitive = sensitive == Some(false);
    let node = DeclareNode { name, binary, scroll, insensitive, hold, query };
    Ok(Node::DeclareCursor(Box::new(node)))
}

/// Sets an option that may be repeated but not contradicted. `both` names the two forms in the error.
fn once(option: &mut Option<bool>, value: bool, both: &str) -> Result<()> {
    if option.replace(value).is_some_and(|before| before != value) {
        bail!(INVALID_CURSOR_DEFINITION, "cannot specify both {both}");
    }
    Ok(())
}

/// Parses `FETCH`, `MOVE` or `CLOSE`.
pub(crate) fn cursor_statement(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    let verb = cursor.expect_word()?;
    if verb == "close" {
        let name = if cursor.take("all") { None } else { Some(cursor.name()?) };
        cursor.expect_end()?;
        return Ok(Utility::Close(name));
    }
    let direction = direction(cursor)?;
    cursor.take_one_of(&["from", "in"]);
    let fetch = Fetch { cursor: cursor.name()?, direction };
    cursor.expect_end()?;
    Ok(if verb == "fetch" { Utility::Fetch(fetch) } else { Utility::Move(fetch) })
}

fn direction(cursor: &mut TokenCursor<'_>) -> Result<FetchDirection> {
    if let Ok(count) = number(cursor) {
        return Ok(FetchDirection::Forward(count));
    }
    // If only one word follows, it is the cursor's name even if it is a direction, as in `FETCH next`.
    if cursor.peek_nth(1).is_none() {
        return Ok(FetchDirection::Forward(1));
    }
    let start = cursor.clone();
    Ok(match cursor.expect_word().unwrap_or_default() {
        "next" => FetchDirection::Forward(1),
        "prior" => FetchDirection::Backward(1),
        "first" => FetchDirection::Absolute(1),
        "last" => FetchDirection::Absolute(-1),
        "absolute" => FetchDirection::Absolute(number(cursor)?),
        "relative" => FetchDirection::Relative(number(cursor)?),
        "all" => FetchDirection::Forward(i64::MAX),
        "forward" => FetchDirection::Forward(count(cursor)),
        "backward" => FetchDirection::Backward(count(cursor)),
        _ => {
            *cursor = start;
            FetchDirection::Forward(1)
        }
    })
}

/// Parses an optional row count. `ALL` is `i64::MAX`, and the default is 1.
fn count(cursor: &mut TokenCursor<'_>) -> i64 {
    if cursor.take("all") { i64::MAX } else { number(cursor).unwrap_or(1) }
}

/// Parses a row count, which must fit an `int4`. Consumes nothing on failure.
fn number(cursor: &mut TokenCursor<'_>) -> Result<i64> {
    let start = cursor.clone();
    let number = cursor.integer()?;
    if i32::try_from(number).is_err() {
        *cursor = start;
        return Err(cursor.error());
    }
    Ok(number)
}

/// Parses `PREPARE name [(types)] AS statement`.
pub(crate) fn prepare(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<Node> {
    cursor.expect("prepare")?;
    if cursor.is_word("transaction") && cursor.word_nth(1) != Some("as") {
        return Err(cursor.unsupported("PREPARE TRANSACTION is not supported"));
    }
    let name = cursor.name()?;
    let mut types = Vec::new();
    if cursor.take_token(&Token::LParen) {
        types = cursor.list(|cursor| {
            let tokens = cursor.list_item()?;
            parse_type(&cursor.over(tokens))
        })?;
        cursor.expect_token(&Token::RParen)?;
    }
    cursor.expect("as")?;
    if !cursor.starts_query_or_write() {
        return Err(cursor.error());
    }
    let start = cursor.byte();
    let inner = cursor.over(cursor.rest());
    let range = start..source.range.end;
    let source = Source { range, ..source.clone() };
    let query_id = super::scan::normal_form::query_id(inner.rest());
    let node = parse_statement(inner, &source)?;
    let statement = Arc::new(ParsedStatement::new(node, source, query_id));
    Ok(Node::Prepare { name, types, statement })
}

/// Parses `EXECUTE name [(arguments)]`.
pub(crate) fn execute(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<Node> {
    cursor.expect("execute")?;
    let name = cursor.name()?;
    let expressions = match cursor.rest() {
        [] => Vec::new(),
        [open, inner @ .., close]
            if open.token == Token::LParen && close.token == Token::RParen =>
        {
            if inner.is_empty() {
                cursor.advance();
                return Err(cursor.error());
            }
            parse_expressions(&cursor.over(inner))?
        }
        _ => return Err(cursor.error()),
    };
    let arguments = Arc::new(Arguments { expressions, source: source.clone() });
    Ok(Node::Execute { name, arguments })
}

/// Parses `DEALLOCATE [PREPARE] name | ALL`.
pub(crate) fn deallocate(cursor: &mut TokenCursor<'_>) -> Result<Utility> {
    cursor.expect("deallocate")?;
    cursor.take("prepare");
    let name = if cursor.take("all") { None } else { Some(cursor.name()?) };
    cursor.expect_end()?;
    Ok(Utility::Deallocate(name))
}
