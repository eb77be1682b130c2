//! Copies of the log, in a directory or in an object storage, and what is made of them.
//!
//! A copy consists of the rows of all shards' logs, as a read replica gets them, with roles and views between them
//! ([`CopyWriter`]). It is read as a whole, to make a database of it up to some instant ([`Copy::restore`]), or a few rows at
//! a time, where a database has given its oldest ones away ([`Archive`]).
//!
//! This crate must never know where rows come from, nor what happens to a database that is made of them.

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
