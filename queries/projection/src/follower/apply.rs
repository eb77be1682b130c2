//! Applies one log entry: decodes its events, prefetches the rows that they need, then folds each event and records it
//! in the history tables.

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::schedule::{AggregateId, Event, Schedule};
use rotabase_engine::threshold::Threshold;

use crate::fold::Fold;
use crate::history::HistoryWriter;
use crate::layout::key::Key;
use crate::layout::row::undecoded;
use crate::layout::rows::{Result, WriteRows};

/// The maximum number of events decoded and prefetched at a time: large enough to read neighbouring rows together, and
/// small enough to bound memory.
const PREFETCH_EVENTS_MAX: Threshold = Threshold::new(4096, 1);

/// The minimum number of events for which rows are prefetched.
const PREFETCH_EVENTS_MIN: Threshold = Threshold::new(8, 1);

impl<R: WriteRows> Fold<R> {
    /// Applies the events of an entry and records them in the history tables.
    pub(crate) fn apply_entry(
        &mut self,
        committed: &CommittedEntry,
        history_writer: &mut HistoryWriter,
    ) -> Result<()> {
        let entry = &committed.entry;
        let mut decoded = Vec::with_capacity(entry.events.len().min(PREFETCH_EVENTS_MAX.get()));
        for first in (0..entry.events.len()).step_by(PREFETCH_EVENTS_MAX.get()) {
            decode(committed, first, &mut decoded)?;
            if decoded.len() >= PREFETCH_EVENTS_MIN.get() {
                self.read_ahead(&decoded)?;
            }
            for (at, (id, event)) in (first..).zip(decoded.drain(..)) {
                let stored = entry.events.at(at);
                self.apply(&id, entry.timestamp, &event)?;
                history_writer.note(&mut self.rows, committed, at, &id, &event)?;
                // Of consecutive events of one aggregate, only the last version needs to be stored.
                if entry.events.get(at + 1).is_none_or(|next| next.aggregate != stored.aggregate) {
                    self.set_version(stored.aggregate, stored.version.0);
                }
            }
        }
        history_writer.end_entry(&mut self.rows, committed)
    }

    /// Prefetches the rows that these events will look up by key.
    fn read_ahead(&mut self, events: &[(AggregateId, Event)]) -> Result<()> {
        let mut keys = Vec::with_capacity(2 * events.len());
        let mut rotation = None;
        for (id, event) in events {
            match event {
                Event::LegAdded(leg) | Event::OpenLegScheduled(leg) => {
                    keys.push(Key::leg(leg.id));
                    keys.push(Key::designator(&leg.designator));
                }
                Event::LegRescheduled(leg)
                | Event::OpenLegRescheduled(leg)
                | Event::LegRedesignated(leg)
                | Event::OpenLegRedesignated(leg) => {
                    keys.push(Key::leg(leg.id));
                }
                Event::LegRemoved { id } | Event::OpenLegRemoved { id } => {
                    keys.push(Key::leg(*id));
                }
                _ => {}
            }
            if let AggregateId::Rotation(id) = id
                && rotation.replace(*id) != Some(*id)
            {
                keys.push(Key::rotation(*id));
            }
        }
        self.rows.read_ahead(keys)
    }
}

/// Decodes up to [`PREFETCH_EVENTS_MAX`] events of an entry, starting at index `first`.
fn decode(
    committed: &CommittedEntry,
    first: usize,
    decoded: &mut Vec<(AggregateId, Event)>,
) -> Result<()> {
    let mut aggregate = None;
    for event in committed.entry.events.iter().skip(first).take(PREFETCH_EVENTS_MAX.get()) {
        let id = match aggregate {
            Some((id, encoded)) if encoded == event.aggregate => id,
            Some(_) | None => Schedule::decode_id(event.aggregate)
                .map_err(|error| undecoded(committed, &error))?,
        };
        aggregate = Some((id, event.aggregate));
        let event = Schedule::decode_event(event.kind, event.payload)
            .map_err(|error| undecoded(committed, &error))?;
        decoded.push((id, event));
    }
    Ok(())
}
