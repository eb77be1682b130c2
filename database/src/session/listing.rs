//! What a session has open, as `pg_prepared_statements` and `pg_cursors` show it to the session itself.
//!
//! It is listed when a query looks there, so that nobody else pays for it.

use rotabase_queries::catalog::{CursorRow, PreparedRow};
use rotabase_queries::sql::DeclareCursor;

use super::bound::BoundStatement;
use super::client::Session;
use super::redaction::without_password;

/// The OIDs of `pg_prepared_statements` and `pg_cursors`.
const VIEWS: [u32; 2] = [12_095, 12_077];

impl Session {
    /// Lists what is open, if a query reads that.
    pub(crate) fn list_open(&self, bound: &BoundStatement) {
        let is_read = |rows: &super::bound::Planned| {
            rows.relations.iter().any(|relation| VIEWS.contains(&relation.oid))
        };
        if !bound.rows.as_ref().is_some_and(is_read) {
            return;
        }
        let mut open = self.entry.open();
        open.cursors.retain(|cursor| self.portals.shape(&cursor.name).is_ok());
        open.prepared.clear();
        open.prepared.extend(self.statements.iter().map(|(name, prepared)| PreparedRow {
            name: name.to_owned(),
            statement: without_password(prepared.statement.statement.text()).into_owned(),
            prepared_at: prepared.statement.prepared_at,
            parameters: prepared.parameters.clone(),
            from_sql: prepared.statement.from_sql,
        }));
    }

    /// Notes how a cursor was declared.
    pub(crate) fn note_cursor(&self, declare: &DeclareCursor) {
        let row = CursorRow {
            name: declare.name.clone(),
            statement: self.entry.statement(),
            hold: declare.hold,
            binary: declare.binary,
            scroll: declare.scroll == Some(true),
            created_at: self.access.now(),
        };
        let mut open = self.entry.open();
        open.cursors.retain(|cursor| cursor.name != row.name);
        open.cursors.push(row);
    }
}
