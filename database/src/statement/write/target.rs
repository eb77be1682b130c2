//! Resolves the target table of a write.

use std::sync::Arc;

use rotabase_queries::error::{Result, error};
use rotabase_queries::relation::Relation;
use rotabase_queries::tables::command::Target;

/// Returns whether a column is the time zone of an airport.
pub(super) fn is_time_zone(target: Target, column: usize) -> bool {
    target == Target::Airports && target.columns().get(column) == Some(&"time_zone")
}

/// Returns the target table of a write.
pub(crate) fn target_of(table: &Arc<dyn Relation>) -> Result<Target> {
    let schema = table.schema();
    Target::of_relation(schema)
        .ok_or_else(|| error!(WRONG_OBJECT_TYPE, "cannot change \"{}\"", schema.name))
}
