//! The error type of this crate.

use rotabase_engine::db::StoreError;

/// An error while reading or writing a backup.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The storage failed or rejected a request.
    #[error("\"{place}\": {reason}")]
    Storage {
        /// The location, as the user specified it.
        place: String,
        /// The storage's error message.
        reason: String,
    },
    /// A file referenced by the manifest or by another file is missing.
    #[error("file \"{0}\" is missing")]
    Missing(String),
    /// A file is corrupt.
    #[error("{0}")]
    Corrupt(String),
    /// A later version of Rotabase wrote the backup, in this format version.
    #[error("the backup has format {0}, which requires a later version of Rotabase")]
    Newer(u32),
    /// Another process is writing to the same location.
    #[error("\"{0}\" is being written to by another process")]
    Busy(String),
    /// The location holds only backups of unrelated databases.
    #[error("\"{place}\" holds the backup of another database ({database})")]
    Foreign {
        /// The location, as the user specified it.
        place: String,
        /// The cluster ID of an existing backup.
        database: String,
    },
    /// The location holds backups of several databases, and the caller selected none.
    #[error("\"{0}\" holds backups of several databases")]
    Ambiguous(String),
    /// The backup of a database must not be deleted.
    #[error("cannot delete the backup of database {database}: {reason}")]
    Needed {
        /// The cluster ID.
        database: String,
        /// The reason to keep the backup.
        reason: &'static str,
    },
    /// The location holds no backup.
    #[error("there is no backup in \"{0}\"")]
    Empty(String),
    /// The new log entries do not continue the log in the backup.
    #[error("{0}")]
    OtherHistory(String),
    /// The requested time or position is outside the backup.
    #[error("{0}")]
    OutOfReach(String),
    /// Writing to the target data directory failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl BackupError {
    /// Returns whether a file is missing or corrupt.
    pub(crate) fn is_damage(&self) -> bool {
        matches!(self, Self::Missing(_) | Self::Corrupt(_))
    }

    /// Adds the file name to a corruption error.
    pub(crate) fn in_file(self, name: &str) -> Self {
        match self {
            Self::Corrupt(what) => Self::Corrupt(format!("file \"{name}\" is corrupt: {what}")),
            error => error,
        }
    }
}

/// Converts an error about a missing or corrupt file into `None`.
pub(crate) fn unless_damaged<T>(read: Result<T, BackupError>) -> Result<Option<T>, BackupError> {
    match read {
        Err(error) if error.is_damage() => Ok(None),
        read => read.map(Some),
    }
}
