//! Compact references to the events of a batch, which sort by leg without decoding the events.

use rotabase_engine::entry::{CommittedEntry, StoredEvent};
use rotabase_engine::threshold::Threshold;
use uuid::Uuid;

use crate::resources::parallel::pieces;

/// The number of legs whose events are prefetched at a time: few enough to stay in the CPU cache until they are read.
pub(super) const PREFETCH_LEGS: Threshold = Threshold::new(256, 1);

/// A reference to an event in a list of entries. Sorting groups references by subject (a leg id) and keeps
/// each subject's events in arrival order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EventRef {
    // Two `u64` halves avoid the alignment padding of a `u128`.
    subject: (u64, u64),
    entry: u32,
    // The event's index in the entry.
    ordinal: u32,
}

impl EventRef {
    /// Creates a reference to event `ordinal` of entry `entry`.
    pub(super) fn new(subject: Uuid, entry: usize, ordinal: usize) -> Self {
        let entry = u32::try_from(entry).expect("the entry number fits in u32");
        let ordinal = u32::try_from(ordinal).expect("below ENTRY_EVENTS_MAX");
        Self { subject: subject.as_u64_pair(), entry, ordinal }
    }

    /// Returns the id of the leg.
    pub(super) fn subject(&self) -> Uuid {
        Uuid::from_u64_pair(self.subject.0, self.subject.1)
    }

    /// Returns the entry's index and the event's index in that entry.
    pub(super) fn place(&self) -> (usize, usize) {
        let number = |number| usize::try_from(number).expect("usize has 32 bits or more");
        (number(self.entry), number(self.ordinal))
    }

    /// Returns the encoded event.
    pub(super) fn stored<'e>(&self, entries: &'e [CommittedEntry]) -> StoredEvent<'e> {
        let (entry, ordinal) = self.place();
        entries[entry].entry.events.at(ordinal)
    }
}

/// Splits sorted references into pieces of about `size`, without splitting a subject's events.
pub(super) fn work_items(events: &[EventRef], size: usize) -> Vec<&[EventRef]> {
    pieces(events, size, |a, b| a.subject == b.subject)
}

/// Groups sorted references by subject.
pub(super) fn by_subject(events: &[EventRef]) -> impl Iterator<Item = &[EventRef]> {
    events.chunk_by(|a, b| a.subject == b.subject)
}

/// Loads events into the CPU cache before they are decoded. In subject order they are scattered in memory. These tight
/// loops overlap the cache misses, which decoding would incur one at a time.
pub(super) fn prefetch<'s>(
    entries: &[CommittedEntry],
    events: impl Iterator<Item = &'s EventRef> + Clone,
) {
    let lengths = |event: &EventRef| {
        let stored = event.stored(entries);
        stored.aggregate.len() ^ stored.payload.len()
    };
    let bytes = |event: &EventRef| {
        let StoredEvent { aggregate, payload, .. } = event.stored(entries);
        let byte = |byte: Option<&u8>| byte.copied().unwrap_or_default();
        byte(aggregate.first()) ^ byte(payload.first()) ^ byte(payload.last())
    };
    std::hint::black_box(events.clone().fold(0, |all, event| all ^ lengths(event)));
    std::hint::black_box(events.fold(0, |all, event| all ^ bytes(event)));
}
