//! Resolves the target table of a write.

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::relation::Relation;
use rotabase_queries::tables::command::Target;

/// Returns the target table of a write.
pub(crate) fn target_of(table: &Arc<dyn Relation>) -> Result<Target> {
    let schema = table.schema();
    Target::of_table(schema.name).ok_or_else(|| {
        SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("cannot change \"{}\"", schema.name))
    })
}
