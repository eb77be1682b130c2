//! Converts backup errors into SQL errors.

use rotabase_backup::BackupError;
use rotabase_queries::error::{SqlError, SqlState};

/// The remedy for a backup that is damaged or unfinished.
pub(super) const REPAIR_HINT: &str = "Run `rotabase backup --from CONNECTION --verify` to repair the backup \
    from the database. If the database is lost, `rotabase restore --salvage` restores the newest intact point.";

/// Converts a backup error, and adds the remedy for a missing or corrupt file.
pub fn backup_error(error: BackupError) -> SqlError {
    match &error {
        BackupError::Corrupt(_) | BackupError::Missing(_) => {
            SqlError::new(SqlState::DATA_CORRUPTED, error.to_string()).with_hint(REPAIR_HINT)
        }
        BackupError::Newer(_) => SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, error.to_string())
            .with_hint("Use the release that last wrote to this location, or a later one."),
        _ => SqlError::new(SqlState::IO_ERROR, error.to_string()),
    }
}
