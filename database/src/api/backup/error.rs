//! Converts backup errors into SQL errors.

use rotabase_backup::BackupError;
use rotabase_queries::error::{SqlError, SqlState};

pub(crate) fn backup_error(error: BackupError) -> SqlError {
    let state = match &error {
        BackupError::Corrupt(_) | BackupError::Missing(_) => SqlState::DATA_CORRUPTED,
        _ => SqlState::IO_ERROR,
    };
    SqlError::new(state, error.to_string())
}
