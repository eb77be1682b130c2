//! The algorithms behind the planning procedures: propagating a delay, chaining open legs into rotations, and assigning
//! airplanes to rotations.
//!
//! Each one reads a snapshot and returns the proposed changes. The caller stores them.

mod assign;
mod chain;
mod delay;

pub use assign::{Assigned, LeftBecause, assign};
pub use chain::{ChainedLegs, OpenLegs, chain};
pub use delay::{Delay, Delayed, delay};
pub use rotabase_engine::schedule::OnwardFlight;
