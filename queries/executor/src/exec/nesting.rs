//! The nesting limit for plans and expressions.

/// The maximum nesting depth of plans and expressions. Deeper nesting fails with 54001. The value keeps unoptimised
/// builds within [`super::EXEC_STACK_BYTES`].
pub(crate) const NESTING_MAX: usize = 1500;
