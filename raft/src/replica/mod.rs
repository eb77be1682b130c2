//! The local replica of a shard: its log, its state machine and the consensus protocol that drives them.
//!
//! A shard that has or may get other replicas runs on openraft, with [`log`] and [`state_machine`] as its storage and
//! [`type_config`] as its types. On a single node, `sole_voter` follows the same rules without openraft.

pub mod config;
mod election_backoff;
pub(crate) mod election_rounds;
pub(crate) mod identity;
pub mod log;
pub(crate) mod placed;
pub mod records;
pub(crate) mod slow_syncs;
pub(crate) mod sole_voter;
pub mod state_machine;
#[cfg(test)]
mod storage_suite;
pub mod type_config;
