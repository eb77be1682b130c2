//! Binds the statements that change rows: `INSERT`, `UPDATE` and `DELETE`.

mod assign;
pub(crate) mod conditions;
mod insert;
mod update_delete;
pub(crate) mod writable;

use sqlparser::ast::SetExpr;

/// Whether the body of a query is an INSERT, UPDATE or DELETE.
pub(crate) fn is_write(body: &SetExpr) -> bool {
    matches!(body, SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_))
}
