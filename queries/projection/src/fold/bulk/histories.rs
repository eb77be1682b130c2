//! Generates the history rows of legs and rotations for the bulk fold.

use rotabase_engine::schedule::RotationId;
use rotabase_engine::threshold::Threshold;
use uuid::Uuid;

use super::event_refs::{EventRef, by_subject, work_items};
use crate::history::{EventPlace, of_legs};
use crate::layout::key::table;
use crate::resources::parallel::{sort_parallel, threads_for};
use crate::store::sorted_changes::SortedChanges;

/// The key length of a leg or rotation history row, in bytes.
const KEY_BYTES: usize = 1 + 16 + 8 + 2 + 8;

/// The number of events per work item.
const EVENTS_AT_ONCE: Threshold = Threshold::new(if cfg!(test) { 8 } else { 1 << 15 }, 1);

/// Returns one history row for each of the `events`, which are sorted by leg. `starts` holds the log location of each
/// entry's first event.
pub(super) fn leg_histories(starts: &[EventPlace], events: Vec<EventRef>) -> Vec<SortedChanges> {
    threads_for(events.len()).each(work_items(&events, EVENTS_AT_ONCE.get()), |piece| {
        let mut run = SortedChanges::with_capacity(piece.len(), piece.len() * KEY_BYTES);
        let mut places = Vec::new();
        for events in by_subject(piece) {
            let located = events.iter().map(EventRef::place);
            places.extend(located.map(|(entry, ordinal)| starts[entry].further(ordinal)));
            // Arrival order can differ from key order, because a transaction's events may arrive late.
            places.sort_unstable();
            for place in places.drain(..) {
                run.put(&key(table::LEG_HISTORY, events[0].subject(), place), &[]);
            }
        }
        run
    })
}

/// Consecutive leg events that one rotation emitted in one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RotationEvents {
    pub(super) rotation: RotationId,
    pub(super) first: EventPlace,
    pub(super) events: usize,
}

/// Returns one history row for each of the `sequences`.
pub(super) fn rotation_histories(mut sequences: Vec<RotationEvents>) -> SortedChanges {
    sort_parallel(&mut sequences, |sequence| *sequence);
    let bytes = sequences.len() * (KEY_BYTES + size_of::<u32>());
    let mut run = SortedChanges::with_capacity(sequences.len(), bytes);
    for RotationEvents { rotation, first, events } in sequences {
        run.put(&key(table::ROTATION_HISTORY, rotation.0, first), &of_legs(events));
    }
    run
}

/// Builds the same key as [`EventPlace::key`], as an array.
fn key(table: u8, subject: Uuid, place: EventPlace) -> [u8; KEY_BYTES] {
    let mut key = [table; KEY_BYTES];
    key[1..17].copy_from_slice(subject.as_bytes());
    key[17..25].copy_from_slice(&place.timestamp.0.to_be_bytes());
    key[25..27].copy_from_slice(&place.shard.0.to_be_bytes());
    key[27..].copy_from_slice(&place.position.to_i64().to_be_bytes());
    key
}
