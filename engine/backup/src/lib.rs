//! Backups and log archives, stored in a directory or an object store.
//!
//! A backup holds the log entries of all shards, as a read replica receives them, and the versions of the roles and
//! views. [`CopyWriter`] appends to a backup. [`Copy::restore`] reads it to restore a database to a point in time.
//! [`Archive`] reads individual entries that a node has moved out of its local log.
//!
//! The caller supplies the entries and stores the restored ones. This crate neither connects to nodes nor opens
//! databases.

mod archive;
mod chain;
mod copy;
mod error;
mod file;
mod location;
mod progress;
mod restore;
mod retention;
mod selection;
mod transfer;
mod writer;

pub use archive::{ARCHIVE_CACHE_BYTES, Archive};
pub use copy::{BackupSummary, Copy, Verified};
pub use error::CopyError;
pub use location::{Location, LocationError};
pub use restore::{Restored, Wanted};
pub use retention::Removed;
pub use selection::Until;
pub use writer::{CopyWriter, Saved};
