//! A statement as a session stores it between executions.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_queries::sql::{ParsedStatement, Shape};
use rotabase_queries::types::PgType;

use crate::node::bound::{BoundStatement, PlannedTemplate};

/// A session's representation of a parsed or prepared statement.
#[derive(Debug)]
pub struct SessionStatement {
    /// The syntax tree.
    pub(crate) statement: Arc<ParsedStatement>,
    /// The bound form, if the statement was prepared.
    pub(crate) bound: Option<Arc<BoundStatement>>,
    /// The parameter types that the client declared.
    pub(crate) declared: Vec<PgType>,
    /// The latest rebound form, which replaces `bound` after the catalog or the settings have changed.
    pub(crate) again: Mutex<Option<Arc<BoundStatement>>>,
    /// The time of preparation, in microseconds since 2000-01-01 UTC.
    pub(crate) prepared_at: i64,
    /// Whether it was prepared by `PREPARE`.
    pub(crate) from_sql: bool,
    /// The template that the text of a simple query fits, and the shape of that text.
    pub(crate) template: Option<(Arc<PlannedTemplate>, Shape)>,
}

impl SessionStatement {
    /// Wraps a statement without a bound form, such as that of a simple query, which is bound when it is executed.
    pub(crate) fn unbound(statement: impl Into<Arc<ParsedStatement>>) -> Self {
        Self {
            statement: statement.into(),
            bound: None,
            declared: Vec::new(),
            again: Mutex::default(),
            prepared_at: 0,
            from_sql: false,
            template: None,
        }
    }
}
