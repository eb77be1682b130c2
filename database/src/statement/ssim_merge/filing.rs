//! Converts between a flight's dated legs and its [`Filing`], which stores them compactly as runs of days with
//! identical values.

use std::sync::Arc;

use rotabase_engine::schedule::Filing;
use rotabase_queries::error::{Result, SqlError};

use super::flight::FileLeg;

/// Converts a decoding error of a filing or its attributes.
pub(crate) fn malformed(reason: impl std::fmt::Display) -> SqlError {
    SqlError::internal(format!("malformed filing: {reason}"))
}

/// Expands all layers of a filing into dated legs, ordered by day.
pub(crate) fn dated(filing: &Filing) -> Result<Vec<FileLeg>> {
    let mut legs = Vec::new();
    for run in filing.legs().map_err(malformed)? {
        let leg = |leg| FileLeg { leg, attributes: Arc::clone(&run.attributes), record: 0 };
        legs.extend(run.dated().map(leg));
    }
    legs.sort_by_key(FileLeg::day);
    Ok(legs)
}

/// Builds a filing from dated legs, which must be ordered by day.
pub(super) fn of(legs: &[FileLeg]) -> Filing {
    Filing::of_dated(legs.iter().map(|file| (&file.leg, &file.attributes)))
}
