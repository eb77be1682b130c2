//! The validation rules as pure functions, with the stored forms of their inputs and of their violations.
//!
//! [`turn_rules`] lists the rules about consecutive legs. The fold calls the rules, and `violations` reads the results.

#[doc(hidden)]
pub mod assignment;
#[doc(hidden)]
pub mod children;
pub(crate) mod conflicts;
pub(crate) mod maintenance;
pub(crate) mod maintenance_rows;
pub(crate) mod short_turn;
pub(crate) mod turn_rules;
pub(crate) mod turn_violation;
