//! Resolves the target table of a write.

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::relation::Relation;
use rotabase_queries::tables::command::Target;

use crate::roles::Privilege;
use crate::session::access::Access;

/// Returns the target table of a write. Fails with 42501 if the current role lacks `privilege` on it.
pub(super) fn target_of(
    access: &Access,
    table: &Arc<dyn Relation>,
    privilege: Privilege,
) -> Result<Target> {
    let schema = table.schema();
    access.names.check_privilege(privilege, schema.schema, schema.name)?;
    Target::of_table(schema.name).ok_or_else(|| {
        SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("cannot change \"{}\"", schema.name))
    })
}
