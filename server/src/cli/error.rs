//! The error type of the subcommands.

use std::path::Path;

use rotabase_database::internal::backup::{BackupError, LocationError};
use rotabase_database::internal::backup_error;
use rotabase_database::internal::cluster::TlsError;
use rotabase_engine::db::StoreError;
use rotabase_queries::error::{SqlError, SqlState};

use crate::config::ConfigError;

/// The failure of a subcommand. Its `Display` text is printed to the user.
#[derive(Debug, thiserror::Error)]
pub enum CliError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A TLS certificate or key could not be loaded.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The store failed, or is in use by another process.
    #[error("{0}{hint}", hint = corruption_hint(matches!(.0, StoreError::Corrupted(_))))]
    Store(#[from] StoreError),
    /// The database could not be opened or used.
    #[error("{}", with_detail(.0))]
    Database(#[from] SqlError),
    /// An operating system call failed.
    #[error("could not {what}: {error}")]
    Io {
        /// The attempted action, as a verb phrase.
        what: String,
        /// The underlying error.
        error: std::io::Error,
    },
    /// The backup location is invalid or inaccessible.
    #[error(transparent)]
    Location(#[from] LocationError),
    /// The arguments are invalid or ambiguous.
    #[error("{0}")]
    Usage(String),
    /// A cluster request failed, or the cluster or replica options are invalid.
    #[error("{0}")]
    Cluster(String),
    /// A directory or file does not have the expected contents.
    #[error("{0}")]
    Directory(String),
    /// Verification found this number of problems.
    #[error("{0} problems found{hint}", hint = corruption_hint(true))]
    Unsound(u64),
    /// The server stopped after a fatal error.
    #[error("server stopped: {0}")]
    Stopped(String),
}

impl CliError {
    /// Creates the error "could not `what`" from an I/O error.
    pub(crate) fn io(what: impl Into<String>, error: std::io::Error) -> Self {
        Self::Io { what: what.into(), error }
    }

    /// Returns the conversion of an I/O error to the message "could not `action` `path`".
    pub(crate) fn of_path(action: &str, path: &Path) -> impl Fn(std::io::Error) -> Self + Copy {
        move |error| Self::io(format!("{action} \"{}\"", path.display()), error)
    }
}

impl From<BackupError> for CliError {
    fn from(error: BackupError) -> Self {
        Self::Database(backup_error(error))
    }
}

fn with_detail(error: &SqlError) -> String {
    let mut text = error.to_string();
    text.extend(error.detail.iter().map(|detail| format!(": {detail}")));
    text.extend(error.hint.iter().map(|hint| format!("\nhint: {hint}")));
    text + corruption_hint(error.hint.is_none() && error.state == SqlState::DATA_CORRUPTED)
}

/// Returns the line with the remedies for a corrupt data directory, or nothing.
fn corruption_hint(is_corrupt: bool) -> &'static str {
    if !is_corrupt {
        return "";
    }
    "\nhint: `rotabase rebuild` repairs the index, the snapshots and the projections. \
     For the log, restore a backup, or replace the node if the other nodes have a quorum \
     without it."
}
