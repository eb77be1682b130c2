//! The bulk fold: applies the events of many entries at once. It produces the same rows as applying them one by one,
//! but is much faster, because it sorts once instead of looking up rows for each event.
//!
//! ```text
//! entries ──decode──▶ events that are not about legs: applied first, one by one
//!             └─────▶ leg events, sorted by leg ──▶ claims before and after
//!                        │                          ├──▶ departures
//!                        │                          ├──▶ designators
//!                        │                          └──▶ rotations ──▶ violations
//!                        └──▶ histories
//! ```
//!
//! The rows do not depend on how the events of different aggregates are interleaved. All other events, including a
//! rotation's own, may therefore be applied before the leg events. For each leg, only its state before and after all of
//! its events matters.
//!
//! Threads divide the claims by leg, and the derived rows by table, designator and rotation
//! ([`parallel`](crate::resources::parallel)). Their results are combined in order, so the rows equal those of a single
//! thread.
//!
//! The output consists of [`SortedChanges`](crate::store::sorted_changes::SortedChanges), which cannot be read back. No
//! further events may be applied to the batch afterwards.
//!
//! # Memory
//!
//! Larger batches read and compact less of the tables per event, so each event must take little memory. It stays
//! encoded, and only a reference to it is sorted ([`event_refs`]). It is decoded when its leg is processed, a few
//! thousand legs at a time. History rows are most of the output, and are generated after the entries are freed.

mod claims;
mod designators;
mod event_refs;
mod histories;
mod rotations;
mod violations;

use event_refs::EventRef;
use histories::{RotationEvents, leg_histories, rotation_histories};
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::schedule::{AggregateId, Event, RotationId, Schedule, leg_of_event};
use rustc_hash::FxHashMap;

use super::Fold;
use crate::history::{EventPlace, HistoryWriter};
use crate::layout::count::Count;
use crate::layout::days::Days;
use crate::layout::key::Key;
use crate::layout::row::{LegOwner, RotationRow, corrupted, undecoded};
use crate::layout::rows::{ReadRows, Result};
use crate::resources::parallel::{sort_parallel, threads_for};
use crate::store::batch::Batched;

/// The number of work items per thread when scanning entries. Several are needed because entries differ in size.
const PIECES_OF_THREAD: usize = 8;

impl<B: ReadRows + Sync> Fold<Batched<B>> {
    /// Applies entries, given in arrival order. No further events may be applied to this batch afterwards.
    pub(crate) fn apply_bulk(
        &mut self,
        entries: Vec<CommittedEntry>,
        history_writer: &mut HistoryWriter,
    ) -> Result<()> {
        let ClassifiedEvents { mut legs, of_rotations, days, others, versions } =
            ClassifiedEvents::of_all(&entries)?;
        self.fold_others(&entries, others, history_writer)?;
        for (rotation, days) in days {
            history_writer.extents.add_days(rotation, days);
        }
        self.count(Count::Events, i64::try_from(legs.len()).expect("a batch is below 4 GB"));
        for (aggregate, version) in versions.into_iter().collect::<Vec<_>>() {
            self.set_version(aggregate, version);
        }
        sort_parallel(&mut legs, |event| *event);
        let follows = self.fold_claims(&entries, &legs)?;
        let starts: Vec<EventPlace> = entries.iter().map(|it| EventPlace::of(it, 0)).collect();
        // Free the entries early: they take most of the memory.
        drop(entries);
        self.follow(follows)?;
        self.rows.batch.push_run(rotation_histories(of_rotations));
        for run in leg_histories(&starts, legs) {
            self.rows.batch.push_run(run);
        }
        Ok(())
    }

    /// Applies the events that are not about legs, one by one.
    fn fold_others(
        &mut self,
        entries: &[CommittedEntry],
        others: Vec<(usize, usize)>,
        history_writer: &mut HistoryWriter,
    ) -> Result<()> {
        let mut others = others.into_iter().peekable();
        for (number, committed) in entries.iter().enumerate() {
            while let Some((_, ordinal)) = others.next_if(|(entry, _)| *entry == number) {
                let (id, event) = read_event(committed, ordinal)?;
                self.apply(&id, committed.entry.timestamp, &event)?;
                if let (AggregateId::Rotation(rotation), Event::RotationCreated { .. }) =
                    (&id, &event)
                {
                    self.keep_order(*rotation)?;
                }
                history_writer.note(&mut self.rows, committed, ordinal, &id, &event)?;
            }
            history_writer.end_entry(&mut self.rows, committed)?;
        }
        Ok(())
    }

    /// Restores the leg count and times of a rotation that is removed and recreated within the batch. Only net changes
    /// of legs are applied later, so legs that return to the same positions would otherwise not be counted.
    fn keep_order(&mut self, rotation: RotationId) -> Result<()> {
        let key = Key::rotation(rotation);
        let before = self.rows.base.row(&key, RotationRow::decode)?;
        let (Some(before), Some(row)) = (before, self.rotation(rotation)?) else { return Ok(()) };
        let RotationRow { legs, first_departure, last_arrival, .. } = before;
        self.put_rotation(RotationRow { legs, first_departure, last_arrival, ..row });
        Ok(())
    }
}

/// The events of a list of entries, classified for the bulk fold.
#[derive(Debug, Default)]
struct ClassifiedEvents<'e> {
    /// The leg events, keyed by leg.
    legs: Vec<EventRef>,
    /// The leg events that rotations emitted.
    of_rotations: Vec<RotationEvents>,
    /// The days of the legs in those events.
    days: Vec<(RotationId, Days)>,
    /// All other events, each as the entry's index and the event's index in it.
    others: Vec<(usize, usize)>,
    /// The latest version of each aggregate.
    versions: FxHashMap<&'e [u8], u64>,
}

impl<'e> ClassifiedEvents<'e> {
    /// Classifies the events of all entries, in parallel.
    fn of_all(entries: &'e [CommittedEntry]) -> Result<Self> {
        let events = entries.iter().map(|committed| committed.entry.events.len()).sum();
        let crew = threads_for(events);
        let piece = entries.len().div_ceil(crew.threads() * PIECES_OF_THREAD).max(1);
        let pieces = entries.chunks(piece).enumerate();
        let gathered =
            crew.each(pieces.collect(), |(number, few)| ClassifiedEvents::of(number * piece, few));
        let mut all = Self { legs: Vec::with_capacity(events), ..Self::default() };
        for of_piece in gathered {
            let Self { mut legs, mut of_rotations, mut days, mut others, versions } = of_piece?;
            all.legs.append(&mut legs);
            all.of_rotations.append(&mut of_rotations);
            all.days.append(&mut days);
            all.others.append(&mut others);
            all.versions.extend(versions);
        }
        Ok(all)
    }

    /// Classifies the events of `entries`, which start at index `first` of the whole batch.
    fn of(first: usize, entries: &'e [CommittedEntry]) -> Result<Self> {
        let mut gathered = Self::default();
        for (number, committed) in (first..).zip(entries) {
            let events = &committed.entry.events;
            for of_aggregate in events.by_aggregate() {
                let last = events.at(of_aggregate.end - 1);
                gathered.versions.insert(last.aggregate, last.version.0);

                let id = Schedule::decode_id(last.aggregate)
                    .map_err(|error| undecoded(committed, &error))?;
                for ordinal in of_aggregate {
                    let stored = events.at(ordinal);
                    let Some(leg) = leg_of_event(stored.kind, stored.payload) else {
                        gathered.others.push((number, ordinal));
                        continue;
                    };

                    gathered.legs.push(EventRef::new(leg.0, number, ordinal));
                    if let Some(rotation) = owner_of(&id)?.rotation() {
                        gathered.add_to_rotation(rotation, EventPlace::of(committed, ordinal));
                        let event = Schedule::decode_event(stored.kind, stored.payload)
                            .map_err(|error| undecoded(committed, &error))?;
                        gathered.add_days(rotation, &event);
                    }
                }
            }
        }
        Ok(gathered)
    }

    fn add_days(&mut self, rotation: RotationId, event: &Event) {
        let Some(days) = event.leg().map(|leg| Days::of(leg.block)) else { return };
        match self.days.last_mut().filter(|last| last.0 == rotation) {
            Some((_, known)) => *known = known.hull(days),
            None => self.days.push((rotation, days)),
        }
    }

    /// Extends the last sequence of a rotation's leg events with the event at `place`, or starts a new sequence.
    fn add_to_rotation(&mut self, rotation: RotationId, place: EventPlace) {
        let continues = |last: &&mut RotationEvents| {
            last.rotation == rotation && last.first.further(last.events) == place
        };
        match self.of_rotations.last_mut().filter(continues) {
            Some(last) => last.events += 1,
            None => self.of_rotations.push(RotationEvents { rotation, first: place, events: 1 }),
        }
    }
}

/// Decodes the event at index `ordinal` of an entry, and its aggregate id.
fn read_event(committed: &CommittedEntry, ordinal: usize) -> Result<(AggregateId, Event)> {
    let stored = committed.entry.events.at(ordinal);
    let decoded = Schedule::decode_id(stored.aggregate)
        .and_then(|id| Ok((id, Schedule::decode_event(stored.kind, stored.payload)?)));
    decoded.map_err(|error| undecoded(committed, &error))
}

fn owner_of(aggregate: &AggregateId) -> Result<LegOwner> {
    LegOwner::of(aggregate)
        .ok_or_else(|| corrupted("a leg event belongs to neither a rotation nor a flight"))
}
