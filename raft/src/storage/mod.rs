//! The storage interfaces for shard logs and aggregate states, and their implementation by the engine.

pub mod aggregate_source;
pub(crate) mod committed_end;
pub mod directory;
pub mod memory;
pub(crate) mod outcomes;
pub mod shard_log;
