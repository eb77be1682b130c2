//! Computes the rows of `SUBSCRIBE` statements. The caller waits for new log entries and sends the rows to the client.

mod check;
mod delivered;
mod events;
mod legs;
mod start;
mod token;

pub use check::{Selection, TokenCheck};
pub use delivered::Delivered;
pub use events::EventRows;
pub use legs::{
    LEG_CHANGES_COLUMNS, LegChanges, LegChangesStart, RELATED_COLUMNS, SeatDecoder,
    leg_changes_since,
};
pub use start::{applied_events, events_until};
pub use token::{PositionRange, PositionToken};
