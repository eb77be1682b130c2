//! The storage interfaces for shard logs and aggregate states, with on-disk and in-memory implementations.

pub mod aggregate_source;
pub(crate) mod committed_end;
pub mod directory;
pub mod memory;
pub mod shard_log;
