//! The memory budgets and the threads that statements and the projections share.

pub(crate) mod background;
#[doc(hidden)]
pub mod memory;
pub mod memory_pool;
pub(crate) mod parallel;
#[doc(hidden)]
pub mod readers;
