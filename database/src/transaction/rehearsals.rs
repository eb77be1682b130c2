//! Records the events that each COMMIT has rehearsed, so that the simulation can compare them with the log.

use std::cell::RefCell;

use rotabase_engine::schedule::{AggregateId, Event};
use uuid::Uuid;

use super::open::PendingEvent;

/// The id of a committed transaction, and its events in order.
type Rehearsal = (Uuid, Vec<(AggregateId, Event)>);

thread_local! {
    static RECORDED: RefCell<Option<Vec<Rehearsal>>> = const { RefCell::new(None) };
}

/// Starts a new recording of the commits on this thread. Only builds with debug assertions record them.
pub fn record_rehearsals() {
    RECORDED.set(Some(Vec::new()));
}

/// Returns the transactions that have committed on this thread since the last call.
pub fn take_rehearsals() -> Vec<Rehearsal> {
    RECORDED.with_borrow_mut(|recorded| recorded.as_mut().map_or_default(std::mem::take))
}

pub(super) fn note(transaction: Uuid, events: &[PendingEvent]) {
    if !cfg!(debug_assertions) {
        return;
    }
    RECORDED.with_borrow_mut(|recorded| {
        if let Some(recorded) = recorded {
            let events = events.iter().map(|(id, _, event)| (*id, event.clone()));
            recorded.push((transaction, events.collect()));
        }
    });
}
