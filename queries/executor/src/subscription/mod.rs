//! Computes the rows of `SUBSCRIBE` statements. The caller waits for new log entries and sends the rows to the client.

mod events;
mod legs;
mod token;

pub use events::EventRows;
pub use legs::{LEG_CHANGES_COLUMNS, LegChanges, LegChangesStart};
pub use token::{PositionRange, PositionToken};
