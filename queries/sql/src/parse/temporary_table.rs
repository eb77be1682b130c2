//! Parses `CREATE TEMP TABLE`.

use rotabase_values::error::{Result, SqlError, syntax};
use sqlparser::ast::{Expr, ObjectName, SetExpr};
use sqlparser::tokenizer::Token;

use super::token_cursor::TokenCursor;
use super::{parse_expressions, parse_query, parse_type};
use crate::catalog::{TEMPORARY, real_schema};
use crate::statement::{ColumnNode, Node, Source, TableContent, TableElement, TableNode};
use crate::temporary::OnCommit;

/// The words that end a column's type or default.
const COLUMN_CLAUSES: [&str; 11] = [
    "check",
    "collate",
    "compression",
    "constraint",
    "default",
    "generated",
    "not",
    "null",
    "primary",
    "references",
    "unique",
];
const SERIAL_TYPES: [&str; 6] =
    ["smallserial", "serial", "bigserial", "serial2", "serial4", "serial8"];
/// The properties that `LIKE` can include.
const LIKE_PROPERTIES: [&str; 9] = [
    "comments",
    "compression",
    "constraints",
    "defaults",
    "generated",
    "identity",
    "indexes",
    "statistics",
    "storage",
];

/// Consumes `[LOCAL | GLOBAL] {TEMP | TEMPORARY}`. Returns whether it did.
pub(super) fn take_temporary(cursor: &mut TokenCursor<'_>) -> bool {
    ["temp", "temporary"].into_iter().any(|word| {
        cursor.take(word) || cursor.take_all(&["local", word]) || cursor.take_all(&["global", word])
    })
}

/// Whether the `CREATE` at the cursor creates a temporary table, by its keywords or by its schema.
pub(super) fn is_next(cursor: &TokenCursor<'_>) -> bool {
    let mut cursor = cursor.clone();
    cursor.advance();
    let (has_keyword, is_table) = (take_temporary(&mut cursor), cursor.take("table"));
    cursor.take_all(&["if", "not", "exists"]);
    let schema = cursor.qualified_name().ok().and_then(|(schema, _)| schema);
    is_table && (has_keyword || schema.is_some_and(|schema| real_schema(&schema) == TEMPORARY))
}

/// Parses `CREATE TEMP TABLE [IF NOT EXISTS] name`, followed by column definitions or by `AS query`.
pub(super) fn create_table(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<Node> {
    cursor.expect("create")?;
    take_temporary(cursor);
    cursor.expect("table")?;
    let if_not_exists = cursor.take_all(&["if", "not", "exists"]);
    let name = cursor.object_name()?;
    let (mut columns, mut elements) = (Vec::new(), None);
    if cursor.take_token(&Token::LParen) {
        if cursor.peek() == Some(&Token::RParen) {
            elements = Some(Vec::new());
        } else if matches!(cursor.peek_nth(1), Some(Token::Comma | Token::RParen)) {
            columns = cursor.list(TokenCursor::ident)?;
        } else {
            elements = Some(cursor.list(|cursor| element(cursor, source))?);
        }
        cursor.expect_token(&Token::RParen)?;
    }
    let on_commit = options(cursor)?;
    let content = match elements {
        Some(elements) => {
            cursor.expect_end()?;
            TableContent::Elements(elements)
        }
        None => {
            cursor.expect("as")?;
            if cursor.is_word("execute") {
                return Err(cursor
                    .unsupported("CREATE TABLE AS EXECUTE is not supported")
                    .with_hint("Write the query in place of EXECUTE."));
            }
            let with_data = strip_suffix(cursor, &["with", "data"])
                || !strip_suffix(cursor, &["with", "no", "data"]);
            TableContent::Query { columns, query: parse_query(cursor)?, with_data }
        }
    };
    Ok(Node::CreateTable(Box::new(TableNode { name, if_not_exists, on_commit, content })))
}

/// Converts `SELECT .. INTO TEMP name` to `CREATE TEMP TABLE name AS SELECT ..`, and returns other statements unchanged.
pub(super) fn select_into(node: Node) -> Node {
    let Node::Query(mut query) = node else { return node };
    let Some(name) = take_into(&mut query.body) else { return Node::Query(query) };
    let content = TableContent::Query { columns: Vec::new(), query, with_data: true };
    Node::CreateTable(Box::new(TableNode {
        name,
        if_not_exists: false,
        on_commit: OnCommit::PreserveRows,
        content,
    }))
}

fn take_into(mut body: &mut SetExpr) -> Option<ObjectName> {
    while let SetExpr::SetOperation { left, .. } = body {
        body = left;
    }
    let SetExpr::Select(select) = body else { return None };
    let parts = match select.into.as_ref().filter(|into| into.temporary)?.targets.as_slice() {
        [Expr::Identifier(name)] => vec![name.clone()],
        [Expr::CompoundIdentifier(parts)] => parts.clone(),
        _ => return None,
    };
    select.into = None;
    Some(ObjectName::from(parts))
}

/// Removes `words` from the end of the cursor's tokens. Returns whether it did.
fn strip_suffix(cursor: &mut TokenCursor<'_>, words: &[&str]) -> bool {
    let (head, tail) = cursor.rest().split_at(cursor.rest().len().saturating_sub(words.len()));
    let found = cursor.over(tail).take_all(words);
    if found {
        *cursor = cursor.over(head);
    }
    found
}

/// Parses the clauses after the column list.
fn options(cursor: &mut TokenCursor<'_>) -> Result<OnCommit> {
    cursor.take_all(&["without", "oids"]);
    let on_commit = if !cursor.take_all(&["on", "commit"]) || cursor.take_all(&["preserve", "rows"])
    {
        OnCommit::PreserveRows
    } else if cursor.take_all(&["delete", "rows"]) {
        OnCommit::DeleteRows
    } else {
        cursor.expect("drop")?;
        OnCommit::Drop
    };
    if let Some(word @ ("inherits" | "of" | "partition" | "tablespace" | "using" | "with")) =
        cursor.word()
    {
        let message =
            format!("{} is not supported for temporary tables", word.to_ascii_uppercase());
        return Err(cursor.unsupported(message).with_hint("ON COMMIT is the only table option."));
    }
    Ok(on_commit)
}

fn element(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<TableElement> {
    if cursor.take("like") {
        return like(cursor);
    }
    let is_exclusion = cursor.is_word("exclude")
        && (cursor.word_nth(1) == Some("using") || cursor.peek_nth(1) == Some(&Token::LParen));
    if take_constraint_name(cursor)?
        || is_exclusion
        || matches!(cursor.word(), Some("check" | "foreign" | "primary" | "unique"))
    {
        return Err(refusal(cursor));
    }
    Ok(TableElement::Column(Box::new(column(cursor, source)?)))
}

fn take_constraint_name(cursor: &mut TokenCursor<'_>) -> Result<bool> {
    if cursor.take("constraint") { cursor.name().map(|_| true) } else { Ok(false) }
}

fn like(cursor: &mut TokenCursor<'_>) -> Result<TableElement> {
    let (name, mut included) = (cursor.object_name()?, Vec::new());
    while let Some(verb) = cursor.take_one_of(&["including", "excluding"]) {
        let named = match cursor.take_one_of(&LIKE_PROPERTIES) {
            Some(property) => vec![property],
            None => cursor.expect("all").map(|()| LIKE_PROPERTIES.to_vec())?,
        };
        included.retain(|property| !named.contains(property));
        if verb == "including" {
            included.extend(named);
        }
    }
    Ok(TableElement::Like(name, included))
}

fn column(cursor: &mut TokenCursor<'_>, source: &Source) -> Result<ColumnNode> {
    let name = cursor.name()?;
    if let Some(serial) = cursor.word().filter(|word| SERIAL_TYPES.contains(word)) {
        return Err(cursor.unsupported(format!("type {serial} is not supported")).with_hint(
            "There are no sequences. Number the rows with row_number(), \
             or use DEFAULT gen_random_uuid().",
        ));
    }
    let ty = parse_type(&take_until_clause(cursor)?)?;
    let (mut not_null, mut default) = (None, None);
    while !matches!(cursor.peek(), Some(Token::Comma | Token::RParen)) {
        take_constraint_name(cursor)?;
        let position = cursor.position();
        let repeated = |what: &str| syntax(format!("{what} for column \"{name}\"")).at(position);
        let is_required = cursor.take_all(&["not", "null"]);
        if is_required || cursor.take("null") {
            if not_null.replace(is_required) == Some(!is_required) {
                return Err(repeated("conflicting NULL/NOT NULL declarations"));
            }
        } else if cursor.take("default") {
            let tokens = take_until_clause(cursor)?;
            let value = parse_expressions(&tokens)?.pop().ok_or_else(|| cursor.error())?;
            let text = source.text[tokens.byte()..cursor.byte()].trim_end().to_owned();
            if default.replace((value, text)).is_some() {
                return Err(repeated("multiple default values specified"));
            }
        } else {
            return Err(refusal(cursor));
        }
    }
    Ok(ColumnNode { name, ty, not_null: not_null == Some(true), default })
}

/// Consumes a type or a default, and returns a cursor over its tokens.
fn take_until_clause<'a>(cursor: &mut TokenCursor<'a>) -> Result<TokenCursor<'a>> {
    let (tokens, mut taken, mut depth) = (cursor.rest(), 0, 0_usize);
    loop {
        match (cursor.peek(), cursor.word()) {
            (None, _) => return Err(cursor.error()),
            (Some(Token::Comma | Token::RParen), _) if depth == 0 => break,
            (Some(Token::LParen | Token::LBracket), _) | (_, Some("case")) => depth += 1,
            (Some(Token::RParen | Token::RBracket), _) | (_, Some("end")) => {
                depth = depth.saturating_sub(1);
            }
            (_, Some(word)) if depth == 0 && taken > 0 && COLUMN_CLAUSES.contains(&word) => break,
            _ => {}
        }
        cursor.advance();
        taken += 1;
    }
    if taken == 0 { Err(cursor.error()) } else { Ok(cursor.over(&tokens[..taken])) }
}

/// Returns 0A000 for the constraint or column option at the cursor, and a syntax error for any other token.
fn refusal(cursor: &TokenCursor<'_>) -> SqlError {
    let clause = match cursor.word() {
        Some("primary") => "PRIMARY KEY".to_owned(),
        Some("foreign") => "FOREIGN KEY".to_owned(),
        Some(
            word @ ("check" | "collate" | "compression" | "exclude" | "generated" | "references"
            | "unique"),
        ) => word.to_ascii_uppercase(),
        _ => return cursor.error(),
    };

    let mut hint = "Omit the clause, and check the rows with a query.".to_owned();
    if cursor.is_word("check") {
        hint = format!("{hint} {}", crate::topics::OWN_RULES);
    }
    cursor
        .unsupported(format!("{clause} is not supported for temporary tables"))
        .with_detail("A column can only have DEFAULT and NOT NULL.")
        .with_hint(hint)
}
