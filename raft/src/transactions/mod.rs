//! Statements over several shards, or in several pieces: all of such a statement is stored, or nothing.

pub(crate) mod commit;
pub(crate) mod key_locks;
pub(crate) mod orders;
pub(crate) mod reservation;
pub(crate) mod resolve;
pub mod write;
