//! Backup, restore, log archiving and disaster recovery.
//!
//! - [`take`] streams the log from a node, as a read replica does, and appends it to a backup ([`rotabase_backup`]).
//! - [`restore`] creates a data directory from a backup, up to a recovery target.
//! - [`survivor`] converts the directory of a read replica or a surviving cluster member into a single-node database.
//! - [`complete`] records up to when a node's log is complete, which bounds the data loss of such a conversion.
//! - [`archive`] moves the oldest log entries to an archive.

pub(crate) mod archive;
pub(crate) mod complete;
mod conninfo;
mod error;
mod options;
mod restore;
mod source;
mod survivor;
mod take;
mod tls;

pub use archive::attach as attach_archive;
pub use complete::Complete;
pub use options::ArchiveOptions;
pub use restore::{RestoreOptions, RestoredDatabase, restore};
pub use rotabase_backup::{
    BackupSummary, Copy, CopyError, Location, LocationError, Saved, Until, Wanted,
};
pub use source::Source;
pub use survivor::{
    Survivor, SurvivorKind, check_archive, examine, make_database, make_database_with_archive,
};
pub use take::{FOLLOW_INTERVAL, take};
