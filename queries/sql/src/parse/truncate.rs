//! Parses TRUNCATE.

use rotabase_values::error::Result;
use sqlparser::ast::ObjectName;
use sqlparser::tokenizer::Token;

use super::token_cursor::TokenCursor;
use crate::statement::{Node, TruncateNode};

/// Parses `TRUNCATE [TABLE] names [RESTART|CONTINUE IDENTITY] [CASCADE|RESTRICT]`. There are no identity columns, so
/// the identity option has no effect.
pub(crate) fn truncate(cursor: &mut TokenCursor<'_>) -> Result<Node> {
    cursor.expect("truncate")?;
    cursor.take("table");
    let tables = cursor.list(table)?;
    if cursor.take_one_of(&["restart", "continue"]).is_some() {
        cursor.expect("identity")?;
    }
    let cascade = cursor.take_one_of(&["cascade", "restrict"]) == Some("cascade");
    cursor.expect_end()?;
    Ok(Node::Truncate(Box::new(TruncateNode { tables, cascade })))
}

/// Parses `[ONLY] name` or `name *`. Both modifiers are ignored, because there is no table inheritance.
fn table(cursor: &mut TokenCursor<'_>) -> Result<ObjectName> {
    if cursor.take("only") {
        return cursor.object_name();
    }
    let name = cursor.object_name()?;
    cursor.take_token(&Token::Mul);
    Ok(name)
}
