//! Atomic writes that span several shards or log entries: reservations, key locks, two-phase commit and recovery.

pub(crate) mod commit;
pub(crate) mod key_locks;
pub(crate) mod local_keys;
pub(crate) mod orders;
mod references;
pub(crate) mod reservation;
pub(crate) mod resolve;
pub(crate) mod unused_keys;
pub mod write;
