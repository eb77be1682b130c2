//! What planners would else do leg by leg: delays that push what comes after, and rotations made of open legs.
//!
//! Each looks at one state of the schedule and says what is to change. Nothing here stores anything.

mod assign;
mod chain;
mod delay;

pub use assign::{Assigned, LeftBecause, assign};
pub use chain::{ChainedLegs, OpenLegs, chain};
pub use delay::{Delay, Delayed, delay};
pub use rotabase_engine::schedule::OnwardFlight;
