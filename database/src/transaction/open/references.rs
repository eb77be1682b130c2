//! The [`References`] that a transaction's events add and remove.

use rotabase_engine::schedule::{AggregateId, Event};
pub(crate) use rotabase_queries::tables::references::References;

use super::{PendingEvent, command_of};

/// Collects the references that `events` add and remove, as [`References::of_commands`] does for commands.
pub(super) fn references_of(events: &[PendingEvent]) -> References {
    let is_relevant = |(id, _, event): &&PendingEvent| {
        matches!(id, AggregateId::Airplane(_)) || matches!(event, Event::RotationRemoved)
    };
    let relevant = events.iter().filter(is_relevant);
    let commands: Vec<_> = relevant.map(|(id, _, it)| (*id, command_of(it.clone()))).collect();
    References::of_commands(commands.iter().map(|(id, command)| (*id, command)))
}
