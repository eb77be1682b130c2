//! Parses the statements that change an existing view: `ALTER VIEW` and `COMMENT ON`.

use rotabase_values::error::Result;
use sqlparser::ast::ObjectName;

use super::role::role_name;
use super::token_cursor::TokenCursor;
use super::view::unsupported_statement;
use crate::statement::{AlterViewNode, Node};
use crate::utility::ViewChange;

/// Parses `ALTER {VIEW | TABLE} [IF EXISTS] name {RENAME | OWNER} TO name`. As in PostgreSQL, `ALTER TABLE` accepts a
/// view.
pub(crate) fn alter_view(cursor: &mut TokenCursor<'_>) -> Result<Node> {
    let start = cursor.clone();
    cursor.expect("alter")?;
    let names_view = cursor.take_one_of(&["view", "table"]) == Some("view");
    let if_exists = cursor.take_all(&["if", "exists"]);
    if !names_view {
        cursor.take("only");
    }
    let (name, change) = match cursor.object_name() {
        Ok(name) if cursor.take_all(&["rename", "to"]) => {
            (name, ViewChange::Rename(cursor.name()?))
        }
        Ok(name) if cursor.take_all(&["owner", "to"]) => {
            (name, ViewChange::Owner(role_name(cursor)?))
        }
        Err(error) if names_view => return Err(error),
        Ok(_) if names_view && cursor.at_end() => return Err(cursor.error()),
        Ok(_) if names_view => {
            return Err(cursor
                .unsupported("ALTER VIEW supports only RENAME TO and OWNER TO")
                .with_hint("Use CREATE OR REPLACE VIEW, or drop the view and create it again."));
        }
        _ => return Err(unsupported_statement(&start)),
    };
    cursor.expect_end()?;
    let tag = if names_view { "ALTER VIEW" } else { "ALTER TABLE" };
    let refusal = (!names_view).then(|| unsupported_statement(&start));
    Ok(Node::AlterView(Box::new(AlterViewNode { tag, name, if_exists, change, refusal })))
}

/// Parses `COMMENT ON {VIEW name | COLUMN name.column} IS {text | NULL}`.
pub(crate) fn comment(cursor: &mut TokenCursor<'_>) -> Result<Node> {
    let refusal = unsupported_statement(cursor)
        .with_hint("Only views that you created, and their columns, accept comments.");
    cursor.expect("comment")?;
    cursor.expect("on")?;
    let Some(kind) = cursor.take_one_of(&["view", "column"]) else { return Err(refusal) };
    let ObjectName(mut parts) = cursor.object_name()?;
    let mut column = None;
    if kind == "column" {
        if parts.len() < 2 {
            let mut error = cursor.error();
            "column name must be qualified".clone_into(&mut error.message);
            return Err(error);
        }
        column = parts.pop().and_then(|part| Some(part.as_ident()?.value.clone()));
    }
    cursor.expect("is")?;
    let text = if cursor.take("null") { None } else { Some(cursor.string()?) };
    cursor.expect_end()?;
    let refusal = column.is_some().then_some(refusal);
    let change = ViewChange::Comment { column, text: text.filter(|text| !text.is_empty()) };
    let name = ObjectName(parts);
    let node = AlterViewNode { tag: "COMMENT", name, if_exists: false, change, refusal };
    Ok(Node::AlterView(Box::new(node)))
}
