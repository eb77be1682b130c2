//! Ends violations by moving legs between airplanes: the fixes for one violation, and the repair of a window of time.
//!
//! Both read the airplanes' legs into memory (`line`), search there, and turn their result into commands (`rerouting`).

mod candidates;
mod fix;
mod function;
mod line;
mod repair;
mod rerouting;
mod suggest;

pub use fix::Fix;
pub use function::{FUNCTIONS, MAX_DELAY_DEFAULT, fixes_relation};
pub use repair::{REPAIR_SIZE_MAX, Repair, Repaired, repair};
pub use rerouting::{Rerouting, rotation_name};
