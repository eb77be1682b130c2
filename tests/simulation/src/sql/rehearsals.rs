//! Compares the events that each acknowledged COMMIT has rehearsed with those in the log.
//!
//! The model sees only the rows after a round, so it would miss an event that a later one overwrites.

use std::collections::BTreeMap;

use rotabase_database::internal::take_rehearsals;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::schedule::{AggregateId, Event, Schedule};
use uuid::Uuid;

/// The events of one transaction.
type Events = Vec<(AggregateId, Event)>;

/// Checks the commits of this thread against the committed entries of all shards. `committed` is the number of
/// transactions that the rounds have committed.
pub(super) fn check(entries: &[CommittedEntry], committed: usize) -> Result<(), String> {
    let rehearsals = take_rehearsals();
    if rehearsals.is_empty() && committed > 0 {
        return Err("no COMMIT has recorded its rehearsal".to_owned());
    }

    let mut by_transaction = stored_events(entries);
    for (transaction, mut rehearsed) in rehearsals {
        let mut stored = by_transaction.remove(&transaction).unwrap_or_default();
        // Only the events of one aggregate have an order.
        stored.sort_by_key(|(id, _)| *id);
        rehearsed.sort_by_key(|(id, _)| *id);

        if stored.len() != rehearsed.len()
            || !stored.iter().zip(&rehearsed).all(|(a, b)| a.0 == b.0 && is_same(&a.1, &b.1))
        {
            return Err(format!("{transaction} rehearsed {rehearsed:?}, but stored {stored:?}"));
        }
    }
    Ok(())
}

/// Returns the events of each transaction, without that of its idempotency key, which no statement has produced.
fn stored_events(entries: &[CommittedEntry]) -> BTreeMap<Uuid, Events> {
    let mut by_transaction = BTreeMap::<_, Events>::new();
    for entry in entries {
        for (_, stored) in entry.events() {
            let id = Schedule::decode_id(stored.aggregate).expect("a valid id");
            let event = Schedule::decode_event(stored.kind, stored.payload).expect("a valid event");
            let metadata = entry.entry.metadata.get(usize::from(stored.metadata));

            if let Some(transaction) = metadata.and_then(|it| it.transaction)
                && !matches!(id, AggregateId::IdempotencyKey(_))
            {
                by_transaction.entry(transaction).or_default().push((id, event));
            }
        }
    }
    by_transaction
}

/// An assignment also records whether the airplane has others, which a concurrent transaction may change.
fn is_same(stored: &Event, rehearsed: &Event) -> bool {
    match (stored, rehearsed) {
        (
            Event::RotationAssigned { rotation, .. },
            Event::RotationAssigned { rotation: other, .. },
        ) => rotation == other,
        _ => stored == rehearsed,
    }
}
