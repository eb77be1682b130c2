//! Converts backup errors into SQL errors.

use rotabase_backup::CopyError;
use rotabase_queries::error::{SqlError, SqlState};

pub(crate) fn copy_error(error: CopyError) -> SqlError {
    let state = match &error {
        CopyError::Damaged(_) | CopyError::Missing(_) => SqlState::DATA_CORRUPTED,
        _ => SqlState::IO_ERROR,
    };
    SqlError::new(state, error.to_string())
}
