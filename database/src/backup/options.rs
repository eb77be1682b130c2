//! How a database is told of an archive.

use std::time::Duration;

use rotabase_backup::Location;

/// Where the oldest part of the log goes.
#[derive(Clone, Debug)]
pub struct ArchiveOptions {
    /// The place of the copy.
    pub place: Location,
    /// How old it is then.
    pub keep: Duration,
}
