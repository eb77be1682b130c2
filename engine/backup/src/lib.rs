//! Backups and log archives, stored in a directory or an object store.
//!
//! A backup holds the log entries of all shards, as a read replica receives them, and the versions of the roles and
//! views. [`BackupWriter`] appends to a backup. [`Backup::restore`] reads it to restore a database to a point in time.
//! [`Archive`] reads individual entries that a node has moved out of its local log.
//!
//! The caller supplies the entries and stores the restored ones. This crate neither connects to nodes nor opens
//! databases.
//!
//! # Stability
//!
//! This crate is internal, and can change in any release. The exception is the types that `rotabase-database` documents,
//! such as `Location`. That crate's documentation states the promise for them.

mod archive;
mod catalog;
mod chain;
#[cfg(feature = "cloud")]
mod cloud;
mod conditional;
mod error;
mod file;
mod folder;
mod location;
mod progress;
mod reader;
mod repair;
mod restore;
mod retention;
mod retry;
mod salvage;
mod selection;
mod tail;
mod transfer;
mod writer;

pub use archive::{ARCHIVE_CACHE_BYTES, Archive};
pub use catalog::SelectedCatalog;
pub use conditional::{had_conditional_writes, has_conditional_writes};
pub use error::BackupError;
pub use location::{Location, LocationError};
pub use reader::{Backup, BackupSummary, VerifySummary};
pub use repair::Reread;
pub use restore::{RestoreSummary, RestoreTarget};
pub use retention::Removed;
pub use selection::RecoveryTarget;
pub use writer::{BackupState, BackupWriter};
