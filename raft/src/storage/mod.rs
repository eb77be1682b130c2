//! A node's storage: the engine's logs and aggregate caches, in a directory or in memory.

pub(crate) mod committed_end;
pub mod directory;
pub mod memory;
pub(crate) mod outcomes;
pub mod shard_log;
