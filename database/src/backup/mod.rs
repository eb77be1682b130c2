//! Copies of a database beside it, and what brings one back.
//!
//! - [`take`] follows a node as a read replica does, and adds what comes to a copy ([`rotabase_backup`]).
//! - [`restore`] makes a directory of a copy, up to some instant.
//! - [`survivor`] makes a database of a directory that is left: a read replica's, or that of one member of a cluster.
//! - [`complete`] notes up to when a node had everything, which tells what may be missing in what is left.
//! - [`archive`] gives the oldest part of the log away into a copy.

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
