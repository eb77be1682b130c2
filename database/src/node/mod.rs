//! State that all sessions of one node share. The [`crate::Database`] owns one instance of each type here.

pub(crate) mod acknowledged;
pub(crate) mod advisory_locks;
pub(crate) mod channels;
pub(crate) mod host_memory;
pub(crate) mod memory_guard;
pub(crate) mod report;
pub(crate) mod session_registry;
pub(crate) mod template_cache;
