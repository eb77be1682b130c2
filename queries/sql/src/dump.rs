//! Recognises the sessions that write and load a dump of `pg_dump`.
//!
//! One dump must load into PostgreSQL, which stores every value, and into Rotabase, which computes the maintained columns
//! and the read-only relations.

use rotabase_executor::relation::{PUBLIC, RelationKind, RelationSchema};
use rotabase_values::context::Settings;
use rotabase_values::error::{SqlError, error};

/// Returns whether the session belongs to `pg_dump`.
pub fn is_dumping(settings: &Settings) -> bool {
    settings.application_name == "pg_dump"
}

/// Returns whether the session has the settings with which every dump starts, in psql and in `pg_restore`.
pub fn is_restoring(settings: &Settings) -> bool {
    settings.search_path.iter().all(String::is_empty)
        && settings.all.get("check_function_bodies").is_some_and(|it| it == "off")
}

/// Returns whether a relation is a read-only one of the schedule, whose dumped rows only PostgreSQL can store.
pub fn is_read_only(relation: &RelationSchema) -> bool {
    relation.schema == PUBLIC && relation.kind == RelationKind::View
}

/// Returns the warning for the dumped rows of a read-only relation.
pub fn skipped_rows(relation: &RelationSchema) -> SqlError {
    error!(WARNING, "skipping the dumped rows of \"{}\"", relation.name)
        .with_detail("The relation is read-only, and shows this database's own data.")
        .with_hint("Only a backup preserves histories, scenarios and SSIM filings.")
}
