//! Parses `LOCK TABLE`. Clients take an `ACCESS SHARE` lock to keep a table from being dropped while they read it.
//! Tables cannot be dropped in Rotabase, so that mode is a no-op.

use rotabase_values::error::Result;

use super::token_cursor::TokenCursor;
use super::view::unsupported_statement;
use crate::statement::Node;

/// Parses `LOCK [TABLE] [ONLY] names IN ACCESS SHARE MODE [NOWAIT]`. Other lock modes are not supported.
pub(super) fn lock(cursor: &mut TokenCursor<'_>) -> Result<Node> {
    let start = cursor.clone();
    cursor.expect("lock")?;
    cursor.take("table");
    let names = cursor.list(|cursor| {
        cursor.take("only");
        cursor.object_name()
    })?;
    if !cursor.take_all(&["in", "access", "share", "mode"]) {
        return Err(unsupported_statement(&start));
    }
    cursor.take("nowait");
    cursor.expect_end()?;
    Ok(Node::LockTable(names))
}
