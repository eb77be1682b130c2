//! The nesting limit for plans and expressions, and the stack size that it requires.

/// The stack size that a thread needs to compile and run plans. Only the pages in use are backed by memory.
pub const EXEC_STACK_BYTES: usize = 64 << 20;

/// The maximum nesting depth of plans and expressions. Deeper nesting fails with 54001. The value keeps unoptimised
/// builds within [`EXEC_STACK_BYTES`].
pub(crate) const NESTING_MAX: usize = 1500;
