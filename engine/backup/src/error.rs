//! Why a copy cannot be written or read.

use rotabase_engine::db::StoreError;

/// Why a copy cannot be written or read.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The storage has failed, or refuses it.
    #[error("\"{place}\": {reason}")]
    Storage {
        /// Which place, as it was named.
        place: String,
        /// Why.
        reason: String,
    },
    /// A file that others name is gone.
    #[error("file \"{0}\" is missing")]
    Missing(String),
    /// A file is not what was written.
    #[error("{0}")]
    Damaged(String),
    /// It was written by a version that came later.
    #[error("it has format {0}, which a later version of Rotabase has written")]
    Newer(u32),
    /// Others write to the same place.
    #[error("\"{0}\" is being written to by another process")]
    Busy(String),
    /// The place holds copies of other databases only.
    #[error("\"{place}\" holds the backup of another database ({database})")]
    Foreign {
        /// Which place, as it was named.
        place: String,
        /// The database whose copy it is.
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
    /// There is no copy.
    #[error("there is no backup in \"{0}\"")]
    Empty(String),
    /// What comes does not follow what is there.
    #[error("{0}")]
    OtherHistory(String),
    /// What is asked for lies outside what the copy has.
    #[error("{0}")]
    OutOfReach(String),
    /// The directory that is written to has failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl CopyError {
    /// The same, said of a file.
    pub(crate) fn in_file(self, name: &str) -> Self {
        match self {
            Self::Damaged(what) => Self::Damaged(format!("file \"{name}\" is damaged: {what}")),
            error => error,
        }
    }
}
