//! Generates the history rows of legs and rotations for the bulk fold. They are most of a batch's rows, so they are
//! produced lazily while it is written.

use std::cmp::Reverse;

use rotabase_engine::entry::CommittedEntry;
use uuid::Uuid;

use super::super::super::history::{EventPlace, of_legs};
use super::super::super::key::table;
use super::super::super::merge::Source;
use super::event_refs::{EventRef, EventRefs};

/// The key length of a leg or rotation history row, in bytes.
const KEY_BYTES: usize = 1 + 16 + 8 + 2 + 8;

/// A cursor over a batch's leg history rows, followed by its rotation history rows.
#[derive(Debug)]
pub(super) struct Histories {
    // The log location of the first event of each entry.
    entries: Vec<EventPlace>,
    events: EventRefs,
    of_rotations: Option<EventRefs>,
    // The index in `events` at which the next leg or rotation starts.
    next: usize,
    // The remaining events of the current leg or rotation, in reverse order.
    of_subject: Vec<EventPlace>,
    subject: Uuid,
    key: Option<[u8; KEY_BYTES]>,
    // The value of a rotation history row: the number of consecutive leg events that it covers.
    legs: Option<[u8; 4]>,
}

impl Histories {
    /// Creates a cursor from all leg events sorted by leg, and the leg events of rotations sorted by rotation.
    pub(super) fn new(
        entries: &[CommittedEntry],
        events: EventRefs,
        of_rotations: EventRefs,
    ) -> Self {
        let mut histories = Self {
            entries: entries.iter().map(|entry| EventPlace::of(entry, 0)).collect(),
            events,
            of_rotations: Some(of_rotations),
            next: 0,
            of_subject: Vec::new(),
            subject: Uuid::nil(),
            key: None,
            legs: None,
        };
        histories.advance();
        histories
    }

    /// Moves to the next leg or, after the last leg, to the next rotation. Returns false at the end.
    fn begin_subject(&mut self) -> bool {
        if self.next == self.events.len() {
            let Some(of_rotations) = self.of_rotations.take() else { return false };
            (self.events, self.next) = (of_rotations, 0);
        }
        let events = self.events.of_subject_from(self.next);
        let Some(first) = events.first() else { return false };
        self.subject = first.subject();
        self.next += events.len();
        let place = |event: &EventRef| {
            let (entry, ordinal) = event.place();
            self.entries[entry].further(ordinal)
        };
        self.of_subject.extend(events.iter().map(place));
        // Arrival order can differ from key order, because a transaction's events may arrive late.
        self.of_subject.sort_unstable_by_key(|place| Reverse(*place));
        true
    }
}

impl Source for Histories {
    fn key(&self) -> Option<&[u8]> {
        self.key.as_ref().map(<[u8; KEY_BYTES]>::as_slice)
    }

    fn value(&self) -> Option<&[u8]> {
        Some(self.legs.as_ref().map_or(&[], <[u8; 4]>::as_slice))
    }

    fn advance(&mut self) {
        if self.of_subject.is_empty() && !self.begin_subject() {
            self.key = None;
            return;
        }
        let Some(first) = self.of_subject.pop() else { return };
        if self.of_rotations.is_some() {
            self.key = Some(key(table::LEG_HISTORY, self.subject, first));
            return;
        }
        let mut events = 1;
        while self.of_subject.pop_if(|next| *next == first.further(events)).is_some() {
            events += 1;
        }
        self.key = Some(key(table::ROTATION_HISTORY, self.subject, first));
        self.legs = Some(of_legs(events));
    }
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
