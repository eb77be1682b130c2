//! Converts between bytes and records in PostgreSQL's formats, without access to stored data.

mod binary;
pub(crate) mod encoder;
pub(crate) mod field;
#[cfg(any(fuzzing, clippy))]
pub(crate) mod fuzzing;
pub(super) mod header;
pub(super) mod parser;
pub(super) mod record;
pub(crate) mod spool;
